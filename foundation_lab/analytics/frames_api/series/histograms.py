"""How the values of a column are distributed: histogram, cumulative distribution and heat map."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import Any, Literal, cast, get_args

import numpy as np
import polars as pl

from foundation_lab.analytics.arguments import (
    group_columns,
    positive_seconds,
    require_count,
)
from foundation_lab.analytics.frames import (
    Frame,
    Rows,
    Timed,
    as_floats,
    describe,
    finite_rows,
    in_order,
    per_group,
    values_of,
)
from foundation_lab.analytics.named_series.windows import every_window, numbered
from foundation_lab.analytics.runs import Runs, for_each_run
from foundation_lab.analytics.selection import selects, selects_values
from foundation_lab.analytics.stats.quantiles import NumberList
from foundation_lab.analytics.subjects import messages_instead
from foundation_lab.clock import Moment

Scale = Literal["linear", "log"]


@selects()
def histogram(
    frame: Rows[Frame],
    column: str = "duration",
    by: str | Sequence[str] = (),
    *,
    bins: int | NumberList = 50,
    scale: Scale = "linear",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Compute a histogram of a column, using the same bins for all groups.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order.
        column: The numeric column. Null, NaN and infinite values are ignored.
        by: Columns to group by. By default, all rows form one group.
        bins: The number of bins between the smallest and the largest value, or the bin edges in
            ascending order. Values outside the edges are ignored.
        scale: Pass ``"log"`` for logarithmically spaced bins, which suit latencies. Zero and
            negative values are then ignored.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only include work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Only include work that started before this time.

    Returns:
        One row per group and bin, with the `by` columns, `low`, `high`, `count` and `share` (the
        fraction of the group's counted values). Each bin includes its lower edge, and the last bin
        also includes its upper edge.

    Raises:
        ValueError: If a column is missing or not numeric, `bins` is less than 1 or not ascending,
            `scale` is unknown, or a `by` column clashes with a result column.

    Examples:
        >>> import polars as pl
        >>> calls = pl.DataFrame({"duration": [1.0, 1.0, 2.0, 5.0]})
        >>> histogram(calls, bins=2).rows()
        [(1.0, 3.0, 3, 0.75), (3.0, 5.0, 1, 0.25)]
    """
    del client, outcome, start, end  # applied by the decorator
    frame = messages_instead(frame, by, column)
    given, column, back = values_of(frame, column)
    groups = group_columns(
        given, by, reserved=["low", "high", "count", "share", "value"], given=frame
    )
    rows = finite_rows(given, column, groups).select(*groups, "value")
    edges = bin_edges(rows["value"].to_numpy(), bins, scale)
    counted = with_bins(rows, edges).group_by(*groups, "bin").agg(pl.len().alias("count"))
    grid = bins_of(edges)
    if groups:
        grid = rows.select(groups).unique(maintain_order=True).join(grid, how="cross")
    total = pl.col("count").sum()
    filled = (
        grid.join(counted, on=[*groups, "bin"], how="left", nulls_equal=True, maintain_order="left")
        .with_columns(pl.col("count").fill_null(0).cast(pl.Int64))
        .with_columns(share=pl.col("count") / per_group(total, groups))
        .select(*groups, "low", "high", "count", "share")
    )
    about = describe("histogram", "Histogram of {}", frame, given, column, groups=groups)
    return back(in_order(filled, given, groups), about)


def bin_edges(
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
    if scale == "log":
        low, high = (low, high) if low < high else (low / 2, high * 2)
        edges = np.geomspace(low, high, count + 1)
    else:
        low, high = (low, high) if low < high else (low - 0.5, high + 0.5)
        edges = np.linspace(low, high, count + 1)
    edges[0], edges[-1] = low, high
    return edges


def bins_of(edges: np.ndarray[Any, Any]) -> pl.DataFrame:
    """Return the intervals as rows: `bin` (their number), `low` and `high`."""
    columns = {"low": edges[:-1], "high": edges[1:]}
    schema = {"low": pl.Float64, "high": pl.Float64}
    return pl.DataFrame(columns, schema=schema).with_row_index("bin").cast({"bin": pl.Int64})


def with_bins(rows: pl.DataFrame, edges: np.ndarray[Any, Any]) -> pl.DataFrame:
    """Return the rows whose `value` lies in an interval, with the number of that, `bin`."""
    values = rows["value"].to_numpy()
    found = np.searchsorted(edges, values, side="right") - 1
    if len(edges):
        found[values == edges[-1]] = len(edges) - 2
    numbered = rows.with_columns(pl.Series("bin", found, dtype=pl.Int64))
    return numbered.filter(pl.col("bin").is_between(0, len(edges) - 2))


# -- Cumulative distribution -----------------------------------------------------------------------


@selects()
def cdf(
    frame: Rows[Frame] | Runs[Frame],
    column: str = "duration",
    by: str | Sequence[str] = (),
    *,
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Compute the empirical cumulative distribution function (CDF) of a column.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order. Pass a dict of
            runs to analyse each one, with its key in a leading `run` column.
        column: The numeric column. Null, NaN and infinite values are ignored.
        by: Columns to group by. By default, all rows form one group.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only include work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Only include work that started before this time.

    Returns:
        One row per group and distinct value, in ascending order, with the `by` columns, `value` and
        `share`. `share` is the fraction of the group's values that are less than or equal to
        `value`, so it reaches 1 in the group's last row.

    Raises:
        ValueError: If a column is missing or not numeric, or a `by` column clashes with a result
            column.

    Examples:
        >>> import polars as pl
        >>> cdf(pl.DataFrame({"duration": [2.0, 1.0, 2.0, 5.0]})).rows()
        [(1.0, 0.25), (2.0, 0.75), (5.0, 1.0)]
    """
    del client, outcome, start, end  # applied by the decorator
    if isinstance(frame, Mapping):
        of_runs = for_each_run(cdf, frame, column, by=by)
        return cast("Frame", of_runs)
    frame = messages_instead(frame, by, column)
    given, column, back = values_of(frame, column)
    groups = group_columns(given, by, reserved=["value", "share"], given=frame)
    values = finite_rows(given, column, groups).select(*groups, "value")
    counted = values.group_by([*groups, "value"]).agg(count=pl.len()).sort("value")
    share = pl.col("count").cum_sum() / pl.col("count").sum()
    result = counted.select(*groups, "value", share=per_group(share, groups))
    about = describe("cdf", "Cumulative distribution of {}", frame, given, column, groups=groups)
    return back(in_order(result, given, groups), about)


# -- Heat map --------------------------------------------------------------------------------------


@selects_values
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
        column: The numeric column. Null, NaN and infinite values are ignored.
        window: The window length, in seconds or as a string such as ``"5m"``.
        by: Columns to group by. By default, all rows form one group.
        bins: The number of bins or their edges, as in `histogram`.
        scale: Pass ``"log"`` for logarithmically spaced bins, as in `histogram`.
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
        ValueError: For the same reasons as `histogram` and `tumbling`.

    Examples:
        >>> import polars as pl
        >>> calls = pl.DataFrame({"time": [0.0, 1.0, 10.0], "duration": [1.0, 1.0, 3.0]})
        >>> heat_map(calls, window=10.0, bins=2).rows()
        [(0.0, 1.0, 2.0, 2), (0.0, 2.0, 3.0, 0), (10.0, 1.0, 2.0, 0), (10.0, 2.0, 3.0, 1)]
    """
    del client, outcome, start, end  # applied by the decorator
    length = positive_seconds("window", window)
    frame = messages_instead(frame, by, column)
    timed = Timed.of(frame, time, column).on_calendar(length)
    column = timed.column
    groups = group_columns(
        timed.rows,
        by,
        reserved=["time", "low", "high", "count", "value", "window", "bin"],
        given=frame,
    )
    timed = timed.used_by("heat_map", "Distribution of {} over time", groups, window=length)
    rows = finite_rows(timed.rows, column, groups)
    windows, start = numbered(rows["time"], length, timed.start_of_windows(length))
    edges = bin_edges(rows["value"].to_numpy(), bins, scale)
    keys = [*groups, "window", "bin"]
    counted = with_bins(rows.with_columns(windows), edges).group_by(keys).agg(count=pl.len())
    grid = every_window(counted["window"]).join(
        bins_of(edges), how="cross", maintain_order="left_right"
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
    return timed.summary(in_order(cells, timed.rows, groups), "time")
