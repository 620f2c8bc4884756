"""The call in which a failure began.

A recording does not say which exception caused which. A failed call is traced to the last call that
failed within it, unless it went on after that one or ran into a time limit of its own. A session of
agents counts as such a call if its failure ended the call that began it. A timeout originates in
the call that it interrupted, which `timeouts` finds.

A service that only passes a failure on is never its origin. `recording.calls.relays` leads from
such a call to one in another process, such as the load that it shared, or else back to its caller.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.errors import DeadlinePassed
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.calls.relays import handovers
from foundation_lab.recording.calls.relays.wrappers import (
    is_relay,
    is_relayed,
    may_answer_late,
    responsible_callers,
)
from foundation_lab.recording.calls.roles import leaf_kinds
from foundation_lab.recording.calls.table import ROOT_COLUMNS, calls_of
from foundation_lab.recording.excerpt import excerpt, sequences_in_whole
from foundation_lab.recording.sessions.table import failed_sessions, sessions_of
from foundation_lab.recording.storage.row_numbers import or_null, rows_of
from foundation_lab.recording.traces.call_table import served_calls
from foundation_lab.recording.traces.failure_origins.timeouts import interrupted_calls
from foundation_lab.telemetry.events import coordination, queue
from foundation_lab.units.instants import latest

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

FAILED: Final = handovers.FAILED


def with_root_errors(
    recording: Events, rows: pl.DataFrame, calls: pl.DataFrame | None = None
) -> pl.DataFrame:
    """Return some calls of a recording with the `ROOT_COLUMNS`; pass all `calls` if at hand."""
    if recording._calls is not None and not recording.facts.files and "kind" in rows.columns:
        return _with_roots_from(recording.calls, rows)
    failed = rows.filter(pl.col("outcome") != "ok")
    roots = failed.select("sequence", root_error="error", root_service="service")
    if _may_have_inner_calls(recording, failed):
        roots = roots.update(_roots(recording, failed, calls), on="sequence", include_nulls=True)
    return _with_roots_from(roots, rows)


def with_roots_of_requests(recording: Events, requests: pl.DataFrame) -> pl.DataFrame:
    """Return some requests with the `ROOT_COLUMNS`. Those of all clients are traced at once."""
    return _with_roots_from(_roots_of_requests(recording), requests)


def with_roots_of_messages(recording: Events, messages: pl.DataFrame) -> pl.DataFrame:
    """Return simulated messages with the `ROOT_COLUMNS`.

    A queue only says that it gave a message up. If it did so when a consumer rejected the message,
    the root is that of the consumer's call.
    """
    failed = messages.filter(pl.col("outcome") != "ok")
    rejections = recording.frame(queue.Rejected).join(failed, on=["message_id", "time"], how="semi")
    last_calls = rejections.unique("message_id", keep="last").select(
        "sequence",
        "message_id",
        "correlation_id",
        service="consumer",
        error="reason",
        outcome=pl.lit("error"),
    )
    roots = failed.select(
        "sequence", "message_id", root_error="error", root_service="service"
    ).update(
        with_root_errors(recording, last_calls).select("message_id", *ROOT_COLUMNS),
        on="message_id",
        include_nulls=True,
    )
    return messages.join(roots.drop("message_id"), on="sequence", how="left", maintain_order="left")


def inner_failures(recording: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Return a row for each failed call that can be traced to a call within it.

    Returns:
        The call's `sequence`, that of the `inner` call, and whether it `passes_on` the error of
        that call without doing anything else.
    """
    failed = calls.filter(pl.col("outcome").is_in(FAILED))
    last_time = failed.select(pl.col("time").abs().max()).item() or 0.0
    rounding = latest(last_time) - last_time

    def is_after(later: str, earlier: str) -> pl.Expr:
        return (pl.col(later) - pl.col(earlier) > rounding).fill_null(value=False)

    callers = failed.select(
        "kind",
        parent="sequence",
        ended="time",
        own_outcome="outcome",
        own_error="error",
        is_relay=is_relay(recording),
        may_be_late=may_answer_late(recording),
    )
    within = (
        calls.select("sequence", "parent", "start", "time", "outcome", "error")
        .join(callers, on="parent")
        .sort("time", "sequence")
        .with_row_index("place")
    )
    last = within.filter(pl.col("outcome").is_in(FAILED), ~is_after("time", "ended")).unique(
        "parent", keep="last"
    )
    went_on = within.join(
        last.select("parent", failed_place="place", failed_at="time"), on="parent"
    ).filter(pl.col("place") > pl.col("failed_place"), ~is_after("failed_at", "start"))

    kind, error, own_error = pl.col("kind"), pl.col("error"), pl.col("own_error")
    is_same = (
        pl.when(own_error.is_null())  # some events do not name their error
        .then(pl.col("outcome") == pl.col("own_outcome"))
        .otherwise(error.is_null() | (error == own_error))
    )
    # A server answers with an error of its own.
    at_once = (is_same | kind.eq_missing("server")) & ~is_after("ended", "time")
    passes_on = pl.when("may_be_late").then(is_same).otherwise(at_once)
    inherits_timeout = (pl.col("outcome") == "timeout") & ~pl.col("is_relay")
    has_own_timeout = (pl.col("own_outcome") == "timeout") & ~inherits_timeout
    return (
        last.join(went_on, on="parent", how="anti")
        .filter(passes_on | ~has_own_timeout)
        .select(sequence="parent", inner="sequence", passes_on=passes_on)
    )


def has_failed_sessions(recording: Events) -> bool:
    """Return whether a session of simulated agents failed."""
    failures = (coordination.Failed.event_name, coordination.PeerFailed.event_name)
    return not (recording.facts.files or recording.counts.keys().isdisjoint(failures))


def fatal_sessions(recording: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Return the failed sessions of agents as calls, each within the call that failed with it.

    No event says that a call waits for a session. One that did fails at the instant of its end.
    """
    if not has_failed_sessions(recording):
        return calls.clear()
    sessions = failed_sessions(recording).select(
        "sequence", "start", "time", "service", "outcome", "error", "correlation_id"
    )
    is_leaf = pl.col("kind").is_in(leaf_kinds(recording, "server"))
    callers = calls.filter(pl.col("outcome").is_in(FAILED), ~is_leaf).select(
        "correlation_id", "time", parent="sequence", since="start"
    )
    around = sessions.join(callers, on=["correlation_id", "time"]).filter(
        pl.col("parent") > pl.col("sequence"), (pl.col("start") - pl.col("since")).round(9) >= 0
    )
    innermost = around.sort("parent").unique("sequence", keep="first", maintain_order=True)
    return pl.concat([calls.clear(), innermost.drop("since")], how="diagonal_relaxed")


def calls_with_ids(recording: Events, correlation_ids: pl.Series) -> pl.DataFrame:
    """Return at least the calls with some ids. All calls take much more time and memory."""
    if recording._calls is not None and not recording.facts.files:
        return recording.calls
    part = excerpt(recording, correlation_ids)
    calls = served_calls(part) if recording.facts.files else calls_of(part)
    numbers = sequences_in_whole(part)
    return calls.with_columns(
        sequence=numbers.gather(calls["sequence"]), parent=numbers.gather(calls["parent"])
    )


@once_per_run
def _roots_of_requests(recording: Events) -> pl.DataFrame:
    failed = recording._requests.filter(pl.col("outcome") != "ok")
    return with_root_errors(recording, failed).select("sequence", *ROOT_COLUMNS)


def _with_roots_from(known: pl.DataFrame, rows: pl.DataFrame) -> pl.DataFrame:
    places = or_null(rows_of(rows["sequence"].to_numpy(), known["sequence"].to_numpy()))
    return rows.with_columns([known[name].rechunk()[places] for name in ROOT_COLUMNS])


def _may_have_inner_calls(recording: Events, failed: pl.DataFrame) -> bool:
    """Return whether failed calls can be nested; the lines of an access log are not."""
    if not recording.facts.files:
        return not failed.is_empty()
    return failed["correlation_id"].count() > 0 and recording.calls["parent"].count() > 0


def _roots(recording: Events, failed: pl.DataFrame, calls: pl.DataFrame | None) -> pl.DataFrame:
    """Return the `sequence` and the `ROOT_COLUMNS` of failed calls."""
    ids, is_complete = failed["correlation_id"], calls is not None
    whole, numbers = _in_whole_run(recording, failed["sequence"])
    if calls is None:
        is_complete = ids.has_nulls() and not recording.facts.files
        if is_complete and whole is recording:
            return _followed(failed, *_links_in_whole_run(recording))
        calls = calls_of(recording) if is_complete else calls_with_ids(recording, ids.drop_nulls())
    if recording.facts.files:
        near = _near_failures(calls).with_columns(is_replaced=False, is_relayed=False)
        links = inner_failures(recording, near)
        origins = interrupted_calls(recording, calls, links)
        return _followed(failed, *_ending_at(origins, near, links))

    has_handovers = handovers.may_have_handovers(whole, calls)
    # The other request, or the end of an interrupted call, may be outside this part.
    if whole is not recording and (has_handovers or "timeout" in calls["outcome"]):
        roots = _with_roots_from(whole.calls, numbers.to_frame("sequence"))
        return roots.with_columns(failed["sequence"])
    if has_handovers and not is_complete:
        return _followed(failed, *_links_in_whole_run(recording))
    return _followed(failed, *_simulated_links(recording, calls, has_handovers=has_handovers))


@once_per_run
def _links_in_whole_run(recording: Events) -> tuple[pl.DataFrame, pl.DataFrame]:
    """Return the `_simulated_links` of all calls, which are built once and then discarded."""
    calls = calls_of(recording)
    has_handovers = handovers.may_have_handovers(recording, calls)
    return _simulated_links(recording, calls, has_handovers=has_handovers)


def _simulated_links(
    recording: Events, calls: pl.DataFrame, *, has_handovers: bool
) -> tuple[pl.DataFrame, pl.DataFrame]:
    """Return the failed calls, and the links from each to the call that made it fail."""
    near = _near_failures(calls)
    sessions = fatal_sessions(recording, near)
    # The error of a session is a reason, such as no_bids, and never the type that its caller saw.
    unnamed = sessions.with_columns(error=pl.lit(None, pl.String))
    links = inner_failures(recording, pl.concat([near, unnamed]))
    if len(sessions):
        calls, links = _with_calls_of_sessions(recording, calls, links, sessions)
    origins = interrupted_calls(recording, calls, links)
    calls = pl.concat([calls, sessions]).with_columns(is_relayed=is_relayed(recording))
    if has_handovers:
        links = pl.concat([links, handovers.handovers(recording, calls, links)], how="diagonal")
    calls, links = _ending_at(origins, calls.with_columns(is_replaced=False), links)
    return _without_relays(calls, links), links.drop_nulls("inner")


def _ending_at(
    origins: pl.DataFrame, calls: pl.DataFrame, links: pl.DataFrame
) -> tuple[pl.DataFrame, pl.DataFrame]:
    """Let each timer with an origin end its trace, with its own error and the origin's service.

    How the interrupted call ended does not matter, because its caller was no longer waiting.
    """
    replaced = origins.select("sequence", "service", is_replaced=True, is_relayed=False)
    calls = calls.update(replaced, on="sequence")
    return calls, links.join(origins, on="sequence", how="anti")


def _near_failures(calls: pl.DataFrame) -> pl.DataFrame:
    has_failed = pl.col("outcome") != "ok"
    is_within = pl.col("parent").is_in(pl.col("sequence").filter(has_failed).implode())
    return calls.filter(has_failed | is_within)


def _in_whole_run(recording: Events, events: pl.Series) -> tuple[Events, pl.Series]:
    """Return the run that a period or an excerpt was taken from, and the numbers of its events."""
    while recording._parts and (whole := getattr(recording._parts[0], "_whole", None)) is not None:
        recording, events = whole, sequences_in_whole(recording).gather(events)
    return recording, events


def _with_calls_of_sessions(
    recording: Events, calls: pl.DataFrame, links: pl.DataFrame, fatal: pl.DataFrame
) -> tuple[pl.DataFrame, pl.DataFrame]:
    """Add the calls that were made in some sessions, and the links to those that made them fail."""
    sessions = sessions_of(recording).ended.join(fatal, on="sequence", how="semi")
    own_ids = sessions.filter("has_coordinator")["correlation_id"]  # those of their calls, too
    inside = calls_with_ids(recording, own_ids).select(calls.columns) if len(own_ids) else calls
    added = inside.join(calls, on="sequence", how="anti")
    calls = pl.concat([calls, added])
    known = [links, inner_failures(recording, added)]
    return calls, pl.concat(
        [*known, handovers.of_sessions(recording, calls, sessions)], how="diagonal"
    )


def _without_relays(calls: pl.DataFrame, links: pl.DataFrame) -> pl.DataFrame:
    """Return the failed calls. If one ends a trace but is no origin, its `service` is replaced."""
    failed = calls.filter(pl.col("outcome").is_in(FAILED))
    relays = failed.filter("is_relayed").join(links, on="sequence", how="anti")["sequence"]
    is_unknown = pl.col("sequence").is_in(
        links.filter(pl.col("inner").is_null())["sequence"].implode()
    )
    is_no_origin = pl.col("sequence").is_in(relays.implode())
    was_cut_short = pl.col("error") == DeadlinePassed.__name__
    callers = responsible_callers(calls, relays)
    return failed.join(callers, on="sequence", how="left", suffix="_of_caller").select(
        "sequence",
        service=pl.when(is_no_origin).then("service_of_caller").when(~is_unknown).then("service"),
        error=pl.coalesce(pl.when(is_no_origin, was_cut_short).then("error_of_caller"), "error"),
        is_replaced=is_no_origin | is_unknown | pl.col("is_replaced"),
    )


def _followed(failed: pl.DataFrame, calls: pl.DataFrame, links: pl.DataFrame) -> pl.DataFrame:
    """Return the roots of the failed calls that are not their own, by following `links`."""
    own = calls.filter("is_replaced").select("sequence", root_error="error", root_service="service")
    steps = links.join(calls.select("service", "error", inner="sequence"), on="inner").select(
        "inner", "service", "error", reached="sequence"
    )
    pending = failed.select("sequence", reached="sequence", root_error="error")
    levels = [pl.DataFrame(schema={"sequence": pl.Int64, **ROOT_COLUMNS}), own]
    while len(deeper := pending.join(steps, on="reached")):
        # A backend does not name its error, so the name is the one that its caller saw.
        pending = deeper.select(
            "sequence",
            reached="inner",
            root_error=pl.coalesce("error", "root_error"),
            root_service="service",
        )
        levels.append(pending.drop("reached"))
    return pl.concat(levels).unique("sequence", keep="last")
