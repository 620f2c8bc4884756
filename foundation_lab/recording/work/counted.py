"""The work of a run that kept only aggregates; this needs no dataframes.

Aggregates do not tell which calls are the outermost ones, nor when an agent's message was sent. So
beside the requests of clients, they show sessions, model calls, messages and own events.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.recording.aggregates.aggregates import merged
from foundation_lab.recording.sessions.words import noun_for
from foundation_lab.recording.work import kinds, overdue, own_events
from foundation_lab.telemetry.event import catalogue
from foundation_lab.telemetry.events import coordination, model, queue

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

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
        open_work: The verdict on those that had not ended.
    """

    kind: kinds.Kind
    started: int
    finished: int
    ok: int | None
    durations: list[Measured]
    open_work: overdue.OpenWork = overdue.OpenWork()


def counted_work(run: Aggregates) -> list[CountedWork]:
    """Return each kind of work but requests, in the order of `kinds.work_of`."""
    return [*filter(None, [_sessions(run), _model_calls(run), _messages(run)]), *_own_events(run)]


def open_work(
    run: Aggregates,
    starts: Sequence[type[Event] | str],
    ends: Sequence[type[Event] | str],
    group_of: Callable[[str], str] = str,
    duration: str = "duration",
) -> dict[str, overdue.OpenWork]:
    """Return the verdict on the open work of each group.

    Args:
        run: The aggregates.
        starts: The events that begin a piece of the work.
        ends: The events that end one.
        group_of: Returns the group of the service that emitted an event.
        duration: The field of the ends that holds the seconds since the start.
    """
    begun, ended = (_by_group(run, events, group_of) for events in (starts, ends))
    horizon = run.facts.since, run.facts.until
    return {
        name: overdue.estimate(
            _counted(own, ended[name], duration, horizon[1]), horizon, len(begun)
        )
        for name, own in begun.items()
    }


def open_messages(run: Aggregates) -> dict[str, overdue.OpenWork]:
    """Return the verdict on the messages in each queue."""
    ends = (queue.Acknowledged, queue.DeadLettered, queue.Dropped, queue.Redriven)
    found = open_work(run, [queue.Published], ends, duration="age")
    for each in _groups(run, queue.Published):
        if each.first + each.measurements["delay"].moments.high > run.facts.until:
            del found[str(each.service)]  # its open messages may not be due yet
    return found


class _Events(NamedTuple):
    """The events of one name and service, and the sum of their times if it is known."""

    summary: ServiceSummary
    times: float | None


def _by_group(
    run: Aggregates, events: Sequence[type[Event] | str], group_of: Callable[[str], str]
) -> defaultdict[str, list[_Events]]:
    found = defaultdict(list)
    for event in events:
        name = event if isinstance(event, str) else event.event_name
        for each in run.groups(name):
            service = each.service or ""
            found[group_of(service)].append(_Events(each, run._times.get(name, {}).get(service)))
    return found


def _counted(starts: list[_Events], ends: list[_Events], field: str, now: float) -> overdue.Counted:
    begun, ended = ([each.summary for each in events] for events in (starts, ends))
    sketch, durations = merged(
        _times([each for each in ended if field in each.measurements], field)
    )
    total_age = None
    if all(each.times is not None for each in starts + ends):
        # The time since each start is an age, or else a duration and the time since an end.
        since_starts, since_ends = (
            sum(each.summary.count * now - (each.times or 0) for each in events)
            for events in (starts, ends)
        )
        total_age = max(since_starts - durations.sum - since_ends, 0)
    return overdue.Counted(
        started=_count(begun),
        finished=_count(ended),
        first_start=min(each.first for each in begun),
        last_start=max(each.last for each in begun),
        last_end=max((each.last for each in ended), default=0),
        quantile=sketch.quantile if durations.count else None,
        total_age=total_age,
    )


def _as_one_group(
    run: Aggregates, starts: Sequence[type[Event] | str], ends: Sequence[type[Event] | str]
) -> overdue.OpenWork:
    return overdue.together(open_work(run, starts, ends, lambda _: "").values())


def _sessions(run: Aggregates) -> CountedWork | None:
    started = _groups(run, coordination.Started, coordination.PeerStarted)
    if not started:
        return None
    completed = _groups(run, coordination.Completed, coordination.PeerCompleted)
    failed = _groups(run, coordination.Failed, coordination.PeerFailed)
    kind = kinds.SESSIONS._replace(noun=noun_for(_labels(started, "protocol")))
    finished = _count(completed + failed)
    ok, durations = _count(completed), _times(completed)
    coordinated = [coordination.Started], [coordination.Completed, coordination.Failed]
    of_peers = [coordination.PeerStarted], [coordination.PeerCompleted, coordination.PeerFailed]
    still_open = overdue.together(_as_one_group(run, *each) for each in (coordinated, of_peers))
    return CountedWork(kind, _count(started), finished, ok, durations, still_open)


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
    by_queue = open_messages(run)
    still_open = overdue.together(by_queue[name] for name in by_queue if name not in unread)
    return CountedWork(
        kinds.MESSAGES, started, finished, count(queue.Acknowledged), ages, still_open
    )


def _own_events(run: Aggregates) -> Iterator[CountedWork]:
    """Yield the kinds of work among the user's own events, the most frequent first."""
    timed = [name for name in run.counts if _is_own_work(run, name)]
    own = filter(own_events.is_own, run.counts)
    of_spans = [name for name in own if _labels(run.groups(name), "span_id")]
    for name, work in own_events.own_work_among(run.counts, timed, of_spans).items():
        yield _own_work(run, name, work)


def _own_work(run: Aggregates, name: str, work: own_events.OwnWork) -> CountedWork:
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
    still_open = _as_one_group(run, [work.start or ""], [work.end, work.failure or ""])
    return CountedWork(kinds.kind_named(name), started, finished, ok, durations, still_open)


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
