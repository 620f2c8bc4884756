"""Percentiles, trends and series across seeds, held against the runs themselves."""

import numpy as np
import polars as pl
import pytest
from scipy import stats

from foundation_lab import analytics, lab
from foundation_lab.analytics.series.seed_means import mean_of
from foundation_lab.experiments.sweep.experiment import SameRuns
from tests.experiments.harness.models import sweep_here
from tests.experiments.sweep.reruns.models import (
    analysed,
    clinic,
    listed,
    outages,
    shop,
)


@pytest.fixture(scope="module")
def runs():
    """The runs with an outage."""
    return [outages().recording({"outage": 1.0, "seed": seed}) for seed in range(4)]


def test_percentiles_are_those_of_all_runs_for_each_setting_and_stream(runs):
    found = analysed("percentiles").frame
    assert set(found["outage", "stream"].rows()) == {
        (None, "orders"), (None, "search"), (1.0, "orders"), (1.0, "search")
    }  # fmt: skip
    successes = (run.requests.filter(service="orders", outcome="ok") for run in runs)
    row = found.filter(outage=1.0, stream="orders").row(0, named=True)
    assert row["p99"] == pytest.approx(pl.concat(successes)["duration"].quantile(0.99), rel=0.016)
    assert row["p99_low"] < row["p99"] < row["p99_high"]


def test_percentiles_take_further_groups_or_services(runs):
    results = sweep_here(shop, seeds=1, until=20, overrides={"outage": 1.0})
    by_outcome = lab.percentiles(results, by="outcome").frame.filter(outcome="error")
    failed = (runs[0].requests["outcome"] == "error").sum()
    assert by_outcome["stream", "count"].rows() == [("orders", failed)]
    assert "db" in lab.percentiles(results, by="service").frame["service"]


def test_drifts_in_both_directions_are_no_trend_of_the_system():
    found = lab.trends(listed(lambda seed, times: 2 + (-1) ** seed * times / 400, seeds=4))
    assert found.outcome != "found"


def test_overload_of_a_few_seeds_is_counted():
    found = lab.trends(listed(lambda seed, times: 1 + (seed < 2) * times / 10, count=100))
    assert found.outcome == "found"
    assert "in 2 of" in str(found)


def test_incident_that_a_slope_does_not_show_is_the_headline():
    found = lab.trends(listed(lambda _, times: 1 + 4 * (abs(times - 200) < 30), seeds=3))
    assert "temporarily rose" in str(found)


def test_equal_runs_prove_no_trend():
    noise = np.random.default_rng(1).random(100)
    with pytest.warns(SameRuns):
        results = sweep_here(lambda: {"time": range(100), "wait": noise}, seeds=3)
    found = lab.trends(results)
    assert found.outcome == "not found"
    assert "All seeds produced the same run" in str(found)


def test_simpy_model_has_its_slope_in_its_own_unit():
    found = lab.trends(sweep_here(clinic, seeds=3, until=100), column="wait")
    assert found.frame["slope"][0] == pytest.approx(1, rel=0.03)
    assert "/unit" in found.headline


def test_series_are_means_across_seeds(runs):
    of_window = {"series": "open work of orders", "time": 2.0}
    row = analysed("time_series").filter(outage=1.0, **of_window).row(0, named=True)
    values = [analytics.time_series(run).filter(**of_window)["value"][0] for run in runs]
    expected = stats.ttest_1samp(values, 0).confidence_interval()
    assert [row["value"], row["low"], row["high"]] == pytest.approx([np.mean(values), *expected])


@pytest.mark.parametrize(("measure", "metric"), [("latency", "mean"), ("failures", "error_rate")])
def test_series_pool_the_work_of_all_seeds(runs, measure, metric):
    series = analysed("time_series").filter(outage=1.0, series=f"{measure} of orders")
    window = series["time"][1] - series["time"][0]
    requests = pl.concat(run.requests.filter(client="orders") for run in runs)
    is_ok = pl.col("outcome") == "ok"
    pooled = requests.group_by(window=pl.col("start") // window).agg(
        mean=pl.col("duration").filter(is_ok).mean(), error_rate=1 - is_ok.mean()
    )
    assert series["value"].to_list() == pytest.approx(pooled.sort("window")[metric].to_list())
    assert (series["low"] <= series["value"]).all()
    assert (series["value"] <= series["high"]).all()


def test_runs_of_different_lengths_get_the_same_windows():
    def model(seed):
        return {"time": np.arange(0, 40, 1 + seed), "queue": np.full(40 // (1 + seed), seed)}

    found = analytics.time_series(sweep_here(model, seeds=2))
    assert found["value", "seeds"].unique().rows() == [(0.5, 2)]


@pytest.mark.parametrize(("least", "reaches_below_zero"), [(0, False), (-0.1, True)])
def test_band_reaches_below_zero_only_if_a_value_does(least, reaches_below_zero):
    mean, low, high, _ = mean_of(np.array([least, 0, 9]))
    assert low <= 0 < mean < high
    assert (low < 0) == reaches_below_zero
