"""A message queue with c consumers compared with the formulas of M/M/c."""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Any

import polars as pl

from foundation_lab import Simulation, Workload, poisson
from foundation_lab.analytics import mmc
from foundation_lab.services import Consumer, Queue
from tests.theory.cases import agrees, slow_but_first

if TYPE_CHECKING:
    from collections.abc import Generator

    from foundation_lab import Recording
    from foundation_lab.services import QueueMessage

WARM_UP = 1_000.0
UNTIL = 13_000.0
QUEUES = {"M/M/3 at 0.7": (2.1, 3, 302), "M/M/1 at 0.6": (0.6, 1, 301)}
queues = slow_but_first("rate, servers, seed", QUEUES)


@cache
def run(rate: float, servers: int, seed: int) -> Recording:
    """Run one consumer per server; each handles one message at a time."""
    sim = Simulation(seed=seed)
    queue = Queue(sim, "jobs", visibility_timeout=None)
    times = sim.stream("test.work")

    def handle(_message: QueueMessage) -> Generator[Any, Any, None]:
        yield times.expovariate(1.0)

    for number in range(servers):
        Consumer(sim, f"server-{number}", queue, handle)
    Workload(sim, "customers", poisson(rate), lambda: queue.publish(None))
    sim.run(until=UNTIL)
    sim.check_invariants()
    return sim.recording


def settled(recording: Recording, event: Any, column: str) -> pl.Series:
    frame = recording.frame(event)
    return frame.filter(pl.col("time") - pl.col(column) >= WARM_UP)[column]


@queues
def test_mean_wait_for_a_consumer_agrees_with_mmc(rate: float, servers: int, seed: int) -> None:
    waits = settled(run(rate, servers, seed), Queue.Delivered, "wait")
    assert agrees(waits, mmc(rate, 1.0, servers).mean_wait, width=0.6)


@queues
def test_mean_age_at_acknowledgement_agrees_with_mmc(rate: float, servers: int, seed: int) -> None:
    ages = settled(run(rate, servers, seed), Queue.Acknowledged, "age")
    assert agrees(ages, mmc(rate, 1.0, servers).mean_time, width=0.6)


@queues
def test_fraction_of_delayed_messages_agrees_with_mmc(rate: float, servers: int, seed: int) -> None:
    waits = settled(run(rate, servers, seed), Queue.Delivered, "wait")
    assert agrees((waits > 0).cast(pl.Float64), mmc(rate, 1.0, servers).wait_probability, width=0.6)
