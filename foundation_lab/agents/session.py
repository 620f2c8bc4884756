"""A coordination session of several agents, with a protocol and a timeout.

Agents are busy while their session runs. A session that waits for its agents emits `started` before
the wait and `waited` after it. At its end, the status changes first; after a timeout, `timeout` is
emitted; then the agents are released, and `completed` or `failed` is emitted.
"""

from __future__ import annotations

from collections import Counter, deque
from enum import StrEnum
from typing import TYPE_CHECKING, Any

import msgspec
import simpy

from foundation_lab.agents.awaited import Awaited, session_failure
from foundation_lab.agents.handlers import is_handler_running
from foundation_lab.agents.life_cycle import AVAILABLE, AgentState
from foundation_lab.agents.network.message import Message
from foundation_lab.agents.protocols.majority_vote import NoMajority
from foundation_lab.agents.session_queue import Turn, is_taken
from foundation_lab.errors import (
    AgentsBusy,
    CoordinationError,
    DeadlinePassed,
    SessionFailed,
    SessionTimedOut,
)
from foundation_lab.simulation.calls.invocation import error_name, ignore_failure
from foundation_lab.simulation.kernel.waiting import trigger
from foundation_lab.telemetry import events
from foundation_lab.units.quantities import positive

if TYPE_CHECKING:
    from collections.abc import Generator, Iterable, Iterator

    from foundation_lab.agents.agent import Agent
    from foundation_lab.agents.coordinator import Coordinator
    from foundation_lab.agents.protocols.protocol import CoordinationProtocol
    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.simulation.kernel.waiting import DescribedWait


class Departure(msgspec.Struct, frozen=True):
    """Notifies a protocol that an agent has left the session.

    Attributes:
        agent_id: The agent's id.
        reason: The reason.
        cause: The sequence number of the event that caused the departure.
    """

    agent_id: str
    reason: str
    cause: int


class SessionStatus(StrEnum):
    """The status of a session."""

    NEW = "new"
    RUNNING = "running"
    COMPLETED = "completed"
    FAILED = "failed"


class Session(Awaited):
    """A session; created by `Coordinator.session`, which describes the arguments.

    Agents that are not idle at the start do not take part and count as lost, like agents that fail
    or stop during the session. With ``wait_for_agents=True``, busy agents are not lost.

    ``yield from session`` and ``await session`` return its result, and start it if it is new; see
    `wait`. If the protocol raises a simulated failure, waiters get that.

    Attributes:
        participants: The ids of the agents, including lost ones.
        lost: The reason why each lost agent left, by agent id.
        status: The status.
        result: The result of a completed session, as text.
        error: The reason of a failed session.
        duration: Seconds from start to end, including any wait for agents; set at the end.
        correlation_id: The correlation id of all events of the session.
    """

    Started = events.coordination.Started
    Waited = events.coordination.Waited
    Completed = events.coordination.Completed
    Timeout = events.coordination.Timeout
    Failed = events.coordination.Failed

    def __init__(
        self,
        coordinator: Coordinator,
        session_id: str,
        participants: Iterable[str],
        protocol: CoordinationProtocol,
        *,
        timeout: float,
        wait_for_agents: bool = False,
    ) -> None:
        self.coordinator = coordinator
        self.sim = coordinator.sim
        self.session_id = session_id
        if isinstance(participants, str) and not all(
            letter in coordinator.registry for letter in participants
        ):
            message = (
                f"participants={participants!r} is invalid. "
                f"Pass a list of ids, such as [{participants!r}]."
            )
            raise TypeError(message)
        self.participants = _distinct(participants)
        for agent_id in self.participants:
            coordinator.registry.find(agent_id)
        self.protocol = protocol
        self.timeout = positive("timeout", timeout)
        self.wait_for_agents = wait_for_agents
        self.correlation_id = coordinator.sim.telemetry.new_id()
        self.lost: dict[str, str] = {}
        self.status = SessionStatus.NEW
        self.result: str | None = None
        self.error: str | None = None
        self.duration: float | None = None
        self.process: Process | None = None
        self._engaged: dict[str, Agent] = {}
        self._inbox: deque[Message | Departure] = deque()
        self._answered: set[str] = set()
        self._arrival: DescribedWait | None = None
        self._started = 0.0
        self._given_result: object = None
        self._failure: BaseException | None = None

    # -- Run -----------------------------------------------------------------------------------

    def run(self) -> Generator[Any, Any, Any]:
        """Run the session in the current process (``yield from``) and return the result.

        Raises:
            SessionTimedOut: The timeout expired.
            CoordinationError: The agents reached no result.
            RuntimeError: The session was run before, or would wait for the agent that runs it.
            ValueError: A session with the same id is running.
        """
        if self.status is not SessionStatus.NEW:
            message = (
                f"Session {self.session_id!r} has already been started (status: "
                f"{self.status.value}). Create a new session."
            )
            raise RuntimeError(message)
        self._refuse_wait_of_participant()
        self.coordinator.open(self)
        self.status = SessionStatus.RUNNING
        self._started = self.sim.now
        limit = SessionTimedOut(f"session {self.session_id!r} took {self.timeout:g} s")
        with self.sim.telemetry.context(correlation_id=self.correlation_id):
            try:
                with self.sim.deadline(self.timeout, limit):
                    yield from self._begin()
                    result = yield from self.protocol.run(self)
            except BaseException as error:
                self._fail(error)
                raise
            self._given_result = result
            self._complete("done" if result is None else str(result))
            return result

    def start(self) -> Process:
        """Run the session in its own process.

        Returns:
            The process. Waiting for it returns the result or raises as `run` does. A failed session
            that is not awaited does not end the simulation; a bug in the protocol does.
        """
        self.process = self.sim.process(self.run(), name=self.session_id)
        self.process.callbacks.append(ignore_failure)
        return self.process

    @property
    def running(self) -> bool:
        """Whether the session has started and not ended."""
        return self.status is SessionStatus.RUNNING

    # -- For protocols -------------------------------------------------------------------------

    @property
    def present(self) -> list[str]:
        """The ids of the agents that have not been lost, in order."""
        return [agent_id for agent_id in self.participants if agent_id not in self.lost]

    @property
    def engaged(self) -> list[Agent]:
        """The assigned agents; after the coordination has ended, those that are still busy."""
        return list(self._engaged.values())

    def ask(self, agent_id: str, type: str, body: Any = None) -> Message:  # noqa: A002
        """Send a message from the coordinator to an agent."""
        return self.coordinator.network.send(
            self.coordinator.name, agent_id, type, body, session_id=self.session_id
        )

    def reply(self, agent: Agent, type: str, body: Any = None) -> Message | None:  # noqa: A002
        """Send a message from an agent to the coordinator.

        Returns:
            The message; ``None`` if the agent has left the session and nothing was sent.
        """
        if agent.session is not self:
            return None
        return agent.send(self.coordinator.name, type, body, session_id=self.session_id)

    def next(self, until: float | None = None) -> Generator[Any, Any, Message | Departure | None]:
        """Wait for the next item for the coordinator (``yield from``).

        Args:
            until: The virtual time at which the wait ends.

        Returns:
            A message, the departure of an agent, or ``None`` if the wait ended without either.
        """
        if not self._inbox:
            arrival = self._arrival = self.sim.wait(f"an answer in session {self.session_id}")
            timer = None if until is None else self.sim.call_at(until, lambda: trigger(arrival))
            try:
                yield arrival
            finally:
                if timer is not None:
                    timer.cancel()
        if not self._inbox:
            return None
        item = self._inbox.popleft()
        if isinstance(item, Message):
            network = self.coordinator.network
            network.finish(item, network.moment())
        self.sim.telemetry.running.cause = item.cause
        return item

    # -- Called by agents and the coordinator --------------------------------------------------

    @property
    def waiting(self) -> int:
        """The number of messages that the protocol has not taken."""
        return sum(isinstance(item, Message) for item in self._inbox)

    def handle(self, agent: Agent, message: Message) -> Any:
        """Run an agent's side of the protocol for a message."""
        return self.protocol.answer(self, agent, message)

    def receive(self, message: Message) -> None:
        """Receive a message for the coordinator."""
        self._inbox.append(message)
        self._answered.add(message.sender)
        trigger(self._arrival)

    def lose(self, agent: Agent, reason: str) -> None:
        """Record the loss of an agent, unless the session has ended."""
        self._engaged.pop(agent.agent_id, None)
        if self.running:
            self.lost[agent.agent_id] = reason

    def depart(self, agent: Agent, reason: str, cause: int) -> None:
        """Notify the protocol of a lost agent and of the event that caused the loss."""
        if self.running:
            self._inbox.append(Departure(agent.agent_id, reason, cause))
            trigger(self._arrival)

    def __repr__(self) -> str:
        return (
            f"<Session {self.session_id!r} {self.protocol.name} of "
            f"{len(self.participants)} agents: {self.status.value}>"
        )

    # -- Private -------------------------------------------------------------------------------

    def _prepare_wait(self) -> None:
        self._refuse_wait_of_participant()
        if self.status is SessionStatus.NEW and self.process is None:
            self.start()

    def _refuse_wait_of_participant(self) -> None:
        """Raise `RuntimeError` if the session needs the agent whose handler is about to wait."""
        if not self.wait_for_agents or self._has_ended():
            return
        for agent_id in self.present:
            agent = self.coordinator.registry.find(agent_id)
            if agent is not None and agent.state in AVAILABLE and is_handler_running(agent):
                raise RuntimeError(
                    f"Agent {agent_id!r} cannot wait for session {self.session_id!r} inside a "
                    "message handler, because the session is waiting for that agent. Remove the "
                    "agent from the participants, or move the wait into a function passed to "
                    "agent.after(0, ...) or as main=."
                )

    def _awaited(self) -> str:
        return f"the end of session {self.session_id!r}"

    def _has_ended(self) -> bool:
        return self.status in (SessionStatus.COMPLETED, SessionStatus.FAILED)

    def _outcome(self) -> Any:
        if self.error is None:
            return self._given_result
        if self._failure is not None:
            raise self._failure
        raise session_failure(self.session_id, self.error, None)

    def _begin(self) -> Generator[Any, Any, None]:
        """Engage the agents, after a wait if the session asks for that and some are taken."""
        started = self.Started(self.session_id, self.protocol.name, self.participants)
        if not (self.wait_for_agents and any(map(is_taken, self._available()))):
            for agent in self._available():
                is_free = self.wait_for_agents or agent.state is AgentState.IDLE
                if is_free and not is_taken(agent):
                    self._engage(agent)
                else:
                    self.lost[agent.agent_id] = AgentState.BUSY.value
            self.sim.telemetry.emit(started)
            return
        turn = Turn(self.sim, self.session_id, list(self._available()))
        try:
            self.sim.telemetry.emit(started)
            yield from turn.wait()
            for agent in self._available():
                if agent.session is None:
                    self._engage(agent)
                else:  # it has replaced an agent of the same name, and joined another session
                    self.lost[agent.agent_id] = AgentState.BUSY.value
        finally:
            turn.leave()
            self.sim.telemetry.emit(self.Waited(self.session_id, self.sim.now - self._started))

    def _available(self) -> Iterator[Agent]:
        """Yield the present agents that are idle or busy, and count the others as lost."""
        for agent_id in self.present:
            agent = self.coordinator.registry.find(agent_id)
            if agent is None:
                self.lost[agent_id] = AgentState.UNREGISTERED.value
            elif agent.state in AVAILABLE:
                yield agent
            else:
                self.lost[agent_id] = agent.state.value

    def _engage(self, agent: Agent) -> None:
        self._engaged[agent.agent_id] = agent
        agent.engage(self)

    def _complete(self, result: str) -> None:
        self.result = result
        duration = self._close(SessionStatus.COMPLETED)
        self._release()
        self.sim.telemetry.emit(events.coordination.Completed(self.session_id, result, duration))

    def _fail(self, error: BaseException) -> None:
        self.error = _reason(error)
        # An interrupt, the time limit of a caller and a bug concern only the session's own process.
        if isinstance(error, self.sim.failures) and not isinstance(error, DeadlinePassed):
            self._failure = error
        duration = self._close(SessionStatus.FAILED)
        if isinstance(error, SessionTimedOut):
            self.sim.telemetry.emit(events.coordination.Timeout(self.session_id, self.timeout))
        self._release()
        self.sim.telemetry.emit(events.coordination.Failed(self.session_id, self.error, duration))
        if not self.wait_for_agents and self._has_lacked_busy_agents(error):
            self.sim.end_of_run_checks.advise(
                f"{self.protocol.name} sessions on {self.coordinator.name!r} are failing because "
                "their agents are busy, and busy agents are treated as lost. To wait for them, "
                "pass wait_for_agents=True to the Coordinator.",
                AgentsBusy,
            )

    def _has_lacked_busy_agents(self, error: BaseException) -> bool:
        """Return whether the session might have avoided a failure if its busy agents had joined."""
        busy = sum(reason == AgentState.BUSY for reason in self.lost.values())
        if not busy or not isinstance(error, CoordinationError):
            return False
        if isinstance(error, NoMajority) and error.shortfall is not None:
            return error.shortfall <= busy
        has_lacked_answers = not self._answered.issuperset(self.present)
        if isinstance(error, SessionTimedOut) and has_lacked_answers:
            return False
        return busy == len(self.lost)

    def _close(self, status: SessionStatus) -> float:
        self.coordinator.close(self)
        unread = [item for item in self._inbox if isinstance(item, Message)]
        self._inbox.clear()
        self.status = status
        self.duration = self.sim.now - self._started
        self.coordinator.network.discard(unread, "session_over")
        self._wake_waiters()
        return self.duration

    def _release(self) -> None:
        for agent in self.engaged:
            self._engaged.pop(agent.agent_id, None)
            agent.release(self)


def _distinct(participants: Iterable[str]) -> tuple[str, ...]:
    ids = tuple(participants)
    if not ids:
        raise ValueError("participants is empty. A session requires at least one agent.")
    if len(set(ids)) < len(ids):
        twice = sorted(agent_id for agent_id, number in Counter(ids).items() if number > 1)
        raise ValueError(
            f"participants={ids!r} contains duplicates: {', '.join(twice)}. "
            "List each agent only once."
        )
    return ids


def _reason(error: BaseException) -> str:
    if isinstance(error, SessionFailed):
        return error.reason
    if isinstance(error, simpy.Interrupt | GeneratorExit):
        return "cancelled"
    return error_name(error)
