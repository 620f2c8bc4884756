"""Handles locks created before virtual time, such as a module-level ``threading.Lock()``.

Such a lock is implemented in C and sees only one real thread. A `Lock` would block all virtual
threads when one of them waits for it, and an `RLock` would admit all of them. These locks can be
anywhere, including third-party libraries and the standard library, so the methods of both classes
are patched.

The real lock still determines whether it is free, and real threads use it as before.
"""

from __future__ import annotations

import _thread
import sys
import threading
from collections.abc import Callable, Iterator
from functools import partial, wraps
from types import FrameType
from typing import Any, Final

from foundation_lab.telemetry.real_threads import acquire_really
from foundation_lab.virtual_runtime.patching.originals import TOOLS, c_api
from foundation_lab.virtual_runtime.patching.patches import MethodsInC, Patch, StoredMethod
from foundation_lab.virtual_runtime.real_io.poller import poller_of
from foundation_lab.virtual_runtime.threads.held_locks import (
    for_this_thread,
    holder_of,
    note_holder,
)
from foundation_lab.virtual_runtime.threads.locks import VirtualLock, running_body
from foundation_lab.virtual_runtime.threads.real_loops import OlderLoop
from foundation_lab.virtual_runtime.threads.system_waits import Waits

_RLock: Final[Any] = _thread.RLock
_acquire_rlock_really: Final = _RLock.acquire
_is_owned_really: Final[Callable[[Any], bool]] = _RLock._is_owned
_restore_really: Final = _RLock._acquire_restore

_IN_REAL_TIME: Final = TOOLS | {"foundation_lab"}
"""Packages whose locks guard against real threads."""


def lock_patches() -> Iterator[Patch]:
    """Yield the replacements of the methods, if this interpreter allows them."""
    if c_api is None:
        return
    of_locks, of_rlocks = MethodsInC(_thread.LockType), MethodsInC(_RLock)
    for methods in (of_locks, of_rlocks):
        yield methods, "acquire", acquire
        yield methods, "__enter__", acquire
    yield of_rlocks, "_is_owned", _is_owned
    yield of_rlocks, "_acquire_restore", _acquire_restore
    for name in ("acquire", "_is_owned", "_acquire_restore"):
        yield threading.Condition, name, StoredMethod(threading.Condition, name, _replacement_of)


# This has the signature of the method in C. It has no docstring, since doctest of a late Python
# 3.11 would then look for the source of that method.
@wraps(acquire_really, assigned=(), updated=())
def acquire(lock: Any, blocking: bool = True, timeout: float = -1) -> Any:  # noqa: D103, FBT001, FBT002
    real = _acquire_rlock_really if isinstance(lock, _RLock) else acquire_really
    is_valid = timeout == -1 or (blocking and timeout >= 0)
    if is_valid and _can_wait():
        attempt = _attempt_at(lock)
        if (is_taken := attempt()) or not blocking:
            return is_taken
        scheduler: Any = VirtualLock.scheduler
        scheduler.claim(lock)
        if attempt():
            return True
        if not _waits_for_a_real_thread(sys._getframe().f_back):
            return _wait(attempt, None if timeout == -1 else timeout)
    is_taken = real(lock, blocking, timeout)
    if is_taken and real is acquire_really:
        note_holder(lock, None)
    return is_taken


def _is_owned(lock: Any) -> bool:
    return _is_owned_really(lock) and (not _can_wait() or holder_of(lock) is running_body())


def _acquire_restore(lock: Any, state: tuple[int, int]) -> None:
    """Acquire an `RLock` as often as before `threading.Condition.wait`."""
    if not _can_wait():
        _restore_really(lock, state)
        return
    attempt = _attempt_at(lock)
    for _ in range(state[0]):
        if not attempt():
            _wait(attempt, None)


def _can_wait() -> bool:
    """Return whether the caller can wait while virtual threads run."""
    waits = Waits.active
    return VirtualLock.scheduler is not None and waits is not None and waits.can_block()


def _attempt_at(lock: Any) -> Callable[[], bool]:
    """Return a function that acquires a lock for the running thread, if that needs no wait."""
    if not isinstance(lock, _RLock):
        attempt = partial(acquire_really, lock, blocking=False)
        return for_this_thread(lock, attempt, lock.locked, is_reentrant=False)
    attempt = partial(_acquire_rlock_really, lock, blocking=False)
    return for_this_thread(lock, attempt, partial(_is_owned_really, lock), is_reentrant=True)


def _waits_for_a_real_thread(caller: FrameType | None) -> bool:
    """Return whether some code expects a real thread to release the lock for which it waits."""
    scheduler: Any = VirtualLock.scheduler
    expects_virtual_threads = scheduler.names or poller_of(scheduler.sim).is_of_a_suite
    if caller is None or not expects_virtual_threads:
        return True
    if caller.f_code.co_name == "_wait_for_tstate_lock":  # a join, up to Python 3.12
        return True
    return str(caller.f_globals.get("__name__")).partition(".")[0] in _IN_REAL_TIME


def _wait(attempt: Callable[[], bool], timeout: float | None) -> bool:
    waits: Any = Waits.active
    others = OlderLoop()  # a real thread may hold the lock
    return bool(waits.until(attempt, timeout, "a module-level lock", hold=lambda: others or None))


def _replacement_of(method: Any) -> Any:
    return getattr(method.__self__, method.__name__)
