"""Applies the rules for files to the columns of a dataframe.

A file's ambiguous values are refused, and an option settles them. A dataframe has no such options,
because its owner can convert a column in one line. So its errors carry no remedy, and the caller
adds one in pandas or polars.
"""

from __future__ import annotations

from pathlib import Path
from typing import NoReturn, Self

import polars as pl

from foundation_lab.tables.parse_options import DateOrder, ParseOptions
from foundation_lab.tables.table import Table, without_remedy
from foundation_lab.tables.times.date_texts import read_dates


class UnreadableCell(ValueError):
    """A value in a dataframe that is invalid or ambiguous; `row` is its position."""

    row: int = 0


class AmbiguousDates(ValueError):
    """Dates in a dataframe that fit several orders of day, month and year."""


class FrameTable(Table):
    """A dataframe as a `Table` that raises `UnreadableCell`."""

    @classmethod
    def of(cls, rows: pl.DataFrame, date_order: DateOrder | None = None) -> Self:
        """Wrap a dataframe."""
        return cls(Path(), rows, rows.columns, ParseOptions(date_order=date_order))

    def refuse(self, row: int, message: str) -> NoReturn:
        """Raise the message without its last clause, which is the remedy for a file."""
        error = UnreadableCell(without_remedy(message))
        error.row = row
        raise error


def parse_dates(text: pl.Series) -> pl.Series:
    """Parse a column of text as dates, which are in UTC if any text has a time zone.

    Raises:
        AmbiguousDates: Several orders of day, month and year fit all rows.
        ValueError: A text is not a date.

    >>> parse_dates(pl.Series(["3/25/2026", None])).dt.month().to_list()
    [3, None]
    """
    known = text.drop_nulls()
    if known.is_empty():
        return pl.Series(text.name, dtype=pl.Datetime("us")).clear(len(text))
    try:
        dates = read_dates(FrameTable.of(known.to_frame()), known)
    except UnreadableCell as error:
        try:  # if stating the order is enough, then several orders fit
            read_dates(FrameTable.of(known.to_frame(), "dmy"), known)
        except UnreadableCell as second:
            value = known[max(error.row, second.row)]
            raise ValueError(
                f"Cannot parse {value!r:.100} in column {text.name!r} as a date: its format is "
                "unknown or differs from other rows. Drop that row, or parse the column first."
            ) from None
        raise AmbiguousDates(
            f"{str(error).removesuffix('.')}. Convert the column to datetimes first, or analyse "
            '`lab.read(df, date_order=...)` with "dmy", "mdy" or "ymd".'
        ) from None
    instants = dates.clock
    if dates.offset.count():
        instants = (instants - dates.offset).fill_null(instants).dt.replace_time_zone("UTC")
    return with_gaps_of(text, instants)


def with_gaps_of(column: pl.Series, values: pl.Series) -> pl.Series:
    """Return values that were computed from `column.drop_nulls()` at their original positions."""
    if column.null_count():
        positions = column.is_not_null().cum_sum().cast(pl.Int64) - 1
        values = values.gather(positions.set(column.is_null(), None))
    return values.alias(column.name)
