"""A large backlog changes the figures, so it is either followed or gives them bounds."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    ClosedLoop,
    Consumer,
    Pause,
    Queue,
    Retry,
    Simulation,
    Window,
    Workload,
    analytics,
    constant_rate,
    exponential,
    inject,
    lab,
    poisson,
    telemetry,
    timestamps,
)

pytestmark = pytest.mark.filterwarnings("ignore::foundation_lab.errors.EstimatedSuccess")


def figures(run):
    return lab.overview(run).frame.row(0, named=True)


def batches(seed=1, keep="events"):
    """The second batch needs 40 s, and arrives 5 s before the end."""
    sim = Simulation(seed, keep=keep)
    db = Backend(sim, "db", service_time=0.4)
    Workload(sim, "jobs", timestamps([5] * 40 + [55] * 100), db.request)
    return sim


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_young_work_in_a_long_queue_is_followed(keep):
    options = {"overrides": {"keep": keep}, "metrics": ["jobs.count", "jobs.max"]}
    row = lab.sweep(batches, seeds=1, until=60, workers=0, **options).frame.row(0, named=True)
    assert (row["jobs.count"], row["jobs.max"]) == (140, pytest.approx(40))


def test_young_work_in_a_long_queue_gives_bounds_without_a_drain():
    row = figures(lab.run(batches(), until=60))
    assert (row["count"], row["p99"]) == (140, None)


def test_slow_work_that_waits_for_nothing_is_only_cut_off_unless_it_is_followed():
    def model():
        sim = Simulation()
        db = Backend(sim, "db", service_time=10.25, concurrency=100)
        Workload(sim, "web", timestamps(range(60)), db.request)
        return sim

    assert [figures(lab.run(each, until=60))["count"] for each in (model(), model)] == [50, 60]


def test_saturated_closed_loop_gives_bounds_without_a_drain():
    sim = Simulation()
    ClosedLoop(sim, "web", users=150, call=Backend(sim, "db", service_time=0.7).request)
    row = figures(lab.run(sim, until=60))
    assert (row["p99"], row["p99_at_most"]) == (None, None)
    assert row["p99_at_least"] <= 105


def without_clients(seed=1, service_time=0.1, *, pauses=False, retries=False):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=service_time)
    retry = Retry(sim, "retry") if retries else None

    def send():
        while True:
            sim.process(retry.call(db.request) if retries else db.request())
            yield 0.25

    sim.process(send())
    if pauses:
        inject(sim, db, Pause(), when=Window(start=45, duration=40))
    return sim


@pytest.mark.parametrize("retries", [False, True])
def test_backlog_of_calls_without_a_client_gives_bounds(retries):
    row = figures(lab.run(without_clients(service_time=0.5, retries=retries), until=59.9))
    assert (row["count"], row["in_flight"], row["p50"]) == (240, 121, None)
    assert row["p50_at_least"] <= np.median(0.5 + 0.25 * np.arange(240))


def test_call_without_a_client_is_as_old_as_its_arrival():
    run = lab.run(without_clients(service_time=0.5), until=59.9)
    oldest = lab.percentiles(run, start=29.7, end=29.8).frame
    assert oldest["count"].to_list() == [1]
    assert oldest["p50_at_least"].item() == pytest.approx(59.9 - 29.75)
    assert figures(run.between(20, 50))["count"] == 120


@pytest.mark.parametrize("pauses", [False, True])
def test_stalled_calls_without_a_client_meet_no_limit(pauses):
    options = {"overrides": {"pauses": pauses}, "seeds": 1, "workers": 0}
    assert bool(lab.gate(without_clients, until=60, at_most={"p99": 5}, **options)) != pauses


def test_declared_failures_leave_the_outcome_of_late_work_unknown():
    def model():
        sim = Simulation()
        worker = sim.Resource(1)

        def job(number):
            with telemetry.span("shop.job") as span, worker.request() as turn:
                yield turn
                yield 2
                span.set(status=503 if number % 2 else 200)

        def send():
            for number in range(60):
                sim.process(job(number))
                yield 1

        sim.process(send())
        return sim

    run = lab.run(model, until=59.5).with_failures(pl.col("status") >= 500)
    row = lab.percentiles(run, stream="shop.job").frame.row(0, named=True)
    assert (row["count"], row["error_rate"]) == (60, None)
    assert row["error_rate_at_least"] <= 0.5 <= row["error_rate_at_most"]


def test_latencies_of_one_client_include_its_backlog():
    def model():
        sim = Simulation()
        db = Backend(sim, "db", service_time=0.5)
        Workload(sim, "web", constant_rate(3), db.request)
        Workload(sim, "app", constant_rate(1), db.request)
        return sim

    run = lab.run(model, until=60)
    count = lab.percentiles(run, stream="web").frame["count"].item()
    assert analytics.heat_map(run, client="web")["count"].sum() == count
    steady = analytics.steady_state(run, client="web")
    assert (steady["dropped"] + steady["count"]).item() == count


def test_old_work_behind_an_active_fault_gives_bounds_without_a_drain():
    sim = Simulation(2)
    db = Backend(sim, "db", service_time=exponential(0.125), concurrency=2)
    Workload(sim, "web", poisson(6), db.request)
    inject(sim, db, Pause(), when=Window(start=58, duration=5))
    row = figures(lab.run(sim, until=60))
    assert row["p99"] is None
    assert row["p99_at_least"] <= 5


def test_overloaded_setting_with_a_wide_interval_is_not_called_faster():
    def model(seed=1, service_time=0.08):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=exponential(service_time))
        Workload(sim, "web", poisson(6), db.request)
        return sim

    vary = {"service_time": [0.08, 2]}
    results = lab.sweep(model, vary, seeds=[0, 7], until=30, metrics="mean", workers=0)
    assert "fell" not in str(results)


def test_messages_that_are_not_yet_due_count_in_the_bounds_of_a_backlog():
    def model():
        sim = Simulation()
        jobs = Queue(sim, "jobs")
        Consumer(sim, "worker", jobs, lambda message: sim.sleep(0.5))
        arrivals = timestamps(np.arange(240) / 4)
        Workload(sim, "web", arrivals, lambda: jobs.publish("job", delay=10))
        return sim

    row = figures(lab.run(model(), until=60))
    truth = lab.run(model, until=200).work("messages")["duration"].median()
    assert figures(lab.run(model, until=60))["p50"] == truth

    assert row["count"] == 240
    assert row["p50_at_least"] <= truth <= (row["p50_at_most"] or np.inf)
