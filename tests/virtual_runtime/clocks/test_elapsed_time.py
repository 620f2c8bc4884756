"""Measured durations in virtual time are never too short, and no clock goes backwards."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

from __future__ import annotations

import asyncio
import datetime as dt
import queue
import threading
import time
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.simulation.engine import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.clocks import start_times
from tests.testing.inner import run_pytest

if TYPE_CHECKING:
    from collections.abc import Callable

pytest_plugins = ["pytester"]

NEW_YEAR = dt.datetime(2025, 1, 1, tzinfo=dt.UTC)
SECONDS = (0.01, 0.05, 0.1, 0.2, 0.3, 0.7, 1.1, 1 / 3)
CLOCKS = ("time", "monotonic", "perf_counter")


def sleep(seconds: float) -> None:
    time.sleep(seconds)


def wait_for_an_event(seconds: float) -> None:
    assert not threading.Event().wait(seconds)


def wait_for_a_notification(seconds: float) -> None:
    with (condition := threading.Condition()):
        assert not condition.wait(seconds)


def wait_for_an_item(seconds: float) -> None:
    with pytest.raises(queue.Empty):
        queue.Queue().get(timeout=seconds)


def wait_for_a_lock(seconds: float) -> None:
    with (lock := threading.Lock()):
        assert not lock.acquire(timeout=seconds)


def wait_for_a_thread(seconds: float) -> None:
    thread = threading.Thread(target=time.sleep, args=[60], daemon=True)
    thread.start()
    thread.join(seconds)
    assert thread.is_alive()


async def sleeping(seconds: float) -> None:
    await asyncio.sleep(seconds)


async def timing_out(seconds: float) -> None:
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(seconds):
            await asyncio.sleep(seconds + 60)


async def waiting_in_vain(seconds: float) -> None:
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(asyncio.Event().wait(), seconds)


async def until_a_deadline(seconds: float) -> None:
    loop = asyncio.get_running_loop()
    done = loop.create_future()
    when = loop.time() + seconds
    loop.call_at(when, done.set_result, None)
    await done
    assert loop.time() >= when


@pytest.mark.parametrize(
    "wait",
    [
        sleep,
        wait_for_an_event,
        wait_for_a_notification,
        wait_for_an_item,
        wait_for_a_lock,
        wait_for_a_thread,
    ],
)
@pytest.mark.parametrize("begin", [1.0, 0.7, 1234.56789012345])
def test_blocking_calls_last_at_least_their_duration(
    wait: Callable[[float], object], begin: float
) -> None:
    sim = Simulation(seed=1, start=NEW_YEAR)
    sim.run(until=begin)
    with virtual_time(sim):
        for clock in [getattr(time, name) for name in CLOCKS]:
            first = clock()
            for seconds in SECONDS:
                before = clock()
                wait(seconds)
                assert clock() - before >= seconds
            assert clock() - first >= sum(SECONDS)
        for clock in [getattr(time, f"{name}_ns") for name in CLOCKS]:
            for seconds in SECONDS:
                before = clock()
                wait(seconds)
                assert clock() - before >= int(seconds * 1e9)


@pytest.mark.parametrize("wait", [sleeping, timing_out, waiting_in_vain, until_a_deadline])
@pytest.mark.parametrize("virtual", [True, False])
def test_awaited_sleeps_and_timeouts_last_at_least_their_duration(
    wait: Callable[[float], Any],
    virtual: bool,  # noqa: FBT001  (a parameter of the test)
) -> None:
    async def main() -> None:
        clocks = [asyncio.get_running_loop().time]
        clocks += [getattr(time, name) for name in CLOCKS] if virtual else []
        for clock in clocks:
            for seconds in SECONDS[: None if virtual else -1] * 3:
                before = clock()
                await wait(seconds)
                assert clock() - before >= seconds

    sim = Simulation(seed=1, start=NEW_YEAR)
    if virtual:
        with virtual_time(sim):
            asyncio.run(main())
    else:
        sim.run_async(main())


def test_event_loop_and_time_module_share_one_clock() -> None:
    async def main() -> None:
        loop = asyncio.get_running_loop()
        fired: list[int] = []
        for seconds in SECONDS:
            await asyncio.sleep(seconds)
            assert loop.time() == time.monotonic() == time.perf_counter()
        loop.call_at(time.monotonic() + 0.1, fired.append, 1)
        await asyncio.sleep(0.1)
        assert fired
        handle = loop.call_later(5, fired.append, 2)
        assert handle.when() == pytest.approx(time.monotonic() + 5, abs=1e-6)
        with pytest.raises(TimeoutError):
            async with asyncio.timeout_at(time.monotonic() + 0.1):
                await asyncio.sleep(0.3)

    sim = Simulation(seed=1)
    with virtual_time(sim):
        asyncio.run(main())


def test_timeouts_keep_virtual_time_exact() -> None:
    async def main() -> None:
        for _ in range(3):
            await timing_out(0.1)

    sim = Simulation(seed=1)
    with virtual_time(sim):
        asyncio.run(main())
    assert sim.now == 0.1 + 0.1 + 0.1


def test_ten_sleeps_of_100_ms_advance_the_date_by_one_second() -> None:
    with virtual_time(Simulation(seed=1, start=NEW_YEAR)):
        before = time.time()
        for _ in range(10):
            dt.datetime.now(dt.UTC)
            time.sleep(0.1)
        assert dt.datetime.now(dt.UTC) == NEW_YEAR + dt.timedelta(seconds=1)
        assert time.time() - before >= 1


def test_datetime_and_time_share_a_monotonic_clock() -> None:
    with virtual_time(Simulation(seed=1, start=NEW_YEAR)):
        for seconds in SECONDS * 50:
            earlier, date, later = time.time(), dt.datetime.now(dt.UTC), time.time()
            assert dt.datetime.fromtimestamp(earlier, dt.UTC) <= date
            assert date.timestamp() <= later
            assert time.time_ns() >= int(later * 1e6) * 1000
            time.sleep(seconds)


# -- from test to test ---------------------------------------------------------------------------

SUITE = """
    import asyncio, datetime as dt, time
    import pytest

    while not 200_000 < dt.datetime.now().microsecond < 300_000:
        pass
    IMPORTED, SEEN = dt.datetime.now(), [(0, 0, 0)]

    def look(*fixtures):
        async def main():
            return asyncio.get_running_loop().time()

        now = time.time(), time.monotonic(), asyncio.run(main())
        assert dt.datetime.now() >= IMPORTED
        assert all(a >= b for a, b in zip(now, SEEN[-1]))
        SEEN.append(now)

    @pytest.mark.parametrize("seconds", [3600, 0.1, 0.1])
    def test_no_clock_goes_back(seconds{fixture}):
        look()
        time.sleep(seconds)
        look()
"""


@pytest.mark.parametrize(("fixture", "option"), [("", "--lab-virtual"), (", virtual_time", "-v")])
def test_no_clock_goes_back_between_tests(
    pytester: pytest.Pytester, fixture: str, option: str
) -> None:
    pytester.makepyfile(test_suite=SUITE.replace("{fixture}", fixture))
    run_pytest(pytester, option).assert_outcomes(passed=3)


def test_clock_reads_in_separate_blocks_do_not_add_up_to_a_busy_wait() -> None:
    sim = Simulation(seed=1)
    for _ in range(2):
        with virtual_time(sim):
            for _ in range(60_000):
                time.monotonic()


def test_runs_of_a_determinism_check_start_at_the_same_time(
    pytester: pytest.Pytester,
) -> None:
    pytester.makepyfile(
        test_it="""
            import time
            from foundation_lab import Event, Seconds

            class Seen(Event, frozen=True):
                '''A clock was read.'''

                event_name = "shop.seen"
                at: Seconds

            def test_it(virtual_time):
                time.sleep(0.1)
                virtual_time.telemetry.emit(Seen(time.monotonic()))
        """
    )
    run_pytest(pytester, "--lab-check-determinism").assert_outcomes(passed=1)


@pytest.mark.parametrize("uptime", [3e3, 3e7])
def test_clocks_start_after_times_stored_by_modules(
    pytester: pytest.Pytester,
    monkeypatch: pytest.MonkeyPatch,
    uptime: float,
) -> None:
    shown = {"monotonic": uptime, "perf_counter": uptime, "monotonic_ns": int(uptime * 1e9)}
    readings = {"time_ns": time.time_ns()}
    monkeypatch.setattr(start_times, "real", lambda name: readings.get(name, int(uptime * 1e9)))
    pytester.makepyfile(
        f"""
        import asyncio
        import time

        BEGAN = {tuple(shown.values())}  # the clocks when the module was imported

        def test_it():
            now = time.monotonic(), time.perf_counter(), time.monotonic_ns()
            assert all(0 <= later - before for before, later in zip(BEGAN, now))
            assert now[0] - BEGAN[0] <= 1e6
            begin = time.monotonic()
            asyncio.run(asyncio.sleep(0.1))
            assert 0.1 <= time.monotonic() - begin < 0.1 + 1e-7
        """
    )
    run_pytest(pytester, "--lab-virtual", "--lab-read-cost=0").assert_outcomes(passed=1)
