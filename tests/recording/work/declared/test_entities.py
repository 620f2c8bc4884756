"""Declared entities in the analyses, comparisons, sweeps, gates and reports."""

from functools import partial

import numpy as np
import pytest
import simpy

from foundation_lab import Simulation, analytics, lab, telemetry
from foundation_lab.recording.work.declared.entities import declared_work, leading_work
from foundation_lab.reporting.findings.evidence import Evidence
from tests.recording.simpy_processes.models import arrive, model, use
from tests.recording.work.declared.models import line, workshop

IN_PROCESS = {"seeds": 3, "until": 2000, "workers": 0, "progress": False}


def recorded(build, until=2000, warm_up=None, **options):
    log = []
    with lab.record(warm_up=warm_up) as runs:
        build(log=log.append, **options).run(until=until)
    return runs[0], log


def test_a_span_gives_the_model_s_own_downtime():
    run, downtimes = recorded(workshop)
    first = lab.percentiles(run).frame.row(0, named=True)
    assert (first["stream"], first["count"]) == ("downtime", len(downtimes))
    assert first["p99"] == pytest.approx(np.quantile(downtimes, 0.99))
    assert not lab.percentiles(run).cautions


def test_an_event_gives_the_model_s_own_flow_time_and_scrap_rate():
    run, parts = recorded(line)
    good = [duration for duration, outcome in parts if outcome == "ok"]
    first = lab.percentiles(run).frame.row(0, named=True)
    assert (first["stream"], first["count"]) == ("part", len(parts))
    assert first["error_rate"] == pytest.approx(1 - len(good) / len(parts))
    assert first["p50"] == pytest.approx(np.median(good))
    assert not lab.percentiles(run, stream="part").cautions


def test_the_warm_up_is_left_out():
    run, _ = recorded(workshop, warm_up=500)
    whole = recorded(workshop)[0].work("downtime")
    assert run.work("downtime")["start"].to_list() == [t for t in whole["start"] if t >= 500]


def clinic(make=simpy.Environment, slow=1):
    """The declared visit is shorter than its process, and changes less than its stage."""
    env, draw = make(), np.random.default_rng(1)
    desk = simpy.Resource(env, 5)

    def patient():
        with telemetry.span("visit"):
            yield env.timeout(1)
            with telemetry.span("visit.desk"):
                factor = slow if 300 < env.now < 400 else 1
                yield from use(env, desk, draw.uniform(0.4, 0.6) * factor)
        with telemetry.span("library.call"):
            yield from ()
        yield env.timeout(1)

    arrive(env, range(1, 990), patient)
    return env


@pytest.fixture(scope="module")
def incident():
    return lab.run(clinic, until=1000, overrides={"slow": 8})


def test_grouping_by_service_shows_the_resources(incident):
    assert lab.percentiles(incident, by="service").frame["service"].to_list() == ["desk"]


def test_only_outermost_work_that_takes_time_is_an_entity(incident):
    assert leading_work(incident) == leading_work(incident.between(100, 200)) == ["visit"]


@pytest.mark.parametrize(
    "analyse", [lab.percentiles, lab.trends, lab.anomalies, lab.correlations, lab.breakdown]
)
def test_the_declared_entity_leads_every_analysis(incident, analyse):
    assert analyse(incident).frame["stream"][0] == "visit"


def test_a_change_elsewhere_outranks_a_declared_entity_that_is_steady():
    def patient():
        with telemetry.span("visit"):
            yield env.timeout(1)
        yield from use(env, desk, 9 if 300 < env.now < 400 else 1)

    with model(until=1000) as env:
        desk = simpy.Resource(env, 20)
        arrive(env, range(1, 990), patient)
    for analyse in (lab.trends, lab.anomalies):
        assert analyse(env.result).outcome == "found"
        assert analyse(env.result).frame["stream"][0] != "visit"


def test_the_declared_entity_leads_a_comparison(incident):
    changes = lab.compare(lab.run(clinic, until=1000), incident)
    assert changes.regressions
    assert changes._overview.leading[0].row.name == "visit"
    results = lab.sweep(line, {"drilling": [1, 2.5]}, **IN_PROCESS)
    assert lab.compare(results)._overview.leading[0].row.name == "part"


def test_a_span_on_a_simulation_keeps_its_row_and_can_be_broken_down():
    with lab.record() as runs:
        clinic(Simulation).run(until=1000)
    assert (declared_work(runs[0]), leading_work(runs[0])) == (["visit"], [])
    assert lab.percentiles(runs[0]).frame["stream"][0] == "patient"
    assert lab.breakdown(runs[0]).frame["stream"].unique().to_list() == ["patient"]
    assert lab.breakdown(runs[0], stream="visit").frame["stage"].to_list() == [
        "visit",
        "visit.desk",
    ]


def test_spans_that_never_end_still_lead():
    def patient():
        with telemetry.span("visit"):
            yield env.timeout(1000)

    with model() as env:
        arrive(env, range(10), patient)
    assert leading_work(env.result) == ["visit"]


def test_a_sweep_measures_the_declared_entity_by_name_and_by_default():
    results = lab.sweep(workshop, {"mechanics": [1, 2]}, **IN_PROCESS)
    downtimes = [recorded(workshop, seed=seed)[1] for seed in range(3)]
    of_each, pooled = [*map(np.mean, downtimes)], np.concatenate(downtimes).mean()
    assert results.frame.filter(mechanics=1)["mean"].to_list() == pytest.approx(of_each)
    assert results.summary("downtime.mean")["estimate"][0] == pytest.approx(pooled)
    shown = results.summary()["metric"].unique(maintain_order=True).to_list()
    assert shown[:4] == ["success", "mean", "p99", "mechanic.utilisation"]


def two_wards(seed, names=("walk_in", "urgent")):
    env = simpy.Environment()
    desk = simpy.Resource(env, 99)

    def patient(name, time):
        with telemetry.span(name, ward="ab"[int(env.now) % 2]):
            yield from use(env, desk, time)

    for name, time in zip(names, (1, 9), strict=False):
        arrive(env, range(0, 1000, time), partial(patient, name, time))
    return env


def test_a_gate_does_not_choose_between_two_declared_entities():
    with pytest.raises(ValueError, match=r"'walk_in\.p99', 'urgent\.p99'"):
        lab.gate(two_wards, at_most={"p99": 5}, **IN_PROCESS)
    summary = lab.sweep(two_wards, [{}], **IN_PROCESS).summary()
    means = summary.filter(summary["metric"].str.ends_with(".mean"))
    assert means["metric", "estimate"].rows() == [("walk_in.mean", 1), ("urgent.mean", 9)]


@pytest.mark.parametrize("name", ["patient", "desk", "journeys"])
def test_a_span_may_be_named_like_something_else(name):
    run = lab.run(two_wards, until=100, overrides={"names": [name]})
    assert lab.percentiles(run).frame["p50"][0] == 1
    stages = lab.breakdown(run).frame
    assert stages.filter(stream=stages["stream"][0])["slowest"].sum() == 1
    assert lab.gate(two_wards, overrides={"names": [name]}, at_most={"p99": 1}, **IN_PROCESS)


def test_the_declared_entity_is_the_main_work(incident):
    assert incident.work().equals(incident.work("visit"))
    before = lab.run(two_wards, until=500, overrides={"names": ["visit"]})
    assert lab.compare(before, before, by="ward").columns == ("ward",)


def test_a_span_that_takes_no_time_leaves_the_main_work_as_it_is():
    def clerk():
        while True:
            yield inbox.get()
            with telemetry.span("library.call"):
                pass
            yield env.timeout(1)

    with model() as env:
        inbox = simpy.Store(env)
        env.process(clerk())
        arrive(env, range(20), lambda: inbox.put(object()))
    assert env.result.work().equals(env.result.work("queued_items"))


@pytest.mark.parametrize(("driving", "is_bottleneck"), [(100, False), (1, True)])
def test_a_wait_is_a_bottleneck_only_if_it_matters_to_the_declared_entity(driving, is_bottleneck):
    def lorry(draw):
        while True:
            with telemetry.span("trip"):
                yield env.timeout(draw.uniform(driving, 3 * driving))
                yield from use(env, station, 5)

    with model(until=3000) as env:
        station = simpy.Resource(env)
        for seed in range(25):
            env.process(lorry(np.random.default_rng(seed)))
    assert analytics.resource_usage(env.result)["is_bottleneck"].item() == is_bottleneck


def test_a_span_on_a_simulation_is_a_metric_but_not_a_default():
    def simulated(seed):
        with lab.record(seed=seed) as runs:
            clinic(Simulation).run(until=50)
        return runs[0]

    results = lab.sweep(simulated, [{}], seeds=1, workers=0, progress=False)
    assert results.summary("visit.mean")["estimate"][0] == pytest.approx(1.5, abs=0.05)
    assert all(name.startswith("desk.") for name in results.summary()["metric"])


def test_a_gate_judges_the_declared_entity():
    gate = partial(lab.gate, **IN_PROCESS)
    assert not gate(workshop, at_most={"downtime.mean": 2.5})
    assert gate(workshop, at_most={"downtime.mean": 4.5})
    assert not gate(line, at_least={"part.success": 0.9})
    assert gate(line, at_least={"success": 0.7})
    assert gate(clinic, at_most={"visit.desk.max": 0.6})


@pytest.mark.parametrize("metric", ["p99", "job.p99", "job.mean"])
def test_a_gate_judges_spans_that_pile_up_by_their_full_durations(metric):
    def overloaded(seed):
        env = simpy.Environment()
        desk = simpy.Resource(env)

        def job():
            with telemetry.span("job"):
                yield from use(env, desk, 1.6)

        arrive(env, range(2000), job)
        return env

    truth = 600 if metric == "job.mean" else 1190  # job k takes 1.6 + 0.6 k
    for limit, verdict in (0.98 * truth, "missed"), (1.02 * truth, "met"):
        verdicts = lab.gate(overloaded, at_most={metric: limit}, **IN_PROCESS)
        assert verdicts.objectives[0].verdict == verdict


def test_a_report_shows_a_model_that_has_only_declared_entities(tmp_path):
    def lorry():
        while True:
            with telemetry.span("trip") as trip:
                yield from use(env, ramp, 4)
                trip.set(outcome="ok" if env.now % 8 else "error")

    with model(until=401) as env:
        ramp = simpy.Resource(env)
        for _ in range(2):
            env.process(lorry())
    assert Evidence(env.result).breakdown.frame["stream"].unique().to_list() == ["trip"]
    lab.report(env.result, tmp_path / "report.html")
    assert "50 of 100" in (tmp_path / "report.html").read_text(encoding="utf-8")
