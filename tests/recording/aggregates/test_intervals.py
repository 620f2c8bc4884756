"""Each interval and test against scipy or its closed form."""

import math

import numpy as np
import pytest
from scipy import stats

from foundation_lab.recording.aggregates import intervals
from foundation_lab.recording.aggregates.intervals import IntervalEstimate
from foundation_lab.recording.aggregates.sketch import Sample

BUCKET = 1 / 64
"""The relative width of a sketch's widest buckets."""


@pytest.mark.parametrize("confidence", [0.8, 0.95])
@pytest.mark.parametrize("values", [[1.0, 4.0], [-3.0, 0.5, 1.0, -7.0]])
def test_mean_has_students_interval_and_test(values, confidence):
    test = stats.ttest_1samp(values, 0)
    expected = (np.mean(values), *test.confidence_interval(confidence), test.pvalue)
    assert intervals.mean(values, confidence) == pytest.approx(expected)


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ([], IntervalEstimate()),
        ([3.0], IntervalEstimate(3.0)),
        ([1.0, math.inf], IntervalEstimate(math.inf)),
        ([0.1] * 3, IntervalEstimate(0.1, 0.1, 0.1, 0.0)),
        ([0.0] * 3, IntervalEstimate(0.0, 0.0, 0.0, 1.0)),
    ],
)
def test_mean_without_a_spread(values, expected):
    assert intervals.mean(values, 0.95) == expected


def test_share_stays_within_its_range_however_wide_the_interval():
    assert intervals.share([0.0, 1e-3], 0.999999)[1:3] == pytest.approx((0, 1))
    assert intervals.share([1.0, 1.0], 0.95)[:3] == (1, 1, 1)


@pytest.mark.parametrize("share", [0.0, 0.01, 1.0])
def test_rate_of_runs_that_agree_has_the_binomial_interval(share):
    expected = stats.binomtest(round(share * 400), 400).proportion_ci(0.9, method="wilson")
    assert intervals.rate([share] * 2, [100, 300], 0.9)[:3] == pytest.approx((share, *expected))


def test_rate_of_runs_that_differ_has_the_interval_of_their_shares():
    shares = [0.1, 0.5, 0.2]
    assert intervals.rate(shares, [999] * 3, 0.9) == pytest.approx(intervals.share(shares, 0.9))


def test_rate_pools_the_counts():
    assert intervals.rate([1.0, 0.0], [10, 90], 0.9).estimate == pytest.approx(0.1)
    assert intervals.rate([0.5], [10], 0.9) == IntervalEstimate(0.5)


@pytest.mark.parametrize(("hits", "count"), [(0, 7), (1, 7), (6, 7), (7, 7), (1, 1)])
def test_wilson_equals_scipy(hits, count):
    expected = stats.binomtest(hits, count).proportion_ci(0.9, method="wilson")
    assert intervals.wilson(hits, count, 0.9)[:3] == pytest.approx((hits / count, *expected))


@pytest.mark.parametrize(("gains", "losses", "same"), [(8, 2, 10), (1, 6, 3), (2, 2, 0), (2, 0, 0)])
def test_flag_difference_is_that_of_bonett_price_and_mcnemar(gains, losses, same):
    pairs = [(False, True)] * gains + [(True, False)] * losses + [(True, True)] * same
    # The method is Wald's interval of the differences, after adding one gain and one loss.
    differences = np.array([1] * (gains + 1) + [-1] * (losses + 1) + [0] * same)
    error = differences.std() / math.sqrt(len(differences))
    ends = np.clip(stats.norm.interval(0.95, differences.mean(), error), -1, 1)
    p_value = stats.binomtest(gains, gains + losses).pvalue
    expected = ((gains - losses) / len(pairs), *ends, p_value)
    assert intervals.flag_difference(pairs, 0.95) == pytest.approx(expected)
    mirrored = intervals.flag_difference([pair[::-1] for pair in pairs], 0.95)
    assert mirrored[1:3] == pytest.approx(-ends[::-1])


def test_flags_of_fewer_than_two_runs_have_no_interval():
    assert intervals.flag_difference([(True, False)], 0.95) == IntervalEstimate(-1.0)
    assert intervals.flag_difference([], 0.95) == intervals.wilson(0, 0, 0.95) == IntervalEstimate()


@pytest.mark.parametrize(
    ("p_values", "expected"),
    [
        ([0.016, 0.024, 0.049], [True, True, True]),  # Bonferroni would mark only the first
        ([0.017, 0.024, 0.049], [False, False, False]),  # Hochberg would mark all
        ([0.051, 0.001, 0.024], [False, True, True]),
        ([0.026, 0.026, 0.001], [False, False, True]),
        ([None, 0.049, None], [None, True, None]),
    ],
)
def test_holm_steps_down_until_the_first_test_fails(p_values, expected):
    assert intervals.holm(p_values, 0.95) == expected


def test_holm_uses_the_confidence():
    assert intervals.holm([0.25, 0.5], 0.5) == [True, True]


# -- Percentiles -----------------------------------------------------------------------------------


def runs_of(scales, seed=0):
    draw = np.random.default_rng(seed).exponential
    return [draw(scale, 3000 + 500 * at) for at, scale in enumerate(scales)]


@pytest.mark.parametrize("scales", [[1, 1.2, 0.9, 1, 1.1, 3], [3, 3.3, 2.8, 3, 3.1, 1]])
@pytest.mark.parametrize("q", [0.5, 0.9])
def test_percentile_has_woodruffs_interval_of_the_exact_values(scales, q):
    runs = runs_of(scales)
    values = np.concatenate(runs)
    estimate = np.quantile(values, q)
    residuals = np.array([(run < estimate).sum() - q * len(run) for run in runs])
    residuals /= len(values) / len(runs)
    half = stats.t.ppf(0.95, len(runs) - 1) * stats.sem(residuals)
    z = stats.norm.ppf(0.95)
    skew = stats.skew(residuals) * (2 * z * z + 1) / (6 * math.sqrt(len(runs))) / z
    sides = np.array([-1 - max(skew, 0), 1 + max(-skew, 0)]) * half / (q * (1 - q))
    ends = np.quantile(values, stats.logistic.cdf(stats.logistic.ppf(q) + sides))
    found = intervals.percentile([Sample.of(run) for run in runs], q, 0.9)
    assert found[:3] == pytest.approx((estimate, *ends), rel=BUCKET / 2)


def test_interval_of_equal_runs_is_the_bucket_of_the_percentile():
    sample = Sample.of(np.linspace(1, 2, 1001))
    estimate, low, high, _ = intervals.percentile([sample] * 3, 0.3, 0.95)
    assert low < 1.3 < high <= low + BUCKET
    assert estimate == pytest.approx(1.3, abs=BUCKET / 2)


@pytest.mark.parametrize(
    ("sizes", "q", "has_interval"),
    [
        ([10, 10], 0.25, True),
        ([10, 9], 0.25, False),
        ([10, 9], 0.75, False),
        ([99, 0], 0.5, False),
    ],
)
def test_percentile_needs_two_runs_and_five_values_on_each_side(sizes, q, has_interval):
    samples = [Sample.of(np.arange(1.0, size + 1)) for size in sizes]
    assert (intervals.percentile(samples, q, 0.95).low is not None) == has_interval


def test_percentile_of_no_values_is_missing():
    empty = Sample.of(np.array([]))
    assert intervals.percentile([empty], 0.5, 0.95) == IntervalEstimate()
