"""Threads and tasks that poll without ever sleeping, in suites that were written for real time.

Virtual threads change only where one blocks, and the clock advances only while all code waits. So
``while not stopped.is_set(): ...`` and a loop around ``sleep(0)`` would run forever. After many
polls the caller therefore sleeps for about as long as they take in reality. If it then continues
to poll, it sleeps more and more often, so that a long wait takes less time than a real one.

A loop that does much work for each poll would still be slow. So the lines between two pauses are
counted now and then, and the next pauses come after as many polls as fit into `LINES`.

Code that polls without any of these functions is interrupted instead; see `TimeSlices`.
"""

from __future__ import annotations

import asyncio
import queue
import threading
import weakref
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from math import inf
from typing import Any, Final

from foundation_lab.units.instants import passed
from foundation_lab.virtual_runtime.asyncio_loop.loop import END_OF_SLEEP
from foundation_lab.virtual_runtime.asyncio_loop.standalone import StandaloneLoop
from foundation_lab.virtual_runtime.clocks.clock import VirtualClock
from foundation_lab.virtual_runtime.patching.patches import Patch, replaced, undone_by
from foundation_lab.virtual_runtime.threads.line_count import LineCount
from foundation_lab.virtual_runtime.threads.locks import VirtualLock, ident_of_running
from foundation_lab.virtual_runtime.threads.scheduler import ThreadScheduler
from foundation_lab.virtual_runtime.threads.system_waits import Waits, cooperative
from foundation_lab.virtual_runtime.threads.time_slices import TimeSlices

POLLS: Final = 5000
"""Number of polls at one instant after which the caller sleeps."""

YIELDS: Final = 500
"""The same for sleeps of 0 s, which take longer in reality. All threads and tasks share this
budget, as they share the processor."""

FEW_YIELDS: Final = 10
"""A thread or task with no more sleeps of 0 s only lets others run, and is never made to pause."""

PAUSE: Final = 0.01
"""Virtual seconds of that sleep."""

HALVING: Final = 20
"""Number of pauses in a row after which half as many polls lead to the next one."""

MOST_HASTE: Final = 10
"""Largest factor by which the number of polls falls.

Ordinary work also reads the clock and takes locks, and must not appear to take very long.
"""

LINES: Final = 50_000
"""Number of lines that take about as long as a pause, at 0.2 µs for a line with a call or two."""

COUNT_EVERY: Final = 20
"""Number of pauses in a row between two counts of lines, which slow the code down."""

SHORT: Final = MOST_HASTE * PAUSE / YIELDS
"""Least seconds of a sleep or a timeout after `YIELDS` shorter ones; real ones take about that."""

SWITCH: Final = 50e-6
"""Least seconds between the ends of such sleeps: real threads share the processor, too."""

_sleep: Final = asyncio.sleep


def polling_patches(clock: VirtualClock) -> Iterator[Patch]:
    """Yield the replacements of the functions with which threads and tasks poll."""
    is_due = _COUNTED.is_due

    def read_clock(reads: int) -> None:
        waits = Waits.active
        if waits and (reads >= _COUNTED.allowed(waits, POLLS) or _COUNTED.is_late(read_clock)):
            _pause(waits)

    def poll(waits: Waits, real: Any, polled: object) -> Any:
        if is_due(waits, None, POLLS):
            _pause(waits)
        return real(polled)

    def enter(lock: VirtualLock) -> bool:
        waits, scheduler = Waits.active, VirtualLock.scheduler
        if waits and scheduler and scheduler.running_body and is_due(waits, VirtualLock, POLLS):
            _pause(waits)  # a thread that spins would keep all others from running
        return lock.acquire()

    yield clock, "when_busy", read_clock
    yield VirtualLock, "__enter__", enter
    yield cooperative(threading.Event, "is_set", poll)
    yield cooperative(threading.Thread, "is_alive", poll)
    yield cooperative(queue.Queue, "empty", poll)
    yield cooperative(Future, "done", poll)
    yield from _patches_of_sleeps()


def _patches_of_sleeps() -> Iterator[Patch]:
    is_due = _COUNTED.is_due_at_a_yield
    yield_once = vars(asyncio.tasks)["__sleep0"]
    call_later, wait_for_a_lock = StandaloneLoop.call_later, VirtualLock._wait

    def sleep(waits: Waits, real: Any, scheduler: object, seconds: float) -> None:
        if seconds == 0 and is_due(waits, ident_of_running()):
            real(scheduler, _COUNTED.begin_pause(waits))
        else:
            real(scheduler, _COUNTED.length_of(seconds, waits.sim.now))

    def yield_of_a_task() -> Any:
        waits, loop = Waits.active, asyncio._get_running_loop()
        task = loop and asyncio.current_task(loop)
        if waits and task and waits.can_block() and is_due(waits, weakref.ref(task)):
            return _sleep(_COUNTED.begin_pause(waits))
        return yield_once()

    def sleep_of_a_task(loop: Any, delay: float, callback: Any, *args: Any, **options: Any) -> Any:
        seconds = _COUNTED.length_of(delay, loop.sim.now) if callback is END_OF_SLEEP else delay
        return call_later(loop, seconds, callback, *args, **options)

    def wait(lock: VirtualLock, scheduler: ThreadScheduler, timeout: float) -> bool:
        return wait_for_a_lock(lock, scheduler, _COUNTED.length_of(timeout, scheduler.sim.now))

    yield VirtualLock, "_wait", wait
    yield asyncio.tasks, "__sleep0", yield_of_a_task  # what ``asyncio.sleep(0)`` awaits
    yield StandaloneLoop, "call_later", sleep_of_a_task
    yield cooperative(ThreadScheduler, "sleep", sleep)


@contextmanager
def time_slices() -> Iterator[None]:
    """Interrupt code that computes for long during the block, once there are virtual threads."""
    scheduler: Any = VirtualLock.scheduler
    with TimeSlices(scheduler) as slices, replaced([(scheduler, "time_slices", slices)]):
        if scheduler._processes:
            slices.start()
        yield


def polls_of_a_test() -> undone_by:
    """Forget the polls at the end of the block, since the next test may run at the same instant."""
    _COUNTED.reset()
    return undone_by(_COUNTED.reset)


class _Polls:
    """The numbers of polls at the present instant, and of the pauses that came just before."""

    def __init__(self) -> None:
        self._line_count: LineCount | None = None
        self.reset()

    def reset(self) -> None:
        """Forget all polls."""
        self._instant = self._end_of_pause = self._end_of_short_sleep = -inf
        self._counts = Counter[object]()
        self._yields = Counter[object]()  # by thread or task, since all code last waited
        self._pauses = self._short_sleeps = 0
        self._forget_work()

    def allowed(self, waits: Waits, at_first: int) -> int:
        """Return the number of polls that the present instant allows."""
        self.follow_clock(waits)
        return max(at_first >> self._pauses // HALVING, at_first // MOST_HASTE)

    def follow_clock(self, waits: Waits) -> None:
        """Begin to count anew if the clock has advanced."""
        now = waits.sim.now
        if now != self._instant:
            self._instant = now
            self._counts.clear()
            if passed(self._end_of_pause, now):  # all code has waited since
                self._pauses = 0
                self._yields.clear()
            self._follow_work(waits)

    def is_due(self, waits: Waits, key: object, at_first: int) -> bool:
        """Count a poll under a key, and return whether there were too many with that key."""
        allowed = self.allowed(waits, at_first)
        return self.is_late(key) or self._counts[key] > allowed

    def is_due_at_a_yield(self, waits: Waits, caller: object) -> bool:
        """Count a sleep of 0 s, and return whether its thread or task must pause."""
        is_over_budget = self.is_due(waits, _sleep, YIELDS)
        self._yields[caller] += 1
        return is_over_budget and self._yields[caller] > FEW_YIELDS

    def is_late(self, key: object) -> bool:
        """Count a poll under a key, and return whether it is beyond those that fit into `LINES`."""
        self._counts[key] += 1
        return self._counts[key] > self._within_lines.get(key, inf)

    def begin_pause(self, waits: Waits) -> float:
        """Count a pause, unless another caller has begun one at this instant; return its length."""
        end = waits.sim.now + PAUSE
        self._pauses += end != self._end_of_pause
        self._end_of_pause = end
        return PAUSE

    def length_of(self, seconds: float, now: float) -> float:
        """Count a sleep if it is shorter than `SHORT`, and return how long it takes."""
        if not 0 < seconds < SHORT:
            return seconds
        self._short_sleeps += 1
        if self._short_sleeps <= YIELDS:
            return seconds
        self._end_of_short_sleep = max(now + SHORT, self._end_of_short_sleep + SWITCH)
        return self._end_of_short_sleep - now

    def _follow_work(self, waits: Waits) -> None:
        """At a new instant, keep a finished count of lines, drop any other, or begin a new one."""
        is_due = self._pauses % COUNT_EVERY == 1 and waits.can_block()
        if is_due or not (self._pauses and self._within_lines):
            self._forget_work()
        if is_due:
            self._line_count = LineCount(LINES, lambda: self._within_lines.update(self._counts))
            VirtualClock.when_read = _count_a_read

    def _forget_work(self) -> None:
        if self._line_count is not None:
            self._line_count.stop()
        self._line_count = VirtualClock.when_read = None
        self._within_lines: dict[object, int] = {}  # the polls that came within `LINES`, by key


_COUNTED: Final = _Polls()


def _pause(waits: Waits) -> None:
    if waits.can_block():
        waits.block(_COUNTED.begin_pause(waits))
        _COUNTED.follow_clock(waits)


def _count_a_read() -> None:
    waits = Waits.active
    if waits is not None and waits.can_block():
        _COUNTED.follow_clock(waits)
        if _COUNTED.is_late(VirtualClock):
            _pause(waits)
