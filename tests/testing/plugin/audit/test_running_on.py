"""An audit lets the application run on after a test that ends with a negative check."""

import pytest

from foundation_lab.testing.plugin.audit.running_on import MOST_INSTANTS
from tests.testing.inner import run_pytest
from tests.testing.plugin.audit.outcomes import failed_tests, named

pytest_plugins = ["pytester"]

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
            pots.task_done()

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

async def test_early_by_almost_a_minute(kiln, refute_event):
    async with refute_event("pot.cracked"):
        load(kiln, 64.9)

async def test_early_outer_block(kiln, refute_event, assert_event):
    async with refute_event("pot.cracked"), assert_event("pot.fired"):
        load(kiln, 1, 9)

async def test_early_upper_limit(kiln, assert_count):
    async with assert_count("pot.fired", at_most=1):
        load(kiln, 4, 4)

async def test_early_capture(kiln, capture_events):
    with capture_events("pot.fired") as fired:
        load(kiln, 1)
    assert not len(fired)

async def test_early_monitors(kiln, monitor):
    with monitor(never("pot.stolen"), never_after("pot.loaded", "pot.cracked")):
        load(kiln, 7)

async def test_early_demand(kiln, monitor):
    with monitor(always("pot.fired", minutes=1)):
        load(kiln, 1, 2)
        await asyncio.sleep(1.5)

async def test_beyond_the_extra_time(kiln, refute_event):
    async with refute_event("pot.cracked"):
        load(kiln, 65.1)

async def test_explicit_limit(kiln, refute_event):
    async with refute_event("pot.cracked", within=5):
        load(kiln, 7)

async def test_other_fields(kiln, refute_event):
    async with refute_event("pot.cracked", minutes=8):
        load(kiln, 7)

async def test_upper_limit_that_holds(kiln, assert_count):
    async with assert_count("pot.fired", at_most=2):
        load(kiln, 4, 4)

async def test_test_that_goes_on(kiln, refute_event):
    async with refute_event("pot.cracked"):
        load(kiln, 6)
    load(kiln, 7)

async def test_silent_action_after_a_quiet_check(kiln, refute_event):
    async with refute_event("pot.cracked"):
        load(kiln, 1)
    kiln.put_nowait(7)

async def test_capture_with_events(kiln, capture_events):
    with capture_events("pot.fired") as fired:
        load(kiln, 1, 2)
        await asyncio.sleep(1.5)
    assert len(fired) == 1

@pytest.mark.filterwarnings("ignore:.*ended too early")
async def test_expected(kiln, refute_event):
    async with refute_event("pot.cracked"):
        load(kiln, 7)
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
def test_a_task_that_emits_the_event_later_fails_the_test(pytester, clock, options):
    suite = ASYNCIO.replace("CLOCK", clock)
    assert failed_tests(pytester, suite, "--lab-audit", *options) == named(suite, "early")
    assert not failed_tests(pytester, suite, "--lab-strict", *options)


OTHERS = """
import threading, time
import pytest
from foundation_lab import Backend, Simulation, Workload, telemetry, testing, timestamps
from foundation_lab.testing import eventually, never

@pytest.fixture
def ledger(virtual_time):
    lines, closed = [], threading.Event()
    def flush():
        while not closed.wait(8):
            if lines:
                telemetry.emit("ledger.flushed", total=sum(lines))
    thread = threading.Thread(target=flush)
    thread.start()
    yield lines
    closed.set()
    thread.join()

def test_early_thread(ledger, capture_events):
    with capture_events("ledger.flushed"):
        ledger.append(1)
        time.sleep(6)

def test_idle_thread(ledger, refute_event):
    with refute_event("ledger.flushed"):
        pass

def test_thread_that_crashes_later(virtual_time, refute_event):
    threading.Timer(9, lambda: 1 / 0).start()
    with refute_event("ledger.flushed"):
        pass

def shop(sim, *times, **options):
    Workload(sim, "web", timestamps(times), Backend(sim, "db", service_time=1, **options).request)
    return sim

def test_early_model(sim, refute_event):
    with refute_event("request.finished"):
        shop(sim, 30)

@pytest.mark.seeds(3)
def test_early_last_seed(sim, refute_event):
    with refute_event("request.finished"):
        shop(sim, 70 - 5 * sim.seed)

def test_early_own_simulation():
    sim = shop(Simulation(), 30)
    with testing.refute_event(sim, "request.finished"):
        pass

@pytest.fixture
def built():
    return shop(Simulation(), 30)

def test_early_simulation_of_a_fixture(built):
    with testing.monitor(built, never("request.finished")):
        built.run(until=1)

def test_early_task_of_the_simulation(sim, refute_event):
    async def later():
        await sim.as_future(sim.timeout(20))
        telemetry.emit("ledger.flushed")
    with refute_event("ledger.flushed"):
        sim.task(later())

def test_early_beside_an_invariant(sim, monitor, refute_event):
    monitor(never("ledger.lost")).attach()
    test_early_model(sim, refute_event)

def test_process_that_crashes_later(sim, refute_event):
    with refute_event("ledger.flushed"):
        sim.call_in(9, lambda: 1 / 0)

@pytest.mark.filterwarnings("default")
def test_doubt_in_the_extra_time(sim, refute_event):
    with refute_event("ledger.flushed"):
        sim.call_in(9, lambda: bool(never("ledger.lost")))

@pytest.fixture(scope="module")
def shared():
    return shop(Simulation(), 30)

@pytest.mark.parametrize("time", [5, 10])
def test_shared_simulation_stays_where_it_is(shared, time):
    with testing.refute_event(shared, "request.finished"):
        pass
    assert shared.now == time

def test_objectives_cover_only_the_test(sim, refute_event):
    shop(sim, 1, 20, 20, 20, 20).add_objectives(at_most={"web.max": 2})
    with refute_event("request.finished", outcome="error"):
        pass

@pytest.mark.lab(leaks="forbid")
def test_leaks_cover_only_the_test(sim, refute_event):
    with refute_event("request.finished", outcome="error"):
        shop(sim, 64.5)

def test_early_event_that_is_missing_stays_missing(sim, monitor, refute_event):
    monitor(eventually("request.finished")).attach()
    with refute_event("request.finished", outcome="error"):
        shop(sim, 30)
"""


def test_threads_and_models_run_on_without_changing_other_verdicts(pytester):
    ignored = "-Wignore::pytest.PytestUnhandledThreadExceptionWarning"
    assert failed_tests(pytester, OTHERS, "-o", "lab_audit=true") == named(OTHERS, "early")
    always_wrong = {"test_early_event_that_is_missing_stays_missing"}
    assert failed_tests(pytester, OTHERS, "--lab-strict", ignored) == always_wrong


RESTLESS = """
import pytest

@pytest.fixture
def ticks(sim):
    times = []
    def tick():
        while True:
            yield PAUSE
            times.append(sim.now)
    sim.process(tick(), daemon=True)
    yield
    print("ticks", len(times))

def test_it(ticks, capture_events, sim):
    with capture_events("tick.missed"):
        sim.run(until=sim.now + PAUSE / 2)
"""


@pytest.mark.parametrize(("pause", "ticks"), [(0.0001, MOST_INSTANTS), (0.7, 86)])
def test_the_extra_time_is_bounded_and_a_shorter_one_is_listed(pytester, pause, ticks):
    pytester.makepyfile(RESTLESS.replace("PAUSE", str(pause)))
    result = run_pytest(pytester, "--lab-audit", "-s")
    result.assert_outcomes(passed=1)
    assert f"ticks {ticks}\n" in result.stdout.str()
    assert ("ran on for only 1 s" in result.stdout.str()) == (ticks == MOST_INSTANTS)


CHILD = """
import subprocess, sys, threading

def test_it(virtual_time, capture_events, request):
    with capture_events("child.ended"):
        pass
    child = subprocess.Popen([sys.executable, "-c", "input()"], stdin=subprocess.PIPE)
    request.addfinalizer(lambda: child.communicate(b"\\n"))
    threading.Thread(target=child.wait, daemon=True).start()
    virtual_time.call_in(30, list)
"""


def test_the_extra_time_is_never_spent_in_real_time(pytester):
    pytester.makepyfile(CHILD)
    result = run_pytest(pytester, "--lab-audit")
    result.assert_outcomes(passed=1)
    assert "ran on for only 0 s" in result.stdout.str()


OBSTACLES = """
import asyncio, threading, time
import pytest
from foundation_lab.testing.plugin.audit import running_on

@pytest.fixture
def start(virtual_time, monkeypatch):
    stop, threads = [], []
    def start(pause):
        def spin():
            time.sleep(9)
            while not stop:
                pause()
        threads.append(threading.Thread(target=spin))
        threads[0].start()
    yield start
    stop.append(True)
    threads[0].join()

def test_busy_loop(start, refute_event, monkeypatch):
    monkeypatch.setattr(running_on, "_HANG", 0.2)
    with refute_event("job.lost"):
        start(list)

def test_endless_instant(sim, refute_event):
    def spin():
        yield 9
        while True:
            yield 0
    with refute_event("job.lost"):
        sim.process(spin(), daemon=True)

def test_closed_loop(virtual_time, refute_event):
    async def main():
        async with refute_event("job.lost"):
            asyncio.get_running_loop().call_later(9, list)
    asyncio.run(main())
"""


def test_a_test_that_cannot_run_on_passes_and_is_listed(pytester):
    pytester.makepyfile(OBSTACLES)
    result = run_pytest(pytester, "--lab-audit")
    result.assert_outcomes(passed=3)
    assert result.stdout.str().count("ran on for only") == 3


def test_a_teardown_that_fails_after_the_extra_time_mentions_it(pytester):
    pytester.makepyfile(RESTLESS.replace("PAUSE", "1").replace('print("ticks",', "assert not ("))
    result = run_pytest(pytester, "--lab-audit")
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.re_match_lines(["-+ audit -+"])


def test_a_failure_names_the_line_the_delay_and_the_command(pytester):
    pytester.makepyfile(test_shop=OTHERS)
    output = run_pytest(pytester, "--lab-audit", "test_shop.py::test_early_model").stdout.str()
    line = OTHERS.strip().splitlines().index("def test_early_model(sim, refute_event):") + 2
    assert "26 s later" in output
    assert f"test_shop.py:{line})" in output
    assert "--lab-replay=0 --lab-audit" in output


@pytest.mark.parametrize("option", ["--lab-check-determinism", "--lab-search=3"])
def test_repetitions_agree_with_the_audited_run(pytester, option):
    pytester.makepyfile(
        """
        from foundation_lab import Backend, Workload, poisson

        def test_it(sim, refute_event):
            with refute_event("request.finished", outcome="error"):
                Workload(sim, "web", poisson(1), Backend(sim, "db", service_time=0.1).request)
        """
    )
    run_pytest(pytester, "--lab-audit", option).assert_outcomes(passed=1)
