"""Closed loops compared with the formulas of M/M/c//N and the interactive response time law.

Each case is one long run with its own seed. The 99.9 % confidence interval is computed from the
means of 30 batches.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING

import polars as pl
import pytest

from foundation_lab import ClosedLoop, Simulation, erlang, exponential, lognormal
from foundation_lab.analytics import (
    interactive_response_time,
    machine_repairman,
)
from foundation_lab.services import Backend
from foundation_lab.telemetry import events
from tests.theory.cases import agrees, slow_but_first

if TYPE_CHECKING:
    from foundation_lab import Recording
    from foundation_lab.distributions import Distribution

THINK, WARM_UP, UNTIL = 4.0, 500.0, 20_500.0
LOOPS = {"5 users": (5, 1, 301), "12 users": (12, 1, 302), "12 users, 2 servers": (12, 2, 303)}
loops = slow_but_first("users, servers, seed", LOOPS)


@cache
def run(users: int, servers: int, seed: int) -> Recording:
    return simulated(users, servers, seed, exponential(1.0), exponential(THINK))


def simulated(
    users: int, servers: int, seed: int, service: Distribution, think: Distribution
) -> Recording:
    sim = Simulation(seed=seed)
    server = Backend(sim, "server", service_time=service, concurrency=servers)
    ClosedLoop(sim, "users", users=users, think_time=think, call=server.request)
    sim.run(until=UNTIL)
    sim.check_invariants()
    return sim.recording


def finished(recording: Recording) -> pl.DataFrame:
    return recording.frame(events.request.Finished).filter(pl.col("time") >= WARM_UP)


@loops
def test_mean_response_time_agrees_with_the_machine_repairman_model(
    users: int, servers: int, seed: int
) -> None:
    queue = machine_repairman(users, THINK, 1.0, servers)
    assert agrees(finished(run(users, servers, seed))["duration"], queue.mean_time, width=0.2)


@loops
def test_throughput_agrees_with_the_machine_repairman_model(
    users: int, servers: int, seed: int
) -> None:
    queue = machine_repairman(users, THINK, 1.0, servers)
    times = finished(run(users, servers, seed))["time"]
    spans = ((times - WARM_UP) // 20).cast(pl.Int64)
    counts = pl.DataFrame({"span": range(1000)}).join(
        spans.alias("span").value_counts(), on="span", how="left"
    )
    assert agrees(counts.sort("span")["count"].fill_null(0) / 20, queue.throughput, width=0.2)


@slow_but_first(
    "service, think",
    {
        "even services": (erlang(1.0, 3), exponential(2.0)),
        "long tails": (lognormal(0.5, 1.0), erlang(6.0, 4)),
    },
)
def test_interactive_response_time_law_holds_for_other_distributions(
    service: Distribution, think: Distribution
) -> None:
    """N = X (R + Z), except for requests in progress at the start and end of the run."""
    recording = simulated(8, 1, 304, service, think)
    done = recording.frame(events.request.Finished)
    throughput = done.height / UNTIL
    thought = _mean_think_time(recording)
    response = interactive_response_time(8, throughput, thought)
    assert response == pytest.approx(done["duration"].mean(), rel=2e-3)
    assert thought == pytest.approx(think.mean, rel=0.02)


def _mean_think_time(recording: Recording) -> float:
    """Return the observed mean time in seconds from a response to the next request."""
    started = recording.frame(events.request.Started).height
    done = recording.frame(events.request.Finished)
    asking = done["duration"].sum() + sum(
        UNTIL - time
        for time in recording.frame(events.request.Started)
        .join(done, on="correlation_id", how="anti")["time"]
        .to_list()
    )
    return float((8 * UNTIL - asking) / (started - 8))
