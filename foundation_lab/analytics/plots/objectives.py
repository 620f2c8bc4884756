"""The plot of `objective_table`: a panel per objective, a dot per run and a line at the limit."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.objectives.display import (
    headline_of,
    note_on_hidden,
    shown_places,
)
from foundation_lab.charts.drawing.canvas import Canvas, empty_chart
from foundation_lab.charts.drawing.marks import Marker, Points, vertical_rule
from foundation_lab.charts.drawing.row_panels import MOST_ROWS, side_by_side
from foundation_lab.charts.palette import BLACK, GREEN, RED
from foundation_lab.prose import plain
from foundation_lab.units.formatting import count_text, unit_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from foundation_lab.analytics.objectives.table import Cell, ObjectiveTable, Target
    from foundation_lab.charts.drawing.chart import Chart

_TITLE: Final = "Objectives"

_STYLES: Final = {True: ("met", GREEN, Marker(8)), False: ("missed", RED, Marker(9, "x"))}
"""The name, colour and marker of a run, by whether it met the objective."""


def objective_chart(table: ObjectiveTable, *, is_whole: bool) -> Chart:
    """Return the runs of each setting. A part of a table gets no headline, which would mislead."""
    places = shown_places(table, MOST_ROWS)
    targets = [each for each in table.targets if any(each in table.rows[at] for at in places)]
    if not targets:
        return empty_chart(_TITLE, "There are no objectives or limits.")
    canvas = Canvas(_TITLE, headings=[""] * len(targets), most_points=None)
    canvas.finding = headline_of(table).removesuffix(".") if is_whole else ""
    canvas.notes += ["points are single runs, and the worst is labelled", "dashed lines are limits"]
    canvas.notes += note_on_hidden(table, places)
    headings, spans = [], []
    for panel, target in enumerate(targets):
        rows = enumerate(table.rows[place] for place in places)
        cells = {row: own[target] for row, own in rows if target in own}
        values = [value for cell in cells.values() for value in cell.values if math.isfinite(value)]
        factor, unit = _scale(target, [*values, *target.limits])
        for limit in target.limits:
            canvas.annotate(vertical_rule(factor * limit, BLACK, panel=panel))
        for points in _points(cells, factor, panel):
            canvas.add(points)
        unknown = sum(cell.runs_inconclusive for cell in cells.values())
        remark = f"{count_text(unknown, 'run')} without a verdict" if unknown else ""
        headings.append([plain(target.subject), target.condition + unit, remark])
        spans.append([factor * value for value in (*values, *target.limits)])
    return side_by_side(canvas, [table.settings[at].label for at in places], headings, spans)


def _scale(target: Target, values: Sequence[float]) -> tuple[float, str]:
    """Return the factor from values to their axis, and its unit if the heading lacks it."""
    if target.unit != "seconds":
        return 100 if target.unit == "share" else 1, ""
    unit, of_limit = unit_of(max(map(abs, values))), unit_of(abs(target.limits[-1]))
    return 1 / unit.seconds, "" if unit == of_limit else f" (axis in {unit.symbol})"


def _points(cells: Mapping[int, Cell], factor: float, panel: int) -> Iterator[Points]:
    """Yield the runs that met an objective, and those that missed it."""
    for is_met, (name, colour, marker) in _STYLES.items():
        runs = [
            (row, cell, check.observed, check is cell.decisive)
            for row, cell in cells.items()
            for check in cell.checks
            if check.met == is_met and check.observed is not None and math.isfinite(check.observed)
        ]
        if runs:
            yield Points(
                name,
                [factor * value for _, _, value, _ in runs],
                [row for row, *_ in runs],
                colour,
                marker=marker,
                labels=[cell.figure if is_worst else "" for _, cell, _, is_worst in runs],
                texts=[cell.target.text(value) for _, cell, value, _ in runs],
                shows_values=False,
                panel=panel,
            )
