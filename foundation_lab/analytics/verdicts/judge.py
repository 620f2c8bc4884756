"""Judges runs against limits. Every verb that passes or fails a run asks `judge_runs`.

A run passes if it completed, meets the model's objectives and the caller's limits, and lost no
work that these were meant to catch. The verbs differ only in how they combine runs: a gate and a
sweep want every run to pass, while `find` and `best` test the estimates of the `conditions`.

The runs of one setting are judged together, because losses are pooled over their seeds. One failure
among a small client's 50 requests misses a limit of 1 % in a single run, but not in 20 runs that
are otherwise clean.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property, partial
from typing import TYPE_CHECKING, NamedTuple, TypeAlias

from foundation_lab.analytics.objectives.verdicts import period_of
from foundation_lab.analytics.run_metrics.metrics import RunMetric, metric_named
from foundation_lab.analytics.verdicts.each_client import ClientLimit
from foundation_lab.analytics.verdicts.limits import Limit, for_each_value, why_no_limit_is_met
from foundation_lab.analytics.verdicts.lost_work import Gap, is_miss, limits_in, uncovered_losses
from foundation_lab.errors import UnknownName
from foundation_lab.recording.objectives import parts
from foundation_lab.units.clock import WallClock
from foundation_lab.units.values import OpenFigure

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from foundation_lab.analytics.objectives.judge import Judgement
    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.analytics.run_metrics.outcome import Outcome

Limited: TypeAlias = tuple[Limit, RunMetric]
"""A limit, with the metric that its name means."""


class Ruling(NamedTuple):
    """Whether one run meets one limit."""

    limit: Limit
    metric: RunMetric
    judgement: Judgement

    def text(self, run: Outcome) -> str:
        """Return the run's value with its unit, or the reason why it has no verdict."""
        return self.judgement.undecided or self.metric.text(self.metric.figure(run))


class JudgedRun(NamedTuple):
    """One run, whose verdicts on the model's objectives are in its `outcome`.

    Attributes:
        outcome: Its figures.
        limits: The rulings on the caller's limits. A run that raised an error has none.
        losses: The rulings on the error rates to which its lost work is held.
    """

    outcome: Outcome
    limits: Sequence[Ruling] = ()
    losses: Sequence[Ruling] = ()

    @property
    def meets_limits(self) -> bool:
        """Whether it completed without a defect, and meets the objectives and limits as written."""
        run = self.outcome
        if run.error or run.defects or not all(verdict.met for verdict in run.verdicts):
            return False
        return all(ruling.judgement.met for ruling in self.limits)

    @property
    def passes(self) -> bool:
        """Whether it `meets_limits`, and did not lose too much work."""
        return self.meets_limits and all(ruling.judgement.met for ruling in self.losses)


class Criterion(NamedTuple):
    """A limit or an objective, for a verb that tests it on the estimate from several runs.

    Attributes:
        limit: The limit.
        metric: What it limits.
        runs_met: The number of runs that meet it.
        objection: Why some run cannot support it, whatever the estimate is.
        lacks_values: Whether a run that is held to it has no value.
    """

    limit: Limit
    metric: RunMetric
    runs_met: int
    objection: str | None
    lacks_values: bool


def judge_runs(outcomes: Iterable[Outcome], limited: Sequence[Limited] = ()) -> JudgedSetting:
    """Judge the runs of one setting against their objectives and some further limits."""
    return JudgedSetting(list(outcomes), limited)


def with_metrics(limits: Sequence[Limit], outcomes: Sequence[Outcome]) -> list[Limited]:
    """Return limits with their metrics, given all runs that may have them.

    A limit with a ``*`` becomes one for each value.

    Raises:
        UnknownName: No run has one of the metrics, or its name is ambiguous.
    """
    every = for_each_value(limits, outcomes)
    return [(limit, metric_named(limit.metric, outcomes)) for limit in every]


@dataclass(frozen=True, eq=False)
class JudgedSetting:
    """The result of `judge_runs`. Each part is computed when it is first used."""

    outcomes: Sequence[Outcome]
    limited: Sequence[Limited]

    @cached_property
    def runs(self) -> list[JudgedRun]:
        """Each run, in the order given. If all of them miss anyway, none is held to its losses."""
        runs = [JudgedRun(run, _rulings(self.limited, run)) for run in self.outcomes]
        if not any(run.meets_limits for run in runs):
            return runs
        limits = [ClientLimit(*gap.limit) for gap in self.losses]
        on_losses = with_metrics(limits, self.outcomes)
        return [run._replace(losses=_rulings(on_losses, run.outcome)) for run in runs]

    @property
    def passes(self) -> bool:
        """Whether every run passes."""
        return all(run.passes for run in self.runs) and not self.losses

    @cached_property
    def uncovered(self) -> list[str]:
        """The cautions on all work that failed, stalled or piled up where no limit covers it."""
        return uncovered_losses(self.outcomes, [limit for limit, _ in self.limited])

    @cached_property
    def losses(self) -> list[Gap]:
        """Those of the `uncovered` that the objectives and limits were meant to catch."""
        if not (self.limited or any(run.verdicts for run in self.outcomes)):
            return []
        return list(filter(is_miss, self.uncovered))

    @property
    def deciding_losses(self) -> list[Gap]:
        """The `losses`, if some run would pass without them."""
        return self.losses if any(run.losses for run in self.runs) else []

    @cached_property
    def conditions(self) -> list[Criterion]:
        """The caller's limits, followed by those objectives that do not repeat one of them."""
        complete = [run for run in self.runs if not run.outcome.error]
        found = {}
        for place, (limit, metric) in enumerate(self.limited):
            held = [run for run in complete if limit.applies_to(run.outcome)]
            if complete and not held:  # only other settings have this tenant
                continue
            met = sum(run.limits[place].judgement.met for run in complete)
            outcomes = [run.outcome for run in held]
            objection = _first(why_no_limit_is_met(metric, run, limit) for run in outcomes)
            found[limit] = Criterion(limit, metric, met, objection, bool(metric.missing(outcomes)))
        for condition in _objectives_of([run.outcome for run in complete]):
            found.setdefault(condition.limit, condition)
        return list(found.values())


def _rulings(limited: Sequence[Limited], run: Outcome) -> list[Ruling]:
    if run.error:
        return []
    return [Ruling(limit, metric, limit.judge(metric, run)) for limit, metric in limited]


def _objectives_of(runs: Sequence[Outcome]) -> Iterator[Criterion]:
    """Yield a condition for each side of each objective that any of some runs declares."""
    by_text = [{each.objective: each for each in run.verdicts} for run in runs]
    for text, objective in {text: own[text] for own in by_text for text in own}.items():
        verdicts = [own[text] for own in by_text if text in own]
        metric, held = _metric_of(objective, runs), runs
        if parts.selection_in(objective.name):  # a ``*`` means the values that each run has
            held = [run for run, own in zip(runs, by_text, strict=True) if text in own]
        for limit in limits_in(objective):
            objections = [verdict.undecided for verdict in verdicts]
            if metric.derived is None:  # a verdict that is a miss does not tell of a stall
                objections += [why_no_limit_is_met(metric, run, limit) for run in held]
            met = len(runs) - len(held) + sum(verdict.met for verdict in verdicts)
            named = limit._replace(metric=metric.name)
            yield Criterion(named, metric, met, _first(objections), bool(metric.missing(held)))


def _metric_of(objective: Verdict, runs: Sequence[Outcome]) -> RunMetric:
    """Return the metric of an objective. One with a period exists only in the runs' verdicts."""
    period = period_of(objective, WallClock())
    try:
        metric = metric_named(objective.name, runs)
    except UnknownName:  # the verdicts say why
        metric = RunMetric(objective.name, "mean", objective.name)
    else:
        if not (period or metric.is_measured):
            return metric
    return RunMetric(
        objective.name + period,
        "share" if objective.unit == "share" else "mean",
        objective.name + period,
        derived=partial(_observed, objective),
        is_wait=objective.unit == "seconds" and objective.in_model_time is not True,
        declared_unit=metric.declared_unit,
    )


def _observed(objective: Verdict, run: Outcome) -> float | None:
    verdict = _verdict_like(objective, run)
    if verdict is None:
        return None
    return OpenFigure.between(*verdict.bounds) if verdict.bounds else verdict.observed


def _verdict_like(objective: Verdict, run: Outcome) -> Verdict | None:
    text = objective.objective
    return next((verdict for verdict in run.verdicts if verdict.objective == text), None)


def _first(reasons: Iterable[str | None]) -> str | None:
    return next(filter(None, reasons), None)
