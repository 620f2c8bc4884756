"""The frame of messages, and what it shows."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.agents import (
    Agent,
    AgentRegistry,
    Coordinator,
    MajorityVote,
    Message,
    Network,
)
from foundation_lab.agents.network.message import copied, described
from foundation_lab.analytics import agent_activity, known_messages, messages
from foundation_lab.reporting.sequence_diagram import mermaid, sequence_diagram
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Generator

    import polars as pl

    from foundation_lab.recording.recording import Recording


def make_auction(offers: dict[str, int]) -> Recording:
    """Return a recording in which ``manager`` awards a task to the best of the bidders."""
    sim = Simulation(seed=1)
    network = Network(sim, latency=0.5)
    registry = AgentRegistry(sim, network=network)

    def manage(agent: Agent, message: Message) -> None:
        if message.type == "begin":
            agent.broadcast("call", {"task": "dig"})
        else:
            agent.ram[message.sender] = message.body
            if len(agent.ram) == 2:
                agent.send(min(agent.ram, key=agent.ram.__getitem__), "award")

    def bid(agent: Agent, message: Message) -> Generator[Any, Any, None]:
        if message.type == "call":
            yield 1.0 + offers[agent.agent_id]
            agent.send("manager", "bid", offers[agent.agent_id])

    manager = registry.register("manager", behaviour=manage)
    for name in offers:
        registry.register(name, behaviour=bid)
    network.send("manager", "manager", "begin")
    sim.call_at(3.2, registry.get("c").kill)
    sim.run(until=6.2)
    manager.send("a", "last")
    return sim.recording


@pytest.fixture(scope="module")
def auction() -> Recording:
    return make_auction({"a": 1, "b": 2, "c": 3})


def test_each_message_has_its_times_outcome_and_body(auction: Recording) -> None:
    frame = messages(auction)
    columns = ("from", "to", "kind", "sent", "arrived", "handled", "outcome", "work", "body")
    assert frame.select(columns).rows() == [
        ("manager", "manager", "begin", 0.0, 0.5, 0.5, "handled", 0.0, None),
        ("manager", "a", "call", 0.5, 1.0, 3.0, "handled", 2.0, '{"task":"dig"}'),
        ("manager", "b", "call", 0.5, 1.0, 4.0, "handled", 3.0, '{"task":"dig"}'),
        ("manager", "c", "call", 0.5, 1.0, None, "dropped", None, '{"task":"dig"}'),
        ("a", "manager", "bid", 3.0, 3.5, 3.5, "handled", 0.0, "1"),
        ("b", "manager", "bid", 4.0, 4.5, 4.5, "handled", 0.0, "2"),
        ("manager", "a", "award", 4.5, 5.0, 5.0, "handled", 0.0, None),
        ("manager", "a", "last", 6.2, None, None, "in_flight", None, None),
    ]
    assert frame["reason"].to_list()[3] == "receiver_failed"
    assert frame["size"].to_list()[:5] == [None, 14, 14, 14, 1]


def test_rounds_count_the_messages_that_led_to_each_other(auction: Recording) -> None:
    frame = messages(auction)
    assert frame["round"].to_list()[:7] == [1, 2, 2, 2, 3, 3, 4]
    assert frame["after"].to_list()[:7] == [
        None, "net-1", "net-1", "net-1", "net-2", "net-3", "net-6",
    ]  # fmt: skip


def test_activity_shows_messages_and_work_of_each_agent(auction: Recording) -> None:
    rows = agent_activity(messages(auction)).select("agent", "sent", "handled", "dropped", "work")
    assert rows.rows() == [
        ("a", 1, 2, 0, 2.0),
        ("b", 1, 1, 0, 3.0),
        ("c", 0, 0, 1, 0.0),
        ("manager", 6, 3, 0, 0.0),
    ]


def test_known_messages_are_those_read_before_the_decision(auction: Recording) -> None:
    frame = messages(auction)
    award = frame.filter(frame["kind"] == "award")["sequence"][0]
    assert known_messages(auction, "manager", award)["message_id"].to_list() == [
        "net-1", "net-5", "net-6",
    ]  # fmt: skip
    bid = frame.filter(frame["from"] == "a")["sequence"][0]
    assert known_messages(auction, "a", bid)["kind"].to_list() == ["call"]


def test_coordinator_knows_only_the_votes_that_it_has_counted() -> None:
    sim = Simulation(seed=2)
    registry = AgentRegistry(sim, network=Network(sim))
    for name in "abc":
        registry.register(name)
    Coordinator(sim, registry).coordinate("abc", MajorityVote("q", ["yes"]), timeout=5.0)
    sim.run()
    decision = sim.recording.frame(MajorityVote.Decision)["sequence"][0]
    known = known_messages(sim.recording, "coordinator", decision)
    assert known["from"].to_list() == ["a", "b"]


def test_recording_without_messages_gives_empty_frames() -> None:
    recording = Simulation(seed=3).recording
    frame = messages(recording)
    assert (frame.height, agent_activity(frame).height) == (0, 0)
    assert mermaid(frame) == "sequenceDiagram\n"
    assert "No message" in str(sequence_diagram(frame).to_dict())


def make_frame(name: str, body: str) -> pl.DataFrame:
    sim = Simulation(seed=4)
    network = Network(sim)
    registry = AgentRegistry(sim, network=network)
    registry.register("a")
    registry.register(name)
    network.send("a", name, "ask", body)
    sim.run()
    network.loss = 1.0
    network.send("a", name, "end")
    return messages(sim.recording)


def test_diagrams_show_text_as_text() -> None:
    frame = make_frame("<b>end</b>", "x;\nEnd <script>alert(1)</script> #35;")
    text = mermaid(frame)
    assert "participant p1 as #60;b#62;#101;nd#60;/b#62;" in text
    assert "p0->>p1: ask#58; x#59;#10;#69;nd #60;script#62;alert(1)#60;/script#62; " in text
    assert "p0-xp1: #101;nd (loss)" in text
    figure = sequence_diagram(frame).to_json()
    assert "<script" not in figure
    assert "<b>" not in figure


def test_diagram_shows_the_first_messages_only() -> None:
    sim = Simulation(seed=5)
    network = Network(sim)
    AgentRegistry(sim, network=network).register("a")
    for _ in range(302):
        network.send("a", "a", "tick")
    frame = messages(sim.recording)
    assert "and 2 more messages" in mermaid(frame)
    assert "the first 300 of 302 messages" in sequence_diagram(frame, fold=False).to_json()


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        (None, (None, None)),
        ("é" * 100, (200, "é" * 80)),
        ("\ud800", (1, "?")),
        (True, (4, "True")),
        (b"abc", (3, None)),
        ({"b", "a"}, (9, '["a","b"]')),
        ([1] * 100, (201, ("[" + "1," * 40)[:80])),
        (object(), (None, None)),
    ],
)
def test_body_is_described_by_its_size_and_beginning(body: Any, expected: tuple[Any, Any]) -> None:
    assert described(body) == expected


def test_body_that_contains_itself_and_a_lock_is_not_copied() -> None:
    body: list[Any] = [threading.Lock()]
    body.append(body)
    assert copied(body) is body


def test_size_of_a_text_is_that_of_its_bytes() -> None:
    assert described("café") == (5, "café")
