"""Decides whether a run is drained, and adds what became of its open work to its result.

The end of a run interrupts healthy work, which then looks just like stuck work. Likewise, a failed
task may have been about to be awaited. If either could matter, the simulation runs on, unchanged
except that no new fault starts.

The run's result is captured beforehand, so its events stay the same. A model function is continued
only with a `Permit`; see `experiments.harness.unasked_runs`.
"""

from __future__ import annotations

import math
from contextlib import nullcontext, suppress
from copy import copy
from signal import SIGINT
from typing import TYPE_CHECKING, NamedTuple, TypeAlias, TypeVar

import msgspec

from foundation_lab._interface.garbage import RareCollections
from foundation_lab.errors import ignoring_warnings
from foundation_lab.output.reservation import at_first_interrupt, interrupts
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.aggregates.followed import condensed, unknown_in
from foundation_lab.recording.manifest.followed_work import Estimate
from foundation_lab.recording.work import suspects
from foundation_lab.recording.work.estimates import NEEDS_FUNCTION
from foundation_lab.recording.work.risky_faults import last_risk
from foundation_lab.simulation.checks.model_call import current_call
from foundation_lab.simulation.drain.engines import Engine
from foundation_lab.simulation.drain.observer import Observer
from foundation_lab.simulation.drain.phases import Phases
from foundation_lab.simulation.drain.watchdog import Watchdog
from foundation_lab.telemetry.application.ownership import Scope
from foundation_lab.telemetry.events import fault, request
from foundation_lab.units.instants import passed

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence
    from contextlib import AbstractContextManager

    from foundation_lab.recording.manifest.followed_work import FollowedWork
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.work.suspects import OpenGroup
    from foundation_lab.simulation.engine import Simulation

_Run = TypeVar("_Run", bound="Recording | Aggregates")

Permit: TypeAlias = "Callable[[], AbstractContextManager[str | None]]"
"""Makes a block that yields why the user's code may not run on, or else hides its traces."""


class _Findings(NamedTuple):
    """The result of a drain phase.

    Attributes:
        followed: What became of the open work.
        estimates: The suspects that could not be followed to the end.
        awaited: The indices of the defects whose failed tasks were awaited after all.
        failure: A clause that explains why the run could not be drained.
        breakdown: A clause that explains why it was drained only in part.
    """

    followed: tuple[FollowedWork, ...] = ()
    estimates: tuple[Estimate, ...] = ()
    awaited: tuple[int, ...] = ()
    failure: str | None = None
    breakdown: str | None = None


def drained(
    model: Simulation | Engine,
    run: _Run,
    permit: Permit | None = None,
    in_background: Collection[str] = (),
) -> _Run:
    """Drain a run if necessary, and return its result with the findings added.

    Ctrl-C ends the drain phase, and the work then counts as not followed. A caller that needs whole
    results must use `whole_or_interrupted`.

    Args:
        model: The simulation, whose ending must already be concluded. Once it has been continued,
            it cannot be used any more.
        run: The recording or aggregates of the run. This object is not modified.
        permit: Required if the simulation runs the user's code.
        in_background: The servers and replica sets whose calls are jobs that no request awaits.
    """
    engine = model if isinstance(model, Engine) else Engine(model)
    sim, facts, ending = engine.sim, run.facts, engine.sim.end_of_run_checks
    is_of_the_end = (len(run), facts.until) == (sim.recorder.rows, engine.now)
    if facts.status != "complete" or not is_of_the_end or ending.is_drained:
        return run
    names = {each.name: each.replica_set or each.name for each in facts.resources}
    servers = {server: name for server, name in names.items() if name in in_background}
    groups = _groups_in(run, servers)
    if engine.env is not sim:  # a queue at the end is normal there, and its load cannot be stopped
        groups = [suspects.only_if_clear(group) for group in groups]
    matters = any(group.matters(facts.until) for group in groups) or _has_busy_journeys(run)
    # Even one open request may be all the work of a small tenant, which has limits of its own.
    matters = matters or bool(groups and request.Described.event_name in run.counts)
    if not (matters or ending.has_unawaited_tasks) or not passed(facts.since, now=facts.until):
        return run

    if sim.stopped or sim.failure is not None or sim.telemetry.pauses:
        found = _Findings(failure="the simulation was stopped, or its recording was paused")
    else:
        found = _drain(engine, run, groups, servers, permit)
    if found.failure:
        unknown = (group.estimate(found.failure) for group in groups if group.is_suspect)
        found = found._replace(estimates=tuple(unknown))
    return _with_findings(run, found, sim)


def _groups_in(run: Recording | Aggregates, servers: Mapping[str, str]) -> list[OpenGroup]:
    groups = [*suspects.open_groups(run), *suspects.open_jobs(run, servers)]
    return groups + suspects.groups_in_tables(run, only_notable=True)


def _has_busy_journeys(run: Recording | Aggregates) -> bool:
    """Return whether a notable share of the requests has left a process in the background."""
    requests = run.counts.get(request.Started.event_name, math.inf)
    return len(run.facts.busy_ids) > suspects.NEGLIGIBLE_SHARE * requests


def _drain(
    engine: Engine,
    run: Recording | Aggregates,
    groups: Sequence[OpenGroup],
    servers: Mapping[str, str],
    permit: Permit | None,
) -> _Findings:
    """Continue a simulation, and return what happens to its open work and failed tasks."""
    watchdog = Watchdog(engine)
    with at_first_interrupt(watchdog.interrupt), permit() if permit else nullcontext() as obstacle:
        if obstacle is not None:
            return _Findings(failure=obstacle)
        engine.sim.end_of_run_checks.is_drained = True
        every = {(group.kind, group.name): group for group in groups}
        every |= {(each.kind, each.name): each for each in suspects.groups_in_tables(run)}
        observer = Observer(engine, run, list(every.values()), servers)
        found = None
        with Scope("model"), ignoring_warnings(), RareCollections(), watchdog:
            try:
                with engine.reopened():
                    found = _observed(engine, observer, run, watchdog)
            finally:
                watchdog.start_over()
                if permit is not None:  # before its variables are put back
                    engine.close()
        with suppress(Exception):  # the run shares the recorder, whose pending rows hold processes
            engine.sim.recorder.flush()
    if watchdog.is_interrupted:
        return _Findings(failure="the simulation was interrupted")
    return found or _Findings(failure=watchdog.cause)


def _observed(
    engine: Engine, observer: Observer, run: Recording | Aggregates, watchdog: Watchdog
) -> _Findings | None:
    """Run the phases and return their findings, unless they were halted."""
    phases = Phases(engine, observer, run.facts)
    try:
        phases.run(lambda: watchdog.has_halted or watchdog.is_interrupted)
    except KeyboardInterrupt as error:  # a second Ctrl-C, which also ends a blocking call
        if type(error) is not KeyboardInterrupt:
            raise
        interrupts.append(SIGINT)
        watchdog.interrupt()
    if watchdog.has_halted or watchdog.is_interrupted:
        return None
    watchdog.stand_down()
    is_at_risk = fault.Injected.event_name in run.counts and bool(observer.followers)
    followed = observer.results(phases.finale(last_risk(run) if is_at_risk else -math.inf))
    estimates = [
        Estimate(each.kind, each.group, unknown, unknown, phases.breakdown)
        for each, follower in zip(followed, observer.followers.values(), strict=False)
        if phases.breakdown and (unknown := unknown_in(each, follower.group.totals.open))
    ]
    awaited = engine.sim.end_of_run_checks.awaited_tasks()
    return _Findings(tuple(followed), tuple(estimates), awaited, breakdown=phases.breakdown)


def _with_findings(run: _Run, found: _Findings, sim: Simulation) -> _Run:
    facts, withdrawn = run.facts, sim.end_of_run_checks.withdraw(found.awaited)
    reason = found.failure or found.breakdown
    # If a model function finishes its own simulation, its caller may still drain that.
    if reason and not (reason == NEEDS_FUNCTION and current_call()):
        excused = sim.end_of_run_checks.excuse_tasks(reason)
        withdrawn.update(excused)
        facts = facts._with_cautions(*excused.values())
    facts = msgspec.structs.replace(
        facts,
        defects=tuple(defect for defect in facts.defects if defect not in withdrawn),
        followed=found.followed,
        is_drained=not found.failure,
        estimates=found.estimates,
    )
    if facts == run.facts:
        return run
    run = copy(run)  # the model function may still refer to the original
    run.facts = condensed(facts) if isinstance(run, Aggregates) else facts
    return run
