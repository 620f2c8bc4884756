"""An agent that is paused, for the tests of pauses."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio

from foundation_lab import Backend, Pause, Simulation, Window, inject
from foundation_lab.agents import AgentRegistry, Network


class Scene:
    """The agent `ada`, with an echo beside it, and the times of her steps."""

    def __init__(self, *pauses, sim=None):
        self.sim = sim or Simulation(seed=1)
        self.registry = AgentRegistry(self.sim, network=Network(self.sim, latency=0.125))
        self.echo = self.registry.register("echo", behaviour=lambda me, asked: me.reply(asked))
        self.db = Backend(self.sim, "db", service_time=1, concurrency=9)
        self.pauses, self.steps = pauses, []

    def start(self, **options):
        self.ada = self.registry.register("ada", **options)
        for start, end in self.pauses:
            inject(self.sim, self.ada, Pause(), when=Window(start=start, duration=end - start))
        return self.ada

    def run(self, until=30, **options):
        if options:
            self.start(**options)
        self.sim.run(until=until)
        self.sim.check_invariants()
        return self.steps

    def step(self, what=None):
        self.steps.append(self.sim.now if what is None else (self.sim.now, what))

    def sleep(self, seconds, what=None):
        yield seconds
        self.step(what)

    async def nap(self, seconds, what=None):
        await asyncio.sleep(seconds)
        self.step(what)

    def later(self, seconds, call):
        """Call a function from a timer that is not ada's."""
        self.echo.after(seconds, call)
