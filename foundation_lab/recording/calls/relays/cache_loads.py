"""Which call of a cache loaded the value that others shared.

The events say only that a miss `joined` a load. The rest follows from the rules of `Cache`: a key
has one load that can be joined, and if its caller is interrupted, the next in line takes it over.

    miss  joined  ends  error           loads
    a     no      3 s   DeadlinePassed  from the start
    b     yes     1 s   DeadlinePassed  never, as it left before its turn
    c     yes     5 s   BackendError    from 3 s
    d     yes     5 s   BackendError    never; it shares the result of c
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.errors import DeadlinePassed
from foundation_lab.telemetry.events import cache

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_NEVER: Final = 2**62
_SAME_CALL: Final = ("service_id", "correlation_id")


def has_shared_loads(recording: Events) -> bool:
    """Return whether any call of a cache waited for the load of another."""
    names = (cache.Miss.event_name, cache.Loaded.event_name)
    has_events = all(name in recording.counts for name in names)
    return has_events and recording.frame(cache.Miss, ["joined"])["joined"].any()


def joined_loads(recording: Events) -> pl.DataFrame:
    """Return the finished calls that joined a load.

    Returns:
        The `sequence` and `time` of each call's end, its `service_id` and `start`, and:

        - `took_over`: the time from which it loaded the value itself; null if it never did.
        - `loader`: the `sequence` of the call whose result it shared. That is null if it took over,
          left before the load ended, or joined a load that began before the recording.
    """
    misses = (
        recording.frame(cache.Miss, ["sequence", "time", "key", "joined", *_SAME_CALL])
        .rename({"sequence": "opened", "time": "start"})
        .with_columns(load=(~pl.col("joined")).cum_sum().over("service_id", "key"))
    )
    calls = _with_ends(recording, misses)
    load = ("service_id", "key", "load")
    end = pl.col("sequence").fill_null(_NEVER)
    was_interrupted = (pl.col("outcome") == "cancelled") | pl.col("error").eq_missing(
        DeadlinePassed.__name__
    )
    is_last_left = (end > end.cum_max().shift(fill_value=-1)) & (pl.col("load") > 0)
    has_loaded = pl.col("had_turn") & ~was_interrupted
    return (
        calls.filter(pl.col("joined").any().over(load))
        .with_columns(
            had_turn=is_last_left.over(load), turn=pl.col("time").cum_max().shift().over(load)
        )
        .with_columns(
            loader=end.filter(has_loaded).first().over(load),
            loaded=pl.col("time").filter(has_loaded).first().over(load),
        )
        .filter("joined", pl.col("sequence").is_not_null())
        .select(
            *("sequence", "service_id", "start", "time"),
            took_over=pl.when("had_turn", end <= pl.col("loader").fill_null(_NEVER)).then("turn"),
            loader=pl.when(end > pl.col("loader"), pl.col("time") == pl.col("loaded")).then(
                "loader"
            ),
        )
    )


def _with_ends(recording: Events, misses: pl.DataFrame) -> pl.DataFrame:
    """Add to each miss the `sequence`, `time`, `outcome` and `error` of the end of its call."""
    columns = ["sequence", "time", "cause", "duration", "outcome", "error", *_SAME_CALL]
    ends = recording.frame(cache.Loaded, columns)
    # A call that only waited has no event in between, so its miss is the cause of its end.
    is_direct = pl.col("cause").is_in(misses["opened"].implode()).fill_null(value=False)
    direct = ends.filter(is_direct).select("sequence", opened="cause")
    # The others are told apart by their start, and calls that started together by their order.
    keys = [*_SAME_CALL, "began"]
    rank = pl.int_range(pl.len()).over(keys).alias("rank")
    nearest = (
        ends.filter(~is_direct)
        .select("sequence", *_SAME_CALL, start=pl.col("time") - pl.col("duration"))
        .sort("start", "sequence")
    )
    others = misses.join(direct, on="opened", how="anti", maintain_order="left").select(
        "opened", "start", *_SAME_CALL, began="start"
    )
    by_id = pl.col("correlation_id").fill_null("")
    others, nearest = others.with_columns(by_id), nearest.with_columns(by_id)
    timed = nearest.join_asof(
        others.drop("opened"), on="start", by=_SAME_CALL, strategy="nearest", check_sortedness=False
    ).sort("sequence")
    indirect = timed.with_columns(rank).join(others.with_columns(rank), on=[*keys, "rank"])
    pairs = pl.concat([direct, indirect["sequence", "opened"]]).unique("opened", keep="first")
    found = pairs.join(ends["sequence", "time", "outcome", "error"], on="sequence")
    return misses.join(found, on="opened", how="left", maintain_order="left")
