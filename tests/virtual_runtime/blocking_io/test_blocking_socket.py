"""The client's end of a connection to a host of the simulation."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import socket
import time

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.real_io.peers import Socket

SHOP = ("shop.test", 80)


class Host(asyncio.Protocol):
    """Sends each piece of data back after 10 s."""

    transport = closed_at = None

    def connection_made(self, transport):
        self.transport, self.loop = transport, asyncio.get_running_loop()

    def data_received(self, data):
        self.loop.call_later(10, self.transport.write, data)

    def connection_lost(self, _error):
        self.closed_at = self.loop.sim.now


@pytest.fixture
def host(virtual):
    host = Host()
    virtual.hosts[SHOP] = lambda *_: host
    return host


@pytest.fixture
def client(host):
    client = socket.create_connection(SHOP)
    yield client
    client.close()


def test_data_is_read_in_pieces_of_the_requested_size(virtual, client):
    assert client.send(b"green") == 5
    client.sendall(bytearray(b" tea"))
    time.sleep(11)
    buffer = bytearray(b"....")
    assert (client.recv(2), client.recv_into(buffer), buffer) == (b"gr", 4, b"een ")
    assert (client.recv_into(buffer), buffer, virtual.now) == (3, b"tea ", 11)


@pytest.mark.parametrize(("arguments", "options"), [([4], {}), ([], {"timeout": 4.0})])
def test_timeout_of_the_connection_limits_each_call(virtual, host, arguments, options):
    client = socket.create_connection(SHOP, *arguments, **options)
    client.sendall(b"tea")
    for end in (4, 8):
        with pytest.raises(TimeoutError, match="timed out"):
            client.recv(9)
        assert virtual.now == end
    assert client.recv(9) == b"tea"
    virtual.run()
    assert virtual.now == 10  # the last timeout was cancelled


def test_default_timeout_of_sockets_applies_unless_another_is_given(virtual, host):
    socket.setdefaulttimeout(4)
    try:
        limited, unlimited = socket.create_connection(SHOP), socket.create_connection(SHOP, None)
    finally:
        socket.setdefaulttimeout(None)
    unlimited.sendall(b"tea")
    with pytest.raises(TimeoutError):
        limited.recv(9)
    assert (virtual.now, unlimited.recv(9), virtual.now) == (4, b"tea", 10)


def test_closed_connection_has_no_more_data_and_takes_none(host, client):
    host.transport.write(b"bye")
    host.transport.close()
    assert (client.recv(9), client.recv(9)) == (b"bye", b"")
    with pytest.raises(BrokenPipeError):
        client.send(b"tea")


def test_reset_is_raised_after_the_data_that_came_before_it(host, client):
    host.transport.write(b"bye")
    time.sleep(1)
    host.transport.other.break_off(ConnectionResetError())
    time.sleep(1)
    assert client.recv(9) == b"bye"
    with pytest.raises(ConnectionResetError):
        client.recv(9)
    with pytest.raises(ConnectionResetError):
        client.send(b"tea")


@pytest.mark.parametrize("order", [(0, 1, 2), (1, 2, 0)], ids=["socket first", "files first"])
def test_connection_is_closed_with_the_last_of_the_socket_and_its_files(host, client, order):
    users = [client, client.makefile(), client.makefile()]
    for index in order:
        users[index].close()
        time.sleep(1)
    assert host.closed_at == 2


def test_connection_that_times_out_is_never_made(virtual, host, client):
    first = host.transport
    host.loop.network.set_link(latency=3)
    with pytest.raises(TimeoutError):
        socket.create_connection(SHOP, 1)
    time.sleep(60)
    assert (host.transport, virtual.now) == (first, 61)


def test_other_methods_are_those_of_the_socket_in_memory(client):
    assert client.getpeername()[1] == 80


def test_name_of_a_host_is_its_own_address_and_others_are_looked_up(host):
    (found,) = socket.getaddrinfo(*SHOP)
    assert found == (socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", SHOP)
    (found,) = socket.getaddrinfo("127.0.0.1", 80, socket.AF_INET, type=socket.SOCK_DGRAM)
    assert found[1] == socket.SOCK_DGRAM


def test_datagrams_and_loopback_names_do_not_lead_to_a_host(virtual):
    with Socket(type=socket.SOCK_DGRAM) as server, Socket(type=socket.SOCK_DGRAM) as client:
        server.bind(("127.0.0.1", 0))
        address = server.getsockname()
        virtual.hosts[address] = Host
        assert socket.getaddrinfo(*address, type=socket.SOCK_DGRAM)[0][1] == socket.SOCK_DGRAM
        client.connect(address)
        assert client.getpeername() == address


def test_loop_of_the_hosts_is_closed_with_the_block():
    with virtual_time(Simulation()) as sim:
        host = Host()
        sim.hosts[SHOP] = lambda *_: host
        socket.create_connection(SHOP).close()
    assert host.loop.is_closed()


def test_other_connections_keep_their_arguments(virtual):
    with socket.create_server(("127.0.0.1", 0)) as server:
        for arguments, options in (([7], {}), ([], {"timeout": 7})):
            with socket.create_connection(server.getsockname(), *arguments, **options) as client:
                assert client.gettimeout() == 7
