# lab: allow-sleep-in-file the sleeps are virtual
"""A failure begins with the exceptions of background work."""

import asyncio
import logging
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import nullcontext

import pytest

from foundation_lab import Simulation, testing
from foundation_lab.testing.clocks.crashes import collecting

pytestmark = pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")


def pay():
    return {}["price"]


async def pay_later():
    await asyncio.sleep(0)
    pay()


def second_line(failure):
    return str(failure.value).splitlines()[1]


def in_a_thread(_pool):
    thread = threading.Thread(target=pay, name="cashier")
    thread.start()
    thread.join()


def in_a_pool(pool):
    pool.submit(pay).exception()


@pytest.mark.parametrize("block", [nullcontext, testing.virtual_time])
@pytest.mark.parametrize("start", [in_a_thread, in_a_pool])
def test_failure_begins_with_the_exception_of_a_thread_or_a_job(block, start):
    with (
        block(Simulation()) as sim,
        ThreadPoolExecutor(1, "cashier") as pool,
        pytest.raises(AssertionError) as failure,
    ):
        testing.assert_event(sim, "shop.paid", within=0.01, block=lambda: start(pool))
    assert "thread 'cashier" in second_line(failure)
    assert f"raised KeyError: 'price', at {__file__}:" in second_line(failure)


KEPT = []
IN_A_LOOP = {
    "kept task": lambda loop: KEPT.append(loop.create_task(pay_later())),
    "dropped task": lambda loop: loop.create_task(pay_later()) and None,
    "callback": lambda loop: loop.call_soon(pay),
    "executor": lambda loop: KEPT.append(loop.run_in_executor(None, pay)),
}


@pytest.mark.parametrize("block", [nullcontext, testing.virtual_time])
@pytest.mark.parametrize("start", IN_A_LOOP.values(), ids=IN_A_LOOP)
def test_failure_begins_with_the_exception_of_a_task_or_a_callback(block, start):
    async def test(sim):
        async with testing.assert_condition(sim, bool, within=0.05):
            start(asyncio.get_running_loop())

    with block(Simulation()) as sim, pytest.raises(AssertionError) as failure:
        asyncio.run(test(sim))
    assert "raised KeyError: 'price'" in second_line(failure)
    while KEPT:
        KEPT.pop().exception()


def test_crash_before_the_wait_is_named(virtual_time, wait_for):
    in_a_thread(None)
    time.sleep(1)
    with pytest.raises(AssertionError, match="'cashier' raised KeyError"):
        wait_for(bool)


def test_exception_that_a_task_has_handed_over_is_not_named(virtual_time, wait_for):
    async def test():
        task = asyncio.create_task(pay_later())
        await asyncio.gather(task, return_exceptions=True)
        await wait_for(bool)

    with pytest.raises(AssertionError) as failure:
        asyncio.run(test())
    assert "KeyError" not in str(failure.value)


@pytest.mark.parametrize(("jobs", "is_named"), [(1, False), (2, True)])
def test_exception_that_a_job_has_handed_over_is_not_named(virtual_time, wait_for, jobs, is_named):
    with ThreadPoolExecutor(1) as pool:
        futures = [pool.submit(pay) for _ in range(jobs)]
    for _ in range(2):
        with pytest.raises(KeyError):
            futures[0].result()
    with pytest.raises(AssertionError) as failure:
        wait_for(bool)
    assert ("KeyError" in str(failure.value)) is is_named


def test_collecting_leaves_the_standard_library_as_it_was():
    def hooks():
        return threading.excepthook, Future.set_exception, [*logging.getLogger("asyncio").filters]

    before = hooks()
    with collecting():
        assert hooks() != before
    assert hooks() == before
