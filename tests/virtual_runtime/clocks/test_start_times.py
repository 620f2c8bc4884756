"""The values at which the virtual clocks start."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import datetime as dt
import time

import pytest

from foundation_lab import Simulation
from foundation_lab.errors import LivelockError
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.clocks import start_times

SECOND = 10**9
TWELVE_DAYS = 2**20


@pytest.fixture(autouse=True)
def machine(monkeypatch):
    """The real clocks of a process in which no simulation has run, and each one continues."""
    clocks = {"time_ns": 5000 * SECOND + 1, "monotonic_ns": 0, "perf_counter_ns": 0}
    monkeypatch.setattr(start_times, "real", clocks.__getitem__)
    monkeypatch.setattr(start_times.HISTORY, "choice", "continue")
    return clocks


def first_readings(sleep=0, sim=None, **options):
    """Return the time of day and the uptime at the start of a block that sleeps."""
    with virtual_time(sim or Simulation(), **options):
        shown = time.time(), time.monotonic()
        time.sleep(sleep)
    return shown


def read_after(sleep, **options):
    with virtual_time(Simulation(), **options):
        time.sleep(sleep)
        time.monotonic()


def test_years_move_no_later_start_if_nothing_read_them_or_the_start_was_given():
    first_readings(sleep=10**9)
    read_after(10**9, start=0)
    assert first_readings() == (5001, 1000)


def test_first_simulation_starts_at_the_next_whole_second_with_an_uptime_of_1000():
    assert first_readings() == (5001, 1000)


def test_next_simulation_continues_at_the_next_whole_second():
    first_readings(sleep=60.25)
    assert first_readings(sleep=10) == (5062, 1061)
    assert first_readings() == (5072, 1071)


def test_time_of_day_catches_up_with_the_real_one(machine):
    first_readings(sleep=60)
    machine["time_ns"] = 9000 * SECOND
    assert first_readings() == (9000, 1060)


def test_next_simulation_starts_after_the_cost_of_earlier_reads():
    assert first_readings(read_cost=10) == (5011, 1020)
    assert first_readings() == (5021, 1020)


def test_start_date_gives_the_same_clocks_in_every_run():
    first_readings(sleep=60)
    assert first_readings(start=77) == (77, 1000)
    assert first_readings() == (5061, 1060)


def test_start_date_does_not_move_the_date_of_later_simulations():
    first_readings(sleep=60, start=10**6)
    assert first_readings() == (5001, 1060)


def test_start_is_the_time_of_day_at_virtual_0_and_overrides_that_of_the_simulation():
    sim = Simulation(start=dt.datetime.fromtimestamp(300, dt.UTC))
    sim.run(until=20)
    assert first_readings(sim=sim) == (320, 1020)
    assert first_readings(sim=sim, start=0) == (20, 1020)


def test_later_block_of_a_simulation_keeps_its_lateness_but_has_its_own_read_cost():
    sim = Simulation()
    assert first_readings(sim=sim, start=0, read_cost=1) == (1, 1002)
    assert first_readings(sim=sim, start=0, read_cost=0) == (2, 1002)


def test_uptime_continues_after_years_and_timeouts_stay_exact():
    async def time_out():
        deadline = time.monotonic() + 0.7
        for _ in range(3):
            await asyncio.sleep(0.1)
            time.monotonic()
        async with asyncio.timeout_at(deadline):
            await asyncio.sleep(1)

    read_after(10**8)
    assert first_readings()[1] == 10**8 + 1000
    with virtual_time(Simulation()) as sim, pytest.raises(TimeoutError):
        asyncio.run(time_out())
    assert sim.now == pytest.approx(0.7, abs=1e-12)


def test_clocks_go_back_with_a_warning_after_centuries():
    read_after(10**10)
    with pytest.warns(RuntimeWarning, match="reset to the present"):
        assert first_readings() == (5001, 1000)


def test_coroutines_that_read_no_clock_do_not_move_later_starts():
    Simulation().run_async(asyncio.sleep(3600))
    assert first_readings() == (5001, 1000)


@pytest.mark.parametrize("clock", ["monotonic_ns", "perf_counter_ns"])
def test_uptime_is_never_below_the_real_one(machine, clock):
    real = 5 * TWELVE_DAYS
    machine[clock] = real * SECOND - 1
    assert first_readings(sleep=60)[1] == real
    assert first_readings(sleep=TWELVE_DAYS)[1] == real + 60


def test_repeated_runs_start_alike_and_later_ones_continue_after_the_longest(machine):
    first_readings(sleep=600)
    with start_times.same_start(None) as wall:
        assert (wall, first_readings(sleep=900)) == (5001 * SECOND, (5001, 1000))
    machine["time_ns"] += 30 * SECOND
    with start_times.same_start(wall) as again:
        assert (again, first_readings(sleep=10)) == (wall, (5001, 1000))
    assert first_readings() == (5901, 1900)


def test_more_than_100_000_reads_at_one_instant_are_a_busy_wait():
    with virtual_time(Simulation()):
        for _ in range(100_000):
            time.monotonic()
        with pytest.raises(LivelockError, match="100,000 times"):
            time.monotonic()


def test_clocks_may_be_a_century_ahead_but_not_one_and_a_half():
    year = 365 * 86_400
    read_after(100 * year)
    read_after(50 * year)
    with pytest.warns(RuntimeWarning, match="reset to the present"):
        first_readings()
