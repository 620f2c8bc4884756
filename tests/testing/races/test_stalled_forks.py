"""A fork that waits for a thread that it lacks is given up, and the summary names the place."""

import select
import sys
import threading
from pathlib import Path

import pytest

from foundation_lab.testing.races.pytest_rounds.snapshots import ProcessSnapshot, SnapshotError
from tests.plugins import WITHOUT_SLOW_PLUGINS

pytest_plugins = ["pytester"]

pytestmark = pytest.mark.skipif(
    sys.platform != "linux" or not Path("/proc/self/wchan").exists(),
    reason="needs Linux to show what a thread waits for",
)

USES_POLARS = """
from concurrent.futures import ThreadPoolExecutor
import polars as pl

PRICES = pl.DataFrame({"item": [1, 2] * 500, "price": range(1000)})
PRICES.group_by("item").sum()
RATES = None

def rate(currency):
    global RATES
    if RATES is None:
        RATES = {}
        RATES.update(EUR=1.0, CHF=0.9)
    return RATES[currency]

def ask():
    with ThreadPoolExecutor(2) as threads:
        assert list(threads.map(rate, ["EUR", "CHF"])) == [1.0, 0.9]

def test_with_polars():
    ask()
    assert PRICES.sort("item").group_by("item").len().height == 2

def test_without_polars():
    ask()
"""


@pytest.mark.skipif(sys.version_info < (3, 12) and bool(sys.gettrace()), reason="is traced")
def test_only_the_test_that_waits_for_polars_is_declined(pytester):
    pytester.makepyfile(test_it=USES_POLARS)

    result = pytester.runpytest_subprocess("--lab-search=6", *WITHOUT_SLOW_PLUGINS)

    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["not fully searched: *test_with_polars: * blocked in polars/*"])
    result.stdout.fnmatch_lines(["FAILED *test_without_polars*"])


def wait_for_a_lost_thread(lock):
    lock.acquire()


def wait_for_a_file(_):
    return select.select([], [], [], 0.6)  # lab: allow-sleep the fork is watched in real time


def test_waiting_for_a_lock_is_a_stall_but_waiting_for_a_file_is_not():
    lock = threading.Lock()
    lock.acquire()
    snapshot = ProcessSnapshot(lock, prepare=list)
    try:
        with pytest.raises(SnapshotError, match=r"is blocked in \S*test_stalled_forks.py:\d+\. "):
            snapshot.call(wait_for_a_lost_thread, check=list, longest_stall=0.2)
        assert snapshot.call(wait_for_a_file, check=list, longest_stall=0.2) == ([], [], [])
    finally:
        snapshot.close()
