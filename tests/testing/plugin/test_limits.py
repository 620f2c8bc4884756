"""The report of a failure names the cost of reading a clock only if that can matter."""

import pytest

from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]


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

def test_without_a_comparison({fixture}):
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
