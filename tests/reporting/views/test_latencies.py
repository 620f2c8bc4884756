"""The explorer's heat map and error rates."""

from types import SimpleNamespace

import numpy as np
import polars as pl
import pytest

from foundation_lab.reporting import views
from foundation_lab.reporting.views import latencies
from foundation_lab.reporting.views.examples import windows_of
from foundation_lab.reporting.views.filters import Filters
from tests.reporting.views.reading import of_class, parsed
from tests.reporting.views.recordings import burst, with_faults


def explored(*groups, recording=None):
    """Return the chart, its cells from the top, and the script's data, of requests in 60 s."""
    if recording is None:
        recording = with_faults(until=60)
    counts = latencies._Counts(requests(*groups), windows_of(recording), None)
    data = latencies._data(recording, counts, Filters()) | latencies._figure(counts.stream, counts)
    chart = latencies._chart(counts, recording)
    return SimpleNamespace(chart=chart, cells=np.nan_to_num(chart.marks[0].cells)[::-1], data=data)


def requests(*groups):
    """Return requests from groups of count, start, duration and outcome."""
    rows = [group[1:] for group in groups for _ in range(group[0])]
    schema = {"time": pl.Float64, "duration": pl.Float64, "outcome": pl.String}
    frame = pl.DataFrame(rows, schema=schema, orient="row")
    return frame.with_columns(pl.col("time") + pl.col("duration").fill_null(0))


def test_heat_map_has_slow_successes_at_the_top_beside_their_labels():
    view = explored(
        (5, 3.5, 0.01, "ok"), (5, 50.5, 1, "ok"), (5, 9, 0.1, "ok"), (9, 20, 0.5, "error")
    )
    grid, y = view.cells, view.chart.panels[0].y
    # The axis reaches from 10 ms / 1.2 to 1 s * 1.2, which is 2.16 decades.
    assert grid.shape == (24, 60)
    assert np.argwhere(grid).tolist()[::2] == [[0, 50], [23, 3]]
    assert np.argwhere(grid).tolist()[1] in ([11, 9], [12, 9])
    expected = {"10 ms": 0.01, "30 ms": 0.03, "100 ms": 0.1, "300 ms": 0.3, "1 s": 1}
    assert dict(zip(y.tick_labels, y.ticks, strict=True)) == pytest.approx(expected)
    assert y.range == pytest.approx((0.01 / 1.2, 1.2))


def test_axis_reaches_the_slowest_failure_but_not_down_to_the_fastest():
    view = explored((5, 3, 1, "ok"), (1, 20, 20, "timeout"), (9, 30, 0, "rejected"))
    assert view.chart.panels[0].y.range == pytest.approx((1 / 1.2, 24))
    failures = view.data["shades"][1]
    assert ([len(row) for row in failures if row]) == [21, 31]  # a row ends with its last cell


def test_shade_of_a_cell_grows_with_the_root_of_its_count():
    counts = [1, 3, 5, 15, 17, 35, 37, 63, 65, 100]
    view = explored(*((count, time, 1, "ok") for time, count in enumerate(counts)))
    assert view.cells.max(axis=0)[:11].tolist() == [1, 1, 2, 2, 3, 3, 4, 4, 5, 5, 0]


@pytest.mark.parametrize(
    ("failed", "top", "height"),
    [
        (1, "1 %", 50),
        (2, "1 %", 100),
        (4, "10 %", 20),
        (20, "10 %", 100),
        (40, "50 %", 40),
        (120, "100 %", 60),
    ],
)
def test_share_of_failures_is_drawn_up_to_a_round_top(failed, top, height):
    view = explored((3, 0, 1, "ok"), (200 - failed, 2, 1, "ok"), (failed, 2, 1, "timeout"))
    assert view.data["rates"] == [0, 0, height] + [0] * 57
    assert view.chart.marks[1].y[2] == failed / 200
    assert view.chart.panels[1].y.tick_labels[-1] == view.data["top"] == top
    assert (sum(view.data["total"]), sum(view.data["failed"])) == (203, failed)


@pytest.mark.parametrize("seconds", [57.6, 58.4])
def test_last_window_has_the_shade_of_the_others_whatever_its_length(seconds):
    steady = [(1, time, 1, "ok") for time in np.arange(0.05, seconds, 0.1)]
    view = explored(*steady, recording=with_faults(until=seconds))
    assert set(view.cells.max(axis=0)) == {5}


def test_lone_failure_fills_its_window():
    assert explored((1, 0, 1, "error")).data["top"] == "100 %"


def test_script_gets_the_counts_of_each_window():
    groups = (3, 0.1, 1, "ok"), (1, 0.1, 1, "timeout"), (1, 0.305, 1, "error")
    view = explored(*groups, recording=with_faults(until=0.6))
    assert (view.data["total"][10::20], view.data["failed"][10::20]) == ([4, 1, 0], [1, 1, 0])
    assert view.data["edges"] == [n / 100 for n in range(61)]
    assert (view.data["clock"][30], view.data["shown"]) == ("0.3 s", 8)
    assert view.data["rates"][10::20] == [25, 100, 0]


@pytest.mark.parametrize(
    ("group", "text"),
    [
        ((1, 0, 1, "ok"), "none failed"),
        ((1, 0, 1, "error"), "none succeeded"),
        ((1, 0, None, "ok"), "the requests have no durations"),
    ],
)
def test_empty_panel_says_why(group, text):
    assert text in [panel.remark for panel in explored(group).chart.panels]


def test_faults_are_on_the_ruler():
    (lane,) = explored((1, 0, 1, "ok"), recording=with_faults(("db", 10, 40))).chart.lanes
    assert ([*map(tuple, lane.spans)], "db" in lane.what) == ([(10, 40)], True)


def test_there_are_at_most_60_windows():
    assert [windows_of(with_faults(until=each)).count for each in (60, 62)] == [60, 31]


def test_explore_fills_its_list_however_few_requests_are_asked_for():
    assert len(of_class(parsed(views.explore(burst(), 1).body), "line")) == 3


@pytest.mark.parametrize(
    ("seconds", "expected"),
    [
        ([0.1], "20 ms, 50 ms, 100 ms"),
        ([0.01] * 2 + [0.6], "10 ms, 20 ms, 50 ms, 100 ms, 200 ms, 500 ms"),
        ([0.002] * 9 + [1], "3 ms, 10 ms, 30 ms, 100 ms, 300 ms"),
        ([0.001] * 9 + [3], "10 ms, 100 ms, 1 s"),
        ([0, 0, 5], "10 µs, 100 µs, 1 ms, 10 ms, 100 ms, 1 s"),
        ([0], "2 µs, 5 µs, 10 µs"),
        ([1e-6, *[0.1] * 1000], "20 ms, 50 ms, 100 ms"),
        ([0.001, 0.001, *[0.1] * 999], "1 ms, 3 ms, 10 ms, 30 ms, 100 ms"),
    ],
)
def test_axis_spans_one_to_six_decades_with_few_round_labels(seconds, expected):
    chart = explored(*((1, 0, each, "ok") for each in seconds)).chart
    assert ", ".join(chart.panels[0].y.tick_labels) == expected
