"""Sessions without a coordinator: the agents themselves state how each began and ended.

These statements only add events. They do not change what the agents do, nor the causes and the
correlation ids of other events.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Any, ClassVar, Self, cast

from foundation_lab.errors import AgentLost, SessionTimedOut
from foundation_lab.quantities import PositiveSeconds, converts_arguments, whole
from foundation_lab.simulation.invocation import error_name
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.agents.network.message import Message
    from foundation_lab.agents.network.participant import Participant
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.event import Event


class PeerSession:
    """One run of a protocol without a coordinator, such as an auction or a probe; it starts now.

    End it with `complete` or `fail`. A session that nothing ends is reported as open. Give it as
    ``session=`` to `Agent.send`, `Agent.broadcast` and `Agent.request`, or to those of a `Mailbox`.
    The receiver then finds it in ``message.session``, and a `reply` belongs to it, too.

    Any agent may end the session, and the first end counts. A repetition of that end, or a further
    failure, is ignored. Any other end contradicts the first; it is recorded, and reported.

    Args:
        agent: The agent or mailbox that starts the session, and so leads it.
        protocol: The name of the protocol.
        subject: What the session is about, such as an item or a term. By default, the sessions of
            a protocol are numbered.
        agents: The ids of the others that take part; by default all that get one of its messages.
        timeout: Seconds after which the session fails with ``timeout``. The agents are not
            interrupted. By default there is no limit.
        outlives_leader: Whether the session goes on if `agent` crashes or stops. Otherwise it then
            fails with ``agent_lost``.

    Attributes:
        session_id: ``PROTOCOL-SUBJECT``, with ``#2`` and so on if a running session has that id.
        leader: The id of the agent that started it.
        result: The result of a completed session, as text.
        error: The reason of a failed session.

    Raises:
        ServiceDown: The agent is not running.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.agents import AgentRegistry, Network, PeerSession
        >>> sim = Simulation(seed=1)
        >>> registry = AgentRegistry(sim, network=Network(sim, latency=0.5))
        >>> def accept(agent, message):
        ...     message.session.complete(agent.name)
        >>> ada, bela = (registry.register(name, behaviour=accept) for name in ("ada", "bela"))
        >>> _ = ada.send("bela", "token", session=PeerSession(ada, "handover", timeout=2))
        >>> sim.run()
        >>> sim.recording.sessions.select("session_id", "outcome", "result", "duration").rows()
        [('handover-1', 'ok', 'bela', 0.5)]
    """

    Started = events.coordination.PeerStarted
    Progressed = events.coordination.PeerProgressed
    Completed = events.coordination.PeerCompleted
    Failed = events.coordination.PeerFailed
    EndedAgain = events.coordination.PeerEndedAgain

    @converts_arguments
    def __init__(
        self,
        agent: Participant,
        protocol: str,
        subject: object = None,
        *,
        agents: Iterable[str] = (),
        timeout: PositiveSeconds | None = None,
        outlives_leader: bool = False,
    ) -> None:
        self.sim = _simulation_of(agent)
        self.protocol = _word("protocol", protocol, "the name of the protocol, such as 'swim'")
        self.leader = agent.name
        self.agents = tuple(name for name in _ids(agents) if name != agent.name)
        self.result: str | None = None
        self.error: str | None = None
        agent._refuse_if_down("starts no session")
        self._started = self.sim.now
        self._dependencies: dict[str, dict[PeerSession, None]] = {}
        self._directory = _Directory.of(self.sim)
        self.session_id = self._directory.add(self, subject)
        if not outlives_leader:
            self._depend_on(agent)
        self._timer: Timer | None = None
        if timeout is not None:  # as with a request, an end at the instant of the limit is in time
            self._timer = Timer(self.sim, self._started + timeout, self._time_out, last=True)
        self._announce(self.Started(self.session_id, protocol, self.leader, self.agents))

    @classmethod
    def find(cls, agent: Participant, protocol: str, subject: object) -> Self | None:
        """Return the session about a subject that an agent takes part in; ``None`` if none began.

        It may have ended. Of several, a running one is preferred, then one that the agent leads,
        and then the latest. Everyone takes part in a session that was started without `agents`.
        """
        about, name = cls._all_about(agent, protocol, subject), agent.name
        candidates = [
            each for each in about if not each.agents or name == each.leader or name in each.agents
        ]
        return max(candidates, key=lambda each: (each.running, each.leader == name), default=None)

    @property
    def running(self) -> bool:
        """Whether the session has not ended."""
        return self.result is None and self.error is None

    def complete(self, result: object = "done") -> None:
        """End the session with a result, which is recorded as text."""
        text = str(result)
        if self.running:
            self.result = text
            self._close()
            self._announce(self.Completed(self.session_id, text, self._age))
        elif text != self.result:
            self._announce(self.EndedAgain(self.session_id, text, None, self._age))

    def fail(self, reason: str | BaseException, detail: str | None = None) -> None:
        """End the session without a result.

        Args:
            reason: A short label by which failures are counted, such as ``no_quorum``, or an
                exception. The reasons ``timeout`` and ``cancelled`` are also the session's outcome;
                for all others the outcome is ``error``.
            detail: What happened in this session, such as ``2 of 5 agents answered``.
        """
        if isinstance(reason, BaseException):
            detail = str(reason) if detail is None else detail
            outcome = self.sim.outcome_of(reason)
            reason = outcome if outcome in ("timeout", "cancelled") else error_name(reason)
        _word("reason", reason, "a short label such as 'no_quorum', or an exception")
        if self.running:
            self.error = reason
            self._close()
            text = str(detail) if detail else None
            self._announce(self.Failed(self.session_id, reason, self._age, text))
        elif self.error is None:
            self._announce(self.EndedAgain(self.session_id, None, reason, self._age))

    def progress(self, reached: int, goal: int) -> None:
        """State how far a running session has come, such as 17 of 50 agents.

        If the session fails or stays open, the last such statement is shown as its result.
        """
        counts = whole("reached", reached, least=0), whole("goal", goal, least=0)
        if self.running:
            self._announce(self.Progressed(self.session_id, *counts))

    def __deepcopy__(self, _memo: object) -> Self:
        """Return the session itself, so that it can be sent in a body and kept on a disk."""
        return self

    def __repr__(self) -> str:
        status = "running" if self.running else "failed" if self.error else "completed"
        return f"<PeerSession {self.session_id!r} of {self.leader!r}: {status}>"

    # -- Called by agents and the network; the protocols of this package override them ------------

    def _lose(self, agent: Participant, reason: str) -> None:
        """React to the crash or stop of an agent that the session depends on."""
        self.fail(AgentLost.reason, f"its leader {agent.name} went down ({reason})")

    def _note_sent(self, message: Message) -> None:
        """React to a message of the session, or to a second copy of it."""

    def _note_settled(self, message: Message) -> None:
        """React to a message of the session that was handled or dropped."""

    # -- Private -----------------------------------------------------------------------------------

    @classmethod
    def _all_about(cls, agent: Participant, protocol: str, subject: object) -> list[Self]:
        """Return the sessions of this class about a subject, the latest first."""
        about = _Directory.of(_simulation_of(agent)).about(protocol, subject)
        return [each for each in reversed(about) if isinstance(each, cls)]

    @property
    def _age(self) -> float:
        return float(self.sim.now - self._started)

    def _depend_on(self, agent: Participant) -> None:
        """Have `_lose` called when the present incarnation of an agent ends."""
        dependants = self._dependencies[agent.name] = agent._life.sessions
        dependants[self] = None

    def _release(self, name: str) -> None:
        """Stop depending on an agent."""
        self._dependencies.pop(name, {}).pop(self, None)

    def _time_out(self) -> None:
        self.fail(SessionTimedOut.reason)

    def _close(self) -> None:
        self._directory.running.discard(self.session_id)
        for name in list(self._dependencies):
            self._release(name)
        if self._timer is not None:
            self._timer.cancel()

    def _announce(self, event: Event) -> None:
        """Emit an event that is not the cause of the emitter's next one."""
        emitter = self.sim.telemetry.running
        before = emitter.cause
        self.sim.telemetry.emit(event)
        emitter.cause = before


class _Directory:
    """The component that gives the peer sessions of a simulation their ids, and finds them."""

    kind: ClassVar[str] = "peer_sessions"
    name: ClassVar[str] = "sessions"

    def __init__(self) -> None:
        self.running: set[str] = set()
        self._numbers: Counter[str] = Counter()
        self._about: dict[tuple[str, str], list[PeerSession]] = {}

    @classmethod
    def of(cls, sim: Simulation) -> _Directory:
        if (cls.kind, cls.name) not in sim.components:
            sim.add(cls())
        return cast("_Directory", sim.components[cls.kind, cls.name])

    def add(self, session: PeerSession, subject: object) -> str:
        """Enter a new session, and return its id."""
        protocol = session.protocol
        if subject is None:
            self._numbers[protocol] += 1
            subject = self._numbers[protocol]
        else:  # `find` can no longer return the ended sessions that the new one replaces
            parties = (session.leader, session.agents)
            earlier = self.about(protocol, subject)
            kept = [e for e in earlier if e.running or (e.leader, e.agents) != parties]
            self._about[protocol, str(subject)] = [*kept, session]
        session_id, copy = f"{protocol}-{subject}", 1
        while session_id in self.running:
            copy += 1
            session_id = f"{protocol}-{subject}#{copy}"
        self.running.add(session_id)
        return session_id

    def about(self, protocol: str, subject: object) -> list[PeerSession]:
        return self._about.get((protocol, str(subject)), [])

    @property
    def status(self) -> str:
        return f"{len(self.running)} running"

    def violations(self) -> list[str]:
        return []


def _is_agent(value: object) -> bool:
    """Return whether a value is a `Participant`, whose module imports this one."""
    return hasattr(value, "_leave_sessions")


def _simulation_of(agent: Participant) -> Simulation:
    if not _is_agent(agent):
        raise TypeError(f"agent={agent!r}; give the agent or the mailbox itself")
    return agent.sim


def _word(name: str, value: Any, remedy: str) -> str:
    if not isinstance(value, str):
        raise TypeError(f"{name}={value!r}; give {remedy}")
    if not value:
        raise ValueError(f"{name}=''; give {remedy}")
    return value


def _ids(agents: Iterable[Any]) -> list[str]:
    """Return the distinct ids of agents, which may also be given themselves."""
    if isinstance(agents, str):
        raise TypeError(f"agents={agents!r}; give a list of ids: [{agents!r}]")
    names = (each.name if _is_agent(each) else each for each in agents)
    return [_word("an id in agents", name, "text") for name in dict.fromkeys(names)]
