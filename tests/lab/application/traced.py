"""Applications with nested spans, recorded in virtual time."""

# lab: allow-sleep-in-file the applications run on the virtual clock

import asyncio

from foundation_lab import Simulation, lab, telemetry
from foundation_lab.testing import virtual_time


def recorded(main):
    with virtual_time(Simulation()), lab.record() as runs:
        asyncio.run(main())
    return runs[0]


async def call(name, seconds, after=0):
    await asyncio.sleep(after)
    with telemetry.span(name):
        await asyncio.sleep(seconds)
