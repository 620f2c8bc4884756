"""The loop that unmodified code gets behaves like asyncio's; see also `test_random_programs`."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import gc
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from unittest import mock

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time


@pytest.fixture
def loop():
    with virtual_time(Simulation(), start=0), closing(asyncio.new_event_loop()) as loop:
        yield loop


def test_stop_ends_the_run_after_the_present_batch(loop):
    ran = []
    loop.call_soon(lambda: loop.call_soon(ran.append, "next batch"))
    loop.call_soon(loop.stop)
    loop.call_soon(ran.append, "same batch")
    loop.run_forever()
    assert ran == ["same batch"]


def test_close_drops_pending_tasks_which_are_reported_when_they_are_collected(loop, caplog):
    cancelled = []

    async def write():
        try:
            await asyncio.sleep(60)
        except asyncio.CancelledError:
            cancelled.append(True)

    task = loop.create_task(write())
    loop.run_until_complete(asyncio.sleep(1))
    loop.close()
    assert (cancelled, task.done()) == ([], False)
    del task
    gc.collect()
    assert "Task was destroyed but it is pending" in caplog.text


def test_loop_does_not_run_inside_of_another_one(loop):
    async def main():
        with closing(asyncio.new_event_loop()) as inner:
            inner.stop()
            inner.run_forever()

    with pytest.raises(RuntimeError, match="while another loop is running"):
        loop.run_until_complete(main())


@pytest.mark.parametrize("has_own_pool", [False, True])
def test_shutdown_waits_for_the_default_executor_and_then_refuses_work(loop, has_own_pool):
    if has_own_pool:
        loop.set_default_executor(ThreadPoolExecutor())
    loop.run_in_executor(None, time.sleep, 5)
    loop.run_until_complete(loop.shutdown_default_executor())
    assert loop.sim.now == 5
    with pytest.raises(RuntimeError, match="shutdown has been called"):
        loop.run_in_executor(None, int)


def test_timers_follow_a_replaced_clock_also_if_they_were_set_before(loop):
    fired, start = [], loop.time()

    async def main():
        sleeper = asyncio.create_task(asyncio.sleep(50))
        loop.call_later(100, fired.append, "before")
        await asyncio.sleep(0)
        with mock.patch.object(loop, "time", return_value=start) as clock:
            loop.call_later(200, fired.append, "after")
            for seconds in (49, 50, 100, 200):
                clock.return_value = start + seconds
                for _ in range(4):
                    await asyncio.sleep(0)
                states.append((sleeper.done(), len(fired)))

    states = []
    loop.run_until_complete(main())
    assert states == [(False, 0), (True, 0), (True, 1), (True, 2)]
    assert loop.sim.now == 0


@pytest.mark.parametrize("of_the_class", [False, True])
def test_sleep_ends_when_a_slower_clock_has_advanced_enough(loop, of_the_class):
    place = asyncio.BaseEventLoop if of_the_class else loop

    def stands_still_from_2_to_5(*_):
        return min(loop.sim.now, 2) + max(loop.sim.now - 5, 0)

    with mock.patch.object(place, "time", stands_still_from_2_to_5):
        loop.run_until_complete(asyncio.sleep(3))
    assert loop.sim.now == 6


def test_clock_that_advances_in_a_replaced_select_ends_a_sleep(loop):
    clock, select = mock.Mock(return_value=0.0), loop._selector.select

    def jump(timeout):
        clock.return_value += timeout
        return select(0)

    with mock.patch.object(loop, "time", clock), mock.patch.object(loop._selector, "select", jump):
        loop.run_until_complete(asyncio.sleep(30))
    assert clock.return_value == 30


def test_callback_may_run_iterations_itself_as_nested_runs_do(loop):
    def run_nested(coroutine):
        task = loop.create_task(coroutine)
        while not task.done():
            loop._run_once()
        loop.stop()
        results.append(task.result())

    results = []
    loop.call_soon(run_nested, asyncio.sleep(3, "slept"))
    loop.run_forever()
    assert (results, loop.sim.now) == (["slept"], 3)


def test_equal_deadlines_expire_in_one_iteration_although_readings_take_time():
    ran = []

    def expire(name):
        ran.append(name)
        loop.call_soon(ran.append, "next iteration")

    with virtual_time(Simulation(), read_cost=0.001), closing(asyncio.new_event_loop()) as loop:
        deadline = loop.time() + 1
        for name in ("outer", "inner"):
            loop.call_at(deadline, expire, name)
            loop.time()
        later = loop.call_later(2, loop.stop)
        assert later.when() == pytest.approx(deadline + 1.002, abs=1e-6)
        loop.run_forever()
    assert ran == ["outer", "inner", "next iteration", "next iteration"]
