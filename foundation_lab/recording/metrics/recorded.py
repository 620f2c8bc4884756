"""Samples of metrics, calculated from a recording."""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, Any

import polars as pl

from foundation_lab.errors import UnknownName
from foundation_lab.recording.manifest.schema import STAMPS
from foundation_lab.recording.metrics.rows import Wanted, recorded_rows
from foundation_lab.recording.metrics.samples import Samples
from foundation_lab.telemetry.event import Field, catalogue, fields_of
from foundation_lab.telemetry.metrics.metric import Counter, Metric
from foundation_lab.telemetry.pattern import StoredName, class_of_table, stored_names
from foundation_lab.telemetry.unmatched import refuse_typo
from foundation_lab.units.instants import reached, tick_number, window_number

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from foundation_lab.recording.events import Events
    from foundation_lab.recording.metrics.sampling import MetricTrack
    from foundation_lab.telemetry.unmatched import FieldsOf


class RecordedSamples(Samples):
    """The samples that a simulation would have collected during a recorded run.

    The last tick is before the end of the run, because the run ended before the events of that
    instant.
    """

    def __init__(self, recording: Events, every: float) -> None:
        super().__init__(every, in_model=not recording.facts.is_of_application)
        self._recording = recording
        self._first = first_tick(recording, every)
        if self._first is not None:
            until = recording.facts.until
            last = window_number(until, every)
            self.last = (
                last - 1 if reached(last * every, until) and reached(until, last * every) else last
            )

    def _add(self, track: MetricTrack[Any]) -> None:
        if self._in_model:
            refuse_typo(self._selection(track), *self._tables())
        if self.last is not None and self._first is not None:
            if not self._in_model:  # an application may still be running
                track.skips_negatives = isinstance(track.metric, Counter)
                if self.last < self._first:
                    track.problems.add(
                        "has no samples, because the recording lasts only "
                        f"{self._recording.facts.until:.3g} s. Set every= to less than "
                        f"{self.every:g} s."
                    )
            else:
                self._require_fields(track.metric)
            feed(track, self._recording)
            track.tick = self._first
            track.advance(self.last)

    def _warn(self, track: MetricTrack[Any], *, is_final: bool = True) -> None:
        super()._warn(track, is_final=is_final)

    def _require_fields(self, metric: Metric) -> None:
        tables = stored_names(metric.event, self._recording.counts)
        known = [name for table in tables for name in self._recording.schema(table)]
        if (cls := catalogue.get(metric.event)) is not None:
            known += [field.name for field in fields_of(cls)]
        known = [name for name in dict.fromkeys(known) if name not in STAMPS]
        for field in (*metric.fields, metric.value) if tables else ():
            if field is not None and field not in known:
                raise UnknownName.among(f"field of {metric.event}", field, known)

    def _run(self) -> object:
        return self._recording

    def _tables(self) -> tuple[Collection[str], FieldsOf]:
        return self._recording.counts, self._recording.schema

    def _others(self) -> dict[str, Sequence[Field]]:
        return self._custom_fields

    @cached_property
    def _custom_fields(self) -> dict[str, Sequence[Field]]:
        return fields_without_class(self._recording)


def first_tick(recording: Events, every: float) -> int | None:
    """Return the tick of the first event; ``None`` if there is none."""
    first = recording.lazy().select("time").head(1).collect()
    return tick_number(first.item(), every) if len(first) else None


def feed(track: MetricTrack[Any], recording: Events) -> None:
    """Add the recorded events to a track."""
    metric = track.metric
    wanted = Wanted(set(metric.fields), set() if metric.value is None else {metric.value})
    rows = recorded_rows(recording, metric.event, wanted)
    if rows is not None:
        track.feed(rows)


def fields_without_class(recording: Events) -> dict[str, Sequence[Field]]:
    """Return the fields of the recorded events that have no class, by event name."""
    found: dict[str, Sequence[Field]] = {}
    for name, facts in recording.tables.items():
        if class_of_table(name) is None:
            schema = recording.lazy_frame(StoredName(name)).collect_schema()
            found[name] = [
                own_field(
                    field,
                    dict if field in facts.json else _TYPES.get(dtype, tuple),
                    facts.units.get(field),
                )
                for field, dtype in schema.items()
                if field not in STAMPS
            ]
    return found


def own_field(name: str, kind: type, unit: str | None) -> Field:
    """Return a field of an event without a class."""
    return Field(name=name, attribute=name, type=kind, optional=True, unit=unit)


_TYPES: dict[Any, type] = {pl.String: str, pl.Boolean: bool, pl.Float64: float}
_TYPES |= {pl.Int64: int, pl.UInt64: int}
