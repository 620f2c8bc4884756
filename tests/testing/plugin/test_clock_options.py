"""``--lab-start`` reaches every simulation of the plugin, and two clocks need consent."""

import pytest

from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

DATES = """
import datetime as dt
import pytest

START = dt.datetime(2001, 2, 3, tzinfo=dt.UTC)

async def now():
    return dt.datetime.now(dt.UTC)

@pytest.mark.seeds(2)
def test_coroutine(sim):
    sim.run(until=60)
    assert sim.run_async(now()) == START + dt.timedelta(minutes=1)

def test_recording(sim):
    assert sim.start == START

def test_whole_program(virtual_time):
    assert dt.datetime.now(dt.UTC) == START
"""


def test_the_start_reaches_both_fixtures(pytester):
    pytester.makepyfile(DATES)
    run_pytest(pytester, "--lab-start=2001-02-03T01:00:00+01:00").assert_outcomes(passed=3)
    assert run_pytest(pytester, "--lab-start=soon").ret == pytest.ExitCode.USAGE_ERROR


def test_the_rerun_of_a_failure_has_the_same_start(pytester):
    pytester.makepyfile("def test_it(sim):\n    assert sim.start is None")
    result = run_pytest(pytester, "--lab-start=2001-02-03")
    result.stdout.fnmatch_lines(["*rerun: pytest *--lab-start=2001-02-03*"])


WITH_THE_JIT = """
import sys, types

sys._jit = types.SimpleNamespace(is_enabled=lambda: True)
"""

CLOCKS = """
import time
import pytest
from foundation_lab import Simulation, testing

def test_fixture(virtual_time):
    time.sleep(1000)

def test_model(sim):
    sim.run(until=1)

@pytest.mark.real_time
@pytest.mark.parametrize("block", ["virtual_time", "virtual_threads"])
def test_block(block):
    sim, block = Simulation(), getattr(testing, block)
    with pytest.raises(RuntimeError, match="JIT"), block(sim):
        pass
    with block(sim, two_clocks=True):
        time.sleep(1000)
    assert sim.now == 1000
"""


@pytest.mark.parametrize(
    ("options", "outcomes"),
    [([], {"passed": 3, "errors": 1}), (["--lab-virtual", "--lab-two-clocks"], {"passed": 4})],
)
def test_virtual_time_with_real_stored_clocks_needs_consent(pytester, options, outcomes):
    pytester.makeconftest(WITH_THE_JIT)
    pytester.makepyfile(CLOCKS)
    run_pytest(pytester, *options, inside=False).assert_outcomes(**outcomes)


def test_a_suite_is_refused_as_a_whole(pytester):
    pytester.makepyfile(CLOCKS, jit=WITH_THE_JIT)
    result = run_pytest(pytester, "-p", "jit", "--lab-virtual", inside=False)
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines(["*JIT*--lab-two-clocks*"])
