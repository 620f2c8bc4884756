"""The plots of the `lab` analyses: metrics over time, or a row for each subject."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.toolkit.plot_curves import curve_chart, window_chart
from foundation_lab.analytics.toolkit.wording.phrases import column_label
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.palette import (
    COLOURED_NAMES,
    GREY,
    NAME_COLOURS,
    ordered_colours,
)
from foundation_lab.charts.shapes.bars import BarGroup, BarPanel, Histogram, bars, histograms
from foundation_lab.charts.shapes.dots import DotColumn, Dots, dots
from foundation_lab.charts.shapes.scale import first
from foundation_lab.errors import warn_without_failing
from foundation_lab.stream_metrics.open_figures import AT_LEAST, GAPS
from foundation_lab.units.values import SECONDS, TEXT

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.toolkit.result import Analysis, PlotData
    from foundation_lab.charts.drawing.chart import Chart

_MOST_SERIES: Final = 12

_JOURNEYS: Final = ("typical", "slowest")
"""The columns of a breakdown that get a bar."""

_OTHERS: Final = "other stages"
"""The label for the smallest stages, which are combined once the colours run out."""


def analysis_chart(result: Analysis, names: Sequence[str] = ()) -> Chart:
    """Return the chart of a result, with its headline as the title.

    `names` selects metrics or streams of a result with windows. The headline may concern others,
    so it is then left out.
    """
    data, card, frame = result._plot, result._card, result.frame
    frame = frame.head(len(data.names))  # any further rows only repeat these
    finding = card.headline
    has_windows = data.analysis == "percentiles_over_time"
    if names and not has_windows:
        warn_without_failing(
            f"{names[0]!r} is ignored, because this plot shows the whole result. Select the data "
            f"in the call to lab.{data.analysis} instead, for example with stream=.",
            UserWarning,
        )
    if has_windows and data.curves:
        chart = window_chart(data, names)
        finding = f"{', '.join(names)} over time" if names else finding
    elif data.curves:
        chart = curve_chart(data)
    elif len(frame) and data.analysis == "breakdown":
        chart = _breakdown(frame, data, card.context.names.colours if card.context else {})
    elif len(frame) and data.analysis in _OF_ROWS:
        chart = _OF_ROWS[data.analysis](frame, data)
    elif len(frame) and result.outcome is None and any(unit != TEXT for _, unit in data.columns):
        chart = _columns(frame, data)
    else:
        chart = empty_chart(data.title, "There are no values to plot.")
    notes = [*chart.notes, *_notes(frame, data.analysis)]
    return replace(chart, finding=finding, notes=notes)


def _notes(frame: pl.DataFrame, analysis: str) -> list[str]:
    if analysis == "anomalies" and "throughput" in frame["metric"]:
        return ["throughput is dated by the end of the work"]
    if not any(name.endswith(AT_LEAST) for name in frame.columns):
        return []
    if analysis == "percentiles":
        return ["where outcomes are unknown, the lower bound is drawn"]
    return [GAPS] if analysis == "percentiles_over_time" else []


def _percentiles(frame: pl.DataFrame, data: PlotData) -> Chart:
    """Draw a row for each stream, the slowest first. Series differ in unit, so each has a panel."""
    values = frame[:, frame.columns.index("count") :]  # settings may have any name
    values = values.with_columns(
        pl.coalesce(name, name + AT_LEAST) for name in values.columns if name + AT_LEAST in values
    )
    quantiles = values.select(pl.col(r"^p[\d_]+$")).columns
    metrics = sorted(quantiles, key=lambda name: float(name[1:].replace("_", ".", 1))) or ["mean"]
    in_model_time = data.scope.write.in_model_time
    if "error_rate" in values.columns:
        rows = values.with_columns(name=pl.Series(data.names))
        rows = rows.sort(metrics[-1], descending=True, nulls_last=True, maintain_order=True)
        column = DotColumn(data.quantity, data.units[0], _dots(rows, metrics), is_magnitude=True)
        return dots(data.title, rows["name"].to_list(), [column], in_model_time=in_model_time)
    notes: list[str] = []
    columns = [
        DotColumn(name, data.units[row], _dots(values[row], metrics), is_magnitude=True)
        for row, name in enumerate(first(data.names, _MOST_SERIES, "series", notes))
    ]
    return dots(data.title, [""], columns, notes=notes, in_model_time=in_model_time)


def _dots(rows: pl.DataFrame, metrics: Sequence[str]) -> list[Dots]:
    """Return ever darker and smaller dots, so that equal percentiles do not hide each other."""
    sizes = np.linspace(14, 7, len(metrics)).tolist() if len(metrics) > 1 else [9]
    return [
        Dots(
            name,
            range(len(rows)),
            rows[name],
            interval=(rows[f"{name}_low"], rows[f"{name}_high"]) if f"{name}_low" in rows else None,
            colour=colour,
            size=size,
        )
        for name, colour, size in zip(metrics, ordered_colours(len(metrics)), sizes, strict=True)
    ]


def _histograms(frame: pl.DataFrame, data: PlotData) -> Chart:
    """Draw a panel for each stream and run. A stream has the same range in all runs."""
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
    every = []
    for own in bins.partition_by("name", maintain_order=True):
        name, unit, lowest, highest = own["name", "unit", "lowest", "highest"].row(0)
        every.append(
            Histogram(name, unit, own["low"], own["high"], own["count"], (lowest, highest))
        )
    quantity, in_model_time = data.quantity or "value", data.scope.write.in_model_time
    return histograms(data.title, quantity, every, in_model_time=in_model_time)


def _breakdown(frame: pl.DataFrame, data: PlotData, of_run: Mapping[str, str]) -> Chart:
    """Draw a panel for each stream. A stage has one colour, and its waiting is hatched."""
    rows = frame[:, -6:].with_columns(panel=pl.Series(data.names))  # settings may have any name
    share = pl.col("typical_share").fill_null(0) + pl.col("slowest_share")
    stages = rows.group_by("stage", maintain_order=True).agg(pl.sum("slowest"), share=share.sum())
    largest = stages.sort("share", descending=True, maintain_order=True).head(COLOURED_NAMES)
    longest = largest.sort("slowest", descending=True, maintain_order=True)["stage"]
    colours = _stage_colours(longest.to_list(), of_run)
    stage = pl.when(pl.col("stage").is_in(list(colours))).then("stage").otherwise(pl.lit(_OTHERS))
    rows = rows.group_by("panel", stage, "phase", maintain_order=True).agg(pl.col(*_JOURNEYS).sum())
    panels = []
    for (heading,), own in rows.group_by("panel", maintain_order=True):
        parts = []
        for _, name, phase, *times in own.iter_rows():
            colour, is_waiting = colours.get(name, GREY), phase == "waiting"
            parts.append(BarGroup(f"{name} ({phase})", times, colour, is_hatched=is_waiting))
        panels.append(BarPanel("mean duration", SECONDS, parts, heading))
    in_model_time = data.scope.write.in_model_time
    return bars(data.title, list(_JOURNEYS), panels, is_stacked=True, in_model_time=in_model_time)


def _stage_colours(stages: Sequence[str], of_run: Mapping[str, str]) -> dict[str, str]:
    """Return the colours that stages have in their run; others get first those that it lacks."""
    kept = {name: of_run[name] for name in stages if name in of_run}
    free = [colour for colour in NAME_COLOURS if colour not in kept.values()]
    free.sort(key=lambda colour: colour in of_run.values())
    return kept | dict(zip((name for name in stages if name not in kept), free, strict=False))


def _columns(frame: pl.DataFrame, data: PlotData) -> Chart:
    """Draw a descriptive analysis that has no plot of its own, with a panel for each column."""
    units = {name: unit for name, unit in data.columns if unit != TEXT}
    if len(units) > 1:
        units.pop("count", None)
    panels = [
        BarPanel(column_label(name), unit, [BarGroup("", frame[name])])
        for name, unit in units.items()
    ]
    return bars(data.title, data.names, panels, in_model_time=data.scope.write.in_model_time)


_OF_ROWS: Final = {"percentiles": _percentiles, "histogram": _histograms}
"""The analyses that have a plot of their rows."""
