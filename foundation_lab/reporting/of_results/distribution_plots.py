"""Plots of distributions: percentiles, histograms, shares, heat maps and comparisons."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.reporting.drawing.canvas import MAX_POINTS, Canvas
from foundation_lab.reporting.drawing.chart import Axis
from foundation_lab.reporting.drawing.marks import (
    Heat,
    Intervals,
    Line,
    Marker,
    Points,
    Steps,
    vertical_rule,
)
from foundation_lab.reporting.drawing.texts import shortened
from foundation_lab.reporting.drawing.thinning import shape_of
from foundation_lab.reporting.of_results.parts import (
    MOST_ROWS,
    PANEL_HEIGHT,
    floats,
    group_name,
    groups_of,
    in_rows,
    over_time,
    parts_of,
)
from foundation_lab.reporting.palette import BLUE, GREY, RED, SERIES_COLOURS, translucent

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.reporting.drawing.chart import Chart, ScaleName
    from foundation_lab.reporting.drawing.marks import Dash

_MOST_MAPS: Final = 6
_DASHES: Final[tuple[Dash, ...]] = ("solid", "dash", "dot", "dashdot")
_ESTIMATE: Final = Marker(size=9)

_COUNT_COLOURS: Final = ((0, translucent(BLUE, 0.08)), (1, BLUE))
"""Even the lowest count has some colour, to set it apart from an empty cell."""


def red_metrics(windows: pl.DataFrame, groups: Sequence[str]) -> Chart:
    """Return rate, error ratio and durations over time, with one colour for each group."""
    measures = _measures(windows)
    panels = {
        "calls per second": ["rate"],
        "errors (%)": ["error_ratio"],
        f"duration ({', '.join(measures)})": measures,
    }
    rows = windows.with_columns(error_ratio=pl.col("error_ratio").cast(pl.Float64) * 100)
    return _panels_of_lines("Rate, errors and durations", rows, "time", groups, panels)


def windows(rows: pl.DataFrame, groups: Sequence[str]) -> Chart:
    """Return the rate of rows and their values over time, with one colour for each group."""
    measures = _measures(rows)
    panels = {"rows per second": ["rate"], f"value ({', '.join(measures)})": measures}
    return _panels_of_lines("Rate and values", rows, "start", groups, panels)


def grouped_lines(
    rows: pl.DataFrame, time: str, groups: Sequence[str], columns: Sequence[str]
) -> Chart:
    """Return one panel for each column, with one line for each group."""
    canvas, axis = over_time(", ".join(columns), rows[time], headings=columns, panel_height=150)
    for name, part, colour in groups_of(canvas, rows, groups):
        for panel, column in enumerate(columns):
            known = part.select(time, column).drop_nulls()
            canvas.add(Line(name, axis.at(known[time]), floats(known[column]), colour, panel=panel))
    return canvas.finish(has_joint_tooltip=True)


def percentiles(rows: pl.DataFrame, groups: Sequence[str]) -> Chart:
    """Return the percentiles of each group, with their intervals."""
    measures = [name for name in rows.columns if _is_quantile(name)]
    canvas, names, shown = _canvas_of_rows("Percentiles", Axis(from_zero=True), rows, groups)
    for measure, colour in zip(measures, SERIES_COLOURS, strict=False):
        intervals = None
        if f"{measure}_low" in rows.columns:
            intervals = Intervals(floats(shown[f"{measure}_low"]), floats(shown[f"{measure}_high"]))
        values = shown[measure].to_numpy()
        canvas.add(Points(measure, values, names, colour, marker=_ESTIMATE, x_intervals=intervals))
    return canvas.finish()


def histogram(bins: pl.DataFrame, groups: Sequence[str]) -> Chart:
    """Return the share of the values in each interval."""
    x, y = Axis("value", _scale(bins)), Axis("values (%)", from_zero=True)
    canvas = Canvas("Histogram", x, y, panel_height=PANEL_HEIGHT)
    for name, part, colour in groups_of(canvas, bins, groups):
        edges = pl.concat([part["low"], part["high"].tail(1)])
        shares = 100 * pl.concat([part["share"], part["share"].tail(1)])
        canvas.add(Steps(name, floats(edges), floats(shares), colour, is_filled=not groups))
    return canvas.finish()


def cdf(rows: pl.DataFrame, groups: Sequence[str]) -> Chart:
    """Return the share of values up to each value."""
    x, y = Axis("value"), Axis("values up to it (%)", range=(0, 101))
    canvas = Canvas("Cumulative distribution", x, y, panel_height=PANEL_HEIGHT)
    for name, part, colour in groups_of(canvas, rows, groups):
        # The shares rise evenly, so the shape of the line lies in the values.
        shown = (
            part[shape_of(floats(part["value"]), MAX_POINTS)] if len(part) > MAX_POINTS else part
        )
        canvas.add(Steps(name, floats(shown["value"]), floats(100 * shown["share"]), colour))
    return canvas.finish()


def heat_map(cells: pl.DataFrame, groups: Sequence[str]) -> Chart:
    """Return the number of values by time and interval, with one panel for each group."""
    parts = parts_of(cells, groups)
    shown = parts[:_MOST_MAPS]
    canvas, axis = over_time(
        "Distribution over time",
        cells["time"],
        Axis("value", _scale(cells)),
        headings=[name for name, _ in shown],
    )
    if len(shown) < len(parts):
        canvas.notes.append(f"the first {len(shown)} of {len(parts)} groups")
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
            np.append(table["low"].to_numpy(), max(part["high"])),
            np.where(counts == 0, np.nan, counts),
            _COUNT_COLOURS,
            lowest=0,
            highest=most,
            panel=panel,
        )
        canvas.add(heat)
    return canvas.finish()


def comparison(rows: pl.DataFrame, groups: Sequence[str]) -> Chart:
    """Return the differences between two frames with their intervals."""
    title = "Difference of the second to the first"
    is_significant = [bool(each) for each in rows["is_significant"]]
    return _effects(title, rows, [*groups, "statistic"], "difference", is_significant)


def trends(rows: pl.DataFrame, groups: Sequence[str]) -> Chart:
    """Return the slopes of the groups with their intervals."""
    is_significant = [each not in {None, "none"} for each in rows["direction"]]
    return _effects("Trends: change per second", rows, groups, "slope_per_second", is_significant)


def means(rows: pl.DataFrame, groups: Sequence[str]) -> Chart:
    """Return means with their intervals."""
    canvas, names, shown = _canvas_of_rows("Means", Axis(), rows, groups)
    canvas.add(_estimates("", shown, "mean", names, BLUE))
    return canvas.finish()


# -- private ---------------------------------------------------------------------------------------


def _is_quantile(name: str) -> bool:
    return name[:1] == "p" and name[1:].replace("_", "").isdigit()


def _measures(rows: pl.DataFrame) -> list[str]:
    """Return the columns with percentiles, or else the one with the mean."""
    return [name for name in rows.columns if _is_quantile(name)] or ["mean"]


def _panels_of_lines(
    title: str,
    rows: pl.DataFrame,
    time: str,
    groups: Sequence[str],
    panels: dict[str, list[str]],
) -> Chart:
    """Return panels above each other, given as their headings and columns."""
    canvas, axis = over_time(
        title, rows[time], Axis(from_zero=True), headings=list(panels), panel_height=170
    )
    for name, part, colour in groups_of(canvas, rows, groups):
        for panel, columns in enumerate(panels.values()):
            for column, dash in zip(columns, _DASHES, strict=False):
                line = Line(
                    name if len(columns) == 1 else shortened(f"{name} {column}".strip()),
                    axis.at(part[time]),
                    floats(part[column]),
                    colour,
                    dash=dash,
                    panel=panel,
                    group=name,
                    in_legend=panel == 0,
                )
                canvas.add(line)
    return canvas.finish(has_joint_tooltip=True)


def _canvas_of_rows(
    title: str, x: Axis, rows: pl.DataFrame, groups: Sequence[str]
) -> tuple[Canvas, list[str], pl.DataFrame]:
    """Return a canvas as high as the rows need, their names, and the rows that are shown."""
    shown = rows.head(MOST_ROWS)
    keys = shown.select(groups).iter_rows() if groups else [("all",)] * len(shown)
    names = [group_name(key) for key in keys]
    canvas = in_rows(title, x, names)
    if len(shown) < len(rows):
        canvas.notes.append(f"the first {len(shown)} of {len(rows)} rows")
    return canvas, names, shown


def _effects(
    title: str, rows: pl.DataFrame, groups: Sequence[str], column: str, is_significant: list[bool]
) -> Chart:
    """Return the values of a column with their intervals beside a line at 0."""
    if len(rows) > MOST_ROWS:  # the rows that are cut off should be those without a difference
        order = sorted(range(len(rows)), key=lambda row: not is_significant[row])
        rows, is_significant = rows[order], [is_significant[row] for row in order]
    canvas, names, shown = _canvas_of_rows(title, Axis(), rows, groups)
    verdicts = is_significant[: len(shown)]
    for verdict in dict.fromkeys(verdicts):
        own = [row for row, each in enumerate(verdicts) if each == verdict]
        name, colour = ("significant", RED) if verdict else ("not significant", GREY)
        canvas.add(_estimates(name, shown[own], column, [names[row] for row in own], colour))
    canvas.annotate(vertical_rule(0, GREY))
    return canvas.finish()


def _estimates(name: str, rows: pl.DataFrame, column: str, names: list[str], colour: str) -> Points:
    """Return the values of a column with their intervals, `low` to `high`, in named rows."""
    intervals = Intervals(floats(rows["low"]), floats(rows["high"]))
    values = floats(rows[column])
    return Points(name, values, names, colour, marker=_ESTIMATE, x_intervals=intervals)


def _scale(bins: pl.DataFrame) -> ScaleName:
    """Return the scale on which the intervals have the same width."""
    first = bins.select("low", "high").unique().sort("low").head(2)
    if len(first) < 2 or first["low"][0] <= 0:
        return "linear"
    widths = first["high"] - first["low"]
    return "linear" if math.isclose(widths[0], widths[1], rel_tol=1e-6) else "log"
