"""What the tooltips of a page say, for each kind of mark."""

import numpy as np
import pytest

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis, RunTime
from foundation_lab.charts.drawing.labels import split_at_difference
from foundation_lab.charts.drawing.marks import Bars, Heat, Intervals, Line, Points, Steps
from foundation_lab.charts.page.graphic import graphic_of
from foundation_lab.charts.palette import BLUE, RED
from foundation_lab.units.clock import WallClock

TIME = Axis("time (s)", range=(0, 10), time=RunTime(WallClock(None, 10), 0, 10))
ROWS = Axis(scale="category", is_reversed=True)


def chart(*marks, x=TIME, y=None, **options):
    canvas = Canvas("Title", x, y or Axis(), **options)
    for mark in marks:
        canvas.add(mark)
    return canvas.finish()


def tooltips(drawn, panel=0):
    """Return the heading and the lines of each tooltip, track by track."""
    data = graphic_of(drawn).data
    lists, found = data["lists"], []
    for track in data["tracks"][panel]:
        for n, heading in enumerate(lists[track["headings"]]):
            texts = [(name, lists[column][n]) for name, column in track["lines"]]
            found.append([heading, *(f"{name}: {t}" if name else t for name, t in texts if t)])
    return found


def test_lines_and_steps_are_listed_together_and_only_where_they_have_a_value():
    line = Line("p99", [1, 2, 3], [0.05, np.nan, 7], unit="s")
    steps = Steps("capacity", [2, 8], [3, 4], unit="slots")
    assert tooltips(chart(line, steps)) == [
        ["1 s", "p99: 50 ms"],
        ["2 s", "capacity: 3 slots"],
        ["3 s", "p99: 7 s", "capacity: 3 slots"],
        ["8 s", "capacity: 4 slots"],
    ]


def test_remark_follows_the_value_of_a_line():
    line = Line("p99", [0, 10], [0.321, 0.5], texts=["5 unfinished", ""], unit="s")
    assert "321 ms (5 unfinished)" in str(tooltips(chart(line)))


def test_stacked_bars_have_their_own_lengths_and_the_unit_of_their_axis():
    bars = Bars("ok", [2.5, 7.5], [1, 2], width=5), Bars("error", [2.5, 7.5], [8, 9], width=5)
    assert tooltips(chart(*bars, y=Axis("work (MB)"))) == [
        ["0–5 s", "ok: 1 MB", "error: 8 MB"],
        ["5–10 s", "ok: 2 MB", "error: 9 MB"],
    ]


def test_name_of_a_parameter_is_not_written_as_a_unit():
    line = Line("p99", [10, 20], [1, 2], unit="s")
    assert tooltips(chart(line, x=Axis("rate")))[1] == ["rate: 20", "p99: 2 s"]
    assert tooltips(chart(line, x=Axis("timeout (s)")))[1] == ["20 s", "p99: 2 s"]


def test_times_are_on_the_clock_of_the_run():
    x = Axis(range=(0, 600), time=RunTime(WallClock.of("2026-03-02T12:00:00", 600), 0, 600))
    assert tooltips(chart(Line("a", [60, 300], [1, 2]), x=x))[1] == ["12:05:00", "a: 2"]
    span = Bars("open", ["db"], [60], is_horizontal=True, starts=[300])
    ((row, text),) = tooltips(chart(span, x=x, y=ROWS))
    assert (row, "12:05:00" in text, "12:06:00" in text) == ("db", True, True)


def test_row_lists_its_dots_with_their_intervals():
    before = Points("before", [20, 30], ["web", "db"], x_intervals=Intervals([10, 30], [40, 30]))
    after = Points("after", [25], ["web"])
    assert tooltips(chart(before, after, x=Axis("p99 (ms)"), y=ROWS)) == [
        ["web", "before: 20 ms [10 ms, 40 ms]\nafter: 25 ms"],
        ["db", "before: 30 ms"],
    ]


def test_cells_of_a_heat_map_name_their_row_and_their_window():
    heat = Heat("calls", [0, 5, 10], ["a", "b"], [[1, 2], [np.nan, 4]], [(0, BLUE), (1, RED)])
    assert tooltips(chart(heat, y=ROWS)) == [
        ["0–5 s", "a: 1 calls"],
        ["5–10 s", "a: 2 calls"],
        ["0–5 s"],
        ["5–10 s", "b: 4 calls"],
    ]


@pytest.mark.parametrize("kind", [Line, Points])
def test_many_points_have_few_tooltips_and_each_is_a_real_point(kind):
    times = np.arange(1, 1_000) / 100
    values = np.where(times == 7.77, 500, 1)
    found = tooltips(chart(kind("a", times, values)))
    assert len(found) <= 200
    assert ["7.77 s", "a: 500"] in found
    assert sum(text == "a: 500" for _, text in found) == 1


def test_names_are_split_where_they_begin_to_differ():
    names = ["customer_facing_ios · a", "customer_facing_ios · b", "customer_facing_web · a", "db"]
    ends = [end for _, end in split_at_difference(names)]
    assert ends == ["ios · a", "ios · b", "web · a", ""]


def test_bars_beside_a_line_can_all_be_read():
    bars, line = Bars("ok", [2.5, 7.5], [1, 2], width=5), Line("offered", [1, 2], [3, 4])
    assert tooltips(chart(bars, line)) == [
        ["1 s", "ok: 1", "offered: 3"],
        ["2 s", "ok: 1", "offered: 4"],
        ["7.5 s", "ok: 2"],
    ]


def test_hidden_marks_and_points_beyond_the_axis_have_no_tooltip():
    limit = Line("limit", [0, 10], [5, 5], shows_values=False)
    marks = limit, Line("a", [-1, 4, 11], [1, 2, 3]), Points("b", [-1, 6, 11], [1, 2, 3])
    assert tooltips(chart(*marks)) == [["4 s", "a: 2"], ["6 s", "b: 2"]]


def test_short_start_of_a_name_is_not_set_apart_from_its_end():
    names = ["baseline", "balanced"]
    body = graphic_of(chart(Points("p99", [1, 2], names), y=ROWS)).body
    assert all(f"<s>{name}</s>" in body for name in names)
