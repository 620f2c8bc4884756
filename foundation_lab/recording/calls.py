"""Calls: one row for each completed call of a client or service, and the requests still open.

Many events complete a call: those of requests, retry attempts, backends and others. This module
combines them into the frame that analyses of latency, errors and traffic start from. Waiting for a
connection of a pool is a call of the pool. Faults, alerts, health checks and the holding times of
connections are not calls.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab import errors
from foundation_lab.recording.parents import enclosing_calls, spans_of

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording


SCHEMA: Final = {
    "sequence": pl.Int64,
    "start": pl.Float64,
    "time": pl.Float64,
    "service": pl.String,
    "kind": pl.String,
    "client": pl.String,
    "operation": pl.String,
    "outcome": pl.String,
    "error": pl.String,
    "duration": pl.Float64,
    "attempt": pl.Int64,
    "correlation_id": pl.String,
    "parent": pl.Int64,
}
"""The columns of the frame; `Recording.calls` describes them."""

_OUTCOMES: Final = {
    name: each.outcome
    for name, each in vars(errors).items()
    if isinstance(each, type) and issubclass(each, errors.ServiceError)
} | {"TimeoutError": "timeout", "Interrupt": "cancelled", "Eviction": "cancelled"}
"""The outcomes of failed calls by error name; ``error`` for all other names."""

_BY_ERROR: Final = pl.col("error").replace_strict(_OUTCOMES, default="error")
_ZERO_DURATION: Final = {"duration": pl.lit(0.0)}
_OF_POOL: Final = {"service": pl.col("pool_id")}

_ENDS: Final[dict[str, dict[str, Any]]] = {
    "async.completed": {"service": pl.col("operation"), "outcome": "ok"},
    "async.failed": {"service": pl.col("operation"), "outcome": _BY_ERROR},
    "backend.abandoned": {"outcome": "cancelled"},
    "backend.rejected": {"outcome": "rejected", **_ZERO_DURATION},
    "backend.served": {},
    "bulkhead.finished": {},
    "bulkhead.rejected": {"outcome": "rejected", "duration": pl.col("wait")},
    "circuit_breaker.call_failure": {"outcome": _BY_ERROR},
    "circuit_breaker.call_ignored": {"outcome": _BY_ERROR},
    "circuit_breaker.call_rejected": {
        "outcome": "rejected",
        "error": "CircuitOpen",
        **_ZERO_DURATION,
    },
    "circuit_breaker.call_success": {"outcome": "ok"},
    "connection.connection_acquired": {**_OF_POOL, "outcome": "ok"},
    "connection.timeout": {**_OF_POOL, "outcome": "timeout", "error": "CheckoutTimeout"},
    "event_loop.abandoned": {"outcome": "cancelled"},
    "event_loop.rejected": {"outcome": "rejected", **_ZERO_DURATION},
    "event_loop.served": {},
    "hedge.cancelled": {"outcome": "cancelled"},
    "hedge.failed": {"outcome": _BY_ERROR},
    "hedge.won": {"outcome": "ok"},
    "load_shed.finished": {},
    "load_shed.rejected": {"outcome": "rejected", "duration": pl.col("waiting") * 0.0},
    "request.finished": {"service": pl.col("client"), "kind": "client"},
    "retry.attempt_failure": {"outcome": _BY_ERROR},
    "retry.attempt_success": {"outcome": "ok"},
    "server.finished": {"operation": pl.col("endpoint")},
    "timeout.finished": {},
}
"""The events that complete a call, with the columns that their fields do not provide."""

_ENDS_WITH_SPANS: Final = _ENDS | {
    "retry.ignored_error": {"outcome": _BY_ERROR},
    "timeout.timed_out": {"outcome": "timeout", "error": "TimedOut", "duration": pl.col("timeout")},
}
_OLDER_ENDS: Final = _ENDS | {
    "circuit_breaker.call_timeout": {"outcome": "timeout", "duration": pl.col("timeout")},
}
"""Recordings without exact parents keep the rows that they had."""

_IS_CALL: Final = (pl.col("kind") != "connection") | (pl.col("duration") > 0)
"""Excludes the checkouts that got a connection at once."""

_IMPORTED: Final = ("foundation.request.finished", "call.finished")
"""The events that complete a call in imported recordings; see `foundation_lab.formats.schema`."""


def calls_of(recording: Recording) -> pl.DataFrame:
    """Return the calls of a recording; see `Recording.calls`."""
    imported = _imported(recording)
    if imported:
        return pl.concat(imported).sort("sequence").collect()
    is_exact = recording.facts.exact_parents
    known = _ENDS_WITH_SPANS if is_exact else _OLDER_ENDS
    ends = {f"foundation.{name}": given for name, given in known.items()}
    frames = [
        _ended(batch.lazy(), name, ends[name]).filter(_IS_CALL).collect()
        for name in recording.counts
        if name in ends
        for batch in recording.batches(name, ["time", "correlation_id", *recording.schema(name)])
    ]
    if not frames:
        return pl.DataFrame(schema=SCHEMA)
    calls = _merged(frames)
    clients = (
        recording.frame("request.started", ["correlation_id", "client"])
        .drop_nulls()
        .unique("correlation_id", keep="first", maintain_order=True)
    )
    if is_exact:
        parents, opened = spans_of(recording, calls)
        calls = calls.with_columns(start=pl.coalesce(opened, "start", "time")).with_columns(
            pl.col("duration").fill_null(pl.col("time") - pl.col("start"))
        )
    else:
        parents = enclosing_calls(calls)
    asked = calls.select("correlation_id").join(
        clients, on="correlation_id", how="left", maintain_order="left"
    )
    return calls.with_columns(asked["client"], parent=parents).select(*SCHEMA)


# -- Private ---------------------------------------------------------------------------------------


def _merged(frames: list[pl.DataFrame]) -> pl.DataFrame:
    """Return the calls of all frames in order; to save memory, each column leaves the frames."""
    order = pl.concat(frame["sequence"] for frame in frames).arg_sort()
    return pl.DataFrame(
        {
            name: pl.concat([frame.drop_in_place(name) for frame in frames], rechunk=True)[order]
            for name in SCHEMA
            if name not in {"client", "parent"}
        }
    )


def _ended(rows: pl.LazyFrame, event: str, given: dict[str, Any]) -> pl.LazyFrame:
    """Return the calls that an event completed, without client and parent."""
    known = rows.collect_schema().names()
    columns: dict[str, Any] = {"kind": event.split(".")[1], **given}
    columns.setdefault("service", pl.col("service_id"))
    if "error" in known:
        columns["error"] = pl.col("error").replace("", None)
    literals = {name: pl.lit(each) for name, each in columns.items() if isinstance(each, str)}
    absent = [name for name in SCHEMA if name not in {*known, *columns, "start"}]
    return (
        rows.with_columns(**{**columns, **literals}, **dict.fromkeys(absent))
        .with_columns(start=pl.col("time") - pl.col("duration"))
        .select(_typed())
    )


def _imported(recording: Recording) -> list[pl.LazyFrame]:
    """Return the calls of an imported recording by event; they know their start and parent."""
    frames = [recording.lazy_frame(name) for name in _IMPORTED if name in recording.counts]
    known = [set(rows.collect_schema().names()) for rows in frames]
    return [
        rows.with_columns(**dict.fromkeys(SCHEMA.keys() - columns)).select(_typed())
        for rows, columns in zip(frames, known, strict=True)
        if columns >= {"start", "kind", "parent"}
    ]


def _typed() -> list[pl.Expr]:
    return [pl.col(name).cast(dtype) for name, dtype in SCHEMA.items()]


# -- Requests that are still open ------------------------------------------------------------------


def open_requests(recording: Recording) -> pl.DataFrame:
    """Return the open requests; see `Recording.open_requests`."""
    ended = recording.lazy_frame("request.finished").select("correlation_id")
    started = (
        recording.lazy_frame("request.started")
        .join(ended, on="correlation_id", how="anti")
        .select("correlation_id", "client", since="time")
    )
    events = recording.lazy().join(started, on="correlation_id", how="semi").sort("sequence")
    reached = events.group_by("correlation_id").agg(
        services=pl.col("service").drop_nulls().unique(maintain_order=True),
        last_event=pl.col("event").last(),
        last_time=pl.col("time").last(),
    )
    return started.join(reached, on="correlation_id", how="left").sort("since").collect()
