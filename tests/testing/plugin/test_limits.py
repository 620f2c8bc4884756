"""The report of a failure names the limits of virtual time that the test has met, and no others."""

import pytest

from foundation_lab.virtual_runtime.limits import Limit
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

TESTS = """
import asyncio, os, threading, time

def test_threads():
    threading.Thread(target=int).start()
    assert False

def test_nothing():
    time.sleep(1)
    assert False

def test_computing():
    assert time.time() < 0

def age():
    return os.path.getmtime(__file__)

def test_files():
    assert age() < 0

def test_process():
    assert os.system("exit 0")

def test_clock():
    async def main():
        setattr(asyncio.get_running_loop(), "time", lambda: 0)
        await asyncio.sleep(0)

    assert asyncio.run(main())

def test_server():
    async def main():
        (await asyncio.start_server(print, "shop.test", 80)).close()

    assert asyncio.run(main())
"""


def test_each_report_names_its_own_limits(pytester):
    pytester.makepyfile(TESTS)
    result = run_pytest(pytester, "--lab-virtual", "--tb=line")
    sections = {
        report.head_line: dict(report.sections)["virtual time limitations"]
        for report in result.reprec.getfailures()
    }
    named = {test: [one for one in Limit if one.value in text] for test, text in sections.items()}
    assert named == {
        "test_threads": [Limit.THREADS],
        "test_nothing": [],
        "test_computing": [Limit.COMPUTING],
        "test_files": [Limit.REAL_CLOCKS],
        "test_process": [Limit.PROCESSES],
        "test_clock": [Limit.LOOP_TIME],
        "test_server": [Limit.MEMORY_SERVERS],
    }
    assert "No known limitations" in sections["test_nothing"]


BACKOFFS = """
import datetime, time, pytest

def slept(seconds):
    began = time.monotonic()
    time.sleep(seconds)
    return time.monotonic() - began

def test_near_tie({fixture}):
    assert slept(3) {tie} 3

def test_near_list({fixture}):
    assert [slept(1), slept(2)] {tie} [1, 2]

def test_far_number({fixture}):
    assert slept(3) >= 7

def test_far_approximation({fixture}):
    assert [slept(1), slept(2)] == pytest.approx([1, 6])

def test_far_date({fixture}):
    assert datetime.timedelta(seconds=slept(3)) >= datetime.timedelta(seconds=7)

def test_near_without_a_comparison({fixture}):
    raise AssertionError(slept(3))
"""


@pytest.mark.parametrize(
    ("fixture", "tie", "options"), [("virtual_time", ">", []), ("", "==", ["--lab-virtual"])]
)
def test_cost_of_a_read_is_named_only_if_it_can_matter(pytester, fixture, tie, options):
    pytester.makepyfile(BACKOFFS.format(fixture=fixture, tie=tie))
    failures = run_pytest(pytester, *options).reprec.getfailures()
    assert len(failures) == 6
    for report in failures:
        advice = dict(report.sections)["virtual time limitations"]
        assert ("--lab-read-cost" in advice) is ("near" in report.head_line)
