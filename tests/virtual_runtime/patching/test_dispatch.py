"""Every reference to a clock is virtual, and redirecting C functions never crashes Python."""

# lab: allow-sleep-in-file every sleep is on the virtual clock, or takes no time

import abc
import datetime as dt
import gc
import multiprocessing
import pickle
import sched
import signal
import subprocess
import sys
import threading
import time
import uuid
from functools import partial
from types import SimpleNamespace
from unittest import mock

import pytest
import time_machine

from foundation_lab import Simulation, testing
from foundation_lab.virtual_runtime.clocks.patched_time import patched_clock
from foundation_lab.virtual_runtime.patching import c_functions, dispatch
from tests.platforms import has, needs
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

CAPTURED = {
    "time": time.time,
    "partial": partial(time.perf_counter),
    "date": lambda now=dt.datetime.now: now(dt.UTC).timestamp(),
    "asctime": lambda text=time.asctime: time.mktime(time.strptime(text())),
}
if has("time.clock_gettime"):
    CAPTURED["by number"] = partial(time.clock_gettime, time.CLOCK_MONOTONIC)


def block(**options):
    return testing.virtual_time(Simulation(seed=7), start=86_400, **options)


def run(program):
    done = subprocess.run(
        [sys.executable, "-X", "dev", "-c", program], capture_output=True, text=True, check=False
    )
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize("name", CAPTURED)
def test_clocks_captured_before_the_block_are_virtual(name):
    with block():
        before = CAPTURED[name]()
        plan = sched.scheduler()
        plan.enter(3600, 1, int)
        plan.run()
        assert CAPTURED[name]() - before == 3600


def test_dates_and_functions_keep_their_types_names_and_pickles():
    before = repr(time.sleep), pickle.dumps(time.sleep), time.sleep.__doc__
    with block():

        class Moment(dt.datetime, abc.ABC):
            pass

        assert Moment.now(dt.UTC) == Moment(1970, 1, 2, tzinfo=dt.UTC)
        assert type(dt.datetime.now(dt.UTC)) is dt.datetime
        assert (repr(time.sleep), pickle.dumps(time.sleep), time.sleep.__doc__) == before
        if has("time.clock_gettime"):
            assert 0 < time.clock_gettime(time.CLOCK_PROCESS_CPUTIME_ID) <= time.process_time()


def test_hypothesis_measures_its_deadline_in_real_time():
    from hypothesis import given, settings, strategies

    @settings(deadline=dt.timedelta(minutes=10), max_examples=2)
    @given(strategies.booleans())
    def waits(_):
        time.sleep(3600)

    with block() as sim:
        waits()
    assert sim.now >= 3600


def test_time_machine_sets_the_date_which_then_advances_in_virtual_time():
    with block():
        with time_machine.travel(10**9):
            assert time.time() == 10**9
            time.sleep(60)
            assert dt.datetime.now(dt.UTC).timestamp() == time.time_ns() / 1e9 == 10**9 + 60
        assert time.time() == 86_460


def test_a_travel_may_begin_in_one_block_and_end_in_another():
    travel = time_machine.travel(5, tick=False)
    with block():
        travel.start()
    assert time.time() == 5
    with block():
        travel.stop()
        assert time.time() == 86_400
    assert time.time() > 10**9


@pytest.mark.parametrize("begins_inside", [True, False])
def test_travel_that_overlaps_a_block_gives_uuid_its_functions_back(begins_inside, monkeypatch):
    def generate():
        return bytes(16), 0

    monkeypatch.setattr(uuid, "_generate_time_safe", generate)
    travel = time_machine.travel(5)
    if begins_inside:
        with block():
            travel.start()
        travel.stop()
    else:
        travel.start()
        with block():
            travel.stop()
    assert uuid._generate_time_safe is generate


def test_escape_hatch_of_time_machine_reads_the_real_clock():
    real = time_machine.escape_hatch.time
    with block():
        assert time.time() == 86_400
        assert real.time() > 10**9
        assert real.time_ns() > 10**18


@pytest.mark.parametrize("name", ["_time_machine", "traveller_stack"])
@pytest.mark.parametrize("options", [[], ["--lab-virtual"]], ids=["fixture", "suite"])
@pytest.mark.grid
def test_missing_private_name_of_time_machine_fails_only_tests_in_virtual_time(
    pytester, name, options
):
    pytester.makepyfile(newer_release=f"import time_machine\ndel time_machine.{name}")
    pytester.makepyfile(
        "import pytest\n"
        "def test_virtual(virtual_time): pass\n"
        "@pytest.mark.real_time\n"
        "def test_plain(): pass\n"
    )
    result = run_pytest(pytester, "-p", "newer_release", *options, inside=False)
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines([f"*require* {name}* install *time-machine==3.6.*"])


@pytest.mark.parametrize("name", ["patch", "unpatch", "original_time_ns"])
def test_missing_function_of_time_machine_is_named(monkeypatch, name):
    others = dict.fromkeys({"patch", "unpatch", "original_time_ns"} - {name})
    monkeypatch.setattr(dispatch, "_HOOKS", SimpleNamespace(**others))
    with pytest.raises(RuntimeError, match=rf"require _time_machine\.{name}, .*==3\.6"), block():
        pass


def test_time_machine_is_switched_off_after_the_block_and_stays_importable(monkeypatch):
    monkeypatch.delitem(sys.modules, "time_machine")
    with block():
        assert sys.modules["time_machine"] is time_machine
    with pytest.raises(ValueError, match="Not currently time-travelling"):
        time_machine.escape_hatch.time.time()


@needs("signal.alarm")
def test_an_alarm_interrupts_a_virtual_sleep():
    def ring(*_):
        raise InterruptedError

    handler, timer = signal.signal(signal.SIGALRM, ring), signal.getitimer(signal.ITIMER_REAL)
    try:
        with block() as sim:
            signal.alarm(500)
            time.sleep(100)
            assert signal.alarm(300) == 400
            with pytest.raises(InterruptedError):
                time.sleep(3600)
            assert signal.getitimer(signal.ITIMER_REAL) == (0, 0)
        sim.run()
        assert sim.now == 400
    finally:
        signal.signal(signal.SIGALRM, handler)
        signal.setitimer(signal.ITIMER_REAL, *timer)


# -- safety ----------------------------------------------------------------------------------------


@pytest.mark.parametrize("function", [lambda: 0, mock.Mock(), int, [].append, sorted])
def test_only_c_functions_of_known_kinds_are_redirected(function):
    with pytest.raises(TypeError, match="cannot be redirected"):
        c_functions.Redirection(function, print)


def test_wrong_arguments_and_exceptions_pass_through_nested_blocks():
    with block():
        for call in (partial(time.time, 1), time.sleep, partial(time.gmtime, seconds=1)):
            with pytest.raises(TypeError):
                call()
        with pytest.raises(KeyError), patched_clock(Simulation(), {}.__getitem__):
            time.sleep(1)
        assert time.time() == 86_400
    assert time.time() > 10**9


def test_a_mock_of_a_clock_stays_in_place():
    with mock.patch("time.time", return_value=5), block():
        assert (time.time(), CAPTURED["time"]()) == (5, 86_400)


def test_real_threads_may_call_the_clocks_while_blocks_begin_and_end():
    stop, is_virtual, running = threading.Event(), set(), threading.Semaphore(0)

    def read():
        running.release()
        while not stop.is_set():
            is_virtual.add(time.time() < 10**9)
            time.sleep(0)
            time.strftime("%Y", time.gmtime())
            dt.datetime.now(dt.UTC)

    threads, sim = [threading.Thread(target=read) for _ in range(3)], Simulation()
    interval, blocks = sys.getswitchinterval(), 0
    try:
        for thread in threads:
            thread.start()
            running.acquire(timeout=60)  # two threads cannot install coverage's tracer at once
        sys.setswitchinterval(1e-6)
        while blocks < 500 or len(is_virtual) < 2:
            with patched_clock(sim, float):
                gc.collect(0)
            blocks += 1
    finally:
        stop.set()
        for thread in threads:
            thread.join()
        sys.setswitchinterval(interval)
    assert is_virtual == {False, True}


@pytest.mark.filterwarnings("ignore:.*multi-threaded:DeprecationWarning")
@pytest.mark.filterwarnings("ignore:.*fork:RuntimeWarning")
@pytest.mark.parametrize("method", [pytest.param("fork", marks=needs("os.fork")), "spawn"])
def test_child_processes_have_real_clocks_and_their_own_ids(method):
    from concurrent.futures import ProcessPoolExecutor

    with block(), ProcessPoolExecutor(1, multiprocessing.get_context(method)) as pool:
        assert pool.submit(time.time).result() > 10**9
        assert pool.submit(uuid.uuid4).result() != uuid.uuid4()
        assert time.time() == 86_400


def test_the_first_block_may_follow_a_mock_and_stay_open_at_exit():
    run("""
import gc, time
from unittest import mock
with mock.patch("time.time", lambda: 5):
    from foundation_lab import Simulation
    from foundation_lab.testing import virtual_time
block = virtual_time(Simulation(), start=7)
block.__enter__()
gc.collect()
assert time.time() == 7
""")


def test_names_are_replaced_on_interpreters_that_are_not_tested():
    run("""
import datetime as dt, pickle, time
from time import monotonic, sleep
from foundation_lab.virtual_runtime.patching import c_functions
c_functions.NEWEST_PYTHON = (3, 0)
from foundation_lab import Simulation
from foundation_lab.testing import virtual_time

class Watch:
    clock = time.monotonic

kept = [monotonic]
with virtual_time(Simulation(), start=0, two_clocks=True):
    sleep(60)
    assert monotonic() == Watch().clock() == 1060 != kept[0]()
    assert time.time() == dt.datetime.now(dt.UTC).timestamp() == 60
    assert pickle.loads(pickle.dumps(sleep)) is sleep
    late = time.time
assert monotonic is kept[0] and late() > 10**9
""")
