"""The digest of a recording: equal for equal events, on any machine and with any batch size.

Each column is hashed separately, as little-endian numbers or as UTF-8 text with its lengths. The
digest therefore does not depend on string codes, on when rows were written to disk, or on the
layout of the Parquet files. Events marked as not deterministic (wall-clock data) are excluded.
"""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias

import polars as pl

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    import numpy as np

_KINDS = {
    pl.Float64: b"float",
    pl.Int64: b"int",
    pl.UInt64: b"uint",
    pl.Boolean: b"bool",
    pl.String: b"text",
    pl.List: b"list",
}
DERIVED = ("service", "duration")
"""Spine columns that are derived from the tables."""

MANY = 100_000
"""From this number of texts on, pyarrow joins them; for fewer, its import takes too long."""


class Plain(NamedTuple):
    """A whole column as the recorder keeps it. For few rows, a series costs more than a hash.

    Attributes:
        values: Its numbers without the nulls, or the places of its texts in `texts`.
        is_valid: Which rows are not null; ``None`` if all.
        texts: For a column of texts, an array of the strings and one of their lengths in UTF-8.
    """

    values: np.ndarray[Any, Any]
    is_valid: np.ndarray[Any, Any] | None = None
    texts: tuple[np.ndarray[Any, Any], np.ndarray[Any, Any]] | None = None


Batch: TypeAlias = "pl.DataFrame | Mapping[str, pl.Series | Plain]"
"""Consecutive rows; in a mapping, the first column has no nulls."""


def digest_of(spine: Iterable[Batch], tables: Mapping[str, Iterable[Batch]]) -> str:
    """Return the SHA-256 digest of a recording in hex.

    Args:
        spine: The spine, in one or more consecutive parts.
        tables: The table of every deterministic event by name, each in consecutive parts.
    """
    total = hashlib.sha256()
    total.update(_frame_digest("", spine, leave_out=DERIVED))
    for name in sorted(tables):
        total.update(_frame_digest(name, tables[name], leave_out=()))
    return total.hexdigest()


def _frame_digest(name: str, parts: Iterable[Batch], leave_out: tuple[str, ...]) -> bytes:
    import numpy as np  # noqa: PLC0415  (heavy; only digests need it)

    columns: dict[str, _ColumnHash] = {}
    rows, all_rows = 0, hashlib.sha256()
    for part in parts:
        by_name = part.to_dict() if isinstance(part, pl.DataFrame) else part
        first = next(iter(by_name.values()))
        height = len(first.values if isinstance(first, Plain) else first)
        before = all_rows.copy()
        all_rows.update(_integers(np.arange(rows, rows + height)))
        for column, values in by_name.items():
            if column not in leave_out:
                if column not in columns:
                    columns[column] = _ColumnHash(_kind_of(values), is_whole=rows == 0)
                columns[column].update(values, rows, before)
        rows += height
    total = hashlib.sha256(f"{name}\0{rows}".encode())
    for column in sorted(columns):
        total.update(f"\0{column}\0".encode())
        total.update(columns[column].digest(all_rows))
    return total.digest()


def _kind_of(column: pl.Series | Plain) -> bytes:
    if isinstance(column, pl.Series):
        return _KINDS[column.dtype.base_type()]
    if column.texts is not None:
        return _KINDS[pl.String]
    return _KINDS[pl.Float64 if column.values.dtype.kind == "f" else pl.Int64]


class _ColumnHash:
    """The hash of a column, updated part by part, with separate validity, lengths and content.

    Validity is hashed as the row numbers that are not null. Columns without nulls have the same row
    numbers and share one hash, so a column needs its own only from its first null on.
    """

    def __init__(self, kind: bytes, *, is_whole: bool) -> None:
        self._kind = kind
        self._valid = None if is_whole else hashlib.sha256()
        self._items = hashlib.sha256()
        self._lengths = hashlib.sha256()
        self._content = hashlib.sha256()

    def update(self, column: pl.Series | Plain, first_row: int, rows_before: hashlib._Hash) -> None:
        if isinstance(column, Plain):
            self._add_plain(column)
        else:
            self._add_series(column, first_row, rows_before)

    def _add_plain(self, column: Plain) -> None:
        """Add a whole column."""
        values, is_valid, texts = column
        if is_valid is not None:
            self._valid = hashlib.sha256(_integers(is_valid.nonzero()[0]))
        if texts is not None:
            strings, lengths = texts
            if len(values) and (values == values[0]).all():  # such as the node
                self._lengths, self._content = _repeated(strings[values[0]], len(values))
            else:  # joining strings is several times faster than joining bytes
                self._lengths.update(_integers(lengths.take(values)))
                self._content.update("".join(strings.take(values).tolist()).encode())
        elif values.dtype.kind == "f":
            self._content.update(_floats(values))
        else:
            self._content.update(_integers(values))

    def _add_series(self, series: pl.Series, first_row: int, rows_before: hashlib._Hash) -> None:
        if self._valid is None and series.null_count():
            self._valid = rows_before.copy()
        if self._valid is not None:
            self._valid.update(_integers(series.is_not_null().to_numpy().nonzero()[0] + first_row))
            series = series.drop_nulls()
        if isinstance(series.dtype, pl.List):
            self._items.update(_integers(series.list.len().to_numpy()))
            series = series.explode(empty_as_null=False)
        if series.dtype == pl.String:
            self._lengths.update(_integers(series.str.len_bytes().to_numpy()))
            self._content.update(_joined(series))
        elif series.dtype == pl.Float64:
            self._content.update(_floats(series.to_numpy()))
        else:  # unsigned integers wrap around
            self._content.update(_integers(series.to_numpy()))

    def digest(self, all_rows: hashlib._Hash) -> bytes:
        parts = (self._valid or all_rows, self._items, self._lengths, self._content)
        return self._kind + b"".join(part.digest() for part in parts)


def _repeated(text: str, rows: int) -> tuple[hashlib._Hash, hashlib._Hash]:
    """Return the hashes of the lengths and the content of a column that has only one text."""
    encoded = text.encode()
    return hashlib.sha256(len(encoded).to_bytes(8, "little") * rows), hashlib.sha256(encoded * rows)


def _joined(texts: pl.Series) -> bytes | memoryview:
    """Return texts without nulls as one sequence of UTF-8 bytes."""
    if len(texts) < MANY:
        # In polars 1.37, `str.join` panics on a column that repeats one literal.
        return "".join(texts.to_list()).encode()
    array = texts.to_arrow(compat_level=pl.CompatLevel.oldest())
    _, offsets, content = array.buffers()
    ends = memoryview(offsets).cast("q")
    return memoryview(content)[ends[array.offset] : ends[array.offset + len(array)]]


def _integers(numbers: np.ndarray[Any, Any]) -> memoryview:
    return numbers.astype("<i8", order="C", copy=False).data


def _floats(numbers: np.ndarray[Any, Any]) -> memoryview:
    """Return numbers with a single zero and a single NaN, whose sign differs between processors."""
    import numpy as np  # noqa: PLC0415

    return np.where(np.isnan(numbers), np.nan, numbers + 0.0).astype("<f8", copy=False).data
