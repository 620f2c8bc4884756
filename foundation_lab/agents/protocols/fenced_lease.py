"""A lease with fencing tokens: only the holder of the newest lease can write.

A lease expires while its holder is paused, and the holder does not notice. Each lease therefore has
a number, its token, and the store rejects writes with an older token than it has seen.

Sources: Gray and Cheriton, "Leases: An Efficient Fault-Tolerant Mechanism for Distributed File
Cache Consistency", SOSP 1989; Burrows, "The Chubby Lock Service for Loosely-Coupled Distributed
Systems", OSDI 2006 (sequencers).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar, Final

from foundation_lab.agents.peer_session import PeerSession
from foundation_lab.telemetry import Count, Event, Invariant, Label
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import PositiveSeconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Generator

    from foundation_lab.agents.agent import Agent
    from foundation_lab.agents.network.message import Message


class Written(Event, frozen=True):
    """A store accepted a write."""

    event_name: ClassVar[str] = "foundation.fenced_lease.written"

    agent_id: Label
    writer: Label
    token: Count


NO_OLD_WRITER: Final = Invariant(
    "no write follows one with a newer lease",
    Written,
    lambda first, then: first["agent_id"] == then["agent_id"] and first["token"] > then["token"],
    by="agent_id",
    consecutive=True,
)


class FencedLease:
    """The behaviours of the agent that grants leases (`grant`) and of the store (`store`).

    Each call of `acquire` is a session, whose result is the token. It fails with ``timeout`` if the
    grantor does not answer, and stays open while the lease is denied. If the caller crashes, it
    fails with ``agent_lost``. A coroutine writes ``await sim.do(lease.acquire(...))``.

    Args:
        duration: Seconds for which a lease is valid.
    """

    @converts_arguments
    def __init__(self, *, duration: PositiveSeconds = 1.0) -> None:
        self.duration = duration

    def grant(self, agent: Agent, message: Message) -> None:
        """Answer a request with the token of a new lease; with ``None`` while another is valid."""
        disk, now = agent.disk, agent.sim.now
        if not reached(disk.get("expires", 0.0), now) and disk["holder"] != message.sender:
            agent.reply(message, None)
            return
        disk.update(
            token=disk.get("token", 0) + 1, holder=message.sender, expires=now + self.duration
        )
        agent.reply(message, disk["token"])

    def store(self, agent: Agent, message: Message) -> None:
        """Answer whether a write is accepted; the body of the request is the writer's token."""
        token = message.body
        is_accepted = self.accepts(agent, token)
        if is_accepted:
            agent.disk["token"] = token
            agent.sim.telemetry.emit(Written(agent.agent_id, message.sender, token))
        agent.reply(message, is_accepted)

    def accepts(self, store: Agent, token: int) -> bool:
        """Return whether the store has seen no newer token."""
        return bool(token >= store.disk.get("token", 0))

    def acquire(self, agent: Agent, grantor: str) -> Generator[Any, Any, int]:
        """Wait for a lease and return its token (``yield from``)."""
        session = PeerSession(agent, "fenced_lease", agents=[grantor])
        try:
            while True:
                answer = yield from agent.request(
                    grantor, timeout=self.duration, tries=10, session=session
                )
                if answer.body is not None:
                    break
                yield self.duration / 4
        except Exception as error:  # the caller gets it, too
            session.fail(error)
            raise
        session.complete(answer.body)
        return int(answer.body)
