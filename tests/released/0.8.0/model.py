"""Models with declarations, whose times can be worked out by hand."""

import simpy

from foundation_lab import CustomService, Outage, Simulation, Workload, inject, telemetry, timestamps


class Press(CustomService):
    def main(self):
        while True:
            jobs = yield from self.wait_for_jobs()
            telemetry.emit("press.load", waiting=len(jobs))
            yield from self.work(1, jobs=jobs[0])
            jobs[0].finish()


def print_shop(seed=1, outage=100):
    """Orders take 1, 1.5 and 1 s. The last one fails if the outage starts at 5 s."""
    sim = Simulation(seed, name="print shop")
    press = Press(sim, "press")
    Workload(sim, "orders", timestamps([1, 1.5, 6]), press.request)
    inject(sim, press, Outage(start=outage, duration=3))
    sim.add_objectives(at_most={"orders.error_rate": "50%"})
    return sim


def repairs():
    """Two machines share a mechanic, so they are down for 2 and 4 time units."""
    env = simpy.Environment()
    mechanic = simpy.Resource(env)

    def machine():
        with telemetry.span("downtime"), mechanic.request() as turn:
            yield turn
            yield env.timeout(2)

    env.process(machine())
    env.process(machine())
    return env
