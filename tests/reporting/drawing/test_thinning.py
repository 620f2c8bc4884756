"""Thinned steps keep their levels."""

import numpy as np
import pytest

from foundation_lab.reporting.drawing.marks import Steps
from foundation_lab.reporting.drawing.thinning import thinned


@pytest.mark.parametrize("has_dates", [False, True])
def test_level_between_bursts_and_the_extremes_of_each_burst_remain(has_dates):
    levels = np.random.default_rng(1).integers(0, 1000, (20, 500)).astype(float)
    times = 1000 * np.arange(20)[:, None] + np.arange(500) // 100
    x = np.datetime64("2026-01-01") + times.astype("timedelta64[s]") if has_dates else times
    steps, note = thinned(Steps("depth", x.ravel(), levels.ravel()), 400, by_time=True)
    assert len(steps.x) <= 400
    assert note == "downsampled to 400 points a line"
    bursts = np.split(steps.y, np.searchsorted(steps.x, x[1:, 0]))
    assert [(own[-1], own.min(), own.max()) for own in bursts] == [
        (own[-1], own.min(), own.max()) for own in levels
    ]
