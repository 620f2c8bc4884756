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
from foundation_lab.analytics.waterfalls.requests import examples_of
from foundation_lab.analytics.waterfalls.wording import Narrator
from foundation_lab.charts.page.graphic import output_bytes
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.views.latencies import explorer_in_report
from foundation_lab.reporting.views.listing import ListEntry, listing
from tests.reporting.worlds import incident


@pytest.fixture(scope="module")
def traced():
    """Return 200 requests of 50 calls each; later requests are faster."""
    rows = []
    for n in range(200):
        rows.append((f"t{n}", "web", f"r{n}", None, n + 0.0, 900.0 - n))
        rows += [(f"t{n}", "db", f"c{n}.{k}", f"r{n}", n + k / 100, 5.0) for k in range(49)]
    columns = ["trace", "service", "span", "parent", "start", "duration_ms"]
    run = formats.read_calls(pl.DataFrame(rows, columns, orient="row"))
    examples = examples_of(run, analytics.requests(run.calls))
    return run, [ListEntry(None, each.trace(), None, row) for row, each in enumerate(examples)]


def calls_held(traced, room, needed=200):
    """Return the number of calls in each waterfall that the list has, the slowest first."""
    run, entries = traced
    requests = analytics.requests(run.calls)
    html, _, data = listing(
        run, requests, entries, [0] * 200, Narrator(run), room=room, needed=needed
    )
    assert output_bytes(html, data) <= room
    assert len(data["requests"]) == 200
    return [len(packed.split(" ")) - 5 for packed, _ in data["waterfalls"]]  # five are its head


def test_all_calls_are_held_if_they_fit(traced):
    assert calls_held(traced, 600_000) == [50] * 200


def test_all_but_the_slowest_requests_lose_calls_first(traced):
    assert calls_held(traced, 220_000) == [50] * 3 + [12] * 197


def test_the_last_requests_then_lose_their_waterfalls_but_stay_listed(traced):
    counts = calls_held(traced, 70_000)
    assert (len(counts) < 200, counts[:4]) == (True, [50, 50, 50, 12])


def test_requests_that_only_fill_the_list_take_no_calls_from_the_others(traced):
    assert set(calls_held(traced, 160_000, needed=20)) == {50}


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
    held = zip(data["entries"], data["waterfalls"], strict=False)
    assert len(named) > 12 * 30
    assert named <= {entry[0] for entry, waterfall in held if entry and waterfall}
