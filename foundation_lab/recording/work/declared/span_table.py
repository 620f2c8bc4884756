"""All the spans of `telemetry.span` in a recording, as one dataframe."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.work.custom_events import own_ends, own_work_of
from foundation_lab.telemetry.context import ABANDONED_FOR
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_OF_START: Final = pl.Schema(
    {
        **dict.fromkeys(("name", "span_id", "parent_span_id"), pl.String()),
        **dict.fromkeys(("correlation_id", "thread"), pl.String()),
        "opened": pl.Int64(),
        "start": pl.Float64(),
    }
)
_OF_END: Final = pl.Schema(
    {
        **dict.fromkeys(("span_id", "parent_span_id", "outcome"), pl.String()),
        **dict.fromkeys(("time", "duration", ABANDONED_FOR), pl.Float64()),
        "sequence": pl.Int64(),
    }
)


@once_per_recording
def span_table(run: Events) -> pl.DataFrame:
    """Return a row for each span, in the order of their starts.

    `opened`, `start` and `thread` are the sequence number, time and process of the start event.
    `sequence`, `time`, `duration` and `is_ok` describe the end, and are null in an open span.
    `parent` is the row of the enclosing span, if that was recorded. If the start and end events
    disagree on it, the span began inside a generator's span that ended first, and the end is right.
    """
    no_ends = pl.DataFrame(schema=_OF_END).with_columns(is_ok=False).drop("outcome")
    starts, ends = [pl.DataFrame(schema=_OF_START)], [no_ends]
    for name, work in own_work_of(run).items():
        if work.start is None or run.schema(work.start).get("span_id") != pl.String:
            continue
        events = run.frame(StoredName(work.start)).with_columns(
            name=pl.lit(name), opened="sequence", start="time", thread="process"
        )
        starts.append(_with_schema(events, _OF_START))
        if len(ended := own_ends(run, work)):
            rows = _with_schema(ended, _OF_END)
            ends.append(rows.with_columns(is_ok=pl.col("outcome") == "ok").drop("outcome"))

    # Events that only imitate a span may repeat an id, or name a parent that starts later.
    spans = (
        pl.concat(starts)
        .unique("span_id", keep="first")
        .join(pl.concat(ends).unique("span_id", keep="first"), on="span_id", how="left")
        .with_columns(parent_span_id=pl.coalesce("parent_span_id_right", "parent_span_id"))
        .drop("parent_span_id_right")
        .sort("opened")
    )
    row = pl.int_range(pl.len())
    rows = spans.select(parent_span_id="span_id", parent=row)
    spans = spans.join(rows, on="parent_span_id", how="left", maintain_order="left")
    return spans.with_columns(pl.when(pl.col("parent") < row).then("parent"))


def _with_schema(rows: pl.DataFrame, schema: pl.Schema) -> pl.DataFrame:
    return rows.select(
        (pl.col(name) if name in rows.columns else pl.lit(None).alias(name)).cast(
            dtype, strict=False
        )
        for name, dtype in schema.items()
    )
