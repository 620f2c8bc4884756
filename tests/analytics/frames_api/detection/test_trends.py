import itertools
import math

import numpy as np
import polars as pl
import pytest
from hypothesis import given, strategies as st
from scipy import stats
from scipy.signal import lfilter

from foundation_lab import analytics, lab
from foundation_lab.analytics import Trend, correlations, trend, trends
from foundation_lab.analytics.display import about_of

SEED = 20_260_103


def series(values: list[float], step: float = 1.0) -> pl.DataFrame:
    return pl.DataFrame({"time": [step * row for row in range(len(values))], "value": values})


def test_slope_is_per_second() -> None:
    found = trend(series([4.0 - 0.5 * row for row in range(20)], step=10.0))
    assert found.direction == "decreasing"
    assert (found.slope_per_second, found.low, found.high) == pytest.approx((-0.05, -0.05, -0.05))
    assert found.tau == pytest.approx(-1.0)


def test_tau_and_slope_agree_with_a_direct_computation_over_all_pairs() -> None:
    rng = np.random.default_rng(SEED)
    values = (0.3 * np.arange(40) + rng.normal(0.0, 5.0, 40)).tolist()
    found = trend(series(values))
    pairs = list(itertools.combinations(enumerate(values), 2))
    slopes = [(b - a) / (j - i) for (i, a), (j, b) in pairs]
    assert found.slope_per_second == pytest.approx(np.median(slopes))
    assert found.tau == pytest.approx(sum(np.sign(slopes)) / len(pairs))
    assert found.low < found.slope_per_second < found.high


def test_p_value_of_a_long_series_agrees_with_the_mann_kendall_formula() -> None:
    rng = np.random.default_rng(SEED)
    values = np.round(0.02 * np.arange(100) + rng.normal(0.0, 1.0, 100), 1).tolist()
    score = sum(np.sign(b - a) for a, b in itertools.combinations(values, 2))
    ties = np.unique(values, return_counts=True)[1]
    n = len(values)
    variance = (n * (n - 1) * (2 * n + 5) - sum(t * (t - 1) * (2 * t + 5) for t in ties)) / 18
    expected = math.erfc(abs(score) / math.sqrt(variance) / math.sqrt(2))
    assert trend(series(values)).p_value == pytest.approx(expected, rel=1e-6)


@pytest.mark.parametrize(
    ("count", "fewest", "most"), [(80, 1, 10), pytest.param(400, 8, 34, marks=pytest.mark.trials)]
)
def test_false_positive_rate_matches_the_confidence_level(count, fewest, most) -> None:
    rng = np.random.default_rng(SEED)
    found = [trend(series(rng.normal(size=30).tolist())).direction for _ in range(count)]
    false_alarms = sum(direction != "none" for direction in found)
    assert fewest <= false_alarms <= most  # about three standard deviations around 5 %


def test_slope_is_robust_to_an_outlier() -> None:
    values = [float(row) for row in range(21)]
    values[3] = 1e9
    assert trend(series(values)).slope_per_second == pytest.approx(1.0)


def test_constant_series_has_no_trend() -> None:
    assert trend(series([7.0] * 6)) == Trend("none", 1.0, 0.0, 0.0, 0.0, 0.0, 6)


def test_series_with_many_ties_can_have_a_trend() -> None:
    found = trend(series([float(row // 5) for row in range(40)]))
    assert found.direction == "increasing"
    assert found.slope_per_second == pytest.approx(0.2, rel=0.1)


def test_slope_tolerates_values_at_the_same_instant() -> None:
    points = pl.DataFrame({"time": [0.0, 0.0, 1.0, 1.0, 2.0, 2.0], "value": [0, 0, 2, 2, 4, 4]})
    found = trend(points)
    assert found.slope_per_second == pytest.approx(2.0)
    assert found.direction == "increasing"


@given(
    values=st.lists(st.integers(-50, 50), min_size=5, max_size=25),
    shift=st.integers(-1000, 1000),
)
def test_negated_series_has_the_opposite_trend(values: list[int], shift: int) -> None:
    found = trend(series([float(value) for value in values]))
    mirrored = trend(series([float(shift - value) for value in values]))
    assert mirrored.tau == pytest.approx(-found.tau)
    assert mirrored.slope_per_second == pytest.approx(-found.slope_per_second)
    assert mirrored.p_value == pytest.approx(found.p_value)
    assert found.low <= found.slope_per_second <= found.high


def test_null_and_nan_are_ignored() -> None:
    values = [0.0, None, 1.0, math.nan, 2.0, 3.0, 4.0]
    points = pl.DataFrame({"time": [0.0, 9.0, 1.0, 9.0, 2.0, 3.0, 4.0], "value": values})
    assert trend(points).count == 5
    assert trend(points).slope_per_second == pytest.approx(1.0)


def test_too_few_points_are_rejected_with_the_minimum() -> None:
    with pytest.raises(ValueError, match=r"column='value' has 4 values.* at least 5"):
        trend(series([1.0, 2.0, 3.0, 4.0]))


def test_a_long_series_is_averaged_for_its_slope_only() -> None:
    rng = np.random.default_rng(SEED)
    values = 0.01 * np.arange(7001) + rng.normal(0.0, 5.0, 7001)
    found = trend(series(values.tolist(), step=2.0))
    assert found.count == 7001
    assert found.tau == pytest.approx(stats.kendalltau(np.arange(7001), values).statistic)
    assert found.low < 0.005 < found.high
    assert found.slope_per_second == pytest.approx(0.005, rel=0.02)


@pytest.mark.parametrize("likeness", [0.5, 0.9])
def test_series_whose_neighbours_are_alike_rarely_seem_to_have_a_trend(likeness) -> None:
    rng = np.random.default_rng(SEED)
    noise = lfilter([1.0], [1.0, -likeness], rng.normal(size=(100, 400)))[:, 200:]
    table = pl.DataFrame(
        {
            "time": np.tile(np.arange(200.0), 100),
            "run": np.repeat(np.arange(100), 200),
            "value": noise.ravel(),
        }
    )
    wrong = trends(table, by="run").filter(pl.col("direction") != "none").height
    assert stats.binomtest(wrong, 100, 0.07).pvalue > 0.01


def test_points_at_a_single_instant_are_rejected() -> None:
    with pytest.raises(ValueError, match=r"same timestamp .time=0.0"):
        trend(series([1.0, 2.0, 3.0, 4.0, 5.0], step=0.0))


def test_rounding_of_constant_durations_is_neither_a_trend_nor_a_correlation():
    rates = {"workloads.visitors.arrivals.rate": 0.1, "workloads.buyers.arrivals.rate": 1}
    calls = lab.run("shop", until=300, overrides=rates).calls
    mail = calls.filter(service="mail")
    assert mail["duration"].n_unique() > 1, "50 ms each, but for rounding"
    assert (trend(mail).tau, trend(mail).p_value) == (0, 1)
    pairs = correlations(calls, "duration", by="service", window=10)
    of_mail = pairs.filter((pl.col("first") == "mail") | (pl.col("second") == "mail"))
    assert of_mail["correlation"].unique().to_list() == [None]


@pytest.mark.parametrize(("waves", "is_correlated"), [(19, True), (23, False)])
def test_p_value_and_interval_widen_only_for_a_significant_autocorrelation(waves, is_correlated):
    # Neighbours correlate by about 0.35 and 0.12, and 100 values need 0.196.
    times = np.arange(100.0)
    values = np.sin(2 * np.pi * waves * times / 100 + 0.3) + times / 1000
    found = trend(pl.DataFrame({"time": times, "value": values}), "value", 0.9)
    plain = stats.theilslopes(values, times, alpha=0.9)
    as_if_independent = stats.kendalltau(times, values).pvalue, plain.low_slope, plain.high_slope
    assert (
        (found.p_value, found.low, found.high) != pytest.approx(as_if_independent)
    ) == is_correlated
    assert found.low <= plain.low_slope < plain.high_slope <= found.high


def wandering(seed: int, count: int, likeness: float) -> pl.DataFrame:
    """Return a skewed series without a trend, whose neighbours are alike."""
    noise = lfilter([1.0], [1.0, -likeness], np.random.default_rng(seed).normal(size=count))
    return series(np.exp(noise / noise.std()).tolist())


@pytest.mark.parametrize(("count", "likeness"), [(40, 0.9), (400, 0.98)])
def test_interval_includes_zero_exactly_if_there_is_no_trend(count, likeness):
    for seed in range(30):
        found = trend(wandering(seed, count, likeness))
        assert (found.low < 0 < found.high) == (found.direction == "none"), seed


def test_interval_of_a_long_series_includes_zero_if_only_its_averages_rise():
    growing = np.arange(1.0, 1601)
    found = trend(series(np.column_stack([-growing, 3 * growing]).ravel().tolist()))
    assert found.direction == "none"
    assert found.low <= 0 < found.high


def test_queue_that_grows_without_end_has_an_interval_around_its_drift():
    found = trend(series(np.random.default_rng(SEED).normal(0.2, 1, 1500).cumsum().tolist()))
    assert found.direction == "increasing"
    assert 0.05 < found.low < 0.2 < found.high < 0.3


def test_autocorrelation_counts_even_if_the_plain_p_value_underflows():
    values = lfilter([1], [1, -0.9995], np.random.default_rng(SEED).normal(size=(8, 10_000)))
    extreme = [each for each in values if stats.kendalltau(range(10_000), each).pvalue == 0]
    assert extreme
    assert all(trend(series(each)).p_value > 0.001 for each in extreme)


def test_p_value_of_an_autoregressive_series_agrees_with_the_corrected_variance():
    n, likeness, values = 100, 0.5, [0.0]
    for step in np.random.default_rng(2).normal(size=n - 1):
        values.append(likeness * values[-1] + step)
    places, ranks = np.arange(n), stats.rankdata(values)
    rest = ranks - np.polyval(np.polyfit(places, ranks, 1), places)
    unbiased = (n * (rest[1:] @ rest[:-1]) / (rest @ rest) + 2) / (n - 4)
    inflation = 1 + 2 / (n * (n - 1) * (n - 2)) * sum(
        (n - k) * (n - k - 1) * (n - k - 2) * 6 / np.pi * np.arcsin(unbiased**k / 2)
        for k in range(1, n)
    )
    score = stats.norm.isf(stats.kendalltau(places, values).pvalue / 2) / np.sqrt(inflation)
    expected = 2 * stats.t.sf(score, n / inflation - 2)
    assert trend(pl.DataFrame({"time": places, "value": values})).p_value == pytest.approx(expected)


def test_headline_names_the_group_with_a_trend():
    rising = pl.DataFrame({"time": range(20), "value": range(20), "service": "db"})
    rows = pl.concat([rising, rising.with_columns(pl.col("value") * 0, service=pl.lit("web"))])
    assert about_of(analytics.trends(rows, by="service")).lead[0].startswith("`db` gradually")
