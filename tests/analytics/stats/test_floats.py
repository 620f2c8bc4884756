"""Results do not depend on the origin of the time, the unit of the values, or one huge value."""

import numpy as np
import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import analytics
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
    "tumbling": lambda log, step: analytics.tumbling(log, step, "duration"),
    "end": lambda log, step: analytics.tumbling(log, step, end=log["time"][7]),
    "heat map": lambda log, step: analytics.heat_map(log, window=step, bins=2),
    "red metrics": lambda log, step: analytics.red_metrics(log, window=5 * step),
    "moving average": lambda log, step: analytics.moving_average(log, window=5 * step),
    "anomalies": lambda log, step: analytics.anomalies(log, window=12 * step, threshold=1),
    "baseline": lambda log, step: analytics.baseline(log, "duration", step, period=10 * step),
    "compare": lambda log, step: analytics.compare(log, window=101 * step),
    "correlations": lambda log, step: analytics.correlations(log),
    "by service": lambda log, step: analytics.correlations(log, "duration", "service", 2 * step),
    "lags": lambda log, step: analytics.lag_correlation(
        log, "duration", "other", window=step, max_lag=3 * step
    ),
}


@pytest.mark.parametrize("step", [0.1, 0.01, 0.001])
@pytest.mark.parametrize("analysis", OF_WINDOWS.values(), ids=OF_WINDOWS)
def test_unix_timestamps_give_the_same_result_as_times_from_0(analysis, step):
    logs = (LOG.with_columns(time=begin + ROWS * step) for begin in (0, 1_720_000_000))
    results = (analysis(log, step).drop("time", "start", "end", strict=False) for log in logs)
    assert_frame_equal(*results, rel_tol=1e-9)


IN_ANY_UNIT = {
    "compare": lambda log, unit: analytics.compare(log[:300], log[300:])["low"] / unit,
    "steady state": lambda log, unit: analytics.steady_state(log)["high"] / unit,
    "interval": lambda log, unit: [analytics.confidence_interval(log["duration"]).low / unit],
    "run length": lambda log, unit: [analytics.run_length(log["duration"])],
    "warm-up": lambda log, unit: [analytics.warm_up(log["duration"])],
    "change points": lambda log, unit: analytics.change_points(log, "duration").row(0)[:3],
    "correlations": lambda log, unit: analytics.correlations(log).row(0)[2:],
    "lags": lambda log, unit: OF_WINDOWS["lags"](log, 1)["pearson"],
}


@pytest.mark.parametrize("unit", [1e160, 1e-170])
@pytest.mark.parametrize("analysis", IN_ANY_UNIT.values(), ids=IN_ANY_UNIT)
def test_values_whose_squares_are_out_of_range_give_the_same_result(analysis, unit):
    log = LOG.with_columns(duration=5 + NOISE[0] + 2 * (ROWS < 100))
    scaled = log.with_columns(pl.col("duration", "other") * unit)
    assert list(analysis(scaled, unit)) == pytest.approx(list(analysis(log, 1)))


@pytest.mark.parametrize("deviation", [0, 0.1])
@pytest.mark.parametrize("sentinel", [1e9, -1e300])
@pytest.mark.parametrize("rows", [(0, 1), (0, 5), (100, 101), (100, 103), (400, 430), (599, 600)])
def test_step_is_found_beside_huge_values(rows, sentinel, deviation):
    values = 5 + (ROWS >= 300) + deviation * NOISE[0]
    values[slice(*rows)] = sentinel
    found = analytics.change_points(LOG.with_columns(value=values))
    # Several equal outliers look like correlated noise, after which a change may show late.
    low, high = found.filter(time=300).select("low", "high").row(0)
    assert 300 - 2 * (rows == (100, 103)) <= low <= high == 300
    assert len(found) <= 3


@pytest.mark.parametrize("gap", [0.0, np.nan])
@pytest.mark.parametrize("sentinel", [1e6, 1e12, 1e300])
def test_huge_value_without_a_partner_does_not_change_a_correlation(sentinel, gap):
    log = LOG.clone()
    log[50, "other"] = gap
    expected = analytics.correlations(log).drop("unshifted").row(0)
    log[599, "duration"] = sentinel
    assert analytics.correlations(log).drop("unshifted").row(0) == pytest.approx(expected)


def test_huge_first_value_does_not_hide_the_warm_up():
    values = NOISE[0] + 20 * (ROWS < 100)
    assert analytics.warm_up([1e12, *values[1:]]) == analytics.warm_up(values) >= 100


@pytest.mark.parametrize("period", [7, 10, 12])
def test_wave_follows_itself_without_a_lag(period):
    wave = np.sin(2 * np.pi * ROWS / period)
    log = LOG.with_columns(duration=wave, other=wave)
    lags = analytics.lag_correlation(log, "duration", "other", window=1, max_lag=30)
    assert analytics.best_lag(lags).lag == analytics.correlations(log)["lag"][0] == 0


def test_each_row_of_a_matrix_has_its_own_scale_and_mean():
    rows = np.array([[3, -10], [1 / 64, 3 / 64]])
    assert rescaled(rows).tolist() == [[3 / 8, -10 / 8], [1 / 2, 3 / 2]]
    assert without_mean(rows).tolist() == [[6.5, -6.5], [-1 / 64, 1 / 64]]
    assert rescaled(np.empty((2, 0))).shape == (2, 0)
