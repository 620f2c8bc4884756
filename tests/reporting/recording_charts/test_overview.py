"""The picture at the top of a report, and the width of its windows."""

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.formatting import window_for
from foundation_lab.recording.work.kinds import MESSAGES, REQUESTS
from foundation_lab.reporting.documents.run_page import _picture
from foundation_lab.reporting.recording_charts.overview import Shown, overview
from foundation_lab.reporting.views.evidence import Evidence
from tests.food_delivery import food_delivery
from tests.reporting.drawn import InReport
from tests.reporting.worlds import play


def chart(*outcomes):
    """Return the picture of 20 s with a message of each outcome in each; failures take longer."""
    rows = [
        {"time": second + 0.5, "outcome": each, "duration": 0.25 if each == "ok" else 9.0}
        for second in range(20)
        for each in outcomes
    ]
    return overview(play([], until=20), [Shown(MESSAGES, None, pl.DataFrame(rows))])


def test_latency_of_successes_stands_above_the_rate_of_each_outcome():
    drawn = chart("ok", "ok", "timeout", "unheard of")
    assert (drawn.title, list(drawn.notes)) == ("Messages over time", ["in windows of 1 s"])
    assert [(each.heading, each.y.from_zero) for each in drawn.panels] == [
        ("latency excluding failures (ms)", True),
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


def first_picture(run):
    """Return the first picture of a report, and the headings of its panels."""
    (section,) = _picture(Evidence(run), run.clock)
    start, end = section.html.index('<div class="chart '), section.html.index('<div class="legend')
    drawn = InReport(section.html[start:end])
    return drawn, [heading.text for heading in drawn.root.iter("small")]


def test_each_harmed_stream_has_panels_and_the_others_do_not_lower_its_latency():
    run = food_delivery()
    drawn, headings = first_picture(run)
    assert headings == [
        "orders requests: latency excluding failures (s)",
        "orders requests: ended per second",
        "dispatch_jobs messages: latency (s)",
        "contract_net tenders: latency (s)",
    ]
    orders = run.requests.filter(client="orders")
    lowest = min(height for shape in drawn.shapes("p99") for _, height in shape)
    assert lowest >= orders.filter(outcome="ok")["duration"].min() > 0.05  # menus take less
    failed = sum((right - left) * (top - low) for left, right, low, top in drawn.boxes("error", 1))
    assert failed == pytest.approx(len(orders.filter(outcome="error")), rel=0.03)
    slowest = max(height for shape in drawn.shapes("p99", 2) for _, height in shape)
    assert slowest == pytest.approx(run.work("messages")["duration"].max(), rel=0.05)


def test_clients_of_a_run_without_faults_are_not_pooled_either():
    def shop(seed=1):
        sim = fl.Simulation(seed)
        for name, rate, seconds in (("reads", 4, 0.01), ("writes", 2, 0.2)):
            server = fl.Backend(sim, f"{name}_db", service_time=seconds)
            fl.Workload(sim, name, fl.constant_rate(rate), server.request)
        return sim

    drawn, headings = first_picture(lab.run(shop, until=20))
    assert headings == [
        "reads requests: latency (ms)",
        "reads requests: ended per second",
        "writes requests: latency (ms)",
    ]
    medians = [drawn.shapes("p50", panel)[0][0][1] for panel in (0, 2)]
    assert medians == pytest.approx([10, 200], rel=0.02)


@pytest.mark.parametrize(
    ("rows", "span", "width"),
    [(0, 20, 1), (0, 21, 2), (500, 50, 1), (499, 50, 2), (10**6, 120, 1), (10**6, 121, 2)],
)
def test_window_has_ten_rows_and_a_chart_from_20_to_120_windows(rows, span, width):
    assert window_for(rows, span) == width


def test_throughput_under_a_backlog_is_drawn_by_completion():
    def overloaded(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.25, concurrency=1)
        fl.Workload(sim, "web", fl.constant_rate(8), db.request)
        return sim

    run = lab.run(overloaded, until=20)
    median, _, successes = overview(run, [Shown(REQUESTS, None, run.requests)]).marks
    assert list(successes.lengths[1:]) == [4] * 19
    assert median.y[5] == pytest.approx(5.5, abs=0.2)  # by start; it would be half that by end
