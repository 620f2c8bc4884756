"""The drain phase, which continues a simulation after its run to see how in-flight work ends.

The end of a run interrupts healthy work, which then looks just like stuck work. Likewise, a failed
task may have been about to be awaited. If a run ends with either kind of suspect, the simulation
continues in two stages, and stops as soon as nothing is suspect:

1. It runs unchanged for the length of the run again. Starved work is still in flight after that.
2. The workloads stop, which makes it cheap to wait for work that simply takes very long.

The run's result is captured beforehand, and only the verdicts are added to it. They are decided in
`recording.work.drain_results`. A user's model code is never continued in the calling process; see
`experiments.drain`.
"""

from __future__ import annotations

from copy import copy
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar

import msgspec
from simpy.resources.resource import PriorityRequest, Request

from foundation_lab._upward import fault_kinds
from foundation_lab.errors import ignoring_warnings
from foundation_lab.instants import passed
from foundation_lab.output.reservation import at_first_interrupt, whole_or_interrupted
from foundation_lab.recording.work.drain_results import Cause, Follower, suspects_in
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.queues.disciplines import Fifo
from foundation_lab.simulation.queues.slots import Waiter
from foundation_lab.telemetry.application.ownership import Scope
from foundation_lab.telemetry.events import fault, queue

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.schema import Estimate, LaterWork
    from foundation_lab.recording.work.drain_results import Suspect
    from foundation_lab.recording.work.from_aggregates import Trail
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.record import Record

_Run = TypeVar("_Run", bound="Recording | Aggregates")

_LONGEST_DRAIN: Final = 1000
"""The maximum length of the drain phase, as a multiple of the run: about a day for a 90 s run.

Idle time costs nothing, so it is the step limits that bound the cost.
"""

_STEPS_WITH_ARRIVALS: Final = 4
"""The step limit of the first stage, as a multiple of the steps in the run.

A load that ramps up steadily from zero needs a factor of 3. A model that needs more is exploding.
"""

_FEWEST_STEPS: Final = 10_000
"""The steps that each stage may take however short the run was. They take a few milliseconds."""

_FIRST_CHECK: Final = 0.001
_CHECKS_PER_DOUBLING: Final = 8
"""The first check for completion is at 1/1000 of the run's length, and each next one 1/8 later."""


class DrainResult(NamedTuple):
    """The result of a drain phase.

    Attributes:
        verdicts: The verdicts on the suspect work.
        estimates: The suspects that remain unresolved.
        awaited: The indices of the defects whose failed tasks were awaited after all.
        failure: A clause that explains why the run could not be drained.
    """

    verdicts: tuple[LaterWork, ...] = ()
    estimates: tuple[Estimate, ...] = ()
    awaited: tuple[int, ...] = ()
    failure: str | None = None


def drained(
    sim: Simulation, run: _Run, elsewhere: Callable[[_Run], DrainResult] | None = None
) -> _Run:
    """Drain a run if necessary, and return its result with the verdicts added.

    Args:
        sim: The simulation, whose ending must already be concluded.
        run: The recording or aggregates of the run. This object is not modified.
        elsewhere: A function that drains the run without using `sim`. If it is omitted, `sim` is
            continued and cannot be used afterwards.

    Raises:
        KeyboardInterrupt: Ctrl-C was pressed during the drain phase.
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
        result = elsewhere(run) if elsewhere else drain(sim, suspects, facts.since)
    guesses = tuple(suspect.estimate(result.failure) for suspect in suspects if result.failure)
    withdrawn = ending.withdraw(result.awaited)
    run = copy(run)  # the model function may still refer to the original
    run.facts = msgspec.structs.replace(
        facts,
        defects=tuple(defect for defect in facts.defects if defect not in withdrawn),
        later_work=result.verdicts,
        is_drained=not result.failure,
        estimates=result.estimates + guesses,
    )
    return run


def drain(sim: Simulation, suspects: Sequence[Suspect], since: float) -> DrainResult:
    """Continue a simulation, and return what happens to its suspect work and failed tasks."""
    sim._ending.is_drained = True
    phase, reason = _DrainPhase(sim, suspects, since), "stopped or grew too fast"
    with (
        whole_or_interrupted(),
        at_first_interrupt(sim.stop),
        Scope("model"),
        ignoring_warnings(),
        sim.telemetry._reopened(),
    ):
        try:
            phase.run()
        except (Exception, SystemExit) as error:  # noqa: BLE001  (its data may end with the run)
            reason = f"raised {type(error).__name__}"
    return phase.result(f"the model {reason} after the end of the run")


class _DrainPhase:
    """One drain phase of a simulation."""

    def __init__(self, sim: Simulation, suspects: Sequence[Suspect], since: float) -> None:
        self._sim = sim
        self._end = float(sim.now)
        self._length = self._end - since
        self._followers = {
            (suspect.trail, suspect.group): Follower(
                suspect, (since, self._end), has_fault=bool(sim.faults.active)
            )
            for suspect in suspects
        }
        self._steps_of_run = self._steps()
        self._last_step = self._steps_of_run * (1 + _STEPS_WITH_ARRIVALS) + _FEWEST_STEPS
        self._has_arrivals = True
        self._is_complete = False
        self._queued: dict[str, Cause] = {}
        self._age_of_cleared_fault = 0.0

    def run(self) -> None:
        """Run until nothing is suspect, or both stages are over."""
        attach = partial(self._sim.telemetry.attach_many, on_error="raise")
        for trail in dict.fromkeys(trail for trail, _ in self._followers):
            attach(f"drain: {trail.kind}", trail.ends, partial(self._note_end, trail))
        attach("drain: faults", [fault.Cleared], self._note_cleared_fault)
        self._sim.faults.admit_no_new()  # later faults say nothing about the run
        # One run with timers is cheaper than many runs, each of which may collect garbage.
        Timer(self._sim, self._end + _FIRST_CHECK * self._length, self._check)
        self._sim.run()

    def result(self, reason: str) -> DrainResult:
        """Return the result. If the drain was aborted, in-flight work is estimated instead."""
        verdicts, estimates = [], []
        for follower in self._followers.values():
            if follower.still_open and not self._is_complete:
                estimates.append(follower.suspect.estimate(reason))
                continue
            if verdict := follower.verdict(self._sim.now):
                verdicts.append(verdict)
            if estimate := follower.estimate(verdict):
                estimates.append(estimate)
        return DrainResult(tuple(verdicts), tuple(estimates), self._sim._ending.awaited_tasks())

    def _steps(self) -> int:
        """Return a measure of the effort so far: timers set plus events emitted."""
        return next(self._sim._eid) + self._sim.telemetry.sequence

    def _check(self) -> None:
        sim, ahead = self._sim, self._sim.now - self._end
        has_open_work = any(follower.still_open for follower in self._followers.values())
        is_exhausted = self._steps() > self._last_step or ahead > _LONGEST_DRAIN * self._length
        if is_exhausted or not (has_open_work or sim._ending.has_unawaited_tasks):
            self._is_complete = not self._has_arrivals
            sim.stop()
            return
        if self._has_arrivals and ahead >= self._length:
            self._stop_arrivals()
        interval = max(ahead / _CHECKS_PER_DOUBLING, _FIRST_CHECK * self._length)
        Timer(sim, sim.now + interval, self._check)

    def _stop_arrivals(self) -> None:
        sim = self._sim
        self._has_arrivals = False
        self._last_step = self._steps() + self._steps_of_run + _FEWEST_STEPS
        for process in sim.living():
            request, awaited = process.context.correlation_id, process._target
            if request is not None and isinstance(awaited, Waiter | Request):
                self._queued[request] = _cause_of_wait(awaited)
        sim.telemetry.attach("drain: queues", queue.Delivered, self._note_delivery)
        components: list[Any] = list(sim.components.values())
        for component in components:
            if component.kind == "workload" and hasattr(component, "stop"):
                component.stop()

    def _note_delivery(self, record: Record) -> None:
        if record["delivery"] == 1:  # the message has waited in its queue until now
            self._queued[record["message_id"]] = Cause.END_OF_ARRIVALS

    def _note_cleared_fault(self, record: Record) -> None:
        if fault_kinds.class_of(record["kind"]).holds_work:
            age = self._end - (record.time - record["duration"])
            self._age_of_cleared_fault = max(self._age_of_cleared_fault, age)

    def _note_end(self, trail: Trail, record: Record) -> None:
        follower = self._followers.get((trail, record[trail.group] if trail.group else ""))
        if follower is None:
            return
        duration = float(record[trail.duration])
        start = record.time - duration
        is_ok = record.name not in trail.failures and (
            not trail.has_outcomes or record["outcome"] == "ok"
        )
        was_open, cause = follower.was_open(start), self._cause(record, age=self._end - start)
        if was_open:
            follower.note_end(start, duration, cause, is_ok=is_ok)
        if is_ok and cause is Cause.TIME:
            follower.has_moved = True
            follower.is_overtaken |= not was_open

    def _cause(self, end: Record, age: float) -> Cause:
        """Return what an item needed in order to end, given its age at the end of the run."""
        # A fault that started late in an item's life does not explain its age.
        if self._age_of_cleared_fault > max(age / 2, 0):
            return Cause.END_OF_FAULT
        if self._has_arrivals:
            return Cause.TIME
        return self._queued.get(end.get("message_id", end.correlation_id), Cause.LONG_TIME)


def _cause_of_wait(wait: Waiter | Request) -> Cause:
    """Return what will end a wait for a slot. Nothing starves in a FIFO queue."""
    if isinstance(wait, Waiter):
        keeps_order = type(wait.slots.discipline) is Fifo
    else:
        keeps_order = not isinstance(wait, PriorityRequest)
    return Cause.ITS_TURN if keeps_order else Cause.END_OF_ARRIVALS
