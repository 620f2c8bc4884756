"""How long messages waited for a handler: in their queue, and then in a prefetch buffer.

The event of a delivery states only the time in the queue. No event marks the start of a handler,
but the facts of a run have each stay in a buffer. Take three messages that are published at 0 s,
and a consumer that prefetches them all and needs 4 s for each. Their events all state a wait of 0,
and their stays end at 0, 4 and 8 s, which are their waits.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.recording.excerpt import whole_run
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.telemetry.events.queue import (
    Acknowledged,
    Delivered,
    Late,
    Redelivered,
    Rejected,
)
from foundation_lab.telemetry.resource_facts import BUFFERED, SPAN_FIELDS, ResourceFacts

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


def deliveries_of(run: Events) -> pl.DataFrame:
    """Return the deliveries of a whole run, with these columns besides those of the event.

    - `available`: when the message began to wait.
    - `left`: when it left the buffer, for any reason; infinite if it is still there.
    - `handled`: when its handler started; null if none did, or if that was not recorded.
    - `began`: when this wait ended. That is before `left` if the queue took the message back and
      offered it again, or if the run ended.
    """
    columns = ["service_id", "time", "sequence", "message_id", "delivery", "wait"]
    rows = run.frame(Delivered, columns).with_columns(
        available=pl.col("time") - pl.col("wait"), left="time", handled="time", began="time"
    )
    if queues := _buffered_queues(run):
        rows = _with_stays(rows, queues, run)
    if len(revoked := _revoked(run)):
        is_kept = ~pl.col("sequence").is_in(revoked.implode())
        rows = rows.with_columns(handled=pl.when(is_kept).then("handled"))
    return rows


def with_whole_waits(deliveries: pl.DataFrame) -> pl.DataFrame:
    """Return `deliveries_of` with a `wait` that lasts until the message `left` the buffer.

    If a delivery reaches no handler, as when its consumer crashes or shrinks, the message goes on
    waiting. That time is then also part of the next delivery's wait.
    """
    is_handled = pl.col("handled").is_not_null()
    end = pl.coalesce("handled", "began")
    rows = deliveries.with_columns(wait=pl.col("wait") + (end - pl.col("time")))
    if not rows["handled"].has_nulls():
        return rows
    earlier_handlers = (is_handled.cum_sum() - is_handled).over("message_id")
    rows = rows.with_columns(attempt=earlier_handlers)
    return rows.with_columns(pl.col("wait").cum_sum().over("message_id", "attempt"))


def handler_starts(run: Events) -> pl.DataFrame:
    """Return the deliveries of a run or period that reached a handler, `with_whole_waits`."""
    whole = whole_run(run)
    rows = with_whole_waits(deliveries_of(whole)).drop_nulls("handled")
    if whole is run:
        return rows
    own = run.frame(Delivered, ["message_id", "delivery", "time"])
    return rows.join(own, own.columns, "semi", maintain_order="left")


def _buffered_queues(run: Events) -> list[ResourceFacts]:
    return [one for one in run.facts.resources if one.kind == "consumers" and one.counts[BUFFERED]]


def _with_stays(rows: pl.DataFrame, queues: list[ResourceFacts], run: Events) -> pl.DataFrame:
    instant, key = ["service_id", "time"], ["service_id", "time", "sequence"]
    stays = pl.concat(map(_stays, queues))
    rows = rows.join(stays.unique(key), key, "left", maintain_order="left")
    # A stay that a crash or the end of the run cut short does not name its delivery, but starts
    # with it. Handlers begin in order, so it belongs to one of the last deliveries of that instant
    # that have no stay and no answer.
    cut = stays.join(rows, key, "anti", maintain_order="left")
    cut = cut.select(*instant, cut="end", rank=pl.col("end").cum_count().over(instant))
    candidates = rows.filter(pl.col("end").is_null()).join(cut, instant, "semi")
    rank = pl.col("sequence").rank("ordinal", descending=True).over(instant)
    cut = _unanswered(candidates, run).with_columns(rank=rank).join(cut, [*instant, "rank"])
    rows = rows.join(cut.select("sequence", "cut"), "sequence", "left", maintain_order="left")

    left = pl.coalesce("end", "cut", "time")
    unrecorded = [each.name for each in queues if not each.is_complete]
    is_known = ~pl.col("service_id").is_in(unrecorded)
    has_started = pl.col("end").is_not_null() | pl.col("cut").is_null()
    taken_back = pl.col("available").shift(-1).over("message_id")
    return rows.with_columns(
        left=left,
        handled=pl.when(is_known & has_started).then(left),
        began=pl.min_horizontal(left, taken_back, run.facts.until),
    ).drop("end", "cut")


def _unanswered(deliveries: pl.DataFrame, run: Events) -> pl.DataFrame:
    """Return the deliveries that no handler acknowledged or rejected, even too late."""
    columns = ["message_id", "time", "duration"]
    answers = pl.concat(run.frame(event, columns) for event in (Acknowledged, Rejected, Late))
    answers = answers.select("message_id", delivered=pl.col("time") - pl.col("duration"))
    pairs = deliveries.join(answers, "message_id")
    answered = pairs.filter((pl.col("delivered") - pl.col("time")).abs() <= ROUNDING)
    return deliveries.join(answered, "sequence", "anti")


def _stays(facts: ResourceFacts) -> pl.DataFrame:
    """Return each stay in a queue's buffers, from `time` to `end`."""
    spans = np.frombuffer(facts.spans).reshape(-1, len(SPAN_FIELDS))
    _, start, end, event = spans[spans[:, 0] == BUFFERED].T
    stays = pl.DataFrame({"time": start, "end": end, "sequence": event.astype(np.int64)})
    return stays.with_columns(service_id=pl.lit(facts.name))


def _revoked(run: Events) -> pl.Series:
    """Return the sequence numbers of the deliveries that a shrinking consumer gave back."""
    columns = ["sequence", "message_id"]
    returns = run.frame(Redelivered, [*columns, "reason"]).filter(reason="resized")
    if returns.is_empty():
        return returns["sequence"]
    rows = pl.concat([run.frame(Delivered, columns), returns], how="diagonal").sort("sequence")
    return rows.filter(pl.col("reason").shift(-1).over("message_id").is_not_null())["sequence"]
