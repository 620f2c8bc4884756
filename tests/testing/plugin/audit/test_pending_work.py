"""An audit lists the upper bounds that ended while work was pending, and never runs that work."""

import re

import pytest

from tests.testing.inner import run_pytest
from tests.testing.plugin.outcomes import named

pytest_plugins = ["pytester"]


def listed_tests(pytester, suite, *options):
    """Return the tests that have a check listed for pending work, after checking that all pass."""
    pytester.makepyfile(test_it=suite)
    result = run_pytest(pytester, *options, inside="-n1" not in options)
    result.assert_outcomes(passed=suite.count("def test_"))
    lines = suite.strip().splitlines()
    numbers = re.findall(r"(?m)^test_it.py:(\d+): .*pending", result.stdout.str())
    return {re.findall(r"def (test_\w+)", "\n".join(lines[: int(each)]))[-1] for each in numbers}


ASYNCIO = """
import asyncio
import pytest
from foundation_lab import telemetry
from foundation_lab.testing import always, never, never_after

@pytest.fixture
def anyio_backend():
    return "asyncio"

@pytest.fixture
async def kiln(CLOCK):
    async def fire():
        while True:
            minutes = await pots.get()
            await asyncio.sleep(minutes)
            telemetry.emit("pot.cracked" if minutes > 6 else "pot.fired", minutes=minutes)

    pots = asyncio.Queue()
    worker = asyncio.create_task(fire())
    yield pots
    worker.cancel()

def load(kiln, *times):
    for minutes in times:
        telemetry.emit("pot.loaded", minutes=minutes)
        kiln.put_nowait(minutes)

async def test_early_refutation(kiln, refute_event):
    async with refute_event("pot.cracked"):
        load(kiln, 7)

async def test_early_by_an_hour(kiln, refute_event):
    async with refute_event("pot.cracked"):
        load(kiln, 3600)

async def test_early_outer_block(kiln, refute_event, assert_event):
    async with refute_event("pot.cracked"), assert_event("pot.fired"):
        load(kiln, 1, 9)

async def test_early_upper_limit(kiln, assert_count):
    async with assert_count("pot.fired", at_most=1):
        load(kiln, 4, 4)

async def test_early_exact_count(kiln, assert_count):
    async with assert_count("pot.fired", exactly=1):
        load(kiln, 4, 4)

async def test_early_range(kiln, assert_count):
    async with assert_count("pot.fired", at_least=1, at_most=2):
        load(kiln, 4, 4, 4)

async def test_early_capture(kiln, capture_events):
    with capture_events("pot.fired") as fired:
        load(kiln, 1)
    assert not len(fired)

async def test_early_monitor(kiln, monitor):
    with monitor(never_after("pot.loaded", "pot.cracked")):
        load(kiln, 7)

async def test_early_demand(kiln, monitor):
    with monitor(always("pot.fired", minutes=1)):
        load(kiln, 1, 2)
        await asyncio.sleep(1.5)

async def test_early_in_a_test_that_goes_on(kiln, refute_event):
    async with refute_event("pot.cracked"):
        load(kiln, 7)
    await asyncio.sleep(10)

async def test_explicit_limit(kiln, refute_event, assert_count):
    once = assert_count("pot.fired", exactly=1, within=5)
    async with refute_event("pot.cracked", within=5), once:
        load(kiln, 1, 70)

async def test_lower_limit(kiln, assert_count):
    async with assert_count("pot.fired", at_least=1):
        load(kiln, 4, 4)

async def test_finished_work(kiln, refute_event, assert_count):
    async with refute_event("pot.cracked"), assert_count("pot.fired", exactly=2):
        load(kiln, 1, 2)

async def test_action_after_a_quiet_check(kiln, refute_event):
    async with refute_event("pot.cracked"):
        load(kiln, 1)
    kiln.put_nowait(7)

async def test_capture_with_events(kiln, capture_events):
    with capture_events("pot.fired") as fired:
        load(kiln, 1, 2)
        await asyncio.sleep(1.5)
    assert len(fired) == 1
"""
WITH_ASYNCIO = ["-p", "pytest_asyncio.plugin", "-o", "asyncio_mode=auto"]
WITH_ASYNCIO += ["-o", "asyncio_default_fixture_loop_scope=function"]
WITH_ANYIO = ["-p", "anyio.pytest_plugin", "-o", "anyio_mode=auto"]


@pytest.mark.parametrize(
    ("clock", "options"),
    [
        ("virtual_time", WITH_ASYNCIO),
        ("virtual_time", WITH_ANYIO),
        ("", [*WITH_ASYNCIO, "--lab-virtual"]),
    ],
)
def test_a_check_that_ends_before_a_task_is_listed(pytester, clock, options):
    suite = ASYNCIO.replace("CLOCK", clock)
    assert listed_tests(pytester, suite, "--lab-audit", *options) == named(suite, "early")


OTHERS = """
import asyncio, threading
from foundation_lab import Backend, Simulation, Workload, testing, timestamps
from foundation_lab.testing import eventually, never

def test_early_thread(virtual_time, refute_event):
    with refute_event("ledger.flushed"):
        timer = threading.Timer(90, list)
        timer.start()
    timer.cancel()

def test_cancelled_timer(virtual_time, refute_event):
    with refute_event("ledger.flushed"):
        timer = threading.Timer(90, list)
        timer.start()
        timer.cancel()

def test_early_in_a_loop_that_is_then_closed(virtual_time, refute_event):
    async def main():
        async with refute_event("job.lost"):
            asyncio.get_running_loop().call_later(9, list)
    asyncio.run(main())

def shop(sim, *times):
    Workload(sim, "web", timestamps(times), Backend(sim, "db", service_time=1).request)
    return sim

def test_early_model(sim, refute_event):
    with refute_event("request.finished"):
        shop(sim, 30)
    assert sim.now == 5

def test_finished_model(sim, refute_event):
    with refute_event("request.finished", outcome="error"):
        shop(sim, 1)

def test_early_own_simulation():
    sim = shop(Simulation(), 30)
    with testing.monitor(sim, never("request.finished")):
        sim.run(until=1)

def test_rule_that_forbids_nothing(sim, monitor):
    with monitor(eventually("request.finished")):
        shop(sim, 1, 30).run(until=10)
"""


@pytest.mark.parametrize("options", [[], ["-p", "xdist.plugin", "-n1"]], ids=["alone", "xdist"])
def test_a_check_that_ends_before_a_thread_or_a_model_is_listed(pytester, options):
    expected = named(OTHERS, "early")
    assert listed_tests(pytester, OTHERS, "-o", "lab_audit=true", *options) == expected


def test_nothing_is_listed_without_an_audit(pytester):
    assert listed_tests(pytester, OTHERS, "--lab-strict") == set()


CLEAN_UP = """
import os, threading, time
from unittest import mock
from foundation_lab import testing

def clean_up(path):
    time.sleep(30)
    os.remove(path)

def test_no_alarm(virtual_time):
    with mock.patch("os.remove"), testing.refute_event(virtual_time, "cleanup.alarm"):
        threading.Thread(target=clean_up, args=["orders.txt"], daemon=True).start()
"""


def test_pending_work_does_not_run_once_its_mocks_are_gone(pytester):
    orders = pytester.maketxtfile(orders="real data")
    assert listed_tests(pytester, CLEAN_UP, "--lab-audit") == {"test_no_alarm"}
    assert orders.exists()


@pytest.mark.parametrize("option", ["--lab-check-determinism", "--lab-search=3", "--lab-seeds=3"])
def test_a_repeated_test_is_listed(pytester, option):
    suite = """
from foundation_lab import Backend, Workload, poisson

def test_it(sim, refute_event):
    with refute_event("request.finished", outcome="error"):
        Workload(sim, "web", poisson(1), Backend(sim, "db", service_time=0.1).request)
"""
    assert listed_tests(pytester, suite, "--lab-audit", option) == {"test_it"}
