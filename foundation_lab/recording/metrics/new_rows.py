"""The rows that a recorder gained since they were last read."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import numpy as np
import polars as pl

from foundation_lab.recording.aggregates.tally import FLAGS, Texts, values_of
from foundation_lab.recording.metrics.rows import Rows, Wanted
from foundation_lab.recording.storage.columns import NULLS, NUMBERS
from foundation_lab.recording.storage.dtypes import KINDS

if TYPE_CHECKING:
    from numpy.typing import NDArray

    from foundation_lab.recording.aggregates.sketch import Floats
    from foundation_lab.recording.recorder import Recorder
    from foundation_lab.recording.storage.columns import Column
    from foundation_lab.recording.storage.tables import Table


class NewRows:
    """Reads the new rows of a recorder, also if it writes them to disk or keeps aggregates only.

    Args:
        recorder: The recorder; it calls `read` or `add` before rows leave the memory.

    Attributes:
        wanted: The fields to read of each event, by event name.
        batches: The frames of whole events that `collect` keeps, by key.
        first_time: The time of the first event that was read.
    """

    def __init__(self, recorder: Recorder) -> None:
        self.wanted: dict[str, Wanted] = {}
        self.batches: dict[str, list[pl.DataFrame]] = {}
        self.first_time: float | None = None
        self._events: dict[str, str] = {}
        self._recorder = recorder
        self._rows: dict[str, list[Rows]] = {}
        self._spine = recorder.time
        self._begin = 0
        recorder.readers.append(self)

    def collect(self, key: str, event: str) -> None:
        """Keep the events of one name from now on as frames, in `batches` under `key`."""
        self.batches[key] = []
        self._events[key] = event

    def take(self) -> dict[str, list[Rows]]:
        """Return the rows since the last call, by event name."""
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
                recorder.first + begin,
            )

    def add(self, times: Floats, kinds: NDArray[np.uint16], first: int) -> None:
        """Read the fields of new rows, which are the last ones of their tables.

        Each event has a time and the number of its table; `first` is the first sequence number.
        """
        if self.first_time is None and len(times):
            self.first_time = float(times[0])
        for event, wanted in self.wanted.items():
            table, places = self._new(event, kinds)
            if table is not None:
                begin = table.packed - len(places)
                rows = Rows(
                    times[places],
                    {field: self._texts(table, field, begin) for field in wanted.texts},
                    {field: _numbers(table, field, begin) for field in wanted.numbers},
                )
                self._rows.setdefault(event, []).append(rows)
        for key, batches in self.batches.items():
            table, places = self._new(self._events[key], kinds)
            if table is not None:
                stamps = {"sequence": places + first, "time": times[places]}
                begin, texts = table.packed - len(places), self._recorder.codebook.texts
                fields = {
                    name: _series(column, begin, texts) for name, column in table.columns.items()
                }
                batches.append(pl.DataFrame({**stamps, **fields}))

    def _new(self, event: str, kinds: NDArray[np.uint16]) -> tuple[Table | None, NDArray[np.int64]]:
        """Return the table of an event that occurred, and the positions of its new rows."""
        table = self._recorder.tables.get(event)
        places = np.flatnonzero(kinds == table.number) if table is not None else np.empty(0, int)
        return (table if len(places) else None), places

    def _texts(self, table: Table, field: str, begin: int) -> Texts:
        column = table.columns.get(field)
        if column is not None and column.kind == "str":
            return Texts(values_of(column, begin), self._recorder.codebook.texts)
        if column is not None and column.kind == "bool":
            return Texts(values_of(column, begin), FLAGS)
        if column is None or column.kind not in {"int", "uint"}:
            return Texts(np.full(table.packed - begin, -1), ())
        numbers, codes = np.unique(values_of(column, begin), return_inverse=True)
        texts = list(map(str, numbers.tolist()))
        is_null = numbers == NULLS[column.kind]
        return Texts(np.where(is_null, -1, np.arange(len(numbers)))[codes], texts)


def _numbers(table: Table, field: str, begin: int) -> Floats:
    column = table.columns.get(field)
    if column is None or column.kind not in NUMBERS:
        return np.full(table.packed - begin, np.nan)
    if column.kind == "float":
        return values_of(column, begin)  # type: ignore[no-any-return]
    numbers = values_of(column, begin)
    return np.where(numbers == NULLS[column.kind], np.nan, numbers)


def _series(column: Column, begin: int, texts: list[str]) -> pl.Series:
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
