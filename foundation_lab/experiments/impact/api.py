"""`lab.impact`, which measures the effect of faults by rerunning a model without them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Final, cast

from foundation_lab._interface.interrupts import heeding_interrupts
from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.fault_effects.counterfactual import (
    Counterfactual,
    EpisodeFinding,
    FaultEffects,
)
from foundation_lab.analytics.fault_effects.episodes import FaultEpisode
from foundation_lab.analytics.objectives.error_budget import splits_of
from foundation_lab.analytics.objectives.verdicts import label_of
from foundation_lab.analytics.streams.marking import USUAL, Thresholds
from foundation_lab.analytics.toolkit.query import as_names
from foundation_lab.errors import DoubtfulUserWarning, warn
from foundation_lab.experiments.harness.models.source import (
    ModelFunction,
    source_of,
    warn_if_redefined,
    with_function,
)
from foundation_lab.experiments.harness.rerun_progress import RerunProgress
from foundation_lab.experiments.impact.counterfactuals import (
    counterfactual_without,
    is_remembered,
    model_for_counterfactuals,
    unless_impossible,
)
from foundation_lab.experiments.impact.result import AddedEffect, Impact
from foundation_lab.experiments.impact.violations import violations_of
from foundation_lab.output.reservation import expanded, whole_or_interrupted
from foundation_lab.prose import plain
from foundation_lab.recording.inputs.opening import opened
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import DERIVED, work_named
from foundation_lab.scenario.inline import is_inline
from foundation_lab.scenario.shipped import is_scenario_file

_NOT_DETERMINISTIC: Final = (
    "The model is not deterministic, so these results include random variation."
)


@explains_keywords
def impact(
    run: Recording | str | Path | Mapping[str, Any],
    model: ModelFunction | None = None,
    *,
    by: str | Sequence[str] | None = None,
    work: str | None = None,
    min_change: float | str | None = None,
) -> Impact:
    """Measure the effect of each injected fault by rerunning the model without it.

    Each rerun, or *counterfactual*, uses the same model, parameters and seed. A rerun with no
    faults shows their combined effect and whether the system recovered. A rerun with one fault
    removed shows what that fault added to the others. A fault that recurs or has several targets is
    removed as a whole. Each counterfactual costs one simulation, and is cached on the recording.

    A fault without which an invariant holds is reported as violating it, before any other harm.

    Removing a fault changes the order of random draws, so the runs also differ by random noise. The
    result points out any effect that is within this noise. Use a sweep over seeds to confirm it.

    Args:
        run: The recording of a scenario or model function, or the directory where it is saved.
            A scenario's file, name, dict or text is run first.
        model: The model function that produced a saved recording. See `lab.load`.
        by: Attributes of the requests, such as ``"tenant"``, to measure each value separately. The
            streams then have names such as ``jobs{tenant=gold}``.
        work: Kind of work to measure, such as ``"requests"`` or ``"sessions"``. Defaults to all
            kinds, including end-to-end streams, which cannot be selected on their own.
        min_change: The smallest rise in latency or error rate that counts as harm, as in
            `lab.compare`. Defaults to 20%.

    Returns:
        An `Impact` that compares each affected stream with and without the fault.

    Raises:
        InvalidRecording: If the model cannot be rerun without a fault. The message suggests a fix.
        SimulationFailed: If the model raises an exception in a rerun.
        ValueError: If the run has faults but no work for them to affect.

    Warns:
        UserWarning: If the model was edited after the run, or is not deterministic.

    Examples:
        >>> from foundation_lab import Backend, Outage, Simulation, Window, Workload
        >>> from foundation_lab import constant_rate, inject, lab
        >>> def shop(seed=1):
        ...     sim = Simulation(seed)
        ...     db = Backend(sim, "db", service_time=0.1)
        ...     Workload(sim, "web", constant_rate(2), db.request)
        ...     inject(sim, db, Outage(), when=Window(start=20, duration=10))
        ...     return sim
        >>> effects = lab.impact(lab.run(shop, until=60))
        >>> effects.frame.select("kind", "service", "recovered", "extra_failures").row(0)
        ('outage', 'db', 30.0, 20)
    """
    thresholds = Thresholds.of(min_change)
    run = _recording_of(run) if model is None else with_function(run, model)
    if work is not None:
        work = work_named(run, work).kind.name  # refuses an unknown name
        if work in DERIVED:
            raise ValueError(
                f"impact() cannot measure {work} separately. Omit `work`: {work} are included "
                "automatically if they show degradation that the other streams do not."
            )
    warn_if_redefined(model_for_counterfactuals(run))  # refuses a run that cannot be repeated
    found = _measured(run, work, thresholds, as_names(by))
    if found.caution == _NOT_DETERMINISTIC:
        warn(
            f"{run.facts.name} is not deterministic: a rerun diverged before the fault began. "
            "Draw random numbers from sim.stream(name), and create all state inside the function.",
            DoubtfulUserWarning,
        )
    elif found.caution:
        warn(f"{found.caution} Run the model again, and measure the new run.", DoubtfulUserWarning)
    return found


def impact_for_report(run: Recording, faults: int) -> Impact | str:
    """Return the impact of a run's `faults`, or else a clause that says why it is unknown."""
    found = _measured(run) if is_remembered(run, faults) else unless_impossible(_measured, run)
    is_doubtful = isinstance(found, Impact) and found.caution
    return "a rerun differs even before the first fault" if is_doubtful else found


@heeding_interrupts()
def _measured(
    run: Recording,
    work: str | None = None,
    thresholds: Thresholds = USUAL,
    by: tuple[str, ...] = (),
) -> Impact:
    measured = FaultEffects(run, work, thresholds, by)
    if not measured.faults:
        return Impact(run, ())
    plans = dict.fromkeys(fault.plan for fault in measured.faults)
    counterfactuals: list[Counterfactual] = []
    with RerunProgress(run, len(plans) + (len(plans) > 1)) as bar:
        without = partial(counterfactual_without, run, work=work, bar=bar, by=by)
        for plan in plans:
            if not any(plan in each.left_out for each in counterfactuals):
                counterfactuals.append(without(plan))
        without_any = counterfactuals[0] if len(counterfactuals) == 1 else without(None)
    violations = violations_of(measured.faults, without_any, counterfactuals)
    if not measured.ledger.kinds and not all(
        each.ledger.kinds for each in (*counterfactuals, without_any)
    ):
        if violations:
            return Impact(run, (), _violations=violations)
        raise ValueError(
            f"{run.facts.name} has no requests, messages or sessions for a fault to affect. Add a "
            "Workload, or emit a custom event with a duration."
        )

    episodes = tuple(measured.jointly(without_any))
    if counterfactuals[0] is without_any and len(episodes) == 1:  # the only fault adds all harm
        added = list(episodes)
    else:
        added = [measured.added(each) for each in counterfactuals]
    effects = tuple(AddedEffect(each, _recovery_from(each.episode, episodes)) for each in added)
    caution = ""
    if edits := max((each.edits for each in (*counterfactuals, without_any)), key=len):
        caution = (
            f"{', '.join(edits)} changed after the run, so these results may reflect that edit."
        )
    elif not all(map(measured.begins_like, counterfactuals)):
        caution = _NOT_DETERMINISTIC
    splits = splits_of(run, measured.faults, without_any, counterfactuals)
    found = Impact(run, effects, episodes, caution, _splits=splits, _violations=violations)
    misses = violations_of(measured.faults, without_any, counterfactuals, partial(_kept, run))
    return replace(found, _new_misses=without_any.kept_objectives, _causes_of_misses=misses)


def _kept(run: Recording, rerun: Counterfactual) -> list[str]:
    return [f"the objective {plain(label_of(each, run.clock))}" for each in rerun.kept_objectives]


def _recording_of(given: Any) -> Recording:
    """Open a recording, or run a scenario."""
    is_file = (
        not is_inline(given) and isinstance(given, str | Path) and not expanded(given).is_dir()
    )
    if is_inline(given) or (is_file and is_scenario_file(given)):
        with whole_or_interrupted():
            return cast("Recording", source_of(given).run("events", None, progress=True))
    run = opened(given)
    if not isinstance(run, Recording):
        raise TypeError(
            f"impact() expects a recording, got {type(run).__name__}. Use lab.impact(lab.run(...))."
        )
    return run


def _recovery_from(fault: FaultEpisode, episodes: tuple[EpisodeFinding, ...]) -> float | None:
    """Return the recovery of the episode in which a fault last occurred."""
    last = next(each.episode for each in episodes if fault.faults[-1] in each.episode.faults)
    return last.recovered if last.harms or last.recovered is None else fault.period.last_change
