"""Converts a chart over time from seconds to the unit of a `ModelClock`.

Charts are built in seconds, like the frames that they show. `Canvas` converts their times when
they are finished, so that no chart needs to know about units of time.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

import numpy as np

from foundation_lab.charts.drawing.marks import Band, Bars, Heat, Intervals, Label, Share
from foundation_lab.units.formatting import SECOND

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Axis, Chart
    from foundation_lab.charts.drawing.marks import Guide, Mark, Position


def in_own_units(chart: Chart) -> Chart:
    """Return a chart in the unit that its horizontal axes ask for with `drawn_in`."""
    if not any(panel.x.drawn_in for panel in chart.panels):
        return chart
    factors = [1 / (panel.x.drawn_in or SECOND).seconds for panel in chart.panels]
    return replace(
        chart,
        panels=[replace(one, x=_axis(one.x, factors[n])) for n, one in enumerate(chart.panels)],
        marks=tuple(_mark(mark, factors[mark.panel]) for mark in chart.marks),
        guides=tuple(_guide(guide, factors[guide.panel or 0]) for guide in chart.guides),
    )


def _axis(axis: Axis, factor: float) -> Axis:
    low, high = (_times(end, factor) for end in axis.range)
    return replace(axis, range=(low, high), drawn_in=None)


def _mark(mark: Mark, factor: float) -> Mark:
    if isinstance(mark, Bars):
        fields = ["lengths", "starts"] if mark.is_horizontal else ["places", "width"]
    else:
        fields = ["x"] if isinstance(mark, Band | Heat) else ["x", "x_intervals"]
    return replace(mark, **{name: _times(getattr(mark, name), factor) for name in fields})


def _guide(guide: Guide, factor: float) -> Guide:
    def moved(at: Position) -> Position:
        return at._replace(x=_times(at.x, factor))

    if isinstance(guide, Label):
        return replace(guide, at=moved(guide.at))
    return replace(guide, start=moved(guide.start), end=moved(guide.end))


def _times(values: Any, factor: float) -> Any:
    if factor == 1 or values is None or isinstance(values, Share):
        return values
    if isinstance(values, Intervals):
        return Intervals(*(_times(ends, factor) for ends in values))
    return np.asarray(values, dtype=np.float64) * factor
