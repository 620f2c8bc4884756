"""Some doubts fail a test only in an audit, and never under ``-W error`` or ``--lab-strict``."""

import warnings

import pytest

from foundation_lab.errors import _Notice, is_notice, warn_without_failing
from foundation_lab.experiments.harness.executors.worker_warnings import collected
from tests.testing.inner import run_pytest
from tests.testing.plugin.outcomes import failed_tests, named

pytest_plugins = ["pytester"]

SUITE = """
import asyncio, contextlib, enum, types
from foundation_lab import lab, telemetry, testing

def weigh(error=None, **fields):
    with contextlib.suppress(OSError, asyncio.CancelledError), telemetry.span("weigh") as span:
        span.set(**fields)
        if error:
            raise error

def test_doubtful_stop_of_a_span_that_raises(refute_event):
    with refute_event("weigh.stop", grams=0):
        weigh(OSError, grams=0)

def test_doubtful_exception_of_a_marked_span(refute_event):
    with refute_event("weigh.exception"):
        weigh(outcome="timeout")

def test_doubtful_monitor(monitor):
    with monitor(testing.never("weigh.exception", grams=0)):
        weigh(grams=0, outcome="jammed")

def test_plain_stop(refute_event):
    with refute_event("weigh.stop"):
        weigh(OSError)

def test_stop_of_one_span(refute_event):
    with refute_event("wrap.stop", parcel=7), contextlib.suppress(OSError):
        with telemetry.span("wrap", parcel=7):
            raise OSError

def test_success(refute_event):
    with refute_event("weigh.stop", outcome="ok", grams=0):
        weigh(OSError, grams=0)

def test_other_failure(refute_event):
    with refute_event("weigh.stop", grams=0):
        weigh(OSError, grams=1)
        weigh(grams=2)

def test_span_that_succeeds(refute_event):
    with refute_event("weigh.exception", grams=0):
        weigh(grams=0)

def test_span_that_is_cancelled(refute_event):
    with refute_event("weigh.stop", grams=0):
        weigh(asyncio.CancelledError, grams=0)
        weigh(grams=2)

def test_doubtful_requests():
    with lab.record() as runs:
        weigh(OSError)
    assert runs[0].requests.is_empty()

def test_doubtful_enum(sim):
    Grade = enum.Enum("Grade", "FINE SPOILT")
    rules = types.SimpleNamespace(bad={Grade.SPOILT})
    telemetry.emit("egg.graded", grade=Grade.SPOILT)
    rule = testing.never("egg.graded", grade=lambda grade: grade in rules.bad)
    testing.judge(sim.recording, rule).check()
"""


def test_they_fail_only_in_an_audit(pytester):
    assert failed_tests(pytester, SUITE, "--lab-audit") == named(SUITE, "doubtful")
    assert not failed_tests(pytester, SUITE, "--lab-strict")
    assert not failed_tests(pytester, SUITE)


def test_an_invalid_setting_is_a_usage_error(pytester):
    assert run_pytest(pytester, "-o", "lab_audit=maybe").ret == pytest.ExitCode.USAGE_ERROR


def test_a_notice_from_a_worker_stays_one():
    with warnings.catch_warnings(action="always"), collected() as forwarded:
        warn_without_failing(_Notice("only for an audit"))
        warn_without_failing("also for strict mode")
    with warnings.catch_warnings(record=True, action="always") as shown:
        for each in forwarded:
            each.give()
    assert [is_notice(each.message) for each in shown] == [True, False]
