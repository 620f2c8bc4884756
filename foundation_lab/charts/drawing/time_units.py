"""Converts a chart over time from seconds to the unit of a `ModelClock`, and its rates likewise.

Charts are built in seconds and per second, like the frames that they show. `Canvas` converts them
when they are finished, so that no chart needs to know about units of time.
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from foundation_lab.charts.drawing.marks import Band, Bars, Heat, Intervals, Label, Share
from foundation_lab.units.formatting import SECOND, per_text, period_of_rate

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Axis, Chart
    from foundation_lab.charts.drawing.marks import Guide, Mark, Position

_PER_SECOND: Final = re.compile(r"\bper second\b|\b1/s\b")
"""How the title of a vertical axis, or the heading of its panel, says that it holds rates."""


def in_own_units(chart: Chart) -> Chart:
    """Return a chart in the units that its axes ask for with `drawn_in`."""
    if not any(panel.x.drawn_in for panel in chart.panels):
        return chart
    panels, marks, factors = [], list(chart.marks), []
    for number, panel in enumerate(chart.panels):
        own = [place for place, mark in enumerate(marks) if mark.panel == number]
        period = SECOND
        if panel.x.drawn_in and _PER_SECOND.search(panel.y.title or panel.heading):
            period = period_of_rate(max((_highest(marks[place]) for place in own), default=0))
        x, y, per = 1 / (panel.x.drawn_in or SECOND).seconds, period.seconds, per_text(period)
        for place in own:
            unit = _PER_SECOND.sub(per, marks[place].unit)
            marks[place] = replace(_mark(marks[place], x, y), unit=unit)
        vertical = replace(_axis(panel.y, y), title=_PER_SECOND.sub(per, panel.y.title))
        heading = panel.heading if panel.y.title else _PER_SECOND.sub(per, panel.heading)
        panels.append(replace(panel, x=_axis(panel.x, x), y=vertical, heading=heading))
        factors.append((x, y))
    guides = tuple(_guide(each, *factors[each.panel or 0]) for each in chart.guides)
    return replace(chart, panels=panels, marks=tuple(marks), guides=guides)


def _highest(mark: Mark) -> float:
    heights = (
        mark.lengths if isinstance(mark, Bars) else mark.high if isinstance(mark, Band) else mark.y
    )
    sizes = np.abs(np.asarray(heights, dtype=np.float64))
    return float(sizes[np.isfinite(sizes)].max(initial=0))


def _axis(axis: Axis, factor: float) -> Axis:
    low, high = (_times(end, factor) for end in axis.range)
    return replace(axis, range=(low, high), drawn_in=None)


def _mark(mark: Mark, x: float, y: float) -> Mark:
    if isinstance(mark, Bars):
        along, across = (x, y) if mark.is_horizontal else (y, x)
        factors = {"places": across, "width": across, "lengths": along, "starts": along}
    elif isinstance(mark, Band):
        factors = {"x": x, "low": y, "high": y}
    elif isinstance(mark, Heat):
        factors = {"x": x, "y": y}
    else:
        factors = {"x": x, "x_intervals": x, "y": y, "y_intervals": y}
    return replace(mark, **{name: _times(getattr(mark, name), by) for name, by in factors.items()})


def _guide(guide: Guide, x: float, y: float) -> Guide:
    def moved(at: Position) -> Position:
        return at._replace(x=_times(at.x, x), y=_times(at.y, y))

    if isinstance(guide, Label):
        return replace(guide, at=moved(guide.at))
    return replace(guide, start=moved(guide.start), end=moved(guide.end))


def _times(values: Any, factor: float) -> Any:
    if factor == 1 or values is None or isinstance(values, Share):
        return values
    if isinstance(values, Intervals):
        return Intervals(*(_times(ends, factor) for ends in values))
    return np.asarray(values, dtype=np.float64) * factor
