"""A waterfall: spans of time in rows, each indented below the one that started it."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import USUAL_MARGINS, Axis, Chart, Margins
from foundation_lab.charts.drawing.labels import fitted
from foundation_lab.charts.drawing.marks import Bars, Label, Marker, Points, Position, Share
from foundation_lab.charts.drawing.texts import text_width
from foundation_lab.charts.palette import BLACK, RED

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

_THINNEST_BAR: Final = 0.003
"""A bar with this share of the axis is about two pixels wide."""

# The heights of bars, as shares of a row.
_THIN: Final = 0.3
_THICK: Final = 0.75

_INDENT: Final = 12
_DEEPEST: Final = 16
"""The pixels by which a name is indented for each level, up to this many levels."""

_BESIDE_TEXT: Final = 12
"""The pixels between a column of texts and the bars, or the edge of the chart."""

_LONGEST_NAME: Final = 86
"""The characters of a row's name, which has a service and an operation."""


class Span(NamedTuple):
    """A row of a waterfall. Times count from the start of the axis, in its unit.

    Attributes:
        name: The text on its left, which is indented by its `depth`.
        result: The text on its right, which is red if it `has_failed`.
        state: Its name in the legend. Spans in one state have the same `colour`.
        is_thin: Whether its bar is thin.
        thick_parts: The start, end and tooltip of the parts that are thick nevertheless.
    """

    name: str
    depth: int
    start: float
    end: float
    result: str
    has_failed: bool
    state: str
    colour: str
    tooltip: str
    is_thin: bool = False
    thick_parts: Sequence[tuple[float, float, str]] = ()


def waterfall(
    title: str, spans: Sequence[Span], length: float, unit: str, notes: Sequence[str] = ()
) -> Chart:
    """Return a waterfall whose axis has a `length` in some `unit`.

    A span that is too short for a bar is a diamond, and one that outlasts the axis is marked.
    """
    names = fitted([span.name for span in spans], _LONGEST_NAME)
    spans = [span._replace(name=name) for span, name in zip(spans, names, strict=True)]
    times = Axis(f"time since the start ({unit})", range=(0, length))
    if not length:
        times = replace(times, range=(None, None), ticks=[0])
    rows = Axis(
        range=(len(spans) - 0.5, -0.5),
        ticks=range(len(spans)),
        tick_labels=names,
        is_labelled=False,  # the labels of an axis cannot be indented
    )
    height = min(26 * len(spans), 200 + 16 * len(spans)) - 20  # many rows are closer together
    canvas = Canvas(title, times, rows, panel_height=height)
    canvas.notes += notes

    thinnest = _THINNEST_BAR * length
    late = {row for row, span in enumerate(spans) if span.end - length > thinnest}
    brief = {row for row, span in enumerate(spans) if span.end - span.start <= thinnest} - late
    for state in dict.fromkeys(span.state for span in spans):
        own = {row: span for row, span in enumerate(spans) if span.state == state}
        for bars in _bars(own, length):
            canvas.add(bars)
        if starts := {row: span.start for row, span in own.items() if row in brief}:
            canvas.add(_markers(spans, starts, Marker(10, "diamond")))
        if ends := {row: length for row in own if row in late}:
            canvas.add(_markers(spans, ends, Marker(10, "triangle-right")))
    if brief:
        canvas.notes.append("diamond: too short for a bar")
    if late:
        canvas.notes.append("triangle: ended after the request")
    return canvas.finish(bars="overlay", margins=_add_texts(canvas, spans))


def _bars(spans: dict[int, Span], length: float) -> Iterator[Bars]:
    """Yield the thin and the thick bars of the spans in one state, which are given by row."""
    first, *_ = spans.values()
    by_width: dict[float, list[tuple[int, float, float, str]]] = {_THIN: [], _THICK: []}
    for row, span in spans.items():
        by_width[_THIN if span.is_thin else _THICK].append(
            (row, span.start, span.end, span.tooltip)
        )
        by_width[_THICK] += [(row, *part) for part in span.thick_parts]
    for width, bars in by_width.items():
        if bars:
            yield Bars(
                first.state,
                [row for row, *_ in bars],
                [min(end, length) - min(start, length) for _, start, end, _ in bars],
                first.colour,
                is_horizontal=True,
                starts=[min(start, length) for _, start, _, _ in bars],
                width=width,
                texts=[tooltip for *_, tooltip in bars],
                shows_values=False,
            )


def _markers(spans: Sequence[Span], times: dict[int, float], marker: Marker) -> Points:
    """Return a marker at a time in each of some rows, whose spans are in one state."""
    first = spans[min(times)]
    return Points(
        first.state,
        list(times.values()),
        list(times),
        first.colour,
        marker=marker,
        texts=[spans[row].tooltip for row in times],
        shows_values=False,
    )


def _add_texts(canvas: Canvas, spans: Sequence[Span]) -> Margins:
    """Add the texts on both sides of the bars, and return the room that they need."""
    indents = [_INDENT * min(span.depth, _DEEPEST) for span in spans]
    names = max(indent + text_width(span.name) for indent, span in zip(indents, spans, strict=True))
    for row, (span, indent) in enumerate(zip(spans, indents, strict=True)):
        left = Position(Share(0), row, right=indent - names - _BESIDE_TEXT)
        canvas.annotate(Label(span.name, left, side="left"))
        right = Position(Share(1), row, right=_BESIDE_TEXT)
        canvas.annotate(Label(span.result, right, RED if span.has_failed else BLACK, side="left"))
    return USUAL_MARGINS._replace(
        left=max(round(names) + 2 * _BESIDE_TEXT, USUAL_MARGINS.left),
        right=round(max(text_width(span.result) for span in spans)) + 2 * _BESIDE_TEXT,
    )
