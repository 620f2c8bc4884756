"""`impact`: repeat a run without each of its faults, and compare."""

from __future__ import annotations

from pathlib import Path

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.replays.episodes import Episode
from foundation_lab.errors import warn
from foundation_lab.experiments.models.source import ModelFunction, with_function
from foundation_lab.experiments.replays.counterfactuals import (
    counterfactual_without,
    model_for_counterfactuals,
)
from foundation_lab.recording.recording import Recording, opened
from foundation_lab.recording.work.kinds import work_named
from foundation_lab.reporting.impact.effect import Effect
from foundation_lab.reporting.impact.result import Impact
from foundation_lab.summary.faults import Counterfactual, FaultEffects, Finding


@explains_keywords
def impact(
    run: Recording | str | Path, model: ModelFunction | None = None, *, work: str | None = None
) -> Impact:
    """Measure what the faults of a run did, together and each one, by repeating it without them.

    A repeat, or *counterfactual*, has the same model, values and seed. The counterfactual without
    any fault shows the joint effect, and whether the system recovered. The counterfactual without
    one fault shows what that fault added to the others. A fault that recurs, or has several
    targets, is left out as a whole. Each counterfactual costs one simulation, and the recording
    remembers it.

    A fault changes the order of random draws, so the runs may also differ by chance. If an effect
    is no larger than this noise, its sentence says so; a sweep over seeds can then decide.

    Args:
        run: A result of `run` for a scenario or a model function, or its folder.
        model: The function that made a saved recording, as for `lab.load`.
        work: The kind of work to measure, as in `Recording.work`; by default all kinds.

    Raises:
        InvalidRecording: The run cannot be repeated without a fault; the message has a remedy.
        SimulationFailed: The model fails without a fault.
        ValueError: The run has faults, but no work.

    Warns:
        UserWarning: The model was edited after the run, or is not deterministic.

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
    run = opened(run) if model is None else with_function(run, model)
    if not isinstance(run, Recording):
        raise TypeError(
            f"impact measures the faults of a run, not of a {type(run).__name__}; "
            "give lab.impact(lab.run(...))"
        )
    if work is not None:
        work = work_named(run, work).kind.name  # refuses an unknown name
    model_for_counterfactuals(run)  # refuses a run that cannot be repeated
    measured = FaultEffects(run, work)
    if not measured.faults:
        return Impact(run, ())
    counterfactuals: list[Counterfactual] = []
    for fault in measured.faults:
        if not any(fault.plan in each.left_out for each in counterfactuals):
            counterfactuals.append(counterfactual_without(run, fault.plan, work))
    without_any = (
        counterfactuals[0] if len(counterfactuals) == 1 else counterfactual_without(run, None, work)
    )
    if not measured.ledger.kinds and not all(
        each.ledger.kinds for each in (*counterfactuals, without_any)
    ):
        raise ValueError(
            f"{run.facts.name} has no requests, messages or sessions on which a fault could show; "
            "add a Workload, or emit an event of your own with a duration"
        )

    episodes = tuple(measured.jointly(without_any))
    effects = tuple(_effect(measured, each, episodes) for each in counterfactuals)
    caution = ""
    if edits := max((each.edits for each in (*counterfactuals, without_any)), key=len):
        caution = (
            f"{', '.join(edits)} changed after the run, so these figures may include that edit."
        )
        warn(f"{caution} Run the model again, and measure the new run", UserWarning)
    elif not all(each.is_deterministic for each in effects):
        caution = "The model is not deterministic, so these figures include chance."
        warn(
            f"{run.facts.name} is not deterministic: its repeat differs before the fault begins. "
            "Draw random numbers from sim.stream(name), and create all state in the function",
            UserWarning,
        )
    return Impact(run, effects, episodes, caution)


def _effect(
    measured: FaultEffects, counterfactual: Counterfactual, episodes: tuple[Finding, ...]
) -> Effect:
    """Return what the fault that a counterfactual left out added to the others."""
    added = measured.added(counterfactual)
    return Effect.of(
        added,
        work=next(iter(measured.ledger.kinds), None),
        recovered=_recovery_from(added.episode, episodes),
        is_deterministic=measured.begins_like(counterfactual),
    )


def _recovery_from(fault: Episode, episodes: tuple[Finding, ...]) -> float | None:
    """Return the recovery of the episode in which a fault last occurred."""
    last = next(each.episode for each in episodes if fault.faults[-1] in each.episode.faults)
    return last.recovered if last.harms or last.recovered is None else fault.period.last_change
