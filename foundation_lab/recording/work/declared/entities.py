"""The entities that a SimPy model declares itself, with a span or an event that has a duration."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.simpy_processes.arrays import pairs
from foundation_lab.recording.simpy_processes.tables import relations_of
from foundation_lab.recording.work.custom_events import is_nested, own_work_of
from foundation_lab.recording.work.declared.span_table import span_table
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.work.custom_events import OwnWork

HOW_TO_DECLARE: Final = (
    'declare the entity with `telemetry.emit("entity", duration=env.now - arrived, outcome="ok")` '
    'where it leaves, or wrap its steps in `with telemetry.span("entity"):`'
)


def leading_work(recording: Events) -> list[str]:
    """Return the declared work that results show first.

    This applies only to plain SimPy. On a `Simulation`, spans and events are streams like any
    other, and released programs rely on the order of their rows.
    """
    run = whole_run(recording)
    return declared_work(run) if relations_of(run).is_plain else []


@once_per_recording
def declared_work(run: Events) -> list[str]:
    """Return the names of the spans and events that stand for a model's entities.

    A nested span is only a stage of an entity. Work that never takes any model time is not an
    entity either: it may be a span in a library that the model calls.
    """
    if run.facts.entities is None:
        return []
    timed = {name: work for name, work in own_work_of(run).items() if _takes_time(run, work)}
    return [name for name, work in timed.items() if not is_nested(run, work)] or list(timed)


@once_per_recording
def spans_of(run: Events) -> pl.DataFrame:
    """Return the finished spans that a single recorded process ran from start to end.

    The columns are `name`, `span_id`, `process`, `start`, `time`, and the end event's `sequence`.
    """
    sequence, process = pairs(relations_of(run).span_ends)
    owners = pl.DataFrame({"sequence": sequence, "process": process})
    every = span_table(run).select("name", "span_id", "start", "time", "sequence")
    return every.join(owners, on="sequence").sort("sequence")


def _takes_time(run: Events, work: OwnWork) -> bool:
    ends = _end_events(run, work)
    if work.start is not None and run.counts[work.start] > sum(run.counts[each] for each in ends):
        return True  # some are still open
    return any((run.frame(StoredName(event), ["duration"]).to_series() > 0).any() for event in ends)


def _end_events(run: Events, work: OwnWork) -> list[str]:
    return [event for event in (work.end, work.failure) if event and event in run.counts]
