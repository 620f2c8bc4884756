"""The plot of `objective_table`: a panel per objective, a dot per run and a line at the limit."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.objectives.display import (
    headline_of,
    note_on_hidden,
    shown_places,
)
from foundation_lab.analytics.objectives.many_values import excerpt_of
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.palette import GREEN, RED
from foundation_lab.charts.shapes.dots import MOST_LABELLED_ROWS, DotColumn, Dots, dots
from foundation_lab.prose import plain
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import NUMBER, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.analytics.objectives.table import ObjectiveCell, ObjectiveTable
    from foundation_lab.charts.drawing.chart import Chart

_TITLE: Final = "Objectives"

_UNITS: Final = {"seconds": SECONDS, "share": SHARE, "rate": PER_SECOND}


def objective_chart(table: ObjectiveTable, *, is_whole: bool) -> Chart:
    """Return the runs of each setting. A part of a table gets no headline, which would mislead."""
    places = shown_places(table, MOST_LABELLED_ROWS)
    columns = []
    targets, on_values = excerpt_of(table)
    for target in targets:
        rows = enumerate(table.rows[place] for place in places)
        if cells := {row: own[target] for row, own in rows if target in own}:
            unknown = sum(cell.runs_inconclusive for cell in cells.values())
            remark = f"{count_text(unknown, 'run')} undecided" if unknown else ""
            column = DotColumn(
                plain(target.subject),
                _UNITS.get(target.unit, NUMBER),
                [_runs(cells, is_met=is_met) for is_met in (True, False)],
                remarks=[target.condition, remark],
                limits=target.limits,
            )
            columns.append(column)
    if not columns:
        return empty_chart(_TITLE, "There are no objectives or limits.")
    legend = ["points are single runs, and the worst is labelled", "dashed lines are limits"]
    return dots(
        _TITLE,
        [table.settings[place].label for place in places],
        columns,
        finding=headline_of(table) if is_whole else "",
        notes=[*legend, *note_on_hidden(table, places), *on_values],
    )


def _runs(cells: Mapping[int, ObjectiveCell], *, is_met: bool) -> Dots:
    """Return the runs that met an objective, or those that missed it."""
    runs = [
        (row, check.observed, cell.figure if check is cell.decisive else "")
        for row, cell in cells.items()
        for check in cell.checks
        if check.met == is_met
    ]
    return Dots(
        "met" if is_met else "missed",
        [row for row, _, _ in runs],
        [value for _, value, _ in runs],
        colour=GREEN if is_met else RED,
        symbol="circle" if is_met else "x",
        size=9,
        labels=[label for _, _, label in runs],
    )
