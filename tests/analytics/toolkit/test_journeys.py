"""The four analyses show journeys and SimPy entities wherever these add to the other streams."""

import random
from functools import cache

import numpy as np
import polars as pl
import pytest
import simpy

import foundation_lab as fl
from foundation_lab import lab
from tests.recording.work.journeys.models import consumed, fail_after, requesting

ORDERS = "orders (end to end)"


@cache
def delivery():
    return lab.run("food_delivery", until=300)


def streams(run, **options):
    return set(lab.percentiles(run, **options).frame["stream"])


def test_only_journeys_that_differ_are_shown_unless_they_are_named():
    assert {name for name in streams(delivery()) if "end to end" in name} == {ORDERS}
    menus = lab.percentiles(delivery(), stream=["menus", "menus (end to end)"]).frame
    assert menus.drop("stream").n_unique() == 1 < len(menus)


def test_the_name_of_the_kind_selects_all_journeys():
    assert streams(delivery(), stream="journeys") == {ORDERS, "menus (end to end)"}
    assert lab.breakdown(delivery(), stream="journeys").frame.equals(
        lab.breakdown(delivery()).frame
    )


def test_percentiles_are_those_of_the_rows():
    row = lab.percentiles(delivery(), stream=ORDERS).frame.row(0, named=True)
    journeys = delivery().work(ORDERS)
    assert row["count"] == len(journeys)
    assert row["p99"] == pytest.approx(np.percentile(journeys.filter(outcome="ok")["duration"], 99))
    from_rows = lab.percentiles(journeys).frame
    assert from_rows["p99"].to_list() == pytest.approx([row["p99"]])


def test_a_crash_behind_a_queue_is_found_among_the_orders():
    for analysis in (lab.anomalies, lab.trends):
        found = analysis(delivery()).frame.filter(pl.col("metric") != "error_rate", outcome="found")
        assert found.filter(stream=ORDERS)["start"].to_list() == [pytest.approx(200, abs=5)]
        assert found.filter(stream="orders").is_empty()


def test_failures_of_journeys_trace_back_to_the_service_behind_the_queue():
    sim = fl.Simulation(1)
    db = fl.Backend(sim, "db", service_time=0.1, error_rate=0.5)
    jobs = consumed(sim, "jobs", lambda message: db.request(), max_deliveries=1)
    requesting(sim, lambda: jobs.publish(1), at=range(60))
    sim.run(until=60)
    rows = lab.correlations(sim.recording, stream="web (end to end)").frame.drop_nulls("failures")
    dropped = sim.recording.counts["foundation.queue.dropped"]
    assert rows["related", "failures"].rows() == [("db", dropped)]


@pytest.mark.parametrize("how", ["waits", "fails"])
def test_journeys_are_shown_if_they_only_wait_or_only_fail(how):
    sim = fl.Simulation()
    if how == "waits":
        jobs = fl.Queue(sim, "jobs")
    else:
        jobs = consumed(sim, "jobs", lambda message: fail_after(sim, 0), max_deliveries=1)
    requesting(sim, lambda: jobs.publish(1))
    sim.run(until=5)
    assert "web (end to end)" in streams(sim.recording)


@cache
def shop():
    """Customers balk at a long queue. A clerk files one form for each of the others."""
    stays = []

    def customer():
        arrival = env.now
        if len(till.queue) < 2:
            with till.request() as turn:
                yield turn
                yield env.process(pay())
            forms.put(object())
        stays.append(env.now - arrival)

    def pay():
        yield env.timeout(random.expovariate(1))

    def clerk():
        while True:
            yield forms.get()
            yield env.timeout(0.5)

    def arrivals():
        for _ in range(400):
            yield env.timeout(random.expovariate(1))
            env.process(customer())

    with lab.record(seed=1) as runs:
        env = simpy.Environment()
        till, forms = simpy.Resource(env), simpy.Store(env)
        env.process(arrivals())
        env.process(clerk())
        env.run()
    return runs[0], stays


def test_each_kind_of_process_is_a_stream_without_an_error_rate():
    run, stays = shop()
    assert run.work("customer")["duration"].to_list() == pytest.approx(stays)
    assert streams(run) == {"customer", "pay", "till", "forms"}
    row = lab.percentiles(run, stream="customer").frame.row(0, named=True)
    assert (row["count"], row["error_rate"]) == (400, None)
    assert streams(run, stream="arrivals") == {"arrivals"}


def test_resources_explain_entities_and_not_themselves():
    run, _ = shop()
    assert not {"till", "forms"} & set(lab.correlations(run).frame["stream"])
    assert set(lab.correlations(run, stream="till").frame["stream"]) == {"till"}


def test_a_period_has_the_entities_that_started_in_it():
    run, _ = shop()
    inside = run.work("customer").filter(pl.col("start").is_between(100, 200))
    assert run.between(100, 200).work("customer").equals(inside)


def preempted():
    def machine():
        for priority, work in ((1, 4), (1, 3)):
            with crew.request(priority) as turn:
                try:
                    yield turn
                    yield env.timeout(work)
                except simpy.Interrupt:
                    continue

    def crew_call():
        yield env.timeout(1)
        with crew.request(0) as turn:
            yield turn
            yield env.timeout(2)

    with lab.record() as runs:
        env = simpy.Environment()
        crew = simpy.PreemptiveResource(env)
        crew.name = "machine"
        env.process(machine())
        env.process(crew_call())
        env.run()
    return runs[0]


def test_a_use_of_a_resource_ends_with_its_preemption():
    frame = lab.percentiles(preempted(), q=1).frame
    assert frame["stream", "count", "error_rate", "p100"].rows() == [("machine", 3, None, 5)]


def test_a_process_may_share_the_name_of_a_resource():
    run = preempted()
    assert len(run.work("machine")) == 3
    assert run.work("machine (processes)")["duration"].to_list() == [6]
    assert streams(run, stream="machine (processes)") == {"machine (processes)"}


def test_a_store_behind_requests_is_pointed_out():
    def worker():
        while True:
            yield inbox.get()
            yield sim.timeout(0.5)

    with lab.record() as runs:
        sim = fl.Simulation()
        inbox = simpy.Store(sim)
        sim.process(worker())
        requesting(sim, lambda: inbox.put(object()), at=range(5))
        sim.run(until=10)
    assert ["inbox" in text for text in lab.percentiles(runs[0]).cautions] == [True]


def test_a_store_of_an_unknown_class_is_pointed_out():
    class Chute(simpy.resources.base.BaseResource):
        def _do_put(self, event):
            event.succeed()

    with lab.record() as runs:
        env = simpy.Environment()
        chute = Chute(env, 1)
        chute.put()
        env.run(until=1)
    with pytest.raises(ValueError, match="chute"):
        lab.percentiles(runs[0])


@pytest.mark.parametrize("pause", [0, 150])
def test_a_store_has_anomalies_only_if_its_worker_stalls(pause):
    def clerk():
        while True:
            yield desk.get()
            yield env.timeout(random.expovariate(2) + pause * (1000 < env.now < 1010))

    def arrivals():
        while True:
            yield env.timeout(random.expovariate(1))
            desk.put(env.now)

    outcomes = set()
    for seed in range(4):
        with lab.record(seed=seed) as runs:
            env = simpy.Environment()
            desk = simpy.Store(env)
            env.process(arrivals())
            env.process(clerk())
            env.run(until=2000)
        outcomes |= {lab.anomalies(runs[0]).outcome}
    assert outcomes == {"found"} if pause else "found" not in outcomes
