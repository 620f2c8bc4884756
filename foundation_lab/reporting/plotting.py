"""`plot`, which finds the chart for a run, several runs, a result or a dataframe."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import wraps
from typing import Any

from foundation_lab._interface.suggestions import refuse_unknown_keywords
from foundation_lab.analytics.analyses.api import percentiles
from foundation_lab.analytics.inputs.arguments import group_columns
from foundation_lab.analytics.inputs.frames import (
    Timed,
    as_polars,
)
from foundation_lab.analytics.inputs.rows import (
    TAKE_RUNS,
    received_by_services,
    refuse_several,
    unmixed,
)
from foundation_lab.analytics.inputs.runs import require_runs, stacked
from foundation_lab.analytics.objectives.frame import table_behind
from foundation_lab.analytics.plots import streams as stream_plots
from foundation_lab.analytics.plots.frames import frame_chart
from foundation_lab.analytics.plots.objectives import objective_chart
from foundation_lab.analytics.results.captions import About, about_of
from foundation_lab.analytics.run_names import names_in
from foundation_lab.analytics.series.event_series import find_field
from foundation_lab.analytics.series.table import holds_series, time_series
from foundation_lab.analytics.series.windows import round_window
from foundation_lab.analytics.streams.stream_names import is_attribute
from foundation_lab.analytics.toolkit.query import as_names
from foundation_lab.analytics.waterfalls.sequence_rows import chart_of_request
from foundation_lab.analytics.waterfalls.waterfall import waterfall
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.documents.result import Result
from foundation_lab.errors import warn
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.in_code import code_for
from foundation_lab.recording.inputs.ids import full_id
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.reprs import text_of_sample_rate
from foundation_lab.recording.work.kinds import REQUESTS, main_work
from foundation_lab.reporting.over_time.requests import comparison
from foundation_lab.telemetry import events


def _also_for_results(of_data: Callable[..., Chart]) -> Callable[..., Chart]:
    """Let a result draw itself, with arguments of its own."""

    @wraps(of_data)
    def plot(result: Any, *arguments: Any, **options: Any) -> Chart:
        if isinstance(result, Result):
            return result._plotted(*arguments, **options)
        refuse_unknown_keywords(of_data, options)
        return of_data(result, *arguments, **options)

    return plot


@_also_for_results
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
    groups, so it usually needs no other arguments. Plot the result rather than its `frame`, which
    lacks this metadata and may need `column` or `by`.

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
            it has exactly one. An attribute such as ``tenant`` splits each stream of a run.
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
    if isinstance(result, Recording) and _splits_streams(result, series, as_names(by)):
        window = _common_window({"": result}, time)
        return percentiles(result, stream=series, column=column, by=by, window=window)._plotted()
    sample = text_of_sample_rate(dataframes.sample_rate_of(result))
    about = about_of(result) or About()
    if isinstance(result, Recording):
        is_whole = (column, by, time) == (None, None, "time")
        run = result
        result, about = _of_run(run, series, as_names(by), is_whole=is_whole)
        parts: dict[str, Any] = {"run": code_for(run)}
        if by is None:  # or else its lines are groups, and not the run's streams and services
            parts["names"] = names_in(run, with_resources=False)
        about = replace(about, parts={**about.parts, **parts})
    elif not dataframes.is_frame(result):
        refuse_several(result)
        raise TypeError(
            f"Cannot plot an object of type {type(result).__name__}. Pass a run, a result or a "
            "dataframe, or display the object directly."
        )
    if by is not None:
        about = replace(about, groups=tuple(group_columns(as_polars(result)[0], by)))
    about = replace(about, cautions=(*about.cautions, sample or ""))
    if "service" in as_names(by):
        result = received_by_services(result, as_names(by))
    rows = unmixed(result) if isinstance(result, Recording) else result
    return frame_chart(rows, about, column, time)


def _splits_streams(run: Recording, series: Any, by: Sequence[str]) -> bool:
    """Return whether `by` has an attribute of the requests, which then gets a panel per value."""
    if isinstance(series, str) and by and _has_field(run, series):
        return False
    return any(is_attribute(run, str(name), ()) for name in by)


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
        rows, about = stream_plots.field_of_runs(runs, series, as_names(by))
        return frame_chart(rows, about, column, time)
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
        return comparison({str(name): run for name, run in runs.items()})
    require_runs(runs)
    if all(map(holds_series, runs.values())):
        return plot(time_series(runs, column=column, by=by, time=time))
    window = _common_window(runs, time)
    return percentiles(runs, column=column, by=by, time=time, window=window)._plotted()


def _common_window(runs: Mapping[Any, Any], time: str) -> float | str:
    """Return a round window that suits the longest run, in the form that the analyses take."""
    timed = [Timed.of(run, time) for run in runs.values()]
    length = max(round_window(each.rows) for each in timed)
    # A plain number would be read in the time unit that a model declares.
    return length if any(each.about.in_model_time for each in timed) else f"{length}s"


def _has_field(run: object, name: str) -> bool:
    return isinstance(run, Recording) and find_field(run, name) is not None


def _can_be_stacked(result: object) -> bool:
    return dataframes.is_frame(result) and (about_of(result) or About()).analysis in TAKE_RUNS


def _has_mainly_requests(run: object) -> bool:
    if not isinstance(run, Recording) or events.request.Finished.event_name not in run.counts:
        return False
    main = main_work(run)
    return main is not None and main.kind == REQUESTS
