"""Which failed calls only passed on an error, and who is responsible instead.

A bulkhead that rejects a call is the origin of that failure. A bulkhead whose function raises an
error is not, even if no call explains the error: the function is code of the bulkhead's caller.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab import errors
from foundation_lab.telemetry import events as e

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.event import Event

RELAYS: Final = ("client", "retry", "hedge", "timeout", "circuit_breaker")
"""These kinds of simulated calls only pass a request on, so their self time is not their own
work."""

_ADMITTED: Final = (e.adaptive_limit.Finished, e.bulkhead.Finished, e.load_shed.Finished)

_ALWAYS: Final = (*_ADMITTED, e.cache.Hit, e.hedge.Failed, e.timeout.Finished)
"""These events end admitted calls. The services report their own failures with other events."""

_UNLESS: Final[dict[type[Event], list[str]]] = {
    e.network_link.Finished: ["ConnectionLost", "ConnectionReset", "ServiceDown"],
    e.retry.AttemptFailure: ["TimedOut", "UnwantedResult"],
    e.retry.IgnoredError: ["TimedOut"],
}
"""These events also report the service's own failures, which have the listed errors."""


def is_relayed(recording: Events) -> pl.Expr:
    """Return whether the failure of a simulated call, if any, is not that of its own service."""
    counts, error = recording.counts, pl.col("error")
    found = [pl.DataFrame(schema={"sequence": pl.Int64})]
    found += (recording.frame(each, ["sequence"]) for each in _ALWAYS if each.event_name in counts)
    found += (
        recording.frame(event, ["sequence", "error"]).filter(~error.is_in(own)).select("sequence")
        for event, own in _UNLESS.items()
        if event.event_name in counts
    )
    for event in (e.circuit_breaker.CallFailure, e.circuit_breaker.CallIgnored):
        if event.event_name in counts:
            found.append(_unless_at(recording, event, "TimedOut", e.circuit_breaker.CallTimeout))
    if e.cache.Loaded.event_name in counts:
        found.append(_unless_at(recording, e.cache.Loaded, "ServiceDown", e.service.Stopped))
    if e.rate_limiter.Finished.event_name in counts:
        found.append(_with_permits(recording))
    was_cut_short = error.eq_missing(errors.DeadlinePassed.__name__)  # by a timeout around it
    return pl.col("sequence").is_in(pl.concat(found)["sequence"].implode()) | was_cut_short


def runs_code_of_caller(recording: Events) -> pl.Expr:
    """Return whether a simulated call is that of a policy which no longer holds anything up.

    A rate limiter does so until it grants a permit, and a link or a cache may at any time.
    """
    counts = recording.counts
    found = [pl.DataFrame(schema={"sequence": pl.Int64})]
    found += (
        recording.frame(each, ["sequence"]) for each in _ADMITTED if each.event_name in counts
    )
    if e.rate_limiter.Finished.event_name in counts:
        found.append(_with_permits(recording))
    is_admitted = pl.col("sequence").is_in(pl.concat(found)["sequence"].implode())
    return is_admitted | pl.col("kind").is_in(RELAYS)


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


def _unless_at(recording: Events, end: type[Event], error: str, own: type[Event]) -> pl.DataFrame:
    """Return the calls that an event ended, without those with an error that `own` explains."""
    key = ["service_id", "time"]
    subject = "service" if own is e.service.Stopped else "service_id"
    explained = recording.frame(own, [subject, "time"]).select(
        "time", service_id=subject, error=pl.lit(error)
    )
    calls = recording.frame(end, ["sequence", "error", *key]).drop_nulls("error")
    return calls.join(explained, on=[*key, "error"], how="anti").select("sequence")


def _with_permits(recording: Events) -> pl.DataFrame:
    """Return the calls of rate limiters that got their permits."""
    before_permit = pl.concat(
        recording.frame(event, ["sequence"])["sequence"]
        for event in (e.rate_limiter.Started, e.rate_limiter.Denied)
    )
    calls = recording.frame(e.rate_limiter.Finished, ["sequence", "cause"])
    return calls.filter(~pl.col("cause").is_in(before_permit.implode())).select("sequence")
