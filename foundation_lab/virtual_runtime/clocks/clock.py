"""The virtual clock that code in a simulation reads through `time` and `datetime`.

The clock is *shown* while these modules are patched to return its time, and a *reading* is one call
of such a function. There are two ways to show it:

- A ``with virtual_time(sim)`` statement, called a *block* here, shows it to the whole process.
- Otherwise the event loop shows it, from its first callback to the end of the run. Only the loop's
  own thread and the threads that it starts then see virtual time.
"""

from __future__ import annotations

import threading
from contextlib import ExitStack, contextmanager, nullcontext
from copy import copy
from functools import cache, partial
from math import ceil, inf
from typing import TYPE_CHECKING, Any, ClassVar, Final

from foundation_lab.errors import DoubtfulRuntimeWarning, LivelockError, warn
from foundation_lab.simulation.checks.unstarted_calls import is_unstarted
from foundation_lab.simulation.parallel_runs.turns import turn
from foundation_lab.virtual_runtime.clocks import kept_times
from foundation_lab.virtual_runtime.clocks.readings import (
    COARSE,
    SECOND,
    Lateness,
    Reading,
    Uptime,
    is_whole_milliseconds,
)
from foundation_lab.virtual_runtime.clocks.start_times import (
    HISTORY,
    UPTIME,
    Times,
    rounded_up,
)
from foundation_lab.virtual_runtime.clocks.time_windows import caller_computes_a_window
from foundation_lab.virtual_runtime.patching import dispatch
from foundation_lab.virtual_runtime.patching.clock_function import report_sleep
from foundation_lab.virtual_runtime.patching.originals import CLOCKS
from foundation_lab.virtual_runtime.patching.patches import replaced
from foundation_lab.virtual_runtime.patching.time_functions import (
    clock_and_date_functions,
    length_of_sleep,
)
from foundation_lab.virtual_runtime.real_threads import deadlock_advice
from foundation_lab.virtual_runtime.real_threads.real_threads import RealThreads
from foundation_lab.virtual_runtime.tasks.blocking import block_the_loop, can_block_the_loop
from foundation_lab.virtual_runtime.tasks.tasks import calling_line

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from contextlib import AbstractContextManager

    from foundation_lab.simulation.engine import Simulation

READS_AT_ONCE: Final = 100_000
"""Code that reads the clock more often than this without waiting is in a busy wait. Ordinary code
stays far below this number, and a busy wait reaches it within a moment."""

BUSY_STEP: Final = 0.001
"""In a busy wait, each reading advances the clock by this many seconds. A wait of one second then
ends after a thousand more readings, at most a millisecond late."""

BUSY: Final = 500
"""Number of readings at one instant between two calls of `VirtualClock.when_busy`."""

_TICK: Final = SECOND // 512
"""The uptime of coroutines starts at an odd multiple of this (2 ms), which is an exact float."""


def clock_of(sim: Simulation) -> VirtualClock:
    """Return the clock of a simulation."""
    coroutines = sim.coroutine_runner
    if coroutines.clock is None:
        coroutines.clock = VirtualClock(sim)
    return coroutines.clock


class VirtualClock(Lateness):
    """The clock that a simulation shows to the code that it runs.

    Attributes:
        wall: The time of day, once the clock has started.
        uptime: The monotonic time, once the clock has started.
        is_shown: Whether the event loop shows the clock now.
        reads: Number of readings since the last wait; the event loop resets it.
        is_spinning: Whether these readings are a busy wait; the event loop resets it.
        all_reads: Number of all readings.
        threads: The real threads that coroutines have started.
        when_busy: Called after every `BUSY` readings, with their number; it may sleep.
        when_read: Called at every reading; it may sleep.
    """

    wall: Reading
    uptime: Reading
    when_busy: Callable[[int], None] | None = None
    when_read: ClassVar[Callable[[], None] | None] = None

    def __init__(self, sim: Simulation) -> None:
        super().__init__(0.0)
        self._sim = sim
        self.is_shown = False
        self.reads = self.all_reads = 0
        self.is_spinning = False
        self.threads = RealThreads(sim, self)
        self._instant = sim.now
        self._start: float | None = None
        self._has_started = False
        self._read_limit: int | None = None
        self._functions: dict[str, Callable[..., Any]] = {}
        self._warned: set[str] = set()

    # -- reading -------------------------------------------------------------------------------

    def read(self) -> float:
        """Return the virtual time in seconds; see `count_reading`."""
        if VirtualClock.when_read is not None:
            VirtualClock.when_read()
        self.count_reading(self._read_limit)
        if self.when_busy is not None and not self.reads % BUSY:
            self.when_busy(self.reads)
        self.late += BUSY_STEP if self.is_spinning else self.cost
        now: float = self._sim.now
        return now + self.late

    def count_reading(self, limit: int | None) -> None:
        """Count a reading, and end a busy wait, which would otherwise last forever.

        Args:
            limit: The readings after which the wait ends with an error. Without it, the clock runs
                ahead after `READS_AT_ONCE`, for code that has not asked for virtual time.

        Raises:
            LivelockError: The limit is exceeded; the message names the line.
        """
        now = self._sim.now
        if now != self._instant:
            self._instant, self.reads, self.is_spinning = now, 0, False
        self.reads += 1
        self.all_reads += 1
        allowed = READS_AT_ONCE if limit is None else limit
        if self.reads <= allowed:
            return
        self.reads = 0
        problem = f"has read the clock {allowed:,} times"
        reason = "Virtual time advances only while all code is waiting, so"
        if limit is not None:
            raise LivelockError(
                f"{calling_line()} {problem} at t={now:g}. {reason} a busy wait never ends. Add a "
                "sleep to the loop."
            )
        self.reads, self.is_spinning = 1, True
        self._warn_once(
            f"{problem} without waiting. {reason} the clock will run ahead of the simulation to "
            "end this busy wait. Add a sleep to the loop."
        )

    def functions(self) -> dict[str, Callable[..., Any]]:
        """Return the replacements of the functions that read the time."""
        if not self._functions:  # made once, or `cyclic_garbage` would miss this clock
            self._functions = clock_and_date_functions(self.read, self.wall, self.uptime)
            if not self._is_of_a_suite:
                kept_times.follow(self._functions, dates=self._start is None)
        return self._functions

    def follow_result(self, result: object) -> None:
        """Find the times in the result of a run, which the program may keep."""
        if self.all_reads and not self._is_of_a_suite:
            kept_times.DATES.collect([result])
            kept_times.UPTIMES.collect([result])

    def advice_on_deadlock(self) -> str | None:
        """Return a remedy if a real thread, which is on no clock, may be what the run waits for."""
        return deadlock_advice.advice()

    def check_deadline(self, when: float, *, follows_loop_time: bool) -> None:
        """Warn if a deadline was calculated from `time.monotonic` instead of ``loop.time()``.

        Delays are usually whole milliseconds, so the fraction of a deadline shows which clock it
        came from. For this purpose, the uptime of coroutines starts at an odd fraction of a second.
        In a block it does not, so the caller says with `follows_loop_time` whether ``loop.time()``
        was read at this instant.
        """
        if not (self._has_started and self.uptime.latest <= when < inf):
            return
        is_based_on_uptime = is_whole_milliseconds(when - self.uptime.latest)
        is_based_on_loop_time = is_whole_milliseconds(when - self._sim.now)
        if not self.is_shown:
            is_based_on_loop_time = follows_loop_time or not self.uptime.was_read_at(self._sim.now)
        if is_based_on_uptime and not is_based_on_loop_time:
            self._warn_once(
                "computed an event loop deadline from time.monotonic(), which has a different "
                "origin from loop.time(). Use loop.time(), or call asyncio.run inside "
                "virtual_time."
            )

    # -- in a block of virtual time --------------------------------------------------------------

    def start_block(self, start: float | None) -> None:
        """Set the readings for a block of virtual time.

        Args:
            start: The time of day at virtual 0; the uptime is `UPTIME` then. ``None``: both
                start as `start_times` decides, but never before their own latest time.
        """
        own = self._times() if self._has_started and self._start is None else Times()
        is_replaced = (
            not self._has_started or start != self._start or isinstance(self.uptime, Uptime)
        )
        if is_replaced:
            now, self.late = self._sim.now, 0.0
            self._begin(start, Reading.since(float(start or 0), now), Reading.since(UPTIME, now))
            if start is not None:
                self.uptime.on_reading = _note_unless_coarse
        if start is None:
            first = HISTORY.next_start(self._sim.clocks, of_a_block=True)
            if is_replaced:
                first = first.at_least(own)
            self.wall.advance_to(first.wall)
            self.uptime.advance_to(first.uptime)
        # A block that continues its own simulation cannot tell its times from others.
        is_new = start is None and self._sim.now == 0
        HISTORY.watch_for_real_times(
            first if is_new else Times(), self._sim.clocks, unread_date=self._unread_date
        )

    def end_block(self) -> None:
        """Let a simulation that continues do so from the end of a block, even if unread."""
        kept_times.end_run(self._sim)
        if not self._sim.now // COARSE:  # a sleep "forever" would make later clocks less exact
            for reading in (self.wall, self.uptime):
                reading.nanoseconds(self._sim.now + self.late)
        if self._is_of_a_suite:
            HISTORY.of_suites = HISTORY.of_suites.at_least(HISTORY.shown)

    def in_a_block(self, read_cost: float, reads_at_once: int = READS_AT_ONCE) -> replaced:
        """Return a context manager in which readings take time, and a busy wait is an error."""
        self.reads, self.is_spinning = 0, False
        cost = Lateness(read_cost).cost
        return replaced([(self, "cost", cost), (self, "_read_limit", reads_at_once)])

    # -- in a run of the event loop --------------------------------------------------------------

    @property
    def is_in_a_block(self) -> bool:
        """Whether a block of virtual time shows this clock."""
        return dispatch.is_dispatched_to(self._sim)

    def shown(self) -> AbstractContextManager[None]:
        """Show this clock in a ``with`` statement; during a run, keep it until the run ends."""
        if self.is_shown or self.is_in_a_block:
            return nullcontext()
        rest_of_run = self._sim.coroutine_runner.rest_of_run
        if rest_of_run is None:
            return self._dispatched()
        rest_of_run.enter_context(self._dispatched())
        return nullcontext()

    def hidden(self) -> AbstractContextManager[None]:
        """Return a context manager in which this thread sees the real clocks again."""
        return dispatch.dispatched_in_thread({}) if self.is_shown else nullcontext()

    @contextmanager
    def as_in_a_thread(self) -> Iterator[list[float]]:
        """Imitate a separate thread, whose sleeps advance its own clocks but not the simulation.

        Yields a list that collects the lengths of these sleeps.
        """
        sleeps: list[float] = []
        if not (self.is_shown or (self.is_in_a_block and self._has_started)):
            yield sleeps
            return
        slept = 0.0

        def sleep(seconds: float) -> None:
            nonlocal slept
            if not sleeps:
                wall, uptime = copy(self.wall), copy(self.uptime)
                functions.update(
                    clock_and_date_functions(lambda: self.read() + slept, wall, uptime)
                )
            sleeps.append(length_of_sleep(seconds))
            slept += sleeps[-1]
            self.reads = 0

        functions = {**self.functions(), "sleep": sleep}
        with dispatch.dispatched_in_thread(functions):
            yield sleeps

    def in_a_worker(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap a function for a thread of `Workers`, so that it warns if it reads real time."""
        if not self.is_shown:
            return function

        def read(name: str) -> Any:
            if not dispatch.is_read_by_a_logger():
                self._warn_once(
                    "reads the clock in a real executor thread, which sees real time. Use the "
                    "default executor, Inline(), or run the code in virtual_time.",
                    f" (in the thread {threading.current_thread().name!r})",
                )
            return dispatch.real("time_ns" if name == "now" else name)

        def call(*args: Any) -> Any:
            functions = {name: partial(read, name) for name in ("monotonic", "time", "now")}
            with dispatch.dispatched_in_thread(functions):
                return function(*args)

        return call

    # -- private -------------------------------------------------------------------------------

    @property
    def _is_of_a_suite(self) -> bool:
        poller = self._sim.coroutine_runner.poller
        return poller is not None and poller.is_of_a_suite

    @property
    def _unread_date(self) -> Reading | None:
        return None if self.all_reads else self.wall

    def _times(self) -> Times:
        """Return roughly what the clock shows, rounded up to seconds; this is not a reading."""
        wall, uptime = (ceil(reading.peek(self._sim.now)) for reading in (self.wall, self.uptime))
        return Times(wall * SECOND, uptime * SECOND)

    def _begin(self, start: float | None, wall: Reading, uptime: Reading) -> None:
        self._has_started, self._start, self.wall, self.uptime = True, start, wall, uptime
        self._functions = {}
        uptime.on_reading = HISTORY.note_uptime
        if start is None:
            wall.on_reading = self._note_date

    def _start_for_coroutines(self) -> None:
        now, first = self._sim.now, HISTORY.next_start(self._sim.clocks)
        start = None if self._sim.start is None else self._sim.start.timestamp()
        wall = Reading(first.wall, now) if start is None else Reading.since(start, now)
        ticks = rounded_up(first.uptime, _TICK) // _TICK | 1  # odd, for `check_deadline`
        self._begin(start, wall, Uptime(ticks * _TICK, now))

    def _note_date(self, count: int) -> None:
        """Record a reading of the date, in nanoseconds; warn if the run seems to depend on it."""
        HISTORY.note_wall(count)
        if self.when_busy is not None or dispatch.is_read_by_a_logger():
            return  # an unchanged suite expects the present date
        HISTORY.date_readings += 1
        if self.is_shown and HISTORY.planned is None and caller_computes_a_window():
            self._warn_once(
                "depends on the time of day at which the simulation starts, so the same seed may "
                "produce different results. Pass a fixed start time, as in "
                "Simulation(start=datetime(2030, 1, 1, tzinfo=UTC))."
            )

    @contextmanager
    def _dispatched(self) -> Iterator[None]:
        with turn():  # start times depend on what other runs have planned and shown
            yield from self._patched()

    def _patched(self) -> Iterator[None]:
        """Patch the time functions for this thread, and take over the threads that it starts."""
        _warn_of_unreachable_clocks()
        is_first = not self._has_started
        if is_first:
            self._start_for_coroutines()
        self._watch_for_real_times(is_first=is_first)
        functions = {**self.functions(), "sleep": self._sleep}
        with ExitStack() as block:
            block.callback(kept_times.end_run, self._sim)
            try:
                block.enter_context(
                    dispatch.keeping_dates(dispatch.dispatched_in_thread(functions))
                )
            except RuntimeError as error:  # the installed time-machine does not fit
                warn(
                    f"Coroutines see real time instead of virtual time. {error}",
                    DoubtfulRuntimeWarning,
                )
            with replaced([(self, "is_shown", True)]), self.threads.running():
                yield

    def _watch_for_real_times(self, *, is_first: bool) -> None:
        """Warn if the run is handed a time from a clock that is behind its own."""
        start, loop = self._times(), self._sim.coroutine_runner.loop
        if self._start is not None or dispatch.is_date_set():
            start.wall = 0
        # Tasks that are under way have virtual times in places where they were not collected.
        tasks = () if is_first or loop is None else loop.pending_tasks()
        if not all(is_unstarted(task.get_coro()) for task in tasks):
            start = Times()
        HISTORY.watch_for_real_times(
            start,
            self._sim.clocks,
            counts_readings=True,
            unread_date=self._unread_date if is_first else None,
        )

    def _sleep(self, seconds: float) -> None:
        """Block the event loop in virtual time; outside of it, sleep in real time."""
        sim, length = self._sim, length_of_sleep(seconds)
        if not length:
            CLOCKS["sleep"](0)
        elif can_block_the_loop(sim):
            self.threads.watch_if_needed()
            block_the_loop(sim, sim.timeout(length))
        else:
            if not report_sleep(length):  # no plausibility check watches this code
                self._warn_once(
                    "calls time.sleep outside the simulation's coroutines, so it waits in real "
                    "time and virtual time does not advance. In a process, use 'yield "
                    "sim.timeout(seconds)'. Run other blocking code in virtual_time."
                )
            CLOCKS["sleep"](length)
            self.late += length  # a loop that sleeps until a deadline must end

    def _warn_once(self, problem: str, where: str = "") -> None:
        """Warn that the running line of user code has a problem."""
        if problem not in self._warned:
            self._warned.add(problem)
            warn(f"{calling_line()}{where} {problem}", DoubtfulRuntimeWarning)


def _note_unless_coarse(uptime: int) -> None:
    """Note an uptime that has gone back to `UPTIME`, unless it makes later clocks less exact."""
    if uptime < COARSE * SECOND:
        HISTORY.note_uptime(uptime)


@cache
def _warn_of_unreachable_clocks() -> None:
    if not dispatch.reaches_every_reference():
        warn(
            "On this build of Python, a clock function stored in a default argument or an "
            "object, as in TTLCache(timer=time.monotonic), returns real time during a "
            "simulation. Pass 'timer=lambda: time.monotonic()', or use CPython with the GIL and "
            "without the JIT.",
            RuntimeWarning,
        )
