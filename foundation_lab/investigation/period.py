"""A period of a recording with the times that it is compared with, and the scale of costs."""

from __future__ import annotations

import math
from typing import Final, NamedTuple

import polars as pl

FAILURE: Final = math.log(100)
"""The cost of a failure, on the scale of the logarithm of a duration: as if 100 times as slow."""

ENOUGH_REQUESTS: Final = 300
"""The requests to one service that rule out a change: if none of them fails, fewer than 1 % do,
with a confidence of 95 % (the rule of three)."""

Spans = tuple[tuple[float, float], ...]


class Period(NamedTuple):
    """A period in seconds, and the `normal` times as starts and ends."""

    start: float
    end: float
    normal: Spans = ()

    @property
    def sides(self) -> tuple[pl.Expr, pl.Expr]:
        """Which rows belong to the period by their `time`, and which it is compared with."""
        time = pl.col("time")
        during = time.is_between(self.start, self.end)
        normal = [time.is_between(start, end, closed="left") for start, end in self.normal]
        return during, pl.any_horizontal(normal or [False]) & ~during

    @property
    def length(self) -> float:
        """Its length in seconds."""
        return self.end - self.start

    def distance_to(self, time: float) -> float:
        """Return the seconds between a time and the period, or 0 if it lies within."""
        return max(self.start - time, time - self.end, 0.0)

    def without(self, others: list[Period]) -> Spans:
        """Return the parts of this period that lie in none of the others."""
        parts, begin = [], self.start
        for other in sorted(filter(self.overlaps, others)):
            if begin < other.start:
                parts.append((begin, other.start))
            begin = max(begin, math.nextafter(other.end, math.inf))
        return (*parts, (begin, self.end)) if begin < self.end else tuple(parts)

    def overlaps(self, other: Period) -> bool:
        """Return whether two periods have some time in common."""
        return self.start <= other.end and other.start <= self.end
