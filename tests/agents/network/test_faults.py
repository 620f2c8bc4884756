"""Faults of agents, mailboxes and links."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.agents import Agent, AgentRegistry, Mailbox, Message, Network
from foundation_lab.analytics import messages
from foundation_lab.errors import UnknownName
from foundation_lab.faults import (
    Crash,
    Duplication,
    ErrorRate,
    Latency,
    LostRequest,
    LostResponse,
    Partition,
    Pause,
    SlowDown,
    Window,
    inject,
)
from foundation_lab.services import Supervisor
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Generator


class Team:
    """Agents `a` and `b`; `b` records the messages that it gets."""

    def __init__(self, seed: int = 1, latency: float = 0.1, **options: Any) -> None:
        self.sim = Simulation(seed)
        self.network = Network(self.sim, latency=latency)
        self.registry = AgentRegistry(self.sim, network=self.network)
        self.heard: list[tuple[float, Any]] = []
        self.a = self.registry.register("a", behaviour=self.hear)
        self.b = self.registry.register("b", **{"behaviour": self.hear, **options})
        self.sim.telemetry.attach("laws", "**", self.check, on_error="raise")

    def check(self, _record: object) -> None:
        assert self.network.violations() == []

    def hear(self, agent: Agent, message: Message) -> None:
        self.heard.append((round(self.sim.now, 9), message.body))

    def talk(self, *times: float, sender: str = "a", to: str = "b") -> None:
        for time in times:
            self.sim.call_at(time, lambda: self.network.send(sender, to, "word", self.sim.now))

    def run(self) -> list[tuple[float, Any]]:
        self.sim.run(until=20)
        self.sim.check_invariants()
        return self.heard


def test_a_crash_restarts_the_agent_after_its_downtime() -> None:
    team = Team()
    inject(team.sim, team.b, Crash(down_for=3, start=1))
    team.talk(0.5, 2.0, 3.95)
    assert team.run() == [(0.6, 0.5), (4.05, 3.95)]
    assert team.b.incarnation == 2
    assert messages(team.sim.recording)["reason"].to_list() == [None, "receiver_failed", None]
    assert team.sim.recording.frame("fault.cleared")["duration"].to_list() == [3]


@pytest.mark.parametrize(("state", "kept"), [("volatile", None), ("durable", 7)])
def test_a_durable_crash_keeps_the_memory(state: str, kept: int | None) -> None:
    team = Team()
    team.b.ram["x"] = 7
    inject(team.sim, team.b, Crash(down_for=1, state=state))
    team.run()
    assert team.b.ram.get("x") == kept


def test_an_agent_that_is_unregistered_while_it_is_down_stays_so() -> None:
    team = Team()
    inject(team.sim, team.b, Crash(down_for=3))
    team.sim.call_at(1, lambda: team.registry.unregister("b"))
    team.run()
    assert team.b.state == "unregistered"


def test_a_pause_suspends_everything_that_the_agent_does() -> None:
    sent: list[float] = []

    def work(agent: Agent, message: Message) -> Generator[Any, Any, None]:
        yield 1.0
        sent.append(agent.sim.now)
        answer = yield from agent.request("a", timeout=0.3, tries=2)
        sent.append(agent.sim.now)
        assert answer.sender == "a"

    team = Team(behaviour=work)
    team.a.behaviour = lambda agent, message: agent.reply(message)
    inject(team.sim, team.b, Pause(), when=Window(start=0.6, duration=5))
    inject(team.sim, team.b, Pause(), when=Window(start=5.75, duration=2))
    team.talk(0)
    team.run()
    assert sent == pytest.approx([5.6, 7.75])
    assert team.b.state == "idle"


def test_thinking_continues_after_a_pause() -> None:
    def think(agent: Agent, message: Message) -> Generator[Any, Any, None]:
        yield from agent.think()
        team.hear(agent, message)

    team = Team(behaviour=think, think_time=1)
    inject(team.sim, team.b, Pause(), when=Window(start=0.6, duration=5))
    team.talk(0)
    assert team.run() == [(6.1, 0)]


def test_a_pause_outlasts_a_restart() -> None:
    team = Team()
    inject(team.sim, team.b, Pause(), when=Window(start=1, duration=5))
    inject(team.sim, team.b, Crash(down_for=1, start=2))
    team.talk(4, 7)
    team.run()
    assert team.heard == [(6.0, 4), (7.1, 7)]


def test_a_slow_agent_thinks_longer() -> None:
    def think(agent: Agent, message: Message) -> Generator[Any, Any, None]:
        yield from agent.think()
        team.hear(agent, message)

    team = Team(behaviour=think, think_time=1)
    inject(team.sim, team.b, SlowDown(factor=3), when=Window(start=1, duration=1))
    team.talk(0, 1.5, 10)
    assert team.run() == [(1.1, 0), (4.6, 1.5), (11.1, 10)]


def test_faults_of_a_link_have_one_direction() -> None:
    team = Team()
    link = team.network.link("a", "b")
    assert link is team.network.link("a", "b")
    inject(team.sim, link, Partition(), when=Window(start=1, duration=1))
    inject(team.sim, link, Latency(delay=0.5), when=Window(start=3, duration=1))
    inject(team.sim, link, Duplication(), when=Window(start=5, duration=1))
    team.talk(0.95, 1.5, 1.95, 3.5, 5.5)
    team.talk(1.6, 3.6, 5.6, sender="b", to="a")
    assert team.run() == [
        (1.7, 1.6),
        (3.7, 3.6),
        (4.1, 3.5),
        (5.6, 5.5),
        (5.6, 5.5),
        (5.7, 5.6),
    ]
    assert team.sim.recording.frame("fault.struck")["kind"].to_list() == [
        *["partition"] * 3,
        "latency",
        "duplication",
    ]
    assert repr(link) == "<link a -> b>"


def test_the_losses_of_a_link_leave_others_alone() -> None:
    team = Team()
    inject(team.sim, team.network.link("a", "b"), LostRequest(probability=0.5))
    team.talk(*range(1, 19))
    team.talk(*range(1, 19), sender="b", to="a")
    assert 18 + 3 <= len(team.run()) <= 18 + 15
    assert set(messages(team.sim.recording)["reason"]) == {None, "loss"}


@pytest.mark.parametrize(
    ("fault", "heard"), [(LostRequest(), ["b"]), (LostResponse(), ["a"]), (Partition(), [])]
)
def test_faults_of_an_agent_affect_all_its_links(fault: Any, heard: list[str]) -> None:
    team = Team()
    inject(team.sim, team.b, fault)
    team.sim.call_at(1, lambda: team.a.send("b", "word", "a"))
    team.sim.call_at(1, lambda: team.b.send("a", "word", "b"))
    assert [body for _, body in team.run()] == heard


def test_a_supervisor_restarts_an_agent() -> None:
    team = Team()
    supervisor = Supervisor(team.sim, "root", [team.a, team.b], restart_delay=1.0)
    inject(team.sim, team.b, Crash(start=2))
    team.sim.call_at(5, team.a.stop)
    team.sim.call_at(6, lambda: team.registry.unregister("b"))
    team.sim.run(until=4)
    assert [child.pid for child in supervisor.children] == ["agent:a:0", "agent:b:1"]
    team.sim.run(until=10)
    assert (team.a.state, team.b.state) == ("stopped", "unregistered")


def test_a_supervisor_restarts_an_asyncio_agent_that_fails() -> None:
    sim = Simulation(seed=2)
    network = Network(sim, latency=0.1)
    starts = []

    async def ask(mailbox: Mailbox) -> None:
        starts.append(sim.now)
        await mailbox.request("b", timeout=1)

    network.mailbox("b")
    Supervisor(sim, "root", [network.mailbox("a", main=ask)], restart_delay=1.0)
    sim.run(until=4.5)
    assert starts == [0, 2, 4]
    changes = sim.recording.frame("mabeam.agent.state_change")
    assert changes.filter(to="failed")["reason"].to_list() == ["TimedOut"] * 2


def test_asyncio_agents_crash_and_start_again() -> None:
    sim = Simulation(seed=1)
    network = Network(sim, latency=0.1)
    starts = []

    async def worker(mailbox: Mailbox) -> None:
        starts.append(sim.now)
        async for message in mailbox:
            mailbox.reply(message, mailbox.incarnation)

    mailbox = network.mailbox("worker", main=worker)
    Supervisor(sim, "root", [mailbox], restart_delay=1.0)
    inject(sim, mailbox, Crash(down_for=0.5, start=1))
    inject(sim, mailbox, Crash(start=3))

    async def client() -> list[int]:
        asks = network.mailbox("client")
        return [(await asks.request("worker", timeout=0.7, tries=9)).body for _ in range(20)]

    assert set(sim.run_async(client())) == {1, 2, 3}
    assert starts == pytest.approx([0, 1.5, 4])
    sim.check_invariants()


def test_errors_name_what_is_possible() -> None:
    team = Team()
    link = team.network.link("a", "b")
    with pytest.raises(
        ValueError, match=r"link supports .* latency, lost_request, duplication, par"
    ):
        inject(team.sim, link, Pause())
    with pytest.raises(ValueError, match=r"agent supports .*pause.*crash"):
        inject(team.sim, team.a, ErrorRate(rate=0.5))
    with pytest.raises(ValueError, match=r"detect_after=1.* omit"):
        inject(team.sim, link, LostRequest(detect_after=1))
    with pytest.raises(UnknownName, match="did you mean"):
        team.network.link("a", "bb")
