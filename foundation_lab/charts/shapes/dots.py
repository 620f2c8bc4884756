"""Estimates with intervals in named rows, in one or more columns, as in a forest plot."""

from __future__ import annotations

import math
import textwrap
from dataclasses import KW_ONLY, dataclass, replace
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.charts.drawing import scales
from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import USUAL_MARGINS, Axis, ChartPanel
from foundation_lab.charts.drawing.labels import numbered, row_labels
from foundation_lab.charts.drawing.marks import Intervals, Marker, Points, vertical_rule
from foundation_lab.charts.drawing.texts import some_names, text_height
from foundation_lab.charts.palette import BLACK, BLUE, GREY, translucent
from foundation_lab.charts.shapes.scale import DisplayUnit, finite, first, floats
from foundation_lab.units.values import Formatter

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.marks import Symbol
    from foundation_lab.charts.shapes.scale import Data

MOST_ROWS: Final = 30
MOST_LABELLED_ROWS: Final = 16
"""The rows that fill about one screen, without and with values written below the dots."""

COLUMNS: Final = 3
"""The panels side by side. With more, the labels of their axes would touch."""

_ROW_PIXELS: Final = 30
_LABELLED_ROW_PIXELS: Final = 44
_AXIS_PIXELS: Final = 30
"""The room for the labels below a panel."""

_GAP: Final = 0.05
"""The fraction of the width between two panels."""

_TICKS: Final = 12
"""The labels that fit below the panels of one line."""

_HEADING_CHARACTERS: Final = 93
"""The characters of the headings that fit side by side."""

_ABOVE_ESTIMATE: Final = 0.22
"""The fraction of a row's height by which single runs lie above their estimate."""

_WIDE: Final = 100
"""The ratio of values at which the smallest one lies within a marker's width of 0."""


@dataclass(frozen=True, eq=False)
class Dots:
    """Dots of one style, which share an entry in the legend if they have a name.

    Attributes:
        rows: The row of each dot, counted from 0 at the top.
        interval: The lower and upper ends for each dot.
        labels: The text below each dot.
        texts: A remark for the tooltip of each dot, which already has its row, value and interval.
        are_runs: Whether these are single runs, drawn small and grey above their estimates.
    """

    name: str
    rows: Sequence[int]
    values: Data
    _: KW_ONLY
    interval: tuple[Data, Data] | None = None
    colour: str = BLUE
    symbol: Symbol = "circle"
    size: float = 10
    labels: Sequence[str] = ()
    texts: Sequence[str] = ()
    are_runs: bool = False


@dataclass(frozen=True, eq=False)
class DotColumn:
    """A quantity with its own horizontal axis.

    Attributes:
        remarks: Further lines of its heading.
        limits: The values that get a black line.
        baseline: The value that gets a grey line.
        is_magnitude: Whether the axis starts at 0, or is logarithmic if the values differ widely.
            Otherwise it spans only the values, to show their differences.
    """

    quantity: str
    unit: str
    dots: Sequence[Dots]
    _: KW_ONLY
    remarks: Sequence[str] = ()
    limits: Sequence[float] = ()
    baseline: float | None = None
    is_magnitude: bool = False


def dots(
    title: str,
    rows: Sequence[str],
    columns: Sequence[DotColumn],
    *,
    finding: str = "",
    notes: Sequence[str] = (),
    in_model_time: bool = False,
) -> Chart:
    """Return a panel for each column, side by side, with the named rows from top to bottom.

    >>> p99 = DotColumn("p99", "s", [Dots("", [0, 1], [0.2, 0.5])])
    >>> dots("Latency", ["web", "batch"], [p99]).panels[0].heading
    'p99 (ms)'
    """
    remarks = list(notes)
    names = numbered(row_labels(first(rows, MOST_ROWS, "rows", remarks)))
    write, across = Formatter(in_model_time=in_model_time), min(len(columns), COLUMNS)
    is_labelled = any(len(each.labels) for column in columns for each in column.dots)
    # Labels and single runs lie between the rows, which an axis of names has no place for.
    is_named = not is_labelled and not any(one.are_runs for each in columns for one in each.dots)
    y = Axis(scale="category", categories=names)
    if not is_named:
        y = Axis(ticks=range(len(names)), tick_labels=names)
    y = replace(y, range=(len(names) - 0.4, -0.4), is_fixed=True)
    canvas = Canvas(title, y=y, headings=[""] * len(columns))
    canvas.finding, canvas.notes = finding, remarks
    headings, axes = [], []
    for panel, column in enumerate(columns):
        values = [each.values for each in column.dots]
        scale = DisplayUnit.of(column.unit, *values, column.limits, in_model_time=in_model_time)
        marks = [_points(each, names, column.unit, scale, write) for each in column.dots]
        axis = _axis(column, marks, scale, _TICKS // across, room=0.15 if is_labelled else 0.05)
        canvas.set_axes(panel, x=axis)
        if axis.scale == "log":
            marks = _without_zeros(marks, names, canvas.notes)
        for mark in marks:
            if len(mark.x):
                places = [names[row] for row in mark.y] if is_named else mark.y
                canvas.add(replace(mark, y=places, panel=panel))
        if column.baseline is not None:
            at = column.baseline * scale.factor
            canvas.annotate(vertical_rule(at, translucent(GREY, 0.5), panel=panel))
        for limit in column.limits:
            canvas.annotate(vertical_rule(limit * scale.factor, BLACK, panel=panel))
        texts = filter(None, [scale.title(column.quantity), *column.remarks])
        headings.append("\n".join(textwrap.fill(t, _HEADING_CHARACTERS // across) for t in texts))
        axes.append(axis)
    row_height = _LABELLED_ROW_PIXELS if is_labelled else _ROW_PIXELS
    return _side_by_side(canvas, y, headings, axes, row_height * len(names))


def _points(
    given: Dots, names: Sequence[str], unit: str, scale: DisplayUnit, write: Formatter
) -> Points:
    """Return the dots that have a value and a row."""
    rows, values = np.asarray(given.rows, dtype=int), floats(given.values)
    kept = np.flatnonzero((rows < len(names)) & np.isfinite(values))
    ends = [floats(end) for end in given.interval or ()]
    texts = []
    for place in kept.tolist():
        text = write.value(float(values[place]), unit)
        if ends and not np.isnan(ends[0][place]):
            text += f" ({write.bounds(float(ends[0][place]), float(ends[1][place]), unit)})"
        remark = given.texts[place] if given.texts else ""
        texts.append(": ".join(filter(None, [names[rows[place]], remark, text])))
    points = Points(
        given.name,
        scale.at(values[kept]),
        rows[kept],
        given.colour,
        marker=Marker(given.size, given.symbol),
        x_intervals=Intervals(*(scale.at(end[kept]) for end in ends)) if ends else None,
        labels=[given.labels[place] for place in kept.tolist()] if given.labels else (),
        texts=texts,
        shows_values=False,
    )
    if not given.are_runs:
        return points
    above = rows[kept] - _ABOVE_ESTIMATE
    return replace(points, y=above, colour=translucent(GREY, 0.7), marker=Marker(5))


def _axis(
    column: DotColumn, marks: Sequence[Points], scale: DisplayUnit, ticks: int, room: float
) -> Axis:
    """Return an axis with `room` at both ends, and few enough ticks for a narrow panel."""
    estimates = finite(*(mark.x for mark in marks))
    ends = (end for mark in marks for end in mark.x_intervals or ())
    drawn = finite(estimates, *ends, scale.at(column.limits))
    # A breaker refuses in no time. Such a 0 must not squeeze all other rows against the axis.
    positive = estimates[estimates > 0]
    is_wide = _WIDE * positive.min(initial=np.inf) < positive.max(initial=0)
    if column.is_magnitude and is_wide and estimates.min() >= 0:
        low, high = float(drawn[drawn > 0].min()), float(drawn.max())
        padding = (high / low) ** room
        return Axis(scale="log", range=(low / padding, high * padding))
    if column.is_magnitude or not len(drawn):
        drawn = np.append(drawn, 0)
    low, high = float(drawn.min()), float(drawn.max())
    if column.is_magnitude and low == high:  # all are 0
        high = 1
    padding = room * (high - low or abs(high) or 1)
    low, high = low - padding, high + padding
    shares = (tick.share for tick in scales.Scale.between(low, high).ticks(ticks))
    digits = 6 - math.floor(math.log10(high - low))  # rounding makes the ticks exact again
    values = [round(low + share * (high - low), digits) + 0.0 for share in shares]
    return Axis(range=(low, high), ticks=values)


def _without_zeros(marks: Sequence[Points], names: Sequence[str], notes: list[str]) -> list[Points]:
    """Return dots for a logarithmic axis, and name the rows of those that it cannot show."""
    rows = sorted({round(row) for mark in marks for row in floats(mark.y)[floats(mark.x) == 0]})
    if rows:
        notes.append(f"values of 0 are not drawn: {some_names(names[row] for row in rows)}")
    return [replace(mark, x=np.where(floats(mark.x) > 0, mark.x, np.nan)) for mark in marks]


def _side_by_side(
    canvas: Canvas, rows: Axis, headings: Sequence[str], axes: Sequence[Axis], pixels: int
) -> Chart:
    """Arrange panels that are `pixels` high in lines of up to `COLUMNS`."""
    across = min(len(axes), COLUMNS)
    above = round(max(map(text_height, headings))) + _AXIS_PIXELS
    height = math.ceil(len(axes) / across) * (pixels + above) - above
    width = (1 - _GAP * (across - 1)) / across
    panels = []
    for number, (heading, axis) in enumerate(zip(headings, axes, strict=True)):
        line, place = divmod(number, across)
        left, top = place * (width + _GAP), 1 - line * (pixels + above) / height
        panel = ChartPanel(axis, replace(rows, is_labelled=place == 0), heading)
        edges = (left, min(left + width, 1)), (max(top - pixels / height, 0), top)
        panels.append(replace(panel, across=edges[0], upward=edges[1]))
    margins = USUAL_MARGINS._replace(top=USUAL_MARGINS.top + above - _AXIS_PIXELS)
    chart = canvas.finish(margins=margins)
    return replace(chart, panels=panels, height=height + margins.top + margins.bottom)
