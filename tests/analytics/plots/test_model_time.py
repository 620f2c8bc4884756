"""The plots of a SimPy model claim no seconds, and the layout of plots with several panels."""

import polars as pl
import pytest

from foundation_lab import analytics
from foundation_lab.analytics.results.captions import About, described
from foundation_lab.reporting.plotting import plot
from foundation_lab.units.formatting import window_for
from tests.analytics import kinds

MODEL_TIME = "time (model units)"


def test_axes_of_a_simpy_model_have_its_own_unit():
    (panel,) = plot(analytics.heat_map(kinds.simpy_model().work(), "wait", window=10)).panels
    assert (panel.x.title, panel.y.title) == (MODEL_TIME, "wait (model units)")


@pytest.mark.parametrize(("in_model_time", "unit"), [(True, "model units"), (False, "s")])
def test_lines_and_events_name_the_unit_of_time(in_model_time, unit):
    sizes = pl.DataFrame({"time": [1.0, 2.0], "size": 1})
    events = sizes.select("time", sequence=1, event=pl.lit("a.b"), service=pl.lit("a"), cause=1)
    for rows in (sizes, sizes.with_columns(service=pl.lit("a")), events):
        chart = plot(described(rows, About(in_model_time=in_model_time)))
        assert chart.panels[0].x.title == f"time ({unit})"


def test_groups_get_a_panel_for_each_column():
    rows = pl.DataFrame({"time": [1.0, 2.0], "a": 5, "b": 6, "service": "db"})
    assert [each.y.title for each in plot(rows).panels] == ["a", "b"]


@pytest.mark.parametrize(("rows", "width"), [(0, 5), (499, 5), (500, 2), (10**6, 1)])
def test_window_holds_ten_rows_on_average_within_limits(rows, width):
    assert window_for(rows, 100) == width


def test_work_of_a_simpy_model_is_drawn_without_an_analysis():
    chart = plot(kinds.simpy_model().work())
    assert chart.panels[-1].x.title == MODEL_TIME
