"""Thread primitives that stay real in virtual time, which replaces those of `threading`."""

from __future__ import annotations

import _thread
import os
import sys
import threading
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from types import FrameType


def _original(name: str) -> Any:
    """Return a name of `_thread` as it was before gevent, whose greenlets share one thread."""
    saved = getattr(sys.modules.get("gevent.monkey"), "saved", {})
    return saved.get("_thread", {}).get(name, getattr(_thread, name))


this_thread: Final[Callable[[], int]] = _original("get_ident")

start_thread: Final = _thread.start_new_thread
new_lock: Final = _thread.allocate_lock
acquire_really: Final = _thread.LockType.acquire

_RLOCK: Final[Any] = getattr(_thread, "RLock", None) or type(threading.RLock())  # undocumented
_acquire: Final = _original("LockType").acquire
_NEVER_FREE: Final = _original("allocate_lock")()
_acquire(_NEVER_FREE)


class RealLock(_RLOCK):  # type: ignore[misc]
    """A reentrant lock that keeps its methods when virtual time patches those of its base."""

    __enter__, __exit__ = _RLOCK.__enter__, _RLOCK.__exit__


def process_lock() -> RealLock:
    """Return a lock for a module's state. It is free in a forked process."""
    lock = RealLock()
    after_fork(lambda: lock._is_owned() or lock._at_fork_reinit())
    return lock


def after_fork(reset: Callable[[], object]) -> None:
    """Call a function in each forked process, where only the forking thread lives on."""
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=reset)


def nap(seconds: float) -> None:
    """Let other threads run for some real time."""
    _acquire(_NEVER_FREE, timeout=seconds)


def stack_of(thread: int) -> Iterator[FrameType]:
    """Yield a thread's frames, the innermost first; none if it has ended."""
    frame = sys._getframe(1) if thread == this_thread() else _innermost_frame(thread)
    while frame is not None:
        yield frame
        frame = frame.f_back


def place_of(thread: int) -> object:
    """Return the instruction that another thread is at; it stays equal while that is blocked."""
    frame = _innermost_frame(thread)
    return frame and (frame.f_code, frame.f_lasti)


def module_of(frame: FrameType | None) -> str:
    """Return the name of the module whose code a frame runs."""
    return "" if frame is None else str(frame.f_globals.get("__name__"))


def _innermost_frame(thread: int) -> FrameType | None:
    return sys._current_frames().get(thread)


# -- Writing to a recorder -------------------------------------------------------------------------


EMITTING: Final[Any] = _RLOCK()
"""Held while an event is emitted or the recorder is read, because real threads emit at any time."""

after_fork(lambda: EMITTING._at_fork_reinit())  # noqa: PLW0108  (Windows lacks the method)

_BUS_MODULES: Final = frozenset({"foundation_lab.telemetry.bus", "foundation_lab.telemetry.sink"})
_RUN_LOOP: Final = "foundation_lab.simulation.kernel.run_loop"
_WRITER_POLLS: Final = 10_000
"""Milliseconds to wait for a write, which takes far less even if it spills events to disk."""


class WriteGuard:
    """A lock for a simulation's recorder, which costs nothing until a second thread emits.

    Attributes:
        home: The thread that runs the simulation, and writes without a lock at first.
        is_shared: Whether all threads must use the guard from now on.
    """

    def __init__(self) -> None:
        self.home: int | None = None
        self.is_shared = False
        self._is_held: list[None] = []

    def share(self, close_fast_path: Callable[[], object]) -> None:
        """Make all writes take the lock, and wait for the end of one that has begun without it."""
        if self.is_shared:
            return
        RealLock.__enter__(EMITTING)
        try:
            self.is_shared = True
            for _ in range(_WRITER_POLLS):
                close_fast_path()  # each time, since the other thread may just be opening it
                if self.home in {None, this_thread()} or not _may_be_writing(self.home or 0):
                    return
                nap(0.001)
        finally:
            RealLock.__exit__(EMITTING, None, None, None)

    def __enter__(self) -> None:
        if self.is_shared:
            RealLock.__enter__(EMITTING)
            self._is_held.append(None)

    def __exit__(self, *_: object) -> None:
        if self._is_held and EMITTING._is_owned():
            self._is_held.pop()
            RealLock.__exit__(EMITTING, None, None, None)


def _may_be_writing(thread: int) -> bool:
    for depth, frame in enumerate(stack_of(thread)):
        module = module_of(frame)
        if module == _RUN_LOOP or frame.f_code is WriteGuard.share.__code__:
            break
        is_stamping = module in _BUS_MODULES and (depth == 0 or frame.f_code.co_name == "_write")
        if is_stamping or module.startswith("foundation_lab.recording."):
            return True
    return False
