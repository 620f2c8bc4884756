"""A result with one row for each group is drawn as bars, unless it has a plot of its own."""

import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.analytics.results.captions import About, described
from foundation_lab.charts.drawing.marks import Bars
from foundation_lab.reporting.plotting import plot

DURATIONS = [0.01, 0.03, 0.2, 0.04]
CALLS = pl.DataFrame(
    {"service": ["db", "db", "api", "api"], "start": 0.0, "time": DURATIONS, "duration": DURATIONS}
)


def speed(frame, *groups):
    """An analysis whose result has a figure without a unit, and one in seconds."""
    figures = {
        "count": pl.len(),
        "fast": (pl.col("duration") < 0.1).mean(),
        "max": pl.max("duration"),
    }
    if groups:
        found = frame.group_by(groups, maintain_order=True).agg(**figures)
    else:
        found = frame.select(**figures)
    return as_result(found, *groups)


def as_result(rows, *groups):
    about = About("speed", "Speed", column="duration", seconds=["max"], groups=groups)
    return described(rows, about)


def bars(chart):
    """Return the names and the lengths of the bars, by the title of their axis."""
    return {
        chart.panels[mark.panel].x.title: dict(zip(mark.places, mark.lengths, strict=True))
        for mark in chart.marks
    }


def test_each_figure_gets_a_panel_with_its_unit_and_a_bar_for_each_group():
    chart = plot(speed(CALLS, "service"))
    assert chart.title == "Speed"
    assert bars(chart) == {
        "fast": {"db": 1.0, "api": 0.5},
        "max (ms)": pytest.approx({"db": 30, "api": 200}),
    }


def test_result_without_groups_has_one_bar_in_the_panel_of_the_chosen_column():
    assert bars(plot(speed(CALLS), column="count")) == {"count": {"all": 4}}


def test_unknown_column_is_refused():
    with pytest.raises(ValueError, match="column='slow' is not in the dataframe"):
        plot(speed(CALLS), column="slow")


def test_result_with_times_is_not_drawn_as_bars():
    chart = plot(as_result(CALLS.select("time", fast=1.0), "time"))
    assert chart.marks
    assert not any(isinstance(mark, Bars) for mark in chart.marks)


def test_result_with_several_rows_for_a_group_is_not_drawn_as_one_bar():
    with pytest.raises(ValueError, match="no 'time' column"):
        plot(as_result(CALLS.select("service", fast=1.0), "service"))


def test_frame_of_an_analysis_is_refused_with_the_call_that_works():
    result = lab.percentiles(CALLS)
    with pytest.raises(ValueError, match=r"lab\.plot\(result\)"):
        plot(result.frame)
    assert plot(result).marks


@pytest.mark.parametrize("analysis", [lab.trends, lab.anomalies])
def test_findings_are_not_drawn_as_a_time_series(analysis):
    levels = [10 + 20 * (100 <= time < 200) + time % 3 for time in range(300)]
    result = analysis(pl.DataFrame({"time": range(300), "mib": levels}))
    with pytest.raises(ValueError, match=r"lab\.plot\(result\)"):
        plot(result.frame)
