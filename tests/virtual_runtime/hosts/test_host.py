"""Programs that crash and start again."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import gc
import queue
import socket
import sqlite3
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from foundation_lab import Simulation
from foundation_lab.agents import ModelServer
from foundation_lab.errors import TaskFailed
from foundation_lab.services import Bulkhead
from foundation_lab.testing import Host, virtual_time
from foundation_lab.virtual_runtime.patching.originals import fcntl
from tests.testing.inner import run_pytest
from tests.virtual_runtime.blocks import started

pytest_plugins = ["pytester"]

SHOP = ("shop.test", 80)

on_linux = pytest.mark.skipif(sys.platform != "linux", reason="sockets in memory")


async def answer_with_own_name(reader, writer):
    with closing(writer):
        while await reader.read(1):
            writer.write(socket.gethostname().encode() + b"\n")


def shop(host="0.0.0.0"):
    return asyncio.start_server(answer_with_own_name, host, 80)


async def ask(name):
    reader, writer = await asyncio.open_connection(name, 80)
    with closing(writer):
        writer.write(b"?")
        return (await reader.readline()).decode().strip()


def ticking_thread(log):
    try:
        while True:
            log.append("tick")
            time.sleep(1)
    finally:
        log.append("finally")


async def ticking_task(log):
    try:
        while True:
            log.append("tick")
            await asyncio.sleep(1)
    finally:
        log.append("finally")


async def with_a_task(log):
    return asyncio.create_task(ticking_task(log))


async def with_callbacks(log):
    def tick():
        log.append("tick")
        asyncio.get_running_loop().call_later(1, tick)

    tick()


async def with_a_generator(log):
    async def ticks():
        yield await ticking_task(log)

    async for _ in ticks():
        pass


PROGRAMS = {
    "thread": ticking_thread,
    "task": ticking_task,
    "second task": with_a_task,
    "callbacks": with_callbacks,
    "generator": with_a_generator,
    "to_thread": lambda log: asyncio.to_thread(ticking_thread, log),
    "grandchild": lambda log: started(started, ticking_thread, log),
    "pool": lambda log: ThreadPoolExecutor().submit(ticking_thread, log),
    "loop in a thread": lambda log: started(asyncio.run, ticking_task(log)),
    "asyncio's loop": lambda log: asyncio.SelectorEventLoop().run_until_complete(ticking_task(log)),
}


@pytest.mark.parametrize("program", PROGRAMS.values(), ids=PROGRAMS)
def test_no_line_runs_after_a_crash_and_a_start_begins_anew(program):
    log = []
    with virtual_time(Simulation()):
        host = Host("shop.test", lambda: program(log))
        time.sleep(1.5)
        host.crash()
        time.sleep(10)
        assert (log, host.is_up, repr(host)) == (["tick"] * 2, False, "<Host 'shop.test' down>")
        host.start()
        time.sleep(2.5)
    del host
    gc.collect(1)
    assert log == ["tick"] * 5
    assert asyncio.as_completed.__module__ == "asyncio.tasks"


@on_linux
@pytest.mark.parametrize("new_loop", [lambda: asyncio.new_event_loop(), asyncio.SelectorEventLoop])  # noqa: PLW0108  (replaced later)
def test_no_finalizer_runs_after_a_crash(virtual, new_loop):
    class Witness(asyncio.Protocol):
        def __del__(self):
            log.append("__del__")

    def serve():
        loop = new_loop()
        loop.run_until_complete(loop.create_server(Witness, port=80))
        loop.call_later(60, print, Witness())
        loop.run_forever()

    log = []
    host = Host("shop.test", serve)
    with socket.create_connection(SHOP):
        time.sleep(1)
        host.crash()
    time.sleep(1)
    gc.collect(1)
    assert log == []


def test_no_line_runs_when_the_interpreter_exits():
    program = """if True:
        import asyncio, time
        from foundation_lab import Simulation
        from foundation_lab.testing import Host, virtual_time
        async def serve():
            try:
                await asyncio.to_thread(time.sleep, 9)
            finally:
                print("finally")
        with virtual_time(Simulation()):
            Host("shop.test", serve)
    """
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, check=True)
    assert done.stdout + done.stderr == b""


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(("method", "starts"), [("crash", [0]), ("restart", [0, 1, 2])])
def test_program_may_crash_its_own_host(virtual, is_async, method, starts):
    def blocking():
        log.append(virtual.now)
        time.sleep(1)
        getattr(host, method)()
        log.append("after")

    async def coroutine():
        blocking()

    log = []
    host = Host("shop.test", coroutine if is_async else blocking)
    time.sleep(2.5)
    assert log == starts


def test_crash_stops_only_its_own_host(virtual):
    logs = {"a.test": [], "b.test": [], "lab": []}
    a, _ = (Host(name, lambda n=name: ticking_task(logs[n])) for name in ("a.test", "b.test"))
    started(ticking_thread, logs["lab"], daemon=True)
    virtual.call_at(0.5, a.crash)
    asyncio.run(asyncio.sleep(2.5))
    assert [len(log) for log in logs.values()] == [1, 3, 3]


def test_threads_of_a_crashed_host_count_as_ended(virtual):
    host = Host("shop.test", lambda: started(ticking_thread, []))
    virtual.call_at(5, host.crash)
    host.result.join()
    assert (virtual.now, host.result.is_alive()) == (5, False)
    assert threading.enumerate().count(host.result) == 0


def test_events_of_a_host_have_its_name_as_their_node(virtual):
    Host("shop.test", lambda: started(virtual.telemetry.emit, "shop.door.opened"))
    assert virtual.recording.events["node"].to_list() == ["shop.test"]


@on_linux
def test_only_hosts_and_faults_of_a_wider_fixture_outlive_a_test_of_a_suite(pytester):
    pytester.makepyfile("""
        import asyncio, pytest, socket, time
        from foundation_lab.testing import Host

        async def greet(reader, writer):
            writer.write(b"hello")
            writer.close()

        def shop():
            return asyncio.start_server(greet, port=80)

        @pytest.fixture(scope="module")
        def lasting():
            host = Host("lasting.test", shop)
            host.network.set_link(latency=1)
            return host

        @pytest.mark.parametrize("restarts", [False, True, False])
        def test_it(lasting, restarts):
            Host("brief.test", shop)
            if restarts:
                lasting.restart()
            began = time.monotonic()
            for name in ("lasting.test", "brief.test"):
                with socket.create_connection((name, 80)) as sock:
                    assert sock.recv(9) == b"hello"
            assert round(time.monotonic() - began) == 4
            lasting.network.part("lab", "lasting.test")
            lasting.network.set_link(latency=7)
    """)
    run_pytest(pytester, "--lab-virtual", inside=False).assert_outcomes(passed=3)


# -- the network ----------------------------------------------------------------------------------


@pytest.mark.parametrize("is_bound", [False, pytest.param(True, marks=on_linux)])
def test_socket_that_a_loop_connects_comes_from_the_host(virtual, is_bound):
    async def client():
        with socket.socket() as sock:
            sock.settimeout(0)
            if is_bound:
                sock.bind(("", 0))
            await asyncio.get_running_loop().sock_connect(sock, SHOP)
        return virtual.now, asyncio.current_task().get_name()

    Host("shop.test", shop).network.set_link("shop.test", "a.test", latency=1)
    host = Host("a.test", client)
    time.sleep(5)
    assert host.result == (2, "Task-1 of a.test")


def test_each_host_has_its_own_ports_and_its_own_loopback(virtual):
    async def private():
        await shop("localhost")
        return await ask("127.0.0.1")

    Host("a.test", shop), Host("b.test", lambda: shop("b.test"))
    assert Host("c.test", private).result == "c.test"
    assert [asyncio.run(ask(name)) for name in ("a.test", "b.test")] == ["a.test", "b.test"]
    with pytest.raises(ConnectionRefusedError):
        asyncio.run(ask("c.test"))


def test_crash_resets_connections_after_the_latency_and_frees_the_port(virtual):
    async def main():
        reader, writer = await asyncio.open_connection(*SHOP)
        host.crash()
        with closing(writer), pytest.raises(ConnectionResetError):
            await reader.read()
        assert virtual.now == 3
        with pytest.raises(ConnectionRefusedError):
            await ask("shop.test")
        host.start()
        assert await ask("shop.test") == "shop.test"

    host = Host("shop.test", shop)
    host.network.set_link(latency=1)
    asyncio.run(main())


def test_crash_during_the_handshake_resets_the_new_connection(virtual):
    host = Host("shop.test", shop)
    host.network.set_link(latency=1)
    virtual.call_at(1.5, lambda: (host.network.set_link(latency=0), host.crash()))
    with pytest.raises(ConnectionResetError):
        asyncio.run(ask("shop.test"))


@on_linux
def test_crash_behind_a_partition_is_noticed_only_after_it(virtual):
    host = Host("shop.test", shop)
    with socket.create_connection(SHOP) as sock:
        host.network.part("lab", "shop.test")
        host.crash()
        virtual.call_at(60, host.network.heal)
        with pytest.raises(ConnectionResetError):
            sock.recv(1)
    assert virtual.now == 60


def test_connections_come_from_the_name_of_the_host(virtual):
    async def client():
        with virtual.telemetry.context(node="a label of its own"):
            await asyncio.sleep(1)
            await ask("shop.test")
        return virtual.now

    network = Host("shop.test", shop).network
    parted, free = Host("a.test", client), Host("b.test", client)
    network.part("a.test", "shop.test")
    virtual.call_at(30, network.heal)
    time.sleep(60)
    assert (parted.result, free.result) == (30, 1)


def test_scripted_model_outlives_a_host_that_calls_it(virtual):
    async def call():
        body = b'{"model": "small", "messages": [{"role": "user", "content": "Hello"}]}'
        reader, writer = await asyncio.open_connection(*next(iter(virtual.hosts)))
        writer.write(
            b"POST /v1/chat/completions HTTP/1.1\r\ncontent-length: %d\r\n\r\n" % len(body)
        )
        writer.write(body)
        with closing(writer):
            return await reader.readline()

    model = ModelServer(virtual, lambda _: "Hello", first_token=2.0)
    host = Host("agent.test", call)
    time.sleep(1)
    host.restart()
    time.sleep(10)
    assert host.result.startswith(b"HTTP/1.1 200")
    assert virtual.recording.frame(model.Call)["outcome"].to_list() == ["cancelled", "ok"]


# -- what a crash releases ------------------------------------------------------------------------


def test_open_transaction_is_rolled_back(virtual, tmp_path):
    def write():
        database = sqlite3.connect(tmp_path / "shop.db")
        database.execute("create table if not exists sales (time)")
        database.execute("insert into sales values (?)", [virtual.now])
        time.sleep(2)
        database.commit()
        return database.execute("select * from sales").fetchall()

    host = Host("shop.test", write)
    time.sleep(1)
    host.restart()
    time.sleep(10)
    assert host.result == [(1,)]


@pytest.mark.skipif(fcntl is None, reason="needs flock")
def test_lock_of_a_file_is_released_and_buffered_data_is_lost(virtual, tmp_path):
    def write():
        file = (tmp_path / "journal").open("a")
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        file.write("not flushed")
        return file

    Host("shop.test", write).restart()
    assert (tmp_path / "journal").read_text() == ""


def test_shared_queue_and_lock_serve_the_next_start(virtual):
    def work():
        with lock:
            return jobs.get()

    jobs, lock = queue.Queue(), threading.Lock()
    with lock:
        host = Host("shop.test", work)
        host.restart()
    assert lock.locked()
    time.sleep(1)
    jobs.put("tea")
    time.sleep(1)
    assert host.result == "tea"
    host = Host("worker.test", jobs.get)
    host.restart()
    jobs.put("milk")
    time.sleep(1)
    assert host.result == "milk"


def test_call_of_a_simulated_service_ends_with_the_host(virtual):
    def work():
        yield 5
        log.append(virtual.now)

    log, bulkhead = [], Bulkhead(virtual, "db", max_concurrent=1)
    host = Host("shop.test", lambda: virtual.do(bulkhead.call(work)))
    time.sleep(1)
    host.restart()
    time.sleep(10)
    assert log == [6]


# -- mistakes -------------------------------------------------------------------------------------


def test_exception_at_the_start_is_raised_at_once(virtual):
    with pytest.raises(TaskFailed, match=r"host 'shop\.test' failed with ZeroDivisionError"):
        Host("shop.test", lambda: 1 / 0)


def test_later_exception_crashes_the_host_and_fails_the_block():
    async def fail():
        await shop()
        await asyncio.sleep(1)
        sys.exit(3)

    def test():
        with virtual_time(Simulation()):
            host = Host("shop.test", fail)
            time.sleep(2)
            assert not host.is_up
            if asks:
                asyncio.run(ask("shop.test"))

    asks = False
    with pytest.raises(TaskFailed, match="SystemExit: 3"):
        test()
    asks = True
    with pytest.raises(ConnectionRefusedError) as raised:
        test()
    assert "SystemExit: 3" in raised.value.__notes__[0]


def test_exit_without_an_error_only_stops_the_host(virtual):
    assert not Host("shop.test", sys.exit).is_up


@on_linux
def test_server_socket_from_outside_is_refused(virtual):
    with (
        socket.create_server(("127.0.0.1", 0)) as real,
        socket.create_connection(real.getsockname()),
        pytest.raises(TaskFailed, match="Create the server inside the Host's program"),
    ):
        Host("shop.test", real.accept)


@pytest.mark.parametrize("name", ["", "lab", "localhost", "127.0.0.2", "0.0.0.0", "shop:80"])
def test_unusable_name_is_refused(virtual, name):
    with pytest.raises(ValueError, match="Invalid host name"):
        Host(name, list)


def test_operations_that_cannot_apply_are_refused(virtual):
    host = Host("shop.test", list)
    with pytest.raises(RuntimeError, match="is already up"):
        host.start()
    with pytest.raises(ValueError, match="use a different name"):
        Host("shop.test", list)
    with pytest.raises(TypeError, match="Pass a function"):
        Host("other.test", shop())
    host.crash()
    with pytest.raises(RuntimeError, match="is already down"):
        host.crash()
    assert Host("shop.test", list).is_up


def test_host_needs_virtual_time():
    with pytest.raises(RuntimeError, match="requires virtual time"):
        Host("shop.test", list)
