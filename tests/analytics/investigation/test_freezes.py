"""A frozen server is one finding, and is told from a database that holds its workers. Seed 1."""

import asyncio
import heapq
import random
import signal
import subprocess
import sys

import pytest

from foundation_lab import analytics
from foundation_lab.reporting.answer.of_imports import reasons
from foundation_lab.reporting.views.evidence import Evidence
from tests.analytics.investigation import stoppable_server
from tests.formats.span_writers import Spans
from tests.systems import needs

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
def test_the_one_that_stood_still_is_named(frozen, workers, opened, more, tmp_path):
    found = analytics.investigate(traced(frozen, workers, opened=opened, **more).read(tmp_path))
    assert found.incidents["service"].to_list() == [frozen], found
    if frozen == "shop":
        assert "The cause is probably shop: it stood still for 8" in str(found)
        assert found.incidents["requests"][0] > 35
        assert ("frozen server" in str(found)) == ("has_gateway" not in more)


@pytest.mark.parametrize("frozen", ["shop", "postgresql"])
def test_spans_of_a_single_worker_cannot_tell(frozen, tmp_path):
    found = analytics.investigate(traced(frozen, 1).read(tmp_path))
    assert found.evidence == "weak"
    assert "unless postgresql held all its workers" in str(found)


def test_freeze_with_all_workers_in_a_query_is_no_strong_evidence(tmp_path):
    found = analytics.investigate(traced("shop", 3, opened=3).read(tmp_path))
    assert found.evidence == "weak"
    assert "unless shop itself stood still" in str(found)


def test_database_that_takes_the_workers_one_by_one_is_the_only_finding(tmp_path):
    found = analytics.investigate(
        traced("postgresql", 2, opened=1, has_gateway=True).read(tmp_path)
    )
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
    found = analytics.investigate(spans.read(tmp_path))
    assert (found.service, found.evidence) == ("shop", "strong")
    assert "frozen server" in found.sentences[1]
    assert found.incidents["start"].is_between(found.start, found.end + 2).sum() == 1
    assert found.incidents["requests"][0] == pytest.approx(80, abs=25)
