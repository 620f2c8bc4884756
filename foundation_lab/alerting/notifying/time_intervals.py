"""Recurring times such as office hours, as in the ``time_intervals`` of Alertmanager."""

from __future__ import annotations

import re
from calendar import monthrange
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final
from zoneinfo import ZoneInfo

from foundation_lab.alerting.arguments import set_fields
from foundation_lab.units.quantities import date_of

_DAYS: Final = "sunday monday tuesday wednesday thursday friday saturday"
_MONTHS: Final = (
    "january february march april may june july august september october november december"
)
_FIELDS: Final = {
    "weekdays": (range(7), _DAYS, "monday:friday (weeks start on Sunday)"),
    "days_of_month": (range(-31, 32), "", "1:7, or -1 for the last day"),
    "months": (range(1, 13), _MONTHS, "1:3 or may:august"),
    "years": (range(10_000), "", "2026:2027"),
}
"""The valid numbers, their names and an example, for each part of a date."""


@dataclass(frozen=True, kw_only=True)
class TimeInterval:
    """The times that meet all conditions that are given; a range of dates includes both ends.

    Args:
        times: Ranges of the day such as ``09:00-17:00``, without their end.
        weekdays: Days or ranges, such as ``monday:friday``.
        days_of_month: Days or ranges, such as ``1:7``; -1 is the last day.
        months: Months or ranges, such as ``1:3`` or ``december``.
        years: Years or ranges, such as ``2026:2027``.
        location: The time zone, such as ``Europe/Berlin``.

    Raises:
        ValueError: A range or the time zone is invalid.

    Examples:
        >>> from foundation_lab.alerting import TimeInterval
        >>> office = TimeInterval(weekdays=["monday:friday"], times=["09:00-17:00"])
        >>> office.contains(8 * 3600), office.contains(9 * 3600)  # on Thursday, 1970-01-01
        (False, True)
    """

    times: Sequence[str] = ()
    weekdays: Sequence[str] = ()
    days_of_month: Sequence[str | int] = ()
    months: Sequence[str | int] = ()
    years: Sequence[str | int] = ()
    location: str = "UTC"
    _ranges: list[list[tuple[int, int]]] = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        """Parse the ranges."""
        for name in ("times", *_FIELDS):
            given = getattr(self, name)
            set_fields(self, **{name: (given,) if isinstance(given, str | int) else tuple(given)})
        dates = [[_range(name, str(each)) for each in getattr(self, name)] for name in _FIELDS]
        set_fields(self, _ranges=[list(map(_minutes, self.times)), *dates])
        try:
            ZoneInfo(self.location)
        except (LookupError, ValueError, OSError):
            message = (
                f"location must be a time zone such as Europe/Berlin or UTC, got {self.location!r}."
            )
            raise ValueError(message) from None

    def contains(self, unix_time: float) -> bool:
        """Return whether a time, in seconds since 1970, is in the interval."""
        at = date_of(unix_time, ZoneInfo(self.location))
        values = (60 * at.hour + at.minute, at.isoweekday() % 7, at.day, at.month, at.year)
        end = monthrange(at.year, at.month)[1] + 1  # negative days count from here
        return all(
            any(a + end * (a < 0) <= value <= b + end * (b < 0) for a, b in ranges)
            for value, ranges in zip(values, self._ranges, strict=True)
            if ranges
        )


def _minutes(text: str) -> tuple[int, int]:
    """Return the first and the last minute in a range of the day."""
    if found := re.fullmatch(r"(\d\d?):([0-5]\d) *- *(\d\d?):([0-5]\d)", str(text)):
        first, end = (60 * int(found[n]) + int(found[n + 1]) for n in (1, 3))
        if first < end <= 24 * 60:
            return first, end - 1
    raise ValueError(
        f"times must contain ranges such as 09:00-17:00, got {text!r}. To span midnight, use one "
        "range that ends at 24:00 and another that starts at 00:00."
    )


def _range(name: str, text: str) -> tuple[int, int]:
    valid, words, example = _FIELDS[name]
    known = dict(zip(words.split(), valid, strict=False))
    ends = [
        int(part) if re.fullmatch(r"[-+]?0*[1-9]\d{0,3}", part) else known.get(part, valid.stop)
        for part in text.lower().replace(" ", "").split(":")
    ]
    first, last = ends[0], ends[-1]
    if (
        len(ends) <= 2
        and first in valid
        and last in valid
        and (first < 0, first) <= (last < 0, last)
    ):
        return first, last
    raise ValueError(
        f"{name}: {text!r} is not a valid ascending range. Use a range such as {example}."
    )
