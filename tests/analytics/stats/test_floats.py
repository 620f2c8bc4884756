"""Results do not depend on the origin of the time, the unit of the values, or one huge value."""

import numpy as np
import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import analytics, lab
from foundation_lab.analytics.stats.floats import rescaled, without_mean

ROWS = np.arange(600)
NOISE = np.random.default_rng(1).normal(size=(2, 600))
LOG = pl.DataFrame(
    {
        "time": ROWS,
        "duration": 5 + NOISE[0],
        "other": np.roll(NOISE[0], 3) + NOISE[1] / 3,
        "outcome": "ok",
        "service": ["a", "b"] * 300,
    }
)

OF_WINDOWS = {
    "heat map": lambda log, step: analytics.heat_map(log, window=step, bins=2),
    "time series": lambda log, step: analytics.time_series(log, 5 * step),
    "percentiles": lambda log, step: lab.percentiles(log, window=5 * step).frame,
}


@pytest.mark.parametrize("step", [0.1, 0.01, 0.001])
@pytest.mark.parametrize("analysis", OF_WINDOWS.values(), ids=OF_WINDOWS)
def test_unix_timestamps_give_the_same_result_as_times_from_0(analysis, step):
    logs = (LOG.with_columns(time=begin + ROWS * step) for begin in (0, 1_720_000_000))
    results = (analysis(log, step).drop("time", "start", "end", strict=False) for log in logs)
    assert_frame_equal(*results, rel_tol=1e-9)


def correlation(log):
    return lab.correlations(log.select("time", "other", value="duration")).frame["r"].to_list()


IN_ANY_UNIT = {
    "steady state": lambda log, unit: analytics.steady_state(log)["high"] / unit,
    "interval": lambda log, unit: [analytics.confidence_interval(log["duration"]).low / unit],
    "run length": lambda log, unit: [analytics.run_length(log["duration"])],
    "warm-up": lambda log, unit: [analytics.warm_up(log["duration"])],
    "correlations": lambda log, unit: correlation(log),
}


@pytest.mark.parametrize("unit", [1e160, 1e-170])
@pytest.mark.parametrize("analysis", IN_ANY_UNIT.values(), ids=IN_ANY_UNIT)
def test_values_whose_squares_are_out_of_range_give_the_same_result(analysis, unit):
    log = LOG.with_columns(duration=5 + NOISE[0] + 2 * (ROWS < 100))
    scaled = log.with_columns(pl.col("duration", "other") * unit)
    assert list(analysis(scaled, unit)) == pytest.approx(list(analysis(log, 1)))


def test_huge_first_value_does_not_hide_the_warm_up():
    values = NOISE[0] + 20 * (ROWS < 100)
    assert analytics.warm_up([1e12, *values[1:]]) == analytics.warm_up(values) >= 100


def test_each_row_of_a_matrix_has_its_own_scale_and_mean():
    rows = np.array([[3, -10], [1 / 64, 3 / 64]])
    assert rescaled(rows).tolist() == [[3 / 8, -10 / 8], [1 / 2, 3 / 2]]
    assert without_mean(rows).tolist() == [[6.5, -6.5], [-1 / 64, 1 / 64]]
    assert rescaled(np.empty((2, 0))).shape == (2, 0)


def lagged(log):
    series = log.select("time", "other", value="duration")
    return lab.correlations(series, max_lag=30).frame["lag", "r"].row(0)


@pytest.mark.parametrize("sentinel", [1e6, 1e12, 1e300])
def test_huge_value_without_a_partner_does_not_change_a_correlation(sentinel):
    log = LOG.clone()
    expected = lagged(log)
    log[599, "duration"] = sentinel
    assert lagged(log) == pytest.approx(expected)


@pytest.mark.parametrize("period", [7, 10, 12])
def test_wave_follows_itself_without_a_lag(period):
    wave = np.sin(2 * np.pi * ROWS / period)
    assert lagged(LOG.with_columns(duration=wave, other=wave))[0] == 0
