"""Mailboxes: the way into the network for agents written as asyncio code."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Never

import msgspec

from foundation_lab.agents.network.participant import Participant
from foundation_lab.agents.network.requests import OpenRequest
from foundation_lab.errors import TimedOut
from foundation_lab.simulation.arguments import length
from foundation_lab.simulation.calls.invocation import error_name
from foundation_lab.simulation.kernel.events import Event
from foundation_lab.simulation.kernel.kill_owned import terminate
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import DescribedWait, trigger
from foundation_lab.telemetry import events
from foundation_lab.units.quantities import Seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from foundation_lab.agents.network.message import Message
    from foundation_lab.agents.network.network import Network
    from foundation_lab.agents.network.participant import Incarnation
    from foundation_lab.agents.network.traffic import Moment
    from foundation_lab.agents.peer_session import PeerSession


class Mailbox(Participant):
    """The mailbox of an asyncio agent; made by `Network.mailbox`.

    The agent consists of the task that sends or receives through this mailbox, and everything that
    this task starts afterwards. A `crash` ends all these tasks. Their events carry the correlation
    id of the message that they last received, and their chain of causes leads back to that message.

    After a crash, cleanup code (``finally``) still runs, but it cannot wait or send, and its
    exceptions are ignored.

    Args:
        network: The network.
        name: The address.
        node: The simulated node on which the agent runs.
        main: The agent's code: called with the mailbox at every start, and run as a task. If it
            raises an exception listed in `Simulation.failures`, the agent crashes; any other
            exception ends the run.

    Attributes:
        disk, ram, incarnation: See `Participant`.
        name, up, restart_count, impairments, supervisor: See `Participant`.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.agents import Network
        >>> sim = Simulation(seed=1)
        >>> network = Network(sim, latency=0.5)
        >>> ada, bela = network.mailbox("ada"), network.mailbox("bela")
        >>> _ = ada.send("bela", "hello")
        >>> sim.run_async(bela.receive()).body, sim.now
        ('hello', 0.5)
    """

    def __init__(
        self,
        network: Network,
        name: str,
        *,
        node: str | None = None,
        main: Callable[[Mailbox], Coroutine[Any, Any, object]] | None = None,
    ) -> None:
        super().__init__(network.sim, name, network)
        self.node = node
        self.main = main
        self._is_open = False
        self._messages: deque[Message] = deque()
        self._arrivals: dict[_Arrival, None] = {}  # also keeps the waiting tasks in memory
        self._current: dict[Any, tuple[Message, Moment] | None] = {}  # by task

    def open(self) -> None:
        """Accept messages again after a crash; do nothing if the mailbox is open."""
        if not self._is_open:
            self._is_open = True
            self._life.number += 1
            if self._life.number > 1:
                self._emit_change("failed", "idle", "ready")
            if self.main is not None:
                task: Any = self.sim.task(self._live(self.main, self._life), name=self.name)
                self.adopt(task.emitter)

    # -- Messages ------------------------------------------------------------------------------

    def receive(self, timeout: Seconds | None = None) -> Coroutine[Any, Any, Message]:
        """Wait for the next message and return it.

        The message counts as handled when the task receives the next one, or ends.

        Args:
            timeout: Seconds after which the wait ends; by default it has no limit.

        Raises:
            TimedOut: No message came in time.
            ServiceDown: The agent has crashed.
        """
        if timeout is not None:
            timeout = length("timeout", timeout)
        return self._receive(self._adopt(), timeout)

    def __aiter__(self) -> Mailbox:
        return self

    async def __anext__(self) -> Message:
        """Return the next message; an ``async for`` loop ends with the agent."""
        return await self.receive()

    def send(
        self,
        to: str,
        body: Any = None,
        *misplaced: Never,
        type: str = "message",  # noqa: A002
        session: PeerSession | None = None,
    ) -> Message:
        """Send a message and return it; it arrives or is dropped at a later event.

        In `Agent.send`, the second argument is the type. Both take ``type=`` and ``body=``.

        Raises:
            ServiceDown: The agent has crashed.
            UnknownName: The address was never connected.
        """
        _refuse_type_before_body(body, misplaced)
        self._require_running()
        return self.network.send(self.name, to, type, body, session=session)  # type: ignore[no-any-return]

    def broadcast(
        self,
        body: Any = None,
        *misplaced: Never,
        type: str = "message",  # noqa: A002
        session: PeerSession | None = None,
    ) -> list[Message]:
        """Send a message to all `neighbours`: without a graph, all other agents and mailboxes."""
        _refuse_type_before_body(body, misplaced)
        return self._send_to_all(type, body, session)

    def request(
        self,
        to: str,
        body: Any = None,
        *,
        type: str = "request",  # noqa: A002
        timeout: Seconds | None = None,
        tries: int = 1,
        session: PeerSession | None = None,
    ) -> Coroutine[Any, Any, Message]:
        """Send a message and wait for the answer, which `reply` sends; see `Agent.request`.

        Without a `timeout`, a lost message leaves the request waiting forever. ``sim.run_async``
        reports this as a `DeadlockError`, but ``sim.run(until=60)`` does not.
        """
        request = OpenRequest(
            self.network, self.name, to, type, body, timeout=timeout, tries=tries, session=session
        )
        return self._request(self._adopt(), request)

    # -- Crash ---------------------------------------------------------------------------------

    def crash(self, reason: str = "crashed", *, durable: bool = False) -> None:
        """Crash the agent: its tasks end, and only `disk` remains.

        A task that calls this method itself ends at its next ``await``. Anything the agent sends
        afterwards is rejected. `Network.mailbox` reopens the mailbox for the restarted agent. The
        method does nothing if the agent has already crashed.

        Args:
            reason: The reason to record.
            durable: Whether `ram` survives, too.
        """
        if not self._is_open:
            return
        self._is_open = False
        lost = [*(current[0] for current in self._current.values() if current), *self._messages]
        self._current.clear()
        self._messages.clear()
        ended, self._life = self._life, self._life.end(durable=durable)
        self.network.dropped += len(lost)
        self._emit_change("idle", "failed", reason)
        self.network.report_dropped(lost, "receiver_failed")
        self._leave_sessions(ended, reason)
        terminate(self.sim, ended)
        self._report_exit(reason)

    kill = crash

    def stop(self, reason: str = "shutdown") -> None:
        """End the agent as a crash does; a supervisor does not restart it."""
        self.crash(reason)

    def restart(self) -> None:
        """Open the mailbox again, and start `main`."""
        self.open()

    # -- Endpoint ------------------------------------------------------------------------------

    @property
    def waiting(self) -> int:
        """The number of messages that the agent has not received or not finished."""
        return len(self._messages) + sum(map(bool, self._current.values()))

    def refusal(self, message: Message) -> str | None:  # noqa: ARG002  (the protocol requires it)
        """Return ``receiver_failed`` after a crash."""
        return None if self._is_open else "receiver_failed"

    def deliver(self, message: Message) -> None:
        """Put a message into the mailbox."""
        self._messages.append(message)
        for arrival in self._arrivals:
            trigger(arrival)

    def __repr__(self) -> str:
        return f"<Mailbox {self.name!r} {self._condition()}, {len(self._messages)} messages>"

    # -- Private -------------------------------------------------------------------------------

    def _is_running(self) -> bool:
        return self._is_open

    def _condition(self) -> str:
        return "open" if self._is_open else "failed"

    async def _live(
        self, main: Callable[[Mailbox], Coroutine[Any, Any, object]], life: Incarnation
    ) -> None:
        """Run `main`; a failure of the simulated system crashes the agent."""
        try:
            await main(self)
        except self.sim.failures as error:
            if not life.over:
                self.crash(error_name(error))

    def _require_running(self) -> None:
        """Make the running task a part of the agent; errors are those of `Participant`."""
        self._adopt()

    # `asyncio.gather` and others await a coroutine in a task of its own. What follows from the
    # message is then done by the task that has called `receive` or `request`.

    def _adopt(self) -> Any:
        """Make the running task or program a part of the agent, and return it."""
        running: Any = self.sim.telemetry.running
        if self._is_open and running.context.owner is self._life:
            return running
        super()._require_running()
        if _is_task(running):
            self.adopt(running)
            if self.node is not None:
                running.context = msgspec.structs.replace(running.context, node=self.node)
        return running

    async def _receive(self, caller: Any, timeout: float | None) -> Message:  # noqa: ASYNC109
        task = self._adopt()
        if caller is not task and _is_task(caller) and caller.is_alive:
            task = caller
        self._finish(task)
        until = None if timeout is None else self.sim.now + timeout
        while not self._messages:
            arrival = _Arrival(self)
            self._arrivals[arrival] = None
            timer = None if until is None else Timer(self.sim, until, arrival.give_up, last=True)
            try:
                await arrival
            finally:
                self._arrivals.pop(arrival, None)
                if timer is not None:
                    timer.cancel()
            if arrival.is_late and not self._messages:
                text = f"no message for {self.name!r} within {timeout:g} s"
                raise TimedOut(text)
        message = self._messages.popleft()
        if task not in self._current:
            task.when_ended(lambda _task: self._forget(task))
        previous = self._current.get(task)  # there is one if the task awaits two messages at once
        self._current[task] = message, self.network.moment()
        if previous is not None:
            self.network.finish(*previous)
        task.cause = message.cause
        if task.context.correlation_id != message.correlation_id:
            task.context = msgspec.structs.replace(
                task.context, correlation_id=message.correlation_id, attributes=message.attributes
            )
        return message

    async def _request(self, caller: Any, request: OpenRequest) -> Message:
        self._require_running()
        with request:
            while request.send():
                await request.answered
            answer = request.result()
        if _is_task(caller):
            caller.cause = answer.cause
        return answer

    def _finish(self, task: Any) -> None:
        """End the handling of the message that a task received last."""
        current = self._current.get(task)
        if current is not None:
            self._current[task] = None
            self.network.finish(*current)

    def _forget(self, task: Any) -> None:
        """End the handling of the last message of a task that has ended."""
        self._finish(task)
        self._current.pop(task, None)

    def _emit_change(self, before: str, after: str, reason: str) -> None:
        with self.sim.telemetry.context(node=self.node):
            self.sim.telemetry.emit(events.agent.StateChange(self.name, before, after, reason))


def _refuse_type_before_body(first: object, others: tuple[object, ...]) -> None:
    """Raise `TypeError` if a mailbox is given its arguments in the order of an `Agent`."""
    if others:
        raise TypeError(
            "Unlike an Agent, a Mailbox accepts the message type only as a keyword argument. "
            f"Pass type={first!r}, body={others[0]!r}."
        )


def _is_task(emitter: Any) -> bool:
    """Return whether an emitter is a task, without the import of asyncio."""
    return hasattr(emitter, "loop")


class _Arrival(DescribedWait):
    """The wait for a message; its description names the last one that was dropped."""

    def __init__(self, mailbox: Mailbox) -> None:
        Event.__init__(self, mailbox.sim)
        self._mailbox = mailbox
        self.is_late = False

    @property
    def description(self) -> str:
        """What the task waits for."""
        lost = self._mailbox.network.last_drop(self._mailbox.name)
        return f"a message for {self._mailbox.name!r}" + (f"; {lost}" if lost else "")

    @description.setter
    def description(self, words: str) -> None:
        """Ignore the value: the description follows the network."""

    def give_up(self) -> None:
        """End the wait without a message."""
        self.is_late = True
        trigger(self)
