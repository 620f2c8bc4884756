"""Locks of virtual threads, granted in FIFO order.

Each wraps a real lock, so that it also works between real threads: before virtual threads are in
use, and afterwards.
"""

from __future__ import annotations

import os
import sys
import threading
from collections import deque
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Any, ClassVar, Final, NoReturn

from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import DescribedWait
from foundation_lab.telemetry.real_threads import acquire_really, new_lock
from foundation_lab.virtual_runtime.patching.originals import running_thread

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.virtual_runtime.threads.body import ThreadBody
    from foundation_lab.virtual_runtime.threads.scheduler import ThreadScheduler


class VirtualLock:
    """Replacement of `threading.Lock` for virtual threads.

    A released lock passes to the thread that has waited longest, even if the timeout of that thread
    expires at the instant of the release.

    Attributes:
        scheduler: The scheduler of virtual threads while they are in use, else ``None``.
    """

    scheduler: ClassVar[ThreadScheduler | None] = None

    def __init__(self) -> None:
        self._real = new_lock()
        self._holder: int | None = None
        self._waiters: deque[tuple[DescribedWait, int]] = deque()

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:  # noqa: FBT001, FBT002
        """Acquire the lock, and return whether that succeeded; see `threading.Lock`."""
        if timeout != -1 and not blocking:
            raise ValueError("can't specify a timeout for a non-blocking call")
        if timeout < 0 and timeout != -1:
            raise ValueError("timeout value must be a non-negative number")
        scheduler = VirtualLock.scheduler
        virtual = scheduler is not None and scheduler.is_here()
        if virtual and self._real.locked() and _is_in_trio():
            virtual = False
        note_acquired(self, VirtualLock._release_if_own)
        got = self._try() if virtual else acquire_really(self._real, blocking, timeout)
        if got:
            self._holder = ident_of_running()
        elif scheduler is not None and virtual and blocking and timeout != 0:
            return self._wait(scheduler, timeout)
        return got

    def release(self) -> None:
        """Release the lock, or pass it to the thread that has waited longest.

        Raises:
            RuntimeError: The lock is not held.
        """
        if not self._real.locked():
            raise RuntimeError("release unlocked lock")
        while self._waiters:
            waiter, thread = self._waiters.popleft()
            if not waiter.triggered:
                self._holder = thread
                waiter.succeed(value=True)
                return
        self._holder = None
        self._real.release()
        self._hand_over_if_free()

    def locked(self) -> bool:
        """Return whether the lock is held."""
        return self._real.locked()

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *_: object) -> None:
        self.release()

    def __repr__(self) -> str:
        """Return one line that names the holder."""
        return f"<Lock held by {name_of_thread(self._holder)}>" if self.locked() else "<Lock>"

    def __reduce__(self) -> NoReturn:
        """Refuse to be pickled or copied, as a real lock does."""
        raise TypeError("cannot pickle '_thread.lock' object")

    def _at_fork_reinit(self) -> None:
        self._real = new_lock()
        self._holder = None
        self._waiters.clear()

    def _try(self) -> bool:
        return acquire_really(self._real, False)  # noqa: FBT003  (faster than a keyword)

    def _release_if_own(self) -> None:
        if self._holder == ident_of_running():
            self.release()

    def _hand_over_if_free(self) -> None:
        """Serve a thread that began to wait just while a real thread released the lock."""
        if self._waiters and self._try():
            self.release()

    def _wait(self, scheduler: ThreadScheduler, timeout: float) -> bool:
        me = ident_of_running()
        if scheduler.paused:
            scheduler.resume_loops(lambda each: each.ident == self._holder)
        if self._holder != me:
            scheduler.claim(self)
        # `Condition.wait` acquires a second time a lock that the thread itself holds.
        holder = name_of_thread(self._holder)
        words = "a notification" if self._holder == me else f"a lock that {holder} holds"
        waiter = (DescribedWait if timeout > 0 else EndlessWait)(scheduler.sim, words)
        self._waiters.append((waiter, me))
        if timeout > 0:
            waiter.timer = Timer(
                scheduler.sim, scheduler.sim.now + timeout, lambda: _give_up(waiter), last=True
            )

        def withdraw() -> None:
            cancel_timer(waiter)
            if not waiter.triggered:
                _give_up(waiter)
            elif waiter.value:
                self.release()

        waiter.on_abandon = withdraw
        try:
            self._hand_over_if_free()
            scheduler.block(waiter)
        except BaseException:
            withdraw()
            raise
        finally:
            waiter.on_abandon = None  # it refers to the waiter
            cancel_timer(waiter)
        return bool(waiter.value)


class VirtualRLock:
    """Replacement of `threading.RLock` for virtual threads."""

    def __init__(self) -> None:
        self._lock = VirtualLock()
        self._owner: int | None = None
        self._count = 0

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:  # noqa: FBT001, FBT002
        """Acquire the lock, again if the thread holds it already; see `threading.RLock`."""
        me = ident_of_running()
        if self._owner == me:
            self._count += 1
            return True
        if not self._lock.acquire(blocking, timeout):
            return False
        self._owner, self._count = me, 1
        note_acquired(self, VirtualRLock._forget_if_own)
        return True

    def release(self) -> None:
        """Undo one `acquire`; the last one releases the lock.

        Raises:
            RuntimeError: The thread does not hold the lock.
        """
        if not self._is_owned():
            raise RuntimeError("cannot release un-acquired lock")
        self._count -= 1
        if not self._count:
            self._owner = None
            self._lock.release()

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *_: object) -> None:
        self.release()

    def locked(self) -> bool:
        """Return whether any thread holds the lock."""
        return self._lock.locked()

    def _recursion_count(self) -> int:
        """Return how often the running thread has acquired the lock."""
        return self._count if self._is_owned() else 0

    def _is_owned(self) -> bool:
        return self._owner == ident_of_running()

    def __reduce__(self) -> NoReturn:
        """Refuse to be pickled or copied, as a real lock does."""
        raise TypeError("cannot pickle '_thread.RLock' object")

    def _at_fork_reinit(self) -> None:
        self._lock._at_fork_reinit()
        self._owner, self._count = None, 0

    def _forget_if_own(self) -> None:
        """Forget a frozen owner; the inner lock is on its record too."""
        if self._is_owned():
            self._owner, self._count = None, 0

    def _release_save(self) -> Any:
        """Release the lock completely, for `Condition.wait`; return the state to restore."""
        state, self._owner, self._count = (self._owner, self._count), None, 0
        self._lock.release()
        return state

    def _acquire_restore(self, state: Any) -> None:
        self._lock.acquire()
        self._owner, self._count = state


class EndlessWait(DescribedWait):
    """A wait for a lock without a timeout; `on_release` is called when the thread gets the lock."""

    on_release: Callable[[], None] | None = None

    def succeed(self, value: Any = None) -> Any:
        """End the wait; `value` is whether the thread has the lock."""
        if self.on_release is None:
            return super().succeed(value)
        self._value = value  # the thread is parked, and has left the simulation of this event
        self.on_release()
        return self


def block_the_caller(event: Any) -> None:
    """Wait for an event, with the scheduler of the present block."""
    scheduler: Any = VirtualLock.scheduler
    scheduler.block(event)


def cancel_timer(wait: DescribedWait) -> None:
    """Cancel the timeout of a wait, if it has one."""
    if wait.timer is not None:
        wait.timer.cancel()
        wait.timer = None  # it refers to the wait


def note_acquired(lock: object, release: Callable[[Any], object]) -> None:
    """Record a lock that the running thread takes, in case the thread is frozen.

    ``release(lock)`` is then called in its name, and must check that it holds the lock.
    """
    body = running_body()
    if body is not None and body.is_daemon:
        body.acquired[lock] = release


@contextmanager
def exit_stack_of_thread() -> Iterator[ExitStack]:
    """Yield a stack that is closed at the end of the block, or when the thread is frozen in it."""
    with ExitStack() as stack:
        if (body := running_body()) is not None:
            body.stacks.append(stack)
            stack.callback(body.stacks.remove, stack)
        yield stack


def running_body() -> ThreadBody | None:
    """Return the running virtual thread; ``None`` in the main program and in real threads."""
    scheduler = VirtualLock.scheduler
    return scheduler.running_body if scheduler is not None and scheduler.is_here() else None


def ident_of_running() -> int:
    """Return the identifier of the running thread, virtual or real."""
    scheduler = VirtualLock.scheduler
    if scheduler is None or (_FORKING and _FORKING[0] != os.getpid()):
        return running_thread()
    return scheduler.get_ident()


_FORKING: Final[list[int]] = []
"""The id of the parent during a fork. In the child, `threading` asks for the running thread before
our patches are undone, and makes it the main thread. Newer Pythons insist on a real one."""

if hasattr(os, "register_at_fork"):
    os.register_at_fork(
        before=lambda: _FORKING.append(os.getpid()),
        after_in_parent=_FORKING.clear,
        after_in_child=_FORKING.clear,
    )


def name_of_thread(ident: int | None) -> str:
    """Return the name of the thread with this identifier, also of a virtual one that has ended."""
    thread = threading._active.get(ident)  # type: ignore[attr-defined]
    if thread is not None:
        return str(thread.name)
    names = {} if VirtualLock.scheduler is None else VirtualLock.scheduler.names
    return names.get(ident, "a thread that has ended")


def _is_in_trio() -> bool:
    """Return whether trio runs in this thread, which then waits for trio's real threads."""
    context = getattr(sys.modules.get("trio._core._run"), "GLOBAL_RUN_CONTEXT", None)
    return hasattr(context, "runner") and not hasattr(context, "task")


def _give_up(waiter: DescribedWait) -> None:
    if not waiter.triggered:
        waiter.succeed(value=False)
