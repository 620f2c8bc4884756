"""Work of unknown outcome gives bounds, in verdicts and in tables."""

import json

import msgspec
import pytest
import simpy

from foundation_lab import (
    Backend,
    Pause,
    Simulation,
    Window,
    Workload,
    constant_rate,
    inject,
    lab,
    telemetry,
)
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.analytics.summaries.catalogue import table_named
from foundation_lab.reporting import summarise
from foundation_lab.reporting.summary import for_json
from tests.open_work.brief import brief_drain  # noqa: F401


def overloaded(seed=1):
    """A request arrives every second and takes 5 s, so the last ones outlast three runs."""
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=5, concurrency=1)
    Workload(sim, "web", constant_rate(1), db.request)
    return sim


@pytest.fixture(scope="module")
def run(brief_drain):  # noqa: F811
    return lab.run(overloaded, until=60)


@pytest.mark.parametrize(
    ("metric", "limit", "verdict"),
    [
        ("p99", 60, "missed"),
        ("p99", 1000, "undecided"),
        ("p90", 60, "missed"),
        ("error_rate", 0.9, "met"),
        ("error_rate", 0.01, "undecided"),
    ],
)
def test_a_backlog_that_outlasts_the_run_is_judged_by_its_bounds(run, metric, limit, verdict):
    (found,) = objectives(run.with_objectives(at_most={metric: limit}))
    assert (found.verdict, found.observed) == (verdict, None)
    true = {"p99": 237, "p90": 215, "error_rate": 0}[metric]
    assert found.bounds.low <= true <= found.bounds.high


def test_a_deadline_that_the_backlog_has_passed_needs_no_bounds(run):
    (found,) = objectives(run.with_objectives(at_least={"success_within_10s": 0.5}))
    assert (found.verdict, found.observed) == ("missed", 2 / summarise(run).requests.count)


def test_bounds_are_shown_in_tables_and_are_null_in_frames_and_json(run):
    judged = run.with_objectives(at_most={"p99": 60})
    verdicts, clients = (table_named(judged, name).layout() for name in ("objectives", "clients"))
    assert clients.rows[0][clients.headings.index("p99")] == verdicts.rows[0][1]
    assert verdicts.rows[0][1].startswith("at least")
    assert run.frame("clients")["p99"].item() is run.periods["failed"].item() is None
    exported = json.loads(msgspec.json.encode(for_json(summarise(judged))))["requests"]
    assert summarise(judged).requests.unknown > 0
    assert "unknown_work" not in exported
    assert (exported["latency"]["p99"], exported["bounds"]["p99"][1]) == (None, None)


def stalled(seed=1):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=0.05)
    Workload(sim, "web", constant_rate(10), db.request)
    inject(sim, db, Pause(), when=Window(start=50, duration=12))
    sim.add_objectives(at_most={"web.error_rate": 0.01, "web.p99": 1, "web.p50": 1})
    sim.add_objectives(at_most={"web.p99": 1}, until=40)
    return sim


def test_a_stall_that_ends_after_the_run_meets_no_limit_and_fails_nothing():
    run = lab.run(stalled, until=60)
    verdicts = [each.verdict for each in objectives(run)]
    assert verdicts == ["undecided", "missed", "undecided", "met"]
    assert summarise(run).requests.failed == 0


@pytest.mark.parametrize(("seconds", "verdict"), [(0.9, "met"), (1.5, "undecided")])
def test_the_backlog_of_a_simpy_model_denies_a_verdict_on_its_latency(seconds, verdict):
    def visit(env, teller, arrival):
        yield env.timeout(arrival)
        with telemetry.span("visit"), teller.request() as request:
            yield request
            yield env.timeout(seconds)

    with lab.record() as runs:
        env = simpy.Environment()
        teller = simpy.Resource(env)
        for arrival in range(200):
            env.process(visit(env, teller, arrival))
        env.run(until=199.5)
    (found,) = objectives(runs[0].with_objectives(at_most={"visit.p99": 80}))
    assert found.verdict == verdict
