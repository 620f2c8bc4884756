"""Comparison of runs in one figure."""

from __future__ import annotations

import pytest

from foundation_lab import lab
from foundation_lab.reporting.over_time import requests
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events as e
from tests.reporting.drawn import comparison
from tests.reporting.worlds import play

OUTAGE = {"kind": "outage", "service": "db", "start": 0.5, "duration": 0.2}
FAST = play([(1.0, e.request.Finished("web", "ok", None, 0.5))] * 4, until=2.0)
SLOW = play(
    [
        (1.0, e.request.Finished("web", "ok", None, 1.0)),
        (1.0, e.request.Finished("web", "error", "BackendError", 2.0)),
        (1.5, e.request.Finished("app", "ok", None, 9.0)),
    ],
    until=2.0,
)


def test_each_run_has_a_goodput_line_and_a_latency_line() -> None:
    figure = comparison({"fast": FAST, "slow": SLOW}, window=2.0)
    lines = [(trace.name, trace.yaxis, trace.y.tolist()) for trace in figure.data]
    assert lines == [
        ("fast", "y", [2.0]),  # four in two seconds
        ("slow", "y", [1.0]),
        ("fast", "y2", [0.5]),
        ("slow", "y2", [1.0]),
    ]


def test_isolated_latency_value_has_a_marker() -> None:
    ends = [(at, e.request.Finished("web", "ok", None, 0.5)) for at in (1.0, 7.0, 9.0)]
    rate, tail = comparison({"gaps": play(ends, until=200.0)}, window=2.0).data
    assert rate.mode == "lines"
    assert [size > 0 for size in tail.marker.size[:5]] == [True, False, False, False, False]


def test_comparison_without_requests_shows_a_message() -> None:
    figure = comparison({"empty": Simulation(seed=7).recording})
    assert not figure.data
    assert "No request finished" in figure.layout.annotations[0].text


@pytest.mark.parametrize("number", [0, 11])
def test_comparison_rejects_no_runs_and_too_many_runs(number: int) -> None:
    with pytest.raises(ValueError, match=f"1 to 10 recordings, got {number}"):
        comparison({f"run {k}": FAST for k in range(number)})


def test_a_fault_names_the_run_that_has_it() -> None:
    faulty = lab.run("first_run", until=1, overrides={"faults": [OUTAGE]})
    (lane,) = requests.comparison({"a": FAST, "b": faulty}).lanes
    assert lane.runs == ("b",)
