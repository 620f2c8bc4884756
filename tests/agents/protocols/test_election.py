from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.agents.protocols import ONE_LEADER_PER_TERM, Elected, Election
from foundation_lab.distributions.distribution import uniform
from foundation_lab.faults import Crash, Latency, Partition, Poisson, Window, inject
from foundation_lab.simulation.engine import Simulation
from foundation_lab.testing import judge

if TYPE_CHECKING:
    from foundation_lab.agents import Agent

MEMBERS = ["n0", "n1", "n2", "n3", "n4"]
TIMEOUTS = dict(zip(MEMBERS, (0.15, 0.17, 0.2, 0.25, 0.3), strict=True))


class Forgetful(Election):
    """Forgets its vote when it restarts."""

    def start(self, agent: Agent) -> None:
        agent.disk["vote"] = None
        super().start(agent)


def team(sim: Simulation, election: Election, latency: object = 0.01) -> AgentRegistry:
    registry = AgentRegistry(sim, network=Network(sim, latency=latency))  # type: ignore[arg-type]
    for name in election.members:
        registry.register(name, on_start=election.start, behaviour=election.handle)
    return registry


@pytest.mark.parametrize(("pre_vote", "time"), [(False, 0.17), (True, 0.19)])
def test_the_first_candidate_wins_after_a_round_trip(*, pre_vote: bool, time: float) -> None:
    sim = Simulation(seed=1)
    team(sim, Election(MEMBERS, timeout=lambda a: TIMEOUTS[a.agent_id], pre_vote=pre_vote))
    sim.run(until=2)
    (elected,) = sim.recording.frame(Elected).select("agent_id", "term", "time").rows()
    assert elected == ("n0", 1, pytest.approx(time))


def leaders(sim: Simulation) -> list[tuple[str, int]]:
    return sim.recording.frame(Elected).select("agent_id", "term").rows()


@pytest.mark.parametrize(("pre_vote", "terms"), [(False, 2), (True, 1)])
def test_pre_vote_keeps_the_leader_when_a_member_returns(*, pre_vote: bool, terms: int) -> None:
    sim = Simulation(seed=1)
    election = Election(MEMBERS, timeout=lambda a: TIMEOUTS[a.agent_id], pre_vote=pre_vote)
    registry = team(sim, election)
    inject(sim, registry.get("n3"), Partition(), when=Window(start=1, duration=1))
    sim.run(until=3)
    assert len(leaders(sim)) == terms


def test_a_new_leader_follows_a_crash() -> None:
    sim = Simulation(seed=1)
    registry = team(sim, Election(MEMBERS, timeout=lambda a: TIMEOUTS[a.agent_id]))
    inject(sim, registry.get("n0"), Crash(down_for=1, start=1))
    sim.run(until=3)
    assert leaders(sim) == [("n0", 1), ("n3", 2)]  # the first who finds two that miss the leader
    assert {agent.ram["leader"] for agent in registry} == {"n3"}


def seeds_with_two_leaders(election: type[Election]) -> list[int]:
    """Return the seeds for which a term has two leaders, when members often crash for a moment."""

    def timeout(agent: Agent) -> float:
        return agent.sim.stream(f"timeout.{agent.agent_id}").uniform(0.15, 0.17)

    found = []
    for seed in range(25):
        sim = Simulation(seed)
        rules = election(MEMBERS[:3], timeout=timeout, heartbeat=0.1, pre_vote=False)
        for agent in team(sim, rules, uniform(0.005, 0.05)):
            inject(sim, agent, Crash(down_for=0.001), when=Poisson(rate=5))
        sim.run(until=1)
        if judge(sim.recording, ONE_LEADER_PER_TERM).violated:
            found.append(seed)
    return found


def test_a_forgotten_vote_elects_two_leaders() -> None:
    assert seeds_with_two_leaders(Election) == []
    assert seeds_with_two_leaders(Forgetful)


def test_pre_vote_that_arrives_after_a_heartbeat_does_not_depose_the_leader() -> None:
    sim = Simulation(seed=1)
    timeouts = {"a": 0.15, "b": 0.2, "c": 0.25}
    network = team(sim, Election(timeouts, timeout=lambda a: timeouts[a.agent_id]), 0.002).network
    for pair in ("bc", "cb"):
        inject(sim, network.link(*pair), Latency(delay=0.03, start=0.5))
    sim.call_at(1.0, lambda: network.partition([["a"], ["b", "c"]]))
    sim.call_at(1.25, network.heal)
    sim.run(until=3)
    assert sim.recording.frame(Elected).select("agent_id", "term").rows() == [("a", 1)]
