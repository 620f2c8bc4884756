"""Starts, timers and data of an agent that crashes and returns."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.agents import Agent, AgentRegistry, Message, Network
from foundation_lab.errors import BackendError, ServiceDown
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Generator


def make_registry(seed: int, **network: Any) -> tuple[Simulation, AgentRegistry]:
    sim = Simulation(seed=seed)
    return sim, AgentRegistry(sim, network=Network(sim, **network))


def test_only_the_disk_survives_a_crash() -> None:
    sim, registry = make_registry(1)
    seen: list[tuple[Any, ...]] = []

    def begin(agent: Agent) -> None:
        seen.append((agent.sim.now, agent.incarnation, dict(agent.disk), dict(agent.ram)))
        agent.disk["term"] = agent.disk.get("term", 0) + 1
        agent.ram["leader"] = "x"

    agent = registry.register("a", on_start=begin)
    sim.run(until=1)
    agent.kill()
    agent.disk["term"] += 10
    sim.call_at(2, agent.start)
    sim.run()
    assert seen == [(0.0, 1, {}, {}), (2.0, 2, {"term": 11}, {})]


def test_killed_handler_cannot_write_to_the_disk_of_its_successor() -> None:
    sim, registry = make_registry(2)

    def behave(agent: Agent, message: Message) -> None:
        agent.disk["log"] = ["prepare"]
        agent.kill()
        agent.disk["log"].append("commit")
        agent.start()
        agent.disk["log"].append("commit again")

    agent = registry.register("a", behaviour=behave)
    registry.register("b").send("a", "begin")
    sim.run()
    assert (agent.disk, agent.incarnation) == ({"log": ["prepare"]}, 2)


def test_agent_is_idle_when_on_start_has_finished() -> None:
    sim, registry = make_registry(3)

    def recover(agent: Agent) -> Generator[Any, Any, None]:
        yield from agent.think()
        yield 1.0

    agent = registry.register("a", on_start=recover, startup_time=1.0, think_time=1.0)
    sim.run(until=2.9)
    assert agent.state == "starting"
    sim.run()
    assert (agent.state, sim.now) == ("idle", 3.0)


def test_failure_in_on_start_fails_the_agent() -> None:
    sim, registry = make_registry(4)

    def fail(agent: Agent) -> None:
        raise BackendError(agent.agent_id)

    agent = registry.register("a", on_start=fail)
    sim.run()
    assert agent.state == "failed"


def test_timer_runs_in_the_name_of_its_agent_and_names_its_cause() -> None:
    sim, registry = make_registry(5)

    def behave(agent: Agent, message: Message) -> None:
        agent.after(1.5, lambda: agent.send("b", "late"))

    registry.register("a", behaviour=behave, node="rack-1")
    b = registry.register("b")
    with sim.telemetry.context(correlation_id="c0ffee"):
        b.send("a", "begin")
    sim.run()
    sent = sim.recording.frame(Network.MessageSent).row(1, named=True)
    received = sim.recording.frame(Network.MessageReceived).row(0, named=True)
    assert (sent["time"], sent["process"], sent["node"]) == (1.5, "a", "rack-1")
    assert (sent["cause"], sent["correlation_id"]) == (received["sequence"], "c0ffee")


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_timers_end_with_their_agent(end: str) -> None:
    sim, registry = make_registry(6)
    agent = registry.register("a")
    fired: list[float] = []
    agent.after(1.0, lambda: fired.append(sim.now))
    agent.after(3.0, lambda: fired.append(sim.now))
    agent.after(1.0, lambda: fired.append(sim.now)).cancel()
    sim.call_at(2.0, getattr(agent, end))
    sim.call_at(2.5, agent.start)
    sim.run()
    assert (fired, sim.now) == ([1.0], 2.5)


def test_result_in_place_of_a_function_raises() -> None:
    _, registry = make_registry(20)
    result: Any = None
    with pytest.raises(TypeError, match=r"call=None.* function.* arguments"):
        registry.register("a").after(1, result)
    with pytest.raises(TypeError, match=r"behaviour=3.* function.* agent and a message"):
        registry.register("b", behaviour=3)  # type: ignore[arg-type]


def test_timers_of_a_paused_agent_wait() -> None:
    sim, registry = make_registry(7)
    agent = registry.register("a")
    fired: list[float] = []
    agent.after(1.0, lambda: fired.append(sim.now))
    sim.call_at(0.5, agent.pause)
    sim.call_at(4.0, agent.resume)
    sim.run()
    assert fired == [4.0]


def test_thinking_timer_and_handler_of_a_paused_agent_both_continue() -> None:
    sim, registry = make_registry(11)
    log: list[str] = []

    def think() -> Generator[Any, Any, None]:
        yield from agent.think()
        log.append("timer")

    agent = registry.register(
        "a", behaviour=lambda _agent, message: log.append(message.type), think_time=1.0
    )
    agent.after(0.5, think)
    sim.call_at(1.0, agent.pause)
    sim.call_at(3.0, agent.resume)
    sim.call_at(4.0, lambda: registry.register("b").send("a", "job"))
    sim.run()
    assert log == ["timer", "job"]


def test_failure_in_a_timer_fails_the_agent_and_a_bug_ends_the_run() -> None:
    sim, registry = make_registry(8)
    agent = registry.register("a")

    def fail() -> None:
        raise BackendError

    agent.after(1.0, fail)
    sim.run()
    assert agent.state == "failed"
    with pytest.raises(ServiceDown, match="'a' is failed and sets no timer"):
        agent.after(1.0, fail)
    registry.register("b").after(1.0, [].pop)
    with pytest.raises(IndexError):
        sim.run()


def test_number_of_an_incarnation_continues_under_the_same_name() -> None:
    _, registry = make_registry(9)
    first = registry.register("a")
    first.kill()
    first.start()
    registry.unregister("a")
    second = registry.register("a")
    registry.register("b")
    assert (first.incarnation, second.incarnation, second.disk) == (2, 3, {})
    assert second.send("b", "hello").incarnation == 3


def test_supervisor_that_reacts_to_a_crash_survives_it() -> None:
    sim, registry = make_registry(10)
    log: list[float] = []

    def restart(agent: Agent) -> Generator[Any, Any, None]:
        yield 1.0
        agent.start()

    def behave(agent: Agent, message: Message) -> None:
        if message.type == "poison":
            raise BackendError
        log.append(sim.now)

    agent = registry.register("a", behaviour=behave)
    b = registry.register("b")
    sim.telemetry.attach(
        "supervisor",
        Agent.StateChange,
        lambda _record: sim.process(restart(agent)),
        where={"to": "failed"},
        on_error="raise",
    )
    b.send("a", "poison")
    sim.call_at(2.0, lambda: b.send("a", "work"))
    sim.run()
    assert log == [2.0]
