"""A learned model against the traces of another period."""

import json
from functools import cache

import pytest
import yaml

from foundation_lab import Backend, Simulation, Workload, lab, poisson
from foundation_lab.errors import InvalidRecording
from foundation_lab.experiments.harness.forecasts.validation import Checked, PeriodFigures
from tests.cli.running import command_line, refused
from tests.experiments.failing import with_failing_runs
from tests.scenario.small import small


@cache
def traces(rate, seconds=0.1, *, names=("db",), until=30):
    sim = Simulation(seed=1)
    for name in names:
        backend = Backend(sim, name, service_time=seconds, concurrency=2)
        Workload(sim, f"to_{name}", poisson(rate), backend.request)
    sim.run(until=until)
    return sim.recording


@pytest.fixture(scope="module")
def model(tmp_path_factory):
    return lab.learn(traces(8)).save(tmp_path_factory.mktemp("model") / "model.yaml")


def check(model, other, **options):
    return lab.check(model, other, seeds=1, workers=0, **options)


def p95_of(checked):
    return checked.frame.filter(metric="p95").row(0, named=True)


def real_p95(recording):
    return recording.frame("request.finished")["duration"].quantile(0.95, "linear")


def test_a_right_model_forecasts_the_rise_of_a_busier_period(model):
    checked = check(model, traces(16))
    row = p95_of(checked)
    assert row["unchanged"] == pytest.approx(real_p95(traces(8)), rel=0.01)
    assert row["truth"] == pytest.approx(real_p95(traces(16)), rel=0.01)
    assert row["forecast"] == pytest.approx(row["truth"], rel=0.03)
    assert row["truth"] > 1.5 * row["unchanged"]
    assert row["load"] == pytest.approx(2, rel=0.15)
    assert (row["verdict"], bool(checked)) == ("holds", True)
    assert "The forecast holds for " in repr(checked)


@pytest.mark.parametrize(
    ("change", "verdict"),
    [("services.db.workers=null", "too good"), ("services.db.workers=1", "too bad")],
)
def test_a_wrong_model_is_found_out(model, change, verdict):
    checked = check(model, traces(16), overrides=[change])
    assert (p95_of(checked)["verdict"], bool(checked), checked.is_wrong) == (verdict, False, True)


def test_the_work_of_the_other_period_is_not_played(model):
    row = p95_of(check(model, traces(8, seconds=0.2)))
    assert row["forecast"] == pytest.approx(row["unchanged"], rel=0.03)
    assert row["verdict"] == "too good"


def test_a_like_period_does_not_test_the_model(model):
    checked = check(model, traces(8))
    assert set(checked.frame["verdict"]) == {"no change"}
    assert (bool(checked), checked.is_wrong) == (False, False)
    assert "does not test the model" in checked.headline


def test_a_short_period_does_not_test_it_either(model):
    checked = check(model, traces(16, until=5))
    assert set(checked.frame["verdict"]) == {"too few"}
    assert "too few requests" in checked.headline


@pytest.mark.parametrize(
    ("unchanged", "truth", "verdict"),
    [
        (0.1, 0.105, "no change"),
        (0.12, 0.108, "no change"),
        (0.2, 0.2, "too good"),
        (0.2, 0.108, "holds"),
        (1, 0.2, "holds"),
        (0.3, 0.2, "too good"),
    ],
)
def test_the_change_is_judged_and_not_the_value(tmp_path, unchanged, truth, verdict):
    path = tmp_path / "steady.yaml"
    path.write_text(
        "{name: steady, description: A test., seed: 1, horizon: 1, learned: {format: 1}, "
        "services: {api: {kind: server, endpoints: {get: 0.1}}}, "
        "workloads: {web: {call: [api], arrivals: {kind: constant, rate: 5}}}}"
    )
    before, after = (
        {"web": PeriodFigures(5, 500, {"p50": each, "p95": each, "success": 1})}
        for each in (unchanged, truth)
    )
    checked = Checked(lab.sweep(path, seeds=1, workers=0), before, after, {})
    assert p95_of(checked)["verdict"] == verdict


@with_failing_runs
def test_runs_that_fail_give_no_verdict():
    results = lab.sweep(lambda seed: 1 / 0, seeds=1, workers=0)
    period = {"web": PeriodFigures(5, 500, {"p50": 1, "p95": 1, "success": 1})}
    checked = Checked(results, period, period, {})
    assert not checked
    assert "Undecided" in checked.headline
    assert "ZeroDivisionError" in checked.headline


def test_a_model_without_observations_gives_its_own_unchanged_latency(model):
    data = yaml.safe_load(model.read_text())
    del data["learned"]
    earlier = model.with_name("earlier.yaml")
    earlier.write_text(yaml.safe_dump(data))
    row = p95_of(check(earlier, traces(16)))
    assert row["unchanged"] == pytest.approx(real_p95(traces(8)), rel=0.03)
    assert row["verdict"] == "holds"


def test_requests_that_the_model_lacks_get_a_caution(model):
    checked = check(model, traces(8, names=("db", "cache")))
    assert "of the requests were not simulated" in checked.cautions[0]


def test_a_workload_that_the_other_period_lacks_is_not_played():
    checked = check(lab.learn(traces(8, names=("db", "cache"))), traces(16))
    assert checked.results.clients == checked.frame["workload"].unique().to_list()


def test_traces_of_another_system_are_refused(model):
    with pytest.raises(InvalidRecording, match="traces from the same system"):
        check(model, traces(8, names=("cache",)))


def test_the_command_prints_the_table_and_fails_for_a_wrong_forecast(model, tmp_path):
    traces(16).save(tmp_path / "peak")
    arguments = ("check", model, "peak", "--seeds", "1", "--workers", "0")
    done = command_line(*arguments, folder=tmp_path)
    assert done.returncode == 0, done.stderr
    for text in ("nothing changes", "forecast", "range", "truth", "holds", "workers of db"):
        assert text in done.stdout
    wrong = command_line(*arguments, "--set", "services.db.workers=9", "--json", folder=tmp_path)
    assert wrong.returncode == 1
    assert json.loads(wrong.stdout)["verdict"].startswith("The forecast is too good")
    by_hand = command_line("check", "first_run", "peak", folder=tmp_path)
    assert "was not learned from traces" in refused(by_hand)
    with_users = command_line(*arguments, "--users", "3", folder=tmp_path)
    assert "was learned without a user count" in refused(with_users)


@pytest.mark.parametrize(("lacking", "share"), [(250, ["33 %"]), (5, [])])
def test_share_of_the_requests_that_were_not_simulated_is_rounded(lacking, share):
    figures = {"p50": 0.02, "p95": 0.02, "success": 1}
    period, unknown = (
        {"web": PeriodFigures(5, 500, figures)},
        {"admin": PeriodFigures(1, lacking, figures)},
    )
    results = lab.sweep(small("learned={format: 1}"), until=0.1, seeds=1, workers=0)
    cautions = Checked(results, period, period, unknown, users=3).cautions
    assert [each.partition(" of the")[0] for each in cautions] == list(share)
