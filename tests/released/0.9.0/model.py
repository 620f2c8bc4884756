"""Models whose times can be worked out by hand."""

import simpy

from foundation_lab import Backend, Outage, Simulation, Workload, inject, telemetry, timestamps


def kiosk(seed=1, tills=1, outage=100):
    """Three orders take 1, 2 and 1 s at one till. The last one fails if the outage starts at 5 s."""
    sim = Simulation(seed, name="kiosk")
    till = Backend(sim, "till", concurrency=tills, service_time=1)
    Workload(sim, "orders", timestamps([1, 1, 6]), till.request)
    inject(sim, till, Outage(start=outage, duration=3))
    sim.add_objectives(at_most={"orders.error_rate": "50%"})
    return sim


def repairs(seed=1):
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
