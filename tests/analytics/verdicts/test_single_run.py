"""A run's own verdict includes the gate's rule on lost work."""

import json

import pytest

from foundation_lab import Backend, Simulation, SlowDown, Workload, constant_rate, lab
from foundation_lab.errors import DoubtfulUserWarning, ModelDefect
from tests.cli.running import command_line

MAIL = """
name: mail
description: Orders send mail in the background, and half of it fails.
seed: 1
horizon: 20
services:
  shop: {kind: server, endpoints: {order: [10ms, {call: mail.send, background: true}]}}
  mail: {kind: server, error_rate: 0.5, endpoints: {send: 10ms}}
workloads:
  web: {arrivals: {kind: poisson, rate: 10}, call: [shop.order]}
objectives:
  - {client: web, metric: p99, at_most: 1s}
"""


def shop(seed=1, error_rate=0.5, limits=("p99",), keep="events"):
    sim = Simulation(seed, keep=keep)
    db = Backend(sim, "db", service_time=0.01, error_rate=error_rate)
    Workload(sim, "web", constant_rate(10), db.request)
    if limits:
        sim.add_objectives(at_most=dict.fromkeys(limits, 0.9))
    return sim


def verdicts(run):
    return dict(run.objective_table().select("metric", "verdict").rows())


def test_lost_requests_miss_a_latency_objective(tmp_path):
    run = lab.run(shop, until=20)
    assert verdicts(run) == {"p99": "met", "web.error_rate": "missed"}
    assert run.objective_table()["worst"][1] == (run.requests["outcome"] != "ok").mean()
    assert run.frame("objectives")["verdict"].to_list() == ["met", "missed"]
    assert verdicts(lab.load(run.save(tmp_path / "run"))) == verdicts(run)
    assert "1 of 2 objectives" in lab.overview(run).headline
    with pytest.warns(DoubtfulUserWarning):
        assert run


def test_declared_loss_is_allowed():
    run = lab.run(shop, until=20)
    allowed = run.with_objectives(at_most={"web.error_rate": "90%"})
    assert verdicts(allowed) == {"p99": "met", "web.error_rate": "met"}


def test_healthy_run_has_only_its_own_objectives():
    assert verdicts(lab.run(shop, until=20, overrides={"error_rate": 0})) == {"p99": "met"}


def test_log_that_loses_requests_misses_its_latency_objective():
    log = lab.run(shop, until=20, overrides={"limits": ()}).requests
    run = lab.read(log.select("time", "duration", "outcome"), unit="s")
    run = run.with_objectives(at_most={"p99": 1})
    assert list(verdicts(run).values()) == ["met", "missed"]
    assert not lab.gate(run)


@pytest.mark.parametrize("keep", ["events", "aggregates"])
@pytest.mark.parametrize(("limits", "code"), [("[p99]", 1), ("[]", 0), ("[p99, error_rate]", 0)])
def test_exit_code_follows_the_verdict(keep, limits, code, tmp_path):
    settings = "--set", f"limits={limits}", "--set", f"keep={keep}", "--keep", keep
    done = command_line(
        "run", f"{__file__}:shop", "--until", 20, "--json", *settings, folder=tmp_path
    )
    assert done.returncode == code
    assert all(each["met"] for each in json.loads(done.stdout)["objectives"]) == (code == 0)


def test_background_jobs_of_a_scenario_count_as_in_its_gate(tmp_path):
    path = tmp_path / "mail.yaml"
    path.write_text(MAIL, encoding="utf-8")
    run = lab.run(path).with_objectives(at_least={"success": 0.99})
    assert verdicts(run) == verdicts(lab.gate(run, seeds=1, workers=0))
    assert verdicts(run)["mail.error_rate"] == "missed"
    assert "mail" in lab.overview(run).headline


def test_loss_is_a_regression_only_if_it_is_new():
    def slow(seed=1, service_time=0.01):
        sim = shop(seed)
        report = Backend(sim, "reports", service_time=service_time, concurrency=9)
        Workload(sim, "admin", constant_rate(1), report.request)
        return sim

    lossy, healthy = (lab.run(shop, until=20, overrides={"error_rate": each}) for each in (0.5, 0))
    assert lab.compare(healthy, lossy).regressions
    before, after = (lab.run(slow, until=20, overrides={"service_time": each}) for each in (2, 0.1))
    assert verdicts(before) == {"p99": "missed"}
    assert verdicts(after) == {"p99": "met", "web.error_rate": "missed"}
    assert not lab.compare(before, after).regressions


def test_new_defect_is_a_regression_although_it_looks_faster():
    def model(seed=1, *, has_bug=False):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=0.01)

        def forgetful():
            yield 0
            return db.request

        Workload(sim, "web", constant_rate(10), forgetful if has_bug else db.request)
        return sim

    with pytest.warns(ModelDefect):
        broken = lab.run(model, until=10, overrides={"has_bug": True})
    assert [each.measure for each in lab.compare(lab.run(model, until=10), broken).regressions] == [
        "rule"
    ]
    assert not lab.compare(broken, broken).regressions


@pytest.mark.parametrize(("limit", "is_named"), [("11ms", True), ("12ms", False), ("9ms", False)])
def test_impact_names_an_objective_that_a_small_change_breaks(limit, is_named):
    fault = SlowDown(service="db", start=5, duration=5, factor=1.15)
    run = lab.run(shop, until=20, overrides={"error_rate": 0, "limits": ()}, inject=[fault])
    impact = lab.impact(run.with_objectives(at_most={"p99": limit}))
    assert ("objective" in impact.headline) == is_named


def test_command_searches_with_the_objectives_alone(tmp_path):
    options = "--until", 5, "--workers", 0, "--json"
    done = command_line("find", f"{__file__}:shop", "error_rate=0.5,0", *options, folder=tmp_path)
    assert (done.returncode, json.loads(done.stdout)["value"]) == (0, 0)
