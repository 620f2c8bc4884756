"""`plot`, which chooses and builds the chart for an analysis result.

A result describes itself in its `About`. For a frame without one, because it was filtered or comes
from elsewhere, `inference` derives it from the column names.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

import polars as pl

from foundation_lab.alerting.charts import alert_history
from foundation_lab.alerting.history import AlertHistory
from foundation_lab.analytics import Changes
from foundation_lab.analytics.analyses.api import percentiles
from foundation_lab.analytics.arguments import group_columns
from foundation_lab.analytics.display import About, about_of
from foundation_lab.analytics.explore.result import Analysis
from foundation_lab.analytics.frames import (
    Timed,
    as_polars,
    has_time,
    holds_seconds,
    time_column,
    time_index,
)
from foundation_lab.analytics.named_series.event_series import find_field
from foundation_lab.analytics.named_series.table import holds_series, time_series
from foundation_lab.analytics.named_series.windows import round_window
from foundation_lab.analytics.objectives.frame import table_behind
from foundation_lab.analytics.plots import (
    changes as change_plots,
    columns as series_plots,
    distribution_plots,
    inference,
    relation_plots,
    seed_plots,
    series as named_series_plots,
    service_map,
    streams as stream_plots,
    tables as usage_plots,
)
from foundation_lab.analytics.plots.analyses import analysis_chart
from foundation_lab.analytics.plots.objectives import objective_chart
from foundation_lab.analytics.plots.parts import uncovered
from foundation_lab.analytics.run_tables.frames import TABLE_OF_A_RUN
from foundation_lab.analytics.runs import RUN, AcrossSeeds, require_runs, stacked
from foundation_lab.analytics.subjects import TAKE_RUNS, in_model_time, refuse_several, unmixed
from foundation_lab.analytics.traces.ids import full_id
from foundation_lab.analytics.traces.sequence_rows import chart_of_request
from foundation_lab.analytics.traces.waterfall import waterfall
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.marks import Points
from foundation_lab.errors import warn
from foundation_lab.experiments.impact.chart import impact_chart
from foundation_lab.experiments.impact.result import Impact
from foundation_lab.prose import plain, sentences, statements_of
from foundation_lab.recording import dataframes
from foundation_lab.recording.dates import dated
from foundation_lab.recording.overview import text_of_sample_rate
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import REQUESTS, main_work
from foundation_lab.reporting.recording_charts.comparison import comparison
from foundation_lab.telemetry import events
from foundation_lab.units.clock import Clock

_OF_RESULTS: Final[dict[type, Callable[[Any], Chart]]] = {
    AlertHistory: alert_history,
    Changes: change_plots.changes,
    Impact: impact_chart,
}
"""The figures of results that need no further arguments."""

_OF_TABLES: Final[dict[str, Callable[[pl.DataFrame, About], Chart]]] = {
    "agent_activity": usage_plots.agent_activity,
    "critical_path": relation_plots.critical_path,
    "events": relation_plots.events,
    "heat_map": distribution_plots.heat_map,
    "messages": usage_plots.messages,
    "model_usage": usage_plots.model_usage,
    "resource_usage": usage_plots.resource_usage,
    "self_times": relation_plots.self_times,
    "service_map": service_map.service_map,
    "steady_state": distribution_plots.means,
    "time_series": named_series_plots.time_series,
    "worker_pools": usage_plots.worker_pools,
}
"""The figures of results whose columns are fixed, by analysis. Other tables are drawn as bars."""


_OF_VALUES: Final = {"calls", "journeys"}
"""The results whose figure shows the values of one column. All other frames are drawn as lines."""

_TIMES: Final = {"time", "start", "end", "low", "high"}
"""The columns of results in which durations are times since the start."""


def plot(
    result: Any,
    series: str | Sequence[str] | None = None,
    column: str | None = None,
    *,
    by: str | Sequence[str] | None = None,
    time: str = "time",
    title: str | None = None,
    request: str | int | None = None,
    journey: bool = False,
) -> Chart:
    """Plot a recording, an analysis result or a time series.

    The chart type is chosen to suit the data. An analysis result carries its column, unit and
    groups, so it usually needs no other arguments. A frame derived from a result loses this
    metadata, and may need `column` or `by`.

    Args:
        result: A recording, the path of a saved run or a log, any result of `lab`, or a frame from
            `analytics`. Other polars or pandas frames and series are drawn as lines. A dict of
            recordings compares their rates and latencies over time, and a dict of results is drawn
            like the result for a dict of runs.
        series: For a recording, the name of a single stream or service to plot. For a recording or
            a dict of them, an event field such as ``"gpu.batch.size"``. For `lab.percentiles`
            with windows, the metrics or streams to draw.
        column: The analysed column. Required if there are several numeric columns and none is named
            `value` or `duration`. For a result with one row per window, the column to plot.
        by: Columns to group by, with one line per group. Defaults to the frame's string column, if
            it has exactly one.
        time: Name of the time column.
        title: Chart title. The default title states the main finding, which moves to the subtitle
            if you set your own.
        request: For a recording, the correlation id of a request to draw as a waterfall, or the id
            of a session to draw as a sequence diagram.
        journey: Whether the waterfall of `request` continues through queues to the last consumer.
            Without `request`, the slowest journey is drawn.

    Returns:
        A chart, which `lab.plot` and `charts.plot` return as a plotly figure.

    Raises:
        ValueError: If a column is unknown or ambiguous.
        UnknownName: If the recording has no stream or service with that name.
        TypeError: If `result` is neither a frame nor a result that can be plotted.

    Examples:
        >>> from foundation_lab import lab
        >>> recording = lab.run("first_run", until=1)
        >>> figure = lab.plot(lab.percentiles(recording, by="service"), title="Latency")
        >>> figure.layout.title.text
        'Latency'
        >>> figure = lab.plot(recording, "shop")  # one stream over time
    """
    column = None if column is None else dataframes.column_name(column)
    if request is not None or journey:
        chart = _of_request(result, request, journey=journey)
    elif series is None and column is None and (objectives := table_behind(result)):
        table, is_whole = objectives
        chart = objective_chart(table, is_whole=is_whole)
    else:
        chart = _of_anything(result, series, column, by, time)
    return chart.retitled(title)


def _of_request(recording: object, request: Any, *, journey: bool) -> Chart:
    if not isinstance(recording, Recording):
        argument = "journey=True" if request is None else f"request={request!r}"
        raise TypeError(f"{argument} needs a recording, got {type(recording).__name__}.")
    if journey:
        return waterfall(recording, request, journey=True)
    request = full_id(recording, request)
    has_messages = events.coordination.MessageSent.event_name in recording.counts
    if has_messages and request not in recording.calls["correlation_id"]:
        return chart_of_request(recording, request)
    return waterfall(recording, request)


def _of_anything(
    result: Any, series: Any, column: str | None, by: str | Sequence[str] | None, time: str
) -> Chart:
    if isinstance(result, Mapping):
        return _of_runs(result, series, column, by, time)
    if isinstance(result, Analysis):
        names = _names(series) if isinstance(series, str | list) else ()
        return analysis_chart(result, [*names, *_names(column)])
    # Naming the class would load the add-on for every plot.
    add_on = sys.modules.get("foundation_lab.investigation")
    if add_on is not None and isinstance(result, add_on.Investigation):
        return result._chart()
    for kind, draw in _OF_RESULTS.items():
        if isinstance(result, kind):
            return draw(result)
    sample = text_of_sample_rate(dataframes.sample_rate_of(result))
    about = about_of(result) or About()
    if isinstance(result, Recording):
        is_whole = (column, by, time) == (None, None, "time")
        result, about = _of_run(result, series, _names(by), is_whole=is_whole)
    if dataframes.is_frame(result) or isinstance(result, Recording):
        if by is not None:
            about = replace(about, groups=tuple(group_columns(as_polars(result)[0], by)))
        rows = unmixed(result) if isinstance(result, Recording) else result
        chart = _of_frame(rows, about, column, time)
    else:
        refuse_several(result)
        raise TypeError(
            f"Cannot plot an object of type {type(result).__name__}. Pass a run, a result or a "
            "dataframe, or display the object directly."
        )
    notes = (*about.cautions, sample or "", about.rows, about.scope, *chart.notes)
    chart = _with_headline(replace(chart, notes=notes), about)
    return replace(chart, title=plain(chart.title))


def _with_headline(chart: Chart, about: About) -> Chart:
    """Return a chart with the headline of its result, unless it shows another column.

    No run of a dict is more important than the others, so their charts get none.
    """
    if not about.lead or chart.title != about.title or RUN in about.groups:
        return chart
    notes = [note for note in chart.notes if note != plain(about.lead[0])]
    return replace(chart, finding=about.headline.removesuffix("."), notes=notes)


def _of_run(run: Recording, series: Any, by: Sequence[str], *, is_whole: bool) -> tuple[Any, About]:
    """Return the rows that a figure shows of a run; the run itself stands for its main work."""
    if isinstance(series, Recording):
        warn(
            "Only the first run is drawn. To plot both, pass {'before': first, 'after': second}.",
            UserWarning,
        )
    if isinstance(series, str):
        return stream_plots.series_named(run, series, by)
    if holds_series(run):
        metrics = time_series(run)
        return metrics, about_of(metrics) or About()
    return (is_whole and stream_plots.work_of_streams(run)) or (run, About())


def _of_runs(
    runs: Mapping[Any, Any],
    series: Any,
    column: str | None,
    by: str | Sequence[str] | None,
    time: str,
) -> Chart:
    """Return the figure of several runs, or of a result for each."""
    if isinstance(series, str) and any(_has_field(run, series) for run in runs.values()):
        rows, about = stream_plots.field_of_runs(runs, series, _names(by))
        chart = _of_frame(rows, about, column, time)
        return replace(chart, notes=(*about.cautions, *chart.notes))
    if isinstance(series, str):
        warn(
            f"series={series!r} is ignored: for a dict of runs, it must name an event field",
            UserWarning,
        )
    if runs and all(map(_can_be_stacked, runs.values())):
        return plot(stacked(runs), column=column, time=time)
    if any(about and about.analysis != "calls" for about in map(about_of, runs.values())):
        raise TypeError(
            "These results cannot be combined in one plot. Plot them separately, or pass the dict "
            "of runs to an analysis such as lab.percentiles."
        )
    if runs and all(map(_has_mainly_requests, runs.values())) and column is None and by is None:
        return uncovered(comparison({str(name): run for name, run in runs.items()}))
    require_runs(runs)
    if all(map(holds_series, runs.values())):
        return plot(time_series(runs, column=column, by=by, time=time))
    window = _common_window(runs, time)
    return analysis_chart(percentiles(runs, column=column, by=by, time=time, window=window))


def _common_window(runs: Mapping[Any, Any], time: str) -> float | str:
    """Return a round window that suits the longest run, in the form that the analyses take."""
    timed = [Timed.of(run, time) for run in runs.values()]
    length = max(round_window(each.rows) for each in timed)
    # A plain number would be read in the time unit that a model declares.
    return length if any(each.about.in_model_time for each in timed) else f"{length}s"


def _has_field(run: object, name: str) -> bool:
    return isinstance(run, Recording) and find_field(run, name) is not None


def _names(by: str | Sequence[str] | None) -> Sequence[str]:
    return [by] if isinstance(by, str) else by or ()


def _can_be_stacked(result: object) -> bool:
    return dataframes.is_frame(result) and (about_of(result) or About()).analysis in TAKE_RUNS


def _has_mainly_requests(run: object) -> bool:
    if not isinstance(run, Recording) or events.request.Finished.event_name not in run.counts:
        return False
    main = main_work(run)
    return main is not None and main.kind == REQUESTS


def _of_frame(result: Any, about: About, column: str | None, time: str) -> Chart:
    rows, _ = as_polars(result)
    if isinstance(about, AcrossSeeds):
        return seed_plots.plot(rows, about)
    if column is None and seed_plots.are_series(rows):
        return seed_plots.series(rows)
    backdrop = about.backdrop or dataframes.backdrop_of(result)
    is_unitless = about.in_model_time or in_model_time(result, rows)
    about = replace(about, in_model_time=is_unitless, backdrop=backdrop)
    if rows.is_empty():
        return _without_values(about, "The result has no rows.")
    if time == "time" and not has_time(rows) and (index := time_index(rows, result)):
        rows = rows.rename({index: time})
    rows = _dated(rows, about)
    has_own_plot = about.analysis in {*_OF_TABLES, *_OF_VALUES}
    is_plain_table = not has_own_plot and _is_table_of_groups(rows, about)
    if not has_own_plot and not is_plain_table:
        about = inference.about_rows(rows, about)
    _require_one_figure(rows, about, column)
    if is_plain_table:
        chart = _titled(usage_plots.figures_of_groups(rows, about, column), about)
    elif about.analysis in _OF_TABLES and column not in rows.columns:
        chart = _titled(_OF_TABLES[about.analysis](rows, about), about)
    else:
        chart = _over_time(rows, about, column, about.time if time == "time" else time)
    if about.title and _is_blank(chart):
        return _without_values(about, "The result has no values.")
    return uncovered(chart)


def _require_one_figure(rows: pl.DataFrame, about: About, column: str | None) -> None:
    """Refuse to draw a whole table of a run, which has a dozen figures."""
    if about.analysis == TABLE_OF_A_RUN and column is None:
        example = "count" if "count" in rows.columns else rows.columns[-1]
        raise ValueError(f"This table has several metrics. Select one, such as column={example!r}.")


def _is_table_of_groups(rows: pl.DataFrame, about: About) -> bool:
    """Return whether rows are the result of an analysis, with one for each group and no times."""
    if about.analysis == TABLE_OF_A_RUN:  # its times are figures like the others
        return True
    if not about.analysis or has_time(rows) or about.time in rows.columns:
        return False
    return len(rows) == (rows.n_unique(about.groups) if about.groups else 1)


def _is_blank(chart: Chart) -> bool:
    """Return whether a chart of estimates has none, as that of an analysis without values."""
    return all(
        isinstance(mark, Points) and not pl.Series(mark.x, nan_to_null=True).count()
        for mark in chart.marks
    )


def _without_values(about: About, otherwise: str) -> Chart:
    """Return an empty chart with the notes that explain it."""
    reasons = plain(sentences(statements_of(about.notes)))
    return empty_chart(about.title or "Result", reasons or otherwise)


def _over_time(given: pl.DataFrame, about: About, column: str | None, time: str) -> Chart:
    rows, at = _timed(given, time if dataframes.column_name(time) in given.columns else "time")
    about = replace(about, time=at)
    if not about.title and not about.groups:
        about = replace(about, groups=inference.groups(rows, at))
    if about.analysis not in _OF_VALUES:
        shown = inference.measures(rows, about) if column is None else [column]
        inference.require_measures(rows, shown)
        chart = series_plots.lines(rows, about, shown)
        return _titled(chart, about) if column is None else chart
    if column != about.column and (column or not about.column):
        column = inference.value_column(rows, at, column)
        is_seconds = column in about.seconds or holds_seconds(given, None, column)
        about = replace(about, title="", column=column, is_seconds=is_seconds)
    return _titled(series_plots.values(rows, about), about)


def _dated(rows: pl.DataFrame, about: About) -> pl.DataFrame:
    """Return rows of a recording with the times of its wall clock, as its other charts have."""
    if about.start is None:
        return rows
    return dated(rows, Clock.of(about.start, about.span), ())


def _titled(chart: Chart, about: About) -> Chart:
    return replace(chart, title=about.title or chart.title)


def _timed(frame: Any, time: str) -> tuple[pl.DataFrame, str]:
    """Return a frame with dates for text and seconds for durations, and its time column."""
    rows, _ = as_polars(frame)
    times = time_column(rows, time, frame)
    lengths = [each for each in rows if each.dtype == pl.Duration and each.name not in _TIMES]
    return rows.with_columns(map(dataframes.in_seconds, lengths)).with_columns(times), times.name
