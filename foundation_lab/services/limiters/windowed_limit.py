"""A concurrency limit that combines the calls of a time window into one sample."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from foundation_lab.simulation.arguments import with_method
from foundation_lab.units.instants import lasts, passed
from foundation_lab.units.quantities import (
    Between0And1,
    PositiveSeconds,
    Seconds,
    Whole,
    converts_arguments,
)

if TYPE_CHECKING:
    import random

    from foundation_lab.services.limiters.limits import ConcurrencyLimit


class WindowedLimit:
    """Wraps a limit algorithm, aggregating the calls in each time window into one sample.

    The sample contains the calls' mean latency (or a percentile) and the maximum number of calls in
    flight. It is marked as dropped if any call was dropped. The initial window closes after one
    call. Each later window has a planned length: twice the shortest latency in the previous window,
    clamped between `least` and `most`. The first call that ends strictly after the planned end is
    added to the window and closes it. A window with fewer than `size` calls is discarded.

    Behaviour and defaults are those of Netflix's ``WindowedLimit``, except that Netflix truncates
    the mean to whole nanoseconds.

    Args:
        inner: The algorithm that receives the samples and sets the limit.
        least: Minimum window length in seconds.
        most: Maximum window length in seconds.
        size: Minimum number of calls in a window.
        least_rtt: Latency in seconds below which calls are ignored.
        percentile: Latency percentile to use for the sample, between 0 and 1. By default, the mean
            is used.

    Examples:
        >>> from foundation_lab import AIMDLimit, Simulation, WindowedLimit
        >>> limit, stream = WindowedLimit(AIMDLimit(100)), Simulation().stream("db")
        >>> for k in range(30):  # 30 drops in 1.5 s reduce the limit only once
        ...     limit.sample(k / 20, rtt=0.1, in_flight=80, stream=stream, dropped=True)
        >>> limit.limit
        90
    """

    @converts_arguments
    def __init__(
        self,
        inner: ConcurrencyLimit,
        *,
        least: PositiveSeconds = 1.0,
        most: PositiveSeconds = 1.0,
        size: Whole = 10,
        least_rtt: Seconds = 0.0001,
        percentile: Between0And1 | None = None,
    ) -> None:
        self.inner = with_method(
            "inner", inner, "sample", "Pass an adaptive limit, such as VegasLimit(5)."
        )
        self.least = least
        self.most = most
        self.size = size
        self.least_rtt = least_rtt
        self.percentile = percentile
        self._end = 0.0
        self._rtts: list[float] = []
        self._in_flight = 0
        self._dropped = False

    @property
    def limit(self) -> int:
        """Maximum number of concurrent calls."""
        return self.inner.limit

    def sample(
        self, now: float, rtt: float, in_flight: int, stream: random.Random, *, dropped: bool
    ) -> None:
        """Add a call to the window; pass a sample to the inner limit if the window ends."""
        if not lasts(rtt, self.least_rtt, now):
            return
        self._rtts.append(rtt)
        self._in_flight = max(self._in_flight, in_flight)
        self._dropped |= dropped
        if not passed(self._end, now):
            return
        rtts, busiest, drop = self._rtts, self._in_flight, self._dropped
        self._begin()
        self._end = now + min(max(2 * min(rtts), self.least), self.most)
        if len(rtts) >= self.size:
            self.inner.sample(now, self._tracked(rtts), busiest, stream, dropped=drop)

    # -- private -------------------------------------------------------------------------------

    def _begin(self) -> None:
        self._rtts = []
        self._in_flight = 0
        self._dropped = False

    def _tracked(self, rtts: list[float]) -> float:
        if self.percentile is None:
            return math.fsum(rtts) / len(rtts)
        return sorted(rtts)[max(1, math.floor(len(rtts) * self.percentile + 0.5)) - 1]
