"""Conversion of any column of times to seconds."""

from __future__ import annotations

import re
from datetime import UTC, time
from typing import TYPE_CHECKING, NamedTuple
from zoneinfo import ZoneInfo

import polars as pl

from foundation_lab.tables.headings import HOUR, unit_in
from foundation_lab.tables.numbers import (
    divided,
    extremes,
    read_numbers,
    text_as_numbers,
)
from foundation_lab.tables.times.clocks import (
    CLOCK,
    clock_times,
    dates_beside,
    refuse_clocks_beside,
)
from foundation_lab.tables.times.date_texts import read_dates
from foundation_lab.tables.times.durations import read_durations
from foundation_lab.tables.times.local_times import in_utc
from foundation_lab.tables.times.number_times import seconds_of
from foundation_lab.units.quantities import date_of

if TYPE_CHECKING:
    from foundation_lab.tables.table import Table

NUMBER = re.compile(
    r"[+-]?(?:\d+|\d{1,3}(?:,\d\d)*(?:[.,'\u2019\s]\d{3})+|(?=\.\d))(?:[.,]\d*)?(?:[eE][+-]?\d+)?"
)
MONTH = r"^\s*(?:0[1-9]|1[0-2])\.(?:19|20)\d\d\s*$"
"""A month such as 03.2026. It is a number unless all rows look like this."""
ROUNDED = r"^\s*\d[.,]\d{1,5}E\+(?:09|1\d)\s*$"
"""A rounded number such as 1.77244E+12, as spreadsheets write 1772442000000 in narrow columns."""


class Times(NamedTuple):
    """A column of times.

    Attributes:
        seconds: The times in seconds, in the order of the table.
        dated: Whether they are seconds since 1970 in UTC.
    """

    seconds: pl.Series
    dated: bool = False

    def span(self, time_zone: str | None) -> str:
        """Return the first and the last time as text, in a time zone."""
        first, last = extremes(self.seconds)
        if not self.dated:
            return f"{first:.15g} to {last:.15g} s"
        zone, name = (UTC, "UTC") if time_zone is None else (ZoneInfo(time_zone), time_zone)
        begin, end = (date_of(each, zone) for each in (first, last))
        return f"{begin:%Y-%m-%d %H:%M:%S} to {end:%Y-%m-%d %H:%M:%S} {name}"


def read_times(table: Table, column: pl.Series, scale: float = 1.0) -> Times:
    """Return a column without missing values as times; see `Table.times`.

    It may hold date-times, times of day, durations or numbers.
    """
    if column.dtype == pl.Time and dates_beside(table, column) is not None:
        column = column.cast(pl.String)
    if column.dtype == pl.String:
        return _from_text(table, column, scale)
    if column.dtype == pl.Date:
        column = column.cast(pl.Datetime("us"))
    if isinstance(column.dtype, pl.Datetime):
        return _from_date_times(table, column)
    if column.dtype == pl.Time:
        return _of_a_day(table, divided(column.cast(pl.Int64), 1e9))
    numbers = read_numbers(table, column)
    if isinstance(column.dtype, pl.Duration):
        return Times(numbers)
    return _from_numbers(table, column if column.dtype.is_integer() else numbers, scale)


def _from_numbers(table: Table, numbers: pl.Series, scale: float) -> Times:
    seconds, dated, local = seconds_of(table, numbers, scale)
    if local:
        clock = (seconds * 1000).round().cast(pl.Int64).cast(pl.Datetime("ms"))
        seconds = seconds + (in_utc(table, clock) - clock).dt.total_seconds()
    return Times(seconds, dated)


def _from_text(table: Table, column: pl.Series, scale: float) -> Times:
    clocks = clock_times(column)
    may_be_hours = clocks is None and unit_in(column.name) == HOUR
    if may_be_hours and column.str.contains(r"^\s*\d\d?\s*$").all():
        clocks = column.str.strip_chars().cast(pl.Float64) * HOUR
        column = column + ":00"
    if clocks is not None:
        days = dates_beside(table, column)
        if days is None:
            return _of_a_day(table, clocks)
        column = (days + " " + column).alias(column.name)
    elif ":" not in column[0] and (elapsed := read_durations(table, column)) is not None:
        return Times(elapsed)
    elif NUMBER.fullmatch(column[0].strip()) and not column.str.contains(MONTH).all():
        problem = "has lost its last digits to rounding. Format the column as integers"
        table.refuse_value(
            column, column.str.contains(ROUNDED), f"{problem}, and save the file again."
        )
        whole = column.str.strip_chars().cast(pl.Int64, strict=False)
        numbers = text_as_numbers(table, column) if whole.null_count() else whole
        valid = numbers.is_finite().fill_null(value=False)
        if valid.all():
            return _from_numbers(table, numbers.alias(column.name), scale)
        _refuse_exceptions(table, column, valid)
    elif re.match(CLOCK, column[0]):
        _refuse_exceptions(table, column, column.str.contains(CLOCK))
    dates = read_dates(table, column)
    if (dates.clock.dt.time() == time()).all() and column.n_unique() < len(column):
        refuse_clocks_beside(table, column)
    local = pl.select(pl.when(dates.offset.is_null()).then(dates.clock)).to_series()
    instants = in_utc(table, local).fill_null(dates.clock - dates.offset)
    return Times(divided(instants.dt.epoch("us"), 1e6), dated=True)


def _refuse_exceptions(table: Table, column: pl.Series, valid: pl.Series) -> None:
    """Raise an error for the first invalid row, unless most rows may be dates."""
    if 2 * valid.sum() > len(valid) or not column.filter(~valid).str.contains(r"\d{4}").any():
        problem = "does not match the time format of other rows. Correct it, or remove the row."
        table.refuse_value(column, ~valid, problem)


def _from_date_times(table: Table, column: pl.Series) -> Times:
    if getattr(column.dtype, "time_zone", None) is None:
        column = in_utc(table, column)
    # Existing recordings contain these seconds with polars' rounding of the last digit.
    return Times(column.dt.epoch("us").cast(pl.Float64) / 1e6, dated=True)


def _of_a_day(table: Table, seconds: pl.Series) -> Times:
    """Return times without a date; they may ascend or descend, but not pass midnight."""
    steps = seconds.diff()
    if (steps < 0).any() and ((steps > 0).any() or len(seconds) == 2):
        falls = steps < 0 if 2 * (steps < 0).sum() <= len(steps) else steps > 0
        message = "the times are out of order and have no date. Add dates, or sort the rows."
        table.refuse_first(falls, message)
    return Times(seconds)
