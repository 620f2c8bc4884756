"""Plots of the results of a sweep: means across seeds, with a band for their interval."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.display import About
from foundation_lab.analytics.plots.parts import (
    MOST_LINES,
    PANEL_HEIGHT,
    SETTING,
    ValueAxis,
    floats,
    over_time,
)
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.labels import labels_of
from foundation_lab.charts.drawing.marks import Band, Line, period, vertical_rule
from foundation_lab.charts.palette import GREY, SERIES_COLOURS, translucent
from foundation_lab.units.values import NUMBER, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from foundation_lab.analytics.runs import AcrossSeeds
    from foundation_lab.charts.drawing.canvas import Canvas
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.timeline import TimeColumn

_MOST_PANELS: Final = 8
"""More panels do not fit on a screen."""

_LEAST_HEIGHT: Final = 130
_OPACITY: Final = 0.2
BANDS: Final = "lines are means across seeds, and bands their intervals"

_OF_SERIES: Final = {"time", "series", "unit", "value", "low", "high", "seeds"}
"""The columns of `time_series` for a sweep."""


def plot(rows: pl.DataFrame, about: AcrossSeeds) -> Chart:
    """Return the figure of what an analysis found across seeds."""
    rows = rows.with_columns(pl.Series(SETTING, about.settings, pl.String))
    if about.analysis == "time_series":
        return _lines(rows.with_columns(setting=SETTING), about)
    if about.lines is None:
        return empty_chart(about.title, "The result has no values.")
    return _lines(about.lines, about, rows)


def are_series(rows: pl.DataFrame) -> bool:
    """Return whether some rows are of `time_series` for a sweep, also after a filter."""
    return set(rows.columns) >= _OF_SERIES and not rows.is_empty()


def series(rows: pl.DataFrame) -> Chart:
    """Return the figure of such rows, in which the columns before `time` are the setting."""
    varied = rows.columns[: rows.columns.index("time")]
    names = [pl.format("{}={}", pl.lit(name), pl.col(name).cast(pl.String)) for name in varied]
    setting = pl.concat_str(names or [pl.lit("")], separator=", ", ignore_nulls=True)
    in_model_time = rows["unit"].str.contains("model time").any()
    about = About(title="Series over time", in_model_time=in_model_time)
    return _lines(rows.with_columns(setting=setting), about)


def _lines(lines: pl.DataFrame, about: About, warm_ups: pl.DataFrame | None = None) -> Chart:
    """Return a panel for each series and a colour for each setting; `warm_ups` are shaded."""
    panels = lines.partition_by("series", maintain_order=True)
    names = lines["setting"]
    settings = (
        names.unique().sort() if names.dtype == pl.Enum else names.unique(maintain_order=True)
    )
    colours = dict(zip(settings, SERIES_COLOURS, strict=False))
    shown = panels[:_MOST_PANELS]
    canvas, time = over_time(
        about.title,
        lines["time"],
        headings=[own["series"][0] for own in shown],
        panel_height=max(PANEL_HEIGHT // len(shown), _LEAST_HEIGHT),
        about=about,
    )
    canvas.notes.append(BANDS)
    if len(shown) < len(panels):
        canvas.notes.append(f"the first {len(shown)} of {len(panels)} series")
    if len(settings) > MOST_LINES:
        canvas.notes.append(f"the first {MOST_LINES} of {len(settings)} settings")
    labels = labels_of(colours)
    for panel, own in enumerate(shown):
        unit, factor = _scale(own)
        canvas.set_axes(panel, y=Axis(_axis_title(own["unit"][0], unit), from_zero=True))
        for setting, colour in colours.items():
            rows = own.filter(setting=setting).sort("time")
            if len(rows):
                values = floats(rows["value"]) * factor
                name = labels[setting] or "mean across seeds"
                line = Line(name, time.at(rows["time"]), values, colour, panel=panel, unit=unit)
                add_with_band(
                    canvas, line, *(floats(rows[end]) * factor for end in ("low", "high"))
                )
        if warm_ups is not None:
            _add_cut_offs(canvas, warm_ups.filter(stream=own["group"][0]), time, colours, panel)
    return canvas.finish()


def _add_cut_offs(
    canvas: Canvas, rows: pl.DataFrame, time: TimeColumn, colours: dict[str, str], panel: int
) -> None:
    """Mark the end of each setting's warm-up with a line, and shade the longest warm-up."""
    rows = rows.filter(pl.col("warm_up") > 0).sort("warm_up")
    if rows.is_empty():
        return
    start, *ends = time.at(pl.Series([0.0, *rows["warm_up"]]))
    shade = period(start, ends[-1], translucent(GREY, _OPACITY), panel=panel)
    canvas.annotate(replace(shade, name="warm-up"))
    for setting, end in zip(rows[SETTING], ends, strict=True):
        canvas.annotate(vertical_rule(end, colours.get(setting, GREY), panel=panel))


def add_with_band(canvas: Canvas, line: Line, low: np.ndarray, high: np.ndarray) -> None:
    """Add a line, and a band around each stretch of it that has an interval."""
    is_known = np.pad(np.isfinite(low) & np.isfinite(high), 1)
    colour, x = translucent(line.colour, _OPACITY), np.asarray(line.x)
    for start, end in np.flatnonzero(np.diff(is_known)).reshape(-1, 2):
        band = Band("", x[start:end], low[start:end], high[start:end], colour, panel=line.panel)
        canvas.add(replace(band, group=line.name, shows_values=False))
    canvas.add(replace(line, width=2))


def _scale(rows: pl.DataFrame) -> tuple[str, float]:
    """Return the unit in which a series is drawn, and the factor that converts to it."""
    unit = rows["unit"][0]
    if unit == SECONDS:
        axis = ValueAxis(About(is_seconds=True), rows["value"])
        return axis.unit, float(axis.at(pl.Series([1.0]))[0])
    return {SHARE: ("%", 100), NUMBER: ("", 1)}.get(unit, (unit, 1))


def _axis_title(unit: str, drawn_unit: str) -> str:
    quantity = {SECONDS: "duration", SHARE: "share", PER_SECOND: "rate"}.get(unit)
    return f"{quantity} ({drawn_unit})" if quantity else drawn_unit
