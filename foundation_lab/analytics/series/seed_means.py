"""Combines the series of a sweep's seeds into one value and interval for each window."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.series import grid
from foundation_lab.analytics.series.frame_series import LABELS, PER_EVENT
from foundation_lab.recording.aggregates import intervals
from foundation_lab.units.values import NUMBER, SHARE

if TYPE_CHECKING:
    from foundation_lab.analytics.stats.floats import Numbers

_CONFIDENCE: Final = 0.95

_SCHEMA: Final = grid.SCHEMA | {"low": pl.Float64, "high": pl.Float64, "seeds": pl.Int64}


def combined(tables: list[pl.DataFrame], window: float) -> pl.DataFrame:
    """Return the rows of one setting, given the table of each seed."""
    if not tables:
        return pl.DataFrame(schema=_SCHEMA)
    begin = pl.col("time").min()
    number = ((pl.col("time") - begin) / window).round()
    windows = (
        pl.concat(_with_zeros(tables))
        .with_columns(time=begin + number * window)
        .group_by(*LABELS, "time", maintain_order=True)
        .agg("value", pl.sum("count"), counts="count")
        .with_row_index("order")
        .sort(pl.col("order").min().over("series"), "time")
    )
    rows = windows.to_dicts()
    for row in rows:
        values, is_share = np.array(row["value"], dtype=np.float64), row["unit"] == SHARE
        if row["measure"] in PER_EVENT and row["role"] != grid.METRIC:
            found = _pooled(values, np.array(row["counts"]), is_share=is_share)
        else:
            found = mean_of(values, is_share=is_share)
        row.update(value=found.estimate, low=found.low, high=found.high)
        row["seeds"] = int(np.isfinite(values).sum())
    return pl.DataFrame(rows, schema=_SCHEMA)


def mean_of(values: Numbers, *, is_share: bool = False) -> intervals.IntervalEstimate:
    """Return the mean of the values that are known, with its interval."""
    known = values[np.isfinite(values)]
    if is_share:
        return intervals.share(known.tolist(), _CONFIDENCE)
    return _at_least_zero(intervals.mean(known.tolist(), _CONFIDENCE), known)


def _pooled(means: Numbers, counts: Numbers, *, is_share: bool) -> intervals.IntervalEstimate:
    """Return the mean of all seeds' work together, given each seed's mean and amount of work."""
    means, counts = means[counts > 0], counts[counts > 0]
    # Work without a mean has an unknown outcome. Leaving it out would keep only the lucky seeds.
    if not len(means) or np.isnan(means).any():
        return intervals.IntervalEstimate()
    if is_share:
        return intervals.rate(means.tolist(), counts.tolist(), _CONFIDENCE)
    pooled = intervals.weighted_mean(means.tolist(), counts.tolist(), _CONFIDENCE)
    return _at_least_zero(pooled, means)


def _at_least_zero(
    interval: intervals.IntervalEstimate, values: Numbers
) -> intervals.IntervalEstimate:
    """Return an interval without its negative part, if the values are such as a rate or a queue."""
    if interval.low is None or values.min() < 0:
        return interval
    return interval._replace(low=max(interval.low, 0.0))


def _with_zeros(tables: list[pl.DataFrame]) -> list[pl.DataFrame]:
    """Return the tables with the rates and amounts that only other seeds have, as zeros.

    A run without refusals has no such series. Without its zeros, the mean would be too high.
    """
    is_counted = pl.col("unit").str.starts_with("1/") | (pl.col("unit") == NUMBER)
    every = pl.concat(table.select(LABELS) for table in tables).unique(maintain_order=True)
    counted = every.filter(is_counted, pl.col("role") != grid.METRIC)
    completed = []
    for table in tables:
        missing = counted.join(table, on="series", how="anti", maintain_order="left")
        times = table.select("time").unique(maintain_order=True)
        zeros = missing.join(times, how="cross", maintain_order="left_right")
        zeros = zeros.with_columns(value=0.0, count=pl.lit(0, pl.Int64))
        completed.append(pl.concat([table, zeros.select(table.columns)]))
    return completed
