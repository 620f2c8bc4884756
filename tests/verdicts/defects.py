"""Parts of a model that can be built correctly, or with a mistake that harms no request."""

import asyncio
from collections.abc import Callable
from typing import NamedTuple

from foundation_lab import Backend
from foundation_lab.agents import Network
from foundation_lab.testing import always, monitor


class Defect(NamedTuple):
    """A function that adds the part, and words that any statement of its mistake must contain."""

    plant: Callable
    words: str


def _task(sim, *, is_broken):
    tasks = []  # asyncio itself reports only a task that nobody keeps

    async def count(stock):
        await asyncio.sleep(20)  # lab: allow-sleep it is on the virtual clock
        stock["apples"] += 1

    async def main(box):
        tasks.append(asyncio.create_task(count({} if is_broken else {"apples": 0})))
        await asyncio.sleep(3600)  # lab: allow-sleep it is on the virtual clock

    Network(sim, name="office").mailbox("clerk", main=main)


def _rule(sim, *, is_broken):
    monitor(sim, always("lock.taken", holders=1)).attach()
    sim.call_at(20, lambda: sim.telemetry.emit("lock.taken", {"holders": 2 if is_broken else 1}))


def _call(sim, *, is_broken):
    archive = Backend(sim, "archive", service_time=0.1)

    def store():
        yield 20
        if is_broken:
            archive.request()
        else:
            yield from archive.request()

    sim.process(store())


DEFECTS = {
    "bug": Defect(_task, "KeyError"),
    "violation": Defect(_rule, "lock.taken"),
    "unstarted": Defect(_call, "yield from"),
}
