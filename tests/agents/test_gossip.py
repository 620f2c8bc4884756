"""Push gossip, written with the public interface, takes the published number of rounds."""

from __future__ import annotations

from functools import partial

import pytest

from foundation_lab.agents import Agent, AgentRegistry, Message, Network
from foundation_lab.simulation.engine import Simulation

SIZE = 64


def rounds(seed: int) -> int:
    """Return how many rounds a rumour needs to reach all agents.

    In each round, every agent that knows the rumour tells it to one other agent at random.
    """
    sim = Simulation(seed)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.5))
    names = [f"a{number}" for number in range(SIZE)]
    informed: dict[str, None] = {}

    def tell(agent: Agent) -> None:
        others = [name for name in names if name != agent.agent_id]
        agent.send(sim.stream(f"gossip.{agent.agent_id}").choice(others), "rumour")
        agent.after(1.0, partial(tell, agent))

    def hear(agent: Agent, _message: Message | None = None) -> None:
        if agent.agent_id not in informed:
            informed[agent.agent_id] = None
            agent.after(0.5, partial(tell, agent))
            if len(informed) == SIZE:
                sim.stop()

    for name in names:
        registry.register(name, behaviour=hear)
    hear(registry.get(names[0]))
    sim.run()
    return round(sim.now)


def test_push_gossip_to_64_agents_takes_11_rounds() -> None:
    # Pittel, "On Spreading a Rumor", SIAM Journal on Applied Mathematics 47(1), 1987:
    # log2(n) + ln(n) + O(1) rounds, which is 10.2 + O(1) here.
    found = [rounds(seed) for seed in range(12)]
    assert sum(found) / len(found) == pytest.approx(11.2, abs=0.8)
