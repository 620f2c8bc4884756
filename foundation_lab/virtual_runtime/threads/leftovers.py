"""Records the threads that a test left running, and that were therefore stopped or paused.

A later test may rely on such a thread. `testing.clocks.stopped_threads` decides from these
records whether it does. They keep no object of the application alive.
"""

from __future__ import annotations

import asyncio
import gc
import sys
import threading
from array import array
from collections import deque
from collections.abc import Iterable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from itertools import chain
from queue import Queue
from traceback import walk_stack
from types import CodeType
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakSet, ref

from foundation_lab._user_code.bytecode import with_inner_code
from foundation_lab._user_code.own_code import PRODUCT
from foundation_lab.simulation.checks.user_code import UserCode
from foundation_lab.virtual_runtime.tasks.tasks import OURS, is_user_code
from foundation_lab.virtual_runtime.threads.reachability import ids_in_use

if TYPE_CHECKING:
    from types import FrameType

    from foundation_lab.virtual_runtime.threads.body import ThreadBody

LEFTOVERS: Final[deque[Leftover]] = deque(maxlen=256)
"""The latest records. Each negative check reads all of them, so their number is limited."""

RESTARTED: Final[WeakSet[CodeType]] = WeakSet()
"""The origins that started a thread again after one was left over: each test gets its own."""

_NAMES_IN_CODE: Final[dict[frozenset[CodeType], set[str]]] = {}
"""Event names by the code that a thread was running. A suite may leak it in every test."""

_HOLDERS: Final = (asyncio.Future, asyncio.Handle, Future, Queue, threading.Event, threading.Thread)


class Leftover:
    """The record of a thread, made just before it is stopped or paused.

    Attributes:
        name: The name of the thread.
        origin: Identifies the threads that do the same job; see `note_start`.
        events: The names of the events that it has emitted, or that appear in its code.
        waits_for_jobs: Whether it acts only on the items of a queue.
    """

    def __init__(self, body: ThreadBody, thread: threading.Thread | None) -> None:
        frames = body.frames()
        self.name: str = body.process.name
        self.origin = body.origin
        self._file = _file_of(thread)
        tasks = [] if body.loop is None else list(asyncio.all_tasks(body.loop))
        self.events = _emitted_by(body) | events_in_code(thread, frames, tasks)
        self._queue = awaited_queue(frames)
        self._owner = _owner_with_state(frames)
        self._is_discarded = False
        self._backlog = 0
        self.waits_for_jobs = self._queue is not None and not body.emits_on_timeouts
        self.forget_jobs()

    @property
    def queue(self) -> Any:
        """The queue on which the thread waited, or ``None`` if there is none any more."""
        return None if self._queue is None else self._queue()

    @property
    def is_restarted(self) -> bool:
        """Whether the application starts such a thread whenever it needs one."""
        return self.origin in RESTARTED

    def resembles(self, thread: threading.Thread) -> bool:
        """Return whether another thread is a daemon whose function is in the same file."""
        return thread.daemon and _file_of(thread) == self._file

    def shares_its_queue(self, thread: threading.Thread) -> bool:
        """Return whether another thread refers to its queue."""
        return any(each is self.queue for each in References([thread]).objects)

    def forget_jobs(self) -> None:
        """Ignore the items that are in its queue now."""
        self._backlog = _length(self.queue)

    def has_new_jobs(self) -> bool:
        """Return whether its queue has grown."""
        return _length(self.queue) > self._backlog

    def is_discarded(self) -> bool:
        """Return whether it served an object, such as a mailer, that no code can use any more."""
        if self._owner is not None and id(self._owner()) not in ids_in_use():
            self._is_discarded, self._owner = True, None
        return self._is_discarded


def remember(body: ThreadBody, thread: threading.Thread | None) -> Leftover:
    """Return the record of a thread, and keep it if the thread can emit events."""
    leftover = Leftover(body, thread)
    if leftover.events:
        LEFTOVERS.append(leftover)
    return leftover


def events_in_code(thread: object, frames: list[FrameType], tasks: Sequence[Any] = ()) -> set[str]:
    """Return the event names in the user's code that a thread and its tasks run or call."""
    running = [frame.f_code for frame in frames if _is_of_the_user(frame.f_code)]
    running += [frame.f_code for task in tasks for frame in task.get_stack(limit=1)]
    if (key := frozenset(running)) not in _NAMES_IN_CODE:
        called = References([thread, *tasks]).called_from(running)
        _NAMES_IN_CODE[key] = set().union(*map(_event_names_in, called))
    return _NAMES_IN_CODE[key]


def has_queued_job(frames: list[FrameType]) -> bool:
    """Return whether a thread is about to get an item from a queue."""
    queue = awaited_queue(frames)
    return queue is not None and _length(queue()) > 0


def awaited_queue(frames: list[FrameType]) -> ref[Any] | None:
    """Return a reference to the queue on which a thread waits, if it does."""
    for frame in frames:
        if frame.f_globals.get("__name__") == "queue" and frame.f_code.co_name == "get":
            return ref(frame.f_locals["self"])
    return None


def note_start(body: ThreadBody, thread: object, paused: Iterable[ThreadBody]) -> None:
    """Set the origin of a new thread: the user's function that it runs, or that starts it."""
    callers = (frame.f_code for frame, _ in walk_stack(sys._getframe()))
    body.origin = next(filter(_is_of_the_user, chain([_entry_of(thread)], callers)), None)
    earlier = [each.origin for each in LEFTOVERS] + [each.origin for each in paused]
    if body.origin is not None and body.origin in earlier:
        RESTARTED.add(body.origin)


class References(UserCode):
    """The user's code and objects that some threads, tasks or callbacks refer to.

    Attributes:
        objects: Everything that was reached.
    """

    def __init__(self, roots: list[Any]) -> None:
        self.objects: list[Any] = []
        super().__init__(roots, None)

    def called_from(self, running: list[CodeType]) -> set[CodeType]:
        """Return some code and the functions that it names, but not their other class members."""
        called: set[CodeType] = set()
        pending = set(running)
        while pending:
            called |= {inner for code in pending for inner in with_inner_code(code)}
            names = {name for code in called for name in (*code.co_names, *code.co_freevars)}
            pending = {each.__code__ for each in self.functions if each.__name__ in names} - called
        return called

    def _parts_of(self, value: Any) -> Iterable[object]:
        self.objects.append(value)
        kind = type(value)
        if issubclass(kind, _HOLDERS):
            return gc.get_referents(value)
        if str(kind.__module__).startswith(PRODUCT):  # a simulation leads to every other thread
            return ()
        return super()._parts_of(value)


def _file_of(thread: threading.Thread | None) -> str | None:
    entry = _entry_of(thread)
    return None if entry is None else entry.co_filename


def _entry_of(thread: object) -> CodeType | None:
    function = getattr(thread, "_target", None) or getattr(thread, "run", None)
    while isinstance(function, partial):
        function = function.func
    code = getattr(function, "__code__", None)
    return code if isinstance(code, CodeType) else None


def _is_of_the_user(code: CodeType | None) -> bool:
    path = OURS if code is None else code.co_filename
    return is_user_code(path) and not path.startswith(OURS)


def _emitted_by(body: ThreadBody) -> set[str]:
    """Return the names of a thread's latest events, as far as they are in memory."""
    if not body.emissions:
        return set()
    recorder = body.scheduler.sim.recorder
    with recorder.deferring_mismatches():
        names, kinds = list(recorder.tables), array(recorder.kind.typecode)
        kinds.frombytes(bytes(recorder.kind.read()))
    rows = (sequence - recorder.first for sequence in chain.from_iterable(body.emissions))
    return {names[kinds[row]] for row in rows if 0 <= row < len(kinds)}


def _event_names_in(code: CodeType) -> list[str]:
    """Return the dotted strings of a function that calls `emit` or `span`, as event names."""
    texts = [each for each in code.co_consts if isinstance(each, str)]
    dotted = [text for text in texts if "." in text and all(map(str.isidentifier, text.split(".")))]
    endings = [""] if "emit" in code.co_names else []
    endings += [".start", ".stop", ".exception"] if "span" in code.co_names else []
    return [text + ending for text in dotted for ending in endings]


def _length(queue: Any) -> int:
    if isinstance(queue, Queue):
        return queue._qsize()  # `qsize` takes a lock, which a stopped thread may hold
    return 0 if queue is None else int(queue.qsize())


def _owner_with_state(frames: list[FrameType]) -> ref[Any] | None:
    """Return the object whose method the thread runs, if it has a collection for the thread's jobs.

    Without one, the jobs come from elsewhere, so the thread is of use even if its owner is garbage.
    """
    owners = [each.f_locals.get("self") for each in frames if _is_of_the_user(each.f_code)]
    with suppress(IndexError, TypeError):  # no method, or an object with `__slots__`
        state = [value for name, value in vars(owners[-1]).items() if name != "_kwargs"]
        if any(isinstance(value, list | dict | set | deque | Queue) for value in state):
            return ref(owners[-1])
    return None
