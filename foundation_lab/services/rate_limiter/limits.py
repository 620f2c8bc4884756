"""Rate limits as state machines on virtual time, without processes or events.

`wait_for` returns how long a request for some permits would have to wait. When that is 0, `take`
takes them.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable
from typing import Protocol, runtime_checkable

from foundation_lab.services.rate_limiter.window_counts import WindowCounts
from foundation_lab.units.instants import reached, window_number
from foundation_lab.units.quantities import (
    FromOne,
    Positive,
    PositivePerSecond,
    PositiveSeconds,
    Whole,
    checks_itself,
    converts_arguments,
    positive,
)

CLOSE = 1e-9
"""Relative tolerance for comparing amounts of permits, because accrued fractions are inexact."""

Reservation = tuple[tuple[int, int, float], ...]
"""Reserved permits: tuples of the first cycle, the number of cycles and the permits of each."""


class KeyLimit(Protocol):
    """Interface of the limit of one key.

    `wait_for` rounds up, so that `amount` is available at ``now + wait_for(now, amount)``.
    """

    @property
    def largest(self) -> float:
        """Maximum number of permits that can be granted at once."""

    def wait_for(self, now: float, amount: float) -> float:
        """Return the seconds until `amount` permits are available; 0 if they are available now."""

    def take(self, now: float, amount: float) -> None:
        """Take permits; call this only if `wait_for` returns 0."""

    def remaining(self, now: float) -> float:
        """Return the number of remaining permits."""


@runtime_checkable
class Reserving(KeyLimit, Protocol):
    """Interface of limits whose future permits can be reserved.

    Call `wait_for` before `reserve`: it returns the seconds until the reserved permits may be used.
    """

    def reserve(self, now: float, amount: float) -> Reservation:
        """Reserve the next free permits and return the reservation."""

    def give_back(self, now: float, reservation: Reservation) -> None:
        """Release reserved permits that will not be used."""


class TokenBucket:
    """Token bucket: starts full and refills continuously.

    It grants at most ``capacity + rate * t`` permits in any t seconds.

    Args:
        rate: Tokens added per second.
        capacity: Maximum number of tokens in the bucket. Each call consumes one.

    Examples:
        >>> from foundation_lab import RateLimiter, Simulation, TokenBucket, Workload, timestamps
        >>> sim = Simulation(seed=1)
        >>> api = RateLimiter(sim, "api", lambda: TokenBucket(rate=10, capacity=5))
        >>> web = Workload(sim, "web", timestamps([k / 20 for k in range(20)]), api.allow)
        >>> sim.run()
        >>> sim.recording.frame(RateLimiter.Allowed).height  # the first nine, then every other call
        14
    """

    @converts_arguments
    @checks_itself("capacity")
    def __init__(self, rate: PositivePerSecond, capacity: FromOne) -> None:
        self.rate = rate
        self.capacity = positive("capacity", capacity)
        self._tokens = float(capacity)
        self._at: float | None = None

    @property
    def largest(self) -> float:
        """Maximum number of permits that can be granted at once."""
        return self.capacity

    def wait_for(self, now: float, amount: float) -> float:
        """Return the seconds until `amount` tokens are available."""
        if covers(self.remaining(now), amount):
            return 0.0
        due = self._latest(now) + (amount - self.remaining(now)) / self.rate
        return wait_until(now, due, lambda time: covers(self.remaining(time), amount))

    def take(self, now: float, amount: float) -> None:
        """Take tokens."""
        self._tokens = max(0.0, self.remaining(now) - amount)
        self._at = now

    def remaining(self, now: float) -> float:
        """Return the number of tokens in the bucket."""
        elapsed = 0.0 if self._at is None else self._latest(now) - self._at
        return min(self.capacity, self._tokens + elapsed * self.rate)

    def _latest(self, now: float) -> float:
        """Return the time of the bucket, which never decreases.

        If the clock is set back, no tokens are added until it has caught up, as in
        golang.org/x/time/rate (`advance` in rate.go).
        """
        return now if self._at is None else max(now, self._at)


class _CountedWindows:
    """Base class of limits that count the permits of fixed windows."""

    @converts_arguments
    def __init__(self, limit: Whole, window: PositiveSeconds) -> None:
        self.limit = limit
        self.window = window
        self._counts = WindowCounts()

    @property
    def largest(self) -> float:
        """Maximum number of permits that can be granted at once."""
        return self.limit

    def take(self, now: float, amount: float) -> None:
        """Take permits of the current window."""
        self._counts.take(window_number(now, self.window), amount)


class FixedWindow(_CountedWindows):
    """Fixed window: `limit` permits in each window ``[k * window, (k + 1) * window)``.

    The first window begins at virtual time 0. Around the boundary of two windows, up to
    ``2 * limit`` permits can be granted in less than `window` seconds.

    Args:
        limit: Permits per window.
        window: Length of a window in seconds.

    Examples:
        >>> from foundation_lab import FixedWindow
        >>> window = FixedWindow(limit=100, window=60)
        >>> window.take(now=59, amount=100)
        >>> window.wait_for(now=59, amount=100)  # 200 permits within a second
        1
    """

    def wait_for(self, now: float, amount: float) -> float:
        """Return the seconds until a window has `amount` permits left."""
        if covers(self.remaining(now), amount):
            return 0.0
        number, taken = window_number(now, self.window), self._counts.taken
        self._counts.enter(number)
        number += 1
        while number in taken and not covers(self.limit - taken[number], amount):
            number += 1  # it was used before the clock was set back
        return wait_until(now, number * self.window)

    def remaining(self, now: float) -> float:
        """Return the number of remaining permits in the current window."""
        return self.limit - self._counts.used(window_number(now, self.window))


class SlidingWindow:
    """Sliding window: at most `limit` permits in any `window` seconds, based on a log of grants.

    A grant at time t counts while now < t + window.

    Args:
        limit: Maximum number of permits in a window.
        window: Length of the window in seconds.

    Examples:
        >>> from foundation_lab import SlidingWindow
        >>> window = SlidingWindow(limit=100, window=60)
        >>> window.take(now=59, amount=100)
        >>> window.wait_for(now=59, amount=1)
        60
    """

    @converts_arguments
    def __init__(self, limit: Whole, window: PositiveSeconds) -> None:
        self.limit = limit
        self.window = window
        self._log: deque[tuple[float, float]] = deque()
        self._used = 0.0

    @property
    def largest(self) -> float:
        """Maximum number of permits that can be granted at once."""
        return self.limit

    def wait_for(self, now: float, amount: float) -> float:
        """Return the seconds until enough old grants have left the window."""
        free = self.remaining(now)
        if covers(free, amount):
            return 0.0
        latest = -math.inf
        for time, taken in self._log:
            free += taken
            latest = max(latest, time)  # the log is out of order if the clock was set back
            if covers(free, amount):
                return wait_until(now, latest + self.window)
        return math.inf

    def take(self, now: float, amount: float) -> None:
        """Take permits."""
        self._forget(now)
        self._log.append((now, amount))
        self._used += amount

    def remaining(self, now: float) -> float:
        """Return the number of remaining permits."""
        self._forget(now)
        return self.limit - self._used

    def _forget(self, now: float) -> None:
        while self._log and reached(self._log[0][0] + self.window, now):
            self._used -= self._log.popleft()[1]
        if not self._log:
            self._used = 0.0


def covers(permits: float, amount: float) -> bool:
    """Return whether `permits` is at least `amount`, apart from rounding errors."""
    return permits + (CLOSE * amount if amount > 1 else CLOSE) >= amount  # faster than `max`


def wait_until(now: float, time: float, is_there: Callable[[float], bool] | None = None) -> float:
    """Return the seconds from `now` until `time`, rounded up; 0 if `time` has been reached.

    Args:
        now: The current time in seconds.
        time: The end of the wait.
        is_there: Returns whether the permits are available at a time. If rounding made `time` too
            early, the wait is extended until they are.
    """
    if reached(time, now):
        return 0.0
    wait = time - now
    wait = wait if now + wait >= time else math.nextafter(wait, math.inf)
    while is_there is not None and not is_there(now + wait):
        wait = wait_until(now, math.nextafter(now + wait, math.inf))
    return wait


# -- Leaky bucket ----------------------------------------------------------------------------------


class LeakyBucket:
    """Leaky bucket: `limit` evenly spaced permits per `period`, with bursts of up to `burst`.

    Each permit adds 1 to the bucket, which holds `burst` and leaks ``limit / period`` per second.
    The stored state is the theoretical arrival time: when the next request would arrive if requests
    were evenly spaced. A request for one permit is granted if it arrives at most
    ``(burst - 1) * period / limit`` seconds before that time. Source: ITU-T I.371 (2004), Annex A,
    virtual scheduling.

    The bucket grants at most ``burst + t * limit / period`` permits in any t seconds.

    Args:
        limit: Permits per period.
        period: Length of the period in seconds.
        burst: Maximum burst size in permits. Defaults to `limit`.

    Examples:
        >>> from foundation_lab import LeakyBucket
        >>> bucket = LeakyBucket(limit=4, period=8)
        >>> bucket.take(now=0, amount=4)
        >>> bucket.wait_for(now=0, amount=1)  # a burst of 4, then one every 2 s
        2.0
    """

    @converts_arguments
    def __init__(
        self, limit: Positive, period: PositiveSeconds, burst: Positive | None = None
    ) -> None:
        self.limit = limit
        self.period = period
        self.burst = limit if burst is None else burst
        self._interval = period / limit
        self._at = 0.0
        self._ahead = 0.0  # seconds after `_at`; an absolute time would round small intervals

    @property
    def largest(self) -> float:
        """Maximum number of permits that can be granted at once."""
        return self.burst

    def wait_for(self, now: float, amount: float) -> float:
        """Return the seconds until a request for `amount` permits conforms."""
        if covers(self.remaining(now), amount):
            return 0.0
        due = max(now, self._at) + self._backlog(now) - (self.burst - amount) * self._interval
        return wait_until(now, due, lambda time: covers(self.remaining(time), amount))

    def take(self, now: float, amount: float) -> None:
        """Postpone the theoretical arrival time by `amount` intervals."""
        self._ahead = self._backlog(now) + amount * self._interval
        self._at = now

    def remaining(self, now: float) -> float:
        """Return the number of permits that fit into the bucket."""
        return self.burst - self._backlog(now) / self._interval

    def _backlog(self, now: float) -> float:
        """Return the seconds from `now` to the theoretical arrival time; 0 if it has passed."""
        return max(0.0, self._ahead - max(0.0, now - self._at))


# -- Sliding counter -------------------------------------------------------------------------------


class SlidingCounter(_CountedWindows):
    """Sliding window counter: about `limit` permits in any `window` seconds, based on two counters.

    Time is divided into fixed windows. The estimate for the sliding window is
    ``before * (1 - elapsed / window) + present``, where `before` and `present` are the permits
    taken in the previous and the current fixed window. The formula assumes that the previous
    window's permits were evenly spread. This algorithm stores one counter per window, while
    `SlidingWindow` stores a log. Source: Cloudflare, "How we built rate limiting capable of scaling
    to millions of domains" (2017).

    Args:
        limit: Maximum estimated number of permits in a window.
        window: Length of the window in seconds.

    Examples:
        >>> from foundation_lab import SlidingCounter
        >>> counter = SlidingCounter(limit=50, window=60)
        >>> counter.take(now=30, amount=42)
        >>> counter.take(now=60, amount=8)
        >>> counter.remaining(now=75)  # 42 * 45 / 60 + 8 = 39.5 are in use
        10.5
    """

    def wait_for(self, now: float, amount: float) -> float:
        """Return the seconds until the estimate allows `amount` more permits."""
        if covers(self.remaining(now), amount):
            return 0.0
        if not covers(self.limit, amount):
            return math.inf
        number = window_number(now, self.window)
        self._counts.enter(number)
        while (due := self._first_time(number, amount)) is None:
            number += 1
        return wait_until(now, due, lambda time: covers(self.remaining(time), amount))

    def remaining(self, now: float) -> float:
        """Return the limit minus the estimate; 0 if a clock set back makes the estimate larger."""
        number = window_number(now, self.window)
        before = self._counts.taken.get(number - 1, 0.0)
        elapsed = (now - number * self.window) / self.window  # rounding can make it negative
        fading = before * (1 - elapsed) if elapsed > 0 else before
        left = self.limit - fading - self._counts.used(number)
        return left if left > 0 else 0.0

    def _first_time(self, number: int, amount: float) -> float | None:
        """Return the first time in a window at which `amount` is available, if there is one."""
        before = self._counts.taken.get(number - 1, 0.0)
        free = self.limit - self._counts.used(number)
        if not covers(free, amount):
            return None
        elapsed = max(0.0, 1 - (free - amount) / before) if before else 0.0
        time = (number + elapsed) * self.window
        return time if not elapsed or window_number(time, self.window) <= number else None
