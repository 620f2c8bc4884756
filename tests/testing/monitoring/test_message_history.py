"""The messages that led to a violation, in its failure message."""

from __future__ import annotations

import asyncio

import pytest

from foundation_lab.agents import Agent, AgentRegistry, Message, Network
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry.events import coordination
from foundation_lab.testing import judge, monitor, never


def team(sim: Simulation) -> AgentRegistry:
    """`b` repeats what it hears to `c`, which shouts at the third word."""
    registry = AgentRegistry(sim, network=Network(sim, latency=1.0))

    def shout(agent: Agent, message: Message) -> None:
        agent.ram["heard"] = agent.ram.get("heard", 0) + 1
        if agent.ram["heard"] == 3:
            agent.sim.telemetry.emit("team.shout", metadata={"word": message.body})

    registry.register("a")
    registry.register("b", behaviour=lambda agent, message: agent.send("c", "say", message.body))
    registry.register("c", behaviour=shout)
    registry.register("d")
    return registry


def talk(registry: AgentRegistry) -> None:
    for word in ("one", "one", "two"):
        registry.get("a").send("b", "tell", word)
        registry.get("b").send("d", "note", word)
    registry.sim.call_at(1.5, registry.get("b").kill)


HISTORY = """\
messages leading up to the violation (2 repeated or older messages omitted):
  t=0 to 1  a -> b  tell: one
  t=0 to 1  a -> b  tell: two
  t=1 to 2  b -> c  say: one
  t=1 to 2  b -> c  say: two
  t=1.5  b failed: killed
"""


def test_a_violation_shows_the_messages_that_led_to_it() -> None:
    sim = Simulation(seed=1)
    registry = team(sim)
    talk(registry)
    sim.call_at(9, registry.get("c").kill)  # after the violation
    with pytest.raises(AssertionError) as live, monitor(sim, never("team.shout")):
        sim.run()
    assert HISTORY + "no processes are waiting" in str(live.value)
    with pytest.raises(AssertionError) as later:
        judge(sim.recording, never("team.shout")).check()
    assert HISTORY in str(later.value)


def test_history_includes_what_a_mailbox_received_in_a_task_of_another_name() -> None:
    sim = Simulation(seed=1)
    network = Network(sim, latency=1.0)

    async def shout() -> None:
        sim.telemetry.emit("team.shout")

    async def work() -> None:
        await network.mailbox("a").receive()
        await asyncio.create_task(shout())

    network.mailbox("a")
    network.mailbox("b").send("a", "one")
    with (
        pytest.raises(AssertionError, match="t=0 to 1  b -> a  message: one"),
        monitor(sim, never("team.shout")),
    ):
        sim.run_async(work())
    with pytest.raises(AssertionError, match="t=0 to 1  b -> a  message: one"):
        judge(sim.recording, never("team.shout")).check()


def history_of(*steps: str) -> list[str]:
    """Return the history of a violation after steps such as ``sent x``, one in each second."""
    sim = Simulation()

    def emit(step: str, name: str) -> None:
        fields = "", name, "a", "main", name
        events = {
            "sent": coordination.MessageSent(*fields),
            "received": coordination.MessageReceived(*fields, 1.0),
            "handled": coordination.MessageHandled(*fields, 0.0, sim.telemetry.sequence),
            "dropped": coordination.MessageDropped(*fields, "session_over"),
        }
        sim.telemetry.emit("team.shout" if step == "shout" else events[step])

    watch = monitor(sim, never("team.shout")).attach()
    for second, step in enumerate(steps, 1):
        emit(*step.split())
        sim.run(until=second)
    with pytest.raises(AssertionError) as error:
        watch.check()
    return [line.strip() for line in str(error.value).splitlines() if "a -> main" in line]


@pytest.mark.parametrize(
    ("steps", "lines"),
    [
        (
            "sent x, received x, handled x, shout -, received x, handled x",
            ["t=0 to 1  a -> main  x"],
        ),
        ("sent x, received x, dropped x, shout -", []),
        ("sent x, sent y, received y, received x, shout -", ["t=1 to 2  a -> main  y"]),
    ],
    ids=["first copy of a duplicate", "dropped on arrival", "at work on the first to arrive"],
)
def test_history_has_only_what_the_receiver_had_read(steps: str, lines: list[str]) -> None:
    assert history_of(*steps.split(", ")) == lines


def test_other_violations_have_no_history() -> None:
    sim = Simulation(seed=1)
    team(sim)
    sim.telemetry.emit("team.shout")
    with pytest.raises(AssertionError) as error:
        judge(sim.recording, never("team.shout")).check()
    assert "messages" not in str(error.value)
