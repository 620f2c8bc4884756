"""The functions of `time` on the virtual clock, and the callers that get the real ones."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import datetime as dt
import sys
import time
from types import ModuleType, SimpleNamespace

import pytest
import time_machine

from foundation_lab import Simulation
from foundation_lab.errors import LivelockError
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.clocks.patched_time import patched_clock
from tests.platforms import has, needs
from tests.virtual_runtime.blocks import in_a_real_thread

DAY = 86_400


@pytest.fixture
def far_east(monkeypatch):
    """A local time that is nine hours ahead of UTC."""
    if not has("time.tzset"):
        pytest.skip("this system cannot change the time zone of a running program")
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "JST-9")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.parametrize(
    ("name", "seconds"),
    [("REALTIME", 7.5), ("MONOTONIC", 1007.5), ("MONOTONIC_RAW", 1007.5), ("BOOTTIME", 1007.5)],
)
def test_numbered_clocks_show_the_time_of_day_or_the_uptime(virtual, name, seconds):
    number = getattr(time, f"CLOCK_{name}", None)
    if number is None:
        pytest.skip("this system does not have that clock")
    time.sleep(7.5)
    assert (time.clock_gettime(number), time.clock_gettime_ns(number)) == (seconds, seconds * 1e9)


@needs("time.clock_gettime")
def test_cpu_time_stays_real_in_nanoseconds_too(virtual):
    before = time.process_time_ns()
    time.sleep(DAY)
    assert before <= time.clock_gettime_ns(time.CLOCK_PROCESS_CPUTIME_ID) <= time.process_time_ns()


def test_calendar_functions_default_to_the_virtual_time_in_the_local_zone(far_east):
    def calendar(*seconds):
        local = [time.localtime(each) for each in seconds]
        return (
            *(function(*seconds) for function in (time.localtime, time.gmtime, time.ctime)),
            time.asctime(*local),
            time.strftime("%d %H:%M:%S", *local),
        )

    of_the_start, of_1970 = calendar(3 * DAY + 5), calendar(0)
    with virtual_time(Simulation(), start=3 * DAY + 5.75):
        assert (calendar(), calendar(0)) == (of_the_start, of_1970)
        assert time.gmtime(None) == of_the_start[1]


def test_innermost_travel_sets_the_time_of_day_but_not_the_uptime(virtual):
    with time_machine.travel(100, tick=False), time_machine.travel(200, tick=False):
        assert (time.time(), time.time_ns(), time.monotonic()) == (200, 200 * 10**9, 1000)


@pytest.mark.parametrize(
    ("start", "wall"), [(None, 5), (dt.datetime(1970, 1, 2, tzinfo=dt.UTC), DAY + 5)]
)
def test_patched_clock_counts_from_the_start_and_leaves_dates_real(start, wall):
    sim = Simulation(start=start)
    sim.run(until=3)
    with patched_clock(sim, lambda seconds: sim.run(until=sim.now + seconds)):
        time.sleep(2)
        assert (time.time(), time.monotonic(), time.monotonic_ns()) == (wall, 5, 5 * 10**9)
        assert dt.datetime.now(dt.UTC).year > 2000


def test_each_read_is_later_by_its_cost():
    sim = Simulation()
    with patched_clock(sim, print, read_cost=0.5):
        assert [time.monotonic() for _ in range(3)] == [0.5, 1, 1.5]


def test_reads_are_counted_anew_at_each_instant_and_after_the_error():
    def read_three_times():
        return [time.monotonic() for _ in range(3)]

    sim = Simulation()
    with patched_clock(sim, print, reads_at_once=3):
        assert read_three_times() == [0, 0, 0]
        sim.run(until=2)
        for _ in range(2):
            assert read_three_times() == [2, 2, 2]
            with pytest.raises(LivelockError, match=r"3 times at t=2\."):
                time.monotonic()


# -- callers ---------------------------------------------------------------------------------------


def is_virtual_for(module):
    """Return whether code of a module reads the virtual time of day, and the virtual date."""
    names = {"__name__": module, "time": time, "dt": dt}
    return eval("time.time() < 1e9, dt.datetime.now(dt.UTC).year == 1970", names)


@pytest.mark.parametrize(
    "module",
    [
        *("_pytest.timing", "pytest", "pluggy", "xdist.remote", "execnet", "pytest_timeout"),
        *("pytest_cov", "pytest_benchmark.timers", "coverage", "hypothesis", "polars", "trio"),
        *("debugpy", "pydevd", "_pydevd_bundle", "_pydev_bundle", "ipykernel", "jupyter_client"),
        *("subprocess", "multiprocessing.connection", "multiprocessing.queues"),
        "foundation_lab.virtual_runtime.real_io.poller",
        "foundation_lab.recording.metrics.service",
        "foundation_lab.testing.watchdog",
    ],
)
def test_tools_and_waits_for_processes_read_the_real_clock(virtual, module):
    assert is_virtual_for(module) == (False, False)


def test_waits_of_threads_read_the_virtual_clock():
    with virtual_time(Simulation(), start=0):
        for module in ("threading", "queue", "concurrent.futures"):
            assert is_virtual_for(module) == (True, True)
        for module in ("asyncio.base_events", "multiprocessing.pool", "shop"):
            assert is_virtual_for(module) == (True, True)


def test_waits_in_a_real_thread_read_the_real_clock():
    with virtual_time(Simulation(), start=0):
        for module in ("threading", "queue", "concurrent.futures", "asyncio.base_events"):
            assert in_a_real_thread(is_virtual_for, module) == (False, False)
        assert in_a_real_thread(is_virtual_for, "shop") == (True, True)


# -- freezegun -------------------------------------------------------------------------------------


@pytest.fixture
def freezegun(monkeypatch):
    """The two names of that package that virtual time uses."""
    module = ModuleType("freezegun.api")
    module.freeze_factories = []
    module._freeze_time = type("Freezer", (), {"start": lambda freezer: freezer})
    monkeypatch.setitem(sys.modules, module.__name__, module)
    return module


def test_freezing_the_time_warns_only_during_the_block(freezegun):
    freezer = freezegun._freeze_time()
    with virtual_time(Simulation()), pytest.warns(UserWarning, match="freezegun") as caught:
        assert freezer.start() is freezer
    assert caught[0].filename == __file__
    assert freezer.start() is freezer


def test_block_that_begins_in_frozen_time_warns(freezegun):
    freezegun.freeze_factories.append(SimpleNamespace())
    with pytest.warns(UserWarning, match="freezegun"), virtual_time(Simulation()):
        pass
