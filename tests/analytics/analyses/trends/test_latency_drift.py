"""The drift of the typical latency, mostly in series without noise."""

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics.analyses.trends.latency_drift import drift_of


def requests(durations, each=5):
    """Return groups of equal requests, one for each second."""
    repeated = np.repeat(np.asarray(durations, dtype=float), each)
    return pl.DataFrame(
        {"time": 1.0 * np.arange(len(repeated)), "outcome": "ok", "duration": repeated}
    )


def test_ends_of_a_drift_are_the_means_of_a_sixth_of_the_groups():
    found = drift_of(requests(np.arange(48) + 10).reverse())
    assert (found.first, found.last, found.is_steady, found.rises) == (13.5, 53.5, True, True)
    assert found.series.rows() == [(5 * n + 2, n + 10) for n in range(48)]
    assert [found.at(time) for time in (0, 119.5, 999)] == [13.5, 33.5, 53.5]


def test_fall_is_a_trend_but_no_rise():
    found = drift_of(requests(60 - np.arange(48)))
    assert (found.has_trend, found.is_steady, found.rises) == (True, True, False)


@pytest.mark.parametrize(("factor", "rises"), [(1.14, False), (1.16, True)])
def test_trend_must_change_the_latency_by_fifteen_percent(factor, rises):
    assert drift_of(requests(3 + 3 * (factor - 1) * (np.arange(48) - 3.5) / 40)).rises is rises


def test_growth_is_steady_but_a_step_or_a_late_beginning_is_not():
    places = np.arange(48)
    assert drift_of(requests(1.05**places)).is_steady
    for durations in (1 + (places > 24) + places / 500, 1 + np.maximum(places - 24, 0) / 24):
        assert not drift_of(requests(durations)).is_steady


def test_line_is_steady_although_a_step_or_a_bend_fits_its_noise_a_little_better():
    places = np.arange(48)
    noise = 0.1 * (-1) ** places
    for durations in (places / 100 + 0.1 * (places >= 24), np.maximum(places, 8) / 50):
        assert drift_of(requests(1 + durations + noise)).is_steady


def test_drift_needs_sixty_successes_at_different_times():
    rows = requests(np.ones(12))
    assert len(drift_of(rows).series) == 12
    assert drift_of(rows[1:]) is None
    assert drift_of(rows.with_columns(time=0.0)) is None
    assert drift_of(rows.with_columns(outcome=pl.lit("error"))) is None


def test_typical_latency_is_the_mean_of_the_middle_half():
    found = drift_of(requests(np.tile([99, 1, 2, 3, 7, 0, 50, 0], 48), each=1))
    assert found.series["duration"].to_list() == [13 / 4] * 48


@pytest.mark.parametrize(("spike", "groups"), [(2, 48), (2.1, 47)])
def test_group_of_more_than_twice_its_neighbours_is_left_out(spike, groups):
    assert len(drift_of(requests([1] * 20 + [spike] + [1] * 27)).series) == groups


@pytest.mark.parametrize(("is_ramp", "seed"), [(False, 16), (True, 13)])
def test_step_within_a_period_that_is_left_out_is_not_steady(is_ramp, seed):
    # With these seeds, a step fits both series better than a line, but the ramp only slightly.
    times = np.arange(600)
    rise = times / 420 if is_ramp else times > 300
    rows = requests(rise + np.random.default_rng(seed).normal(5, 1, len(times)), each=1)
    found = drift_of(rows.filter(~pl.col("time").is_between(180, 419)))
    assert (found.rises, found.is_steady) == (True, is_ramp)
