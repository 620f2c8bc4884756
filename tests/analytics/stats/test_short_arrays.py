"""The shortcuts for short arrays agree with numpy to the last digit."""

import numpy as np
import pytest

from foundation_lab.analytics.stats.short_arrays import (
    index_pairs,
    median,
    of_parts,
    quantiles_of,
    row_means,
    row_medians,
)
from foundation_lab.recording.aggregates.sketch import Sample, SampleBatch
from foundation_lab.stream_metrics.durations import percentiles_of

QUANTILES = [0, 0.1, 0.25, 0.5, 0.9, 0.99, 0.9995, 1]


@pytest.fixture(params=[1, 2, 3, 16, 31, 300, 2_001])
def values(request):
    return np.random.default_rng(request.param).normal(size=request.param)


def test_medians_and_quantiles(values):
    assert median(values) == np.median(values)
    assert quantiles_of(values, QUANTILES) == pytest.approx(np.quantile(values, QUANTILES), 1e-15)
    assert percentiles_of(values, QUANTILES) == pytest.approx(np.quantile(values, QUANTILES))


def test_a_median_is_unknown_without_values_or_with_nan():
    assert np.isnan([median(np.array([])), median(np.array([1, np.nan, 2]))]).all()


def test_infinite_values_keep_their_percentiles():
    values = np.array([1, 2, np.inf, np.inf])
    assert percentiles_of(values, [0, 0.5, 0.9]) == [1, np.inf, np.inf]


def test_statistics_of_parts(values):
    count = min(15, len(values))
    parts = np.array_split(values, count)
    assert of_parts(values, count, row_means).tolist() == [part.mean() for part in parts]
    assert of_parts(values, count, row_medians).tolist() == [np.median(part) for part in parts]


@pytest.mark.parametrize("count", [0, 1, 2, 7])
def test_index_pairs(count):
    np.testing.assert_equal(index_pairs(count), np.triu_indices(count, 1))


def test_samples_of_many_arrays_equal_those_of_each(values):
    arrays = [values, np.empty(0), np.array([-np.inf, 0.0, np.inf]), -values[:5], np.empty(0)]
    assert SampleBatch(arrays)[:] == [Sample.of(each) for each in arrays]
