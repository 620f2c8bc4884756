"""Readings of virtual clocks, whose differences are never less than the time slept.

Virtual times are sums of floats: 0.1 s after 0.7 it is 0.7999999999999999, and the difference is
less than 0.1. A clock that counts from 1970 is worse: a float near 1.7e9 is exact to 2.4e-7 s. No
function of the time alone gives differences that are always large enough. A clock therefore
remembers its last float reading, and exceeds it by as little as possible.
"""

from __future__ import annotations

from math import ceil, inf, nextafter, ulp
from typing import TYPE_CHECKING, Final

from foundation_lab.units.quantities import seconds as length_of_time

if TYPE_CHECKING:
    from collections.abc import Callable

SECOND: Final = 10**9
"""One second in nanoseconds."""

HALF_STEP: Final = 2.0**-53
"""Fraction of a float that is at least half, and less than all, of the step to the next one."""

NOISE: Final = 64 * HALF_STEP
"""Fraction of a virtual time below which differences count as rounding errors."""

COARSE: Final = 2**20
"""The seconds (12 days) above which differences of floats are no longer exact to a nanosecond."""

LONG_UPTIME: Final = 2**24
"""An uptime in seconds (194 days) that few machines exceed; its floats are 4 ns apart."""

_READING_ERROR: Final = 1e-8
"""The seconds by which rounding can change the difference between two readings of `Uptime`."""


class Lateness:
    """Lateness of a clock whose readings take time.

    Each reading is `cost` seconds later than the one before, and `late` seconds later than the
    virtual time.
    """

    def __init__(self, cost: float) -> None:
        cost = length_of_time(cost, "read_cost")
        if not cost >= 0:
            raise ValueError(f"read_cost={cost!r} is invalid. Expected a number of seconds >= 0.")
        self.cost = cost
        self.late = 0.0


class Reading:
    """A clock that is read as float seconds, whole nanoseconds, or whole microseconds.

    Readings of all kinds never decrease; microseconds are rounded. Nanoseconds and microseconds are
    exact if virtual times are multiples of them. Each float may be late by one rounding step, and
    delays later readings by as much; this affects microseconds once it adds up to half of one.

    Args:
        start: The current reading in nanoseconds.
        instant: The current virtual time.

    Attributes:
        on_reading: Called with the nanoseconds of each reading.
    """

    def __init__(self, start: int, instant: float) -> None:
        self.on_reading: Callable[[int], None] | None = None
        self._instant = self._shown_at = instant
        self._count = self._shown_count = start
        self._shown = start / SECOND
        self._offset = 0  # see `Uptime`

    @property
    def latest(self) -> float:
        """The latest reading in seconds, or the start."""
        return self._shown

    @classmethod
    def since(cls, start: float, instant: float) -> Reading:
        """Return a clock that showed `start`, in seconds, at virtual time 0."""
        return cls(round(start * SECOND) + round(instant * SECOND), instant)

    def seconds(self, instant: float) -> float:
        """Return the reading at a virtual time in seconds."""
        count = self._advance(instant)
        if count != self._shown_count:
            least, passed = (count - self._shown_count) / SECOND, instant - self._shown_at
            if passed > least:  # it may not be a whole number of nanoseconds
                least = passed + ulp(instant)
            shown = count / SECOND
            if shown - self._shown < least:
                shown = after(self._shown, least)
                seconds = int(shown)
                self._count = max(count, seconds * SECOND + int((shown - seconds) * SECOND))
            self._shown, self._shown_at, self._shown_count = shown, instant, self._count
        self._report()
        return self._shown

    def nanoseconds(self, instant: float) -> int:
        """Return the reading at a virtual time in nanoseconds."""
        self._advance(instant)
        return self._report()

    def peek(self, instant: float) -> float:
        """Return roughly the seconds at a virtual time; this does not count as a reading."""
        return (self._count + self._offset) / SECOND + instant - self._instant

    def _report(self) -> int:
        count = self._count + self._offset
        if self.on_reading is not None:
            self.on_reading(count)
        return count

    def _advance(self, instant: float) -> int:
        if instant > self._instant:
            noise = min(0.5, NOISE * instant * SECOND)
            self._count += ceil((instant - self._instant) * SECOND - noise)
            self._instant = instant
        return self._count

    def microseconds(self, instant: float) -> int:
        """Return the reading at a virtual time in microseconds, rounded to the nearest."""
        rounded = (self.nanoseconds(instant) + 500) // 1000
        if self._shown_count == self._count:  # agree with the float, as `fromtimestamp` rounds it
            seconds = int(self._shown)
            rounded = max(rounded, seconds * 10**6 + round((self._shown - seconds) * 10**6))
        self._count = max(self._count, rounded * 1000)
        return rounded

    def instant_of(self, reading: float, instant: float) -> float:
        """Return the virtual time of a later reading, calculated at the virtual time `instant`."""
        left = reading - self.seconds(instant)
        if COARSE < reading < inf:
            microseconds = round(left, 6)
            if -HALF_STEP * reading <= microseconds - left <= NOISE * reading:
                return instant + microseconds
        whole = (left * 1e9 + 0.5) // 1 / 1e9
        is_whole = -HALF_STEP * reading <= whole - left <= HALF_STEP * reading
        return instant + (whole if is_whole else left)

    def was_read_at(self, instant: float) -> bool:
        """Return whether the clock was started or read at a virtual time, or later."""
        return self._instant >= instant

    def advance_to(self, count: int) -> None:
        """Make the clock show at least `count` nanoseconds from now on."""
        self._count = max(self._count, count)

    def go_back(self, seconds: int) -> None:
        """Set the clock back, before any code has seen its time."""
        self._count -= seconds * SECOND
        self._shown_count -= seconds * SECOND
        self._shown -= seconds


class Uptime(Reading):
    """A monotonic clock whose floats are rounded alike, however long the machine has been up.

    It counts from `LONG_UPTIME`, and shifts each result. The start must be an exact float.
    """

    def __init__(self, start: int, instant: float) -> None:
        super().__init__(max(start, LONG_UPTIME * SECOND), instant)
        self._offset = start - self._count

    @property
    def latest(self) -> float:
        """The latest reading in seconds, or the start."""
        return self._shown + self._offset / SECOND

    def seconds(self, instant: float) -> float:
        """Return the reading at a virtual time in seconds."""
        super().seconds(instant)
        return self.latest


class Exact(Reading):
    """A clock that shows the virtual time itself.

    It deviates only if rounding errors would make the time between two readings less than a whole
    number of nanoseconds.
    """

    def __init__(self, instant: float) -> None:
        super().__init__(round(instant * SECOND), instant)
        self._shown = instant

    def seconds(self, instant: float) -> float:
        """Return the reading at a virtual time in seconds."""
        if instant == self._shown_at:
            return self._shown
        shown, passed = self._shown, instant - self._shown_at
        whole = (passed * 1e9 + 0.5) // 1 / 1e9  # faster than `round`
        if instant - shown < whole <= passed + 0.25 * NOISE * instant:
            later = shown + whole
            shown = later if later - shown >= whole else nextafter(later, inf)
        elif instant > shown:
            shown = instant
        self._shown, self._shown_at = shown, instant
        return shown

    def instant_of(self, reading: float, instant: float) -> float:
        """Return the virtual time of a later reading, calculated at the virtual time `instant`."""
        now = self._shown if instant == self._shown_at else self.seconds(instant)
        if now == instant:
            return reading
        left = reading - now
        whole = (left * 1e9 + 0.5) // 1 / 1e9
        is_whole = -HALF_STEP * reading <= whole - left <= HALF_STEP * reading
        return instant + whole if is_whole else reading


def after(reading: float, seconds: float) -> float:
    """Return a reading that is at least `seconds` after another, and hardly more."""
    later = reading + seconds
    return later if later - reading >= seconds else nextafter(later, inf)


def is_whole_milliseconds(seconds: float) -> bool:
    """Return whether a time is a whole number of milliseconds, apart from rounding errors."""
    return abs(seconds - round(seconds, 3)) < _READING_ERROR
