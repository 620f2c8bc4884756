"""The cost of a sweep: per request against simulsi, of a worker's start, and the gain of two.

The model is M/M/1 at a load of 0.8, with 10,000 requests in a run. The first figure needs
`pip install simulsi`. Two workers can only be faster than one on a machine with two idle cores.
An argument sets the number of runs for that comparison (300).
"""

import os
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from importlib.util import find_spec
from typing import Any

from foundation_lab import lab
from foundation_lab.experiments.harness.executors import idle_workers
from foundation_lab.scenario.model import Scenario

RATE, REQUESTS = 0.8, 10_000
QUEUE = Scenario(
    name="queue",
    description="M/M/1",
    seed=0,
    horizon=REQUESTS / RATE,
    services={"db": {"kind": "backend", "service_time": {"kind": "exponential", "mean": 1}}},
    workloads={"web": {"arrivals": {"kind": "poisson", "rate": RATE}, "call": ["db"]}},
)
sweep = partial(lab.sweep, QUEUE, progress=False)


def same_queue(sim: Any, _: object) -> None:
    from simulsi.randomness import Exponential  # noqa: PLC0415  (optional)

    db = sim.resource("db", capacity=1)
    gap = partial(Exponential(rate=RATE).sample, sim.stream("gaps"))
    work = partial(Exponential(mean=1.0).sample, sim.stream("work"))

    def request() -> Iterator[Any]:
        yield sim.request(db)
        yield work()
        sim.release(db)

    def workload() -> Iterator[Any]:
        while True:
            yield gap()
            sim.process(request())

    sim.process(workload())


def of_workers() -> float:
    idle_workers.close_all()  # only children that have ended count
    return os.times().children_user + os.times().children_system


def spent(work: Callable[[], object], *clocks: Callable[[], float]) -> list[float]:
    before = [clock() for clock in clocks]
    work()
    return [clock() - start for clock, start in zip(clocks, before, strict=True)]


def against_simulsi() -> None:
    import simulsi  # noqa: PLC0415  (optional)

    model = simulsi.model(duration=REQUESTS / RATE)(same_queue)
    both = (
        lambda: sweep(seeds=5, workers=0).frame,
        lambda: simulsi.Experiment(model, [simulsi.Scenario("queue")], replications=5).run(),
    )
    rounds = [[spent(work, time.process_time)[0] for work in both] for _ in range(3)]
    own, theirs = (min(each) / (5 * REQUESTS) * 1e6 for each in zip(*rounds, strict=True))
    print(f"CPU time per request: {own:.1f} µs, simulsi {theirs:.1f} µs: {own / theirs:.2f}")


if __name__ == "__main__":
    if find_spec("simulsi"):
        against_simulsi()
    (start,) = spent(lambda: sweep(seeds=1, until=1, workers=1), of_workers)
    print(f"CPU time of a worker's start: {start:.2f} s")
    walls = []
    for workers in (1, 2):
        work = partial(sweep, seeds=int(sys.argv[1]) if sys.argv[1:] else 300, workers=workers)
        wall, parent, others = spent(work, time.perf_counter, time.process_time, of_workers)
        print(f"workers={workers}: {wall:.1f} s; CPU time {others:.1f} s, parent {parent:.1f} s")
        walls.append(wall)
    print(f"two workers are {walls[0] / walls[1]:.2f} times as fast as one")
