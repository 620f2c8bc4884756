"""Sweeps of scenarios and functions, and their results."""

import sys
import warnings
from datetime import timedelta
from functools import partial
from itertools import count
from pathlib import Path

import numpy as np
import polars as pl
import pytest
from scipy import stats

from foundation_lab import Simulation, Workload, constant_rate, lab
from foundation_lab.errors import (
    EventsNotKept,
    InvalidFile,
    InvalidRecording,
    ModelFailed,
    UnknownName,
)
from foundation_lab.scenario.load import load_scenario
from tests.experiments.failing import with_failing_runs
from tests.experiments.harness.models import queue, shop, sweep_here, waits

SLOTS = "services.db.concurrency"


def noisy(seed, shift=0.0):
    common, own = np.random.default_rng(seed).normal(size=2)
    return 5 + common + shift * (1 + own)


@pytest.mark.parametrize("keep", ["aggregates", "events"])
def test_row_has_the_figures_of_the_single_run(tmp_path, keep):
    results = sweep_here(
        shop(tmp_path), {SLOTS: np.arange(1, 3)}, variants=True, seeds=2, keep=keep
    )
    assert results.frame.select("variant", SLOTS, "seed").rows() == [
        (variant, slots, seed)
        for variant in (None, "failing")
        for slots in (1, 2)
        for seed in (7, 8)
    ]
    alone = lab.run(shop(tmp_path), variant="failing", overrides=[f"{SLOTS}=1"], seed=8)
    work, row = alone.work(), results.frame.row(5, named=True)
    ok = work.filter(outcome="ok")
    expected = [len(ok) / len(work), (ok["time"] <= 4).sum() / 4, ok["duration"].mean()]
    assert [row["success"], row["goodput"], row["mean"]] == pytest.approx(expected)
    for chosen in (5, -3, row, results.frame[5], {"variant": "failing", SLOTS: 1, "seed": 8}):
        assert results.recording(chosen).digest == alone.digest
    served = results.summary("backend.served", "finished")["estimate"].to_list()
    assert served[:4] == served[4:]


def test_scenario_object_and_block_give_the_table_of_the_arguments(tmp_path):
    block = f"sweep: {{vary: {{{SLOTS}: [1, 2]}}, variants: [failing], seeds: 2, metrics: [p50]}}"
    plain = sweep_here(shop(tmp_path), {SLOTS: [1, 2]}, variants=["failing"], seeds=[7, 8])
    declared = sweep_here(load_scenario(shop(tmp_path, block)))
    assert (declared.digest, set(declared.summary()["metric"])) == (plain.digest, {"p50"})
    assert len(sweep_here(shop(tmp_path, block), {}, seeds=1)) == 1


def test_percentile_is_that_of_all_requests_of_a_client(tmp_path):
    file = shop(tmp_path, "  app: {arrivals: {kind: poisson, rate: 15}, call: [db]}")
    results = sweep_here(file, seeds=4)
    every = pl.concat(results.recording(row).work() for row in range(4))
    for client, own in ((None, every), ("app", every.filter(client="app"))):
        exact = np.quantile(own["duration"], 0.9, method="inverted_cdf")
        assert results.percentile(0.9, client)["estimate"][0] == pytest.approx(exact, rel=0.016)
    assert results.summary("app.p90").equals(results.percentile(0.9, "app"))
    assert results.percentile(0.999)["low"][0] is None
    assert results.percentile(1)["estimate"][0] == every["duration"].max()


def test_objectives_with_periods_and_limits_count_the_runs_that_met_them(tmp_path):
    file = shop(tmp_path, "objectives: [{client: web, metric: success, at_least: 0.9, from: 1}]")
    results = sweep_here(file, variants=True, seeds=3)
    assert results.summary("p99").select("met", "runs").rows() == [(3, 3), (0, 3)]
    assert results.over_time()["finished"].sum() == results.frame["finished"].sum()
    assert not sweep_here(file, seeds=1, at_most={"p50": "1ms"}).frame["met"][0]


def test_latency_of_very_few_successes_meets_no_limit(tmp_path):
    vary = {"services.db.error_rate": [0, 0.97, 1]}
    results = sweep_here(shop(tmp_path), vary, seeds=2, until=10, at_most={"p99": 9})
    assert results.summary("p99")["met"].to_list() == [2, 0, 0]


def test_measure_adds_metrics_from_the_recording(tmp_path):
    def measure(recording):
        return {"wait": recording.frame("backend.served")["wait"]}

    results = sweep_here(shop(tmp_path), {SLOTS: [1, 99]}, seeds=2, measure=measure)
    assert [each.name for each in results.metrics()] == ["success", "mean", "p99", "wait"]
    few, many = results.summary("wait.p90")["estimate"]
    assert few > many == 0


def test_scenario_without_requests_is_summarised_by_its_main_work():
    summary = sweep_here("agents_vote", seeds=2, until=5).summary()
    assert summary.height
    assert (summary["estimate"] > 0).all()


@with_failing_runs
def test_differences_are_paired_by_seed_and_leave_out_failed_runs():
    def model(seed, shift):
        return sys.exit("no") if (seed, shift) == (0, 0.1) else noisy(seed, shift)

    results = sweep_here(model, {"shift": [0, 0.1]}, at_least={"value": 0})
    row = results.summary().row(1, named=True)
    test = stats.ttest_rel(*([noisy(seed, shift) for seed in range(1, 20)] for shift in (0.1, 0)))
    found = [row[name] for name in ("difference_low", "difference_high", "p_value")]
    assert found == pytest.approx([*test.confidence_interval(), test.pvalue])
    assert [row[name] for name in ("runs", "failed", "met", "significant")] == [20, 1, 19, True]
    assert results.summary(baseline={"shift": 0.1})["difference"][0] == -row["difference"]
    assert "SystemExit: no" in repr(results)


@with_failing_runs
def test_precision_adds_seeds_until_the_interval_is_narrow():
    results = sweep_here(noisy, precision=0.05, seeds=2)
    row = results.summary().row(0, named=True)
    assert results.precise
    assert 0.035 < row["high"] / row["estimate"] - 1 <= 0.05
    assert "25 runs · 25 seeds · precision not" in repr(
        sweep_here(noisy, precision=0.01, max_seeds=25)
    )
    assert len(sweep_here(lambda seed: 1 / 0, precision=0.01, metrics="value")) == 20


def test_columns_are_typed_and_names_do_not_collide():
    def model(seed, items, **_):
        items.append(seed)
        return {"error": 0.5, "mean": len(items), "ok": np.True_, "took": timedelta(0, 2)}

    objects = {"f": noisy, "o": object(), "p": Path("a"), "s": {"b", "a"}, "t": timedelta(0, 1)}
    with pytest.warns(UserWarning, match="'error' was renamed to 'result.error'"):
        frame = sweep_here(model, [{"mean": 0.1, "items": [], **objects}], seeds=2).frame
    assert frame.row(1)[:7] == (0.1, "[]", "noisy", "<object object>", "a", '["a", "b"]', "1.0")
    assert (frame.columns[0], frame["mean"].to_list()) == ("setting.mean", [1, 1])
    types = frame.select("result.error", "mean", "ok", "took").dtypes
    assert types == [pl.Float64, pl.Int64, pl.Boolean, pl.Float64]


@pytest.mark.parametrize(
    ("result", "text"), [(None, "returned nothing"), ({"x": {}}, "'x' has unsupported type dict")]
)
@with_failing_runs
def test_unusable_result_is_a_failed_row(result, text):
    results = sweep_here(lambda _: result, seeds=1)
    assert text in results.frame["error"][0]
    assert not results.plot().data


def test_plot_shows_the_summary_and_keeps_text_as_text():
    results = sweep_here(
        lambda seed, name, slots: queue(seed, slots),
        {"name": ["<b>", "c"], "slots": [2, 1]},
        seeds=3,
    )
    points, _, line = results.plot("mean", "success").data[:3]
    assert (line.name, tuple(line.x), len(points.y)) == ("name=&lt;b&gt;", (1, 2), 6)
    high = results.summary("mean")["high"][1]
    assert line.y[0] + line.error_y.array[0] == pytest.approx(1000 * high)
    assert results.plot(x="name").data[2].x == ("&lt;b&gt;", "c")
    assert "name=<b>" not in results._repr_html_()


def test_recording_of_a_model_that_ignores_its_seed_is_refused():
    seeds = count()
    with pytest.raises(InvalidRecording, match="different digest"):
        sweep_here(lambda seed: queue(next(seeds), keep="events"), seeds=1).recording(0)


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ({"vary": {"shift": 1}}, "Expected a list"),
        ({"vary": {"shift": []}}, "no values"),
        ({"vary": {"shift": {1, 2}}}, "Expected a list"),
        ({"vary": {"shift": "12"}}, "Expected a list"),
        ({"seeds": [2**63]}, "Invalid seed"),
        ({"vary": [{}, 1]}, "names and values"),
        ({"vary": {"shfit": [1]}}, "did you mean 'shift'"),
        ({"vary": {"seed": [1]}}, "Pass seeds="),
        ({"seeds": [1, 1]}, "twice"),
        ({"seeds": [0.5]}, "Invalid seed"),
        ({"seeds": 0}, ">= 1"),
        ({"seeds": [1], "precision": 0.1}, "initial number of seeds"),
        ({"precision": 5}, "0.05"),
        ({"variants": True}, "Only scenarios"),
        ({"until": 5}, "inside the function"),
        ({"executor": "dask"}, "Executor"),
        ({"metrics": "valeu", "progress": pytest.fail}, "did you mean 'value'"),
        ({"at_most": 0.2}, "must map metric names"),
        ({"at_most": {"value": "9 %"}}, "not a valid limit"),
    ],
)
def test_wrong_arguments_are_refused(arguments, text):
    with pytest.raises((TypeError, ValueError), match=text):
        sweep_here(noisy, **arguments)


def test_mistakes_in_a_scenario_sweep_are_reported_before_the_first_run(tmp_path):
    with pytest.raises(InvalidFile, match="concurrency=0"):
        sweep_here(shop(tmp_path), {SLOTS: [1, 0]}, progress=pytest.fail)
    with pytest.raises(UnknownName, match="did you mean 'success'"):
        sweep_here(shop(tmp_path), at_least={"sucess": 1}, progress=pytest.fail)
    with pytest.raises(ValueError, match="'events' or 'aggregates'"):
        sweep_here(shop(tmp_path), keep="all")


@pytest.mark.parametrize(
    ("model", "ask", "text"),
    [
        (queue, lambda r: r.summary("sucess"), "did you mean 'success'"),
        (queue, lambda r: r.percentile(99), "0.99"),
        (queue, lambda r: r.plot(x="size"), "unknown varied name"),
        (queue, lambda r: r.recording(r.frame), "2 rows"),
        (queue, lambda r: r.recording(2), "matches 0 of 2"),
        (queue, lambda r: r.recording(0), "returns no recording"),
        (queue, lambda r: r.over_time(), "keep='events'"),
        (noisy, lambda r: r.percentile(), "a simulation or a list"),
        (lambda seed: {"wait": waits(seed, 9)}, lambda r: r.percentile(of="wiat"), "'wait'"),
    ],
)
def test_wrong_questions_are_refused(model, ask, text):
    with pytest.raises((ValueError, EventsNotKept), match=text):
        ask(sweep_here(model, seeds=2))


def test_arguments_replace_the_precision_and_seeds_of_the_block(tmp_path):
    file = shop(tmp_path, "sweep: {seeds: 2, precision: 0.001, variants: [failing]}")
    sweep = partial(sweep_here, file, max_seeds=3, until=1)
    assert (len(sweep()), sweep().precise) == (6, False)
    assert (len(sweep(seeds=1)), sweep(seeds=1).precise) == (2, None)
    assert sweep({}, precision=0.99, metrics="success").precise
    assert len(sweep(variants=False, seeds=1)) == 1


def test_all_settings_get_a_seed_before_any_gets_the_next():
    order = []
    sweep_here(lambda x, seed: order.append((seed, x)) or 0, {"x": [1, 2]}, seeds=2)
    assert order == [(0, 1), (0, 2), (1, 1), (1, 2)]


def test_seeds_wrap_around_at_64_bits(tmp_path):
    results = sweep_here(shop(tmp_path), seeds=2, until=0.1, overrides=[f"seed={2**63 - 1}"])
    assert results.frame["seed"].to_list() == [2**63 - 1, -(2**63)]


@pytest.mark.parametrize("vary", [{}, {SLOTS: [3]}])
def test_overrides_and_until_apply_with_and_without_varied_values(tmp_path, vary):
    changes = ["workloads.web.arrivals={kind: constant, rate: 10}", f"{SLOTS}=1"]
    results = sweep_here(shop(tmp_path), vary, seeds=1, overrides=changes, until="2050ms")
    assert results.frame["started"][0] == pytest.approx(20.5, abs=0.5)
    assert f'"concurrency":{3 if vary else 1}' in results.runs[0].model.json


@pytest.mark.parametrize("period", ["from: 1", "until: 3"])
def test_objective_with_either_end_of_a_period_keeps_events(tmp_path, period):
    file = shop(tmp_path, f"objectives: [{{client: web, metric: success, at_least: 1, {period}}}]")
    assert sweep_here(file, seeds=1).over_time().height == 60


def test_setting_with_too_many_requests_is_refused_before_the_first_run(tmp_path):
    vary = {"workloads.web.arrivals.rate": [1, 999]}
    with pytest.raises(InvalidFile, match="raise max_requests"):
        sweep_here(shop(tmp_path, "max_requests: 100"), vary, progress=pytest.fail)


def test_parameter_with_the_name_of_a_column_is_renamed_with_a_note():
    results = sweep_here(lambda seed, failed: seed + failed, {"failed": [1, 2]}, seeds=2)
    assert "parameter `failed` is called `setting.failed` in tables" in repr(results)
    assert results.summary().select("setting.failed", "failed").rows() == [(1, 0), (2, 0)]


def in_steps(seed, steps):
    sim = Simulation(seed=seed)

    def call():
        for _ in range(steps):
            yield sim.timeout(0.09 / steps)

    Workload(sim, "web", constant_rate(1), call)
    return sim


def test_rounding_errors_are_no_difference():
    def measure(run):
        return {"total": run.requests["duration"].sum()}

    results = sweep_here(in_steps, {"steps": [1, 7]}, seeds=3, until=200.5, measure=measure)
    summary = results.summary("mean", "p50", "max", "total")
    assert summary.filter(metric="total")["estimate"].n_unique() == 2
    assert summary.filter(steps=7).select("difference", "significant").rows() == [(0, False)] * 4


@pytest.mark.parametrize("values", [[1e-15, 2e-15], [10**12, 10**12 + 1]])
def test_small_values_and_whole_numbers_still_differ(values):
    results = sweep_here(lambda seed, size: size, {"size": values}, seeds=3)
    assert results.summary()["difference"][1] > 0


def test_warnings_in_workers_reach_the_caller_once():
    def model(seed):
        class Own(RuntimeWarning):
            pass

        warnings.warn("the rate is odd", Own, stacklevel=1)
        for request in range(100):
            warnings.warn(f"request {request} is odd", stacklevel=1)
        return seed

    with pytest.warns(Warning, match="is odd") as caught:
        results = lab.sweep(model, seeds=3, workers=1, progress=False)
    first, *others = caught
    assert (str(first.message), first.category) == ("the rate is odd", RuntimeWarning)
    assert first.filename == __file__
    assert [str(each.message) for each in others] == [f"request {n} is odd" for n in range(19)]
    assert results.frame["value"].to_list() == [0, 1, 2]


def test_bug_in_a_worker_is_shown_with_its_file_and_line():
    def model(seed):
        return seed / 0

    with pytest.warns(ModelFailed, match=r"\(test_sweep.py, line \d+\)\n +return seed / 0"):
        lab.sweep(model, seeds=1, workers=1, progress=False)
