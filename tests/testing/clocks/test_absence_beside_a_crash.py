"""A negative check is in doubt if background work has died, and no code has noticed."""

import pytest

from tests.testing.inner import run_pytest
from tests.testing.plugin.outcomes import failed_tests, named

pytest_plugins = ["pytester"]

SUITE = """
import asyncio, gc, threading, time
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack

import pytest
from foundation_lab import Simulation, telemetry, testing

pytestmark = pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
EVENT = "session.closed"
LEFT = []

def close():
    telemetry.emit("session.closed", user={}["user"])

async def close_later(seconds=1):
    await asyncio.sleep(seconds)
    close()

CHECKS = {
    "refutation": lambda sim: testing.refute_event(sim, EVENT, within=30),
    "count": lambda sim: testing.assert_count(sim, EVENT, at_most=1, within=30),
    "capture": lambda sim: testing.capture_events(sim, EVENT),
    "monitor": lambda sim: testing.monitor(sim, testing.never(EVENT)),
}

def beside_a_task(sim, check, keep=lambda task: task):
    async def main():
        kept = keep(asyncio.create_task(close_later()))
        async with AsyncExitStack() as stack:
            if check is CHECKS["monitor"]:
                stack.enter_context(check(sim))
            else:
                await stack.enter_async_context(check(sim))
            await asyncio.sleep(2)
        return kept
    return asyncio.run(main())

def test_dead_task_beside_a_capture(virtual_time):
    beside_a_task(virtual_time, CHECKS["capture"])

def test_dead_task_beside_a_monitor(virtual_time):
    beside_a_task(virtual_time, CHECKS["monitor"])

def test_dead_task_beside_a_count(virtual_time):
    beside_a_task(virtual_time, CHECKS["count"])

def test_dead_task_that_nothing_refers_to(virtual_time):
    beside_a_task(virtual_time, CHECKS["refutation"], keep=bool)

def test_sound_exception_is_retrieved_later(virtual_time):
    assert beside_a_task(virtual_time, CHECKS["refutation"]).exception()

def on_a_real_loop():
    async def main():
        async with testing.refute_event(Simulation(), EVENT):
            return asyncio.create_task(close_later(0))
    return asyncio.run(main())

def test_dead_task_on_a_real_loop():
    on_a_real_loop()

def test_sound_real_exception_is_retrieved_later():
    assert on_a_real_loop().exception()

def test_dead_thread(virtual_time, refute_event):
    refute_event(EVENT, block=threading.Timer(1, close).start)

def test_dead_job(virtual_time, refute_event):
    with ThreadPoolExecutor() as pool, refute_event(EVENT):
        pool.submit(close)

def test_dead_job_after_many_that_were_handled(virtual_time, refute_event):
    with ThreadPoolExecutor() as pool, refute_event(EVENT):
        for user in range(9):
            assert pool.submit({}.pop, user).exception()
        pool.submit(close)

def beside_a_future(check, start):
    async def main():
        async with check(EVENT):
            return [start()]
    asyncio.run(main())

def test_dead_job_of_the_default_executor(virtual_time, refute_event):
    beside_a_future(refute_event, lambda: asyncio.get_running_loop().run_in_executor(None, close))

def test_dead_task_of_a_gather(virtual_time, refute_event):
    beside_a_future(refute_event, lambda: asyncio.gather(close_later()))

def test_sound_map_raises_its_first_failure(virtual_time, refute_event):
    with ThreadPoolExecutor() as pool, refute_event(EVENT):
        results = pool.map(lambda _: close(), range(3))
        time.sleep(1)
        pytest.raises(KeyError, list, results)

def test_sound_jobs_are_asked_for_their_exceptions(virtual_time, refute_event):
    with ThreadPoolExecutor() as pool, refute_event(EVENT):
        first, second = pool.submit(close), pool.submit(close)
        assert pool.submit(close).exception()
    assert first.exception() and first.exception()
    pytest.raises(KeyError, second.result)

def test_sound_job_is_awaited(virtual_time, refute_event):
    async def main():
        async with refute_event(EVENT):
            with pytest.raises(KeyError):
                await asyncio.to_thread(close)
    asyncio.run(main())

def test_sound_crash_after_the_check(virtual_time, refute_event):
    threading.Timer(60, close).start()
    refute_event(EVENT, within=5, block=int)
    time.sleep(60)

def test_sound_positive_check_leaves_a_dead_task(virtual_time, assert_event):
    async def main():
        async with assert_event("session.opened"):
            LEFT.append(asyncio.create_task(close_later()))
            await asyncio.sleep(2)
            telemetry.emit("session.opened")
    asyncio.run(main())

def test_sound_task_of_an_earlier_test(virtual_time, refute_event):
    async def main():
        async with refute_event(EVENT):
            await asyncio.sleep(1)
        async with refute_event(EVENT):
            LEFT.clear()
            gc.collect()
    asyncio.run(main())
"""


@pytest.mark.usefixtures("earlier_threads_are_hidden")
def test_strict_mode_fails_the_checks_beside_dead_work(pytester):
    assert failed_tests(pytester, SUITE, "--lab-strict") == named(SUITE, "dead")


@pytest.mark.usefixtures("earlier_threads_are_hidden")
def test_by_default_each_of_them_passes_with_a_warning(pytester):
    pytester.makepyfile(SUITE)
    recorded = run_pytest(pytester).reprec
    recorded.assertoutcome(passed=SUITE.count("def test_"))
    warned = recorded.getcalls("pytest_warning_recorded")
    assert {each.nodeid.partition("::")[2] for each in warned} == named(SUITE, "dead")
    assert all("KeyError" in str(each.warning_message.message) for each in warned)
