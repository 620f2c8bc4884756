"""The rows of a `Sheet`."""

from __future__ import annotations

from typing import Any, Literal, NamedTuple

from foundation_lab.recording.dataframes import is_pandas

Kind = Literal["text", "count", "number", "seconds", "time", "share"]

MAX_ROWS = 200
"""The largest number of rows that a page shows of a table."""


class Column(NamedTuple):
    """The name and type of a column."""

    name: str
    kind: Kind


class Table(NamedTuple):
    """A sheet's name, a heading, columns and rows."""

    name: str
    title: str
    columns: tuple[Column, ...]
    rows: tuple[tuple[Any, ...], ...]
    note: str = ""


def table_of(frame: Any) -> Table:
    """Return a frame of polars or pandas as a table, with the index unless it counts the rows."""
    if is_pandas(frame):
        counts_rows = frame.index.names == [None] and frame.index.dtype.kind == "i"
        frame = frame.reset_index(drop=counts_rows, allow_duplicates=True)
        values = frame.astype(object).where(frame.notna(), None)
        rows = tuple(values.itertuples(index=False, name=None))
    else:
        rows = tuple(frame.rows())
    labels = [
        " ".join(map(str, each)) if isinstance(each, tuple) else each for each in frame.columns
    ]
    return Table("", "", tuple(Column(str(each).strip(), "text") for each in labels), rows)
