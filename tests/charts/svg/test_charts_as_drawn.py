"""The charts of recordings and results as they are drawn, and the recipe for a new chart."""

import re
import textwrap
from pathlib import Path

import polars as pl
import pytest

from foundation_lab import analytics
from foundation_lab.reporting import charts
from foundation_lab.reporting.over_time import requests
from foundation_lab.reporting.over_time.in_report import CHARTS
from tests.charts.svg.recorded import RECORDING
from tests.reporting.drawn import InReport, Picture, assert_near, box, number
from tests.reporting.pages import render
from tests.reporting.worlds import checkout_under_outage


@pytest.fixture(params=[Picture, InReport], ids=["picture", "report"])
def draw(request):
    return request.param


def test_failures_are_stacked_on_successes(draw):
    drawn = draw(requests.throughput(RECORDING, window=5))
    assert_near(drawn.boxes("ok"), [(0, 5, 0, 0.2), (5, 10, 0, 0.2)], within=0.005)
    assert_near(drawn.boxes("error"), [(0, 5, 0.2, 0.6)], within=0.005)


def test_band_of_a_fault_spans_its_time(draw):
    assert_near(draw(requests.throughput(RECORDING)).faults(), [(2, 5)])


def test_alerts_stand_where_they_fire_and_end():
    shop, noon = checkout_under_outage(), 12 * 60
    chart = requests.throughput(shop)
    for drawn in (Picture(chart), InReport(chart)):
        fired, resolved = drawn.alerts()
        assert_near([each - noon for each in fired], [16.5, 2500 / 60, 3400 / 60])
        assert_near([each - noon for each in resolved], [27, 47])
    assert "alert fires: errors, slow" in drawn.legend


def test_report_names_faults():
    assert InReport(requests.throughput(RECORDING)).ruler == ["db slowdown 2–5 s"]


def test_heat_map_has_slow_calls_above_fast_ones_and_one_scale_for_all_groups():
    calls = pl.DataFrame(
        {
            "time": [1.0, 2.0, 11.0, 1.0],
            "duration": [1.0, 1.0, 3.0, 1.0],
            "service": ["a", "a", "a", "b"],
        }
    )
    figure = charts.plot(analytics.heat_map(calls, window=10, bins=2, by="service"))
    (once, slow), (twice, fast) = Picture(figure.svg()).painted_shapes("values")
    assert_near([box(fast), box(slow)], [(0, 10, 1, 2), (10, 20, 2, 3)])
    ((other, _),) = Picture(figure.svg()).painted_shapes("values", panel=1)
    assert other["fill-opacity"] == once["fill-opacity"] != twice.get("fill-opacity")


def chart_of_the_recipe():
    text = (Path(__file__).parents[3] / "docs/extending.md").read_text(encoding="utf-8")
    code = re.search(r"## How to add a chart.*?```python\n(.*?)```", text, re.DOTALL)[1]
    names = {}
    exec(textwrap.dedent(code), names)
    return names["slowest"]


def test_chart_added_by_the_recipe_is_right_everywhere(monkeypatch):
    slowest = chart_of_the_recipe()
    expected = [(1, 0.002), (3, 0.5), (4, 3), (8, 0.04)]
    figure = charts.as_figure(slowest)(RECORDING)
    (trace,) = figure.data
    assert sorted(zip(trace.x, trace.y, strict=True)) == expected
    assert (trace.mode, figure.layout.yaxis.type) == ("markers", "log")
    monkeypatch.setitem(CHARTS, "slowest", slowest)
    section = re.search(
        r'<section id="chart-slowest"[^>]*>(.*?)</section>', render(RECORDING), re.DOTALL
    )
    for drawn in (Picture(figure.svg()), InReport(section[1])):
        assert_near(sorted(drawn.markers("request")), expected, within=1e-5)
        assert [number(each) for each in drawn.labels("y") if "3" not in each] == [0.01, 0.1, 1]
        assert drawn.shapes("request") == []
        assert_near(drawn.faults(), [(2, 5)])
