"""Gossip: an agent that knows a rumour passes it to random neighbours, round after round.

This is the push form of rumour spreading, in which an agent stops after a fixed number of rounds.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, ClassVar, Final

from foundation_lab.agents.peer_session import PeerSession, ProtocolSession, sessions_about
from foundation_lab.agents.protocols.protocol import as_members
from foundation_lab.telemetry import Count, Event, Invariant, Label
from foundation_lab.units.quantities import PositiveSeconds, Whole, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.agents.agent import Agent
    from foundation_lab.agents.network.message import Message
    from foundation_lab.agents.network.participant import Participant

_ALL_INFORMED: Final = "all informed"


class Informed(Event, frozen=True):
    """An agent learned a rumour, which had travelled over `hops` links."""

    event_name: ClassVar[str] = "foundation.gossip.informed"

    agent_id: Label
    rumour: Label
    hops: Count


INFORMED_ONCE: Final = Invariant(
    "an agent learns a rumour once",
    Informed,
    lambda first, then: (first["agent_id"], first["rumour"]) == (then["agent_id"], then["rumour"]),
    by=("agent_id", "rumour"),
)


class Gossip:
    """The behaviour of all agents: ``behaviour=gossip.handle``.

    The body of a message is ``(rumour, hops)``. An agent that crashes remembers its rumours, but
    stops passing them on.

    Each rumour is a session, which states how many agents it has reached. It completes when all
    `members` know the rumour. It fails with ``died_out`` if, before that, no agent passes the
    rumour on any more and none of its messages is under way. Its result is ``all informed``,
    or else a count such as ``reached 17 of 50``.

    Args:
        fanout: The number of neighbours that an agent sends to in a round.
        rounds: The number of rounds in which it does so.
        interval: Seconds until its first round, and between rounds.
        members: The ids of the agents that a rumour should reach; by default all agents of the
            network or, if it has a graph, of the graph. They do not limit who is told.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.agents import AgentRegistry, Gossip, Informed, Network
        >>> sim = Simulation(seed=1)
        >>> registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
        >>> registry.network.rewire({"a": ["b"], "b": ["c"]})
        >>> gossip = Gossip(fanout=1, rounds=1)
        >>> first, *_ = [registry.register(name, behaviour=gossip.handle) for name in "abc"]
        >>> session = gossip.tell(first, "rain")
        >>> sim.run()
        >>> sim.recording.frame(Informed)["agent_id"].to_list()
        ['a', 'b', 'c']
    """

    @converts_arguments
    def __init__(
        self,
        *,
        fanout: Whole = 1,
        rounds: Whole = 10,
        interval: PositiveSeconds = 1.0,
        members: Iterable[str] | None = None,
    ) -> None:
        self.fanout = fanout
        self.rounds = rounds
        self.interval = interval
        self.members = None if members is None else as_members("members", members)

    def tell(self, agent: Agent, rumour: str, hops: int = 0) -> PeerSession:
        """Give an agent a rumour, which it spreads if it is new.

        Returns:
            The rumour's session, for which one can `wait`.
        """
        if self.knows(agent, rumour):
            return _Rumour.about(agent, rumour)  # type: ignore[return-value]
        agent.disk["rumour", rumour] = hops
        agent.after(self.interval, partial(self.spread, agent, rumour, self.rounds))
        agent.sim.telemetry.emit(Informed(agent.agent_id, rumour, hops))
        session = _Rumour.about(agent, rumour) or _Rumour(agent, rumour, self.members)
        session.add(agent)
        return session

    def handle(self, agent: Agent, message: Message) -> None:
        """Learn the rumour of a message."""
        if message.type == "rumour":
            self.tell(agent, *message.body)

    def knows(self, agent: Agent, rumour: str) -> bool:
        """Return whether an agent has learned a rumour."""
        return ("rumour", rumour) in agent.disk

    def spread(self, agent: Agent, rumour: str, rounds: int) -> None:
        """Run the first of the remaining rounds."""
        if rounds > 1:
            agent.after(self.interval, partial(self.spread, agent, rumour, rounds - 1))
        stream = agent.sim.stream(f"agent.{agent.agent_id}.gossip")
        session, body = _Rumour.about(agent, rumour), (rumour, agent.disk["rumour", rumour] + 1)
        if agent.network is not None:
            for neighbour in agent.network.sample_neighbours(agent.name, self.fanout, stream):
                agent.send(neighbour, "rumour", body, session=session)
        if session is not None and rounds <= 1:
            session.retire(agent)


class _Rumour(ProtocolSession):
    """The session of a rumour. It depends on the agents that still pass the rumour on."""

    def __init__(self, origin: Agent, rumour: str, members: tuple[str, ...] | None) -> None:
        self._network = origin.network
        self._members = None if members is None else frozenset(members)
        self._informed: set[str] = set()
        self._counted_among: frozenset[str] = frozenset()
        self._reached: set[str] = set()
        self._under_way = 0
        super().__init__(origin, "gossip", rumour)

    @classmethod
    def about(cls, agent: Agent, rumour: str) -> _Rumour | None:
        """Return the session of a rumour on the agent's network."""
        for each in sessions_about(agent, "gossip", rumour):
            if isinstance(each, cls) and each._network is agent.network:
                return each
        return None

    def add(self, agent: Agent) -> None:
        """Count an agent that has learned the rumour, and begins to pass it on."""
        self._informed.add(agent.name)
        if agent.name in self._counted_among:
            self._reached.add(agent.name)
        reached, goal = self._reach()
        if self.running:
            self._depend_on(agent)
            self.progress(reached, goal)
        if reached == goal and len(self._informed) > 1:  # the origin may be the first to register
            self.complete(_ALL_INFORMED)

    def retire(self, agent: Participant) -> None:
        """Note that an agent no longer passes the rumour on."""
        self._release(agent.name)
        self._end_if_quiet()

    def _lose(self, agent: Participant, reason: str) -> None:
        self.retire(agent)

    def _note_sent(self, message: Message) -> None:
        self._under_way += 1

    def _note_settled(self, message: Message) -> None:
        self._under_way -= 1
        self._end_if_quiet()

    def _end_if_quiet(self) -> None:
        if not self._under_way and not self._dependencies and self.running:
            reached, goal = self._reach()
            self.progress(reached, goal)
            if reached == goal:
                self.complete(_ALL_INFORMED)
            else:
                self.fail("died_out")

    def _reach(self) -> tuple[int, int]:
        """Return how many members know the rumour, and how many there are now."""
        members = self._members or self._network._group_of(self.leader)
        if members is not self._counted_among:  # a count for each new agent would be quadratic
            self._counted_among, self._reached = members, self._informed & members
        return len(self._reached), len(members)
