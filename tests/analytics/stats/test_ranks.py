"""Ranks, Kendall's test and the median slope, against scipy."""

import numpy as np
import polars as pl
import pytest
from scipy import stats

from foundation_lab.analytics import trend
from foundation_lab.analytics.stats.ranks import kendall_test, median_slope, ranked


def series(count):
    """Yield times and values, with and without ties in each."""
    random = np.random.default_rng(count)
    steps = np.arange(count, dtype=float)
    noisy = random.normal(size=count) + steps / count
    one_swap = np.array([1, 0, *steps[2:]])
    for times in (steps, random.permutation(steps), steps // 3):
        for values in (noisy, -noisy, (2 * noisy).round(), steps, -one_swap, steps % 2):
            yield times, values


@pytest.mark.parametrize("count", [5, 8, 33, 34, 129, 5000])
def test_kendalls_test_is_that_of_scipy(count):
    for times, values in series(count):
        expected = tuple(stats.kendalltau(times, values))
        assert kendall_test(times, values)[:2] == pytest.approx(expected, rel=1e-10, abs=1e-300)


@pytest.mark.parametrize("count", [5, 6, 34, 200])
def test_the_median_slope_and_its_interval_are_those_of_scipy(count):
    for times, values in series(count):
        slope, _, low, high = stats.theilslopes(values, times, alpha=0.9)
        assert median_slope(times, values, stats.norm.ppf(0.95)) == (slope, low, high)


def test_a_slope_has_no_interval_if_nearly_everything_is_tied():
    step = np.array([0.0] * 20 + [1.0])
    np.testing.assert_equal(median_slope(step, 3 * step, 2), (3, np.nan, np.nan))


def test_ranks_are_those_of_scipy():
    for _, values in series(50):
        assert ranked(values).tolist() == stats.rankdata(values).tolist()


def test_the_interval_of_a_trend_narrows_with_the_confidence_also_below_a_half():
    rows = pl.DataFrame({"time": range(100), "value": np.random.default_rng(1).normal(size=100)})
    lows = [trend(rows, confidence=confidence).low for confidence in (0.9, 0.6, 0.3, 0.1)]
    assert lows == sorted(set(lows))


def test_points_of_one_instant_have_no_slope():
    assert np.isnan(median_slope(np.ones(3), np.arange(3.0), 2)).all()


@pytest.mark.parametrize(("count", "swaps"), [(40, 2), (200, 0)])
def test_a_long_series_that_is_nearly_in_order_has_the_p_value_of_scipy(count, swaps):
    times, values = np.arange(count), np.arange(count)
    values[: 2 * swaps] ^= 1
    expected = stats.kendalltau(times, values).pvalue
    assert kendall_test(times, values)[1] == pytest.approx(expected, rel=1e-9, abs=1e-300)
