"""The placed calls by visit, with their failures and their time in transit."""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.traces.call_table import IS_SPAN
from foundation_lab.recording.traces.trees import NO_ROW, Trees, find_parents, or_null

IS_WAIT: Final = pl.col("is_wait")
"""Whether a result of `annotate_calls` is a wait, such as for a connection of a pool."""

IS_ENTRY: Final = pl.col("row") == pl.col("visit")
"""Whether it is the call by which a request entered its service."""


def annotate_calls(calls: pl.DataFrame) -> pl.DataFrame:
    """Return `working_calls` as an investigation needs them.

    - `is_wait`: whether the call is a wait at a gate of a simulation, such as a pool
    - `backlog`, `checkout`: the `wait` of a message, and that for a pooled connection, or 0
    - `self_time`: the own time plus `backlog`; null if the duration is unknown
    - `outbound`: the part of the transit time before the server's span begins
    - `inbound`: the part after it has ended; 0 if the call failed, or did not wait for that end
    - `is_answer`: whether the parent is the client's span of this call
    - `closing`: the time after the last call to another service, if the request entered here
    - `failed`: whether the call failed by itself. A call that was cancelled, or timed out while it
      waited for another, did not: the other one took the time.
    - `unanswered`: whether a client's call failed without its usual inner call, and the callee is
      unknown. A service that is down writes no span.
    - `callee`: the called service, if this is the client's span of a remote call. Its self time is
      then transit time: the network, and queues before the server's span begins.
    - `request`, `request_duration`: the row and the duration of the outermost call
    - `visit`: the row of the call by which the request entered this service
    - `caller_visit`: the `visit` of the parent
    """
    outcome, service, row, above = map(pl.col, ("outcome", "service", "row", "above"))
    is_part_of_call = pl.col("is_setup") & pl.col("parent").is_not_null()
    calls = calls.filter(~is_part_of_call).rename({"callee": "usual_callee"})
    inner = (
        calls.drop_nulls("parent")
        .group_by(sequence="parent")
        .agg(
            inner=pl.len(),
            inner_failed=(outcome != "ok").any(),
            inner_error=(outcome == "error").any(),
            inner_kind=pl.col("kind").first(),
            inner_start=pl.col("start").first(),
            inner_end=pl.col("time").first(),
            inner_is_peer=pl.col("is_peer").first(),
            callee=service.first(),
        )
    )
    parents = find_parents(calls)
    rows = calls.with_row_index("row").join(inner, on="sequence", how="left", maintain_order="left")
    rows = rows.with_columns(
        service.fill_null("unknown"),
        pl.col("caller").fill_null(pl.when(pl.Series(parents != NO_ROW)).then(pl.lit("unknown"))),
        above=or_null(parents),
    )
    is_inside = service.eq_missing(pl.col("caller"))
    is_remote = (
        IS_SPAN
        & (pl.col("kind") != "server")
        & (pl.col("inner") == 1)
        & (pl.col("callee") != service)
        & ~pl.col("inner_is_peer")
        & (is_inside | (pl.col("inner_kind") == "server"))
    )
    # A link that resets a connection cancels the calls at its far end; they did not fail first.
    is_reset = ~IS_SPAN & pl.col("error").eq_missing("ConnectionReset")
    passes_failure_on = pl.when(is_reset).then("inner_error").otherwise("inner_failed")
    request = or_null(Trees(parents).roots())
    within = rows.select(pl.when(is_inside).then(above).cast(pl.Int64).fill_null(NO_ROW))
    backlog = pl.when(kind="consumer").then("wait").fill_null(0)
    is_answered = is_remote & ~HAS_FAILED & (pl.col("inner_kind") == "server")
    way_back = (pl.col("time") - pl.col("inner_end")).clip(0)
    placed = (
        rows.select(
            row,
            *_KEPT,
            "peer",
            "usual_callee",
            pl.when(is_remote).then("callee"),
            self_time=pl.col("own_time") + backlog,
            checkout=pl.when("is_checkout").then("wait").fill_null(0),
            backlog=backlog,
            outbound=pl.when(is_remote).then(pl.col("inner_start") - pl.col("start")).fill_null(0),
            inbound=pl.when(is_answered).then(way_back).fill_null(0),
            is_answer=is_remote.gather(above).fill_null(value=False),
            failed=(HAS_FAILED & outcome.ne_missing("cancelled"))
            & ~passes_failure_on.fill_null(value=False)
            & ~((outcome == "timeout") & pl.col("inner").is_not_null()),
            is_wait=pl.col("wait").is_not_null() & ~IS_SPAN,
            request=request,
            request_duration=pl.col("duration").gather(request).fill_null(0),
            visit=or_null(Trees(within.to_series().to_numpy()).roots()),
            above=above,
            has_inner=pl.col("inner").is_not_null(),
        )
        .with_columns(caller_visit=pl.col("visit").gather(above))
        .drop("above")
    )
    return _with_closing(_with_unanswered(placed)).drop("peer", "usual_callee")


_KEPT: Final = (
    *("sequence", "start", "time", "service", "kind"),
    *("operation", "route", "outcome", "duration", "caller", "is_peer"),
)


def _with_closing(calls: pl.DataFrame) -> pl.DataFrame:
    """Add `closing`, which is 0 for the other calls."""
    last_answers = (
        calls.filter(IS_ENTRY | pl.col("callee").is_not_null())
        .group_by(row=pl.when(IS_ENTRY).then("caller_visit").otherwise("visit"))
        .agg(last_answer=pl.max("time"))
    )
    return (
        calls.join(last_answers, on="row", how="left", maintain_order="left")
        .with_columns(closing=(pl.col("time") - pl.col("last_answer")).clip(0).fill_null(0))
        .drop("last_answer")
    )


def _with_unanswered(calls: pl.DataFrame) -> pl.DataFrame:
    """Add `unanswered`, or the `callee` that usually answers a failed call."""
    if not (calls["failed"].any() and calls["has_inner"].any()):
        return calls.with_columns(unanswered=pl.lit(value=False))
    keys, is_ok = ["service", "kind", "operation", "peer"], ~HAS_FAILED
    unanswered = (
        pl.col("failed")
        & (pl.col("kind") == "client")
        & ~pl.col("has_inner")
        & (pl.col("has_inner").filter(is_ok).mean().over(keys).fill_null(0) > 1 / 2)
    )
    only = pl.when("failed").then("usual_callee")
    return calls.with_columns(pl.col("callee").fill_null(only)).with_columns(
        unanswered=unanswered & pl.col("callee").is_null()
    )
