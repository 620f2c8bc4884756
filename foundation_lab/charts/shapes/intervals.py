"""A few labelled intervals in lanes, on an axis that shows the order of their ends.

Whether one operation ended before another began can be a matter of a millisecond, while the write
that both read lies a second back. On a linear axis, the first could not be seen. So successive
moments are equally far apart, and each has its time as a label.
"""

from __future__ import annotations

import math
from dataclasses import replace
from enum import StrEnum
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import USUAL_MARGINS, Axis
from foundation_lab.charts.drawing.marks import Bars, Label, Marker, Points, Position, Rule, period
from foundation_lab.charts.drawing.texts import LONGEST_TOOLTIP, shortened, text_width
from foundation_lab.charts.palette import BAND, BLACK, BLUE, GREY, GRID, ORANGE, RED, SOFT
from foundation_lab.units.formatting import natural_order

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.chart import Chart

Moment: TypeAlias = tuple[float, int]
"""A time in seconds, which may be infinite, and a number that orders equal times."""

_ROW_PIXELS: Final = 40
_NARROWEST: Final = 340
"""The width of the axis on a phone, in the pixels of `text_width`, which are generous."""
_MOST_TICKS: Final = 12
_LONGEST_TEXT: Final = 56


class Look(StrEnum):
    """What an interval is. The first three are the outcomes of an operation."""

    OK = "ok"
    FAILED = "failed"
    UNKNOWN = "unknown"
    IMPOSSIBLE = "impossible"
    FAULT = "fault"


_KEYS: Final = {
    Look.OK: ("completed", BLUE),
    Look.UNKNOWN: ("may take effect at any time from its start", ORANGE),
    Look.FAILED: ("had no effect", GREY),
    Look.IMPOSSIBLE: ("impossible result", RED),
    Look.FAULT: ("", SOFT),
}


class Interval(NamedTuple):
    """A bar in a `lane`, with its `text` above it."""

    lane: str
    text: str
    look: Look
    start: Moment
    end: Moment


def intervals(title: str, spans: Sequence[Interval], notes: Sequence[str] = ()) -> Chart:
    """Return the lanes of faults, and then the others by name. There must be some of those."""
    spans = sorted(spans, key=lambda each: (each.look != Look.FAULT, natural_order(each.lane)))
    own = [at for each in spans if each.look != Look.FAULT for at in (each.start, each.end)]
    last = max(at for at in own if math.isfinite(at[0]))
    moments = sorted({at for each in spans for at in (each.start, each.end) if at <= last})
    edge = len(moments) - 0.5  # where those end that outlast all moments
    place = {moment: float(number) for number, moment in enumerate(moments)}
    extents = [(place[each.start], place.get(max(each.start, each.end), edge)) for each in spans]
    labels = [_label(span, ends, edge) for span, ends in zip(spans, extents, strict=True)]
    rows, names = _rows(spans, extents, labels, edge)

    ticks = range(len(moments) - 1, -1, -math.ceil(len(moments) / _MOST_TICKS))[::-1]
    times = Axis(
        "time (s), not to scale",
        range=(-0.5, edge),
        ticks=ticks,
        tick_labels=[f"{moments[at][0]:,.3f}" for at in ticks],
        has_values=True,
        is_fixed=True,
    )
    lanes = Axis(
        range=(len(names) - 0.6, -0.8),
        ticks=range(len(names)),
        tick_labels=[name if names.index(name) == row else "" for row, name in enumerate(names)],
        grid=None,
        is_fixed=True,
    )
    canvas = Canvas(title, times, lanes, panel_height=_ROW_PIXELS * len(names) - 14)
    canvas.notes += notes
    for row in filter(None, map(names.index, dict.fromkeys(names))):
        ends = Position(-0.5, row - 0.7), Position(edge, row - 0.7)
        canvas.annotate(Rule(*ends, GRID, dash="solid"))
    for span, (start, end), label, row in zip(spans, extents, labels, rows, strict=True):
        name, colour = _KEYS[span.look]
        bar = Bars(name, [row], [end - start], colour, is_horizontal=True, starts=[start], rim=1)
        width = 0.08 if span.look is Look.FAULT else 0.24
        canvas.add(replace(bar, width=width, texts=[_tooltip(span)], shows_values=False))
        if span.look is Look.FAULT:
            canvas.annotate(period(start, end, BAND))
        elif end == edge:
            arrow = Marker(16, "triangle-right")
            canvas.add(Points("", [end], [row], colour, marker=arrow, shows_values=False))
        canvas.annotate(replace(label, at=label.at._replace(y=row - width / 2)))
    return canvas.finish(bars="overlay", margins=USUAL_MARGINS._replace(left=80, bottom=90))


def _label(span: Interval, ends: tuple[float, float], edge: float) -> Label:
    """Return the text of a bar, which extends from one of its ends towards the middle."""
    colour = RED if span.look is Look.IMPOSSIBLE else BLACK
    text, at = shortened(span.text, _LONGEST_TEXT), Position(ends[0], 0, up=1)
    label = Label(text, at, colour, side="left", edge="bottom", room=1)
    if ends[0] > edge / 2:
        return replace(label, at=at._replace(x=ends[1]), side="right")
    return label


def _rows(
    spans: Sequence[Interval],
    extents: Sequence[tuple[float, float]],
    labels: Sequence[Label],
    edge: float,
) -> tuple[list[int], list[str]]:
    """Return the row of each interval, and the lane of each row.

    A lane gets a further row where bars would overlap, or their texts would on a phone.
    """
    rows: list[int] = []
    names: list[str] = []
    taken: list[list[tuple[float, float]]] = []
    for span, (start, end), label in zip(spans, extents, labels, strict=True):
        width = text_width(f"{label.text} ") / _NARROWEST * (edge + 0.5)
        left = min(start, edge - width) if label.side == "left" else max(end - width, -0.5)
        left, right = min(start, left), max(end, left + width)
        free = (
            row
            for row, name in enumerate(names)
            if name == span.lane and all(right < one or other < left for one, other in taken[row])
        )
        rows.append(next(free, len(names)))
        if rows[-1] == len(names):
            names.append(span.lane)
            taken.append([])
        taken[rows[-1]].append((left, right))
    return rows, names


def _tooltip(span: Interval) -> str:
    (start, _), (end, _) = span.start, span.end
    until = f" to {end:,.3f} s" if math.isfinite(end) else ""
    return shortened(f"{span.text}, from {start:,.3f} s{until}", LONGEST_TOOLTIP)
