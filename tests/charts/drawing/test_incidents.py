"""The ruler names what happened once, and no name touches another."""

from datetime import datetime

import numpy as np
import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.charts.drawing.chart import Axis, Chart, ChartPanel, Lane
from foundation_lab.charts.drawing.incidents import lanes_of, lanes_of_runs, with_periods
from foundation_lab.charts.drawing.marks import Box, Label, Rule
from foundation_lab.charts.drawing.ruler import seats_of, shaded_periods, with_ruler_drawn
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.shapes.curves import Curve, Panel as Curves
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.units.clock import WallClock


def chart_with(*lanes):
    return Chart(
        title="", panels=[ChartPanel(Axis(range=(0, 100)), Axis())], lanes=lanes, height=300
    )


def lanes_with(outages, until=100):
    sim = fl.Simulation(1)
    for name, starts in outages.items():
        backend = fl.Backend(sim, name, service_time=1)
        for start in starts:
            fl.inject(sim, backend, fl.Outage(), when=fl.Window(start=start, duration=1))
    return lanes_of(Timeline.of(lab.run(sim, until=until)))


@pytest.mark.parametrize(("start", "pixels", "row"), [(50, 800, 0), (50, 250, 1), (15, 800, 1)])
def test_lanes_share_a_row_only_if_their_names_have_room(start, pixels, row):
    lanes = Lane("db errors", "10–20 s", ((10, 20),)), Lane("a crash", "", ((start, 60),))
    assert [seat.row for seat in seats_of(chart_with(*lanes), lanes, pixels)] == [0, row]


def test_a_name_near_the_end_stays_within_the_axis():
    lane = Lane("db errors", "from 98 s", ((98, 100),))
    (name,) = (one for one in with_ruler_drawn(chart_with(lane)).guides if isinstance(one, Label))
    assert (name.text, name.side) == ("db errors from 98 s", "right")


def test_a_period_is_one_band_and_a_moment_is_a_line():
    lanes = Lane("a", "", ((10, 20),)), Lane("b", "", ((10, 20),)), Lane("c", "", ((30, 30),))
    guides = with_ruler_drawn(chart_with(*lanes)).guides
    assert [(one.start.x, one.end.x) for one in guides if isinstance(one, Box)] == [(10, 20)]
    upright = [one for one in guides if isinstance(one, Rule) and one.start.y != one.end.y]
    assert [one.start.x for one in upright] == [30]


def test_targets_that_are_hit_together_share_a_lane():
    lanes = lanes_with({"a": [5], "b": [5], "c": [9]})
    assert [lane.name for lane in lanes] == ["`a` and `b` outage (5–6 s)", "`c` outage (9–10 s)"]


def test_many_targets_share_a_lane_that_keeps_the_kind_and_all_periods():
    (lane,) = lanes_with({f"db{n}": [5 * n] for n in range(12)})
    assert lane.what.endswith("and 9 more outage")
    assert (lane.times, lane.spans) == (
        "12 times in 0–56 s",
        tuple((n, n + 1) for n in range(0, 60, 5)),
    )


def test_a_lane_of_only_some_runs_names_them():
    both, own = Lane("a", "1 s", ((1, 2),)), Lane("b", "3 s", ((3, 4),))
    lanes = lanes_of_runs([("before", [both]), ("after", [both, own])])
    assert [lane.note for lane in lanes] == ["1 s", "3 s in the 'after' run"]


def test_very_many_bands_that_overlap_become_one():
    lanes = [Lane("", "", ((n, n + 2),)) for n in range(70)]
    assert list(shaded_periods(chart_with(*lanes))) == [(0, 71)]


def test_further_periods_are_placed_on_an_axis_of_dates():
    time = Timeline(WallClock(datetime.fromisoformat("2026-01-01T12:00"), 600), (0, 600))
    chart = lines("", time, [Curves("", "", [Curve("", [0, 600], [1, 2])])])
    (lane,) = with_periods(chart, "incident", [(60, 120), (900, 960)]).lanes
    assert lane.spans == ((np.datetime64("2026-01-01T12:01"), np.datetime64("2026-01-01T12:02")),)
