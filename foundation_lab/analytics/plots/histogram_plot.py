"""The plot of `lab.histogram`, with a panel for each stream and run."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.plots.analysis_curves import panel_height, scale_of
from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.marks import Bars
from foundation_lab.charts.drawing.texts import shortened

if TYPE_CHECKING:
    from foundation_lab.analytics.explore.result import PlotData
    from foundation_lab.charts.drawing.chart import Chart

_MOST_PANELS: Final = 6
_GAP: Final = 100
"""The pixels between two panels, which hold an axis with its title, and the next heading."""

_CONSTANT_WIDTH: Final = 0.02
"""The bin of a constant has no width, so its bar gets this fraction of the axis."""


def histogram_chart(frame: pl.DataFrame, data: PlotData) -> Chart:
    """Draw each histogram as bars. A stream has the same horizontal range in all runs."""
    keys = frame.drop("low", "high", "count").columns[-len(data.scope.keys) :]
    bins = frame.select(
        "low",
        "high",
        "count",
        name=pl.Series(data.names),
        unit=pl.Series(data.units),
        lowest=pl.min("low").over(keys),
        highest=pl.max("high").over(keys),
    )
    histograms = bins.partition_by("name", maintain_order=True)
    shown = histograms[:_MOST_PANELS]
    canvas = Canvas(
        "",
        y=Axis("count", from_zero=True),
        headings=[own["name"][0] for own in shown],
        panel_height=panel_height(len(shown)) + _GAP // 2,
        gap=_GAP,
        most_points=None,
    )
    if len(shown) < len(histograms):
        canvas.notes.append(f"the first {len(shown)} of {len(histograms)} histograms")
    for panel, own in enumerate(shown):
        _add_panel(canvas, panel, own, data)
    return canvas.finish()


def _add_panel(canvas: Canvas, panel: int, bins: pl.DataFrame, data: PlotData) -> None:
    name, unit, *extremes = bins["name", "unit", "lowest", "highest"].row(0)
    write = data.scope.write
    symbol, factor = scale_of(unit, np.array(extremes), in_model_time=write.in_model_time)
    lowest, highest = np.multiply(extremes, factor).tolist()
    is_constant = np.isclose(lowest, highest, atol=0)
    margin = (abs(highest) or 1) if is_constant else (highest - lowest) * _CONSTANT_WIDTH
    start, end = lowest - margin, highest + margin
    title = (data.quantity or "value") + (f" ({symbol})" if symbol else "")
    canvas.set_axes(panel, x=Axis(title, range=(start, end)))

    lows, highs = (bins[edge].to_numpy() * factor for edge in ("low", "high"))
    width = float(highs[0] - lows[0])
    canvas.add(
        Bars(
            shortened(name),
            (lows + highs) / 2,
            bins["count"].to_numpy(),
            width=width if len(bins) > 1 else max(width, (end - start) * _CONSTANT_WIDTH),
            panel=panel,
            in_legend=False,
        )
    )
