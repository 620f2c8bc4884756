"""Experiments measure journeys on request, and judge them like other work."""

import json
import random

import numpy as np
import pytest
import simpy

from foundation_lab import Backend, Consumer, Queue, Simulation, Workload, lab, poisson
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.errors import UnknownName
from tests.cli.running import command_line
from tests.experiments.sweep.display.by_hand import settings_in

SHOP = """
name: shop
description: How long does mail take?
seed: 1
horizon: 30
services:
  api: {kind: backend, concurrency: 50, service_time: 10ms}
  mail: {kind: backend, concurrency: 50, service_time: 500ms}
  outbox: {kind: queue, max_deliveries: 1}
  sender: {kind: consumer, queue: outbox, call: [mail], concurrency: 20}
workloads:
  web: {arrivals: {kind: poisson, rate: 6}, call: [outbox]}
  menu: {arrivals: {kind: poisson, rate: 3}, call: [api]}
"""
WORKERS = "services.sender.concurrency"
HERE = {"workers": 0, "progress": False}


@pytest.fixture
def shop(tmp_path):
    def write(more="", text=SHOP):
        (tmp_path / "shop.yaml").write_text(text + more, encoding="utf-8")
        return tmp_path / "shop.yaml"

    return write


def sweep(model, vary=None, **options):
    return lab.sweep(model, vary, **{"seeds": 2} | HERE | options)


def mailer(seed, client="web", keep="events", stopwatch=None):
    sim = Simulation(seed=seed, keep=keep)
    outbox, api = Queue(sim, "outbox"), Backend(sim, "api", service_time=0.1, concurrency=50)

    def order():
        began = sim.now
        yield from api.request()
        yield from outbox.publish(began)

    def send(message):
        yield sim.stream("mail").uniform(0.2, 0.6)
        if stopwatch is not None:
            stopwatch.append((sim.now, sim.now - message.body))

    Consumer(sim, "sender", outbox, send, concurrency=2)
    Workload(sim, client, poisson(3), order)
    sim.run(until=40)
    return sim


def clinic(seed, doctors=2, stopwatch=None):
    draw = random.Random(seed)

    def patient():
        began = env.now
        with doctor.request() as turn:
            yield turn
            yield env.timeout(draw.uniform(2, 4))
        yield env.timeout(5)
        if stopwatch is not None:
            stopwatch.append((began, env.now - began))  # a SimPy warm-up goes by the start

    def arrivals():
        while True:
            yield env.timeout(draw.expovariate(1))
            env.process(patient())

    with lab.record() as runs:
        env = simpy.Environment()
        doctor = simpy.Resource(env, doctors)
        env.process(arrivals())
        env.run(until=400)
    return runs[0]


@pytest.mark.parametrize("warm_up", [None, 15])
def test_figures_equal_the_stopwatch_of_the_model(warm_up):
    results = sweep(mailer, journeys=True, warm_up=warm_up)
    pooled = []
    for row in results.frame.to_dicts():
        mailer(row["seed"], stopwatch=(stopwatch := [])).run(until=80)
        durations = [each for end, each in stopwatch if (warm_up or 0) <= end - each < 40]
        assert row["journeys.finished"] == sum((warm_up or 0) <= end < 40 for end, _ in stopwatch)
        assert row["journeys.mean"] == pytest.approx(np.mean(durations))
        assert row["journeys.max"] == pytest.approx(max(durations))
        pooled += durations
    estimates = results.summary("journeys.p90", "journeys.web.p90")["estimate"].to_list()
    assert estimates == pytest.approx([np.percentile(pooled, 90)] * 2, rel=0.03)
    assert results.metrics("journeys.p90")[0].unit == "s"


def test_request_adds_columns_and_changes_no_other(shop):
    plain, more = sweep(shop(), keep="events"), sweep(shop(), journeys=True)
    assert not any(run.journeys for run in plain.runs[0].finished)
    assert more.frame.select(plain.frame.columns).equals(plain.frame)
    added = set(more.frame.columns) - set(plain.frame.columns)
    # `web` only hands its work on, so its journeys are always measured.
    assert {name.rpartition(".")[0] for name in added} == {"journeys", "journeys.menu"}
    shown = set(more.summary()["metric"]) - set(plain.summary()["metric"])
    assert shown == {"journeys.success", "journeys.mean", "journeys.p99"}
    assert more.frame["journeys.menu.max"].equals(more.frame["menu.max"])
    assert more.frame["journeys.web.p50"].to_list() == pytest.approx([0.5] * 2)


def test_option_adds_to_chosen_metrics_unless_they_name_journeys(shop):
    def shown(metric):
        return sweep(shop(), journeys=True, metrics=metric, until=5).summary()["metric"].to_list()

    assert shown("p50") == ["p50", "journeys.success", "journeys.mean", "journeys.p99"]
    assert shown("journeys.p50") == ["journeys.p50"]


def test_table_names_the_client_whose_journeys_changed(shop):
    results = sweep(shop(), {"services.mail.service_time": [0.5, 1]}, journeys=True, seeds=3)
    assert "web (end to end)" in repr(results)
    assert "menu (end to end)" not in repr(results)


def test_table_has_room_for_journeys_that_did_not_change(shop):
    assert "journeys p99 latency" in settings_in(sweep(shop(), journeys=True)).headings


def test_results_without_journeys_name_the_option(shop):
    results = sweep(shop(), until=5)
    with pytest.raises(UnknownName, match="journeys=True"):
        results.summary("journeys.web.p99")
    with pytest.raises(UnknownName, match="journeys=True"):
        results.percentile(0.9, "journeys")


@pytest.mark.parametrize("warm_up", [None, 15])
def test_lifetimes_are_measured_on_request(warm_up):
    with pytest.raises(UnknownName, match=r"metrics=\['patient\.mean'\]"):
        sweep(clinic).summary("patient.mean")
    results = sweep(clinic, metrics=["patient.mean"], warm_up=warm_up)
    for row in results.frame.to_dicts():
        clinic(row["seed"], stopwatch=(stopwatch := []))
        durations = [duration for time, duration in stopwatch if time >= (warm_up or 0)]
        assert row["patient.mean"] == pytest.approx(np.mean(durations))


def test_entity_has_the_name_that_the_analyses_print():
    results = sweep(clinic, at_most={"patient.p95": 9})
    printed = lab.percentiles(results.recording(0), stream="patient").frame["p95"].item()
    assert results.frame["patient.p95"][0] == pytest.approx(printed)


def test_misspelled_client_is_refused(shop):
    with pytest.raises(UnknownName, match=r"journeys\.web\.p99"):
        sweep(shop(), metrics="journeys.wbe.p99")


def test_runs_without_events_are_refused(shop):
    with pytest.raises(ValueError, match="events"):
        sweep(shop(), keep="aggregates", metrics="journeys.p99")
    with pytest.raises(ValueError, match="events"):
        sweep(mailer, overrides={"keep": "aggregates"}, journeys=True)
    with pytest.raises(ValueError, match="events"):
        sweep(mailer, overrides={"keep": "aggregates"}, metrics="journeys.p99")


def test_stored_runs_are_reused_only_for_the_same_request(shop, tmp_path):
    options = {"out": tmp_path / "out", "keep": "events", "until": 5}
    sweep(shop(), **options)
    first, again = (sweep(shop(), journeys=True, **options) for _ in range(2))
    assert (first.resumed, again.resumed) == (0, 2)
    assert lab.load(tmp_path / "out").summary().equals(first.summary())
    assert "journeys.p99" not in sweep(shop(), **options).frame.columns


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_gate_limits_the_end_to_end_latency(shop, keep):
    def passes(limit):
        return bool(lab.gate(shop(f"keep: {keep}"), seeds=2, at_most=limit, **HERE))

    assert passes({"p99": "100ms"})
    assert not passes({"journeys.p99": "100ms"})
    assert passes({"journeys.web.p99": "600ms", "journeys.menu.p99": "100ms"})


@pytest.mark.parametrize("workers", [1, 2])  # two thirds or one third are left in the queue
@pytest.mark.parametrize("metric", ["journeys.p99", "journeys.web.mean", "journeys.web.p999"])
def test_limit_does_not_pass_on_the_few_journeys_that_left_a_queue(shop, metric, workers):
    options = {"seeds": 1, "overrides": {WORKERS: workers}} | HERE
    run = lab.run(shop(), overrides={WORKERS: workers})
    ages = run.frame("queue.acknowledged")["age"]
    limit = 1.1 * (ages.mean() if metric.endswith("mean") else ages.max())
    verdicts = lab.gate(shop(), at_most={metric: limit}, **options)
    assert [each.verdict for each in verdicts.objectives] == ["missed"]
    assert any("`web` journeys" in caution for caution in verdicts.cautions)


def test_long_journeys_without_a_backlog_get_a_verdict(shop):
    slow = {WORKERS: 50, "services.mail.service_time": 5}  # a sixth is in flight
    assert lab.gate(shop(), seeds=5, at_most={"journeys.p99": 6}, overrides=slow, **HERE)


@pytest.mark.parametrize("metric", ["patient.p95", "patient.mean", "patient.p999"])
@pytest.mark.parametrize(("doctors", "verdict"), [(1, "undecided"), (2, "undecided"), (4, "met")])
def test_limit_does_not_pass_on_the_few_entities_that_were_served(metric, doctors, verdict):
    options = {"seeds": 2, "overrides": {"doctors": doctors}} | HERE
    verdicts = lab.gate(clinic, at_most={metric: 1000}, **options)
    assert [each.verdict for each in verdicts.objectives] == [verdict]


def test_gate_on_latency_alone_fails_if_journeys_fail(shop):
    def gate(**limits):
        options = {"seeds": 1, "overrides": {"services.mail.error_rate": 0.3}} | HERE
        return lab.gate(shop(), at_most={"journeys.p99": 1}, **limits, **options)

    unlimited, allowed = gate(), gate(at_least={"journeys.web.success": 0.5})
    (missed,) = (each for each in unlimited.objectives if each.verdict == "missed")
    assert not unlimited
    assert "error_rate" in missed.name
    assert allowed
    assert not [each for each in allowed.cautions if ".success`" in each]


def test_find_sizes_the_consumers_for_an_end_to_end_limit(shop):
    found = lab.find(shop(), WORKERS, [1, 3, 12], "journeys.p95", at_most=0.6, until=10, **HERE)
    assert found.value == 12


def test_sensitivity_sees_the_work_behind_a_queue(shop):
    pytest.importorskip("SALib")
    ranges = {"services.mail.service_time": (0.1, 0.5)}
    effects = lab.sensitivity(shop(), ranges, "web.p50", "journeys.web.p50", trajectories=2, **HERE)
    assert effects["effect"].to_list() == pytest.approx([0, 0.4], abs=0.02)


def test_client_called_journeys_keeps_its_metrics(shop):
    renamed = shop(text=SHOP.replace("web:", "journeys:"))
    named = sweep(renamed, metrics="journeys.p99")
    assert named.frame.equals(sweep(renamed).frame)
    both = sweep(renamed, metrics=["journeys.p99", "work.journeys.p99"]).summary()["estimate"]
    assert both.to_list() == pytest.approx([0, 0.5], rel=0.02)
    of_function = sweep(mailer, overrides={"client": "journeys"}, metrics="journeys.p99")
    assert not any(run.journeys for run in of_function.runs[0].finished)


@pytest.mark.parametrize(
    ("measured", "metric"),
    [({"journeys": [7, 7]}, "journeys.p99"), ({"journeys.web.p99": 7}, "journeys.web.p99")],
)
@pytest.mark.parametrize("journeys", [False, True])
def test_measured_value_called_journeys_keeps_its_meaning(measured, metric, journeys):
    results = sweep(mailer, measure=lambda _: measured, metrics=metric, journeys=journeys)
    assert results.summary(metric)["estimate"][0] == pytest.approx(7, rel=0.02)
    assert ("work.journeys.p99" in results.frame.columns) == journeys


def test_event_called_journeys_is_still_counted():
    def travel(seed):
        sim = mailer(seed)
        sim.telemetry.emit("journeys.started")
        return sim

    results = sweep(travel, metrics="journeys.started")
    assert results.summary().select("metric", "estimate").rows() == [("journeys.started", 1)]
    assert not any(run.journeys for run in results.runs[0].finished)


def test_objectives_of_a_scenario_limit_journeys(shop):
    model = shop(
        """objectives:
  - {client: web, metric: p99, at_most: 100ms}
  - {client: web, metric: journeys.p99, at_most: 100ms}
  - {client: web, metric: journeys.p99, at_most: 1s, from: 10}
  - {client: web, metric: journeys.success, at_least: 99%}
"""
    )
    verdicts = objectives(lab.run(model))
    assert [each.met for each in verdicts] == [True, False, True, True]
    assert verdicts[1].observed_text == "500 ms"
    assert sweep(model, seeds=1).runs[0].finished[0].verdicts == verdicts
    of_totals = sweep(model, seeds=1, keep="aggregates").runs[0].finished[0].verdicts
    assert [each.verdict for each in of_totals] == ["met", *["undecided"] * 3]


def test_objective_on_journeys_alone_makes_a_sweep_keep_events(shop):
    model = shop("objectives: [{client: web, metric: journeys.max, at_most: 1s}]")
    assert sweep(model).frame["met"].all()


def test_commands_measure_journeys(shop, tmp_path):
    def command(*words):
        return command_line(*words, "--seeds", 2, "--workers", 0, folder=tmp_path)

    swept = command("sweep", shop(), "--journeys", "--json", "--out", tmp_path / "out")
    assert "journeys.p99" in [row["metric"] for row in json.loads(swept.stdout)["summary"]]
    assert command("gate", shop(), "--at-most", "journeys.p99=1s").returncode == 0
    assert command("gate", shop(), "--at-most", "journeys.p99=100ms").returncode == 1
