"""Warm-up, batch means, effective sample size and run length, against closed forms and oracles."""

import math

import numpy as np
import polars as pl
import pytest
from hypothesis import given, strategies as st
from scipy import stats
from scipy.signal import lfilter

from foundation_lab.analytics import (
    batch_means,
    confidence_interval,
    effective_sample_size,
    run_length,
    steady_state,
    warm_up,
)


def process(likeness, rows, seed, start=0.0):
    """Return an autoregressive process with mean 0 and its initial value."""
    noise = np.random.default_rng(seed).normal(size=rows)
    return lfilter([1], [1, -likeness], noise) + start * likeness ** np.arange(rows)


@given(st.lists(st.integers(-9, 9), min_size=10, max_size=60))
def test_the_warm_up_is_the_one_with_the_smallest_error(values):
    means = np.array(values[: len(values) // 5 * 5], dtype=float).reshape(-1, 5).mean(1)
    errors = [means[n:].var() / len(means[n:]) for n in range(len(means) // 2 + 1)]
    dropped = warm_up(values)
    assert dropped % 5 == 0
    assert errors[dropped // 5] == pytest.approx(min(errors), abs=1e-9)


def test_a_run_that_begins_far_from_its_steady_state_loses_its_beginning():
    dropped = warm_up(process(0.95, 4000, seed=1, start=200.0))
    assert 60 <= dropped <= 300


@pytest.mark.parametrize("likeness", [-0.5, 0.0, 0.5, 0.9])
def test_the_sample_size_is_that_of_the_closed_form(likeness):
    sizes = [effective_sample_size(process(likeness, 8000, seed)) for seed in range(10)]
    assert np.mean(sizes) == pytest.approx(8000 * (1 - likeness) / (1 + likeness), rel=0.1)


def test_a_run_of_the_wanted_length_has_the_wanted_precision():
    pilot = 10 + process(0.8, 20_000, seed=2)
    needed = run_length(pilot, precision=0.02)
    means = [10 + process(0.8, needed, seed).mean() for seed in range(100, 500)]
    inside = np.mean(np.abs(np.array(means) - 10) <= 0.2)
    assert inside == pytest.approx(0.95, abs=0.03)


def test_the_interval_of_the_steady_state_holds_the_true_mean():
    runs = [
        pl.DataFrame({"value": 10 + process(0.9, 1500, seed, start=30.0)}).with_columns(
            run=pl.lit(seed), time=pl.int_range(pl.len())
        )
        for seed in range(100)
    ]
    found = steady_state(pl.concat(runs), "value", by="run")
    right = found.select(pl.lit(10).is_between("low", "high").sum()).item()
    assert stats.binomtest(right, 100, 0.94).pvalue > 0.01
    assert found["dropped"].median() >= 15
    assert (found["time"] == found["dropped"]).all()


@pytest.mark.parametrize(
    ("values", "options", "message"),
    [
        ([1.0], {}, "pilot run .* at least 2"),
        ([1.0, -1.0], {}, "have a mean of 0"),
        ([1.0, 2.0], {"precision": 0}, "precision=0 .* finite number > 0"),
        ([1.0, np.nan], {}, "values must not contain null, NaN or infinity"),
    ],
)
def test_a_length_that_cannot_be_told_is_refused(values, options, message):
    with pytest.raises(ValueError, match=message):
        run_length(values, **options)


def test_group_with_the_name_of_a_needed_column_is_refused():
    run = pl.DataFrame({"time": [0, 1], "duration": [1.0, 2.0], "value": ["a", "b"]})
    with pytest.raises(ValueError, match="by='value' conflicts with a result column"):
        steady_state(run, by="value")


SEED = 20_260_108


def test_batches_have_equal_length_and_the_first_values_are_dropped() -> None:
    assert batch_means([100.0, *map(float, range(6))], batches=3) == [0.5, 2.5, 4.5]


def test_batch_means_accept_a_series_and_an_array() -> None:
    values = [1.0, 2.0, 3.0, 4.0]
    assert batch_means(pl.Series(values), 2) == batch_means(np.asarray(values), 2) == [1.5, 3.5]


def test_confidence_interval_agrees_with_scipy() -> None:
    values = np.random.default_rng(SEED).normal(3.0, 2.0, 15)
    low, high = stats.ttest_1samp(values, 0.0).confidence_interval(0.9)
    assert confidence_interval(values, 0.9) == pytest.approx((values.mean(), low, high))


def test_batch_intervals_cover_the_true_mean_at_the_confidence_level() -> None:
    rng = np.random.default_rng(SEED)
    hits, naive_hits = 0, 0
    for _ in range(200):
        series = np.empty(4000)
        noise, value = rng.normal(size=4000), 0.0
        for step in range(4000):
            value = 0.8 * value + noise[step]
            series[step] = value
        interval = confidence_interval(batch_means(series))
        hits += interval.low <= 0.0 <= interval.high
        naive = confidence_interval(series)
        naive_hits += naive.low <= 0.0 <= naive.high
    assert 180 <= hits <= 199  # binomial(200, 0.95): mean 190, three standard deviations 9
    assert naive_hits < 150


def test_too_few_values_are_rejected() -> None:
    with pytest.raises(ValueError, match=r"3 values into batches=20"):
        batch_means([1.0, 2.0, 3.0])
    with pytest.raises(ValueError, match=r"at least 2 means, got 1"):
        confidence_interval([1.0])
    with pytest.raises(ValueError, match=r"batches=1 .* integer >= 2"):
        batch_means([1.0, 2.0], batches=1)


@pytest.mark.parametrize("value", [None, math.nan, math.inf])
def test_values_that_are_not_finite_are_rejected(value: float | None) -> None:
    with pytest.raises(ValueError, match="values must not contain null, NaN or infinity"):
        batch_means(pl.Series([1.0, value]), batches=2)
