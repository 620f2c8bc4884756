"""Small inputs of every kind that the functions of `lab` accept."""

import random
from functools import cache

import pandas as pd
import simpy

from foundation_lab import (
    Backend,
    Consumer,
    Outage,
    Queue,
    Simulation,
    Window,
    Workload,
    exponential,
    inject,
    lab,
    poisson,
    telemetry,
)
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network

QUIET = {"workers": 0, "progress": False}


def depot(seed=1, slots=4):
    """Two clients, a queue and votes. Every `web` request fails from 20 s to 31 s."""
    sim = Simulation(seed=seed)
    db = Backend(sim, "db", concurrency=slots, service_time=exponential(mean=0.1))
    printer = Backend(sim, "printer", concurrency=8, service_time=exponential(mean=0.3))
    labels = Queue(sim, "labels")
    Consumer(sim, "labeller", labels, lambda _: printer.request(), concurrency=8)

    def order():
        yield from db.request()
        yield from labels.publish("parcel")

    Workload(sim, "web", poisson(7), order)
    Workload(sim, "office", poisson(2), printer.request)
    inject(sim, db, Outage(), when=Window(start=20, duration=11))
    agents = AgentRegistry(sim, network=Network(sim, latency=0.02))
    team = [agents.register(name).name for name in "abc"]
    Coordinator(sim, agents).repeat(
        team, MajorityVote("Ship?", ["yes", "no"]), interval=4, timeout=2
    )
    return sim


def car_wash(seed=1):
    """A plain SimPy model that ends with its last car, so each seed has a different length."""
    env, draw = simpy.Environment(), random.Random(seed)
    bay = simpy.Resource(env, 2)

    def car():
        with bay.request() as turn:
            yield turn
            yield env.timeout(draw.expovariate(1))

    def arrivals():
        for _ in range(50):
            yield env.timeout(draw.expovariate(1))
            env.process(car())

    env.process(arrivals())
    env.run()
    return env


@cache
def depot_run(slots=4):
    return lab.run(depot, until=60, overrides={"slots": slots})


@cache
def depot_sweep():
    return lab.sweep(depot, {"slots": [4, 1]}, seeds=2, until=35, **QUIET)


@cache
def application():
    """Thirty `checkout` spans, which a `service` field splits into two streams."""
    with lab.record() as runs:
        for region in ["eu", "eu", "us"] * 10:
            with telemetry.span("checkout", service=region), telemetry.span("tax"):
                pass
    return runs[0]


def request_log():
    """One request per second. `pay` has a quarter of them, and every other one of those fails."""
    return pd.DataFrame(
        {
            "timestamp": pd.date_range("2026-05-04 10:00:02", periods=80, freq="s"),
            "service": ["pay", "list", "list", "list"] * 20,
            "latency_ms": range(10, 90),
            "status": [500, *[200] * 7] * 10,
        }
    )
