"""The original examples for agents: as they were, and with loss, a crash and a partition."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.agents import AgentRegistry, Assignment, Coordinator, Network
from foundation_lab.faults import Crash, LostRequest, Partition, Window, inject
from foundation_lab.simulation.engine import Simulation
from foundation_lab.testing import assert_event

if TYPE_CHECKING:
    from foundation_lab.telemetry import Record

AGENTS = ["agent_1", "agent_2", "agent_3"]


class Team:
    def __init__(self) -> None:
        self.sim = Simulation(seed=4)
        self.network = Network(self.sim, latency=0.05)
        self.registry = AgentRegistry(self.sim, network=self.network)
        for agent in AGENTS:
            self.registry.register(agent, ["work"], think_time=0.2, health_interval=1.0)
        self.coordinator = Coordinator(self.sim, self.registry)
        self.idle: list[bool] = []
        self.sim.telemetry.attach("idle", "mabeam.coordination.completed", self.look)

    def look(self, _record: Record) -> None:
        self.idle.append(all(self.registry.agent_status(agent) == "idle" for agent in AGENTS))

    def coordinate(self) -> None:
        task = Assignment("test_task", resend_interval=0.5)
        self.coordinator.coordinate(AGENTS, task, timeout=10.0)


def nothing(_team: Team) -> None:
    pass


def loss(team: Team) -> None:
    links = [team.network.link("coordinator", agent) for agent in AGENTS]
    links += [team.network.link(agent, "coordinator") for agent in AGENTS]
    inject(team.sim, links, LostRequest(probability=0.4))


def partition(team: Team) -> None:
    inject(team.sim, team.registry.get("agent_2"), Partition(), when=Window(start=0.1, duration=2))


@pytest.mark.parametrize("fault", [nothing, loss, partition])
def test_coordination_completes_and_agents_are_idle_then(fault: Any) -> None:
    team = Team()
    fault(team)
    with assert_event(team.sim, "mabeam.coordination.completed", result="success"):
        team.coordinate()
    assert team.idle == [True]
    team.sim.check_invariants()


def test_coordination_fails_with_a_crash_and_completes_after_the_restart() -> None:
    team = Team()
    inject(team.sim, team.registry.get("agent_2"), Crash(down_for=1, start=0.1))
    with assert_event(team.sim, "mabeam.coordination.failed", error="agent_lost"):
        team.coordinate()
    team.sim.run(until=2)
    with assert_event(team.sim, "mabeam.coordination.completed", result="success"):
        team.coordinate()
    assert team.idle == [True]
    team.sim.check_invariants()


def test_health_and_registration_with_a_crash() -> None:
    team = Team()
    agent = team.registry.get("agent_1")
    inject(team.sim, agent, Crash(down_for=1, start=1.5))
    health = []
    for time in (1.2, 2.2, 3.2):
        team.sim.run(until=time)
        health.append(team.registry.get("agent_1").health.value)
    assert health == ["healthy", "unhealthy", "healthy"]
    with assert_event(team.sim, "mabeam.agent.unregistered", agent_id="agent_1"):
        team.registry.unregister("agent_1")
    assert "agent_1" not in team.registry
