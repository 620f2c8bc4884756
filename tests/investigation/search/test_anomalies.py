"""The unusual periods of requests and of inner calls, as episodes."""

import math

import polars as pl
import pytest

from foundation_lab import (
    Backend,
    ConnectionManager,
    Simulation,
    Workload,
    exponential,
    lab,
    poisson,
    pool_presets,
)
from foundation_lab.investigation.search.anomalies import find_anomalies
from foundation_lab.investigation.search.signals import (
    FAILURES,
    LATENCY,
    OWN_FAILURES,
    OWN_TIME,
)


def calls(service, first_sequence=0, *, factor=1, outcome="ok", start=200):
    """Return a call of 1/64 s for each of 600 seconds; sixty in a row are different."""
    second = pl.col("start")
    is_changed = second.is_between(start, start + 59)
    duration = pl.when(is_changed).then(factor / 64).otherwise(1 / 64)
    return pl.DataFrame({"start": [float(each) for each in range(600)]}).with_columns(
        sequence=second.cast(pl.Int64) + first_sequence,
        parent=pl.lit(None, pl.Int64),
        service=pl.lit(service),
        kind=pl.lit("server"),
        time=second + duration,
        duration=duration,
        outcome=pl.when(is_changed).then(pl.lit(outcome)).otherwise(pl.lit("ok")),
    )


def anomalies(requests, *inner):
    return find_anomalies(requests, pl.concat([requests, *inner]))


def test_requests_come_first_and_then_the_largest_rise_within_the_system():
    found = anomalies(
        calls("web", factor=2), calls("cart", 1000, factor=4), calls("db", 2000, factor=16)
    )
    assert [(each.signal, each.service) for each in found] == [
        (LATENCY, None),
        (OWN_TIME, "db"),
        (OWN_TIME, "cart"),
    ]
    assert [math.exp(each.rise) for each in found] == pytest.approx([2, 16, 4])
    last = found[-1]
    assert (last.start, last.end, last.observations) == (200, 259 + 4 / 64, 60)
    assert (last.level, last.usual, last.is_at_start, last.waiting) == (last.rise, 0, False, 0)


def test_failures_are_episodes_of_their_share():
    found = anomalies(calls("web", outcome="error"), calls("db", 1000, outcome="error"))
    assert [(each.signal, each.level, each.usual, each.rise) for each in found] == [
        (signal, 1, 0, signal.floor) for signal in (FAILURES, OWN_FAILURES)
    ]


def test_period_that_begins_with_the_first_call_is_at_the_start():
    assert [each.is_at_start for each in anomalies(calls("web", factor=4, start=0))] == [True]


def test_more_healthy_time_does_not_make_a_short_and_severe_slowdown_doubtful():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=100, service_time=exponential(mean=0.05))
    cold = pool_presets.hikaricp(maximum_pool_size=8) | {"connect_time": 1.5}
    pool = ConnectionManager(sim, "pool", **cold)
    Workload(sim, "w", poisson(rate=40), lambda: pool.call(db.request))
    assert lab.investigate(lab.run(sim, until=800)).confidence == "high"
