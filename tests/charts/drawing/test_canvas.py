"""What the canvas leaves out, and the axes of columns of times."""

from datetime import timedelta

import polars as pl
import pytest

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.marks import Points
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.units.clock import WallClock


@pytest.mark.parametrize(
    ("scale", "note"), [("log", "not drawn: 2 points at or below 0"), ("linear", "")]
)
def test_subtitle_counts_the_points_that_a_logarithmic_axis_cannot_show(scale, note):
    canvas = Canvas("Title", y=Axis(scale=scale))
    canvas.add(Points("m", [0, 1, 2, 3], [5, 0, None, -1]))
    assert canvas.finish().subtitle == note


def test_durations_keep_their_fractions_of_a_second():
    times = pl.Series([timedelta(milliseconds=n) for n in (250, 1500)])
    assert Timeline(WallClock()).at(times).tolist() == pytest.approx([0.25, 1.5])
