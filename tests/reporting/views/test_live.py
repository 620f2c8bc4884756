"""The figure of a running simulation, on requests and messages at given times."""

from base64 import b64decode
from xml.etree import ElementTree as ET

import numpy as np
import pytest

from foundation_lab import Backend, Simulation, request
from foundation_lab.reporting.views.live import LiveCurve, LiveFigure
from foundation_lab.telemetry.events import coordination
from tests.reporting.pages import Page
from tests.reporting.views.reading import text_of


def send(sim, start, seconds, error_rate=0):
    backend = Backend(sim, f"db{start}-{seconds}", service_time=seconds, error_rate=error_rate)

    def client():
        yield sim.timeout(start)
        yield from request(sim, "web", backend.request)

    sim.process(client())


@pytest.fixture
def figure():
    """Return the figure at 15 s; its windows of 2 s begin at 10 s."""
    sim = Simulation(seed=7)
    for start, seconds in [(1, 1), (9, 2), (9, 99), (10.5, 1), (14.1, 0.1), (14.1, 0.6)]:
        send(sim, start, seconds)
    send(sim, 10.5, 1.2, error_rate=1)
    send(sim, 13, 99)
    sim.run(until=10)
    with LiveFigure(sim, until=250) as live:
        for until in (11.2, 14.5):  # within windows, whose latencies must be kept
            sim.run(until=until)
            live.lines()
        sim.run(until=15)
        yield live


def test_lines_have_successes_failures_latency_and_backlog(figure):
    found = {each.name: each.values.tolist() for each in figure.lines()}
    assert found == {
        "successes per second": pytest.approx([1, 0, 2]),
        "failed requests": pytest.approx([1 / 2, np.nan, 0], nan_ok=True),
        "p99 of successes": pytest.approx([1, np.nan, 0.595], nan_ok=True),
        "requests in flight": [1, 2, 2],
    }


def test_a_late_outcome_corrects_the_window_in_which_its_request_started(figure):
    figure._sim.run(until=120)
    _, failed, p99, _ = figure.lines()
    assert p99.values[:3].tolist() == pytest.approx([1, 99, 0.595])
    assert (failed.values[0], p99.figures) == (1 / 2, "last —, max 99 s")


def test_window_counts_from_its_middle_on(figure):
    figure._sim.run(until=16.9)
    assert figure.lines()[0].values.tolist() == [1, 0, 1]


def test_picture_has_the_figures_of_each_line(figure):
    source = Page(figure.html()).elements[1][1]["src"]
    picture = text_of(ET.fromstring(b64decode(source.partition(",")[2])))
    assert "last ≥595 ms, max ≥1 s" in picture
    assert all(line.name in picture.lower() and line.figures in picture for line in figure.lines())


def test_text_has_a_block_for_the_peak_of_every_four_windows(figure):
    send(figure._sim, 5, 0.25)
    figure._sim.run(until=28)
    assert figure.text().splitlines()[::2] == [
        f"successes per second {'█▄':30} last 0, max 1",
        f"p99 of successes     {'█▂':30} last —, max ≥1 s",
    ]


def test_line_of_zeros_has_no_height():
    assert LiveCurve("a", "ok", np.array([0, np.nan]), "").shares.tolist() == [0, 0]


@pytest.mark.parametrize("with_requests", [False, True])
def test_messages_get_lines_of_their_own(with_requests):
    sim = Simulation(seed=7)
    if with_requests:
        send(sim, 0, 1)
    with LiveFigure(sim, until=240) as live:
        for name in "123":
            sim.telemetry.emit(coordination.MessageSent("s", name, "ada", "bela", "ping"))
        sim.telemetry.emit(coordination.MessageDropped("s", "3", "ada", "bela", "ping", "lost"))
        sim.run(until=2)
        *others, sent, dropped = live.lines()
    assert len(others) == 4 * with_requests
    assert (sent.name, sent.values.tolist()) == ("messages per second", [1.5])
    assert (dropped.name, dropped.values.tolist()) == ("dropped per second", [0.5])
