"""A message pays only for what it uses. The tests count lines and bytes, and measure no time."""

import gc
import sys
import tracemalloc

import pytest

from foundation_lab import Latency, Simulation, exponential, inject
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network, PeerSession
from foundation_lab.agents.network.requests import OpenRequest
from foundation_lab.agents.protocols import Gossip
from foundation_lab.simulation.kernel.timer import Timer


def team(count, network=None, **options):
    sim = Simulation(seed=1)
    registry = AgentRegistry(sim, network=Network(sim, **(network or {"latency": 0.01})))
    for number in range(count):
        registry.register(f"a{number}", **options)
    return registry


def lines_per_message(registry, until=None):
    """Return the lines of Python that a run executes for each message, also those in loops."""
    lines = 0

    def count(_frame, _event, _argument):
        nonlocal lines
        lines += 1
        return count

    before = sys.gettrace()
    sys.settrace(count)
    try:
        registry.sim.run(until)
    finally:
        sys.settrace(before)
    return lines / registry.network.sent


def gossip(count):
    rules = Gossip(fanout=2, rounds=2)
    registry = team(count, behaviour=rules.handle)
    rules.tell(registry.get("a0"), "news")
    return registry


def vote(count):
    registry = team(count)
    names = registry.network.participants
    Coordinator(registry.sim, registry).coordinate(names, MajorityVote("go?", ["yes"]), timeout=1)
    return registry


def greeting(count):
    return team(count, main=lambda agent: agent.send(agent.neighbours[0]))


@pytest.mark.parametrize("model", [gossip, vote, greeting])
def test_message_costs_no_more_among_ten_times_the_agents(model):
    model(2).sim.run()  # imports
    assert lines_per_message(model(200)) < 1.1 * lines_per_message(model(20))


def test_fault_of_another_agent_costs_a_message_nearly_nothing():
    def hit(agent, message):
        agent.send(message.sender, "ball")

    healthy, faulty = team(3, behaviour=hit), team(3, behaviour=hit)
    inject(faulty.sim, faulty.get("a2"), Latency(delay=1.0))
    for registry in (healthy, faulty):
        registry.get("a0").send("a1", "ball")
        registry.sim.run(until=0.1)
    assert lines_per_message(faulty, until=2) < 1.1 * lines_per_message(healthy, until=2)


def test_random_link_with_few_messages_takes_less_memory_than_a_generator():
    def bytes_per_link(**network):
        registry = team(12, network)
        tracemalloc.start()
        try:
            for agent in [*registry] * 3:
                agent.broadcast()
            return tracemalloc.get_traced_memory()[0] / (12 * 11)
        finally:
            tracemalloc.stop()

    assert bytes_per_link(latency=exponential(1), loss=1e-9) - bytes_per_link(latency=1) < 1000


@pytest.mark.usefixtures("no_garbage_collection")
def test_requests_sessions_and_timers_are_freed_without_the_garbage_collector():
    def ask(agent):
        for _ in range(20):
            session = PeerSession(agent, "question", timeout=1)
            yield from agent.request("a0", timeout=1)
            agent.after(0.1, session.complete)

    gc.collect(0)
    registry = team(1, main=ask, behaviour=lambda agent, message: agent.reply(message))
    registry.sim.run()
    kinds = [type(each) for each in gc.get_objects(0)]
    assert sum(issubclass(kind, OpenRequest | PeerSession | Timer) for kind in kinds) < 5
