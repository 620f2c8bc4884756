"""The main work of a run without clients that kept only aggregates; this needs no dataframes.

Aggregates do not tell which calls are the outermost ones, nor when an agent's message was sent. So
the work is the first of sessions, model calls, messages and own events that the run has.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.recording.sessions.words import noun_for
from foundation_lab.recording.work import kinds, own_events
from foundation_lab.telemetry.event import catalogue
from foundation_lab.telemetry.events import coordination, model, queue

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.aggregates.summaries import Measured, ServiceSummary
    from foundation_lab.telemetry.event import Event


class CountedWork(NamedTuple):
    """The totals of one kind of work.

    Attributes:
        kind: Its kind.
        started: The number of pieces that began.
        finished: The number of those that ended.
        ok: The number of those that succeeded; ``None`` if the events do not tell.
        durations: The seconds of the successful ones; empty if they are mixed with failed ones.
        starts: The events that began the pieces, by emitter; empty if there are none.
    """

    kind: kinds.Kind
    started: int
    finished: int
    ok: int | None
    durations: list[Measured]
    starts: Sequence[ServiceSummary] = ()


def counted_work(run: Aggregates) -> CountedWork | None:
    """Return the main work of a run without clients; ``None`` if its aggregates show none."""
    return _sessions(run) or _model_calls(run) or _messages(run) or _own_events(run)


def _sessions(run: Aggregates) -> CountedWork | None:
    started = _groups(run, coordination.Started, coordination.PeerStarted)
    if not started:
        return None
    completed = _groups(run, coordination.Completed, coordination.PeerCompleted)
    failed = _groups(run, coordination.Failed, coordination.PeerFailed)
    kind = kinds.SESSIONS._replace(noun=noun_for(_labels(started, "protocol")))
    finished = _count(completed + failed)
    ok, durations = _count(completed), _times(completed)
    return CountedWork(kind, _count(started), finished, ok, durations, started)


def _model_calls(run: Aggregates) -> CountedWork | None:
    calls = _groups(run, model.Call)
    if not calls:
        return None
    count, ok = _count(calls), _labels(calls, "outcome")["ok"]
    return CountedWork(kinds.MODEL_CALLS, count, count, ok, _times(calls) if ok == count else [])


def _messages(run: Aggregates) -> CountedWork | None:
    """Return the messages of queues, without the dead letters that no consumer reads."""
    if queue.Published.event_name not in run.counts:
        return None
    read = {each.service for each in _groups(run, queue.Delivered)}
    unread = _labels(_groups(run, queue.DeadLettered), "to").keys() - read

    def count(*events: type[Event]) -> int:
        return _count([each for each in _groups(run, *events) if each.service not in unread])

    started = count(queue.Published, queue.Refused) - count(queue.Redriven)
    finished = count(queue.Acknowledged, queue.DeadLettered, queue.Dropped, queue.Refused)
    ages = _times(_groups(run, queue.Acknowledged), "age")
    starts = _groups(run, queue.Published)
    return CountedWork(kinds.MESSAGES, started, finished, count(queue.Acknowledged), ages, starts)


def _own_events(run: Aggregates) -> CountedWork | None:
    """Return the most frequent kind of work among the user's own events."""
    timed = [name for name in run.counts if _is_own_work(run, name)]
    own = filter(own_events.is_own, run.counts)
    of_spans = [name for name in own if _labels(run.groups(name), "span_id")]
    found = own_events.own_work_among(run.counts, timed, of_spans)
    if not found:
        return None
    name, work = next(iter(found.items()))
    ends = run.groups(work.end)
    count = sum(each.moments.count for each in _times(ends))
    outcomes, errors = _labels(ends, "outcome"), _labels(ends, "error")
    if own_events.are_outcomes(outcomes):
        failed, has_outcomes = outcomes.total() - outcomes["ok"], True
    else:
        failed, has_outcomes = errors.total() - errors[""], bool(errors or work.failure)
    finished = count + run.counts.get(work.failure or "", 0)
    started = run.counts.get(work.start or "", finished)
    # Aggregates cannot separate the durations of failures, nor convert them from another unit.
    is_timed = not failed and run._units(work.end).get("duration") not in own_events.SECONDS_IN
    ok = max(0, count - failed) if has_outcomes else None
    durations = _times(ends) if is_timed else []
    starts = run.groups(work.start or "")
    return CountedWork(kinds.kind_named(name), started, finished, ok, durations, starts)


def _is_own_work(run: Aggregates, name: str) -> bool:
    is_part_of_call = getattr(catalogue.get(name), "call_part", None) is not None
    return own_events.is_own(name) and "duration" in run._units(name) and not is_part_of_call


def _groups(run: Aggregates, *events: type[Event]) -> list[ServiceSummary]:
    return [group for event in events for group in run.groups(event.event_name)]


def _count(groups: list[ServiceSummary]) -> int:
    return sum(each.count for each in groups)


def _labels(groups: list[ServiceSummary], field: str) -> Counter[str]:
    return sum((Counter(each.labels.get(field, {})) for each in groups), Counter())


def _times(groups: list[ServiceSummary], field: str = "duration") -> list[Measured]:
    return [each.measurements[field] for each in groups]
