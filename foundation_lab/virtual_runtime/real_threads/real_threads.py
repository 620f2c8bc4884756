"""Puts real threads on the simulation's clock if a coroutine starts them, as aiosqlite does.

These threads read virtual time, and their sleeps and timeouts are virtual. They are scheduled
cooperatively: the simulation gives each runnable thread a *turn*, which lasts until the thread
waits again. So only one thread runs at a time, runs are reproducible, and computing takes no
virtual time.

The simulation cannot see a thread block on a socket or in C code. If a thread stays blocked there,
it is returned to real time, with a warning. If the simulation's own thread does, the other threads
continue without waiting for their turns.
"""

from __future__ import annotations

import threading
import time
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from itertools import count
from math import inf
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.errors import DoubtfulRuntimeWarning, warn
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.telemetry.real_threads import acquire_really, new_lock
from foundation_lab.units.instants import reached
from foundation_lab.virtual_runtime.patching.anyio_workers import separate_anyio_workers
from foundation_lab.virtual_runtime.patching.dispatch import (
    FOLLOWERS,
    call_for_the_application,
    is_in_virtual_time,
    real,
)
from foundation_lab.virtual_runtime.patching.originals import running_thread
from foundation_lab.virtual_runtime.patching.patches import undone_by
from foundation_lab.virtual_runtime.patching.time_functions import length_of_sleep
from foundation_lab.virtual_runtime.real_io.poller import (
    PATIENCE,
    STANDSTILL,
    Grace,
    RealWait,
    poller_of,
)
from foundation_lab.virtual_runtime.real_threads.thread_waits import (
    PARTICIPANTS,
    watched_starts,
    watched_waits,
)
from foundation_lab.virtual_runtime.tasks.blocking import block_the_loop, can_block_the_loop

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.virtual_runtime.clocks.clock import VirtualClock

POLL_INTERVAL: Final = 0.02
"""Real seconds between two checks by a thread that waits for another thread."""

QUIET: Final = 0.25
"""Real seconds without progress after which threads stop waiting for each other's turns. A loaded
machine rarely pauses a thread for so long; if it does, only the order within an instant changes."""

PROGRESS: Final = 0.005
"""A thread is making progress if it uses this many seconds of CPU time. An idle server needs a
minute to use that much."""

LONGEST_COMPUTATION: Final = 20.0
"""After computing for this many real seconds, a thread is assumed to be in a busy wait for the
clock, which would never end. This is a third of the time after which the watchdog fails a test."""

TURNS_AT_ONCE: Final = 200_000
"""The limit on turns at one instant, for threads that keep waking each other. This many turns take
about as long as `LONGEST_COMPUTATION`."""

_TIMEOUT_DECIMALS: Final = 7
"""Timeouts are rounded, because the standard library calculates them from inexact clock
readings."""

_TIMEOUT_OFFSET: Final = 2**24
"""The standard library's deadlines are shifted this many seconds into the past. When a thread
returns to real time, they have therefore expired, instead of lying far in the future."""

_real_now: Final[Callable[[], float]] = partial(real, "monotonic")

_PLACES: Final = count()

_THREADS: Final[list[_Thread]] = []
"""The threads that are on a clock, or still in a wait that began on one; the oldest is first."""


class RealThreads(Grace):
    """Schedules the threads that are on one simulation's clock.

    It also acts as the `Participant` for the thread that runs the event loop.

    Attributes:
        is_running: Whether the simulation is being run.
        last_seen: The real time at which the simulation last checked its threads.
        unwatched: Idle threads of earlier runs, which must not affect this run until they get work.
    """

    def __init__(self, sim: Simulation, clock: VirtualClock) -> None:
        super().__init__()
        self.sim = sim
        self.clock = clock
        self.is_running = False
        self.last_seen = 0.0
        self.unwatched: list[_Thread] = []
        self._watch = RealWait(self._check, hold=lambda: self if self._is_unsettled() else None)
        self._timer: Timer | None = None
        self._patches = ExitStack()
        self._has_patched_waits = False
        self._blocked_for = 0.0
        self._has_warned = False

    def __contains__(self, thread: object) -> bool:
        """Return whether a thread continues when the simulation runs."""
        return any(each.thread is thread for each in self._members())

    @contextmanager
    def running(self) -> Iterator[None]:
        """Take over the threads that start in the block, and those that wait for work."""
        if is_in_virtual_time():  # the threads belong to the block of another simulation
            yield
            return
        home = running_thread()
        outer = PARTICIPANTS.get(home)

        def leave() -> None:
            self.is_running = self._has_patched_waits = False
            self.unwatched.clear()
            PARTICIPANTS.pop(home, None)
            if outer is not None:
                PARTICIPANTS[home] = outer

        PARTICIPANTS[home] = self
        self.is_running, self.last_seen = True, _real_now()
        with undone_by(leave), watched_starts(), separate_anyio_workers(), self._patches:
            for thread in tuple(_THREADS):
                is_free = thread.is_idle and thread.home == home and not thread.owner.is_running
                if is_free or thread.owner is self:
                    thread.follow(self)
                    self._patch_waits()
                    self.unwatched.append(thread)
            self.watch_if_needed()
            yield
            self._give_turns()  # the last callbacks may have told threads to end

    def watch_if_needed(self) -> None:
        """Begin to give turns if one of the `unwatched` threads has work; call it before a wait."""
        self.last_seen = _real_now()
        if any(thread.is_unsettled or thread.deadline < inf for thread in self.unwatched):
            self._begin_to_watch()

    def release(self) -> None:
        """Return the threads to real time, because the event loop is closed."""
        for thread in self._members():
            if thread.waiting is None:
                thread.leave()
            else:
                thread.release()
        self._stop_watching()

    def give_up(self, thread: _Thread, reason: str) -> None:
        """Return a thread to real time permanently; only the first such thread causes a warning."""
        thread.leave()
        if not self._has_warned:
            self._has_warned = True
            warn(
                f"The thread {thread.thread.name!r} {reason}. It continues in real time, so "
                "timeouts may expire before it responds. Run the code in virtual_time, or start "
                "the thread before the run if it is not part of the model.",
                DoubtfulRuntimeWarning,
            )

    def lasts(self, lead: float, silence: float) -> bool:  # noqa: ARG002  (each thread has its limits)
        """Hold the clock until all threads wait."""
        return True

    # -- as a participant ----------------------------------------------------------------------

    def start(self, thread: threading.Thread, start: Callable[[], None]) -> None:
        """Start a thread on this clock."""
        self._begin_to_watch()
        _Thread(thread, self, running_thread()).begin(start)

    def wait(self, is_ready: Callable[[], bool], timeout: float | None) -> bool:
        """Block the event loop, while the threads continue and the clock follows their sleeps."""
        self.watch_if_needed()
        sim = self.sim
        left = inf if timeout is None else timeout
        while True:
            self._give_turns()
            if is_ready() or left <= 0:
                return is_ready()
            deadline = self._next_deadline(include_daemons=True)
            is_computing = any(thread.is_computing() for thread in self._members())
            if deadline == inf or self._is_unsettled():
                began = _real_now()
                real("sleep", min(left, POLL_INTERVAL / 20))
                left -= 0 if is_computing else _real_now() - began
                self._give_up_on_stuck_threads(is_urgent=deadline < inf)
            elif can_block_the_loop(sim):
                step = min(left, deadline - sim.now)
                block_the_loop(sim, sim.timeout(step))
                left -= step
                self._blocked_for += step
            else:
                sleeper = min(self._members(), key=lambda thread: thread.deadline)
                self.give_up(
                    sleeper, "is sleeping while a process or asyncio.to_thread waits for it"
                )

    def time_of_timeouts(self) -> float:
        """Return the clock for timeouts, which counts both the real and the virtual time waited."""
        return _real_now() + self._blocked_for

    # -- private -------------------------------------------------------------------------------

    def _members(self) -> list[_Thread]:
        return [each for each in tuple(_THREADS) if each.owner is self and each.is_on_the_clock]

    def _patch_waits(self) -> None:
        if not self._has_patched_waits:
            self._has_patched_waits = True
            self._patches.enter_context(watched_waits())

    def _begin_to_watch(self) -> None:
        self._patch_waits()
        self.unwatched.clear()
        self.last_seen = _real_now()
        if not poller_of(self.sim).is_polling:
            poller_of(self.sim).add(self._watch)

    def _stop_watching(self) -> None:
        self._set_timer(inf)
        poller_of(self.sim).remove(self._watch)

    def _check(self) -> None:
        """Let the threads run, and make the simulation come back for their next deadline."""
        with self.clock.shown():
            self._set_timer(inf)
            self._give_turns()
            loop = self.sim.coroutine_runner.loop
            has_events = self.sim.peek() < inf
            has_more_work = has_events or (loop is not None and bool(loop.pending_tasks()))
            self._set_timer(self._next_deadline(include_daemons=has_more_work))
            self._give_up_on_stuck_threads(
                is_urgent=self.sim.peek() < inf and not lowlevel.ready_entries(self.sim)
            )
        if not self._members():
            self._stop_watching()

    def _set_timer(self, deadline: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        is_ahead = self.sim.now < deadline < inf
        self._timer = Timer(self.sim, deadline, lambda: None) if is_ahead else None

    def _next_deadline(self, *, include_daemons: bool) -> float:
        members = (each for each in self._members() if include_daemons or not each.thread.daemon)
        return min((each.deadline for each in members), default=inf)

    def _give_turns(self) -> None:
        """Give turns to runnable threads until all threads are waiting."""
        self.last_seen = _real_now()
        turns = 0
        while thread := next(filter(_Thread.take_turn, self._longest_waiting_first()), None):
            turns += 1
            if turns > TURNS_AT_ONCE:
                self.give_up(
                    thread, "keeps exchanging work with other threads without ever sleeping"
                )

    def _longest_waiting_first(self) -> list[_Thread]:
        return sorted(self._members(), key=lambda thread: thread.place_in_line)

    def _is_unsettled(self) -> bool:
        return any(thread.is_unsettled for thread in self._members())

    def _give_up_on_stuck_threads(self, *, is_urgent: bool) -> None:
        """Give up on threads that hold the clock for too long; `is_urgent` if a timer waits."""
        for thread in self._members():
            if thread.waiting is not None:
                continue
            if thread.quiet_for() > (STANDSTILL if is_urgent else PATIENCE):
                self.give_up(thread, "is blocked on a socket, a process or C code")
            elif is_urgent and thread.running_for() > LONGEST_COMPUTATION:
                self.give_up(
                    thread, f"has been computing for {LONGEST_COMPUTATION:g} s without waiting"
                )


class _Wait:
    """One wait of a thread, until a condition holds or until a virtual time."""

    def __init__(self, is_ready: Callable[[], bool], deadline: float) -> None:
        self.is_ready = is_ready
        self.deadline = deadline
        self.is_seen = False  # by the simulation
        self.gate, self._claim = new_lock(), new_lock()
        acquire_really(self.gate)

    def claim(self) -> bool:
        """Claim the right to end the wait; only the first caller gets it."""
        return acquire_really(self._claim, blocking=False)


class _Thread:
    """A real thread that a simulation has taken over; it is a `Participant`.

    Attributes:
        owner: The scheduler of the simulation whose clock it follows, or last followed.
        home: The identifier of the thread that runs this simulation.
        waiting: Its current wait; ``None`` while it runs.
        place_in_line: Orders the threads by the start of their waits, so that locks are fair.
    """

    def __init__(self, thread: threading.Thread, owner: RealThreads, home: int) -> None:
        self.thread = thread
        self.owner = owner
        self.home = home
        self.is_on_the_clock = True
        self.waiting: _Wait | None = None
        self._resumed_at = self._progressed_at = self._released_at = _real_now()
        self.place_in_line = next(_PLACES)
        self._ident = 0
        self._origin = 0
        self._cpu_time_at_progress = 0.0
        self._cpu_time: Callable[[], float] = _cpu_time_of_other_threads
        self._has_ended = False
        self._paused = new_lock()  # it is released whenever the thread waits or ends

    @property
    def deadline(self) -> float:
        """The virtual time at which its wait ends at the latest."""
        wait = self.waiting
        return inf if wait is None else wait.deadline

    @property
    def is_idle(self) -> bool:
        """Whether it waits without a timeout, like a worker of a pool that has no job."""
        return self.waiting is not None and self.deadline == inf and self.thread.is_alive()

    @property
    def is_unsettled(self) -> bool:
        """Whether it may still do something at this instant."""
        wait = self.waiting
        return wait is None or not wait.is_seen or self._is_due(wait)

    # -- called by other threads -----------------------------------------------------------------

    def begin(self, start: Callable[[], None]) -> None:
        """Start the thread, which first waits for its turn."""
        attributes = vars(self.thread)
        run, has_own_run = self.thread.run, "run" in attributes
        first = self.waiting = _Wait(lambda: True, inf)

        def restore() -> None:
            attributes.pop("run", None)
            if has_own_run:
                attributes["run"] = run

        def run_in_turns() -> None:
            restore()
            self._ident = running_thread()
            if hasattr(time, "pthread_getcpuclockid"):
                own_clock = time.pthread_getcpuclockid(running_thread())
                self._cpu_time = partial(real, "clock_gettime", own_clock)
            try:
                self._block_until_turn(first)
                if self.is_on_the_clock:
                    self.follow(self.owner)
                call_for_the_application(run)
            finally:
                self._unregister()
                self._has_ended = True
                self._report_pause()
                if not (self.is_on_the_clock and self.owner.is_running):
                    self.leave()

        attributes["run"] = run_in_turns
        try:
            start()
        except RuntimeError:  # it was started before, or the system has too many threads
            restore()
            raise
        _THREADS.append(self)

    def follow(self, owner: RealThreads) -> None:
        """Put the thread on the clock of a simulation."""
        if owner is not self.owner or not self._origin:
            self._origin = int(owner.clock.uptime.latest) + _TIMEOUT_OFFSET
        self.owner, self.is_on_the_clock = owner, True
        if self._ident and not self._has_ended:
            PARTICIPANTS[self._ident] = self
            FOLLOWERS[self._ident] = {**owner.clock.functions(), "sleep": self._sleep}

    def release(self) -> None:
        """Return the thread to real time; until its wait ends, a simulation may take it back."""
        self._unregister()
        self._released_at, self.is_on_the_clock = _real_now(), False

    def leave(self) -> None:
        """Return the thread to real time for good."""
        self.release()
        with suppress(ValueError):
            _THREADS.remove(self)

    def take_turn(self) -> bool:
        """If the thread can continue, let it run until it waits again; return whether it could."""
        wait = self.waiting
        can_continue = wait is not None and self._is_due(wait) and wait.claim()
        if wait is not None and can_continue:
            self.owner.clock.reads = 0
            self._resume()
            wait.gate.release()
            self._await_pause()
        elif wait is not None:
            wait.is_seen = True
        if self._has_ended:
            self.thread.join(STANDSTILL)  # others may wait for that
            self.leave()
        return can_continue

    def is_computing(self) -> bool:
        """Return whether the thread runs, and has not yet done so for too long."""
        is_recent = self.running_for() < LONGEST_COMPUTATION
        return self.waiting is None and is_recent and self.quiet_for() < QUIET

    def running_for(self) -> float:
        """Return the real seconds since its last wait ended."""
        return _real_now() - self._resumed_at

    def quiet_for(self) -> float:
        """Return the real seconds for which the running thread has not computed."""
        with suppress(OSError):  # it has just ended
            used = self._cpu_time()
            if used - self._cpu_time_at_progress > PROGRESS:
                self._cpu_time_at_progress, self._progressed_at = used, _real_now()
        return _real_now() - self._progressed_at

    def _await_pause(self) -> None:
        """Wait for the end of a turn, unless the thread seems to need the others meanwhile."""
        while self.waiting is None and not self._has_ended:
            has_paused = acquire_really(self._paused, timeout=POLL_INTERVAL)
            self.owner.last_seen = _real_now()
            if not has_paused and (self.quiet_for() > QUIET or self.running_for() > STANDSTILL):
                return

    def _is_due(self, wait: _Wait) -> bool:
        has_expired = wait.deadline < inf and reached(wait.deadline, self.owner.sim.now)
        return has_expired or wait.is_ready()

    def _resume(self) -> None:
        self._resumed_at = self._progressed_at = _real_now()
        self.waiting = None

    def _unregister(self) -> None:
        if PARTICIPANTS.get(self._ident) is self:  # a new thread may have got the identifier
            PARTICIPANTS.pop(self._ident, None)
            FOLLOWERS.pop(self._ident, None)

    # -- called by the thread itself -------------------------------------------------------------

    def start(self, thread: threading.Thread, start: Callable[[], None]) -> None:
        """Start another thread on the same clock."""
        _Thread(thread, self.owner, self.home).begin(start)

    def wait(self, is_ready: Callable[[], bool], timeout: float | None) -> bool:
        """Wait in virtual time; see `Participant`."""
        if timeout is None:
            self._wait_for(is_ready, inf)
            return True
        if timeout > 0:
            self._wait_for(is_ready, max(round(timeout, _TIMEOUT_DECIMALS), 10**-_TIMEOUT_DECIMALS))
        return is_ready()

    def time_of_timeouts(self) -> float:
        """Return the virtual uptime, moved into the past; see `_TIMEOUT_OFFSET`."""
        clock = self.owner.clock
        return clock.uptime.seconds(self.owner.sim.now + clock.late) - self._origin

    def _sleep(self, seconds: float) -> None:
        if length := length_of_sleep(seconds):
            self._wait_for(lambda: False, length)
        else:
            real("sleep", 0)

    def _wait_for(self, is_ready: Callable[[], bool], seconds: float) -> None:
        self.place_in_line = next(_PLACES)
        wait = self.waiting = _Wait(is_ready, self.owner.sim.now + seconds)
        self._report_pause()
        self._block_until_turn(wait)

    def _report_pause(self) -> None:
        with suppress(RuntimeError):  # nobody has awaited the last pause
            self._paused.release()

    def _block_until_turn(self, wait: _Wait) -> None:
        """Block until the thread gets its turn, or must continue without one."""
        while not acquire_really(wait.gate, timeout=POLL_INTERVAL):
            if self._must_continue_alone(wait) and wait.claim():
                self._resume()
                is_at_exit = not threading.main_thread().is_alive()
                if is_at_exit or not self.is_on_the_clock:
                    self.leave()
                elif not self._is_due(wait):
                    self.owner.give_up(self, "is sleeping while the simulation is not advancing")
                return

    def _must_continue_alone(self, wait: _Wait) -> bool:
        """Return whether the thread should stop waiting, because no turn is going to come."""
        owner = self.owner
        left = wait.deadline - owner.sim.now
        if not self.is_on_the_clock:
            really_passed = _real_now() - self._released_at
            return wait.is_ready() or really_passed >= left
        if self.thread.daemon and not (owner.is_running or self._is_due(wait)):
            return False  # its sleep continues in the next run
        unattended = _real_now() - owner.last_seen
        return unattended > (QUIET if self._is_due(wait) else left + STANDSTILL)


def _cpu_time_of_other_threads() -> float:
    """Return the CPU time of all other threads, for systems that cannot measure a given thread."""
    return time.process_time() - time.thread_time()


def waits_for_its_turn(thread: Any) -> bool:
    """Return whether a thread is in a wait that a simulation knows of."""
    return any(each.thread is thread and each.waiting is not None for each in tuple(_THREADS))
