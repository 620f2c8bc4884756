"""The clauses on the work of a recording."""

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.recording.work.kinds import REQUESTS
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.requests import (
    errors,
    failing_route,
    overall,
)
from foundation_lab.reporting.findings.wording import listed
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
            "all of the 10 failures are of `/a`, which failed in 50 % of its requests",
        ),
        ([(9, 20), (0, 20)], None),
        ([(10, 20)], None),
        (
            [(10, 20), (2, 20)],
            "10 of the 12 failures are of `/a`, which failed in 50 % of its requests",
        ),
        ([(10, 21), (2, 20)], None),
        ([(10, 10), (1, 1)], None),
        (
            [(12, 12), (6, 50), (6, 50)],
            "12 of the 24 failures are of `/a`, which failed in 100 % of its requests",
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
