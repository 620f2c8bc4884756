"""The sending rate of a `ClientRateLimiter`.

Three state machines on virtual time, without processes or events; `ClientRate` combines them.
Source of the rules and default values: botocore (github.com/boto/botocore),
``retries/adaptive.py``, ``retries/throttling.py`` and ``retries/bucket.py``. The curve is that of
TCP CUBIC (RFC 9438).
"""

from __future__ import annotations

import math

from foundation_lab.services.rate_limiter.limits import covers, wait_until
from foundation_lab.units.instants import window_number
from foundation_lab.units.quantities import (
    Between0And1,
    Positive,
    PositivePerSecond,
    PositiveSeconds,
    PositiveShare,
    SignedSeconds,
    converts_arguments,
    positive,
)


class CubicRate:
    """A sending rate that follows the TCP CUBIC curve.

    A throttling error at the rate `w_max` reduces the rate to ``beta * w_max``. t seconds later the
    rate is ``scale * (t - k) ** 3 + w_max``: it recovers quickly, levels off near `w_max`, which it
    reaches after k seconds, and then grows faster and faster. k is the cube root of
    ``w_max * (1 - beta) / scale``.

    Args:
        start: Virtual time in seconds from which t is measured until the first throttling error.
        w_max: Value of `w_max` before the first throttling error, in requests per second.
        scale: Steepness of the cubic curve on which the rate recovers.
        beta: Fraction of the rate that is retained after a throttling error.
    """

    @converts_arguments
    def __init__(
        self,
        start: SignedSeconds,
        w_max: float = 0.0,
        *,
        scale: Positive = 0.4,
        beta: Between0And1 = 0.7,
    ) -> None:
        self.w_max = positive("w_max", w_max, zero=True)
        self.scale = scale
        self.beta = beta
        self.last_refusal = start

    @property
    def k(self) -> float:
        """Seconds from a throttling error until the rate is back at `w_max`."""
        return math.pow(self.w_max * (1 - self.beta) / self.scale, 1 / 3)

    def succeeded(self, now: float) -> float:
        """Return the new rate after a response without throttling."""
        return self.scale * math.pow(now - self.last_refusal - self.k, 3) + self.w_max

    def refused(self, now: float, rate: float) -> float:
        """Record a throttling error at the sending rate `rate` and return the reduced rate."""
        self.w_max = rate
        self.last_refusal = now
        return rate * self.beta


class RateMeter:
    """Measures responses per second, with exponential smoothing.

    Time is divided into buckets. The first response in a new bucket updates the rate with the
    responses since the last update, including itself.

    The new rate is ``smoothing * count / seconds + (1 - smoothing) * rate``, where seconds is the
    time from the start of the last update's bucket to the start of the current bucket.

    Args:
        start: Virtual time in seconds, rounded down to a whole second, at which measuring begins.
        smoothing: Weight of the newest measurement in the moving average.
        bucket: Length in seconds of the intervals in which the rate is measured.
    """

    @converts_arguments
    def __init__(
        self, start: SignedSeconds, *, smoothing: PositiveShare = 0.8, bucket: PositiveSeconds = 0.5
    ) -> None:
        self.smoothing = smoothing
        self.bucket = bucket
        self.rate = 0.0
        self._last = float(math.floor(start))
        self._count = 0

    def record(self, now: float) -> float:
        """Count a response and return the rate in responses per second."""
        begin = window_number(now, self.bucket) * self.bucket
        self._count += 1
        if begin > self._last:
            newest = self._count / (begin - self._last)
            self.rate = newest * self.smoothing + self.rate * (1 - self.smoothing)
            self._count = 0
            self._last = begin
        return self.rate


class FillingBucket:
    """A token bucket with a variable refill rate, which starts empty.

    Its capacity is the number of tokens added in one second, but at least 1.

    Args:
        now: The virtual time in seconds.
        rate: Tokens added per second.
        least: Lower bound on the rate, in attempts per second.
    """

    @converts_arguments
    def __init__(
        self, now: SignedSeconds, rate: float = 1.0, *, least: PositivePerSecond = 0.5
    ) -> None:
        self.least = least
        self.tokens = 0.0
        self._at = now
        self.rate = self.capacity = 1.0
        self.set_rate(now, rate)

    def set_rate(self, now: float, rate: float) -> None:
        """Change the rate from now on; tokens up to `now` are added at the old rate."""
        self._fill(now)
        self.rate = max(rate, self.least)
        self.capacity = max(rate, 1.0)
        self.tokens = min(self.tokens, self.capacity)

    def wait_for(self, now: float) -> float:
        """Return the seconds until a token is available at the current rate; 0 if one is."""
        if covers(self._at_time(now), 1.0):
            return 0.0
        due = now + (1.0 - self._at_time(now)) / self.rate
        return wait_until(now, due, lambda time: covers(self._at_time(time), 1.0))

    def take(self, now: float) -> None:
        """Take a token; call this only if `wait_for` returns 0."""
        self._fill(now)
        self.tokens = max(0.0, self.tokens - 1.0)

    def give_back(self, now: float) -> None:
        """Put an unused token back into the bucket."""
        self._fill(now)
        self.tokens = min(self.capacity, self.tokens + 1.0)

    def _fill(self, now: float) -> None:
        self.tokens, self._at = self._at_time(now), now

    def _at_time(self, now: float) -> float:
        return min(self.capacity, self.tokens + (now - self._at) * self.rate)


class ClientRate:
    """A client's sending rate: unlimited until the first throttling error, then adaptive.

    Each response sets the rate to the value of the CUBIC curve, capped at twice the measured rate.
    After a throttling error, the curve reduces the rate starting from the measured rate or the
    current limit, whichever is lower.

    Args:
        now: The virtual time in seconds.
        cubic: The CUBIC curve that the rate follows.
        meter: The meter that measures the response rate.
        bucket: The token bucket that attempts draw from.
    """

    @converts_arguments
    def __init__(
        self,
        now: SignedSeconds,
        *,
        cubic: CubicRate | None = None,
        meter: RateMeter | None = None,
        bucket: FillingBucket | None = None,
    ) -> None:
        self.cubic = CubicRate(now) if cubic is None else cubic
        self.meter = RateMeter(now) if meter is None else meter
        self.bucket = FillingBucket(now) if bucket is None else bucket
        self.enabled = False

    @property
    def rate(self) -> float:
        """Tokens added per second; attempts need a token only after the first throttling error."""
        return self.bucket.rate

    def answered(self, now: float, *, refused: bool) -> None:
        """Update the rate after a response; `refused` marks a throttling error."""
        measured = self.meter.record(now)
        if refused:
            sending = min(measured, self.bucket.rate) if self.enabled else measured
            rate = self.cubic.refused(now, sending)
            self.enabled = True
        else:
            rate = self.cubic.succeeded(now)
        self.bucket.set_rate(now, min(rate, 2.0 * measured))
