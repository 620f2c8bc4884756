"""Background event loops that still have work when their test ends.

Such a loop may belong to a library, which starts it once and needs it in later tests. Or it may be
a leak, whose periodic task would slow down later tests and add events to them. The two look alike,
so the loop is paused until a test shows that it needs it. The test may:

- schedule a callback or a task on the loop, or send data to one of its sockets;
- ask whether the loop or its thread is running, or join the thread;
- add an item to an empty list or queue that the loop's work refers to;
- wait for a future, event or queue that this work refers to, or for a lock that it holds.

Timers keep their deadlines, so those that have passed fire as soon as the loop resumes.
"""

from __future__ import annotations

import asyncio
import sys
import threading
from collections import Counter, deque
from contextlib import ExitStack, suppress
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final

from foundation_lab._user_code.own_code import PRODUCT
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.waiting import DescribedWait, trigger
from foundation_lab.virtual_runtime.asyncio_loop.loop import Idle, VirtualLoop
from foundation_lab.virtual_runtime.real_io.poller import RealWait, poller_of
from foundation_lab.virtual_runtime.threads import leftovers
from foundation_lab.virtual_runtime.threads.body import mark_as_ended
from foundation_lab.virtual_runtime.threads.locks import VirtualLock

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable


MOST_PAUSED: Final = 64
"""Number of loops that stay paused. Each keeps its memory and files, so the others are stopped."""

IN_A_SELECTOR: Final = "something to do in an event loop"
"""Description of the wait of an idle loop that the simulation did not create."""

ON_THE_SHARED_CLOCK: Final = (
    "Event loop is closed: its thread {!r} runs on the shared clock of --lab-virtual, which stands "
    "still between tests and in those that use 'sim', 'virtual_time' or the 'real_time' marker. "
    "Remove that fixture or marker, or create a new loop."
)


def can_be_paused(process: Any) -> bool:
    """Return whether a thread is a daemon whose event loop is idle, or is held up by a sleep.

    A callback that blocks on a queue or a socket would keep its place there, ahead of live threads.
    """
    body, target = process.generator, lowlevel.awaited_by(process)
    if not (process.is_alive and process.daemon) or body.loop is None or body.program is not None:
        return False
    return (
        isinstance(target, Idle)
        or not isinstance(target, DescribedWait)
        or _is_in_a_selector(target)
    )


def worth_keeping(processes: list[Any], most: int = MOST_PAUSED) -> list[Any]:
    """Return up to `most` threads; a leak recurs, so the oldest of the commonest origin go."""
    kept = list(processes)
    while len(kept) > most:
        origins = [each.generator.origin for each in kept]
        ((commonest, _),) = Counter(origins).most_common(1)
        del kept[origins.index(commonest)]
    return kept


class PausedLoop:
    """Pauses the thread of an event loop; see `can_be_paused`.

    Attributes:
        thread: The thread.
        ident: Its identifier.
        resumed: The event for which the thread waits if its own wait ends during the pause.
    """

    def __init__(self, body: Any, thread: Any) -> None:
        self.thread = thread
        self.ident: int = body.ident
        self._body, self._loop, self._sim = body, body.loop, body.scheduler.sim
        self.resumed = self._sim.wait("a test that uses its event loop")
        self._undo = ExitStack()
        self._leftover = leftovers.remember(body, thread)
        is_virtual = isinstance(self._loop, VirtualLoop)
        timers = self._pause_virtual_loop() if is_virtual else self._pause_real_loop()
        work = _DirectReferences([*timers, *asyncio.all_tasks(self._loop)])
        self._conditions = [each for each in work.objects if type(each) is threading.Condition]
        self._inboxes = [each for each in work.objects if type(each) in (list, deque) and not each]
        frames = (frame for task in asyncio.all_tasks(self._loop) for frame in task.get_stack())
        self._owners = [getattr(each.f_locals.get("self"), "__dict__", {}) for each in frames]
        self._override("is_running", self._is_running)
        self._override("is_closed", lambda: not self._is_running(depth=2))
        self._resume_before("call_soon_threadsafe")
        # Tests that do not use the thread must not find it in any list.
        mark_as_ended(thread)
        lowlevel.set_hidden(body.process, hidden=True)
        body.scheduler.paused[body] = self

    def is_needed(self) -> bool:
        """Return whether code waits for the loop or has left it a job, and has not replaced it."""
        has_waiters = any(vars(each)["_waiters"] for each in self._conditions)
        return (has_waiters or any(self._inboxes)) and not self._is_replaced()

    def _is_replaced(self) -> bool:
        """Return whether a later thread does its job, as opposed to that of another instance."""
        if not self._leftover.is_restarted:
            return False
        own = {id(self._loop), id(self.thread)}
        inboxes = {id(each) for each in self._inboxes if each}
        held = ({*map(id, attributes.values())} for attributes in self._owners)
        return not any(own & ids and inboxes & ids for ids in held)

    def resume(self) -> None:
        """Let the loop continue."""
        if self._body.scheduler.paused.get(self._body) is not self:
            return
        del self._body.scheduler.paused[self._body]
        lowlevel.set_hidden(self._body.process, hidden=False)
        threading._active[self.ident] = self.thread  # type: ignore[attr-defined]
        with suppress(ValueError):
            leftovers.LEFTOVERS.remove(self._leftover)
        self._undo.close()
        trigger(self.resumed)

    def _pause_virtual_loop(self) -> list[Any]:
        """Take the loop's timers out of the simulation, and return them."""
        timers = self._loop.scheduled_handles()
        own = set(map(id, timers))
        taken = lowlevel.take_later(self._sim, lambda entry: id(entry) in own)
        self._undo.callback(lowlevel.put_back, self._sim, taken)
        self._resume_before("_line_up")
        self._resume_before("_schedule")
        return list(timers)

    def _pause_real_loop(self) -> list[Any]:
        """Replace the loop's wait by one that neither moves nor holds the clock; return timers."""
        target, poller = lowlevel.awaited_by(self._body.process), poller_of(self._sim)
        if _is_in_a_selector(target):
            target.on_abandon()
            self._undo.callback(trigger, target)
        selector = self._loop._selector
        if len(selector._files()) > 1:  # the first is the loop's own wake-up socket
            watch = RealWait(lambda: self.resume() if selector.select(0) else None)
            poller.add(watch)
            self._undo.callback(poller.remove, watch)
        self._resume_before("_write_to_self")
        return list(self._loop._scheduled)

    def _is_running(self, depth: int = 1) -> bool:
        """Resume the loop for code that would restart a dead one; on other clocks, it is dead."""
        if VirtualLock.scheduler is not self._body.scheduler:
            return False
        if not str(sys._getframe(depth).f_globals.get("__name__")).startswith(PRODUCT):
            self.resume()
        return True

    def _resume_before(self, name: str) -> None:
        method = getattr(self._loop, name)

        def call(*args: Any, **options: Any) -> Any:
            if VirtualLock.scheduler is not self._body.scheduler:
                raise RuntimeError(ON_THE_SHARED_CLOCK.format(self.thread.name))
            self.resume()
            return method(*args, **options)

        self._override(name, call)

    def _override(self, name: str, method: Callable[..., Any]) -> None:
        """Replace a method of the loop until it resumes."""
        attributes = vars(self._loop)
        if name in attributes:
            self._undo.callback(setattr, self._loop, name, attributes[name])
        else:
            self._undo.callback(attributes.pop, name, None)
        attributes[name] = method


class _DirectReferences(leftovers.References):
    """Leaves out modules and classes, through which a task refers to most of an application."""

    def _parts_of(self, value: Any) -> Iterable[object]:
        return () if issubclass(type(value), ModuleType | type) else super()._parts_of(value)


def _is_in_a_selector(target: object) -> bool:
    return isinstance(target, DescribedWait) and target.description == IN_A_SELECTOR
