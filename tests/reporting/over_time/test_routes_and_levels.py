"""The routes of a report, and its charts of replicas, queues and caches."""

import html
import re

import pytest
from bs4 import BeautifulSoup

from foundation_lab import Simulation, formats
from foundation_lab.reporting import summarise
from foundation_lab.reporting.over_time import components
from foundation_lab.telemetry import events
from tests.reporting.drawn import Picture
from tests.reporting.pages import render


def log(tmp_path, requests):
    """Return the recording of an access log with a line for each path, status and duration."""
    lines = (
        f"::1 - - [02/Mar/2026:12:{n // 60:02}:{n % 60:02} +0000] "
        f'"GET {path} HTTP/1.1" {status} 5 {seconds:.3f}\n'
        for n, (path, status, seconds) in enumerate(requests)
    )
    (tmp_path / "access.log").write_text("".join(lines))
    return formats.read(tmp_path / "access.log")


def text_of(page):
    return html.unescape(re.sub(r"\s+", " ", re.sub(r"<[^>]+>", " ", page)))


def test_routes_have_their_figures_and_stand_above_the_views(tmp_path):
    carts = [(f"/cart/{n}", 404 if n else 200, 0.1) for n in range(30)]
    recording = log(tmp_path, [*carts, ("/pay", 200, 0.2), ("/pay", 500, 0.8)])
    pay, cart = summarise(recording).routes
    assert (pay.route, pay.requests, pay.failed, pay.latency.p99) == ("GET /pay", 2, 1, 0.2)
    assert (cart.route, cart.failed, cart.time_share) == ("GET /cart/{id}", 0, 0.75)
    top = text_of(render(recording).partition('id="playback"')[0])
    assert "GET /cart/{id} access 30 0 0 % 100 ms 100 ms 100 ms 75 %" in top
    assert "800 ms in GET /pay" in top


def test_client_errors_that_count_as_ok_are_not_errors(tmp_path):
    statuses = [500 if 200 <= n < 260 and n % 2 else 404 for n in range(400)]
    recording = log(tmp_path, [("/", status, 0.1) for status in statuses])
    assert [each.count for each in summarise(recording).failures.groups] == [30]
    line = re.search(r">Errors</h3><p>(.*?)</p>", render(recording))[1]
    assert "500" in line
    assert "404" not in line


def emitted(*timed):
    sim = Simulation()
    for time, event in timed:
        sim.call_at(time, lambda event=event: sim.telemetry.emit(event))
    sim.run(until=100)
    return sim.recording


def level_at(chart, name, time):
    (shape,) = Picture(chart).shapes(name)
    return pytest.approx([y for x, y in shape if x <= time][-1], abs=0.05)


def test_the_depth_of_a_queue_counts_messages_until_they_are_acknowledged():
    published = [(n, events.queue.Published("mail", str(n), None, 0.0, 0.0, n)) for n in (1, 2, 3)]
    done = events.queue.Acknowledged("mail", "1", "sender", 1.0, 49.0)
    chart = components.queue_depth(emitted(*published, (50, done)))
    assert [level_at(chart, "mail", time) for time in (25, 75)] == [3, 2]


def test_replicas_are_drawn_as_desired_and_as_ready():
    states = {10: (2, 2), 40: (2, 5), 70: (5, 5)}
    seen = [
        (t, events.autoscaler.Evaluated("web", 1.0, ready, ready, wanted, wanted, ""))
        for t, (ready, wanted) in states.items()
    ]
    chart = components.replicas(emitted(*seen))
    assert [level_at(chart, f"web: {name}", 55) for name in ("ready", "desired")] == [2, 5]


def test_the_hit_ratio_is_that_of_each_window_and_is_in_the_report():
    hit, miss = (
        events.cache.Hit("pages", "k", 1.0, negative=False),
        events.cache.Miss("pages", "k", joined=False),
    )
    recording = emitted((10, hit), (10, hit), (10, hit), (10, miss), (60, miss))
    shares = [y for _, y in Picture(components.hit_ratio(recording)).markers("pages")]
    assert shares == pytest.approx([75, 0], abs=0.5)
    page = BeautifulSoup(render(recording), "html.parser")
    assert len([each for each in page.select(".plot") if "hit" in each.text]) == 1
