"""Moving averages: over a trailing window, and exponentially weighted."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Literal, Unpack

import polars as pl

from foundation_lab.analytics.arguments import (
    group_columns,
    positive_seconds,
    require_count,
    require_unused_names,
)
from foundation_lab.analytics.floats import tick_count, ticks
from foundation_lab.analytics.frames import Frame, Rows, Timed, per_group
from foundation_lab.analytics.selection import Selection, selects_values
from foundation_lab.analytics.subjects import messages_instead
from foundation_lab.formatting import count_text

_TICK = "__tick"


@selects_values
def moving_average(
    frame: Rows[Frame],
    column: str = "duration",
    window: float | str = 60.0,
    by: str | Sequence[str] = (),
    *,
    unit: Literal["seconds", "rows"] = "seconds",
    time: str = "time",
    **_: Unpack[Selection],
) -> Frame:
    """Return the frame with the average of a column over a trailing window.

    With unit "seconds", the average at time t covers the rows in (t - window, t], so rows at the
    same instant have the same average. With unit "rows", it covers the row itself and the
    `window` - 1 rows before it, or fewer at the beginning. Null and NaN are ignored.

    Args:
        frame: A polars or pandas frame with rows in any order. If any group is out of time order,
            the whole frame is sorted by time.
        column: Numeric column to average.
        window: Length of the window in `unit`, or as text: ``"5m"``.
        by: Columns to group by; each group is averaged separately.
        unit: Unit of `window`.
        time: Time column: seconds, dates, durations, or dates as text.

    Returns:
        The frame with an additional column `moving_average`: Float64 in the unit of `column`, null
        if the window holds no value.

    Raises:
        ValueError: `window` is not above 0 (or not a whole number of rows), `unit` is unknown, a
            column is unknown or not numeric, or a time is missing.

    Examples:
        >>> import polars as pl
        >>> load = pl.DataFrame({"time": [0.0, 5.0, 10.0], "queue": [1, 3, 8]})
        >>> moving_average(load, "queue", window=10.0)["moving_average"].to_list()
        [1.0, 2.0, 5.5]
    """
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
            raise ValueError(f"window={window!r} is not a number of rows; give a whole number")
        require_count("window", int(window), least=1)
        average = values.rolling_mean(int(window), min_samples=1)
    else:
        raise ValueError(f"unit={unit!r} is unknown; give 'seconds' or 'rows'")
    rows = rows.with_columns(per_group(average, groups).alias("moving_average"))
    length = timed.length_text(window) if unit == "seconds" else count_text(int(window), "row")
    timed = timed.used_by("moving_average", f"Moving average of {{}} over {length}", groups)
    return timed.restored(rows.drop(_TICK, strict=False), "moving_average")


@selects_values
def ewma(
    frame: Rows[Frame],
    column: str = "duration",
    half_life: float | str = 60.0,
    by: str | Sequence[str] = (),
    *,
    time: str = "time",
    **_: Unpack[Selection],
) -> Frame:
    """Return the frame with the exponentially weighted moving average (EWMA) of a column.

    The average at time t is sum(w x) / sum(w) over all rows up to t, with w = 2 ** -(age /
    half_life). Age is elapsed time, not a number of rows, so irregular intervals are weighted
    correctly, and rows at the same instant have equal weight. A row with null, NaN or infinity gets
    the previous average.

    Source: Eckner, "Algorithms for Unevenly Spaced Time Series: Moving Averages and Other Rolling
    Operators" (2019), for decay by elapsed time. Dividing by the sum of the weights keeps the first
    value from having extra weight.

    Args:
        frame: A polars or pandas frame with rows in any order. If any group is out of time order,
            the whole frame is sorted by time.
        column: Numeric column to average.
        half_life: Seconds after which a weight has halved, or text: ``"5m"``.
        by: Columns to group by; each group is averaged separately.
        time: Time column: seconds, dates, durations, or dates as text.

    Returns:
        The frame with an additional column `ewma`: Float64 in the unit of `column`, null before the
        first value.

    Raises:
        ValueError: `half_life` is not above 0, a column is unknown or not numeric, or a time is
            missing.

    Examples:
        The first value is one half-life old, so the weights are 1 and 2: (0 * 1 + 9 * 2) / 3 = 6.

        >>> import polars as pl
        >>> load = pl.DataFrame({"time": [0.0, 10.0], "queue": [0.0, 9.0]})
        >>> ewma(load, "queue", half_life=10.0)["ewma"].to_list()
        [0.0, 6.0]
    """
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
