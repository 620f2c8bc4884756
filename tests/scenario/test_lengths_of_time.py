"""Lengths of time in scenario files: text with units, and results that no unit changes."""

from __future__ import annotations

import json
import re

import pytest

from foundation_lab import lab
from tests.scenario.random_scenarios.generator import schema
from tests.scenario.small import problems, small

RULE = "alerts[0]={kind: threshold, name: slow, event: request.finished, window: 1m, threshold: %s}"


@pytest.mark.parametrize(("text", "seconds"), [("2h", "7200"), ("200ms", "0.2"), ("1m 30s", "90")])
@pytest.mark.parametrize(
    "change",
    [
        "horizon=%s",
        "services.db.service_time=%s",
        (
            "services.pool={kind: connection_manager, preset: hikaricp, connect_time: "
            "{kind: mixture, parts: [[1, {kind: hyperexponential, parts: [[9, %s]]}]]}}"
        ),
        "services.keeper={kind: supervisor, children: [{service: db, shutdown: %s}]}",
        "workloads.web.arrivals={kind: spikes, rate: 1, peaks: [[%s, 1, 5]]}",
        "faults[0]={kind: outage, service: db, start: %s}",
        RULE % "%s, metric: mean, measurement: duration",
    ],
)
def test_text_gives_the_same_scenario_as_seconds(change: str, text: str, seconds: str) -> None:
    assert small(change % text).model_dump_json() == small(change % seconds).model_dump_json()


def test_every_key_that_is_described_in_seconds_takes_text() -> None:
    plain = {
        key
        for section in [schema(), *schema()["$defs"].values()]
        for key, about in section["properties"].items()
        if re.search(r"^Seconds|in (virtual )?seconds|many seconds", about.get("description", ""))
        and '"type": "number"' in json.dumps(about)
        and '["number", "string"]' not in json.dumps(about)
    }
    assert plain == {"drift"}  # seconds per second


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ("horizon=0ms", "Expected a number greater than 0, got '0ms'"),
        ("services.db.service_time=-1s", "Expected at least 0"),
        ("services.db.service_time=2 months", "such as '200ms'"),
        ("horizon=3,600", "thousands separators"),
        ("services.db.concurrency=5m", "not a duration"),
        ("services.db.concurrency=5 GB", "Convert the value"),
        (RULE % "5m", "has no unit"),
    ],
)
def test_text_without_one_meaning_or_out_of_range_is_refused(change: str, words: str) -> None:
    (problem,) = problems(change)
    assert words in str(problem)


@pytest.mark.parametrize(("every", "horizon"), [(0.3, 6), (3, 60), (0.1, 1), (0.7, 7000)])
def test_no_health_report_falls_on_the_horizon(every: float, horizon: float) -> None:
    scenario = small("workloads={}", f"horizon={horizon}", f"services.db.health_interval={every}")
    reports = lab.aggregate(scenario).counts["foundation.service.health_check"]
    assert reports == round(horizon / every) - 1


@pytest.mark.parametrize(("every", "horizon"), [(0.1, 700), (0.7, 4900), (0.3, 2100)])
def test_checks_of_a_monitor_do_not_drift(every: float, horizon: float) -> None:
    monitor = f"services.eye={{kind: health_monitor, watch: [{{service: db, interval: {every}}}]}}"
    scenario = small("workloads={}", f"horizon={horizon}", monitor)
    assert lab.aggregate(scenario).counts["foundation.service.health_check"] == 7000


@pytest.mark.parametrize(("text", "seconds"), [("22:05", "300"), ("02:00:30", "4h30s")])
@pytest.mark.parametrize(
    "change",
    [
        "faults[0]={kind: outage, service: db, start: %s}",
        "faults[0]={kind: crash, service: db, when: {kind: periodic, every: 1d, first: %s}}",
        "workloads.web.arrivals={kind: spikes, rate: 1, peaks: [[%s, 15m, 5]]}",
        "objectives[0]={client: web, metric: p99, at_most: 1, from: %s}",
    ],
)
def test_time_of_day_is_the_first_one_from_the_start(change: str, text: str, seconds: str) -> None:
    night = ("start=2026-01-31T22:00:00+01:00", "horizon=8h")
    assert small(*night, change % text) == small(*night, change % seconds)
    assert "the scenario's 'start'" in str(problems(change % text)[0])


def test_time_of_day_is_no_length_of_time() -> None:
    fault = "faults[0]={kind: outage, service: db, start: 02:00, duration: 01:30}"
    (problem,) = problems("start=2026-01-31T22:00:00Z", fault)
    assert problem.path == "faults[0].duration"


def test_bursts_without_a_length_have_no_requests() -> None:
    arrivals = "{kind: on_off, rate: 5, on: {kind: constant, value: 0}, off: 1}"
    counts = lab.aggregate(small(f"workloads.web.arrivals={arrivals}")).counts
    assert not counts.get("foundation.request.started")
