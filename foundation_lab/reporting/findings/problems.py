"""Finds the problems in a simulated run that its fault table does not show."""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.analytics.objectives.judge import NOTABLE_SHARE
from foundation_lab.analytics.streams.backlog import (
    ends_with_backlog,
    is_backlog_in_queue,
    is_served_in_batches,
)
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.analytics.summaries.fields import summaries
from foundation_lab.analytics.summaries.services.limits import Queue
from foundation_lab.analytics.summaries.usage import may_end_with_backlog, service_usage
from foundation_lab.recording.work.custom_events import outermost_work
from foundation_lab.recording.work.kinds import (
    AGENT_MESSAGES,
    MESSAGES,
    MODEL_CALLS,
    OF_SIMPY_MODELS,
    REQUESTS,
    SESSIONS,
    Kind,
    main_work,
    work_of,
)
from foundation_lab.recording.work.rows import unread_queues
from foundation_lab.reporting.findings.requests import USUAL_FAILURES
from foundation_lab.stream_metrics.backlog import SMALLEST_BACKLOG
from foundation_lab.stream_metrics.items import ROUNDING, Items, State
from foundation_lab.stream_metrics.measure import measure
from foundation_lab.stream_metrics.study import Study

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Iterator, Sequence

    from foundation_lab.analytics.streams.streams import Stream
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.work.kinds import Work
    from foundation_lab.reporting.findings.evidence import Evidence

Symptom: TypeAlias = Literal["stalled", "stuck", "failed", "too long", "late", "backlog"]
Scope: TypeAlias = Literal["run", "outside the faults", "rerun"]

_CALLS: Final = Kind("calls", "call", "")

_FEWEST: Final = 10
"""Below this count, failures in a small stream are bad luck, and slow items are just long jobs."""

_DESCRIBED_ELSEWHERE: Final = {
    kind.name for kind in (SESSIONS, MODEL_CALLS, AGENT_MESSAGES, *OF_SIMPY_MODELS)
}
"""Agents report these failures with their reasons, and SimPy models withdraw work by design."""


class StreamProblem(NamedTuple):
    """One symptom of one stream, or of the calls to one service.

    Attributes:
        symptom: What is wrong.
        kind: The kind of work.
        group: Its client, queue, protocol or service; ``None`` for all work of the kind.
        affected: The work that has the symptom.
        total: The work that `affected` is a part of.
        seconds: When the stream stalled, or how long its slowest late work took.
        scope: Which work was counted.
        is_open: Whether `total` includes work of unknown outcome, so that more may be affected.
    """

    symptom: Symptom
    kind: Kind
    group: str | None
    affected: int = 0
    total: int = 0
    seconds: float = 0
    scope: Scope = "run"
    is_open: bool = False


class Losses(NamedTuple):
    """What is known to have become of a stream's work.

    Attributes:
        total: Its `count`, as tables show it.
        errors: The work that ended with a failure.
        stuck: The work that never finished, including any that only looks so.
        unknown: The work in a backlog, which may still fail.
    """

    total: int
    errors: int
    stuck: int
    unknown: int

    @property
    def failed(self) -> int:
        """The errors and the stuck work."""
        return self.errors + self.stuck


def problems_of(evidence: Evidence) -> list[StreamProblem]:
    """Return the problems in a run, most severe symptom first."""
    timed = timed_work(evidence)
    found = [problem for work in timed for problem in _stalls(work)]
    found += sorted(_losses(evidence), key=lambda loss: loss.affected / loss.total, reverse=True)
    found += [problem for work in timed for problem in _held_up(work)]
    if overloads := list(_backlogs_of_rerun(evidence)):
        return [*found, *overloads]
    # If work is stuck or late, reporting a backlog would count the same work twice.
    is_counted = any(len(work.overdue) for work in timed) or any(
        problem.symptom in {"late", "too long"} for problem in found
    )
    if is_counted or not may_end_with_backlog(evidence.recording):
        return found
    # Unread dead letters have failed, and wait for nothing.
    left_out = {*unread_queues(evidence.recording), *batch_queues(evidence.recording)}
    return [*found, *_backlog(evidence.recording, left_out)]


def batch_queues(run: Recording) -> set[str]:
    """Return the queues, stores and resources at which work only waits for the next batch."""
    queued = (items_of(work) for work in work_of(run) if work.kind in (MESSAGES, *OF_SIMPY_MODELS))
    return {
        items.groups[group]
        for items in queued
        for group in np.flatnonzero(np.bincount(items.group[items.is_open]) >= SMALLEST_BACKLOG)
        if is_served_in_batches(items[items.group == group], *run.horizon)
    }


def timed_work(evidence: Evidence) -> list[Work]:
    """Return the work of services. SimPy models and the messages of agents have own sections."""
    every = () if evidence.is_simpy_model else work_of(evidence.recording)
    return [each for each in every if each.kind != AGENT_MESSAGES]


def kinds_in_fault_table(evidence: Evidence) -> set[str]:
    """Return the kinds of work for which the fault table accounts for nearly all failures."""
    shown = {row.kind.name for row in evidence.faults.rows if row.is_harmed and row.metrics.failed}
    streams = streams_of(evidence.recording) if shown else []
    for stream, (losses, _) in zip(streams, _outside_faults(evidence, streams), strict=True):
        if losses.failed > USUAL_FAILURES * len(stream.items):
            shown.discard(stream.kind.name)
    return shown


def losses_in(
    streams: Iterable[Items], run: Recording, horizon: tuple[float, float]
) -> list[Losses]:
    """Return the losses of some streams. Like the tables, they exclude the run's warm-up."""
    judged = (work.with_state(work.is_in(State.OVERDUE), State.STUCK) for work in streams)
    study = Study.of(dict(enumerate(judged)), horizon)
    start = -np.inf if run.facts.warm_up is None else run.facts.warm_up
    tally = measure(study, "stream", periods=[(start, np.inf)], metrics=["count"]).tally
    errors = np.nan_to_num(tally.failed - tally.stuck)  # work without outcomes has none
    columns = np.array([tally.count, errors, tally.stuck, tally.unknown.size], int)
    return [Losses(*row) for row in columns.T.tolist()]


def _stalls(work: Work) -> list[StreamProblem]:
    if work.standstill is not None:
        group = work.groups[0] if len(work.groups) == 1 else None
        return [StreamProblem("stalled", work.kind, group, seconds=work.standstill)]
    return [
        StreamProblem("stalled", work.kind, group, seconds=verdict.standstill)
        for group, verdict in work.open_work.items()
        if verdict.standstill is not None
    ]


def _losses(evidence: Evidence) -> Iterator[StreamProblem]:
    """Yield the stuck and the failed work that no row of the fault table accounts for."""
    main = main_work(evidence.recording)
    # Other work, such as a span within a request, may fail without harm to any user.
    can_fail = {REQUESTS.name, main and main.kind.name} - _DESCRIBED_ELSEWHERE
    can_fail.update(outermost_work(evidence.recording))
    can_hang = {work.kind.name for work in timed_work(evidence)} - {SESSIONS.name}
    streams = streams_of(evidence.recording) if can_hang or len(evidence.requests) else []
    counted = list(_background(evidence, streams))
    failed, totals = Counter[str](), Counter[str]()
    for stream, losses, _ in counted:
        failed[stream.kind.name] += losses.errors
        totals[stream.kind.name] += losses.total
    for stream, (total, errors, stuck, unknown), scope in counted:
        kind = stream.kind
        if stuck and kind.name in can_hang:
            yield StreamProblem("stuck", kind, stream.group, stuck, total, scope=scope)
        is_widespread = failed[kind.name] > USUAL_FAILURES * totals[kind.name]
        is_notable = errors >= _FEWEST or errors > total / 2 or is_widespread
        if kind.name in can_fail and errors > USUAL_FAILURES * total and is_notable:
            yield StreamProblem(
                "failed", kind, stream.group, errors, total, scope=scope, is_open=unknown > 0
            )


def _background(
    evidence: Evidence, streams: Sequence[Stream]
) -> Iterator[tuple[Stream, Losses, Scope]]:
    """Yield a stream's losses in the rerun if it loses work there, or else outside the faults."""
    in_rerun: dict[int, Losses] = {}
    if streams and (rerun := evidence.faults.counterfactual):
        work = {
            place: rerun.ledger.items[stream.kind.name].of_group(stream.group)
            for place, stream in enumerate(streams)
            if stream.kind.name in rerun.ledger.items
        }
        losses = losses_in(work.values(), evidence.recording, rerun.ledger.horizon)
        in_rerun = dict(zip(work, losses, strict=True))
    for place, (own, scope) in enumerate(_outside_faults(evidence, streams)):
        usual = in_rerun.get(place)
        fails_anyway = usual and usual.errors > USUAL_FAILURES * usual.total
        if usual and (usual.stuck or (fails_anyway and not own.stuck)):
            yield streams[place], usual, "rerun"
        else:
            yield streams[place], own, scope


def _outside_faults(evidence: Evidence, streams: Sequence[Stream]) -> list[tuple[Losses, Scope]]:
    """Return the losses in the work that no row of the fault table shows, for each stream."""
    run, periods = evidence.recording, defaultdict(list)
    for row in evidence.faults.rows if streams else ():
        if row.is_harmed:
            end = np.inf if row.end >= run.horizon[1] else row.end
            periods[row.kind.name, row.group].append((row.start, end))
    outside, scopes = [], list[Scope]()
    for stream in streams:
        starts, kind = stream.items.start + ROUNDING, stream.kind.name
        is_shown = np.zeros(len(starts), dtype=bool)
        for period in (*periods[kind, None], *periods[kind, stream.group]):
            is_shown[slice(*starts.searchsorted(period))] = True
        outside.append(stream.items[~is_shown])
        scopes.append("outside the faults" if is_shown.any() else "run")
    return list(zip(losses_in(outside, run, run.horizon), scopes, strict=True))


def _held_up(work: Work) -> Iterator[StreamProblem]:
    """Yield the unusually old work that was still in flight when the run ended."""
    if work.unfinished.is_empty():
        return
    every = items_of(work)
    late = int(every.is_in(State.LATE_OK).sum())
    is_much_late = late >= _FEWEST and late > NOTABLE_SHARE * (late + len(every.sorted_ends))
    for group, items in every.by_group.items():
        if not _is_unusually_old(items):  # a steady overload is reported as a backlog
            continue
        too_long = int(np.sum(items.is_in(State.DRAINING) & (items.duration > items.elapsed)))
        if too_long >= _FEWEST:
            yield StreamProblem("too long", work.kind, group, too_long)
        durations = items.duration[items.is_in(State.LATE_OK)]
        if is_much_late and len(durations):
            total = int((~items.is_in(State.IN_FLIGHT)).sum())
            yield StreamProblem("late", work.kind, group, len(durations), total, durations.max())


def _is_unusually_old(items: Items) -> bool:
    """Return whether half of the unfinished work was already older than nearly all other work."""
    ages, durations = items.elapsed[items.is_open], items.elapsed[~items.is_open]
    if not len(ages) or not len(durations):
        return len(ages) > 0
    return bool(np.median(ages) > np.quantile(durations, 1 - NOTABLE_SHARE))


def _backlogs_of_rerun(evidence: Evidence) -> Iterator[StreamProblem]:
    """Yield the kinds of work that are overloaded even without the faults."""
    if evidence.faults.counterfactual is None:
        return
    kinds, items, (start, end) = evidence.faults.counterfactual.ledger
    for name, work in items.items():
        is_judged = name not in _DESCRIBED_ELSEWHERE and not work.is_lost.any()
        if is_judged and ends_with_backlog(work, start, end):
            waiting = int(work.is_open.sum())
            yield StreamProblem("backlog", kinds[name], None, waiting, len(work), scope="rerun")


def _backlog(run: Recording, left_out: Container[str]) -> list[StreamProblem]:
    """Return the service with the most work still waiting at the end, if that is a backlog."""
    crowded = [
        StreamProblem("backlog", _CALLS, usage.resource, usage.still_waiting, usage.requests)
        for usage in service_usage(run)
        if usage.resource not in left_out
        and usage.still_waiting
        and is_backlog_in_queue(usage.still_waiting, usage.requests)
    ]
    if not crowded:
        return []
    worst = max(crowded, key=lambda problem: problem.affected)
    for queue in summaries(run, Queue):
        if queue.name == worst.group:
            # A message that is delivered again has waited twice, but is one message.
            total = max(queue.published, worst.affected) if queue.redelivered else worst.total
            return [worst._replace(kind=MESSAGES, total=total)]
    return [worst]
