"""What the explorer's list holds when room is short."""

import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Simulation,
    Workload,
    analytics,
    constant_rate,
    distributions,
    formats,
)
from foundation_lab.analytics.overview.api import overview_of_run
from foundation_lab.analytics.traces.requests import examples_of
from foundation_lab.charts.page.graphic import output_bytes
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.views.latencies import explorer_in_report
from foundation_lab.reporting.views.listing import listing
from tests.reporting.worlds import incident


@pytest.fixture(scope="module")
def recording():
    """Return 200 requests of 50 calls each; later requests are faster."""
    rows = []
    for n in range(200):
        rows.append((f"t{n}", "web", f"r{n}", None, n + 0.0, 900.0 - n))
        rows += [(f"t{n}", "db", f"c{n}.{k}", f"r{n}", n + k / 100, 5.0) for k in range(49)]
    columns = ["trace", "service", "span", "parent", "start", "duration_ms"]
    return formats.read_calls(pl.DataFrame(rows, columns, orient="row"))


def calls_held(recording, room):
    """Return the number of calls that the list has of each request, the slowest first."""
    requests = analytics.requests(recording.calls)
    traced = examples_of(recording, requests)
    html, _, data = listing(recording, requests, traced, [0] * 200, room)
    assert output_bytes(html, data) <= room
    counts = [len(each[0].split()) if each else 0 for each in data["waterfalls"]]
    assert all(
        count + each[3] == 50
        for count, each in zip(counts, data["waterfalls"], strict=True)
        if each
    )
    return counts


def test_all_calls_are_held_if_they_fit(recording):
    assert calls_held(recording, 400_000) == [50] * 200


def test_all_but_the_slowest_requests_lose_calls_first(recording):
    assert calls_held(recording, 140_000) == [50] * 3 + [20] * 197


def test_the_last_requests_then_lose_their_waterfalls_but_stay_listed(recording):
    counts = calls_held(recording, 60_000)
    assert (len(counts), counts[:4], counts[-1]) == (200, [50, 50, 50, 8], 0)


def test_requests_of_a_large_recording_are_found_in_an_excerpt():
    requests = incident().requests.gather_every(97)
    whole, part = (examples_of(incident(), requests, is_large=each) for each in (False, True))
    assert [(each.spent, len(each.calls)) for each in part] == [
        (each.spent, len(each.calls)) for each in whole
    ]


def test_report_has_the_waterfall_of_every_request_that_its_overview_names():
    sim = Simulation(seed=3)
    db = Backend(sim, "db", concurrency=99, service_time=distributions.exponential(0.05))
    for number in range(12):
        Workload(sim, f"client{number}", constant_rate(3), db.request)
    sim.run(until=70)
    known = Evidence(sim.recording)
    known.weight = 2  # so that it has no filters, whose requests would be much the same
    overview = overview_of_run(sim.recording)
    named = {each.id for mark in overview._chart().marks for each in mark.requests if each}
    data = explorer_in_report(known, overview).data
    held = zip(data["requests"], data["waterfalls"], strict=True)
    assert len(named) > 12 * 30
    assert named <= {request[0] for request, waterfall in held if waterfall}
