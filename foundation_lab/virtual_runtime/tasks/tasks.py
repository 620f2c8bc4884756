"""Tasks and futures of the virtual loop, whose hashes are sequential numbers.

asyncio keeps tasks in sets, and cancels, awaits and gathers them in the order of a set. Sequential
hashes make this order the same in every run.
"""

from __future__ import annotations

import asyncio
import sys
import weakref
from contextvars import ContextVar
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Self

from foundation_lab.simulation.component import returns
from foundation_lab.simulation.kernel.frames import frames_awaiting
from foundation_lab.simulation.kernel.holds import hold_for, inherited_by_work_of
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.waiting import Blocked, describe_event
from foundation_lab.simulation.kernel.withdrawal import requeue, withdraw
from foundation_lab.telemetry.context import UNRECORDED, Context

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable, Iterator
    from types import FrameType

    import simpy

    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop


class TaskEmitter(weakref.ref[Any]):
    """A task as seen by the telemetry bus; see `foundation_lab.telemetry.context.Emitter`.

    It is a weak reference: a task without other references is destroyed at once, and reports an
    exception that was never retrieved. Subclassing the reference saves an object per task, and much
    of the garbage collector's work.

    Attributes:
        loop: The loop of the task.
        name: The name of the task.
        cause: The last event of the task; initially that of its starter.
        starter: Weak reference to the process or task emitter that started the task.
        is_call: Whether the starter waits for the task, which then works on its behalf.
        origin: Number of the emitter in the recorder.
    """

    __slots__ = (
        "__weakref__",
        "_context",
        "cause",
        "is_call",
        "loop",
        "name",
        "origin",
        "starter",
    )

    loop: VirtualLoop
    name: str
    cause: int
    origin: int
    starter: weakref.ref[Any]
    is_call: bool

    __eq__ = object.__eq__
    __hash__ = object.__hash__

    @classmethod
    def of(cls, owner: Any, loop: VirtualLoop, name: str) -> Self:
        """Return the emitter of a task or a server, with the context of its starter."""
        emitter = cls(owner)
        starter: Any = loop.sim.active_process
        if starter.__class__ is cls:
            emitter._context = starter._context
        else:
            starter = loop.sim.telemetry.running
            emitter._context = inherited_by_work_of(starter)
        emitter.starter = weakref.ref(starter)
        emitter.is_call = False
        emitter.loop = loop
        emitter.name = name
        emitter.cause = starter.cause
        emitter.origin = UNRECORDED
        return emitter

    @property
    def context(self) -> Context:
        """Telemetry context (node, correlation id, span) of the task."""
        return self._context

    @context.setter
    def context(self, context: Context) -> None:
        self._context = context
        self.origin = UNRECORDED

    @property
    def is_alive(self) -> bool:
        """Whether the task has not ended."""
        task = self()
        return task is not None and not task.done()

    def interrupt(self, cause: object = None) -> None:
        """Cancel the task, for example when a slot that it holds is taken away."""
        task = self()
        if isinstance(task, Task):
            task.cancel(f"interrupted: {cause!r}")

    def when_ended(self, call: Callable[[Any], object]) -> None:
        """Call a function when the task ends."""
        task: Any = self()
        for callback, _ in task._callbacks or ():
            if getattr(callback, "func", None) is _WAIT_FOR:
                self.is_call = True
        task.add_done_callback(call)

    def forget(self, call: Callable[[Any], object]) -> None:
        """Remove a function passed to `when_ended`."""
        task = self()
        if task is not None:
            task.remove_done_callback(call)

    def new_owner(self, thing: object) -> Any:
        """Return the new owner of a thing that the task held at its end; see `new_owner_of`."""
        task, starter = self(), self.starter()
        if task is None or task.cancelled() or task._exception is not None:
            return None
        if not isinstance(starter, Process | TaskEmitter):
            return None  # the main program
        return starter if self.is_call or returns(task.result(), thing) else None

    def __repr__(self) -> str:
        """Return the name of the task in one line."""
        return f"<TaskEmitter {self.name!r}>"


_WAIT_FOR: Final = getattr(asyncio.tasks, "_release_waiter", asyncio.wait_for)
"""The callback that identifies tasks made by `asyncio.wait_for` on Python 3.11."""

EMITTER: Final[ContextVar[TaskEmitter | None]] = ContextVar("foundation_lab_emitter", default=None)
"""The emitter on whose behalf a callback runs: that of the task that scheduled it."""


class Task(asyncio.Task[Any]):
    """A task with a number and an emitter.

    Both are set before asyncio's own constructor runs, which needs the hash and may take the first
    step; see `VirtualLoop.create_task`. A constructor in Python would be a tenth of the cost of a
    task.
    """

    __slots__ = ("emitter", "number")

    emitter: TaskEmitter
    number: int

    @property
    def name(self) -> str:
        """Name of the task."""
        return self.emitter.name

    def set_name(self, value: object) -> None:
        """Rename the task; its later events have the new name."""
        super().set_name(value)
        self.emitter.name = str(value)
        self.emitter.origin = UNRECORDED

    def __hash__(self) -> int:
        return self.number


class Future(asyncio.Future[Any]):
    """A future that gets its number when it is first put into a set."""

    _number: int

    def __hash__(self) -> int:
        try:
            return self._number
        except AttributeError:
            numbers: Iterator[int] = self.get_loop().numbers  # type: ignore[attr-defined]
            self._number = next(numbers)
            return self._number


def cancel_unless_done(task: asyncio.Task[Any], error: BaseException) -> None:
    """Cancel a task at its next wait, unless its last cancellation was revoked.

    `asyncio.timeout` and task groups revoke cancellations.
    """
    if task.cancelling():
        task.cancel(*error.args)
        task.uncancel()


class EventFuture(Future):
    """The future of an event of the simulation.

    If the future or the task that awaits it is cancelled, a request, a get or a put is withdrawn,
    even if it was granted at this very instant: no slot is kept and no item lost. ``async with``
    waits for a request and releases the slot at the end of the block.
    """

    def __init__(self, event: simpy.Event, loop: VirtualLoop) -> None:
        super().__init__(loop=loop)
        requeue(event)
        self.event = event
        if event.callbacks is None:
            self._follow(event)
        else:
            event.callbacks.append(self._follow)

    def __await__(self) -> Generator[Any, None, Any]:
        """Wait for the event.

        Raises:
            BaseException: The original exception of a failed event.
        """
        try:
            return (yield from super().__await__())
        except asyncio.CancelledError:
            withdraw(self.event)
            raise

    def cancel(self, msg: object = None) -> bool:
        """Withdraw the event; return whether it was still pending."""
        cancelled = super().cancel(msg)
        if cancelled:
            withdraw(self.event)
        return cancelled

    async def __aenter__(self) -> Any:
        return await self

    async def __aexit__(self, *_: object) -> None:
        withdraw(self.event)

    def _follow(self, event: simpy.Event) -> None:
        if not event.ok:
            event.defused = True
        if not self.done():
            settle(self, event.value, None if event.ok else event.value)


class Numbered:
    """A set of weak references in order of insertion."""

    def __init__(self) -> None:
        self._known: dict[weakref.ref[Any], None] = {}

    def add(self, thing: Any) -> None:
        """Add an object."""
        self._known[weakref.ref(thing, self._forget)] = None

    def discard(self, thing: Any) -> None:
        """Remove an object."""
        self._known.pop(weakref.ref(thing), None)

    def clear(self) -> None:
        """Remove all objects."""
        self._known.clear()

    def __len__(self) -> int:
        return len(self._known)

    def __iter__(self) -> Any:
        return iter([thing for known in list(self._known) if (thing := known()) is not None])

    def _forget(self, known: weakref.ref[Any]) -> None:
        self._known.pop(known, None)


def settle(future: asyncio.Future[Any], value: Any, error: BaseException | None) -> None:
    """Set the result or the exception of a future."""
    if error is None:
        future.set_result(value)
    elif isinstance(error, asyncio.CancelledError):
        future.cancel(*error.args)
    elif isinstance(error, StopIteration):  # a coroutine cannot raise it
        future.set_exception(RuntimeError(f"The awaited event failed with {error!r}"))
    else:
        future.set_exception(error)


# -- Descriptions of waits -------------------------------------------------------------------------


OURS: Final = str(Path(__file__).parents[2])
ASYNCIO: Final = str(Path(asyncio.__file__).parent)


def blocked_tasks(tasks: Iterable[Any]) -> list[Blocked]:
    """Return what each task waits for."""
    return [Blocked(task.get_name(), describe_wait(task), line_of_task(task)) for task in tasks]


def line_of_task(task: Any) -> str:
    """Return the innermost line of user code at which a task waits, as ``file:line``."""
    frames = list(frames_awaiting(task.get_coro()))
    users = [frame for frame in frames if _is_users(frame)]
    own = [frame for frame in users if is_user_code(frame.f_code.co_filename)]
    found = own or users or frames
    return _line(found[-1] if found else None)


def is_user_code(place: str) -> bool:
    """Return whether a path belongs to a test or the code under test, and not to a library."""
    return "site-packages" not in place and not place.startswith(_libraries())


@cache
def _libraries() -> tuple[str, ...]:
    import sysconfig  # noqa: PLC0415  (only for failures)

    paths = sysconfig.get_paths()
    return (paths["stdlib"], paths["purelib"], paths["platlib"], "<")


def calling_line() -> str:
    """Return the innermost running line of user code, as ``file:line``."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and not _is_users(frame):
        frame = frame.f_back
    return _line(frame)


def describe_wait(task: Any) -> str:
    """Return a description of what a task waits for."""
    if isinstance(task, Task) and (hold := hold_for(task.emitter.context)).is_on:
        return hold.description
    return _describe_awaited(task)


def _describe_awaited(task: Any) -> str:
    future = task._fut_waiter
    event = getattr(future, "event", None)
    if event is not None:
        return describe_event(event)
    if isinstance(future, asyncio.Task):
        return f"the task {future.get_name()} to end"
    if hasattr(future, "_children"):  # what `asyncio.gather` returns
        return f"all of [{_names(future._children)}]"
    frames = list(frames_awaiting(task.get_coro()))
    called = None
    for frame in reversed(frames):
        if _is_users(frame):
            break
        called = frame
    if called is None:
        return "its turn" if future is None else "a future that is not done"
    name = called.f_code.co_qualname
    if name == "TaskGroup.__aexit__":
        return f"the tasks of a group: {_names(called.f_locals['self']._tasks)}"
    return f"asyncio's {name}"


def _names(futures: Iterable[Any]) -> str:
    left = [future for future in futures if not future.done()]
    return ", ".join(f.get_name() if isinstance(f, asyncio.Task) else "a future" for f in left)


def _is_users(frame: FrameType) -> bool:
    return not frame.f_code.co_filename.startswith((ASYNCIO, OURS))


def _line(frame: FrameType | None) -> str:
    if frame is None:
        return "unknown line"
    return f"{frame.f_code.co_filename}:{frame.f_lineno}"
