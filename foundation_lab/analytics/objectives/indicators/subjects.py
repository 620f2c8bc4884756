"""Finds the work or the resource that an objective names."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from foundation_lab.analytics.streams.end_to_end import explored_streams
from foundation_lab.analytics.streams.ledger import parts_of
from foundation_lab.analytics.utilisation.reading import Usage
from foundation_lab.analytics.utilisation.statistics import OF_REPLICA_SETS, rows_of_replica_sets
from foundation_lab.errors import UnknownName
from foundation_lab.recording.cache.remembered import remembered
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.objectives.declaring import OF_JOURNEYS, Objective
from foundation_lab.recording.objectives.names import is_of_outcomes, split
from foundation_lab.recording.objectives.selections import split_selection
from foundation_lab.recording.work import kinds
from foundation_lab.recording.work.attributes import require_values
from foundation_lab.recording.work.custom_events import is_nested, own_work_of
from foundation_lab.recording.work.custom_services import undeclared_services
from foundation_lab.recording.work.declared.entities import (
    HOW_TO_DECLARE,
    declared_work,
    leading_work,
)
from foundation_lab.recording.work.kinds import JOURNEYS, MESSAGES, REQUESTS, Work
from foundation_lab.telemetry.events import queue, replica
from foundation_lab.telemetry.events.simpy import is_simpy_model
from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.recording.events import Events
    from foundation_lab.recording.manifest.schema import Facts

_MOST_CHOICES: Final = 8
"""The streams that an error lists; an application may have hundreds of spans."""


class Unmeasurable(ValueError):
    """A run lacks the data for a metric. The message is a clause that fits into a table."""


class StreamScope(NamedTuple):
    """One stream, or all streams of one kind if `group` is ``None``."""

    work: Work
    group: str | None


def stream_of(run: Events, objective: Objective) -> StreamScope:
    """Return the work of an objective. Streams have the names that `lab.percentiles` prints.

    Raises:
        UnknownName: The run has no such stream, attribute or value.
        Unmeasurable: Its journeys cannot be derived, or it limits outcomes that a SimPy model does
            not declare.
    """
    whole, where = split_selection(objective.client)
    subject = _whole_stream(run, msgspec.structs.replace(objective, client=whole))
    if subject.work.kind in kinds.OBSERVED and is_of_outcomes(objective.key):
        raise Unmeasurable(no_outcomes_in_simpy(declared_work(whole_run(run))))
    if where and where not in parts_of(subject.work, [name for name, _ in where]):
        require_values(run, where)
    return subject._replace(work=replace(subject.work, where=where))


def no_outcomes_in_simpy(declared: Iterable[str]) -> str:
    """Return why SimPy's processes, resources and stores have no success rate, and the remedy."""
    if names := " or ".join(map(repr, declared)):
        return f"only the entities that a SimPy model declares can fail; use {names}"
    return f"a SimPy model does not say what a failure is; {HOW_TO_DECLARE}"


def _whole_stream(run: Events, objective: Objective) -> StreamScope:
    """Return `_subject_of`, which is too slow to repeat for each of a thousand tenants."""

    def find() -> tuple[kinds.Kind, str | None]:
        work, group = _subject_of(run, objective)
        return work.kind, group

    kind, group = remembered(run, (_subject_of, objective.client, objective.metric), find)
    return StreamScope(Work(kind, run), group)


def _subject_of(run: Events, objective: Objective) -> StreamScope:
    name = objective.client
    if entity := _entity_meant_by_journeys(run, objective):
        return StreamScope(kinds.work_named(run, entity), None)
    if objective.metric.startswith(OF_JOURNEYS):
        journeys = _journeys(run)
        if not (is_workload(run.facts, name) or name in journeys.groups):
            raise UnknownName.among("journey", name, journeys.groups)
        return StreamScope(journeys, name)
    if not name:
        return StreamScope(_main_work(run, objective.key), None)
    requests = Work(REQUESTS, run)
    if is_workload(run.facts, name) or (kinds.has_clients(run) and name in requests.groups):
        return StreamScope(requests, name)  # a client keeps its name, even if a queue shares it
    return _other_stream(run, name)


def is_workload(facts: Facts, name: str) -> bool:
    """Return whether a scenario has a client, which may not have sent any request."""
    return name in (facts.scenario or {}).get("workloads", ())


def plain_work(run: Events) -> Work | None:
    """Return the work that a metric without a prefix means, or ``None`` if there is no one answer.

    It is all requests, or else all sessions, model calls or messages. Spans are never pooled,
    because a quick health check would hide a slow checkout.
    """
    if kinds.has_clients(run):
        return Work(REQUESTS, run)
    spans = outermost_spans(run)
    if len(spans) == 1:
        return kinds.work_named(run, spans[0])
    if spans or is_simpy_model(run.counts):
        return None
    return _main_work_without_clients(run)


def outermost_spans(run: Events) -> list[str]:
    """Return the spans, timed events or SimPy entities that stand for a run without other work."""
    if kinds.has_clients(run):
        return []
    if is_simpy_model(run.counts):
        return leading_work(run)
    main = _main_work_without_clients(run)
    if main is None or not main.kind.is_own:
        return []
    every = own_work_of(run)
    return [name for name, work in every.items() if not is_nested(run, work)] or list(every)


def ambiguous(key: str, streams: Iterable[str]) -> UnknownName:
    """Return the error for a metric without a prefix that could mean any of some streams."""
    choices = first_few([repr(f"{stream}.{key}") for stream in streams], _MOST_CHOICES)
    return UnknownName(f"{key!r} is ambiguous in this run; name a stream: {choices}")


def resource_of(run: Events, objective: Objective) -> tuple[Usage, int]:
    """Return the usage in an objective's period, and the index of its resource.

    Raises:
        UnknownName: The run has no such resource.
        Unmeasurable: It is a custom service that does not declare its jobs.
    """
    usage = usage_in_period(run, objective)
    known = [resource.name for resource in usage.history.resources]
    if objective.client not in known:
        if objective.client in undeclared_services(run):
            raise Unmeasurable(
                f"{objective.client!r} does not record when it starts a job; use "
                "self.work(seconds, jobs=[job])"
            )
        raise UnknownName.among("resource", objective.client, known)
    return usage, known.index(objective.client)


def usage_in_period(run: Events, objective: Objective) -> Usage:
    """Return the usage of all resources in an objective's period."""
    usage = Usage.of(run)
    if not objective.has_period:
        return usage
    first = run.horizon[0] if objective.start is None else objective.start
    last = math.inf if objective.until is None else objective.until
    return replace(usage, first=first, last=min(last, usage.last))


def replica_set_of(run: Events, objective: Objective) -> dict[str, Any] | None:
    """Return the figures of a whole replica set, if an objective names one of them."""
    if (
        objective.key not in OF_REPLICA_SETS
        or replica.Started.event_name not in whole_run(run).counts
    ):
        return None
    rows = rows_of_replica_sets(usage_in_period(run, objective).rows)
    return next((row for row in rows if row["resource"] == objective.client), None)


def _entity_meant_by_journeys(run: Events, objective: Objective) -> str | None:
    """Return the declared entity of a SimPy model that ``journeys`` or ``journeys.NAME`` means."""
    declared = declared_work(whole_run(run)) if kinds.has_entities(run) else []
    whose = split(objective.name)[0]
    if whose == JOURNEYS.name and len(declared) == 1:
        return declared[0]
    return next((name for name in declared if whose == OF_JOURNEYS + name), None)


def _journeys(run: Events) -> Work:
    if obstacle := kinds.obstacle_to_derived_work(run):
        raise Unmeasurable(f"journeys are unknown: {obstacle}")
    return Work(JOURNEYS, run)


def _main_work(run: Events, key: str) -> Work:
    if (work := plain_work(run)) is not None:
        return work
    spans = outermost_spans(run)
    if not (spans or is_simpy_model(run.counts)):
        return Work(REQUESTS, run)  # the run has no work at all
    if not spans and is_of_outcomes(key):
        raise Unmeasurable(no_outcomes_in_simpy(spans))
    raise ambiguous(key, spans or [stream.name for stream in explored_streams(run)])


def _main_work_without_clients(run: Events) -> Work | None:
    """Return the main work; if requests only publish, the messages, even without a consumer.

    A sweep thus measures the same work in its runs with and without consumers.
    """
    work, published = kinds.main_work(run), run.counts.get(queue.Published.event_name, 0)
    if work is None or work.kind != REQUESTS or not published:
        return work
    durations = work.ended.filter(outcome="ok")["duration"]
    return Work(MESSAGES, run) if kinds.only_publish(durations, len(durations), published) else work


def _other_stream(run: Events, name: str) -> StreamScope:
    if name.startswith(f"{JOURNEYS.name}.") or name.endswith(kinds.end_to_end_name("")):
        _journeys(run)  # raises with the reason if there are none
    try:
        work, group = kinds.stream_named(run, name)
    except ValueError:
        raise UnknownName.among("stream", name, [s.name for s in explored_streams(run)]) from None
    return StreamScope(_journeys(run) if work.kind == JOURNEYS else work, group)
