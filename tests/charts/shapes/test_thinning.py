"""Thinned lines keep their peaks, and thinned steps their levels."""

import numpy as np
import polars as pl
import pytest

from foundation_lab.charts.drawing.marks import PointRequest
from foundation_lab.charts.shapes.curves import Curve
from foundation_lab.charts.shapes.thinning import thinned

X = np.arange(1000)
PEAK = np.where(X == 333, 99.0, X % 5)


@pytest.mark.parametrize("has_dates", [False, True])
def test_level_between_bursts_and_the_extremes_of_each_burst_remain(has_dates):
    levels = np.random.default_rng(1).integers(0, 1000, (20, 500)).astype(float)
    times = pl.Series((1000 * np.arange(20)[:, None] + np.arange(500) // 100).ravel())
    x = times.cast(pl.Datetime) if has_dates else times
    steps = thinned(Curve("depth", x, levels.ravel(), kind="steps"), 400)
    assert len(steps.x) <= 400
    bursts = np.split(steps.y, steps.x.search_sorted(x[500::500]))
    assert [(own[-1], own.min(), own.max()) for own in bursts] == [
        (own[-1], own.min(), own.max()) for own in levels
    ]


@pytest.mark.parametrize("count", [101, 499, 500, 20_000])
def test_line_keeps_its_ends_peaks_and_dips(count):
    random = np.random.default_rng(1)
    values, seconds = random.random(count), random.integers(1, 9, count).cumsum()
    spikes = np.arange(1, 10) * count // 10
    values[spikes] = [50, -50, 50, 50, -50, -50, 50, -50, 50]
    kept = thinned(Curve("", seconds, values), 100).x
    assert len(kept) <= 100
    assert (np.diff(kept) > 0).all()
    assert {*seconds[[0, *spikes, -1]]} <= {*kept}


def test_sparse_part_of_a_line_keeps_its_points_beside_a_burst():
    seconds = np.concatenate([np.linspace(0, 1, 5000), np.arange(2, 30)])
    line = Curve("", seconds, np.random.default_rng(1).random(len(seconds)))
    assert set(range(2, 30)) <= {*thinned(line, 100).x}


def test_line_keeps_its_peak_and_both_ends_of_a_gap():
    line = thinned(Curve("", X, np.where((X > 600) & (X < 700), np.nan, PEAK)), 50)
    (gap,) = np.flatnonzero(np.isnan(line.y))
    assert (np.nanmax(line.y), *line.x[gap - 1 : gap + 2]) == (99, 600, 601, 700)


def test_line_with_very_many_gaps_is_joined():
    line = thinned(Curve("", X, np.where(X % 2, PEAK, np.nan)), 50)
    assert np.isfinite(line.y).all()
    assert {1, 333, 999} <= {*line.x}


def test_band_keeps_the_peaks_of_both_edges():
    low, high = thinned(Curve("", X, 0 * X, interval=(-PEAK[::-1], PEAK)), 50).interval
    assert (min(low), max(high)) == (-99, 99)
    assert len(low) <= 50


def test_dots_keep_their_peak_and_each_its_own_text_and_request():
    texts = [str(x) for x in X]
    requests = [PointRequest(text, "") for text in texts]
    dots = thinned(Curve("", X, PEAK, kind="points", texts=texts, requests=requests), 50)
    assert len(dots.x) <= 50
    assert max(dots.y) == 99
    assert [str(x) for x in dots.x] == dots.texts == [each.id for each in dots.requests]
