"""SimPy models whose entities cannot be inferred, each with the line that declares them."""

import random
from contextlib import nullcontext

import simpy

from foundation_lab import telemetry


def ignore(_entry):
    pass


def workshop(seed=1, mechanics=1, *, declare=True, log=ignore):
    """Six machines share the mechanics, and each repair is a sub-process."""
    env, draw = simpy.Environment(), random.Random(seed)
    mechanic = simpy.Resource(env, mechanics)

    def repair():
        yield env.timeout(draw.expovariate(1 / 2))

    def machine():
        while True:
            yield env.timeout(draw.expovariate(1 / 20))
            broke = env.now
            downtime = telemetry.span("downtime") if declare else nullcontext()
            with downtime, mechanic.request() as turn:
                yield turn
                yield env.process(repair())
            log(env.now - broke)

    for _ in range(6):
        env.process(machine())
    return env


def line(seed=1, scrap=0.2, drilling=2, *, declare=True, log=ignore):
    """A saw scraps some parts, and passes the others on to a drill."""
    env, draw = simpy.Environment(), random.Random(seed)
    to_saw, to_drill = simpy.Store(env), simpy.Store(env)

    def leave(part, outcome):
        if declare:
            telemetry.emit("part", duration=env.now - part["arrived"], outcome=outcome)
        log((env.now - part["arrived"], outcome))

    def source():
        while True:
            yield env.timeout(draw.expovariate(1 / 3))
            to_saw.put({"arrived": env.now, "is_scrap": draw.random() < scrap})

    def saw():
        while True:
            part = yield to_saw.get()
            yield env.timeout(1)
            if part["is_scrap"]:
                leave(part, "error")
            else:
                yield to_drill.put(part)

    def drill():
        while True:
            part = yield to_drill.get()
            yield env.timeout(drilling)
            leave(part, "ok")

    env.process(source())
    env.process(saw())
    env.process(drill())
    return env
