"""Chooses the plot of a dataframe.

A result names its analysis in its `About`. Filtering or converting it loses that, but it keeps its
plot as long as it has the columns that the plot reads. Any other frame is drawn over time.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.analytics.inputs.frames import (
    as_polars,
    default_time,
    has_time,
    holds_seconds,
    time_column,
    time_index,
)
from foundation_lab.analytics.inputs.rows import in_model_time, measures_of
from foundation_lab.analytics.inputs.runs import RUN, AcrossSeeds
from foundation_lab.analytics.plots import series, tables
from foundation_lab.analytics.plots.columns import column_lines, values
from foundation_lab.analytics.plots.service_map import service_map
from foundation_lab.analytics.summaries.frames import TABLE_OF_A_RUN
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.prose import plain, sentences, statements_of
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.frames.dates import dated
from foundation_lab.recording.work.kinds import kind_of_rows
from foundation_lab.units.clock import WallClock

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.analytics.results.captions import About
    from foundation_lab.charts.drawing.chart import Chart

    Plot = Callable[[pl.DataFrame, About], Chart]

_PLOTS: Final[dict[Plot, str]] = {
    series.series_across_seeds: "time series unit value low high seeds",
    series.time_series: "time series subject measure role unit value",
    service_map: "caller service errors",
    tables.means: "time dropped mean low high effective",
    series.heat_map: "time low high count",
    tables.self_times: "kind service self_time",
    tables.events: "sequence time event service cause",
    tables.resource_usage: "resource utilisation mean_queue mean_wait",
    tables.worker_pools: "service utilisation own_work waiting waits_for",
    tables.agent_activity: "agent sent handled dropped",
    tables.messages: "from to outcome sent",
    tables.model_usage: "calls prompt_tokens completion_tokens",
}
"""The columns that each plot needs. Those before them are its groups. The first match counts."""

_STEPS: Final = {"start", "time", "duration", "kind", "service", "outcome", "sequence"}
"""The columns of a critical path. Calls have these and others."""

_TIMES: Final = {"time", "start", "end", "low", "high"}
"""The columns of results in which durations are times since the start."""


_OF_FINDINGS: Final = {"start", "end", "baseline", "value", "outcome"}
"""The columns that the frames of trends and anomalies have."""


def frame_chart(frame: Any, about: About, column: str | None = None, time: str = "time") -> Chart:
    """Return the chart of a frame, with the headline, cautions and scope of its result."""
    chart = _chart(frame, about, column, time)
    notes = [*about.cautions, about.rows, about.scope, *chart.notes]
    chart = replace(chart, title=plain(chart.title), notes=notes)
    # The headline concerns the usual column. No run of a dict is more important than the others.
    if not about.lead or chart.title != plain(about.title) or RUN in about.groups:
        return chart
    notes = [note for note in chart.notes if note != plain(about.lead[0])]
    return replace(chart, finding=about.headline, notes=notes)


def _chart(frame: Any, about: About, column: str | None, time: str) -> Chart:
    rows, _ = as_polars(frame)
    if rows.is_empty():
        reasons = plain(sentences(statements_of(about.notes)))
        return empty_chart(about.title or "Result", reasons or "The result has no rows.")
    if isinstance(about, AcrossSeeds) and about.analysis == "warm_up":
        return series.warm_up(rows, about)
    about = replace(
        about,
        in_model_time=about.in_model_time or in_model_time(frame, rows),
        backdrop=about.backdrop or dataframes.backdrop_of(frame),
    )
    if time == "time" and not has_time(rows) and (index := time_index(rows, frame)):
        rows = rows.rename({index: time})
    if about.start is not None:  # as in the other charts of its recording
        rows = dated(rows, WallClock.of(about.start, about.span), ())
    if about.analysis == TABLE_OF_A_RUN and column is None:
        example = "count" if "count" in rows.columns else rows.columns[-1]
        raise ValueError(f"This table has several metrics. Select one, such as column={example!r}.")
    _require_column(rows, column)
    if column is None and (chart := _own_chart(rows, about)):
        return replace(chart, title=about.title or chart.title)
    if _is_table_of_groups(rows, about):
        metrics = _metrics(rows, about, column)
        return tables.metrics_of_groups(rows, about, _without(metrics, "count"))
    return _over_time(rows, about, column, about.time if time == "time" else time)


def _own_chart(rows: pl.DataFrame, about: About) -> Chart | None:
    """Return the plot of the analysis whose columns a frame has, if any."""
    if about.analysis in {"calls", "journeys"}:
        return None
    if set(rows.columns) - {"operation"} == _STEPS:
        return tables.critical_path(rows, about)
    for plot, columns in _PLOTS.items():
        if set(needed := columns.split()) <= set(rows.columns):
            before = rows.columns[: min(map(rows.columns.index, needed))]
            return plot(rows, replace(about, groups=about.groups or tuple(before)))
    return None


def _is_table_of_groups(rows: pl.DataFrame, about: About) -> bool:
    """Return whether rows are the result of an analysis, with one for each group and no times."""
    if about.analysis == TABLE_OF_A_RUN:  # its times are metrics like the others
        return True
    if not about.analysis or has_time(rows) or about.time in rows.columns:
        return False
    return len(rows) == (rows.n_unique(about.groups) if about.groups else 1)


def _over_time(given: pl.DataFrame, about: About, column: str | None, time: str) -> Chart:
    """Draw the values of calls or other work as dots, and other columns as lines."""
    if time == "time" and column is None and set(given.columns) >= _OF_FINDINGS:
        raise ValueError(
            "The rows of this dataframe are results for different metrics, not values over "
            "time. Plot the result instead of its frame, as in lab.plot(result)."
        )
    if time == "time" and default_time(given, None) not in given.columns:
        raise ValueError(
            "This dataframe has no 'time' column, so it cannot be drawn over time. If it is the "
            "frame of a result, plot the result itself, as in lab.plot(result). Otherwise, pass "
            f"time= with one of {given.columns}."
        )
    times = time_column(given, time)
    lengths = [each for each in given if each.dtype == pl.Duration and each.name not in _TIMES]
    rows = given.with_columns(map(dataframes.in_seconds, lengths)).with_columns(times)
    seconds = [
        *about.seconds,
        *(name for name in given.columns if holds_seconds(given, None, name)),
    ]
    about = replace(about, time=times.name, seconds=seconds)
    is_work = about.analysis in {"calls", "journeys"}
    if not is_work and (set(rows.columns) >= {"parent", *_STEPS} or kind_of_rows(rows)):
        is_work = True
        if not about.groups and rows["service"].n_unique() > 1:
            about = replace(about, groups=("service",))
    if not about.title and not about.groups:
        about = replace(about, groups=_default_groups(rows.drop(times.name)))
    if not is_work:
        chart = column_lines(rows, about, _metrics(rows, about, column))
        return replace(chart, title=about.title) if about.title and column is None else chart
    name = column or about.column or _value_column(_metrics(rows, about, None))
    if name != about.column:
        about = replace(about, title="", column=name, is_seconds=name in seconds)
    chart = values(rows, about)
    return replace(chart, title=about.title or chart.title)


def _default_groups(rows: pl.DataFrame) -> tuple[str, ...]:
    """Return the only column of text, if its values repeat."""
    if {"metric", "labels"} <= set(rows.columns):  # imported samples
        return ("metric", "labels")
    texts = rows.select(pl.col(pl.String, pl.Categorical, pl.Enum))
    return tuple(texts.columns) if texts.width == 1 and texts.n_unique() < len(rows) else ()


def _metrics(rows: pl.DataFrame, about: About, column: str | None) -> list[str]:
    """Return the given column, or else all that are worth drawing."""
    if column is not None:
        return [column]
    others = {about.time, *about.groups, "start", "end", "stale_after"}
    if metrics := [name for name in measures_of(rows) if name not in others]:
        return metrics
    raise ValueError(f"The dataframe has no numeric columns to plot. Columns: {rows.columns}.")


def _without(metrics: Sequence[str], name: str) -> Sequence[str]:
    return [each for each in metrics if each != name] or metrics


def _value_column(metrics: Sequence[str]) -> str:
    usual = [name for name in ("value", "duration") if name in metrics]
    if not usual and len(metrics) > 1:
        raise ValueError(
            f"The dataframe has several numeric columns. Pass column= to select one of {metrics}."
        )
    return (usual or metrics)[0]


def _require_column(rows: pl.DataFrame, column: str | None) -> None:
    if column is not None and column not in rows.columns:
        numeric = [name for name in measures_of(rows) if name not in _TIMES]
        raise ValueError(f"column={column!r} is not in the dataframe. Numeric columns: {numeric}.")
