"""A model that quotes its secrets in every kind of error. They come from the environment."""

import asyncio
import logging
import os
import warnings
from contextlib import suppress

import simpy

from foundation_lab import Backend, Simulation, Workload, lab, poisson, telemetry
from foundation_lab.alerting import AlertRule, InMemoryNotifier, Secret, WebhookNotifier, watch

PASSWORD, API_KEY, PIN = os.environ["PASSWORD"], os.environ["API_KEY"], int(os.environ["PIN"])


def unreachable():
    """Return an error with a secret that is no argument of the model."""
    return ConnectionError(f"cannot reach {os.environ['DATABASE']}")


def fail(*_):
    raise unreachable()


class Mailer(InMemoryNotifier):
    flush = fail


def shop(seed=1, *, rate=5, bug="", password=PASSWORD, api_key=API_KEY, pin=PIN):  # noqa: C901  (one for each bug)
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=0.1)
    refused = RuntimeError(f"refused {password}, {api_key} and {pin}: {unreachable()}")
    Workload(sim, "web", poisson(rate), db.request)
    Workload(sim, "jobs", poisson(1), fail)

    def query():
        with suppress(ConnectionError), telemetry.span("db.query"):
            fail()
        telemetry.emit("db.lost", reason=unreachable())
        log = logging.Logger("shop")  # noqa: LOG001  (without the handlers of the root)
        log.addHandler(telemetry.LogEvents())
        log.error("%s", unreachable())

    def crash():
        raise refused

    async def forgotten():
        crash()

    async def main():
        tasks.append(asyncio.create_task(forgotten()))

    tasks = []
    sim.call_in(1, query)
    sim.telemetry.attach("audit", "db.lost", fail)
    hook = WebhookNotifier(Secret.from_env("HOOK"), patience=0)
    watch(sim, [AlertRule("Always", "vector(1)")], notifiers=[hook, Mailer("mail")])
    if bug == "build":
        crash()
    elif bug == "run":
        sim.call_in(35, crash)
    elif bug == "own_run":
        sim.call_in(35, crash)
        return lab.finish(sim, 40)
    elif bug == "task":
        sim.task(main())
    elif bug == "invariant":
        db.violations = crash
    elif bug == "warning":
        warnings.warn(str(refused), stacklevel=1)
    elif bug == "field":
        sim.call_in(2, lambda: telemetry.emit("db.retry", reason=1))
        sim.call_in(3, lambda: telemetry.emit("db.retry", reason=unreachable()))
    return sim


def line(seed=1, password=PASSWORD):
    env = simpy.Environment()

    def worker():
        yield env.timeout(1)
        raise RuntimeError(f"refused {password}: {unreachable()}")

    env.process(worker())
    return env
