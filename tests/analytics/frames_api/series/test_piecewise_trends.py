"""Bends in place of stairs, and the drift of requests, in series without noise."""

import numpy as np
import polars as pl
import pytest
from foundation_lab.analytics.frames_api.series.piecewise_trends import replace_stairs

from foundation_lab.analytics.analyses.trends.latency_drift import drift_of

PLACES = np.arange(120.0)
STAIRS = [20, 40, 60, 80, 100]


def changes(values, steps=STAIRS, least=5, strictness=3):
    return replace_stairs(values, steps, least, strictness)


def test_straight_or_smooth_rise_has_no_change():
    assert changes(PLACES) == changes(PLACES**2) == changes(np.exp(PLACES / 40)) == []
    assert changes(PLACES, [60]) == changes(PLACES, []) == []


@pytest.mark.parametrize("seed", range(5))
def test_noise_neither_makes_nor_hides_stairs(seed):
    noise = np.random.default_rng(seed).normal(0, 0.2, len(PLACES))
    assert changes(PLACES / 20 + noise) == []
    assert changes(PLACES // 20 + noise) == STAIRS


def test_real_stairs_stay():
    assert changes(PLACES // 20) == STAIRS


@pytest.mark.parametrize("unit", [1e-200, 1, 1e200])
def test_ramp_changes_where_it_begins(unit):
    assert changes(unit * np.maximum(PLACES - 50.5, 0), [65, 80, 100]) == [51]


def test_bend_is_exact_between_the_places_that_are_searched():
    ramp = np.maximum(np.arange(1000) - 502.5, 0)
    assert changes(ramp, [600, 700, 800, 900]) == [503]


def test_smooth_hill_changes_where_it_turns():
    assert changes(-((PLACES - 59.5) ** 2), [10, 25, 95, 110], strictness=10) == [60]


def test_sudden_step_stays_before_a_ramp():
    values = np.concatenate([np.full(40, -500.0), np.maximum(PLACES - 50.5, 0)])
    assert changes(values, [40, 105, 120, 140]) == [40, 91]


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
    assert (found.trend.direction, found.is_steady, found.rises) == ("decreasing", True, False)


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
