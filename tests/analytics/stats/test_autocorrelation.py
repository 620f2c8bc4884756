"""Correlation times and the test of normality, against their definitions."""

import numpy as np
import pytest
from scipy import signal

from foundation_lab.analytics.stats.autocorrelation import (
    autocorrelations,
    correlation_time,
    summed,
)
from foundation_lab.analytics.stats.permutations import evidence_by_row, is_about_normal


def autoregression(correlation, count):
    return signal.lfilter([1], [1, -correlation], np.random.default_rng(1).normal(size=count))


@pytest.mark.parametrize("correlation", [0, 0.5, 0.9, 0.999])
def test_shortcut_for_a_long_series_gives_the_same_correlation_time(correlation):
    values = autoregression(correlation, 5_000)
    assert correlation_time(values) == pytest.approx(summed(autocorrelations(values)))


def test_fewer_than_four_values_and_rounding_errors_count_as_independent():
    assert [correlation_time(np.arange(float(count))) for count in (3, 4)] == pytest.approx(
        [1, 1.5]
    )
    steps = np.repeat([0.0, 1], 50)
    assert correlation_time(1 + 0.9e-12 * steps) == 1 < correlation_time(1 + 1.5e-12 * steps)


@pytest.mark.parametrize(
    ("counts", "expected"),
    [
        pytest.param({0: 61, 1: 39}, True, id="skewness 0.45"),
        pytest.param({0: 63, 1: 37}, False, id="skewness 0.54"),
        pytest.param({0: 37, 1: 63}, False, id="skewness -0.54"),
        pytest.param({-1: 13, 0: 74, 1: 13}, True, id="kurtosis 3.8"),
        pytest.param({-1: 12, 0: 76, 1: 12}, False, id="kurtosis 4.2"),
    ],
)
def test_values_are_about_normal_if_they_are_symmetric_and_have_light_tails(counts, expected):
    assert is_about_normal(np.repeat(list(counts), list(counts.values())).astype(float)) == expected


@pytest.mark.parametrize("agreeing", [60, 80, 98])
def test_evidence_of_two_fair_coins_is_the_g_statistic_of_their_agreement(agreeing):
    first = np.tile([-1.0, 1], 50)
    second = np.where(np.arange(100) < agreeing, first, -first)
    g = 2 * sum(count * np.log(count / 50) for count in (agreeing, 100 - agreeing))
    found = evidence_by_row(np.array([first, first]), np.array([second, -second]))
    assert found == pytest.approx([g, g], abs=2e-3)
