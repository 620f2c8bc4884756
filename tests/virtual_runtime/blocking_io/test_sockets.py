"""Sockets, pipes and child processes block only their own virtual thread."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import errno
import http.client
import http.server
import multiprocessing
import os
import select
import selectors
import socket
import socketserver
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from foundation_lab import testing
from foundation_lab.agents import ModelServer
from foundation_lab.errors import DeadlockError
from foundation_lab.virtual_runtime.patching.dispatch import real
from foundation_lab.virtual_runtime.real_io import poller
from tests.platforms import has, not_on_windows, only_on_linux

HERE = ("127.0.0.1", 0)
QUESTION = '{"model": "small", "messages": [{"role": "user", "content": "Hi"}]}'


@pytest.fixture
def pair(virtual_time):
    with (
        socket.create_server(HERE) as server,
        socket.create_connection(server.getsockname()) as one,
        server.accept()[0] as other,
    ):
        yield one, other


class Slow(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        time.sleep(30)
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


def test_http_server_answers_twenty_clients_at_once(virtual_time):
    def get(_):
        with closing(http.client.HTTPConnection(*server.server_address, timeout=31)) as client:
            client.request("GET", "/")
            return client.getresponse().status, virtual_time.now

    with http.server.ThreadingHTTPServer(HERE, Slow) as server, ThreadPoolExecutor(21) as pool:
        pool.submit(server.serve_forever)
        answers = set(pool.map(get, range(20)))
        server.shutdown()
    assert answers == {(204, 30)}


def test_timeouts_of_sockets_are_virtual(virtual_time, pair):
    pair[0].settimeout(600)
    with pytest.raises(TimeoutError, match="timed out"):
        pair[0].recv(1)
    if has("socket.MSG_DONTWAIT"):
        with pytest.raises(BlockingIOError):
            pair[1].recv(1, socket.MSG_DONTWAIT)
    assert (virtual_time.now, pair[0].gettimeout()) == (600, 600)


def test_small_pieces_arrive_before_the_clock_advances(virtual_time, pair):
    def talk(end, *, first):
        for turn in range(60):
            if turn % 2 == first:
                assert end.recv(2, socket.MSG_WAITALL) == b"ab"
            else:
                end.send(b"a")
                end.send(b"b")

    virtual_time.timeout(1e-6)
    threading.Thread(target=talk, args=pair[:1], kwargs={"first": False}).start()
    talk(pair[1], first=True)
    assert virtual_time.now == 0


def test_a_sender_waits_for_a_late_reader(virtual_time, pair):
    data = os.urandom(1000) * 8000
    received = bytearray(len(data))
    reader = threading.Timer(5, pair[1].recv_into, [received, 0, socket.MSG_WAITALL])
    reader.start()
    virtual_time.timeout(5.001)
    assert pair[0].send(data) == len(data)
    reader.join()
    assert (received == data, virtual_time.now) == (True, 5)


def test_tls_sockets_wait_in_virtual_time(virtual_time, pair, tls):
    def serve():
        with tls[0].wrap_socket(pair[0], server_side=True) as end:
            time.sleep(30)
            end.sendall(end.recv(3).upper())

    threading.Thread(target=serve).start()
    with tls[1].wrap_socket(pair[1]) as end:
        end.settimeout(20)
        end.sendall(b"tea")
        with pytest.raises(TimeoutError):
            end.recv(3)
        assert (end.recv(3), virtual_time.now) == (b"TEA", 30)


def by_select(file, seconds):
    return select.select([file], [], [], seconds)[0]


def by_poll(file, seconds):
    poll = select.poll()
    poll.register(file, select.POLLIN)
    ready = poll.poll(seconds * 1000)
    poll.unregister(file)
    return ready


def by_selector(file, seconds):
    with selectors.DefaultSelector() as selector:
        selector.register(file, selectors.EVENT_READ)
        return selector.select(seconds)


@not_on_windows("`select` takes only sockets")
@pytest.mark.parametrize("wait", [by_select, by_poll, by_selector])
def test_waits_for_a_pipe_are_virtual(virtual_time, wait):
    source, sink = os.pipe()
    for seconds in (500, 700):
        threading.Timer(seconds, os.write, [sink, b"x"]).start()
    found = [(bool(wait(source, seconds)), virtual_time.now) for seconds in (0, 300, 300)]
    assert found == [(False, 0), (False, 300), (True, 500)]
    assert (os.read(source, 5) + os.read(source, 5), virtual_time.now) == (b"xx", 700)
    os.close(source)
    os.close(sink)


def test_a_socket_that_nothing_writes_to_is_a_deadlock(pair, monkeypatch):
    monkeypatch.setattr(poller, "LAST_GRACE", 0.0)
    with pytest.raises(DeadlockError, match="waits for a socket"):
        pair[0].recv(1)


@only_on_linux("elsewhere, closing a socket fails the call that waits on it")
def test_a_reader_sees_the_end_of_a_socket_that_is_shut_down_and_closed(pair):
    threading.Timer(1, lambda: (pair[0].shutdown(socket.SHUT_RDWR), pair[0].close())).start()
    assert (pair[0].recv(1), pair[0].fileno()) == (b"", -1)


def test_closing_a_socket_ends_a_wait_with_a_timeout(pair):
    pair[0].settimeout(5)
    threading.Timer(1, pair[0].close).start()
    with pytest.raises(OSError, match=r"Bad file descriptor|WinError 10038"):
        pair[0].recv(1)


def test_a_port_without_a_server_refuses_connections(virtual_time):
    with socket.socket() as bound, socket.socket() as client:
        bound.bind(HERE)
        assert client.connect_ex(bound.getsockname()) == errno.ECONNREFUSED


# -- servers in memory -----------------------------------------------------------------------------


@pytest.mark.parametrize("host", ["127.0.0.1", "shop.test"])
def test_blocking_and_asyncio_clients_reach_the_server_of_another_thread(virtual_time, host):
    async def answer(reader, writer):
        writer.write(await asyncio.sleep(3, await reader.read()))
        writer.close()

    async def serve():
        async with await asyncio.start_server(answer, host, 80):
            await asyncio.sleep(60)

    async def ask():
        reader, writer = await asyncio.open_connection(host, 80)
        writer.write(b"milk")
        writer.write_eof()
        with closing(writer):
            return await reader.read()

    threading.Thread(target=asyncio.run, args=[serve()]).start()
    time.sleep(1)
    with socket.create_connection((host, 80)) as client:
        client.sendall(b"tea")
        client.shutdown(socket.SHUT_WR)
        assert (client.recv(9), client.recv(9), virtual_time.now) == (b"tea", b"", 4)
    assert (asyncio.run(ask()), virtual_time.now) == (b"milk", 7)


@pytest.mark.parametrize("has_own_socket", [False, True])
def test_http_client_reaches_a_scripted_model(virtual_time, has_own_socket):
    ModelServer(virtual_time, lambda _: "Hello")
    (address,) = virtual_time.hosts
    with closing(http.client.HTTPConnection(*address)) as client:
        if has_own_socket:
            client.sock = socket.socket()
            client.sock.connect(address)
        client.request("POST", "/v1/chat/completions", QUESTION)
        assert b"Hello" in client.getresponse().read()


# -- real threads and processes --------------------------------------------------------------------


def test_the_clock_waits_for_a_server_in_a_real_thread(sim):
    def serve():
        with server.accept()[0] as end:
            real("sleep", 0.05)
            end.send(b"x")

    with socket.create_server(HERE) as server:
        thread = threading.Thread(target=serve)
        thread.start()
        with testing.virtual_time(sim), socket.create_connection(server.getsockname(), 50) as end:
            assert end.recv(1) == b"x"
        thread.join()
    assert sim.now == 0


def test_the_clock_waits_for_a_child_process_that_answers_an_event_loop(virtual_time):
    async def ask(port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        with closing(writer):
            writer.write(b"tea")
            return await asyncio.wait_for(reader.read(), 50)

    program = (
        "import socket; server = socket.create_server(('127.0.0.1', 0));"
        "print(server.getsockname()[1]); end = server.accept()[0]; end.send(end.recv(3).upper())"
    )
    with subprocess.Popen([sys.executable, "-uSc", program], stdout=subprocess.PIPE) as child:
        assert (asyncio.run(ask(int(child.stdout.readline()))), virtual_time.now) == (b"TEA", 0)


@not_on_windows("a socket cannot be the input of a process")
def test_a_child_process_reaches_a_virtual_thread(pair):
    threading.Thread(target=lambda: pair[0].send(pair[0].recv(1).upper())).start()
    program = "import os; os.write(0, b'x'); print(os.read(0, 1))"
    assert subprocess.check_output([sys.executable, "-Sc", program], stdin=pair[1]) == b"b'X'\n"


def test_pools_and_events_of_multiprocessing_work(virtual_time):
    context = multiprocessing.get_context("spawn")
    with context.Pool(1) as pool:
        assert pool.map(abs, [-1, -2]) == [1, 2]
    event, began = context.Event(), virtual_time.now
    threading.Timer(600, event.set).start()
    assert (event.wait(500), event.wait(), virtual_time.now) == (False, True, began + 600)


def test_a_child_process_has_time_to_work_while_the_test_sleeps(virtual_time):
    with subprocess.Popen([sys.executable, "-Sc", ""]) as child:
        time.sleep(3600)
        assert child.poll() == 0


@pytest.mark.parametrize(
    ("spent", "lead", "lasts"),
    [(1, -5, True), (3, 0.1, True), (3, 0, False), (61, 5, False), (61, float("inf"), True)],
)
def test_a_hold_stops_the_clock_then_keeps_pace_then_ends(spent, lead, lasts):
    hold = poller.Grace()
    hold.spent = spent
    assert hold.lasts(lead, 0) is lasts


@pytest.mark.parametrize(("has_actions", "wakes"), [(False, 0), (True, 200)])
def test_an_idle_server_wakes_only_for_actions_and_stops_at_its_next_poll(
    virtual_time, has_actions, wakes
):
    class Busy(socketserver.TCPServer):
        def service_actions(self):
            pass

    actions, kind = [], Busy if has_actions else socketserver.TCPServer
    with kind(("127.0.0.1", 0), socketserver.BaseRequestHandler) as server:
        server.service_actions = lambda: actions.append(virtual_time.now)  # counts the polls
        threading.Thread(target=server.serve_forever).start()
        time.sleep(100.125)
        server.shutdown()
    assert (virtual_time.now, len(actions)) == (100.5, wakes)
