"""`lab.build` and `lab.scenarios`."""

import random

import pytest
import simpy

from foundation_lab import Backend, Outage, Simulation, Window, Workload, inject, lab, poisson
from foundation_lab.alerting import AlertRule, InMemoryNotifier, watch
from foundation_lab.testing import wait_for_service_ready
from tests.scenario.bakery import TEXT

WATCHED = TEXT + "alerts: [{alert: Busy, expr: 'sum(request_finished_total) > 1'}]"


def shop(seed=1, rate=3):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=random.random() / 10)

    def page():
        yield sim.stream("think").random()
        yield from db.request()

    Workload(sim, "web", poisson(rate), page)
    return sim


@pytest.mark.parametrize(
    ("model", "options"),
    [(WATCHED, {"variant": "slow"}), (shop, {"overrides": {"rate": 2}})],
    ids=["scenario", "function"],
)
def test_built_simulation_produces_the_events_of_a_run(model, options):
    run = lab.run(model, seed=7, until=15, **options)
    for sim in (lab.build(model, seed=7, **options), lab.build(run)):
        assert sim.now == 0
        assert lab.run(sim, until=15).digest == run.digest


def test_gate_judges_what_was_done_to_a_built_scenario():
    scenario = {
        "name": "shop",
        "description": "Does it survive an outage?",
        "seed": 1,
        "horizon": 10,
        "services": {"db": {"kind": "backend", "service_time": 0.01}},
        "workloads": {"web": {"arrivals": {"kind": "poisson", "rate": 5}, "call": ["db"]}},
        "objectives": [{"client": "web", "metric": "success", "at_least": 0.99}],
    }
    healthy, broken = lab.build(scenario), lab.build(scenario)
    inject(broken, wait_for_service_ready(broken, "db"), Outage(), when=Window(start=2, duration=5))
    for sim in (healthy, broken):
        sim.run(until=10)
    assert (bool(lab.gate(healthy.recording)), bool(lab.gate(broken.recording))) == (True, False)
    assert healthy.recording.frame("objectives").equals(lab.run(scenario).frame("objectives"))


def test_built_simulation_sends_no_notifications():
    flushes = []

    class Pager(InMemoryNotifier):
        def flush(self):
            flushes.append(self)

    def model():
        sim = shop()
        watch(sim, [AlertRule("Busy", "vector(1)")], notifiers=[Pager("pager")])
        return sim

    lab.run(lab.build(model), until=16)
    assert not flushes
    lab.run(model, until=16)
    assert flushes


def finished():
    sim = Simulation()
    sim.run(until=1)
    return sim


@pytest.mark.parametrize(
    ("model", "options", "error"),
    [
        (simpy.Environment, {}, TypeError),
        (finished, {}, TypeError),
        (shop, {"variant": "slow"}, ValueError),
        (lambda: shop(1), {"seed": 2}, ValueError),
    ],
)
def test_function_that_cannot_be_built_as_asked_is_refused(model, options, error):
    with pytest.raises(error):
        lab.build(model, **options)


def test_scenarios_lists_what_each_name_runs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    bundled = dict(lab.scenarios().rows())
    assert {"first_run", "food_delivery"} <= bundled.keys()
    assert list(bundled) == sorted(bundled)
    (tmp_path / "scenarios").mkdir()
    for name, text in {
        "first_run": TEXT,
        "own": TEXT,
        "../other": TEXT,
        "bad": "[",
        "rules": "a: 1",
    }.items():
        (tmp_path / "scenarios" / f"{name}.yaml").write_text(text, encoding="utf-8")
    own = dict.fromkeys(["first_run", "own"], "Is one oven enough?")
    assert dict(lab.scenarios().rows()) == bundled | own
