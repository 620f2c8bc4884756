"""Agents written as asyncio code."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

from __future__ import annotations

import asyncio
import gc
from typing import Any

import pytest

from foundation_lab.agents import Agent, AgentRegistry, Mailbox, Message, Network
from foundation_lab.analytics import messages
from foundation_lab.errors import ServiceDown, TimedOut
from foundation_lab.simulation.engine import Simulation


def make_network(seed: int, **options: Any) -> tuple[Simulation, Network]:
    sim = Simulation(seed=seed)
    network = Network(sim, latency=0.5, **options)
    sim.telemetry.attach("laws", "**", lambda _r: sim.check_invariants(), on_error="raise")
    return sim, network


async def work(network: Network, name: str, seconds: float = 1.0) -> None:
    mailbox = network.mailbox(name)
    mailbox.disk["starts"] = mailbox.disk.get("starts", 0) + 1
    async for message in mailbox:
        await asyncio.sleep(seconds)
        mailbox.reply(message, f"{name}: {message.body}")


def test_planner_collects_the_answers_of_its_workers() -> None:
    sim, network = make_network(1)
    for name in "ab":
        sim.task(work(network, name), name=name)

    async def plan() -> list[str]:
        mailbox = network.mailbox("planner")
        await asyncio.sleep(0)
        answers = await asyncio.gather(*[mailbox.request(name, "dig") for name in "ab"])
        return [answer.body for answer in answers]

    assert sim.run_async(plan()) == ["a: dig", "b: dig"]
    assert sim.now == 2.0


def test_causes_and_correlation_ids_pass_through_messages() -> None:
    sim, network = make_network(2)
    sim.task(work(network, "a"), name="a")

    async def ask() -> None:
        mailbox = network.mailbox("client")
        await asyncio.sleep(0)
        with sim.telemetry.context(correlation_id="c0ffee"):
            await mailbox.request("a", "dig")
            mailbox.send("a", "thanks")

    sim.run_async(ask())
    sent = sim.recording.frame(Network.MessageSent).rows(named=True)
    received = sim.recording.frame(Network.MessageReceived).rows(named=True)
    assert [row["correlation_id"] for row in sent] == ["c0ffee"] * 3
    assert [row["process"] for row in sent] == ["ask", "a", "ask"]
    assert [row["cause"] for row in sent[1:]] == [row["sequence"] for row in received[:2]]


def test_crash_ends_the_tasks_of_an_agent() -> None:
    sim, network = make_network(3)
    log: list[str] = []

    async def child() -> None:
        try:
            await asyncio.sleep(9)
        finally:
            await asyncio.sleep(1)
            log.append("afterlife")

    async def agent() -> None:
        mailbox = network.mailbox("a")
        await mailbox.receive()
        task = asyncio.create_task(child())
        try:
            await task
        finally:
            log.append("cleanup")
            with pytest.raises(ServiceDown, match="has ended"):
                mailbox.send("b", "afterlife")

    mailbox = network.mailbox("a")
    network.mailbox("b").send("a", "begin")
    network.mailbox("b").send("a", "unread")
    sim.task(agent())
    sim.call_at(2, mailbox.crash)
    sim.run()
    assert (log, sim.now, mailbox.waiting) == (["cleanup"], 2.0, 0)
    assert mailbox.disk == {}
    dropped = sim.recording.frame(Network.MessageDropped)
    assert dropped.select("time", "reason").rows() == [(2.0, "receiver_failed")] * 2
    changes = sim.recording.frame(Agent.StateChange).select("agent_id", "from", "to").rows()
    assert changes == [("a", "idle", "failed")]


def test_agent_that_crashes_itself_ends_at_its_next_wait() -> None:
    sim, network = make_network(4)
    log: list[str] = []

    async def agent() -> None:
        mailbox = network.mailbox("a")
        await mailbox.receive(timeout=9)
        mailbox.crash()
        log.append("last words")
        await asyncio.sleep(0)
        log.append("afterlife")

    network.mailbox("a")
    network.mailbox("b").send("a", "begin")
    sim.task(agent())
    sim.run()
    assert log == ["last words"]


def test_successor_receives_what_arrives_after_its_start() -> None:
    sim, network = make_network(5)
    sim.task(work(network, "a"), name="a")

    async def ask() -> Any:
        mailbox = network.mailbox("client")
        await asyncio.sleep(0)
        network.mailbox("a").crash()
        with pytest.raises(TimedOut):
            await mailbox.request("a", "lost", timeout=3)
        sim.task(work(network, "a"), name="a")
        return (await mailbox.request("a", "dig", timeout=3)).body

    assert sim.run_async(ask()) == "a: dig"
    assert (network.mailbox("a").disk, network.mailbox("a").incarnation) == ({"starts": 2}, 2)


def test_message_is_handled_when_its_task_ends() -> None:
    sim, network = make_network(12)

    async def work(mailbox: Mailbox) -> None:
        await mailbox.receive()
        await asyncio.sleep(1)

    async def main(mailbox: Mailbox) -> None:
        await mailbox.receive()
        await asyncio.gather(work(mailbox), work(mailbox))

    network.mailbox("a", main=main)
    for _ in range(3):
        network.mailbox("b").send("a")
    sim.run(until=5)
    handled = sim.recording.frame(Network.MessageHandled)
    assert handled.select("message_id", "time").rows() == [
        ("net-2", 1.5),
        ("net-3", 1.5),
        ("net-1", 1.5),
    ]


def test_crash_ends_a_task_that_only_sends() -> None:
    sim, network = make_network(13)

    async def beat() -> None:
        mailbox = network.mailbox("a")
        while True:
            mailbox.broadcast("alive")
            await asyncio.sleep(1)

    network.mailbox("b")
    sim.task(beat())
    sim.call_at(2.5, lambda: network.mailbox("a").crash())
    sim.call_at(2.7, lambda: network.mailbox("a"))
    sim.run(until=5)
    assert sim.recording.frame(Network.MessageSent)["time"].to_list() == [0, 1, 2]


def test_crash_ends_a_task_whose_requests_run_in_other_tasks() -> None:
    sim, network = make_network(14)
    sim.task(work(network, "a"))

    async def plan() -> None:
        mailbox = network.mailbox("planner")
        await asyncio.sleep(0)
        await asyncio.gather(mailbox.request("a"), mailbox.request("a"))
        await asyncio.sleep(5)
        mailbox.send("a", "not sent")

    sim.task(plan())
    sim.call_at(4, lambda: network.mailbox("planner").crash())
    sim.call_at(5, lambda: network.mailbox("planner"))
    sim.run(until=10)
    assert (
        sim.recording.frame(Network.MessageSent)["type"].to_list()
        == ["request"] * 2 + ["reply"] * 2
    )


def test_messages_that_other_tasks_await_lead_to_what_follows() -> None:
    sim, network = make_network(15)
    for name in "ab":
        sim.task(work(network, name))

    async def plan() -> None:
        mailbox = network.mailbox("planner")
        await asyncio.sleep(0)
        await asyncio.gather(mailbox.request("a"), mailbox.request("b"))
        mailbox.send("critic", type="draft")
        message = await asyncio.wait_for(mailbox.receive(), 5)
        await asyncio.sleep(1)
        mailbox.reply(message, type="thanks")

    network.mailbox("critic")
    sim.call_at(4, lambda: network.mailbox("critic").send("planner", type="praise"))
    sim.run_async(plan())
    frame = messages(sim.recording)
    assert frame.filter(kind="draft").select("after", "round").rows() == [("net-4", 3)]
    assert frame.filter(kind="praise").select("handled", "work").rows() == [(5.5, 1)]
    assert frame.filter(kind="thanks").select("after", "round").rows() == [("net-6", 2)]


def test_two_messages_that_one_task_awaits_at_once_are_both_handled() -> None:
    sim, network = make_network(16)

    async def read() -> set[str]:
        mailbox = network.mailbox("a")
        both = await asyncio.gather(mailbox.receive(), mailbox.receive())
        return {message.body for message in both}

    network.mailbox("a")
    for body in "xy":
        network.mailbox("b").send("a", body)
    assert sim.run_async(read()) == {"x", "y"}
    assert network.handled == 2


def test_time_at_work_of_a_task_ends_with_its_next_message() -> None:
    sim, network = make_network(6)
    sim.task(work(network, "a", seconds=2.0), name="a")

    async def ask() -> None:
        mailbox = network.mailbox("client")
        await asyncio.sleep(0)
        await mailbox.request("a", "dig")

    sim.run_async(ask())
    handled = sim.recording.frame(Network.MessageHandled).select("to", "duration").rows()
    assert ("a", 2.0) in handled


def test_broadcast_reaches_agents_and_mailboxes() -> None:
    sim, network = make_network(7)
    got: list[str] = []
    registry = AgentRegistry(sim, network=network)

    def hear(agent: Agent, message: Message) -> None:
        got.append(f"{agent.agent_id} {message.body}")

    for name in "ab":
        registry.register(name, behaviour=hear)
    mailbox = network.mailbox("c")
    mailbox.broadcast("hello")
    registry.get("a").broadcast("greeting", "hi")
    sim.run()
    assert got == ["a hello", "b hello", "b hi"]
    assert mailbox.waiting == 1


def test_receive_gives_up_after_its_timeout() -> None:
    sim, network = make_network(8)

    async def wait(mailbox: Mailbox) -> str:
        with pytest.raises(TimedOut, match="no message for 'a' within 2 s"):
            await mailbox.receive(timeout=2)
        network.mailbox("b").send("a", "in time")
        return str((await mailbox.receive(timeout=0.5)).body)

    assert sim.run_async(wait(network.mailbox("a"))) == "in time"


def test_crash_ends_waiting_tasks_that_only_the_mailbox_refers_to() -> None:
    sim, network = make_network(10)
    sim.telemetry.attach("memory", "**.state_change", lambda _r: gc.collect(), on_error="raise")
    ends = []

    async def wait(mailbox: Mailbox) -> None:
        try:
            await mailbox.receive()
        finally:
            ends.append(sim.now)

    mailbox = network.mailbox("a", main=wait)
    sim.call_at(1.0, mailbox.crash)
    sim.run(until=2)
    assert ends == [1.0]


def test_waits_that_ended_leave_nothing_in_the_mailbox() -> None:
    sim, network = make_network(11)
    mailbox = network.mailbox("a")

    async def poll() -> None:
        for _ in range(3):
            with pytest.raises(TimedOut):
                await mailbox.receive(timeout=1)

    sim.run_async(poll())
    assert not mailbox._arrivals


def test_address_of_an_agent_has_no_mailbox() -> None:
    sim, network = make_network(9)
    AgentRegistry(sim, network=network).register("a")
    with pytest.raises(ValueError, match="'a' is already in use on network 'net'"):
        network.mailbox("a")
