"""The runs without a fault, which must pass before any fault can be blamed."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.run_metrics.metrics import metric_named
from foundation_lab.experiments.fault_sweep.trial import defects_in
from foundation_lab.experiments.sweep.cautions.failed_runs import on_implausible_runs
from foundation_lab.prose import Note, code
from foundation_lab.recording.objectives import names
from foundation_lab.units.formatting import first_few, printable, share_text

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.analytics.verdicts.limits import Limit
    from foundation_lab.experiments.fault_sweep.criteria import Criteria
    from foundation_lab.experiments.fault_sweep.trial import Trial

NO_LIMITS: Final = Note(
    "the model has no objectives, so only lost work and invariants count, and latency does not",
    "pass limits such as `at_most={'p99': '500ms'}`",
)


def calibrated(
    criteria: Criteria, passed: Sequence[Limit], runs: Mapping[int, Outcome]
) -> tuple[Criteria, list[str]]:
    """Return criteria that the runs meet, with a caution on each that had to be adjusted.

    Only what the sweep has added by itself is adjusted: a general objective on a stream that it
    was not written for.

    Raises:
        ValueError: A run has a defect, or misses an objective or one of the `passed` limits.
    """
    trials = {seed: criteria.judge(run) for seed, run in runs.items()}
    asked = {(names.split(each.metric)[1], each.value) for each in passed}
    added = [
        limit
        for limit in criteria.limits
        if limit not in criteria.declared
        and (names.split(limit.metric)[1], limit.value) not in asked
    ]
    for seed, trial in trials.items():
        require_pass(seed, trial, [*added, *(gap.limit for gap in trial.gaps)])

    unmet = [limit for limit in added if any(limit in each.missed for each in trials.values())]
    cautions: list[str] = [
        Note(
            f"{code(limit.metric)} is not checked, because it misses the general objective even "
            "without a fault",
            "give it a limit of its own",
        )
        for limit in unmet
    ]
    criteria = replace(
        criteria, limits=tuple(each for each in criteria.limits if each not in unmet)
    )
    cautions[:0] = on_implausible_runs({"": list(runs.values())})
    return criteria, cautions


def allowing_usual_losses(
    criteria: Criteria, runs: Mapping[int, Outcome]
) -> tuple[Criteria, list[str]]:
    """Return criteria that blame no fault for work that is lost anyway, with a caution on each."""
    cautions: list[str] = []
    gaps = {gap.limit.metric: gap for run in runs.values() for gap in criteria.judge(run).gaps}
    for metric, gap in gaps.items():
        statement = f"{gap.statement} even without a fault"
        if names.split(metric)[1] == "error_rate":
            limit = gap.limit._replace(value=_allowed_loss(metric, list(runs.values())))
            criteria = replace(criteria, limits=(*criteria.limits, limit))
            statement += f", so up to {share_text(limit.value)} counts as tolerated"
        else:
            criteria = replace(criteria, ignored=criteria.ignored | {metric})
            statement += ", so no fault is blamed for that"
        cautions.append(Note(statement, gap.advice))
    return criteria, cautions


def require_complete(run: Outcome, seed: int) -> None:
    """Raise `ValueError` if a run without faults raised an exception or violated an invariant."""
    if problem := run.error or next((each.text for each in defects_in(run)), None):
        raise _refusal(seed, f"{problem} Fix the model first.")


def require_pass(seed: int, trial: Trial, excused: Sequence[Limit] = ()) -> None:
    """Raise `ValueError` if a run without faults is broken, other than by `excused` limits."""
    if trial.defect:
        raise _refusal(seed, f"{trial.defect} Fix the model first.")
    if missed := [limit for limit in trial.missed if limit not in excused]:
        values = (f"{each.metric}: {trial.missed[each]}" for each in missed)
        side = "at_most" if missed[0].is_upper else "at_least"
        raise _refusal(
            seed,
            f"it misses {first_few(dict.fromkeys(values), 3, '; ')}. Fix the model or relax the "
            "limit. A limit without a name applies to every stream that has none of its own, such "
            f"as {side}={{{missed[0].metric!r}: ...}}.",
        )


def _refusal(seed: int, reason: str) -> ValueError:
    return ValueError(
        printable(f"The model fails before any fault is tried (seed {seed}): {reason}")
    )


def _allowed_loss(metric: str, runs: Sequence[Outcome]) -> float:
    """Return twice the highest usual error rate, but at most halfway from there to 100 %."""
    usual: float = max(metric_named(metric, runs).values(runs), default=0)
    return round(min(2 * usual, (1 + usual) / 2), 6)
