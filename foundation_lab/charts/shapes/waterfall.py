"""A waterfall: spans of time in rows, each indented below the one that started it.

`Waterfall` holds all that is shown. This module draws it for plotly and for pictures, and
``waterfall.js`` for pages, where its rows can wrap and fold.
"""

from __future__ import annotations

import math
from collections import defaultdict
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import USUAL_MARGINS, Axis, Chart
from foundation_lab.charts.drawing.labels import fitted
from foundation_lab.charts.drawing.marks import Bars, Label, Line, Marker, Points, Position, Share
from foundation_lab.charts.drawing.texts import text_width
from foundation_lab.charts.palette import BLACK, RED, SOFT, translucent
from foundation_lab.prose import plain

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

MODEL_TIME: Final = "model time"
"""The unit of a model that does not state its own."""

_THINNEST_BAR: Final = 0.003
"""A bar with this share of the axis is about two pixels wide."""

_PALE: Final = 0.4
"""The opacity of a row that the whole did not wait for."""

_INDENT: Final = 12
_DEEPEST: Final = 16
"""The pixels by which a name is indented for each level, up to this many levels."""

_BESIDE_TEXT: Final = 12
"""The pixels between a column of texts and the bars, or the edge of the chart."""

_LONGEST_NAME: Final = 72
"""The characters of a row's name, with its operation and its wrappers."""


class Phase(StrEnum):
    """What a span did for some time, in the words of the legend."""

    WAITING = "waiting"
    WORKING = "working"
    EITHER = "waiting or working"
    BELOW = "in a call below"


_HEIGHTS: Final = {Phase.WAITING: 0.55, Phase.WORKING: 0.55, Phase.EITHER: 0.3}
"""Of the bars, as shares of a row."""


class WaterfallRow(NamedTuple):
    """A row of a waterfall. Times count from the start of the axis, in its unit.

    Attributes:
        name: What was called.
        detail: The smaller text beside the name.
        failure: Why it failed, if it did.
        parts: What it did from its start to its end.
        figures: A text for each column.
        is_aside: Whether it ran beside the critical path.
        rank: The spans up to any rank form a tree, so the others can be hidden.
    """

    name: str
    detail: str
    failure: str
    colour: str
    depth: int
    start: float
    end: float
    parts: Sequence[tuple[Phase, float, float]]
    figures: Sequence[str]
    is_aside: bool
    rank: int

    def outlasts(self, length: float) -> bool:
        """Return whether it ends visibly after an axis."""
        return self.end > (1 + _THINNEST_BAR) * length


class Waterfall(NamedTuple):
    """A trace as it is shown. Its sentences have names in backticks.

    Attributes:
        context: Its run, its id and its start.
        columns: The headings of the figures of each span.
        total: The number of spans that it has, of which `spans` may be the main ones.
        length: That of its axis, in the `unit`.
        notes: Clauses on what it cannot tell.
    """

    context: str
    verdict: str
    columns: Sequence[str]
    spans: Sequence[WaterfallRow]
    total: int
    length: float
    unit: str
    notes: Sequence[str]

    def main(self, most: int) -> Waterfall:
        """Return it with at most so many spans."""
        return self._replace(spans=[span for span in self.spans if span.rank < most])

    @property
    def title(self) -> str:
        """The verdict as plain text."""
        return plain(self.verdict).removesuffix(".")

    @property
    def remarks(self) -> list[str]:
        """The notes, and one on any spans that are left out."""
        if len(self.spans) == self.total:
            return [*self.notes]
        return [*self.notes, f"the main {len(self.spans):,} of {self.total:,} rows"]


@dataclass(frozen=True, eq=False, kw_only=True)
class WaterfallChart(Chart):
    """A chart that keeps the `waterfall` which it shows, since a page lays that out itself."""

    waterfall: Waterfall


def chart_of(waterfall: Waterfall) -> WaterfallChart:
    """Return a waterfall as a chart, with its verdict as the title."""
    spans, length = waterfall.spans, waterfall.length
    names = fitted([": ".join(filter(None, span[:2])) for span in spans], _LONGEST_NAME)
    times = Axis(f"time since the start ({waterfall.unit})", range=(0, length))
    if not length:
        times = replace(times, range=(None, None), ticks=[0])
    rows = Axis(
        range=(len(spans) - 0.5, -0.5),
        ticks=range(len(spans)),
        tick_labels=names,
        is_labelled=False,  # the labels of an axis cannot be indented
        grid=None,
    )
    height = min(30 * len(spans), 240 + 16 * len(spans)) - 20  # many rows are closer together
    canvas = Canvas(waterfall.title, times, rows, panel_height=height)
    canvas.notes += [waterfall.context, *waterfall.remarks]
    if any(span.is_aside for span in spans):
        canvas.notes.append("pale: not on the critical path")
    tooltips = [_tooltip(span, waterfall.columns) for span in spans]
    for mark in (*_parts(waterfall, tooltips), *_markers(waterfall, tooltips)):
        canvas.add(mark)
    margins = USUAL_MARGINS._replace(
        left=_add_names(canvas, spans, names), right=_add_figures(canvas, waterfall)
    )
    chart = canvas.finish(bars="overlay", margins=margins)
    return WaterfallChart(**vars(chart), waterfall=waterfall)


def _tooltip(span: WaterfallRow, columns: Sequence[str]) -> str:
    figures = (f"{name}: {text}" for name, text in zip(columns, span.figures, strict=True) if text)
    return "\n".join([" · ".join(filter(None, span[:3])), *figures])


def _parts(waterfall: Waterfall, tooltips: Sequence[str]) -> Iterator[Bars | Line]:
    """Yield the parts of each phase and colour, after an empty grey mark for the legend."""
    length = waterfall.length
    found: dict[Phase, dict[str, list[tuple[int, float, float]]]] = defaultdict(dict)
    for row, span in enumerate(waterfall.spans):
        colour = translucent(span.colour, _PALE) if span.is_aside else span.colour
        for phase, start, end in span.parts:
            if start < length:
                found[phase].setdefault(colour, []).append((row, start, min(end, length)))
    for phase in filter(found.__contains__, Phase):
        yield _mark(phase, SOFT, [(0, math.nan, math.nan)], ())
        for colour, parts in found[phase].items():
            yield _mark(phase, colour, parts, [tooltips[row] for row, *_ in parts])


def _mark(
    phase: Phase, colour: str, parts: Sequence[tuple[int, float, float]], texts: Sequence[str]
) -> Bars | Line:
    if phase is Phase.BELOW:
        x = [time for _, start, end in parts for time in (start, end, math.nan)]
        y = [row for row, *_ in parts for _ in range(3)]
        texts = [text for text in texts for _ in range(3)]
        return Line(phase.value, x, y, colour, width=2, texts=texts, shows_values=False)
    return Bars(
        phase.value,
        [row for row, *_ in parts],
        [end - start for _, start, end in parts],
        colour,
        is_horizontal=True,
        starts=[start for _, start, _ in parts],
        width=_HEIGHTS[phase],
        rim=1 if texts else 0,
        is_hatched=phase is Phase.WAITING,
        texts=texts,
        shows_values=False,
    )


def _markers(waterfall: Waterfall, tooltips: Sequence[str]) -> Iterator[Points]:
    """Yield the ends of the spans that failed, took no time, or outlasted the axis."""
    length, ends = waterfall.length, defaultdict(list)
    for row, span in enumerate(waterfall.spans):
        if span.outlasts(length):
            ends["went on", SOFT, Marker(10, "triangle-right")].append((length, row))
        elif span.failure:
            ends["failed", RED, Marker(12, "x")].append((span.end, row))
        elif span.start == span.end:
            ends["took no time", SOFT, Marker(8, "diamond")].append((span.end, row))
    for (name, colour, marker), points in ends.items():
        times, rows = map(list, zip(*points, strict=True))
        texts = [tooltips[row] for row in rows]
        yield Points(name, times, rows, colour, marker=marker, texts=texts, shows_values=False)


def _add_names(canvas: Canvas, spans: Sequence[WaterfallRow], names: Sequence[str]) -> int:
    """Add the texts on the left, and return the room that they need."""
    texts = [
        " · ".join(filter(None, [name, span.failure]))
        for name, span in zip(names, spans, strict=True)
    ]
    indents = [_INDENT * min(span.depth, _DEEPEST) for span in spans]
    width = max(indent + text_width(text) for indent, text in zip(indents, texts, strict=True))
    for row, (span, text, indent) in enumerate(zip(spans, texts, indents, strict=True)):
        left = Position(Share(0), row, right=indent - width - _BESIDE_TEXT)
        canvas.annotate(Label(text, left, RED if span.failure else BLACK, side="left"))
    return max(round(width) + 2 * _BESIDE_TEXT, USUAL_MARGINS.left)


def _add_figures(canvas: Canvas, waterfall: Waterfall) -> int:
    """Add the columns on the right, and return the room that they need."""
    right = 0.0
    for column, heading in enumerate(waterfall.columns):
        texts = [span.figures[column] for span in waterfall.spans]
        right += max(map(text_width, [heading, *texts])) + _BESIDE_TEXT
        top = Position(Share(1), Share(1), right=right)
        canvas.annotate(Label(heading, top, SOFT, side="right", edge="bottom"))
        for row, text in enumerate(texts):
            if text:
                canvas.annotate(Label(text, Position(Share(1), row, right=right), side="right"))
    return round(right) + _BESIDE_TEXT
