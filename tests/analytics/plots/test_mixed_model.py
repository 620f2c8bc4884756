"""The plots of a model with two clients, a queue and agents, read back from their pictures."""

from functools import cache

import numpy as np
import polars as pl
import pytest

from foundation_lab import analytics, lab
from foundation_lab.charts.drawing.chart import RunTime
from foundation_lab.charts.page.rulers import time_ticks
from foundation_lab.charts.palette import BLACK, BLUE, SKY
from foundation_lab.errors import UnknownName
from foundation_lab.reporting.plotting import plot
from foundation_lab.units.clock import WallClock
from foundation_lab.units.formatting import duration_text
from tests.food_delivery import END, food_delivery
from tests.reporting.drawn import Picture, assert_near

RESULTS = {
    "run": lambda run: run,
    "requests": lambda run: run.requests,
    "trends": lab.trends,
    "anomalies": lab.anomalies,
    "time series": analytics.time_series,
    "windows": lambda run: analytics.time_series(run.requests, 10),
    "usage": lambda run: analytics.resource_usage(run, window=10),
}


@cache
def chart_of(name):
    return plot(RESULTS[name](food_delivery()))


@pytest.mark.parametrize("name", RESULTS)
def test_plot_over_time_has_the_axis_and_the_faults_of_the_run(name):
    chart = chart_of(name)
    assert (chart.panels[-1].x.title, chart.panels[-1].x.range) == ("virtual time (s)", (0, END))
    assert [(lane.what, *lane.spans) for lane in chart.lanes] == [
        ("payments errors", (30, 50)),
        ("cy crash", (70, 100)),
    ]


def test_faults_have_their_dates_on_a_wall_clock():
    run = lab.run(
        "failing_database",
        until=30,
        overrides=["start=2026-03-02T12:00:00+05:30", "faults[0].start=10"],
    )
    (fault,) = plot(analytics.time_series(run.requests, 2)).lanes
    assert fault.spans[0][0] == np.datetime64("2026-03-02T12:00:10")


def test_plot_of_a_short_period_keeps_its_own_range_and_the_faults_within_it():
    chart = plot(analytics.resource_usage(food_delivery(), window=1, start=40, end=60))
    assert chart.panels[-1].x.range == (40, 59)
    assert [(lane.times, lane.spans) for lane in chart.lanes] == [("30–50 s", ((40, 50),))]


def test_runs_with_different_faults_have_no_bands():
    runs = {"whole": food_delivery(), "early": food_delivery().between(0, 20)}
    assert not plot(analytics.time_series({name: run.requests for name, run in runs.items()})).lanes


def test_short_span_late_in_a_run_has_distinct_labels():
    labels = {tick.text for tick in time_ticks(RunTime(WallClock(), 210.3, 210.7), 5)}
    assert labels >= {"210.4 s", "210.5 s", "210.6 s"}


def test_run_has_a_panel_for_each_stream():
    run, chart = food_delivery(), chart_of("run")
    assert [panel.heading for panel in chart.panels] == [
        "menus requests",
        "orders requests",
        "contract_net tenders",
        "dispatch_jobs messages",
    ]
    orders, drawn = run.requests.filter(client="orders"), Picture(chart)
    failed, longest = orders.filter(outcome="error"), run.work("messages")["duration"].max()
    assert_near([time for time, _ in drawn.markers("failed", 1)], failed["time"], within=0.1)
    assert_near(drawn.faults(), [(30, 50), (70, 100)], within=0.2)
    assert chart.finding == (
        f"{len(failed)} of {len(orders)} orders requests failed; "
        f"the slowest of the dispatch_jobs messages took {duration_text(longest)}"
    )


def test_name_selects_a_stream_or_a_service():
    run = food_delivery()
    chart = plot(run, "dispatch_jobs")
    headings = [panel.heading for panel in chart.panels]
    assert headings[:3] == ["rate", "latency", "open work"]
    peak = analytics.time_series(run).filter(series="latency of dispatch_jobs")["value"].max()
    drawn = Picture(chart).shapes("dispatch_jobs", 1)
    assert max(height for shape in drawn for _, height in shape) == pytest.approx(peak, rel=0.01)
    assert chart.finding.startswith(
        f"The mean latency of dispatch_jobs peaked at {duration_text(peak)}"
    )
    assert plot(run, "payments").finding.startswith("The errors of payments peaked at 100 %")
    with pytest.raises(UnknownName, match="dispatch_jobs"):
        plot(run, "dispatch_job")


def test_value_of_a_window_lasts_from_its_start_to_its_end():
    rates = analytics.time_series(food_delivery().requests, 10).filter(series="rate of menus")[
        "value"
    ]
    shape = Picture(chart_of("windows")).shapes("menus")[0]
    assert_near(shape[:2], [(0, rates[0]), (10, rates[0])], within=0.1)
    assert_near(shape[-1], (END, rates[-1]), within=0.1)


def test_unusual_periods_are_marked_in_the_panels_of_their_streams():
    found, chart = lab.anomalies(food_delivery()), chart_of("anomalies")
    marked = {(chart.panels[box.panel].heading, box.start.x, box.end.x) for box in chart.guides}
    of_streams = found.frame.filter(~pl.col("stream").str.contains("end to end"))
    assert len(of_streams) > 1
    for stream, *period in of_streams["stream", "start", "end"].rows():
        assert any(name.startswith(stream) for name, *own in marked if own == period)


def test_percentiles_are_sorted_on_a_scale_that_a_zero_does_not_spoil():
    found = lab.percentiles(food_delivery(), by="service")
    chart, ranked = plot(found), found.frame.sort("p99", descending=True, maintain_order=True)
    (panel,) = chart.panels
    assert (list(panel.y.categories), panel.x.scale) == (ranked["service"].to_list(), "log")
    assert [points.colour for points in chart.marks] == [SKY, BLUE, BLACK]
    assert list(chart.marks[-1].x[:-1]) == ranked["p99"][:-1].to_list()
    assert panel.x.range[0] < 0.9 * np.nanmin(chart.marks[0].x)
    assert "values of 0 are not drawn: dispatch_jobs" in chart.notes
