"""The report on imported metrics."""

import math

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.reporting.over_time.metrics import (
    MOST_METRICS,
    imported_metrics,
)
from tests.reporting.pages import render


def recording(columns):
    rows = len(next(iter(columns.values())))
    return formats.read_series(pl.DataFrame({"time": range(0, 10 * rows, 10), **columns}))


def lines(chart):
    return {line.name: line.y.tolist() for line in chart.marks}


def test_series_are_named_by_the_labels_in_which_they_differ():
    columns = {'cpu{job="shop",host="a"}': [1, 2], 'cpu{job="shop",host="b"}': [4, 3]}
    (chart,) = imported_metrics(recording(columns | {'wait_bucket{le="1"}': [1, 2]}))
    assert lines(chart) == {"host=a": [1, 2], "host=b": [4, 3]}


def test_counter_shows_its_increase_per_second_across_a_restart():
    counter = [*range(0, 300, 20), 30]
    orders, users = imported_metrics(recording({"orders_total": counter, "user_count": [5, 3] * 8}))
    assert lines(orders)["orders_total"] == pytest.approx([math.nan, *[2] * 14, 3], nan_ok=True)
    assert lines(users) == {"user_count": [5, 3] * 8}


def test_long_series_is_downsampled_and_keeps_its_peak():
    (chart,) = imported_metrics(recording({"depth": [9 * (n == 777) for n in range(2000)]}))
    values = lines(chart)["depth"]
    assert len(values) <= 500
    assert max(values) == 9


@pytest.mark.parametrize("rows", [100, 2000])
def test_line_has_a_gap_where_samples_are_missing(rows):
    frame = pl.DataFrame({"time": [n for n in range(rows) if not 40 < n < 70], "up": 1})
    (chart,) = imported_metrics(formats.read_series(frame))
    assert sum(map(math.isnan, lines(chart)["up"])) == 1


def test_large_values_are_shown_in_millions():
    (chart,) = imported_metrics(recording({"memory_bytes": [5e6, 9e8]}))
    assert lines(chart) == {"memory_bytes": [5, 900]}
    assert chart.panels[0].y.title == "value, in millions"


def test_report_says_what_it_leaves_out():
    columns = {f"m{n}": [1] for n in range(MOST_METRICS)}
    page = render(recording(columns | {f'a{{n="{n}"}}': [n] for n in range(12)}))
    assert page.count('id="chart-') == MOST_METRICS
    assert "24 of 25 metrics are shown" in page
    assert "largest of 12 series" in page
    assert "This recording has metrics but no requests" in page
