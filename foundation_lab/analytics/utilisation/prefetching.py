"""Counts a message's time in a prefetch buffer as part of its wait, and not of its hold.

In events, a message waits until its delivery and is held from then on, with a `BUFFERED` span on
top. That gives the right levels. The statistics of individual waits need the boundary at the start
of the handler instead:

    recorded:  granted 0-1, buffered 1-5, holding 1-9
    returned:  granted 0-5, holding 5-9
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.analytics.utilisation.history import PAUSED, Array, Spans
from foundation_lab.recording.work.deliveries import deliveries_of, with_whole_waits
from foundation_lab.telemetry.resource_facts import BUFFERED, GRANTED, HOLDING, WAITING

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.resource_facts import ResourceFacts


def until_handlers_start(spans: Spans, stated: Sequence[ResourceFacts], run: Events) -> Spans:
    """Return the spans of all resources, with the waits of messages ending at their handlers."""
    numbers = {each.name: number for number, each in enumerate(stated) if each.kind == "consumers"}
    if not numbers:
        return spans
    rows = deliveries_of(run)
    is_late = pl.col("handled").ne_missing(pl.col("time"))
    rows = rows.filter(is_late.any().over("service_id"), pl.col("service_id").is_in(list(numbers)))
    if rows.is_empty():
        return spans
    resource = pl.col("service_id").replace_strict(numbers, return_dtype=pl.Int64)
    rows = with_whole_waits(rows).with_columns(resource=resource)

    is_affected = np.isin(spans.resource, rows["resource"].unique().to_numpy())
    is_replaced = is_affected & np.isin(spans.phase, [GRANTED, HOLDING, BUFFERED])
    holds = spans.take(is_affected & (spans.phase == HOLDING))
    return Spans.joined([spans.take(~is_replaced), _waits(rows), _from_handlers(holds, rows)])


def _waits(rows: pl.DataFrame) -> Spans:
    """Return the wait of each delivery. One that reached no handler is no request of its own."""
    # Of the copies of a message that the queue took back from a buffer, only the last one waits.
    is_open = pl.col("left").is_infinite() & pl.col("message_id").is_last_distinct()
    is_handled = pl.col("handled").is_not_null()
    waited_until = pl.coalesce("handled", "began")
    columns = rows.select(
        "resource",
        phase=pl.when(is_handled).then(GRANTED).when(is_open).then(WAITING).otherwise(PAUSED),
        start="available",
        end=pl.when(is_open).then("left").otherwise(waited_until),
        length=pl.when(is_open).then("left").otherwise("wait"),
        asked=waited_until - pl.col("wait"),
        event="sequence",
    )
    return Spans.of(**{column.name: column.to_numpy() for column in columns})


def _from_handlers(holds: Spans, rows: pl.DataFrame) -> Spans:
    """Return the holds of the messages that reached a handler, each from its start."""
    start = _handler_starts(holds, rows)
    return holds._replace(start=start, asked=start, length=holds.end - start).take(~np.isnan(start))


def _handler_starts(holds: Spans, rows: pl.DataFrame) -> Array:
    """Return when the handler of each hold started; NaN if none did.

    A hold does not name its message, but starts with its delivery, apart from rounding. Among the
    deliveries of one instant, the first to leave the buffer gets the first hold to end, and so on.
    Parallel handlers may thus swap their ends, which changes no sum.
    """
    instant = ["resource", "time"]
    rank = pl.int_range(pl.len()).over(instant)
    deliveries = rows.sort("left", "handled", nulls_last=True).select(
        *instant, "handled", rank=rank
    )
    own = pl.DataFrame({"resource": holds.resource, "start": holds.start, "end": holds.end})
    matched = (
        own.with_row_index()
        .sort("start")
        .join_asof(
            rows.select(instant),
            left_on="start",
            right_on="time",
            by="resource",
            strategy="nearest",
            check_sortedness=False,
        )
        .sort("end", "index")
        .with_columns(rank=rank)
        .join(deliveries, [*instant, "rank"], "left")
        .sort("index")
    )
    return np.asarray(np.minimum(matched["handled"].to_numpy(), holds.end))
