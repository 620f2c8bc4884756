"""The rows that a recorder has in memory, as Python values.

Expectations and their failure messages look at a few past events. They read them here, because the
import of polars takes longer than most tests, and the light installation lacks it. `frames` makes
dataframes of the same rows, with the same values.
"""

from __future__ import annotations

import json
import math
from collections import Counter
from functools import cached_property
from itertools import accumulate, compress
from operator import attrgetter
from typing import TYPE_CHECKING, Any

from foundation_lab.recording.manifest.schema import STAMPS
from foundation_lab.recording.replay import event_factory
from foundation_lab.recording.storage.columns import NO_CODE, NULLS, NUMBERS
from foundation_lab.recording.storage.tables import RANDOM_ID
from foundation_lab.telemetry.record import Record

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from foundation_lab.recording.recorder import Recorder
    from foundation_lab.recording.storage.columns import Buffer, TypedColumn

_ID_BYTES = 16


class PlainRows:
    """The events of a recorder that has neither pending rows nor rows on disk.

    Attributes:
        counts: The number of events by name, sorted by name.
    """

    def __init__(self, recorder: Recorder) -> None:
        self._recorder = recorder
        self._tables = recorder.tables
        self._texts = recorder.codebook.texts
        self._kinds = _numbers(recorder.kind)
        rows = {name: table.packed for name, table in self._tables.items() if table.packed}
        self.counts = dict(sorted(rows.items()))

    def counts_since(self, since: int) -> Counter[str]:
        """Return the number of events by name from a sequence number on, in order of appearance."""
        names = list(self._tables)
        return Counter({names[kind]: n for kind, n in Counter(self._kinds[since:]).items()})

    def records(
        self, names: Iterable[str], since: int, before: int | None, most: int | None
    ) -> list[Record]:
        """Return the events of some names in order; the arguments are those of `replay.records`."""
        found = [record for name in names for record in self._of(name, since, before, most)]
        return sorted(found, key=attrgetter("sequence"))

    def fields(self, name: str) -> list[str]:
        """Return the columns that `Recording.frame` has for an event."""
        return [*STAMPS, *self._tables[name].columns]

    def distinct(self, name: str, field: str) -> list[Any]:
        """Return the distinct values of one of `fields`, in order of appearance."""
        if field in STAMPS:
            place = STAMPS.index(field)
            return list(dict.fromkeys(self._stamps(row)[place] for row in self._sequences(name)))
        column = self._tables[name].columns[field]
        if column.kind in NUMBERS and not column.optional and not column.missing:
            return list(dict.fromkeys(_numbers(column.values)))  # each stands for itself
        stored = dict.fromkeys(_stored(column, range(len(column))))
        return [self._value(column, number) for number in stored]

    def _of(self, name: str, since: int, before: int | None, most: int | None) -> Iterator[Record]:
        table, sequences = self._tables[name], self._sequences(name, since)
        rows = range(self.counts[name] - len(sequences), self.counts[name])
        if before is not None:
            sequences = [sequence for sequence in sequences if sequence < before]
        chosen = slice(0 if most is None else max(0, len(sequences) - most), len(sequences))
        columns = [
            [self._value(column, number) for number in _stored(column, rows[chosen])]
            for column in table.columns.values()
        ]
        fields = list(table.columns)
        make = event_factory(name, table.cls, fields, as_json=table.mappings, numbers=table.units)
        for sequence, *values in zip(sequences[chosen], *columns, strict=True):
            _, time, *context = self._stamps(sequence)
            yield Record(sequence, time, name, make(values), *context)

    def _sequences(self, name: str, since: int = 0) -> list[int]:
        is_of_the_name = map(self._tables[name].number.__eq__, self._kinds[since:])
        return list(compress(range(since, len(self._kinds)), is_of_the_name))

    def _stamps(self, sequence: int) -> tuple[Any, ...]:
        """Return the values of `STAMPS` for an event."""
        recorder = self._recorder
        emitter = _numbers(recorder.origin)[sequence]
        cause = sequence - _numbers(recorder.distance)[sequence]
        return (
            sequence,
            _numbers(recorder.time)[sequence],
            self._text(_numbers(recorder.emitters.node)[emitter]),
            self._text(_numbers(recorder.emitters.process)[emitter]),
            self._correlation_id(emitter),
            None if cause < 0 else cause,
        )

    def _correlation_id(self, emitter: int) -> str | None:
        emitters = self._recorder.emitters
        code = _numbers(emitters.correlation)[emitter]
        if code != RANDOM_ID:
            return self._text(code)
        end = self._random_ids_up_to[emitter] * _ID_BYTES
        return emitters.random_ids[end - _ID_BYTES : end].hex()

    @cached_property
    def _random_ids_up_to(self) -> list[int]:
        """For each emitter, how many have a random id up to and including it."""
        codes = _numbers(self._recorder.emitters.correlation)
        return list(accumulate(map(RANDOM_ID.__eq__, codes)))

    def _value(self, column: TypedColumn, number: Any) -> Any:
        if number is None or column.kind in NUMBERS:
            return number
        if column.kind == "bool":
            return bool(number)
        text = self._texts[number]
        return json.loads(text) if column.kind == "list" else text

    def _text(self, code: int) -> str | None:
        return None if code == NO_CODE else self._texts[code]


def _stored(column: TypedColumn, rows: range) -> Iterator[Any]:
    """Yield the numbers or codes in some rows of a column, with ``None`` for each null."""
    numbers, missing = _numbers(column.values), set(column.missing)
    null = NULLS.get(column.kind, NO_CODE)
    for row in rows:
        number = numbers[row]
        is_sentinel = number == null or math.isnan(number)
        yield None if row in missing or (is_sentinel and column.optional) else number


def _numbers(buffer: Buffer) -> Sequence[Any]:
    return memoryview(buffer.read()).cast(buffer.typecode)  # type: ignore[call-overload, no-any-return]
