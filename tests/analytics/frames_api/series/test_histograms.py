"""Histogram, cumulative distribution and heat map, against numpy and scipy."""

import numpy as np
import polars as pl
import pytest
from scipy import stats

from foundation_lab.analytics import cdf, heat_map, histogram, red_metrics


@pytest.fixture
def calls():
    chance = np.random.default_rng(7)
    return pl.DataFrame(
        {
            "time": chance.uniform(0, 600, 900),
            "service": chance.choice(["db", "web"], 900),
            "duration": np.round(chance.lognormal(0, 1, 900), 2),
            "outcome": chance.choice(["ok", "error", "rejected"], 900, p=[0.8, 0.1, 0.1]),
        }
    )


@pytest.mark.parametrize("bins", [10, [0.0, 0.5, 1.0, 3.0]])
def test_a_histogram_is_that_of_numpy(calls, bins):
    found = histogram(calls, by="service", bins=bins)
    edges = np.histogram_bin_edges(calls["duration"], bins)
    for (service,), part in calls.partition_by("service", as_dict=True).items():
        counts = np.histogram(part["duration"], edges)[0]
        mine = found.filter(service=service)
        assert mine["count"].to_list() == counts.tolist()
        assert mine["low"].to_list() == pytest.approx(edges[:-1])
        assert mine["share"].to_list() == pytest.approx(counts / counts.sum())


def test_logarithmic_intervals_have_equal_ratios_and_leave_out_zeros(calls):
    found = histogram(pl.concat([calls, calls.with_columns(duration=0.0)]), bins=8, scale="log")
    ratios = (found["high"] / found["low"]).to_list()
    assert ratios == pytest.approx([ratios[0]] * 8)
    assert found["count"].sum() == 900


def test_a_cumulative_distribution_is_that_of_scipy(calls):
    found = cdf(calls, by="service")
    assert found["service"].unique(maintain_order=True).to_list() == [
        *calls["service"].unique(maintain_order=True)
    ]
    for (service,), part in calls.partition_by("service", as_dict=True).items():
        expected = stats.ecdf(part["duration"].to_numpy()).cdf
        mine = found.filter(service=service)
        assert mine["value"].to_list() == expected.quantiles.tolist()
        assert mine["share"].to_list() == pytest.approx(expected.probabilities)


def test_a_heat_map_is_the_histogram_of_each_window(calls):
    found = heat_map(calls, window="2m", bins=6)
    edges = np.histogram_bin_edges(calls["duration"], 6)
    counts = np.histogram2d(calls["time"], calls["duration"], [np.arange(0, 601, 120), edges])[0]
    assert found["count"].to_numpy().reshape(5, 6).tolist() == counts.tolist()
    assert found["time"].unique().sort().to_list() == [0, 120, 240, 360, 480]


def test_errors_count_for_the_rate_but_not_for_the_latency(calls):
    found = red_metrics(calls, window=60, by="service", q=[0.9])
    (row,) = found.filter(service="db", time=120.0).to_dicts()
    window = calls.filter(pl.col("time") >= 120, pl.col("time") < 180, service="db")
    answered = window.filter(outcome="ok")["duration"]
    assert row["rate"] == pytest.approx(len(window) / 60)
    assert row["error_ratio"] == pytest.approx(1 - len(answered) / len(window))
    assert row["p90"] == pytest.approx(np.quantile(answered, 0.9))


@pytest.mark.parametrize("success", [200, True])
def test_a_success_may_have_another_value(success):
    outcomes = [200, 500] if success == 200 else [True, False]
    calls = pl.DataFrame({"time": [0, 1], "duration": [1.0, 2.0], "status": outcomes})
    found = red_metrics(calls, outcome="status", success=success)
    assert found.select("error_ratio", "mean").rows() == [(0.5, 1.0)]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"bins": 0}, "bins=0 .* integer >= 1"),
        ({"bins": [3, 1]}, "increasing order"),
        ({"scale": "square"}, "one of: linear, log"),
        ({"by": "low"}, "'low' is not a column"),
    ],
)
def test_impossible_intervals_are_refused(calls, options, message):
    with pytest.raises(ValueError, match=message):
        histogram(calls, **options)


def test_an_outcome_of_another_type_is_refused_with_the_remedy(calls):
    with pytest.raises(ValueError, match="success=200 cannot be compared"):
        red_metrics(calls, success=200)
