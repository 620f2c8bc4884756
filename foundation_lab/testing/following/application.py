"""Decides on which clock an expectation waits.

An expectation first runs the simulation that it watches, which takes almost no real time. If that
decides nothing, the application may still have work on another clock:

- With ``--lab-virtual``, the threads of wider fixtures are on the clock of the suite, while a test
  with `sim` or `virtual_time` has a clock of its own. The expectation then runs the suite's clock.
- Real threads and real event loops need real time. The expectation waits for them while they have
  work, and for at most its timeout.

Many processes have threads that are unrelated to a test, such as heartbeats and exporters. They
must not slow it down, so the more of a test is simulated, the more evidence a thread needs.
"""

from __future__ import annotations

import math
from enum import Enum, auto
from traceback import walk_stack
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary

from foundation_lab.simulation.kernel.instant_hooks import next_instant
from foundation_lab.telemetry.application import receiving
from foundation_lab.testing import thread_origins
from foundation_lab.testing.configuration import current
from foundation_lab.testing.following.real_threads import (
    RealThread,
    State,
    child_processes,
    is_running,
    is_stuck,
    real_threads,
    work_of,
)
from foundation_lab.testing.following.run_until import (
    Ending,
    advance,
    blocker_of,
    is_on_the_clock,
    running_loop,
)
from foundation_lab.testing.formatting import seconds

if TYPE_CHECKING:
    import threading
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.expecting.expected_event import Wanted

PAUSE: Final = 0.002
"""Real seconds between two looks at real threads; a check returns at most this much too late."""

WAKING_UP: Final = 0.03
"""Real seconds for which a pool, a server or a loop must seem idle, because its stack does not show
work that it has just got. This is six of Python's intervals for switching threads."""

GLANCE: Final = 1.0
"""Real seconds for which a check of an absence waits if its timeout is too long for real time.
Work that ends meanwhile decides the check; otherwise it warns, however long it has waited."""

_REAL_UNTIL: Final[WeakKeyDictionary[Simulation, float]] = WeakKeyDictionary()
"""The time to which waits for other clocks have moved a simulation that has no work of its own."""


class Simulated(Enum):
    """How much of a test's subject runs in its simulation."""

    ALL = auto()
    """The simulation has components or processes: it is the subject."""

    SOME = auto()
    """The application's threads or tasks run in virtual time."""

    NOTHING = auto()


class Application:
    """The application under test, from the beginning of a check on.

    Args:
        sim: The watched simulation.
        wanted: The events that the check is about; a condition has none.

    Attributes:
        wanted: The events that the check is about.
        ending: How the wait for another clock ended, if there was one.
    """

    def __init__(self, sim: Simulation, wanted: Sequence[Wanted] = ()) -> None:
        self.ending: Ending | None = None
        self._sim = sim
        self.wanted = wanted
        self._runs = sim._runs
        self._simulated = self._simulated_now()
        self._states = {real.thread: real.state for real in real_threads(sim)}
        self._emitted_names: dict[threading.Thread, set[str] | None] = {}
        self._is_covered = False  # whether real time has passed for the whole timeout
        self._was_cut = False
        self._has_awaited = self._has_run_the_suite = False
        self._children: list[Any] = []

    @property
    def is_simulated(self) -> bool:
        """Whether the simulation itself is the subject of the test."""
        return self._simulated is Simulated.ALL

    def end_block(self) -> None:
        """Note what the action has started; call it before the simulation runs."""
        now = self._simulated_now()
        self._simulated = min(self._simulated, now, key=list(Simulated).index)

    def pauses(
        self,
        is_settled: Callable[[], bool],
        within: float,
        *,
        is_absence: bool,
        real_loop: Any = None,
    ) -> Iterator[float]:
        """Wait for the work on other clocks; now and then, yield the seconds that have passed.

        The caller then lets the watched simulation catch up.

        Args:
            is_settled: Returns whether the check is decided.
            within: Its timeout.
            is_absence: Whether it passes if nothing happens.
            real_loop: The event loop of the caller, if that sleeps there for the yielded seconds.
        """
        self._has_awaited = real_loop is not None
        if within == 0 or self._is_about_components:
            return
        with receiving(self._sim.telemetry):
            yield from self._on_the_clock_of_the_suite(is_settled, within, is_absence=is_absence)
            if not self.is_simulated:
                yield from self._in_real_time(is_settled, within, real_loop, is_absence=is_absence)
        if not self.is_simulated:
            _REAL_UNTIL[self._sim] = self._sim.now

    def why_unseen(self, *, has_waited: bool = True, blocks_its_loop: bool = False) -> str | None:
        """Return a reason if the application has work for which the check has not waited.

        Args:
            has_waited: Whether the check covers a span of time. If not, only its own threads count.
            blocks_its_loop: Whether the check has waited in a coroutine without ``await``.
        """
        if self._is_about_components:
            return None
        if has_waited and (reason := self._why_the_loop_stood_still(blocks=blocks_its_loop)):
            return reason
        if self._is_covered:
            return None
        if self._was_cut and self.ending is not None:
            return self.ending.details[0]
        return self._why_threads_are_unseen(has_waited=has_waited)

    def _why_threads_are_unseen(self, *, has_waited: bool) -> str | None:
        for real in real_threads(self._sim):
            is_new = real.thread not in self._states
            if real.state >= State.TIMED and (is_new or (has_waited and self._is_involved(real))):
                return (
                    f"{real} still runs, in real time: what it emits later is not seen here. Start "
                    "it in a test or fixture that takes 'virtual_time', or use --lab-virtual"
                )
        if (
            has_waited
            and not self._has_run_the_suite
            and (threads := self._involved_threads_of_the_suite())
        ):
            return (
                f"the thread {threads[0]!r} has work on the clock of the suite, which stands still "
                "in a test that takes 'sim' or 'virtual_time'. Leave out that fixture"
            )
        return None

    # -- what is simulated ---------------------------------------------------------------------

    @property
    def _is_about_components(self) -> bool:
        """Whether the check is about events that the simulation's components emit."""
        families = {wanted.pattern.partition(".")[0] for wanted in self.wanted}
        return families == {"foundation"} and self.is_simulated

    def _simulated_now(self) -> Simulated:
        sim, clock = self._sim, self._sim._coroutines.clock
        if sim.components or any(blocker_of(process) is None for process in sim._living):
            return Simulated.ALL
        has_work = bool(sim._living) or next_instant(sim) < math.inf
        if clock is not None and clock.is_in_a_block:
            return Simulated.SOME if has_work or sim._runs != self._runs else Simulated.NOTHING
        # Without virtual time, only a model gives a simulation work or moves its clock.
        is_used = has_work or clock is not None or sim.now != _REAL_UNTIL.get(sim, 0.0)
        return Simulated.ALL if is_used else Simulated.NOTHING

    # -- the clock of the suite ----------------------------------------------------------------

    def _involved_threads_of_the_suite(self) -> list[str]:
        """Return the paused threads that the test has woken, or whose timers may emit the event."""
        suite = thread_origins.paused_suite(self._sim)
        if suite is None:
            return []
        due = {id(event) for event in (*suite.sim._urgent, *suite.sim._ready)}
        names = []
        for process, thread in suite.threads.items():
            is_requested = thread is not None and thread_origins.is_requested(thread)
            if id(process._target) in due:
                names.append(process.name)
            elif is_requested and not self.is_simulated:
                frames = [frame for frame, _ in walk_stack(process._generator._green.gr_frame)]
                paused = RealThread(thread, frames)
                if paused.state >= State.TIMED and self._may_emit_the_event(paused):
                    names.append(process.name)
        return names

    def _on_the_clock_of_the_suite(
        self, is_settled: Callable[[], bool], within: float, *, is_absence: bool
    ) -> Iterator[float]:
        own, suite = self._sim, thread_origins.paused_suite(self._sim)
        if suite is None or next_instant(suite.sim) == math.inf:
            return
        shared = suite.sim
        is_woken = next_instant(shared) == shared.now
        # Timers that were set before belong to the application unless the test has its own.
        is_plain = self._simulated is Simulated.NOTHING or not (is_absence or self.is_simulated)
        if not (is_woken or is_plain or self._involved_threads_of_the_suite()):
            return
        self._has_run_the_suite = True
        deadline, lead = shared.now + within, own.now - shared.now

        def must_return() -> bool:
            if is_settled() or next_instant(own) == own.now:
                return True
            upcoming = next_instant(shared)
            if own.peek() == math.inf and upcoming < math.inf:  # the next event gets a true time
                own._now = max(own.now, min(upcoming, deadline) + lead)
            return False

        while not is_settled():
            with suite.resumed(), receiving(own.telemetry):
                ending = advance(shared, must_return, deadline - shared.now)
            yield 0.0
            if ending.kind != "done":
                threads = ", ".join(repr(thread.name) for thread in shared._living)
                ran = f"the clock of the suite ran, too, with its threads {threads}"
                self.ending = Ending(ending.kind, (*ending.details, ran))
                return

    # -- real time -----------------------------------------------------------------------------

    def _in_real_time(
        self, is_settled: Callable[[], bool], within: float, loop: Any, *, is_absence: bool
    ) -> Iterator[float]:
        if not self.wanted and not is_settled():  # another process emits no events
            self._children = child_processes()
        if loop is None and not self._children and not real_threads(self._sim):
            is_settled()  # the last of them may have done its work and ended during the search
            return
        from foundation_lab.simulation.patching.dispatch import real  # noqa: PLC0415  (heavy)

        allowed = current().real_wait
        limit = within if within <= allowed else min(allowed, GLANCE) if is_absence else allowed
        began = last = quiet_since = real("monotonic")
        work = latest_work = None
        while True:
            threads = self._look_at_threads()
            work = self._real_work(threads, loop, is_absence=is_absence)
            if is_settled():  # asked after the look, because a thread may emit and then rest
                return
            now = real("monotonic")
            if work is not None:
                latest_work, quiet_since = work, now
            elif now - quiet_since >= self._time_to_wake_up(threads, has_worked=bool(latest_work)):
                break
            if now - began >= limit:
                break
            if loop is None:
                real("sleep", PAUSE)
            # Without work, the clock stays where it is, as it does when a simulation has none.
            yield PAUSE if loop is not None else (real("monotonic") - last) * bool(latest_work)
            last = real("monotonic")
        if latest_work is not None:
            self._end_real_wait(work, latest_work, limit, is_whole=limit == within)

    def _look_at_threads(self) -> list[RealThread]:
        threads = real_threads(self._sim)
        for real in threads:
            if real.thread in self._states:  # at the beginning, it may have been ending older work
                self._states[real.thread] = min(self._states[real.thread], real.state)
        return threads

    def _time_to_wake_up(self, threads: list[RealThread], *, has_worked: bool) -> float:
        """Return how long all must seem idle: work may be on its way from one thread to another."""
        listens = any(real.state is State.LISTENING for real in threads)
        return WAKING_UP if listens else PAUSE if has_worked else 0.0

    def _end_real_wait(
        self, work: str | None, latest_work: str, limit: float, *, is_whole: bool
    ) -> None:
        if work is None:
            self.ending = Ending("real", (f"{latest_work} has no work left, in real time",))
            return
        self._is_covered, self._was_cut = is_whole, not is_whole
        words = f"{work} still runs after {seconds(limit)} s of real time"
        if not is_whole:
            words += (
                ". To wait longer, give --lab-real-wait or settings(real_wait=...); with "
                "--lab-virtual, the wait takes no real time"
            )
        self.ending = Ending("real", (words,))

    def _real_work(self, threads: list[RealThread], loop: Any, *, is_absence: bool) -> str | None:
        """Describe some work that is worth waiting for."""
        for real in threads:
            if self._is_worth_waiting_for(real, is_absence=is_absence):
                return str(real)
        if any(map(is_running, self._children)):
            return "a child process"
        if loop is None or (is_absence and is_stuck(loop)):
            return None
        # A loop may also have a server, or a callback that a socket or a process will trigger.
        return next(work_of(loop), None if is_absence else "the event loop")

    def _is_worth_waiting_for(self, real: RealThread, *, is_absence: bool) -> bool:
        is_requested = thread_origins.is_requested(real.thread)
        is_all_real = self._simulated is Simulated.NOTHING
        if real.state is State.LISTENING:  # another process may call a server
            return is_requested and is_all_real and not is_absence and not real.is_of_a_pool
        if real.state is State.IDLE:
            return False
        has_new_work = real.state > self._states.get(real.thread, State.IDLE)
        if has_new_work or (is_requested and real.is_of_a_pool) or self._may_emit_the_event(real):
            return True
        is_own = thread_origins.is_of_this_test(real.thread) or real.work_of_its_loop is not None
        if is_absence:  # the check would pass, so a needless wait slows down a sound test
            return is_all_real and (is_own or (is_requested and real.runs_a_library))
        # Any thread may fulfil a condition, and the code of a library may emit any event.
        is_foreign = thread_origins.is_of_another_fixture(real.thread)
        is_unknown = not is_foreign and (not self.wanted or real.runs_a_library)
        return is_requested or (is_all_real and (is_own or is_unknown))

    def _is_involved(self, real: RealThread) -> bool:
        """Return whether a thread with work is clearly a part of the test."""
        was_woken = self._states.get(real.thread, State.IDLE) <= State.LISTENING
        is_requested = thread_origins.is_requested(real.thread) and not self.is_simulated
        return (
            real.work_of_its_loop is not None
            or thread_origins.is_of_this_test(real.thread)
            or ((was_woken or is_requested) and self._may_emit_the_event(real))
        )

    def _may_emit_the_event(self, real: RealThread) -> bool:
        """Return whether a thread's code emits a wanted name, or names that it does not spell."""
        if real.thread not in self._emitted_names:
            self._emitted_names[real.thread] = real.emitted_names()
        names = self._emitted_names[real.thread]
        if names is None or not self.wanted:
            return False
        beginnings = tuple(name for name in names if name.endswith("."))  # as in f"shop.{step}"
        return not names or any(
            any(map(wanted.matches_name, names)) or wanted.pattern.startswith(beginnings)
            for wanted in self.wanted
        )

    def _why_the_loop_stood_still(self, *, blocks: bool) -> str | None:
        loop = running_loop()
        if loop is None or (work := next(work_of(loop), None)) is None:
            return None
        if blocks and (is_on_the_clock(loop, self._sim) or not self.is_simulated):
            return (
                f"{work} could not run, because this check blocked its event loop. Write 'async "
                "with' for an assertion, and 'await' before a wait"
            )
        if is_on_the_clock(loop, self._sim) or self._has_awaited:
            return None
        return (
            f"{work} waits on another event loop, where the simulation's time does not pass. Let "
            "the test take the fixture 'virtual_time', and write 'async with'"
        )
