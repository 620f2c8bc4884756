"""The picture at the top of a report, and the width of its windows."""

import polars as pl
import pytest

from foundation_lab.formatting import window_for
from foundation_lab.recording.work.kinds import MESSAGES
from foundation_lab.reporting.of_recordings.overview import overview
from tests.reporting.worlds import play


def chart(*outcomes):
    """Return the picture of 20 s with a message of each outcome in each; failures take longer."""
    rows = [
        {"time": second + 0.5, "outcome": each, "duration": 0.25 if each == "ok" else 9.0}
        for second in range(20)
        for each in outcomes
    ]
    return overview(play([], until=20), MESSAGES, pl.DataFrame(rows))


def test_latency_of_successes_stands_above_the_rate_of_each_outcome():
    drawn = chart("ok", "ok", "timeout", "unheard of")
    assert (drawn.title, list(drawn.notes)) == ("Messages over time", ["in windows of 1 s"])
    assert [(each.heading, each.y.from_zero) for each in drawn.panels] == [
        ("latency of the successful ones (ms)", True),
        ("messages per second", True),
    ]
    assert drawn.has_joint_tooltip
    lines, bars = drawn.marks[:2], drawn.marks[2:]
    assert list(lines[0].x) == list(bars[0].places) == [n + 0.5 for n in range(20)]
    heights = [*((each, each.y[3]) for each in lines), *((each, each.lengths[3]) for each in bars)]
    assert {each.name: (each.panel, each.unit, height) for each, height in heights} == {
        "p50": (0, "ms", pytest.approx(250, rel=0.02)),
        "p99": (0, "ms", pytest.approx(250, rel=0.02)),
        "ok": (1, "per second", 2),
        "timeout": (1, "per second", 1),
        "error": (1, "per second", 1),
    }


def test_percentiles_differ_without_colour_and_a_single_window_shows_as_a_dot():
    lines = chart("ok").marks[:2]
    assert [(each.dash, each.width, each.marker.size) for each in lines] == [
        ("solid", 2, 4),
        ("dot", 2, 4),
    ]


def test_headings_follow_the_outcomes():
    assert chart("ok").panels[0].heading == "latency (ms)"
    failed = chart("error")
    assert [each.heading for each in failed.panels] == ["messages per second"]
    assert [each.panel for each in failed.marks] == [0]


@pytest.mark.parametrize(
    ("rows", "span", "width"),
    [(0, 20, 1), (0, 21, 2), (500, 50, 1), (499, 50, 2), (10**6, 120, 1), (10**6, 121, 2)],
)
def test_window_has_ten_rows_and_a_chart_from_20_to_120_windows(rows, span, width):
    assert window_for(rows, span) == width
