"""In a suite written for real time, code that polls without sleeping lets the clock advance."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import queue
import sys
import threading
import time
from collections import Counter
from concurrent.futures import Future
from contextlib import closing
from itertools import count
from unittest import mock

import pytest

from foundation_lab import Simulation
from foundation_lab.virtual_runtime.threads import busy_polling
from tests.virtual_runtime.blocks import in_a_thread, started, suite

POLLS = {
    "event": lambda: (threading.Event().is_set, False),
    "thread": lambda: (started(time.sleep, 60).is_alive, True),
    "queue": lambda: (queue.Queue().empty, True),
    "future": lambda: (Future().done, False),
}


def repeat(action, times):
    for _ in range(times):
        action()


@pytest.mark.parametrize("kind", POLLS)
def test_poll_sleeps_10_ms_after_5000_polls_at_one_instant(kind):
    with suite() as sim:
        poll, answer = POLLS[kind]()
        time.sleep(1)
        repeat(poll, 5000)
        assert sim.now == 1
        assert (poll(), sim.now) == (answer, 1.01)
        assert (poll(), sim.now) == (answer, 1.01)


def test_polls_take_no_time_outside_of_a_suite(virtual):
    repeat(threading.Event().is_set, 5001)
    assert virtual.now == 0


def test_polls_of_an_earlier_test_do_not_count():
    sim = Simulation(seed=7)
    for _ in range(2):
        with suite(sim):
            repeat(threading.Event().is_set, 3000)
    assert sim.now == 0


def test_reading_number_5000_of_the_clock_is_10_ms_later():
    with suite():
        readings = [time.time() for _ in range(5001)]
    assert readings[4998:] == [0, 0.01, 0.01]


def test_process_that_polls_does_not_sleep():
    def process():
        yield 1.0
        repeat(time.time, 5001)
        repeat(threading.Event().is_set, 5001)

    with suite() as sim:
        sim.run(until=sim.process(process()))
    assert sim.now == 1


@pytest.mark.parametrize(("caller", "pause"), [(in_a_thread, 0.01), (lambda call: call(), 0)])
def test_only_a_thread_sleeps_after_5000_uses_of_a_lock(caller, pause):
    def spin():
        lock, times = threading.Lock(), []
        time.sleep(1)
        repeat(threading.Event().is_set, 10)  # polls are counted separately
        for _ in range(5001):
            with lock:
                times.append(sim.now)
        return times[-2:]

    with suite() as sim:
        assert caller(spin) == [1, 1 + pause]


def test_threads_share_500_sleeps_of_0_seconds_at_one_instant():
    def spin(times):
        repeat(lambda: time.sleep(0), times)
        return sim.now

    with suite() as sim:
        assert (spin(300), in_a_thread(spin, 200), spin(1)) == (0, 0, 0.01)


def test_longer_sleep_after_500_empty_ones_keeps_its_length():
    with suite() as sim:
        repeat(lambda: time.sleep(0), 500)
        time.sleep(3)
    assert sim.now == 3


def test_tasks_share_500_sleeps_of_0_seconds_at_one_instant():
    async def spin(times):
        for _ in range(times):
            await asyncio.sleep(0)
        return sim.now

    async def main():
        return await spin(300), await asyncio.create_task(spin(200)), await spin(1)

    with suite() as sim:
        assert asyncio.run(main()) == (0, 0, 0.01)


def test_many_tasks_that_yield_a_few_times_take_no_time():
    async def step():
        for _ in range(10):
            await asyncio.sleep(0)

    async def main():
        await asyncio.gather(*(step() for _ in range(200)))

    with suite() as sim:
        asyncio.run(main())
    assert sim.now == 0


def test_a_hundred_polling_tasks_poll_no_more_per_pause_than_one():
    polls = Counter()

    async def poll():
        while sim.now < 0.05:
            polls[sim.now] += 1
            await asyncio.sleep(0)

    async def main():
        await asyncio.gather(*(poll() for _ in range(100)))

    with suite() as sim:
        asyncio.run(main())
    first, *later = polls.values()
    assert first <= 1100
    assert max(later) <= 600


def test_pauses_come_up_to_ten_times_as_often_while_the_polling_continues():
    def reads_until_the_next_pause():
        began = sim.now
        return next(number for number in count(1) if time.time() is None or sim.now > began)

    with suite() as sim, mock.patch.object(busy_polling, "HALVING", 1):
        reads = [reads_until_the_next_pause() for _ in range(6)]
        time.sleep(1)
        assert reads == [5000, 2500, 1500, 1000, 500, 500]
        assert reads_until_the_next_pause() == 5000


@pytest.mark.parametrize("kind", ["task", "thread", "timeout"])
def test_tiny_sleeps_take_a_fifth_of_a_millisecond_after_500_of_them(kind):
    async def spin():
        block = time.sleep if kind == "thread" else threading.Event().wait
        for _ in range(510):
            await asyncio.sleep(1e-300) if kind == "task" else block(1e-300)

    with suite() as sim:
        asyncio.run(spin())
    assert sim.now == pytest.approx(10 * 0.0002)


def test_busy_wait_on_the_clock_of_a_loop_ends():
    async def main():
        loop = asyncio.get_running_loop()
        end = loop.time() + 0.015
        while loop.time() < end:
            pass

    with suite() as sim:
        asyncio.run(main())
    assert sim.now == 0.02


def test_callback_that_schedules_itself_lets_timers_fire():
    with suite() as sim, closing(asyncio.new_event_loop()) as loop:
        loop.call_soon(again := lambda: loop.call_soon(again))
        loop.call_later(0.005, loop.stop)
        loop.run_forever()
    assert sim.now == 0.01


def test_tiny_sleeps_of_many_threads_end_one_after_another():
    with suite() as sim:
        repeat(lambda: time.sleep(1e-300), 500)
        for thread in [started(time.sleep, 1e-300) for _ in range(21)]:
            thread.join()
    assert sim.now == pytest.approx(0.0002 + 20 * 50e-6)


@pytest.fixture
def untraced():
    if sys.gettrace() is not None:
        pytest.skip("lines are not counted under another tracer")


def work(lines):
    return [None for _ in range(lines)]


@pytest.mark.usefixtures("untraced")
@pytest.mark.parametrize("kind", ["clock", "yield", "event"])
def test_polls_with_much_work_sleep_about_once_in_50000_lines(kind):
    async def spin():
        rounds, stopped = Counter(), threading.Event()
        while sim.now < 0.5:
            poll = {"clock": time.time, "event": stopped.is_set}.get(kind)
            poll() if poll else await asyncio.sleep(0)
            work(1000 if sim.now else 0)
            rounds[sim.now] += 1
        return list(rounds.values())[1:-1]

    with suite() as sim:
        rounds = asyncio.run(spin())
    assert len(rounds) >= 49
    assert all(45 <= each <= 52 for each in rounds), rounds
    assert sys.gettrace() is None


@pytest.mark.usefixtures("untraced")
def test_light_polls_after_heavy_ones_sleep_rarely_again():
    with suite() as sim:
        while sim.now < 0.05:
            time.time()
            work(10_000 if sim.now else 0)
        repeat(time.time, 2500)
    assert sim.now == pytest.approx(0.21)


def test_a_count_of_lines_ends_with_its_test_and_leaves_other_tracers_alone():
    def tracer(*_event):
        pass

    before = sys.gettrace()
    try:
        for given in (None, tracer):
            sys.settrace(given)
            with suite():
                repeat(time.time, 5001)
            assert sys.gettrace() is given
    finally:
        sys.settrace(before)
