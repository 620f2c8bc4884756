"""The chart of error budgets."""

from __future__ import annotations

from contextlib import suppress
from itertools import cycle
from typing import Any

import polars as pl

from foundation_lab.analytics.frames import Timed
from foundation_lab.charts.drawing.canvas import Canvas, empty_chart
from foundation_lab.charts.drawing.chart import Axis, Chart
from foundation_lab.charts.drawing.labels import labels_of
from foundation_lab.charts.drawing.marks import (
    Line,
    horizontal_rule,
)
from foundation_lab.charts.palette import (
    BLACK,
    SERIES_COLOURS,
)
from foundation_lab.recording.dataframes import is_frame, to_polars
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting.recording_charts.burn_down import burn_down
from foundation_lab.units.formatting import number_text, unit_of


def error_budget(budgets: Any) -> Chart:
    """Return how much of an error budget is left over time.

    Args:
        budgets: A recording with objectives, each of whose lines ends at 1 minus its `budget_used`.
            Or the result of `foundation_lab.alerting.error_budget`; for several objectives, a
            mapping from their names.
    """
    if isinstance(budgets, Recording):
        return burn_down(budgets)
    title = "Error budget"
    if not is_frame(budgets):
        with suppress(TypeError, ValueError):  # neither a mapping nor pairs
            budgets = dict(budgets)
    if isinstance(budgets, dict):
        given = {name: _budget(f"budgets[{name!r}]", each) for name, each in budgets.items()}
    else:
        given = {"left": _budget("budgets", budgets)}
    named = {name: Timed.of(budget).rows for name, budget in given.items() if len(budget)}
    if not named:
        return empty_chart(title, "There were no events.")
    unit = unit_of(max(budget["time"][-1] for budget in named.values()))
    time = Axis(f"time ({unit.symbol})")
    canvas = Canvas(title, time, Axis("budget left (%)"), most_points=None)
    labels = labels_of(named)
    for (name, budget), colour in zip(named.items(), cycle(SERIES_COLOURS)):
        line = Line(
            labels[name],
            budget["time"].to_numpy() / unit.seconds,
            budget["left"].to_numpy() * 100,
            colour,
            width=2,
            texts=[f"{number_text(failed)} failed," for failed in budget["failed"]],
            unit="% left",
            in_legend=len(named) > 1,
        )
        canvas.add(line)
    canvas.annotate(horizontal_rule(0, BLACK))
    canvas.notes.append("below 0, the objective is missed")
    return canvas.finish(has_joint_tooltip=True)


def _budget(argument: str, given: object) -> pl.DataFrame:
    """Return a budget as a frame of polars; raise a `TypeError` for anything else."""
    remedy = "Pass the result of alerting.error_budget(recording.samples(), ...)."
    if not is_frame(given):
        raise TypeError(f"{argument} must be a dataframe, got {type(given).__name__}. {remedy}")
    rows = to_polars(given)
    if len(rows) and not {"left", "failed"} <= set(rows.columns):
        raise TypeError(f"{argument} must have the columns 'left' and 'failed'. {remedy}")
    return rows
