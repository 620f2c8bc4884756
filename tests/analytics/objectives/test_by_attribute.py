"""Objectives and limits that select by attribute, or apply to each of its values."""

import polars as pl
import pytest

from foundation_lab import Consumer, Queue, Simulation, Workload, constant_rate, lab, poisson
from foundation_lab.errors import UnknownName
from foundation_lab.experiments.gate.api import IncompleteGate
from tests.analytics.objectives.tenants import shared

SLOS = {"jobs{tenant=*}.p99": "1s", "jobs{tenant=noisy}.p99": "20s"}
HERE = {"until": 10, "workers": 0, "progress": False}


@pytest.fixture(scope="module")
def run():
    return lab.run(shared, until=10)


@pytest.fixture(scope="module")
def results():
    vary = {"workers": [1, 4], "priority": [False, True]}
    return lab.sweep(shared, vary, seeds=2, at_most=SLOS, **HERE)


def verdicts(judged):
    return dict(judged.objective_table().select("metric", "verdict").iter_rows())


@pytest.mark.parametrize(
    "name",
    [
        "jobs{tenant=noisy}.max",
        "jobs.max{tenant:noisy}",
        'jobs{ tenant="noisy" }.max',
        "jobs{tenant='noisy'}.max",
    ],
)
def test_an_objective_measures_only_the_selected_work(run, name):
    started = run.frame("request.started").filter(client="batch").select("correlation_id", "time")
    done = started.join(run.frame(Queue.Acknowledged), on="correlation_id", suffix="_done")
    table = run.with_objectives(at_most={name: "1m"}).objective_table()
    assert table["metric"].to_list() == ["jobs{tenant=noisy}.max"]
    assert table["worst"].item() == pytest.approx((done["time_done"] - done["time"]).max())


def test_a_value_of_its_own_overrides_the_star_only_on_the_same_metric_and_side(run):
    judged = run.with_objectives(
        at_most={"jobs{tenant=*}.p99": "1s", "jobs{tenant=noisy}.p99": "20s"}
        | {"jobs{tenant=gold}.p50": "20s", "jobs{tenant=free}.error_rate": "5%"},
        at_least={"jobs{tenant=*}.success": "99%"},
    )
    assert judged.objective_table().select("metric", "at_most").rows() == [
        ("jobs{tenant=free}.p99", 1),
        ("jobs{tenant=gold}.p99", 1),
        ("jobs{tenant=noisy}.p99", 20),
        ("jobs{tenant=gold}.p50", 20),
        ("jobs{tenant=free}.error_rate", 0.05),
        ("jobs{tenant=gold}.success", None),
        ("jobs{tenant=noisy}.success", None),
    ]


def test_work_without_the_attribute_is_no_value(run):
    judged = run.with_objectives(at_most={"journeys{zone=*,tenant=gold}.p99": "1m"})
    assert verdicts(judged) == {"journeys{zone=us east.1,tenant=gold}.p99": "met"}


@pytest.mark.parametrize(
    ("name", "error", "hint"),
    [
        ("jobs{tenant=glod}.count", UnknownName, "'gold'"),
        ("jobs{tenat=*}.count", UnknownName, "'tenant'"),
        ("batch{zone=*}.count", ValueError, "'zone'"),
        ("jobs{tenant=gold}.max_queue", ValueError, "max_queue"),
    ],
)
def test_a_selection_that_cannot_apply_is_refused(run, name, error, hint):
    with pytest.raises(error, match=hint):
        run.with_objectives(at_most={name: 1000})
    with pytest.raises((UnknownName, ValueError), match=hint):
        lab.gate(shared, seeds=1, at_most={name: 1000}, **HERE)


def test_a_model_with_a_misspelled_value_does_not_pass():
    run = lab.run(shared, until=10, overrides={"objectives": {"jobs{tenant=glod}.failed": 0}})
    assert verdicts(run) == {"jobs{tenant=glod}.failed": "undecided"}


def test_a_saved_run_keeps_its_objectives(tmp_path):
    run = lab.run(shared, until=10, overrides={"objectives": SLOS})
    loaded = lab.load(run.save(tmp_path / "run"))
    assert loaded.objective_table().equals(run.objective_table())
    assert set(verdicts(lab.replay(run, overrides={"priority": True})).values()) == {"met"}


def test_the_cheapest_setting_meets_the_limit_of_every_tenant(results):
    assert results.best("jobs.slot_seconds").settings == [{"workers": 1, "priority": True}]
    met = results.frame.select(
        (pl.max_horizontal("jobs{tenant=gold}.p99", "jobs{tenant=free}.p99") <= 1) == pl.col("met")
    )
    assert met.to_series().all()


def test_saved_results_keep_their_limits(results, tmp_path):
    loaded = lab.load(results.save(tmp_path / "sweep"))
    assert loaded.objective_table().equals(results.objective_table())
    with pytest.raises(UnknownName, match="metrics="):
        loaded.summary("jobs{zone=*}.p50")


def test_a_selection_that_the_sweep_did_not_name_is_measured_afterwards(results):
    summary = results.summary("jobs.max{tenant:gold}").filter(workers=1, priority=False)
    runs = (results.recording(row) for row in (0, 1))
    judged = (run.with_objectives(at_most={"jobs{tenant=gold}.max": 1}) for run in runs)
    assert summary["highest"].item() == max(run.objective_table()["worst"].item() for run in judged)
    best = results.best("jobs.slot_seconds", at_most={"jobs{tenant=*}.mean": "500ms"})
    assert {setting["workers"] for setting in best.settings} == {4}


def test_a_value_that_some_seeds_lack_is_judged_where_it_occurs():
    options = {"seeds": 4, "overrides": {"workers": 4, "others": {"gold": 40, "rare": 1}}, **HERE}
    gate = lab.gate(shared, at_most={"p99": "1s"}, each="tenant", **options)
    rare = gate.results.frame["journeys{tenant=rare}.p99"]
    assert 0 < rare.null_count() < 4
    assert gate
    assert not lab.gate(shared, at_most={"journeys{tenant=rare}.p99": "1s"}, **options)


def test_a_tenant_does_not_meet_a_latency_limit_by_failing():
    options = {"seeds": 1, "overrides": {"workers": 4, "drops": True}, **HERE}
    limits = {"journeys{tenant=*}.p99": "1s"}
    gate = lab.gate(shared, at_most=limits, **options)
    assert verdicts(gate)["journeys{tenant=noisy}.error_rate"] == "missed"
    assert lab.gate(shared, at_most=limits | {"journeys{tenant=noisy}.error_rate": 0.7}, **options)


def stranded(seed=1):
    """The last messages of `small` take 30 s, which is nothing unusual for `big`."""
    sim = Simulation(seed)
    jobs = Queue(sim, "jobs", visibility_timeout=None)
    Consumer(sim, "workers", jobs, lambda message: sim.sleep(message.body), concurrency=50)
    big = iter([35])
    Workload(
        sim, "big", poisson(9), lambda: jobs.publish(next(big, 0.01)), attributes={"tenant": "big"}
    )

    def small():
        return jobs.publish(0.01 if sim.now < 15 else 30)

    Workload(sim, "small", constant_rate(1 / 11), small, attributes={"tenant": "small"})
    return sim


def test_a_small_tenants_open_work_is_followed_or_gives_no_verdict():
    limit = {"jobs{tenant=small}.p99": "5s"}
    followed = lab.run(stranded, until=40).with_objectives(at_most=limit)
    assert verdicts(followed) == {"jobs{tenant=small}.p99": "missed"}
    sim = stranded()
    sim.run(until=40)
    assert set(verdicts(sim.recording.with_objectives(at_most=limit)).values()) == {"undecided"}


def test_of_many_values_only_the_worst_are_shown():
    overrides = {"others": {f"t{number:02}": 1 for number in range(12)}}
    gate = lab.gate(
        shared, seeds=1, at_most={"jobs{tenant=*}.max": "1s"}, overrides=overrides, **HERE
    )
    table = gate.objective_table().sort("worst", descending=True)
    is_shown = [metric.removesuffix(".max") in str(gate) for metric in table["metric"]]
    assert all(is_shown[:6])
    assert set(is_shown[6:]) == {False}


def test_a_latency_limit_on_a_client_that_only_publishes_is_no_good_news():
    with pytest.warns(IncompleteGate, match=r"journeys\.web\.p99"):
        lab.gate(shared, seeds=1, at_most={"web.p99": "1s"}, **HERE)
    assert lab.gate(shared, seeds=1, at_most={"web.p99": 1, "journeys.web.p99": 10}, **HERE)


def test_a_report_of_several_runs_lists_each_objective_once(run, tmp_path):
    judged = run.with_objectives(at_most={"jobs{tenant=gold}.p99": "1m"})
    lab.report({"first": judged, "second": judged}, tmp_path / "runs.md")
    assert (tmp_path / "runs.md").read_text(encoding="utf-8").count("jobs{tenant=gold}") == 1
