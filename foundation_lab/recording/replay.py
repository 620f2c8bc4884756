"""Replay of a recording: its events as records, in order and at their virtual times.

Handlers receive the same records as during the run, except for events without a class: their tuples
become lists, and their ``None`` fields are missing. If the class of an event has changed since the
run, fields that it no longer has are dropped, and new ones have their default value.
"""

from __future__ import annotations

import heapq
import json
from operator import attrgetter
from typing import TYPE_CHECKING, Any

import msgspec

from foundation_lab.errors import InvalidRecording
from foundation_lab.recording.manifest.schema import STAMPS
from foundation_lab.telemetry.bus import Telemetry
from foundation_lab.telemetry.event import Event, fields_of
from foundation_lab.telemetry.pattern import StoredName, class_of_table, resolve, stored_names
from foundation_lab.telemetry.record import AdHoc, Record

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator

    import polars as pl

    from foundation_lab.recording.events import Events


class ReplayClock:
    """The clock of a replay, set to the time of the current record."""

    emitter = _active_proc = None

    def __init__(self) -> None:
        self.now = 0.0


class Player:
    """Delivers the events of a recording to the handlers attached to its `telemetry`."""

    def __init__(self, recording: Events) -> None:
        self.clock = ReplayClock()
        self.telemetry = Telemetry(self.clock, sink=None, ids=None)
        self._recording = recording

    def play(self) -> int:
        """Deliver all events for which there is a handler; return their number.

        Raises:
            InvalidRecording: The current class of an event requires a field that was not recorded.
            UnknownName: A handler has a misspelt built-in name or field.
        """
        run = self._recording
        self.telemetry._doubts.check_recorded(
            run, run.counts, run.schema, in_model=not run.facts.is_of_application
        )
        tables = map(StoredName, run.counts)
        wanted = [name for name in tables if self.telemetry.handlers(name)]
        delivered = 0
        for record in records(self._recording, wanted):
            self.clock.now = record.time
            self.telemetry.deliver(record)
            delivered += 1
        return delivered


def records(
    recording: Events,
    names: Iterable[str] | None = None,
    *,
    since: int = 0,
    before: int | None = None,
    most: int | None = None,
) -> Iterator[Record]:
    """Yield the events of a recording as records, in order of sequence.

    Args:
        recording: The recording.
        names: The event names to include; all by default.
        since: The first sequence number to include.
        before: The first sequence number after the included ones.
        most: The maximum number of records per name; the latest ones are yielded.

    Raises:
        UnknownName: An event does not exist; the message lists the nearest names.
        InvalidRecording: The current class of an event requires a field that was not recorded;
            raised before the first record.
    """
    counts = recording.counts
    tables = (
        each for name in names or () for each in stored_names(name, counts) or [resolve(name)]
    )
    wanted = counts if names is None else dict.fromkeys(tables)
    streams = (_of(recording, name, since, before, most) for name in wanted)
    return heapq.merge(*streams, key=attrgetter("sequence"))


def _of(
    recording: Events, name: str, since: int, before: int | None, most: int | None
) -> Iterator[Record]:
    rows = _between(recording._as_stored(name).frame(StoredName(name)), since, before, most)
    if rows.is_empty():
        return
    fields = [column for column in rows.columns if column not in STAMPS]
    facts, cls = recording.tables[name], class_of_table(name)
    if cls is not None:
        _require_fields(recording, cls, fields)
    make = event_factory(name, cls, fields, as_json=facts.json, numbers=facts.units)
    for row in rows.select(*STAMPS, *fields).iter_rows():
        sequence, time, node, process, correlation_id, cause, *values = row
        yield Record(sequence, time, name, make(values), node, process, correlation_id, cause)


def _between(frame: pl.DataFrame, since: int, before: int | None, most: int | None) -> pl.DataFrame:
    rows = frame.filter(frame["sequence"] >= since)
    if before is not None:
        rows = rows.filter(rows["sequence"] < before)
    return rows if most is None else rows.tail(most)


def event_factory(
    name: str,
    cls: type[Event] | None,
    fields: list[str],
    *,
    as_json: Collection[str],
    numbers: Collection[str],
) -> Callable[[list[Any]], Event | AdHoc]:
    """Return a function that makes an event from the recorded values of its fields.

    `as_json` are the fields that are stored as JSON text, and `numbers` are the measurements.
    """
    is_json = [field in as_json for field in fields]
    if cls is None:
        return lambda values: _ad_hoc(
            name, numbers, zip(fields, _read(is_json, values), strict=True)
        )
    known = {field.name: field.attribute for field in fields_of(cls)}
    attributes = [known.get(field) for field in fields]
    return lambda values: _typed(cls, zip(attributes, _read(is_json, values), strict=True))


def _require_fields(recording: Events, cls: type[Event], fields: list[str]) -> None:
    missing = [
        repr(field.encode_name)
        for field in msgspec.structs.fields(cls)
        if field.required and field.encode_name not in fields
    ]
    if missing:
        made_with = ", ".join(f"{name} {version}" for name, version in recording.versions.items())
        raise InvalidRecording(
            f"{recording!r} lacks the field {', '.join(missing)} of {cls.event_name}, which "
            f"{cls.__qualname__} requires. Add a default for the field, or replay with the "
            f"versions that created the recording: {made_with}"
        )


def _read(is_json: list[bool], values: list[Any]) -> Iterator[Any]:
    for as_json, value in zip(is_json, values, strict=True):
        yield json.loads(value) if as_json and value is not None else value


def _typed(cls: type[Event], values: Iterable[tuple[str | None, Any]]) -> Event:
    return cls(
        **{
            attribute: tuple(value) if isinstance(value, list) else value
            for attribute, value in values
            if attribute is not None
        }
    )


def _ad_hoc(name: str, numbers: Collection[str], values: Iterable[tuple[str, Any]]) -> AdHoc:
    present = {field: value for field, value in values if value is not None}
    return AdHoc(
        name,
        {field: value for field, value in present.items() if field in numbers},
        {field: value for field, value in present.items() if field not in numbers},
    )
