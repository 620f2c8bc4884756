"""All analyses treat unfinished and drained work alike."""

import itertools
import random
import re
from functools import cache

import numpy as np
import polars as pl
import pytest
import simpy

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.analytics.analyses.anomalies.stream_anomalies import calls_of, search_work
from foundation_lab.analytics.toolkit.wording.unfinished import BOUNDED, LATE_EXCLUDED, STUCK
from tests.analytics.fault_effects.models import archive_run
from tests.stream_metrics.by_hand import items_from
from tests.verdicts.unfinished import cautions_on

FOUR = (lab.percentiles, lab.trends, lab.anomalies, lab.correlations)
ALL = (*FOUR, lab.breakdown)


def overload(seed=1):
    sim = fl.Simulation(seed)
    fl.Workload(sim, "web", fl.poisson(8), fl.Backend(sim, "db", service_time=0.2).request)
    fl.Workload(sim, "ping", fl.constant_rate(2), fl.Backend(sim, "dns", service_time=0.1).request)
    return sim


def exports(seed=1):
    sim, numbers = fl.Simulation(seed), itertools.count()
    slow = range(380, 480, 10)
    fl.Workload(
        sim, "web", fl.constant_rate(5), lambda: sim.sleep(30 if next(numbers) in slow else 0.1)
    )
    return sim


@cache
def run_of(model, until=40):
    return lab.run(model, until=until)


@cache
def unfollowed(model):
    sim = model()
    sim.run(until=40)
    return sim.recording


@cache
def help_desk(gap, staff=15, seed=5):
    def ticket():
        with first.request() as turn:
            yield turn
            yield env.timeout(random.expovariate(1 / 120))
        with second.request() as turn:
            yield turn
            yield env.timeout(random.uniform(150, 400))

    def tickets():
        while True:
            yield env.timeout(random.expovariate(1 / (10 if env.now < 480 else gap)))
            env.process(ticket())

    with lab.record(seed=seed) as runs:
        env = simpy.Environment()
        first, second = simpy.Resource(env, staff), simpy.Resource(env, 50)
        env.process(tickets())
        env.run(until=1440)
    return runs[0]


def counts(result, statement=BOUNDED):
    return [int(n) for text in cautions_on(result, statement) for n in re.findall(r"\d+", text)]


def in_flight(run, start=0, end=40):
    started = run.frame("request.started").filter(client="web")["time"]
    ended = run.requests.filter(client="web")["start"]
    return started.is_between(start, end).sum() - ended.is_between(start, end).sum()


@pytest.mark.parametrize("analyse", ALL)
def test_every_analysis_counts_the_selected_backlog(analyse):
    assert counts(analyse(run_of(overload))) == []
    run = unfollowed(overload)
    for interval in ({}, {"start": 10, "end": 32}):
        assert counts(analyse(run, stream="web", **interval)) == [in_flight(run, **interval)]
    assert counts(analyse(run, end=10)) == counts(analyse(run, stream="ping")) == []


@pytest.mark.parametrize(
    "options", [{"by": "outcome"}, {"by": "service"}, {"by": "client"}, {"q": 0.1}]
)
def test_groups_and_quantiles_hide_no_backlog(options):
    run = unfollowed(overload)
    assert counts(lab.percentiles(run, **options)) == [in_flight(run)]


def test_a_draining_backlog_is_counted_and_not_said_to_hide_a_longer_tail():
    def draining(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.2)
        fl.Workload(sim, "web", fl.constant_rate(4), db.request)
        fl.inject(sim, db, fl.Pause(), when=fl.Window(start=10, duration=10))
        return sim

    run = run_of(draining)
    found, whole = lab.percentiles(run), lab.percentiles(run_of(draining, until=99), end=40)
    assert whole.frame["p99"].item() <= found.frame["p99"].item()
    assert counts(found) in ([], [in_flight(run)])
    assert not any("understate" in text for text in found.cautions)


def test_an_excerpt_has_the_caution_of_its_interval():
    run = unfollowed(overload)
    assert counts(lab.percentiles(run.between(20, 32))) == [in_flight(run, 20, 32)]


def test_a_sweep_adds_up_the_backlogs_of_its_seeds():
    results = lab.sweep(overload, seeds=[1, 2], until=20, workers=0, progress=False)
    expected = sum(in_flight(lab.run(overload, seed=seed, until=20)) for seed in (1, 2))
    assert all(f"{expected} `web` requests" in analyse(results).footer for analyse in FOUR)
    assert counts(lab.breakdown(results), LATE_EXCLUDED) == [expected, 2]  # and runs
    assert lab.percentiles(results, start=10).frame["throughput"][0] == 5


def test_a_breakdown_has_the_caution_of_the_percentiles():
    assert lab.breakdown(help_desk(5)).cautions == lab.percentiles(help_desk(5)).cautions != ()


@pytest.mark.parametrize("options", [{}, {"by": "outcome"}, {"end": 1000}, {"start": 700}])
def test_a_growing_backlog_is_not_flat(options):
    result = lab.trends(help_desk(5), **options)
    assert result.frame.filter(stream="ticket")["shape", "outcome"].rows() == [(None, "undecided")]
    assert result.frame.filter(stream="second")["shape"].item() == "flat"
    assert result.outcome != "not found"


def test_a_growing_backlog_is_not_explained_away():
    assert "backlog" in lab.trends(help_desk(5)).headline
    assert "backlog is growing" in str(lab.anomalies(help_desk(5, seed=4), stream="first"))


def test_an_interval_without_work_has_no_anomalies():
    assert search_work(calls_of(items_from([], [])), (0, 10)).anomalies == []


def test_a_steady_service_does_not_deny_the_backlog_of_a_stream():
    assert lab.trends(run_of(overload), by="service", stream="dns").outcome == "undecided"
    assert lab.trends(run_of(overload), by="outcome", stream="ping").outcome == "not found"


def test_long_work_in_a_healthy_run_gets_no_caution():
    results = [analyse(help_desk(10, staff=20)) for analyse in ALL]
    assert not any(result.cautions for result in results)
    assert results[1].footer.count("left out") == 1
    assert all("1 `ticket` process" in result.footer for result in results)


def test_stuck_work_has_one_caution_everywhere():
    def hang(seed=1):
        sim = fl.Simulation(seed)
        fl.Workload(
            sim, "web", fl.constant_rate(2), lambda: sim.sleep(0.1 if sim.now < 20 else 1e9)
        )
        return sim

    run = run_of(hang)
    assert [counts(analyse(run), STUCK) for analyse in ALL] == [[in_flight(run)]] * len(ALL)
    assert lab.trends(run).frame["shape"].to_list() == ["step", "flat"]


def test_anomalies_include_drained_work():
    run = run_of(exports, 100)
    found = lab.anomalies(run).frame["metric", "start", "value", "outcome"].rows()
    assert found == [pytest.approx(("p99", 76, 30, "found"), abs=1)]


def test_drained_work_is_included_or_gets_a_caution():
    run = run_of(exports, 100)
    assert all("10 `web` requests" in analyse(run).footer for analyse in FOUR)
    for result in (lab.breakdown(run), lab.percentiles(run, by="outcome")):
        assert counts(result, LATE_EXCLUDED) == [10]


def test_anomalies_mention_a_drift_only_if_trends_agrees():
    overloaded = archive_run(clients=("sync",), stage_time=0.5, scale=3, until=400)
    assert lab.trends(overloaded).outcome == "found"
    assert "lab.trends" in str(lab.anomalies(overloaded))
    assert "lab.trends" not in str(lab.anomalies(help_desk(5, seed=4)))
    assert "gradually" not in str(lab.anomalies(help_desk(10, staff=20)))


@pytest.mark.parametrize(("rate", "expected"), [(10, True), (0.1, False)])
def test_trends_caution_only_about_a_peak_that_anomalies_report(rate, expected):
    starts = np.arange(0, 400, 1 / rate)
    durations = np.where((starts >= 200) & (starts < 209), 0.5, 0.1)
    log = pl.DataFrame({"start": starts, "time": starts + durations, "duration": durations})
    log = log.with_columns(outcome=pl.lit("ok"))
    assert len(lab.trends(log).cautions) == (lab.anomalies(log).outcome == "found") == expected


def test_an_overloaded_server_keeps_its_throughput():
    late = lab.percentiles(run_of(overload), start=30)
    assert late.frame.filter(stream="web")["throughput"].item() == 5


@pytest.mark.parametrize(("rate", "expected"), [(1, []), (0.25, [0.25])])
def test_throughput_does_not_drop_while_a_burst_is_worked_off(rate, expected):
    starts = np.append(np.arange(5000.0), np.linspace(5000, 5000.1, 100))
    ends = np.append(starts[:5000] + 0.1, 5000.5 + np.arange(100) / rate)
    work = items_from(starts, ends.clip(max=5040) - starts, in_flight=ends > 5040)
    found = search_work(calls_of(work), (0, 5040))
    drops = [each.levels[1] for each in found.anomalies if each.kind == "throughput"]
    assert drops == pytest.approx(expected, rel=0.01)
    edges, metrics = found.timeline
    completed = np.histogram(ends, edges - 1e-9)[0]
    assert metrics["throughput"] * np.diff(edges) == pytest.approx(completed)
