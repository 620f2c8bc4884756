"""Charts, strips and constants above each other, so that one x is one moment down the page.

Every row has three columns: the values with their units, the lines, and their labels.
"""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.charts.drawing import chart
from foundation_lab.charts.drawing.captions import LINE, height_of
from foundation_lab.charts.drawing.chart import Axis, Caption, Chart, Margins
from foundation_lab.charts.drawing.incidents import lanes_of, placed
from foundation_lab.charts.drawing.marks import Box, Label, Position, Rule, Series, Share
from foundation_lab.charts.drawing.scales import Scale as AxisScale, multiples
from foundation_lab.charts.drawing.texts import SHARE_BEFORE, text_width
from foundation_lab.charts.palette import BLACK, GREY, translucent
from foundation_lab.charts.shapes.curve_marks import Pen
from foundation_lab.charts.shapes.curves import Panel
from foundation_lab.charts.shapes.line_ends import (
    amount,
    captions_of,
    constant_of,
    is_zero,
    lines_in,
)
from foundation_lab.charts.shapes.lines import spans_of
from foundation_lab.charts.shapes.scale import DisplayUnit, finite, floats
from foundation_lab.units.formatting import SECOND, first_few, nice_width
from foundation_lab.units.values import SECONDS, SHARE, Formatter

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.charts.drawing.chart import Form, Lane
    from foundation_lab.charts.drawing.marks import Guide, Mark, Side
    from foundation_lab.charts.drawing.timeline import Timeline
    from foundation_lab.charts.shapes.curves import Curve, LimitLine

# Sizes in pixels
_ABOVE: Final[dict[Form, int]] = {
    "chart": 50, "strip": 20, "substrip": 5, "text": 34, "section": 58,
}  # fmt: skip
"""The room above each kind of row in a picture."""
_BETWEEN_TICKS: Final = 25
_LOWEST_WITH_PEAK: Final = 80
"""A lower chart does not name its highest point."""
_NARROWEST: Final = 290
"""The width of a chart on a phone."""

_TINT: Final = 0.12
"""The opacity of the area below a line that has a chart to itself."""
_MOST_GAPS: Final = 3

_FARTHEST_LIMIT: Final = 3
"""A limit above this multiple of the highest value would flatten the line, so it is not drawn."""

_MOST_LIMITS: Final = 4

_WIDE_RANGE: Final = 100
"""On a linear axis, a line this many times lower than the peak would lie on the axis."""

_HIDDEN: Final = Axis(range=(0, 1), is_visible=False, is_fixed=True, grid=None)


class Text(NamedTuple):
    """A row of words: a constant, or else the heading of the rows below it."""

    heading: str
    remark: str = ""
    is_section: bool = False


class Strip(NamedTuple):
    """A low panel without ticks, whose axis ends at its `floor`. Its `captions` give the numbers.

    Its heading is one short word. A strip that `is_minor` belongs to the one above it.
    """

    panel: Panel
    captions: Sequence[Caption]
    is_minor: bool = False


Row: TypeAlias = Panel | Strip | Text


class _Drawn(NamedTuple):
    panel: chart.ChartPanel
    height: int
    marks: Sequence[Mark] = ()
    guides: Sequence[Guide] = ()


def timeline(
    title: str,
    time: Timeline,
    rows: Sequence[Row],
    *,
    lanes: Sequence[Lane] | None = None,
    notes: Sequence[str] = (),
) -> Chart:
    """Return rows that span the period of `time`, below its lanes or the given ones.

    A panel whose lines all have one value becomes that number.

    >>> from foundation_lab.charts.drawing.timeline import Timeline
    >>> from foundation_lab.charts.shapes.curves import Curve
    >>> from foundation_lab.units.clock import WallClock
    >>> errors = Panel("Error rate", SHARE, [Curve("web", [0, 5], [0, 0])])
    >>> timeline("Overview", Timeline(WallClock(), (0, 10)), [errors]).panels[0].remark
    '0 % throughout'
    """
    remarks = list(notes)
    panels = [row.panel if isinstance(row, Strip) else row for row in rows]
    pen = Pen([one for one in panels if isinstance(one, Panel)], time.at, remarks, names=time.names)
    drawn = [_Drawer(time, pen).row(row) for row in rows]
    margins = Margins(left=72, right=24, top=72, bottom=90)
    height = sum(_ABOVE[row.panel.form] + row.height for row in drawn)

    # The lowest panel with a plot has the labels of the axis, and all others zoom with it.
    leader = max((n for n, row in enumerate(drawn) if not row.panel.is_text), default=0)
    labelled = replace(time.axis, grid=None)
    if time.clock.start is None and not time.in_model_time:
        labelled = replace(labelled, title="", unit=(time.clock.unit or SECOND).symbol)
    unlabelled = replace(labelled, title="", is_labelled=False)
    stacked, top = [], height
    for number, (panel, own, *_) in enumerate(drawn):
        top -= _ABOVE[panel.form]
        x = labelled if number == leader else unlabelled
        x = replace(x, is_visible=not panel.is_text)
        follows = None if number == leader else leader
        upward = (top - own) / height, top / height
        stacked.append(replace(panel, x=x, upward=upward, follows=follows))
        top -= own
    marks = [replace(mark, panel=n) for n, row in enumerate(drawn) for mark in row.marks]
    return Chart(
        title=title,
        notes=remarks,
        panels=stacked,
        marks=_listed_once(marks),
        guides=[replace(guide, panel=n) for n, row in enumerate(drawn) for guide in row.guides],
        lanes=placed(lanes_of(time) if lanes is None else lanes, time),
        has_joint_tooltip=True,
        height=height + margins.top + margins.bottom,
        margins=margins,
    )


def calls_for_log_scale(curves: Sequence[Curve]) -> bool:
    """Return whether the peak is over 100 times the usual level of the lowest line.

    Such an axis has no place for 0.
    """
    lines = [values for curve in curves if len(values := finite(curve.y))]
    if not lines or min(values.min() for values in lines) <= 0:
        return False
    return bool(max(map(np.max, lines)) > _WIDE_RANGE * min(map(np.median, lines)))


class _Drawer:
    def __init__(self, time: Timeline, pen: Pen) -> None:
        self._time, self._pen = time, pen
        self._write = Formatter(time.clock, time.in_model_time)

    def row(self, row: Row) -> _Drawn:
        if isinstance(row, Strip):
            return self._strip(row)
        if isinstance(row, Panel):
            if not (constant := self._constant(row)):
                return self._chart(row)
            limits = first_few((limit.text for limit in row.limits), _MOST_LIMITS, " · ")
            row = Text(row.heading, " · ".join(filter(None, [constant, row.remark, limits])))
        form: Form = "section" if row.is_section else "text"
        # plotly refuses a panel without height.
        return _Drawn(
            chart.ChartPanel(_HIDDEN, _HIDDEN, row.heading, remark=row.remark, form=form), 1
        )

    def _constant(self, panel: Panel) -> str:
        """Return the words that replace a panel, if its lines would say no more than those."""
        lines = lines_in(panel)
        if any(curve.note is not None or curve.interval for curve in lines):
            return ""
        if not len(finite(*(curve.y for curve in lines))):
            return "no values"
        # A gap in a level is news, such as an outage. One in a line of zeros is just a quiet time.
        has_gaps = any(np.isnan(floats(curve.y)).any() and not is_zero(curve) for curve in lines)
        value = "" if has_gaps else constant_of(lines, panel.unit, self._write)
        return value and f"{value} throughout"

    def _chart(self, panel: Panel) -> _Drawn:
        values = finite(
            *(end for curve in panel.curves for end in (curve.y, *(curve.interval or ())))
        )
        highest = float(values.max(initial=panel.floor))
        lowest = float(values.min()) if panel.is_log else 0
        limits = [one for one in panel.limits if lowest <= one.value <= _FARTHEST_LIMIT * highest]
        limits = limits[:_MOST_LIMITS]
        highest = max([highest, *(limit.value for limit in limits)]) or 1
        scale = DisplayUnit.of(panel.unit, [highest], in_model_time=self._write.in_model_time)
        if panel.is_log and panel.unit == SECONDS and scale.factor < 1:
            scale = DisplayUnit(SECONDS)  # a tenth of a minute is no round time

        captions = captions_of(panel, scale, self._pen, self._write)
        for limit in limits:
            at = limit.value * scale.factor
            captions.append(Caption("", limit.text, limit.colour, at, is_dashed=True))
        height = max(panel.height, height_of(captions) - LINE)
        y = _value_axis(lowest, highest, scale, height)
        y = replace(y, is_labelled=bool(len(values) or limits))
        beyond = (limit.text for limit in panel.limits if limit not in limits)
        remarks = ["log scale" * panel.is_log, panel.remark, first_few(beyond, _MOST_LIMITS, " · ")]
        remark = " · ".join(filter(None, remarks))
        guides = [*spans_of(panel, self._time.at, self._pen), *self._limits(limits, scale)]
        if height >= _LOWEST_WITH_PEAK:
            guides += self._peak(panel, scale)
        drawn = chart.ChartPanel(
            _HIDDEN, y, panel.heading, remark=remark, form="chart", captions=captions
        )
        return _Drawn(
            drawn, height, self._marks(self._pen.unhidden(_tinted(panel)), scale, y), guides
        )

    def _strip(self, strip: Strip) -> _Drawn:
        panel = strip.panel
        highest = float(finite(*(curve.y for curve in panel.curves)).max(initial=panel.floor)) or 1
        scale = DisplayUnit.of(panel.unit, [highest], in_model_time=self._write.in_model_time)
        top = highest * scale.factor
        y = Axis(range=(0, float(top)), ticks=[0], is_labelled=False, is_fixed=True)
        guides = [*self._limits([one for one in panel.limits if one.value <= highest], scale)]
        if panel.unit == SHARE:  # it shows where 100 % is
            corners = Position(Share(0), Share(0)), Position(Share(1), Share(1))
            guides.append(Box(*corners, translucent(GREY, 0.09)))
        captions = [caption for caption in strip.captions if caption.text]
        captions = [*captions, *(Caption("", limit.text) for limit in panel.limits)]
        if strip.is_minor:
            captions = [caption._replace(at=top / 2) for caption in captions]
        form: Form = "substrip" if strip.is_minor else "strip"
        drawn = chart.ChartPanel(_HIDDEN, y, panel.heading, form=form, captions=captions)
        height = max(panel.height, height_of(captions) - LINE // 2)
        return _Drawn(drawn, height, self._marks(panel, scale, y), guides)

    def _marks(self, panel: Panel, scale: DisplayUnit, y: Axis) -> list[Mark]:
        """Return the marks, with minor lines and those at 0 behind the rest, and flags on top."""
        top = AxisScale(y).number_at(1) / scale.factor
        curves = []
        for curve in sorted(panel.curves, key=lambda curve: not (curve.is_minor or is_zero(curve))):
            if curve.kind == "flags":
                curves.append(replace(curve, y=np.full(len(curve.x), top)))
            elif curve.is_minor:
                curves.append(replace(curve, colour=translucent(GREY, 0.6), width=1))
            else:
                curves.append(curve)
        return list(self._pen.marks(replace(panel, curves=curves), scale))

    def _limits(self, limits: Sequence[LimitLine], scale: DisplayUnit) -> Iterator[Guide]:
        for limit in limits:
            start, end = self._time.at(limit.period) if limit.period else (Share(0), Share(1))
            height = limit.value * scale.factor
            yield Rule(Position(start, height), Position(end, height), limit.colour)

    def _peak(self, panel: Panel, scale: DisplayUnit) -> Iterator[Label]:
        """Yield the name and the value above the highest point, unless a bound may be higher."""
        lines = [curve for curve in lines_in(panel) if len(finite(curve.y))]
        if not lines or any(curve.note is not None for curve in lines_in(panel)):
            return
        curve = max(lines, key=lambda curve: finite(curve.y).max())
        caption = self._pen.caption(curve, scale, "")
        if caption is None or constant_of([curve], panel.unit, self._write):
            return
        values = floats(curve.y)
        n = int(np.argmax(np.where(np.isfinite(values), values, -np.inf)))
        time = (floats(curve.x)[n] + floats(curve.x if curve.ends is None else curve.ends)[n]) / 2
        value = amount(values[n], panel.unit, self._write)
        before = _NARROWEST * (time - self._time.begin) / self._time.span
        at = Position(self._time.at([time])[0], values[n] * scale.factor, up=1)
        sides: tuple[Side, ...] = "center", "left", "right"
        for text in (f"{caption.name} {value}".lstrip(), value):
            for side in sides:
                left = before - SHARE_BEFORE[side] * text_width(text)
                if 0 <= left <= _NARROWEST - text_width(text):
                    yield Label(text, at, BLACK, side=side, edge="bottom", bold=value)
                    return


def _listed_once(marks: Sequence[Mark]) -> list[Mark]:
    """Give each name one key, unless its colour differs between the rows, as that of "after"."""
    by_name: dict[str, list[Series]] = {}
    for mark in marks:
        if isinstance(mark, Series) and mark.in_legend:
            by_name.setdefault(mark.name, []).append(mark)
    listed = [own[0] for own in by_name.values() if len({mark.colour for mark in own}) == 1]
    return [replace(mark, in_legend=mark in listed) if mark.in_legend else mark for mark in marks]


def _tinted(panel: Panel) -> Panel:
    """Shade the area below a line if no other one, but for a shaded one, leaves the axis."""
    lines = [one for one in lines_in(panel) if not (one.is_filled or one.is_minor or is_zero(one))]
    solid = [curve for curve in lines if curve.dash == "solid"]
    if len(solid) != 1 or panel.is_log or solid[0].interval:
        return panel
    if np.diff(np.isnan(floats(solid[0].y))).sum() > 2 * _MOST_GAPS:  # it would look like bands
        return panel
    tinted = replace(solid[0], is_filled=True, opacity=_TINT)
    return replace(panel, curves=[tinted if one is solid[0] else one for one in panel.curves])


def _value_axis(lowest: float, highest: float, scale: DisplayUnit, height: int) -> Axis:
    """Return an axis with round ticks. It is logarithmic if it does not start at 0."""
    low, high = lowest * scale.factor, highest * scale.factor
    most = max(height // _BETWEEN_TICKS, 3)
    if low:
        # A little room below the lowest line, and up to a power of ten if that is near.
        low, high = low / 1.4, max(high, 10.0 ** math.floor(math.log10(2 * high)))
        first, last = math.log10(low), math.log10(high)
        ticks = [
            10**power for power in multiples(first, last, math.ceil((last - first) / (most + 1)))
        ]
    else:
        step = nice_width(high, most)
        ticks = multiples(0, high + step / 3, step)
        high = max(high, ticks[-1])
    y = Axis("", "log" if low else "linear", range=(low, float(high)), unit=scale.symbol)
    labels = [_tick_text(tick, y) for tick in ticks]
    return replace(y, ticks=ticks, tick_labels=labels, has_values=True, is_fixed=True)


def _tick_text(tick: float, y: Axis) -> str:
    """Return a tick with its unit, which for a short time is a smaller one: 500 ms, not 0.5 s."""
    smaller = {"s": "ms", "ms": "µs"}.get(y.unit)
    if smaller and 0 < tick < 1:
        return _tick_text(round(1000 * tick, 9), replace(y, unit=smaller))
    return AxisScale(y).with_unit(tick)
