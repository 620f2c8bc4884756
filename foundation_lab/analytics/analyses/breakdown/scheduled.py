"""Finds the time in a queue that more consumers would not shorten.

A message waits for a consumer from when it is available until its handler begins. Whatever lies
before or between these waits is a *delay*, so no list of causes is needed to find one::

    published     available      began            available    began
        |--delay--|-----wait-----|------delay-----|----wait----|

The time before the publication is no delay, since a publisher is blocked by a backlog. Nor is the
last stay of a message that became a dead letter, which may have been a wait for a consumer.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.work.deliveries import deliveries_of
from foundation_lab.recording.work.rows import unread_queues
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.telemetry.events import queue

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

DELAYS: Final = {
    "scheduled": "scheduled delay",
    "visibility_timeout": "visibility timeout",
    "redelivery": "redelivery delay",
}
"""The words for a delay before the first delivery, one that a timeout ended, and any other."""


def with_delays(run: Events, steps: pl.DataFrame) -> pl.DataFrame:
    """Add a column for each of the `DELAYS`, with the seconds of each step that it accounts for."""
    if queue.Delivered.event_name not in run.counts or "sequence" not in steps.columns:
        return steps.with_columns(**dict.fromkeys(DELAYS, 0.0))
    # The steps of a publication cover its message's stay, except for the calls on the path.
    length = pl.min_horizontal("time", "available") - pl.max_horizontal("start", "since")
    steps = steps.with_row_index("step")
    found = steps.join(_delays(run, steps), "sequence").filter(length > 2 * ROUNDING)
    found = found.group_by("step").agg(length.filter(kind=one).sum().alias(one) for one in DELAYS)
    steps = steps.join(found, "step", "left", maintain_order="left")
    return steps.with_columns(pl.col(*DELAYS).fill_null(0))


def _delays(run: Events, steps: pl.DataFrame) -> pl.DataFrame:
    """Return the delays from `since` to `available`, by the `sequence` of a step's publication."""
    key = "message_id"
    published = run.frame(queue.Published, [key, "sequence", "time"])
    # A dead letter in a queue that nobody reads waits for its redrive.
    moved = run.frame(queue.Redriven, [key, "service_id", "time"]).rename({"time": "available"})
    moved = moved.filter(pl.col("service_id").is_in(unread_queues(run)))
    rows = pl.concat([deliveries_of(run).drop("sequence", "time"), moved], how="diagonal")
    rows = rows.join(published.join(steps, "sequence", "semi"), key, maintain_order="left")
    rows = rows.with_columns(since=pl.coalesce(pl.col("began").shift().over(key), "time"))
    returns = run.frame(queue.Redelivered, [key, "deliveries", "reason"])
    returns = returns.with_columns(delivery=pl.col("deliveries") + 1)
    rows = rows.join(returns, [key, "delivery"], "left")
    first = pl.when(delivery=1).then(pl.lit("scheduled"))
    kind = first.when(reason="visibility_timeout").then("reason").otherwise(pl.lit("redelivery"))
    return rows.select("sequence", "since", "available", kind=kind)
