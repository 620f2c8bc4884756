# lab: allow-sleep-in-file every sleep is on the virtual clock
import asyncio
import datetime as dt
import logging
import subprocess
import sys
import time
from functools import partial

import pytest
import time_machine
from freezegun import freeze_time

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

NOON = dt.datetime(2020, 6, 1, 12, tzinfo=dt.UTC)
DAY = 86_400


async def after(seconds, read):
    await asyncio.sleep(seconds)
    return read()


def today():
    return dt.datetime.now(dt.UTC).date().isoformat()


def freeze(date, tick):
    """Keep freezegun from searching all modules, which would load each of their lazy names."""
    return freeze_time(date, tick=tick, ignore=[name for name in sys.modules if "." not in name])


@pytest.mark.parametrize("travel", [time_machine.travel, freeze])
@pytest.mark.parametrize(("tick", "days"), [(True, [1, 2, 3, 3]), (False, [1, 1, 1, 1])])
def test_date_that_a_test_has_set_continues_in_its_runs(travel, tick, days):
    Simulation().run_async(after(100 * DAY, today))
    with travel(NOON, tick=tick):
        seen = [today(), *(Simulation().run_async(after(DAY, today)) for _ in range(2)), today()]
    assert seen == [f"2020-06-0{day}" for day in days]


def test_travel_around_virtual_time_does_not_jump():
    Simulation().run_async(after(100 * DAY, today))
    with time_machine.travel(NOON):
        before = today()
        with virtual_time(Simulation()):
            assert today() == before


def test_first_run_of_a_process_may_be_inside_of_a_travel():
    program = (
        "import time, time_machine; from foundation_lab import Simulation\n"
        "async def year(): return time.gmtime().tm_year\n"
        "with time_machine.travel(1e9): assert Simulation().run_async(year()) == 2001\n"
        "assert Simulation().run_async(year()) > 2020"
    )
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0


def window_of_a_variable(length=60):
    now = time.time()
    return now - now % length


@pytest.mark.parametrize(
    "read",
    [
        lambda: time.time() // 60,
        lambda: int(time.time()) % DAY,
        lambda: int(time.time() / NOON.hour),
        lambda: dt.datetime.now(dt.UTC).hour,
        window_of_a_variable,
    ],
    ids=["quotient", "remainder", "attribute", "hour", "variable"],
)
def test_window_of_the_date_warns_unless_the_start_is_given(read):
    Simulation(start=NOON).run_async(after(1, read))
    with pytest.warns(RuntimeWarning, match=r"test_dates.py:\d+ depends on the time.*start="):
        Simulation().run_async(after(1, read))


@pytest.mark.parametrize(
    "read",
    [
        lambda: (time.time() - DAY) // 60,
        lambda: time.time_ns() // 100,
        lambda: time.time_ns() / 1e9,
        partial(logging.makeLogRecord, {}),
    ],
    ids=["difference", "uuid", "seconds", "logger"],
)
def test_other_uses_of_the_date_do_not_warn(read, recwarn):
    Simulation().run_async(after(1, read))
    assert not recwarn


def test_deadline_that_a_test_sets_before_its_run_holds_after_other_tests_and_seeds(pytester):
    pytester.makepyfile(
        """
        import asyncio, time, pytest

        SEEN = {"time": [], "monotonic": []}

        @pytest.mark.lab(seeds=2)
        @pytest.mark.parametrize("name", [*SEEN, *SEEN], ids="abcd")
        def test_it(sim, name):
            timer = getattr(time, name)
            deadline = timer() + 900

            async def main():
                assert max(SEEN[name], default=0) <= timer() < deadline
                await asyncio.sleep(3600)
                SEEN[name].append(timer())

            sim.run_async(main())
            assert timer() < deadline < SEEN[name][-1]
        """
    )
    run_pytest(pytester).assert_outcomes(passed=4)
