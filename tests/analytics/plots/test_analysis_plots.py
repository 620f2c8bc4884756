"""The units and legends of the plots of the `lab` analyses."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.analytics.toolkit.plot import analysis_chart
from foundation_lab.telemetry import events as e
from tests.reporting.worlds import play


def run(outcome="ok"):
    end = e.request.Finished("web", outcome, None, 0.25)
    return play([(time, end) for time in range(1, 100)], until=100)


def test_latency_is_drawn_in_a_fitting_unit():
    line = analysis_chart(lab.anomalies(run())).marks[0]
    assert (line.unit, np.nanmax(line.y), line.in_legend) == ("ms", pytest.approx(250), False)


def test_a_stream_without_any_latency_shows_its_error_rate_in_percent():
    line = analysis_chart(lab.anomalies(run("error"))).marks[0]
    assert (line.unit, np.nanmax(line.y)) == ("%", 100)


def test_each_of_several_series_keeps_its_values():
    runs = {name: pl.DataFrame({"time": range(99), "x": x}) for name, x in (("a", 3), ("b", 5))}
    lines = analysis_chart(lab.anomalies(runs)).marks
    assert [(line.name, line.y[0], line.in_legend) for line in lines] == [
        ("a", 3, True),
        ("b", 5, True),
    ]


def test_breakdown_hatches_waiting_and_gives_no_stage_the_colour_of_a_stream():
    result = lab.breakdown(lab.run("slow_payments", until=35))
    of_run = result._card.context.names.colours
    bars = {mark.name: mark for mark in analysis_chart(result).marks}
    waiting, service = bars["payments (waiting)"], bars["payments (service)"]
    assert (waiting.is_hatched, service.is_hatched) == (True, False)
    assert waiting.colour == service.colour == of_run["payments"]
    assert bars["orders (waiting)"].colour not in of_run.values()
