"""What 1,000 servers cost beside 10 that get the same requests: the cell, the report and analyses.

The figures are the median CPU times of several rounds, each on a new recording.

    python benchmarks/width.py [ROUNDS]
"""

import statistics
import sys
import warnings
from collections.abc import Callable, Generator
from tempfile import TemporaryDirectory
from typing import Any

from timing import timed

from foundation_lab import (
    Backend,
    LoadBalancer,
    Recording,
    Server,
    Simulation,
    Workload,
    exponential,
    lab,
    poisson,
)


def report(run: Recording) -> None:
    with TemporaryDirectory() as folder:
        lab.report(run, f"{folder}/report.html")


FEW, MANY = 10, 1_000
STEPS: dict[str, Callable[[Recording], object]] = {
    "cell": Recording._repr_html_,
    "report": report,
    "investigate": lab.investigate,
    "correlations": lab.correlations,
}


def fleet(servers: int) -> Recording:
    """Return about 37,000 events of servers that share a database."""
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=8, service_time=exponential(0.05))

    def page(call: Any) -> Generator[Any, Any, None]:
        yield from call.work(0.01)
        yield from db.request()

    hosts = {f"web{n}": Server(sim, f"web{n}", workers=2).endpoint(page) for n in range(servers)}
    Workload(sim, "users", poisson(60), LoadBalancer(sim, "front", hosts).request)
    return lab.run(sim, until=100, progress=False)


def cost(step: Callable[[Recording], object], servers: int) -> float:
    recording = fleet(servers)
    seconds, _ = timed(lambda: step(recording))
    return seconds


def main(rounds: int = 5) -> None:
    warnings.filterwarnings("ignore", ".*too many to compare pairwise")
    for name, step in STEPS.items():
        cost(step, FEW)  # the first use also imports
        pairs = [(cost(step, FEW), cost(step, MANY)) for _ in range(rounds)]
        few, many = map(statistics.median, zip(*pairs, strict=True))
        print(f"{name}: {few:.2f} s and {many:.2f} s, {many / few:.1f} times as much")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
