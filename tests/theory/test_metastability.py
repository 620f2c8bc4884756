"""A failure that persists after the outage that caused it: the first example of the HotOS paper.

A database can serve 300 queries per second and receives 280. Clients time out after one second and
retry once. The database serves nothing for ten seconds, then is as fast as before. By then, its
queue is so long that every query times out and is sent twice: 560 per second exceed the capacity.
Source: Bronson, Aghayev, Charapko, Zhu, "Metastable failures in distributed systems", HotOS 2021.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import polars as pl

from foundation_lab import (
    AdaptiveLifo,
    CoDel,
    ControlledDelay,
    DeadlineAware,
    Lifo,
    Simulation,
    Workload,
    poisson,
)
from foundation_lab.faults import SlowDown, inject
from foundation_lab.services import Backend, Retry, Timeout, fixed_backoff
from foundation_lab.telemetry import events
from tests.theory.cases import slow_but_first

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

PATIENCE = 1.0
SERVICE_TIME = 0.01

DISCIPLINES: dict[str, Callable[[], dict[str, Any]]] = {
    "last in, first out": lambda: {"discipline": Lifo()},
    "last in, first out when more than 30 wait": lambda: {"discipline": AdaptiveLifo(30)},
    "no more than 100 in the queue": lambda: {"queue_limit": 100},
    "nothing that cannot be in time": lambda: {"discipline": DeadlineAware(SERVICE_TIME)},
    "Facebook's controlled delay": lambda: {"discipline": ControlledDelay(order=AdaptiveLifo(30))},
}


def share_served(
    options: dict[str, Any], *, standstill: float = 10.0, until: float = 40.0
) -> float:
    """Return the share of requests finished in the last ten seconds that succeeded."""
    sim = Simulation(seed=7)
    db = Backend(sim, "db", service_time=SERVICE_TIME, concurrency=3, **options)
    timeout = Timeout(sim, "client", PATIENCE, "ghost")  # abandoned queries stay in the queue
    retry = Retry(sim, "client", max_attempts=2, backoff=fixed_backoff(0))
    if standstill:
        slow = SlowDown(service="db", start=10, duration=standstill, factor=standstill * 100)
        inject(sim, db, [slow])

    def query() -> Generator[Any, Any, None]:
        return db.request(deadline=sim.now + PATIENCE)

    Workload(sim, "web", poisson(280), lambda: retry.call(lambda: timeout.call(query)))
    sim.run(until=until)
    sim.check_invariants()
    finished = sim.recording.frame(events.request.Finished).filter(pl.col("time") > until - 10)
    return finished.filter(outcome="ok").height / finished.height


def test_all_requests_succeed_without_an_outage() -> None:
    assert share_served({}, standstill=0, until=30) == 1


@slow_but_first("standstill, until", {"short": (2.0, 24.0), "long": (10.0, 40.0)})
def test_fifo_queue_does_not_recover_from_the_outage(standstill: float, until: float) -> None:
    assert share_served({}, standstill=standstill, until=until) == 0


@slow_but_first("remedy", list(DISCIPLINES))
def test_lifo_and_load_shedding_queues_recover_from_the_outage(remedy: str) -> None:
    assert share_served(DISCIPLINES[remedy]()) > 0.95


def test_codel_recovers_from_the_outage_within_a_minute() -> None:
    """CoDel drops requests at an increasing rate, but the rate starts low."""
    assert share_served({"discipline": CoDel()}, until=60) > 0.95


def test_dropping_only_expired_requests_does_not_end_the_failure() -> None:
    """Requests are served so shortly before their deadline that they finish after it."""
    assert share_served({"discipline": DeadlineAware(needs=0.0)}, standstill=2, until=24) < 0.1
