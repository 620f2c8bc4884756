"""Agents are busy exactly while they work."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.agents import Agent, AgentRegistry, Assignment, Coordinator, Message, Network
from foundation_lab.errors import AgentsBusy
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Generator

    from foundation_lab.agents import Session


def make_team(seed: int, **options: Any) -> tuple[Simulation, Coordinator]:
    sim = Simulation(seed=seed)
    registry = AgentRegistry(sim, network=Network(sim))
    for agent_id in "abcde":
        registry.register(agent_id, **options)
    return sim, Coordinator(sim, registry)


class Slow:
    """A protocol whose agents wait for a minute, without `think`."""

    name = "slow"

    def run(self, session: Session) -> Generator[Any, Any, str]:
        for agent_id in session.present:
            session.ask(agent_id, "work")
        yield 1.0
        return "enough"

    def answer(self, session: Session, agent: Agent, message: Message) -> Generator[Any, Any, None]:
        yield 60.0
        session.reply(agent, "done")


def test_end_of_a_session_interrupts_what_its_agents_still_do() -> None:
    sim, coordinator = make_team(1)
    coordinator.coordinate("abc", Slow(), timeout=5.0)
    sim.run(until=2)
    second = coordinator.coordinate("abc", Assignment("dig"), timeout=5.0)
    sim.run()
    assert (second.result, second.duration, sim.now) == ("success", 0.0, 2.0)
    sim.check_invariants()


def test_agent_that_works_outside_a_session_is_busy() -> None:
    def work(agent: Agent, message: Message) -> Generator[Any, Any, None]:
        yield 30.0

    sim, coordinator = make_team(2, behaviour=work)
    a, b = coordinator.registry.get("a"), coordinator.registry.get("b")
    b.send("a", "job")
    sim.run(until=1)
    assert (a.state, b.state) == ("busy", "idle")
    sim.check_invariants()
    session = coordinator.coordinate("ab", Assignment("dig"), timeout=5.0)
    with pytest.warns(AgentsBusy):
        sim.run()
    assert (session.lost, session.error) == ({"a": "busy"}, "agent_lost")
    assert a.state == "idle"
    sim.check_invariants()


def test_partition_includes_the_coordinator() -> None:
    sim, coordinator = make_team(3)
    coordinator.network.partition([["a", "b"], ["c", "d", "e"]])
    near = coordinator.coordinate("ab", Assignment("dig"), timeout=5.0)
    far = coordinator.coordinate("cde", Assignment("dig"), timeout=5.0)
    sim.run()
    assert (near.result, far.error) == ("success", "timeout")


def test_memory_from_before_a_session_does_not_answer_for_the_agent() -> None:
    sim, coordinator = make_team(4, think_time=1.0)
    coordinator.registry.get("a").memory["done"] = True
    session = coordinator.coordinate("a", Assignment("dig"), timeout=5.0)
    sim.run()
    assert session.duration == 1.0
