"""The period that the user asks a server for."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from time import time  # noqa: TID251  (a server's data end at the present)
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.errors import InvalidFile
from foundation_lab.formats.selection import AskedPeriod
from foundation_lab.units.clock import date_time, latest, nanoseconds
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from foundation_lab.telemetry.promql.notation import Duration
    from foundation_lab.units.clock import Moment

_LONGEST: Final = 5 * 365 * 86_400
"""The seconds of the longest period; a longer one is a mistake in a unit or a year."""


def now() -> float:
    """Return the Unix time."""
    return time()


class QueryPeriod(NamedTuple):
    """A start and an end in milliseconds since 1970, the resolution of Prometheus."""

    start: int
    end: int

    @classmethod
    def of(
        cls,
        last: Duration | timedelta | None,
        start: Moment | None,
        end: Moment | None,
        time_zone: str | None = None,
    ) -> QueryPeriod:
        """Return the period from `start`, or of the length `last`, until `end` or the present.

        Raises:
            InvalidFile: The arguments do not describe one period in the past.
        """
        if (last is None) == (start is None):
            raise InvalidFile(
                "a server query needs a time range. Pass either last, such as --last 1h, or "
                "start, such as --start 2026-03-02T12:00. For learn and compare, use --set "
                "last=1h."
            )
        present = datetime.fromtimestamp(now(), UTC)
        try:
            first, until = _dates(AskedPeriod(start, end, time_zone), present)
            length = 0.0 if last is None else seconds(last, "last")
        except ValueError as error:
            raise InvalidFile(str(error)) from None
        until = min(until or present, present)
        if first is not None:
            length = (_millisecond(until) - _millisecond(first)) / 1000
        if not 0.001 <= length <= _LONGEST:
            argument = f"start={start!r}" if last is None else f"last={last!r}"
            raise InvalidFile(
                f"{argument} is out of range. Use a period in the past, of at most five years."
            )
        return cls(_millisecond(until) - round(length * 1000), _millisecond(until))

    @property
    def length(self) -> float:
        """The seconds from the start to the end."""
        return (self.end - self.start) / 1000


def _dates(asked: AskedPeriod, present: datetime) -> tuple[datetime | None, datetime | None]:
    """Return the limits as dates. A time of day is the latest one, or the first after the start."""
    if asked.has_lengths:
        raise ValueError(
            "for a server, start and end must be points in time, such as 2026-03-02T12:00, 12:00 "
            "or now-1h"
        )
    first = latest(asked.start, asked.zone, present)
    a_day_later = None if first is None else first + timedelta(days=1, microseconds=-1)
    until = date_time(asked.end, asked.zone, present)
    return first, until or latest(asked.end, asked.zone, a_day_later or present)


def _millisecond(instant: datetime) -> int:
    return nanoseconds(instant.isoformat()) // 10**6
