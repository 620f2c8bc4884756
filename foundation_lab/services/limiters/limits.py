"""Algorithms that compute a concurrency limit from the latency of calls.

`sample` passes each finished call to the algorithm, and `limit` is the resulting limit. These
classes neither wait nor emit events.

The algorithms and their defaults are those of Netflix's concurrency-limits
(github.com/Netflix/concurrency-limits: ``AIMDLimit``, ``VegasLimit``, ``Gradient2Limit``), which
apply TCP congestion control to calls. Vegas and Gradient2 store the limit as a float; `limit` is
rounded down.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Protocol, TypeAlias

from foundation_lab.services.rate_limiter.limits import CLOSE
from foundation_lab.units.instants import exceeds
from foundation_lab.units.quantities import (
    FromOne,
    PositiveSeconds,
    PositiveShare,
    Whole,
    WholeOrZero,
    converts_arguments,
    positive,
    whole,
)

if TYPE_CHECKING:
    import random


FromHalf: TypeAlias = float
"""A number from 0.5 up to, but not including, 1."""


class ConcurrencyLimit(Protocol):
    """Interface of algorithms that adapt a concurrency limit."""

    @property
    def limit(self) -> int:
        """Maximum number of concurrent calls, 1 or more."""

    def sample(
        self, now: float, rtt: float, in_flight: int, stream: random.Random, *, dropped: bool
    ) -> None:
        """Update the limit after a call has ended.

        Args:
            now: Virtual time at the end of the call.
            rtt: Latency of the call in seconds, above 0.
            in_flight: Number of calls in flight when the call began, including itself.
            stream: Source of random numbers.
            dropped: Whether the call was rejected or timed out.
        """


class AIMDLimit:
    """AIMD: adds 1 to the limit after a success, and multiplies it by `backoff` after a drop.

    The limit grows only if at least half of it was in use.

    After a drop, the new limit is ``int(limit * backoff)``.

    Args:
        initial: Initial limit.
        least: Minimum limit.
        most: Maximum limit.
        backoff: Multiplier applied to the limit after a drop. Must be at least 0.5 and less than 1.
        timeout: Latency in seconds above which a call counts as a drop.

    Examples:
        >>> from foundation_lab import AIMDLimit, Simulation
        >>> limit = AIMDLimit(100, backoff=0.9)  # AdaptiveLimiter(sim, "db", AIMDLimit)
        >>> limit.sample(0, rtt=0.1, in_flight=80, stream=Simulation().stream("db"), dropped=True)
        >>> limit.limit
        90
    """

    @converts_arguments
    def __init__(
        self,
        initial: Whole = 20,
        *,
        least: Whole = 20,
        most: Whole = 200,
        backoff: FromHalf = 0.9,
        timeout: PositiveSeconds = 5.0,
    ) -> None:
        if not 0.5 <= backoff < 1:
            message = f"backoff={backoff!r} is invalid. Expected a number >= 0.5 and < 1."
            raise ValueError(message)
        self.least, self.most = _bounds(least, most)
        self.backoff = backoff
        self.timeout = timeout
        self.limit = initial

    def sample(
        self,
        now: float,
        rtt: float,
        in_flight: int,
        stream: random.Random,  # noqa: ARG002  (part of the interface)
        *,
        dropped: bool,
    ) -> None:
        """Update the limit after a call has ended."""
        limit = self.limit
        if dropped or exceeds(rtt, self.timeout, now):
            limit = int(limit * self.backoff)
        elif in_flight * 2 >= limit:
            limit += 1
        self.limit = min(self.most, max(self.least, limit))


class VegasLimit:
    """TCP Vegas: adjusts the limit to keep the estimated downstream queue short.

    The minimum latency observed so far serves as the no-load latency. The estimated queue length is
    ``q = ceil(limit * (1 - shortest / rtt))``. With ``L = max(1, int(log10(limit)))``, each call
    changes the limit according to the first matching rule:

    - dropped: - L
    - less than half of the limit in use: no change
    - ``q <= L``: + 6 L
    - ``q < 3 L``: + L
    - ``q > 6 L``: - L
    - otherwise: no change

    The minimum latency is remeasured after ``probe_multiplier * limit * u`` calls, where u is drawn
    between 0.5 and 1 each time. A call that sets a new minimum does not change the limit.

    The first u is drawn from the limiter's random stream on the first call, whereas Netflix's
    library draws it at construction.

    Args:
        initial: Initial limit.
        most: Maximum limit.
        smoothing: Weight of the new limit when it is averaged with the old one.
        probe_multiplier: The minimum latency is remeasured after at most
            ``probe_multiplier * limit`` calls.

    Examples:
        >>> from foundation_lab import Simulation, VegasLimit
        >>> limit, stream = VegasLimit(20), Simulation().stream("db")
        >>> for now in (0, 1):  # constant latency implies an empty queue
        ...     limit.sample(now, rtt=0.1, in_flight=20, stream=stream, dropped=False)
        >>> limit.limit
        26
    """

    @converts_arguments
    def __init__(
        self,
        initial: Whole = 20,
        *,
        most: Whole = 1000,
        smoothing: PositiveShare = 1.0,
        probe_multiplier: Whole = 30,
    ) -> None:
        self.most = most
        self.smoothing = smoothing
        self.probe_multiplier = probe_multiplier
        self.estimate = float(initial)
        self.shortest = 0.0
        self._calls = 0
        self._jitter: float | None = None

    @property
    def limit(self) -> int:
        """Maximum number of concurrent calls."""
        return int(self.estimate)

    def sample(
        self,
        now: float,
        rtt: float,
        in_flight: int,
        stream: random.Random,
        *,
        dropped: bool,
    ) -> None:
        """Update the limit after a call has ended."""
        positive("rtt", rtt)
        if self._jitter is None:
            self._jitter = 0.5 + 0.5 * stream.random()
        self._calls += 1
        if self._jitter * self.probe_multiplier * self.estimate <= self._calls:
            self._jitter = 0.5 + 0.5 * stream.random()
            self._calls = 0
            self.shortest = rtt
        elif self.shortest == 0 or exceeds(self.shortest, rtt, now):
            self.shortest = rtt
        else:
            wanted = self._wanted(rtt, in_flight, dropped=dropped)
            if wanted is not None:
                wanted = max(1.0, min(float(self.most), wanted))
                self.estimate = (1 - self.smoothing) * self.estimate + self.smoothing * wanted

    def _wanted(self, rtt: float, in_flight: int, *, dropped: bool) -> float | None:
        """Return the new estimate before smoothing; ``None`` if it does not change."""
        estimate, log = self.estimate, _log10(self.limit)
        in_line = math.ceil(estimate * (1 - self.shortest / rtt) - CLOSE)
        if dropped:
            return estimate - log
        if in_flight * 2 < estimate:
            return None
        if in_line <= log:
            return estimate + 6 * log
        if in_line < 3 * log:
            return estimate + log
        return estimate - log if in_line > 6 * log else None


class Gradient2Limit:
    """Gradient2: adjusts the limit to keep latency near its long-term average.

    The new limit is ``limit * gradient + queue_size``, smoothed and then clamped to its bounds,
    with ``gradient = max(0.5, min(1, tolerance * long / rtt))``. Here rtt is the call's latency,
    and `long` is its exponential average over `long_window` calls. If the average exceeds twice
    rtt, as after a long overload, the average is also reduced by 5%. The limit does not change if
    less than half of it was in use. Drops have no effect.

    Each call has a weight of ``2 / (long_window + 1)`` in the average, except that the first ten
    are weighted equally. The smoothed limit is ``old * (1 - smoothing) + new * smoothing``.

    Args:
        initial: Initial limit.
        least: Minimum limit.
        most: Maximum limit.
        queue_size: Amount added to the limit per call, before smoothing, while latency is stable.
        smoothing: Weight of the new limit when it is averaged with the old one.
        tolerance: Ratio of latency to its long-term average above which the limit shrinks. Must be
            at least 1.
        long_window: Number of calls in the long-term latency average.

    Examples:
        >>> from foundation_lab import Gradient2Limit, Simulation
        >>> limit, stream = Gradient2Limit(20, smoothing=1.0), Simulation().stream("db")
        >>> limit.sample(0, rtt=0.1, in_flight=20, stream=stream, dropped=False)
        >>> limit.limit  # a stable latency adds queue_size
        24
    """

    @converts_arguments
    def __init__(
        self,
        initial: Whole = 20,
        *,
        least: Whole = 20,
        most: Whole = 200,
        queue_size: WholeOrZero = 4,
        smoothing: PositiveShare = 0.2,
        tolerance: FromOne = 1.5,
        long_window: Whole = 600,
    ) -> None:
        self.least, self.most = _bounds(least, most)
        self.queue_size = queue_size
        self.smoothing = smoothing
        self.tolerance = tolerance
        self.estimate = float(initial)
        self._long = SlowAverage(long_window, 10)

    @property
    def limit(self) -> int:
        """Maximum number of concurrent calls."""
        return int(self.estimate)

    def sample(
        self,
        now: float,  # noqa: ARG002  (part of the interface)
        rtt: float,
        in_flight: int,
        stream: random.Random,  # noqa: ARG002  (part of the interface)
        *,
        dropped: bool,  # noqa: ARG002  (part of the interface)
    ) -> None:
        """Update the limit after a call has ended."""
        positive("rtt", rtt)
        usual = self._long.add(rtt)
        if usual / rtt > 2:
            self._long.value *= 0.95
        estimate = self.estimate
        if in_flight < estimate / 2:
            return
        gradient = max(0.5, min(1.0, self.tolerance * usual / rtt))
        wanted = estimate * gradient + self.queue_size
        wanted = estimate * (1 - self.smoothing) + wanted * self.smoothing
        self.estimate = max(float(self.least), min(float(self.most), wanted))


class SlowAverage:
    """Exponential average ``value * (1 - f) + sample * f`` with f = 2 / (window + 1).

    The first `warm_up` samples have equal weights.
    """

    def __init__(self, window: int, warm_up: int) -> None:
        self.value = 0.0
        self._factor = 2 / (window + 1)
        self._warm_up = warm_up
        self._count = 0
        self._sum = 0.0

    def add(self, sample: float) -> float:
        """Add a sample and return the new average."""
        if self._count < self._warm_up:
            self._count += 1
            self._sum += sample
            self.value = self._sum / self._count
        else:
            self.value = self.value * (1 - self._factor) + sample * self._factor
        return self.value


def _log10(limit: int) -> int:
    return max(1, int(math.log10(limit)))


def _bounds(least: int, most: int) -> tuple[int, int]:
    if whole("least", least) > whole("most", most):
        raise ValueError(f"least={least!r} is greater than most={most!r}. Swap the two values.")
    return least, most
