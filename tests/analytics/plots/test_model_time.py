"""The plots of a SimPy model claim no seconds, and the layout of plots with several panels."""

from dataclasses import replace

import polars as pl
import pytest

from foundation_lab import analytics
from foundation_lab.analytics.display import About
from foundation_lab.analytics.plots import columns as series_plots, relation_plots
from foundation_lab.analytics.plots.parts import over_time
from foundation_lab.reporting.plotting import plot
from foundation_lab.units.formatting import window_for
from tests.analytics import kinds

MODEL_TIME = "time (model units)"


def test_axes_of_a_simpy_model_have_its_own_unit():
    (panel,) = plot(analytics.heat_map(kinds.simpy_model().work(), "wait", window=10)).panels
    assert (panel.x.title, panel.y.title) == (MODEL_TIME, "wait (model units)")


@pytest.mark.parametrize(("in_model_time", "unit"), [(True, "model units"), (False, "s")])
def test_lines_and_events_name_the_unit_of_time(in_model_time, unit):
    about = About(time="time", in_model_time=in_model_time)
    rows = pl.DataFrame({"time": [1.0, 2.0], "size": 1, "service": "a", "event": "a.b"})
    charts = [
        series_plots.lines(rows, about, ["size"]),
        series_plots.lines(rows, replace(about, groups=("service",)), ["size"]),
        relation_plots.events(rows, about),
    ]
    assert {each.panels[0].x.title for each in charts} == {f"time ({unit})"}


def test_times_are_seconds_unless_they_are_those_of_a_simpy_model():
    assert over_time("", pl.Series([1.0, 2.0]), about=About())[1].axis.title == "time (s)"


def test_groups_get_a_low_panel_for_each_column():
    rows = pl.DataFrame({"time": [1.0, 2.0], "a": 5, "b": 6, "service": "db"})
    about = About(time="time", groups=("service",))
    one, two = (series_plots.lines(rows, about, columns) for columns in ("a", "ab"))
    assert [each.y.title for each in two.panels] == ["a", "b"]
    assert two.height < one.height


@pytest.mark.parametrize(("rows", "width"), [(0, 5), (499, 5), (500, 2), (10**6, 1)])
def test_window_holds_ten_rows_on_average_within_limits(rows, width):
    assert window_for(rows, 100) == width


def test_work_of_a_simpy_model_is_drawn_without_an_analysis():
    chart = plot(kinds.simpy_model().work())
    assert chart.panels[-1].x.title == MODEL_TIME
