"""What came of reactions: which attempts reached a server, and which fallbacks had an answer.

No event states either, so both follow from the calls of the requests concerned.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.calls.roles import call_parts, has_role
from foundation_lab.recording.traces.failure_origins.failures import calls_with_ids
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.event import Event

_REQUEST: Final = pl.col("correlation_id").fill_null("")
"""Calls outside of any request are treated as those of one request."""

_DECIMALS: Final = 6
"""The start of a call is computed from its end, so it agrees with an event only when rounded."""


def reached_servers(run: Events, starts: pl.DataFrame) -> int | None:
    """Return how many of the attempts with some start events reached a server or a queue.

    The others ended before, as at an open breaker or in a cache. An attempt that is still open
    counts as having reached one. The result is ``None`` if none of them called any service, or if
    one was given up without a trace at a server: a backend records a call only when it leaves.
    """
    calls = _calls_beside(run, starts).with_columns(_REQUEST)
    keys = ["correlation_id", "service", "attempt", "start"]
    began = starts.select(
        _REQUEST,
        "attempt",
        service="service_id",
        start=pl.col("time").round(_DECIMALS),
        opened="sequence",
    ).cast({"attempt": calls.schema["attempt"]})
    attempts = (
        calls.with_columns(pl.col("start").round(_DECIMALS))
        .join(began.unique(keys), on=keys)
        .select("correlation_id", "opened", "sequence", "outcome")
    )

    served = calls.filter(has_role("server", run) | has_role("queue", run))
    has_reached = pl.col("sequence").is_in(_ancestors(calls, served).implode())
    # A server may work on after its caller has given up, and then its call may have no row yet.
    given_up = attempts.filter(~has_reached, pl.col("outcome").is_in(["timeout", "cancelled"]))
    arrived = _with_arrivals(run, given_up).filter(
        pl.col("arrival").is_between("opened", "sequence")
    )
    if arrived["sequence"].n_unique() < len(given_up):
        return None
    in_vain = attempts.filter(~has_reached).height - len(given_up)
    has_called = attempts["sequence"].is_in(calls["parent"].drop_nulls().implode()).any()
    return len(starts) - in_vain if has_called or len(arrived) else None


def answered_by_fallbacks(run: Events, event: type[Event], is_counted: pl.Expr) -> int | None:
    """Return for how many of some failed calls a fallback had an answer.

    A fixed value cannot fail. Another substitute has failed if the next call to end failed, and
    either the request failed as well or a further fallback took over. The result is ``None`` if a
    request failed only later: no event marks the end of a substitute, so the failure may be that
    of its second step, or that of a step after it.
    """
    calls = _calls_beside(run, run.frame(event).filter(is_counted))
    is_failed = pl.col("outcome") != "ok"
    ends = calls.sort("sequence").select(
        _REQUEST,
        "sequence",
        next_end="time",
        next_failed=is_failed,
        request_failed=is_failed.last().over(_REQUEST),
    )
    uses = run.frame(event).with_columns(_REQUEST, next_use=pl.col("time").shift(-1).over(_REQUEST))
    uses = uses.filter(is_counted).join_asof(
        ends.cast({"sequence": uses.schema["sequence"]}),
        on="sequence",
        by="correlation_id",
        strategy="forward",
        check_sortedness=False,
    )
    was_replaced = pl.col("next_use").eq_missing(pl.col("next_end"))
    can_fail = pl.col("source") != "value"
    if len(uses.filter(can_fail, ~pl.col("next_failed"), "request_failed")):
        return None
    has_failed = can_fail & pl.col("next_failed") & (pl.col("request_failed") | was_replaced)
    return len(uses) - uses.filter(has_failed).height


def _calls_beside(run: Events, events: pl.DataFrame) -> pl.DataFrame:
    """Return the calls of the requests that have some events."""
    ids = events["correlation_id"].unique()
    if ids.has_nulls():
        return run.calls
    return calls_with_ids(run, ids).filter(pl.col("correlation_id").is_in(ids.implode()))


def _ancestors(calls: pl.DataFrame, inner: pl.DataFrame) -> pl.Series:
    """Return the `sequence` of each call that encloses any of the `inner` ones."""
    levels = [inner["parent"].drop_nulls().unique()]
    while len(levels[-1]):
        enclosing = calls.filter(pl.col("sequence").is_in(levels[-1].implode()))
        levels.append(enclosing["parent"].drop_nulls().unique())
    return pl.concat(levels)


def _with_arrivals(run: Events, attempts: pl.DataFrame) -> pl.DataFrame:
    """Join attempts with the sequence number (`arrival`) of each server call of their request."""
    joined = [
        attempts.join(batch.select(_REQUEST, arrival="sequence"), on="correlation_id")
        for name, part in call_parts(run).items()
        if part.kind.role == "server" and part.place == "start"
        for batch in run.batches(StoredName(name), ["correlation_id", "sequence"])
    ]
    return pl.concat([attempts.clear().with_columns(arrival="sequence"), *joined])
