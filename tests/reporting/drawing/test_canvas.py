"""What the canvas leaves out of large marks, and the axes of columns of times."""

from datetime import timedelta

import numpy as np
import polars as pl
import pytest

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.marks import Band, Bars, Intervals, Line, Marker, Points
from foundation_lab.charts.drawing.timeline import TimeColumn

X = np.arange(1000)
PEAK = np.where(X == 333, 99.0, X % 5)


def added(mark):
    canvas = Canvas("Title", most_points=50)
    canvas.add(mark)
    chart = canvas.finish()
    return chart.marks[0], chart.subtitle


def test_points_keep_their_peak_and_each_its_own_text_size_and_interval():
    texts, sizes = [str(x) for x in X], X.tolist()
    points, note = added(
        Points("m", X, PEAK, texts=texts, marker=Marker(sizes), y_intervals=Intervals(-X, X))
    )
    assert (note, max(points.y)) == ("50 of 1,000 points (m)", 99)
    assert list(points.x) == [int(each) for each in points.texts] == points.marker.size
    assert list(points.x) == list(points.y_intervals.high) == list(-points.y_intervals.low)


def test_line_keeps_its_peak_and_its_gap():
    line, note = added(Line("m", X, np.where((X > 600) & (X < 700), np.nan, PEAK)))
    assert (note, np.nanmax(line.y)) == ("downsampled to 50 points per line", 99)
    assert line.x[np.isnan(line.y)].tolist() == [601]


def test_band_keeps_the_peaks_of_both_edges():
    band, _ = added(Band("m", X, -PEAK[::-1], PEAK, "red"))
    assert (min(band.low), max(band.high)) == (-99, 99)
    assert len(band.x) <= 100


def test_longest_bars_remain_in_their_order():
    bars, note = added(Bars("m", X, -X, starts=2 * X, texts=[str(x) for x in X]))
    assert note == "the longest 50 of 1,000 (m)"
    assert list(bars.places) == list(range(950, 1000)) == list(bars.starts // 2)
    assert bars.texts[0] == "950"


@pytest.mark.parametrize(
    ("scale", "note"), [("log", "not drawn: 2 points at or below 0"), ("linear", "")]
)
def test_subtitle_counts_the_points_that_a_logarithmic_axis_cannot_show(scale, note):
    canvas = Canvas("Title", y=Axis(scale=scale))
    canvas.add(Points("m", [0, 1, 2, 3], [5, 0, None, -1]))
    assert canvas.finish().subtitle == note


def test_durations_keep_their_fractions_of_a_second():
    times = pl.Series([timedelta(milliseconds=n) for n in (250, 1500)])
    assert TimeColumn(times).at(times).tolist() == pytest.approx([0.25, 1.5])


@pytest.mark.parametrize(
    ("mark", "axis"),
    [
        (Bars("m", ["db"], [1]), "x"),
        (Bars("m", ["db"], [1], is_horizontal=True), "y"),
        (Points("m", [0, 1], [None, "db"]), "y"),
        (Line("m", np.array(["db"]), [1]), "x"),
        (Band("m", ["db"], [0], [1], "red"), "x"),
    ],
)
def test_names_need_an_axis_of_categories(mark, axis):
    canvas = Canvas("Title", Axis("x"), Axis("y"))
    canvas.add(mark)
    with pytest.raises(ValueError, match=rf"""'db' .* Use Axis\('{axis}', scale='category'\)"""):
        canvas.finish()
    canvas.set_axes(0, **{axis: Axis(scale="category")})
    assert len(canvas.finish().marks) == 1
