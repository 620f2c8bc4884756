"""Which findings only assume a fast machine, and are warnings."""

from __future__ import annotations

import re

import pytest

from tests.testing.races.programs import POOL, STOCK, run

pytest_plugins = ["pytester"]

LENIENT = "--no-lab-search-strict"

HASTY = """
import asyncio

async def in_time():
    later = asyncio.create_task(asyncio.sleep(0.05))
    for _ in range(5):
        await asyncio.sleep(0)
    assert not later.done()
"""

SLEEPS_FOR_A_THREAD = """
import time

def test_it():
    stock = Stock()
    thread = threading.Thread(target=stock.sell)
    thread.start()
    time.sleep(0.01)
    sold = stock.sold
    thread.join()
    assert sold == 1
"""

SLEEPS_BY_A_LIMIT = """
import asyncio

async def tick(ticks):
    while True:
        await asyncio.sleep(1)
        ticks.append(1)

def test_it():
    ticks = []
    with contextlib.suppress(TimeoutError):
        asyncio.run(asyncio.wait_for(tick(ticks), 3.5))
    assert len(ticks) == 3
"""

NAPS_AFTER_ITS_CHECK = """
import time

def sell_later(stock):
    time.sleep(0.01)
    stock.sell()

def test_it():
    stock = Stock()
    in_threads(stock.sell, lambda: sell_later(stock))
    assert stock.sold == 1
"""

TIMER_CRASHES_THE_CODE = """
import asyncio

async def cached(cache):
    asyncio.get_running_loop().call_later(0.05, cache.clear)
    if "key" in cache:
        await asyncio.sleep(0)
        await asyncio.sleep(0)
        return cache["key"]

def test_it():
    asyncio.run(cached({"key": 1}))
"""

TIMER_LOSES_A_WAKE_UP = """
import asyncio

async def main():
    event = asyncio.Event()
    asyncio.get_running_loop().call_later(0.05, lambda: (event.set(), event.clear()))
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    async with asyncio.timeout(30):
        await event.wait()

def test_it():
    asyncio.run(main())
"""

CANCELLATION_LEAKS = """
import asyncio

async def use(lock):
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(5):
            await lock.acquire()
            await asyncio.sleep(1)
            lock.release()

def test_it():
    lock = asyncio.Lock()
    asyncio.run(use(lock))
    assert not lock.locked()
"""


def test_a_warning_has_its_command_and_no_filter_makes_it_an_error(pytester):
    tests = "def test_it(): asyncio.run(in_time())"

    result = run(pytester, HASTY, tests, options=["--lab-search=20", LENIENT, "-W", "error"])

    result.assert_outcomes(passed=1, warnings=1)
    result.stdout.fnmatch_lines(["1 test searched in *: 0 with a failure, 1 with a warning*"])
    replay = re.search(r"warning: fails only.*(--lab-replay=\S+)", result.stdout.str())[1]
    run(pytester, HASTY, tests, options=[replay]).assert_outcomes(failed=1)


@pytest.mark.parametrize("tests", [SLEEPS_FOR_A_THREAD, SLEEPS_BY_A_LIMIT], ids=["thread", "limit"])
@pytest.mark.usefixtures("without_forks")
def test_a_failure_that_needs_only_a_slow_machine_is_a_warning_on_request(pytester, tests):
    lenient = run(pytester, STOCK, tests, options=["--lab-search=20", LENIENT])
    usual = run(pytester, STOCK, tests, options=["--lab-search=20"])

    lenient.assert_outcomes(passed=1, warnings=1)
    usual.assert_outcomes(failed=1, warnings=0)
    usual.stdout.fnmatch_lines(["*without=*", "*--no-lab-search-strict*"])


@pytest.mark.parametrize(
    "tests",
    [NAPS_AFTER_ITS_CHECK, TIMER_CRASHES_THE_CODE, TIMER_LOSES_A_WAKE_UP, CANCELLATION_LEAKS],
    ids=["nap", "crash", "hang", "leak"],
)
@pytest.mark.usefixtures("without_forks")
def test_a_race_that_needs_time_still_fails(pytester, tests):
    result = run(pytester, STOCK, tests, options=["--lab-search=40", LENIENT])

    result.assert_outcomes(failed=1, warnings=0)


@pytest.mark.usefixtures("without_forks")
def test_the_search_continues_after_a_warning(pytester):
    tests = "def test_it():\n    asyncio.run(in_time())\n    asyncio.run(clients(Pool()))"

    result = run(pytester, POOL, HASTY, tests, options=["--lab-search=100", LENIENT])

    result.assert_outcomes(failed=1, warnings=1)


@pytest.mark.usefixtures("without_forks")
def test_an_assertion_of_the_code_is_a_crash(pytester):
    pytester.makepyfile(library=HASTY)
    pytester.syspathinsert()
    tests = "import asyncio, library\ndef test_it(): asyncio.run(library.in_time())"

    run(pytester, tests, options=["--lab-search=10"]).assert_outcomes(failed=1)


@pytest.mark.usefixtures("without_forks")
def test_work_that_misses_the_limit_of_a_helper_is_a_warning(pytester):
    pytester.makepyfile(
        helpers="""
        import asyncio, contextlib

        async def settle(work):
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(5):
                    await work
        """
    )
    pytester.syspathinsert()
    tests = """
import asyncio, helpers

async def main():
    work = asyncio.create_task(asyncio.sleep(1))
    await helpers.settle(work)
    assert work.done() and not work.cancelled()

def test_it():
    asyncio.run(main())
"""
    result = run(pytester, tests, options=["--lab-search=10", LENIENT])
    result.assert_outcomes(passed=1, warnings=1)


def test_a_thread_that_has_missed_a_cache_is_not_merely_late(pytester):
    tests = """
import functools
from concurrent.futures import ThreadPoolExecutor

def test_it():
    @functools.cache
    def only_stock():
        return object()
    with ThreadPoolExecutor(2) as pool:
        one, other = pool.submit(only_stock), pool.submit(only_stock)
    assert one.result() is other.result()
"""
    result = run(pytester, tests)

    result.assert_outcomes(failed=1)
    result.stdout.no_fnmatch_line("*starts late*")


@pytest.mark.usefixtures("without_forks")
def test_a_wake_up_that_a_late_thread_misses_is_no_matter_of_speed(pytester):
    tests = """
def test_it():
    bell, served = threading.Condition(), threading.Event()
    def serve():
        with bell:
            bell.wait()
        served.set()
    threading.Thread(target=serve, daemon=True).start()
    with bell:
        bell.notify()
    assert served.wait(5)
"""
    result = run(pytester, STOCK, tests)

    result.assert_outcomes(failed=1)
    result.stdout.no_fnmatch_line("*machine*")
