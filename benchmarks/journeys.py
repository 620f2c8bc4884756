"""The cost of `run.work("journeys")` and of `lab.breakdown`, relative to the simulation.

Each run has about 100,000 requests or processes, and each output gets a fresh run. Ratios are
medians of CPU time, after a small run has loaded the modules.
"""

import random
import time
from collections.abc import Callable, Generator
from statistics import median
from typing import Any

import simpy

import foundation_lab as fl
from foundation_lab import lab

RATE, SECONDS, ROUNDS = 100, 1_000, 3


def one_backend(until: float) -> lab.Recording:
    """The cheapest model per request, and so the worst case for these ratios."""
    sim = fl.Simulation(seed=1)
    db = fl.Backend(sim, "db", concurrency=2, service_time=fl.exponential(0.008))
    fl.Workload(sim, "web", fl.poisson(RATE), db.request)
    sim.run(until=until)
    return sim.recording


def uploads(until: float) -> lab.Recording:
    sim = fl.Simulation(seed=1)
    api = fl.Backend(sim, "api", concurrency=4, service_time=fl.exponential(0.01))
    scanner = fl.Backend(sim, "scanner", concurrency=4, service_time=0.03, error_rate=0.05)
    jobs = fl.Queue(sim, "jobs", max_deliveries=2)
    fl.Consumer(sim, "worker", jobs, lambda _: scanner.request(), concurrency=4)

    def upload() -> Generator[Any, Any, None]:
        yield from api.request()
        yield from jobs.publish("file")

    fl.Workload(sim, "web", fl.poisson(RATE), upload)
    sim.run(until=until)
    return sim.recording


def simpy_clinic(until: float) -> lab.Recording:
    def patient() -> Generator[Any, Any, None]:
        with doctor.request() as turn:
            yield turn
            yield env.timeout(random.expovariate(0.6 * RATE))

    def arrivals() -> Generator[Any, Any, None]:
        while True:
            yield env.timeout(random.expovariate(RATE))
            env.process(patient())

    with lab.record(seed=1) as runs:
        env = simpy.Environment()
        doctor = simpy.Resource(env, 2)
        env.process(arrivals())
        env.run(until=until)
    return runs[0]


def journeys(run: lab.Recording) -> None:
    run.work("journeys")


def processes(run: lab.Recording) -> object:
    """Return the rows of a SimPy model's processes."""
    return run.work("processes")


def cost(model: Callable[[float], lab.Recording], output: Callable[[lab.Recording], Any]) -> float:
    began = time.process_time()
    run = model(SECONDS)
    simulated = time.process_time()
    output(run)
    return (time.process_time() - simulated) / (simulated - began)


if __name__ == "__main__":
    for model in (one_backend, uploads, simpy_clinic):
        for output in (processes if model is simpy_clinic else journeys, lab.breakdown):
            output(model(10))
            ratio = median(cost(model, output) for _ in range(ROUNDS))
            print(f"{model.__name__}, {output.__name__}: {ratio:.2f} simulations")
