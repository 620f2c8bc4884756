"""The operations that clients recorded in a `testing.History`, as a table and as work."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.telemetry.events import history

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

NAME: Final = "operations"

_CALL: Final = ("history", "operation_id", "client", "key", "operation", "argument")
_RETURN: Final = ("result", "outcome", "status", "error", "time", "duration", "sequence")


def table(recording: Events) -> pl.DataFrame:
    """Return `Recording.operations`."""
    invoked = recording.frame(history.Invoked, [*_CALL, "time", "correlation_id"])
    returned = recording.frame(history.Returned, ["operation_id", *_RETURN])
    rows = invoked.rename({"time": "start"}).join(
        returned, on="operation_id", how="left", maintain_order="left"
    )
    rows = rows.with_columns(pl.col("outcome").fill_null("unknown"))
    return rows.select(*_CALL, *_RETURN[:4], "start", *_RETURN[4:], "correlation_id")


def as_work(recording: Events) -> pl.DataFrame:
    """Return the operations with the outcomes of calls. Each named history is a stream."""
    name = pl.col("history")
    stream = pl.when(name == history.DEFAULT_NAME).then(pl.lit(NAME)).otherwise(name)
    return table(recording).with_columns(outcome="status", service=stream).drop("status")
