"""Models and thread helpers for the tests of concurrent runs."""

# ruff: noqa: NPY002  (models use the global generator of numpy)
import asyncio
import gc
import os
import queue
import random
import socket
import sys
import threading
import time
import warnings
from concurrent.futures import Future
from concurrent.futures.thread import _WorkItem

import numpy as np
import simpy

from foundation_lab import Simulation, lab, telemetry

PATIENCE = 30
"""Seconds after which a wait counts as a hang."""


def started(function, *arguments):
    """Call a function in a new thread, and return the future of its result."""
    future = Future()

    def call():
        try:
            future.set_result(function(*arguments))
        except BaseException as error:  # noqa: BLE001  (raised by the future)
            future.set_exception(error)

    future.thread = threading.Thread(target=call, daemon=True)
    future.thread.start()
    return future


def hooks():
    """Return all that a run changes in the process."""
    classes = (random.Random, simpy.Resource, simpy.Environment, queue.Queue, _WorkItem)
    return (
        [{k: v for k, v in vars(each).items() if callable(v)} for each in classes],
        (random.getstate(), np.random.get_state()[1].tobytes(), np.random.bit_generator.randbits),
        ([*sys.argv], [*sys.path], sys.modules["__main__"], sys.gettrace(), [*warnings.filters]),
        (gc.get_threshold(), os.stat, type(os.environ)),
        (socket.create_connection, asyncio.as_completed),
    )


def draw():
    numbers = random.random(), np.random.random()
    unseeded = random.Random().random(), np.random.default_rng().random()
    telemetry.emit("dice.thrown", total=sum(numbers) + sum(unseeded))


def steps(env, midway):
    draw()
    yield env.timeout(1)
    midway()
    draw()


def function(seed, midway=tuple):
    def model(seed):
        sim = Simulation(seed)
        sim.process(steps(sim, midway))
        return sim

    return lab.run(model, seed=seed, until=2, progress=False).digest


def plain_simpy(seed, midway=tuple):
    def model():
        env = simpy.Environment()
        env.process(steps(env, midway))
        return env

    return lab.run(model, seed=seed, until=2, progress=False).digest


def recorded(seed, midway=tuple):
    with lab.record(seed=seed) as runs:
        env = simpy.Environment()
        env.process(steps(env, midway))
        env.run()
    return [each.digest for each in runs]


def coroutine(seed, midway=tuple):
    async def main():
        first, began = random.random(), time.monotonic()
        await sim.timeout(seed)
        midway()
        return first, random.random(), round(time.monotonic() - began)

    sim = Simulation(seed)
    return sim.run_async(main())


def crossed(first, second):
    """Run two models so that the second starts in the middle of the first, and ends after it."""
    first_is_in, second_is_in, first_has_ended = (threading.Event() for _ in range(3))

    def meet(own, other):
        own.set()
        assert other.wait(PATIENCE)

    earlier = started(first, 1, lambda: meet(first_is_in, second_is_in))
    earlier.add_done_callback(lambda _: first_has_ended.set())
    assert first_is_in.wait(PATIENCE)
    later = started(second, 2, lambda: meet(second_is_in, first_has_ended))
    last = later.result(PATIENCE)
    return earlier.result(PATIENCE), last
