"""The one step that turns a recording or a frame into named series."""

from __future__ import annotations

import heapq
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import partial
from typing import Any, Final, Generic, NamedTuple, cast

import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.arguments import group_columns, positive_seconds
from foundation_lab.analytics.inputs.calendar_windows import Calendar, first_end_of
from foundation_lab.analytics.inputs.frames import Frame, Rows, Timed, holds_seconds
from foundation_lab.analytics.inputs.rows import (
    are_named_series,
    are_samples,
    measures_of,
    received_by_services,
    refuse_several,
    require_calls,
    rows_text,
)
from foundation_lab.analytics.inputs.runs import AcrossSeeds, Runs, Sweep, for_each_run
from foundation_lab.analytics.inputs.selection import of_client, selects
from foundation_lab.analytics.results.captions import About, about_of, described
from foundation_lab.analytics.series import frame_series, seed_means
from foundation_lab.analytics.series.grid import Grid, max_rows
from foundation_lab.analytics.series.service_series import series_of_services
from foundation_lab.analytics.series.stream_series import series_of_streams
from foundation_lab.analytics.series.windows import round_window
from foundation_lab.analytics.stats.floats import usual_step
from foundation_lab.analytics.streams.streams import Stream, streams_of
from foundation_lab.analytics.utilisation.reading import period_of
from foundation_lab.recording.calls.table import requests_among
from foundation_lab.recording.events import Events
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.recording.manifest.schema import SAMPLE
from foundation_lab.recording.work.kinds import REQUESTS, kind_of_rows
from foundation_lab.stream_metrics.items import Items
from foundation_lab.units.clock import Moment
from foundation_lab.units.formatting import Unit, count_text, nice_width, window_text
from foundation_lab.units.values import NUMBER, PER_SECOND, SECONDS

_IN_MODEL_TIME: Final = {SECONDS: "model time", PER_SECOND: "1/model time"}
"""The units of a SimPy model, which does not say what its unit of time is."""

_ROWS_IN_WINDOW: Final = 5
_MANY_ROWS: Final = 1_000
"""`round_window` wants five rows in each window, and so has all its windows with this many."""

_FEWEST_FILLED: Final = 12
"""The windows in which work should end; a correlation needs ten."""

_PARTS: Final = (1, 2, 5, 10)
"""The parts into which a window is divided at most, so that the table of a burst stays small."""

_MOST_SUBJECTS: Final = 1_000
"""The streams, and likewise the services, of a recording; they give up to a million rows."""

MOST_FOR_PAIRS: Final = 100
"""So many services have about the 500 series that `correlations` compares."""

_MOST_NAMED: Final = 3
"""The streams that a caption lists."""


@selects(rows=("outcome",), values=("start", "end"))
def time_series(
    source: Rows[Frame] | Runs[Frame] | Sweep,
    window: float | str | timedelta | None = None,
    *,
    column: str | Sequence[str] | None = None,
    by: str | Sequence[str] | None = None,
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Convert a run, imported metrics or a dataframe to named time series in long format.

    Each *stream* (the work of one client, queue, protocol or SimPy resource) has four series, with
    names such as "latency of orders":

    - ``rate``: work items started per second
    - ``failures``: the error rate of the work that started in the window
    - ``latency``: the mean duration of the successes among that work
    - ``open work``: the mean number of work items in flight

    Each service has those of the following series that apply to it, also by the calls' start:

    - ``own time``: the mean self time of its successful calls, which excludes downstream calls. In
      a simulation, it also excludes the wait for a worker.
    - ``load``: incoming calls per second
    - ``errors``: the fraction of its calls that did not succeed
    - ``own errors``: the same, excluding calls that failed along with a downstream call or session,
      or that the caller abandoned. This series exists only for services with such calls.
    - ``refusals``: calls rejected per second by a circuit breaker, limiter or pool
    - ``timeouts``: calls abandoned per second because their request or response was lost
    - ``utilisation``, ``queue``: the means from `resource_usage`

    In a run with agent sessions, ``agent messages`` also have an ``own time`` and a ``losses``
    rate. If there are more than 1,000 streams or services, only the busiest are included.

    Each combination of a metric and its labels is also a series: counters are converted to rates
    and histograms to means. A wide dataframe yields one series per numeric column. A long dataframe
    has a `value` column and string columns that identify the series. Rows from `Recording.work`
    yield the series of their streams.

    Args:
        source: A recording, or a polars or pandas dataframe, which may be an earlier result of this
            function. Pass a dict of runs to analyse each one, with its key in a leading `run`
            column. Pass the result of `lab.sweep` to combine its replications into one value with
            the 95 % confidence interval from `low` to `high`.
        window: The window length, in seconds or as a string such as ``"5m"``. Defaults to the
            sampling interval for regularly spaced samples. Otherwise it defaults to a round length
            that yields at most 120 windows, or more if all the work arrives in a burst. With dates,
            windows of a given length count from midnight, as in pandas, and ``"1d"`` is a calendar
            day in the time zone of a dataframe. Files and date strings with an offset use UTC.
        column: The dataframe columns to include. Defaults to all numeric columns except
            identifiers.
        by: The dataframe columns whose values identify a series.
        time: The time column, containing seconds, datetimes, durations or date strings.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only return values at or after this time, such as ``120`` (seconds), ``"2m"`` or
            ``"12:05"``.
        end: Only return values before this time.

    Returns:
        One row per series and window, excluding the warm-up period:

        - `time`: the window start. The last window of a run extends to the end of the run.
        - `series`: the name, made up of the `measure` and the `subject`, if there is one
        - `role`: ``stream``, ``service`` or ``metric``
        - `unit`: ``s``, ``1/s``, ``share``, ``model time``, ``1/model time``, or empty
        - `value`: null if undefined, such as the latency of a window without successes, or if it
          depends on work whose outcome is unknown
        - `count`: the number of requests, calls or samples behind the value

        If the table would be mostly empty windows and far larger than the input, for example
        because of a gap of several months, each metric has rows only for the windows in which it
        was sampled.

    Raises:
        ValueError: If the source contains nothing to measure, a column is missing or not numeric,
            or `window` is not positive.

    Examples:
        >>> from foundation_lab import lab
        >>> table = time_series(lab.run("first_run", until=20), window=10)
        >>> table.filter(role="stream")["series"].unique(maintain_order=True).to_list()
        ['rate of shop', 'failures of shop', 'latency of shop', 'open work of shop']
    """
    del outcome, start, end  # applied by the decorator
    if isinstance(source, Mapping):
        analysis = partial(time_series, window=window, column=column, time=time, client=client)
        return cast("Frame", for_each_run(analysis, source, by))
    if client is not None and not (column is None and by is None and _has_client(source, client)):
        source, client = of_client(source, client, by, time, column), None
    if isinstance(source, Sweep):
        return cast("Frame", _of_sweep(source, window, column=column, by=by, time=time))
    table = series_of(cast("Frame", source), window, column=column, by=by, time=time, client=client)
    timed = table.used_by("time_series", "Series over time")
    timed = replace(timed, about=replace(timed.about, column="value", groups=("series",)))
    return described(timed.converted(table.rows, "time"), timed.about)


@dataclass(frozen=True)
class SeriesTable(Generic[Frame]):
    """Named series with their times in seconds, as analyses take them.

    Attributes:
        rows: The rows of `time_series`. Each series is in time order, and may omit empty windows.
        window: The length of a window.
        basis: What the series rest on, in words: "1,480 requests of web".
        timed: The source, which converts a result back to its library and its times.
    """

    rows: pl.DataFrame
    window: float
    basis: str
    timed: Timed[Frame]

    def aligned(self) -> SeriesTable[Frame]:
        """Return the table with the same windows in each series, widened to fit `max_rows`."""
        rows, window = self.rows, self.window
        labels = rows.select(frame_series.LABELS).unique("series", maintain_order=True)
        while len(labels) * rows["time"].n_unique() > max_rows(len(self.rows)):
            window *= 2
            rows = frame_series.averaged(self.rows, window, cast("float", rows["time"].min()))
        times = rows.select(pl.col("time").unique().sort())
        if len(rows) < len(labels) * len(times):
            padded = labels.join(times, how="cross", maintain_order="left_right")
            values = rows.select("series", "time", "value", "count")
            rows = padded.join(values, on=["series", "time"], how="left", maintain_order="left")
        return replace(self, rows=rows.with_columns(pl.col("count").fill_null(0)), window=window)

    def used_by(self, analysis: str, title: str) -> Timed[Frame]:
        """Return the source as the input of an analysis; its results then know what they are."""
        span = self.rows.select(pl.max("time") - pl.min("time")).item() or 0.0
        windows = f"windows of {self.timed.length_text(self.window)}"
        about = replace(self.timed.about, population=self.basis, windows=windows)
        about = replace(about, analysis=analysis, title=title, rows=f"{self.basis}; {windows}")
        return replace(self.timed, about=replace(about, span=span + self.window))


def series_of(
    source: Rows[Frame],
    window: float | str | timedelta | None = None,
    *,
    column: str | Sequence[str] | None = None,
    by: str | Sequence[str] | None = None,
    time: str = "time",
    client: str | None = None,
) -> SeriesTable[Frame]:
    """Return the series of one source, as for `time_series`; `client` applies only to a run."""
    refuse_several(source)
    length = None if window is None else positive_seconds("window", window)
    if isinstance(source, Events) and column is None and by is None:
        table = _of_recording(source, length, client)
    else:
        require_calls(source)
        table = _of_frame(source, length, column, by, time)
    in_model_time = table.timed.about.in_model_time or _has_model_units(table.rows)
    rows = table.rows
    if in_model_time:
        rows = rows.with_columns(pl.col("unit").replace(_IN_MODEL_TIME))
    about = About(
        start=dataframes.start_of(source),
        backdrop=dataframes.backdrop_of(source),
        in_model_time=in_model_time,
    )
    return replace(table, rows=rows, timed=replace(table.timed, about=about))


def holds_series(source: Any) -> bool:
    """Return whether a source is a set of series rather than of calls or other work.

    These are a result of `time_series`, a recording that has only metrics, and their samples.
    """
    if isinstance(source, Events):
        return SAMPLE in source.counts and not streams_of(source)
    if not dataframes.is_frame(source):
        return False
    return are_named_series(source) or are_samples(dataframes.to_polars(source.head(0)))


class _OfSeed(NamedTuple):
    """The parts of a `SeriesTable` that a sweep's worker sends back."""

    rows: pl.DataFrame
    window: float
    in_model_time: bool
    clock_unit: Unit | None


def _of_seed(run: Any, **options: Any) -> _OfSeed:
    table = series_of(run, **options)
    rows = table.rows.filter(pl.col("time").is_not_null())  # unlike the table, it has no recording
    about = table.timed.about
    return _OfSeed(rows, table.window, about.in_model_time, about.shown_unit)


def _of_sweep(sweep: Sweep, window: float | str | timedelta | None, **options: Any) -> pl.DataFrame:
    repeats = sweep._repeat(partial(_of_seed, window=window, **options))
    length = max(seed.window for seed in repeats.every)
    if any(seed.window != length for seed in repeats.every):  # each run chose its own
        repeats = sweep._repeat(partial(_of_seed, window=length, **options))
    tables = [
        seed_means.combined([seed.rows for seed in by_seed.values()], length)
        for by_seed in repeats.by_setting
    ]
    first = repeats.every[0]
    about = AcrossSeeds(
        "time_series",
        "Series over time",
        f"windows of {window_text(length, in_model_time=first.in_model_time)}",
        column="value",
        groups=("series",),
        main_columns=("time", "series", "unit", "value", "low", "high", "seeds"),
        in_model_time=first.in_model_time,
        clock_unit=first.clock_unit,
        notes=("each value is a mean across seeds, with its 95 % interval",),
    )
    places = [place for place, table in enumerate(tables) for _ in range(len(table))]
    return repeats.result(places, pl.concat(tables), about)


def _has_model_units(rows: pl.DataFrame) -> bool:
    return rows["unit"].is_in(list(_IN_MODEL_TIME.values())).any()


def _has_client(source: object, client: str) -> bool:
    """Return whether a client is a stream, which unlike its rows has the unfinished requests."""
    return isinstance(source, Events) and bool(_streams_of(source, client))


def _streams_of(recording: Events, client: str | None) -> list[Stream]:
    streams = streams_of(recording)
    if client is None:
        return streams
    return [stream for stream in streams if stream.kind == REQUESTS and stream.group == client]


def _of_recording(recording: Events, length: float | None, client: str | None) -> SeriesTable[Any]:
    streams = _streams_of(recording, client)
    if not streams:
        if SAMPLE not in recording.counts:
            require_calls(recording)
        samples = dataframes.with_facts_of(recording, recording.frame(SAMPLE))
        return _of_frame(samples, length, None, None, "time")

    first, last = period_of(recording)
    if np.isinf(last):  # a SimPy model ran until an infinite timeout ended
        last = max(stream.items.start.max() for stream in streams)
    calendar = None if length is None else Calendar.of(recording, length)
    if length is None:
        main = [stream.items for stream in streams if stream.kind.name == streams[0].kind.name]
        length = window_for(main, first, last)
    largest = heapq.nlargest(_MOST_SUBJECTS, streams, key=lambda its: len(its.items))
    busiest = {its.name for its in largest}
    chosen = [stream for stream in streams if stream.name in busiest]
    if calendar is None:
        grid = Grid.over(first, last, length, len(chosen))
    else:
        first_end = first if recording.facts.is_simulated else first_end_of(s.items for s in chosen)
        grid = Grid.on(calendar, first, last, first_end, len(chosen))
    series = list(series_of_streams({stream.name: stream.items for stream in chosen}, grid))
    rows, left_out = grid.rows(series), len(streams) - len(chosen)
    if client is None:
        services = series_of_services(recording, grid, _MOST_SUBJECTS)
        rows = with_imported_metrics(pl.concat([rows, grid.rows(services.series)]), recording, grid)
        left_out += services.left_out

    counted = [f"{len(stream.items):,} {stream.words}" for stream in streams[:_MOST_NAMED]]
    if others := len(streams) - len(counted):
        counted.append(count_text(others, "more stream"))
    if left_out:
        counted.append(f"only the {_MOST_SUBJECTS} busiest streams and services")
    timed: Timed[Any] = Timed.of(dataframes.with_facts_of(recording, rows))
    about = replace(timed.about, in_model_time=has_unknown_unit(recording))
    return SeriesTable(rows, length, ", ".join(counted), replace(timed, about=about))


def with_imported_metrics(rows: pl.DataFrame, recording: Events, grid: Grid) -> pl.DataFrame:
    """Append the metrics that a recording has beside its work to a table of series."""
    if SAMPLE not in recording.counts:
        return rows
    first, last = map(float, grid.edges[[0, -1]])
    values = frame_series.values_of_samples(recording.frame(SAMPLE))
    within = values.filter(pl.col("time").is_between(first, last))
    # Numbering the windows by their edges also suits those that are longer or shorter than usual.
    numbered = within.with_columns(time=grid.numbers(within["time"].to_numpy()).astype(float))
    means = frame_series.averaged(numbered, 1.0, 0.0, len(grid))
    starts = grid.starts[means["time"].cast(pl.Int64).to_numpy()]
    return pl.concat([rows, means.with_columns(time=starts)])


def window_for(
    streams: Sequence[Items], first: float, last: float, *, is_fine: bool = False
) -> float:
    """Return the `round_window` for a period, as if a typical stream were spread over it.

    Work that comes in one burst would fill only a few such windows. It gets shorter ones.

    With `is_fine`, windows need only one piece of work. They suit correlations, because a longer
    window averages away what single items have in common with a cause.
    """
    usual = int(np.median([len(items) for items in streams]))
    rows = int(np.clip(usual * (_ROWS_IN_WINDOW if is_fine else 1), 2, _MANY_ROWS))
    length = round_window(pl.DataFrame({"time": np.linspace(first, last, rows)}))
    ends = np.concatenate([items.end[~items.is_open] for items in streams])
    for part in _PARTS:
        shorter = length if part == 1 else nice_width(length, part)
        filled = pl.Series((ends - first) // shorter).n_unique()
        if filled >= min(_FEWEST_FILLED, len(ends) // 2):
            return shorter
    return length


def _of_frame(
    source: Rows[Frame],
    length: float | None,
    column: str | Sequence[str] | None,
    by: str | Sequence[str] | None,
    time: str,
) -> SeriesTable[Frame]:
    frame = received_by_services(source, by or ())
    timed = Timed.of(frame, time).in_time_order()
    rows = timed.rows
    keys = None if by is None else group_columns(rows, by)
    calendar = None if length is None else Calendar.of(source, length, timed.origin)
    if column is None and {"sequence", "duration", "outcome"} <= set(rows.columns):
        return _of_work(Timed.of(frame, time, "duration"), length, keys, calendar)

    values, basis = values_in(timed, frame, column, keys), rows_text(rows)
    if are_named_series(rows):
        about = about_of(frame)
        basis = basis if about is None else about.population or basis
        if length is None:
            length = usual_step(rows["time"])
    elif column is None and keys is None and are_samples(rows):
        basis = count_text(len(rows), "sample")

    if calendar:
        values = values.with_columns(calendar.all_local(values["time"]))
        means = frame_series.averaged(values, calendar.step, calendar.midnight)
        means = means.with_columns(calendar.all_actual(means["time"]))
        return SeriesTable(means, calendar.step, basis, timed)
    start = None
    if length is None:
        length = frame_series.natural_window(values)
        start = frame_series.start_of_samples(values, length)
    elif are_named_series(rows):
        start = cast("float | None", rows["time"].min())
    return SeriesTable(frame_series.averaged(values, length, start), length, basis, timed)


def values_in(
    timed: Timed[Any], frame: Any, column: str | Sequence[str] | None, keys: list[str] | None
) -> pl.DataFrame:
    """Return the series in a frame of measurements, with a row for each value."""
    rows = timed.rows
    if are_named_series(rows):
        return rows.with_columns(pl.col(frame_series.LABELS).cast(pl.String))
    if column is None and keys is None and are_samples(rows):
        return frame_series.values_of_samples(rows)
    names = measures_in(timed, frame, column, keys or [])
    rows = timed.with_numbers(frame, "column", *names).rows
    units = {name: SECONDS if holds_seconds(rows, frame, name) else NUMBER for name in names}
    keys = frame_series.keys_of(rows, names) if keys is None else keys
    return frame_series.values_of_columns(rows, units, keys)


def measures_in(
    timed: Timed[Any], frame: object, column: str | Sequence[str] | None, keys: Sequence[str]
) -> list[str]:
    """Return the columns that are named, or else all that measure something."""
    if column is not None:
        labels = [column] if isinstance(column, (str, int)) else column
        return [dataframes.column_name(label) for label in labels]
    taken = {timed.name, *keys, *dataframes.index_columns(frame)}
    names = [name for name in measures_of(timed.rows) if name not in taken]
    if not names:
        raise ValueError(
            "The dataframe has no numeric columns other than times and identifiers. Select a "
            "column with column=."
        )
    return names


def _of_work(
    timed: Timed[Frame], length: float | None, keys: list[str] | None, calendar: Calendar | None
) -> SeriesTable[Frame]:
    """Return the streams in rows of a recording's calls or other work."""
    rows = timed.rows
    kind = kind_of_rows(rows)
    if keys is None and kind is None and {"parent", "kind"} <= set(rows.columns):
        outermost = requests_among(rows)
        rows = outermost if len(outermost) else rows
    if keys is None:
        keys = [name for name in ["service" if kind is None else kind.group] if name in rows]
    names = [pl.col(name).cast(pl.String) for name in keys] or [pl.lit(None, pl.String)]
    name = pl.concat_str(names, separator=" ", ignore_nulls=True).replace("", "requests")
    streams = {
        str(key): Items.of_rows(own, is_unsure=own["outcome"].is_null().to_numpy())
        for (key,), own in rows.group_by(name.alias("__name"), maintain_order=True)
    }
    first = min((float(items.start.min()) for items in streams.values()), default=0.0)
    last = max((float(items.end.max()) for items in streams.values()), default=0.0)
    if length is None:
        length = window_for(list(streams.values()), first, last) if streams else 1.0
    if calendar is None:
        grid = Grid.over(max(first, 0.0) // length * length, last, length, len(streams))
    else:  # the rows of a run show that nothing happened from its second 0 to their first one
        first = min(first, max(calendar.first_edge(first), 0.0))
        grid = Grid.on(calendar, first, last, first_end_of(streams.values()), len(streams))
    series = list(series_of_streams(streams, grid))
    return SeriesTable(grid.rows(series), length, rows_text(rows, keys), timed)
