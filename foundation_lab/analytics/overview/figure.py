"""Lays the grid of an overview out as a chart, for `Overview.plot`."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.charts.drawing.chart import Axis, Chart, Margins, Panel
from foundation_lab.charts.drawing.marks import Bars, Label, Position, Share
from foundation_lab.charts.drawing.texts import LONGEST_TITLE, shortened, text_height
from foundation_lab.charts.drawing.time_units import in_own_units
from foundation_lab.charts.drawing.timeline import TimeColumn
from foundation_lab.charts.palette import SOFT
from foundation_lab.recording.dates import dates

if TYPE_CHECKING:
    from foundation_lab.analytics.overview.grid import Grid, Row
    from foundation_lab.analytics.overview.runs import Runs
    from foundation_lab.charts.drawing.marks import Mark

# Sizes in pixels
_NAME_SIZE: Final = 13
_TITLE_SIZE: Final = 11
_NAME_HEIGHT: Final = 20
_TICKS_HEIGHT: Final = 22
_USUAL_WIDTH: Final = 720
"""Gutters are shares of the width. At this one they have their size, and at 620 they still fit."""

_TIME_TICKS: Final = 5


def chart_of(grid: Grid, runs: Runs) -> Chart:
    """Return the grid with a linked time axis, in the unit or on the clock of the runs."""
    time = _time_axis(runs)
    chart = in_seconds(grid, runs)
    first, last = time.of_seconds(pl.Series(runs.period))
    panels = [
        replace(
            panel,
            x=replace(
                panel.x, range=(first, last), scale=time.axis.scale, drawn_in=time.axis.drawn_in
            ),
        )
        for panel in chart.panels
    ]
    for place in range(-len(grid.rows[-1].cells), 0):
        panels[place] = replace(panels[place], x=replace(panels[place].x, title=time.axis.title))
    marks = [
        replace(mark, x=time.of_seconds(pl.Series(np.asarray(mark.x, float))))
        for mark in chart.marks
        if not isinstance(mark, Bars)  # there are none
    ]
    return in_own_units(replace(chart, panels=panels, marks=marks))


def in_seconds(grid: Grid, runs: Runs) -> Chart:
    """Return the panels row by row, with times in seconds."""
    height = sum(_above(row) + row.height + _below(row) for row in grid.rows) - _TICKS_HEIGHT
    margins = Margins(left=grid.margin + grid.gutter, right=24, top=70, bottom=90)
    gap = grid.gutter / (_USUAL_WIDTH - margins.left - margins.right)
    pitch = (1 + gap) / grid.columns

    panels: list[Panel] = []
    marks: list[Mark] = []
    labels, top = [], height
    leader = len(runs.lanes) * grid.columns  # all panels get its ticks, and a lane has none
    for row in grid.rows:
        top -= _above(row)
        name_at = Position(
            Share(0), Share(1), right=6 - margins.left, up=_above(row) - _NAME_HEIGHT + 1
        )
        labels.append(_text(shortened(row.name, LONGEST_TITLE), name_at, len(panels), _NAME_SIZE))
        for column, cell in enumerate(row.cells):
            number = len(panels)
            x = Axis(range=runs.period, is_visible=bool(cell.title), most_ticks=_TIME_TICKS)
            across = column * pitch, min((column + 1) * pitch - gap, 1)
            upward = max(top - row.height, 0) / height, top / height
            follows = None if number == leader else leader
            panels.append(Panel(x, cell.y, across=across, upward=upward, follows=follows))
            marks += [replace(mark, panel=number) for mark in cell.marks]
            if cell.title:
                title = _text(cell.title, Position(Share(0), Share(1), up=2), number, _TITLE_SIZE)
                labels.append(replace(title, colour=SOFT))
        top -= row.height + _below(row)
    return Chart(
        title="Overview",
        notes=grid.notes,
        panels=panels,
        marks=_listed_once(marks),
        guides=labels,
        height=height + margins.top + margins.bottom,
        margins=margins,
    )


def _above(row: Row) -> int:
    title = row.cells[0].title
    return _NAME_HEIGHT + (round(text_height(title, _TITLE_SIZE)) + 2 if title else 0)


def _below(row: Row) -> int:
    return _TICKS_HEIGHT if row.cells[0].title else 4


def _text(text: str, at: Position, panel: int, size: int) -> Label:
    return Label(text, at, size=size, side="left", edge="bottom", panel=panel)


def _listed_once(marks: list[Mark]) -> list[Mark]:
    first = {mark.name: mark for mark in reversed(marks) if mark.in_legend}
    return [replace(mark, in_legend=first.get(mark.name) is mark) for mark in marks]


def _time_axis(runs: Runs) -> TimeColumn:
    write, times = runs.write, pl.Series(runs.period)
    start = write.clock.start
    return TimeColumn(
        times if start is None else dates(times, write.clock),
        in_model_time=write.in_model_time,
        backdrop=runs.every[0].scope.backdrop,
        start=None if start is None else start.isoformat(),
        unit=write.clock._unit,
    )
