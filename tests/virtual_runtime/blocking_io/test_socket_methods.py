"""Each blocking method of a socket waits in virtual time, and keeps its arguments and results."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import errno
import socket
import time
from contextlib import ExitStack, suppress

import pytest

from foundation_lab.virtual_runtime.real_io.poller import poller_of
from tests.platforms import WINDOWS, needs, not_on_windows, only_on_linux
from tests.virtual_runtime.blocks import later, started

HERE = ("127.0.0.1", 0)
ONLY_LINUX = only_on_linux("other systems behave differently")
SENDS_IN_PARTS = not_on_windows("a socket with free space takes any amount of data at once")


@pytest.fixture
def pair(virtual):
    one, other = socket.socketpair()
    with one, other:
        yield one, other


def fill(sock):
    """Send until the buffers are full, and return the number of bytes."""
    sent = 0
    with suppress(BlockingIOError):
        while True:
            sent += sock.send(bytes(2**16), socket.MSG_DONTWAIT)
    return sent


RECEIVERS = {
    "recv": lambda sock, flags: len(sock.recv(9, flags)),
    "recv_into": lambda sock, flags: sock.recv_into(bytearray(9), 9, flags),
    "recvfrom": lambda sock, flags: len(sock.recvfrom(9, flags)[0]),
    "recvfrom_into": lambda sock, flags: sock.recvfrom_into(bytearray(9), 9, flags)[0],
    "by keyword": lambda sock, flags: sock.recvfrom_into(bytearray(9), flags=flags)[0],
    "recvmsg": lambda sock, flags: len(sock.recvmsg(9, 0, flags)[0]),
    "recvmsg_into": lambda sock, flags: sock.recvmsg_into([bytearray(9)], 0, flags)[0],
}


@needs("socket.MSG_DONTWAIT")
@pytest.mark.parametrize("name", RECEIVERS)
def test_receiving_waits_for_data_unless_a_flag_forbids_it(virtual, pair, name):
    receive = RECEIVERS[name]
    later(5, pair[1].send, b"tea")
    with pytest.raises(BlockingIOError):
        receive(pair[0], socket.MSG_DONTWAIT)
    assert (receive(pair[0], socket.MSG_PEEK), receive(pair[0], 0), virtual.now) == (3, 3, 5)


SENDERS = {
    "send": lambda sock, flags: sock.send(b"tea", flags),
    "sendall": lambda sock, flags: sock.sendall(b"tea", flags) or 3,
    "sendmsg": lambda sock, flags: sock.sendmsg([b"tea"], [], flags),
}


@needs("socket.MSG_DONTWAIT")
@pytest.mark.parametrize("name", SENDERS)
def test_sending_waits_for_space_unless_a_flag_forbids_it(virtual, pair, name):
    later(5, pair[1].recv, fill(pair[0]), socket.MSG_WAITALL)
    with pytest.raises(BlockingIOError):
        SENDERS[name](pair[0], socket.MSG_DONTWAIT)
    assert (SENDERS[name](pair[0], 0), virtual.now, pair[1].recv(9)) == (3, 5, b"tea")


def test_socket_that_does_not_block_raises_at_once(virtual, pair):
    pair[0].settimeout(0)
    with pytest.raises(BlockingIOError):
        pair[0].recv(1)
    if WINDOWS:  # it takes the first message whole
        pair[0].sendall(bytes(2**23))
    with pytest.raises(BlockingIOError):
        pair[0].sendall(bytes(2**23))
    assert virtual.now == 0


def by_recv(sock, size):
    return sock.recv(size, socket.MSG_WAITALL)


def by_recv_into(sock, size):
    buffer = bytearray(99)
    return buffer[: sock.recv_into(buffer, size, socket.MSG_WAITALL)]


@pytest.mark.parametrize("receive", [by_recv, by_recv_into])
def test_wait_for_all_ends_at_the_size_or_at_the_end_of_the_data(virtual, pair, receive):
    for seconds, piece in enumerate([b"ab", b"c", b"def"], start=1):
        later(seconds, pair[1].send, piece)
    later(9, pair[1].close)
    assert (receive(pair[0], 3), virtual.now) == (b"abc", 2)
    assert (receive(pair[0], 9), virtual.now) == (b"def", 9)


@pytest.mark.parametrize("receive", [by_recv, by_recv_into])
def test_wait_for_all_takes_no_more_than_the_size(pair, receive):
    pair[1].send(b"a")
    later(1, pair[1].send, b"bcd")
    assert receive(pair[0], 3) == b"abc"


@pytest.mark.parametrize("receive", [by_recv, by_recv_into])
@pytest.mark.parametrize(
    ("kind", "timeout"),
    [pytest.param(socket.SOCK_DGRAM, None, marks=needs("socket.AF_UNIX")), (socket.SOCK_STREAM, 5)],
)
def test_wait_for_all_has_no_effect_on_datagrams_or_with_a_timeout(virtual, receive, kind, timeout):
    one, other = socket.socketpair(type=kind)
    with one, other:
        one.settimeout(timeout)
        other.send(b"a")
        assert receive(one, 3) == b"a"


@SENDS_IN_PARTS
def test_send_with_a_timeout_returns_after_a_part(virtual, pair):
    pair[0].settimeout(5)
    assert 0 < pair[0].send(bytes(2**23)) < 2**23
    assert virtual.now == 0


def test_send_counts_bytes_and_not_items(pair):
    assert pair[0].send(memoryview(bytes(8)).cast("I")) == 8


@SENDS_IN_PARTS
def test_timeout_of_sendall_limits_the_whole_call(virtual, pair):
    pair[0].settimeout(5)
    later(3, pair[1].recv, 2**22)
    with pytest.raises(TimeoutError, match="timed out"):
        pair[0].sendall(bytes(2**23))
    assert virtual.now == 5


@needs("socket.MSG_DONTWAIT")
def test_sendfile_waits_for_a_late_reader(virtual, pair, tmp_path):
    path = tmp_path / "menu"
    path.write_bytes(b"green tea, milk")
    later(5, pair[1].recv, fill(pair[0]), socket.MSG_WAITALL)
    with path.open("rb") as file:
        assert pair[0].sendfile(file, 6, count=3) == 3
    assert (pair[1].recv(99), virtual.now) == (b"tea", 5)


@ONLY_LINUX
def test_receiving_without_a_timeout_continues_if_another_thread_closes_the_socket(pair):
    later(1, pair[0].close)
    later(2, pair[1].send, b"tea")
    assert (pair[0].recv(9), pair[0].fileno()) == (b"tea", -1)


# -- connections -----------------------------------------------------------------------------------


def test_accept_waits_for_a_client_and_returns_a_socket_that_blocks(virtual):
    with socket.create_server(HERE) as server, socket.socket() as client:
        server.settimeout(4)
        later(5, client.connect_ex, server.getsockname())
        with pytest.raises(TimeoutError):
            server.accept()
        end, address = server.accept()
        with end:
            assert (address, end.gettimeout(), virtual.now) == (client.getsockname(), None, 5)
            assert not poller_of(virtual).peers.is_outside(end.fileno())


def test_connect_ex_returns_0_or_the_error_but_raises_for_a_wrong_address(virtual):
    with socket.create_server(HERE) as server, socket.socket() as client:
        with pytest.raises(socket.gaierror):
            client.connect_ex(("::1", server.getsockname()[1]))  # of another family
        assert client.connect_ex(server.getsockname()) == 0


@ONLY_LINUX
@pytest.mark.parametrize(("backlog", "admitted"), [(0, 1), (1, 2), (2, 5)])
def test_only_a_backlog_of_0_or_1_lets_connections_time_out(virtual, wall, backlog, admitted):
    def connect(timeout):
        client = clients.enter_context(socket.socket())
        client.settimeout(timeout)
        return client.connect_ex(server.getsockname())

    with socket.create_server(HERE, backlog=backlog) as server, ExitStack() as clients:
        results = [connect(None if number < admitted else 0.5) for number in range(5)]
    refused = 5 - admitted
    assert (results, virtual.now) == ([0] * admitted + [errno.EAGAIN] * refused, 0.5 * refused)


def test_connect_of_a_socket_that_does_not_block_returns_at_once(virtual):
    with socket.create_server(HERE) as server, socket.socket() as client:
        client.settimeout(0)
        in_progress = errno.EWOULDBLOCK if WINDOWS else errno.EINPROGRESS
        assert client.connect_ex(server.getsockname()) == in_progress


# -- TLS -------------------------------------------------------------------------------------------


def test_handshake_times_out_in_virtual_time(virtual, pair, tls):
    pair[0].settimeout(30)
    with pytest.raises(TimeoutError, match="The handshake operation timed out"):
        tls[1].wrap_socket(pair[0])
    assert virtual.now == 30


@pytest.fixture
def encrypted(pair, tls):
    ends = []
    server = started(lambda: ends.append(tls[0].wrap_socket(pair[1], server_side=True)))
    with tls[1].wrap_socket(pair[0]) as client:
        server.join()
        with ends[0]:
            yield client, ends[0]


@pytest.mark.parametrize(
    ("name", "argument", "words"),
    [("read", 1, "read"), ("write", bytes(2**23), "write"), ("sendall", bytes(2**23), "write")],
    ids=["read", "write", "sendall"],
)
def test_encrypted_operations_time_out_in_virtual_time(virtual, encrypted, name, argument, words):
    encrypted[0].settimeout(30)
    with pytest.raises(TimeoutError, match=f"The {words} operation timed out"):
        getattr(encrypted[0], name)(argument)
    assert virtual.now == 30


def test_encrypted_write_continues_when_the_other_end_reads(virtual, encrypted):
    def read_all():
        with encrypted[1].makefile("rb") as file:
            time.sleep(5)
            file.read(2**20)

    reader = started(read_all)
    encrypted[0].sendall(bytes(2**20))
    reader.join()
    assert virtual.now == 5


def test_unwrap_waits_for_the_other_end(virtual, encrypted):
    later(5, encrypted[1].unwrap)
    encrypted[0].unwrap()
    assert virtual.now == 5


# -- other processes -------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("use", "is_expected"),
    [
        (lambda sock: sock.sendall(b"tea"), True),
        pytest.param(
            lambda sock: sock.sendmsg([b"tea"]), True, marks=needs("socket.socket.sendmsg")
        ),
        (lambda sock: sock.recv(1), False),
    ],
    ids=["sendall", "sendmsg", "recv"],
)
def test_event_loops_expect_an_answer_only_after_a_request(virtual, pair, use, is_expected):
    poller = poller_of(virtual)
    poller.peers.is_outside = lambda _: True
    pair[1].send(b"x")
    use(pair[0])
    hold = poller.hold_of([pair[0].fileno()])
    hold.spent = 20
    assert hold.lasts(5, 0) is (is_expected)


def test_both_ends_of_a_connection_are_known_to_be_in_the_simulation(virtual):
    peers = poller_of(virtual).peers
    with socket.create_server(HERE) as server, socket.socket() as client:
        assert peers.listens(server.getsockname()[1])
        client.connect(server.getsockname())
        with server.accept()[0]:
            server.close()
            assert not peers.is_outside(client.fileno())
