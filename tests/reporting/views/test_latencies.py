"""The heat map and the failures, read back from their HTML and SVG."""

from types import SimpleNamespace

import numpy as np
import polars as pl
import pytest

from foundation_lab.reporting import views
from foundation_lab.reporting.views import latencies
from foundation_lab.reporting.views.examples import windows_of
from foundation_lab.reporting.views.filters import Filters
from tests.reporting.views.reading import (
    blank_recording,
    heights,
    labels,
    of_class,
    opacities,
    parsed,
    percents,
    text_of,
)
from tests.reporting.views.recordings import burst, with_faults


@pytest.fixture
def explored():
    """Return a function that draws the figure of groups of requests in 60 s."""

    def draw(*groups, recording=None):
        recording = recording or blank_recording(60)
        counts = latencies._Counts(requests(*groups), windows_of(recording), None)
        data = latencies._data(recording, counts, Filters())
        return SimpleNamespace(body=latencies._chart(counts, recording, []), data=data)

    return draw


def requests(*groups):
    """Return requests from groups of count, start, duration and outcome."""
    rows = [group[1:] for group in groups for _ in range(group[0])]
    schema = {"time": pl.Float64, "duration": pl.Float64, "outcome": pl.String}
    frame = pl.DataFrame(rows, schema=schema, orient="row")
    return frame.with_columns(pl.col("time") + pl.col("duration").fill_null(0))


def test_heat_map_has_slow_successes_at_the_top_beside_their_labels(explored):
    view = explored(
        (5, 3.5, 0.01, "ok"), (5, 50.5, 1, "ok"), (5, 9, 0.1, "ok"), (9, 20, 0.5, "error")
    )
    page = parsed(view.body)
    grid = opacities(of_class(page, "panel")[0].find("svg"), "busy")
    # The axis reaches from 10 ms / 1.2 to 1 s * 1.2, which is 2.16 decades.
    assert grid.shape == (24, 60)
    assert np.argwhere(grid).tolist()[::2] == [[0, 50], [23, 3]]
    assert np.argwhere(grid).tolist()[1] in ([11, 9], [12, 9])
    expected = {"10 ms": 3.7, "30 ms": 25.8, "100 ms": 50, "300 ms": 72.1, "1 s": 96.3}
    assert labels(of_class(page, "scale")[0], "bottom") == expected


def test_shade_of_a_cell_grows_with_the_root_of_its_count(explored):
    counts = [1, 3, 5, 15, 17, 35, 37, 63, 65, 100]
    view = explored(*((count, time, 1, "ok") for time, count in enumerate(counts)))
    grid = opacities(parsed(view.body).find(".//svg"), "busy")
    assert grid.max(axis=0)[:11].tolist() == [0.22, 0.22, 0.4, 0.4, 0.6, 0.6, 0.8, 0.8, 1, 1, 0]


@pytest.mark.parametrize(
    ("failed", "top", "height"),
    [
        (1, "1 %", 52),
        (2, "1 %", 100),
        (4, "10 %", 20),
        (20, "10 %", 100),
        (40, "50 %", 40),
        (120, "100 %", 60),
    ],
)
def test_share_of_failures_is_drawn_up_to_a_round_top(explored, failed, top, height):
    view = explored((3, 0, 1, "ok"), (200 - failed, 2, 1, "ok"), (failed, 2, 1, "timeout"))
    page = parsed(view.body)
    (drawn,) = of_class(of_class(page, "panel")[1], "bad")
    assert heights(drawn) == [0, 0, height] + [0] * 57
    assert labels(of_class(page, "scale")[1], "bottom") == {"failed": 10, top: 80}
    assert (sum(view.data["total"]), sum(view.data["failed"])) == (203, failed)
    assert "share that failed" in text_of(page)


@pytest.mark.parametrize("seconds", [57.6, 58.4])
def test_last_window_has_the_shade_of_the_others_whatever_its_length(explored, seconds):
    steady = [(1, time, 1, "ok") for time in np.arange(0.05, seconds, 0.1)]
    view = explored(*steady, recording=blank_recording(seconds))
    assert set(opacities(parsed(view.body).find(".//svg"), "busy").max(axis=0)) == {1}


def test_lone_failure_fills_its_window(explored):
    page = parsed(explored((1, 0, 1, "error")).body)
    assert labels(of_class(page, "scale")[1], "bottom") == {"failed": 10, "100 %": 80}


def test_script_gets_the_counts_of_each_window(explored):
    groups = (3, 0.1, 1, "ok"), (1, 0.1, 1, "timeout"), (1, 0.305, 1, "error")
    view = explored(*groups, recording=blank_recording(0.6))
    assert (view.data["total"][10::20], view.data["failed"][10::20]) == ([4, 1, 0], [1, 1, 0])
    assert view.data["edges"] == [n / 100 for n in range(61)]
    assert (view.data["clock"][30], view.data["shown"]) == ("0.3 s", 8)
    assert heights(of_class(parsed(view.body), "bad")[0])[10::20] == [28, 100, 0]


@pytest.mark.parametrize(
    ("group", "text"),
    [
        ((1, 0, 1, "ok"), "none failed"),
        ((1, 0, 1, "error"), "No request succeeded."),
        ((1, 0, None, "ok"), "The requests have no durations."),
    ],
)
def test_empty_panel_says_why(explored, group, text):
    assert text in explored(group).body


def test_faults_are_bands_over_the_heat_map_and_in_the_legend(explored):
    page = parsed(explored((1, 0, 1, "ok"), recording=with_faults(("db", 10, 40))).body)
    assert percents(of_class(page, "band")[0]) == {"left": 10, "width": 30}
    assert "fault on: db slowdown" in text_of(of_class(page, "legend")[0])


def test_there_are_at_most_60_windows():
    assert [windows_of(blank_recording(each)).count for each in (60, 62)] == [60, 31]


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
def test_axis_spans_one_to_six_decades_with_few_round_labels(explored, seconds, expected):
    page = parsed(explored(*((1, 0, each, "ok") for each in seconds)).body)
    assert ", ".join(labels(of_class(page, "scale")[0], "bottom")) == expected
