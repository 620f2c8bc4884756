"""A minimal model with ``draws="per_request"``, beside the same model with default draws.

python benchmarks/draws.py [ROUNDS] [REQUESTS]
"""

from __future__ import annotations

from functools import partial
from typing import Literal

import program
from row import Row
from timing import Candidate, compare_times, same

from foundation_lab import Backend, Simulation, Workload, exponential, poisson

RATE = 10


def simulate(draws: Literal["per_component", "per_request"], requests: int) -> int:
    """Run an M/M/1 queue, and return the number of requests that it was sent."""
    sim = Simulation(1, draws=draws)
    db = Backend(sim, "db", service_time=exponential(0.05))
    web = Workload(sim, "web", poisson(RATE), db.request)
    sim.run(until=requests / RATE)
    return web.sent


def measure(rounds: int, size: int) -> list[Row]:
    """Return the time per request with both kinds of draws."""
    seconds = compare_times(
        {
            draws: Candidate(partial(simulate, draws), lambda sent: [sent])
            for draws in ("per_component", "per_request")
        },
        rounds=rounds,
        size=size,
        agree=lambda sent: same("requests", *sent.values()),
    )
    return [
        Row(
            what="a request with its own random numbers",
            unit="µs",
            ours=seconds["per_request"] / size * 1e6,
            theirs=seconds["per_component"] / size * 1e6,
            spread=seconds.spread("per_request", "per_component"),
            beside="default draws",
            at_least=1 / 1.6,
        )
    ]


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=9, size=50_000)
