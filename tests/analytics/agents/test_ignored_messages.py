"""An agent without a behaviour is named if it gets messages that need one."""

from contextlib import suppress

import pytest

from foundation_lab import Simulation, TimedOut
from foundation_lab.agents import AgentRegistry, Auction, Network
from foundation_lab.analytics.agents.idle_agents import stalls


def ask_twice(agent):
    for _ in range(2):
        with suppress(TimedOut):
            yield from agent.request("bela", "there?", timeout=0.1)


def run(**of_bela):
    sim = Simulation(seed=1)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.2))
    registry.register("ada", main=ask_twice)
    registry.register("bela", **of_bela)
    sim.run(until=5)
    return sim.recording


def test_agent_without_a_behaviour_is_named_once_with_the_remedy():
    recording = run()
    assert stalls(recording) == ["1 agent (bela) ignored messages: give a handler as behaviour="]
    assert len(recording.frame("mabeam.agent.message_ignored")) == 1


def test_late_answers_need_no_behaviour():
    assert stalls(run(behaviour=lambda agent, message: agent.reply(message))) == []


@pytest.mark.parametrize(("has_bidder", "named"), [(True, []), (False, ["2 agents (bela, cleo)"])])
def test_bystanders_of_an_auction_are_named_only_if_none_completes(has_bidder, named):
    sim = Simulation(seed=1)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.1))
    auction = Auction(bid=lambda agent, item: 5)
    seller = registry.register("ada", behaviour=auction.handle)
    registry.register("bela", behaviour=auction.handle if has_bidder else None)
    registry.register("cleo")
    auction.offer(seller, "vase")
    sim.run(until=30)
    assert sim.recording.counts["foundation.mabeam.agent.message_ignored"]
    assert [clause.partition(" ignored")[0] for clause in stalls(sim.recording)] == named
