"""The settings × objectives table of a sweep, with a column for each objective and each limit."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

import msgspec

from foundation_lab.analytics.objectives.judge import Judgement
from foundation_lab.analytics.objectives.table import Check, ObjectiveTable, Setting, Target, Unit
from foundation_lab.analytics.objectives.verdicts import Verdict
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.verdicts.judge import JudgedRun, Ruling
from foundation_lab.analytics.verdicts.run_verdicts import check_of
from foundation_lab.analytics.verdicts.single_run import as_objective
from foundation_lab.experiments.sweep.display.parameters import varied
from foundation_lab.prose import Note, code
from foundation_lab.recording.objectives import names
from foundation_lab.units.clock import WallClock, clock_in
from foundation_lab.units.formatting import joined, unit_of

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.analytics.objectives.table import ObjectiveCell
    from foundation_lab.analytics.run_metrics.metrics import RunMetric
    from foundation_lab.experiments.sweep.results import Results

_SKETCH_ERROR: Final = 0.016
"""The relative error of a percentile in a run that kept only aggregates."""

_UNITS: Final[dict[str, Unit]] = {"s": "seconds", "1/s": "rate", "%": "share", "": "number"}
"""The unit of a target, by `RunMetric.unit`."""


def table_of(results: Results) -> ObjectiveTable:
    """Combine the verdicts that the runs already hold with those on the limits."""
    clock = {
        "in_model_time": any(run.has_unknown_unit for run in results._outcomes),
        "declares_time_unit": any(run.time_unit for run in results._outcomes),
    }

    def checks(run: JudgedRun) -> list[Check]:
        outcome = run.outcome
        found = [check_of(each, _clock_for(each, outcome)) for each in outcome.verdicts]
        found += [_check(ruling, outcome, clock) for ruling in (*run.limits, *run.losses)]
        return list(map(_unless_met, found)) if results.interrupted else found

    parameters = varied(results.runs)
    settings = [
        Setting(
            results.labels[place],
            [None if run.outcome.error else checks(run) for run in results._judged[runs].runs],
            {each.short_name: each.texts[place] for each in parameters},
        )
        for place, runs in enumerate(results.runs)
    ]
    unjudged = (Ruling(*limited, Judgement(met=False)) for limited in results._limited)
    return ObjectiveTable(settings, [_check(each, Outcome(), clock).target for each in unjudged])


def tightest_first(cells: Iterable[ObjectiveCell]) -> list[ObjectiveCell]:
    """Return the missed objectives, and then the others by how close their worst run came."""

    def room(cell: ObjectiveCell) -> tuple[bool, float]:
        target, worst = cell.target, cell.worst
        if worst is None:
            return cell.verdict != "missed", math.inf
        allowed = max(map(abs, target.limits))
        if target.unit == "share" and target.at_least is not None:  # 99 % allows 1 % of failures
            allowed = 1 - target.at_least
        return cell.verdict != "missed", target.margin(worst) / (allowed or 1)

    return sorted(cells, key=room)


def _unless_met(check: Check) -> Check:
    """Withdraw a pass, because a run that an interrupted sweep never made might have missed."""
    if not check.met:
        return check
    return Check(check.target, met=False, undecided="the sweep was interrupted")


def _clock_for(verdict: Verdict, run: Outcome) -> WallClock:
    """Return the clock for the period of an objective. An outcome does not know its length."""
    latest = max(verdict.start or 0.0, verdict.until or 0.0)
    return clock_in(unit_of(latest) if run.time_unit else None, None, latest)


def targets_on(metric: RunMetric, results: Results, *, with_windows: bool = False) -> list[Target]:
    """Return the objectives and limits on a metric, by default only those for the whole run."""
    whose, key = names.split(metric.name)
    # With a single client, ``p99`` and ``web.p99`` are one metric, unless it is the user's own.
    total = {"", *results.clients} if len(results.clients) == 1 and not metric.is_measured else {""}
    owners = total if whose in total else {whose}
    return [
        target
        for target in results._objectives.targets
        if names.split(target.metric)[0] in owners
        and names.is_same_key(names.split(target.metric)[1], key)
        and (with_windows or not target.scope)
    ]


def on_close_calls(results: Results) -> list[str]:
    """Name the percentiles whose verdict may depend on the error of a sketch."""
    close = {
        target.subject: None
        for runs, row in zip(results.runs, results._objectives.rows, strict=True)
        if any(run.clients and not run.windows for run in runs.finished)
        for target, cell in row.items()
        if target.unit == "seconds" and names.percentile_of(names.split(target.metric)[1])
        if cell.worst is not None and abs(target.margin(cell.worst)) < _SKETCH_ERROR * cell.worst
    }
    if not close:
        return []
    doubt = (
        f"very close to the limit: {joined(list(close))}. These runs kept only "
        f"aggregates, whose percentiles are accurate to {100 * _SKETCH_ERROR:g} %"
    )
    return [Note(doubt, "keep events for exact values")]


def _check(ruling: Ruling, run: Outcome, clock: dict[str, bool]) -> Check:
    """Return the verdict on a limit. One that a model could declare reads as that objective."""
    limit, metric, judgement = ruling
    is_built_in = not metric.is_measured and metric.kind not in {"events", "flag"}
    if is_built_in and names.unit_of(names.split(limit.metric)[1]):
        return check_of(msgspec.structs.replace(as_objective(ruling, run), **clock))
    name, unit = limit.text(metric), _UNITS[metric.unit]
    target = Target(name, limit.metric, *limit._bounds, None, None, code(limit.metric), "", unit)
    observed = None if judgement.observed is None else float(judgement.observed)
    return Check(target, judgement.met, observed, judgement.undecided)
