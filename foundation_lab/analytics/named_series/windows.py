"""Tumbling windows: consecutive time windows of equal length, and what happens in each."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from datetime import timedelta
from fractions import Fraction
from typing import Any, Final, cast

import numpy as np
import polars as pl

from foundation_lab._interface.keywords import either
from foundation_lab.analytics.arguments import (
    group_columns,
    require_columns,
    require_finite_times,
    require_numbers,
    warn_of_mixed_events,
    window_length,
)
from foundation_lab.analytics.calls.call_trees import TREE, incoming
from foundation_lab.analytics.frames import Frame, Rows, Timed
from foundation_lab.analytics.runs import Runs, for_each_run
from foundation_lab.analytics.selection import selects
from foundation_lab.analytics.stats.floats import tolerance, window_numbers
from foundation_lab.analytics.stats.quantiles import (
    VALUE,
    NumberList,
    as_quantiles,
    measured,
    quantiles,
)
from foundation_lab.analytics.subjects import (
    messages_instead,
    service_calls_instead,
    unmixed,
    warn_of_rows,
)
from foundation_lab.clock import Moment
from foundation_lab.formatting import duration_text, share_text
from foundation_lab.quantities import seconds
from foundation_lab.recording import dataframes
from foundation_lab.recording.call_roles import has_role
from foundation_lab.recording.overview import warn_of_sample
from foundation_lab.recording.work.kinds import KINDS, kind_of_rows

_FAR: Final = 100_000
"""Windows begin at time 0, unless this many empty ones would lie before the first event, as they
would with Unix timestamps."""

_MOST_WINDOWS: Final = 120  # as in the charts of recordings
_FEWEST_WINDOWS: Final = 20  # a correlation needs 10 pairs of windows at each lag
_ROWS_IN_WINDOW: Final = 5  # with fewer on average, more than one window in 100 is empty
_NEARLY_WHOLE: Final = 0.9  # share of a window; the rate of a shorter part shows as a fall
_ROUND_WINDOWS: Final = (15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 10_800, 21_600, 86_400)
"""The round lengths from 15 s to a day; all others are 1, 2 or 5 times a power of ten."""


@selects(rows=("client", "outcome"))
def tumbling(
    frame: Rows[Frame] | Runs[Frame],
    window: float | str | timedelta | None = None,
    column: str | None = None,
    by: str | Sequence[str] = (),
    *,
    start: Moment | None = None,
    end: Moment | None = None,
    q: float | NumberList = (0.5, 0.9, 0.99),
    fill: bool = True,
    time: str = "time",
    width: float | str | timedelta | None = None,
    client: str | None = None,
    outcome: str | None = None,
) -> Frame:
    """Count events, and optionally summarise a column, in fixed, non-overlapping time windows.

    Window k covers ``[start + k * window, start + (k + 1) * window)``. Events before `start`, and
    at or after `end`, are ignored. An event that falls short of a boundary only through
    floating-point rounding is treated as being on it.

    If the data has datetimes or the recording has a wall clock, windows of whole days or hours are
    aligned to midnight or the full hour, as in pandas. With a time zone, a day on which the clocks
    change has 23 or 25 hours, unless you pass `start`, which makes every day 24 hours long.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order. Pass a dict of
            runs to analyse each one, with its key in a leading `run` column.
        window: The window length, in seconds or as a string such as ``"5m"``. Defaults to a round
            length that yields at most 120 windows. With this default, a recording is analysed by
            its requests or, when grouped by service, by each service's incoming calls.
        column: The numeric column to summarise. By default rows are only counted, unless `frame` is
            a series.
        by: Columns to group by. By default, all rows form one group.
        start: The start of window 0, in seconds. Defaults to 0, or to the earliest timestamp if the
            data has datetimes and the windows are not whole hours. If the first event is more than
            100,000 windows after 0, it defaults to the start of that event's window. With
            datetimes, `start` and `end` also accept clock times such as ``"12:05"``.
        end: The end of the last window, which may be shorter than the others. Defaults to the end
            of the window that contains the last event.
        q: The quantiles of `column`, between 0 and 1, interpolated as in `percentiles`.
        fill: Whether to include empty windows. If true, every group gets every window, even if it
            has no events between `start` and `end`.
        time: The time column, containing seconds, datetimes, durations or date strings.
        width: An older alias of `window`.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.

    Returns:
        One row per group and window, with groups in order of first appearance and windows in time
        order. The `by` columns are followed by `window` (the index k, Int64), `start` and `end` (of
        the same type as `time`), `count` (Int64) and `rate` (events per second). If you pass
        `column`, its `mean` and percentiles (`p50`, ...) are added, and are null for windows
        without values.

    Raises:
        ValueError: If `window` is not positive, `end` is not after `start`, a column is missing or
            not numeric, `time` contains null or NaN, a quantile is outside 0 to 1, or a `by` column
            clashes with a result column.

    Examples:
        >>> import polars as pl
        >>> calls = pl.DataFrame({"time": [0.0, 1.0, 10.0, 35.0], "duration": [2.0, 4.0, 5.0, 7.0]})
        >>> windows = tumbling(calls, window=10.0, column="duration")
        >>> windows.select("start", "count", "rate", "mean").rows()
        [(0.0, 2, 0.2, 3.0), (10.0, 1, 0.1, 5.0), (20.0, 0, 0.0, None), (30.0, 1, 0.1, 7.0)]
    """
    del client, outcome  # applied by the decorator
    window = either(window=window, width=width)
    if isinstance(frame, Mapping):
        of_runs = for_each_run(
            tumbling,
            frame,
            window,
            column,
            by=by,
            start=start,
            end=end,
            q=q,
            fill=fill,
            time=time,
        )
        return cast("Frame", of_runs)
    frame = service_calls_instead(messages_instead(frame, by, column), by, column)
    chooses = window is None
    timed: Timed[Frame] = Timed.of(
        unmixed(frame, by) if chooses else frame, time, _column_or_series(frame, column)
    )
    length = round_window(timed.rows, by) if chooses else window_length(window)
    timed = timed.on_calendar(length) if start is None else timed
    notes = _of_first_window(timed.start_of_windows(length), length) if start is None else []
    start = timed.start_of_windows(length) if start is None else timed.seconds(start, "start")
    end = timed.seconds(end, "end")
    windows = tumbled(
        timed.rows,
        length,
        timed.column or None,
        by,
        start=start,
        end=end,
        q=as_quantiles(q),
        given=frame,
    )
    windows = timed.with_true_rates(windows)
    windows = windows if fill else windows.filter(pl.col("count") > 0)
    title = "Rate and {} over time" if timed.column else "Rate over time"
    timed = timed.used_by("tumbling", title, group_columns(timed.rows, by), window=length)
    notes += _of_last_window(timed, windows, length) if end is None else []
    return timed.noting(*notes).summary(windows, "start", "end")


def round_window(rows: pl.DataFrame, by: str | Sequence[str] = ()) -> float:
    """Return a round length in seconds that gives at most 120 windows, with several rows in each.

    >>> round_window(pl.DataFrame({"time": range(3600)}))
    30.0
    """
    times = rows["time"].cast(pl.Float64).to_numpy()
    times = times[np.isfinite(times)]
    span = float(np.ptp(times)) if len(times) else 0.0
    if not span:
        return 1.0
    groups = group_columns(rows, by)
    usual = np.median(rows.group_by(groups).agg(__rows=pl.len())["__rows"]) if groups else len(rows)
    least = span / float(np.clip(usual / _ROWS_IN_WINDOW, _FEWEST_WINDOWS, _MOST_WINDOWS))
    if 10 < least <= _ROUND_WINDOWS[-1]:
        return float(next(each for each in _ROUND_WINDOWS if each >= least))
    unit = _ROUND_WINDOWS[-1] if least > 10 else 1
    power = math.floor(math.log10(least / unit))
    lengths = (float(f"{step}e{power}") * unit for step in (1, 2, 5, 10, 20))
    return next(each for each in lengths if each >= least)


def _of_first_window(start: float | None, length: float) -> list[str]:
    """Return a note if the rows begin so late in the first window that its rate is too low."""
    if start is None or length + start >= _NEARLY_WHOLE * length:
        return []
    covered = share_text(round((length + start) / length, 2))
    return [f"the rows cover only {covered} of the first window, so its rate is underestimated"]


def _of_last_window(timed: Timed[Any], windows: pl.DataFrame, length: float) -> list[str]:
    """Return a note if the rows end so early in the last window that its rate may be too low."""
    rows = timed.rows
    if windows.is_empty() or rows.is_empty():
        return []
    first, last = rows.select(first=pl.min("time"), last=pl.max("time")).row(0)
    covered = last - windows["start"].max()
    usual_gap = (last - first) / len(rows)
    if covered + _ROWS_IN_WINDOW * usual_gap >= _NEARLY_WHOLE * length:
        return []
    text = timed.length_text(covered) if timed.about.in_model_time else duration_text(covered)
    return [f"the rows end {text} into the last window, so its rate is underestimated"]


def _column_or_series(frame: Any, column: str | None) -> str | None:
    """Return the column to summarise; without one, a series of numbers or durations itself."""
    if column is not None or (name := dataframes.series_name(frame)) is None:
        return column
    dtype = dataframes.to_polars(frame.head(1)).schema[name]
    is_measured = dtype.is_numeric() or dtype == pl.Duration
    return name if is_measured and name != "time" else None


def tumbled(
    frame: pl.DataFrame,
    width: float,
    column: str | None,
    by: str | Sequence[str],
    *,
    start: float | str | None,
    end: float | str | None,
    q: Sequence[float] | None = None,
    given: object = None,
) -> pl.DataFrame:
    """Return what `tumbling` returns, of a frame with time in seconds; without `q` only means."""
    time = frame["time"].cast(pl.Float64)
    require_finite_times(time)
    summary = [pl.len().alias("count")]  # with a cast, polars takes three times as long
    values = []
    if column is not None:
        require_numbers(frame, "column", column)
        warn_of_mixed_events(frame, column)
        values.append(measured(frame, column))
        summary.append(pl.col(VALUE).mean().alias("mean"))
        summary += [] if q is None else quantiles(values[0], q)
    results = [each.meta.output_name() for each in summary]
    groups = group_columns(
        frame, by, reserved=["window", "start", "end", "rate", *results], given=given
    )
    start = _first_window_start(time, width) if start is None else seconds(start, "start")
    end = None if end is None else seconds(end, "end")
    windows = _windows(time, width, start)
    last = _last_window(windows, width, start, end)
    if end is not None or (len(windows) and windows.min() < 0):  # type: ignore[operator]
        inside = windows.is_between(0, last) & (time < (math.inf if end is None else end))
        windows = windows.set(~inside, None)

    keys = [*groups, "window"]
    rows = frame.select(*groups, windows, *values)
    if groups:
        rows = rows.with_row_index(_FIRST)
        summary.append(pl.col(_FIRST).first())
    counted = rows.group_by("window", *groups).agg(summary)
    grid = pl.select(pl.int_range(last + 1, dtype=pl.Int64).alias("window"))
    if groups:
        found = counted.group_by(groups).agg(pl.col(_FIRST).min()).sort(_FIRST)
        grid = found.select(groups).join(grid, how="cross", maintain_order="left_right")
    left = pl.lit(float(start)) + pl.col("window") * float(width)
    right = pl.lit(float(start)) + (pl.col("window") + 1) * float(width)
    covered = pl.col("end") - pl.col("start")
    is_cut = right - pl.col("end") > width * tolerance(time, width)
    return (
        grid.join(counted, on=keys, how="left", nulls_equal=True, maintain_order="left")
        .with_columns(
            pl.col("count").fill_null(0).cast(pl.Int64),
            start=left,
            end=right if end is None else pl.min_horizontal(right, pl.lit(float(end))),
        )
        .with_columns(rate=pl.col("count") / pl.when(is_cut).then(covered).otherwise(width))
        .select(*keys, "start", "end", "count", "rate", *results[1:])
    )


_FIRST: Final = "__first"


def numbered(time: pl.Series, length: float, start: float | None = None) -> tuple[pl.Series, float]:
    """Return the number of the window of each instant, and the start of window 0."""
    require_finite_times(time)
    start = _first_window_start(time, length) if start is None else start
    return _windows(time, length, start), start


def every_window(windows: pl.Series) -> pl.DataFrame:
    """Return the numbers from the first to the last window, as the column `window`."""
    numbers = windows.to_numpy()
    between = np.arange(numbers.min(), numbers.max() + 1) if len(numbers) else numbers
    return pl.DataFrame({"window": between}, schema={"window": pl.Int64})


def _first_window_start(time: pl.Series, width: float) -> float:
    """Return the start of the first window: 0, unless that lies far before the first event."""
    first = float(time.to_numpy().min()) if len(time) else 0.0
    if first <= _FAR * width:
        return 0.0
    exact = Fraction(str(width))  # the error of the float 0.1 would be multiplied by billions
    return float(math.floor(Fraction(first) / exact + Fraction(tolerance(time, width))) * exact)


def _windows(time: pl.Series, width: float, start: float) -> pl.Series:
    """Return the number of the window of each event; it is negative before the start."""
    if not math.isfinite(start):
        raise ValueError(
            f"start={start!r} is invalid. Expected a finite time in seconds, such as 0.0."
        )
    return window_numbers(time, width, start).cast(pl.Int64).alias("window")


def _last_window(windows: pl.Series, width: float, start: float, end: float | None) -> int:
    if end is not None:
        if not start < end < math.inf:
            raise ValueError(f"end={end!r} must be finite and after start={start!r}.")
        ends = pl.Series([float(start), float(end)])
        return math.ceil((end - start) / width - tolerance(ends, width)) - 1
    last = windows.max()
    return last if isinstance(last, int) and last >= 0 else -1


# -- Alignment of series ---------------------------------------------------------------------------


@selects(rows=("client", "outcome"))
def align(
    frame: Rows[Frame],
    window: float | str | timedelta | None = None,
    column: str | None = None,
    by: str = "service",
    *,
    start: Moment | None = None,
    end: Moment | None = None,
    time: str = "time",
    width: float | str | timedelta | None = None,
    client: str | None = None,
    outcome: str | None = None,
) -> Frame:
    """Resample events to common time windows, with one column per service.

    Args:
        frame: A recording, or a polars or pandas dataframe with the columns `by` and `column`.
        window: The window length, in seconds or as a string such as ``"5m"``. The default is the
            same as in `tumbling`.
        column: The numeric column to average in each window. By default, events are counted.
        by: The column whose values become the result's columns. Rows where it is null are ignored.
        start: The start of the first window, as in `tumbling`.
        end: The end of the last window. Defaults to the end of the window that contains the last
            event.
        time: The time column, containing seconds, datetimes, durations or date strings.
        width: An older alias of `window`.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.

    Returns:
        One row per window, with `time` (the window start, in seconds) and one column per value of
        `by`, in order of first appearance. Empty windows have a count of 0 or a null average.

    Raises:
        ValueError: For the same reasons as `tumbling`, or if a series is named "time".

    Examples:
        >>> import polars as pl
        >>> services = ["db", "api", "db", "db"]
        >>> events = pl.DataFrame({"time": [0.0, 0.5, 1.5, 2.5], "service": services})
        >>> align(events, window=1.0).rows()
        [(0.0, 1, 1), (1.0, 1, 0), (2.0, 1, 0)]
    """
    del client, outcome  # applied by the decorator
    window = either(window=window, width=width)
    frame = service_calls_instead(messages_instead(frame, by, column), by, column)
    chooses = window is None
    timed: Timed[Frame] = Timed.of(
        unmixed(frame, by) if chooses else frame, time, _column_or_series(frame, column)
    )
    length = round_window(timed.rows, by) if chooses else window_length(window)
    timed = timed.on_calendar(length) if start is None else timed
    column, by = timed.column or None, dataframes.column_name(by)
    require_columns(timed.rows, "by", [by])
    known = timed.rows
    if known[by].null_count():
        known = known.filter(pl.col(by).is_not_null())
    start = timed.start_of_windows(length) if start is None else timed.seconds(start, "start")
    end = timed.seconds(end, "end")
    windows = tumbled(known, length, column, by, start=start, end=end, given=frame)
    if (windows[by].cast(pl.String) == "time").any():
        raise ValueError(
            f"by={by!r} contains a series named 'time', which conflicts with the time column. "
            "Rename that series first."
        )
    values = windows.select(
        pl.col(by),
        pl.col("start").alias("time"),
        pl.col("count" if column is None else "mean").alias("value"),
    )
    series = _pivot(values, by)
    title = "Mean of {}" if column else "Count"
    timed = timed.used_by("align", title, [by], window=length)
    return timed.converted(
        series, "time", seconds=series.columns[1:] if timed.about.is_seconds else ()
    )


_PIVOTED: Final = 200
"""The series that are pivoted together: polars reads all rows once for each new column."""


def _pivot(values: pl.DataFrame, by: str) -> pl.DataFrame:
    """Return a column for each series; all have the same windows, and follow each other."""
    rows = max(values["time"].n_unique(), 1) * _PIVOTED
    parts = list(values.iter_slices(rows)) or [values]
    first, *others = (part.pivot(on=by, index="time", values="value") for part in parts)
    return first.hstack([series for part in others for series in part.drop("time")])


# -- Rate, errors and durations of calls -----------------------------------------------------------

_SUCCESS, _LENGTH = "__success", "__length"
_TEXT: Final = (pl.String, pl.Categorical, pl.Enum)


@selects(rows=("client",), values=("start", "end"))
def red_metrics(
    frame: Rows[Frame] | Runs[Frame],
    column: str = "duration",
    window: float | str | timedelta = 60.0,
    by: str | Sequence[str] = (),
    *,
    q: float | NumberList = (0.5, 0.9, 0.99),
    outcome: str = "outcome",
    success: Any = "ok",
    time: str = "time",
    client: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Compute the RED metrics (rate, errors and duration) of calls for each time window.

    Durations include only successful calls, because immediate rejections would make an outage look
    fast. Connection pools are excluded, since `recording.calls` lists only the checkouts that had
    to wait; use `lab.percentiles(run, by="service")` to cover all checkouts. In traces, only
    `incoming` spans are counted unless `by` includes `kind` or `operation`.

    Args:
        frame: A recording, or a polars or pandas dataframe of calls in any order, such as
            `recording.calls`. Pass a dict of runs to analyse each one, with its key in a leading
            `run` column.
        column: The numeric column that contains the duration.
        window: The window length, in seconds or as a string such as ``"5m"``.
        by: Columns to group by, such as ``"service"``. By default, all rows form one group.
        q: The quantiles of the duration, between 0 and 1.
        outcome: The name of the column that contains each call's outcome.
        success: The value in that column that marks a success, such as ``"ok"``, ``True`` or
            ``200``. Any other value, including null, counts as an error.
        time: The time column, containing seconds, datetimes, durations or date strings.
        client: Only include this client's requests.
        start: Only return values at or after this time, such as ``120`` (seconds), ``"2m"`` or
            ``"12:05"``.
        end: Only return values before this time.

    Returns:
        One row per group and window, with the `by` columns, `time` (the window start), `count`,
        `rate` (calls per second), `error_ratio` (null for windows without calls), and the `mean`
        and percentiles (`p50`, ...) of the successful calls' duration.

    Raises:
        ValueError: For the same reasons as `tumbling`.

    Examples:
        >>> import polars as pl
        >>> calls = pl.DataFrame(
        ...     {"time": [0.0, 1.0], "duration": [0.2, 0.0], "outcome": ["ok", "rejected"]}
        ... )
        >>> red_metrics(calls, window=10.0, q=[0.5]).rows()
        [(0.0, 2, 0.2, 0.5, 0.2, 0.2)]
    """
    del client, start, end  # applied by the decorator
    if isinstance(frame, Mapping):
        of_runs = for_each_run(
            red_metrics,
            frame,
            column,
            window,
            by=by,
            q=q,
            outcome=outcome,
            success=success,
            time=time,
        )
        return cast("Frame", of_runs)
    length = window_length(window)
    warn_of_sample(dataframes.sample_rate_of(frame))
    frame = service_calls_instead(messages_instead(frame, by, column), by, column)
    timed = Timed.of(frame, time, column).on_calendar(length)
    column, outcome = timed.column, dataframes.column_name(outcome)
    require_columns(timed.rows, "outcome", [outcome])
    groups = group_columns(timed.rows, by, reserved=["time", "error_ratio"], given=frame)
    start = timed.start_of_windows(length)
    calls = _without_pools(timed.rows)
    is_trace = {*TREE} <= {*calls.columns} and calls.schema["kind"] in _TEXT
    if is_trace and not {"kind", "operation"} & {*groups}:
        calls = incoming(calls)
    is_success = _equal(calls[outcome], success)
    warnings = () if "service" in groups and len(calls) else warn_of_rows(frame, groups)
    timed = timed.of_rows(calls).used_by(
        "red_metrics", "Rate, errors and {}", groups, window=length
    )
    timed = timed.noting(*_of_first_window(start, length))
    rows = calls.select("time", *groups, pl.col(column).alias(_LENGTH)).with_columns(
        is_success.cast(pl.Float64).alias(_SUCCESS)
    )
    ratios = tumbled(rows, length, _SUCCESS, groups, start=start, end=None, given=frame)
    rows = rows.with_columns(pl.when(is_success).then(_LENGTH).alias(_LENGTH))
    lengths = tumbled(
        rows, length, _LENGTH, groups, start=start, end=None, q=as_quantiles(q), given=frame
    )
    summaries = lengths.columns[lengths.columns.index("mean") :]
    result = (
        timed.with_true_rates(ratios)
        .select(
            *groups,
            pl.col("start").alias("time"),
            "count",
            "rate",
            (1 - pl.col("mean")).alias("error_ratio"),
        )
        .hstack(lengths.select(summaries))
    )
    notes = [*warnings, *_of_last_window(timed, ratios, length)]
    if not is_success.all():
        kind = kind_of_rows(calls)
        notes.append(f"durations cover only successful {kind.plural if kind else 'calls'}")
    elif (kind := kind_of_rows(calls)) and kind.name not in KINDS:
        notes.append(
            "a custom event counts as failed only if its `error` or `outcome` field indicates a "
            "failure"
        )
    return timed.noting(*notes).summary(result, "time")


def _without_pools(calls: pl.DataFrame) -> pl.DataFrame:
    """Return the calls of a recording without the waits for connections, unless all are such."""
    if calls.schema.get("kind") not in _TEXT or "parent" not in calls.columns:
        return calls
    is_wait = calls.select(has_role("gate")).to_series()
    return calls.filter(~is_wait) if is_wait.any() and not is_wait.all() else calls


def _equal(outcomes: pl.Series, success: Any) -> pl.Series:
    """Return whether each outcome is the one of a success; refuse outcomes of another type."""
    if outcomes.dtype != pl.Null and (outcomes.dtype in _TEXT) != isinstance(success, str):
        raise ValueError(
            f"success={success!r} cannot be compared with column {outcomes.name!r} of type "
            f"{outcomes.dtype}. Pass the value that marks a successful call, such as "
            f"{outcomes.drop_nulls().first()!r}."
        )
    is_success: pl.Series = outcomes.eq_missing(success)
    return is_success
