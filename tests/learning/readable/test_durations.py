"""Samples as a number or as quantiles, against distributions whose quantiles are known."""

import numpy as np
import pytest
from scipy import stats

from foundation_lab.distributions import quantiles
from foundation_lab.learning.readable.durations import _Sample, describe_durations
from tests.learning.by_hand import MS


def sample(distribution, size=2000):
    """Return evenly spaced quantiles of a distribution of milliseconds, in nanoseconds."""
    return distribution.ppf((np.arange(size) + 0.5) / size) * MS


def two_peaks(size=2000):
    quick, slow = stats.lognorm(0.2, scale=10), stats.lognorm(0.2, scale=100)
    return np.r_[sample(quick, size * 7 // 10), sample(slow, size * 3 // 10)]


def model_of(keys):
    return quantiles(**{key: value for key, value in keys.items() if key != "kind"})


@pytest.mark.parametrize(
    ("deviation", "negligible", "is_constant"),
    [(2.4, 0, True), (2.6, 0, False), (10, 11 * MS, True), (10, 9 * MS, False)],
)
def test_times_that_hardly_vary_are_their_mean(deviation, negligible, is_constant):
    found = describe_durations(np.array([100 - deviation, 100 + deviation]) * MS, negligible)
    assert (found == pytest.approx(0.1)) if is_constant else (found["kind"] == "quantiles")


@pytest.mark.parametrize(("size", "more"), [(499, []), (500, ["p99"])])
def test_log_normal_times_need_only_the_first_quantiles(size, more):
    truth = stats.lognorm(0.5, scale=10)
    found = describe_durations(sample(truth, size))
    assert list(found) == ["kind", "p50", "p90", *more, "largest"]
    assert [found["p50"], found["p90"]] == pytest.approx(truth.ppf([0.5, 0.9]) / 1000, rel=0.005)
    assert found["largest"] == pytest.approx(truth.ppf(1 - 0.5 / size) / 1000, rel=0.005)


@pytest.mark.parametrize(
    ("times", "keys"),
    [
        (sample(stats.expon(scale=10)), "p40 p50 p60 p90 p95 p98 p99 largest"),
        (sample(stats.uniform(10, 90)), "p1 p50 p80 p90 p99 largest"),
        (sample(stats.pareto(1.5, scale=10)), "p10 p25 p50 p90 p95 p98 p99 largest"),
        (two_peaks(), "p1 p50 p60 p75 p80 p85 p90 p95 p99 largest"),
    ],
    ids=["exponential", "uniform", "pareto", "two peaks"],
)
def test_few_quantiles_keep_the_shape_and_the_mean(times, keys):
    found = describe_durations(times)
    model, levels = model_of(found), [0.2, 0.55, 0.85, 0.97]
    assert list(found)[1:] == keys.split()
    assert model.mean == pytest.approx(times.mean() / 1e9, rel=1e-6)
    modelled = [model.at(score) for score in stats.norm.ppf(levels)]
    assert modelled == pytest.approx(np.quantile(times, levels) / 1e9, rel=0.2)


def test_quantiles_are_scaled_by_at_most_two_and_a_half_percent():
    found = describe_durations(np.array([1] * 19 + [1000]) * MS)
    assert abs(found["p50"] / 0.001 - 1) == pytest.approx(0.025)


@pytest.mark.parametrize(
    ("times", "error"),
    [
        (two_peaks(), 0.68235),
        (two_peaks(200), 0.68714),
        (sample(stats.pareto(1.1), 50_000), 1.16838),
    ],
    ids=["with a tail", "too small for a tail", "long tail"],
)
def test_error_of_three_quantiles_stays_as_it_is(times, error):
    """These figures have no closed form. They change only if the measure is changed on purpose."""
    found = _Sample(times / 1e9).error(frozenset({"p50", "p90", "largest"}))
    assert found == pytest.approx(error, rel=1e-4)
