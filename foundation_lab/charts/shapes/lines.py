"""Panels of curves above each other, over time or over a parameter."""

from __future__ import annotations

import math
import textwrap
from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.charts.drawing.canvas import Canvas, empty_chart
from foundation_lab.charts.drawing.captions import height_of
from foundation_lab.charts.drawing.chart import USUAL_MARGINS, Axis
from foundation_lab.charts.drawing.marks import Label, Position, Rule, Share, period, vertical_rule
from foundation_lab.charts.drawing.texts import text_width
from foundation_lab.charts.names import NameStyles
from foundation_lab.charts.palette import translucent
from foundation_lab.charts.shapes.curve_marks import Pen
from foundation_lab.charts.shapes.curves import Parameter
from foundation_lab.charts.shapes.line_ends import captions_of
from foundation_lab.charts.shapes.scale import (
    DisplayUnit,
    calls_for_logarithms,
    finite,
    first,
    gaps,
)
from foundation_lab.charts.shapes.thinning import MAX_POINTS
from foundation_lab.units.values import Formatter

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.charts.drawing.chart import Caption, Chart
    from foundation_lab.charts.drawing.marks import Guide
    from foundation_lab.charts.drawing.timeline import Timeline
    from foundation_lab.charts.shapes.curves import Panel
    from foundation_lab.charts.shapes.scale import Data

BANDS: Final = "lines are means across seeds, and bands their intervals"
"""The note for curves with an `interval` over time."""

MOST_PANELS: Final = 8
"""More panels do not fit on a screen."""

_AXIS_PIXELS: Final = 760
"""The width of a panel in a picture, from which the room for labels is computed."""

_TITLE_CHARACTERS: Final = 28
"""The title of a vertical axis is wrapped at this length."""


def lines(
    title: str,
    x: Timeline | Parameter,
    panels: Sequence[Panel],
    *,
    finding: str = "",
    notes: Sequence[str] = (),
    dated_by: str = "",
    plural: str = "series",
    most_panels: int = MOST_PANELS,
    most_points: int = MAX_POINTS,
) -> Chart:
    """Return a chart whose panels share a horizontal axis.

    Args:
        title: The topic.
        x: The horizontal axis.
        panels: The panels, the most important first.
        finding: What the data say.
        notes: What the chart rests on.
        dated_by: Whether work is drawn at its ``start`` or at its ``end``.
        plural: What the colours stand for, such as ``runs``, for the note if there are too many.
        most_panels: The most panels to draw.
        most_points: The most points of a curve.

    Examples:
        >>> from foundation_lab.charts.shapes.curves import Curve, Panel
        >>> p99 = Panel("", "s", [Curve("", [1, 2, 3], [0.4, 0.2, 0.1])], quantity="p99")
        >>> lines("Latency", Parameter("workers"), [p99]).panels[0].y.title
        'p99 (ms)'
    """
    if not panels:
        return replace(empty_chart(title, "There are no values to plot."), notes=notes)
    remarks = list(notes)
    panels = first(panels, most_panels, "panels", remarks)
    is_over_time = not isinstance(x, Parameter)
    in_model_time = not isinstance(x, Parameter) and x.in_model_time
    horizontal: Timeline | Axis
    if isinstance(x, Parameter):
        horizontal, place = _parameter_axis(x, panels)
    else:
        horizontal, place = x, x.at
    pen = Pen(
        panels,
        place,
        remarks,
        is_over_time=is_over_time,
        names=NameStyles() if isinstance(x, Parameter) else x.names,
        plural=plural,
        most_points=most_points,
    )
    scales = [scale_of(panel, in_model_time=in_model_time) for panel in panels]
    axes = [_value_axis(panel, scale) for panel, scale in zip(panels, scales, strict=True)]
    captions: list[list[Caption]] = [[] for _ in panels]
    if not isinstance(x, Parameter):
        write = Formatter(x.clock, in_model_time)
        captions = [captions_of(*each, pen, write) for each in zip(panels, scales, strict=True)]
    heights = [*(int(text_width(y.title)) for y in axes), *map(height_of, captions)]
    canvas = Canvas(
        title,
        horizontal,
        headings=[panel.heading for panel in panels],
        panel_height=max(panel_height(len(panels)), *heights),
    )
    for number, (panel, scale, axis) in enumerate(zip(panels, scales, axes, strict=True)):
        canvas.set_axes(number, y=axis)
        canvas.label(number, captions[number])
        for mark in pen.marks(panel, scale):
            canvas.add(replace(mark, panel=number))
        for guide in (*spans_of(panel, place, pen), *_limits(panel, place, scale)):
            canvas.annotate(replace(guide, panel=number))
    canvas.finding = finding
    canvas.notes[:0] = remarks
    has_clouds = any(curve.kind == "points" for panel in panels for curve in panel.curves)
    chart = canvas.finish(
        has_joint_tooltip=is_over_time and not has_clouds,
        margins=USUAL_MARGINS if is_over_time else USUAL_MARGINS._replace(bottom=90),
    )
    return chart.dated_by(dated_by) if dated_by else chart


def panel_height(panels: int) -> int:
    """Return the height in pixels of each of several panels."""
    return {1: 300, 2: 190}.get(panels, 145)


def scale_of(panel: Panel, *, in_model_time: bool) -> DisplayUnit:
    """Return the displayed unit of a panel."""
    values = [[panel.like]] if panel.like else [curve.y for curve in panel.curves]
    return DisplayUnit.of(panel.unit, *values, in_model_time=in_model_time)


def _value_axis(panel: Panel, scale: DisplayUnit) -> Axis:
    title = scale.title(panel.quantity)
    title = textwrap.fill(
        title, max(_TITLE_CHARACTERS, len(title) * 2 // 3), break_on_hyphens=False
    )
    axis = Axis(title, "log" if panel.is_log else "linear", unit=scale.symbol)
    if axis.suffix and not panel.quantity:  # its ticks have the unit
        axis = replace(axis, title="")
    if panel.is_log:
        return axis
    ends = (end for curve in panel.curves for end in (curve.y, *(curve.interval or ())))
    limits = [limit.value for limit in panel.limits]
    drawn = finite(*ends)
    highest = max([panel.floor, *limits]) if panel.floor or limits else -math.inf
    # An automatic range ends just behind the curves, and would cut off a limit above them.
    top = 1.05 * highest * scale.factor if highest >= drawn.max(initial=0) and highest else None
    bottom = 0 if top and panel.from_zero and drawn.min(initial=0) >= 0 else None
    return replace(axis, from_zero=panel.from_zero, range=(bottom, top))


def _parameter_axis(x: Parameter, panels: Sequence[Panel]) -> tuple[Axis, Callable[[Data], Any]]:
    """Return the axis, and the function that places values on it."""
    given = [value for panel in panels for curve in panel.curves for value in curve.x]
    if any(isinstance(value, str) for value in given):
        return Axis(DisplayUnit("").title(x.name), "category"), list
    scale = DisplayUnit.of(x.unit, given)
    values = sorted(set(scale.at(given).tolist()))
    is_log = calls_for_logarithms(values) if x.is_log is None else x.is_log
    ticks = values if _have_room(values, is_log=is_log) else ()
    return Axis(scale.title(x.name), "log" if is_log else "linear", ticks=ticks), scale.at


def _have_room(values: Sequence[float], *, is_log: bool) -> bool:
    """Return whether each value can have a label that does not touch the next."""
    if is_log and min(values, default=0) <= 0:
        return False
    widths = [text_width(f"{value:,.10g} ") for value in values]
    needed = [(left + right) / 2 for left, right in pairwise(widths)]
    room = gaps(values, is_log=is_log)
    return all(gap * _AXIS_PIXELS >= width for gap, width in zip(room, needed, strict=True))


def spans_of(panel: Panel, place: Callable[[Data], Any], pen: Pen) -> Iterator[Guide]:
    """Yield a box or a line for each span of a panel."""
    for span in panel.spans:
        start, end = place([span.start, span.end])
        colour = pen.colours.get(span.group, span.colour) if span.group else span.colour
        if start == end:
            yield vertical_rule(start, colour)
        else:
            box = period(start, end, translucent(colour, 0.12), outline=translucent(colour, 0.4))
            yield replace(box, name=span.name)


def _limits(panel: Panel, place: Callable[[Data], Any], scale: DisplayUnit) -> Iterator[Guide]:
    for limit in panel.limits:
        start, end = (Share(0), Share(1)) if limit.period is None else place(limit.period)
        height = limit.value * scale.factor
        yield Rule(Position(start, height), Position(end, height), limit.colour)
        if limit.text:
            yield Label(limit.text, Position(end, height), size=11, side="right", edge="bottom")
