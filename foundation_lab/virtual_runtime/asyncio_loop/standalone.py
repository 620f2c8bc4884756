"""The event loop that unmodified code gets in virtual time; it keeps asyncio's iterations.

asyncio runs its callbacks in batches. A callback that is scheduled in one iteration runs in the
next, timers that have become due follow those callbacks, and `stop` takes effect between two
iterations. The queue of the simulation has no batches, so this loop remembers which callbacks
belong to the next iteration. That iteration begins when the first of them is due.
"""

from __future__ import annotations

import asyncio
import sys
from asyncio import format_helpers
from contextlib import suppress
from functools import cached_property
from heapq import heappop, heappush
from math import inf, isnan
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakValueDictionary

from simpy.core import StopSimulation

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.units.instants import passed
from foundation_lab.virtual_runtime.asyncio_loop.loop import END_OF_SLEEP, Idle, VirtualLoop
from foundation_lab.virtual_runtime.clocks.kept_times import UPTIMES
from foundation_lab.virtual_runtime.real_io.system import PolledSelector
from foundation_lab.virtual_runtime.tasks.handles import SleepingTasks, SoonHandle, TimerHandle

if TYPE_CHECKING:
    from collections import deque
    from collections.abc import Callable
    from concurrent.futures import Executor
    from contextvars import Context as Variables

    from foundation_lab.simulation.engine import Simulation

_TIME_OF_ASYNCIO: Final = asyncio.BaseEventLoop.time


class StandaloneLoop(VirtualLoop):
    """A virtual loop that runs, stops and closes exactly like one of asyncio.

    It is always `apart`. If a test replaces `time`, the timers follow that clock.
    Code may also run the iterations itself with ``_run_once``, as nest_asyncio does.

    Args:
        sim: The simulation.
        block: Blocks the caller until an event of the simulation.
        options: Further arguments of `VirtualLoop`.
    """

    _scheduled: list[TimerHandle]
    _clock_resolution: float
    _stopping: bool
    _check_default_executor: Callable[[], None]

    def __init__(self, sim: Simulation, block: Callable[[Any], object], **options: Any) -> None:
        super().__init__(sim, apart=True, **options)
        self._block = block
        self._ready = self._inbox
        self._line_up = self._add_to_next_iteration
        self._next_iteration: set[SoonHandle] = set()
        self._overdue: list[TimerHandle | SleepingTasks] = []
        self._clock_check: TimerHandle | None = None
        self._by_deadline = WeakValueDictionary[float, TimerHandle]()
        self._stopped_at = sim.now
        self._iterations = (sim.now, 0)

    # -- running -------------------------------------------------------------------------------

    def run_forever(self) -> None:
        """Run iterations until `stop` is called; see `VirtualLoop.run_forever`."""
        self._check_closed()
        self._check_running()
        self._postpone_timers(self._stopped_at)
        self._begin_iteration()
        if self._stopping:
            self._request_iteration()
        try:
            with suppress(StopSimulation):
                super().run_forever()
        finally:
            self._stopping, self._stopped_at = False, self.sim.now

    def stop(self) -> None:
        """End the run after the present iteration, or after the first one of the next run."""
        self._stopping = True
        if self.is_running():
            self._request_iteration()

    def close(self) -> None:
        """Drop all callbacks and connections; pending tasks never continue."""
        if self._closed or self.is_running():
            self._close_now()  # does nothing, or raises
            return
        for task in self._of_finalizers:  # they must not warn that they were never awaited
            with suppress(RuntimeError):
                task.get_coro().close()
        self.abandon()

    def abandon(self) -> None:
        """Close the loop without running it again."""
        super().abandon()
        self._inbox.clear()
        self._next_iteration.clear()
        self._overdue.clear()

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        """Log an unhandled exception, or the destruction of a pending task."""
        asyncio.BaseEventLoop.default_exception_handler(self, context)

    # -- the clock -----------------------------------------------------------------------------

    def time(self) -> float:
        """Return the virtual time; in a suite, a busy wait on it lets the clock advance."""
        if asyncio.BaseEventLoop.time is not _TIME_OF_ASYNCIO:
            return super(VirtualLoop, self).time()
        clock: Any = self._lateness
        if getattr(clock, "when_busy", None) is None:
            is_of_a_block = clock is self.clock  # where a limiter may keep it for a later block
            return UPTIMES.followed(super().time()) if is_of_a_block else super().time()
        return self._reading.seconds(clock.read())

    def call_later(  # type: ignore[override]
        self,
        delay: float,
        callback: Callable[..., object],
        *args: Any,
        context: Variables | None = None,
    ) -> TimerHandle | SleepingTasks:
        """Call a function after `delay` seconds of the loop's clock."""
        if delay is not None and self._has_another_clock():
            return self.call_at(self.time() + delay, callback, *args, context=context)
        timer = super().call_later(delay, callback, *args, context=context)
        if not hasattr(timer, "until"):  # sleeps have it, and so has the result of `call_at`
            timer.until = self.sim.now + delay
            timer._when = self._now() + delay  # type: ignore[union-attr]
        return timer

    def call_at(  # type: ignore[override]
        self,
        when: float,
        callback: Callable[..., object],
        *args: Any,
        context: Variables | None = None,
    ) -> TimerHandle:
        """Call a function at a time of the loop's clock, but not before the next iteration."""
        if when is None or isnan(when):
            return super().call_at(when, callback, *args, context=context)  # it raises the error
        timer = super().call_at(inf, callback, *args, context=context)  # it only makes the handle
        timer._when, timer.until = when, self._instant_of(when)
        if self._has_another_clock():
            lowlevel.mark_done(timer)
            heappush(self._scheduled, timer)
            self._request_iteration()
        elif timer.until <= self.sim.now:
            lowlevel.mark_done(timer)
            self._overdue.append(timer)
            self._request_iteration()
        elif timer.until < inf:
            self._by_deadline[when] = timer
            self._schedule(timer, timer.until)
        return timer

    def _instant_of(self, when: float) -> float:
        """Return the time of the simulation at which the loop's clock shows a time.

        Each reading makes that clock a little later, but equal deadlines must stay together.
        """
        now, late = self.sim.now, self._lateness.late
        earlier = self._by_deadline.get(when)
        if earlier is not None and earlier.until > now:
            return earlier.until
        return self._reading.instant_of(when, now + late) - late

    # -- threads -------------------------------------------------------------------------------

    def run_in_executor(  # type: ignore[override]
        self, executor: Executor | None, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        """Call a function in an executor, unless that is the default one and was shut down."""
        self._check_closed()
        if self._debug:
            self._check_callback(func, "run_in_executor")
        if executor is None:
            self._check_default_executor()
        return super().run_in_executor(executor, func, *args)

    async def shutdown_default_executor(self, timeout: float | None = None) -> None:  # noqa: ASYNC109  (asyncio's signature)
        """Wait for the functions that the default executor runs, and refuse further ones."""
        self._executor_shutdown_called = True
        executor: Any = self.executor  # that of virtual threads
        await executor.join(self, timeout)

    # -- private: iterations -------------------------------------------------------------------

    def _check_running(self) -> None:
        """Refuse to run inside of another such loop; that of Jupyter may be running."""
        if self.is_running() or isinstance(asyncio._get_running_loop(), StandaloneLoop):
            super(VirtualLoop, self)._check_running()  # type: ignore[misc]

    def _add_to_next_iteration(self, handle: Any) -> None:
        if handle.__class__ is SoonHandle:
            self._next_iteration.add(handle)
        self.sim._ready.append(handle)

    def _request_iteration(self) -> None:
        """Make sure that another iteration begins, even if no callback is scheduled for it."""
        self._line_up(SoonHandle(_do_nothing, (), self, None))

    def _begin_iteration(self) -> None:
        """Let the timers that are due follow the callbacks that are scheduled."""
        self._next_iteration.clear()
        if self._has_another_clock():
            self._move_timers_to_another_clock()
        due, self._overdue = sorted(self._overdue, key=attrgetter("until")), []
        if self._scheduled:
            due += self._due_on_another_clock()
        for timer in due:
            if isinstance(timer, SleepingTasks):
                lowlevel.set_waiter(timer, self._woken)
            elif timer.cancelled():
                lowlevel.mark_done(timer)
            else:
                lowlevel.set_waiter(timer, self._due)
            lowlevel.line_up(self.sim, timer)

    def _pause_if_busy(self) -> None:
        """Count an iteration; in a suite, very many at one instant let the clock advance."""
        when_busy = getattr(self._lateness, "when_busy", None)
        if when_busy is not None:
            now, (instant, number) = self.sim.now, self._iterations
            self._iterations = now, number + 1 if now == instant else 1
            when_busy(self._iterations[1])
            if self.sim.now != now:
                self._postpone_timers(now)

    def _on_event(self, handle: Any, *, here: bool = False) -> None:
        if not (self._here or here):
            self._put_into_inbox(handle)
            return
        if handle.__class__ is SoonHandle and handle in self._next_iteration:
            if self._stopping:
                self._inbox.appendleft(handle)
                raise StopSimulation(None)
            self._pause_if_busy()
            self._begin_iteration()
        if handle._callback is _do_nothing:
            return
        began = self.sim.now
        super()._on_event(handle, here=here)
        if self._here and self._inbox:  # the callback has run iterations, and left these
            self._empty_inbox()
        if self.sim.now != began:  # the callback has blocked the loop
            self._postpone_timers(began)

    def _wake(self, sleepers: SleepingTasks, *, here: bool = False) -> None:
        began = self.sim.now
        super()._wake(sleepers, here=here)
        if self.sim.now != began:  # a search has stalled the loop
            self._postpone_timers(began)

    def _postpone_timers(self, since: float) -> None:
        """Move the timers that became due after a time to the end of the next iteration."""

        def is_late(place: Any) -> bool:
            return self._is_timer(place) and passed(since, now=place.until)

        ready = lowlevel.ready_entries(self.sim)
        late = [*_take_out(self._inbox, is_late), *_take_out(ready, is_late)]
        for timer in late:
            lowlevel.mark_done(timer)
        if late:
            self._overdue[:0] = late  # they were set before any that was overdue from the start
            self._request_iteration()

    def _is_timer(self, place: Any) -> bool:
        """Return whether an entry of a queue is a timer of this loop, and not of its network."""
        is_own = place.__class__ in {TimerHandle, SleepingTasks} and place._loop is self
        return is_own and hasattr(place, "until")

    def _callback_cancelled(self, handle: Any, error: BaseException) -> None:
        self._callback_failed(handle, error)

    def _callback_failed(self, handle: Any, error: BaseException) -> None:
        if isinstance(handle, SleepingTasks):
            super()._callback_failed(handle, error)
            return
        source = format_helpers._format_callback_source(handle._callback, handle._args)
        context = {"message": f"Exception in callback {source}", "exception": error}
        self.call_exception_handler({**context, "handle": handle})

    # -- private: iterations that other code runs --------------------------------------------------

    @cached_property
    def _selector(self) -> PolledSelector:
        return _Selector(self)

    def _collect_callbacks(self, *, waits: bool) -> None:
        """Put the callbacks of the next iteration into ``_ready``; if `waits`, at least one."""
        was_here, self._here = self._here, False
        try:
            self._begin_iteration()
            self._block(self.sim.timeout(0))
            if waits and not self._inbox:
                self._idle = Idle(self)
                self._block(self._idle)
        finally:
            self._here, self._idle = was_here, None

    # -- private: a clock that the test has replaced ---------------------------------------------

    def _has_another_clock(self) -> bool:
        is_own = getattr(self.time, "__func__", None) is _OWN_TIME
        return not is_own or asyncio.BaseEventLoop.time is not _TIME_OF_ASYNCIO

    def _move_timers_to_another_clock(self) -> None:
        """Take the timers that were set before the clock was replaced out of the simulation."""
        offset = self._now() - self.sim.now
        later = lowlevel.later_entries(self.sim)
        for _, _, timer in sorted(entry for entry in later if self._is_timer(entry[2])):
            if lowlevel.is_done(timer):
                continue
            lowlevel.cancel_later(self.sim, timer)
            if isinstance(timer, SleepingTasks):
                for future, result in zip(timer[::2], timer[1::2], strict=True):
                    self.call_at(timer.until + offset, END_OF_SLEEP, future, result)
            else:
                heappush(self._scheduled, timer)

    def _due_on_another_clock(self) -> list[TimerHandle]:
        """Return the timers that are due on that clock, and check it again when the next one is."""
        timers, now, due = self._scheduled, self.time(), []
        while timers and (
            timers[0].cancelled() or timers[0].when() <= now + self._clock_resolution
        ):
            due.append(heappop(timers))
        if self._clock_check is not None:
            self._clock_check.cancel()
        left = timers[0].when() - now if timers else inf
        if left < inf:
            self._clock_check = TimerHandle(now + left, self._check_clock, (left,), self, None)
            self._schedule(self._clock_check, self.sim.now + left)
        return due

    def _check_clock(self, waited: float) -> None:
        if "select" in vars(self._selector):  # clocks of tests advance in a replaced `select`
            self._selector.select(waited)
        self._request_iteration()


_OWN_TIME: Final = StandaloneLoop.time


class _Selector(PolledSelector):
    """The selector of a `StandaloneLoop`; ``_run_once`` waits in it for the next callback."""

    def select(self, timeout: float | None = None) -> Any:
        if sys._getframe(1).f_code.co_name != "_run_once":
            return super().select(timeout)
        self._loop._collect_callbacks(waits=timeout != 0)
        return []


def _do_nothing() -> None:
    """Stand in for a callback; see `StandaloneLoop._request_iteration`."""


def _take_out(queue: deque[Any], is_wanted: Callable[[Any], bool]) -> list[Any]:
    """Remove some entries of a queue, to which real threads may append meanwhile; return them."""
    taken: list[Any] = []
    if any(map(is_wanted, tuple(queue))):
        entries = [queue.popleft() for _ in range(len(queue))]
        taken = [entry for entry in entries if is_wanted(entry)]
        queue.extendleft(entry for entry in reversed(entries) if not is_wanted(entry))
    return taken
