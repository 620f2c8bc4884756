"""Decides on which clock an expectation waits, and for how long.

An expectation first runs the simulation that it watches, which takes almost no real time. If that
decides nothing, the application may still have work on another clock:

- With ``--lab-virtual``, the threads of wider fixtures are on the clock of the suite, while a test
  with `sim` or `virtual_time` has a clock of its own. The expectation then runs the suite's clock.
- Real threads, tasks and child processes need real time. While there are any, an assertion waits
  until its timeout, which slows only tests that fail. A refutation waits while the test's own
  threads or tasks run, and fails if it has to give up before its timeout. Work that may be
  unrelated would slow sound tests, so it gets a glance and a warning.
- Signal timers, greenlets and threads of C libraries are invisible. If nothing is simulated, a
  short, explicit timeout is therefore waited out even without a worker. Virtual time cannot run
  gevent's greenlets, so a refutation beside an unfinished one is refused.
"""

from __future__ import annotations

import math
from enum import Enum, auto
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.instant_hooks import next_instant
from foundation_lab.telemetry.application import receiving
from foundation_lab.testing.clocks import stopped_threads, thread_origins
from foundation_lab.testing.clocks.missed_events import Certainty, Doubt
from foundation_lab.testing.clocks.preexisting_threads import may_serve_the_test
from foundation_lab.testing.clocks.real_time import (
    cooperative_sleep,
    real_now,
    real_sleep,
    real_time_of,
)
from foundation_lab.testing.clocks.real_work import (
    RealWork,
    Starter,
    Worker,
    greenlets,
    is_running,
    work_of,
)
from foundation_lab.testing.clocks.run_until import (
    Ending,
    advance,
    blocker_of,
    is_of_a_suite,
    is_on_the_clock,
    running_loop,
)
from foundation_lab.testing.configuration import DEFAULT_WITHIN, current
from foundation_lab.testing.formatting import seconds
from foundation_lab.testing.past_events import now_in_test
from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.expecting.expected_event import Wanted

PAUSE: Final = 0.002
"""Real seconds between two looks at a check, which returns at most this much too late."""

SHORT: Final = 2.0
"""The longest timeout that is waited out for work that is invisible, or may be unrelated."""

GLANCE: Final = {Starter.ACTION: 1.0, Starter.TEST: 0.03, Starter.ELSEWHERE: PAUSE}
"""Real seconds after which a refutation gives up if it does not wait out its timeout. What the
action has started usually ends soon. Other workers do not, and only get time to take a job."""

_IDLE_LOOKS: Final = 2
"""One look sees the threads one after the other, so it may miss one waking another."""

_INVISIBLE: Final = Worker("the application", Starter.ELSEWHERE)
"""Stands in for any work that `RealWork` cannot list."""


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
        self._runs = sim.times_advanced
        self._real_time = real_time_of(sim)
        self._real_time.begin_check()
        self._simulated = self._simulated_now()
        self._work = RealWork(sim)
        self._older_greenlets = greenlets()
        self._unfinished: list[Worker] | None = None  # after a wait in real time
        self._has_awaited = self._has_run_the_suite = self._block_has_simulated = False

    @property
    def is_simulated(self) -> bool:
        """Whether the simulation itself is the subject of the test."""
        return self._simulated is Simulated.ALL

    def end_block(self) -> None:
        """Note what the action has started; call it before the simulation runs."""
        if is_of_a_suite(self._sim):
            from foundation_lab.virtual_runtime.threads.locks import VirtualLock  # noqa: PLC0415  (heavy)

            if VirtualLock.scheduler is not None:
                VirtualLock.scheduler.resume_loops()
        now = self._simulated_now()
        self._block_has_simulated = self._sim.times_advanced != self._runs
        self._simulated = min(self._simulated, now, key=list(Simulated).index)

    def pauses(
        self,
        is_settled: Callable[[], bool],
        within: float,
        *,
        is_absence: Callable[[], bool],
        real_loop: Any = None,
    ) -> Iterator[float]:
        """Wait for the work on other clocks; now and then, yield seconds of virtual time.

        The caller then runs the watched simulation for these seconds.

        Args:
            is_settled: Returns whether the check is decided.
            within: Its timeout.
            is_absence: Returns whether it passes if nothing more happens.
            real_loop: The event loop of the caller, if that sleeps there for a `PAUSE` each time.
        """
        self._has_awaited = real_loop is not None
        if within == 0 or self._is_about_components:
            return
        with receiving(self._sim.telemetry):
            yield from self._on_the_clock_of_the_suite(is_settled, within, is_absence=is_absence())
            if not self.is_simulated:
                try:
                    yield from self._in_real_time(is_settled, within, real_loop, is_absence)
                finally:
                    self._real_time.is_awaited = False

    def doubt(self, *, has_waited: bool = True, blocks_its_loop: bool = False) -> Doubt | None:
        """Return a doubt if the application may have work for which the check has not waited.

        Args:
            has_waited: Whether the check covers a span of time. If not, only its own threads count.
            blocks_its_loop: Whether the check has waited in a coroutine without ``await``.
        """
        if self._is_about_components:
            return None
        if has_waited and (
            reason := self._why_the_loop_stood_still(blocks=blocks_its_loop)
            or self._why_greenlets_stood_still()
        ):
            return Doubt(reason, Certainty.CERTAIN)
        if self._unfinished:
            return self._doubt_after_waiting(self._unfinished)
        if self._unfinished is None and (workers := self._unawaited(has_waited=has_waited)):
            return Doubt(
                f"{_still_run(workers)} in real time, so this check cannot see later events. "
                "Start threads in a test or fixture that uses 'virtual_time', or pass "
                "--lab-virtual."
            )
        if has_waited and not self._has_run_the_suite and (names := self._threads_of_the_suite()):
            return Doubt(
                f"the thread {names[0]!r} is waiting on the suite's shared clock, which is paused "
                "during tests that use 'sim' or 'virtual_time'. Remove that fixture from the test."
            )
        return self.doubt_about_stopped_threads(self.wanted)

    def doubt_about_stopped_threads(self, wanted: Sequence[Wanted]) -> Doubt | None:
        """Return a doubt if a thread that an earlier test left behind might have emitted events."""
        return stopped_threads.doubt(wanted, is_simulated=self.is_simulated)

    def doubt_of_a_failure(self, *, blocks_its_loop: bool) -> Doubt | None:
        """Return a doubt that may explain a failure, unless the `ending` has the same facts."""
        doubt = self.doubt(blocks_its_loop=blocks_its_loop)
        return (
            None
            if doubt and self._unfinished and doubt.evidence is not Certainty.CERTAIN
            else doubt
        )

    # -- what is simulated ---------------------------------------------------------------------

    @property
    def _is_about_components(self) -> bool:
        """Whether the check is about events that the simulation's components emit."""
        families = {wanted.pattern.partition(".")[0] for wanted in self.wanted}
        return families == {"foundation"} and self.is_simulated

    def _simulated_now(self) -> Simulated:
        sim, clock = self._sim, self._sim.coroutine_runner.clock
        if sim.components or any(blocker_of(process) is None for process in sim.living()):
            return Simulated.ALL
        if clock is not None and clock.is_in_a_block:
            has_work = bool(lowlevel.live_processes(sim)) or next_instant(sim) < math.inf
            return (
                Simulated.SOME
                if has_work or sim.times_advanced != self._runs
                else Simulated.NOTHING
            )
        return Simulated.NOTHING if self._real_time.is_in_charge else Simulated.ALL

    # -- the clock of the suite ----------------------------------------------------------------

    def _threads_of_the_suite(self) -> list[str]:
        """Return the paused threads that the test has woken or requested, if any has work."""
        suite = thread_origins.paused_suite(self._sim)
        if suite is None or next_instant(suite.sim) == math.inf:
            return []
        due = {id(event) for event in lowlevel.due_entries(suite.sim)}
        return [
            process.name
            for process, thread in suite.threads.items()
            if id(lowlevel.awaited_by(process)) in due
            or (
                thread is not None and thread_origins.is_requested(thread) and not self.is_simulated
            )
        ]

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
        if not (is_woken or is_plain or self._threads_of_the_suite()):
            return
        self._has_run_the_suite = True
        deadline, lead = shared.now + within, own.now - shared.now

        def must_return() -> bool:
            if is_settled() or next_instant(own) == own.now:
                return True
            upcoming = next_instant(shared)
            if own.peek() == math.inf and upcoming < math.inf:  # the next event gets a true time
                lowlevel.set_clock(own, max(own.now, min(upcoming, deadline) + lead))
            return False

        while not is_settled():
            with suite.resumed(), receiving(own.telemetry), self._real_time.yielded():
                ending = advance(shared, must_return, deadline - shared.now, receives=False)
            yield 0.0
            if ending.kind != "done":
                threads = ", ".join(repr(thread.name) for thread in shared.living())
                ran = f"the suite's shared clock was also advanced, with these threads: {threads}"
                self.ending = Ending(ending.kind, (*ending.details, ran))
                return

    # -- real time -----------------------------------------------------------------------------

    def _in_real_time(
        self,
        is_settled: Callable[[], bool],
        within: float,
        loop: Any,
        is_absence: Callable[[], bool],
    ) -> Iterator[float]:
        began, waited, absent_since = real_now(), 0.0, 0.0
        idle_looks = 0
        may_serve = cache(may_serve_the_test) if self._simulated is Simulated.SOME else None
        is_waited_out = self._is_always_waited_out(within)
        sleep = cooperative_sleep if self._sim.coroutine_runner.clock is None else real_sleep
        while True:
            workers = self._work.workers(loop, is_for_a_condition=not self.wanted)
            workers = list(filter(may_serve, workers))
            is_idle = is_absence() and self._is_all_idle(workers, within, loop)
            idle_looks = (idle_looks + 1) * is_idle
            if loop is not None and not (workers or is_absence()):  # a signal may wake it
                workers = [Worker("the event loop", Starter.ELSEWHERE)]
            workers = workers or [_INVISIBLE] * is_waited_out
            if is_settled():  # asked after the look, because a thread may emit and then end
                return
            if not workers or idle_looks == _IDLE_LOOKS:
                self._unfinished = [worker for worker in workers if worker.is_a_process]
                if waited:
                    self.ending = Ending(
                        "real", ("the application ran in real time and has no work left",)
                    )
                return
            origin, self._real_time.is_awaited = workers[0].origin, not is_absence()
            if is_absence():
                limit = self._limit_of_a_refutation(within, workers, absent_since)
            else:
                limit, absent_since = current().real_wait, waited
            if waited >= min(within, limit) and not idle_looks:
                self._give_up(workers, min(within, limit), is_whole=limit >= within)
                if is_absence():
                    self._refuse_to_pass(loop, limit)
                return
            if loop is None:
                sleep(PAUSE)
            before, waited = waited, real_now() - began
            # Waiting for unrelated or idle threads must not change the times of a later model.
            moves_the_clock = not is_absence() and origin is not Starter.ELSEWHERE
            yield self._virtual_share(waited - before, moves_the_clock=moves_the_clock)

    def _is_all_idle(self, workers: list[Worker], within: float, loop: Any) -> bool:
        """Return whether a refutation may end early, because every worker waits for another.

        A timeout that the test has chosen for real time is waited out for the invisible ones.
        """
        longest = current().real_wait if self._to_be_watched(workers) else SHORT
        if within is not DEFAULT_WITHIN and within <= longest:
            return False
        if self._simulated is not Simulated.NOTHING or all(one.is_a_process for one in workers):
            return False
        return not any(is_running(worker, loop) for worker in workers)

    def _is_always_waited_out(self, within: float) -> bool:
        """Return whether a timeout is real time, whether or not any worker is visible."""
        is_short = within is not DEFAULT_WITHIN and within <= min(SHORT, current().real_wait)
        is_virtual = self._sim.coroutine_runner.clock is not None or self._block_has_simulated
        # A test that takes `sim` and runs with many seeds is about a model, built or not.
        is_for_a_model = self._real_time.is_repeated and self._real_time.may_get_a_model
        return is_short and not (is_virtual or is_for_a_model)

    def _limit_of_a_refutation(self, within: float, workers: list[Worker], since: float) -> float:
        """Return the real seconds to wait for the workers; a glance begins at `since`."""
        if self._is_always_waited_out(within):
            return within
        allowed, origin = current().real_wait, workers[0].origin
        if self._to_be_watched(workers):
            return allowed
        if origin is Starter.ELSEWHERE:
            allowed = min(allowed, SHORT if self._may_be_all_real else 0.0)
        is_meant_for_real_time = (
            within is not DEFAULT_WITHIN and self._simulated is Simulated.NOTHING
        )
        if is_meant_for_real_time and within <= allowed:
            return within
        if self._simulated is Simulated.NOTHING and any(each.is_in_a_pool for each in workers):
            origin = Starter.ACTION  # the action may have submitted a job to an older pool
        return since + min(allowed, GLANCE[origin])

    def _to_be_watched(self, workers: list[Worker]) -> list[Worker]:
        """Return the workers for which a refutation has to wait out its timeout in real time."""
        if self._simulated is not Simulated.NOTHING:
            return []
        return [worker for worker in workers if worker.is_own]

    @property
    def _may_be_all_real(self) -> bool:
        """Whether the test was written for real time, runs once, and has no virtual loop."""
        is_real = self._sim.coroutine_runner.clock is None
        is_unchanged = is_of_a_suite(self._sim) and running_loop() is None
        return (is_real or is_unchanged) and not self._real_time.is_repeated

    def _virtual_share(self, passed: float, *, moves_the_clock: bool) -> float:
        """Return for how long the simulation must run after some real seconds."""
        if not self._real_time.is_in_charge:
            return passed if moves_the_clock or next_instant(self._sim) < math.inf else 0.0
        if moves_the_clock:
            self._real_time.is_following = True
            self._real_time.catch_up()
        return 0.0

    def _give_up(self, workers: list[Worker], waited: float, *, is_whole: bool) -> None:
        self._unfinished = [] if is_whole else workers
        state = "gave up" if workers == [_INVISIBLE] else _still_run(workers)
        words = (
            f"nothing is left to run at t={seconds(now_in_test(self._sim))} in the simulation; "
            f"{state} after {seconds(waited)} s of real time"
        )
        if not is_whole:
            words += (
                ". To wait longer, use --lab-real-wait or settings(real_wait=...). With "
                "--lab-virtual, the wait takes no real time."
            )
        self.ending = Ending("real", (words,))

    def _refuse_to_pass(self, loop: Any, waited: float) -> None:
        """Fail a refutation that has given up while the test's own work is running."""
        own = self._to_be_watched(self._unfinished or [])
        workers = [worker for worker in own if is_running(worker, loop)]
        if not workers:
            return
        remedy = "Run the test in virtual time, with the 'virtual_time' fixture or --lab-virtual"
        if self._sim.coroutine_runner.clock is not None:
            remedy = "Start the application's threads in virtual time"
        words = (
            f"{_still_run(workers)} after {seconds(waited)} s of real time, the limit of "
            f"--lab-real-wait. {remedy}, or pass a shorter 'within'."
        )
        self.ending = Ending("unwatched", (words,))

    def _doubt_after_waiting(self, workers: list[Worker]) -> Doubt:
        is_own = workers[0].origin is not Starter.ELSEWHERE
        if self._sim.coroutine_runner.clock is not None:
            remedy = "Start the application's threads in virtual time"
        else:
            longest = min(current().real_wait, math.inf if is_own else SHORT)
            remedy = f"Set 'within' to at most {seconds(longest)} s to wait for the full timeout"
        return Doubt(
            f"{_still_run(workers)} in real time, and could emit events later. {remedy}, or pass "
            "within=0 to check only the block.",
            Certainty.OWN_WORK if is_own else Certainty.OTHER_WORK,
        )

    def _unawaited(self, *, has_waited: bool) -> list[Worker]:
        """Return the workers that put in doubt a check that takes no real time."""
        workers = self._work.workers()
        if not has_waited:
            return [each for each in workers if each.origin is Starter.ACTION]
        if self.is_simulated:
            return [each for each in workers if each.is_new]
        return [each for each in workers if each.origin is not Starter.ELSEWHERE]

    def _why_greenlets_stood_still(self) -> str | None:
        if self.is_simulated:  # a model needs none of the older ones
            are_stalled = bool(greenlets() - self._older_greenlets)
        else:
            are_stalled = self._sim.coroutine_runner.clock is not None and bool(greenlets())
        if not are_stalled:
            return None
        return (
            "gevent has unfinished greenlets, which do not run in virtual time. Join them in the "
            "block, pass within=0 to check only the block, or run the test in real time with a "
            f"'within' of at most {seconds(SHORT)} s."
        )

    def _why_the_loop_stood_still(self, *, blocks: bool) -> str | None:
        loop = running_loop()
        if loop is None or (work := next((name for _, name in work_of(loop)), None)) is None:
            return None
        if blocks and (is_on_the_clock(loop, self._sim) or not self.is_simulated):
            return (
                f"{work} could not run, because this check blocked its event loop. Use 'async "
                "with' for assertions and 'await' for waits."
            )
        if is_on_the_clock(loop, self._sim) or self._has_awaited:
            return None
        return (
            f"{work} is waiting on another event loop, which does not use the simulation's clock. "
            "Add the 'virtual_time' fixture to the test, and use 'async with'."
        )


def _still_run(workers: list[Worker]) -> str:
    # The manual recommends a warning filter that matches "still runs", so keep these words.
    names = list(dict.fromkeys(worker.name for worker in workers))
    return f"{first_few(names, 3)} still {'runs' if len(names) == 1 else 'run'}"
