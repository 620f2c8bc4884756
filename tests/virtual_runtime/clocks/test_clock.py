# lab: allow-sleep-in-file every sleep is on the virtual clock
import asyncio
import datetime as dt
import subprocess
import sys
import threading
import time
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext

import pytest

from foundation_lab import Simulation, Workers
from foundation_lab.agents import Network
from foundation_lab.errors import LivelockError
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.clocks import clock, start_times

HOUR = 3600


def set_uptime(monkeypatch, nanoseconds):
    monkeypatch.setattr(start_times, "present", lambda: start_times.Times(0, nanoseconds))


async def elapsed_in_an_hour(timer=time.monotonic):  # bound early, as in `TTLCache`
    began = timer()
    await asyncio.sleep(HOUR)
    return timer() - began


@pytest.mark.parametrize(
    "timer",
    [time.monotonic, time.time, time.perf_counter, lambda: dt.datetime.now(dt.UTC).timestamp()],
)
def test_coroutine_sees_an_hour_pass_and_the_clock_is_real_afterwards(timer):
    before = timer()
    assert Simulation().run_async(elapsed_in_an_hour(timer)) == HOUR
    assert 0 <= timer() - before < HOUR / 2


def test_clocks_continue_from_a_reading_before_the_run():
    uptime, date = time.monotonic(), time.time()

    async def since_then():
        await asyncio.sleep(HOUR)
        return time.monotonic() - uptime, time.time() - date

    assert all(HOUR <= each < 1.5 * HOUR for each in Simulation().run_async(since_then()))


def test_start_of_the_simulation_sets_the_date():
    async def date():
        await asyncio.sleep(HOUR)
        return dt.datetime.now(dt.UTC)

    start = dt.datetime(2020, 1, 1, tzinfo=dt.UTC)
    assert Simulation(start=start).run_async(date()) == start + dt.timedelta(hours=1)


def test_differences_do_not_depend_on_the_uptime(monkeypatch):
    async def differences():
        readings = []
        for _ in range(20):
            await asyncio.sleep(0.1)
            readings.append(time.monotonic())
        return tuple(each - readings[0] for each in readings)

    seen = set()
    for uptime in (12_345_678_901, 9_876_543_210_987_654):
        set_uptime(monkeypatch, uptime)
        seen.add(Simulation().run_async(differences()))
    assert len(seen) == 1


def test_coroutine_that_a_process_starts_during_the_run_sees_the_clock():
    sim, before = Simulation(), time.monotonic()

    def process():
        yield 5.0
        return (yield from sim.call(elapsed_in_an_hour()))

    assert sim.run(sim.process(process())) == HOUR
    assert time.monotonic() - before < HOUR / 2


def test_main_of_a_mailbox_keeps_its_clock_from_run_to_run():
    sim, seen = Simulation(), []

    async def main(mailbox):
        seen.append(await elapsed_in_an_hour())

    Network(sim).mailbox("host", main=main)
    sim.run(until=100)
    sim.run(until=2 * HOUR)
    assert seen == [HOUR]


def test_task_sees_the_clock_in_single_steps():
    sim = Simulation()
    task = sim.task(elapsed_in_an_hour())
    while not task.done():
        sim.step()
    assert task.result() == HOUR


def test_progress_keeps_real_time(monkeypatch):
    monkeypatch.setattr("foundation_lab.simulation.kernel.run_loop.PROGRESS_EVERY", 1)
    sim, seen = Simulation(), []

    async def main():
        await asyncio.sleep(HOUR)

    sim.task(main())
    sim.run(progress=lambda now: seen.append(time.monotonic()))
    assert len(seen) > 1
    assert max(seen) <= time.monotonic()


def test_simulations_in_two_threads_have_their_own_clocks():
    both_run, first_has_ended = threading.Barrier(2), threading.Event()

    async def main(hours):
        began = time.monotonic()
        both_run.wait()
        if hours == 2:
            first_has_ended.wait()
        await asyncio.sleep(hours * HOUR)
        return time.monotonic() - began

    def run(hours):
        loop = Simulation().event_loop()
        task = loop.create_task(main(hours))
        while not task.done():
            loop.sim.step()
        first_has_ended.set()
        return task.result()

    with ThreadPoolExecutor(2) as pool:
        assert list(pool.map(run, [1, 2])) == [HOUR, 2 * HOUR]


def test_simulation_inside_the_virtual_time_of_another_has_its_own_clock():
    with virtual_time(Simulation()):
        before = time.monotonic()
        assert Simulation().run_async(elapsed_in_an_hour()) == HOUR
        assert time.monotonic() == before


def wait_a_minute():
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        time.sleep(1)


def test_blocking_sleep_holds_up_the_loop_in_virtual_time():
    async def block():
        wait_a_minute()

    async def main():
        await asyncio.gather(block(), block())

    sim = Simulation()
    sim.run_async(main())
    assert sim.now == 120


def test_sleeps_in_to_thread_overlap():
    async def main():
        began = time.monotonic()
        await asyncio.gather(asyncio.to_thread(wait_a_minute), asyncio.to_thread(wait_a_minute))
        return time.monotonic() - began

    assert Simulation().run_async(main()) == 60


def test_busy_wait_ends_with_a_warning(monkeypatch):
    monkeypatch.setattr(clock, "READS_AT_ONCE", 100)

    async def main():
        deadline = time.monotonic() + 1
        while time.monotonic() < deadline:
            pass

    with pytest.warns(RuntimeWarning, match=r"test_clock.py:\d+ has read the clock 100 times"):
        Simulation().run_async(main())


def test_many_tasks_that_read_the_clock_at_once_are_no_busy_wait(monkeypatch):
    monkeypatch.setattr(clock, "READS_AT_ONCE", 10)

    async def main():
        return await asyncio.gather(*(elapsed_in_an_hour() for _ in range(20)))

    assert Simulation().run_async(main()) == [HOUR] * 20


def test_blocking_sleep_of_a_process_warns():
    sim = Simulation()

    def process():
        yield from sim.call(asyncio.sleep(1))
        time.sleep(1e-6)

    with pytest.warns(RuntimeWarning, match="yield sim.timeout"):
        sim.run(sim.process(process()))


@pytest.mark.parametrize("timer", [time.monotonic, time.time, dt.datetime.now])
def test_real_clock_in_a_worker_warns(timer):
    sim = Simulation()
    sim.event_loop(executor=Workers())
    with pytest.warns(RuntimeWarning, match="real executor thread.*virtual_time"):
        sim.run_async(asyncio.to_thread(lambda: timer()))  # noqa: PLW0108  (a line of user code)


@pytest.mark.parametrize("block", [nullcontext, virtual_time])
def test_only_a_deadline_from_the_other_clock_warns(block):
    async def main(now):
        time.monotonic()
        async with asyncio.timeout_at(now() + 10**8):
            await asyncio.sleep(0)

    with block(Simulation()) as sim:
        sim.run_async(main(lambda: asyncio.get_running_loop().time()))
    with block(Simulation()) as sim, pytest.warns(RuntimeWarning, match=r"Use loop.time\(\)"):
        sim.run_async(main(time.monotonic))


def test_model_without_coroutines_loads_no_patches():
    program = (
        "import sys; from foundation_lab import Simulation\n"
        "sim = Simulation(); sim.process(sim.sleep(1)); sim.run()\n"
        "print([name for name in sys.modules if 'patching' in name or 'time_machine' in name])"
    )
    assert subprocess.check_output([sys.executable, "-c", program], text=True).strip() == "[]"


def test_each_reading_of_a_busy_wait_is_a_millisecond_later(monkeypatch):
    monkeypatch.setattr(clock, "READS_AT_ONCE", 3)

    async def main():
        await asyncio.sleep(1)
        readings = [time.monotonic() for _ in range(5)]
        return [each - readings[0] for each in readings]

    with pytest.warns(RuntimeWarning, match="busy wait") as warned:
        assert Simulation().run_async(main()) == pytest.approx([0, 0, 0, 0.001, 0.002], abs=1e-7)
    assert len(warned) == 1


def test_all_functions_of_time_show_the_same_moment():
    async def main():
        await asyncio.sleep(1.5)
        assert time.time_ns() == pytest.approx(time.time() * 1e9, abs=1000)
        assert time.monotonic_ns() == pytest.approx(time.monotonic() * 1e9, abs=10)
        if hasattr(time, "clock_gettime"):
            assert time.clock_gettime(time.CLOCK_REALTIME) == time.time()
            assert time.clock_gettime_ns(time.CLOCK_MONOTONIC) == time.monotonic_ns()
        assert time.strftime("%c") == time.strftime("%c", time.localtime(time.time()))
        return time.gmtime()[:6], time.gmtime(0).tm_year

    sim = Simulation(start=dt.datetime(2026, 3, 2, 9, tzinfo=dt.UTC))
    assert sim.run_async(main()) == ((2026, 3, 2, 9, 0, 1), 1970)


def test_sleep_of_no_length_does_nothing_and_a_negative_one_is_refused():
    def block():
        time.sleep(0)
        with pytest.raises(ValueError, match="non-negative"):
            time.sleep(-0.5)
        time.sleep(0.5)

    async def main():
        block()

    sim = Simulation()
    sim.run_async(main())
    assert sim.now == 0.5


def test_sleeps_in_a_thread_add_up_and_are_no_busy_wait(monkeypatch):
    monkeypatch.setattr(clock, "READS_AT_ONCE", 2)

    def work():
        readings = []
        for _ in range(3):
            time.sleep(1)
            readings.append((time.monotonic(), time.monotonic())[1])
        return [each - readings[0] for each in readings]

    assert Simulation().run_async(asyncio.to_thread(work)) == [0, 1, 2]


def test_clock_may_be_read_up_to_the_limit_in_each_callback(monkeypatch):
    monkeypatch.setattr(clock, "READS_AT_ONCE", 2)

    async def main():
        first = time.monotonic(), time.monotonic()
        await asyncio.sleep(0)
        return len({*first, time.monotonic(), time.monotonic()})

    assert Simulation().run_async(main()) == 1


@pytest.mark.parametrize("ticks", [1024, 1025])
def test_deadline_from_an_uptime_of_whole_seconds_warns_too(monkeypatch, ticks):
    set_uptime(monkeypatch, ticks * 10**9 // 512)

    async def main():
        asyncio.get_running_loop().call_at(time.monotonic() + 0.001, print).cancel()

    with pytest.warns(RuntimeWarning, match=r"Use loop.time\(\)"):
        Simulation().run_async(main())


def test_later_deadline_of_the_loop_is_not_taken_for_one_of_the_uptime(monkeypatch):
    set_uptime(monkeypatch, 1)

    async def main():
        asyncio.get_running_loop().call_at(time.monotonic() + 1.0004, print).cancel()

    with warnings.catch_warnings(action="error"):
        Simulation().run_async(main())


def test_coroutines_in_virtual_time_see_the_clock_of_the_block():
    sim = Simulation()

    async def now():
        await asyncio.sleep(1)
        return time.time()

    with virtual_time(sim, start=86_400):
        assert sim.run_async(now()) == 86_401


def test_innermost_of_nested_simulations_shows_its_clock():
    async def outer():
        began = time.monotonic()
        return Simulation().run_async(elapsed_in_an_hour()), time.monotonic() - began

    assert Simulation().run_async(outer()) == (HOUR, 0)


def test_hundred_thousand_readings_at_one_instant_are_no_busy_wait_yet():
    async def main():
        return len({time.monotonic() for _ in range(100_002)})

    with pytest.warns(RuntimeWarning, match="has read the clock 100,000 times"):
        assert Simulation().run_async(main()) == 3


def test_sleep_of_no_length_takes_no_real_time(monkeypatch):
    really_slept = []
    monkeypatch.setitem(clock.CLOCKS, "sleep", really_slept.append)

    async def main():
        time.sleep(0)  # noqa: ASYNC251  (the subject)

    Simulation().run_async(main())
    assert really_slept == [0]  # which only lets real threads run


def test_run_async_in_virtual_time_runs_a_function_that_sleeps():
    with virtual_time(Simulation()) as sim:
        sim.run_async(asyncio.to_thread(time.sleep, 3))
    assert sim.now == 3


def test_sleep_itself_may_be_passed_to_a_thread():
    sim = Simulation()
    sim.run_async(asyncio.to_thread(time.sleep, 3))
    assert sim.now == 3


def test_block_allows_as_many_readings_again_after_a_busy_wait():
    own = clock.clock_of(Simulation())
    with own.in_a_block(0, reads_at_once=2):
        for _ in range(2):
            assert (own.read(), own.read()) == (0, 0)
            with pytest.raises(LivelockError):
                own.read()
    assert own.all_reads == 6


def test_listener_hears_of_every_500th_reading_at_one_instant():
    own, heard = clock.clock_of(Simulation()), []
    own.when_busy = heard.append
    for _ in range(1001):
        own.read()
    assert heard == [500, 1000]
