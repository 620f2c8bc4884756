"""`heat_map`, which counts the values of a column by time window and bin."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from typing import Any, Literal, get_args

import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.arguments import group_columns, positive_seconds, require_count
from foundation_lab.analytics.inputs.calendar_windows import Calendar
from foundation_lab.analytics.inputs.frames import Frame, Rows, Timed, as_floats, in_order
from foundation_lab.analytics.inputs.selection import selects
from foundation_lab.analytics.series.windows import every_window, numbered
from foundation_lab.analytics.stats.bins import bin_numbers, edges_between
from foundation_lab.analytics.stats.quantiles import NumberList
from foundation_lab.analytics.streams.latency_rows import rows_with, values_over_time
from foundation_lab.units.clock import Moment

Scale = Literal["linear", "log"]


@selects(rows=("outcome",), values=("start", "end"), own=("client",))
def heat_map(
    frame: Rows[Frame],
    column: str = "duration",
    window: float | str | timedelta = 60.0,
    by: str | Sequence[str] = (),
    *,
    bins: int | NumberList = 30,
    scale: Scale = "linear",
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Compute a histogram of a column for each time window, as for a latency heat map.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order.
        column: The numeric column. Null, NaN and infinite values are ignored. The `duration` of
            work is its latency: that of the successes, by start time, unless you select or group by
            the outcome.
        window: The window length, in seconds or as a string such as ``"5m"``. Dated windows count
            from midnight, as in `time_series`.
        by: Columns to group by. By default, all rows form one group.
        bins: The number of equal bins between the smallest and the largest value, or their edges.
            A bin includes its lower edge, and the last one also its upper edge. Values outside the
            edges are ignored.
        scale: Pass ``"log"`` for logarithmically spaced bins, which cover only positive values.
        time: The time column, containing seconds, datetimes, durations or date strings.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only return values at or after this time, such as ``120`` (seconds), ``"2m"`` or
            ``"12:05"``.
        end: Only return values before this time.

    Returns:
        One row per group, window and bin, with the `by` columns, `time` (the window start), `low`,
        `high` and `count`. The windows run from the first one that contains a value to the last.

    Raises:
        ValueError: If a column is missing or not numeric, a time is not finite, or `window`, `bins`
            or `scale` is invalid.

    Examples:
        >>> import polars as pl
        >>> calls = pl.DataFrame({"time": [0.0, 1.0, 10.0], "duration": [1.0, 1.0, 3.0]})
        >>> heat_map(calls, window=10.0, bins=2).rows()
        [(0.0, 1.0, 2.0, 2), (0.0, 2.0, 3.0, 0), (10.0, 1.0, 2.0, 0), (10.0, 2.0, 3.0, 1)]
    """
    del outcome, start, end  # applied by the decorator
    length = positive_seconds("window", window)
    source = rows_with(frame, column, by, client, time)
    timed = Timed.of(source, time, column)
    groups = group_columns(
        timed.rows,
        by,
        reserved=["time", "low", "high", "count", "value", "window", "bin"],
        given=source,
    )
    timed = timed.used_by("heat_map", "Distribution of {} over time", groups, window=length)
    rows, timed = values_over_time(timed, groups, frame, client)
    calendar = Calendar.of(frame, length, timed.origin) if len(rows) else None
    if calendar is None:
        windows, start = numbered(rows["time"], length)
    else:
        first, first_end = (float(each["time"].to_numpy().min()) for each in (rows, timed.rows))
        start = calendar.local(calendar.first_edge(first, first_end))
        windows = numbered(calendar.all_local(rows["time"]), length, start)[0].clip(0)
    edges = _bin_edges(rows["value"].to_numpy(), bins, scale)
    keys = [*groups, "window", "bin"]
    binned = _with_bins(rows.with_columns(windows), edges, are_seconds=timed.about.is_seconds)
    counted = binned.group_by(keys).agg(count=pl.len())
    grid = every_window(counted["window"]).join(
        _bins_of(edges), how="cross", maintain_order="left_right"
    )
    if groups:
        names = counted.select(groups).unique()
        grid = names.join(grid, how="cross", maintain_order="left_right")
    cells = (
        grid.join(counted, on=keys, how="left", nulls_equal=True, maintain_order="left")
        .with_columns(
            pl.col("count").fill_null(0).cast(pl.Int64), time=start + pl.col("window") * length
        )
        .select(*groups, "time", "low", "high", "count")
    )
    if calendar:
        cells = cells.with_columns(calendar.all_actual(cells["time"]))
    return timed.summary(in_order(cells, timed.rows, groups), "time")


def _bin_edges(
    values: np.ndarray[Any, Any], bins: int | NumberList, scale: Scale
) -> np.ndarray[Any, Any]:
    """Return the edges of the intervals; none if there are no values.

    Raises:
        ValueError: `bins` is below 1 or not ascending, or `scale` is unknown.
    """
    if scale not in get_args(Scale):
        raise ValueError(
            f"scale={scale!r} is invalid. Expected one of: {', '.join(get_args(Scale))}."
        )
    if np.ndim(bins) > 0:
        edges = as_floats("bins", bins)
        if len(edges) < 2 or not np.isfinite(edges).all() or not (np.diff(edges) > 0).all():
            raise ValueError(
                f"bins={bins!r} is invalid. Pass the number of bins, or at least two finite edges "
                "in increasing order."
            )
        return edges
    count = require_count("bins", bins, least=1)  # type: ignore[arg-type]
    if scale == "log":
        values = values[values > 0]
    if not len(values):
        return np.empty(0)
    low, high = float(values.min()), float(values.max())
    if low == high:
        low, high = (low / 2, high * 2) if scale == "log" else (low - 0.5, high + 0.5)
    return edges_between(low, high, count, is_log=scale == "log")


def _bins_of(edges: np.ndarray[Any, Any]) -> pl.DataFrame:
    """Return the intervals as rows: `bin` (their number), `low` and `high`."""
    columns = {"low": edges[:-1], "high": edges[1:]}
    schema = {"low": pl.Float64, "high": pl.Float64}
    return pl.DataFrame(columns, schema=schema).with_row_index("bin").cast({"bin": pl.Int64})


def _with_bins(
    rows: pl.DataFrame, edges: np.ndarray[Any, Any], *, are_seconds: bool
) -> pl.DataFrame:
    """Return the rows whose `value` lies in an interval, with the number of that, `bin`."""
    values = rows["value"].to_numpy()
    found = np.full(len(values), -1)
    if len(edges):
        found = bin_numbers(values, edges, are_seconds=are_seconds)
    numbered = rows.with_columns(pl.Series("bin", found, dtype=pl.Int64))
    return numbered.filter(pl.col("bin").is_between(0, len(edges) - 2))
