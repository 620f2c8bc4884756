"""A failure detector: agents suspect peers whose heartbeats do not arrive.

A slow agent cannot be distinguished from a crashed one. After each wrong suspicion, an agent
therefore waits longer, so that in a network with some largest delay its mistakes end.

Source: Chandra and Toueg, "Unreliable Failure Detectors for Reliable Distributed Systems", Journal
of the ACM 43(2), 1996: the implementation for partial synchrony.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, ClassVar, Final

from foundation_lab.agents.peer_session import PeerSession
from foundation_lab.agents.protocols.protocol import as_members
from foundation_lab.telemetry import Event, Invariant, Label, Seconds
from foundation_lab.units.quantities import PositiveSeconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.agents.agent import Agent
    from foundation_lab.agents.network.message import Message

_PROTOCOL: Final = "failure_detector"


class Suspected(Event, frozen=True):
    """An agent has received nothing from a peer for `silence` seconds."""

    event_name: ClassVar[str] = "foundation.failure_detector.suspected"

    agent_id: Label
    peer: Label
    silence: Seconds


class Trusted(Event, frozen=True):
    """An agent received a heartbeat from a peer that it had suspected after `silence` seconds."""

    event_name: ClassVar[str] = "foundation.failure_detector.trusted"

    agent_id: Label
    peer: Label
    silence: Seconds


PATIENCE_GROWS: Final = Invariant(
    "an agent makes no mistake twice after the same silence",
    Trusted,
    lambda first, then: (
        (first["agent_id"], first["peer"]) == (then["agent_id"], then["peer"])
        and then["silence"] <= first["silence"]
    ),
    by=("agent_id", "peer"),
    consecutive=True,
)


class FailureDetector:
    """The behaviour of the members: ``on_start=detector.start, behaviour=detector.handle``.

    ``agent.ram["suspects"]`` is the set of the peers that an agent suspects.

    Each wait of an agent for the next heartbeat of a peer is a session. It fails with ``suspected``
    if none arrives in time, and with ``agent_lost`` if the waiting agent crashes. To wait for its
    result, ``alive``, use ``PeerSession.find(watcher, "failure_detector", "WATCHER-PEER")``.

    Args:
        members: The ids of the agents that watch each other.
        interval: Seconds between heartbeats.
        timeout: Seconds without a heartbeat until the first suspicion.
    """

    @converts_arguments
    def __init__(
        self,
        members: Iterable[str],
        *,
        interval: PositiveSeconds = 1.0,
        timeout: PositiveSeconds = 3.0,
    ) -> None:
        self.members = as_members("members", members)
        self.interval = interval
        self.timeout = timeout

    def start(self, agent: Agent) -> None:
        """Begin to send heartbeats and to expect those of the others."""
        agent.ram.update(suspects=set(), timers={})
        for peer in self.members:
            if peer != agent.agent_id:
                agent.disk.setdefault(peer, self.timeout)
                self.expect(agent, peer)
        self.beat(agent)

    def beat(self, agent: Agent) -> None:
        """Send a heartbeat to the others, again and again."""
        for peer in self.members:
            if peer != agent.agent_id:
                agent.send(peer, "heartbeat", session=_wait_of(agent, peer, agent.agent_id))
        agent.after(self.interval, partial(self.beat, agent))

    def handle(self, agent: Agent, message: Message) -> None:
        """Trust the sender of a heartbeat."""
        peer, ram = message.sender, agent.ram
        ram["timers"][peer].cancel()
        if wait := _wait_of(agent, agent.agent_id, peer):
            wait.complete("alive")
        if peer in ram["suspects"]:
            ram["suspects"].remove(peer)
            agent.sim.telemetry.emit(Trusted(agent.agent_id, peer, agent.disk[peer]))
            self.learn(agent, peer)
        self.expect(agent, peer)

    def learn(self, agent: Agent, peer: str) -> None:
        """Give a peer more time after a wrong suspicion."""
        agent.disk[peer] += self.interval

    def expect(self, agent: Agent, peer: str) -> None:
        """Suspect a peer unless its next heartbeat arrives in time."""
        PeerSession(agent, _PROTOCOL, f"{agent.agent_id}-{peer}", agents=[peer])
        agent.ram["timers"][peer] = agent.after(
            agent.disk[peer], partial(self.suspect, agent, peer)
        )

    def suspect(self, agent: Agent, peer: str) -> None:
        """Suspect a peer."""
        agent.ram["suspects"].add(peer)
        agent.sim.telemetry.emit(Suspected(agent.agent_id, peer, agent.disk[peer]))
        if wait := _wait_of(agent, agent.agent_id, peer):
            wait.fail("suspected", f"{peer} was silent for {agent.disk[peer]:g} s")


def _wait_of(agent: Agent, watcher: str, peer: str) -> PeerSession | None:
    """Return the running wait of a watcher for a heartbeat of a peer; `agent` is one of them."""
    session = PeerSession.find(agent, _PROTOCOL, f"{watcher}-{peer}")
    return session if session is not None and session.running else None
