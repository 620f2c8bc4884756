"""A crash ends everything that an agent does."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.agents import Agent, AgentRegistry, Message, Network
from foundation_lab.errors import ServiceDown
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Callable, Generator


def make_pair(
    behaviour: Callable[[Agent, Message], Any], seed: int = 1, **options: Any
) -> tuple[Simulation, Agent, list[tuple[float, str]]]:
    """Return an agent ``a`` with a behaviour, and the list of what ``b`` receives from it."""
    sim = Simulation(seed=seed)
    registry = AgentRegistry(sim, network=Network(sim))
    received: list[tuple[float, str]] = []
    agent = registry.register("a", behaviour=behaviour, **options)
    registry.register("b", behaviour=lambda _b, message: received.append((sim.now, message.type)))
    return sim, agent, received


def outcomes(sim: Simulation) -> list[tuple[str, str]]:
    return sim.recording.frame(Network.MessageDropped).select("type", "reason").rows()


def test_handler_that_kills_its_agent_ends_at_its_next_yield() -> None:
    disk: list[str] = []

    def lead(agent: Agent, message: Message) -> Generator[Any, Any, None]:
        agent.send("b", "prepare")
        agent.kill("power cut")
        agent.sim.call_in(0.5, agent.start)
        yield 1.0
        disk.append("commit")
        agent.send("b", "commit")

    sim, agent, received = make_pair(lead)
    agent.network.send("b", "a", "begin")
    sim.run()
    assert (agent.state, disk, received) == ("idle", [], [(0.0, "prepare")])
    sim.check_invariants()


def test_event_that_was_processed_before_does_not_prolong_a_killed_handler() -> None:
    log: list[str] = []

    def behave(agent: Agent, message: Message) -> Generator[Any, Any, None]:
        past = agent.sim.timeout(0)
        yield past
        agent.kill()
        yield past
        log.append("alive")

    sim, agent, _ = make_pair(behave)
    agent.network.send("b", "a", "begin")
    sim.run()
    assert (agent.state, log) == ("failed", [])


def test_cleanup_of_a_killed_handler_cannot_wait_or_send() -> None:
    log: list[str] = []

    def behave(agent: Agent, message: Message) -> Generator[Any, Any, None]:
        try:
            yield 5.0
        finally:
            log.append("cleanup")
            yield 1.0
            log.append("afterlife")
            agent.send("b", "afterlife")

    sim, agent, received = make_pair(behave)
    agent.network.send("b", "a", "begin")
    sim.call_at(2.0, agent.kill)
    sim.call_at(2.0, agent.start)
    sim.run()
    assert (log, received, sim.living()[0].name) == (["cleanup"], [], "b")


def test_killed_coroutine_cannot_wait_or_send_in_its_cleanup() -> None:
    log: list[tuple[float, str]] = []

    async def child(agent: Agent) -> None:
        try:
            await asyncio.sleep(9)
        finally:
            await asyncio.sleep(1)
            log.append((agent.sim.now, "child"))

    async def behave(agent: Agent, message: Message) -> None:
        children = [asyncio.create_task(child(agent))]
        try:
            await asyncio.sleep(5)
        finally:
            log.append((agent.sim.now, "cleanup"))
            try:
                agent.send("b", "afterlife")
            except ServiceDown:
                log.append((agent.sim.now, "refused"))
            await asyncio.sleep(1)
            log.append((agent.sim.now, f"afterlife with {len(children)} child"))

    sim, agent, received = make_pair(behave)
    agent.network.send("b", "a", "begin")
    sim.call_at(2.0, agent.kill)
    sim.call_at(2.0, agent.start)
    sim.run()
    assert (log, received) == ([(2.0, "cleanup"), (2.0, "refused")], [])


def test_killed_agent_does_not_speak_in_the_name_of_its_successor() -> None:
    def behave(agent: Agent, message: Message) -> None:
        agent.kill()
        agent.start()
        with pytest.raises(ServiceDown, match="incarnation 1 of agent 'a' has ended"):
            agent.send("b", "afterlife")

    sim, agent, received = make_pair(behave)
    agent.network.send("b", "a", "begin")
    sim.run()
    assert (agent.state, received) == ("idle", [])


def test_process_that_a_handler_started_ends_with_its_agent() -> None:
    def repeat(agent: Agent) -> Generator[Any, Any, None]:
        while True:
            yield 1.0
            agent.send("b", "heartbeat")

    def behave(agent: Agent, message: Message) -> None:
        agent.sim.process(repeat(agent), name="heart")

    sim, agent, received = make_pair(behave)
    agent.network.send("b", "a", "begin")
    sim.call_at(2.5, agent.kill)
    sim.call_at(2.5, agent.start)
    sim.run()
    assert received == [(1.0, "heartbeat"), (2.0, "heartbeat")]


def test_unhandled_mail_of_a_killed_agent_is_dropped_with_an_event() -> None:
    def work(agent: Agent, message: Message) -> Generator[Any, Any, None]:
        yield 1.0

    sim, agent, _ = make_pair(work)
    for number in range(5):
        agent.network.send("b", "a", f"job {number}")
    sim.call_at(1.5, agent.kill)
    sim.run()
    assert outcomes(sim) == [(f"job {number}", "receiver_failed") for number in range(1, 5)]
    sim.check_invariants()


def test_body_is_copied_when_it_is_sent() -> None:
    bodies: list[Any] = []
    sim = Simulation(seed=2)
    registry = AgentRegistry(sim, network=Network(sim))
    a = registry.register("a")
    registry.register("b", behaviour=lambda _b, message: bodies.append(message.body))
    log = [1]
    done = sim.event()
    a.send("b", "append", log)
    a.send("b", "call me", {"when": done, "log": log})
    log.append(2)
    sim.run()
    assert bodies == [[1], {"when": done, "log": [1]}]


def test_successor_does_not_get_the_mail_of_its_predecessor() -> None:
    handled: list[str] = []
    sim = Simulation(seed=3)
    registry = AgentRegistry(sim, network=Network(sim, latency=1.0))
    sender = registry.register("a")
    registry.register("b")
    sender.send("b", "for the first")
    registry.unregister("b")
    registry.register("b", behaviour=lambda _b, message: handled.append(message.type))
    sender.send("b", "for the second")
    sim.run()
    assert handled == ["for the second"]
    assert outcomes(sim) == [("for the first", "receiver_unregistered")]


def test_cancelled_timers_are_forgotten() -> None:
    sim = Simulation(seed=1)
    agent = AgentRegistry(sim).register("a")
    for _ in range(1000):
        agent.after(9.0, sim.stop).cancel()
    timer = agent.after(9.0, sim.stop)
    assert list(agent._life.timers) == [timer]
    agent.kill()
    sim.run()
    assert sim.now == 0
