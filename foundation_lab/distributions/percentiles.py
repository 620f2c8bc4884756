"""A distribution given by percentiles, as dashboards show them."""

from __future__ import annotations

import math
from bisect import bisect_left
from itertools import pairwise
from statistics import NormalDist
from typing import TYPE_CHECKING, Final

import msgspec

from foundation_lab.units.quantities import Seconds, checks_itself, converts_arguments

if TYPE_CHECKING:
    import random

LEVELS: Final = {
    f"p{n}": n / 100 for n in (1, 10, 25, 40, 50, 60, 70, 75, 80, 85, 90, 95, 98, 99)
} | {"p999": 0.999}
"""The share of the durations below each percentile."""

_NORMAL: Final = NormalDist()


class Quantiles(msgspec.Struct, frozen=True):
    """Durations whose logarithm is a piecewise linear function of a standard normal score.

    Attributes:
        scores: The scores of the given percentiles.
        values: Their values in seconds.
        largest: The upper limit in seconds.
    """

    scores: tuple[float, ...]
    values: tuple[float, ...]
    largest: float

    @property
    def mean(self) -> float:
        """The expected value in seconds, by numerical integration."""
        return math.fsum(self.at(k / 20) * _NORMAL.pdf(k / 20) for k in range(-120, 161)) / 20

    def sample(self, stream: random.Random) -> float:
        """Return one duration in seconds."""
        return self.at(stream.normalvariate(0, 1))

    def at(self, score: float) -> float:
        """Return the duration in seconds for a standard normal score."""
        scores = self.scores
        place = bisect_left(scores, score, 1, len(scores) - 1)
        low, high = self.values[place - 1], self.values[place]
        share = (score - scores[place - 1]) / (scores[place] - scores[place - 1])
        return min(low * math.pow(high / low, share) if low else high * max(share, 0), self.largest)


@converts_arguments
@checks_itself("p50")
def quantiles(
    *,
    p1: Seconds | None = None,
    p10: Seconds | None = None,
    p25: Seconds | None = None,
    p40: Seconds | None = None,
    p50: Seconds,
    p60: Seconds | None = None,
    p70: Seconds | None = None,
    p75: Seconds | None = None,
    p80: Seconds | None = None,
    p85: Seconds | None = None,
    p90: Seconds | None = None,
    p95: Seconds | None = None,
    p98: Seconds | None = None,
    p99: Seconds | None = None,
    p999: Seconds | None = None,
    largest: Seconds | None = None,
) -> Quantiles:
    """Return a distribution with the given percentiles, interpolated and extrapolated log-normally.

    Its mean is computed by integration.

    Args:
        p1: 1st percentile in seconds.
        p10: 10th percentile.
        p25: 25th percentile.
        p40: 40th percentile.
        p50: Median. If no other percentile is set, the duration is constant.
        p60: 60th percentile.
        p70: 70th percentile.
        p75: 75th percentile.
        p80: 80th percentile.
        p85: 85th percentile.
        p90: 90th percentile.
        p95: 95th percentile.
        p98: 98th percentile.
        p99: 99th percentile.
        p999: 99.9th percentile.
        largest: Upper bound. Unlimited by default.

    Raises:
        ValueError: A value is negative or not finite, or smaller than a lower percentile.

    Examples:
        >>> from foundation_lab import Simulation, quantiles
        >>> time, stream = quantiles(p50="40ms", p99="300ms"), Simulation(seed=7).stream("db")
        >>> round(time.mean, 3), [round(time.sample(stream), 2) for _ in range(4)]
        (0.058, [0.07, 0.03, 0.01, 0.12])
    """
    values = (p1, p10, p25, p40, p50, p60, p70, p75, p80, p85, p90, p95, p98, p99, p999, largest)
    given = {k: v for k, v in zip([*LEVELS, "largest"], values, strict=True) if v is not None}
    for (before, low), (key, value) in pairwise([("", 0.0), *given.items()]):
        if not low <= value < math.inf:
            raise ValueError(
                f"{key}={value!r} must be finite and at least {before and f'{before}='}{low:g}."
            )
    limit = given.pop("largest", math.inf)
    if len(given) == 1:
        given["p99"] = p50
    scores = tuple(_NORMAL.inv_cdf(LEVELS[key]) for key in given)
    return Quantiles(scores, tuple(map(float, given.values())), limit)
