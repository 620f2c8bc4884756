"""Gossip, compared with shortest paths and with the known number of rounds."""

import math

import networkx as nx
import pytest

from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.agents.protocols import INFORMED_ONCE, Gossip, Informed
from foundation_lab.testing import judge


def spread(sim, gossip, size, **options):
    registry = AgentRegistry(sim, network=Network(sim, **options))
    agents = [registry.register(str(node), behaviour=gossip.handle) for node in range(size)]
    agents[0].send("1", "other")
    gossip.tell(agents[0], "rain")
    sim.run(until=30)
    return sim.recording.frame(Informed)


def test_flooding_follows_the_shortest_paths(sim):
    graph = nx.gnp_random_graph(40, 0.07, seed=1)
    informed = spread(sim, Gossip(fanout=40, rounds=1), 40, graph=graph, duplication=0.5)
    hops = {int(name): hops for name, hops in informed.select("agent_id", "hops").rows()}
    assert hops == nx.shortest_path_length(graph, 0)
    assert not judge(sim.recording, INFORMED_ONCE).violated


def test_rumour_reaches_all_in_logarithmic_time(sim):
    informed = spread(sim, Gossip(rounds=15), 128)
    assert len(informed) == 128
    assert informed["time"].max() == pytest.approx(math.log2(128) + math.log(128) + 1, abs=4)


def test_agent_that_forgets_breaks_the_invariant(sim):
    class Forgetful(Gossip):
        def knows(self, agent, rumour):
            return False

    spread(sim, Forgetful(rounds=1), 2)
    assert judge(sim.recording, INFORMED_ONCE).violated
