"""Models whose truth is known, and sweeps of them that several tests share."""

from functools import cache

import numpy as np
import simpy

from foundation_lab import (
    Backend,
    ErrorRate,
    Simulation,
    Window,
    Workload,
    analytics,
    exponential,
    inject,
    lab,
    poisson,
)
from tests.captions import caption_of
from tests.experiments.harness.models import sweep_here


def shop(seed, work=0.02, outage=None):
    """Orders use a database, which may fail from 8 s to 12 s. Searches use an index."""
    sim = Simulation(seed)
    db = Backend(sim, "db", concurrency=1, service_time=exponential(work))
    index = Backend(sim, "index", concurrency=4, service_time=0.01)
    Workload(sim, "orders", poisson(20), db.request)
    Workload(sim, "search", poisson(5), index.request)
    if outage:
        inject(sim, db, ErrorRate(rate=outage), when=Window(start=8, duration=4))
    return sim


def clinic(seed):
    """A plain SimPy model with a nurse who needs 2 units of time for a patient who comes in 1."""
    env, random = simpy.Environment(), np.random.default_rng(seed)
    nurse = simpy.Resource(env)

    def patient():
        with nurse.request() as request:
            yield request
            yield env.timeout(random.uniform(1.9, 2.1))

    def arrivals():
        while True:
            env.process(patient())
            yield env.timeout(1)

    env.process(arrivals())
    return env


def listed(level=lambda seed, times: 1.0, count=400, seeds=10, **options):
    """Return a sweep whose runs give the times 0, 1, ... and noisy durations around a level."""

    def model(seed):
        times = np.arange(float(count))
        noise = np.random.default_rng(seed).lognormal(0, 0.1, count)
        return {"time": times, "duration": level(seed, times) * noise}

    return sweep_here(model, seeds=seeds, **options)


@cache
def outages():
    return sweep_here(shop, {"outage": [None, 1.0]}, seeds=4, until=20)


@cache
def analysed(name):
    """Return what an analysis finds in `outages`."""
    return getattr(lab if name in lab.__all__ else analytics, name)(outages())


def caption(result):
    return caption_of(result)
