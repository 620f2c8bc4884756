"""Majority vote: each agent has one vote, and an absolute majority decides."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar, Final

import msgspec

from foundation_lab.agents.protocols.protocol import Poll, as_resend_interval
from foundation_lab.errors import SessionFailed
from foundation_lab.simulation.calls.invocation import waiting_for
from foundation_lab.telemetry import Invariant, events
from foundation_lab.units.quantities import PositiveSeconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Sequence

    from foundation_lab.agents.agent import Agent
    from foundation_lab.agents.network.message import Message
    from foundation_lab.agents.session import Session

NO_MAJORITY = "no_majority"
"""The `choice` of the ``decision`` event when no choice can win."""

ONE_VOTE: Final = Invariant(
    "an agent has one vote in a session",
    events.coordination.Vote,
    lambda first, then: (
        (first["session_id"], first["agent_id"]) == (then["session_id"], then["agent_id"])
    ),
    by=("session_id", "agent_id"),
)


class NoMajority(SessionFailed):
    """No choice can reach the quorum, because of a tie, a split, or lost agents."""

    reason: ClassVar[str] = NO_MAJORITY
    shortfall: int | None = None
    """The number of further voters with which the leading choice could still have won."""


class Decision(msgspec.Struct, frozen=True):
    """The outcome of a vote.

    Attributes:
        choice: The winning choice; ``None`` if no choice can win.
        votes: The number of votes for the leading choice.
        electorate: The number of agents entitled to vote.
    """

    choice: str | None
    votes: int
    electorate: int


def _outcome(
    leader: str | None, most: int, remaining: int, electorate: int, quorum: int
) -> Decision | None:
    """Return the decision, if any, when `leader` has `most` votes and `remaining` may follow."""
    if most >= quorum:
        return Decision(leader, most, electorate)
    if most + remaining < quorum:
        return Decision(None, most, electorate)
    return None


def majority(electorate: int) -> int:
    """Return the smallest number of votes that is more than half of the electorate.

    Examples:
        >>> majority(4), majority(5)
        (3, 3)
    """
    return electorate // 2 + 1


def check_quorum(quorum: int, electorate: int) -> None:
    """Raise `ValueError` unless the quorum is more than half of the electorate, and at most all."""
    if not majority(electorate) <= quorum <= electorate:
        raise ValueError(
            f"quorum={quorum!r} is out of range for {electorate} voters. "
            f"Expected a number between {majority(electorate)} and {electorate}."
        )


class MajorityVote:
    """Each agent votes once, and an absolute majority of all agents decides.

    The session ends as soon as the outcome is certain. Later votes, and further votes of the same
    agent, are ignored. Lost agents remain part of the electorate.

    Args:
        question: The question to vote on.
        choices: The possible answers.
        weights: The relative probability of each choice in random votes; equal by default.
        quorum: Number of votes needed to win. Defaults to more than half of the agents.
        ballot: Returns an agent's vote, or ``None`` for an abstention. It may be a generator or a
            coroutine that waits, for example for a language model. By default votes are random,
            with a separate stream for each agent.
        resend_interval: Seconds after which the question is sent again to agents that have not
            voted.
    """

    name: str = "majority_vote"
    Vote = events.coordination.Vote
    Decision = events.coordination.Decision

    @converts_arguments
    def __init__(
        self,
        question: str,
        choices: Sequence[str],
        *,
        weights: Sequence[float] | None = None,
        quorum: int | None = None,
        ballot: Callable[[Agent], Any] | None = None,
        resend_interval: PositiveSeconds | None = None,
    ) -> None:
        self.question = question
        self.choices = _distinct(choices)
        self.quorum = quorum
        self.weights = None if weights is None else _weights(weights, len(self.choices))
        self.ballot = ballot
        self.resend_interval = as_resend_interval(resend_interval)

    def run(self, session: Session) -> Generator[Any, Any, str]:
        """Run the coordinator's side and return the winning choice.

        Raises:
            NoMajority: No choice can win.
            ValueError: The quorum does not fit the number of agents.
        """
        electorate = len(session.participants)
        quorum = majority(electorate) if self.quorum is None else self.quorum
        poll = Poll(
            session, "vote_request", "vote", self.question, resend_interval=self.resend_interval
        )
        check_quorum(quorum, electorate)
        decision = _outcome(None, 0, electorate - poll.absent, electorate, quorum)
        if decision is None:
            poll.ask()
        counts: dict[str | None, int] = {None: 0}
        leader = None
        while decision is None:
            voter = yield from poll.next_answer()
            if voter is not None:
                vote = poll.answers[voter]
                counts[vote] = counts.get(vote, 0) + 1
                if counts[vote] > counts[leader]:
                    leader = vote
                session.sim.telemetry.emit(
                    events.coordination.Vote(session.session_id, voter, vote)
                )
            remaining = electorate - len(poll.answers) - poll.absent
            decision = _outcome(leader, counts[leader], remaining, electorate, quorum)
        choice = NO_MAJORITY if decision.choice is None else decision.choice
        session.sim.telemetry.emit(
            events.coordination.Decision(session.session_id, choice, decision.votes, electorate)
        )
        if decision.choice is None:
            failure = NoMajority(
                f"no answer to {self.question!r} can reach {quorum} of {electorate} votes; "
                f"the leading one has {decision.votes}"
            )
            failure.shortfall = quorum - decision.votes - len(poll.outstanding)
            raise failure
        return decision.choice

    def answer(
        self,
        session: Session,
        agent: Agent,
        message: Message,
    ) -> Generator[Any, Any, None]:
        """Run an agent's side: think and vote. If asked again, repeat the vote without thinking."""
        if "vote" not in agent.memory:
            yield from agent.think()
            if agent.session is not session:
                return
            vote = yield from self._vote(agent)
            if agent.session is not session:
                return
            agent.memory["vote"] = vote
        vote = agent.memory["vote"]
        if vote is not None:
            session.reply(agent, "vote", vote)

    def _vote(self, agent: Agent) -> Generator[Any, Any, str | None]:
        if self.ballot is None:
            stream = agent.sim.stream(f"agent.{agent.agent_id}.vote")
            return stream.choices(self.choices, self.weights)[0]
        ballot = self.ballot(agent)
        vote: str | None = ballot if type(ballot) is str else (yield from waiting_for(ballot))
        if vote is not None and vote not in self.choices:
            raise ValueError(
                f"Agent {agent.agent_id!r} cast an invalid vote, {vote!r}. "
                f"The ballot function must return None or one of {', '.join(self.choices)}."
            )
        return vote


def _distinct(choices: Sequence[str]) -> tuple[str, ...]:
    if isinstance(choices, str) or len(set(choices)) != len(choices) or len(choices) < 1:
        raise ValueError(
            f"choices={choices!r} is invalid. Expected a non-empty list of unique strings."
        )
    if NO_MAJORITY in choices:
        raise ValueError(
            f"choices={choices!r} contains {NO_MAJORITY!r}, which is reserved for votes with no "
            "winner. Rename that choice."
        )
    return tuple(choices)


def _weights(weights: Sequence[float], expected: int) -> tuple[float, ...]:
    if len(weights) != expected or min(weights) < 0 or not 0 < sum(weights) < float("inf"):
        raise ValueError(
            f"weights={weights!r} is invalid. "
            f"Expected {expected} non-negative numbers, at least one of them positive."
        )
    return tuple(weights)
