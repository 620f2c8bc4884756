"""Moving averages: over a trailing window, and exponentially weighted."""

from __future__ import annotations

import math
from collections.abc import Sequence
from datetime import timedelta
from typing import Literal

import polars as pl

from foundation_lab.analytics.arguments import (
    group_columns,
    positive_seconds,
    require_count,
    require_unused_names,
)
from foundation_lab.analytics.frames import Frame, Rows, Timed, per_group
from foundation_lab.analytics.selection import selects_values
from foundation_lab.analytics.stats.floats import tick_count, ticks
from foundation_lab.analytics.subjects import messages_instead
from foundation_lab.clock import Moment
from foundation_lab.formatting import count_text

_TICK = "__tick"


@selects_values
def moving_average(
    frame: Rows[Frame],
    column: str = "duration",
    window: float | str | timedelta = 60.0,
    by: str | Sequence[str] = (),
    *,
    unit: Literal["seconds", "rows"] = "seconds",
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Compute the moving average of a column over a trailing window.

    With ``unit="seconds"``, the average at time t covers the rows in (t - window, t], so rows with
    the same timestamp have the same average. With ``unit="rows"``, it covers the current row and up
    to `window` - 1 preceding rows.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order. The result is
            sorted by time if any group is out of order.
        column: The numeric column to average. Null and NaN values are ignored.
        window: The window length, in `unit` or as a string such as ``"5m"``.
        by: Columns to group by. Each group is averaged separately.
        unit: The unit of `window`.
        time: The time column, containing seconds, datetimes, durations or date strings.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only return values at or after this time, such as ``120`` (seconds), ``"2m"`` or
            ``"12:05"``.
        end: Only return values before this time.

    Returns:
        The input rows with an additional Float64 column `moving_average`, in the unit of `column`.
        It is null where the window contains no value.

    Raises:
        ValueError: If `window` is not positive (or not a whole number of rows), `unit` is unknown,
            a column is missing or not numeric, or a timestamp is missing.

    Examples:
        >>> import polars as pl
        >>> load = pl.DataFrame({"time": [0.0, 5.0, 10.0], "queue": [1, 3, 8]})
        >>> moving_average(load, "queue", window=10.0)["moving_average"].to_list()
        [1.0, 2.0, 5.5]
    """
    del client, outcome, start, end  # applied by the decorator
    frame = messages_instead(frame, by, column)
    timed = Timed.of(frame, time, column)
    column = timed.column
    rows = timed.rows
    require_unused_names(rows, ["moving_average"], frame)
    groups = group_columns(rows, by)
    rows = timed.in_time_order(groups).rows
    window = positive_seconds("window", window)
    values = pl.col(column).cast(pl.Float64).fill_nan(None)
    if unit == "seconds":
        rows = rows.with_columns(ticks(rows["time"]).alias(_TICK))
        average = values.rolling_mean_by(_TICK, f"{tick_count('window', window)}i", closed="right")
    elif unit == "rows":
        if window != int(window):
            raise ValueError(f"window={window!r} must be an integer when unit='rows'.")
        require_count("window", int(window), least=1)
        average = values.rolling_mean(int(window), min_samples=1)
    else:
        raise ValueError(f"unit={unit!r} is invalid. Expected 'seconds' or 'rows'.")
    rows = rows.with_columns(per_group(average, groups).alias("moving_average"))
    length = timed.length_text(window) if unit == "seconds" else count_text(int(window), "row")
    timed = timed.used_by("moving_average", f"Moving average of {{}} over {length}", groups)
    return timed.restored(rows.drop(_TICK, strict=False), "moving_average")


@selects_values
def ewma(
    frame: Rows[Frame],
    column: str = "duration",
    half_life: float | str | timedelta = 60.0,
    by: str | Sequence[str] = (),
    *,
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Compute the exponentially weighted moving average (EWMA) of a column.

    The average at time t is ``sum(w * x) / sum(w)`` over all rows up to t, with
    ``w = 2 ** -(age / half_life)``. Age is measured in elapsed time rather than rows, so
    irregularly spaced samples are weighted correctly and rows with the same timestamp have equal
    weight. A row with a null, NaN or infinite value repeats the previous average.

    The time-based decay follows Eckner, "Algorithms for Unevenly Spaced Time Series: Moving
    Averages and Other Rolling Operators" (2019). Dividing by the sum of the weights prevents the
    first value from being overweighted.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order. The result is
            sorted by time if any group is out of order.
        column: The numeric column to average.
        half_life: The time it takes a weight to halve, in seconds or as a string such as ``"5m"``.
        by: Columns to group by. Each group is averaged separately.
        time: The time column, containing seconds, datetimes, durations or date strings.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only return values at or after this time, such as ``120`` (seconds), ``"2m"`` or
            ``"12:05"``.
        end: Only return values before this time.

    Returns:
        The input rows with an additional Float64 column `ewma`, in the unit of `column`. It is null
        before the first value.

    Raises:
        ValueError: If `half_life` is not positive, a column is missing or not numeric, or a
            timestamp is missing.

    Examples:
        The first value is one half-life old, so the weights are 1 and 2: (0 * 1 + 9 * 2) / 3 = 6.

        >>> import polars as pl
        >>> load = pl.DataFrame({"time": [0.0, 10.0], "queue": [0.0, 9.0]})
        >>> ewma(load, "queue", half_life=10.0)["ewma"].to_list()
        [0.0, 6.0]
    """
    del client, outcome, start, end  # applied by the decorator
    half = positive_seconds("half_life", half_life)
    frame = messages_instead(frame, by, column)
    timed = Timed.of(frame, time, column)
    column = timed.column
    rows = timed.rows
    require_unused_names(rows, ["ewma"], frame)
    groups = group_columns(rows, by)
    rows = timed.in_time_order(groups).rows

    def decayed(series: Sequence[pl.Series]) -> pl.Series:
        times, values = series
        return pl.Series(
            _decayed_averages(times.to_list(), values.to_list(), half), dtype=pl.Float64
        )

    inputs = [pl.col("time").cast(pl.Float64), pl.col(column).cast(pl.Float64).fill_nan(None)]
    average = pl.map_batches(inputs, decayed, return_dtype=pl.Float64)
    title = f"Weighted average of {{}} (half-life {timed.length_text(half)})"
    rows = rows.with_columns(per_group(average, groups).alias("ewma"))
    return timed.used_by("ewma", title, groups).restored(rows, "ewma")


def _decayed_averages(
    times: Sequence[float], values: Sequence[float | None], half_life: float
) -> list[float | None]:
    averages: list[float | None] = []
    average = None
    weight = 0.0
    before = -math.inf
    for time, value in zip(times, values, strict=True):
        weight *= 2.0 ** ((before - time) / half_life)
        before = time
        if value is not None and math.isfinite(value):
            weight += 1.0
            average = value if average is None else average + (value - average) / weight
        averages.append(average)
    return averages
