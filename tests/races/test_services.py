"""Services serve every caller and release everything, whenever a caller is cancelled.

The fixture `sim` checks their invariants and leaks after each run.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress

import pytest

from foundation_lab import (
    Backend,
    Bulkhead,
    Cache,
    CircuitBreaker,
    ConnectionManager,
    Hedge,
    LoadBalancer,
    Retry,
    Timeout,
)

pytestmark = pytest.mark.lab(leaks="forbid")

CALLS = {
    "backend": lambda sim, db: db.request,
    "bulkhead": lambda sim, db: around(Bulkhead(sim, "b", max_concurrent=1, max_wait=None), db),
    "cache": lambda sim, db: around(Cache(sim, "c", ttl=0.001), db),
    "breaker": lambda sim, db: around(CircuitBreaker(sim, "c", failure_threshold=1), db),
    "retry": lambda sim, db: around(Retry(sim, "r"), db),
    "timeout": lambda sim, db: around(Timeout(sim, "t", 1.0), db),
    "hedge": lambda sim, db: around(Hedge(sim, "h", delay=0.01), db),
    "balancer": lambda sim, db: LoadBalancer(sim, "l", [db]).request,
    "pool": lambda sim, db: around(ConnectionManager(sim, "p", size=1, connect_time=0.01), db),
}
"""For each service, what makes the function that calls a backend through it."""


def around(service, db):
    return lambda: service.call(db.request)


@pytest.mark.parametrize("service", CALLS)
def test_a_service_of_size_one_serves_a_caller_after_any_cancellations(sim, service):
    db = Backend(sim, "db", service_time=0.01)
    call = CALLS[service](sim, db)

    async def client():
        for _ in range(2):
            with suppress(TimeoutError):
                async with asyncio.timeout(5):
                    await sim.do(call())

    async def main():
        await asyncio.gather(client(), client())
        await asyncio.sleep(1)  # lab: allow-sleep virtual time, in which abandoned work ends
        began = sim.now
        await sim.do(call())
        return sim.now - began

    assert sim.run_async(main()) < 0.2  # its service time, and at most a stall of the loop
    sim.run(until=sim.now + 1)
