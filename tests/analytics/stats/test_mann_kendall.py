"""The Mann-Kendall test, against its formulas and on series without a trend."""

import itertools
import math

import numpy as np
import pytest
from hypothesis import given, strategies as st
from scipy import stats
from scipy.signal import lfilter

from foundation_lab.analytics.stats.mann_kendall import trend_direction, trend_test

SEED = 20_260_103


def direction(values):
    return trend_direction(np.arange(len(values), dtype=float), np.array(values, float), 0.95)


def p_value(values):
    return trend_test(np.arange(len(values), dtype=float), values)[1]


def test_p_value_of_a_long_series_agrees_with_the_mann_kendall_formula():
    values = np.round(0.02 * np.arange(100) + np.random.default_rng(SEED).normal(size=100), 1)
    score = sum(np.sign(b - a) for a, b in itertools.combinations(values, 2))
    ties, n = np.unique(values, return_counts=True)[1], len(values)
    variance = (n * (n - 1) * (2 * n + 5) - sum(t * (t - 1) * (2 * t + 5) for t in ties)) / 18
    expected = math.erfc(abs(score) / math.sqrt(variance) / math.sqrt(2))
    assert p_value(values) == pytest.approx(expected, rel=1e-6)


def test_false_positive_rate_matches_the_confidence_level():
    noise = np.random.default_rng(SEED).normal(size=(400, 30))
    assert 8 <= np.count_nonzero([direction(each) for each in noise]) <= 34  # 5 %, within 3 sigma


@pytest.mark.parametrize("likeness", [0.5, 0.9])
def test_series_whose_neighbours_are_alike_rarely_seem_to_have_a_trend(likeness):
    noise = lfilter([1.0], [1.0, -likeness], np.random.default_rng(SEED).normal(size=(100, 400)))
    wrong = sum(direction(each[200:]) != 0 for each in noise)
    assert stats.binomtest(wrong, 100, 0.07).pvalue > 0.01


def test_outliers_and_ties_do_not_hide_a_trend():
    assert direction([0, 1, 2, 1e9, *range(4, 21)]) == direction(np.arange(40) // 5) == 1


def test_constants_rounding_errors_and_single_instants_have_no_trend():
    assert direction([7.0] * 6) == direction(7 + 1e-15 * np.arange(20)) == 0
    assert trend_direction(np.zeros(6), np.arange(6.0), 0.95) == 0


@given(st.lists(st.integers(-50, 50), min_size=5, max_size=25))
def test_negated_series_has_the_opposite_trend(values):
    assert direction([-value for value in values]) == -direction(values)


@pytest.mark.parametrize(("waves", "is_correlated"), [(19, True), (23, False)])
def test_p_value_grows_only_for_a_significant_autocorrelation(waves, is_correlated):
    # Neighbours correlate by about 0.35 and 0.12, and 100 values need 0.196.
    times = np.arange(100.0)
    values = np.sin(2 * np.pi * waves * times / 100 + 0.3) + times / 1000
    is_plain = p_value(values) == pytest.approx(stats.kendalltau(times, values).pvalue)
    assert is_plain != is_correlated


def test_autocorrelation_counts_even_if_the_plain_p_value_underflows():
    values = lfilter([1], [1, -0.9995], np.random.default_rng(SEED).normal(size=(8, 10_000)))
    extreme = [each for each in values if stats.kendalltau(range(10_000), each).pvalue == 0]
    assert min(map(p_value, extreme)) > 0.001


def test_p_value_of_an_autoregressive_series_agrees_with_the_corrected_variance():
    n = 100
    values = lfilter([1], [1, -0.5], [0, *np.random.default_rng(2).normal(size=n - 1)])
    places, ranks = np.arange(n), stats.rankdata(values)
    rest = ranks - np.polyval(np.polyfit(places, ranks, 1), places)
    unbiased = (n * (rest[1:] @ rest[:-1]) / (rest @ rest) + 2) / (n - 4)
    inflation = 1 + 2 / (n * (n - 1) * (n - 2)) * sum(
        (n - k) * (n - k - 1) * (n - k - 2) * 6 / np.pi * np.arcsin(unbiased**k / 2)
        for k in range(1, n)
    )
    score = stats.norm.isf(stats.kendalltau(places, values).pvalue / 2) / np.sqrt(inflation)
    assert p_value(values) == pytest.approx(2 * stats.t.sf(score, n / inflation - 2))
