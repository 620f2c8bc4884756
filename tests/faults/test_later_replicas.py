"""A fault on a replica set, or on its node, also strikes the replicas that start later."""

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import lab


def fleet(change, at):
    sim = fl.Simulation(1)
    with sim.telemetry.context(node="east"):
        app = fl.ReplicaSet(sim, "app", lambda name: fl.Backend(sim, name, service_time=0.01))
    fl.Workload(sim, "web", fl.constant_rate(4), app.request)
    sim.call_in(at, lambda: change(app))
    return sim, app


def scale_up(app):
    app.scale(3)


def deploy(app):
    app.rolling_deploy()


def seconds_with_failures(run):
    seconds = run.requests.group_by(pl.col("start").floor()).agg((pl.col("outcome") != "ok").mean())
    return {int(second): share for second, share in seconds.rows() if share}


@pytest.mark.parametrize("change", [scale_up, deploy])
@pytest.mark.parametrize("at", [2.1, 6.1], ids=["before", "during"])
@pytest.mark.parametrize("target", ["node", "set", "name"])
def test_every_request_fails_during_an_outage(change, at, target):
    def model(seed=1):
        sim, app = fleet(change, at)
        if target != "name":
            fl.inject(sim, app if target == "set" else fl.Node("east"), fl.Outage(), when=window)
        return sim

    window = fl.Window(start=5, duration=3)
    outside = [fl.Outage(service="app", start=5, duration=3)] if target == "name" else None
    run = lab.run(model, until=10, inject=outside)
    assert seconds_with_failures(run) == {5: 1, 6: 1, 7: 1}


def test_later_replicas_are_on_the_node_of_their_set():
    sim, app = fleet(scale_up, 2)
    sim.run(until=3)
    assert [backend.node for backend in app.backends()] == ["east"] * 3


def test_a_fault_on_one_replica_does_not_spread():
    sim, app = fleet(scale_up, 2)
    fl.inject(sim, app.backends()[0], fl.Outage(), when=fl.Window(start=5, duration=3))
    sim.run(until=10)
    assert sim.recording.frame("fault.injected")["service"].to_list() == ["app-1"]


def test_random_faults_strike_each_replica_at_its_own_times():
    sim, app = fleet(scale_up, 2)
    fl.inject(sim, app, fl.Outage(), when=fl.Poisson(rate=0.5, duration=0.1))
    sim.run(until=30)
    injected = sim.recording.frame("fault.injected")
    assert injected["service"].n_unique() == 3
    assert injected["time"].is_unique().all()


def test_a_rerun_without_the_fault_spares_all_replicas():
    def model(seed=1):
        sim, app = fleet(scale_up, 6.1)
        fl.inject(sim, app, fl.Outage(), when=fl.Window(start=5, duration=3))
        return sim

    assert "12 `web` requests" in lab.impact(lab.run(model, until=20)).headline
