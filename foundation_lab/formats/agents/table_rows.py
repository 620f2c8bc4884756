"""The rows of a tracer's table, with the dates and numbers that its JSON would have."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.errors import InvalidFile
from foundation_lab.formats.tabular.call_tables import has_number, instants_of, texts_of
from foundation_lab.tables.numbers import read_optional
from foundation_lab.tables.roles.columns import letters
from foundation_lab.units.clock import iso, nanoseconds

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.formats.contents import Contents
    from foundation_lab.tables.table import Table

_TIME: Final = re.compile(r"(start|end)time")
_COUNT: Final = re.compile(r".*(prompt|completion|input|output)(tokens|usage)")
_COST: Final = re.compile(r"(calculated)?totalcost")
"""These match the `letters` of a heading."""


def rows_of(table: Table, contents: Contents) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the position of each row, and its values by the `letters` of their headings.

    Raises:
        InvalidFile: Dates in a local format cannot be read, or are ambiguous.
    """
    columns = {letters(each): _column(table, each) for each in table.headings if letters(each)}
    contents.note(table.path, *table.notes)
    for number, row in enumerate(pl.DataFrame(columns).iter_rows(named=True)):
        yield table.line(number), row


def _column(table: Table, heading: str) -> pl.Series:
    column, name = table.column(heading, "value"), letters(heading)
    if not any(each.fullmatch(name) for each in (_TIME, _COUNT, _COST)):
        return texts_of(table, heading, "value") if column.dtype == pl.String else column
    known = has_number(column)
    if not known.any():
        return column.clear(len(column))
    if not _TIME.fullmatch(name):
        return read_optional(table, column, are_counts=bool(_COUNT.fullmatch(name)))
    try:
        return _dates(table, heading, known)
    except InvalidFile:
        are_iso = pl.Series(map(_is_iso, column))
        if column.dtype == pl.String and not are_iso.any():
            raise
    with suppress(InvalidFile):
        if are_iso.any():
            return _dates(table, heading, are_iso).fill_null(column.cast(pl.String))
    return column  # the reader of each row skips and reports what it cannot read


def _dates(table: Table, heading: str, rows: pl.Series) -> pl.Series:
    """Return the times of the marked rows in ISO 8601, and null for the others."""
    dates = pl.Series(map(iso, instants_of(table.where(rows), heading, "time")[0]))
    return dates.clear(len(rows)).scatter(rows.arg_true(), dates)


def _is_iso(value: object) -> bool:
    try:
        nanoseconds(str(value))
    except ValueError:
        return False
    return True
