"""The formulas of the intervals, against figures that are computed by hand or with SciPy."""

import math

import numpy as np
import pytest
from scipy import stats

from foundation_lab.analytics.stats import autocorrelation
from foundation_lab.analytics.stats.intervals import (
    is_too_short,
    mean_error,
    mean_interval,
)


@pytest.fixture
def correlated(monkeypatch):
    """Return a function that sets the correlation time, which is otherwise only estimated."""
    return lambda time: monkeypatch.setattr(
        autocorrelation, "correlation_time", lambda _values: time
    )


def test_error_of_independent_values_is_students():
    values = np.array([1.0, 2, 4, 9])
    assert mean_error(values) == mean_error(values, 0.5) == (pytest.approx(stats.sem(values)), 3)


@pytest.mark.parametrize(("inflation", "batches"), [(3, 20), (13, 4), (50, 2)])
def test_correlated_values_count_as_at_least_two_batches(inflation, batches):
    error = math.sqrt(batches / (batches - 1) * inflation / 100)
    assert mean_error(np.tile([-1.0, 1], 50), inflation) == pytest.approx((error, batches - 1))


def test_interval_of_symmetric_independent_values_is_students(correlated):
    correlated(0.7)
    values = np.arange(9.0)
    expected = stats.t.interval(0.9, 8, loc=4, scale=stats.sem(values))
    assert mean_interval(values, 0.9) == pytest.approx(expected)
    assert mean_interval(np.ones(5), 0.9) == (1, 1)


@pytest.mark.parametrize("sign", [1, -1])
def test_only_the_end_on_the_side_of_the_long_tail_moves_outwards(correlated, sign):
    correlated(3)
    values = np.tile([0.0, 0, 0, 0, 5], 20)  # The mean is 1, and the skewness 1.5.
    error, degrees = mean_error(values, 3.6)  # 100 values understate a time of 3 by a sixth.
    score = stats.t.ppf(0.975, degrees)
    cornish_fisher = 3 * 1.5 / math.sqrt(degrees + 1) * (2 * score**2 + 1) / 6
    ends = 1 - score * error, 1 + (score + cornish_fisher) * error
    assert mean_interval(sign * values, 0.95) == pytest.approx(sorted(sign * end for end in ends))


@pytest.mark.parametrize(
    ("pattern", "count", "time", "expected"),
    [
        ([0, 1], 10, 2, False),
        ([0, 1], 10, 2.1, True),
        ([0, 1], 110, 4, True),
        ([0, 1], 112, 4, False),
        ([0, 0, 0, 0, 5], 335, 4, True),  # Cochran's rule asks for 28 + 25 * 1.5² = 84.25 values.
        ([0, 0, 0, 0, 5], 340, 4, False),
    ],
)
def test_correlated_series_is_too_short_by_cochrans_rule(
    correlated, pattern, count, time, expected
):
    correlated(time)
    assert is_too_short(np.resize(np.array(pattern, float), count)) == expected
