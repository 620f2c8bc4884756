"""A watchdog for tests in virtual time: a test that hangs fails, and the next one runs.

All virtual threads share one thread of the operating system. If one waits in C code, such as a
database driver, no other can run, and virtual time stops. Only a real thread can detect this.
"""

from __future__ import annotations

import math
import signal
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from traceback import walk_stack
from types import FrameType
from typing import Any, Final

from foundation_lab._shell_hints.shell import quoted
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.process import MainProgramError
from foundation_lab.testing.clocks.run_until import blocker_of
from foundation_lab.testing.clocks.timer_thread import TimerThread
from foundation_lab.testing.clocks.wall_clock import (
    GRACE,
    SPARED,
    RealTimeWatch,
    below_engine,
    describe_stack,
    waiting_tasks,
)
from foundation_lab.testing.expecting.failure_message import waiting_processes
from foundation_lab.virtual_runtime.patching.originals import CLOCKS, running_thread
from foundation_lab.virtual_runtime.real_io.poller import poller_of
from foundation_lab.virtual_runtime.threads.locks import VirtualLock, ident_of_running

LIMIT: Final = 60.0
"""Default limit in real seconds for a test that makes no progress."""

TURN: Final = 1 / 12
"""Fraction of the limit after which a blocked thread yields to runnable threads."""

JUMP: Final = 1 / 4
"""Fraction of the limit after which it yields to threads that are due later: the clock advances."""

LONG: Final = 10
"""How many times the limit a part of a test may take while it makes progress."""

REPORT: Final = 2.0
"""Extra real seconds for a wait with the same limit, which can report what it waited for."""

IDLE: Final = 0.05
"""Maximum share of processor time of a program that waits for the operating system.

A program that computes has more even on a busy machine, so it is not mistaken for one that waits.
"""

LAST_CHANCE: Final = 1.0
"""Real seconds for a part that begins after a deadline, such as the teardown of an ended test."""

OVER: Final = "the time budget ran out"
"""The verdict on a part that a deadline ends."""

STANDS_STILL: Final = "the test made no progress"
"""The words in the error of a test that made no progress."""

WAITS: Final = (
    "A blocking call in C code (a database driver, file I/O, or a lock created before virtual "
    "time started) takes real time and prevents virtual threads from running. Run the test in "
    "real time, without --lab-virtual or the 'virtual_time' fixture. If the call is just slow, "
    "increase --lab-wall-limit=SECONDS (0 disables the limit)."
)
"""Remedy for a test that made no progress."""

WORKS: Final = "If the test is just slow, increase --lab-wall-limit=SECONDS (0 disables the limit)"
"""Remedy for a test that took too long."""

POLLS: Final = (
    "If it is polling for something that never happens in virtual time, run the test in real "
    "time, without --lab-virtual"
)
"""Additional remedy in virtual time."""

_NOT_IN: Final = (
    *("foundation_lab.", "coverage.", "threading"),  # they hold locks
    *("pluggy.", "_pytest.", "contextlib"),  # they handle exceptions
    *("hypothesis.", "_weakrefset"),  # called by the garbage collector, which discards exceptions
)
"""Modules in which it is not safe to raise an exception."""


_now: Final = partial(CLOCKS["monotonic"])  # always real here; `partial` hides it from freezegun
_SIGNAL: Final[Any] = getattr(signal, "SIGRTMAX", None) or getattr(signal, "SIGURG", None)


class Watchdog:
    """Ends parts of tests that hang.

    A part is a setup, a call, a teardown, or the wait for remaining threads. It hangs if it uses no
    processor time and virtual time stands still although a virtual thread is running or runnable.
    This may last for `limit` seconds. Any other part may take `LONG` times the limit, unless
    `strict` is set.

    It must be created in the main thread, and needs a free signal to interrupt system calls.
    Otherwise, as on Windows, it does nothing.

    Args:
        limit: Real seconds; 0 for no limit.
        error: Creates the exception that ends a part from its message.
        sim: The simulation whose clock the tests use, once there is one.
        strict: Whether `limit` also applies to parts that do not hang.

    Attributes:
        has_cut_a_part: Whether the deadline of the latest `ending_after` has ended a part.
    """

    def __init__(
        self,
        limit: float,
        error: Callable[[str], BaseException],
        sim: Simulation | None = None,
        *,
        strict: bool = False,
    ) -> None:
        self.sim = sim
        self._limit = limit
        self._strict = strict
        self._error = error
        self._part: _Part | None = None
        self._deadline = math.inf
        self.has_cut_a_part = False
        self._main = running_thread()
        self._timer = TimerThread(self._watch)
        self._before: Any = None
        is_main = threading.main_thread().ident == self._main
        self._can_catch = limit > 0 and is_main and _SIGNAL is not None

    def start(self) -> None:
        """Start the watchdog."""
        if self._can_catch:
            self._before = signal.signal(_SIGNAL, self._handle_signal)
            self._timer.start(self._pause_in(None))

    def stop(self) -> None:
        """Stop the watchdog."""
        if self._can_catch:
            self._timer.stop()  # the other thread sends no signal after that
            signal.signal(_SIGNAL, self._before)

    @contextmanager
    def guarding(self, name: str, *, closes: bool = False) -> Iterator[None]:
        """Watch a part of a test during the block.

        Args:
            name: The name of the test.
            closes: Whether this part ends virtual time, which can wait only for remaining threads.

        Raises:
            BaseException: The exception made by `error`, if the watchdog ended the part.
        """
        most = self._limit if closes or self._strict else LONG * self._limit
        part = self._part = _Part(name, most, self._instant, closes=closes)
        try:
            yield
        except MainProgramError as caught:
            raise caught.error from None
        except (KeyboardInterrupt, SystemExit):
            raise
        except BaseException as error:
            self._part = None
            if not part.words or str(error) == part.words:
                raise
            raise self._error(part.words) from error
        finally:
            self._part = None
        if part.words:  # the test caught the exception
            raise self._error(part.words)

    @contextmanager
    def ending_after(self, seconds: float) -> Iterator[None]:
        """End the parts in the block that still run after some real seconds."""
        self._deadline, self.has_cut_a_part = _now() + seconds, False
        try:
            yield
        finally:
            self._deadline = math.inf

    def end_now(self, frame: FrameType | None) -> None:
        """Make the deadline of the block now; a signal handler calls this with its frame."""
        self._deadline, part = _now(), self._part
        if part is not None and part.may_end:
            part.verdict = OVER
            self._interrupt(part, frame)

    @property
    def _instant(self) -> float:
        return 0.0 if self.sim is None else self.sim.now

    # -- in a thread of its own ----------------------------------------------------------------

    def _watch(self) -> float:
        """Check the current part, and return the seconds until the next check."""
        part = self._part
        if part is not None and part.may_end:
            if not part.verdict:
                self._look_at(part)
            is_due = part.verdict or part.should_yield
            if is_due and part is self._part:
                signal.pthread_kill(self._main, _SIGNAL)  # interrupts system calls too
        return self._pause_in(self._part)

    def _pause_in(self, part: _Part | None) -> float:
        pause = min(1.0, self._limit / 20)
        if part is not None and part.verdict:
            return GRACE  # time to handle the exception before the next interrupt
        return min(pause, GRACE) if part is not None and part.has_yielded else pause

    def _look_at(self, part: _Part) -> None:
        """Decide whether a part must end, or must yield because it makes no progress."""
        now, computed = _now(), time.process_time()
        most = part.at_most
        is_new = not part.computed  # reading it earlier would cost every test four system calls
        if is_new or self._instant != part.virtual or (blocked := self._blocked_thread()) is None:
            part.reset_progress(now, computed, self._instant)
        elif computed - part.computed < IDLE * (now - part.since):
            still = now - part.since
            part.should_yield = still >= (GRACE if part.has_yielded else TURN * self._limit)
            if still >= JUMP * self._limit:
                part.may_skip_time = True
            if still >= self._limit:
                part.verdict = f"{STANDS_STILL} for {self._limit:g} s of real time: {blocked}"
                part.is_blocked = True
            most = LONG * self._limit
        # The thread makes progress, or a wait enforces this limit itself.
        if part.has_yielded or RealTimeWatch.running:
            most = LONG * self._limit
        if not part.verdict and now - part.began >= most + REPORT * self._strict:
            part.verdict = f"timed out after {most:g} s of real time"
        if not part.verdict and now >= max(self._deadline, part.began + LAST_CHANCE):
            part.verdict, self.has_cut_a_part = OVER, True

    def _blocked_thread(self) -> str | None:
        """Return which virtual thread blocks the others, or is blocked itself, in words."""
        if self.sim is None:
            return None
        with suppress(RuntimeError):  # the main thread may change the queues meanwhile
            scheduler = VirtualLock.scheduler
            if scheduler is not None and scheduler.running_body is not None:
                name = getattr(self.sim.active_process, "name", None)
                return (
                    f"the thread {name!r} is in a real blocking call, which blocks all other "
                    "threads"
                )
            for process in filter(None, map(lowlevel.process_of, lowlevel.due_entries(self.sim))):
                if blocker_of(process) is not None and process.is_alive:
                    return (
                        "the main program is in a real blocking call, while the thread "
                        f"{process.name!r} is ready to run"
                    )
        return None

    # -- in the main thread --------------------------------------------------------------------

    def _handle_signal(self, _number: int, frame: FrameType | None) -> None:
        """Handle the signal of the watching thread: end the part, or yield."""
        part = self._part
        if part is None or not part.may_end or _is_in_tracer_of_coverage(frame):
            return
        if part.verdict:
            self._interrupt(part, frame)
        elif part.should_yield and _is_interruptible(frame):
            part.should_yield, part.has_yielded = False, True
            self._yield_to_others(part)

    def _yield_to_others(self, part: _Part) -> None:
        """Yield to other threads, as ``time.sleep(0)`` at the current line would.

        If no thread is due now, the clock advances to the next event, but only after the wait has
        lasted for `JUMP` of the limit.
        """
        scheduler, sim = VirtualLock.scheduler, self.sim
        if scheduler is None or sim is None:
            return
        upcoming = poller_of(sim).peek()
        if upcoming == sim.now:
            scheduler.block(0.0)
        elif part.may_skip_time and upcoming < math.inf:
            scheduler.block(upcoming - sim.now)

    def _interrupt(self, part: _Part, frame: FrameType | None) -> None:
        """End the part here or, if that is not safe, at the next step of the simulation."""
        part.interrupts += 1
        part.words = part.words or self._words(part, frame)
        if _is_interruptible(frame) or part.interrupts % (SPARED + 1) == 0:
            self._end(part)
        elif part.interrupts == 1 and self.sim is not None:
            lowlevel.interject(self.sim, lambda _event: self._end(part))

    def _end(self, part: _Part) -> None:
        if part is self._part:
            error = self._error(part.words)
            raise error if ident_of_running() == self._main else MainProgramError(error)

    def _words(self, part: _Part, frame: FrameType | None) -> str:
        stack = [] if frame is None else below_engine(frame)
        remedy = WORKS if VirtualLock.scheduler is None else f"{WORKS}. {POLLS}"
        return "\n".join(
            [
                f"{part.verdict} (virtual time: t={self._instant:.9g})",
                *describe_stack(stack),
                *waiting_tasks(),
                WAITS if part.is_blocked else remedy,
                f"to skip it: --deselect={quoted(part.name)}",
                *(waiting_processes(self.sim, most=5) if self.sim and self.sim.blocked() else ()),
            ]
        )


class _Part:
    """A watched part of a test.

    Attributes:
        closes: Whether it ends virtual time.
        verdict: Why the part must end; empty while it may continue.
        words: The complete message, once the part was interrupted.
        is_blocked: Whether it makes no progress.
        should_yield: Whether the blocked thread must yield.
        has_yielded: Whether it has yielded before; it then yields again after `GRACE` seconds.
        may_skip_time: Whether yielding may advance the clock.
    """

    def __init__(self, name: str, at_most: float, virtual: float, *, closes: bool) -> None:
        self.name = name
        self.at_most = at_most
        self.closes = closes
        self.verdict = ""
        self.should_yield = self.has_yielded = self.may_skip_time = False
        self.words = ""
        self.is_blocked = False
        self.interrupts = 0
        self.began = _now()
        self.reset_progress(self.began, 0.0, virtual)

    @property
    def may_end(self) -> bool:
        """Whether the part may be ended; the restoration of replaced functions may not."""
        return not self.closes or (
            VirtualLock.scheduler is not None and VirtualLock.scheduler.is_closing
        )

    def reset_progress(self, now: float, computed: float, virtual: float) -> None:
        """Store the state at which progress was last seen."""
        self.since, self.computed, self.virtual = now, computed, virtual


def _is_in_tracer_of_coverage(frame: FrameType | None) -> bool:
    """Return whether an exception could leave the lock held that coverage takes in each call."""
    return frame is not None and any(
        caller.f_globals.get("__name__") == "coverage.collector" for caller, _ in walk_stack(frame)
    )


def _is_interruptible(frame: FrameType | None) -> bool:
    """Return whether an exception is safe at the current line of the program."""
    name = "" if frame is None else str(frame.f_globals.get("__name__"))
    return not name.startswith(_NOT_IN)
