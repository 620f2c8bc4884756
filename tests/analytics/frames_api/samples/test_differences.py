"""The difference of a quantile, against resampling and against how often its interval is right."""

import numpy as np
import polars as pl
import pytest
from scipy import stats

from foundation_lab.analytics import compare, compare_samples, conclusion, quantile_difference


def frame(values):
    return pl.DataFrame({"duration": values})


@pytest.mark.parametrize("q", [0.5, 0.9, 0.99])
def test_interval_agrees_with_the_bootstrap(q):
    chance = np.random.default_rng(3)
    first, second = chance.lognormal(0, 1, 2000), chance.lognormal(0.2, 1, 3000)
    found = quantile_difference(frame(first), frame(second), q=q)
    resampled = [
        np.quantile(chance.choice(second, 3000), q) - np.quantile(chance.choice(first, 2000), q)
        for _ in range(1500)
    ]
    assert found.difference == pytest.approx(np.quantile(second, q) - np.quantile(first, q))
    error = (found.high - found.low) / 2 / stats.norm.ppf(0.975)
    assert error == pytest.approx(np.std(resampled), rel=0.15)


def test_false_positive_rate_matches_the_confidence_level():
    chance = np.random.default_rng(4)
    wrong = sum(
        quantile_difference(
            frame(chance.exponential(1, 800)), frame(chance.exponential(1, 800)), q=0.9
        ).is_significant
        for _ in range(400)
    )
    assert stats.binomtest(wrong, 400, 0.05).pvalue > 0.001


def test_superiority_agrees_with_the_mann_whitney_statistic():
    chance = np.random.default_rng(5)
    first, second = chance.integers(0, 9, 300), chance.integers(1, 12, 200)
    found = quantile_difference(frame(first), frame(second), q=0.5)
    u = stats.mannwhitneyu(second, first).statistic
    assert found.superiority == pytest.approx(u / (300 * 200))


@pytest.mark.parametrize(
    ("rows", "options", "message"),
    [
        (50, {}, "needs at least 200.* a longer run"),
        (50, {"q": 99}, "0.99 for the 99th percentile"),
        (50, {"q": 0.5, "confidence": 95}, "confidence=95 .* > 0 and < 1"),
        (50, {"column": "latency"}, "'latency' is not a column"),
    ],
)
def test_invalid_input_is_rejected(rows, options, message):
    with pytest.raises(ValueError, match=message):
        quantile_difference(frame(range(rows)), frame(range(rows)), **options)


def test_infinite_values_are_ignored():
    values = np.arange(100.0)
    found = quantile_difference(frame([*values, np.inf]), frame([-np.inf, *values]), q=0.5)
    assert found == quantile_difference(frame(values), frame(values), q=0.5)


def test_interval_allows_for_neighbours_whatever_the_time_column_is_called():
    values = np.random.default_rng(5).normal(size=2000).cumsum()
    alike = frame(values).with_row_index("time")
    other = alike.with_columns(pl.col("duration").reverse())
    expected = quantile_difference(alike, other, q=0.5)
    assert expected.high > 3 * quantile_difference(frame(values), frame(values), q=0.5).high
    for name in ("timestamp", "start"):
        named = [rows.rename({"time": name}) for rows in (alike, other)]
        assert quantile_difference(*named, q=0.5) == expected
        assert compare(*named, q=[0.5])["high"][1] == expected.high
    with pytest.raises(ValueError, match="time='tiem' is not a column"):
        compare(alike, alike, time="tiem")


@pytest.mark.parametrize(("factor", "expected"), [(1, "not found"), (1.3, "found"), (0.7, "found")])
def test_difference_is_found_if_its_interval_excludes_zero(factor, expected):
    chance = np.random.default_rng(6)
    first = chance.lognormal(0, 0.3, 500)
    second = chance.permutation(first)
    found = compare_samples(frame(first), frame(factor * second), "duration")
    assert conclusion(found).outcome == expected
