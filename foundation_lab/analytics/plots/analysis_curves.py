"""Draws the curves of an analysis over time, with their bands, fitted lines and anomalies."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.display import About
from foundation_lab.analytics.plots.parts import MOST_LINES, PANEL_HEIGHT, over_time
from foundation_lab.analytics.plots.seed_plots import BANDS, add_with_band
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.labels import labels_of
from foundation_lab.charts.drawing.marks import Line, Marker, period
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.palette import BLACK, SERIES_COLOURS, UNUSUAL_COLOUR, translucent
from foundation_lab.prose import plain
from foundation_lab.units.formatting import unit_of
from foundation_lab.units.values import PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.explore.result import Curve, PlotData
    from foundation_lab.charts.drawing.canvas import Canvas
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.timeline import TimeColumn

_MOST_PANELS: Final = 4
_LEAST_HEIGHT: Final = 140


def curve_chart(data: PlotData) -> Chart:
    """Return a panel for each of the first metrics, with a line for each run or setting."""
    panels = list(dict.fromkeys(curve.panel for curve in data.curves))
    shown = panels[:_MOST_PANELS]
    colours = dict(zip(data.variants, SERIES_COLOURS, strict=False))
    canvas, axis = canvas_for(data, [plain(panel) for panel in shown])
    if any(curve.band for curve in data.curves):
        canvas.notes.append(BANDS)
    if len(shown) < len(panels):
        canvas.notes.append(f"the first {len(shown)} of {len(panels)} metrics")
    if len(data.variants) > MOST_LINES:
        canvas.notes.append(f"the first {MOST_LINES} of {len(data.variants)} runs or settings")
    labels = labels_of(colours)
    for panel, heading in enumerate(shown):
        curves = [curve for curve in data.curves if curve.panel == heading]
        unit, factor = set_value_axis(canvas, panel, curves, data)
        for curve in (curve for curve in curves if curve.variant in colours):
            name = labels[curve.variant] or shortened(plain(heading))
            times = axis_times(curve.times, data)
            line = Line(name, axis.at(times), curve.values * factor, colours[curve.variant])
            line = replace(line, panel=panel, unit=unit, in_legend=bool(curve.variant))
            draw(canvas, curve, line, factor)
            _shade(canvas, curve, line, axis, data)
    return canvas.finish()


def canvas_for(data: PlotData, headings: Sequence[str]) -> tuple[Canvas, TimeColumn]:
    """Return a canvas whose panels share the time axis of an analysis, and that axis."""
    scope, start = data.scope, data.scope.write.clock.start
    return over_time(
        "",
        axis_times(np.concatenate([scope.period, *(curve.times for curve in data.curves)]), data),
        about=About(
            in_model_time=scope.write.in_model_time,
            backdrop=scope.backdrop,
            clock_unit=scope.write.clock._unit,
            start=None if start is None else start.isoformat(),
        ),
        headings=headings,
        panel_height=panel_height(len(headings)),
    )


def panel_height(panels: int) -> int:
    """Return the height in pixels of each of several panels."""
    return max(PANEL_HEIGHT // panels, _LEAST_HEIGHT)


def set_value_axis(
    canvas: Canvas, panel: int, curves: Sequence[Curve], data: PlotData
) -> tuple[str, float]:
    """Give a panel the vertical axis for its curves, and return their `scale_of`."""
    values = np.concatenate([curve.values for curve in curves])
    unit, factor = scale_of(curves[0].unit, values, in_model_time=data.scope.write.in_model_time)
    canvas.set_axes(panel, y=Axis(unit, from_zero=True))
    return unit, factor


def axis_times(seconds: np.ndarray, data: PlotData) -> pl.Series:
    """Return times for the axis: dates if the data have a wall clock."""
    clock = data.scope.write.clock
    if clock.start is None:
        return pl.Series(seconds, dtype=pl.Float64)
    offsets = pl.Series((seconds * 1e6).round()).cast(pl.Int64).cast(pl.Duration("us"))
    return pl.select(pl.lit(clock.start.replace(tzinfo=None)) + offsets).to_series()


def scale_of(unit: str, values: np.ndarray, *, in_model_time: bool) -> tuple[str, float]:
    """Return the unit in which to draw `values`, and the factor that converts to it."""
    if unit == SECONDS and not in_model_time:
        symbol, seconds = unit_of(float(np.abs(values[np.isfinite(values)]).max(initial=0)))
        return symbol, 1 / seconds
    per_time = "per time unit" if in_model_time else "per second"
    scales = {SHARE: ("%", 100), SECONDS: ("model time", 1), PER_SECOND: (per_time, 1)}
    return scales.get(unit, ("", 1))


def draw(canvas: Canvas, curve: Curve, line: Line, factor: float) -> None:
    """Add a curve in the style of `line`, with its band and its fitted line."""
    has_gaps = bool(np.isnan(curve.values).any())  # a value between two gaps has no line
    measured = replace(line, marker=Marker(4)) if has_gaps else line
    if curve.band is None:
        canvas.add(measured)
    else:
        add_with_band(canvas, measured, curve.band[0] * factor, curve.band[1] * factor)
    if curve.fitted is not None:
        colour = line.colour if curve.variant else BLACK
        fitted = replace(line, y=curve.fitted * factor, colour=colour, dash="dash")
        canvas.add(replace(fitted, name=f"{line.name} (fitted)", in_legend=False))


def _shade(canvas: Canvas, curve: Curve, line: Line, axis: TimeColumn, data: PlotData) -> None:
    colour = line.colour if curve.variant else UNUSUAL_COLOUR
    fill, outline = translucent(colour, 0.1), translucent(colour, 0.4)
    for span in curve.spans:
        start, end = axis.at(axis_times(np.array(span), data))
        box = period(start, end, fill, outline=outline, panel=line.panel)
        canvas.annotate(replace(box, name="anomaly"))
