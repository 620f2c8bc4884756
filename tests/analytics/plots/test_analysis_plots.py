"""The units and legends of the plots of the `lab` analyses."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.analytics.explore.plot import analysis_chart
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
