"""Latency of successful requests, verdicts, periods and downtime."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from bs4 import BeautifulSoup

from foundation_lab import lab
from foundation_lab.analytics.objectives.verdicts import Verdict
from foundation_lab.errors import InvalidFile, InvalidRecording
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.reporting import Summary, summarise, summarise_aggregates
from foundation_lab.scenario.load import load_scenario
from tests.cli.running import command_line, refused
from tests.reporting.pages import read_table, render

STEADY = """
name: steady
description: One request per second, which takes a quarter of a second.
seed: 1
horizon: 100
services:
  db: {kind: backend, concurrency: 9, service_time: 0.25}
workloads:
  web: {arrivals: {kind: constant, rate: 1}, call: [db]}
objectives:
  - {client: web, metric: p50, at_most: 0.3}
"""


@pytest.fixture
def path(tmp_path: Path) -> Path:
    file = tmp_path / "steady.yaml"
    file.write_text(STEADY)
    return file


def outages(*spans: tuple[float, float]) -> str:
    faults = [{"kind": "outage", "service": "db", "start": a, "duration": b - a} for a, b in spans]
    return f"faults={json.dumps(faults)}"


def objective(keys: str) -> str:
    return f"objectives=[{{client: web, {keys}}}]"


def summary_of(path: Path, *changes: str) -> Summary:
    return summarise(lab.run(path, overrides=changes))


@pytest.mark.parametrize(("start", "verdict"), [(20.5, "met"), (3.5, "undecided")])
def test_failed_requests_do_not_count_as_fast(path: Path, start: float, verdict: str) -> None:
    changes = [outages((start, 200))]
    recording = lab.run(path, overrides=changes)
    saved = lab.aggregate(path, overrides=changes).save(path.with_suffix(".json"))
    for summary in (
        summarise(recording),
        summarise_aggregates(Aggregates.load(saved)),
        summarise_aggregates(Aggregates.of(recording)),
    ):
        for client in (summary.requests, *summary.clients):
            assert (client.latency.p50, client.latency.mean) == (0.25, 0.25)
            assert client.latency.count == client.ok < client.finished / 2
        found, *on_losses = summary.objectives
        assert (found.verdict, found.met) == (verdict, verdict == "met")
        assert [(each.metric, each.met) for each in on_losses] == [
            ("error_rate", False)
        ] * found.met
        assert summary.services[0].status == "down"


def test_run_without_a_verdict_fails_and_says_why(path: Path) -> None:
    done = command_line("run", path, "--set", outages((3.5, 200)), folder=path.parent)
    assert done.returncode == 1
    assert re.search(r"Undecided.+only [\d.]+ % succeeded", " ".join(done.stdout.split()))
    assert "96.5 s" in done.stdout.partition("downtime")[2]
    (page,) = path.parent.glob("runs/*/report.html")
    assert read_table(page.read_text(encoding="utf-8"), "totals")[0]["p99"] == "250 ms"


def test_report_names_the_most_frequent_error(path: Path) -> None:
    page = render(lab.run(path, overrides=[outages((0, 200))]))
    assert re.search(r"ServiceDown at \w+ \(\d+\)", BeautifulSoup(page, "html.parser").text)
    assert read_table(page, "totals")[0]["error rate"].startswith("100 %")
    assert "request.finished" in [row["event"] for row in read_table(page, "errors")]
    assert "<td>foundation." not in page


@pytest.mark.parametrize(
    ("keys", "observed"),
    [
        ("metric: success, from: 30.5, until: 50.5", "50 %"),
        ("metric: success, until: 41", "100 %"),
        ("metric: success, from: 60, until: 62", "50 %"),
        ("metric: success, from: 61, until: 100", "100 %"),
        ("metric: throughput, from: 30.5, until: 50.5", "0.5/s"),
        ("metric: goodput, from: 30.5, until: 50.5", "0.5/s"),
        ("metric: goodput, from: 1.5, until: 1.6", "0/s"),
        ("metric: p99, from: 45, until: 50", "none succeeded"),
        ("metric: p99, from: 1.5, until: 1.6", "no request finished"),
        ("metric: p99, from: 100", "the run ended at 1:40"),
        ("metric: p99, until: 101", "the run ended at 1:40"),
    ],
)
def test_objective_counts_the_requests_of_its_period(path: Path, keys: str, observed: str) -> None:
    summary = summary_of(path, outages((40.5, 60.5)), objective(f"at_least: 0, {keys}"))
    assert summary.objectives[0].observed_text == observed


def test_period_survives_a_new_horizon_and_a_reproduction(path: Path) -> None:
    scenario = load_scenario(path, overrides=[objective("metric: max, at_most: 1, from: 5")])
    recording = lab.reproduce(lab.run(scenario, until="1m")).recording
    assert recording.horizon == (0, 60)
    assert summarise(recording).objectives[0].objective == "max of web at most 1 s from 5 s"


def test_a_miss_is_not_rounded_to_its_limit() -> None:
    assert (
        Verdict("web", "success", 0.99, None, 0.98998, met=False).observed_text == "just under 99 %"
    )
    assert Verdict("web", "p99", None, 2, 2.001, met=False).observed_text == "just over 2 s"
    assert Verdict("web", "success", 0.99, None, 0.99, met=True).observed_text == "99 %"


def test_period_needs_events(path: Path) -> None:
    change = objective("metric: max, at_most: 1, from: 5")
    (verdict,) = summarise_aggregates(lab.aggregate(path, overrides=[change])).objectives
    assert verdict.verdict == "undecided"
    run = ("run", path, "-q", "--no-report", "--set", change, "--keep")
    assert "--keep events" in refused(command_line(*run, "aggregates", folder=path.parent))
    assert command_line(*run, "events", folder=path.parent).returncode == 0


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ("metric: success, at_least: 200ms", "'200ms' is not a valid limit for success"),
        ("metric: p99, at_most: 1, from: 9, until: 3", "must be later than 'from'"),
    ],
)
def test_meaningless_objective_is_refused(path: Path, keys: str, message: str) -> None:
    with pytest.raises(InvalidFile, match=message):
        load_scenario(path, overrides=[objective(keys)])


@pytest.mark.parametrize(
    ("keys", "limit"),
    [("metric: success, at_least: 99.5%", 0.995), ("metric: goodput, at_least: 30/min", 0.5)],
)
def test_a_limit_may_be_a_percentage_or_a_rate(path: Path, keys: str, limit: float) -> None:
    assert load_scenario(path, overrides=[objective(keys)]).objectives[0].at_least == limit


SLOW_MINUTE = """
name: slow_minute
description: Is the service fast enough while its database is slow?
seed: 1
horizon: 3m
services:
  db: {kind: backend, concurrency: 4, service_time: 20ms}
workloads:
  web: {arrivals: {kind: poisson, rate: 5}, call: [db]}
faults:
  - {kind: slow_down, service: db, start: 1m, duration: 1m, factor: 5}
objectives:
  - {client: web, metric: success, at_least: 0.99}
  - {client: web, metric: p50, at_most: 50ms}
  - {client: web, metric: p50, at_most: 50ms, from: 1m, until: 2m}
"""


def test_a_limit_is_met_overall_but_missed_during_the_fault(path: Path) -> None:
    path.write_text(SLOW_MINUTE)
    summary = summary_of(path)
    assert [each.verdict for each in summary.objectives] == ["met", "met", "missed"]
    assert [each.period for each in summary.periods] == ["before", "during", "after"]
    assert [each.p50 for each in summary.periods] == pytest.approx([0.02, 0.1, 0.02])


@pytest.mark.parametrize(
    ("spans", "names"),
    [
        ([(10, 20), (30, 200)], ["before", "during", "between", "during"]),
        ([(n, n + 5) for n in range(10, 60, 10)], ["before", "during", "after"]),
    ],
)
def test_every_request_is_in_one_period(
    path: Path, spans: list[tuple[float, float]], names: list[str]
) -> None:
    summary = summary_of(path, outages(*spans))
    assert [each.period for each in summary.periods] == names
    assert sum(each.finished for each in summary.periods) == summary.requests.finished


def test_only_faults_divide_a_run_into_periods(path: Path) -> None:
    batch = "workloads.batch={arrivals: {kind: spikes, rate: 0, peaks: [[40, 10, 9]]}, call: [db]}"
    assert summary_of(path).periods == summary_of(path, batch).periods == ()


def test_overlapping_outages_count_once_as_downtime(path: Path) -> None:
    (db,) = summary_of(path, outages((10, 30), (20, 40), (50, 55))).services
    assert (db.down_seconds, db.status, db.restarts) == (35, "up", 0)


@pytest.mark.parametrize(("changes", "p50"), [([], 0.25), ([outages((50, 60))], None)])
def test_aggregates_of_format_1_have_a_latency_only_without_failures(
    path: Path, changes: list[str], p50: float | None
) -> None:
    file = lab.aggregate(path, overrides=changes).save(path.with_suffix(".json"))
    content = json.loads(file.read_text())
    del content["successful"], content["successful_digest"]
    file.write_text(json.dumps(content))
    with pytest.raises(InvalidRecording, match="modified after it was saved"):
        Aggregates.load(file)
    file.write_text(json.dumps(content | {"format_version": 1}))
    summary = summarise_aggregates(Aggregates.load(Aggregates.load(file).save(file, force=True)))
    assert summary.requests.latency.p50 == summary.objectives[0].observed == p50


def test_a_standstill_spoils_the_periods_from_its_start_on(tmp_path):
    periods = [{"until": 20}, {"from": 10, "until": 40}, {"from": 40, "until": 50}, {"from": 10}]
    goal = {"client": "web", "metric": "success", "at_least": 0.1}
    scenario = {
        "name": "hang",
        "description": "The database hangs from 30 s on.",
        "seed": 1,
        "horizon": 60,
        "services": {"db": {"kind": "backend", "service_time": 0.02}},
        "workloads": {"web": {"arrivals": {"kind": "poisson", "rate": 5}, "call": ["db"]}},
        "faults": [{"kind": "hang", "service": "db", "start": 30}],
        "objectives": [goal | period for period in periods],
    }
    path = tmp_path / "hang.yaml"
    path.write_text(json.dumps(scenario), encoding="utf-8")
    verdicts = summarise(lab.run(path)).objectives
    assert [each.verdict for each in verdicts] == ["met", "undecided", "missed", "undecided"]
    assert "stopped finishing at 30" in verdicts[1].undecided
