"""The plots of the `lab` analyses: metrics over time, or a row for each subject."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.analytics.display import About, described, statistics_of
from foundation_lab.analytics.explore.survey import ROW_UNIT
from foundation_lab.analytics.explore.wording.phrases import column_label
from foundation_lab.analytics.plots import distribution_plots
from foundation_lab.analytics.plots.analysis_curves import curve_chart
from foundation_lab.analytics.plots.breakdown_plot import breakdown_chart
from foundation_lab.analytics.plots.histogram_plot import histogram_chart
from foundation_lab.analytics.plots.tables import figures_of_groups
from foundation_lab.analytics.plots.window_plot import window_chart
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.errors import warn_without_failing
from foundation_lab.measures.open_figures import AT_LEAST, AT_MOST, GAPS
from foundation_lab.prose import plain
from foundation_lab.units.values import NUMBER, SECONDS, SHARE, TEXT

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.explore.result import Analysis, PlotData
    from foundation_lab.charts.drawing.chart import Chart


def analysis_chart(result: Analysis, names: Sequence[str] = ()) -> Chart:
    """Return the chart of a result, with its headline as the title.

    `names` selects metrics or streams of a result with windows. The headline may concern others,
    so it is then left out.
    """
    data, card = result._plot, result._card.without_advice()
    has_numbers = len(result.frame) > 0 and any(unit != TEXT for _, unit in data.columns)
    finding = plain(card.headline).removesuffix(".")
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
    elif data.analysis == "histogram" and len(result.frame):
        chart = histogram_chart(result.frame, data)
    elif data.analysis == "percentiles" and len(result.frame):
        chart = _percentiles(result.frame, data)
    elif data.analysis == "breakdown" and len(result.frame):
        chart = breakdown_chart(result.frame, data)
    elif result.outcome is None and has_numbers:
        chart = _bars(result.frame, data)
    else:
        chart = empty_chart(data.title, "There are no values to plot.")
    if data.curves and data.quantity:  # a series has no quantity, and its samples no duration
        chart = chart.dated_by("start")
    scope = card.footer
    notes = tuple(filter(None, map(plain, [*card.cautions, *scope, *chart.notes, *_notes(result)])))
    return replace(chart, title=data.title, finding=finding, notes=notes)


def _notes(result: Analysis) -> list[str]:
    analysis, frame = result._plot.analysis, result.frame
    if analysis == "anomalies" and "throughput" in frame["metric"]:
        return ["throughput is dated by the end of the work"]
    if not any(name.endswith(AT_LEAST) for name in frame.columns):
        return []
    if analysis == "percentiles":
        return ["where outcomes are unknown, the lower bound is drawn"]
    return [GAPS] if analysis == "percentiles_over_time" else []


def _percentiles(frame: pl.DataFrame, data: PlotData) -> Chart:
    in_model_time = data.scope.write.in_model_time
    values = frame[:, frame.columns.index("count") :]
    values = values.with_columns(
        pl.coalesce(name, name + AT_LEAST) for name in values.columns if name + AT_LEAST in values
    ).drop(pl.selectors.ends_with(AT_LEAST, AT_MOST))
    rows = values.select(pl.Series("name", data.names), "count", *statistics_of(values))

    def about(unit: str, column: str) -> About:
        is_seconds = unit == SECONDS and not in_model_time
        return About("percentiles", column=column, is_seconds=is_seconds)

    if "error_rate" in values.columns:
        shared = replace(about(data.units[0], data.quantity), groups=("name",))
        return distribution_plots.percentiles(rows, shared)
    return distribution_plots.percentiles_of_series(
        {
            name: described(rows[place].drop("name"), about(unit, "value"))
            for place, (name, unit) in enumerate(zip(data.names, data.units, strict=True))
        }
    )


def _bars(frame: pl.DataFrame, data: PlotData) -> Chart:
    """Draw a descriptive analysis that has no plot of its own, with a panel for each column."""
    row_unit = data.units[0] if len(set(data.units)) == 1 else NUMBER
    columns, seconds = [pl.Series("_subject", data.names)], []
    for name, declared in data.columns:
        label, unit = column_label(name), row_unit if declared == ROW_UNIT else declared
        if unit == SHARE:
            columns.append((100 * frame[name]).alias(f"{label} (%)"))
        else:
            columns.append(frame[name].alias(label))
        if unit == SECONDS and not data.scope.write.in_model_time:
            seconds.append(label)
    about = About(groups=("_subject",), seconds=seconds)
    return figures_of_groups(pl.DataFrame(columns), about, None)
