"""A resource and its callers, of which one gives up waiting."""

from __future__ import annotations

from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from simpy import Event

from foundation_lab.simulation.engine import Simulation
from tests.giving_up.ways import LIMIT

if TYPE_CHECKING:
    from collections.abc import Iterator


class Scene:
    """Three callers of one resource: the first holds it until 2 s, when the second gives up.

    The third waits until it is served.

    Args:
        make: Creates the resource from a simulation.
        steps: Number of event-queue steps at 2 s after which the second caller gives up.
    """

    def __init__(self, make, steps):
        self.sim = Simulation(seed=1)
        self.thing = make(self.sim)
        self.steps = steps
        self.holders = 0
        self.served = []

    def play(self, way):
        """Run the simulation; the second caller waits and gives up as `way` defines."""
        self.sim.process(self.stay("first", 2))
        self.sim.run(until=2 - LIMIT)
        give_up = way(self)
        self.sim.run(until=1)
        self.sim.process(self.stay("third", 1))
        self.sim.process(self.end(give_up))
        self.sim.run()
        self.sim.check_invariants()

    def stay(self, name, seconds):
        """Wait for the resource without a limit, and hold it."""
        yield from self.hold((yield from self.careful()), seconds)
        self.served.append(name)

    def end(self, give_up):
        """Make the second caller give up."""
        yield 1
        for _ in range(self.steps):
            yield self.sim.timeout(0)
        give_up()

    def careful(self):
        """Return a generator that waits in a process and cancels its request if interrupted."""
        call = self.thing.take()
        if isinstance(call, Event):
            return self.sim.with_timeout(call, 1000)
        return call

    async def take(self):
        """Wait in an asyncio task."""
        call = self.thing.take()
        return await (self.sim.as_future(call) if isinstance(call, Event) else self.sim.do(call))

    def hold(self, result, seconds=1):
        """Hold the resource for some seconds, then return it."""
        with self.holding(result):
            yield seconds

    @contextmanager
    def holding(self, result) -> Iterator[None]:
        """Hold the resource within the ``with`` block."""
        self.holders += 1
        assert self.holders == 1, "two have the only one"
        try:
            yield
        finally:
            self.holders -= 1
            self.thing.give(result)

    async def contained(self, coroutine):
        """Await a coroutine and ignore its exceptions."""
        with suppress(BaseException):
            await coroutine
