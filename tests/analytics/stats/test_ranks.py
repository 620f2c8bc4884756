"""Ranks and Kendall's test, against scipy."""

import numpy as np
import pytest
from scipy import stats

from foundation_lab.analytics.stats.ranks import kendall_test, ranked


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


def test_ranks_are_those_of_scipy():
    for _, values in series(50):
        assert ranked(values).tolist() == stats.rankdata(values).tolist()


@pytest.mark.parametrize(("count", "swaps"), [(40, 2), (200, 0)])
def test_a_long_series_that_is_nearly_in_order_has_the_p_value_of_scipy(count, swaps):
    times, values = np.arange(count), np.arange(count)
    values[: 2 * swaps] ^= 1
    expected = stats.kendalltau(times, values).pvalue
    assert kendall_test(times, values)[1] == pytest.approx(expected, rel=1e-9, abs=1e-300)
