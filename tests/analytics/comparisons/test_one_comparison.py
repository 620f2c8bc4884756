"""Runs, dicts of runs and sweeps get the same comparison, over the period that they all cover."""

import signal
from functools import cache

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.analytics.comparisons import plot as change_plots
from foundation_lab.stream_metrics.open_figures import nearest
from foundation_lab.units.values import OpenFigure

QUIET = {"workers": 0, "progress": False}


def shop(seed=1, *, mean=0.05, slots=4, outage_at=None, pause_at=None, ctrl_c_at=None):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=slots, service_time=fl.exponential(mean))
    fl.Workload(sim, "web", fl.poisson(10), db.request)
    if outage_at is not None:
        fl.inject(sim, db, fl.Outage(start=outage_at, duration=3))
    if pause_at is not None:
        fl.inject(sim, db, fl.Pause(start=pause_at, duration=10))
    if ctrl_c_at is not None:
        sim.call_at(ctrl_c_at, lambda: signal.raise_signal(signal.SIGINT))
    return sim


@cache
def run(warm_up=None, **overrides):
    return lab.run(shop, until=40, warm_up=warm_up, overrides=overrides)


def figure(changes, metric, side="after"):
    return changes.frame.filter(stream="web", metric=metric)[side].item()


def test_each_of_three_runs_is_compared_with_the_first_under_one_ranking():
    runs = {"usual": run(), "slow": run(mean=0.1), "same": run(), "down": run(outage_at=10)}
    found = lab.compare(runs)
    assert {(each.setting, each.measure) for each in found.regressions} == {
        ("slow", "latency"),
        ("down", "errors"),
    }
    assert found.headline.startswith("With `down`, `web` error rate rose")
    for name in "slow", "same", "down":
        own = found.frame.filter(setting=name).drop("setting")
        assert own.equals(lab.compare(runs["usual"], runs[name]).frame)
    assert lab.compare(*runs.values()).frame.drop("setting").equals(found.frame.drop("setting"))
    chart = change_plots.changes(found)
    assert (len(chart.panels), len(chart.lanes)) == (2, 0)  # the outage is not that of `slow`


def test_the_confidence_holds_for_all_runs_together():
    usual, slow = run(), lab.run(run(mean=0.1), seed=2)
    of_three = lab.compare(usual, slow, usual, confidence=0.9).regressions[0]
    of_two = lab.compare(usual, slow, confidence=0.95).regressions[0]
    assert (of_three.low, of_three.high) == pytest.approx((of_two.low, of_two.high))


def test_three_runs_share_one_table_of_objectives():
    runs = {"a": run(), "b": run(mean=0.06), "c": run(outage_at=10)}
    found = lab.compare(
        {k: v.with_objectives(at_most={"error_rate": "1%"}) for k, v in runs.items()}
    )
    verdicts = found.objective_table().select("run", "verdict").rows()
    assert verdicts == [("a", "met"), ("b", "met"), ("c", "missed")]
    assert found.headline.startswith("With `c`, ")


def test_three_dataframes_name_the_one_that_changed(tmp_path):
    usual = pl.DataFrame({"route": ["/cart", "/pay"] * 100, "duration": [0.01, 0.1] * 100})
    slow = usual.with_columns(duration=pl.Series([0.01, 0.3] * 100))
    found = lab.compare({"v1": usual, "v2": usual, "v3": slow})
    assert found.table.select("setting", "slice").rows() == [("v3", "route = /pay")]
    assert "v3" in lab.report(found, tmp_path / "report.md").read_text(encoding="utf-8")


def test_a_sweep_with_one_seed_is_compared_like_its_runs():
    results = lab.sweep(shop, {"outage_at": [None, 10]}, seeds=[1], until=40, **QUIET)
    found = lab.compare(results)
    assert found.frame.drop("setting").equals(lab.compare(run(), run(outage_at=10)).frame)
    assert [each.setting for each in found.regressions] == ["outage_at=10"]


@pytest.mark.parametrize("first", [0, 5, 10, 15])
def test_the_marks_of_a_sweep_are_those_of_its_comparison(first):
    settings, seeds = {"mean": [0.08, 0.0804, 0.082, 0.1]}, range(first, first + 3)
    results = lab.sweep(shop, settings, overrides={"slots": 1}, seeds=seeds, until=20, **QUIET)
    frame, pooled = lab.compare(results).frame, lab.percentiles(results).frame.sort("setting.mean")
    for metric in "p50", "mean", "p99":
        marks = results.summary(metric)["significant"][1:].to_list()
        assert frame.filter(metric=metric)["significant"].to_list() == marks
    assert frame.filter(metric="p99")["after"].to_list() == pooled["p99"][1:].to_list()


@pytest.mark.parametrize("seeds", [1, 3])
def test_larger_values_in_a_list_are_no_loss_of_throughput(seeds):
    def model(seed, factor):
        return {"wait": [factor * (1 + (seed + place) % 7) for place in range(200)]}

    frame = lab.compare(lab.sweep(model, {"factor": [1, 2]}, seeds=seeds, **QUIET)).frame
    assert frame.filter("significant")["metric"].to_list() == ["p50", "mean", "p99"]


def test_an_outage_during_the_warm_up_is_no_regression():
    assert lab.compare(run(), run(outage_at=2)).regressions
    found = lab.compare(run(warm_up=10), run(warm_up=10, outage_at=2))
    assert not found.regressions
    assert figure(found, "error_rate") == 0


@pytest.fixture
def interrupted():
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)

    def at(time, **overrides):
        with pytest.warns(fl.errors.RunInterrupted):
            return lab.run(shop, until=40, overrides={"ctrl_c_at": time, **overrides})

    yield at
    signal.signal(signal.SIGINT, previous)


@pytest.mark.parametrize("fault", [{"outage_at": 30}, {"pause_at": 15}])
def test_an_interrupted_run_does_not_differ_from_the_whole_one(interrupted, fault):
    whole, part = run(**fault), interrupted(20, **fault)
    for found in lab.compare(whole, part), lab.compare(part, whole):
        assert not found.findings
        assert found.frame["before"].equals(found.frame["after"])
        assert figure(found, "error_rate", "before") in {0, None}


@pytest.mark.filterwarnings("ignore::foundation_lab.errors.RunInterrupted")
@pytest.mark.usefixtures("interrupted")
def test_an_interrupted_sweep_is_compared_over_the_seeds_that_both_settings_have():
    def model(seed, slots):
        return shop(seed, slots=slots, ctrl_c_at=1 if (seed, slots) == (3, 60) else None)

    found = lab.compare(lab.sweep(model, {"slots": [50, 60]}, seeds=[1, 2, 3], until=10, **QUIET))
    assert found.frame["before"].equals(found.frame["after"])
    assert found.cautions


def test_work_that_a_pause_holds_at_an_interruption_has_bounds(interrupted):
    found = lab.compare(run(), interrupted(20, pause_at=15))
    assert figure(found, "p99") is None
    assert [each.measure for each in found.regressions] == ["wait"]


def test_a_change_before_an_interruption_is_found(interrupted):
    part = interrupted(20, outage_at=10)
    found = lab.compare(run(outage_at=30), part)
    assert [each.measure for each in found.findings] == ["errors"]
    assert figure(found, "error_rate", "before") == 0
    assert figure(found, "error_rate") == pytest.approx((part.requests["outcome"] != "ok").mean())


def test_a_backlog_that_is_still_draining_has_bounds():
    overloaded = run(mean=20, slots=1)
    found = lab.compare(run(), overloaded)
    p99 = found.frame.filter(stream="web", metric="p99").row(0, named=True)
    assert (p99["after"], p99["after_at_most"]) == (None, None)
    assert p99["after_at_least"] == lab.percentiles(overloaded).frame["p99_at_least"].item()
    assert found.regressions
    assert "errors" not in found.table["measure"]
    assert "at least" in str(found)


def test_bounds_that_overlap_show_no_change():
    found = lab.compare(run(mean=20, slots=1), run(mean=40, slots=1))
    marked = found.frame.filter("significant", stream="web")["metric"]
    assert {"error_rate", "p50", "mean", "p99"}.isdisjoint(marked)
    assert {"errors", "latency", "tail"}.isdisjoint(found.table["measure"])


@pytest.mark.parametrize(("other", "change"), [(0.5, (1, 0.5)), (2, (1, 1)), (4, (3, 4))])
def test_a_change_is_taken_from_the_nearer_bound(other, change):
    assert nearest(OpenFigure.between(1, 3), other) == change
