"""The clauses on the work of a recording, and on its slowest period."""

from types import SimpleNamespace

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.clock import Clock
from foundation_lab.recording.work.kinds import REQUESTS
from foundation_lab.reporting.answer.slowest_period import slowest_period
from foundation_lab.reporting.answer.wording import listed
from foundation_lab.reporting.answer.work import errors, failing_route, overall, slowest_within
from foundation_lab.reporting.views.evidence import Evidence
from tests.reporting.worlds import play


def ended(*failures, count=100):
    """Return work that ends each second and takes 1, 2, … ms; the first ones have these errors."""
    rows = [(n + 1.0, (n + 1) / 1000, "ok", None) for n in range(count)]
    rows[: len(failures)] = [(n + 1.0, 9.0, "error", each) for n, each in enumerate(failures)]
    schema = {"time": float, "duration": float, "outcome": str, "error": str}
    frame = pl.DataFrame(rows, schema=schema, orient="row")
    return frame.with_columns(sequence=pl.int_range(count), correlation_id=None)


@pytest.fixture(scope="module")
def evidence():
    return Evidence(play([], until=100))


def test_more_than_one_failure_in_a_hundred_is_stated_instead_of_the_latency(evidence):
    assert (
        overall(evidence, REQUESTS, ended("A"))
        == "99 % of 100 requests succeeded, with p50 51 ms and p99 99 ms"
    )
    assert (
        overall(evidence, REQUESTS, ended("B", "A"))
        == "2 % of 100 requests failed, from 1 s to 2 s, most often with A"
    )
    assert overall(evidence, REQUESTS, ended(None, count=1)) == "100 % of 1 request failed, at 1 s"
    untimed = ended(count=1).with_columns(duration=pl.lit(None, pl.Float64))
    assert overall(evidence, REQUESTS, untimed) == "100 % of 1 request succeeded"


def test_errors_are_listed_by_their_count_and_then_by_name(evidence):
    assert errors(evidence, ended(*"DCBAZZ")) == [("Errors", "Z (2), A (1), B (1) and 2 more.")]
    assert errors(evidence, ended(None)) == []
    assert listed([*"abc"]) == "a; b; c"


@pytest.mark.parametrize(
    ("routes", "expected"),
    [
        (
            [(10, 20), (0, 20)],
            "all of the 10 failures are of /a, which failed in 50 % of its requests",
        ),
        ([(9, 20), (0, 20)], None),
        ([(10, 20)], None),
        (
            [(10, 20), (2, 20)],
            "10 of the 12 failures are of /a, which failed in 50 % of its requests",
        ),
        ([(10, 21), (2, 20)], None),
        ([(10, 10), (1, 1)], None),
        (
            [(12, 12), (6, 50), (6, 50)],
            "12 of the 24 failures are of /a, which failed in 100 % of its requests",
        ),
        ([(12, 12), (6, 50), (7, 50)], None),
    ],
)
def test_route_is_named_if_it_has_most_failures_and_fails_far_more_often(routes, expected):
    rows = [
        {"operation": f"/{name}", "outcome": "error" if n < failed else "ok"}
        for name, (failed, total) in zip("abc", routes, strict=False)
        for n in range(total)
    ]
    calls = pl.DataFrame(rows).with_columns(time=pl.int_range(pl.len()) + 1.5, duration=0.1)
    known = Evidence(formats.read_calls(calls, unit="s"))
    assert failing_route(known) == expected
    assert overall(known, REQUESTS, known.requests).partition("; ")[2] == (expected or "")


def test_slowest_request_of_a_period_was_under_way_in_it():
    examples = [SimpleNamespace(request={"start": n, "time": n + 2}) for n in (20, 0, 10)]
    known = SimpleNamespace(examples=examples)
    found = [slowest_within(known, *each) for each in ((12, 15), (5, 10), (5, 9), (1, 20))]
    assert found == [examples[2], examples[2], None, examples[0]]


def period(*durations, until=20, count=5):
    """Return the slowest period of windows of 1 s, each with some requests of one duration."""
    rows = [
        {"time": min(second + 0.5, until), "duration": float(each), "outcome": "ok"}
        for second, each in enumerate(durations)
        for _ in range(count)
    ]
    return slowest_period(play([], until=until), pl.DataFrame(rows))


def test_slowest_period_has_the_neighbours_above_half_of_the_peak():
    assert period(1, 1, 7, 5, 6, 9, 7, 8, 1, 7, *[1] * 10) == (4, 8, 7.5, 2, 3)
    assert period(*[1] * 18, 9, 9) == (18, 20, 9, 1, 1)
    assert period(1, 9, 7, 1, 7, *[1] * 15).text(REQUESTS, Clock()) == (
        "the slowest period was 1 s to 3 s, when a request took 8 s on average instead of 1.33 s "
        "(one of 2 such peaks)"
    )
    assert period(*[1] * 19, 9, count=4) is None
    assert period(*[1] * 19, 1.0001) is None


def test_short_remainder_joins_the_last_window():
    assert period(*[1] * 18, 9, 9, until=19.4, count=6)[:2] == (18, 19.4)
    assert period(*[1] * 19, 9, until=19.4, count=6)[:2] == (18, 19.4)
    assert period(*[1] * 18, 9, 1, until=19.7, count=6)[:2] == (18, 19)


def test_failures_make_no_period_slow():
    rows = ended(*["Broken"] * 5).with_columns(duration=pl.when(outcome="ok").then(1).otherwise(9))
    assert slowest_period(play([], until=100), rows.with_columns(pl.col("time") - 0.5)) is None
