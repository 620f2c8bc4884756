"""Every shape converts units, keeps names apart and says what it leaves out, in the same way."""

import numpy as np
import pytest

from foundation_lab.charts.drawing.marks import Band, Rule
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.shapes import bars, dots, heat_map
from foundation_lab.charts.shapes.curves import Curve, LimitLine, Panel, Parameter, Shading
from foundation_lab.charts.shapes.graph import Edge, graph
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.units.clock import WallClock
from foundation_lab.units.values import NUMBER, PER_SECOND, SECONDS, SHARE

TIME = Timeline(WallClock())
LONG_NAMES = [f"{'the regional checkout service ' * 5}in {place}" for place in ("Europe", "Asia")]


def over_time(*curves, unit=NUMBER, **options):
    return lines("", TIME, [Panel("", unit, curves, **options)])


@pytest.mark.parametrize(
    ("unit", "in_model_time", "symbol", "drawn"),
    [
        (SECONDS, False, "ms", 20),
        (SECONDS, True, "model units", 0.02),
        (SHARE, False, "%", 2),
        (PER_SECOND, False, "per hour", 72),
        ("bytes", False, "bytes", 0.02),
    ],
)
def test_all_shapes_show_a_value_in_the_same_unit(unit, in_model_time, symbol, drawn):
    options = {"in_model_time": in_model_time}
    time = Timeline(WallClock(), **options)
    line = lines("", time, [Panel("", unit, [Curve("", [1], [0.02])], quantity="q")])
    bar = bars.bars("", ["a"], [bars.BarPanel("q", unit, [bars.BarGroup("", [0.02])])], **options)
    dot = dots.dots("", ["a"], [dots.DotColumn("q", unit, [dots.Dots("", [0], [0.02])])], **options)
    titles = {line.panels[0].y.title, bar.panels[0].x.title, dot.panels[0].heading}
    assert titles == {f"q ({symbol})"}
    values = [*line.marks[0].y, *bar.marks[0].lengths, *dot.marks[0].x]
    assert values == pytest.approx([drawn] * 3)
    assert line.marks[0].unit == bar.marks[0].unit == symbol


def test_long_names_stay_apart():
    curves = [Curve(name, [1], [1]) for name in LONG_NAMES]
    chart = lines("", TIME, [Panel(name, NUMBER, curves) for name in LONG_NAMES])
    rows = bars.bars("", LONG_NAMES, [bars.BarPanel("", NUMBER, [bars.BarGroup("", [1, 2])])])
    nodes = graph("", [Edge(*LONG_NAMES, "", 1, "#000000")], {})
    assert len({panel.heading for panel in chart.panels}) == 2
    assert len({mark.name for mark in chart.marks}) == 2
    assert len(set(rows.marks[0].places)) == len(set(nodes.marks[-1].texts)) == 2


def test_a_name_has_one_colour_in_all_panels():
    web, db = Curve("web", [1], [1]), Curve("db", [1], [2])
    chart = lines("", TIME, [Panel("", NUMBER, [web, db]), Panel("", NUMBER, [db])])
    first, second, again = (mark.colour for mark in chart.marks)
    assert first != second == again


def test_curves_without_a_colour_are_left_out_and_counted():
    chart = over_time(*(Curve(str(number), [1], [number]) for number in range(12)))
    assert (len(chart.marks), chart.notes) == (10, ("the first 10 of 12 series",))


def test_steps_last_to_the_end_of_their_window_and_not_across_a_gap():
    curve = Curve("", [0, 5, 10, 25], [1, None, 3, 4], kind="steps", ends=[5, 10, 15, 30])
    (steps,) = over_time(curve).marks
    drawn = [(x, y) for x, y in zip(steps.x, steps.y, strict=True) if not np.isnan(y)]
    assert drawn == [(0, 1), (5, 1), (10, 3), (15, 3), (25, 4), (30, 4)]


def test_only_a_lone_value_of_a_long_line_has_a_marker():
    values = np.ones(100)
    values[[49, 51]] = np.nan
    (line,) = over_time(Curve("", np.arange(100), values)).marks
    assert np.flatnonzero(line.marker.size).tolist() == [50]


def test_band_is_interrupted_where_there_is_no_interval():
    interval = ([0, 0, None, 0, 0], [0.2] * 5)
    chart = over_time(Curve("", range(5), [0.1] * 5, interval=interval), unit=SHARE)
    bands = [(list(mark.x), max(mark.high)) for mark in chart.marks if isinstance(mark, Band)]
    assert bands == [([0, 1], 20), ([3, 4], 20)]


def test_limit_above_all_values_is_within_the_axis():
    chart = over_time(Curve("", [1], [0.1]), unit=SECONDS, limits=[LimitLine(0.5)])
    (rule,) = (guide for guide in chart.guides if isinstance(guide, Rule))
    assert rule.start.y == 500 < chart.panels[0].y.range[1]


def test_sample_of_a_cloud_keeps_the_peak_with_its_text():
    values = np.ones(10_000)
    values[4_321] = 9
    texts = list(map(str, range(10_000)))
    (cloud,) = over_time(Curve("", np.arange(10_000), values, kind="points", texts=texts)).marks
    assert len(cloud.x) <= 2_000
    assert cloud.texts[cloud.y.argmax()] == "4321"


def test_seconds_are_drawn_on_the_wall_clock():
    time = Timeline(WallClock.of("2026-03-02T12:00:00+01:00", 60))
    curve = Curve("", [0], [1], kind="bars", ends=[10])
    chart = lines("", time, [Panel("", NUMBER, [curve], spans=[Shading(20, 30)])])
    assert (chart.marks[0].places[0], *chart.marks[0].width) == (
        np.datetime64("2026-03-02T12:00:05"),
        10_000,
    )
    assert chart.guides[0].start.x == np.datetime64("2026-03-02T12:00:20")


def test_interval_that_reaches_0_stays_on_a_logarithmic_axis():
    curve = Curve("", [1, 2], [4, 400], interval=([0, 300], [8, 500]))
    (line,) = lines("", Parameter("n"), [Panel("", NUMBER, [curve], is_log=True)]).marks
    assert list(line.y_intervals.low) == [2, 300]


def test_tooltip_of_a_dot_has_its_row_its_value_and_its_interval():
    found = dots.Dots("", [1], [0.25], interval=([0.2], [0.3]))
    chart = dots.dots("", ["a", "b"], [dots.DotColumn("p99", SECONDS, [found])])
    assert chart.marks[0].texts == ["b: 250 ms (200–300 ms)"]


def test_heat_map_joins_windows_without_losing_a_count():
    counts = heat_map.BinCounts("", np.arange(1002), [0, 1], np.ones((1, 1001)))
    (heat,) = heat_map.heat_map("", TIME, [counts], "", NUMBER).marks
    assert (heat.cells.sum(), heat.x[-1], len(heat.x)) == (1001, 1001, heat.cells.shape[1] + 1)
