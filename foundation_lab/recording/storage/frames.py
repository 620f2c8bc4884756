"""Conversion of the recorder's columns to polars frames, without loops over rows."""

from __future__ import annotations

import hashlib
import json
from binascii import hexlify
from functools import cached_property
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.recording.manifest.schema import STAMPS
from foundation_lab.recording.storage.columns import NO_CODE, NO_FLAG, NULLS
from foundation_lab.recording.storage.digest import Plain, digest_of
from foundation_lab.recording.storage.dtypes import KINDS, SPINE
from foundation_lab.recording.storage.forks import require_threads
from foundation_lab.recording.storage.tables import RANDOM_ID

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.recording.recorder import Recorder
    from foundation_lab.recording.storage.columns import Buffer

    Numbers = np.ndarray[Any, Any]
    _Encoded = tuple[Numbers, Numbers]

ALL = slice(None)


class Rows:
    """The rows that a recorder has in memory; frames are created on demand.

    Args:
        recorder: The recorder; it must have no pending rows.
    """

    def __init__(self, recorder: Recorder) -> None:
        self._first = recorder.first
        self._texts = recorder.codebook.texts[:]  # a run that continues adds to them
        self._names = list(recorder.tables)
        self._time = _numbers(recorder.time)
        self._distance = _numbers(recorder.distance)
        self._kind = _numbers(recorder.kind)
        emitters = recorder.emitters
        self._origin = _numbers(recorder.origin)
        if emitters.first:
            self._origin = self._origin - np.uint32(emitters.first)
        self._node = _numbers(emitters.node)
        self._process = _numbers(emitters.process)
        self._correlation = _numbers(emitters.correlation)
        self._random_ids = bytes(emitters.random_ids)
        self._tables = {
            table.name: _Buffers(
                places,
                {
                    name: (column.kind, column.optional, _numbers(column.values), column.missing)
                    for name, column in table.columns.items()
                },
                table.subject,
            )
            for table, places in zip(recorder.tables.values(), self._find_tables(), strict=False)
            if len(places)
        }

    @property
    def counts(self) -> dict[str, int]:
        """The number of rows by event name."""
        return {name: len(table.places) for name, table in self._tables.items()}

    @property
    def times(self) -> Numbers:
        """The time of each row."""
        return self._time

    @property
    def distances(self) -> Numbers:
        """For each row, its sequence number minus that of its cause, which is -1 if it has none."""
        return self._distance

    def spine(
        self, columns: Sequence[str] = tuple(SPINE), rows: slice | Numbers = ALL
    ) -> pl.DataFrame:
        """Return rows of the spine in their order, with columns of `dtypes.SPINE`."""
        require_threads()
        series = self._stamps(rows, columns)
        if "event" in columns:
            series["event"] = _decode(self._kind[rows], _with_null(self._names))
        if "service" in columns:
            codes = self._of_tables(rows, lambda table: table.subject, np.uint32(NO_CODE))
            series["service"] = _decode(codes, self._library)
        if "duration" in columns:
            series["duration"] = _floats(self._of_tables(rows, _duration_field, np.nan))
        return pl.DataFrame({name: series[name] for name in columns})

    def schema(self, name: str) -> pl.Schema:
        """Return the columns of `table` with their types."""
        fields = self._tables[name].columns.items()
        return pl.Schema(
            {"sequence": pl.Int64(), **{name: KINDS[kind] for name, (kind, *_) in fields}}
        )

    def table(self, name: str) -> pl.DataFrame:
        """Return the table of an event: ``sequence`` and one column per field."""
        return self.frame(name, ("sequence", *self._tables[name].columns))

    def frame(
        self, name: str, columns: Sequence[str] | None = None, rows: slice = ALL
    ) -> pl.DataFrame:
        """Return consecutive rows of an event's table, with columns of `Recording.frame`."""
        require_threads()
        table = self._tables[name]
        wanted = (*STAMPS, *table.columns) if columns is None else columns
        places = table.places[rows]
        is_kept = len(places) == len(table.places) <= KEPT
        series = self._decoded.setdefault(name, {}) if is_kept else {}
        if missing := [column for column in wanted if column not in series]:
            series |= self._stamps(places, missing) | self._fields(name, missing, rows)
        return pl.DataFrame(
            [series[column].alias(column) for column in dict.fromkeys(wanted) if column in series]
        )

    def numbers(self, name: str, column: str) -> Numbers:
        """Return a column of an event's table without making a frame; equal texts have one code.

        Beside the fields, there are the columns ``sequence``, ``time`` and ``emitter``.
        """
        table = self._tables.get(name)
        if table is None:
            return np.empty(0, np.uint32)  # joining it to another column keeps that one's type
        if column == "sequence":
            return table.places + self._first
        stamps = {"time": self._time, "emitter": self._origin}.get(column)
        return table.columns[column][2] if stamps is None else stamps[table.places]

    def text(self, code: int) -> str:
        """Return the text that a code of `numbers` stands for."""
        return self._texts[code]

    def has_text(self, text: str) -> bool:
        """Return whether any event may have a text, such as the name of a client."""
        return text in self._texts

    def events_of(self, correlation_ids: pl.Series, name: str = "") -> pl.DataFrame:
        """Return the rows of the spine that have one of these ids, or this event name."""
        require_threads()
        is_wanted = _decode(*self._correlation_ids).is_in(correlation_ids.implode())
        is_kept = is_wanted.fill_null(value=False).to_numpy().take(self._origin)
        if name in self._tables:
            is_kept[self._tables[name].places] = True
        return self.spine(rows=np.flatnonzero(is_kept))

    def first_with_same_id(self, sequences: Numbers, others: Numbers) -> Numbers:
        """Return for some events the index of the first of `others` with their correlation id.

        The index is -1 if there is none, or if the event has no id.
        """
        own, theirs = (self._id_numbers[self._origin[e - self._first]] for e in (sequences, others))
        first = np.full(len(self._id_numbers) + 1, len(others))
        np.minimum.at(first, theirs, np.arange(len(others)))
        first[first == len(others)] = first[-1] = -1
        return np.asarray(first.take(own))

    def numbers_of_ids(self, sequences: Numbers) -> pl.Series:
        """Return a number for the correlation id of each event, or null if it has none."""
        numbers = self._id_numbers.take(self._origin.take(sequences - self._first))
        return pl.Series(numbers).cast(pl.UInt32, strict=False)

    def first_of_each_id(self) -> Numbers:
        """Return for each row the first one with its correlation id, or -1 if it has no id."""
        rows = len(self._origin)
        of_emitters, of_ids = np.full((2, len(self._id_numbers) + 1), rows)
        np.minimum.at(of_emitters, self._origin, np.arange(rows))
        np.minimum.at(of_ids, self._id_numbers, of_emitters[:-1])
        of_ids[-1] = -1
        return np.asarray(of_ids.take(self._id_numbers)[self._origin])

    def without_same_emitter(self, name: str, other: str) -> pl.DataFrame:
        """Return the rows of the spine for the events whose emitter has none of another name."""
        has_other = np.zeros(len(self._correlation), dtype=bool)
        has_other[self._origin[self._tables[other].places]] = True
        places = self._tables[name].places
        lone = places[~has_other[self._origin[places]]]
        return self.spine(["time", "service", "correlation_id"], lone)

    def tally(self) -> list[tuple[str, str, int]]:
        """Return service, event name and number of rows, in order of the first such row."""
        found = []
        for name, table in self._tables.items():
            if table.subject is not None:
                codes = table.columns[table.subject][2]
                for code, row, count in _distinct(codes):
                    if code != NO_CODE:
                        found.append((table.places[row], self._texts[code], name, count))
        return [row[1:] for row in sorted(found)]

    def digest(self, names: Sequence[str]) -> str:
        """Return the digest of a recording that has only these rows, with the named tables."""
        key = self._fingerprint(names)
        digest = _DIGESTS.get(key) or self._digest(names)
        if len(_DIGESTS) >= _MOST_DIGESTS:
            _DIGESTS.clear()
        return _DIGESTS.setdefault(key, digest)

    # -- Private -------------------------------------------------------------------------------

    def _fingerprint(self, names: Sequence[str]) -> bytes:
        """Hash everything that `_digest` reads, without decoding it.

        Equal fingerprints imply equal digests. The converse is false, because codes may differ.
        """
        arrays = [self._time, self._distance, self._kind, self._origin]
        arrays += [self._node, self._process, self._correlation]
        layout: list[object] = [self._first, self._texts, self._names, names]
        for name in names:
            for field, (kind, optional, values, missing) in self._tables[name].columns.items():
                layout.append((name, field, kind, optional, missing))
                arrays.append(values)
        layout += [(array.dtype.char, len(array)) for array in arrays]
        hashed = hashlib.blake2b(repr(layout).encode() + self._random_ids)
        for array in arrays:
            hashed.update(array.data)
        return hashed.digest()

    def _digest(self, names: Sequence[str]) -> str:
        texts = _encoded(self._texts)
        sequence = np.arange(self._first, self._first + len(self._time))
        causes = _causes(sequence, self._distance)
        has_cause = causes != -1
        ids = self._random_ids.hex(" ", 16).split()
        spine = {
            "sequence": Plain(sequence),
            "time": Plain(self._time),
            "event": _coded(self._kind, _encoded(self._names)),
            "node": _coded(self._node[self._origin], texts),
            "process": _coded(self._process[self._origin], texts),
            "correlation_id": _coded(
                self._correlation_codes[self._origin], _encoded(self._texts + ids)
            ),
            "cause": Plain(causes[has_cause], has_cause),
        }
        return digest_of([spine], {name: [self._plain_table(name, texts)] for name in names})

    def _plain_table(self, name: str, texts: _Encoded) -> dict[str, pl.Series | Plain]:
        table = self._tables[name]
        columns: dict[str, pl.Series | Plain] = {"sequence": Plain(table.places + self._first)}
        for field, (kind, optional, values, missing) in table.columns.items():
            if KINDS[kind] == pl.String:
                columns[field] = _coded(values, texts)
            elif kind in {"float", "int"} and not optional and not missing:
                columns[field] = Plain(values)
            else:
                require_threads()
                columns |= self._fields(name, [field], ALL)
        return columns

    def _find_tables(self) -> list[Numbers]:
        numbers = range(len(self._names))
        if len(numbers) <= FEW:
            return [np.flatnonzero(self._kind == number) for number in numbers]
        order = np.argsort(self._kind, kind="stable")
        ends = np.searchsorted(self._kind[order], numbers, side="right")
        return np.split(order, ends[:-1])

    def _of_tables(
        self, rows: slice | Numbers, field_of: Callable[[_Buffers], str | None], null: Any
    ) -> Numbers:
        """Return a column of the spine that consists of one field of each table."""
        kinds = self._kind[rows]
        column = np.full(len(kinds), null)
        for name, table in self._tables.items():
            if (field := field_of(table)) is None:
                continue
            values = table.columns[field][2]
            if isinstance(rows, slice):
                begin, end, _ = rows.indices(len(self._time))
                own = slice(*np.searchsorted(table.places, (begin, end)))
                column[table.places[own] - begin if begin else table.places[own]] = values[own]
            else:
                is_own = kinds == self._names.index(name)
                column[is_own] = values[np.searchsorted(table.places, rows[is_own])]
        return column

    def _stamps(self, places: Numbers | slice, wanted: Sequence[str]) -> dict[str, pl.Series]:
        if isinstance(places, slice):
            begin, end, _ = places.indices(len(self._time))
            sequence = np.arange(self._first + begin, self._first + end)
        else:
            sequence = places + self._first
        stamps: dict[str, Callable[[], pl.Series]] = {
            "sequence": lambda: pl.Series(sequence),
            "time": lambda: pl.Series(self._time[places]),
            "node": lambda: _decode(self._node, self._library, self._origin[places]),
            "process": lambda: _decode(self._process, self._library, self._origin[places]),
            "correlation_id": lambda: _decode(*self._correlation_ids, self._origin[places]),
            "cause": lambda: _integers(_causes(sequence, self._distance[places]), null=-1),
        }
        return {name: stamp() for name, stamp in stamps.items() if name in wanted}

    @cached_property
    def _decoded(self) -> dict[str, dict[str, pl.Series]]:
        """The columns of small tables that have been read."""
        return {}

    @cached_property
    def _library(self) -> pl.Series:
        """The strings by code; see `_with_null`."""
        return _with_null(self._texts)

    @cached_property
    def _correlation_ids(self) -> tuple[Numbers, pl.Series]:
        """The codes of the correlation ids by emitter, and the strings by code."""
        if not self._random_ids:
            return self._correlation, self._library
        # polars takes numbers without a copy, and an array of texts one text at a time.
        digits = pl.Series(np.frombuffer(hexlify(self._random_ids), np.uint8)).reshape((-1, 32))
        ids = digits.cast(pl.List(pl.UInt8)).cast(pl.Binary).cast(pl.String)
        texts, null = self._library[:-1], self._library[-1:]
        return self._correlation_codes, pl.concat([texts, ids, null], rechunk=True)

    @cached_property
    def _correlation_codes(self) -> Numbers:
        """The codes of the correlation ids by emitter; those of random ids follow the strings."""
        random_ids = np.flatnonzero(self._correlation == RANDOM_ID)
        codes = self._correlation.copy()
        codes[random_ids] = np.arange(len(self._texts), len(self._texts) + len(random_ids))
        return codes

    @cached_property
    def _id_numbers(self) -> Numbers:
        """For each emitter, the first one with its correlation id; -1 if it has no id."""
        # An id is its code and its 16 bytes, if it has any; decoding them takes much longer.
        halves = np.zeros((2, len(self._correlation)), np.uint64)
        random_ids = np.frombuffer(self._random_ids, np.uint64).reshape(-1, 2)
        halves[:, self._correlation == RANDOM_ID] = random_ids.T
        firsts = _first_equal_rows(halves[0] ^ self._correlation, halves[0], halves[1])
        return np.where(self._correlation == NO_CODE, -1, firsts)

    def _fields(self, name: str, wanted: Sequence[str], rows: slice) -> dict[str, pl.Series]:
        columns = self._tables[name].columns.items()
        series = {}
        for field, (kind, optional, values, missing) in columns:
            if field not in wanted:
                continue
            series[field] = self._series(kind, optional, values[rows])
            if missing and kind in {"float", "int"}:
                shown = range(len(values))[rows]
                nulls = [row - shown.start for row in missing if row in shown]
                series[field] = series[field].scatter(nulls, None)
        return series

    def _series(self, kind: str, optional: bool, values: Numbers) -> pl.Series:  # noqa: FBT001
        match kind:
            case "float":
                return _floats(values) if optional else pl.Series(values)
            case "int" | "uint":
                return _integers(values, null=int(NULLS[kind])) if optional else pl.Series(values)
            case "bool":
                return _integers(values, null=NO_FLAG) == 1
            case "list":
                return _lists(values, self._texts)
        return _decode(values, self._library)


FEW = 16
"""Up to this number of tables, searching rows for each table is faster than sorting them once."""

KEPT = 5000
"""Up to this number of rows, a table keeps its decoded columns; analyses read them many times."""

_MOST_DIGESTS = 10_000
_DIGESTS: dict[bytes, str] = {}
"""Known digests by fingerprint. An analysis of a sweep checks the digest of every rerun, and
computing it again would add a third to the simulation."""

SHORT = 1000
"""Up to this number of rows, a column of equal strings is not worth special treatment."""


class _Buffers(NamedTuple):
    """The columns of a table, and the positions of its rows in the spine."""

    places: Numbers
    columns: dict[str, tuple[str, bool, Numbers, list[int]]]
    subject: str | None


def _duration_field(table: _Buffers) -> str | None:
    return "duration" if table.columns.get("duration", ("",))[0] == "float" else None


def _distinct(codes: Numbers) -> list[tuple[int, int, int]]:
    """Return each code with its first row and its number of rows."""
    if codes.min() == codes.max():
        return [(int(codes[0]), 0, len(codes))]
    rows = pl.DataFrame({"code": codes}).with_row_index()
    return rows.group_by("code").agg(pl.col("index").min(), pl.len()).rows()


def _first_equal_rows(key: Numbers, *others: Numbers) -> Numbers:
    """Return for each row the first one that equals it in all columns; `key` mostly decides."""

    def changes(order: Numbers, *columns: Numbers) -> Numbers:
        return np.asarray(np.logical_or.reduce([np.diff(each[order]) != 0 for each in columns]))

    order = np.argsort(key)
    is_new = changes(order, key)
    if (changes(order, *others) & ~is_new).any():
        order = np.lexsort((*others, key))
        is_new = changes(order, key, *others)
    starts = np.flatnonzero(np.append(len(key) > 0, is_new))
    firsts = np.empty(len(key), np.int32)
    firsts[order] = np.minimum.reduceat(order, starts).repeat(np.diff(starts, append=len(key)))
    return firsts


def _lists(codes: Numbers, texts: list[str]) -> pl.Series:
    used, places = np.unique(codes, return_inverse=True)
    lists = [None if code == NO_CODE else json.loads(texts[int(code)]) for code in used]
    return _gather(pl.Series(lists, dtype=pl.List(pl.String)), places)


def _encoded(texts: list[str]) -> _Encoded:
    """Return the `texts` of a `Plain` column."""
    lengths = np.fromiter(map(len, map(str.encode, texts)), np.int64, len(texts))
    return np.array(texts, dtype=object), lengths


def _coded(codes: Numbers, texts: _Encoded) -> Plain:
    """Return the column that has these codes of texts, and `NO_CODE` for nulls."""
    is_valid = codes != NO_CODE
    return Plain(codes, None, texts) if is_valid.all() else Plain(codes[is_valid], is_valid, texts)


def _with_null(texts: list[str]) -> pl.Series:
    """Return strings with a null at the end, which `_decode` takes for `NO_CODE`."""
    return pl.Series([*texts, None], dtype=pl.String)


def _decode(codes: Numbers, texts: pl.Series, places: Numbers | None = None) -> pl.Series:
    """Return the strings of codes, or of the codes at `places`."""
    rows = len(codes if places is None else places)
    if not rows:
        return pl.Series([], dtype=pl.String)
    if places is not None and rows < len(codes):
        codes, places = codes.take(places), None
    highest, null = int(codes.max()), len(texts) - 1
    if rows > SHORT and codes.min() == highest:
        return _repeat(texts[min(highest, null)], rows)
    if highest > null:
        codes = np.minimum(codes, np.uint32(null))
    return _gather(texts, codes if places is None else codes.take(places))


def _gather(texts: pl.Series, codes: Numbers) -> pl.Series:
    """Return ``texts.gather(codes)``, which starts a query and takes several times as long."""
    return texts[pl.Series(codes.astype(np.uint32, copy=False))]


def _repeat(text: str | None, rows: int) -> pl.Series:
    """Return a column of equal strings that polars does not mark as sorted.

    Polars sums floats in another order when it groups by a column marked as sorted. Loaded
    recordings have no such mark, so results would depend on where a recording comes from.
    """
    if text is None:
        nulls = pl.Series([None], dtype=pl.Binary).new_from_index(0, rows)
        return nulls.cast(pl.String)
    return _gather(pl.Series([text, ""]), np.zeros(rows, dtype=np.uint32))


def _numbers(values: Buffer) -> Numbers:
    return np.frombuffer(values.read(), _DTYPES[values.typecode])


def _causes(sequence: Numbers, distance: Numbers) -> Numbers:
    return np.subtract(sequence, distance, dtype=np.int64, casting="unsafe")


def _floats(values: Numbers) -> pl.Series:
    return pl.Series(values, nan_to_null=bool(np.isnan(values).any()))


def _integers(values: Numbers, null: int) -> pl.Series:
    series = pl.Series(values)
    if null <= np.iinfo(values.dtype).max and (is_null := series == null).any():
        return series.set(is_null, None)
    return series


_DTYPES = {
    "H": np.uint16,
    "d": np.float64,
    "q": np.int64,
    "Q": np.uint64,
    "I": np.uint32,
    "b": np.int8,
}
