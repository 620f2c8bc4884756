"""The rows that a recorder gained since they were last read."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import numpy as np
import polars as pl

from foundation_lab.recording.aggregates.tally import FLAGS, Texts, values_of
from foundation_lab.recording.metrics.rows import (
    NamedEvents,
    Wanted,
    empty_rows,
    interleaved,
    read_labels,
    read_numbers,
)
from foundation_lab.recording.storage.columns import NULLS, NUMBERS
from foundation_lab.recording.storage.dtypes import KINDS
from foundation_lab.telemetry.pattern import StoredName, stored_names

if TYPE_CHECKING:
    from numpy.typing import NDArray

    from foundation_lab.recording.aggregates.sketch import Floats
    from foundation_lab.recording.recorder import Recorder
    from foundation_lab.recording.storage.columns import TypedColumn
    from foundation_lab.recording.storage.tables import EventColumns


Source = tuple[str, bool]


def source_of(event: str) -> Source:
    """Return a key that tells a `StoredName` from the equal name, which selects more tables."""
    return event, isinstance(event, StoredName)


class NewRows:
    """Reads the new rows of a recorder, also if it writes them to disk or keeps aggregates only.

    Args:
        recorder: The recorder; it calls `read` or `add` before rows leave the memory.

    Attributes:
        wanted: The fields to read of each event, by its `source_of`.
        first_time: The time of the first event that was read.
    """

    def __init__(self, recorder: Recorder) -> None:
        self.wanted: dict[Source, Wanted] = {}
        self.first_time: float | None = None
        self._recorder = recorder
        self._rows: dict[Source, list[NamedEvents]] = {}
        self._spine = recorder.time
        self._begin = 0
        recorder.readers.append(self)

    def take(self) -> dict[Source, list[NamedEvents]]:
        """Return the rows since the last call, with the keys of `wanted`."""
        self._recorder._pack(least=1)
        self.read()
        taken, self._rows = self._rows, {}
        return taken

    def read(self) -> None:
        """Read the packed rows of a recorder that keeps events."""
        recorder = self._recorder
        if recorder.time is not self._spine:  # the earlier rows were written to disk
            self._spine, self._begin = recorder.time, 0
        begin, self._begin = self._begin, recorder.time.rows
        if begin < self._begin:
            self.add(
                np.frombuffer(recorder.time.since(begin), np.float64),
                np.frombuffer(recorder.kind.since(begin), np.uint16),
            )

    def add(self, times: Floats, kinds: NDArray[np.uint16]) -> None:
        """Read the fields of new rows, which are the last ones of their tables.

        Each event has a time and the number of its table.
        """
        if self.first_time is None and len(times):
            self.first_time = float(times[0])
        for source, wanted in self.wanted.items():
            if new := self._new(source[0], kinds):
                parts = [self._fields(table, times[places], wanted) for table, places in new]
                rows = interleaved(parts, [places for _, places in new])
                self._rows.setdefault(source, []).append(rows)

    def _new(
        self, event: str, kinds: NDArray[np.uint16]
    ) -> list[tuple[EventColumns, NDArray[np.int64]]]:
        """Return the tables of an event that have new rows, and the positions of those rows."""
        tables = [self._recorder.tables[n] for n in stored_names(event, self._recorder.tables)]
        found = ((table, np.flatnonzero(kinds == table.number)) for table in tables)
        return [(table, places) for table, places in found if len(places)]

    def _fields(self, table: EventColumns, times: Floats, wanted: Wanted) -> NamedEvents:
        """Read a table's last rows. The common types bypass polars, which is slow for few rows."""
        rows, begin = empty_rows(times), table.packed - len(times)
        texts = self._recorder.codebook.texts
        for field in wanted.texts:
            column = table.columns.get(field)
            if column is None:
                read_labels(rows, field, None, is_json=False)
            elif column.kind in {"str", "bool"}:
                rows.texts[field] = Texts(
                    values_of(column, begin), texts if column.is_text else FLAGS
                )
            elif column.kind in {"int", "uint"}:
                rows.texts[field] = _integer_labels(column, begin)
            else:
                read_labels(
                    rows, field, _series(column, begin, texts), is_json=column.kind == "json"
                )
        for field in wanted.numbers:
            column = table.columns.get(field)
            if column is not None and column.kind in NUMBERS:
                rows.numbers[field] = _numbers(column, begin)
            else:
                read_numbers(rows, field, None if column is None else _series(column, begin, texts))
        return rows


def _integer_labels(column: TypedColumn, begin: int) -> Texts:
    numbers, codes = np.unique(values_of(column, begin), return_inverse=True)
    texts = list(map(str, numbers.tolist()))
    is_null = numbers == NULLS[column.kind]
    return Texts(np.where(is_null, -1, np.arange(len(numbers)))[codes], texts)


def _numbers(column: TypedColumn, begin: int) -> Floats:
    if column.kind == "float":
        return values_of(column, begin)  # type: ignore[no-any-return]
    numbers = values_of(column, begin)
    return np.where(numbers == NULLS[column.kind], np.nan, numbers)


def _series(column: TypedColumn, begin: int, texts: list[str]) -> pl.Series:
    """Return a column's values from a row on, with the type that they have in a recording."""
    if column.kind in NULLS:
        values = pl.Series(values_of(column, begin))
        missing = values.is_nan() if column.kind == "float" else values == NULLS[column.kind]
        return values.set(missing, None).cast(KINDS[column.kind])
    codes, places = np.unique(values_of(column, begin), return_inverse=True)
    found: list[Any] = [None if code < 0 else texts[code] for code in codes.tolist()]
    if column.kind == "list":
        found = [None if text is None else json.loads(text) for text in found]
    return pl.Series(found, dtype=KINDS[column.kind]).gather(pl.Series(places, dtype=pl.UInt32))
