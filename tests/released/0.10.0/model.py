"""Models whose times can be worked out by hand."""

from foundation_lab import Backend, Crash, Outage, Simulation, Workload, inject, timestamps, uniform
from foundation_lab.agents import AgentRegistry, Election, Gossip, Network


def ferry(seed=1, booths=1):
    """Twenty cars arrive 2 s apart from 1 s on, and each pays for 1 s. The one at 9 s meets an outage."""
    sim = Simulation(seed, name="ferry")
    booth = Backend(sim, "booth", concurrency=booths, service_time=1)
    Workload(sim, "cars", timestamps(range(1, 40, 2)), booth.request)
    inject(sim, booth, Outage(start=8.5, duration=1))
    sim.add_objectives(at_most={"cars.p100": "2s"})
    return sim


def village(seed=1):
    """One of three agents tells both others, which takes six messages in all."""
    sim = Simulation(seed)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
    gossip = Gossip(fanout=2, rounds=1)
    agents = [registry.register(name, behaviour=gossip.handle) for name in "abc"]
    gossip.tell(agents[0], "news")
    return sim


def council(seed=1):
    """The leader crashes at 5 s, and its successor's timeout is 1 to 2 s."""
    sim = Simulation(seed)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
    election = Election(list("abc"), timeout=uniform(1, 2), heartbeat=0.1)
    agents = [
        registry.register(name, on_start=election.start, behaviour=election.handle)
        for name in "abc"
    ]

    def crash_leader():
        (leader,) = (agent for agent in agents if agent.ram["leader"] == agent.name)
        inject(sim, leader, Crash(start=sim.now, duration=20))

    sim.call_at(5, crash_leader)
    return sim
