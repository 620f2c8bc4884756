"""Queueing models with and without an incident."""

from functools import cache

from foundation_lab import Backend, Simulation, Workload, diurnal, exponential, lab, poisson


def desk(seed=0, limit=None, cycle=None, incident=None):
    """Two servers at 80 % load, or overloaded in each `cycle`. Incidents are not recorded."""
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=exponential(0.2), concurrency=2, queue_limit=limit)

    def call():
        if incident == "outage" and 100 <= sim.now < 103:
            raise ConnectionError
        for _ in range(3 if incident == "slow" and 100 <= sim.now < 130 else 1):
            yield from db.request()

    load = diurnal(2, 11.5, peak=cycle / 2, period=cycle) if cycle else poisson(8)
    Workload(sim, "web", load, call)
    return sim


@cache
def run_of(seed=0, **overrides):
    return lab.run(desk, overrides=overrides, seed=seed, until=300)
