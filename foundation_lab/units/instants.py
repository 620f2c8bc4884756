"""Comparison of instants and durations with a tolerance for rounding errors.

Virtual time is a float number of seconds, as in SimPy. Float sums are inexact: 0.1 + 0.2 > 0.3. A
plain ``>=`` would therefore put an event at the end of a window inside or outside of it depending
on the unit of time. Components use these functions instead, which treat times that differ only by
rounding as one instant.

The tolerance is 0.25 ns at time 0 and grows by 7 ns per 1000 s, up to 1 µs, because the error of
summed delays grows; this suffices for a day of 0.1 s steps. Durations below the tolerance have no
effect.
"""

from __future__ import annotations

import math
from typing import Final

PER_SECOND: Final = 1_000_000_000
"""Grid steps per second."""

NEAR: Final = 1e-5
"""Upper bound of the tolerance in seconds, for a fast check."""

_LEAST: Final = 0.25 / PER_SECOND  # the tolerance at time 0, well below a step of the grid
_DRIFT: Final = 2.0**-37  # its growth with the time: 7 ns per 1000 s
_MOST: Final = 1e-6  # the limit of that growth
_LAST_BITS: Final = 2.0**-51  # the rounding of the time itself, which no limit can remove


def nanoseconds(time: float) -> int:
    """Return an instant as a whole number of nanoseconds.

    >>> nanoseconds(0.1 + 0.2) == nanoseconds(0.3)
    True
    """
    return round(time * PER_SECOND)


def reached(time: float, now: float) -> bool:
    """Return whether `now` is at or after `time`.

    >>> reached(0.1 + 0.2, now=0.3), 0.3 >= 0.1 + 0.2
    (True, False)
    """
    ahead = time - now
    return ahead <= 0 or (ahead < NEAR and ahead < _slack(now))


def passed(time: float, now: float) -> bool:
    """Return whether `now` is after `time`.

    >>> passed(0.3, now=0.1 + 0.2), 0.1 + 0.2 > 0.3
    (False, True)
    """
    behind = now - time
    return behind > 0 and (behind >= NEAR or behind > _slack(now))


def latest(time: float) -> float:
    """Return the latest time that counts as the same instant as `time`.

    >>> latest(0.3) >= 0.1 + 0.2, latest(3.0) < 3.000000001
    (True, True)
    """
    return time + _slack(time)


def after(time: float) -> float:
    """Return the first instant after `time` on the nanosecond grid.

    >>> after(3.0), after(0.1 + 0.2) == after(0.3)
    (3.000000001, True)
    """
    steps = 1 + int(2 * _slack(time) * PER_SECOND)  # beyond the tolerance
    return (nanoseconds(time) + steps) / PER_SECOND


def exceeds(duration: float, limit: float, now: float) -> bool:
    """Return whether a duration that ended at `now` is longer than `limit`.

    >>> exceeds(0.9 - 0.6, 0.3, now=0.9), exceeds(0.4, 0.3, now=0.9)
    (False, True)
    """
    return duration > limit and duration - limit > _slack(now)


def lasts(duration: float, limit: float, now: float) -> bool:
    """Return whether a duration that ended at `now` is at least `limit`.

    >>> lasts(0.8 - 0.7, 0.1, now=0.8), 0.8 - 0.7 >= 0.1
    (True, True)
    """
    return duration >= limit or limit - duration < _slack(now)


def window_number(now: float, width: float) -> int:
    """Return the number k of the window ``[k * width, (k + 1) * width)`` that contains `now`.

    >>> window_number(0.7, 0.1), int(0.7 / 0.1)
    (7, 6)
    """
    return math.floor((now + _slack(now)) / width)


def tick_number(time: float, every: float) -> int:
    """Return the number k of the first tick ``k * every`` at or after `time`.

    >>> tick_number(0.1 + 0.2, 0.1), tick_number(0.31, 0.1)
    (3, 4)
    """
    return math.ceil((time - _slack(time)) / every)


def equal(value: float, limit: float) -> bool:
    """Return whether two durations or rates are equal except for rounding.

    >>> equal(7 / 0.7, 10), equal(0.8 - 0.7, 0.1), equal(3, 4)
    (True, True, False)
    """
    return math.isclose(value, limit, rel_tol=1e-12, abs_tol=_LEAST)


def coincide(first: float, second: float) -> bool:
    """Return whether an event queue treats two times, the earlier one first, as one instant.

    Only the last bits may differ, because a model may use any unit of time, even picoseconds.
    """
    return second - first <= min(abs(first) * 2.0**-44, _MOST)


def _slack(now: float) -> float:
    """Return the tolerance for times near `now`, in seconds."""
    size = abs(now)
    return _LEAST + min(size * _DRIFT, _MOST) + size * _LAST_BITS
