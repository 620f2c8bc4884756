"""Patches that tell a simulation when real threads start and wait; see `real_threads`.

Events, queues, futures and timers all wait for a lock in the end. So it is enough to replace the
methods of locks, and the two waits that bypass them: `queue.SimpleQueue.get` and `Thread.join`.
"""

from __future__ import annotations

import _thread
import queue
import sys
import threading
from _queue import Empty, SimpleQueue
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import wraps
from types import FrameType
from typing import Any, Final, Protocol

from foundation_lab.virtual_runtime.patching.dispatch import call_for_the_application, real
from foundation_lab.virtual_runtime.patching.originals import TOOLS, c_api, running_thread
from foundation_lab.virtual_runtime.patching.patches import (
    MethodsInC,
    Patch,
    SharedBlock,
    replaced,
    replaced_below_mocks,
)

_MACHINERY: Final = frozenset({"threading", "queue", "concurrent", "importlib"})
"""Packages that start threads and wait on behalf of their callers."""

_REAL_TIME_PACKAGES: Final = TOOLS | {
    *("foundation_lab", "asyncio", "subprocess", "multiprocessing", "loky", "distributed"),
    *("logging", "tqdm", "rich", "IPython"),
}
"""Packages whose threads and waits stay in real time."""


class Participant(Protocol):
    """A real thread that runs a simulation, or is on its clock."""

    def start(self, thread: threading.Thread, start: Callable[[], None]) -> None:
        """Start another thread with the function `start`."""

    def wait(self, is_ready: Callable[[], bool], timeout: float | None) -> bool:
        """Wait for a condition that any thread may check; return false after the timeout."""

    def time_of_timeouts(self) -> float:
        """Return the time from which the standard library calculates the rest of a timeout."""


PARTICIPANTS: Final[dict[int, Participant]] = {}
"""The participants by the identifier of their thread."""


def _start_patches() -> Iterator[Patch]:
    original_start = threading.Thread.start

    @wraps(original_start)
    def start(thread: threading.Thread) -> None:
        starter = _participant()
        serves_processes = type(thread).__module__ == "concurrent.futures.process"
        if starter is None or serves_processes:
            original_start(thread)
        else:
            starter.start(thread, lambda: original_start(thread))

    yield threading.Thread, "start", start


def _wait_patches() -> Iterator[Patch]:
    original_join = threading.Thread.join

    @wraps(original_join)
    def join(thread: threading.Thread, timeout: float | None = None) -> None:
        waiter = _participant()
        if waiter is None or thread is threading.current_thread():
            original_join(thread, timeout)
        elif waiter.wait(lambda: not thread.is_alive(), timeout):
            original_join(thread)

    yield threading.Thread, "join", join
    yield threading, "_time", _time_of_timeouts
    yield queue, "time", _time_of_timeouts
    if c_api is not None:
        yield MethodsInC(SimpleQueue), "get", _get
        for kind, acquire in _ACQUIRERS.items():
            yield from ((MethodsInC(kind), name, acquire) for name in ("acquire", "__enter__"))


watched_starts: Final = SharedBlock(lambda: replaced_below_mocks(_start_patches()))
"""A context manager in which participants are told of the threads that they start."""

watched_waits: Final = SharedBlock(lambda: replaced(_wait_patches()))
"""A context manager in which participants are told of their waits. It slows down all locks."""


def _acquirer(acquire_really: Any, is_free: Callable[[Any], bool]) -> Callable[..., bool]:
    """Return a replacement for a lock's `acquire`, with which participants wait in virtual time."""

    def acquire(lock: Any, blocking: bool = True, timeout: float = -1) -> Any:  # noqa: FBT001, FBT002
        if not (blocking and (timeout == -1 or timeout > 0)):
            return acquire_really(lock, blocking, timeout)
        while not acquire_really(lock, blocking=False):
            waiter = _participant()
            if waiter is None:
                return acquire_really(lock, blocking, timeout)
            if not waiter.wait(lambda: is_free(lock), None if timeout == -1 else timeout):
                return False
        return True

    return acquire


_ACQUIRERS: Final = {
    _thread.LockType: _acquirer(_thread.LockType.acquire, lambda lock: not lock.locked()),
    # Before Python 3.14, only its text tells whether another thread holds a reentrant lock.
    _thread.RLock: _acquirer(_thread.RLock.acquire, lambda lock: "<unlocked" in repr(lock)),
}
_original_get: Final[Any] = SimpleQueue.get


def _get(items: Any, block: bool = True, timeout: float | None = None) -> Any:  # noqa: FBT001, FBT002
    while block and (timeout is None or timeout > 0) and (waiter := _participant()):
        with suppress(Empty):
            return _original_get(items, block=False)
        block = waiter.wait(lambda: not SimpleQueue.empty(items), timeout)
    return _original_get(items, block, timeout)


def _time_of_timeouts() -> Any:
    waiter = _participant()
    return real("monotonic") if waiter is None else waiter.time_of_timeouts()


def _participant() -> Participant | None:
    """Return this thread's participant, unless the caller is a package that stays in real time."""
    participant = PARTICIPANTS.get(running_thread())
    caller: FrameType | None = sys._getframe(1).f_back
    while participant is not None and caller is not None:
        if caller.f_code is call_for_the_application.__code__:
            break
        package = str(caller.f_globals.get("__name__")).partition(".")[0]
        if package not in _MACHINERY:
            return None if package in _REAL_TIME_PACKAGES else participant
        caller = caller.f_back
    return participant
