"""An experiment says when its figures depend on the length of its runs."""

from contextlib import nullcontext

import polars as pl
import pytest
import simpy

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.analytics.run_metrics.load import MeanLoad
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.experiments.gate.api import IncompleteGate
from foundation_lab.experiments.sweep.cautions import run_length
from foundation_lab.experiments.sweep.experiment import SameRuns
from tests.experiments.made_up import client

KEEP = pytest.mark.parametrize("keep", ["events", "aggregates"])


def queue(seed=1, load=0.5, keep="events", resource="backend"):
    sim = fl.Simulation(seed, keep=keep)
    slots = 1 if resource == "backend" else 1000
    db = fl.Backend(sim, "db", concurrency=slots, service_time=fl.exponential(mean=load / 10))
    if resource == "consumer":
        jobs = fl.Queue(sim, "jobs")
        fl.Consumer(sim, "worker", jobs, lambda message: db.request())
        fl.Workload(sim, "web", fl.poisson(10), lambda: jobs.publish("job"))
        return sim
    lock = simpy.Resource(sim, 1 if resource == "lock" else 1000)
    own = fl.Slots(sim, 1 if resource == "own" else 1000)
    pool = fl.ConnectionManager(sim, "pool", size=1) if resource == "pool" else None

    def call():
        with lock.request() as turn:
            yield turn
            yield from own.acquire()
            yield from pool.call(db.request) if pool else db.request()
            own.release()

    fl.Workload(sim, "web", fl.poisson(10), call)
    return sim


def cautions(until=60, **values):
    return " ".join(lab.sweep(queue, seeds=4, until=until, overrides=values, workers=0).cautions)


@KEEP
@pytest.mark.parametrize(
    ("resource", "name"),
    [("backend", "db"), ("pool", "pool"), ("lock", "lock"), ("consumer", "consumers of jobs")],
)
@pytest.mark.grid
def test_saturated_resource_is_named_and_a_quiet_one_is_not(resource, name, keep):
    assert f"The utilisation of {name} was 9" in cautions(load=1, keep=keep, resource=resource)
    assert cautions(load=0.4, keep=keep, resource=resource) == ""


@KEEP
def test_backlog_at_an_own_resource_is_seen_to_grow(keep):
    assert "still growing" in cautions(load=1.2, keep=keep, resource="own")


@KEEP
def test_busy_queue_needs_a_long_run(keep):
    short = cautions(load=0.75, keep=keep, until=30)
    assert "too short" in short
    assert ("lab.trends" in short) == (keep == "events")  # which needs them
    assert cautions(load=0.7, keep=keep, until=300) == ""


@pytest.mark.parametrize(("load", "is_correlated"), [(0.9, True), (0.05, False)])
def test_interval_of_the_mean_of_a_queue_says_that_it_rests_on_one_run(load, is_correlated):
    run = lab.run(queue, until=100, overrides={"load": load})
    table = analytics.steady_state(run.requests)
    assert ("Single run" in table._repr_html_()) == is_correlated


@pytest.mark.parametrize(
    ("model", "values", "kind", "prefix"),
    [
        (queue, {}, "requests", ""),
        ("first_run", {}, "requests", ""),
        ("agents_vote", {}, "sessions", ""),
        (queue, {"resource": "consumer"}, "messages", "jobs."),
        (queue, {"resource": "consumer"}, "messages", "messages."),
    ],
)
def test_figures_leave_out_the_warm_up(model, values, kind, prefix):
    results = lab.sweep(model, seeds=1, until=40, warm_up="15s", overrides=values, workers=0)
    later = results.recording(0).work(kind).filter(pl.col("time") >= 15)
    durations = later.filter(outcome="ok")["duration"]
    found = results.summary(f"{prefix}mean", f"{prefix}throughput")["estimate"].to_list()
    assert found == pytest.approx([durations.mean(), len(later) / 25])
    (outcome,) = results.runs[0].finished
    assert sum(outcome.samples[f"{prefix}latency"].counts) == len(durations)


def test_utilisation_leaves_out_the_warm_up():
    results = lab.sweep(queue, seeds=1, until=100, warm_up=50, workers=0)
    assert results.runs[0].finished[0].load.utilisation["db"] == pytest.approx(0.5, abs=0.1)


def test_objectives_and_stored_runs_respect_the_warm_up(tmp_path):
    changes = {
        "faults": [{"kind": "outage", "service": "db", "start": 0, "duration": 0.01}],
        "objectives": [{"client": "shop", "metric": "throughput", "at_least": 1}],
    }
    options = {"seeds": 1, "until": 4, "overrides": changes, "keep": "events", "out": tmp_path}
    seen = set()
    for warm_up in (None, 3):
        with pytest.warns(IncompleteGate) if warm_up else nullcontext():  # it hides the outage
            verdicts = lab.gate("first_run", warm_up=warm_up, workers=0, **options)
        (observed,) = verdicts.objectives[0].observations.values()
        assert observed.value == verdicts.results.frame["throughput"].item()
        seen.add(observed.value)
    assert len(seen) == 2


@pytest.mark.parametrize(
    ("options", "remedy"),
    [
        ({"warm_up": 10}, "covers the entire run"),
        ({"warm_up": -1}, "non-negative"),
        ({"warm_up": 1, "overrides": {"keep": "aggregates"}}, "keep='events'"),
    ],
)
def test_warm_up_that_cannot_act_is_refused(options, remedy):
    with pytest.raises(ValueError, match=remedy):
        lab.sweep(queue, seeds=1, until=10, workers=0, **options)


def test_nothing_is_significant_if_all_seeds_gave_the_same_run():
    with pytest.warns(SameRuns):
        results = lab.sweep(
            lambda seed, load: queue(7, load), {"load": [0.2, 0.5]}, seeds=5, until=9, workers=0
        )
    assert not results.summary()["significant"].any()
    assert "significant" not in results._repr_html_()
    assert "(worse)" in str(results)


@pytest.mark.parametrize(
    ("mean", "backlog", "usual"),
    [
        pytest.param(0.1, (12, 3), (11, 3), id="ten more than the 1.4 that are open on average"),
        pytest.param(10, (177, 10), (176, 10), id="half as many again as 117.7"),
        pytest.param(
            0.1, (50, 2.6), (50, 2.4), id="arrived within more than a twentieth of the run"
        ),
        pytest.param(10, (500, 5.1), (500, 4.9), id="older than half a latency"),
    ],
)
def test_open_work_is_a_backlog_only_if_it_is_large_and_old(mean, backlog, usual):
    works = [client(mean=mean, in_flight=size, mean_age=age) for size, age in (backlog, usual)]
    assert [Outcome().backlog_of(work).has_built_up for work in works] == [True, False]


def test_work_that_hangs_is_no_backlog():
    works = [client(in_flight=500, mean_age=10, stuck=count) for count in (0, 1)]
    runs = [Outcome(clients=(work,), load=MeanLoad({}, {})) for work in works]
    assert [len(list(run_length.cautions({"": [run]}))) for run in runs] == [1, 0]


@pytest.mark.parametrize(("second", "count"), [(0.79, 0), (0.81, 1)])
def test_resource_is_saturated_from_a_mean_utilisation_of_nine_tenths(second, count):
    runs = [Outcome(load=MeanLoad({"web": 0.1, "db": each}, {})) for each in (1, second)]
    assert len(list(run_length.cautions({"": runs}))) == count


@pytest.mark.parametrize(("seeds", "count"), [(2, 1), (3, 0)])
def test_short_runs_are_mentioned_if_they_are_half_of_all(seeds, count):
    runs = [Outcome(load=MeanLoad({}, {}), is_too_short=seed == 0) for seed in range(seeds)]
    assert len(list(run_length.cautions({"": runs}))) == count


def test_warm_up_of_a_function_that_returns_numbers_is_refused():
    with pytest.raises(ValueError, match="Return the simulation"):
        lab.sweep(lambda seed: seed, seeds=1, warm_up=0.5, workers=0)


@KEEP
@pytest.mark.parametrize(("duration", "remains"), [(30, True), (3, False)])
def test_backlog_counts_although_its_callers_have_given_up(keep, duration, remains):
    def impatient(seed):
        sim = fl.Simulation(seed, keep=keep)
        db = fl.Backend(sim, "db", service_time=0.05, abandoned="served")
        retry = fl.Retry(sim, "retry", max_attempts=1, attempt_timeout=0.5)
        fl.Workload(sim, "web", fl.poisson(10), lambda: retry.call(db.request))
        fl.inject(sim, db, fl.SlowDown(factor=5), when=fl.Window(start=30, duration=duration))
        return sim

    results = lab.sweep(impatient, seeds=1, until=60, workers=0)
    assert ("backlog" in " ".join(results.cautions)) == remains


@KEEP
@pytest.mark.parametrize(("until", "is_finished"), [(42, True), (38, False)])
def test_finished_batch_needs_no_longer_run(until, is_finished, keep):
    def backfill(seed):
        sim = fl.Simulation(seed, keep=keep)
        db = fl.Backend(sim, "db", service_time=fl.uniform(0.19, 0.21))
        fl.Workload(sim, "rows", fl.timestamps([0] * 200), db.request)
        return sim

    assert bool(lab.sweep(backfill, seeds=1, until=until, workers=0).cautions) != is_finished


def test_recurring_batches_beside_steady_work_need_no_steady_state():
    def with_cron(seed):
        sim = queue(seed, load=0.1)
        disk = fl.Backend(sim, "disk", service_time=0.1)
        fl.Workload(sim, "cron", fl.timestamps([0] * 50, period=20), disk.request)
        return sim

    assert not lab.sweep(with_cron, seeds=1, until=50, workers=0).cautions


@KEEP
@pytest.mark.parametrize(("workers", "is_saturated"), [(4, False), (5, True)])
def test_busy_slots_are_saturated_only_if_work_waits_for_them(workers, is_saturated, keep):
    def crunching(seed):
        sim = fl.Simulation(seed, keep=keep)
        cpu = fl.Backend(sim, "cpu", concurrency=4, service_time=fl.exponential(mean=1))
        fl.ClosedLoop(sim, "workers", users=workers, call=cpu.request)
        return sim

    assert bool(lab.sweep(crunching, seeds=1, until=60, workers=0).cautions) == is_saturated
