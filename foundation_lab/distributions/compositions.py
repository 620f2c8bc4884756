"""Distributions composed of others, and distributions of samples."""

from __future__ import annotations

import math
from bisect import bisect_right
from itertools import accumulate
from typing import TYPE_CHECKING

import msgspec

from foundation_lab.distributions.distribution import (
    Distribution,
    as_distribution,
    exponential,
)
from foundation_lab.units.quantities import (
    Duration,
    NonEmpty,
    NotNegative,
    PositiveSeconds,
    Seconds,
    converts_arguments,
    positive,
)

if TYPE_CHECKING:
    import random
    from collections.abc import Sequence


class Mixture(msgspec.Struct, frozen=True):
    """A mixture of distributions.

    Attributes:
        parts: The distributions.
        bounds: Their cumulative probabilities, up to 1.
    """

    parts: tuple[Distribution, ...]
    bounds: tuple[float, ...]

    @property
    def mean(self) -> float:
        """The expected value in seconds."""
        before = (0.0, *self.bounds)
        chances = [b - a for a, b in zip(before, self.bounds, strict=False)]
        return math.fsum(c * part.mean for c, part in zip(chances, self.parts, strict=True))

    def sample(self, stream: random.Random) -> float:
        """Return one duration in seconds."""
        return self.parts[bisect_right(self.bounds, stream.random())].sample(stream)


class Shifted(msgspec.Struct, frozen=True):
    """A constant offset plus another distribution.

    Attributes:
        offset: The offset in seconds.
        rest: The other distribution.
    """

    offset: float
    rest: Distribution

    @property
    def mean(self) -> float:
        """The expected value in seconds."""
        return self.offset + self.rest.mean

    def sample(self, stream: random.Random) -> float:
        """Return one duration in seconds."""
        return self.offset + self.rest.sample(stream)


class Triangular(msgspec.Struct, frozen=True):
    """The triangular distribution from `low` to `high` with its peak at `mode`."""

    low: float
    mode: float
    high: float

    @property
    def mean(self) -> float:
        """The expected value in seconds."""
        return (self.low + self.mode + self.high) / 3

    def sample(self, stream: random.Random) -> float:
        """Return one duration in seconds."""
        chance, width = stream.random(), self.high - self.low
        rising = self.mode - self.low
        if chance * width < rising:
            return self.low + math.sqrt(chance * width * rising)
        return self.high - math.sqrt((1 - chance) * width * (self.high - self.mode))


class Empirical(msgspec.Struct, frozen=True):
    """The distribution of a sample.

    Attributes:
        values: The sample in seconds, sorted.
        interpolate: Whether quantiles are interpolated linearly between neighbouring values;
            otherwise only the values themselves are drawn.
    """

    values: tuple[float, ...]
    interpolate: bool = False

    @property
    def mean(self) -> float:
        """The expected value in seconds."""
        total = math.fsum(self.values)
        if not self.interpolate:
            return total / len(self.values)
        return (total - (self.values[0] + self.values[-1]) / 2) / (len(self.values) - 1)

    def sample(self, stream: random.Random) -> float:
        """Return one duration in seconds."""
        if not self.interpolate:
            return self.values[int(stream.random() * len(self.values))]
        place = stream.random() * (len(self.values) - 1)
        below = int(place)
        low, high = self.values[below], self.values[below + 1]
        return low + (place - below) * (high - low)


@converts_arguments
def mixture(parts: NonEmpty[tuple[NotNegative, Duration]]) -> Mixture:
    """Return a weighted mixture of distributions.

    Args:
        parts: Rows of [weight, seconds or distribution]; the weights are relative probabilities.

    Raises:
        ValueError: There are no parts, a weight is negative or not finite, or all weights are 0.

    Examples:
        >>> from foundation_lab import Simulation, mixture, uniform
        >>> time, stream = mixture([(9, 0.01), (1, uniform(1, 2))]), Simulation(seed=7).stream("db")
        >>> round(time.mean, 3), [round(time.sample(stream), 2) for _ in range(4)]
        (0.159, [0.01, 1.77, 0.01, 0.01])
    """
    try:
        weights = [weight for weight, _ in parts]
        wrong = [weight for weight in weights if not (math.isfinite(weight) and weight >= 0)]
    except TypeError:
        raise TypeError(
            f"parts={parts!r} is invalid. Pass a list of (weight, duration) pairs, "
            "such as [(0.9, exponential(0.02)), (0.1, exponential(1))]."
        ) from None
    if wrong:
        raise ValueError(f"parts must have finite, non-negative weights, got {wrong!r}.")
    if not any(weights):
        raise ValueError("parts: all weights are 0. At least one must be positive.")
    kept = [(weight, as_distribution(part)) for weight, part in parts if weight]
    total = math.fsum(weights)
    sums = [*accumulate(weight / total for weight, _ in kept)]
    return Mixture(tuple(part for _, part in kept), (*sums[:-1], 1.0))


@converts_arguments
def hyperexponential(parts: NonEmpty[tuple[NotNegative, PositiveSeconds]]) -> Mixture:
    """Return a mixture of exponential distributions, which varies more than a single one.

    Args:
        parts: Rows of [weight, mean in seconds]; the weights are relative probabilities.

    Raises:
        ValueError: There are no parts, or a number is out of range.

    Examples:
        >>> from foundation_lab import Simulation, hyperexponential
        >>> time, stream = hyperexponential([(9, 0.1), (1, 2)]), Simulation(seed=7).stream("db")
        >>> round(time.mean, 3), [round(time.sample(stream), 2) for _ in range(4)]
        (0.29, [0.7, 0.03, 0.02, 0.18])
    """
    return mixture([(weight, exponential(mean)) for weight, mean in parts])


@converts_arguments
def shifted(offset: Seconds, rest: Duration) -> Shifted:
    """Return the sum of a fixed time and another duration.

    Args:
        offset: Fixed time in seconds.
        rest: Duration to add: a number of seconds or a distribution.

    Raises:
        ValueError: The offset is negative or not finite.

    Examples:
        >>> from foundation_lab import Simulation, exponential, shifted
        >>> time, stream = shifted(0.1, exponential(0.05)), Simulation(seed=7).stream("db")
        >>> round(time.mean, 3), [round(time.sample(stream), 2) for _ in range(4)]
        (0.15, [0.11, 0.45, 0.17, 0.11])
    """
    return Shifted(float(offset), as_distribution(rest, "rest"))


@converts_arguments
def triangular(low: Seconds, mode: Seconds, high: Seconds) -> Triangular:
    """Return the triangular distribution between two limits.

    Args:
        low: Minimum in seconds.
        mode: Most likely duration in seconds.
        high: Maximum in seconds.

    Raises:
        ValueError: A number is negative or not finite, or the numbers are not in this order.

    Examples:
        >>> from foundation_lab import Simulation, triangular
        >>> time, stream = triangular(low=0.1, mode=0.2, high=0.6), Simulation(seed=7).stream("db")
        >>> round(time.mean, 3), [round(time.sample(stream), 2) for _ in range(4)]
        (0.3, [0.21, 0.59, 0.38, 0.21])
    """
    if not 0 <= low <= mode <= high < math.inf:
        raise ValueError(
            f"low={low!r}, mode={mode!r}, high={high!r} must be finite and satisfy 0 <= low <= "
            "mode <= high."
        )
    return Triangular(float(low), float(mode), float(high))


@converts_arguments
def empirical(values: Sequence[Seconds], *, interpolate: bool = False) -> Empirical:
    """Return the distribution of a sample of durations in seconds, in any order.

    With `interpolate`, quantiles are linearly interpolated between the values.

    Args:
        values: The sample.
        interpolate: Whether to interpolate between sample values.

    Raises:
        ValueError: The sample is empty or has too few values to interpolate (2), or a value is
            negative or not finite.

    Examples:
        >>> from foundation_lab import Simulation, empirical
        >>> time, stream = empirical([0.1, 0.2, 0.9]), Simulation(seed=7).stream("db")
        >>> round(time.mean, 3), [round(time.sample(stream), 2) for _ in range(4)]
        (0.4, [0.1, 0.9, 0.9, 0.1])
    """
    least = 2 if interpolate else 1
    if len(values) < least:
        raise ValueError(f"values must contain {least} or more samples, got {len(values)}.")
    return Empirical(
        tuple(sorted(float(positive("value", v, zero=True)) for v in values)), interpolate
    )
