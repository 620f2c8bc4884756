"""Virtual time does not advance after a test, so pending work never runs without its mocks."""

import pytest

from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

CLEAN_UP = """
import os, threading, time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

def clean_up(after=3600):
    if after:
        time.sleep(after)
    os.remove("orders.txt")

def test_it(virtual_time):
    with mock.patch("os.remove"):
        START
"""


@pytest.mark.parametrize("options", [[], ["--lab-audit"], ["--lab-seeds=2"]], ids=str)
@pytest.mark.parametrize(
    "start",
    [
        "threading.Thread(target=clean_up).start(); time.sleep(1)",
        "threading.Thread(target=clean_up, args=[0]).start()",
        "threading.Timer(30, clean_up, [0]).start()",
        "ThreadPoolExecutor(1).submit(clean_up); time.sleep(1)",
        "p = ThreadPoolExecutor(1); p.submit(time.sleep, 9); p.submit(clean_up, 0); time.sleep(1)",
    ],
)
def test_pending_work_is_stopped_with_a_warning(pytester, start, options):
    orders = pytester.maketxtfile(orders="real data")
    pytester.makepyfile(CLEAN_UP.replace("START", start))
    result = run_pytest(pytester, *options)
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["*had not finished*"])
    assert orders.exists()


def test_an_idle_pool_beside_a_timer_ends_in_silence(pytester):
    start = "pool = ThreadPoolExecutor(); pool.submit(list).result(); virtual_time.call_in(9, list)"
    pytester.makepyfile(CLEAN_UP.replace("START", start))
    run_pytest(pytester).assert_outcomes(passed=1, warnings=0)


def test_a_thread_that_can_never_finish_is_still_an_error(pytester):
    start = "threading.Thread(target=threading.Event().wait).start(); time.sleep(1)"
    pytester.makepyfile(CLEAN_UP.replace("START", start))
    run_pytest(pytester).assert_outcomes(passed=1, errors=1)


UNCHANGED = CLEAN_UP.replace("test_it(virtual_time)", "test_it()")


@pytest.mark.parametrize("option", ["--lab-virtual", "--lab-search=5"])
@pytest.mark.parametrize(
    "start",
    [
        "threading.Thread(target=clean_up).start()",
        "threading.Timer(30, clean_up, [0]).start()",
        "ThreadPoolExecutor(1).submit(clean_up); time.sleep(1)",
        "p = ThreadPoolExecutor(1); p.submit(time.sleep, 9); p.submit(clean_up, 0); time.sleep(1)",
    ],
)
def test_pending_work_of_an_unchanged_test_is_stopped_too(pytester, start, option):
    orders = pytester.maketxtfile(orders="real data")
    pytester.makepyfile(UNCHANGED.replace("START", start))
    run_pytest(pytester, option).assert_outcomes(passed=1, warnings=1)
    assert orders.exists()


@pytest.mark.parametrize(
    "start",
    [
        "timer = threading.Timer(30, clean_up, [0]); timer.start(); timer.cancel()",
        "pool = ThreadPoolExecutor(); pool.submit(list).result()",
    ],
)
def test_threads_of_an_unchanged_test_that_need_no_time_end_in_silence(pytester, start):
    daemon = "threading.Thread(target=time.sleep, args=[9], daemon=True).start()"
    pytester.makepyfile(UNCHANGED.replace("START", f"{daemon}; {start}"))
    run_pytest(pytester, "--lab-virtual").assert_outcomes(passed=1, warnings=0)


DAEMON = """
import os, threading, time
from unittest import mock

LOCK = threading.Lock()

def serve():
    with LOCK:
        try:
            time.sleep(1000)
        finally:
            os.remove("orders.txt")

def test_it(FIXTURES):
    assert not LOCK.locked()
    with mock.patch("os.remove"):
        threading.Thread(target=serve, daemon=True).start()
        time.sleep(1)
"""

MODES = [("virtual_time", "--lab-seeds=2"), ("", "--lab-virtual"), ("", "--lab-search=5")]


@pytest.mark.parametrize(("fixtures", "option"), MODES)
def test_an_unfinished_daemon_releases_its_lock_and_does_not_clean_up(pytester, fixtures, option):
    orders = pytester.maketxtfile(orders="real data")
    pytester.makepyfile(DAEMON.replace("FIXTURES", fixtures))
    assert run_pytest(pytester, option).ret == 0
    assert orders.exists()


@pytest.mark.parametrize(("fixtures", "option"), MODES[:2])
@pytest.mark.parametrize(
    ("start", "wait"),
    [
        ("threading.Thread(target=serve).start()", "time.sleep(1000)"),
        ("ThreadPoolExecutor(1).submit(serve)", "time.sleep(1000)"),
        ("threading.Thread(target=serve).start()", "threading.Event().wait()"),
    ],
    ids=["thread", "job", "deadlock"],
)
def test_no_stopped_thread_cleans_up_without_the_mocks(pytester, fixtures, option, start, wait):
    orders = pytester.maketxtfile(orders="real data")
    test = DAEMON.replace("threading.Thread(target=serve, daemon=True).start()", start)
    test = test.replace("time.sleep(1000)", wait).replace("FIXTURES", fixtures)
    pytester.makepyfile(f"from concurrent.futures import ThreadPoolExecutor\n{test}")
    assert "failed" not in run_pytest(pytester, option).parseoutcomes()
    assert orders.exists()


PIPES = """
import multiprocessing, pytest
from concurrent.futures import ProcessPoolExecutor

@pytest.mark.parametrize("number", [1, 2])
def test_it(number, FIXTURES):
    send(number)

@pytest.mark.real_time
def test_in_real_time():
    send(3)

def send(number):
    ours, theirs = multiprocessing.Pipe()
    with ours, theirs, ProcessPoolExecutor(1) as pool:
        pool.submit(theirs.send, number).result(timeout=20)
        assert ours.recv() == number
"""


@pytest.mark.parametrize(("fixtures", "options"), [("virtual_time", []), ("", ["--lab-virtual"])])
def test_each_test_can_hand_a_pipe_to_a_pool_of_processes(pytester, fixtures, options):
    pytester.makepyfile(PIPES.replace("FIXTURES", fixtures))
    pytester.runpytest_subprocess(*options, timeout=60).assert_outcomes(passed=3)
