"""The rules of supervisors, without a simulation; test cases from OTP's `supervisor.erl`."""

from __future__ import annotations

import pytest
from hypothesis import given, strategies as st

from foundation_lab.services.supervisor.restart_policy import (
    RESTARTS,
    STRATEGIES,
    RestartLog,
    affected,
    is_normal,
    restarts_after,
)


@pytest.mark.parametrize(
    ("reason", "restarted"),
    [
        ("normal", {"permanent"}),
        ("shutdown", {"permanent"}),
        ("shutdown:no work", {"permanent"}),
        ("killed", {"permanent", "transient"}),
        ("crashed", {"permanent", "transient"}),
        ("shutdownish", {"permanent", "transient"}),
    ],
)
def test_restart_type_and_exit_reason_determine_the_restart(
    reason: str, restarted: set[str]
) -> None:
    assert {kind for kind in RESTARTS if restarts_after(kind, reason)} == restarted
    assert is_normal(reason) == ("transient" not in restarted)


@pytest.mark.parametrize(
    ("strategy", "child", "together"),
    [
        ("one_for_one", "b", "b"),
        ("one_for_all", "b", "abc"),
        ("rest_for_one", "a", "abc"),
        ("rest_for_one", "b", "bc"),
        ("rest_for_one", "c", "c"),
    ],
)
def test_strategy_determines_the_children_restarted_together(
    strategy: str, child: str, together: str
) -> None:
    assert affected(strategy, ["a", "b", "c"], child) == list(together)


@pytest.mark.parametrize(
    ("intensity", "period", "times", "allowed"),
    [
        (1, 5, [0, 5], [True, False]),
        (1, 5, [0, 6], [True, True]),
        (1, 5, [0, 5.001], [True, True]),
        (0, 5, [0], [False]),
        (3, 5, [0, 1, 2, 5, 6], [True, True, True, False, False]),
        (3, 5, [0, 1, 2, 5.5, 6.5], [True, True, True, True, True]),
        (2, 1, [7, 7, 7], [True, True, False]),
    ],
)
def test_restarts_above_the_intensity_are_not_allowed(
    intensity: int, period: float, times: list[float], allowed: list[bool]
) -> None:
    log = RestartLog(intensity, period)
    assert [log.add(time) for time in times] == allowed
    log.clear()
    assert len(log) == 0


@given(st.lists(st.integers(0, 60), max_size=30), st.integers(0, 4), st.integers(1, 10))
def test_restart_log_counts_restarts_within_the_period_inclusively(
    times: list[int], intensity: int, period: int
) -> None:
    log, times = RestartLog(intensity, period), sorted(times)
    for number, time in enumerate(times):
        recent = sum(time - earlier <= period for earlier in times[: number + 1])
        assert log.add(time) == (recent <= intensity)
        assert len(log) == recent


@given(st.sampled_from(STRATEGIES), st.integers(1, 6), st.data())
def test_affected_children_include_the_crashed_one_in_start_order(
    strategy: str, size: int, data: st.DataObject
) -> None:
    children = list(range(size))
    child = data.draw(st.sampled_from(children))
    together = affected(strategy, children, child)
    assert child in together
    assert together == sorted(together)
