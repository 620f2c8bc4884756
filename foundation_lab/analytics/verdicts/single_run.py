"""A run's own verdict, which is that of a gate with this one seed."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from foundation_lab.analytics.objectives.verdicts import Verdict
from foundation_lab.analytics.run_metrics.measuring import objectives_of, outcome_of, streams_in
from foundation_lab.analytics.verdicts.judge import judge_runs
from foundation_lab.analytics.verdicts.lost_work import may_be_missed
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.cache.remembered import remembered
from foundation_lab.recording.objectives import parts
from foundation_lab.recording.objectives.declaring import Objective
from foundation_lab.recording.recording import Recording
from foundation_lab.units.values import OpenFigure

if TYPE_CHECKING:
    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.analytics.verdicts.judge import Ruling
    from foundation_lab.analytics.verdicts.lost_work import Gap
    from foundation_lab.recording.events import Events


class RunVerdict(NamedTuple):
    """Whether a run passes. One without objectives has no verdict, and both parts are empty.

    Attributes:
        verdicts: Those on its objectives, and then on the error rate of each stream that lost work.
        losses: What each of those streams lost, and how to allow that.
    """

    verdicts: tuple[Verdict, ...] = ()
    losses: tuple[Gap, ...] = ()

    @property
    def fails(self) -> bool:
        """Whether it misses an objective, has no verdict on one, or lost work."""
        return bool(self.losses) or not all(verdict.met for verdict in self.verdicts)


def verdict_on(run: Events | Aggregates) -> RunVerdict:
    """Judge a run against its objectives."""
    if isinstance(run, Aggregates):
        return _judged(run)
    return remembered(run, verdict_on, lambda: _judged(run))


def verdicts_of(run: Events | Aggregates) -> tuple[Verdict, ...]:
    """Return the `RunVerdict.verdicts` of a run."""
    return verdict_on(run).verdicts


def as_objective(ruling: Ruling, run: Outcome) -> Verdict:
    """Return a ruling on a built-in metric, as if the model had declared its limit."""
    limit, metric, judgement = ruling
    objective = Objective.named(limit.metric)
    verdict = Verdict(objective.client, objective.metric, *limit._bounds, **judgement._asdict())
    if isinstance(figure := metric.figure(run), OpenFigure):
        verdict = replace(verdict, bounds=figure.bounds)
    if not metric.has_outcomes:
        verdict = replace(verdict, quantity=metric.quantity)
    return verdict


def _judged(run: Events | Aggregates) -> RunVerdict:
    declared = objectives_of(run)
    if not declared or not all(verdict.met for verdict in declared):
        return RunVerdict(declared)  # no loss could change that, so nothing else is measured
    has_parts = any(parts.selection_in(verdict.name) for verdict in declared)
    if (
        isinstance(run, Recording)
        and not has_parts
        and not may_be_missed(streams_in(run), declared)
    ):
        return RunVerdict(declared)
    judged = judge_runs([outcome_of(run)])
    ((outcome, _, rulings),) = judged.runs
    on_losses = (as_objective(ruling, outcome) for ruling in rulings)
    return RunVerdict((*declared, *on_losses), tuple(judged.losses))
