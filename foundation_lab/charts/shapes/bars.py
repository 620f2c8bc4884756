"""Bars: lengths in named rows, and histograms."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.charts.drawing import marks
from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.labels import labels_of, numbered, row_labels
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.palette import BLUE
from foundation_lab.charts.shapes.dots import MOST_ROWS
from foundation_lab.charts.shapes.lines import MOST_PANELS, panel_height
from foundation_lab.charts.shapes.scale import DisplayUnit, finite, first, floats
from foundation_lab.units.values import Formatter

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.shapes.scale import Data

_ROW_PIXELS: Final = 32
_GAP: Final = 90
"""The pixels between two panels, which hold an axis with its title, and the next heading."""

_CONSTANT_WIDTH: Final = 0.02
"""The bin of a constant has no width, so its bar gets this fraction of the axis."""


class BarGroup(NamedTuple):
    """Bars of one colour, which share an entry in the legend if they have a name.

    Attributes:
        lengths: The length of each bar.
        rows: The row of each bar, counted from 0 at the top. By default, each row has one.
        starts: Where each bar begins, if not at 0. Such a bar is labelled with its length.
        labels: The text behind each bar.
        is_hatched: Whether they are hatched, which means waiting.
    """

    name: str
    lengths: Data
    colour: str = BLUE
    rows: Sequence[int] | None = None
    starts: Data | None = None
    labels: Sequence[str] = ()
    is_hatched: bool = False


class BarPanel(NamedTuple):
    """Bars that share a horizontal axis, which reaches at least `floor`."""

    quantity: str
    unit: str
    bars: Sequence[BarGroup]
    heading: str = ""
    floor: float = 0


class Histogram(NamedTuple):
    """Counts in bins of equal width. The axis covers `span`, which other histograms may share."""

    heading: str
    unit: str
    lows: Data
    highs: Data
    counts: Data
    span: tuple[float, float]


def bars(
    title: str,
    rows: Sequence[str],
    panels: Sequence[BarPanel],
    *,
    is_stacked: bool = False,
    notes: Sequence[str] = (),
    in_model_time: bool = False,
) -> Chart:
    """Return panels above each other, each with the named rows from top to bottom.

    >>> waits = BarPanel("mean wait", "s", [BarGroup("", [0.2, 0.5])])
    >>> bars("Waits", ["db", "cache"], [waits]).panels[0].x.title
    'mean wait (ms)'
    """
    remarks = list(notes)
    panels = first(panels, MOST_PANELS, "panels", remarks)
    names = numbered(row_labels(first(rows, MOST_ROWS, "rows", remarks)))
    canvas = Canvas(
        title,
        y=Axis(scale="category", categories=names, is_reversed=True),
        headings=[panel.heading for panel in panels],
        panel_height=_GAP * 2 // 3 + _ROW_PIXELS * len(names),
        gap=_GAP,
    )
    canvas.notes += remarks
    write = Formatter(in_model_time=in_model_time)
    labels = labels_of(each.name for panel in panels for each in panel.bars)
    for number, panel in enumerate(panels):
        ends = [floats(one.lengths) + _starts(one) for one in panel.bars]
        if is_stacked:
            ends = [np.nansum(ends, axis=0)]
        scale = DisplayUnit.of(panel.unit, *ends, in_model_time=in_model_time)
        x = Axis(scale.title(panel.quantity), from_zero=True)
        if panel.floor and finite(*ends).round(9).max(initial=0) <= panel.floor:
            x = replace(x, range=(0, panel.floor * scale.factor))
        canvas.set_axes(number, x=x)
        for one in panel.bars:
            places = np.arange(len(one.lengths)) if one.rows is None else np.asarray(one.rows, int)
            is_shown = places < len(names)
            lengths = floats(one.lengths)[is_shown]
            texts = [write.value(length, panel.unit) for length in lengths.tolist()]
            mark = marks.Bars(
                labels[one.name] or shortened(panel.quantity),
                [names[place] for place in places[is_shown]],
                scale.at(lengths),
                one.colour,
                is_horizontal=True,
                panel=number,
                unit=scale.symbol,
                in_legend=bool(one.name),
                labels=one.labels[: len(lengths)],
                is_hatched=one.is_hatched,
            )
            if one.starts is not None:
                mark = replace(mark, starts=scale.at(one.starts)[is_shown], labels=texts)
            canvas.add(mark)
    if any(one.starts is not None for panel in panels for one in panel.bars):
        return canvas.finish(bars="overlay")
    return canvas.finish(bars="stack" if is_stacked else "group")


def histograms(
    title: str, quantity: str, every: Sequence[Histogram], *, in_model_time: bool = False
) -> Chart:
    """Return a panel for each histogram."""
    notes: list[str] = []
    shown = first(every, MOST_PANELS, "histograms", notes)
    canvas = Canvas(
        title,
        y=Axis("count", from_zero=True),
        headings=[histogram.heading for histogram in shown],
        panel_height=panel_height(len(shown)) + _GAP // 2,
        gap=_GAP + 10,
    )
    canvas.notes += notes
    for panel, histogram in enumerate(shown):
        scale = DisplayUnit.of(histogram.unit, histogram.span, in_model_time=in_model_time)
        lowest, highest = scale.at(histogram.span).tolist()
        is_constant = np.isclose(lowest, highest, atol=0)
        margin = (abs(highest) or 1) if is_constant else (highest - lowest) * _CONSTANT_WIDTH
        start, end = lowest - margin, highest + margin
        canvas.set_axes(panel, x=Axis(scale.title(quantity), range=(start, end)))
        lows, highs = scale.at(histogram.lows), scale.at(histogram.highs)
        width = float(highs[0] - lows[0])
        if len(lows) == 1:
            width = max(width, (end - start) * _CONSTANT_WIDTH)
        mark = marks.Bars(
            shortened(histogram.heading), (lows + highs) / 2, floats(histogram.counts)
        )
        canvas.add(replace(mark, width=width, panel=panel, in_legend=False))
    return canvas.finish()


def _starts(one: BarGroup) -> Data:
    return [0] if one.starts is None else floats(one.starts)
