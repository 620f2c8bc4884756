"""Requests of generator agents and of asyncio agents."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.agents import Agent, AgentRegistry, Message, Network
from foundation_lab.errors import DeadlockError, TimedOut
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Generator


def make_server(seed: int, **options: Any) -> tuple[Simulation, Network, AgentRegistry]:
    """Return a network with an agent ``server`` that doubles numbers."""
    sim = Simulation(seed=seed)
    network = Network(sim, latency=0.25, **options)
    registry = AgentRegistry(sim, network=network)

    def double(agent: Agent, message: Message) -> None:
        if message.type == "request":
            agent.reply(message, message.body * 2)

    registry.register("server", behaviour=double)
    return sim, network, registry


def asking(results: list[Any], **options: Any) -> Any:
    def behave(agent: Agent, message: Message) -> Generator[Any, Any, None]:
        try:
            answer = yield from agent.request("server", 21, **options)
            results.append((agent.sim.now, answer.body, answer.sender))
        except TimedOut as error:
            results.append((agent.sim.now, str(error)))

    return behave


def test_agent_waits_for_the_answer_to_its_request() -> None:
    sim, network, registry = make_server(1)
    results: list[Any] = []
    registry.register("a", behaviour=asking(results))
    network.send("server", "a", "begin")
    sim.telemetry.attach("laws", "**", lambda _r: sim.check_invariants(), on_error="raise")
    sim.run_to_completion()
    assert results == [(0.75, 42, "server")]
    assert (network.sent, network.handled) == (3, 3)


def test_request_is_repeated_until_its_last_timeout() -> None:
    sim, network, registry = make_server(2, loss=1.0)
    results: list[Any] = []
    agent = registry.register("a", behaviour=asking(results, timeout=2.0, tries=3))
    sim.telemetry.attach("laws", "**", lambda _r: sim.check_invariants(), on_error="raise")
    agent.deliver(network.send("server", "a", "begin"))
    network.dropped -= 1  # the message was delivered by hand
    sim.run()
    text = "'server' did not answer 'request' of 'a' within 2 s in 3 tries"
    assert results == [(6.0, text)]


def test_lossy_network_delivers_one_answer_for_repeated_requests() -> None:
    sim, network, _ = make_server(3, loss=0.4, duplication=0.3)

    async def main() -> list[int]:
        mailbox = network.mailbox("client")
        answers = [await mailbox.request("server", k, timeout=1.0, tries=30) for k in range(40)]
        return [answer.body for answer in answers]

    sim.telemetry.attach("laws", "**", lambda _r: sim.check_invariants(), on_error="raise")
    assert sim.run_async(main()) == [2 * k for k in range(40)]
    sim.run()
    sim.check_invariants()
    assert network.duplicated > 0
    reasons = set(sim.recording.frame(Network.MessageDropped)["reason"])
    assert reasons == {"loss"}


def test_answer_at_the_instant_of_the_timeout_is_in_time() -> None:
    sim, network, _ = make_server(4)

    async def main() -> Any:
        return (await network.mailbox("client").request("server", 4, timeout=0.5)).body

    assert sim.run_async(main()) == 8


def test_hanging_team_is_reported_with_the_dropped_message() -> None:
    sim, network, registry = make_server(5)
    registry.register("a", behaviour=asking([]))
    network.send("server", "a", "begin")
    sim.run(until=0.26)
    network.loss = 1.0
    with pytest.raises(DeadlockError) as caught:
        sim.run_to_completion()
    text = str(caught.value)
    assert "a waits for an answer of 'server' to 'request' of 'a'; message net-3 (reply)" in text
    assert "test_requests.py" in text
    assert "of 'server' was dropped: loss" in text


def test_hanging_mailbox_is_reported_with_the_dropped_message() -> None:
    sim, network, _ = make_server(6, loss=1.0)

    async def main() -> None:
        mailbox = network.mailbox("client")
        network.send("server", "client", "result", 7)
        await mailbox.receive()

    with pytest.raises(
        DeadlockError, match=r"main waits for a message for 'client'; message net-1"
    ):
        sim.run_async(main())


def test_request_that_was_handled_without_an_answer_is_reported() -> None:
    sim, network, registry = make_server(7)
    registry.register("mute")

    async def main() -> None:
        await network.mailbox("client").request("mute", "hello?")

    with pytest.raises(DeadlockError, match="message net-1 was handled without an answer"):
        sim.run_async(main())


@pytest.mark.parametrize(
    ("options", "error"),
    [({"tries": 2}, "requires a timeout"), ({"timeout": 0}, "timeout="), ({"tries": 0}, "tries=")],
)
def test_impossible_request_raises(options: dict[str, Any], error: str) -> None:
    _, _, registry = make_server(8)
    with pytest.raises(ValueError, match=error):
        registry.get("server").request("server", **options)


def test_agent_killed_while_it_waits_for_an_answer_drops_it() -> None:
    sim, network, registry = make_server(9)
    results: list[Any] = []
    agent = registry.register("a", behaviour=asking(results))
    network.send("server", "a", "begin")
    sim.call_at(0.6, agent.kill)
    sim.call_at(0.6, agent.start)
    sim.telemetry.attach("laws", "**", lambda _r: sim.check_invariants(), on_error="raise")
    sim.run_to_completion()
    assert (results, network.requests) == ([], {})
    dropped = sim.recording.frame(Network.MessageDropped).select("type", "reason").rows()
    assert dropped == [("begin", "receiver_failed"), ("reply", "request_over")]
