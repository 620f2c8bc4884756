"""Rows that represent days, months or years, whose lengths vary."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import UTC, datetime, time, timedelta, tzinfo
from itertools import pairwise
from statistics import multimode
from typing import NamedTuple

from foundation_lab.units.quantities import date_of

DAY = timedelta(days=1)
SHORTEST_DAY = 23 * 3600
"""The seconds of the day on which clocks go forward."""
DAYS_OF_EVERY_MONTH = 28
"""Monthly rows cannot all have a later day than this, because February lacks it."""


class CalendarRows(NamedTuple):
    """The start of each row in seconds since 1970, and its length in seconds."""

    starts: list[float]
    lengths: list[float]


def calendar_rows(seconds: Sequence[float], zone: tzinfo = UTC) -> CalendarRows | None:
    """Return the periods of rows that represent whole days or months, or ``None`` for other rows.

    All rows of months are dated with the same day, or each with the last day of its month. Rows of
    several months, such as years, have the most common distance between rows as their length.

    Args:
        seconds: The times of the rows in seconds since 1970, in order.
        zone: The time zone of the calendar.

    >>> january, february = 1767225600, 1769904000
    >>> [length / 86_400 for length in calendar_rows([january, february]).lengths]
    [31.0, 28.0]
    """
    if min((b - a for a, b in pairwise(seconds)), default=0) < SHORTEST_DAY:
        return None
    clocks = [_clock(each, zone) for each in seconds]
    if len({clock.time() for clock in clocks}) > 1:
        return None
    ends = [clock + DAY for clock in clocks]
    found = None
    if len({clock.day for clock in clocks}) == 1 and clocks[0].day <= DAYS_OF_EVERY_MONTH:
        found = _rows([_month(clock) for clock in clocks], _months_like(clocks[0]), zone)
    elif {end.day for end in ends} == {1}:
        found = _rows([_month(end) for end in ends], _months_like(ends[0]), zone, ends=True)
    return found or _rows([clock.toordinal() for clock in clocks], _days_like(clocks[0]), zone)


def _rows(
    numbers: list[int], begin: Callable[[int], datetime], zone: tzinfo, *, ends: bool = False
) -> CalendarRows | None:
    """Return rows that have the most common distance between rows as their length.

    `numbers` has the month or day of each row, and `begin` returns the start of such a number. With
    `ends`, the numbers follow the rows instead of starting them. The result is ``None`` if
    distances are not multiples of the length.
    """
    steps = [after - before for before, after in pairwise(numbers)]
    usual = min(multimode(steps))
    if any(step == 0 or step % usual for step in steps):
        return None
    firsts = [number - usual * ends for number in numbers]
    starts = [begin(first).replace(tzinfo=zone).timestamp() for first in firsts]
    after = [begin(first + usual).replace(tzinfo=zone).timestamp() for first in firsts]
    return CalendarRows(starts, [end - start for start, end in zip(starts, after, strict=True)])


def _clock(seconds: float, zone: tzinfo) -> datetime:
    """Return a local time; the start of a day is midnight even if a clock change skips that."""
    clock = date_of(seconds, zone)
    midnight = datetime.combine(clock, time(), zone)
    return (midnight if midnight.timestamp() == seconds else clock).replace(tzinfo=None)


def _month(clock: datetime) -> int:
    return clock.year * 12 + clock.month - 1


def _months_like(clock: datetime) -> Callable[[int], datetime]:
    return lambda month: clock.replace(year=month // 12, month=month % 12 + 1)


def _days_like(clock: datetime) -> Callable[[int], datetime]:
    return lambda day: datetime.combine(datetime.fromordinal(day), clock.time())
