"""Runs leave no trace for later ones, and virtual threads share no thread-local state."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import contextvars
import gc
import random
import sqlite3
import sys
import threading
import time
import uuid
import weakref
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from types import ModuleType

import pytest

from foundation_lab import Crash, Simulation, inject
from foundation_lab.agents import Network
from foundation_lab.testing import virtual_time
from foundation_lab.testing.trials.exploration import Exploration
from tests.platforms import not_under_wine
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]


def test_a_loop_left_open_serves_only_its_own_simulation():
    asyncio.set_event_loop(None)
    with virtual_time(Simulation()) as first:
        loop = asyncio.new_event_loop()
        asyncio.set_event_loop(loop)
    with virtual_time(Simulation()):
        with pytest.raises(RuntimeError, match="no current event loop"):
            asyncio.get_event_loop()
        assert loop.is_closed()
        with pytest.raises(RuntimeError, match="another simulation"):
            loop.run_forever()
    with virtual_time(first), closing(asyncio.get_event_loop()):
        loop.run_until_complete(asyncio.sleep(5))
    assert (first.now, loop.is_closed()) == (5, True)


@pytest.mark.parametrize("has_begun", [False, True])
def test_the_loop_of_an_ended_thread_is_closed(has_begun):
    with virtual_time(Simulation()):
        loop = asyncio.new_event_loop()
        threading.Thread(target=loop.run_forever, daemon=True).start()
        if has_begun:
            time.sleep(1)
    with pytest.raises(RuntimeError, match="closed"):
        loop.call_soon_threadsafe(print)


def test_a_block_keeps_no_reference_to_its_simulation():
    with virtual_time(Simulation()) as sim:
        asyncio.run(asyncio.to_thread(time.sleep, 1))
    known = weakref.ref(sim)
    del sim
    gc.collect()
    assert known() is None


def test_a_thread_that_has_ended_is_freed():
    with virtual_time(Simulation()):
        thread = threading.Thread()
        thread.start()
        thread.join()
        known = weakref.ref(thread)
        del thread
        assert known() is None


def test_lazy_proxies_in_modules_are_not_touched(monkeypatch):
    touched = []

    class Proxy:
        def __getattribute__(self, name):
            touched.append(name)

    module = ModuleType("with_a_proxy")
    module.pandas, module.Lock = Proxy(), threading.Lock
    monkeypatch.setitem(sys.modules, module.__name__, module)
    with virtual_time(Simulation()):
        assert module.Lock is threading.Lock
    assert touched == []


@pytest.mark.parametrize("kind", [Simulation, Exploration])
def test_garbage_that_starts_a_task_changes_no_run(kind):
    class Client:
        def __init__(self):
            self.cycle = self

        def __del__(self):
            asyncio.get_running_loop().create_task(self.close())

        async def close(self):
            await asyncio.sleep(0)
            raise RuntimeError("Event loop is closed")

    def course(clients):
        async def work():
            for _ in range(3):
                await asyncio.sleep(0)
                names.append(asyncio.current_task().get_name())

        async def main():
            clients.clear()
            gc.collect()
            await asyncio.gather(work(), work(), work())

        names = []
        kind(seed=7).run_async(main())
        return names

    assert course([Client()]) == course([])


def test_blocking_code_is_seeded_also_inside_the_block_of_another_simulation():
    async def draw():
        return random.random()

    def drawn(seed):
        with virtual_time(Simulation(seed)):
            return random.random(), uuid.uuid4(), Simulation(9).run_async(draw())

    assert drawn(1) == drawn(1)
    assert [a == b for a, b in zip(drawn(1), drawn(2), strict=True)] == [False, False, True]


def test_cleanup_code_of_a_crashed_task_does_not_fail_the_run():
    sim, cleaned = Simulation(seed=1), []

    async def library():
        try:
            await asyncio.sleep(60)
        finally:
            cleaned.append(sim.now)
            raise ValueError

    async def work(_mailbox):
        await asyncio.wait([asyncio.create_task(library())])

    inject(sim, Network(sim).mailbox("ada", main=work), Crash(start=1))
    sim.run(until=10)
    assert cleaned == [1]


# -- threads ---------------------------------------------------------------------------------------


def test_each_thread_has_its_own_values_in_older_thread_locals():
    class Stack(threading.local):
        def __init__(self, first, *, second):
            self.items = [first, second]

    def work(number):
        assert not hasattr(plain, "number")
        plain.number = number
        stack.items.append(number)
        time.sleep(1)
        return plain.number, stack.items

    plain, stack = threading.local(), Stack("a", second="b")
    plain.number = 0
    with virtual_time(Simulation()), ThreadPoolExecutor(2) as pool:
        assert list(pool.map(work, [1, 2])) == [(1, ["a", "b", 1]), (2, ["a", "b", 2])]
    assert (plain.number, stack.items) == (0, ["a", "b"])


@pytest.mark.skipif(sys.version_info < (3, 14), reason="threads have a context from Python 3.14 on")
def test_a_thread_runs_in_the_context_that_it_is_given():
    request, context = contextvars.ContextVar("request"), contextvars.Context()
    with virtual_time(Simulation()):
        threading.Thread(target=request.set, args=["r-17"], context=context).start()
    assert context[request] == "r-17"


def test_sqlite_reports_and_changes_its_virtual_timeout():
    with virtual_time(Simulation()), closing(sqlite3.connect(":memory:", timeout=3)) as database:
        assert database.execute("PRAGMA busy_timeout").fetchone() == (3000,)
        database.execute("pragma busy_timeout = 250;")
        assert database.patience == 0.25


def test_code_may_block_in_greenlets_of_its_own():
    from greenlet import greenlet

    def nap():
        time.sleep(2)
        return threading.get_ident()

    def work():
        return greenlet(nap).switch() == threading.get_ident()

    with virtual_time(Simulation()) as sim, ThreadPoolExecutor(1) as pool:
        in_a_thread = pool.submit(work)
        assert (work(), in_a_thread.result(), sim.now) == (True, True, 2)


def test_a_suite_keeps_idle_daemons_and_lets_polling_threads_yield(pytester):
    pytester.makepyfile("""
        import queue, threading, time

        JOBS, TICKED = queue.Queue(), threading.Event()

        def test_first_use():
            threading.Thread(target=lambda: JOBS.get()(), daemon=True).start()
            ticker = threading.Timer(5, TICKED.set)
            ticker.name, ticker.daemon = "ticker", True
            ticker.start()
            time.sleep(1)

        def test_the_worker_is_still_there():
            done = threading.Event()
            JOBS.put(done.set)
            while not done.is_set():
                pass

        def test_the_ticker_is_not():
            TICKED.wait()
    """)
    result = run_pytest(pytester, "--lab-virtual")
    result.assert_outcomes(passed=2, failed=1)
    result.stdout.fnmatch_lines(["*virtual time limitations*", "*an earlier test:*ticker*"])


def test_pytest_timeout_fails_the_test_even_if_a_thread_is_running(pytester):
    pytester.makepyfile("""
        import signal, threading

        def test_it():
            thread = threading.Thread(target=signal.raise_signal, args=[signal.SIGALRM])
            thread.start()
            thread.join()
    """)
    options = ("-p", "timeout", "--timeout=99", "-W", "ignore", "--lab-virtual")
    run_pytest(pytester, *options, inside=False).assert_outcomes(failed=1)


# -- other loops -----------------------------------------------------------------------------------


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_the_loop_class_of_a_policy_runs_in_virtual_time(monkeypatch):
    class Loop(asyncio.SelectorEventLoop):
        pass

    async def main():
        return await asyncio.sleep(3600, type(asyncio.get_running_loop()))

    monkeypatch.setattr(asyncio.get_event_loop_policy(), "_loop_factory", Loop)
    with virtual_time(Simulation()) as sim:
        assert (asyncio.run(main()), sim.now) == (Loop, 3600)


@not_under_wine("trio does not start")
def test_anyio_runs_tests_on_trio_if_a_fixture_chooses_it(pytester):
    pytest.importorskip("trio")
    pytester.makepyfile("""
        import anyio, pytest, time

        @pytest.fixture
        def anyio_backend():
            return "trio"

        async def test_unchanged(anyio_backend):
            before = time.monotonic()
            await anyio.sleep(0.01)
            assert time.monotonic() - before >= 0.009

        async def test_with_the_fixture(anyio_backend, virtual_time):
            await anyio.sleep(0.01)
            assert virtual_time.now == 0
    """)
    run_pytest(pytester, "-p", "anyio", "--lab-virtual", inside=False).assert_outcomes(passed=2)
