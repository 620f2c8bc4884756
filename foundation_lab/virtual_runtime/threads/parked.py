"""Idle daemons, kept from one block of virtual time for the next.

A program may start a worker at its first use and rely on it ever after, as a module's aiosqlite
engine does. Such a thread is *parked* at the end of its block: it belongs to no simulation until
it gets work, so it leaves no trace in tests that do not use it.

A thread that waits for a lock or a queue is woken by the code that releases it. A *listener* waits
for a socket, a pipe, a process or a real lock, so each block has to poll it.
"""

from __future__ import annotations

import os
from contextlib import contextmanager
from functools import partial
from itertools import pairwise
from math import inf
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.finalizers import is_finalizing
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import trigger
from foundation_lab.virtual_runtime.patching.originals import running_thread
from foundation_lab.virtual_runtime.real_io.poller import (
    GRACE,
    LAST_GRACE,
    Grace,
    Poller,
    RealWait,
    poller_of,
)
from foundation_lab.virtual_runtime.threads import leftovers
from foundation_lab.virtual_runtime.threads.body import mark_as_ended
from foundation_lab.virtual_runtime.threads.freezing import (
    IN_A_CONDITION,
    awaited_condition,
    leave_queues,
    release_holdings,
)
from foundation_lab.virtual_runtime.threads.held_locks import holder_of
from foundation_lab.virtual_runtime.threads.locks import EndlessWait, VirtualLock, VirtualRLock
from foundation_lab.virtual_runtime.threads.paused_loops import worth_keeping
from foundation_lab.virtual_runtime.threads.system_waits import EndlessWatch

if TYPE_CHECKING:
    import threading
    from collections.abc import Callable, Iterator
    from types import FrameType

    from foundation_lab.virtual_runtime.threads.body import ThreadBody
    from foundation_lab.virtual_runtime.threads.scheduler import ThreadScheduler

MOST: Final = 64
"""Number of threads that stay parked; each block polls the listeners among them."""

SLOW_ANSWER: Final = 5.0
"""Real seconds for which a listener of another process can put off a deadlock in a later block."""

PARKED: Final[dict[int, ParkedThread]] = {}
"""The parked threads by identifier, the oldest first."""


def is_parked(thread: threading.Thread) -> bool:
    """Return whether a thread is parked."""
    return any(parked.thread is thread for parked in tuple(PARKED.values()))


def has_a_new_job(body: ThreadBody) -> bool:
    """Return whether a thread's queue has notified it, and it has not run since."""
    frames = body.frames()
    return _waiter_in(frames) is not None and leftovers.awaited_queue(frames) is not None


def watch_listeners(poller: Poller) -> RealWait | None:
    """Let a simulation poll the parked listeners; return the watch, if there are any."""
    waits = {each: each.wait for each in _parked_here() if isinstance(each.wait, EndlessWatch)}
    if not waits:
        return None
    for file in (file for wait in waits.values() for file in wait.files):
        poller.peers.note(file)  # a client must not take the server for another process

    def check() -> None:
        for parked, wait in waits.items():
            if PARKED.get(parked.body.ident) is parked and not parked.is_stranded:
                parked.poll(wait)

    hold = _BriefHold(LAST_GRACE, GRACE) if any(each.is_outside for each in waits) else None
    poller.add(watch := RealWait(check, hold=lambda: hold))
    return watch


def stop_needless(scheduler: ThreadScheduler) -> None:
    """Stop the parked threads that cannot continue, and those above `MOST`."""
    for parked in _parked_here():
        parked.postpone_job()
    while stranded := [each for each in _parked_here() if each.cannot_continue()]:
        for parked in stranded:
            parked.stop(scheduler)
    kept = worth_keeping([each.body.process for each in _parked_here()], MOST)
    for parked in _parked_here():
        if parked.body.process not in kept:
            parked.stop(scheduler)


def stop_predecessors(body: ThreadBody, thread: threading.Thread) -> None:
    """Stop the user's workers that a new one replaces, as when a test is run again.

    They have its origin and wait on its queue, so they would take its jobs.
    """
    earlier = [each for each in _parked_here() if each.body.origin is body.origin]
    queues = {each: leftovers.awaited_queue(each.body.frames()) for each in earlier}
    workers = [each for each in earlier if queues[each] and not each.body.is_of_a_library()]
    reached = set(map(id, leftovers.References([thread]).objects)) if workers else set()
    for parked in workers:
        if (queue := queues[parked]) is not None and id(queue()) in reached:
            parked.stop(body.scheduler)


def stop_holder(scheduler: ThreadScheduler, lock: Any) -> None:
    """Stop a parked thread of the user if it holds a lock that another thread needs."""
    is_virtual = isinstance(lock, VirtualLock)
    for parked in _parked_here():
        body = parked.body
        holds = lock._holder == body.ident if is_virtual else holder_of(lock) is body
        if holds and not (parked.wait.triggered or body.is_of_a_library()):
            parked.stop(scheduler)


def _waiter_in(frames: list[FrameType]) -> Any:
    """Return the lock through which a condition notifies a thread, while it waits for that."""
    for callee, frame in pairwise(frames):
        if frame.f_code is IN_A_CONDITION:
            waiter = frame.f_locals.get("waiter")
            return waiter if callee.f_locals.get("self") is waiter else None
    return None


def _here() -> tuple[int, int]:
    return os.getpid(), running_thread()


def _parked_here() -> list[ParkedThread]:
    here = _here()
    return [parked for parked in PARKED.values() if parked.home == here]


class ParkedThread:
    """Ends the process of a thread, and starts a new one when the thread's wait is over.

    Args:
        process: The thread's process, which is in an `EndlessWait`.
        thread: The thread.
        run_alone: Resumes it outside of virtual time, until it waits again.

    Attributes:
        home: The process and the real thread in which it can run.
        is_outside: Whether it listens to another process.
        is_stranded: Whether it got its lock where it could not continue, or has lost its file.
    """

    def __init__(
        self, process: Any, thread: threading.Thread, run_alone: Callable[..., None]
    ) -> None:
        self.thread = thread
        self._run_alone = run_alone
        self.body: ThreadBody = process.generator
        self.wait: EndlessWait = lowlevel.awaited_by(process)
        self.home = _here()
        self.is_outside = self.is_stranded = False
        if isinstance(self.wait, EndlessWatch):
            self.is_outside = bool(self.wait.watch.hold())
            poller_of(process.env).remove(self.wait.watch)
        self.body.detach()
        self.wait.on_release = self._resume
        mark_as_ended(thread)
        PARKED[self.body.ident] = self

    def poll(self, wait: EndlessWatch) -> None:
        """Resume a listener if it has input."""
        if wait.has_lost_a_file():
            self.is_stranded = True
        elif wait.triggered:  # too late in an earlier block
            self._resume()
        else:
            wait.poll()

    def postpone_job(self) -> None:
        """Take back the notification of a job that came too late for its block.

        The test's mocks are gone, so the job stays in the queue until a later test adds another.
        """
        if self.wait.triggered and not self.is_stranded and has_a_new_job(self.body):
            frames = self.body.frames()
            lowlevel.mark_pending(self.wait)
            _waiter_in(frames)._waiters.append((self.wait, self.body.ident))
            awaited_condition(frames)._waiters.append(_waiter_in(frames))

    def cannot_continue(self) -> bool:
        """Return whether it is stranded, or has got a lock too late for its block."""
        is_listening = isinstance(self.wait, EndlessWatch) and self.wait.files
        return self.is_stranded or (self.wait.triggered and not is_listening)

    def stop(self, scheduler: ThreadScheduler) -> None:
        """Freeze the thread."""
        del PARKED[self.body.ident]
        self.wait.on_release = lambda: None
        leftovers.remember(self.body, self.thread)
        leave_queues(self.wait, self.body.frames())
        release_holdings(scheduler, self.body, self.thread)
        for each in (scheduler, self.body.scheduler):
            trigger(each.end_of(self.thread))

    def _resume(self) -> None:
        scheduler = VirtualLock.scheduler
        is_ending = scheduler is not None and scheduler.is_ending
        if is_ending or _here() != self.home or is_finalizing():
            self.is_stranded = True
        elif scheduler is not None:  # it stays parked until it can run: see `stop_predecessors`
            Timer(scheduler.sim, scheduler.sim.now, partial(self._join, scheduler), first=True)
        else:
            del PARKED[self.body.ident]
            with _lending_the_lock(awaited_condition(self.body.frames())):
                self._run_alone(self.body, self.thread)

    def _join(self, scheduler: ThreadScheduler) -> None:
        is_due = self.wait.triggered and PARKED.get(self.body.ident) is self
        if is_due and VirtualLock.scheduler is scheduler:
            del PARKED[self.body.ident]
            scheduler.adopt(self.body, self.thread)


class _BriefHold(Grace):
    """The real time for listeners of other processes, from which most tests expect nothing."""

    def lasts(self, lead: float, silence: float) -> bool:
        return silence < SLOW_ANSWER if lead == inf else super().lasts(lead, silence)


@contextmanager
def _lending_the_lock(condition: Any) -> Iterator[None]:
    """Release the real lock of the condition that the caller is notifying, during the block.

    The woken thread needs it at once. A virtual lock would resume the thread at its release.
    """
    if condition is None or isinstance(condition._lock, VirtualLock | VirtualRLock):
        yield
        return
    state = condition._release_save()
    try:
        yield
    finally:
        condition._acquire_restore(state)
