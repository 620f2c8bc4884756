"""The cost of the four analyses, the notebook cell and the report, relative to the simulation.

Each run has about 100,000 requests. Every output gets a fresh run, so that it pays for its own
tables. Ratios are medians of CPU time, after a small run has loaded the modules.
"""

import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median

from foundation_lab import (
    Backend,
    CircuitBreaker,
    ErrorRate,
    Retry,
    Simulation,
    SlowDown,
    Window,
    Workload,
    exponential,
    inject,
    lab,
    poisson,
)

RATE, SECONDS, ROUNDS = 100, 1_000, 3


def one_backend(seed: int = 1) -> Simulation:
    """The cheapest model per request, and so the worst case for these ratios."""
    sim = Simulation(seed=seed)
    db = Backend(sim, "db", concurrency=2, service_time=exponential(0.008))
    Workload(sim, "web", poisson(RATE), db.request)
    inject(sim, db, SlowDown(factor=2), when=Window(start=30, duration=60))
    return sim


def two_clients(seed: int = 1) -> Simulation:
    sim = Simulation(seed=seed)
    db = Backend(sim, "db", concurrency=4, service_time=exponential(0.02))
    breaker, retry = CircuitBreaker(sim, "breaker"), Retry(sim, "retry")
    Workload(sim, "web", poisson(0.8 * RATE), lambda: retry.call(lambda: breaker.call(db.request)))
    Workload(sim, "admin", poisson(0.2 * RATE), db.request)
    inject(sim, db, ErrorRate(rate=0.5), when=Window(start=30, duration=60))
    return sim


def four_analyses(run: lab.Recording) -> None:
    for analysis in (lab.percentiles, lab.trends, lab.correlations, lab.anomalies):
        str(analysis(run))


def cell(run: lab.Recording) -> None:
    run._repr_html_()


def report(run: lab.Recording) -> None:
    with tempfile.TemporaryDirectory() as folder:
        lab.report(run, Path(folder) / "report.html")


def cost(model: Callable[..., Simulation], output: Callable[[lab.Recording], None]) -> float:
    began = time.process_time()
    run = lab.run(model, until=SECONDS)
    simulated = time.process_time()
    output(run)
    return (time.process_time() - simulated) / (simulated - began)


if __name__ == "__main__":
    for model in (one_backend, two_clients):
        for output, target in ((four_analyses, 1), (cell, 0.5), (report, 1)):
            output(lab.run(model, until=100))
            ratio = median(cost(model, output) for _ in range(ROUNDS))
            print(f"{model.__name__}, {output.__name__}: {ratio:.2f} simulations (target {target})")
