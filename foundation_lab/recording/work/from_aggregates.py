"""Finds the work in a run that kept only aggregates, without using dataframes.

Aggregates do not record which calls are outermost, or when an agent's message was sent. The work
that they can show is therefore limited to client requests, sessions, model calls, queue messages,
operations and custom events.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.recording.aggregates.aggregates import Aggregates, merged
from foundation_lab.recording.aggregates.followed import listed_in
from foundation_lab.recording.aggregates.moments import Moments
from foundation_lab.recording.aggregates.sketch import Sample, Sketch
from foundation_lab.recording.aggregates.summaries import Measured
from foundation_lab.recording.aggregates.tally import OTHER
from foundation_lab.recording.frames.time_units import has_own_clock
from foundation_lab.recording.manifest.followed_work import ItemFailure
from foundation_lab.recording.sessions.labels import noun_for
from foundation_lab.recording.work import custom_events, final_states, kinds, overdue
from foundation_lab.stream_metrics.durations import Batch
from foundation_lab.stream_metrics.items import UNKNOWN, State
from foundation_lab.stream_metrics.tally import Tally
from foundation_lab.telemetry.context import OUTCOME_OF_EXCEPTION
from foundation_lab.telemetry.event import catalogue
from foundation_lab.telemetry.events import coordination, history, model, queue, request, server
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.model_time import SECONDS_IN

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from foundation_lab.recording.aggregates.summaries import ServiceSummary
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.manifest.followed_work import FollowedWork
    from foundation_lab.recording.manifest.schema import Facts
    from foundation_lab.telemetry.event import Event
    from foundation_lab.telemetry.record import Record


class Trail(NamedTuple):
    """The events that start and end the items of one kind of work.

    Attributes:
        kind: The name of the kind.
        starts: The events that start an item.
        successes: The events that end it successfully, unless `has_outcomes` is true.
        failures: The other events that end it.
        duration: The field of the end events that contains the seconds since the start.
        group: The field that names the client or queue, or ``None`` if there is only one group.
        has_outcomes: Whether the `outcome` field says how an item ended.
        outcome: The name of that field.
    """

    kind: str
    starts: tuple[str, ...]
    successes: tuple[str, ...]
    failures: tuple[str, ...] = ()
    duration: str = "duration"
    group: str | None = None
    has_outcomes: bool = False
    outcome: str = "outcome"

    @property
    def ends(self) -> tuple[str, ...]:
        """All events that end an item."""
        return self.successes + self.failures

    def failure_in(self, end: Record, words: Sequence[str]) -> ItemFailure | None:
        """Return the outcome and error of one of the `ends`, unless it is a success.

        `words` are the `outcome_words` of the run, which decide what a span's outcome means.
        """
        error = str(end.get("error") or end.get("reason") or "")
        if end.name in self.failures:
            cause = str(end.get("kind") or error)  # of a span, or of a message or a session
            return ItemFailure(_OUTCOMES.get(cause, "error"), error)
        if not self.has_outcomes:
            return None
        outcome = str(end.get(self.outcome, "ok"))
        if self.kind in {*kinds.KINDS, JOBS.kind}:
            return None if outcome == "ok" else ItemFailure(outcome, error)
        if error := str(end.get("error") or ""):
            return (
                None
                if custom_events.successes_among_errors([error])
                else ItemFailure("error", error)
            )
        meaning = custom_events.meaning_of(outcome, words) if end.get("outcome") else "ok"
        return (
            None if meaning == "ok" else ItemFailure(meaning, "" if meaning == outcome else outcome)
        )


_OUTCOMES: Final = OUTCOME_OF_EXCEPTION | {
    "expired": "timeout",
    "timeout": "timeout",
    "cancelled": "cancelled",
}


def _names(*events: type[Event]) -> tuple[str, ...]:
    return tuple(event.event_name for event in events)


REQUESTS: Final = Trail(
    kinds.REQUESTS.name,
    _names(request.Started),
    _names(request.Finished),
    group="client",
    has_outcomes=True,
)
MESSAGES: Final = Trail(
    kinds.MESSAGES.name,
    _names(queue.Published),
    _names(queue.Acknowledged),
    _names(queue.DeadLettered, queue.Dropped, queue.Redriven),
    duration="age",
    group="service_id",
)
SESSIONS: Final = Trail(
    kinds.SESSIONS.name,
    _names(coordination.Started, coordination.PeerStarted),
    _names(coordination.Completed, coordination.PeerCompleted),
    _names(coordination.Failed, coordination.PeerFailed),
)
OPERATIONS: Final = Trail(
    kinds.OPERATIONS.name,
    _names(history.Invoked),
    _names(history.Returned),
    has_outcomes=True,
    outcome="status",
)
JOBS: Final = Trail(
    "jobs", _names(server.Called), _names(server.Finished), group="service_id", has_outcomes=True
)
"""The calls of a server that a scenario makes in the background."""

AGENT_MESSAGES: Final = Trail(
    kinds.AGENT_MESSAGES.name,
    _names(coordination.MessageSent),
    _names(coordination.MessageHandled),
    _names(coordination.MessageDropped),
)
"""Their ends state no duration, so only runs with events have this kind of work."""


class Unfinished(NamedTuple):
    """The `Items.final` durations of some unfinished items that have the same state."""

    state: State
    durations: Batch


class CountedWork(NamedTuple):
    """The totals for one kind of work.

    Attributes:
        kind: The kind of work.
        started: The number of items that started.
        finished: How many of those ended.
        ok: How many of those succeeded, or ``None`` if the events do not say.
        durations: The durations of successes in seconds. Empty if they are mixed with failures.
        open_work: The verdict on the items that had not ended.
        outcomes: For requests, the number that finished with each outcome.
        unfinished: What became of the items that had not ended. Any others were cut off.
    """

    kind: kinds.Kind
    started: int
    finished: int
    ok: int | None
    durations: list[Measured]
    open_work: overdue.OpenWork = overdue.OpenWork()
    outcomes: Mapping[str, int] = {}
    unfinished: Sequence[Unfinished] = ()

    @property
    def tally(self) -> Tally:
        """The totals as `measure` takes them, including the work that was followed."""
        sketch, moments = merged(self.durations)
        sample = Sample.of_sketch(sketch, moments.low, moments.high)
        ok = self.finished if self.ok is None else self.ok
        in_flight = max(self.started - self.finished, 0)

        def batches(*states: State) -> list[Batch]:
            return [each.durations for each in self.unfinished if each.state in states]

        def count(*states: State) -> int:
            return sum(batch.size for batch in batches(*states))

        failed = self.finished - ok + count(State.LATE_FAILED, State.STUCK)
        unjudged = max(in_flight - count(*State), 0)  # such as messages that are not due yet
        return Tally.of_totals(
            latencies=[sample.batch(moments.mean or 0)],
            unknown=batches(*UNKNOWN),
            cut_off=[*batches(State.IN_FLIGHT), _alike(unjudged, 0.0)],
            count=self.finished + count(*State) - count(State.IN_FLIGHT),
            failed=math.nan if self.ok is None else failed,
            stuck=count(State.STUCK),
            finished=self.finished,
            completed=ok,
            in_flight=in_flight,
        )


def counted_requests(run: Aggregates) -> dict[str, CountedWork]:
    """Return the requests of each client, in the order of their first requests."""
    sent = {str(each.service): each.count for each in _groups(run, request.Started)}
    ended = {str(each.service): [each] for each in _groups(run, request.Finished)}
    left, clients = _left_by_group(run, REQUESTS), {}
    for name in dict.fromkeys((*sent, *ended)):
        outcomes = _labels(ended.get(name, []), "outcome")
        clients[name] = CountedWork(
            kinds.REQUESTS,
            sent.get(name, 0),
            _count(ended.get(name, [])),
            outcomes["ok"],
            successful_requests(run, name),
            left.get(name, _Left()).verdict,
            outcomes,
            left.get(name, _Left()).items,
        )
    return clients


def counted_work(run: Aggregates) -> list[CountedWork]:
    """Return each kind of work but requests, in the order of `kinds.work_of`."""
    messages = counted_messages(run) if queue.Published.event_name in run.counts else None
    first = _sessions(run), _model_calls(run), messages
    return list(filter(None, [*first, *_own_events(run), _operations(run)]))


def counted_messages(run: Aggregates, name: str | None = None) -> CountedWork:
    """Return the messages of one queue or of all, without dead letters that no consumer reads."""
    unread = unread_queues(run)

    def chosen(*events: type[Event]) -> list[ServiceSummary]:
        read = (each for each in _groups(run, *events) if each.service not in unread)
        return [each for each in read if name in {None, each.service}]

    started = _count(chosen(queue.Published, queue.Refused)) - _count(chosen(queue.Redriven))
    ended = chosen(queue.Acknowledged, queue.DeadLettered, queue.Dropped, queue.Refused)
    done = chosen(queue.Acknowledged)
    ages = _times(done, "age") + _late_durations(run.facts, MESSAGES.kind, name)
    work = CountedWork(kinds.MESSAGES, started, _count(ended), _count(done), ages)
    if name is None:
        return _with_open_work(work, run, MESSAGES)
    left = _left_by_group(run, MESSAGES).get(name, _Left())
    return work._replace(open_work=left.verdict, unfinished=left.items)


def trails_with_open_work(counts: Mapping[str, int]) -> list[Trail]:
    """Return the trails with more starts than ends, given the event counts."""
    own_starts = [name for name in counts if custom_events.is_own(name) and name.endswith(".start")]
    spans = [_trail_of_span(name.removesuffix(".start")) for name in own_starts]

    def count(events: Sequence[str]) -> int:
        return sum(counts.get(name, 0) for name in events)

    trails = [REQUESTS, SESSIONS, MESSAGES, OPERATIONS, *spans]
    return [trail for trail in trails if count(trail.starts) > count(trail.ends)]


def trail_of(kind: str) -> Trail:
    """Return the trail of a built-in kind of work, or else that of the span with this name."""
    built_in = REQUESTS, SESSIONS, MESSAGES, OPERATIONS, JOBS, AGENT_MESSAGES
    return {each.kind: each for each in built_in}.get(kind) or _trail_of_span(kind)


def outcome_words(run: Aggregates | Events, trail: Trail) -> list[str]:
    """Return the values of the field `outcome` with which the spans of a trail have ended."""
    end = trail.successes[0]
    if trail.kind in {*kinds.KINDS, JOBS.kind} or end not in run.counts:
        return []
    if isinstance(run, Aggregates):
        return list(_labels(run.groups(end), "outcome"))
    return custom_events.words_in(run.frame(StoredName(end)), "outcome")


def totals_of(
    run: Aggregates, trail: Trail, group_of: Callable[[str], str] = str
) -> dict[str, overdue.Counted]:
    """Return the totals of each group, given the group of each client, queue or server."""
    is_span = trail.kind not in {*kinds.KINDS, JOBS.kind}
    if is_span and not _labels(run.groups(trail.starts[0]), "span_id"):
        return {}
    group_of = group_of if trail.group else lambda _: ""
    begun, ended = (_by_group(run, events, group_of) for events in (trail.starts, trail.ends))
    unread = unread_queues(run) if trail == MESSAGES else ()
    return {
        group: _counted(own, ended[group], trail.duration, run.facts.until)
        for group, own in begun.items()
        if group not in unread
    }


def guesses_at(
    run: Aggregates, trail: Trail, totals: Mapping[str, overdue.Counted]
) -> dict[str, overdue.OpenWork]:
    """Return the heuristic verdict on each group, unless its open messages may not be due yet."""
    horizon, due = (run.facts.since, run.facts.until), dict(totals)
    for published in _groups(run, queue.Published) if trail == MESSAGES else ():
        if published.first + published.measurements["delay"].moments.high > run.facts.until:
            due.pop(str(published.service), None)
    waiting = overdue.requests_waiting(run.facts)
    return {group: overdue.estimate(own, horizon, len(due), waiting) for group, own in due.items()}


def _unfollowed(
    verdict: overdue.OpenWork, count: int, lost: State = State.OVERDUE
) -> list[Unfinished]:
    """Return the states of `count` in-flight items, given only the heuristic's verdict on them."""
    others = State.DRAINING if verdict.has_backlog else State.IN_FLIGHT
    mean_age = verdict.total_age / max(count, 1)
    counts = {lost: verdict.overdue, others: count - verdict.overdue}
    # The youngest item of a backlog has only just arrived, so its mean age bounds nothing.
    return [
        Unfinished(state, _alike(number, 0.0 if state == State.DRAINING else mean_age))
        for state, number in counts.items()
        if number > 0
    ]


def open_jobs(run: Aggregates, name: str, group_of: Callable[[str], str]) -> CountedWork:
    """Return only the jobs that a group of servers had not finished, with their late durations."""
    left = _left_by_group(run, JOBS, group_of).get(name, _Left())
    count = sum(each.durations.size for each in left.items)
    durations = _late_durations(run.facts, JOBS.kind, name)
    return CountedWork(kinds.MESSAGES, count, 0, 0, durations, left.verdict, {}, left.items)


def successful_requests(run: Aggregates, client: str | None = None) -> list[Measured]:
    """Return the durations of the successful requests of a client or of all, with late ones."""
    sketch, moments = run.successful(client)
    return [Measured(moments, sketch), *_late_durations(run.facts, REQUESTS.kind, client)]


def sample_of(durations: list[Measured]) -> Sample:
    """Return some durations together, as a sweep stores them."""
    sketch, moments = merged(durations)
    return Sample.of_sketch(sketch, moments.low, moments.high)


def last_end(run: Aggregates, trail: Trail) -> float:
    """Return the time at which the last item of a kind of work ended."""
    times = (group.last for name in trail.ends for group in run.groups(name))
    return max(times, default=-math.inf)


def _late_durations(facts: Facts, kind: str, group: str | None = None) -> list[Measured]:
    """Return the durations of the work that succeeded only after the run, for `merged`."""
    every = map(listed_in, _followed(facts, kind, group))
    late = [listed[State.LATE_OK] for listed in every if State.LATE_OK in listed]
    durations = np.concatenate([[], *(each.values.repeat(each.weights) for each in late)])
    return [Measured(Moments.of(durations), Sketch.of(durations))] if len(durations) else []


def _followed(facts: Facts, kind: str, group: str | None) -> list[FollowedWork]:
    """Return the results for a group, or for a whole kind."""
    of_kind = (each for each in facts.followed if each.kind == kind)
    return [each for each in of_kind if not group or each.group == group]


class _Left(NamedTuple):
    """The in-flight work of a group."""

    verdict: overdue.OpenWork = overdue.OpenWork()
    items: Sequence[Unfinished] = ()


def _left_by_group(
    run: Aggregates, trail: Trail, group_of: Callable[[str], str] = str
) -> dict[str, _Left]:
    found, every = {}, totals_of(run, trail, group_of)
    guesses = guesses_at(run, trail, every)
    for group, totals in every.items():
        guess = guesses.get(group)
        if followed := _followed(run.facts, trail.kind, group):
            age = 0.0 if guess is None else guess.total_age
            found[group] = _left_after(followed, totals, age, run.facts.until)
        elif guess is not None and trail == JOBS:  # older versions drained runs without these
            found[group] = _Left(guess, _unfollowed(guess, totals.open))
        elif guess is not None:
            lost = final_states.state_of_overdue(run.facts, trail.kind, group)
            is_unknown = _is_unfollowed_suspect(run, trail, group, guess, totals)
            held_up = guess._replace(has_backlog=guess.has_backlog or is_unknown)
            found[group] = _Left(guess, _unfollowed(held_up, totals.open, lost))
    return found


def _is_unfollowed_suspect(
    run: Aggregates, trail: Trail, group: str, guess: overdue.OpenWork, totals: overdue.Counted
) -> bool:
    if final_states.has_stored_verdicts(run.facts):
        return final_states.is_all_unknown(run.facts.estimates, trail.kind, group)
    needs_drain = run.facts.is_simulated and not has_own_clock(run) and group != OTHER
    return needs_drain and totals.open > 0 and overdue.is_suspect(guess, totals, run)


def _left_after(
    followed: Sequence[FollowedWork], totals: overdue.Counted, total_age: float, until: float
) -> _Left:
    """Return the work of a group that was followed. Only excerpts have several results for it."""
    items = [Unfinished(*pair) for one in followed for pair in listed_in(one).items()]
    first, rest = followed[0], totals.open - sum(each.durations.size for each in items)
    if rest > 0:
        is_cut_off = first.rest == "IN_FLIGHT"
        age = total_age / totals.open if is_cut_off else until - totals.last_start
        items.append(Unfinished(State[first.rest], _alike(rest, age + first.seconds)))
    lost = sum(each.durations.size for each in items if each.state in final_states.NEVER_ENDED)
    return _Left(overdue.OpenWork(lost, first.standstill, total_age), items)


def _alike(count: int, duration: float) -> Batch:
    return Batch(np.array([duration]), np.array([count]), duration)


def _trail_of_span(name: str) -> Trail:
    return Trail(
        name, (f"{name}.start",), (f"{name}.stop",), (f"{name}.exception",), has_outcomes=True
    )


def _with_open_work(work: CountedWork, run: Aggregates, trail: Trail) -> CountedWork:
    groups = _left_by_group(run, trail).values()
    return work._replace(
        open_work=overdue.together((group.verdict for group in groups), last_end(run, trail)),
        unfinished=[each for group in groups for each in group.items],
    )


def unread_queues(run: Aggregates) -> set[str]:
    """Return the dead-letter queues that no consumer reads."""
    read = {delivered.service for delivered in _groups(run, queue.Delivered)}
    return {*_labels(_groups(run, queue.DeadLettered), "to")} - read


class _Events(NamedTuple):
    """The events of one name and service, and the sum of their times if it is known."""

    summary: ServiceSummary
    times: float | None


def _by_group(
    run: Aggregates, events: Sequence[str], group_of: Callable[[str], str]
) -> defaultdict[str, list[_Events]]:
    found = defaultdict(list)
    for name in events:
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
        # For a finished item, the time since its start is its duration plus the time since its end.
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
        mean_duration=durations.mean or 0.0,
    )


def _sessions(run: Aggregates) -> CountedWork | None:
    started = _groups(run, coordination.Started, coordination.PeerStarted)
    if not started:
        return None
    completed = _groups(run, coordination.Completed, coordination.PeerCompleted)
    failed = _groups(run, coordination.Failed, coordination.PeerFailed)
    kind = kinds.SESSIONS._replace(noun=noun_for(_labels(started, "protocol")))
    finished = _count(completed + failed)
    ok = _count(completed)
    durations = _times(completed) + _late_durations(run.facts, SESSIONS.kind)
    work = CountedWork(kind, _count(started), finished, ok, durations)
    return _with_open_work(work, run, SESSIONS)


def _model_calls(run: Aggregates) -> CountedWork | None:
    calls = _groups(run, model.Call)
    if not calls:
        return None
    count, ok = _count(calls), _labels(calls, "outcome")["ok"]
    return CountedWork(kinds.MODEL_CALLS, count, count, ok, _times(calls) if ok == count else [])


def _operations(run: Aggregates) -> CountedWork | None:
    started, ended = _count(_groups(run, history.Invoked)), _groups(run, history.Returned)
    if not started:
        return None
    count, ok = _count(ended), _labels(ended, "status")["ok"]
    durations = _times(ended) + _late_durations(run.facts, OPERATIONS.kind) if ok == count else []
    counted = CountedWork(kinds.OPERATIONS, started, count, ok, durations)
    return _with_open_work(counted, run, OPERATIONS)


def _own_events(run: Aggregates) -> Iterator[CountedWork]:
    """Yield the kinds of work among the user's custom events, most frequent first."""
    timed = [name for name in run.counts if _is_own_work(run, name)]
    own = filter(custom_events.is_own, run.counts)
    of_spans = [name for name in own if _labels(run.groups(name), "span_id")]
    for name, work in custom_events.own_work_among(run.counts, timed, of_spans).items():
        yield _own_work(run, name, work)


def _own_work(run: Aggregates, name: str, work: custom_events.OwnWork) -> CountedWork:
    ends = run.groups(work.end)
    count = sum(each.moments.count for each in _times(ends))
    outcomes, errors = _labels(ends, "outcome"), _labels(ends, "error")
    meanings = custom_events.outcomes_by_word(outcomes)
    failed = sum(outcomes[word] for word, meaning in meanings.items() if meaning != "ok")
    if not custom_events.are_outcomes(outcomes):
        failed = max(failed, errors.total() - errors[""])
    if work.start is not None:
        successes = sum(errors[word] for word in custom_events.successes_among_errors(errors))
        failed -= min(successes, outcomes["error"])
    if failed:  # totals do not show whether the failures are the events that have no duration
        count = max(count, failed, sum(outcomes[word] for word in meanings))
    has_outcomes = bool(meanings or errors or work.failure)
    finished = count + run.counts.get(work.failure or "", 0)
    started = run.counts.get(work.start or "", finished)
    # Aggregates cannot separate the durations of failures, nor convert them from another unit.
    is_timed = not failed and run._units(work.end).get("duration") not in SECONDS_IN
    ok = max(0, count - failed) if has_outcomes else None
    durations = _times(ends) + _late_durations(run.facts, name) if is_timed else []
    counted = CountedWork(kinds.kind_named(name), started, finished, ok, durations)
    return counted if work.start is None else _with_open_work(counted, run, _trail_of_span(name))


def _is_own_work(run: Aggregates, name: str) -> bool:
    is_part_of_call = getattr(catalogue.get(name), "call_part", None) is not None
    return custom_events.is_own(name) and "duration" in run._units(name) and not is_part_of_call


def _groups(run: Aggregates, *events: type[Event]) -> list[ServiceSummary]:
    return [group for event in events for group in run.groups(event.event_name)]


def _count(groups: list[ServiceSummary]) -> int:
    return sum(each.count for each in groups)


def _labels(groups: list[ServiceSummary], field: str) -> Counter[str]:
    return sum((Counter(each.labels.get(field, {})) for each in groups), Counter())


def _times(groups: list[ServiceSummary], field: str = "duration") -> list[Measured]:
    return [each.measurements[field] for each in groups]
