"""A full queue is blamed on what filled it."""

import re

import pytest

from foundation_lab.investigation.inquiry import Inquiry
from foundation_lab.investigation.period import Period
from foundation_lab.lab import investigate
from tests.learning.traced import CLIENT, World, entry, working

START, END = 25, 45


def shop(fault, *, waits_in_span=False, workers=2, rate=10, seconds=50):
    """Return traces of web, which asks api after a miss of its cache; api calls store and tax."""

    def has(visit, name):
        return fault == name and START <= visit.env.now < END

    def pause(visit, name):
        """Stand still for 0.7 s of every 1.5 s."""
        yield visit.env.timeout(max(0.7 - visit.env.now % 1.5, 0) * has(visit, name))

    def store(visit):
        yield visit.sleep(0.08)
        yield from pause(visit, "store stalls")

    def api(visit):
        with visit.slot("threads") as thread:
            yield thread
            yield visit.sleep(0.35 if has(visit, "slow api") else 0.1)
            with visit.span("get", CLIENT) as client:
                yield from pause(visit, "store stalls")
                yield from client.serve("store", store)
                yield from pause(visit, "api stalls")
            yield from visit.call("tax", 0.1)

    def web(visit):
        misses = 0.98 if has(visit, "hit ratio") else 0.5
        for _ in range(3 if has(visit, "more lookups") else 1):
            with visit.span("GET", CLIENT, **{"db.system.name": "redis"}):
                yield visit.sleep(0.001)
            if visit.draw.random() < misses:
                for _ in range(2 if has(visit, "loop") else 1):
                    with visit.span("get", CLIENT) as client:
                        yield from client.serve("api", api)
        yield visit.sleep(0.02)

    limit = {"threads" if waits_in_span else "api": workers}
    return World(entry(web), rate=rate, count=seconds * rate, **limit).recording()


def blame(recording):
    found = investigate(recording, start=START, end=END)
    return found.service, found.services["reason"][0]


@pytest.mark.parametrize(
    ("fault", "waits_in_span", "service", "words"),
    [
        ("store stalls", True, "store", "it kept api waiting for"),
        (
            "hit ratio",
            False,
            "redis",
            "its hit ratio seems to have fallen: after asking it, web called api",
        ),
        ("loop", True, "web", "times per request instead of 0."),
        ("more lookups", False, "web", "it called api"),
    ],
)
def test_cause_lies_behind_the_queue(fault, waits_in_span, service, words):
    named, reason = blame(shop(fault, waits_in_span=waits_in_span))
    assert named == service
    assert words in reason
    assert reason.endswith(", so requests queued at api")


@pytest.mark.parametrize("fault", ["slow api", "api stalls"])
def test_service_that_filled_its_own_queue_keeps_the_blame(fault):
    assert blame(shop(fault))[0] == "api"


def test_lost_hits_are_named_without_a_queue():
    named, reason = blame(shop("hit ratio", workers=50))
    shares = [float(each) for each in re.findall(r"([\d.]+) %", reason)]
    assert (named, shares) == ("redis", pytest.approx([98, 50], abs=6))
    assert "queued" not in reason


def test_callee_is_named_in_a_period_that_lasts_until_the_queue_has_drained():
    recording = shop("store stalls", waits_in_span=True, seconds=70)
    assert investigate(recording, start=START, end=END + 17).service == "store"


@pytest.mark.parametrize(
    ("checkout", "query", "work", "service"),
    [
        ("pg-pool.connect", 0.25, 0.02, "postgresql"),
        ("connect", 0.13, 0.02, "postgresql"),
        ("pg-pool.connect", 0.1, 0.17, "web"),
        ("HikariDataSource.getConnection", 0.1, 0.17, "web"),
    ],
)
def test_wait_for_a_pooled_connection_is_not_time_of_the_database(checkout, query, work, service):
    def web(visit):
        is_during = START <= visit.env.now < END
        with visit.slot("pool") as connection:
            yield from visit.statement(checkout, 0.0002, waits_for=connection)
            yield from visit.statement("SELECT", query if is_during else 0.1)
            yield visit.sleep(work if is_during else 0.02)

    found = investigate(
        World(entry(web), rate=10, count=500, pool=2).recording(), start=START, end=END
    )
    assert found.service == service
    assert ("pooled connection" in found.services["reason"][0]) == (service == "web")
    assert found.services.filter(service="postgresql")["time_per_request"].item() < 1.1 * query


@pytest.mark.parametrize("place", ["SELECT", "pool.connect", "network"])
def test_slower_work_confirms_an_incident_but_longer_waits_do_not(place):
    def body(web):
        added = {place: 0.05 * (5 < web.env.now < 10)}
        for name in ("pool.connect", "SELECT"):
            yield from web.statement(name, 0.01 + added.get(name, 0))
        with web.span("GET", CLIENT) as client:
            yield web.sleep(0.01 + added.get("network", 0))
            yield from client.serve("stock", working(0.01))

    verdict = Inquiry(World(entry(body), count=300).recording()).judge_period(Period(5, 10))
    assert (verdict.is_clear, verdict.is_confirmed) == (True, place == "SELECT")
