"""Decides what numeric times mean, from their heading and all rows, and converts them to seconds.

The first of these that applies decides: the option `time_unit`; a unit in the heading; digits of
dates, such as 20260302; the size of instants since 1970; the day numbers of spreadsheets. All other
numbers are seconds.
"""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.tables.agreement import agreed
from foundation_lab.tables.headings import (
    DAY,
    HOUR,
    MINUTE,
    named_unit,
    names_date,
    names_elapsed,
    words,
)
from foundation_lab.tables.numbers import decimal_places, divided, extremes, in_unit
from foundation_lab.units.quantities import date_of

if TYPE_CHECKING:
    from foundation_lab.tables.parse_options import TimeUnit
    from foundation_lab.tables.table import Table

SECONDS: Final[dict[TimeUnit, float]] = {"s": 1, "ms": 1e-3, "us": 1e-6, "ns": 1e-9, "days": DAY}

SINCE_1973, SINCE_2001, SINCE_2038, SINCE_5138 = 1e8, 1e9, 2**31, 1e11
"""Seconds from 1970 to a day in these years. The timestamps of today's programs lie between the
second and the third, which is the limit of 32 bits."""

SINCE_1985 = 473_385_600
"""Larger numbers of seconds count from 1970, and smaller ones are elapsed time. The limit is a
judgement: few tables have older dates, and few measurements last for 15 years."""

EPOCH: Final[tuple[tuple[float, TimeUnit], ...]] = (
    (1e17, "ns"), (1e14, "us"), (1e11, "ms"), (SINCE_2001, "s"),
)  # fmt: skip
"""The smallest number that is an instant since 1970 in each unit. The first three are in 1973; in
the next larger unit, they would be in the year 5138."""

LARGEST_SPREAD = 10
"""A number that is this many times smaller than its unit's entry in `EPOCH` lacks a digit, so it is
a placeholder such as 0, or has another unit."""

LEAST_SCALE_OF_A_UNIT = 1000
"""A scale from this value on converts a unit such as hours to seconds. Nobody would replay traffic
that much more slowly, so the numbers are taken as they are."""

FIRST_YEAR, FIRST_YEAR_IN_DIGITS, END_YEAR = 1900, 1970, 2100
"""The years that a column of years, or of numbers such as 20260302, may have. A wider range would
take more counts and timestamps for dates."""

SMALLEST_DATE_WITH_DAY = 1e7
"""A date such as 20260302 has eight digits. Six digits, as in 202603, may well be a count."""

DIGITS: Final = {6: "%Y%m", 8: "%Y%m%d", 10: "%Y%m%d%H", 12: "%Y%m%d%H%M", 14: "%Y%m%d%H%M%S"}


class NumberTimes(NamedTuple):
    """Times in seconds, whether they count from 1970, and whether they are local times."""

    seconds: pl.Series
    dated: bool
    local: bool = False


def seconds_of(table: Table, numbers: pl.Series, scale: float) -> NumberTimes:
    """Return numeric times, which are finite and not null, in seconds; see `Table.times`.

    Raises:
        InvalidFile: The unit is ambiguous, and the `parse_options` of the table do not specify it.
    """
    unit = table.parse_options.time_unit
    if unit is None and scale >= LEAST_SCALE_OF_A_UNIT:
        unit = "s"
    if unit is None:
        named = _unit_of_heading(table, numbers)
        if named is not None:
            scaled = scale <= named if named < 1 else scale >= MINUTE
            return NumberTimes(in_unit(numbers, 1 if scaled else named), dated=False)
        dates = _years(table, numbers) if _may_be_years(numbers) else _dates(numbers)
        if dates is not None:
            return NumberTimes(dates, dated=True, local=True)
        unit = _unit(table, numbers, scale)
    if unit == "days":
        seconds = _days_as_seconds(numbers.cast(pl.Float64))
        return NumberTimes(seconds, dated=True, local=may_be_days(numbers))
    if unit == "ns" and numbers.dtype.is_integer():  # floats cannot represent them exactly
        numbers, unit = numbers // 1000, "us"
    seconds = divided(numbers, round(1 / SECONDS[unit]))
    return NumberTimes(seconds, dated=SINCE_1985 < extremes(seconds)[0] < SINCE_5138)


def _unit_of_heading(table: Table, numbers: pl.Series) -> float | None:
    """Return the unit in the heading, in seconds; ``None`` without one, or if the rows are dates.

    Raises:
        InvalidFile: The heading and the size of the numbers suggest different units.
    """
    heading, (low, high) = numbers.name, extremes(numbers)
    named = MINUTE if words(heading)[-1:] == ["min"] else named_unit(heading)
    if named is None:
        return 1 if names_elapsed(heading) and high < SINCE_1985 else None
    if named <= 1 and high * named > SINCE_1985:
        return None
    if names_elapsed(heading):
        return named
    if named >= 1:
        return None if _are_periods(numbers, named) else named
    for unit in ("s", "ms", "us"):
        if low * SECONDS[unit] >= SINCE_2001 and high * SECONDS[unit] < SINCE_2038:
            if named < SECONDS["ms"] and "timestamp" not in words(heading):
                own = "us" if named == SECONDS["us"] else "ns"
                message = f"is ambiguous: it could be {own}, or {unit} since 1970. Set time_unit to"
                table.refuse(0, f"{numbers[0]} in {heading!r} {message} {own} or {unit}.")
            return None
    return named


def _are_periods(numbers: pl.Series, unit: float) -> bool:
    """Return whether a heading such as ``hour`` stands above the dates of hours, not a count."""
    if unit == 1 and words(numbers.name) != ["second"]:
        return False
    if may_be_days(numbers):
        singular = words(numbers.name)[-1] in {"hour", "minute"}
        fractions = singular and (numbers % 1 != 0).any()
        return unit == DAY or fractions or _must_be_days(numbers.cast(pl.Float64))
    low = extremes(numbers)[0]
    return low >= SINCE_1973 or (low >= SMALLEST_DATE_WITH_DAY and _dates(numbers) is not None)


def _dates(numbers: pl.Series) -> pl.Series | None:
    """Return numbers such as 20260302 as seconds since 1970, or ``None`` if any is not a date."""
    low, high = (f"{each:.0f}" for each in extremes(numbers))
    form = DIGITS.get(len(low))
    if form is None or len(low) != len(high) or (numbers % 1 != 0).any():
        return None
    if not FIRST_YEAR_IN_DIGITS <= int(low[:4]) <= int(high[:4]) < END_YEAR:
        return None
    text = numbers.cast(pl.Int64).cast(pl.String)
    # chrono cannot parse a month without a day, or an hour without minutes.
    missing, form_of_it = {"%m": ("01", "%d"), "%H": ("00", "%M")}.get(form[-2:], ("", ""))
    instants = (text + missing).str.to_datetime(form + form_of_it, strict=False, time_unit="us")
    return None if instants.null_count() else instants.dt.epoch("s").cast(pl.Float64)


def _may_be_years(numbers: pl.Series) -> bool:
    """Return whether numbers are consecutive, and in the range of years."""
    low, high = extremes(numbers)
    return FIRST_YEAR <= low < high < END_YEAR and bool(
        (numbers.diff().drop_nulls().abs() == 1).all()
    )


def _years(table: Table, numbers: pl.Series) -> pl.Series:
    """Return years as seconds since 1970 if the heading contains `year`; else raise an error."""
    if "year" not in words(numbers.name):
        message = (
            f"{numbers[0]:g} in {numbers.name!r} is ambiguous: it could be a year or a number of "
            "seconds. Rename the column to 'year', or set time_unit to s."
        )
        table.refuse(0, message)
    return pl.Series([datetime(int(year), 1, 1, tzinfo=UTC).timestamp() for year in numbers])


def _unit(table: Table, numbers: pl.Series, scale: float) -> TimeUnit:
    """Return the unit of numbers, judging by their size and scale."""
    low, high = extremes(numbers)
    for smallest, unit in EPOCH:
        if high >= smallest:
            if scale <= min(SECONDS[unit], SECONDS["ms"]):
                return "s"
            if low < smallest / LARGEST_SPREAD:
                wrong = numbers < smallest / LARGEST_SPREAD
                message = (
                    f"{numbers.filter(wrong)[0]} in {numbers.name!r} is far smaller than other "
                    f"timestamps, such as {high:.0f}. Remove the row, or set time_unit."
                )
                table.refuse_first(wrong, message)
            return unit
    if may_be_days(numbers):
        return _days_or_seconds(table, numbers.cast(pl.Float64))
    return "s"


def _days_or_seconds(table: Table, numbers: pl.Series) -> TimeUnit:
    """Return whether numbers are day numbers of spreadsheets or seconds; refuse if both fit."""
    if names_date(numbers.name) or named_unit(numbers.name) == DAY or _must_be_days(numbers):
        return "days"
    if not _must_be_seconds(numbers):
        day = date_of(_days_as_seconds(numbers)[0])
        message = (
            f"{numbers[0]:.15g} in {numbers.name!r} is ambiguous: it could be a spreadsheet date "
            f"({day:%Y-%m-%d}) or a number of seconds. Set time_unit to days or s."
        )
        table.refuse(0, message)
    return "s"


# -- Day numbers of spreadsheets -------------------------------------------------------------------
#
# 46083.375 is 2 March 2026 at 09:00. The same numbers can be seconds, for instance since midnight.
# These functions find the evidence for either meaning.

YEAR_1970, YEAR_1990, YEAR_2050, YEAR_2100 = 25_569, 32_874, 54_789, 73_051
"""The day numbers of 1 January. Numbers within the outer two may be days. Outside the inner two,
few tables have dates, so they are seconds unless their heading, fractions or steps show days."""

USUAL_STEPS = (0.125, 0.25, 0.5, 1, 7, 28, 29, 30, 31, 90, 91, 92, 365, 366)
"""Usual distances between the rows of a table, in days."""

CHANCE = 1e-3
"""A pattern is evidence if random numbers show it with a lower probability than this. The
value is a convention; a lower one would need more rows to recognise days."""

DECIMALS_OF_SECONDS = 3
"""Programs usually write seconds to the millisecond, whereas times of day need more decimals."""

MILLISECOND, HALF_SECOND = 1e-3, 0.5
"""The distances from a whole second or minute within which a time is that second or minute: the
finest time that a spreadsheet shows, and the error of rounding to seconds."""

FLOAT_ERROR, DECIMALS_OF_FLOATS = 1e-5, 10
"""A float holds ten decimals of a day number reliably. The last of them is about 1e-5 seconds."""

LONGEST_MONTH, LONGEST_SPAN_WITH_TIMES = 31, 2 * 365
"""Rows that are over a month apart rarely are days, unless their step is a usual one. Rows with
times finer than a second rarely span over two years. Both limits are judgements, in days."""


def may_be_days(numbers: pl.Series) -> bool:
    """Return whether all numbers are those of days from 1970 to 2099."""
    low, high = extremes(numbers)
    return agreed(("may be days", numbers.name), low >= YEAR_1970 and high < YEAR_2100, all)


def _must_be_days(numbers: pl.Series) -> bool:
    """Return whether the fractions are times of day in whole hours, minutes or seconds."""
    if decimal_places(numbers) > DECIMALS_OF_SECONDS:  # 0.125 is as usual for seconds as for days
        minutes = len(numbers) > 1 and (_errors(numbers, MINUTE) < HALF_SECOND).all()
        if minutes or (_errors(numbers, 1) < MILLISECOND).all():
            return True
    return _resolution(numbers) is not None


def _must_be_seconds(numbers: pl.Series) -> bool:
    """Return whether the numbers are implausible as days."""
    low, high = extremes(numbers)
    steps = numbers.unique().sort().diff().drop_nulls().sort()
    step: float = steps[(len(steps) - 1) // 2] if len(steps) else 0
    if step in USUAL_STEPS:
        return False
    if low < YEAR_1990 or high >= YEAR_2050:
        return True
    if not _fits(numbers, 1):  # fractions of a second, in rows that are days apart or span years
        return step > 1 or high - low > LONGEST_SPAN_WITH_TIMES
    has_milliseconds = 0 < decimal_places(numbers) <= DECIMALS_OF_SECONDS
    return step > LONGEST_MONTH and ((steps % MINUTE == 0).all() or has_milliseconds)


def _days_as_seconds(numbers: pl.Series) -> pl.Series:
    """Return day numbers as seconds since 1970, corrected for their rounded decimals."""
    seconds = (numbers - YEAR_1970) * DAY
    step = MINUTE if (_errors(numbers, MINUTE) < HALF_SECOND).all() else _resolution(numbers)
    if step is None and _rounding(numbers) < HALF_SECOND and _fits(numbers, 1):
        step = 1
    return seconds.round(DECIMALS_OF_SECONDS) if step is None else (seconds / step).round() * step


def _resolution(days: pl.Series) -> int | None:
    """Return the seconds of which the times are rounded multiples, unless that may be chance."""
    times, rounding = (days % 1).round(DECIMALS_OF_FLOATS).unique(), _rounding(days)
    for step in (HOUR, 5 * MINUTE, MINUTE, 1):
        errors = _errors(times, step)
        chance = min(2 * rounding / step, 1) ** int((errors > MILLISECOND).sum())
        if chance < CHANCE and (errors <= rounding).all():
            return step
    return None


def _fits(days: pl.Series, step: float) -> bool:
    return (_errors(days, step) <= _rounding(days)).all()


def _rounding(days: pl.Series) -> float:
    """Return the largest error in seconds that rounding to the written decimals causes."""
    return DAY / 2 / 10.0 ** decimal_places(days) + FLOAT_ERROR


def _errors(days: pl.Series, step: float) -> pl.Series:
    """Return the seconds from each time to the nearest multiple of `step` seconds."""
    steps = days * (DAY / step)
    return (steps - steps.round()).abs() * step
