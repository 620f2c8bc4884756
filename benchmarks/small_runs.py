"""The cost of a small run in a sweep, and of the first `run.requests`, beside the simulation.

The queue is M/M/1 at a load of 0.8, the cheapest model for each request. The figures of the sweep
are the lowest CPU times of several rounds; a repeated sweep is the median ratio of elapsed times.
"""

import time
from collections.abc import Callable
from statistics import median
from typing import Any

from foundation_lab import Backend, Simulation, Workload, exponential, lab, poisson

RATE, RUNS, ROUNDS = 100, 20, 5


def queue(seed: int) -> Simulation:
    sim = Simulation(seed=seed)
    db = Backend(sim, "db", service_time=exponential(0.8 / RATE))
    Workload(sim, "web", poisson(RATE), db.request)
    return sim


def spent(work: Callable[[], object]) -> float:
    began = time.process_time()
    work()
    return time.process_time() - began


def in_a_sweep(requests: int) -> None:
    until = requests / RATE
    ways = (
        lambda: [queue(seed).run(until=until) for seed in range(RUNS)],
        lambda: [lab.run(queue, seed=seed, until=until) for seed in range(RUNS)],
        lambda: lab.sweep(queue, seeds=RUNS, until=until, workers=0, progress=False).frame,
    )
    rounds = [[spent(way) / RUNS for way in ways] for _ in range(ROUNDS)]
    bare, alone, swept = map(min, zip(*rounds, strict=True))
    print(
        f"{requests:,} requests in a sweep: {1000 * swept:.1f} ms, "
        f"{swept / alone:.2f} times lab.run and {swept / bare:.2f} times sim.run"
    )


def repeated_sweep(requests: int, seeds: int) -> None:
    def elapsed(workers: int | None) -> float:
        began = time.perf_counter()
        _ = lab.sweep(
            queue, seeds=seeds, until=requests / RATE, workers=workers, progress=False
        ).frame
        return time.perf_counter() - began

    elapsed(0)
    first = elapsed(None)
    ratios = [elapsed(None) / elapsed(0) for _ in range(3 * ROUNDS)]
    print(
        f"a repeated sweep of {seeds} runs with {requests:,} requests: {median(ratios):.2f} times "
        f"workers=0 ({min(ratios):.2f} to {max(ratios):.2f}); the first took {first:.2f} s"
    )


def first_requests(name: str, model: Any, until: float) -> None:
    runs = []
    simulation = spent(lambda: runs.append(lab.run(model, until=until)))
    share = spent(lambda: runs[0].requests) / simulation
    print(f"the first run.requests of {name}: {share:.3f} times the simulation")


if __name__ == "__main__":
    in_a_sweep(1_000)
    repeated_sweep(1_000, seeds=10)
    repeated_sweep(100, seeds=4)
    first_requests("shop", "shop", until=600)
    first_requests("the queue", queue, until=1000)
