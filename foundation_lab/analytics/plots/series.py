"""Plots of the rows of `time_series`, in which each series has its own unit."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.plots.parts import (
    MOST_LINES,
    PANEL_HEIGHT,
    add_line,
    floats,
    line_of_windows,
    over_time,
)
from foundation_lab.analytics.runs import RUN
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.labels import labels_of
from foundation_lab.charts.palette import SERIES_COLOURS
from foundation_lab.units.formatting import unit_of
from foundation_lab.units.values import SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.display import About
    from foundation_lab.charts.drawing.chart import Chart

_MOST_PANELS: Final = 11
"""One for each measure of streams and services."""

_SMALL_PANEL: Final = 130
_HALF_PANEL: Final = 190

_LINE: Final = "__line"


def time_series(rows: pl.DataFrame, about: About) -> Chart:
    """Return a panel for each measure, with a line for each subject; of runs, for each series."""
    heading, line = ("series", RUN) if RUN in rows.columns else ("measure", "subject")
    rows = rows.with_columns(pl.col(line).cast(pl.String).fill_null("").alias(_LINE))
    notes = []
    shown = rows.filter((pl.col("value") != 0).any().over("series"))
    if shown.is_empty():
        shown = rows
    elif zeros := rows["series"].n_unique() - shown["series"].n_unique():
        notes.append(f"not drawn: {zeros:,} all-zero series")
    names = _largest_lines(shown, heading)
    if len(names) < shown[_LINE].n_unique():
        notes.append(f"{len(names)} of {shown[_LINE].n_unique():,} {line}s")
    parts = shown.filter(pl.col(_LINE).is_in(names)).partition_by(heading, maintain_order=True)
    if len(parts) > _MOST_PANELS:
        notes.append(f"the first {_MOST_PANELS} of {len(parts):,} panels")
    panels = {part[heading][0]: part for part in parts[:_MOST_PANELS]}
    chart = _in_panels(panels, names, about, notes)
    return chart.dated_by("start") if "stream" in shown["role"] else chart


def _largest_lines(rows: pl.DataFrame, heading: str) -> list[str]:
    """Return the names that get a colour; of too many, streams and the highest lines."""
    size = pl.col("value").abs()
    sizes = (
        rows.with_columns(height=size / size.max().over(heading))
        .group_by(_LINE, maintain_order=True)
        .agg(pl.col("height").fill_nan(0).max(), is_stream=(pl.col("role") == "stream").any())
    )
    if len(sizes) > MOST_LINES:
        sizes = sizes.sort("is_stream", "height", descending=True, maintain_order=True)
    return sizes[_LINE].head(MOST_LINES).to_list()


def _in_panels(
    panels: dict[str, pl.DataFrame],
    names: Sequence[str],
    about: About,
    notes: Sequence[str],
) -> Chart:
    in_model_time = about.in_model_time or any(map(_is_in_model_time, panels.values()))
    canvas, time = over_time(
        "Series over time",
        pl.concat(rows["time"] for rows in panels.values()),
        headings=list(panels),
        panel_height={1: PANEL_HEIGHT, 2: _HALF_PANEL}.get(len(panels), _SMALL_PANEL),
        about=replace(about, in_model_time=in_model_time),
    )
    canvas.notes += notes
    colours = dict(zip(names, SERIES_COLOURS, strict=False))
    labels = labels_of(colours)
    for panel, rows in enumerate(panels.values()):
        symbol, size = _unit(rows)
        # A metric of unknown meaning, such as a temperature, may have no natural zero.
        canvas.set_axes(panel, y=Axis(symbol, from_zero=bool(symbol)))
        for (name,), own in rows.group_by(_LINE, maintain_order=True):
            points = time.at(own["time"]), floats(own["value"]) / size
            mark = line_of_windows(about)
            add_line(canvas, mark(labels[name], *points, colours[name], panel=panel, unit=symbol))
    return canvas.finish(has_joint_tooltip=True)


def _is_in_model_time(rows: pl.DataFrame) -> bool:
    return "model time" in (rows["unit"][0] or "")


def _unit(rows: pl.DataFrame) -> tuple[str, float]:
    """Return the unit in which a series is drawn, and its size in the unit of the values."""
    unit = rows["unit"][0] or ""  # a file does not tell an empty text from a missing one
    if unit == SECONDS:
        symbol, size = unit_of(rows.select(pl.col("value").abs().max()).item() or 0.0)
        return symbol, size
    return ("%", 0.01) if unit == SHARE else (unit, 1.0)
