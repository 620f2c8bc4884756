"""How often `lab.investigate` names the service with the fault, and stays silent without one.

A shop calls three services one after the other, each with a dependency two hops away from the
client. One of the dependencies, chosen by the seed, gets a fault of random size at a random time.
Each seed gives one run with a fault and one without, each of 150 virtual seconds and about 5,000
calls; four kinds of fault take turns.
"""

from __future__ import annotations

import argparse
import random
from typing import TYPE_CHECKING, Any

from foundation_lab import (
    Backend,
    Bulkhead,
    CircuitBreaker,
    ConnectionManager,
    ErrorRate,
    Retry,
    Simulation,
    SlowDown,
    Window,
    Workload,
    erlang,
    exponential,
    fixed_backoff,
    inject,
    lab,
    poisson,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.recording import Recording

UNTIL = 150.0
"""The length of a run in virtual seconds."""

RATE = 5.0
"""Requests per second."""

BRANCHES = {"catalogue": "prices", "checkout": "bank", "stock": "warehouse"}
"""The services that the shop calls, each with its dependency."""

FAMILIES = ("retry storm", "pool exhaustion", "breaker flapping", "slow dependency")


def run(family: str, seed: int, *, healthy: bool = False) -> tuple[Recording, str]:
    """Return the recording of a run and the name of the service that got the fault."""
    chance = random.Random(f"{family} {seed}")  # noqa: S311 - simulated randomness
    sim = Simulation(seed=seed)
    backends = {}
    branches = []
    for name, dependency in BRANCHES.items():
        backends[dependency], branch = _branch(sim, name, dependency, family, chance)
        branches.append(branch)

    def visit() -> Any:
        for branch in branches:
            yield from branch()

    Workload(sim, "web", poisson(rate=RATE), visit)
    culprit = chance.choice(list(backends))
    start, length = chance.uniform(45, 80), chance.uniform(30, 50)
    if family == "retry storm":
        fault: Any = SlowDown(factor=chance.uniform(10, 30))
        length = 10.0
    elif family == "breaker flapping":
        fault = ErrorRate(rate=chance.uniform(0.1, 0.5))
    else:
        fault = SlowDown(factor=chance.uniform(2, 6))
    if not healthy:
        inject(sim, backends[culprit], fault, when=Window(start=start, duration=length))
    sim.run(until=UNTIL)
    return sim.recording, culprit


def _branch(
    sim: Simulation, name: str, dependency: str, family: str, chance: random.Random
) -> tuple[Backend, Callable[[], Any]]:
    """Return the dependency of a service, and a function that calls the service."""
    mean = chance.uniform(0.02, 0.1)
    load = chance.uniform(0.5, 0.7)
    places = 3 if family == "retry storm" else 20
    if family == "retry storm":
        mean = load * places / RATE
        times: Any = erlang(mean=mean, stages=10)
    else:
        times = exponential(mean=mean)
    backend = Backend(sim, dependency, service_time=times, concurrency=places)
    service = Bulkhead(sim, name, max_concurrent=200, max_wait=None)
    query: Callable[[], Any] = backend.request
    if family == "retry storm":
        retry = Retry(
            sim,
            f"{name}_retry",
            max_attempts=4,
            backoff=fixed_backoff(0.05),
            attempt_timeout=8 * mean,
        )
        query = lambda: retry.call(backend.request)  # noqa: E731
    elif family == "pool exhaustion":
        size = max(2, round(RATE * mean * 2))
        pool = ConnectionManager(sim, f"{name}_pool", size=size, checkout_timeout=0.5)
        query = lambda: pool.call(backend.request)  # noqa: E731
    elif family == "breaker flapping":
        breaker = CircuitBreaker(
            sim, f"{name}_breaker", failure_threshold=3, reset_timeout=chance.uniform(1, 4)
        )
        query = lambda: breaker.call(backend.request)  # noqa: E731
    own = chance.uniform(0.002, 0.02)

    def work() -> Any:
        yield sim.timeout(own)
        yield from query()

    return backend, lambda: service.call(work)


def main(seeds: int, first: int) -> None:
    """Investigate a run with and one without a fault for each seed, and print the results."""
    right, silent = dict.fromkeys(FAMILIES, 0), dict.fromkeys(FAMILIES, 0)
    runs = dict.fromkeys(FAMILIES, 0)
    for seed in range(first, first + seeds):
        family = FAMILIES[seed % len(FAMILIES)]
        recording, culprit = run(family, seed)
        found = lab.investigate(recording).service
        healthy, _ = run(family, seed, healthy=True)
        alarm = lab.investigate(healthy).service
        runs[family] += 1
        right[family] += found == culprit
        silent[family] += alarm is None
        if found != culprit or alarm is not None:
            print(
                f"seed {seed}, {family}: {culprit} had the fault, found {found}; healthy: {alarm}"
            )
    for family, count in runs.items():
        print(f"{family}: right {right[family]} of {count}, silent {silent[family]} of {count}")
    print(f"all: right {sum(right.values())}, silent {sum(silent.values())} of {seeds}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("seeds", nargs="?", type=int, default=100, help="number of seeds")
    parser.add_argument("first", nargs="?", type=int, default=0, help="first seed")
    given = parser.parse_args()
    main(given.seeds, given.first)
