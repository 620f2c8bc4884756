"""Two-phase commit: all participants of a transaction commit it, or none does.

A participant that has voted yes is in doubt until it learns the outcome: if the coordinator
crashes, it must wait for the coordinator's return.

Sources: Gray, "Notes on Data Base Operating Systems", 1978; Mohan, Lindsay and
Obermarck, "Transaction Management in the R* Distributed Database Management System", ACM TODS
11(4), 1986 (a coordinator without a record of a transaction answers that it was aborted).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Annotated, ClassVar, Final

from foundation_lab.agents.peer_session import AnsweredSession, PeerSession
from foundation_lab.agents.protocols.protocol import as_members
from foundation_lab.telemetry import Event, Invariant, Label, Metadata
from foundation_lab.units.quantities import PositiveSeconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from foundation_lab.agents.agent import Agent
    from foundation_lab.agents.network.message import Message

_PROTOCOL: Final = "two_phase_commit"


class Ended(Event, frozen=True):
    """An agent committed or aborted its part of a transaction."""

    event_name: ClassVar[str] = "foundation.two_phase_commit.ended"

    agent_id: Label
    transaction: Label
    outcome: Annotated[str, Metadata(("commit", "abort"))]


ALL_OR_NONE: Final = Invariant(
    "a transaction has one outcome",
    Ended,
    lambda first, then: (
        first["transaction"] == then["transaction"] and first["outcome"] != then["outcome"]
    ),
    by="transaction",
    consecutive=True,
)


class TwoPhaseCommit:
    """The behaviour of coordinator and participants: ``on_start=it.start, behaviour=it.handle``.

    An agent's disk stores the outcome of each transaction. While the agent is in doubt (it has
    voted yes but does not know the outcome), the disk stores that fact and the coordinator's id.

    Each transaction is a session, which ends when the coordinator commits or fails with
    ``aborted``. If the coordinator crashes before that, the session stays open until it returns.
    The result of a successful session is ``commit``.

    Args:
        participants: The ids of the participants; the coordinator may be one of them.
        vote: Returns whether an agent can commit a transaction.
        timeout: Seconds for which the coordinator waits for votes, and between the requests of a
            participant in doubt.
    """

    @converts_arguments
    def __init__(
        self,
        participants: Iterable[str],
        *,
        vote: Callable[[Agent, str], bool] = lambda _agent, _transaction: True,
        timeout: PositiveSeconds = 1.0,
    ) -> None:
        self.participants = as_members("participants", participants)
        self.vote = vote
        self.timeout = timeout

    def start(self, agent: Agent) -> None:
        """Request the outcome of the transactions that a crash left in doubt."""
        for transaction in agent.disk:
            self.inquire(agent, transaction)

    def begin(self, coordinator: Agent, transaction: str) -> PeerSession:
        """Request the votes of all participants; return the session, for which one can `wait`."""
        coordinator.ram[transaction] = set()
        session = _session_of(coordinator, transaction)
        if session is None:
            session = AnsweredSession(
                coordinator, _PROTOCOL, transaction, agents=self.participants, outlives_leader=True
            )
        for participant in self.participants:
            _send(coordinator, participant, "prepare", transaction)
        coordinator.after(self.timeout, partial(self.decide, coordinator, transaction, "abort"))
        return session

    def handle(self, agent: Agent, message: Message) -> None:
        """Handle a message; its body is a transaction."""
        transaction = message.body
        match message.type:
            case "prepare" if transaction not in agent.disk:  # else it is a duplicate, or late
                self.prepare(agent, transaction, message.sender)
            case "yes":
                votes = agent.ram.get(transaction, set())
                votes.add(message.sender)
                if len(votes) == len(self.participants):
                    self.decide(agent, transaction, "commit")
            case "no":
                agent.ram["against", transaction] = message.sender
                self.decide(agent, transaction, "abort")
            case "outcome?":
                if not _has_ended(agent, transaction) and transaction not in agent.ram:
                    self.end(agent, transaction, "abort")
                if _has_ended(agent, transaction):
                    _send(agent, message.sender, agent.disk[transaction], transaction)
            case "commit" | "abort":
                self.end(agent, transaction, message.type)

    def prepare(self, agent: Agent, transaction: str, coordinator: str) -> None:
        """Vote; an agent that has voted yes waits for the outcome."""
        if self.vote(agent, transaction):
            agent.disk[transaction] = ("in doubt", coordinator)
            _send(agent, coordinator, "yes", transaction)
            agent.after(self.timeout, partial(self.inquire, agent, transaction))
        elif agent.agent_id == coordinator:
            agent.ram["against", transaction] = coordinator
            self.decide(agent, transaction, "abort")
        else:
            self.end(agent, transaction, "abort")
            _send(agent, coordinator, "no", transaction)

    def decide(self, coordinator: Agent, transaction: str, outcome: str) -> None:
        """Record the outcome, then send it; do nothing if there is one."""
        if not _has_ended(coordinator, transaction):
            self.end(coordinator, transaction, outcome)
            for participant in self.participants:
                _send(coordinator, participant, outcome, transaction)

    def end(self, agent: Agent, transaction: str, outcome: str) -> None:
        """Commit or abort an agent's part, once."""
        if agent.disk.get(transaction) != outcome:
            agent.disk[transaction] = outcome
            agent.sim.telemetry.emit(Ended(agent.agent_id, transaction, outcome))
            session = _session_of(agent, transaction)
            if session is not None and session.leader == agent.agent_id:
                if outcome == "commit":
                    session.complete(outcome)
                else:
                    session.fail("aborted", self._why_aborted(agent, transaction))

    def inquire(self, agent: Agent, transaction: str) -> None:
        """Request the outcome from the coordinator until it is known."""
        match agent.disk[transaction]:
            case ("in doubt", coordinator):
                _send(agent, coordinator, "outcome?", transaction)
                agent.after(self.timeout, partial(self.inquire, agent, transaction))

    def _why_aborted(self, coordinator: Agent, transaction: str) -> str:
        if ("against", transaction) in coordinator.ram:
            return f"{coordinator.ram['against', transaction]} voted no"
        if transaction not in coordinator.ram:
            return "the coordinator had crashed before its decision"
        missing = len(self.participants) - len(coordinator.ram[transaction])
        return f"{missing} of {len(self.participants)} votes did not arrive in time"


def _session_of(agent: Agent, transaction: str) -> PeerSession | None:
    return PeerSession.find(agent, _PROTOCOL, transaction)


def _send(agent: Agent, to: str, what: str, transaction: str) -> None:
    agent.send(to, what, transaction, session=_session_of(agent, transaction))


def _has_ended(agent: Agent, transaction: str) -> bool:
    """Return whether an agent has recorded the outcome of a transaction."""
    return agent.disk.get(transaction) in ("commit", "abort")
