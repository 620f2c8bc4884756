"""Plots of distributions: percentiles, means and heat maps."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.display import About, about_of
from foundation_lab.analytics.plots.parts import (
    MOST_ROWS,
    PANEL_HEIGHT,
    ValueAxis,
    floats,
    group_labels,
    in_rows,
    over_time,
    parts_of,
)
from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.marks import Heat, Intervals, Marker, Points
from foundation_lab.charts.drawing.texts import shortened, some_names
from foundation_lab.charts.palette import BLUE, ordered_colours, translucent

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.charts.drawing.chart import Chart, ScaleName

_MOST_MAPS: Final = 6
_MOST_SERIES: Final = 12
_STRIP: Final = 56  # pixels for one row of markers with its axis
_MOST_COLUMNS: Final = 400  # of a heat map; each is then about two pixels wide
_ENDS: Final = ("estimate", "low", "high")
_ESTIMATE: Final = Marker(size=9)


_WIDE: Final = 100
"""The ratio of values at which the smallest one lies within a marker's width of 0."""

_BESIDE_DOTS: Final = 0.04
"""The room at each end of an axis of dots, as a share of its length."""

_COUNT_COLOURS: Final = ((0, translucent(BLUE, 0.08)), (1, BLUE))
"""Even the lowest count has some colour, to set it apart from an empty cell."""


def percentiles(rows: pl.DataFrame, about: About) -> Chart:
    """Return the percentiles of each stream or group with their intervals, the highest first."""
    measures = _measures(rows)
    rows = rows.sort(measures[-1], descending=True, nulls_last=True, maintain_order=True)
    shown = rows.head(MOST_ROWS)
    x, axis = _axis_of_percentiles(about, shown)
    canvas, names, shown = _canvas_of_rows("Percentiles", axis, rows, about.groups)
    at_zero = [
        name for name, row in zip(names, shown.select(measures).rows(), strict=False) if 0 in row
    ]
    if axis.scale == "log" and at_zero:
        canvas.notes.append(f"percentiles of 0 are not drawn: {some_names(at_zero)}")
        shown = shown.with_columns(pl.when(pl.col(name) > 0).then(name) for name in measures)
    for points in _marks_of_percentiles(shown, x, names):
        canvas.add(points)
    return canvas.finish()


def heat_map(cells: pl.DataFrame, about: About) -> Chart:
    """Return the number of values by time and interval, with one panel for each group."""
    cells, joined = _in_fewer_windows(cells, about.groups)
    parts, y = parts_of(cells, about.groups), ValueAxis(about, cells["high"])
    shown = parts[:_MOST_MAPS]
    canvas, axis = over_time(
        "Distribution over time",
        cells["time"],
        Axis(y.title, _scale(cells)),
        headings=[name for name, _ in shown],
        panel_height=PANEL_HEIGHT if len(shown) == 1 else PANEL_HEIGHT // 2,
        about=about,
    )
    if len(shown) < len(parts):
        canvas.notes.append(f"the first {len(shown)} of {len(parts)} groups")
    if joined > 1:
        canvas.notes.append(f"{joined:,} windows in each column")
    most = max(max(part["count"]) for _, part in shown)  # the panels share one legend
    for panel, (_, part) in enumerate(shown):
        numbered = part.with_columns(pl.col("time").to_physical())  # durations cannot name columns
        table = numbered.pivot(on="time", index="low", values="count").sort("low")
        counts = table.drop("low").to_numpy().astype(np.float64)
        times = part["time"].unique(maintain_order=True)  # the starts of the windows
        if len(times) > 1:
            times = pl.concat([times, times.tail(1) + times.diff().tail(1)])
        heat = Heat(
            "values",
            axis.at(times),
            y.at(pl.Series([*table["low"], max(part["high"])])),
            np.where(counts == 0, np.nan, counts),
            _COUNT_COLOURS,
            lowest=0,
            highest=most,
            panel=panel,
        )
        canvas.add(heat)
    return canvas.finish()


def means(rows: pl.DataFrame, about: About) -> Chart:
    """Return means with their intervals."""
    rows = rows.with_columns(estimate="mean")
    x = ValueAxis(about, *rows.select(_ENDS))
    axis = Axis(x.title, from_zero=about.is_seconds)
    canvas, names, shown = _canvas_of_rows("Means", axis, rows, about.groups)
    canvas.add(_estimates("", shown, x, names, BLUE))
    return canvas.finish()


# -- private ---------------------------------------------------------------------------------------


def _about(part: object) -> About:
    return about_of(part) or About()


def percentiles_of_series(parts: Mapping[str, pl.DataFrame]) -> Chart:
    """Return a panel with an axis of its own for each series, since their units differ."""
    shown = list(parts.items())[:_MOST_SERIES]
    canvas = Canvas("Percentiles", headings=[""] * len(shown), panel_height=_STRIP, gap=_STRIP // 2)
    for panel, (name, row) in enumerate(shown):
        (x, axis), names = _axis_of_percentiles(_about(row), row), [shortened(name)]
        if x.unit:
            names = [f"{names[0]} ({x.unit})"]
        canvas.set_axes(
            panel, x=replace(axis, title=""), y=Axis(scale="category", categories=names)
        )
        for points in _marks_of_percentiles(row, x, names):
            canvas.add(replace(points, panel=panel))
    if len(shown) < len(parts):
        canvas.notes.append(f"the first {len(shown)} of {len(parts)} series")
    return canvas.finish()


def _axis_of_percentiles(about: About, rows: pl.DataFrame) -> tuple[ValueAxis, Axis]:
    """Return an axis on which the dots lie apart, and clear of the names of their rows."""
    columns = [
        name
        for name in rows.columns
        if name.removesuffix("_low").removesuffix("_high") in _measures(rows)
    ]
    estimates, every = (
        np.concatenate([floats(rows[name]) for name in names])
        for names in (_measures(rows), columns)
    )
    positive = estimates[estimates > 0]
    # A breaker refuses in no time. Such a 0 must not squeeze all other rows against the axis.
    is_log = _is_wide(positive) and not (estimates < 0).any()
    x = ValueAxis(about, pl.Series(estimates))
    drawn = x.at(pl.Series(every[np.isfinite(every)]))
    if is_log:
        low, high = drawn[drawn > 0].min(), drawn.max()
        room = (high / low) ** _BESIDE_DOTS
        return x, Axis(x.title, "log", range=(low / room, high * room))
    low, high = drawn.min(initial=0), drawn.max(initial=0)
    room = _BESIDE_DOTS * (high - low)
    return x, Axis(
        x.title, from_zero=True, range=(low - room, high + room) if room else (None, None)
    )


def _marks_of_percentiles(rows: pl.DataFrame, x: ValueAxis, names: list[str]) -> Iterator[Points]:
    """Yield ever darker and smaller dots, so that equal percentiles do not hide each other."""
    measures = _measures(rows)
    sizes = np.linspace(14, 7, len(measures)) if len(measures) > 1 else [_ESTIMATE.size]
    for measure, colour, size in zip(measures, ordered_colours(len(measures)), sizes, strict=True):
        points = Points(measure, x.at(rows[measure]), names, colour, marker=Marker(size))
        if f"{measure}_low" in rows.columns:
            ends = (x.at(rows[f"{measure}_{end}"]) for end in ("low", "high"))
            points = replace(points, x_intervals=Intervals(*ends))
        yield points


def _is_quantile(name: str) -> bool:
    return name[:1] == "p" and name[1:].replace("_", "").isdigit()


def _measures(rows: pl.DataFrame) -> list[str]:
    """Return the columns with percentiles, or else the one with the mean."""
    quantiles = filter(_is_quantile, rows.columns)
    return sorted(quantiles, key=lambda name: float(name[1:].replace("_", ".", 1))) or ["mean"]


def _in_fewer_windows(cells: pl.DataFrame, groups: Sequence[str]) -> tuple[pl.DataFrame, int]:
    """Return the cells of a heat map with no more windows than fit, and how many make one."""
    starts = cells["time"].unique().sort()
    joined = math.ceil(len(starts) / _MOST_COLUMNS)
    if joined <= 1:
        return cells, 1
    first = starts[starts.search_sorted(cells["time"]) // joined * joined]
    keys = [*groups, "time", "low", "high"]
    return cells.with_columns(first).group_by(keys, maintain_order=True).agg(
        pl.sum("count")
    ), joined


def _is_wide(values: Numbers) -> bool:
    """Return whether the small values need a logarithmic axis to be told apart."""
    known = values[np.isfinite(values)]
    return bool(len(known) and 0 < _WIDE * known.min() < known.max())


def _canvas_of_rows(
    title: str, x: Axis, rows: pl.DataFrame, groups: Sequence[str]
) -> tuple[Canvas, list[str], pl.DataFrame]:
    """Return a canvas as high as the rows need, their names, and the rows that are shown."""
    shown = rows.head(MOST_ROWS)
    names = group_labels(shown, groups)
    canvas = in_rows(title, x, names)
    if len(shown) < len(rows):
        canvas.notes.append(f"the first {len(shown)} of {len(rows)} rows")
    return canvas, names, shown


def _estimates(
    name: str, rows: pl.DataFrame, x: ValueAxis, names: list[str], colour: str
) -> Points:
    """Return the column `estimate` with its intervals, `low` to `high`, in named rows."""
    intervals = Intervals(x.at(rows["low"]), x.at(rows["high"]))
    values = x.at(rows["estimate"])
    return Points(name, values, names, colour, marker=_ESTIMATE, x_intervals=intervals)


def _scale(bins: pl.DataFrame) -> ScaleName:
    """Return the scale on which the intervals have the same width."""
    first = bins.select("low", "high").unique().sort("low").head(2)
    if len(first) < 2 or first["low"][0] <= 0:
        return "linear"
    widths = first["high"] - first["low"]
    return "linear" if math.isclose(widths[0], widths[1], rel_tol=1e-6) else "log"
