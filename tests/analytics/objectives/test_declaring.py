"""Objectives are declared once, and everything that runs the model sees them."""

import pickle

import msgspec
import pytest

from foundation_lab import Simulation, Workload, constant_rate, lab
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.reporting import summarise_aggregates
from tests.analytics.objectives.models import call_centre, shop

TERMS = {"at_most": {"web.error_rate": "5%", "p99": "1s"}}
ONE_RUN = {"seeds": 1, "workers": 0}


def verdicts(run):
    return [each.verdict for each in objectives(run)]


def test_objectives_are_saved_but_do_not_change_the_digest(tmp_path):
    run = lab.run(shop, until=20.9, overrides={"declared": TERMS})
    assert run.digest == lab.run(shop, until=20.9).digest
    for same in (run, lab.load(run.save(tmp_path / "run")), lab.run(run)):
        assert verdicts(same) == ["missed", "met"]
    assert pickle.loads(pickle.dumps(objectives(run))) == objectives(run)
    assert verdicts(run.between(1, 5)) == []


def test_gates_and_sweeps_see_them():
    gate = lab.gate(shop, until=20.9, overrides={"declared": TERMS}, **ONE_RUN)
    assert [each.verdict for each in gate.objectives] == ["missed", "met"]
    vary = {"declared": [TERMS, {"at_least": {"success": 0.9}}]}
    assert lab.sweep(shop, vary, until=20.9, **ONE_RUN).frame["met"].to_list() == [False, True]


def test_a_simpy_model_declares_them_in_its_own_unit():
    terms = {"at_most": {"max": 300}, "at_least": {"agents.started_within_3": "80%"}}
    gate = lab.gate(call_centre, overrides={"declared": terms}, until=30, **ONE_RUN)
    assert [each.verdict for each in gate.objectives] == ["met", "missed"]
    assert gate.objectives[0].observed == "13"


@pytest.mark.parametrize("model", [shop, "first_run"])
def test_applied_objectives_reach_reruns_and_leave_the_original_alone(model):
    plain = lab.run(model, until=3)
    terms = {"at_least": {"success_within_1ms": 0.5}}
    run = plain.with_objectives(**terms).with_objectives(**terms)
    assert (verdicts(plain), run.digest) == ([], plain.digest)
    assert verdicts(lab.run(lab.run(run, seed=5))) == ["missed"]
    assert [each.verdict for each in lab.gate(run, **ONE_RUN).objectives] == ["missed"]


def test_a_rerun_does_not_inherit_what_its_function_declared():
    first, second = ({"declared": {"at_most": {"call.max": limit}}} for limit in (1, 300))
    run = lab.run(call_centre, overrides=first, until=30)
    assert verdicts(lab.run(run, overrides=second)) == ["met"]


@pytest.mark.parametrize(
    ("metric", "name", "limit"),
    [
        ("error_rate", "shop.error_rate", "1%"),
        ("p90", "shop.p90", "40ms"),
        ("goodput", "shop.goodput", "30/min"),
        ("journeys.success_within_0.04s", "journeys.shop.success_within_0.04s", "99%"),
    ],
)
def test_yaml_and_python_mean_the_same(metric, name, limit):
    overrides = {"objectives": [{"client": "shop", "metric": metric, "at_least": limit}]}
    (of_yaml,) = objectives(lab.run("first_run", until=2, overrides=overrides))
    applied = lab.run("first_run", until=2).with_objectives(at_least={name: limit})
    assert objectives(applied) == (of_yaml,)
    assert "in_model_time" not in msgspec.to_builtins(of_yaml)
    swept = lab.sweep("first_run", until=2, overrides=overrides, **ONE_RUN).runs[0].finished[0]
    assert swept.verdicts[0].observed == pytest.approx(of_yaml.observed)


@pytest.mark.parametrize(
    "entry",
    [{"metric": "error_rate", "at_most": 2}, {"metric": "success_within_2x", "at_most": 1}],
)
def test_a_scenario_refuses_what_python_refuses(entry):
    with pytest.raises(ValueError, match=entry["metric"]):
        lab.run("first_run", overrides={"objectives": [{"client": "shop", **entry}]})


def test_aggregates_judge_what_they_can():
    limits = {"error_rate": 0.05, "web.p99": 1, "journeys.p99": 1, "mail.p99": 9}
    overrides = {"declared": {"at_most": limits}, "keep": "aggregates"}
    summary = summarise_aggregates(lab.aggregate(shop, until=20.9, overrides=overrides))
    assert [each.verdict for each in summary.objectives] == ["missed", "met", *["undecided"] * 2]


def test_a_misspelled_stream_is_never_met():
    declared = {"at_most": {"wbe.throughput": 5, "journeys.wbe.count": 5, "bd.utilisation": 1}}
    assert verdicts(lab.run(shop(declared=declared), until=3)) == ["undecided"] * 3


@pytest.mark.parametrize(
    "terms",
    [
        {},
        {"at_least": {"success": 99}},
        {"at_most": {"p99": -1}},
        {"at_most": {"p99": float("nan")}},
        {"at_most": {"p99": 1}, "start": "1m", "until": 60},
    ],
)
def test_invalid_objectives_are_refused_where_they_are_declared(terms):
    with pytest.raises(ValueError, match=r"limit|period"):
        Simulation().add_objectives(**terms)


def test_a_scenario_can_limit_a_service():
    entry = {"client": "db", "metric": "started_within_1h", "at_least": "99%"}
    assert lab.gate("first_run", until=2, overrides={"objectives": [entry]}, **ONE_RUN)
    with pytest.raises(ValueError, match="shop"):
        lab.run("first_run", overrides={"objectives": [entry | {"client": "shop"}]})


def test_an_objective_does_not_loosen_the_limit_of_a_gate():
    options = {"until": 20.9, "overrides": {"declared": {"at_most": {"web.error_rate": 0.5}}}}
    assert not lab.gate(shop, each=True, at_most={"error_rate": 0.01}, **options, **ONE_RUN)


def test_a_sweep_names_the_objective_that_a_setting_missed():
    declared = {"declared": {"at_most": {"mail.max": 0.6, "web.error_rate": 0.5}}}
    results = lab.sweep(shop, {"mail_time": [0.7, 0.5]}, until=9, overrides=declared, **ONE_RUN)
    missed = results.objective_table().filter(verdict="missed")
    assert missed.select("mail_time", "metric", "runs_met").rows() == [(0.7, "mail.max", 0)]
    assert "mail_time=0.5" in results.headline


def test_a_gate_pools_a_queue_whichever_client_comes_first():
    def model(seed):
        sim = shop(seed, mail_time=3)
        Workload(sim, "app", constant_rate(2 if seed else 0.5), lambda: sim.sleep(0.01))
        return sim

    with pytest.warns(UserWarning, match="The gate passed") as caught:
        lab.gate(model, until=60.9, seeds=2, workers=0, at_least={"success": 0.5})
    assert str(caught[-1].message).count("`mail`") == 1


def test_a_sweep_measures_the_metrics_of_its_objectives():
    declared = {"declared": {"at_least": {"web.success_within_0.1": 0.5}}}
    results = lab.sweep(shop, until=20.9, overrides=declared, **ONE_RUN)
    assert results.summary("web.success_within_0.1")["estimate"].item() == 0.7
