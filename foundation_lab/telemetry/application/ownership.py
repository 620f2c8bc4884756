"""Tracks which run or `lab.record` block each thread is working for.

A thread is in the scopes that it has entered itself. It is also a *helper* in the scopes of whoever
gave it its current work::

    with Scope("model"):
        Thread(target=load).start()   # for as long as the thread lives
        older_pool.submit(load)       # until this job returns; likewise in a `ThreadPool`
        jobs.put(item)                # from `jobs.get()` until that thread's next `get`

These three handovers are hooked while any scope is open. The hooks are on private functions that
never block, so they appear in no waiting thread's stack, which virtual time and assertions inspect.
They are looked up on first use. If a Python version lacks one, only that handover goes unseen, and
`listeners` treats the thread as a stranger.
"""

from __future__ import annotations

import queue
import sys
import threading
from collections import deque
from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final, Literal, Self
from weakref import WeakKeyDictionary, WeakValueDictionary

from foundation_lab.telemetry.real_threads import (
    after_fork,
    module_of,
    process_lock,
    stack_of,
    this_thread,
)

if TYPE_CHECKING:
    from collections.abc import Callable

Kind = Literal["turn", "model", "simulation", "simpy", "application", "quiet"]

_OPEN: Final[list[Scope]] = []
"""The open scopes of all threads, the newest last."""

_CHANGING: Final = process_lock()

# The attributes in which threads, jobs and queues keep the scopes that were handed over.
_GIVEN: Final = "_foundation_lab_scopes"
_TAKEN: Final = "_foundation_lab_item_scopes"

_EXECUTOR_MODULE: Final = "concurrent.futures.thread"
_POOL_MODULE: Final = "multiprocessing.pool"
_POOL_JOBS: Final[WeakValueDictionary[object, Any]] = WeakValueDictionary()
"""The pending results of that module's pools, by job number, which is all that a worker knows."""

_WITHHELD: Final[dict[int, list[Scope]]] = {}
"""The scopes that each thread does not hand over at present; see `without_helpers`."""


class Scope:
    """A block that owns the work of its thread. If it is entered again, it keeps its helpers.

    Attributes:
        thread: The thread that is in the block, or was last.
        on_handover: Called before another thread gets work.
    """

    def __init__(self, kind: Kind) -> None:
        self.kind = kind
        self.thread = this_thread()
        self.on_handover: Callable[[], object] | None = None

    def __enter__(self) -> Self:
        self.thread = this_thread()
        with _CHANGING:
            _install_hooks(has_threads=len(_threads()) > 1)
            _OPEN.append(self)
        return self

    def __exit__(self, *_: object) -> None:
        with _CHANGING:
            if self in _OPEN:  # a fork may have closed it
                _OPEN.remove(self)
                if not _OPEN:
                    _remove_hooks()


def scopes(kind: Kind | None = None) -> list[Scope]:
    """Return the open scopes that the calling thread is working for, the innermost last."""
    thread = this_thread()
    candidates = [each for each in _OPEN.copy() if kind in {None, each.kind}]
    own = [each for each in candidates if each.thread == thread]
    if len(own) == len(candidates):
        return own
    given = _given_to(thread)
    return [each for each in candidates if each in given and each.thread != thread] + own


def helpers_of(scope: Scope) -> list[int]:
    """Return the other threads that are working for a scope."""
    return [each for each in _threads().copy() if each != scope.thread and scope in _given_to(each)]


def without_helpers(progress: Callable[[float], object]) -> Callable[[float], object]:
    """Wrap a progress callback, so that the threads which it notifies do not become helpers."""

    def report(now: float) -> object:
        thread = this_thread()
        outer = _WITHHELD.get(thread)
        _WITHHELD[thread] = _OPEN.copy()
        try:
            return progress(now)
        finally:
            if outer is None:
                del _WITHHELD[thread]
            else:
                _WITHHELD[thread] = outer

    return report


def name_of(thread: int) -> str:
    """Return a thread's name, or its number if `threading` does not know it."""
    return getattr(_threads().get(thread), "name", str(thread))


def _threads() -> dict[int, threading.Thread]:
    """Return the living threads. The public way takes a lock, which a paused thread may hold."""
    active: dict[int, threading.Thread] | None = getattr(threading, "_active", None)
    return {each.ident or 0: each for each in threading.enumerate()} if active is None else active


def _given_to(thread: int) -> list[Scope]:
    # A pool's worker serves the thread that submitted its job, not the one that started it.
    carrier = _carrier(thread)
    return [*getattr(carrier, _GIVEN, ()), *getattr(carrier, _TAKEN, ())]


def _carrier(thread: int) -> object:
    """Return the job that a pool's worker is running, or else the thread's object."""
    for frame in stack_of(thread):
        if (
            frame.f_code.co_name == "run"
            and module_of(frame) == _EXECUTOR_MODULE
            and _is_job(frame.f_locals.get("self"))
        ):
            return frame.f_locals.get("self")
        if frame.f_code.co_name == "_worker" and module_of(frame) == _EXECUTOR_MODULE:
            return None
        if frame.f_code.co_name == "worker" and module_of(frame) == _POOL_MODULE:
            return _POOL_JOBS.get(frame.f_locals.get("job"), _threads().get(thread))
    return _threads().get(thread)


def _is_job(candidate: object) -> bool:
    return type(candidate) is _job_class()


@cache
def _job_class() -> type | None:
    try:
        return getattr(import_module(_EXECUTOR_MODULE), "_WorkItem", None)
    except (ImportError, RuntimeError):  # the module cannot be imported while Python exits
        return None


# -- Hooks -----------------------------------------------------------------------------------------


def _scopes_to_hand_over() -> list[Scope]:
    withheld = _WITHHELD.get(this_thread(), ())
    return [each for each in scopes() if each not in withheld]


def _handed_over() -> list[Scope]:
    current = _scopes_to_hand_over()
    for scope in current:
        if (notify := scope.on_handover) is not None:
            notify()
    return current


def _starting(start: Any) -> Any:
    def start_thread(bootstrap: Any, *arguments: Any, **options: Any) -> Any:
        if isinstance(thread := getattr(bootstrap, "__self__", None), threading.Thread):
            setattr(thread, _GIVEN, _handed_over())
        with _CHANGING:
            if _OPEN:
                _install_hooks(has_threads=True)
        return start(bootstrap, *arguments, **options)

    return start_thread


def _submitting(construct: Any) -> Any:
    def construct_job(job: Any, *arguments: Any, **options: Any) -> None:
        construct(job, *arguments, **options)
        setattr(job, _GIVEN, _handed_over())
        if hasattr(job, "_job"):
            _POOL_JOBS[job._job] = job

    return construct_job


_SENDERS: Final[WeakKeyDictionary[Any, dict[int, deque[list[Scope]]]]] = WeakKeyDictionary()
"""The scopes of queued items, by the queue's lock, which guards the entry, and the item's id."""


def _putting(put: Any) -> Any:
    def put_item(items: Any, item: object) -> None:
        put(items, item)
        if items._qsize() == 1 or items.not_empty not in _SENDERS:
            _SENDERS[items.not_empty] = {}  # the program may have removed items itself
        senders = _SENDERS.get(items.not_empty, {}).setdefault(id(item), deque())
        senders.append(_scopes_to_hand_over())

    return put_item


def _getting(get: Any) -> Any:
    def get_item(items: Any) -> Any:
        item = get(items)
        of_items = _SENDERS.get(items.not_empty, {})
        senders = of_items.get(id(item))
        given = senders.popleft() if senders else []
        if not senders:
            of_items.pop(id(item), None)
        if (carrier := _carrier(this_thread())) is not None:
            setattr(carrier, _TAKEN, given)
        return item

    return get_item


_Hook = tuple[Any, str, Any, Any]
"""A module or class, the name of a function in it, that function, and its replacement."""

_INSTALLED: Final[list[_Hook]] = []


@cache
def _thread_hooks() -> list[_Hook]:
    return [
        *_hooks(threading, _start_new_thread=_starting),
        *_hooks(threading, _start_joinable_thread=_starting),  # from Python 3.13
        *_hooks(_job_class(), __init__=_submitting),
    ]


@cache
def _queue_hooks() -> list[_Hook]:
    return [
        hook
        for kind in (queue.Queue, queue.LifoQueue, queue.PriorityQueue)
        # gevent replaces them with classes that cannot be patched.
        if kind.__module__ == "queue" and hasattr(kind, "_qsize")
        for hook in _hooks(kind, _put=_putting, _get=_getting)
    ]


def _hooks(place: object, **wrappers: Callable[[Any], Any]) -> list[_Hook]:
    """Return the hooks for some functions of a module or class, or none if any is missing."""
    functions = getattr(place, "__dict__", {})
    if not wrappers.keys() <= functions.keys():
        return []
    return [
        (place, name, functions[name], wrap(functions[name])) for name, wrap in wrappers.items()
    ]


@cache
def _constructor_hook(kind: type) -> _Hook:
    construct = vars(kind)["__init__"]
    return kind, "__init__", construct, _submitting(construct)


def _pool_hooks() -> list[_Hook]:
    """Return the hooks for `ThreadPool`, if the program has imported it."""
    module = sys.modules.get(_POOL_MODULE)
    kinds = [getattr(module, name, None) for name in ("ApplyResult", "IMapIterator")]
    return [_constructor_hook(kind) for kind in kinds if kind is not None]


def _install_hooks(*, has_threads: bool) -> None:
    """Install the missing hooks. Without other threads, a queue is only a data structure."""
    between_threads = _queue_hooks() + _pool_hooks() if has_threads else []
    for place, name, original, hook in _thread_hooks() + between_threads:
        if getattr(place, name) is original:  # another library's patch stays
            setattr(place, name, hook)
            _INSTALLED.append((place, name, original, hook))


def _remove_hooks() -> None:
    while _INSTALLED:
        place, name, original, hook = _INSTALLED.pop()
        if getattr(place, name) is hook:
            setattr(place, name, original)
    if _SENDERS:
        _SENDERS.clear()


def _close_scopes_of_other_threads() -> None:
    for scope in set(_OPEN).difference(scopes()):
        while scope in _OPEN:
            scope.__exit__()


after_fork(_close_scopes_of_other_threads)
