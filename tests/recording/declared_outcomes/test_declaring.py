"""`Recording.with_failures` decides the outcomes in every copy, period and rerun."""

import json
import pickle
from contextlib import suppress

import polars as pl
import pytest
import simpy

from foundation_lab import Simulation, lab, telemetry
from foundation_lab.errors import InvalidRecording, UnknownName
from foundation_lab.recording.source_model import model_of
from foundation_lab.recording.work.declared.span_table import span_table
from tests.lab.inputs import depot
from tests.recording.declared_outcomes.jobs import imported, lines_in, rate, rows_of, spans

STATUS = pl.col("status")


def shop(seed=0, every=4):
    env = simpy.Environment()

    def customer(number):
        yield env.timeout(number)
        with telemetry.span("visit", status=200 if number % every else 500):
            yield env.timeout(0.5 + seed / 100)

    for number in range(8):
        env.process(customer(number))
    return env


def simulated():
    return lab.run(shop, until=9).with_failures(STATUS >= 500)


def from_a_log():
    rows = [{"duration": 0.5, "retries": "0" if n % 4 else "3"} for n in range(8)]
    return imported(rows).with_failures(pl.col("retries") > 2)


def test_true_fails_false_succeeds_and_null_keeps_the_outcome():
    with lab.record() as runs:
        for status, error in [(503, None), (504, TimeoutError), (404, KeyError), (None, OSError)]:
            with suppress(Exception), telemetry.span("web", status=status):
                telemetry.emit("audit", duration=1, outcome="ok")
                if error:
                    raise error
    run = runs[0].with_failures(STATUS >= 500)
    assert run.work("web")["outcome"].to_list() == ["error", "timeout", "ok", "error"]
    assert span_table(run)["is_ok"].to_list() == [False, False, True, False]
    assert runs[0].work("web")["outcome"].to_list() == ["ok", "timeout", "error", "error"]
    assert run.digest == runs[0].digest
    assert rate(run.with_failures(STATUS.is_null()), stream="audit") == 0


@pytest.mark.parametrize("declared", [simulated, from_a_log])
def test_declaration_survives_storage_and_slicing(declared, tmp_path):
    run = declared()
    loaded = lab.load(run.save(tmp_path / "run"))
    loaded.verify()
    assert json.loads((tmp_path / "run/manifest.json").read_bytes())["format_version"] == 3
    for each in (run, loaded, pickle.loads(pickle.dumps(run))):
        assert rate(each) == 0.25
        assert each.between(2.9, 5.9).work()["outcome"].to_list() == ["ok", "error", "ok"]
        assert not lines_in(lab.percentiles(each.between(2.9)).cautions)


def test_objectives_and_periods_may_come_first():
    run, limits = lab.run(shop, until=9), {"visit.error_rate": "20%"}
    judged = run.with_objectives(at_most=limits)
    every = (
        judged,
        judged.with_failures(STATUS >= 500),
        simulated().with_objectives(at_most=limits),
    )
    verdicts = [each.frame("objectives")["verdict"][0] for each in every]
    assert verdicts == ["undecided", "missed", "missed"]
    assert rate(run.between(2.9, 4.9).with_failures(STATUS >= 500)) == 0.5


def test_reruns_apply_the_condition():
    run = simulated()
    assert rate(lab.replay(lab.replay(run, seed=1), overrides={"every": 2})) == 0.5
    assert rate(model_of(run).repeat()) == 0.25
    assert not lab.gate(run, at_most={"visit.error_rate": "20%"}, seeds=2, workers=0)


def test_rerun_without_faults_applies_the_condition():
    def model(seed):
        sim = Simulation(seed)
        sim.telemetry.emit("shop.job", duration=0, status=500)
        return sim

    run = lab.run(model, until=1).with_failures(STATUS >= 500)
    assert rate(model_of(run).repeat(lambda sim: sim.faults.leave_all_out())) == 1


def test_stored_run_is_rerun_only_with_its_condition(tmp_path):
    loaded = lab.load(simulated().save(tmp_path / "run"), shop)
    with pytest.raises(InvalidRecording, match="with_failures"):
        lab.replay(loaded, seed=1)
    assert rate(lab.replay(loaded.with_failures(STATUS >= 500), seed=1)) == 0.25


def test_model_function_may_declare_its_own_failures():
    run = lab.run(lambda seed: lab.run(shop, seed=seed, until=9).with_failures(STATUS >= 500))
    assert rate(lab.replay(run, seed=1)) == 0.25


def test_aggregates_disclose_that_they_lack_the_declaration():
    assert [each.kind for each in simulated().facts.for_aggregates()._all_cautions] == [
        "lost_declaration"
    ]


def test_import_offers_its_statuses_as_far_as_they_are_known():
    run = imported([{"duration": 1, "status": status} for status in (200, 404, 429, 500)])
    assert [rate(run.with_failures(limit <= STATUS)) for limit in (400, 500)] == [0.75, 0.25]
    with pytest.raises(ValueError, match="exact 'status'"):
        run.with_failures(STATUS != 200)


def test_field_name_stands_for_its_column():
    assert rate(imported(rows_of({"lost": False}, {"lost": True})).with_failures("lost")) == 0.3


@pytest.mark.parametrize(
    ("failed", "error"),
    [
        (pl.col("staus") >= 500, UnknownName),
        (STATUS, TypeError),
        ([True], TypeError),
        (STATUS.str.contains("5"), ValueError),
    ],
)
def test_unusable_condition_is_refused(failed, error):
    with pytest.raises(error):
        spans([{"status": 500}]).with_failures(failed)


def test_built_in_work_is_refused():
    with pytest.raises(ValueError, match="built-in"):
        lab.run("first_run", until=0.2).with_failures(pl.col("duration") > 1)


def test_condition_on_shared_columns_is_refused_beside_built_in_work():
    sim = depot()
    sim.run(until=2)
    sim.telemetry.emit("stock.counted", duration=1, status=500)
    with pytest.raises(ValueError, match="built-in"):
        sim.recording.with_failures(pl.col("duration") > 0.5)
    declared = sim.recording.with_failures(pl.col("status") >= 500)
    assert declared.work("stock.counted")["outcome"].to_list() == ["error"]


@pytest.mark.parametrize("carrier", [spans, imported])
def test_whole_numbers_can_be_listed(carrier):
    run = carrier(rows_of({"exit_code": 0}, {"exit_code": 137}))
    assert rate(run.with_failures(pl.col("exit_code").is_in([1, 137]))) == 0.3
