"""What an outcome keeps of a run, and the tables that are made of outcomes."""

import math
from collections import namedtuple
from functools import partial

import pytest
from scipy import stats

from foundation_lab import Simulation, lab
from foundation_lab.telemetry import events as e
from tests.experiments.failing import with_failing_runs
from tests.experiments.harness.models import queue, shop, sweep_here
from tests.experiments.made_up import shifted


def two_clients(seed, keep="events"):
    """In each of 60 seconds, web succeeds in 1 s; app succeeds in 3 s and fails in turn."""
    sim = Simulation(seed=seed, keep=keep)
    for second in range(60):
        sim.run(until=second + 0.5)
        sim.telemetry.emit(e.request.Finished("web", "ok", None, 1.0))
        outcome, duration = ("error", 9.0) if second % 2 else ("ok", 3.0)
        sim.telemetry.emit(e.request.Finished("app", outcome, None, duration))
    sim.run(until=60)
    return sim


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_row_has_the_figures_of_all_requests_and_of_each_client(keep):
    results = sweep_here(two_clients, {"keep": [keep]}, seeds=1)
    names = ("success", "throughput", "goodput", "mean", "max", "finished")
    assert results.frame.select(names).row(0) == pytest.approx((0.75, 1.5, 1.5, 5 / 3, 3, 120))
    of_app = results.frame.select(f"app.{name}" for name in names).row(0)
    assert of_app == pytest.approx((0.5, 0.5, 0.5, 3, 3, 60))
    highest = [results.percentile(1, client)["estimate"][0] for client in (None, "web", "app")]
    assert highest == [3, 1, 3]


def test_requests_over_time_are_counted_in_their_windows():
    table = sweep_here(two_clients, {"keep": ["events"]}, seeds=[4]).over_time()
    assert table.height == 120
    # The request that starts at 10.5 s fails at 19.5 s, and the next one succeeds at 14.5 s.
    assert table.filter(client="app").slice(10, 2).rows() == [
        ("events", 4, "app", 10, 11, 1, 1, 1, 1),
        ("events", 4, "app", 11, 12, 1, 0, 1, 0),
    ]


def test_single_client_has_no_columns_of_its_own(tmp_path):
    frame = sweep_here(shop(tmp_path), seeds=1).frame
    assert frame.columns[:5] == ["seed", "status", "error", "digest", "success"]
    assert "web.success" not in frame.columns
    assert frame["started"][0] == frame["finished"][0] + frame["in_flight"][0]


def test_run_meets_its_objectives_only_if_it_meets_all(tmp_path):
    kept, missed = (
        "{client: web, metric: success, at_least: 0.5}",
        "{client: web, metric: p50, at_most: 1ms}",
    )
    for objectives, met in ((kept, True), (f"{kept}, {missed}", False)):
        results = sweep_here(shop(tmp_path, f"objectives: [{objectives}]"), seeds=1)
        assert results.frame["met"].to_list() == [met]
        assert results.runs[0].model.keep == "aggregates"


def test_named_tuple_gives_names_and_a_list_its_mean_without_nan():
    result = namedtuple("Result", "waits size")([1, math.nan, 5], 2)  # noqa: PYI024
    results = sweep_here(lambda seed: result, seeds=1)
    assert results.frame.select("waits", "size").row(0) == (3, 2)
    assert results.percentile(0).select("metric", "estimate").row(0) == ("waits.p0", 1)


@with_failing_runs
def test_summary_counts_failed_runs_and_those_without_a_value():
    def model(seed):
        return [2, 9, 4, math.nan, math.nan, None][seed]

    results = sweep_here(model, seeds=6, at_most={"value": 5})
    row = results.summary(confidence=0.8).row(0, named=True)
    interval = stats.t.interval(0.8, 2, 5, stats.sem([2, 9, 4]))
    of_met = stats.binomtest(2, 6).proportion_ci(0.8, method="wilson")
    assert row == pytest.approx(
        {"metric": "value", "estimate": 5, "low": interval[0], "high": interval[1]}
        | {"runs": 6, "failed": 1, "missing": 2, "lowest": 2, "highest": 9}
        | {"met": 2, "met_low": of_met.low, "met_high": of_met.high}
        | dict.fromkeys(("difference", "difference_low", "difference_high"))
        | {"p_value": None, "significant": None}
    )
    assert results.frame["status"].to_list() == ["complete"] * 5 + ["failed"]


def test_marks_are_corrected_over_all_metrics_and_settings():
    p_values = {"a": 0.016, "b": 0.024, "c": 0.06, "d": 0.5}
    results = sweep_here(
        lambda seed, on: {name: on * shifted(p, seed) for name, p in p_values.items()},
        {"on": [0, 1]},
        seeds=4,
    )

    def marks(names, **options):
        return results.summary(*names, **options).filter(on=1)["significant"].to_list()

    assert marks("abc") == [True, True, False]
    assert marks("abcd") == [False] * 4
    assert marks("abcd", confidence=0.8) == [True, True, True, False]


def test_default_metrics_include_the_limited_ones(tmp_path):
    results = sweep_here(shop(tmp_path), seeds=1, at_most={"p50": 1, "p99": 1})
    assert [each.name for each in results.metrics()] == ["success", "mean", "p99", "p50"]


def test_all_settings_get_a_seed_before_any_gets_the_next():
    order = []
    results = sweep_here(
        lambda seed, x: order.append((seed, x)) or 0,
        {"x": [1, 2]},
        seeds=2,
        progress=lambda *counts: order.append(counts),
    )
    assert order[::2] == [(0, 1), (0, 2), (1, 1), (1, 2)]
    assert order[1::2] == [(1, 4), (2, 4), (3, 4), (4, 4)]
    assert "4 runs · 2 settings" in repr(results)


def test_seeds_wrap_around_at_64_bits(tmp_path):
    results = sweep_here(shop(tmp_path), seeds=2, until=0.1, overrides=[f"seed={2**63 - 1}"])
    assert results.frame["seed"].to_list() == [2**63 - 1, -(2**63)]


def test_precision_looks_at_20_seeds_and_then_at_half_as_many_more():
    def seeds_for(precision):
        return len(sweep_here(lambda seed: 10 + (-1) ** seed, precision=precision, seeds=2))

    half_width_at_20 = stats.t.ppf(0.975, 19) * stats.sem([1, -1] * 10) / 10
    assert [seeds_for(half_width_at_20 * factor) for factor in (9, 1.01, 0.99, 0.7)] == [
        20,
        20,
        30,
        45,
    ]


@with_failing_runs
def test_text_of_a_model_cannot_control_the_terminal():
    def model(seed, x):
        raise ValueError("\x1b[2Jgone\u202e")

    assert r"ValueError: \x1b[2Jgone\u202e" in repr(sweep_here(model, {"x": [1]}, seeds=1))
    found = lab.find(lambda seed, x: 0, "x", ["\x1b[2J"], "value", at_most=1, workers=0)
    assert repr(found).splitlines()[1].startswith(r"`x=\x1b[2J` is")


@pytest.mark.parametrize("nothing", [math.nan, None])
def test_list_that_lacks_some_values_counts_as_missing(tmp_path, nothing):
    def recoveries(seed, hosts):
        return [1, 2, nothing if hosts < 3 and seed % 2 else 3] * 20

    for _ in ("made", "resumed"):
        results = sweep_here(recoveries, {"hosts": [1, 3]}, seeds=4, out=tmp_path)
        assert results.summary("value", "p50")["missing"].to_list() == [2, 0, 2, 0]
    found = lab.find(recoveries, "hosts", range(1, 5), "value", at_most=9, workers=0)
    assert found.value == 3


def test_metric_met_is_the_share_of_runs_within_objectives_and_limits(tmp_path):
    results = sweep_here(abs, seeds=4, at_most={"value": 2}, metrics="met")
    assert results.summary().select("metric", "estimate", "met").rows() == [("met", 0.75, 3)]
    file = shop(tmp_path, "objectives: [{client: web, metric: success, at_least: 0.9}]")
    for limit, share in (("1ms", 0), ("9s", 1)):
        summary = sweep_here(file, seeds=2, at_most={"p50": limit}).summary("met")
        assert summary["estimate"][0] == share
    assert sweep_here(file, seeds=2, at_least={"met": 1}).summary("met")["estimate"][0] == 1


@pytest.mark.parametrize("model", ["first_run", partial(queue, keep="events")])
def test_recording_of_a_row_has_the_warm_up_and_so_the_figures_of_that_row(model):
    results = sweep_here(model, seeds=1, until=3, warm_up=2)
    run = results.recording(0)
    assert lab.percentiles(run).frame["p99"].item() == pytest.approx(results.frame["p99"].item())
    assert lab.reproduce(run).identical
    again = lab.replay(run, overrides={})
    assert not lab.compare(run, again).findings
