"""The rows of a tracer's table, with the dates and numbers that its JSON would have."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.formats.schema import iso
from foundation_lab.formats.tabular.call_tables import has_number, instants_of, texts_of
from foundation_lab.formats.tabular.columns import letters
from foundation_lab.tables.numbers import read_counts, read_numbers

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
        InvalidFile: A date or a number cannot be read, or is ambiguous.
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
    present = table.where(known)
    if _TIME.fullmatch(name):
        values = pl.Series(map(iso, instants_of(present, heading, "time")[0]))
    else:
        read = read_counts if _COUNT.fullmatch(name) else read_numbers
        values = read(present, column.filter(known))
    return values.clear(len(column)).scatter(known.arg_true(), values)
