"""A result needs nothing else to be drawn and shown: its values, units, groups and gaps."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import alerting, analytics, lab
from foundation_lab.reporting.plotting import plot
from tests.analytics import kinds


def marks(chart):
    return {mark.name: mark for mark in chart.marks}


def calls(times, durations):
    rows = pl.DataFrame({"time": times, "duration": durations}).cast(pl.Float64)
    return rows.with_columns(start=pl.col("time") - pl.col("duration"))


def test_durations_are_drawn_in_the_unit_of_their_axis():
    rows = calls([1, 2, 3], [0.010, 0.020, 0.060])
    for result, name, side, values in (
        (analytics.heat_map(rows, bins=1), "values", "y", [10, 60]),
        (analytics.steady_state(rows), "", "x", [30]),
    ):
        chart = plot(result)
        mark = marks(chart)[name]
        panel = chart.panels[mark.panel]
        assert "duration (ms)" in (getattr(panel, side).title, panel.heading)
        assert list(getattr(mark, side)) == pytest.approx(values)


def test_unit_is_not_guessed_from_a_name_nor_kept_after_a_change():
    in_milliseconds = pl.DataFrame({"time": [1, 2], "duration": [10.0, 20.0]})
    assert plot(analytics.heat_map(in_milliseconds)).panels[0].y.title == "duration"
    changed = analytics.heat_map(calls([1, 2], [0.01, 0.02]))
    changed[0, "low"] = 0.0
    assert plot(changed).panels[0].y.title == "value"


def test_analysis_of_a_result_keeps_its_unit():
    times = analytics.self_times(kinds.nested())
    assert plot(analytics.heat_map(times, "self_time")).panels[0].y.title == "self_time (s)"


def test_trend_is_said_in_words():
    times = np.arange(240)
    found = lab.trends(calls(times, 0.1 + times / 60_000))
    assert plot(found).finding.endswith("(+1 ms/min)")


def test_failed_requests_stand_out_in_the_picture_and_the_caption():
    requests = kinds.access_log().requests.sample(fraction=0.5, seed=1)
    failed = requests.filter(outcome="error").sort("time")["duration"]
    assert list(marks(plot(requests))["failed"].y) == pytest.approx(list(1000 * failed))
    caption = analytics.heat_map(requests)._repr_html_()
    assert "excludes failures" in caption
    assert "includes failures" not in caption


def test_heat_map_of_a_long_time_joins_its_windows():
    chart = plot(analytics.heat_map(calls(np.arange(1200) * 60, 0.1), bins=1))
    assert chart.marks[0].cells.tolist() == [[3] * 400]
    assert "3 windows in each column" in chart.notes


def test_pause_breaks_a_line_and_a_lone_value_gets_a_marker():
    (line,) = plot(pl.DataFrame({"time": [*range(10), 12, *range(20, 30)], "cpu": 1.0})).marks
    assert [len(part) for part in np.split(line.y, np.flatnonzero(np.isnan(line.y)))] == [10, 2, 11]
    assert line.marker is not None


def test_random_arrivals_break_a_line_only_at_an_outage():
    times = np.random.default_rng(1).exponential(0.05, 1500).cumsum()
    rows = calls(times, 0.1).filter(~pl.col("time").is_between(30, 40))
    line = marks(plot(rows.select("time", "duration")))["duration"]
    assert list(line.x[np.isnan(line.y)]) == pytest.approx([40], abs=0.5)


def test_line_that_would_hide_another_is_dashed():
    rows = pl.DataFrame({"time": range(9), "db": range(9), "api": range(9), "index": 3})
    dashes = {name: line.dash for name, line in marks(plot(rows)).items()}
    assert dashes == {"db": "solid", "api": "dash", "index": "solid"}


def test_results_of_a_log_are_drawn_by_its_clock():
    log = kinds.access_log()
    for result in (analytics.heat_map(log), analytics.time_series(log)):
        first = plot(result).marks[0].x[0]
        assert abs(first - np.datetime64("2026-03-02T12:00")) < np.timedelta64(1, "s")


def test_bars_of_tables_have_their_values():
    usage = analytics.resource_usage(kinds.simpy_model())
    pools = analytics.worker_pools(kinds.nested())
    activity = analytics.agent_activity(kinds.agents())
    for table, name, values in (
        (usage, "utilisation", 100 * usage["utilisation"]),
        (usage, "p95 wait", usage["p95_wait"]),
        (pools, "the call that they waited for most", 100 * pools["waiting"]),
        (activity, "dropped on the way to it", activity["dropped"]),
    ):
        for each in (table, table.to_pandas()):
            assert list(marks(plot(each))[name].lengths) == pytest.approx(list(values))
    messages = analytics.messages(kinds.agents())
    drawn = {name: sum(bars.lengths) for name, bars in marks(plot(messages)).items()}
    assert drawn["dropped"] == len(messages.filter(outcome="dropped")) > 0
    assert sum(drawn.values()) == len(messages)


@pytest.mark.parametrize(
    ("result", "words"),
    [
        (lambda: analytics.mmc(1, 2, 1), "50 %"),
        (lambda: analytics.machine_repairman(1, 1, 2), "500 ms"),
        (lambda: analytics.confidence_interval([1, 3], 0.5), "is 2, with a confidence interval"),
        (lambda: analytics.littles_law(calls([4, 6], [4, 2])), "each stayed for 3 s"),
        (lambda: lab.reproduce(lab.run("first_run", until=0.2)), "The run was reproduced"),
    ],
)
def test_other_results_are_shown_in_words(result, words):
    assert words in result()._repr_html_()


def test_alerts_are_shown_as_a_table_with_their_rule_as_text():
    rule = alerting.PatternRule(name="<b>slow", event="fault.injected", quiet_period=9)
    replayed = lab.replay(kinds.nested(), rules=[rule])
    for shown in (replayed._repr_html_(), replayed.alerts._repr_html_()):
        assert "1 alert of 1 rule fired" in shown
        assert "&lt;b&gt;slow" in shown
    assessed = alerting.assess({"mine": replayed.alerts}, [(40, 55)])
    assert "100 %" in assessed._repr_html_()
