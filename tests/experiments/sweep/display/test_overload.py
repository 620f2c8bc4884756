"""A sweep's headline names the settings that cannot keep up."""

import warnings

import pytest

from foundation_lab import (
    Backend,
    ClosedLoop,
    Consumer,
    Queue,
    Simulation,
    Workload,
    analytics,
    lab,
    poisson,
)
from foundation_lab.experiments.sweep.cautions.run_length import overloaded_work


def depot(seed, packers):
    sim = Simulation(seed)
    parcels = Queue(sim, "parcels")
    Consumer(sim, "packer", parcels, lambda _: sim.sleep(0.6), concurrency=packers)
    Workload(sim, "web", poisson(2.5), lambda: parcels.publish("parcel"))
    scanner = Backend(sim, "scanner", concurrency=1, service_time=1)
    ClosedLoop(sim, "clerks", users=3, think_time=0.1, call=scanner.request)  # busy, but stable
    return sim


def test_only_a_growing_backlog_is_an_overload():
    results = lab.sweep(depot, {"packers": [4, 1]}, seeds=2, until=60, workers=0)
    assert ["parcels" in overloaded_work(runs.finished) for runs in results.runs] == [False, True]
    assert "overloaded with `packers=1`" in results.headline
    assert "near saturation with `packers=4`" in results.headline  # its scanner
    assert sum("backlog" in each and "parcels" in each for each in results.cautions) == 1


def test_overloaded_stream_has_no_warm_up():
    results = lab.sweep(depot, {"packers": [1]}, seeds=3, until=60, workers=0)
    found = analytics.warm_up(results).filter(stream="parcels")
    assert found.select("verdict", "warm_up").rows() == [("not settled", None)]


def test_messages_that_are_not_yet_due_are_no_backlog():
    def reminders(seed):
        sim = Simulation(seed)
        due = Queue(sim, "due")
        Consumer(sim, "mailer", due, lambda _: sim.sleep(0.1))
        Workload(sim, "web", poisson(2), lambda: due.publish("rate us", delay=90))
        return sim

    with warnings.catch_warnings(record=True, action="always") as seen:
        verdicts = lab.gate(reminders, seeds=1, until=60, at_least={"success": 0.99}, workers=0)
    assert verdicts
    assert seen == []


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_work_that_takes_longer_than_the_run_is_no_backlog(keep):
    def exports(seed):
        sim = Simulation(seed, keep=keep)
        is_long = sim.stream("kind").random
        Workload(sim, "web", poisson(3), lambda: sim.sleep(90 if is_long() < 0.3 else 0.1))
        return sim

    results = lab.sweep(exports, seeds=2, until=60, workers=0)
    assert not any(run.backlog_of(run.clients[0]) for run in results.runs[0].finished)
