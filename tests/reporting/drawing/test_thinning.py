"""Thinned lines keep their peaks, and thinned steps their levels."""

import numpy as np
import pytest

from foundation_lab.charts.drawing.marks import Steps
from foundation_lab.charts.drawing.thinning import shape_of, thinned


@pytest.mark.parametrize("has_dates", [False, True])
def test_level_between_bursts_and_the_extremes_of_each_burst_remain(has_dates):
    levels = np.random.default_rng(1).integers(0, 1000, (20, 500)).astype(float)
    times = 1000 * np.arange(20)[:, None] + np.arange(500) // 100
    x = np.datetime64("2026-01-01") + times.astype("timedelta64[s]") if has_dates else times
    steps, note = thinned(Steps("depth", x.ravel(), levels.ravel()), 400, by_time=True)
    assert len(steps.x) <= 400
    assert note == "downsampled to 400 points per line"
    bursts = np.split(steps.y, np.searchsorted(steps.x, x[1:, 0]))
    assert [(own[-1], own.min(), own.max()) for own in bursts] == [
        (own[-1], own.min(), own.max()) for own in levels
    ]


@pytest.mark.parametrize("count", [101, 499, 500, 20_000])
@pytest.mark.parametrize("axis", ["rows", "seconds", "dates"])
def test_line_keeps_its_ends_peaks_and_dips(count, axis):
    random = np.random.default_rng(1)
    values, seconds = random.random(count), random.integers(1, 9, count).cumsum()
    spikes = np.arange(1, 10) * count // 10
    values[spikes] = [50, -50, 50, 50, -50, -50, 50, -50, 50]
    dates = np.datetime64("2026-01-01") + seconds.astype("timedelta64[s]")
    kept = shape_of(values, 100, {"rows": None, "seconds": seconds, "dates": dates}[axis])
    assert len(kept) == 100
    assert (np.diff(kept) > 0).all()
    assert {0, *spikes, count - 1} <= {*kept}


def test_point_farthest_from_the_line_between_its_neighbours_is_kept():
    values = [0, 3, 7, 8, 12]
    assert shape_of(values, 3).tolist() == [0, 2, 4]
    assert shape_of(values, 3, [0, 6, 7, 8, 12]).tolist() == [0, 1, 4]


def test_each_choice_depends_on_the_last_one_and_on_the_next_bucket():
    assert shape_of([0, 9, 0, 5, 1, 0], 4).tolist() == [0, 1, 4, 5]
    assert shape_of([0, 9, 0, 40, 41, 0], 4).tolist() == [0, 2, 4, 5]


def test_sparse_part_of_a_line_keeps_its_points_beside_a_burst():
    seconds = np.concatenate([np.linspace(0, 1, 5000), np.arange(2, 30)])
    kept = shape_of(np.random.default_rng(1).random(len(seconds)), 100, seconds)
    assert set(range(5000, len(seconds))) <= {*kept}


def test_missing_values_are_never_chosen():
    values = np.random.default_rng(1).random(3000)
    values[::3], values[1000] = np.nan, 9
    kept = shape_of(values, 100)
    assert np.isfinite(values[kept]).all()
    assert {1, 1000, 2999} <= {*kept}
