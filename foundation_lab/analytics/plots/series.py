"""Plots of results by window: `time_series`, the warm-up of a sweep, and `heat_map`."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.runs import RUN, AcrossSeeds
from foundation_lab.analytics.plots.columns import groups_of, sampled, time_of_frame, unit_of_column
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.shapes import heat_map as shape
from foundation_lab.charts.shapes.curve_marks import MOST_LINES
from foundation_lab.charts.shapes.curves import Curve, Panel, Shading
from foundation_lab.charts.shapes.lines import BANDS, lines
from foundation_lab.charts.shapes.scale import floats

if TYPE_CHECKING:
    from foundation_lab.analytics.results.captions import About
    from foundation_lab.charts.drawing.chart import Chart

_TITLE: Final = "Series over time"

_MOST_PANELS: Final = 11
"""One for each measure of streams and services."""


def time_series(rows: pl.DataFrame, about: About) -> Chart:
    """Return a panel for each measure, with a line for each subject; of runs, for each series."""
    heading, line = ("series", RUN) if RUN in rows.columns else ("measure", "subject")
    about = _with_model_time(rows, about)
    rows = rows.with_columns(pl.col(line).cast(pl.String).fill_null(""))
    notes = []
    shown = rows.filter((pl.col("value") != 0).any().over("series"))
    if shown.is_empty():
        shown = rows
    elif zeros := rows["series"].n_unique() - shown["series"].n_unique():
        notes.append(f"not drawn: {zeros:,} all-zero series")
    if (count := shown[line].n_unique()) > MOST_LINES:
        notes.append(f"{MOST_LINES} of {count:,} {line}s")
        shown = shown.filter(pl.col(line).is_in(_largest_lines(shown, heading, line)))
    panels = []
    for name, own in groups_of(shown, [heading]):
        unit = own["unit"][0] or ""  # a file does not tell an empty text from a missing one
        curves = [_windows(subject, part, about) for subject, part in groups_of(own, [line])]
        # A metric of unknown meaning, such as a temperature, may have no natural zero.
        panels.append(Panel(name, unit, curves, from_zero=bool(unit)))
    return lines(
        _TITLE,
        time_of_frame(shown["time"], about),
        panels,
        notes=notes,
        dated_by="start" if "stream" in shown["role"] else "",
        most_panels=_MOST_PANELS,
    )


def series_across_seeds(rows: pl.DataFrame, about: About) -> Chart:
    """Return the `time_series` of a sweep. The columns before `time` are its parameters."""
    if isinstance(about, AcrossSeeds):
        return _means(rows.with_columns(setting=pl.Series(about.settings)), about, {})
    varied = rows.columns[: rows.columns.index("time")]
    names = [pl.format("{}={}", pl.lit(name), pl.col(name).cast(pl.String)) for name in varied]
    setting = pl.concat_str(names or [pl.lit("")], separator=", ", ignore_nulls=True)
    return _means(rows.with_columns(setting=setting), _with_model_time(rows, about), {})


def warm_up(rows: pl.DataFrame, about: AcrossSeeds) -> Chart:
    """Return each stream's latency, with a line where each setting's warm-up ends."""
    if about.lines is None:
        return empty_chart(about.title, "The result has no values.")
    spans: dict[str, list[Shading]] = {}
    ends = rows.select("stream", "warm_up", setting=pl.Series(about.settings))
    for stream, own in groups_of(ends.filter(pl.col("warm_up") > 0), ["stream"]):
        spans[stream] = [Shading(0, max(own["warm_up"]), "warm-up")]
        spans[stream] += [Shading(end, end, group=setting) for _, end, setting in own.iter_rows()]
    return _means(about.lines, about, spans)


def heat_map(cells: pl.DataFrame, about: About) -> Chart:
    """Return the number of values by time and interval, with a panel for each group."""
    panels = []
    for name, own in groups_of(cells, about.groups):
        times, lows = (own[column].unique().sort() for column in ("time", "low"))
        counts = np.zeros((len(lows), len(times)))
        places = (each.search_sorted(own[each.name]).to_numpy() for each in (lows, times))
        counts[tuple(places)] = floats(own["count"])
        if len(times) > 1:  # the times are the starts of the windows
            times = pl.concat([times, times.tail(1) + times.diff().tail(1)])
        panels.append(shape.BinCounts(name, times, [*lows, max(own["high"])], counts))
    return shape.heat_map(
        "Distribution over time",
        time_of_frame(cells["time"], about),
        panels,
        about.column or "value",
        unit_of_column(about, about.column),
    )


def _with_model_time(rows: pl.DataFrame, about: About) -> About:
    has_model_units = rows["unit"].cast(pl.String).str.contains("model time").any()
    return replace(about, in_model_time=about.in_model_time or has_model_units)


def _largest_lines(rows: pl.DataFrame, heading: str, line: str) -> list[str]:
    """Return the names that get a line: streams, and then the highest lines."""
    size = pl.col("value").abs()
    sizes = (
        rows.with_columns(height=size / size.max().over(heading))
        .group_by(line, maintain_order=True)
        .agg(pl.col("height").fill_nan(0).max(), is_stream=(pl.col("role") == "stream").any())
        .sort("is_stream", "height", descending=True, maintain_order=True)
    )
    return sizes[line].head(MOST_LINES).to_list()


def _windows(name: str, rows: pl.DataFrame, about: About) -> Curve:
    """Return values that stand at the starts of their windows.

    A straight line would rise a window early, before the mark of the fault or the action.
    """
    starts = rows["time"].drop_nulls().unique().sort()
    run = about.backdrop
    if run is None or not (run.injected or run.actions or run.runs) or len(starts) < 2:
        return sampled(name, rows, "time", "value")
    rows, length = rows.sort("time"), starts.diff().drop_nulls().sort().head(1)
    return Curve(name, rows["time"], rows["value"], kind="steps", ends=rows["time"] + length)


def _means(rows: pl.DataFrame, about: About, spans: dict[str, list[Shading]]) -> Chart:
    """Return a panel for each series, and a colour for each setting. `spans` are by `group`."""
    panels = []
    for name, own in groups_of(rows, ["series"]):
        curves = []
        for setting, part in groups_of(own, ["setting"]):
            times, means, *interval = part.sort("time")["time", "value", "low", "high"]
            label = setting or "mean across seeds"
            curves.append(Curve(label, times, means, interval=(interval[0], interval[1])))
        shaded = spans.get(own["group"][0], ()) if spans else ()
        panels.append(Panel(name, own["unit"][0] or "", curves, spans=shaded))
    time = time_of_frame(rows["time"], about)
    return lines(about.title or _TITLE, time, panels, notes=[BANDS], plural="settings")
