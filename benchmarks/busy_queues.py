"""How often `lab.compare` reports a change between two runs that differ only in their seed.

``python benchmarks/busy_queues.py [FIRST_SEED [PAIRS]]``. Each run is one server with random
arrivals and service times (M/M/1). PAIRS is the number of pairs for each load and length. A short
run of a busy queue has only a few long waves of waiting, so it is the hardest case.
"""

import sys
from itertools import count, product

import foundation_lab as fl
from foundation_lab import lab

RATE = 5
LOADS = 0.5, 0.7, 0.9
LENGTHS = 600, 2_400
"""The expected numbers of requests in a run."""


def queue(seed: int, load: float, requests: int) -> fl.Recording:
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=1, service_time=fl.exponential(load / RATE))
    fl.Workload(sim, "web", fl.poisson(RATE), db.request)
    sim.run(until=requests / RATE)
    return sim.recording


def main(first: int = 0, pairs: int = 40) -> None:
    seeds = count(first)
    for load, requests in product(LOADS, LENGTHS):
        alarms = 0
        for _ in range(pairs):
            before, after = queue(next(seeds), load, requests), queue(next(seeds), load, requests)
            alarms += bool(lab.compare(before, after).findings)
        print(f"load {load:.0%}, {requests:,} requests: a false alarm in {alarms} of {pairs} pairs")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
