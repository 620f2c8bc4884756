"""Descriptions of waits for deadlock messages, and waits for conditions and coroutines."""

from __future__ import annotations

from types import CoroutineType
from typing import TYPE_CHECKING, Any

import msgspec
from simpy.events import PENDING, Condition, Initialize, Process, Timeout
from simpy.resources.base import BaseResource, Get, Put
from simpy.resources.resource import Request, Resource

from foundation_lab._core import accelerated
from foundation_lab.simulation.kernel.events import GONE, Event
from foundation_lab.telemetry.context import MAIN

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable

    import simpy

    from foundation_lab.simulation.engine import Simulation


class DescribedWait(Event):
    """An event with a description for deadlock messages.

    Attributes:
        on_abandon: Undoes the wait of a virtual thread that never continues, as after a crash.
        timer: Ends such a thread's wait at its timeout.
    """

    on_abandon: Callable[[], None] | None = None
    timer: Any = None

    def __init__(self, env: object, description: str) -> None:
        self.env = env  # type: ignore[assignment]
        self._waiter = None
        self._value = PENDING
        self.description = description


class FaultWait(DescribedWait):
    """A wait that an injected fault imposes, so that no other work can end it."""


class WorkEnd(Event):
    """The end of work that advances by itself, although it has no timer, as on a shared core."""

    __slots__ = ()


def trigger(wait: DescribedWait | None) -> None:
    """Trigger an event, if there is one and it has not been triggered."""
    if wait is not None and wait._value is PENDING:
        wait.succeed()


class Blocked(msgspec.Struct, frozen=True):
    """A waiting process.

    Attributes:
        process: Name of the process.
        waiting_for: Description of what it waits for.
        where: Innermost line of its code, as ``file:line``.
    """

    process: str
    waiting_for: str
    where: str

    def __str__(self) -> str:
        """Return all three in one line."""
        return f"{self.process} waits for {self.waiting_for} ({self.where})"


def blocked(processes: Iterable[Any]) -> list[Blocked]:
    """Return what each living process waits for."""
    living = [process for process in processes if process.is_alive]
    ends = {rank: time for process in living[:1] for time, rank, _ in process.env._later}
    return [
        Blocked(process.name, _describe_wait(process, ends), innermost_line(process))
        for process in living
    ]


def _describe_wait(process: Any, ends: dict[int, float]) -> str:
    if type(process._target) is int:  # a number of seconds, without an event
        end = ends.get(process._target)
        return "nothing: it runs" if end is None else f"a timeout of {end - process.env.now:g} s"
    return describe_event(process.target)


def describe_event(event: simpy.Event | None) -> str:
    """Return a description of an event."""
    match event:
        case None:
            words = "nothing"
        case Initialize():
            words = "its start"
        case DescribedWait():
            words = event.description
        case Timeout():
            words = f"a timeout of {event._delay:g} s"
        case Process():
            words = f"the process {event.name} to end"
        case Condition():
            words = _describe_condition(event)
        case Put() | Get():
            words = _describe_request(event, event.resource)
        case _:
            words = "an event that " + ("is due" if event.triggered else "is not triggered")
    return words


def innermost_line(process: Process) -> str:
    """Return the line at which a process waits, inside every ``yield from``, as ``file:line``."""
    generator: Any = process._generator
    while hasattr(inner := getattr(generator, "gi_yieldfrom", None), "gi_frame"):
        if getattr(inner, "__qualname__", "").startswith(("AsyncWait.", "OpenRequest.")):
            break  # skip the engine's own frames: the line of the call is more useful
        generator = inner
    frame = getattr(generator, "gi_frame", None)
    if frame is None:
        return "unknown line"
    return f"{frame.f_code.co_filename}:{frame.f_lineno}"


def _describe_condition(event: Condition) -> str:
    word = "a condition on"
    if event._evaluate is Condition.all_events:
        word = "all of"
    elif event._evaluate is Condition.any_events:
        word = "any of"
    return f"{word} [{', '.join(describe_event(part) for part in event._events)}]"


def _describe_request(event: Put[Any] | Get[Any], resource: BaseResource[Any, Any]) -> str:
    kind = type(resource).__name__
    if isinstance(event, Request) and isinstance(resource, Resource):
        holders = ", ".join(map(_holder, resource.users)) or "no process"
        return (
            f"a slot of a {kind} (capacity {resource.capacity}, held by {holders}, "
            f"{len(resource.queue)} waiting)"
        )
    verb = "room in" if isinstance(event, Put) else "an item of"
    return f"{verb} a {kind} (capacity {resource.capacity:g})"


def _holder(request: Request) -> str:
    return MAIN if request.proc is None else request.proc.name


# -- Waiting for a condition -----------------------------------------------------------------------


class Changes:
    """Lets processes wait for conditions, which are checked again after each change."""

    __slots__ = ("_sim", "_waiting")

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self._waiting: list[DescribedWait] = []

    def until(self, condition: Callable[[], bool], what: str) -> Generator[Any, Any, None]:
        """Wait until a condition holds (``yield from``).

        Args:
            condition: Checked now and after each `notify`.
            what: Description of the condition, for deadlock messages.
        """
        while not condition():
            change = self._sim.wait(what)
            self._waiting.append(change)
            yield change

    @accelerated()
    def notify(self) -> None:
        """Make all waiting processes check their conditions again."""
        if self._waiting:
            waiting, self._waiting = self._waiting, []
            for change in waiting:
                change.succeed()


# -- Calls of coroutines ---------------------------------------------------------------------------


class FutureEnd(DescribedWait):
    """The end of a task or a future, with its result or its original exception.

    If nothing else refers to the future (`owned`), it is cancelled when the process stops waiting.
    """

    original = True

    def __init__(self, env: Any, future: Any, *, owned: bool) -> None:
        super().__init__(env, "the end of a task")
        self.future = future
        self._owned = owned
        future.add_done_callback(self._on_event)

    @property
    def description(self) -> str:
        """Description of the task or future."""
        name = getattr(self.future, "get_name", None)
        return "a future of asyncio" if name is None else f"the task {name()} to end"

    @description.setter
    def description(self, words: str) -> None:
        """Ignore the value: the description follows the task's name, which may change."""

    def abandon(self) -> None:
        """Cancel an owned task, because the process has stopped waiting."""
        self.defused = True
        if self._owned:
            self.future.cancel()

    def has_result(self) -> bool:
        """Return whether the task has succeeded, but the waiting process has not resumed yet."""
        future = self.future
        if future.done() and not future.cancelled() and future.exception() is None:
            self._on_event(future)
        return self._value is not PENDING and self._ok and self._waiter is not GONE

    def _on_event(self, future: Any) -> None:
        if self._value is not PENDING:
            return  # already triggered by `has_result`
        error = None
        try:
            value = future.result()
        except BaseException as raised:  # noqa: BLE001  (raised in the waiting process)
            error = raised
        if error is None:
            self.succeed(value)
        else:
            self.fail(error)


class AsyncWait:
    """A coroutine, a task or a future that a process yields to wait for it.

    A coroutine becomes a task called `name`.
    """

    def __init__(self, awaitable: Any, name: str | None = None) -> None:
        self._awaitable = awaitable
        self._name = name
        self.end: FutureEnd | None = None

    @classmethod
    def of(cls, target: Any) -> AsyncWait | None:
        """Return the call that a yielded value stands for, if any."""
        if isinstance(target, cls):
            return target
        return cls(target) if is_awaitable(target) else None

    def start(self, sim: Any) -> FutureEnd:
        """Start the task if necessary, and return its end."""
        if self.end is None:
            awaitable = self._awaitable
            if getattr(awaitable, "_asyncio_future_blocking", None) is not None:
                self.end = FutureEnd(sim, awaitable, owned=False)
            else:
                task = sim.task(_coroutine_of(awaitable), name=self._name)
                # The task ends with its caller or the run: asyncio must not report it.
                task._log_destroy_pending = False
                if hasattr(task, "emitter"):
                    task.emitter.is_call = True
                self.end = FutureEnd(sim, task, owned=True)
        return self.end

    def wait(self) -> Generator[Any, Any, Any]:
        """Wait for the result (``yield from``).

        An exception raised in the process during the wait cancels the task and propagates once the
        task has ended. If the task then fails, its exception is raised instead.
        """
        try:
            result = yield self
        except GeneratorExit:
            self._cancel()
            raise
        except BaseException as error:
            if self.end is None or self.end.processed:
                self._adopt_cause()
                raise
            latest = yield from self._ending(self.end, error)
            if latest is error:
                raise
            raise latest from error
        self._adopt_cause()
        return result

    # -- private -------------------------------------------------------------------------------

    def _ending(self, end: FutureEnd, error: BaseException) -> Generator[Any, Any, BaseException]:
        """Cancel the task, wait for its end, and return the exception to raise."""
        while not end.processed:
            self._cancel()
            try:
                yield end
            except GeneratorExit:
                raise
            except BaseException as other:  # noqa: BLE001  (it is raised once the task has ended)
                if not end.processed:
                    error = other
        self._adopt_cause()
        future = end.future
        failure = None if future.cancelled() else future.exception()
        return error if failure is None else failure

    def _cancel(self) -> None:
        if self.end is not None:
            self.end.defused = True
            self.end.future.cancel()

    def _adopt_cause(self) -> None:
        """Make the last event of the task a cause of what the process does next."""
        if self.end is not None:
            emitter = getattr(self.end.future, "emitter", None)
            process: Any = self.end.env._active_proc
            if emitter is not None and process is not None:
                process.cause = max(process.cause, emitter.cause)


class Ongoing:
    """Work that goes on by itself, such as a session of agents, and that can be awaited.

    A function that returns it has only started the work. So, unlike with other awaitables, a
    service that has called the function does not wait.
    """

    def wait(self) -> Generator[Any, Any, Any]:
        """Wait for the result (``yield from``)."""
        raise NotImplementedError


def is_awaitable(target: Any) -> bool:
    """Return whether an object is awaitable, such as a coroutine, a task or a future."""
    return target.__class__ is CoroutineType or hasattr(target, "__await__")


def _coroutine_of(awaitable: Any) -> Any:
    if hasattr(awaitable, "send"):
        return awaitable

    async def wait() -> Any:
        return await awaitable

    return wait()
