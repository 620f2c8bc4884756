"""A chart of a recording in a report."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from foundation_lab.charts.drawing.chart import RunTime
from foundation_lab.charts.drawing.incidents import FAULT_FILL
from foundation_lab.charts.drawing.marks import Box, Position, Share
from foundation_lab.charts.page.graphic import Graphic, graphic_of
from foundation_lab.charts.page.layout import _keys, _legend

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.units.clock import Clock

ZOOM_CONTROL = ""


def legend_of(chart: Chart) -> str:
    """Return the legend of a chart as HTML."""
    return _legend(_keys(chart))


def inline(
    chart: Chart,
    horizon: tuple[float, float],
    clock: Clock,
    incidents: Sequence[tuple[float, float]] = (),
) -> Graphic:
    """Return a chart on the clock of a page, with the periods of `incidents` shaded."""
    first, last = horizon
    time = RunTime(clock, first, last)
    panels = [replace(each, x=replace(each.x, time=each.x.time and time)) for each in chart.panels]
    boxes = [
        Box(
            Position(Share((start - first) / (last - first)), Share(0)),
            Position(Share((end - first) / (last - first)), Share(1)),
            FAULT_FILL,
            name="incident",
            panel=None,
        )
        for start, end in (incidents if panels[0].x.time else ())
    ]
    shown = replace(chart, panels=panels, guides=[*boxes, *chart.guides], notes=())
    return graphic_of(shown, has_title=False)
