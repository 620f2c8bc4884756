"""Which failed calls only passed on an error, and who is responsible instead.

A bulkhead that rejects a call is the origin of that failure. A bulkhead whose function raises an
error is not, even if no call explains the error: the function is code of the bulkhead's caller.
A wrapper's events declare which failures are its own, as `CallPart` describes. For a user's
service, `Facts.own_failures` also has what the run observed, which takes precedence.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import polars as pl

from foundation_lab import errors
from foundation_lab.recording.calls.roles import (
    call_parts,
    has_role,
    is_built_in_event,
    parts_of_users,
)
from foundation_lab.recording.manifest.declared_failures import verdicts_on
from foundation_lab.telemetry import events as e
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.call_parts import CallPart


def is_relay(recording: Events) -> pl.Expr:
    """Return whether a call is simulated and only passes a request on, as a client or a retry does.

    It neither queues nor delays the request, so its self time is not its own work.
    """
    if recording.facts.files:
        return pl.lit(value=False)
    parts = _of_wrappers(recording).values()
    holding = {part.kind.name for part in parts if part.kind.delays or part.wait}
    return has_role("client", recording) | _is_of({part.kind.name for part in parts} - holding)


def is_relayed(recording: Events) -> pl.Expr:
    """Return whether the failure of a simulated call, if any, is not that of its own service."""
    passed_on, error = [pl.lit(value=False)], pl.col("error")
    stops = recording.frame(e.service.Stopped, ["service", "time"]).to_struct()
    is_at_stop = pl.struct("service", "time").is_in(stops.implode())
    went_down = is_at_stop & error.eq_missing(errors.ServiceDown.__name__)
    for name, part in _of_wrappers(recording).items():
        if part.passes_on or (part.place == "end" and not (part.outcome or part.error)):
            is_own = went_down | error.is_in(part.own_errors).fill_null(value=False)
            if not is_built_in_event(name):  # these have events of their own for rejections
                is_own |= pl.col("outcome") == "rejected"
            passed_on.append(_is_in_progress(recording, name, part) & ~is_own)
    was_cut_short = error.eq_missing(errors.DeadlinePassed.__name__)  # by a timeout around it
    return was_cut_short | pl.coalesce(was_seen_to_pass_on(recording), pl.any_horizontal(passed_on))


def was_seen_to_pass_on(recording: Events) -> pl.Expr:
    """Return whether a user's service got its error from code that it ran; null if not observed."""
    own = recording.facts.own_failures
    if own is None or not own.decided:
        return pl.lit(None, pl.Boolean)
    of_users = (_sequences(recording, name) for name in parts_of_users(recording))
    ends = pl.concat([pl.Series(dtype=pl.Int64), *of_users])
    return pl.col("sequence").replace_strict(ends, ~verdicts_on(own, ends), default=None)


def may_answer_late(recording: Events) -> pl.Expr:
    """Return whether an error may take time to travel back through a call, as over a network."""
    delaying = {part.kind.name for part in _of_wrappers(recording).values() if part.kind.delays}
    return _is_of(delaying) | was_seen_to_pass_on(recording).fill_null(value=False)


def runs_code_of_caller(recording: Events) -> pl.Expr:
    """Return whether a simulated call is that of a wrapper which no longer holds anything up.

    A rate limiter does so until it grants a permit, and a link or a cache may at any time.
    """
    admitted = [
        _is_in_progress(recording, name, part)
        for name, part in _of_wrappers(recording).items()
        if part.place != "whole" and (part.own_after or not part.kind.delays)
    ]
    declared = pl.any_horizontal(is_relay(recording), *admitted)
    # An interrupted call was still at the statement in which it was seen to fail.
    got_deadline = pl.col("error").eq_missing(errors.DeadlinePassed.__name__)
    was_cut_short = got_deadline | pl.col("outcome").eq_missing("cancelled")
    return pl.coalesce(pl.when(was_cut_short).then(was_seen_to_pass_on(recording)), declared)


def responsible_callers(calls: pl.DataFrame, relays: pl.Series) -> pl.DataFrame:
    """Return the `service` and `error` of the nearest caller of some calls that is not a relay.

    Args:
        calls: Calls with all their callers, and with a column `is_relayed`.
        relays: The `sequence` of the calls. Those without such a caller are left out.
    """
    callers = calls.select("service", "error", "is_relayed", next="parent", parent="sequence")
    pending = calls.filter(pl.col("sequence").is_in(relays.implode())).select("sequence", "parent")
    found = [calls.clear().select("sequence", "service", "error")]
    while len(step := pending.join(callers, on="parent")):
        found.append(step.filter(~pl.col("is_relayed")).select("sequence", "service", "error"))
        pending = step.filter("is_relayed").select("sequence", parent="next")
    return pl.concat(found)


def _of_wrappers(recording: Events) -> dict[str, CallPart]:
    """Return the parts of wrappers. Up to version 0.11.0, those of users count as origins."""
    has_origins = recording.facts.own_failures is not None
    return {
        name: part
        for name, part in call_parts(recording).items()
        if part.kind.role == "wrapper" and (has_origins or is_built_in_event(name))
    }


def _is_of(kinds: Iterable[str]) -> pl.Expr:
    return pl.col("kind").cast(pl.String).is_in(list(kinds)).fill_null(value=False)


def _is_in_progress(recording: Events, event: str, part: CallPart) -> pl.Expr:
    """Return whether a call has this event, and that does not follow one of its `own_after`."""
    rows = recording.frame(StoredName(event), ["sequence", "cause"])
    for name in set(part.own_after) & recording.counts.keys():
        follows = pl.col("cause").is_in(_sequences(recording, name).implode())
        rows = rows.filter(~follows.fill_null(value=False))
    return pl.col("sequence").is_in(rows["sequence"].implode())


def _sequences(recording: Events, event: str) -> pl.Series:
    return recording.frame(StoredName(event), ["sequence"])["sequence"]
