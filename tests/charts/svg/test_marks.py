"""Every mark on every scale, read back from the picture, from the report and from plotly."""

from dataclasses import replace

import numpy as np
import pytest

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.marks import (
    Arrow,
    Band,
    Bars,
    Heat,
    Intervals,
    Label,
    Line,
    Marker,
    Points,
    Position,
    Rule,
    Share,
    Steps,
    period,
    vertical_rule,
)
from foundation_lab.charts.palette import BLUE, RED, translucent
from foundation_lab.charts.plotly.writing import to_plotly
from tests.reporting.drawn import InReport, Picture, assert_near, box


@pytest.fixture(params=[Picture, InReport])
def draw(request):
    return request.param


def chart_of(*marks, x=None, y=None, guides=(), **options):
    canvas = Canvas("Title", x or Axis(), y or Axis())
    for mark in marks:
        canvas.add(mark)
    for guide in guides:
        canvas.annotate(guide)
    return canvas.finish(**options)


SCALES = {
    "linear": ([-2, 3, 7], [-2, 3, 7]),
    "log": ([0.5, 20, 900], [0.5, 20, 900]),
    "date": (np.datetime64("2026-03-02T00:00") + np.array([2, 9, 31], "m8[m]"), [2, 9, 31]),
    "category": (["a", "b", "c"], [0, 1, 2]),
}
"""Values on each scale, and the numbers that the labels show for them."""


@pytest.mark.parametrize("kind", [Line, Points])
@pytest.mark.parametrize("scale", SCALES)
def test_points_lie_at_their_values_on_either_axis(draw, scale, kind):
    values, numbers = SCALES[scale]
    read = {Line: lambda d: d.shapes("m")[0], Points: lambda d: d.markers("m")}[kind]
    across = draw(chart_of(kind("m", values, [3, 9, 4]), x=Axis(scale=scale)))
    assert_near(read(across), list(zip(numbers, [3, 9, 4], strict=True)))
    upward = draw(chart_of(kind("m", [3, 9, 4], values), y=Axis(scale=scale)))
    assert_near(read(upward), list(zip([3, 9, 4], numbers, strict=True)))


@pytest.mark.parametrize("scale", SCALES)
def test_plotly_gets_the_plain_values_and_the_scale(scale):
    values, _ = SCALES[scale]
    (trace,), layout = to_plotly(chart_of(Points("m", values, [3, 9, 4]), x=Axis(scale=scale)))
    assert (list(trace["x"]), trace["y"], trace["mode"]) == (list(values), [3, 9, 4], "markers")
    assert (layout["xaxis"]["type"], layout["yaxis"]["type"]) == (scale, "linear")


@pytest.mark.parametrize("scale", SCALES)
def test_steps_hold_each_value_until_the_next_point(draw, scale):
    values, (a, b, c) = SCALES[scale]
    drawn = draw(chart_of(Steps("m", values, [3, 9, 4]), x=Axis(scale=scale)))
    assert_near(drawn.shapes("m"), [[(a, 3), (b, 3), (b, 9), (c, 9), (c, 4)]])


@pytest.mark.parametrize("scale", SCALES)
def test_band_lies_between_its_edges(draw, scale):
    values, (a, b, c) = SCALES[scale]
    drawn = draw(chart_of(Band("m", values, [1, 2, 3], [5, 7, 6], BLUE), x=Axis(scale=scale)))
    assert_near(drawn.shapes("m"), [[(a, 1), (b, 2), (c, 3), (c, 6), (b, 7), (a, 5)]])


@pytest.mark.parametrize("missing", [None, np.nan, np.inf, 0])
def test_line_has_a_gap_where_the_scale_has_no_value(draw, missing):
    line = Line("m", [1, 2, 3, 4, 5], [1, 20, missing, 5, 2])
    drawn = draw(chart_of(line, y=Axis(scale="log")))
    assert_near(drawn.shapes("m"), [[(1, 1), (2, 20)], [(4, 5), (5, 2)]])


def test_filled_line_is_shaded_down_to_0(draw):
    drawn = draw(chart_of(Line("m", [1, 4], [5, 8], RED, is_filled=True)))
    (area, shape), (line, edge) = drawn.painted_shapes("m")
    assert_near(shape, [(1, 0), (1, 5), (4, 8), (4, 0)])
    assert_near(edge, [(1, 5), (4, 8)])
    assert area["fill"] == line["stroke"] == RED
    assert "0" in drawn.labels("y")


def test_line_keeps_its_style_and_has_markers_with_a_size(draw):
    line = Line("m", [1, 4], [5, 8], RED, width=3, dash="dot", marker=Marker([0, 6], "square"))
    drawn = draw(chart_of(line))
    ((paint, _),) = drawn.painted_shapes("m")
    assert (paint["fill"], paint["stroke-width"], paint["stroke-dasharray"]) == ("none", "3", "1 4")
    assert_near(drawn.markers("m"), [(4, 8)])


@pytest.mark.parametrize("scale", ["linear", "log"])
def test_intervals_reach_from_low_to_high(draw, scale):
    points = Points("m", [4], [5], x_intervals=Intervals([3], [9]), y_intervals=Intervals([1], [7]))
    drawn = draw(chart_of(points, x=Axis(scale=scale), y=Axis(scale=scale)))
    assert_near(drawn.shapes("m"), [[(3, 5), (9, 5)], [(4, 1), (4, 7)]])


@pytest.mark.parametrize(
    ("arrangement", "first", "second"),
    [
        ("stack", [(-0.4, 0.4, 0, 2), (0.6, 1.4, 0, 3)], [(0.6, 1.4, 3, 7)]),
        ("group", [(-0.4, 0, 0, 2), (0.6, 1, 0, 3)], [(1, 1.4, 0, 4)]),
        ("overlay", [(-0.4, 0.4, 0, 2), (0.6, 1.4, 0, 3)], [(0.6, 1.4, 0, 4)]),
    ],
)
def test_bars_are_stacked_grouped_or_overlaid(draw, arrangement, first, second):
    marks = Bars("one", ["a", "b"], [2, 3]), Bars("two", ["b"], [4])
    chart = chart_of(*marks, x=Axis(scale="category"), bars=arrangement)
    assert_near(draw(chart).boxes("one"), first)
    assert_near(draw(chart).boxes("two"), second)
    assert to_plotly(chart)[1]["barmode"] == arrangement


def test_bars_have_their_own_widths(draw):
    drawn = draw(chart_of(Bars("m", [1, 4], [2, -3], width=np.array([2, 4]))))
    assert_near(drawn.boxes("m"), [(0, 2, 0, 2), (2, 6, -3, 0)])


def test_bars_on_a_logarithmic_axis_begin_at_its_edge(draw):
    drawn = draw(chart_of(Bars("m", [1, 2], [20, 300]), y=Axis(scale="log", range=(1, 1000))))
    assert_near(drawn.boxes("m"), [(0.6, 1.4, 1, 20), (1.6, 2.4, 1, 300)])


@pytest.mark.parametrize(("scale", "minute"), [("linear", 1), ("date", 60_000)])
def test_spans_run_from_their_starts_in_their_rows(draw, scale, minute):
    values, (a, b, _) = SCALES[scale]
    lengths = [2 * minute, 3 * minute]
    bars = Bars("m", ["b", "a"], lengths, is_horizontal=True, starts=values[:2], width=0.5)
    rows = Axis(scale="category", categories=["a", "b"], is_reversed=True)
    drawn = draw(chart_of(bars, x=Axis(scale=scale), y=rows))
    assert_near(drawn.boxes("m"), [(a, a + 2, 0.75, 1.25), (b, b + 3, -0.25, 0.25)])
    assert drawn.labels("y")["a"] < drawn.labels("y")["b"]


def test_labels_stand_at_their_points_and_behind_their_bars(draw):
    points = Points("p", [1], [2], labels=["here"])
    bars = Bars("b", [5], [4], is_horizontal=True, labels=["end"])
    drawn = draw(chart_of(points, bars))
    assert_near([drawn.texts("p")["here"], drawn.texts("b")["end"]], [(1, 2), (4, 5)])


@pytest.mark.parametrize(
    ("options", "places"),
    [
        ({}, [(1, 4), (3, 6)]),
        ({"is_horizontal": True}, [(4, 1), (6, 3)]),
        ({"is_horizontal": True, "starts": [1, 2]}, [(3, 1), (5, 3)]),
    ],
    ids=["above", "behind", "within"],
)
def test_each_bar_has_its_own_label(draw, options, places):
    texts = draw(chart_of(Bars("m", [1, 3], [4, 6], labels=["one", "two"], **options))).texts("m")
    assert_near([texts["one"], texts["two"]], places)


def test_label_that_is_longer_than_its_span_is_left_out(draw):
    spans = Bars("m", [1, 2], [100, 1], is_horizontal=True, starts=[0, 0], labels=["fits", "wide"])
    assert list(draw(chart_of(spans)).texts("m")) == ["fits"]


@pytest.mark.parametrize("scale", ["linear", "log"])
def test_cells_of_a_heat_map_lie_at_their_edges_in_the_shade_of_their_value(draw, scale):
    colours = [(0, translucent(BLUE, 0)), (1, BLUE)]
    heat = Heat("m", [0, 5, 10], [1, 4, 9], [[2, np.nan], [4, 8]], colours, lowest=0)
    drawn = draw(chart_of(heat, y=Axis(scale=scale)))
    cells = [
        (*box(shape), float(p.get("fill-opacity", 1))) for p, shape in drawn.painted_shapes("m")
    ]
    assert_near(cells, [(0, 5, 1, 4, 0.25), (0, 5, 4, 9, 0.5), (5, 10, 4, 9, 1)])
    assert drawn.labels("y")["2"] > drawn.labels("y")["4"]  # higher values are further up
    assert drawn.legend == ["0 m", "4 m", "8 m"]


def test_cells_of_categories_lie_at_their_names(draw):
    names, axis = ["a", "b"], Axis(scale="category")
    heat = Heat("m", names, names, [[1, 2], [3, 4]], [(0, RED), (1, BLUE)])
    drawn = draw(chart_of(heat, x=axis, y=axis))
    assert_near(drawn.boxes("m")[1], (0.5, 1.5, -0.5, 0.5))


@pytest.mark.parametrize("scale", ["linear", "log"])
def test_guides_lie_at_their_values(draw, scale):
    axis = Axis(scale=scale, range=(1, 10))
    guides = [
        period(2, 5, RED),
        Rule(Position(Share(0), 3), Position(Share(1), 3), RED),
        vertical_rule(7, RED),
    ]
    drawn = draw(chart_of(Points("m", [1], [1]), x=axis, y=axis, guides=guides))
    assert_near(list(map(box, drawn.guides())), [(2, 5, 1, 10), (1, 10, 3, 3), (7, 7, 1, 10)])


def test_plotly_gets_exponents_for_ranges_and_annotations_but_not_for_shapes():
    guides = [
        period(10, 100, RED),
        Label("text", Position(100, 3)),
        Arrow(Position(10, 1), Position(1000, 2), RED),
    ]
    x = Axis(scale="log", range=(1, 1000))
    _, layout = to_plotly(chart_of(Points("m", [1], [1]), x=x, guides=guides))
    (shape,), (label, arrow) = layout["shapes"], layout["annotations"]
    assert (layout["xaxis"]["range"], shape["x0"], shape["x1"]) == ([0, 3], 10, 100)
    assert (label["x"], label["y"]) == (2, 3)
    assert [arrow[key] for key in ("ax", "ay", "x", "y")] == pytest.approx([1, 1, 3, 2])


def test_plotly_gets_bars_steps_bands_and_cells():
    chart = chart_of(
        Bars("spans", [0], [3], is_horizontal=True, starts=[5]),
        Steps("steps", [1, 2], [3, 4]),
        Band("band", [1, 2], [1, 2], [5, 6], RED),
        Heat("heat", [0, 1], [0, 1, 2], [[1], [2]], [(0, RED), (1, BLUE)]),
        Points("points", [1], [5], y_intervals=Intervals([4], [8])),
    )
    (bars, steps, low, high, heat, points), _ = to_plotly(chart)
    assert (bars["orientation"], bars["base"], bars["x"], bars["y"]) == ("h", [5], [3], [0])
    assert (steps["line"]["shape"], steps["x"], steps["y"]) == ("hv", [1, 2], [3, 4])
    assert (low["y"], high["y"], high["fill"]) == ([1, 2], [5, 6], "tonexty")
    assert (heat["x"], heat["y"], heat["z"]) == ([0, 1], [0, 1, 2], [[1], [2]])
    assert (points["error_y"]["arrayminus"], points["error_y"]["array"]) == ([1], [3])


def test_panels_share_the_horizontal_axis_but_not_the_vertical_one(draw):
    canvas = Canvas("Title", headings=["upper", "lower"])
    canvas.set_axes(1, y=Axis(scale="log"))
    canvas.add(Line("m", [0, 4], [1, 2]))
    canvas.add(Line("m", [3, 9], [10, 500], panel=1))
    drawn = draw(canvas.finish())
    assert_near(drawn.shapes("m", 0), [[(0, 1), (4, 2)]])
    assert_near(drawn.shapes("m", 1), [[(3, 10), (9, 500)]])
    assert drawn.legend == ["m"]


@pytest.mark.parametrize("value", [-3, 1e20])
def test_constant_line_lies_at_its_value(draw, value):
    labels = draw(chart_of(Line("m", [1, 2], [value, value]))).labels("y")
    assert f"{value:,.10g}" in labels


def test_axis_includes_0_only_if_asked(draw):
    line = Line("m", [1, 2], [70, 90])
    assert "0" not in draw(chart_of(line)).labels("y")
    assert "0" in draw(chart_of(line, y=Axis(from_zero=True))).labels("y")


def test_names_with_a_meaning_elsewhere_are_ordinary_names(draw):
    names = ["alert fires", "fault on", "<b>&amp;</b>"]
    drawn = draw(chart_of(*(Line(name, [1, 2], [3, 4]) for name in names)))
    assert drawn.legend == names
    assert_near(drawn.shapes("alert fires"), [[(1, 3), (2, 4)]])


def test_report_labels_each_horizontal_axis_of_panels_that_share_none():
    canvas = Canvas("Title", headings=["upper", "lower"])
    canvas.set_axes(1, x=Axis(scale="log"))
    line = Line("m", [1, 400], [1, 2])
    canvas.add(line)
    canvas.add(replace(line, panel=1))
    drawn = InReport(canvas.finish())
    assert_near(drawn.shapes("m", 1), [[(1, 1), (400, 2)]])
    assert drawn.labels("x", 0) != drawn.labels("x", 1)
    assert not drawn.data["zoom"]


@pytest.mark.parametrize(("count", "marked"), [(5, [0, 2, 3, 4]), (100, [0])])
def test_dense_line_has_markers_only_at_points_between_gaps(draw, count, marked):
    canvas = Canvas("Title")
    canvas.add(Line("m", range(count), [1, np.nan, *range(2, count)], marker=Marker(4)))
    places = [x for x, _ in draw(canvas.finish()).markers("m")]
    assert places == pytest.approx(marked, abs=0.1)
