"""Timestamps events in real time for as long as a test simulates nothing.

An unused simulation may still be given a model, whose times must not depend on the speed of the
machine. Its clock therefore follows real time only once the application is known to be real. That
is the case if the test has no access to the simulation, if another of the test's threads or tasks
emits an event, or if an assertion waits for the application.

Until then, events keep the simulation's time. A check with a deadline also times them with a
`Stopwatch`, and uses those times if it turns out that nothing was simulated.
"""

from __future__ import annotations

import sys
import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.instant_hooks import nothing_left
from foundation_lab.telemetry.application import EMITTING, receiver
from foundation_lab.testing.clocks import thread_origins
from foundation_lab.testing.clocks.real_work import current_task, follows, gevent_hub
from foundation_lab.testing.past_events import now_in_test
from foundation_lab.virtual_runtime.patching.originals import CLOCKS, running_thread

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.recording import Recording
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.record import Record

_ANY_TASK: Final = object()


def real_now() -> float:
    """Return the real time in seconds, even in virtual time or if `time` is mocked or frozen."""
    return CLOCKS["perf_counter"]()  # type: ignore[no-any-return]


def real_sleep(seconds: float) -> None:
    """Sleep in real time, even in virtual time or if `time` is mocked or frozen."""
    CLOCKS["sleep"](seconds)


def cooperative_sleep(seconds: float) -> None:
    """Sleep in real time. If this thread uses gevent, its other greenlets run meanwhile."""
    if gevent_hub() is not None:
        sys.modules["gevent"].sleep(seconds)
    else:
        real_sleep(seconds)


class RealTime:
    """Advances the clock of an unused simulation in step with real time; see `real_time_of`.

    Attributes:
        may_get_a_model: Whether the test has access to the simulation.
        is_repeated: Whether the test is rerun and must produce the same digest each time, in which
            case events alone do not start the clock.
        has_events: Whether the application emitted events while the simulation was unused.
        is_awaited: Whether an assertion is waiting in real time, so that any thread's event counts.
        is_following: Whether the clock follows real time.
        unstamped: The real times of the events emitted before then, keyed by sequence number.
    """

    def __init__(self, sim: Simulation) -> None:
        self.may_get_a_model = True
        self.is_repeated = False
        self.has_events = False
        self.is_awaited = False
        self.is_following = False
        self.unstamped: dict[int, float] = {}
        self._sim = sim
        self._now = 0.0  # the simulation's time, unless a model has advanced it
        self._read_at = real_now()
        self._is_yielded = False
        self._thread, self._task = running_thread(), _ANY_TASK

    def __call__(self) -> None:
        """Advance the clock. The bus calls this for each application event."""
        if self._sim.running or self._is_yielded or not self.is_in_charge:
            return
        self.has_events = True
        self.is_following = self.is_following or self._shows_a_real_application()
        self.catch_up()
        if not self.is_following:
            self.unstamped[self._sim.telemetry.sequence] = self._read_at

    @property
    def is_in_charge(self) -> bool:
        """Whether the simulation has no model and no virtual time."""
        sim = self._sim
        if sim.components or lowlevel.live_processes(sim) or sim.coroutine_runner.clock is not None:
            return False
        with EMITTING:
            return sim.now == self._now and nothing_left(sim)

    @property
    def stamps_every_event(self) -> bool:
        """Whether even the next event from the test's own thread will get a real timestamp."""
        return self.is_following or not (self.may_get_a_model or self.is_repeated)

    @property
    def is_in_another_thread(self) -> bool:
        """Whether the caller is a real thread other than the test's."""
        is_another = running_thread() != self._thread
        return is_another and not follows(threading.current_thread(), self._sim)

    def begin_check(self) -> None:
        """Treat the caller as the test. If the clock starts later, it counts from now."""
        with EMITTING:
            self._thread, self._task = running_thread(), current_task()
            if not self.is_following:
                self._read_at = real_now()

    def catch_up(self) -> None:
        """Advance the clock by the real time since the last call, if it follows real time."""
        with EMITTING:
            before, self._read_at = self._read_at, real_now()
            if self.is_following and self.is_in_charge:
                self._now += self._read_at - before
                self._sim.run_observers.skip_to(self._now)

    @contextmanager
    def yielded(self) -> Iterator[None]:
        """Let another virtual clock control the time for the duration of the block."""
        was_in_charge, self._is_yielded = self.is_in_charge, True
        try:
            yield
        finally:
            self._is_yielded, self._read_at = False, real_now()
            if was_in_charge:
                self._now = self._sim.now

    def _shows_a_real_application(self) -> bool:
        if self.stamps_every_event or self.is_awaited:
            return True
        if self.is_repeated:
            return False
        if self.is_in_another_thread:
            return thread_origins.is_requested(threading.current_thread())
        return self._task is not _ANY_TASK and current_task() is not self._task


def real_time_of(sim: Simulation) -> RealTime:
    """Return a simulation's `RealTime`, attaching it to the bus on first use."""
    known = sim.telemetry.catch_up
    if not isinstance(known, RealTime):
        known = sim.telemetry.catch_up = RealTime(sim)
    return known


def time_not_recorded(recording: Recording) -> dict[int, float]:
    """Return the real seconds since the first event, for those that the clock did not time.

    They are keyed by sequence number. There are none unless the recording is that of the running
    test, and nothing was simulated.
    """
    clock = getattr(receiver(), "catch_up", None)
    if not (isinstance(clock, RealTime) and clock.is_in_charge):
        return {}
    if (recording.facts.name, recording.facts.seed) != (clock._sim.name, clock._sim.seed):
        return {}
    first = min(clock.unstamped.values(), default=0.0)
    return {sequence: instant - first for sequence, instant in clock.unstamped.items()}


class Stopwatch:
    """Times the events of one check in real time, in case the simulation's clock does not.

    Attributes:
        start: The test's time at the start of the check.
        records: The check's records with real timestamps, except those that come only from a model.
        has_other_threads: Whether any of them came from another real thread.
        has_skipped_time: Whether any of them arrived before the clock began to follow real time.
    """

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self._real_time = real_time = real_time_of(sim)
        real_time.catch_up()
        real_time.is_following = real_time.stamps_every_event
        self._is_needed = not (real_time.is_following and real_time.is_in_charge)
        self._began = real_now()
        self.start = now_in_test(sim)
        self.records: list[Record] = []
        self.has_other_threads = self.has_skipped_time = False

    @property
    def now(self) -> float:
        """What the test's time would be if the clock had followed real time since the start."""
        return self.start + (real_now() - self._began)

    @property
    def decides(self) -> bool:
        """Whether only real time has passed, which makes this stopwatch authoritative."""
        return self._real_time.has_events and self._real_time.is_in_charge

    def note(self, record: Record) -> None:
        """Store a record. Call this from the thread that emits it."""
        self.has_other_threads |= self._real_time.is_in_another_thread
        if self._is_needed and (self.has_other_threads or not self._sim.running):
            self.has_skipped_time |= not self._real_time.is_following
            instant = self._real_time.unstamped.get(record.sequence, real_now())  # may be earlier
            self.records.append(replace(record, time=self.start + (instant - self._began)))

    def may_have_missed(self, limit: float) -> bool:
        """Return whether a time limit that held on the clock may have expired in real time."""
        is_real = self.decides or self.has_other_threads
        earliest = min([self.start, *(record.time for record in self.records[:1])])
        return self._is_needed and is_real and 0 < limit < self.now - earliest

    def catch_up(self) -> None:
        """Advance a clock that follows real time, so that deadlines expire without an event."""
        if self._real_time.has_events:
            self._real_time.catch_up()


LATE_IN_REAL_TIME: Final = (
    "the time limit was met on the simulation's clock, but real threads exceeded it in real time. "
    "Start the threads in virtual time, or test them without a simulation."
)
"""The warning for a check whose `Stopwatch` disagrees with the clock but is not authoritative."""
