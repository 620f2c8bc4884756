"""Moments: how users write a time, how answers print one, and which second of a run it is.

Every argument and option that takes a moment reads it here. So all of them accept the same forms,
and whatever `WallClock.text` prints:

| form | examples |
|---|---|
| time since the start | ``300``, ``"5m"``, ``"1,200 s"``, a `timedelta` |
| time of day | ``"12:05"``, ``"12:05:00.250 UTC+01:00"``, a `time` |
| date | ``"2026-03-02T12:05"``, ``"Mon 2026-03-02 12:05:00 UTC"``, a `date` or `datetime` |
| time before the present | ``"now"``, ``"now-15m"``; not inside a simulation |
"""

from __future__ import annotations

import math
import re
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta, timezone, tzinfo
from typing import Final, TypeAlias

from foundation_lab.units.formatting import Unit
from foundation_lab.units.quantities import as_seconds

Moment: TypeAlias = float | str | timedelta | date | time
"""Seconds or a length of time since the start, a time of day, or a date with a time."""

_DAY: Final = 86_400.0
_SHORT: Final = 60.0
"""The length of a recording, in seconds, below which its times are shown with milliseconds."""

_WEEKDAY: Final = r"^(Mon|Tue|Wed|Thu|Fri|Sat|Sun) (?=\d{4}-)"
_GROUPED: Final = r"-?\d{1,3}(,\d{3})+(\.\d+)? (s|min|h|d)"


@dataclass(frozen=True, slots=True)
class WallClock:
    """The wall clock of a run. It keeps the UTC offset of its start throughout.

    Attributes:
        start: The instant of second 0; ``None`` if the run has no wall-clock time.
        length: The length of the run in seconds.
        unit: The unit of the times of a SimPy model that declares its time unit. It suits the
            length of the run. Other runs keep seconds, in which their users write times.

    Examples:
        >>> clock = WallClock.of("2026-03-02T12:00:00+01:00", 600)
        >>> clock.seconds("12:05"), clock.text(420), clock.zone
        (300.0, '12:07:00', 'UTC+01:00')
    """

    start: datetime | None = None
    length: float = 0.0
    unit: Unit | None = field(default=None, repr=False)

    @classmethod
    def of(cls, start: datetime | str | None, length: float = 0.0) -> WallClock:
        """Return the clock that begins at a date, which may be ISO 8601 text."""
        start = datetime.fromisoformat(start) if isinstance(start, str) else start
        if start is not None and (offset := start.utcoffset()) is not None:
            start = start.replace(tzinfo=timezone(offset))
        return cls(start, length)

    @property
    def zone(self) -> str:
        """The time zone, such as ``UTC`` or ``UTC+01:00``; empty if there is none."""
        return "" if self.start is None else self.start.tzname() or ""

    def instant(self, seconds: float) -> datetime:
        """Return the date and time some seconds after the start.

        Raises:
            ValueError: There is no wall-clock time.
        """
        return self.origin("a date") + timedelta(seconds=float(seconds))

    def text(self, seconds: float, *, date: bool = False) -> str:
        """Return a time for readers: ``12:05:00``, or ``300 s`` without wall-clock time.

        The date is included on request, and if the run does not end on the day of its start.
        """
        if self.unit is not None:
            # Significant digits would not tell the times of a late clock from each other.
            count = seconds / self.unit.seconds
            return f"{round(count, 2 if abs(count) < 10 else 1):z.12g} {self.unit.symbol}"
        if self.start is None:
            return f"{seconds:,.0f} s" if abs(seconds) >= 100 else f"{seconds:.3g} s"
        unit, half = ("milliseconds", 5e-4) if 0 < self.length < _SHORT else ("seconds", 0.5)
        text = self.instant(seconds + half).replace(tzinfo=None).isoformat(" ", unit)
        is_one_day = (
            self.instant(max(self.length - 1e-6, seconds + half)).date() == self.start.date()
        )
        return text.partition(" ")[2] if is_one_day and not date else text

    def when(self, times: Collection[float]) -> str:
        """Return the span of some times, as "from 20 s to 30 s" or "at 20 s"."""
        first, last = min(times), max(times)
        if self.text(first) == self.text(last):
            return f"at {self.text(first)}"
        return f"from {self.period(first, last)}"

    def period(self, start: float, end: float, *, date: bool = False) -> str:
        """Return a period for readers: ``12:05:00 to 12:07:00 UTC``."""
        return f"{self.text(start, date=date)} to {self.text(end)} {self.zone}".rstrip()

    def seconds(self, moment: Moment, argument: str = "time") -> float:
        """Return the seconds since the start; a time of day is the one in or nearest to the run.

        Args:
            moment: ``300``, ``"5m"``, ``"12:05"``, ``"2026-03-02 12:05"``, ``"now-1h"``, or such
                an object of `datetime`. Without an offset, it is in the zone of the clock.
            argument: Its name, for error messages.

        Raises:
            ValueError: It is not a time, the run has no wall-clock time, or the time of day occurs
                more than once in the run.
        """
        first = self.next(moment, argument)
        if not isinstance(clock_time(moment), time):
            return first
        if first + _DAY < self.length:
            raise ValueError(
                f"{argument}={moment!r} is ambiguous, because the recording spans several days. "
                f"Add the date, as in {self.text(first, date=True)!r}."
            )
        return first - _DAY if _DAY - first < first - self.length else first

    def next(self, moment: Moment, argument: str = "time", after: float = 0.0) -> float:
        """Return the same as `seconds`, but a time of day is the first one from `after` on."""
        given = wall_time(moment)
        if given is None:
            return elapsed(moment, argument)
        start = self.origin(f"{argument}={moment!r}")
        start = start.replace(tzinfo=start.tzinfo or UTC)
        instant = datetime.combine(start, given) if isinstance(given, time) else given
        seconds = (instant.replace(tzinfo=instant.tzinfo or start.tzinfo) - start).total_seconds()
        days = math.ceil(round(after - seconds, 6) / _DAY) if isinstance(given, time) else 0
        return seconds + days * _DAY

    def origin(self, subject: str) -> datetime:
        """Return `start`; if there is none, raise a `ValueError` that says what needed it."""
        if self.start is None:
            raise ValueError(
                f"{subject} requires a wall-clock start time. Use seconds instead, or set start "
                "in the scenario or in Simulation(...)."
            )
        return self.start


def clock_in(unit: Unit | None, start: datetime | str | None, length: float) -> WallClock:
    """Return the clock of a run, which has the unit only if there is no wall-clock time.

    >>> from foundation_lab.units.formatting import unit_of
    >>> clock = clock_in(unit_of(86_400), None, 86_400)
    >>> clock.text(45_000), clock.seconds("12.5 h")
    ('12.5 h', 45000.0)
    """
    return WallClock.of(start, length) if unit is None or start else WallClock(None, length, unit)


def clock_time(value: object) -> datetime | time | None:
    """Return the time of day or the date that a value states; ``None`` for any other value.

    ``now`` is not among them, so that the times of a simulation never depend on the present.
    """
    if isinstance(value, datetime | time):
        return value
    if isinstance(value, date):
        return datetime.combine(value, time())
    if not isinstance(value, str) or as_seconds(value) is not None:
        return None
    text = re.sub(_WEEKDAY, "", value.strip())
    text = re.sub(r" ?UTC(?=[-+])", "", text).replace(" UTC", "Z")
    with suppress(ValueError):
        if re.match(r"\d\d?:\d\d", text):
            return time.fromisoformat(f"0{text}" if text[1] == ":" else text)
        return datetime.fromisoformat(text)
    return None


def start_instant(value: str) -> datetime:
    """Return the date and time at which a run starts, from a text such as ``2026-03-02``.

    Raises:
        ValueError: The value has no date.
    """
    with suppress(ValueError):  # first, because 20260302 also reads as seconds
        return datetime.fromisoformat(value)
    if isinstance(instant := clock_time(value), datetime):
        return instant
    raise ValueError(f"{value!r} is not a valid timestamp. Use the format 2026-01-31T12:00:00Z.")


def wall_time(value: object, now: datetime | None = None) -> datetime | time | None:
    """Return the same as `clock_time`, or the date that ``now`` or ``now-15m`` stands for."""
    relative = (
        re.fullmatch(r"now(?:\s*-\s*(.+))?", value.strip()) if isinstance(value, str) else None
    )
    if relative is None:
        return clock_time(value)
    ago = as_seconds(relative[1] or 0)
    if ago is None:
        return None
    with suppress(OverflowError):
        return (now or _present()) - timedelta(seconds=ago)
    return None


def date_time(value: object, zone: tzinfo = UTC, now: datetime | None = None) -> datetime | None:
    """Return the instant that a date or ``now-15m`` states; ``None`` for any other value.

    A date without an offset is in `zone`. Eight digits are a date here, as in ISO 8601.

    >>> date_time("Mon 2026-03-02 12:05:00 UTC+01:00").isoformat()
    '2026-03-02T12:05:00+01:00'
    """
    is_compact_date = isinstance(value, str) and re.fullmatch(r"\d{8}", value)
    given = wall_time(f"{value}T00" if is_compact_date else value, now)
    if not isinstance(given, datetime):
        return None
    return given.replace(tzinfo=given.tzinfo or zone)


def latest(value: object, zone: tzinfo = UTC, now: datetime | None = None) -> datetime | None:
    """Return the same as `date_time`; a time of day is its latest occurrence up to now.

    This is the meaning of a moment where no recording gives the day, as in a query to a server.
    """
    given = clock_time(value)
    if not isinstance(given, time):
        return date_time(value, zone, now)
    present = (now or _present()).astimezone(given.tzinfo or zone)
    today = datetime.combine(present, given, present.tzinfo)
    return today if today <= present else today - timedelta(days=1)


def elapsed(moment: object, argument: str = "time") -> float:
    """Return the seconds that a number or a length of time states, also ``1,200 s`` as printed.

    Raises:
        ValueError: It is neither; the message lists all forms of a moment.
    """
    is_grouped = isinstance(moment, str) and re.fullmatch(_GROUPED, moment.strip())
    seconds = as_seconds(str(moment).replace(",", "") if is_grouped else moment)
    if seconds is None or math.isnan(seconds):
        raise ValueError(
            f"{argument}={moment!r} is not a valid time; use seconds since the start, or a string "
            "such as '5m', '12:05' or '2026-03-02 12:05'"
        )
    return float(seconds)


def _present() -> datetime:
    return datetime.now(UTC)  # noqa: TID251  (the user asks for it)


# -- Nanoseconds since 1970 ------------------------------------------------------------------------

LATEST: Final = 2**63 - 1
"""The latest time in nanoseconds that a recording can hold, in the year 2262."""

_1970 = datetime(1970, 1, 1, tzinfo=UTC)


def nanoseconds(start: str) -> int:
    """Return an ISO 8601 date-time as nanoseconds since 1970; without an offset, it is in UTC.

    >>> nanoseconds("1970-01-01T01:00:02+01:00")
    2000000000
    """
    instant = datetime.fromisoformat(start)
    if instant.tzinfo is None:
        instant = instant.replace(tzinfo=UTC)
    return (instant - _1970) // timedelta(microseconds=1) * 1000


def iso(nanoseconds: int) -> str:
    """Return nanoseconds since 1970 as an ISO 8601 date-time in UTC, to the microsecond."""
    return (_1970 + timedelta(microseconds=nanoseconds // 1000)).isoformat()
