"""The ways in which a process or an asyncio task gives up waiting.

Each function starts a caller that waits for a resource, holds it for a second and returns it. The
result is a function that ends the wait; callers with their own time limit end without it.
"""

# lab: allow-sleep-in-file every sleep is on the virtual clock

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import simpy

from foundation_lab.errors import TimedOut
from foundation_lab.services import Hedge, Timeout

if TYPE_CHECKING:
    from tests.giving_up.scene import Scene

LIMIT = 1.5
"""Seconds from the start of the wait to the instant at which the resource becomes free."""


def process(scene: Scene, wait):
    """Start a process that waits with a generator."""

    def impatient():
        try:
            result = yield from wait
            yield from scene.hold(result)
        except (simpy.Interrupt, TimedOut):
            pass

    started = scene.sim.process(impatient())
    return lambda: started.is_alive and started.interrupt()


def task(scene: Scene, wait):
    """Start a task that waits with a coroutine."""

    async def impatient():
        result = await wait
        with scene.holding(result):
            await asyncio.sleep(1)

    return scene.sim.task(impatient()).cancel


# -- processes -------------------------------------------------------------------------------------


def interrupt_of_a_call_with_a_limit(scene):
    return process(scene, Timeout(scene.sim, "limit", 100).call(scene.careful))


def interrupt_of_a_coroutine(scene):
    return process(scene, scene.sim.call(scene.take()))


def interrupt_of_a_call_that_becomes_a_ghost(scene):
    return process(scene, Timeout(scene.sim, "limit", 100, "ghost").call(scene.thing.take))


def interrupt_of_a_hedge(scene):
    return process(scene, Hedge(scene.sim, "hedge", delay=1, max_attempts=3).call(scene.thing.take))


def interrupt_of_a_hedge_that_asks_at_once(scene):
    return process(scene, Hedge(scene.sim, "hedge", delay=0, max_attempts=3).call(scene.thing.take))


def limit(scene):
    return process(scene, Timeout(scene.sim, "limit", LIMIT).call(scene.careful))


def limit_that_leaves_a_ghost(scene):
    return process(scene, Timeout(scene.sim, "limit", LIMIT, "ghost").call(scene.thing.take))


# -- tasks -----------------------------------------------------------------------------------------


def cancellation(scene):
    return task(scene, scene.take())


def timeout_of_asyncio(scene):
    async def wait():
        async with asyncio.timeout(LIMIT):
            return await scene.take()

    return task(scene, wait())


def wait_for(scene):
    return task(scene, asyncio.wait_for(scene.take(), LIMIT))


def cancellation_of_wait_for(scene):
    return task(scene, asyncio.wait_for(scene.take(), 100))


def wait_and_cancel(scene):
    async def wait():
        asking = asyncio.create_task(scene.take())
        try:
            await asyncio.wait({asking}, timeout=LIMIT)
        finally:
            ended = not asking.cancel()
        return asking.result() if ended else await asking

    return task(scene, wait())


def group_that_fails(scene):
    async def member():
        result = await scene.take()
        with scene.holding(result):
            await asyncio.sleep(1)

    async def group():
        async with asyncio.TaskGroup() as group:
            group.create_task(member())
            await asyncio.sleep(LIMIT)
            for _ in range(scene.steps):
                await asyncio.sleep(0)
            raise TimedOut

    scene.sim.task(scene.contained(group()))
    return lambda: None


WAYS = (
    interrupt_of_a_call_with_a_limit,
    interrupt_of_a_coroutine,
    interrupt_of_a_call_that_becomes_a_ghost,
    interrupt_of_a_hedge,
    interrupt_of_a_hedge_that_asks_at_once,
    limit,
    limit_that_leaves_a_ghost,
    cancellation,
    timeout_of_asyncio,
    wait_for,
    cancellation_of_wait_for,
    wait_and_cancel,
    group_that_fails,
)
