"""The drain phase, which continues a simulation after its run to see how in-flight work ends.

The end of a run interrupts healthy work, which then looks just like stuck work. Likewise, a failed
task may have been about to be awaited. If a run ends with either kind of suspect, the simulation
runs on for up to two more run lengths, unchanged except that no new fault starts. It stops as soon
as nothing is suspect. A failed task may be awaited later still, so the workloads are then stopped,
which makes it cheap to wait for that.

The run's result is captured beforehand, and only the verdicts are added to it. They are decided in
`recording.work.follower`. A model function is continued only with a `Permit`; see
`experiments.containment`.
"""

from __future__ import annotations

from contextlib import nullcontext, suppress
from copy import copy
from functools import partial
from signal import SIGINT
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias, TypeVar

import msgspec

from foundation_lab.errors import ignoring_warnings
from foundation_lab.output.reservation import at_first_interrupt, interrupts
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.aggregates.followed import condensed
from foundation_lab.recording.work.estimates import NEEDS_FUNCTION
from foundation_lab.recording.work.follower import Follower
from foundation_lab.recording.work.from_aggregates import MESSAGES, REQUESTS
from foundation_lab.recording.work.sequels import Sequels
from foundation_lab.recording.work.suspects import bystanders_in, suspects_in
from foundation_lab.simulation.ending.model_call import current_call
from foundation_lab.simulation.ending.watchdog import Watchdog
from foundation_lab.simulation.kernel.run_loop import PROGRESS_EVERY
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.termination import close_all
from foundation_lab.telemetry.application.ownership import Scope
from foundation_lab.telemetry.events import fault
from foundation_lab.telemetry.fault_kinds import traits_of
from foundation_lab.units.instants import passed, reached

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from contextlib import AbstractContextManager

    from foundation_lab.recording.followed_work import Estimate, FollowedWork
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.work.from_aggregates import Trail
    from foundation_lab.recording.work.suspects import Suspect
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.telemetry.record import Record

_Run = TypeVar("_Run", bound="Recording | Aggregates")

_FOLLOWED_LENGTHS: Final = 2
"""How long unfinished work is followed, as a multiple of the run."""

_LONGEST_DRAIN: Final = 1000
"""How long a failed task may wait to be awaited, in run lengths: about a day for a 90 s run.

Idle time costs nothing, so it is the step limits that bound the cost. A service time beyond this,
such as 1e9, stands for a hang.
"""

_STEPS_WITH_ARRIVALS: Final = 10
"""The step limit while work is followed, as a multiple of the steps in the run.

A load that ramps up steadily from zero needs a factor of 8. A model that needs more is exploding.
"""

_FEWEST_STEPS: Final = 10_000
"""The steps that are allowed however short the run was. They take a few milliseconds."""

_OVERRUN: Final = 4
_FEWEST_STEPS_TO_CREEP: Final = 2_000_000
"""Between two checks, the step limit may be exceeded by this factor and this many steps."""

_FIRST_CHECK: Final = 0.001
_CHECKS_PER_DOUBLING: Final = 8
"""The first check for completion is at 1/1000 of the run's length, and each next one 1/8 later."""


class DrainResult(NamedTuple):
    """The result of a drain phase.

    Attributes:
        followed: What became of the suspect work.
        estimates: The suspects that could not be followed to the end.
        awaited: The indices of the defects whose failed tasks were awaited after all.
        failure: A clause that explains why the run could not be drained.
        tasks_cut_short: A clause that explains why other failed tasks were not waited for.
    """

    followed: tuple[FollowedWork, ...] = ()
    estimates: tuple[Estimate, ...] = ()
    awaited: tuple[int, ...] = ()
    failure: str | None = None
    tasks_cut_short: str | None = None


Permit: TypeAlias = "Callable[[], AbstractContextManager[str | None]]"
"""Makes a block that yields why the user's code may not run on, or else hides its traces."""


def drained(sim: Simulation, run: _Run, permit: Permit | None = None) -> _Run:
    """Drain a run if necessary, and return its result with the verdicts added.

    Ctrl-C ends the drain phase, and the work then counts as not followed. A caller that needs whole
    results must use `whole_or_interrupted`.

    Args:
        sim: The simulation, whose ending must already be concluded. Once it has been continued, it
            cannot be used any more.
        run: The recording or aggregates of the run. This object is not modified.
        permit: Required if the simulation runs the user's code.
    """
    facts, ending = run.facts, sim._ending
    is_of_the_end = (len(run), facts.until) == (sim.recorder.rows, sim.now)
    if facts.status != "complete" or not is_of_the_end or ending.is_drained:
        return run
    suspects = suspects_in(run)
    if not (suspects or ending.has_unawaited_tasks) or not passed(facts.since, now=sim.now):
        return run
    if sim.stopped or sim.failure is not None or sim.telemetry.pauses:
        result = DrainResult(failure="the simulation was stopped, or its recording was paused")
    else:
        result = _drain(sim, run, suspects, permit)
    guesses = tuple(suspect.estimate(result.failure) for suspect in suspects if result.failure)
    withdrawn = ending.withdraw(result.awaited)
    reason = result.failure or result.tasks_cut_short
    # If a model function finishes its own simulation, its caller may still drain that.
    if reason and not (reason == NEEDS_FUNCTION and current_call()):
        excused = ending.excuse_tasks(reason)
        withdrawn.update(excused)
        facts = facts._with_cautions(*excused.values())
    run = copy(run)  # the model function may still refer to the original
    run.facts = msgspec.structs.replace(
        facts,
        defects=tuple(defect for defect in facts.defects if defect not in withdrawn),
        followed=result.followed,
        is_drained=not result.failure,
        estimates=result.estimates + guesses,
    )
    if isinstance(run, Aggregates):
        run.facts = condensed(run.facts)
    return run


def _drain(
    sim: Simulation, run: Recording | Aggregates, suspects: Sequence[Suspect], permit: Permit | None
) -> DrainResult:
    """Continue a simulation, and return what happens to its suspect work and failed tasks."""
    watchdog = Watchdog(sim)
    with at_first_interrupt(watchdog.interrupt), permit() if permit else nullcontext() as obstacle:
        if obstacle is not None:
            return DrainResult(failure=obstacle)
        sim._ending.is_drained = True
        result = DrainResult(failure="the model's clock stood still after the end of the run")
        with Scope("model"), ignoring_warnings(), watchdog:
            try:
                with sim.telemetry._reopened():
                    result = _observed(_DrainPhase(sim, run, suspects), watchdog) or result
            finally:
                watchdog.start_over()
                if permit is not None:  # before its variables are put back
                    close_all(sim)
        with suppress(Exception):  # the run shares the recorder, whose pending rows hold processes
            sim.recorder.flush()
    return (
        DrainResult(failure="Ctrl-C ended the drain phase") if watchdog.is_interrupted else result
    )


def _observed(phase: _DrainPhase, watchdog: Watchdog) -> DrainResult | None:
    """Run a drain phase and return its result, unless it was halted."""
    reason = "stopped or grew too fast"
    try:
        if not watchdog.is_interrupted:
            phase.run()
    except BaseException as error:  # the model's data may end with the run
        if type(error) is KeyboardInterrupt:  # a second Ctrl-C, which also ends a blocking call
            interrupts.append(SIGINT)
            watchdog.interrupt()
        elif not _is_of_the_model(error):
            raise
        reason = f"raised {type(error).__name__}"
    if watchdog.has_halted:
        return None
    return phase.result(f"the model {reason} after the end of the run")


def _is_of_the_model(error: BaseException) -> bool:
    """Return whether an exception is not one that ends the whole program or test."""
    return isinstance(error, Exception | SystemExit) or type(error).__name__ == "CancelledError"


class _DrainPhase:
    """One drain phase of a simulation."""

    def __init__(
        self, sim: Simulation, run: Recording | Aggregates, suspects: Sequence[Suspect]
    ) -> None:
        since = run.facts.since
        self._sim = sim
        self._end = float(sim.now)
        self._length = self._end - since
        self._deadline = self._end + _FOLLOWED_LENGTHS * self._length
        self._sequels = Sequels()
        follow = partial(Follower, horizon=(since, self._end), sequels=self._sequels)
        self._suspects = [follow(each) for each in suspects]
        self._bystanders = [follow(each) for each in bystanders_in(run, suspects)]
        self._followers = {
            (each.suspect.trail, each.suspect.group): each
            for each in (*self._suspects, *self._bystanders)
        }
        self._steps_of_run = self._steps()
        self._last_step = self._steps_of_run * (1 + _STEPS_WITH_ARRIVALS) + _FEWEST_STEPS
        self._steps_taken = 0
        self._is_following = True
        self._age_of_cleared_fault = 0.0

    def run(self) -> None:
        """Run until nothing is suspect, or a limit is reached."""
        attach = partial(self._sim.telemetry.attach_many, on_error="raise")
        for trail in dict.fromkeys(trail for trail, _ in self._followers):
            attach(f"drain: {trail.kind}", trail.ends, partial(self._note_end, trail))
        attach("drain: sequels", MESSAGES.starts + MESSAGES.ends, self._note_message)
        attach("drain: faults", [fault.Cleared], self._note_cleared_fault)
        self._sim.faults.admit_no_new()  # later faults say nothing about the run
        # One run with timers is cheaper than many runs, each of which may collect garbage.
        Timer(self._sim, self._end + _FIRST_CHECK * self._length, self._check)
        self._sim.run(progress=self._limit_steps)

    def result(self, reason: str) -> DrainResult:
        """Return the result. `reason` explains the work that was not followed to the end."""
        sim, now = self._sim, min(float(self._sim.now), self._deadline)
        if self._is_following and not sim.stopped:  # an exception has ended it
            for follower in self._followers.values():
                follower.forget_failures_at(now)
        is_any_draining = any(follower.is_draining(now) for follower in self._suspects)
        has_slow_queue = any(
            follower.suspect.trail is MESSAGES and not follower.was_false_alarm()
            for follower in self._suspects
        )
        followed: list[FollowedWork] = []
        estimates = []
        for follower in self._suspects:
            if follower.still_open and self._is_following:
                estimates.append(follower.estimate(reason))
                followed += filter(None, [follower.partial_result(now)])
            elif has_slow_queue and follower.was_false_alarm():
                followed.append(follower.result_of_bystander(now))
            else:
                followed.append(follower.result(now, is_any_draining=is_any_draining))
        # Journeys that had not yet reached a backlog are the slowest of all, so they count too.
        if has_slow_queue:
            results = (follower.result_of_bystander(now) for follower in self._bystanders)
            followed += (each for each in results if each.journeys)
        # With the workloads stopped, a task that is not awaited within the limits never will be.
        has_waited = not self._is_following and self._is_exhausted()
        found = DrainResult(tuple(followed), tuple(estimates), sim._ending.awaited_tasks())
        return found if has_waited else found._replace(tasks_cut_short=reason)

    def _steps(self) -> int:
        """Return a measure of the effort so far: timers set plus events emitted."""
        return next(self._sim._eid) + self._sim.telemetry.sequence

    def _is_exhausted(self) -> bool:
        ahead = self._sim.now - self._end
        return self._steps() > self._last_step or ahead > _LONGEST_DRAIN * self._length

    def _limit_steps(self, _now: float) -> None:
        """Stop a model whose clock creeps, so that it would never reach the next `_check`."""
        self._steps_taken += PROGRESS_EVERY
        if self._steps_taken > _OVERRUN * self._last_step + _FEWEST_STEPS_TO_CREEP:
            self._sim.stop()

    def _check(self) -> None:
        sim, ahead = self._sim, self._sim.now - self._end
        if self._is_following and reached(self._deadline, now=sim.now):
            self._stop_following()
        has_open_work = self._is_following and (
            not all(follower.is_done for follower in self._suspects)
            or any(follower.has_pending_sequels for follower in self._bystanders)
        )
        if self._is_exhausted() or not (has_open_work or sim._ending.has_unawaited_tasks):
            sim.stop()
            return
        next_check = sim.now + max(ahead / _CHECKS_PER_DOUBLING, _FIRST_CHECK * self._length)
        if self._is_following:
            next_check = min(next_check, self._deadline)
        Timer(sim, next_check, self._check)

    def _stop_following(self) -> None:
        self._is_following = False
        self._last_step = self._steps() + self._steps_of_run + _FEWEST_STEPS
        components: list[Any] = list(self._sim.components.values())
        for component in components:
            if component.kind == "workload" and hasattr(component, "stop"):
                component.stop()
            if long_calls := getattr(type(component), "_long_calls", None):
                due_by = self._end + _LONGEST_DRAIN * self._length
                self._count_in_service(long_calls(component, self._end, due_by))

    def _count_in_service(self, processes: list[Process]) -> None:
        for process in processes:  # a workload gives them the name of its client
            if follower := self._followers.get((REQUESTS, process.name)):
                follower.in_service += 1

    def _note_cleared_fault(self, record: Record) -> None:
        if traits_of(record["kind"]).holds_work:
            age = self._end - (record.time - record["duration"])
            self._age_of_cleared_fault = max(self._age_of_cleared_fault, age)

    def _note_end(self, trail: Trail, record: Record) -> None:
        follower = self._followers.get((trail, record[trail.group] if trail.group else ""))
        if follower is not None and self._is_following:
            follower.note_end(record, held_for=self._age_of_cleared_fault)

    def _note_message(self, record: Record) -> None:
        if self._is_following:
            self._sequels.note(record)
