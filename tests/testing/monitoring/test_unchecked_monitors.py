"""Monitors that a test attached but did not check are checked at its end."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.testing.inner import run_pytest

if TYPE_CHECKING:
    from pytest import Pytester, RunResult  # noqa: PT013  (types alone)

pytest_plugins = ["pytester"]

HEAD = """
import pytest
from foundation_lab.testing import always, eventually, leads_to, never, sometimes

def happens(sim, name="shop.lost"):
    sim.telemetry.emit(name)

def test_it(sim, monitor):
"""


def run(pytester: Pytester, body: str, *options: str) -> RunResult:
    """Run a test that uses the fixtures `sim` and `monitor`."""
    lines = "".join(f"    {line.strip()}\n" for line in body.split(";"))
    pytester.makepyfile(test_shop=HEAD + lines)
    return run_pytest(pytester, *options)


@pytest.mark.parametrize("end", ["", "; watching.detach()"])
def test_a_violated_unchecked_property_is_a_teardown_error(pytester: Pytester, end: str) -> None:
    result = run(pytester, f"watching = monitor(never('shop.lost')).attach(); happens(sim){end}")
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(
        [
            "*ERROR at teardown of test_it*",
            "E*AssertionError: 1 of 1 properties do not hold",
            "*never shop.lost(): it happened",
            "*#0 t=0 shop.lost()*",
            "*end of the test, because the monitor was never checked. Use *",
        ]
    )


@pytest.mark.parametrize(
    "body",
    [
        "monitor(never('shop.lost')).attach()",
        "monitor(leads_to('a.x', 'a.y', within=5)).attach(); sim.run(9); happens(sim, 'a.x')",
        "monitor(eventually('shop.a')).attach(); happens(sim, 'shop.a')",
        "m = monitor(never('shop.lost')).attach(); m.check(); m.detach(); happens(sim)",
    ],
)
def test_unchecked_properties_that_hold_are_not_reported(pytester: Pytester, body: str) -> None:
    run(pytester, body).assert_outcomes(passed=1)


def test_the_run_ends_with_the_test(pytester: Pytester) -> None:
    result = run(pytester, "monitor(eventually('shop.a')).attach(); sim.run(until=3)")
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(["*it had not happened when the run ended at t=3"])


def test_an_expected_violation_is_not_reported_again(pytester: Pytester) -> None:
    told = (
        "m = monitor(never('shop.lost'), never('shop.late')).attach(); happens(sim);"
        "pytest.raises(AssertionError, m.check)"
    )
    run(pytester, told).assert_outcomes(passed=1)
    run(pytester, told, "--lab-seeds=3").assert_outcomes(passed=1)
    result = run(pytester, f"{told}; happens(sim, 'shop.late')")
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(["E*1 of 1 properties do not hold", "*never shop.late()*"])


def test_an_expected_missing_event_is_not_reported_again(pytester: Pytester) -> None:
    told = (
        "m = monitor(eventually('shop.a')).attach(); sim.run(until=1);"
        "pytest.raises(AssertionError, m.check); sim.run(until=2)"
    )
    run(pytester, told).assert_outcomes(passed=1)
    run(pytester, told, "--lab-seeds=3").assert_outcomes(passed=1)


@pytest.mark.parametrize("end", ["", "; m.detach()"])
def test_events_after_the_last_check_are_checked(pytester: Pytester, end: str) -> None:
    attached = "m = monitor(never('shop.lost')).attach()"
    run(pytester, f"{attached}; m.check(); happens(sim){end}").assert_outcomes(passed=1, errors=1)


def test_a_failed_test_reports_no_unchecked_properties(pytester: Pytester) -> None:
    result = run(pytester, "monitor(never('shop.lost')).attach(); happens(sim); assert sim is None")
    result.assert_outcomes(failed=1)
    run(
        pytester, "monitor(never('shop.lost')).attach(); happens(sim); pytest.skip('no')"
    ).assert_outcomes(skipped=1)


def test_an_unchecked_monitor_without_telemetry_is_an_error(pytester: Pytester) -> None:
    result = run(pytester, "monitor(never('shop.lost')).attach(); sim.telemetry.disable()")
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(["E*The monitor is not receiving events at t=0. *"])
    run(
        pytester,
        "m = monitor(never('shop.lost')).attach(); m.check(); sim.telemetry.disable()",
    ).assert_outcomes(passed=1)


def test_a_property_error_is_reported_once(pytester: Pytester) -> None:
    attached = "m = monitor(always(lambda _record: 1 / 0)).attach(); happens(sim)"
    result = run(pytester, attached)
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(["E*ZeroDivisionError: division by zero"])
    run(pytester, f"{attached}; pytest.raises(ZeroDivisionError, m.check)").assert_outcomes(
        passed=1
    )


def test_a_block_with_an_exception_is_not_checked(pytester: Pytester) -> None:
    pytester.makepyfile(
        test_shop=HEAD
        + "    with pytest.raises(KeyError), monitor(eventually('shop.a')):\n"
        + "        raise KeyError\n"
    )
    run_pytest(pytester).assert_outcomes(passed=1)


def test_an_attached_monitor_is_no_leak(pytester: Pytester) -> None:
    run(pytester, "monitor(never('shop.lost')).attach()", "-o", "lab_leaks=forbid").assert_outcomes(
        passed=1
    )


def test_unchecked_properties_work_in_a_sweep(
    pytester: Pytester,
) -> None:
    body = "monitor(never('shop.lost')).attach(); sim.seed == 2 and happens(sim)"
    result = run(pytester, body, "--lab-seeds=5")
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(["seed 2 failed (5 planned, 2 passed before it)"])
    result = run(pytester, "monitor(sometimes('shop.late')).attach()", "--lab-seeds=5")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["sometimes shop.late(): never hit in seeds *"])
