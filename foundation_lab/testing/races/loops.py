"""Disturbances of event loops: a time limit expires early, or the loop stalls.

Both happen between two callbacks. The order of the callbacks in the queue never changes, because
asyncio guarantees it.
"""

from __future__ import annotations

import asyncio
import math
import sys
from dataclasses import dataclass
from traceback import walk_tb
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.frames import frames_awaiting
from foundation_lab.testing.pytest_runs.hangs import WaitSite, is_limit
from foundation_lab.testing.pytest_runs.tested_code import is_under_test
from foundation_lab.testing.trials.points import SKIP
from foundation_lab.units.instants import passed
from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop
from foundation_lab.virtual_runtime.tasks.blocking import block_the_loop
from foundation_lab.virtual_runtime.tasks.handles import SleepingTasks, TimerHandle
from foundation_lab.virtual_runtime.tasks.locations import place_of, waiting_frames, waiting_place
from foundation_lab.virtual_runtime.tasks.tasks import OURS, is_user_code

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import FrameType

    from foundation_lab.testing.races.run import DisturbedRun

STALL: Final = 0.1
"""The longest stall of a loop in seconds, about that of a slow callback or a garbage collection."""

MOST_LIMITS: Final = 16
"""Number of running limits that are offered at a time, the newest ones; it bounds a run's cost."""

DROPPED_NOTIFICATION: Final = (
    "is cancelled after notify() chose it, and the next waiter is not woken: a bug in "
    "asyncio.Condition before Python 3.13, which notify_all() avoids"
)

_LIMIT_LIBRARIES: Final = frozenset({"anyio", "async_timeout"})
"""Packages that set time limits for their callers."""


@dataclass(eq=False)
class UserTimeout:
    """A time limit that the user's code has set.

    Attributes:
        handle: Its timer.
        task: The task that it limits.
        frame: The frame that set it.
        line: The line that set it; see `_line_of_limit`.
        work: The task that `wait_for` waited for at the expiry, before Python 3.12.
        is_superseded: Whether the frame has had another limit since, which ran out in full.
    """

    handle: Any
    task: Any
    frame: FrameType
    line: str
    work: Any = None
    is_superseded: bool = False

    def has_raised(self, error: BaseException) -> bool:
        """Return whether an exception is the one with which the limit expired."""
        if not isinstance(error, TimeoutError) or self.is_superseded:
            return False
        frames = [frame for frame, _ in walk_tb(error.__traceback__)]
        setters = [frame for frame in frames if frame is self.frame or _may_set_limits(frame)]
        return bool(setters) and setters[-1] is self.frame


class LoopDisturbances:
    """Offers the points of event loops to a run.

    Attributes:
        ran_out: The lines of the limits that ran out in full.
        callers: For each line that has set a limit, the functions that were running then.
        waiting_lines: The lines at which tasks have waited.
    """

    def __init__(self, run: DisturbedRun) -> None:
        self.ran_out: set[str] = set()
        self.callers: dict[object, set[str]] = {}
        self.waiting_lines: set[str] = set()
        self._run = run
        self._limits: list[UserTimeout] = []
        self._expired: list[UserTimeout] = []
        self._numbers: dict[tuple[int, int], int] = {}
        self._steps: dict[VirtualLoop, tuple[Any, tuple[str, ...]]] = {}

    @property
    def has_cut_work_short(self) -> bool:
        """Whether a limit has expired early, and not just as its work ended anyway."""
        return any(limit.work is None or limit.work.cancelled() for limit in self._expired)

    def timer_set(self, loop: VirtualLoop, handle: TimerHandle) -> None:
        """Keep a timer if it is a limit of the user's code.

        A library's own limits are left alone. Its errors often lose the link to the `TimeoutError`,
        so they could not be excused.
        """
        frame = setter_of_limit(loop, handle)
        if frame is not None:
            task, line = asyncio.current_task(loop), _line_of_limit(frame)
            self._skip_if_planned(handle, line, task)
            self._limits.append(UserTimeout(handle, task, frame, line))
            if not self._run.points:  # only the plain run is asked for them
                callers = self.callers.setdefault(line, set())
                callers.update(caller.f_code.co_qualname for caller in _of_the_task(frame))

    def before_callback(self, loop: VirtualLoop, handle: Any) -> None:
        """Offer expiries just before a timer or a sleep, and note where a task continues."""
        task = None
        if handle.__class__ is SleepingTasks:
            self._offer_expiries(loop, "before a sleep ends")
        elif handle.__class__ is TimerHandle:
            self._note_if_limit(handle)
            self._offer_expiries(loop, "before a timer")
        elif isinstance(owner := getattr(handle._callback, "__self__", None), asyncio.Task):
            task = owner
            self._actor(task)
            if self._run.story is not None and _drops_a_notification(task):
                self._run.tell(task.get_name(), DROPPED_NOTIFICATION, mark="!")
        began = () if task is None else waiting_place(task)
        self._steps[loop] = task, began
        self.waiting_lines.update(began)

    def after_callback(self, loop: VirtualLoop, handle: Any) -> None:
        """Offer expiries and a stall."""
        task, began = self._steps.pop(loop, (None, ()))
        last_step: object
        if task is None:
            last_step = "after a sleep ends" if handle.__class__ is SleepingTasks else "callback"
        else:
            last_step = began, waiting_place(task)
            is_of_the_program = began and not loop.is_remote  # and not one of asyncio's own
            if self._run.story is not None and is_of_the_program:
                self._tell_step(task)
            if task.done() and not loop.is_remote:
                self._run.task_errors.add_task(task)
        self._offer_expiries(loop, last_step)
        if loop._here:  # a loop in a thread is held up like any other thread
            self._offer_stall(loop, last_step)

    def _actor(self, task: Any) -> str:
        """Return a name by order of appearance; a task's own name may differ from run to run."""
        key = id(task.get_loop()), getattr(task, "number", None) or id(task)
        return f"task {self._numbers.setdefault(key, len(self._numbers))}"

    def _tell_step(self, task: Any) -> None:
        if not task.done():
            wait = WaitSite.of(task.get_name(), waiting_frames(task)[-1:])
            self._run.tell(wait.actor, f"waits in {wait.calls}", source=wait.source)
        elif task.cancelled():
            self._run.tell(task.get_name(), "ends, cancelled")
        elif task._exception is None:  # `TaskErrors` reports tasks that raised
            self._run.tell(task.get_name(), "ends")

    # -- limits --------------------------------------------------------------------------------

    def _skip_if_planned(self, handle: TimerHandle, line: str, task: Any) -> None:
        """Raise `TimeoutError` in the code that sets a limit, if a control run asks for that."""
        run = self._run
        is_control = any(point.kind == SKIP for point in run.points)
        if is_control and run.offer(run.site(SKIP, (line,), self._actor(task))):
            handle.cancel()
            raise TimeoutError

    def _note_if_limit(self, handle: TimerHandle) -> None:
        for limit in self._limits:
            if limit.handle is handle:
                self.ran_out.add(limit.line)
                for earlier in self._expired:
                    earlier.is_superseded |= earlier.frame is limit.frame

    def _offer_expiries(self, loop: VirtualLoop, last_step: object) -> None:
        if not self._limits:
            return
        self._limits = [limit for limit in self._limits if not lowlevel.is_done(limit.handle)]
        for limit in self._limits[-MOST_LIMITS:]:
            if limit.handle._loop is not loop or limit.task.done():
                continue
            place = limit.line, waiting_place(limit.task), _is_woken(limit.task), last_step
            if self._run.offer(self._run.site("expire", place, self._actor(limit.task))):
                self._limits.remove(limit)
                # Like a timer that becomes due, it comes after the callbacks that are ready.
                loop.call_soon(self._expire, limit, context=limit.handle._context)

    def _expire(self, limit: UserTimeout) -> None:
        handle = limit.handle
        if lowlevel.is_done(handle):  # the work has ended meanwhile
            return
        callback, args = handle._callback, handle._args
        if callback.__qualname__ == "_release_waiter":
            limit.work = _work_of_wait_for(limit.task)
        self._expired.append(limit)
        self._run.excuse(limit.has_raised)
        if self._run.story is not None:
            wait = WaitSite.of(limit.task.get_name(), waiting_frames(limit.task))
            when = " just after it was woken" if _is_woken(limit.task) else ""
            words = f"its timeout ({limit.line}) expires early{when}, in {wait.calls}"
            self._run.tell(wait.actor, words, source=wait.source, mark=">")
        handle.cancel()
        if callback.__qualname__ == "CancelScope._timeout":  # it reads the clock again
            callback.__self__._deadline = -math.inf
        callback(*args)

    # -- stalls --------------------------------------------------------------------------------

    def _offer_stall(self, loop: VirtualLoop, last_step: object) -> None:
        """Offer to keep the loop busy, so that the next timer joins the ready callbacks."""
        sim = loop.sim
        later = lowlevel.later_entries(sim)
        if not later or not lowlevel.ready_entries(sim):
            return
        due, _, entry = later[0]
        if lowlevel.is_done(entry) or not passed(sim.now, due):
            live = (time for time, _, other in later if not lowlevel.is_done(other))
            due = min((time for time in live if passed(sim.now, time)), default=math.inf)
        gap = due - sim.now
        if not passed(STALL, gap) and self._run.offer(self._run.site("stall", (last_step,), "")):
            self._run.tell("the loop", f"is busy for {gap:.3g} s, until the next timer", mark=">")
            block_the_loop(sim, sim.timeout(gap))


def _is_woken(task: Any) -> bool:
    """Return whether a task has got what it waited for, and only waits for its turn."""
    future = getattr(task, "_fut_waiter", None)
    return future is None or future.done()


def _work_of_wait_for(task: Any) -> Any:
    """Return the future for which a task waits in `wait_for`, or ``None``."""
    calls = [
        frame
        for frame in frames_awaiting(task.get_coro())
        if frame.f_code.co_qualname == "wait_for"
    ]
    work = calls[-1].f_locals.get("fut") if calls else None
    return work if asyncio.isfuture(work) else None


def _drops_a_notification(task: Any) -> bool:
    """Return whether the next step of a task ends a notified `Condition.wait` while others wait."""
    if sys.version_info >= (3, 13):
        return False
    future = getattr(task, "_fut_waiter", None)
    if not (getattr(task, "_must_cancel", False) or (future is not None and future.cancelled())):
        return False
    for frame in frames_awaiting(task.get_coro()):
        if frame.f_code is asyncio.Condition.wait.__code__:
            own, waiters = frame.f_locals["fut"], frame.f_locals["self"]._waiters
            is_notified = own.done() and not own.cancelled()
            return is_notified and not all(other.done() for other in waiters)
    return False


def setter_of_limit(loop: VirtualLoop, handle: TimerHandle) -> FrameType | None:
    """Return the frame of the running task that sets a timer, if that is a limit of the user's.

    If the task is just a call of `asyncio.wait_for`, that is the frame.
    """
    if not is_limit(handle) or asyncio.current_task(loop) is None:
        return None
    outermost = None
    for caller in _of_the_task(sys._getframe(1)):
        if _may_set_limits(caller):
            return caller if is_user_code(caller.f_code.co_filename) else None
        if not caller.f_code.co_filename.startswith(OURS):
            outermost = caller
    return outermost if outermost and outermost.f_code.co_name == "wait_for" else None


def _line_of_limit(setter: FrameType) -> str:
    """Return ``file.py:12``, or what is limited if the task is just a call of `wait_for`."""
    if _may_set_limits(setter):
        return place_of(setter)
    limited = setter.f_locals.get("fut")
    return f"wait_for({getattr(limited, '__name__', type(limited).__name__)})"


def _of_the_task(frame: FrameType | None) -> Iterator[FrameType]:
    """Yield a running frame and its callers, up to the event loop."""
    while frame is not None and frame.f_code is not VirtualLoop._on_event.__code__:
        yield frame
        frame = frame.f_back


def _may_set_limits(frame: FrameType) -> bool:
    package = frame.f_globals.get("__name__", "").partition(".")[0]
    return is_under_test(frame.f_code.co_filename) and package not in _LIMIT_LIBRARIES
