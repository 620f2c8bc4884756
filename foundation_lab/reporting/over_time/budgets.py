"""The error budget that is left over time."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.frames import Timed
from foundation_lab.analytics.objectives.error_budget import budget_of, used_text
from foundation_lab.analytics.objectives.indicators.each_value import judged_objectives
from foundation_lab.analytics.objectives.indicators.items import (
    graded_work,
    period_of as covered_by,
)
from foundation_lab.analytics.objectives.verdicts import (
    label_of,
    objectives as verdicts_of,
    period_of,
    subject_of,
)
from foundation_lab.analytics.verdicts.run_verdicts import shown_verdicts
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.shapes.curves import Curve, LimitLine, Panel
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.charts.shapes.scale import Data, finite
from foundation_lab.prose import plain
from foundation_lab.recording.frames.dataframes import is_frame, to_polars
from foundation_lab.recording.objectives.declaring import Objective
from foundation_lab.recording.recording import Recording
from foundation_lab.units.clock import clock_in
from foundation_lab.units.formatting import count_text, number_text, share_text, unit_of
from foundation_lab.units.values import SHARE

_TITLE: Final = "Error budget"

_NOTHING_TO_DRAW: Final = (
    "No objective has an error budget. Declare one such as at_least={'success': '99%'}."
)


def error_budget(budgets: Any) -> Chart:
    """Return how much of an error budget is left over time.

    Args:
        budgets: A recording with objectives, each of whose lines ends at 1 minus its `budget_used`.
            Or the result of `foundation_lab.alerting.error_budget`; for several objectives, a
            mapping from their names.
    """
    if isinstance(budgets, Recording):
        return _of_run(budgets)
    if not is_frame(budgets):
        with suppress(TypeError, ValueError):  # neither a mapping nor pairs
            budgets = dict(budgets)
    if isinstance(budgets, dict):
        given = {name: _budget(f"budgets[{name!r}]", each) for name, each in budgets.items()}
    else:
        given = {"left": _budget("budgets", budgets)}
    named = {name: Timed.of(budget).rows for name, budget in given.items() if len(budget)}
    if not named:
        return empty_chart(_TITLE, "There were no events.")
    curves = []
    for name, rows in named.items():
        texts = [f"{number_text(failed)} failed," for failed in rows["failed"]]
        curves.append(
            _left(name if len(named) > 1 else "", rows["time"], rows["left"], texts=texts)
        )
    end = max(rows["time"][-1] for rows in named.values())
    return _chart(Timeline(clock_in(unit_of(end), None, end)), curves)


def _of_run(run: Recording) -> Chart:
    """Return a line for each objective that has an error budget, which ends at what is left."""
    verdicts = verdicts_of(run)
    objectives = dict(zip(verdicts, judged_objectives(run), strict=False))
    shown, on_values = shown_verdicts(list(objectives))
    budgets = {each: found for each in shown if (found := budget_of(each)) and found.allowed}
    if not budgets:
        reasons = [f"Undecided: {each.undecided}." for each in verdicts if each.undecided]
        return empty_chart(_TITLE, " ".join([*reasons[:1], _NOTHING_TO_DRAW]))

    curves = []
    for verdict, budget in budgets.items():
        times, bad_share = _bad_share_over_time(run, objectives[verdict])
        name = plain(label_of(verdict, run.clock))
        curves.append(_left(name, times, 1 - bad_share / budget.allowed, kind="steps", width=2))
    worst, budget = max(budgets.items(), key=lambda each: each[1].bad / each[1].allowed)
    subject = subject_of(worst) + period_of(worst, run.clock)
    finding = f"{subject} used {used_text(budget.bad, budget)} of its error budget"
    notes = list(on_values)
    if others := len(shown) - len(budgets):
        notes.append(f"not drawn: {count_text(others, 'objective')}, undecided or without a budget")
    return _chart(Timeline.of(run), curves, finding, notes)


def _left(name: str, times: Data, left: Data, **options: Any) -> Curve:
    """Return a budget's line, whose label says where it ends; its peak is always the start."""
    note = ", ".join(f"{share_text(end)} left" for end in finite(left)[-1:].tolist())
    return Curve(name, times, left, note=note, **options)


def _chart(
    time: Timeline, curves: Sequence[Curve], finding: str = "", notes: Sequence[str] = ()
) -> Chart:
    panel = Panel("", SHARE, curves, quantity="budget left", limits=[LimitLine(0)], from_zero=False)
    notes = ["below 0, the objective is missed", *notes]
    return lines(_TITLE, time, [panel], finding=finding, notes=notes, plural="objectives")


def _bad_share_over_time(run: Recording, objective: Objective) -> tuple[np.ndarray, np.ndarray]:
    """Return the bad work started by each time, as a share of all work in the objective's period.

    The budget is thus a fixed number of items, and a line never rises again.
    """
    items, (first, last) = graded_work(run, objective), covered_by(run, objective)
    dates = items.start[items.is_bad]
    first, last = max(first, run.horizon[0]), min(last, run.horizon[1], run._extent[1])
    times = np.concatenate([[first], np.sort(dates).clip(first, last), [last]])
    counts = np.append(np.arange(len(dates) + 1), len(dates))
    return times, counts / max(len(items.is_bad), 1)


def _budget(argument: str, given: object) -> pl.DataFrame:
    """Return a budget as a frame of polars; raise a `TypeError` for anything else."""
    remedy = "Pass the result of alerting.error_budget(recording.samples(), ...)."
    if not is_frame(given):
        raise TypeError(f"{argument} must be a dataframe, got {type(given).__name__}. {remedy}")
    rows = to_polars(given)
    if len(rows) and not {"left", "failed"} <= set(rows.columns):
        raise TypeError(f"{argument} must have the columns 'left' and 'failed'. {remedy}")
    return rows
