"""The locks that each virtual thread holds, so that they can be released without unwinding it.

Every thread keeps a weak record of what it has acquired; see `locks.note_acquired`. This module
adds the locks that cannot tell whether the thread still holds them:

- To a lock in C or in the operating system, all virtual threads are one.
- A semaphore has no owner.
"""

from __future__ import annotations

import importlib._bootstrap
import sys
from collections.abc import Callable, Hashable
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.virtual_runtime.threads.body import is_of_the_runtime
from foundation_lab.virtual_runtime.threads.locks import (
    VirtualLock,
    ident_of_running,
    note_acquired,
    running_body,
)

if TYPE_CHECKING:
    from foundation_lab.virtual_runtime.threads.body import ThreadBody


def release_all(body: ThreadBody) -> None:
    """Release the locks of a thread, which must pass for the running one."""
    for lock, holder in list(_HOLDERS.items()):
        if holder.body is body:
            del _HOLDERS[lock]
            while holder.is_held():
                holder.release()
                if not holder.is_reentrant:  # a real thread may have taken it by now
                    break
    for lock, release in list(body.acquired.items()):
        release(lock)
    _abandon_imports(body.ident)


# -- Real locks ------------------------------------------------------------------------------------


class Holder(NamedTuple):
    """The thread that acquired a real lock last. It may have released the lock since.

    Attributes:
        body: The thread; ``None`` for the main program or a real thread.
        is_held: Returns whether the lock is held, by this real thread if the lock can tell.
        release: Undoes one acquisition.
        is_reentrant: Whether the lock can be acquired repeatedly.
    """

    body: ThreadBody | None
    is_held: Callable[[], bool]
    release: Callable[[], object]
    is_reentrant: bool = False


_HOLDERS: Final[dict[Hashable, Holder]] = {}
"""The real locks that virtual threads acquired last."""


def note_holder(lock: Hashable, holder: Holder | None) -> None:
    """Record who has acquired a real lock; ``None`` for any code but a virtual thread."""
    if holder is None or holder.body is None:
        _HOLDERS.pop(lock, None)
    else:
        _HOLDERS[lock] = holder


def holder_of(lock: Hashable) -> ThreadBody | None:
    """Return the virtual thread that was the last to acquire a real lock, if it was one."""
    holder = _HOLDERS.get(lock)
    return None if holder is None else holder.body


def for_this_thread(
    lock: Any, attempt: Callable[[], bool], is_held: Callable[[], bool], *, is_reentrant: bool
) -> Callable[[], bool]:
    """Return the function with which the running thread tries to acquire a real lock.

    Args:
        lock: The lock.
        attempt: Acquires it without waiting, and returns whether that succeeded.
        is_held: See `Holder`.
        is_reentrant: Whether the lock would admit every virtual thread once one has it.
    """
    holder = Holder(running_body(), is_held, lock.release, is_reentrant)

    def own_attempt() -> bool:
        is_taken = is_reentrant and is_held() and holder_of(lock) is not holder.body
        if is_taken or not attempt():
            return False
        note_holder(lock, holder)
        return True

    return own_attempt


def forget_released() -> None:
    """Drop the records of free locks: between two blocks, acquisitions go unnoticed."""
    for lock, holder in list(_HOLDERS.items()):
        if holder.body is None or holder.body.has_ended or not holder.is_held():
            _HOLDERS.pop(lock, None)


# -- Semaphores ------------------------------------------------------------------------------------
#
# A semaphore either limits access, and then each thread releases what it has acquired. Or it counts
# signals, which one thread releases and another consumes, and returning one would invent a signal.
# The first release by a thread without a permit shows that it is of the second kind.

_PERMITS: Final = "_threads_with_permits"
"""The attribute with one identifier for each permit that is out, or ``None`` for signals."""


def acquire_permit(real: Any, semaphore: Any, *args: Any, **options: Any) -> Any:
    """Replace `threading.Semaphore.acquire`. Python's own queues and pools count signals."""
    is_acquired = real(semaphore, *args, **options)
    if is_acquired and VirtualLock.scheduler and not is_of_the_runtime(sys._getframe(2)):
        permits = vars(semaphore).setdefault(_PERMITS, [])
        if permits is not None:
            permits.append(ident_of_running())
            note_acquired(semaphore, _return_permits)
    return is_acquired


def release_permit(real: Any, semaphore: Any, n: int = 1) -> None:
    """Replace `threading.Semaphore.release`."""
    real(semaphore, n)
    try:
        for _ in range(n):
            vars(semaphore)[_PERMITS].remove(ident_of_running())
    except (AttributeError, KeyError, ValueError):
        vars(semaphore)[_PERMITS] = None


def _return_permits(semaphore: Any) -> None:
    permits = vars(semaphore)[_PERMITS] or []
    if count := permits.count(ident_of_running()):
        permits[:] = [each for each in permits if each != ident_of_running()]
        # This wakes every waiter: as with a lock, all that queue behind the thread stop with it.
        with semaphore._cond:
            semaphore._value += count
            semaphore._cond.notify_all()


# -- Imports ---------------------------------------------------------------------------------------


def _abandon_imports(ident: int) -> None:
    """Forget the modules that a thread was importing, so that the next import begins anew."""
    for name, reference in list(vars(importlib._bootstrap)["_module_locks"].items()):
        lock = reference()
        if lock is not None and lock.owner == ident:
            if getattr(getattr(sys.modules.get(name), "__spec__", None), "_initializing", False):
                del sys.modules[name]
            while lock.owner == ident:
                lock.release()
