"""The cost of sweeps and of large runs on a mixed model, relative to its simulations.

The model has two clients, a cache, a connection pool, a queue, voting agents and a fault, so no
analysis can skip a kind of work. Ratios are medians of CPU time in one process, after small runs
have loaded the modules. The baseline is `lab.run`, which builds no tables.

    python benchmarks/mixed_model.py [sweep] [cell] [correlations] [--scale 0.1] [--rounds 3]

`correlations` simulates a million requests once, and needs 2 GB of memory.
"""

import argparse
import time
from collections import defaultdict
from collections.abc import Callable, Generator, Iterator
from copy import copy
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any

from row import Row, as_lines

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network

RATE = 100
"""The requests per second of both clients together."""

POOL_SIZES, SEEDS = [2, 4, 6, 8], 10
ANALYSES = ("percentiles", "trends", "correlations", "anomalies")


def box_office(seed: int = 1, pool_size: int = 8, duration: float = 20.0) -> fl.Simulation:
    """Visitors look at cached seat maps, and each booking queues a ticket for printing."""
    sim = fl.Simulation(seed=seed)
    seats = fl.Backend(sim, "seats", concurrency=6, service_time=fl.exponential(0.02))
    pool = fl.ConnectionManager(sim, "pool", size=pool_size, checkout_timeout=1)
    read_seats = partial(pool.call, seats.request)
    slow_period = fl.Window(start=duration / 2, duration=duration / 10)
    fl.inject(sim, seats, fl.SlowDown(factor=5), when=slow_period)

    maps, popularity = fl.Cache(sim, "maps", ttl=5, max_size=200), sim.stream("popularity")

    def look() -> Any:
        return maps.call(read_seats, key=int(2 ** popularity.uniform(0, 10)))

    tickets = fl.Queue(sim, "tickets")
    printer = fl.Backend(sim, "printer", concurrency=4, service_time=fl.exponential(0.05))
    fl.Consumer(sim, "printing", tickets, lambda _: printer.request(), concurrency=4)

    def book() -> Generator[Any, Any, None]:
        yield from read_seats()
        yield from tickets.publish("ticket")

    fl.Workload(sim, "visitors", fl.poisson(RATE * 4 / 5), look)
    fl.Workload(sim, "bookings", fl.poisson(RATE / 5), book)

    venues = AgentRegistry(sim, network=Network(sim, latency=fl.exponential(0.01), loss=0.02))
    voters = [venues.register(f"venue_{letter}").name for letter in "abcde"]
    vote = MajorityVote("Change prices?", ["raise", "keep"])
    Coordinator(sim, venues).repeat(voters, vote, interval=1, timeout=0.5)
    return sim


def sweep(scale: float, rounds: int) -> Iterator[Row]:
    """Measure 40 runs of 2,000 requests, and each analysis with its reruns."""
    count, ratios = max(round(SEEDS * scale), 2), defaultdict(list)
    for first in range(2, 2 + rounds * count, count):  # new seeds, so that no cache helps
        seeds = range(first, first + count)
        bare = sum(timed(simulate, 2_000, seed, size)[0] for seed in seeds for size in POOL_SIZES)
        vary = {"pool_size": POOL_SIZES}
        seconds, results = timed(
            partial(lab.sweep, box_office, vary, seeds=seeds, until=20, workers=0, progress=False)
        )
        ratios["sweep"].append(seconds / bare)
        for name in ANALYSES:
            # One analysis may consult another, and a copy has none of the cached summaries.
            ratios[f"lab.{name} of the sweep"].append(timed(analyse, name, copy(results))[0] / bare)
    for what, values in ratios.items():
        yield Row(what=what, unit="simulations", ours=median(values), at_most=2)


def cell(scale: float, rounds: int) -> Iterator[Row]:
    """Measure the notebook summary of a run with 100,000 requests."""
    runs = (timed(simulate, 100_000 * scale) for _ in range(rounds))
    ratio = median(timed(run._repr_html_)[0] / bare for bare, run in runs)
    yield Row(what="notebook cell", unit="simulations", ours=ratio, at_most=0.2)


def correlations(scale: float, _rounds: int) -> Iterator[Row]:
    """Measure `lab.correlations` at a million requests, once the shared tables exist."""
    bare, run = timed(simulate, 1_000_000 * scale)
    shared, _ = timed(analyse, "percentiles", run)
    yield Row(what="lab.percentiles, as the first analysis", unit="simulations", ours=shared / bare)
    before = peak_gigabytes(reset=True)
    seconds, _ = timed(analyse, "correlations", run)
    added = peak_gigabytes() - before if before else None
    yield Row(what="lab.correlations", unit="simulations", ours=seconds / bare, at_most=0.15)
    yield Row(what="lab.correlations, added memory", unit="GB", ours=added, at_most=0.5)


def simulate(requests: float, seed: int = 1, pool_size: int = 8) -> lab.Recording:
    arguments = {"duration": requests / RATE, "pool_size": pool_size}
    return lab.run(
        box_office, seed=seed, overrides=arguments, until=requests / RATE, progress=False
    )


def analyse(name: str, data: object) -> None:
    getattr(lab, name)(data)._repr_html_()


def timed(function: Callable[..., Any], *arguments: object) -> tuple[float, Any]:
    began = time.process_time()
    result = function(*arguments)
    return time.process_time() - began, result


def peak_gigabytes(*, reset: bool = False) -> float:
    """Return the peak resident memory of this process on Linux, and 0 elsewhere."""
    process = Path("/proc/self")
    if not (process / "clear_refs").exists():
        return 0
    if reset:
        (process / "clear_refs").write_bytes(b"5")
    return int((process / "status").read_bytes().partition(b"VmHWM:")[2].split()[0]) * 1024 / 1e9


if __name__ == "__main__":
    parts = {part.__name__: part for part in (sweep, cell, correlations)}
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("parts", nargs="*", default=list(parts), help=", ".join(parts))
    parser.add_argument("--scale", type=float, default=1, help="a factor for seeds and requests")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    small = lab.sweep(box_office, seeds=[0, 1], until=20, workers=0, progress=False)
    for analysis in ANALYSES:
        analyse(analysis, small)
    simulate(2_000)._repr_html_()
    rows = [row for name in options.parts for row in parts[name](options.scale, options.rounds)]
    print(*as_lines(rows), sep="\n")
