"""Parses the time column of a dataframe with `tables.times`, and names what it had to assume."""

from __future__ import annotations

from typing import Final, NamedTuple

import polars as pl

from foundation_lab._interface.literals import literal
from foundation_lab.analytics.toolkit.frame_source.text_numbers import parse_numbers
from foundation_lab.analytics.toolkit.user_call import UserCall
from foundation_lab.prose import Note, code
from foundation_lab.tables.frame_table import FrameTable, UnreadableCell, parse_dates, with_gaps_of
from foundation_lab.tables.headings import DATES, DAY
from foundation_lab.tables.roles.columns import find
from foundation_lab.tables.roles.time_columns import (
    ELAPSED,
    are_unix_times,
)
from foundation_lab.tables.times.clocks import clock_times, dates_beside
from foundation_lab.tables.times.durations import read_durations
from foundation_lab.tables.times.number_times import (
    LARGEST_SPREAD,
    SMALLEST_DATE_WITH_DAY,
    USUAL_STEPS,
    YEAR_1970,
    may_be_days,
    seconds_of,
)
from foundation_lab.tables.times.seconds import MONTH, NUMBER
from foundation_lab.tables.timestamps import ticks_per_second

_SAMPLE: Final = 100
_MICROSECONDS: Final = 1e6


class ParsedTimes(NamedTuple):
    """Dates, durations or seconds, with nulls for cells that hold no time."""

    values: pl.Series
    cautions: tuple[str, ...] = ()


def parse_times(rows: pl.DataFrame, name: str, call: UserCall, *, keeps_scale: bool) -> ParsedTimes:
    """Parse a column of times.

    A unit in the column's name, as in `time_ms`, is applied. With `keeps_scale`, other numbers are
    dates only if they can hardly be the seconds of a simulation.

    Raises:
        ValueError: The column does not hold times.
    """
    column = rows[name]
    if not (column.drop_nans() if column.dtype.is_float() else column).count():
        raise ValueError(
            f"Column {name!r} contains only nulls. Pass time= to select a different time column."
        )
    try:
        if column.dtype.is_numeric():
            return _from_numbers(column, call, keeps_scale=keeps_scale)
        spans_days = (days := find(rows.columns, DATES)) and rows[days].n_unique() > 1
        if column.dtype in (pl.String, pl.Categorical, pl.Enum):
            return _from_text(rows, column.cast(pl.String), call)
        if column.dtype == pl.Time and spans_days:
            return _from_text(rows, column.dt.to_string("%H:%M:%S%.f"), call)
    except UnreadableCell as error:
        raise ValueError(
            f"{str(error).removesuffix('.')}. Convert the column to datetimes or seconds first."
        ) from None
    return ParsedTimes(column)


def _from_text(rows: pl.DataFrame, given: pl.Series, call: UserCall) -> ParsedTimes:
    has_digits = given.str.contains(r"\d").fill_null(value=False)
    if not has_digits.any():
        return ParsedTimes(parse_dates(given))
    text = given.set(~has_digits, None)
    known = text.drop_nulls()
    are_numbers = [bool(NUMBER.fullmatch(each.strip())) for each in known.head(_SAMPLE)]
    if 2 * sum(are_numbers) > len(are_numbers) and not known.str.contains(MONTH).all():
        return _from_numbers(parse_numbers(rows, text), call, keeps_scale=False)
    table = FrameTable.of(rows.filter(has_digits).cast({pl.Datetime: pl.Date}))
    if (clocks := clock_times(known)) is not None:
        if (days := dates_beside(table, known)) is None:
            table.refuse_value(known, clocks.diff() < -DAY / 2, "passes midnight, but has no date")
            return ParsedTimes(with_gaps_of(text, clocks))
        text = with_gaps_of(text, days + " " + known)
    elif ":" not in known[0] and (elapsed := read_durations(table, known)) is not None:
        return ParsedTimes(with_gaps_of(text, elapsed))
    return ParsedTimes(parse_dates(text))


def _from_numbers(column: pl.Series, call: UserCall, *, keeps_scale: bool) -> ParsedTimes:
    floats, is_unix = column.cast(pl.Float64), are_unix_times(column)
    is_valid = floats.is_finite()
    if is_unix:  # tools write 0 for a request that never started, and a total is far too large
        ratio = floats / floats.drop_nans().median()
        is_near = ratio.is_between(1 / LARGEST_SPREAD, LARGEST_SPREAD)
        is_unix = ticks_per_second(floats.filter(is_near).to_numpy()) is not None
        is_valid = is_near if is_unix else is_valid
    if not is_valid.all():
        column = floats = floats.set(~is_valid.fill_null(value=False), None)
    known = floats.drop_nulls()
    if known.is_empty():
        return ParsedTimes(column)
    try:
        # A unit in the name cannot overrule the size of a Unix timestamp.
        numbers = known.alias("timestamp") if is_unix and keeps_scale else known
        seconds, is_dated, is_local = seconds_of(FrameTable.of(known.to_frame()), numbers, 1)
    except UnreadableCell:  # numbers with several meanings are seconds
        return ParsedTimes(column, (_on_day_numbers(known, call),) * _resemble_days(known))
    may_be_elapsed = column.name == "time" or ELAPSED.fullmatch(column.name)
    if keeps_scale and may_be_elapsed and is_dated and may_be_days(known):
        return ParsedTimes(column, (_on_day_numbers(known, call),))
    # Other large numbers, such as 200001 or 5e8, are more often a simulation's seconds than dates.
    is_calendar = is_local and (may_be_days(known) or known[0] >= SMALLEST_DATE_WITH_DAY)
    if is_dated and (is_unix or is_calendar or not keeps_scale):
        dtype = pl.Datetime("us", None if is_local else "UTC")
        dates = (seconds * _MICROSECONDS).round().cast(pl.Int64).cast(dtype)
        cautions = _on_rounding(known) if is_unix else ()
        return ParsedTimes(with_gaps_of(column, dates), cautions)
    if keeps_scale and (is_dated or (seconds == known).all()):
        return ParsedTimes(column)
    return ParsedTimes(with_gaps_of(column, seconds))


def _resemble_days(numbers: pl.Series) -> bool:
    """Return whether numbers that fit both seconds and day numbers deserve a caution.

    Any simulation's `time` passes through this range in its first day. As days, its rows must
    therefore also have the spacing of a calendar, or be as dense as those of a log.
    """
    if not may_be_days(numbers):
        return False
    steps = numbers.unique().sort().diff().drop_nulls()
    are_usual = steps.is_in([*map(float, USUAL_STEPS)]) | (steps < min(USUAL_STEPS))
    return numbers.name != "time" or 2 * are_usual.sum() > len(steps)


def _on_rounding(stamps: pl.Series) -> tuple[str, ...]:
    """Return a caution if a spreadsheet saved 1772442000000 as 1.77244E+12."""
    is_long = ticks_per_second(stamps.to_numpy()) != 1  # spreadsheets keep up to 11 digits
    if not (
        is_long and (stamps.round_sig_figs(6) == stamps).all() and stamps.is_duplicated().any()
    ):
        return ()
    statement = f"{code(stamps.name)} seems to be rounded to six digits, which distorts times"
    return (Note(statement, "load the original file rather than a copy saved from a spreadsheet"),)


def _on_day_numbers(numbers: pl.Series, call: UserCall) -> str:
    frame, name = call.frame_variable, literal(numbers.name)
    if call.is_pandas:
        remedy = f"{frame}[{name}] = ({frame}[{name}] - {YEAR_1970}) * {DAY}"
    else:
        remedy = f"{frame} = {frame}.with_columns((pl.col({name}) - {YEAR_1970}) * {DAY})"
    statement = (
        f"{code(numbers.name)} was read as seconds, but may contain spreadsheet serial dates"
    )
    return Note(statement, f"if so, convert it with {code(remedy)}")
