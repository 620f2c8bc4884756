"""The calls of a recording with their place in the trace."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.calls.call_trees import self_times
from foundation_lab.recording.call_roles import has_role
from foundation_lab.recording.traces.placed import IS_SPAN, add_callees

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

IS_WAIT: Final = pl.col("is_wait")
"""Whether a result of `place_calls` is a wait, such as for a connection of a pool."""

_CHECKOUT: Final = r"(?i)(^|pool.)connect$|(^|[ ._-])(acquire|checkout|get_?connection)$"
"""The spans in which a request waits for a connection of its own pool. They name the database as
their peer, although it does nothing. Those of drivers, such as ``pg.connect``, wait for it."""


def place_calls(calls: pl.DataFrame, recording: Recording | None = None) -> pl.DataFrame:
    """Return the calls with the columns that an investigation needs.

    The calls are the `served_calls` of `recording`, or without one any frame of calls. A recording
    also gives the roles of the kinds of calls; by default the catalogue does.

    - `is_wait`: whether the call is a wait, such as for a connection of a pool
    - `self_time`: as in `self_times`, plus `backlog`; null if the duration is unknown
    - `backlog`: the time between the spans of a message's producer and of its consumer
    - `checkout`: the self time of a span that obtains a pooled connection. The `service` of such a
      span is the one that has the pool.
    - `outbound`: the part of the transit time before the server's span begins
    - `inbound`: the part after it has ended; 0 if the call failed, or did not wait for that end
    - `is_answer`: whether the parent is the client's span of this call
    - `closing`: the time after the last call to another service, if the request entered here
    - `failed`: whether the call failed by itself. A call that was cancelled, or timed out while it
      waited for another, did not: the other one took the time.
    - `unanswered`: whether a client's call failed without its usual inner call, and the callee is
      unknown. A service that is down writes no span.
    - `caller`: the service of the parent
    - `callee`: the called service, if this is the client's span of a remote call. Its self time is
      then transit time: the network, and queues before the server's span begins.
    - `request`, `request_duration`: the row and the duration of the outermost call
    - `visit`: the row of the call by which the request entered this service
    - `caller_visit`: the `visit` of the parent
    """
    outcome, service, row, above = map(pl.col, ("outcome", "service", "row", "above"))
    if recording is None:
        calls = add_callees(calls.with_columns(peer=pl.lit(None, pl.String), is_setup=False))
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
    rows = self_times(calls).with_row_index("row").with_columns(service.fill_null("unknown"))
    parents = rows.join(inner, on="sequence", how="semi").select(parent="sequence", above=row)
    is_checkout = pl.col("operation").cast(pl.String).str.contains(_CHECKOUT)
    waits_for_pool = pl.col("is_peer") & is_checkout & (outcome == "ok") & above.is_not_null()
    rows = (
        rows.join(parents, on="parent", how="left", maintain_order="left")
        .join(inner, on="sequence", how="left", maintain_order="left")
        .with_columns(
            service=service.gather(pl.when(waits_for_pool).then(above).otherwise(row)),
            checkout=pl.when(waits_for_pool).then("self_time").fill_null(0),
        )
        .with_columns(caller=service.gather(above))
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
    request = _roots(rows.select(above.fill_null(row)).to_series())
    is_message = (pl.col("kind") == "consumer") & (pl.col("kind").gather(above) == "producer")
    since_sent = (pl.col("start") - pl.col("time").gather(above)).clip(0)
    backlog = pl.when(is_message).then(since_sent).fill_null(0)
    is_answered = is_remote & (outcome == "ok") & (pl.col("inner_kind") == "server")
    way_back = (pl.col("time") - pl.col("inner_end")).clip(0)
    placed = (
        rows.select(
            row,
            *_KEPT,
            "peer",
            "usual_callee",
            "checkout",
            pl.col("self_time") + backlog,
            pl.when(is_remote).then("callee"),
            backlog=backlog,
            outbound=pl.when(is_remote).then(pl.col("inner_start") - pl.col("start")).fill_null(0),
            inbound=pl.when(is_answered).then(way_back).fill_null(0),
            is_answer=is_remote.gather(above).fill_null(value=False),
            failed=~outcome.is_in(["ok", "cancelled"])
            & ~passes_failure_on.fill_null(value=False)
            & ~((outcome == "timeout") & pl.col("inner").is_not_null()),
            is_wait=has_role("gate", recording),
            request=request,
            request_duration=pl.col("duration").gather(request).fill_null(0),
            visit=_roots(rows.select(pl.when(is_inside).then(above).otherwise(row)).to_series()),
            above=above,
            has_inner=pl.col("inner").is_not_null(),
        )
        .with_columns(caller_visit=pl.col("visit").gather(above))
        .drop("above")
    )
    return _with_closing(_with_unanswered(placed)).drop("peer", "usual_callee")


_KEPT: Final = (
    *("sequence", "start", "time", "service", "kind"),
    *("operation", "outcome", "duration", "caller"),
)


def _with_closing(calls: pl.DataFrame) -> pl.DataFrame:
    """Add `closing`, which is 0 for the other calls."""
    is_entry = pl.col("row") == pl.col("visit")
    last_answers = (
        calls.filter(is_entry | pl.col("callee").is_not_null())
        .group_by(row=pl.when(is_entry).then("caller_visit").otherwise("visit"))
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
    keys, is_ok = ["service", "kind", "operation", "peer"], pl.col("outcome") == "ok"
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


def _roots(above: pl.Series) -> pl.Series:
    """Return the root of each row in a forest whose roots point to themselves."""
    for _ in range(len(above).bit_length()):  # each round halves the distances
        if (higher := above.gather(above)).equals(above):
            break
        above = higher
    return above
