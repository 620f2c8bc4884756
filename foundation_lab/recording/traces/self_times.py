"""Computes the self time of each call, and how long it waited before any work started."""

from __future__ import annotations

from typing import Final

import numpy as np
import polars as pl

from foundation_lab.recording.storage.row_numbers import NO_ROW, Numbers, or_null

_CONNECTS: Final = r"(?i)(^|[ .:_-])(connect|acquire|checkout|get_?connection)$"
"""The spans in which a request obtains a connection, from a pool or by opening one."""

_QUICKEST_OPENING: Final = 0.002
"""Drivers and pools both have spans that are only named ``connect``. Only a pool ever answers in
fewer seconds: that of node-postgres took 0.05 ms, and a login takes several round trips."""


def measure_own_times(calls: pl.DataFrame, parents: Numbers) -> pl.Series:
    """Return the duration of each call without the time in which any of its calls was under way."""
    start, end = pl.col("start"), pl.col("time")
    children = np.flatnonzero(parents != NO_ROW)
    above, periods = or_null(parents[children]), calls["start", "time"]
    outer = periods[above]
    inner = (
        periods[or_null(children)]
        .select(
            parent=above,
            start=start.clip(lower_bound=outer["start"]),
            time=end.clip(upper_bound=outer["time"]),
        )
        .filter(start < end)
    )

    # Most callers make one call, which overlaps no other and so needs no sorting.
    is_alone = np.bincount(inner["parent"], minlength=len(calls))[inner["parent"].to_numpy()] == 1
    alone, inner = inner.filter(is_alone), inner.filter(~is_alone)

    # After the last end within each parent, the number of calls under way is 0 again.
    begun = inner.select("parent", time=start, change=1)
    changes = pl.concat([begun, inner.select("parent", end, change=-1)]).sort("parent", "time")
    busy = changes.select(pl.when(pl.col("change").cum_sum() > 0).then(-end.diff(-1)).otherwise(0))
    covered = np.bincount(changes["parent"], busy.to_series(), len(calls)).astype(np.float64)
    covered[alone["parent"].to_numpy()] = alone["time"] - alone["start"]
    return (calls["duration"] - pl.Series(covered)).clip(lower_bound=0).alias("own_time")


def add_waits(calls: pl.DataFrame, parents: Numbers, is_gate: pl.Expr) -> pl.DataFrame:
    """Add the columns `is_checkout` and `wait`; see `call_table.placed_calls`."""
    above, kind = pl.lit(or_null(parents)), pl.col("kind")
    is_checkout = pl.when("is_peer").then("route").str.contains(_CONNECTS).fill_null(value=False)
    calls = calls.with_columns(is_checkout=is_checkout)
    name = pl.when("is_checkout", above.is_not_null(), outcome="ok").then("route")
    is_quick = (name == "connect") & (pl.col("duration") < _QUICKEST_OPENING)
    pool = pl.concat_str(name, "service", "callee", separator="\n")
    reuses = pool.is_in(pool.filter(is_quick).implode())
    waits_for_pool = ~name.str.contains("(?i)connect$") | name.str.contains("(?i)pool") | reuses

    is_message = (kind == "consumer") & (kind.gather(above) == "producer")
    since_sent = (pl.col("start") - pl.col("time").gather(above)).clip(lower_bound=0)
    wait = pl.when(waits_for_pool | is_gate).then("own_time").when(is_message).then(since_sent)
    return calls.with_columns(wait=wait)
