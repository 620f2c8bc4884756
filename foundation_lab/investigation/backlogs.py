"""Consumers that fell behind: the periods in which the messages of imported traces were late.

No request waits for a message, and a stalled consumer writes no span. So the messages of each
consumer are searched on their own, each timed from its sending until it was handled.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Final, NamedTuple

import polars as pl

from foundation_lab.analytics.analyses.trends.latency_drift import drift_of
from foundation_lab.analytics.calls.recordings import as_recording
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.result import (
    Investigation,
    Requests,
    describe_failures,
)
from foundation_lab.investigation.timeline import INCIDENTS
from foundation_lab.investigation.verdict import with_sole_cause
from foundation_lab.recording.calls.table import imported_calls
from foundation_lab.recording.events import Events
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.work.kinds import MESSAGES, work_named
from foundation_lab.units.formatting import duration_text

_LATE: Final = 2
"""A message is late if it takes so many times the usual p95. A consumer that wakes on a timer
spreads the times of its messages evenly, and so never has a late one."""

_FEWEST: Final = 10
"""Fewer messages show neither a backlog nor what is usual."""

_DURATION: Final = pl.col("duration")


class Backlog(NamedTuple):
    """A period in which the messages of a consumer were late, or failed.

    Attributes:
        period: From the sending of the first such message to the end of the last.
        service: The consumer.
        messages: The number of those messages.
        symptom: What happened to them, in words.
        reason: What the consumer did, in words.
        is_sure: Whether this is beyond chance and beyond a gap in the files.
        is_in_handling: Whether its spans were worse, for which a callee may be to blame.
    """

    period: Period
    service: str
    messages: int
    symptom: str
    reason: str
    is_sure: bool = True
    is_in_handling: bool = False


def with_backlogs(
    found: Investigation,
    recording: Events,
    investigate: Callable[[Events, Period | None], Investigation],
    asked: Period | None,
) -> Investigation:
    """Return a result with the backlogs among its incidents; requests that were harmed come first.

    Args:
        found: What the calls, logs and metrics show.
        recording: The recording.
        investigate: Investigates the calls of a recording, in a period or at all times.
        asked: The period that the user gave, if any.
    """
    backlogs = sorted(_find_backlogs(recording, investigate), key=lambda each: -each.messages)
    backlogs = [each for each in backlogs if asked is None or each.period.overlaps(asked)]
    if not backlogs:
        return found
    # What no request noticed at the time of a backlog is the same incident, seen from within.
    is_apart = pl.all_horizontal(
        (pl.col("end") < each.period.start) | (pl.col("start") > each.period.end)
        for each in backlogs
    )
    is_harmful = (pl.col("harm") > 0) & (pl.col("confidence") == "high") & ~pl.col("is_spike")
    harmful = found.incidents.filter(is_harmful)
    others = found.incidents.filter(~is_harmful, is_apart)
    weight = 1 / (recording.facts.sample_rate or 1)
    rows = [_as_incident(each, weight) for each in backlogs]
    consumers = [each.service for each in backlogs]
    for row in rows:  # the backlogs of one consumer are one finding
        row["finding"] = len(found.incidents) + consumers.index(str(row["service"]))
    unrelated = found.other_changes.filter(is_apart)
    if harmful.is_empty():
        worst = backlogs[0]
        judged = investigate(recording, worst.period)
        found = _lead_with(worst, judged, recording)
        found = replace(found, other_changes=unrelated)
        rows[0]["service"] = found.service
    incidents = pl.concat([harmful, pl.DataFrame(rows, schema=INCIDENTS), others])
    return replace(found, incidents=incidents, periods=incidents.select(found.periods.columns))


def _find_backlogs(
    recording: Events, investigate: Callable[[Events, Period | None], Investigation]
) -> Iterator[Backlog]:
    if not imported_calls(recording):
        return
    work = work_named(recording, MESSAGES.name)
    overdue = work.overdue
    for service in work.ended["service"].drop_nulls().unique().sort():
        own = work.ended.filter(service=service)
        as_calls = as_recording(own.select("start", "time", "duration", "outcome"))
        incidents = investigate(as_calls, None).incidents
        backlogs = list(_describe_incidents(service, own, incidents))
        left = _describe_unhandled(service, own, overdue.filter(service=service), recording)
        if not (backlogs or left) and len(work.unfinished.filter(service=service)) >= _FEWEST:
            backlogs += _describe_growth(service, own)
        yield from backlogs
        if left is not None and not any(each.period.overlaps(left.period) for each in backlogs):
            yield left


def _describe_incidents(
    service: str, messages: pl.DataFrame, incidents: pl.DataFrame
) -> Iterator[Backlog]:
    """Yield a backlog for each incident of a consumer's messages in which enough of them suffered.

    A pause in the sending is an incident to the search, but no message suffers from it.
    """
    insides = [
        (pl.col("start") <= end) & (pl.col("time") >= start)
        for start, end in incidents.select("start", "end").rows()
    ]
    usual = messages.filter(~pl.any_horizontal(False, *insides))  # noqa: FBT003  (a literal)
    limit = usual.filter(~HAS_FAILED)["duration"].quantile(0.95)
    if len(usual) < _FEWEST or limit is None:
        return
    for inside, confidence in zip(insides, incidents["confidence"], strict=True):
        during = messages.filter(inside)
        messages = messages.filter(~inside)
        late, failed = (
            during.filter(_LATE * limit < _DURATION),
            during.filter(pl.col("outcome") != "ok"),
        )
        now, before = Requests.of(during), Requests.of(usual)
        if len(late) >= _FEWEST:
            backlog = _describe_delay(service, late, usual)
        elif len(failed) >= _FEWEST and now.errors > _LATE * before.errors:
            symptom = describe_failures(now, before, f"messages for {service}")
            reason = f"it failed to handle {MESSAGES.counted(len(failed))}"
            backlog = Backlog(_period_of(failed), service, len(failed), symptom, reason)
            backlog = backlog._replace(is_in_handling=True)
        else:
            continue
        yield backlog._replace(is_sure=confidence == "high")


def _describe_growth(service: str, messages: pl.DataFrame) -> Iterator[Backlog]:
    """Yield a backlog that has grown from the start, and so has no edge for the search to find."""
    drift = drift_of(messages)
    if drift is not None and drift.rises and drift.last > _LATE * drift.first:
        late = messages.filter(_LATE * drift.first < _DURATION)
        yield _describe_delay(service, late, usual=messages.head(_FEWEST))


def _describe_delay(service: str, late: pl.DataFrame, usual: pl.DataFrame) -> Backlog:
    """Return the backlog of late messages, and say whether the consumer paused or was slow."""
    longest, median = (
        duration_text(each.item())
        for each in (late.select(_DURATION.max()), usual.select(_DURATION.median()))
    )
    symptom = (
        f"{len(late):,} messages for {service} were late: they took up to {longest} from sending "
        f"to the end of handling, instead of usually {median}"
    )
    backlog = Backlog(_period_of(late), service, len(late), symptom, "")

    began = pl.col("start") + pl.col("wait")
    busy_until = pl.col("time").cum_max().shift().fill_null(backlog.period.start)
    idle = began - pl.max_horizontal(busy_until, "start")
    pause, longest_wait = late.sort(began).select(idle.max(), pl.max("wait")).row(0)
    if pause > late.select(_DURATION.max()).item() / 2:
        reason = f"it began no work for {duration_text(pause)} while messages waited"
        return backlog._replace(reason=reason)

    handling = _DURATION - pl.col("wait")
    per_span = handling.filter(pl.col("sequence").is_first_distinct()).mean()
    now, before = (each.select(per_span).item() for each in (late, usual))
    waited = f"messages waited up to {duration_text(longest_wait)} for it"
    if now <= _LATE * before:
        return backlog._replace(reason=f"it fell behind, so {waited}")
    piece = "batch" if late["sequence"].is_duplicated().any() else "message"
    took = f"it took {duration_text(now)} for a {piece} instead of {duration_text(before)}"
    return backlog._replace(reason=f"{took}, and {waited}", is_in_handling=True)


def _describe_unhandled(
    service: str, handled: pl.DataFrame, overdue: pl.DataFrame, recording: Events
) -> Backlog | None:
    """Return the backlog of a consumer's overdue messages, and say whether it still worked."""
    if overdue.is_empty():
        return None
    names, consumer, which = overdue["subscription"].unique().sort(), service, ""
    if len(names) < handled["subscription"].n_unique() and not names.has_nulls():
        handled = handled.filter(pl.col("subscription").is_in(names.implode()))
        consumer = f"{service} ({'; '.join(names)})"
        which = " of this subscription" if len(names) == 1 else " of these subscriptions"
    period = Period(overdue["start"][0], recording._extent[1])
    symptom = (
        f"{MESSAGES.counted(len(overdue))} for {consumer} {'were' if len(overdue) > 1 else 'was'} "
        f"sent but not handled; the oldest had waited {duration_text(period.length)} when the "
        "recording ended"
    )
    last_sent, last_end = handled.select(pl.max("start", "time")).row(0)
    reason = "it handled messages more slowly than they were sent"
    if last_sent > overdue["start"][-1]:
        period = period._replace(end=overdue["start"][-1])
        reason = "it skipped these messages, or their spans are not in the files"
    elif period.end - last_end > period.length / 2:
        when = recording.clock.text(last_end)
        reason = (
            f"it handled no message{which} after {when}, or its later spans are not in the files"
        )
    return Backlog(period, service, len(overdue), symptom, reason, len(overdue) >= _FEWEST)


def _period_of(messages: pl.DataFrame) -> Period:
    return Period(*messages.select(pl.min("start"), pl.max("time")).row(0))


def _as_incident(backlog: Backlog, weight: float) -> dict[str, object]:
    """Return a row of `Investigation.incidents`, in which a message counts as a request."""
    return {
        "start": backlog.period.start,
        "end": backlog.period.end,
        "length": backlog.period.length,
        "symptom": backlog.symptom,
        "requests": round(weight * backlog.messages),
        "harm": weight * backlog.messages,
        "routes": [],
        "service": backlog.service,
        "confidence": "high" if backlog.is_sure else "low",
        "cause_confidence": "high",
        "evidence": "strong" if backlog.is_sure else "weak",
        "is_overload": False,
        "is_spike": False,
    }


def _lead_with(backlog: Backlog, judged: Investigation, recording: Events) -> Investigation:
    """Return the result for a backlog, given what the calls show in its period."""
    services = judged.services
    blames_callee = judged.evidence == "strong" and judged.service != backlog.service
    if not (backlog.is_in_handling and blames_callee):
        every = recording.lazy_calls().select("service").unique().collect(engine="streaming")
        measured = every.join(services, on="service", how="left")
        services = with_sole_cause(measured, backlog.service, backlog.reason)
    inside = pl.col("time").is_between(backlog.period.start, backlog.period.end)
    return replace(
        judged,
        start=backlog.period.start,
        end=backlog.period.end,
        status="changed",
        service=services["service"][0],
        evidence="strong" if backlog.is_sure else "weak",
        services=services,
        requests=judged.requests.with_columns(is_changed=inside),
        is_overload=False,
        affected=(),
        backlog=backlog.symptom,
    )
