"""Sockets in memory, held against real ones on the loopback interface."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import errno
import os
import random
import select
import selectors
import socket
import struct
import sys
import time
from contextlib import ExitStack, closing, suppress

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import Host, virtual_time
from tests.virtual_runtime.blocks import in_a_thread, started, suite

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="they behave as on Linux")

SHOP = ("shop.test", 80)


# -- random operations ----------------------------------------------------------------------------


def readiness(sock):
    poll = select.poll()
    poll.register(sock, select.POLLIN | select.POLLOUT | select.POLLRDHUP)
    events = dict(poll.poll(0)).get(sock.fileno(), 0)
    names = ("POLLIN", "POLLOUT", "POLLRDHUP", "POLLHUP")
    return [name for name in names if events & getattr(select, name)]


def abort(sock):
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    sock.close()


OPERATIONS = {
    "send": (6, lambda sock: sock.send(b"0123456789")),
    "recv": (5, lambda sock: sock.recv(100)),
    "recv a part": (2, lambda sock: sock.recv(3)),
    "peek": (1, lambda sock: sock.recv(100, socket.MSG_PEEK)),
    "poll": (4, readiness),
    "error": (1, lambda sock: sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)),
    "peer": (1, lambda sock: len(sock.getpeername())),
    "half-close": (1.5, lambda sock: sock.shutdown(socket.SHUT_WR)),
    "shutdown": (0.5, lambda sock: sock.shutdown(socket.SHUT_RDWR)),
    "close": (1, lambda sock: sock.close()),
    "abort": (0.5, abort),
}
"""The weight and the function of each operation."""


def outcome(function, *arguments):
    try:
        return function(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]


def transcript(seed, settle):
    """Return the outcomes of random operations on the two ends of a connection."""
    rng, lines = random.Random(seed), []
    with ExitStack() as stack, socket.create_server(("127.0.0.1", 0)) as listener:
        ends = {"client": stack.enter_context(socket.create_connection(listener.getsockname()))}
        ends["server"] = stack.enter_context(listener.accept()[0])
        for sock in ends.values():
            sock.settimeout(0)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for _ in range(16):
            side = rng.choice(list(ends))
            (name,) = rng.choices(list(OPERATIONS), [weight for weight, _ in OPERATIONS.values()])
            if ends[side].fileno() >= 0:
                lines.append((side, name, outcome(OPERATIONS[name][1], ends[side])))
                settle()
    return lines


def on_a_host(function, *arguments):
    """Return the result of a function that the program of a host calls."""
    host = Host("client.test", lambda: [function(*arguments)])
    while host.is_up and host.result is None:
        time.sleep(1000)
    (result,) = host.result
    host.crash()
    return result


@pytest.mark.parametrize(
    "seeds",
    [range(25), pytest.param(range(25, 400), marks=pytest.mark.trials)],
    ids=["few", "many"],
)
def test_random_operations_have_the_outcomes_of_real_sockets(seeds):
    # Linux delivers a loopback segment before the call returns, unless it is very busy.
    def real(seed, pause=0.0):
        return transcript(seed, lambda: select.select([], [], [], pause))

    with virtual_time(Simulation()):
        in_memory = on_a_host(lambda: [transcript(s, lambda: time.sleep(0.001)) for s in seeds])
    for seed, lines in zip(seeds, in_memory, strict=True):
        assert lines == real(seed) or lines == real(seed, pause=0.01), (seed, lines, real(seed))
    seen = {str(result) for lines in in_memory for *_, result in lines}
    assert {"b''", "EAGAIN", "ECONNRESET", "EPIPE", "ENOTCONN"} <= seen


def before_a_connection():
    """Return the outcomes of operations on sockets that are not connected yet."""
    with socket.socket() as listener, socket.socket() as client, socket.socket() as rival:
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        listener.bind(("127.0.0.1", 0))
        address = listener.getsockname()
        yield outcome(listener.bind, address), outcome(listener.accept), outcome(listener.recv, 1)
        yield outcome(listener.send, b"x"), outcome(listener.getpeername)
        listener.listen()
        listener.settimeout(0)
        yield outcome(listener.accept), outcome(listener.recv, 1), readiness(listener)
        yield outcome(rival.bind, address), listener.getsockopt(1, socket.SO_ACCEPTCONN)
        client.connect(address)
        yield outcome(client.connect, address), outcome(client.listen), readiness(listener)
        with listener.accept()[0] as end:
            yield end.getpeername() == client.getsockname(), end.getsockname() == address
            yield end.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY), end.gettimeout()
        rival.connect(address)
        listener.close()
        yield outcome(rival.recv, 1)


def test_sockets_that_are_not_connected_fail_like_real_ones():
    with virtual_time(Simulation()):
        in_memory = on_a_host(lambda: list(before_a_connection()))
    assert in_memory == list(before_a_connection())


# -- the network ----------------------------------------------------------------------------------


def echo_server(context=None):
    def serve(sock):
        with sock, suppress(OSError):
            while data := sock.recv(65536):
                sock.sendall(data)

    listener = socket.create_server(("", 80))
    if context is not None:
        listener = context.wrap_socket(listener, server_side=True)
    while True:
        started(serve, listener.accept()[0])


def by_select(sock, *, writing):
    return any(select.select([] if writing else [sock], [sock] if writing else [], [], 100))


def by_poll(sock, *, writing):
    poll = select.poll()
    poll.register(sock, select.POLLOUT if writing else select.POLLIN)
    return poll.poll(100_000)


def by_epoll(sock, *, writing):
    with select.epoll() as poll:
        poll.register(sock, select.EPOLLOUT if writing else select.EPOLLIN)
        return poll.poll(100)


def by_selector(sock, *, writing):
    with selectors.DefaultSelector() as selector:
        selector.register(sock, selectors.EVENT_WRITE if writing else selectors.EVENT_READ)
        return selector.select(100)


@pytest.mark.parametrize("wait", [by_select, by_poll, by_epoll, by_selector])
def test_nonblocking_socket_is_ready_after_the_latency(virtual, wait):
    Host("shop.test", echo_server).network.set_link(latency=1)
    with socket.socket() as sock:
        sock.settimeout(0)
        address = (socket.gethostbyname("shop.test"), 80)
        assert [sock.connect_ex(address) for _ in "12"] == [errno.EINPROGRESS, errno.EALREADY]
        assert outcome(sock.send, b"early") == "EAGAIN"
        assert (bool(wait(sock, writing=True)), virtual.now) == (True, 2)
        sock.send(b"tea")
        assert (bool(wait(sock, writing=False)), virtual.now) == (True, 4)
        assert (sock.recv(9), sock.getpeername()) == (b"tea", address)
        assert (bool(wait(sock, writing=False)), virtual.now) == (False, 104)


def test_refused_socket_reports_its_error_once_and_may_try_again(virtual):
    host = Host("shop.test", lambda: (time.sleep(5), echo_server()))
    host.network.set_link(latency=1)
    with socket.socket() as sock:
        sock.settimeout(0)
        sock.connect_ex(SHOP)
        ((_, events),) = by_poll(sock, writing=True)
        assert (virtual.now, bool(events & select.POLLERR)) == (2, True)
        errors = [sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) for _ in "12"]
        assert errors == [errno.ECONNREFUSED, 0]
        sock.settimeout(None)
        assert [outcome(sock.connect, SHOP) for _ in "12"] == ["ECONNREFUSED", None]
        assert virtual.now == 6


def test_blocking_connect_in_a_partition_ends_with_its_timeout_or_that_of_linux(virtual):
    Host("shop.test", echo_server).network.part("lab", "shop.test")
    with pytest.raises(TimeoutError, match="timed out"):
        socket.create_connection(SHOP, 5)
    assert (outcome(socket.create_connection, SHOP), virtual.now) == ("ETIMEDOUT", 5 + 127)


def test_large_transfer_blocks_at_the_bandwidth_and_arrives_whole(virtual):
    Host("shop.test", echo_server).network.set_link(bandwidth=1e5, window=100_000)
    data = random.Random(1).randbytes(2_000_000)
    with socket.create_connection(SHOP) as sock, sock.makefile("rb") as file:
        sender = started(lambda: (sock.sendall(data), sock.shutdown(socket.SHUT_WR)))
        sender.join(10)
        assert sender.is_alive()
        assert file.read() == data
    assert 20 < virtual.now < 32


def test_tls_works_on_sockets_in_memory(virtual, tls):
    Host("shop.test", lambda: echo_server(tls[0])).network.set_link(latency=1)
    with tls[1].wrap_socket(socket.create_connection(SHOP)) as sock:
        sock.sendall(b"tea")
        assert (sock.recv(9), virtual.now) == (b"tea", 8)  # a round trip, two for TLS 1.2, and one


def test_asyncio_client_reaches_a_threaded_server(virtual):
    async def ask():
        reader, writer = await asyncio.open_connection(*SHOP)
        writer.write(b"tea")
        writer.write_eof()
        with closing(writer):
            return await reader.read()

    Host("shop.test", echo_server).network.set_link(latency=1)
    assert (in_a_thread(asyncio.run, ask()), virtual.now) == (b"tea", 4)


def test_socket_that_is_collected_closes_its_connection(virtual):
    def serve():
        with socket.create_server(("", 80)) as listener, listener.accept()[0] as end:
            return end.recv(9)

    host = Host("shop.test", serve)
    os.close(socket.create_connection(SHOP).detach())
    time.sleep(1)
    assert host.result == b""


def test_host_knows_its_name_and_asks_no_name_server(virtual):
    def look_up():
        address = socket.gethostbyname("unknown.test")
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(("unknown.test", 80))
        with pytest.raises(OSError, match=r"this host is 'client\.test'"):
            socket.create_server(("unknown.test", 80))
        return socket.getfqdn(), socket.gethostbyaddr(address)[0], address.startswith("198.1")

    assert on_a_host(look_up) == ("client.test", "unknown.test", True)


def test_address_of_a_host_is_the_same_in_every_simulation():
    def addresses(*names):
        with virtual_time(Simulation()):
            for name in names:
                Host(name, list)
            return {name: socket.getaddrinfo(name, None)[0][4][0] for name in names}

    assert addresses("a.test", "b.test") == addresses("b.test", "a.test")


def test_datagram_for_a_host_is_refused(virtual):
    Host("shop.test", list)
    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        for send in (sock.connect, lambda address: sock.sendto(b"x", address)):
            with pytest.raises(OSError, match="only TCP"):
                send(SHOP)


def test_host_reaches_a_real_server_on_the_loopback_interface(virtual):
    with socket.create_server(("127.0.0.1", 0)) as real:
        Host("shop.test", lambda: socket.create_connection(real.getsockname()))
        with real.accept()[0] as end:
            assert end.getpeername()[0] == "127.0.0.1"


@pytest.mark.parametrize("block", [lambda: virtual_time(Simulation()), suite])
def test_no_file_stays_open_after_the_block(block):
    def use():
        with block():
            host = Host("shop.test", echo_server)
            Host("client.test", lambda: asyncio.open_connection(*SHOP))
            with socket.create_connection(SHOP):
                host.restart()
        return len(os.listdir("/proc/self/fd"))  # noqa: PTH208  (only their number)

    assert use() >= use()
