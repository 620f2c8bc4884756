"""The interface of coordination protocols, and polls for implementing them."""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Any, Protocol

from foundation_lab.agents.network.message import Message
from foundation_lab.units.quantities import positive

if TYPE_CHECKING:
    from collections.abc import Generator, Iterable

    from foundation_lab.agents.agent import Agent
    from foundation_lab.agents.session import Session


class CoordinationProtocol(Protocol):
    """The rules of a session.

    One protocol object can serve several sessions, because state is kept in the generators and in
    the agents' `memory`.

    Give your class a `name`, a `run` generator and an `answer` method, and pass an instance to a
    `Coordinator`. `run` usually collects replies with a `Poll`. To fail the session, it raises a
    subclass of `SessionFailed` whose `reason` labels the failure. `answer` responds with
    `Session.reply`, and may see a request twice if the poll resends it.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.agents import AgentRegistry, Coordinator, Network, Poll
        >>> class Census:
        ...     name = "census"
        ...     def run(self, session):
        ...         poll = Poll(session, "count", "tally", resend_interval=1)
        ...         poll.ask()
        ...         while poll.outstanding:
        ...             yield from poll.next_answer()
        ...         return sum(poll.answers.values())
        ...     def answer(self, session, agent, message):
        ...         session.reply(agent, "tally", len(agent.name))
        >>> sim = Simulation(seed=1)
        >>> registry = AgentRegistry(sim, network=Network(sim, latency=0.1))
        >>> names = [registry.register(name).name for name in ("ada", "bela")]
        >>> session = Coordinator(sim, registry).coordinate(names, Census(), timeout=5)
        >>> sim.run()
        >>> session.result
        '7'
    """

    @property
    def name(self) -> str:
        """The protocol's name."""

    def run(self, session: Session) -> Generator[Any, Any, object]:
        """Run the coordinator's side (``yield from``) and return the result.

        The result can be any value. It is recorded as text, and ``None`` as ``done``.
        """

    def answer(self, session: Session, agent: Agent, message: Message) -> Any:
        """Handle a message of the session on an agent's side."""


# -- Polls -----------------------------------------------------------------------------------------


class Poll:
    """Sends a request to the agents of a session and collects the first answer of each.

    Args:
        session: The session.
        request: The type of the request message.
        reply: The type of the answers.
        body: The content of the request.
        resend_interval: Seconds between repetitions of the request to agents that have not
            answered. By default, lost messages are not sent again.

    Attributes:
        answers: The first answer of each agent by agent id, in order of arrival.
    """

    def __init__(
        self,
        session: Session,
        request: str,
        reply: str,
        body: Any = None,
        *,
        resend_interval: float | None = None,
    ) -> None:
        self.session = session
        self.request = request
        self.reply = reply
        self.body = body
        self.resend_interval = as_resend_interval(resend_interval)
        self.answers: dict[str, Any] = {}
        self._asked_at = 0.0
        self._absent: set[str] = set()
        self._losses_seen = 0

    @property
    def outstanding(self) -> list[str]:
        """The agents in the session that have not answered, in order."""
        return [a for a in self.session.present if a not in self.answers]

    @property
    def absent(self) -> int:
        """The number of agents that left the session without an answer."""
        lost = self.session.lost
        if len(lost) > self._losses_seen:
            recent = islice(reversed(lost), len(lost) - self._losses_seen)
            self._absent.update(agent_id for agent_id in recent if agent_id not in self.answers)
            self._losses_seen = len(lost)
        return len(self._absent)

    def ask(self) -> None:
        """Send the request to all agents that have not answered."""
        self._asked_at = self.session.sim.now
        for agent_id in self.outstanding:
            self.session.ask(agent_id, self.request, self.body)

    def next_answer(self) -> Generator[Any, Any, str | None]:
        """Wait for the next first answer (``yield from``), and resend the request when due.

        Further answers of the same agent and messages of other types are ignored.

        Returns:
            The id of the agent that answered; ``None`` if an agent was lost instead.
        """
        while True:
            until = None if self.resend_interval is None else self._asked_at + self.resend_interval
            item = yield from self.session.next(until)
            if item is None:
                self.ask()
            elif not isinstance(item, Message):
                return None
            elif item.type == self.reply and item.sender not in self.answers:
                self.answers[item.sender] = item.body
                self._absent.discard(item.sender)
                return item.sender


def as_resend_interval(value: float | None) -> float | None:
    """Return `value` if it is ``None`` or seconds above 0; otherwise raise `ValueError`."""
    return None if value is None else positive("resend_interval", value)


# -- Members ---------------------------------------------------------------------------------------


def as_members(name: str, members: Iterable[str]) -> tuple[str, ...]:
    """Return the ids of agents as a tuple.

    Args:
        name: The name of the argument, for the error message.
        members: The ids.

    Raises:
        TypeError: `members` is one text instead of a list.
        ValueError: There is no id, or one is listed twice.
    """
    if isinstance(members, str):
        raise TypeError(
            f"{name}={members!r} is invalid. Pass a list of ids, such as [{members!r}]."
        )
    ids = tuple(members)
    if not ids or len(set(ids)) < len(ids):
        raise ValueError(f"{name}={ids!r} is invalid. Expected a non-empty list of unique ids.")
    return ids
