"""The factors and sentences of `VisitLoad`, for requests that are all alike on each side."""

import polars as pl
import pytest

from foundation_lab.investigation.load import VisitLoad

COLUMNS = "row visit service callee kind duration is_answer outcome inbound request start"
DB, CACHE = ("db", 0.125), ("redis", 0.0)
SLOW_DB = ("db", 0.5)


def load(before, during, *, count=8, gap=1.0, own=0.125, **of_calls):
    """Return the load of web, whose requests take turns in making the given lists of calls.

    A call is its callee, its seconds and, if it failed, its outcome.
    """
    frames = []
    for is_during, turns in ((False, before), (True, during)):
        rows = []
        for number in range(count):
            made, root = turns[number % len(turns)], 10_000 * is_during + 100 * number
            seconds = sum(call[1] for call in made) + (own if is_during else 0.125)
            spans = [(root, root, "web", None, "server", seconds, False, "ok", 0.0)]
            for callee, seconds, *outcome in made:
                row, ending = root + len(spans), (*(outcome or ["ok"]), 0.0)
                spans.append((row, root, "web", callee, "client", seconds, False, *ending))
                spans.append((row + 1, row + 1, callee, None, "server", seconds, True, *ending))
            start = number * (gap if is_during else 1.0)
            rows += [(*each, root, start + place / 100) for place, each in enumerate(spans)]
        frame = pl.DataFrame(rows, COLUMNS.split(), orient="row")
        frames.append(frame.with_columns(is_during=is_during))
    caller = pl.when("is_answer").then("request")
    calls = pl.concat(frames).with_columns(route=pl.lit("get"), caller_visit=caller, **of_calls)
    return VisitLoad(calls, {"web": set(calls["callee"].drop_nulls())})


def test_slower_callee_raises_the_time_of_a_worker():
    assert load([[DB, DB]], [[SLOW_DB, SLOW_DB]]).explain_queue("web", 0) == (
        "db",
        (0.125 + 2 * 0.5) / 0.375,
        "it kept web waiting for 500 ms per call instead of 125 ms, so requests queued at web",
    )


@pytest.mark.parametrize(
    ("options", "added_work", "factor"),
    [
        ({}, 0.37, 2.5),
        ({}, 0.375, None),
        ({"gap": 0.41}, 0, 2.5),
        ({"gap": 0.39}, 0, None),
        ({"gap": 0.0, "own": 0.0}, 0, 2),
        ({"count": 5}, 0, 2.5),
        ({"count": 4}, 0, None),
        ({"own": 0.0}, 0, 2),
        ({"own": 1.0}, 0, 2.5),
        ({"kind": pl.col("kind").replace("client", "producer")}, 0, None),
        ({"inbound": (pl.col("duration") == 0.5) * 0.0625}, 0, 2),
    ],
)
def test_callee_must_outweigh_own_work_and_traffic(options, added_work, factor):
    cause = load([[DB]], [[SLOW_DB]], **options).explain_queue("web", added_work)
    assert (cause and cause.factor) == factor


@pytest.mark.parametrize(("seconds", "is_named"), [(0.195, False), (0.205, True)])
def test_callee_must_add_thirty_percent(seconds, is_named):
    assert bool(load([[DB]], [[("db", seconds)]]).explain_queue("web", 0)) is is_named


@pytest.mark.parametrize(("added", "is_named"), [(0.19, False), (0.21, True)])
def test_rise_must_lie_beyond_the_scatter_of_the_calls(added, is_named):
    # The standard error is 66.8 ms, and Student's t with 7 degrees of freedom exceeds 3 in 1 %.
    before, during = ([[("db", each + more)] for each in (0.125, 0.375)] for more in (0, added))
    assert bool(load(before, during).explain_queue("web", 0)) is is_named


def test_callee_that_adds_most_is_the_cause():
    made = load([[DB, ("tax", 0.125)]], [[SLOW_DB, ("tax", 1.0)]])
    assert made.explain_queue("web", 0).service == "tax"
    assert made.explain_queue("unknown", 0) is None


def test_caller_that_calls_more_often_fills_the_queue_of_its_callee():
    assert load([[DB]], [[DB] * 3]).explain_queue("db", 0) == (
        "web",
        3,
        "it called db 3.00 times per request instead of 1.00, so requests queued at db",
    )
    assert load([[DB]], [[DB] * 3]).explain_queue("web", 0) is None


def test_retries_are_no_added_calls():
    failed = (*DB, "timeout")
    assert load([[DB]], [[failed, failed, DB]]).explain_queue("db", 0) is None


def test_lost_hits_prolong_the_requests_and_fill_both_queues():
    made = load([[CACHE, DB], [CACHE], [CACHE], [CACHE]], [[CACHE, DB]], count=16)
    reason = (
        "its hit ratio seems to have fallen: after asking it, web called db in 100 % of the "
        "requests instead of 25 %"
    )
    assert made.find_lost_hits() == [("redis", pytest.approx(0.25 / (0.125 * 1.25)), reason)]
    assert made.explain_queue("db", 0) == ("redis", 4, f"{reason}, so requests queued at db")
    assert made.explain_queue("web", 0)[:2] == ("redis", 1 + 0.75)


@pytest.mark.parametrize(("calls", "caches"), [(3, ["redis"]), (4, [])])
def test_more_than_a_quarter_of_the_added_calls_must_be_misses(calls, caches):
    made = load([[CACHE]], [[CACHE, *[DB] * calls]])
    assert [each.service for each in made.find_lost_hits()] == caches


def test_calls_that_were_always_made_are_not_added():
    assert load([[CACHE, DB], [CACHE]], [[CACHE, DB]] * 4 + [[CACHE]] * 3).find_lost_hits() == []


def test_callee_without_a_span_of_its_client_is_seen_by_its_own_span():
    of_servers = {"kind": pl.col("kind").replace("client", "no span"), "is_answer": False}
    assert load([[DB]], [[SLOW_DB]], **of_servers).explain_queue("web", 0)[:2] == ("db", 2.5)


def test_more_lookups_with_the_usual_misses_are_no_lost_hits():
    made = load([[CACHE, DB]], [[CACHE, DB] * 2])
    assert made.find_lost_hits() == []
    assert made.explain_queue("db", 0)[:2] == ("web", 2)
