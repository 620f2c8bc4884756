"""Whether the period of an objective counts work by its start or by its end."""

import pickle
import warnings

import msgspec
import pytest

from foundation_lab import Backend, Pause, Simulation, Window, Workload, constant_rate, inject, lab
from foundation_lab.experiments.gating.gate import IncompleteGate
from foundation_lab.recording.objectives.declaring import Objective
from foundation_lab.summary.objectives import objectives
from foundation_lab.summary.slos.table import verdict_table
from tests.summary.slos.models import observed

PERIOD = {"start": 10, "until": 20}
IN_TIME = {"web.success_within_1s": "90%"}
QUIET = {"seeds": 1, "until": 40, "workers": 0, "progress": False}


def paused(seed=1, at=15.5, dated_by=None):
    """One request per second. Those sent from 16 s to 19 s finish after 20 s."""
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=0.1, concurrency=20)
    Workload(sim, "web", constant_rate(1), db.request)
    inject(sim, db, Pause(), when=Window(start=at, duration=10))
    sim.add_objectives(at_least=IN_TIME, **PERIOD, dated_by=dated_by)
    return sim


def scenario(**dating):
    objective = {"client": "web", "metric": "count", "at_least": 1, "from": 2, "until": 4}
    return {
        "name": "slow",
        "description": "Slow requests.",
        "seed": 1,
        "horizon": 10,
        "services": {"db": {"kind": "backend", "service_time": 4.5, "concurrency": 9}},
        "workloads": {"web": {"arrivals": {"kind": "constant", "rate": 1}, "call": ["db"]}},
        "objectives": [objective | dating],
    }


@pytest.fixture(scope="module")
def run():
    return lab.run(paused, until=40)


@pytest.mark.parametrize(
    ("metric", "by_end", "by_start"),
    [("count", 6, 10), ("goodput", 0.6, 1), ("max", 0.1, 9.6), ("success_within_1s", 1, 0.6)],
)
def test_the_dating_decides_which_work_counts(run, metric, by_end, by_start):
    values = [observed(run, metric, **PERIOD, dated_by=each) for each in (None, "end", "start")]
    assert values == pytest.approx([by_end, by_end, by_start])


def test_an_objective_dated_by_start_agrees_with_the_analyses(run):
    row = lab.percentiles(run, start=10, end=20).frame.row(0, named=True)
    found = [observed(run, key, **PERIOD, dated_by="start") for key in ("count", "p99", "goodput")]
    assert found == pytest.approx([row["count"], row["p99"], row["throughput"]])


@pytest.mark.parametrize(
    ("overrides", "is_met", "is_cautioned"),
    [
        ({}, True, True),
        ({"at": 19.5}, True, False),
        ({"dated_by": "end"}, True, False),
        ({"dated_by": "start"}, False, False),
    ],
)
def test_a_caution_needs_an_open_choice_that_changes_the_verdict(overrides, is_met, is_cautioned):
    run = lab.run(paused, until=40, overrides=overrides)
    (verdict,) = objectives(run)
    assert (verdict.met, bool(verdict.by_start)) == (is_met, is_cautioned)
    assert len(verdict_table(run).card.cautions) == is_cautioned
    with warnings.catch_warnings(record=True) as seen:
        warnings.simplefilter("always")
        gate = lab.gate(paused, overrides=overrides, **QUIET)
    assert bool(gate) == is_met
    assert [each.category for each in seen] == [IncompleteGate] * is_cautioned
    assert any("dated_by" in each for each in gate.cautions) == is_cautioned


def test_a_sweep_names_the_setting_whose_verdict_depends_on_the_dating(tmp_path):
    lab.sweep(paused, {"at": [15.5, 19.5]}, **QUIET).save(tmp_path / "sweep")
    (caution,) = [each for each in lab.load(tmp_path / "sweep").cautions if "dated_by" in each]
    assert ("at=15.5" in caution, "at=19.5" in caution) == (True, False)


def test_the_dating_is_saved_and_leaves_the_digest_alone(run, tmp_path):
    dated = lab.run(paused, until=40, overrides={"dated_by": "start"})
    assert dated.digest == run.digest
    dated.save(tmp_path / "run")
    assert objectives(lab.load(tmp_path / "run"))[0].observed == pytest.approx(0.6)
    assert objectives(dated)[0].objective != objectives(run)[0].objective


def test_a_scenario_stores_only_a_dating_that_it_chose():
    plain, dated = lab.run(scenario()), lab.run(scenario(dated_by="start"))
    assert [objectives(each)[0].observed for each in (plain, dated)] == [0, 2]
    assert "dated_by" not in plain.facts.scenario["objectives"][0]


def test_objectives_without_a_dating_keep_their_stored_forms():
    fields = ("web", "p99", None, 1.0, None, None, False, True)
    objective = Objective(*fields)  # how a pickle from before `dated_by` builds it
    assert pickle.loads(pickle.dumps(objective)).dated_by is None
    assert b"dated_by" not in msgspec.json.encode(objective)
    assert repr(objective).endswith("until=None, has_units=False, is_applied=True)")
    assert repr(Objective(*fields, "start")) != repr(objective)


@pytest.mark.parametrize(("metric", "dated_by"), [("p99", "begin"), ("db.p95_wait", "end")])
def test_an_impossible_dating_is_refused(run, metric, dated_by):
    with pytest.raises(ValueError, match="dated_by"):
        run.with_objectives(at_most={metric: 1}, **PERIOD, dated_by=dated_by)
