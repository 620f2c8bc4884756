"""The axes and row labels that the waterfalls of requests and of journeys share."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import USUAL_MARGINS, Axis, Margins
from foundation_lab.charts.drawing.marks import Label, Position, Share
from foundation_lab.charts.drawing.texts import text_width
from foundation_lab.charts.palette import BLACK, RED
from foundation_lab.units.clock import Clock
from foundation_lab.units.formatting import moment_text

MOST_ROWS: Final = 200
"""The largest number of bars."""

THINNEST_BAR: Final = 0.003
"""A bar with this share of the axis is about two pixels wide."""

ON_DIAMONDS: Final = "diamond: too short for a bar"

_INDENT: Final = 12
_DEEPEST: Final = 16
"""The pixels by which a call is indented for each of its callers, up to this many callers."""

_BESIDE_TEXT: Final = 12
"""The pixels between a column of texts and the bars, or the edge of the chart."""


class RowText(NamedTuple):
    """The indented name to the left of a bar, and the duration and outcome to its right."""

    name: str
    depth: int
    result: str
    has_failed: bool


def canvas_for(title: str, rows: Sequence[RowText], length: float, unit: str) -> Canvas:
    """Return a canvas whose time axis has a length in some unit."""
    return Canvas(
        title,
        Axis(
            f"time since the start ({unit})",
            range=(0, length) if length else (None, None),
            ticks=() if length else [0],
        ),
        Axis(
            range=(len(rows) - 0.5, -0.5),
            ticks=range(len(rows)),
            tick_labels=[row.name for row in rows],
            is_labelled=False,  # the labels of an axis cannot be indented
        ),
        panel_height=_panel_height(len(rows)),
    )


def add_texts(canvas: Canvas, rows: Sequence[RowText]) -> Margins:
    """Add the texts on both sides of the bars, and return the room that they need."""
    indents = [_INDENT * min(row.depth, _DEEPEST) for row in rows]
    names = max(indent + text_width(row.name) for indent, row in zip(indents, rows, strict=True))
    for number, (row, indent) in enumerate(zip(rows, indents, strict=True)):
        left = Position(Share(0), number, right=indent - names - _BESIDE_TEXT)
        canvas.annotate(Label(row.name, left, side="left"))
        right = Position(Share(1), number, right=_BESIDE_TEXT)
        canvas.annotate(Label(row.result, right, RED if row.has_failed else BLACK, side="left"))
    return USUAL_MARGINS._replace(
        left=max(round(names) + 2 * _BESIDE_TEXT, USUAL_MARGINS.left),
        right=round(max(text_width(row.result) for row in rows)) + 2 * _BESIDE_TEXT,
    )


def moment_of(time: float, clock: Clock) -> str:
    """Return a time of day if the recording has a wall clock, and otherwise the seconds."""
    return (
        f"{clock.text(time)} {clock.zone}".rstrip()
        if clock.start or clock._unit
        else moment_text(time)
    )


def _panel_height(rows: int) -> int:
    """Return the pixels for rows, which are closer together if there are many."""
    return min(26 * rows, 200 + 16 * rows) - 20
