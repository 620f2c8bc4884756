"""A paused server is one finding, and is told from a database that holds its workers. Seed 1."""

import asyncio
import heapq
import random
import signal
import subprocess
import sys

import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.sources.freezes import find_freeze
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.imports import reasons
from tests.formats.span_writers import Spans
from tests.investigation import stoppable_server
from tests.platforms import needs

DATABASE = {"db.system": "postgresql"}


def traced(frozen, workers, *, opened=2, has_gateway=False, has_db_spans=False):
    """Return the spans of a server and its database; one stands still from 100 s to 108 s."""
    dice, spans, free = random.Random(1), Spans(), [0.0] * workers
    arrivals = [each for _ in range(1200) if not 99.6 < (each := dice.uniform(0, 200)) < 100]

    def thawed(time, who="shop"):
        return 108 + (time - 100) / 100 if who == frozen and 100 <= time < 108 else time

    for arrival in sorted(arrivals + [99.98] * opened):
        start = thawed(max(arrival + 0.001, heapq.heappop(free)))
        took = dice.uniform(0.03, 0.06) * (3 if 108 <= start < 108.3 else 1)
        answered = thawed(start + took, "postgresql")
        end, above = thawed(answered + 0.001), None
        heapq.heappush(free, end + 0.002)
        if has_gateway:
            outer = spans.add("gateway", "GET /", "server", (arrival - 0.001, end + 0.003))
            above = spans.add("gateway", "GET", "client", (arrival, end + 0.002), outer)
        request = spans.add("shop", "GET /", "server", (start, end + 0.001), above)
        query = spans.add("shop", "SELECT", "client", (start + 0.005, end), request, tags=DATABASE)
        if has_db_spans:
            spans.add("postgresql", "SELECT", "server", (start + 0.006, answered), query)
    return spans


@pytest.mark.parametrize("more", [{}, {"has_gateway": True}, {"has_db_spans": True}])
@pytest.mark.parametrize(
    ("frozen", "workers", "opened"),
    [
        ("shop", 99, 0),
        ("shop", 99, 12),
        ("shop", 4, 2),
        ("postgresql", 4, 0),
        ("postgresql", 99, 2),
    ],
)
@pytest.mark.grid
def test_the_one_that_stood_still_is_named(frozen, workers, opened, more, tmp_path):
    found = lab.investigate(traced(frozen, workers, opened=opened, **more).read(tmp_path))
    assert found.incidents["service"].to_list() == [frozen], found
    if frozen == "shop":
        assert "The cause is probably shop: it stood still for 8" in str(found)
        assert found.incidents["requests"][0] > 35
        assert ("paused server" in str(found)) == ("has_gateway" not in more)


@pytest.mark.parametrize("frozen", ["shop", "postgresql"])
def test_spans_of_a_single_worker_cannot_tell(frozen, tmp_path):
    found = lab.investigate(traced(frozen, 1).read(tmp_path))
    assert found.evidence == "weak"
    assert "unless postgresql held all its workers" in str(found)


def test_freeze_with_all_workers_in_a_query_is_no_strong_evidence(tmp_path):
    found = lab.investigate(traced("shop", 3, opened=3).read(tmp_path))
    assert found.evidence == "weak"
    assert "unless shop itself stood still" in str(found)


def test_database_that_takes_the_workers_one_by_one_is_the_only_finding(tmp_path):
    found = lab.investigate(traced("postgresql", 2, opened=1, has_gateway=True).read(tmp_path))
    assert found.periods["service", "evidence"].rows() == [("postgresql", "strong")]


def test_report_does_not_put_a_freeze_down_to_an_open_query(tmp_path):
    assert "postgresql" not in str(reasons(Evidence(traced("shop", 99).read(tmp_path))))


async def load_with_a_stop(server, port):
    """Send 20 requests a second for 24 s, and stop the server from 12 s to 16 s."""

    async def request(at):
        await asyncio.sleep(at)  # lab: allow-sleep a real server gets real arrivals
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET / HTTP/1.0\r\n\r\n")
        await reader.read()
        writer.close()

    loop, dice = asyncio.get_running_loop(), random.Random(1)
    loop.call_later(12, server.send_signal, signal.SIGSTOP)
    loop.call_later(16, server.send_signal, signal.SIGCONT)
    await asyncio.gather(*(request(dice.uniform(0, 24)) for _ in range(480)))


@pytest.mark.server
@needs("signal.SIGSTOP")
def test_real_server_that_is_stopped_and_continued_is_one_freeze(tmp_path):
    command = [sys.executable, stoppable_server.__file__, "0.15"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        try:
            asyncio.run(load_with_a_stop(server, int(server.stdout.readline())))
        finally:
            server.kill()
        rows = [[*map(float, line.split())] for line in server.stdout]
    spans = Spans()
    for row in rows:
        start, asked, end = (each - rows[0][0] for each in row)
        request = spans.add("shop", "GET /", "server", (start, end))
        spans.add("shop", "SELECT", "client", (asked, end), request, tags=DATABASE)
    found = lab.investigate(spans.read(tmp_path))
    assert (found.service, found.evidence) == ("shop", "strong")
    assert "paused server" in found.sentences[1]
    assert found.incidents["start"].is_between(found.start, found.end + 2).sum() == 1
    assert found.incidents["requests"][0] == pytest.approx(80, abs=25)


def call(start, end, service="shop", **fields):
    usual = {
        "kind": "server",
        "caller": None,
        "callee": "",
        "is_peer": False,
        "outbound": 0.0,
        "inbound": 0.0,
    }
    return (
        usual | {"service": service, "start": start, "time": end, "duration": end - start} | fields
    )


def query(start, end, service="db", **fields):
    return call(start, end, service, **{"caller": "shop", "is_peer": True} | fields)


def freeze_with(*others, period=(50, 90), caller=None, lull=0):
    """Judge a shop that begins a request each second, but none while that of 50 s lasts to 90 s."""
    starts = [*range(50), *range(90, 100), *range(100 + lull, 130)]
    visits = [call(start, start + 0.5, caller=caller) for start in starts]
    rows = pl.DataFrame(
        [*visits, call(50, 89.9, caller=caller), *others],
        schema_overrides={"caller": pl.String, "start": pl.Float64},
        infer_schema_length=None,
    )
    found = find_freeze(
        rows.with_row_index("row").with_columns(visit="row"), Period(*period), set()
    )
    return found and (found.service, found.is_clear)


@pytest.mark.parametrize(
    ("options", "is_found"),
    [
        ({"period": (109, 120)}, True),
        ({"period": (111, 120)}, False),
        ({"period": (0, 390)}, True),
        ({"period": (0, 410)}, False),
        ({"lull": 12}, True),
        ({"lull": 13}, False),
    ],
)
def test_a_freeze_is_near_its_period_and_long_beside_it_and_other_pauses(options, is_found):
    assert bool(freeze_with(**options)) == is_found


@pytest.mark.parametrize(
    ("callee", "outbound", "is_found"),
    [("shop", 21, True), ("shop", 19, False), ("other", 21, False)],
)
def test_a_service_with_known_callers_froze_only_if_it_kept_one_waiting(callee, outbound, is_found):
    waiting = call(51, 90, "gateway", callee=callee, outbound=outbound)
    assert bool(freeze_with(waiting, caller="gateway")) == is_found


@pytest.mark.parametrize(
    ("others", "expected"),
    [
        pytest.param([query(50, 89, is_peer=False)], None, id="the callee has its own span"),
        pytest.param([query(50, 89, caller="other")], ("shop", True), id="the query of another"),
        pytest.param([call(50, 89, outbound=21)], None, id="its own call was not accepted"),
        pytest.param([call(50, 89, outbound=19)], ("shop", True), id="its own call was accepted"),
        pytest.param([query(50, 89), call(10, 10.4)], ("shop", True), id="a spare worker"),
        pytest.param([query(50, 89)], ("db", False), id="no earlier query"),
        pytest.param([query(48, 89), query(0, 1)], ("db", True), id="the query was overdue before"),
        pytest.param(
            [query(50, 89), query(0, 1), query(44, 45), query(5, 30, "mail")],
            ("db", False),
            id="rarely in a query",
        ),
        pytest.param(
            [query(50, 89), query(0, 1), query(35, 36), query(50, 89, "mail")],
            ("shop", False),
            id="often in a query",
        ),
    ],
)
def test_a_callee_is_blamed_only_if_its_open_calls_are_no_coincidence(others, expected):
    assert freeze_with(*others) == expected
