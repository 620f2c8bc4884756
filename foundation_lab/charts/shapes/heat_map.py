"""Heat maps: counts of values over time, and tables of coloured cells."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.marks import Heat
from foundation_lab.charts.palette import BLUE, translucent
from foundation_lab.charts.shapes.lines import MOST_PANELS, panel_height
from foundation_lab.charts.shapes.scale import DisplayUnit, first, floats

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.scales import Numbers
    from foundation_lab.charts.drawing.timeline import Timeline
    from foundation_lab.charts.shapes.scale import Data

_MOST_COLUMNS: Final = 400
"""Each column is then about two pixels wide."""

_COUNT_COLOURS: Final = ((0, translucent(BLUE, 0.08)), (1, BLUE))
"""Even the lowest count has some colour, to set it apart from an empty cell."""


class BinCounts(NamedTuple):
    """``counts[bin][window]`` values lie between two `edges` of bins and two `times`."""

    heading: str
    times: Data
    edges: Data
    counts: Numbers


def heat_map(
    title: str,
    time: Timeline,
    panels: Sequence[BinCounts],
    quantity: str,
    unit: str,
) -> Chart:
    """Return panels with one colour scale. The axis is logarithmic if the bins grow in width."""
    notes: list[str] = []
    panels = first(panels, MOST_PANELS, "groups", notes)
    joined = math.ceil(max(panel.counts.shape[1] for panel in panels) / _MOST_COLUMNS)
    if joined > 1:
        notes.append(f"{joined:,} windows in each column")
    scale = DisplayUnit.of(
        unit, *(panel.edges for panel in panels), in_model_time=time.in_model_time
    )
    edges = floats(panels[0].edges)
    widths = np.diff(edges)
    is_log = edges[0] > 0 and not np.allclose(widths[:2], widths[0], atol=0)
    canvas = Canvas(
        title,
        time,
        Axis(scale.title(quantity), "log" if is_log else "linear"),
        headings=[panel.heading for panel in panels],
        panel_height=panel_height(len(panels)),
    )
    canvas.notes += notes
    firsts = [np.arange(0, panel.counts.shape[1], joined) for panel in panels]
    sums = [np.add.reduceat(one.counts, at, axis=1) for one, at in zip(panels, firsts, strict=True)]
    for number, (panel, counts) in enumerate(zip(panels, sums, strict=True)):
        heat = Heat(
            "values",
            time.at(panel.times)[np.unique([*firsts[number], len(panel.times) - 1])],
            scale.at(panel.edges),
            np.where(counts == 0, np.nan, counts),
            _COUNT_COLOURS,
            lowest=0,
            highest=max(float(each.max()) for each in sums),
            panel=number,
        )
        canvas.add(heat)
    return canvas.finish()
