"""Simulated queues compared with the formulas of queueing theory.

Each case is one long run with its own seed, without the warm-up in which the queue reaches its
steady state. The 99.9 % confidence interval is computed from the means of 30 batches.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING

import polars as pl
import pytest

from foundation_lab import Simulation, Workload, erlang, poisson
from foundation_lab.analytics import erlang_b, mmc
from foundation_lab.services import Backend
from tests.theory.cases import WARM_UP, agrees, slow_but_first

if TYPE_CHECKING:
    from foundation_lab import Recording

UNTIL = 42_000.0
"""Virtual seconds; the mean service time is one second."""

PER_REQUEST = (201, 204)
"""The seeds of the runs in which each request has its own random numbers."""

QUEUES = {
    "M/M/1 at 0.7": (0.7, 1, 101),
    "M/M/4 at 0.8": (3.2, 4, 104),
    "M/M/1 at 0.7, draws per request": (0.7, 1, 201),
    "M/M/4 at 0.8, draws per request": (3.2, 4, 204),
}
queues = slow_but_first("rate, servers, seed", QUEUES)


@cache
def run(
    rate: float,
    servers: int,
    seed: int,
    stages: int = 1,
    queue_limit: int | None = None,
) -> Recording:
    sim = Simulation(seed=seed, draws="per_request" if seed in PER_REQUEST else "per_component")
    backend = Backend(
        sim,
        "server",
        service_time=erlang(1.0, stages),
        concurrency=servers,
        queue_limit=queue_limit,
    )

    Workload(sim, "customers", poisson(rate), backend.request)
    sim.run(until=UNTIL)
    sim.check_invariants()
    return sim.recording


def settled(recording: Recording) -> pl.DataFrame:
    """Return the served requests that arrived after the warm-up, in order of arrival."""
    served = recording.frame(Backend.Served).with_columns(
        arrived=pl.col("time") - pl.col("duration")
    )
    return served.filter(pl.col("arrived") >= WARM_UP).sort("arrived")


def busy(recording: Recording, *columns: str) -> pl.Series:
    """Return the mean number of requests in the given stages, in each of 1000 equal time spans.

    The stages are the columns `wait` (in the queue) and `service_time` (in service). All time of a
    request counts in the span of its arrival.
    """
    served = settled(recording)
    length = (UNTIL - WARM_UP) / 1000
    seconds = served.select(pl.sum_horizontal(*columns)).to_series()
    span = ((served["arrived"] - WARM_UP) // length).cast(pl.Int64)
    sums = pl.DataFrame({"span": span, "seconds": seconds}).group_by("span").sum()
    every = pl.DataFrame({"span": range(1000)}).join(sums, on="span", how="left")
    return every.sort("span")["seconds"].fill_null(0.0) / length


@queues
def test_mean_wait_agrees_with_mmc(rate: float, servers: int, seed: int) -> None:
    waits = settled(run(rate, servers, seed))["wait"]
    assert agrees(waits, mmc(rate, 1.0, servers).mean_wait)


@queues
def test_mean_time_in_the_system_agrees_with_mmc(rate: float, servers: int, seed: int) -> None:
    times = settled(run(rate, servers, seed))["duration"]
    assert agrees(times, mmc(rate, 1.0, servers).mean_time)


@queues
def test_wait_probability_agrees_with_mmc(rate: float, servers: int, seed: int) -> None:
    waited = (settled(run(rate, servers, seed))["wait"] > 0).cast(pl.Float64)
    assert agrees(waited, mmc(rate, 1.0, servers).wait_probability)


@queues
def test_utilisation_agrees_with_mmc(rate: float, servers: int, seed: int) -> None:
    serving = busy(run(rate, servers, seed), "service_time")
    assert agrees(serving / servers, mmc(rate, 1.0, servers).utilisation)


@queues
def test_mean_number_in_the_system_agrees_with_mmc(rate: float, servers: int, seed: int) -> None:
    present = busy(run(rate, servers, seed), "wait", "service_time")
    assert agrees(present, mmc(rate, 1.0, servers).mean_number)


@queues
def test_littles_law_holds_as_an_identity(rate: float, servers: int, seed: int) -> None:
    """The integral of the number in the system equals the sum of all times in the system."""
    served = run(rate, servers, seed).frame(Backend.Served)
    steps = pl.concat(
        [
            pl.DataFrame({"time": served["time"] - served["duration"], "step": 1}),
            pl.DataFrame({"time": served["time"], "step": -1}),
        ]
    ).sort("time")
    present = steps["step"].cum_sum()
    area = (present[:-1] * steps["time"].diff()[1:]).sum()
    assert area == pytest.approx(served["duration"].sum(), rel=1e-9)


def test_positive_waits_in_mm1_are_exponential() -> None:
    """Positive waits in M/M/1 have the rate mu - lambda: a share of 1/e exceeds their mean."""
    waits = settled(run(0.7, 1, 101))["wait"]
    long = (waits.filter(waits > 0) > 1 / 0.3).cast(pl.Float64)
    assert agrees(long, 0.36788)


@slow_but_first("stages, seed", {"Erlang-3": (3, 202), "exponential": (1, 201)})
def test_loss_without_a_queue_agrees_with_erlang_b(stages: int, seed: int) -> None:
    recording = run(1.5, 3, seed, stages, 0)
    served = recording.frame(Backend.Served).select(
        arrived=pl.col("time") - pl.col("duration"), lost=0.0
    )
    rejected = recording.frame(Backend.Rejected).select(arrived="time", lost=1.0)
    asked = pl.concat([served, rejected]).filter(pl.col("arrived") >= WARM_UP).sort("arrived")
    assert agrees(asked["lost"], erlang_b(1.5, 3))
    assert served.height + rejected.height > 60_000
