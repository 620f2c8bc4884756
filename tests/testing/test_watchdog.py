"""Tests that could hang in virtual time: each passes, or fails with a reason."""

# lab: allow-sleep-in-file every sleep is on the virtual clock, or one of the plugin's own in a test

from __future__ import annotations

import signal
import threading
import time
from typing import TYPE_CHECKING

import pytest

from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry.real_threads import new_lock, start_thread
from foundation_lab.testing import virtual_time
from foundation_lab.testing.watchdog import Watchdog
from tests.platforms import needs
from tests.testing.inner import run_pytest

if TYPE_CHECKING:
    from pytest import Pytester, RunResult  # noqa: PT013  (types alone)

pytest_plugins = ["pytester"]
pytestmark = pytest.mark.skipif(not hasattr(signal, "pthread_kill"), reason="needs signals")

EXTRA_TIME = """
from foundation_lab.testing import watchdog

USUAL = watchdog.REPORT

def waive_extra_time():
    watchdog.REPORT = 0

def pytest_runtest_logreport():
    watchdog.REPORT = USUAL
"""
"""A conftest.py. A part that is about to hang waives the seconds that it would get beyond the
limit; the other parts keep them, because the machine may be busy."""

START = """
import _socket, asyncio, multiprocessing, select, socket, threading, time, unittest
from concurrent.futures import ThreadPoolExecutor
import pytest
from conftest import waive_extra_time

def start(work, **options):
    thread = threading.Thread(target=work, name="worker", **options)
    thread.start()
    return thread

@pytest.fixture
def pair():
    ends = socket.socketpair()
    with ends[0], ends[1]:
        yield ends

def receive_in_c(end):
    _socket.socket.recv(end, 1)

def test_before():
    pass
"""

END = """
def test_afterwards():
    before = time.time()
    time.sleep(5)
    assert 5 <= time.time() - before < 5.001
"""


def compute(seconds: float) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        pass


def run(pytester: Pytester, code: str, limit: float) -> RunResult:
    pytester.makeconftest(EXTRA_TIME)
    pytester.makepyfile(START + code + END)
    return run_pytest(pytester, "--lab-virtual", f"--lab-wall-limit={limit}")


REAL = {
    "the main program, for a thread": """
def test_it(pair):
    start(lambda: pair[1].send(b"x"))
    assert pair[0].recv(1) == b"x"
""",
    "the main program, for a server": """
def test_it():
    with socket.create_server(("127.0.0.1", 0)) as server:
        def serve():
            for _ in range(3):
                with server.accept()[0] as end:
                    end.sendall(end.recv(5).upper())

        start(serve)
        for _ in range(3):
            with socket.create_connection(server.getsockname()) as end:
                end.sendall(b"hello")
                assert end.recv(5) == b"HELLO"
""",
    "the main program, for a server of the standard library": """
def test_it():
    import http.server, urllib.request

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(204)
            self.end_headers()

        def log_message(self, *words):
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = start(server.serve_forever, kwargs={"poll_interval": 0.02})
        with urllib.request.urlopen(f"http://127.0.0.1:{server.server_port}") as answer:
            assert answer.status == 204
        server.shutdown()
        thread.join()
""",
    "a thread, in select": """
def test_it(pair):
    thread = start(lambda: select.select([pair[0]], [], []))
    time.sleep(5)
    pair[1].send(b"x")
    thread.join()
""",
    "a thread, in select over and over": """
def test_it(pair):
    def work():
        while not select.select([pair[0]], [], [], 0.05)[0]:
            pass

    thread = start(work)
    time.sleep(5)
    pair[1].send(b"x")
    thread.join()
""",
    "a pool, in C code": """
event = multiprocessing.Event()

def test_it():
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(event.wait)
        time.sleep(1)
        event.set()
        assert waiting.result()
""",
    "a coroutine's thread, for an event of processes": """
def test_it():
    async def main():
        event = multiprocessing.Event()
        waiting = asyncio.create_task(asyncio.to_thread(event.wait))
        await asyncio.sleep(1)
        event.set()
        assert await waiting

    asyncio.run(main())
""",
}


@pytest.mark.parametrize("code", [pytest.param(code, id=name) for name, code in REAL.items()])
def test_a_thread_waiting_for_the_system_yields(pytester: Pytester, code: str) -> None:
    run(pytester, code, limit=3.0).assert_outcomes(passed=3)


NEVER = {
    "silent": """
def test_it(pair):
    start(lambda: receive_in_c(pair[0]), daemon=True).join()
""",
    "deaf": """
def test_it(pair):
    def work():
        try:
            receive_in_c(pair[0])
        except BaseException:
            pass

    start(work).join()
""",
    "coroutine": """
def test_it(pair):
    async def main():
        await asyncio.gather(asyncio.to_thread(lambda: receive_in_c(pair[0])), asyncio.sleep(1))

    asyncio.run(main())
""",
}


@pytest.mark.parametrize("code", [pytest.param(code, id=name) for name, code in NEVER.items()])
def test_an_endless_wait_fails_only_its_own_test(pytester: Pytester, code: str) -> None:
    result = run(pytester, code, limit=0.3)
    result.assert_outcomes(passed=2, failed=1)
    result.stdout.fnmatch_lines(
        [
            "*no progress for 0.3 s of real time: the thread '*' is in a real blocking call*",
            "stack when interrupted:",
            "*recv(end, 1)*",
            "*Run the test in real time, without --lab-virtual or *--lab-wall-limit=SECONDS*",
            "to skip it: --deselect=*.py::test_it",
        ]
    )


def test_a_hanging_test_case_is_torn_down(pytester: Pytester) -> None:
    code = """
class TestIt(unittest.TestCase):
    ended = False

    def setUp(self):
        self.pair = socket.socketpair()

    def tearDown(self):
        TestIt.ended = True
        for end in self.pair:
            end.close()

    def test_it(self):
        start(lambda: receive_in_c(self.pair[0]), daemon=True).join()

def test_it_ended():
    assert TestIt.ended
"""
    run(pytester, code, limit=0.3).assert_outcomes(passed=3, failed=1)


@pytest.mark.parametrize(("body", "fixture"), [("pass", ""), ("with lock: pass", "virtual_time")])
def test_an_endlessly_computing_thread_fails_its_test(
    pytester: Pytester, body: str, fixture: str
) -> None:
    code = f"""
def test_it({fixture}):
    lock = threading.Lock()

    def work():
        waive_extra_time()
        while True:
            {body}

    start(work)
    time.sleep(3600)  # the clock may advance while the thread spins
"""
    result = run(pytester, code, limit=0.3)
    outcomes = result.parseoutcomes()  # a thread that still spins may fail the teardown, too
    assert (outcomes["passed"], outcomes["failed"]) == (2, 1)
    result.stdout.fnmatch_lines(
        ["timed out after 0.3 s of real time (virtual time: t=*)", "*in work:*"]
    )


def test_an_endlessly_polling_thread_is_stopped_with_its_test(pytester: Pytester) -> None:
    code = """
def test_it():
    def work():
        while True:
            time.sleep(1)
            waive_extra_time()

    start(work)
"""
    result = run(pytester, code, limit=0.3)
    result.assert_outcomes(passed=3, warnings=1)
    result.stdout.fnmatch_lines(["*were stopped: worker*"])


def test_an_endlessly_polling_test_is_ended_between_steps(pytester: Pytester) -> None:
    code = """
def test_it():
    waive_extra_time()
    while True:
        time.sleep(1)
"""
    run(pytester, code, limit=0.3).assert_outcomes(passed=2, failed=1)


def test_a_fixture_that_hangs_is_an_error(pytester: Pytester) -> None:
    code = """
@pytest.fixture
def stuck(pair):
    start(lambda: receive_in_c(pair[0]), daemon=True).join()

def test_it(stuck):
    pass
"""
    run(pytester, code, limit=0.3).assert_outcomes(passed=2, errors=1)


def test_work_may_exceed_the_default_limit_for_hangs() -> None:
    watchdog = Watchdog(0.5, AssertionError, Simulation())
    watchdog.start()
    try:
        with watchdog.guarding("test"):
            compute(0.7)
    finally:
        watchdog.stop()


HANGS = {
    "a future": ("call", "asyncio.run(main())", "the task 'Task-*' is waiting at *.py:5"),
    "a queue": ("call", "queue.Queue().get()", "queue.Queue().get()"),
    "a process": ("call", "sim.process(endless()); sim.run()", "while True: pass"),
    "a fixture": ("setup", "list(endless())", "while True: pass"),
    "the end of a fixture": ("teardown", "queue.Queue().get()", "queue.Queue().get()"),
}


@pytest.mark.parametrize(("place", "code", "line"), HANGS.values(), ids=HANGS)
def test_a_hanging_test_with_only_sim_is_ended(
    pytester: Pytester, place: str, code: str, line: str
) -> None:
    pytester.makeconftest(EXTRA_TIME)
    pytester.makepyfile(f"""
import asyncio, queue
import conftest, pytest

async def main():
    await asyncio.get_running_loop().create_future()

def endless():
    yield 1
    conftest.waive_extra_time()
    while True: pass

def hang(sim, place):
    if place == {place!r}:
        {code}

@pytest.fixture
def around(sim):
    hang(sim, "setup")
    yield
    hang(sim, "teardown")

def test_it(sim, around):
    hang(sim, "call")

def test_afterwards(sim):
    pass
""")
    result = run_pytest(pytester, "--lab-wall-limit=0.3")
    failed = {"failed": 1} if place == "call" else {"errors": 1}
    result.assert_outcomes(passed=2 if place == "teardown" else 1, **failed)
    result.stdout.fnmatch_lines(["timed out after 0.3 s of real time*", f"*{line}*"])


@needs("signal.SIGRTMAX")
def test_the_watchdog_restores_the_signal_handler(
    pytester: Pytester,
) -> None:
    code = """
import signal

def test_it():
    assert signal.getsignal(signal.SIGRTMAX) is signal.SIG_DFL
"""
    outer = signal.signal(signal.SIGRTMAX, signal.SIG_DFL)
    try:
        run(pytester, code, limit=0).assert_outcomes(passed=3)
        run(pytester, code, limit=9).assert_outcomes(passed=2, failed=1)
        assert signal.getsignal(signal.SIGRTMAX) is signal.SIG_DFL
    finally:
        signal.signal(signal.SIGRTMAX, outer)


def test_restoring_the_real_clock_is_never_interrupted() -> None:
    def work(closes: bool) -> None:  # noqa: FBT001  (the only thing that is said)
        with watchdog.guarding("test", closes=closes):
            compute(0.5)

    watchdog = Watchdog(0.02, AssertionError, Simulation())
    watchdog.start()
    try:
        work(closes=True)
        with pytest.raises(AssertionError, match=r"timed out after 0\.2 s"):
            work(closes=False)
    finally:
        watchdog.stop()


def test_the_watchdog_does_nothing_outside_the_main_thread() -> None:
    done: list[bool] = []

    def work() -> None:
        watchdog = Watchdog(0.001, AssertionError, Simulation())
        watchdog.start()
        with watchdog.guarding("test"):
            done.append(True)
        watchdog.stop()

    thread = threading.Thread(target=work)
    thread.start()
    thread.join()
    assert done


def test_a_real_thread_sleeps_in_real_time(sim: Simulation) -> None:
    ended = new_lock()
    ended.acquire()

    def work() -> None:
        time.sleep(0.001)
        ended.release()

    with virtual_time(sim):
        start_thread(work, ())
        assert ended.acquire(timeout=60)
    assert sim.now == 0


def test_trio_uses_real_threads(pytester: Pytester) -> None:
    pytest.importorskip("trio")
    code = """
import trio

def test_it():
    async def main():
        assert await trio.to_thread.run_sync(sum, [1, 2]) == 3
        await trio.to_thread.run_sync(lambda: trio.from_thread.run(trio.sleep, 0))

    trio.run(main)
"""
    run(pytester, code, limit=9).assert_outcomes(passed=3)
