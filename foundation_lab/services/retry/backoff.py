"""Backoff strategies: the delay before the next attempt.

A strategy returns the delay in seconds after failed attempt n, counted from 1. A jitter then
randomizes it.

`cap` limits the delay before the jitter, as in Brooker's formulas, the AWS SDK and gRPC, whose
±20 % can exceed the cap. `Retry(max_delay=...)` limits the delay after the jitter, as Polly's
``MaxDelay`` and resilience4j's ``ofExponentialRandomBackoff`` do.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import TYPE_CHECKING, ClassVar, Protocol, Self

import msgspec

from foundation_lab.simulation.arguments import length
from foundation_lab.units.quantities import (
    FromOne,
    PositiveSeconds,
    Seconds,
    converts_arguments,
)

if TYPE_CHECKING:
    import random


_LONGEST = 1e9
_STEEPEST = 1000.0  # 2 ** t overflows soon after
_GOLDEN = (1 + math.sqrt(5)) / 2


class Backoff(Protocol):
    """Interface of backoff strategies."""

    strategy: ClassVar[str]

    def begin(self) -> Backoff:
        """Return the strategy for one call: itself, or a new object if the strategy has state."""

    def delay(self, attempt: int, previous: float, stream: random.Random) -> float:
        """Return the delay in seconds after failed `attempt`; `previous` is the delay before it."""


class _Forgetful(msgspec.Struct, frozen=True):
    """Base class of strategies without state, which all calls can share."""

    def begin(self) -> Self:
        """Return itself."""
        return self


class Fixed(_Forgetful, frozen=True):
    """A constant delay."""

    strategy: ClassVar[str] = "fixed"

    seconds: float

    def delay(self, attempt: int, previous: float, stream: random.Random) -> float:  # noqa: ARG002
        """Return the delay in seconds."""
        return self.seconds


class Linear(_Forgetful, frozen=True):
    """``base * n``, at most `cap`."""

    strategy: ClassVar[str] = "linear"

    base: float
    cap: float = math.inf

    def delay(self, attempt: int, previous: float, stream: random.Random) -> float:  # noqa: ARG002
        """Return the delay in seconds."""
        return min(self.cap, self.base * attempt)


class Exponential(_Forgetful, frozen=True):
    """``base * factor ** (n - 1)``, at most `cap`."""

    strategy: ClassVar[str] = "exponential"

    base: float
    factor: float = 2.0
    cap: float = math.inf

    def delay(self, attempt: int, previous: float, stream: random.Random) -> float:  # noqa: ARG002
        """Return the delay in seconds."""
        if math.log(self.base) + (attempt - 1) * math.log(self.factor) > math.log(_LONGEST):
            return min(self.cap, _LONGEST)  # factor ** n would overflow
        return min(self.cap, self.base * self.factor ** (attempt - 1))


class Fibonacci(_Forgetful, frozen=True):
    """``base`` times the Fibonacci numbers 1, 1, 2, 3, 5, ..., at most `cap`."""

    strategy: ClassVar[str] = "fibonacci"

    base: float
    cap: float = math.inf

    def delay(self, attempt: int, previous: float, stream: random.Random) -> float:  # noqa: ARG002
        """Return the delay in seconds."""
        if math.log(self.base) + (attempt - 2) * math.log(_GOLDEN) > math.log(_LONGEST):
            return min(self.cap, _LONGEST)  # F(n) is at least golden ** (n - 2)
        number, following = 1, 1
        for _ in range(attempt - 1):
            number, following = following, number + following
        return min(self.cap, self.base * number)


class Decorrelated(_Forgetful, frozen=True):
    """Uniform between `base` and three times the previous delay, at most `cap`.

    Formula: "decorrelated jitter" in Brooker, "Exponential Backoff and Jitter", 2015.
    """

    strategy: ClassVar[str] = "decorrelated"

    base: float
    cap: float = math.inf

    def delay(self, attempt: int, previous: float, stream: random.Random) -> float:
        """Return the delay in seconds."""
        longest = 3 * (self.base if attempt == 1 else previous)
        spread = max(0.0, longest - self.base)  # a jitter may have shortened the previous delay
        return min(self.cap, _LONGEST, self.base + spread * stream.random())


class DecorrelatedV2(msgspec.Struct, frozen=True):
    """Random delays with a smooth distribution, at most `cap`; the first is about `median` seconds.

    Formula: ``DecorrelatedJitterBackoffV2`` of Polly.Contrib.WaitAndRetry, which Polly 8 adopted;
    see `smooth`.
    """

    strategy: ClassVar[str] = "decorrelated_v2"

    median: float
    cap: float = math.inf

    def begin(self) -> _DelaysV2:
        """Return the strategy for one call."""
        return _DelaysV2(self)

    def delay(self, attempt: int, previous: float, stream: random.Random) -> float:
        """Return the delay in seconds, calculated without the previous delays of the call."""
        return self.begin().delay(attempt, previous, stream)


class _DelaysV2:
    """The delays of one call: the differences between successive values of `smooth`."""

    strategy: ClassVar[str] = DecorrelatedV2.strategy

    def __init__(self, backoff: DecorrelatedV2) -> None:
        self._backoff = backoff
        self._reached = 0.0

    def begin(self) -> _DelaysV2:
        """Return the strategy for another call."""
        return self._backoff.begin()

    def delay(self, attempt: int, previous: float, stream: random.Random) -> float:  # noqa: ARG002
        """Return the delay in seconds."""
        t = attempt - 1 + stream.random()
        if t >= _STEEPEST:
            return min(self._backoff.cap, _LONGEST)
        last, self._reached = self._reached, smooth(t)
        step = max(0.0, self._reached - last)
        return min(self._backoff.cap, _LONGEST, step / 1.4 * self._backoff.median)


def smooth(t: float) -> float:
    """Return ``2 ** t * tanh(sqrt(4 t))``, from which `DecorrelatedV2` calculates its delays.

    The function rises from 0 and approaches 2 ** t. The delay after failed attempt n is the
    difference between its values at a random point of [n - 1, n) and at the previous point, in
    [n - 2, n - 1); the unit is the median delay divided by 1.4. The first delay starts from 0.

    >>> smooth(0.0), round(smooth(1.0), 3), round(smooth(6.0), 3)
    (0.0, 1.928, 63.993)
    """
    return float(2 ** min(t, _STEEPEST) * math.tanh(math.sqrt(4 * t)))


class Custom(_Forgetful, frozen=True):
    """The result of a function of the attempt."""

    strategy: ClassVar[str] = "custom"

    function: Callable[[int], float]

    def delay(self, attempt: int, previous: float, stream: random.Random) -> float:  # noqa: ARG002
        """Return the delay in seconds.

        Raises:
            ValueError: The function did not return a finite number from 0.
        """
        return length(f"delay after attempt {attempt}", self.function(attempt), zero=True)


@converts_arguments
def fixed_backoff(seconds: Seconds) -> Fixed:
    """Return a backoff with a constant delay.

    For comparison, the default delay is 0.5 s in resilience4j and 2 s in Polly.

    Args:
        seconds: The delay in seconds.

    Examples:
        >>> from foundation_lab import Simulation, fixed_backoff
        >>> backoff, stream = fixed_backoff(0.5), Simulation().stream("retry")
        >>> [backoff.delay(attempt, 0, stream) for attempt in (1, 2, 3)]
        [0.5, 0.5, 0.5]
    """
    return Fixed(seconds)


@converts_arguments
def linear_backoff(base: PositiveSeconds, *, cap: PositiveSeconds = math.inf) -> Linear:
    """Return a backoff of ``base, 2 base, 3 base, ...`` seconds, capped at `cap`.

    Args:
        base: The first delay in seconds.
        cap: Maximum delay in seconds before jitter. Unlimited by default.

    Examples:
        >>> from foundation_lab import Simulation, linear_backoff
        >>> backoff, stream = linear_backoff(2, cap=7), Simulation().stream("retry")
        >>> [backoff.delay(attempt, 0, stream) for attempt in (1, 2, 3, 4)]
        [2, 4, 6, 7]
    """
    return Linear(base, cap)


@converts_arguments
def exponential_backoff(
    base: PositiveSeconds, *, factor: FromOne = 2.0, cap: PositiveSeconds = math.inf
) -> Exponential:
    """Return a backoff of ``base, base factor, base factor ** 2, ...`` seconds, capped at `cap`.

    Delays from this and other growing backoffs never exceed 1e9 s.

    gRPC's example policy corresponds to ``base=0.1, cap=1``, and resilience4j's exponential
    intervals to ``base=0.5, factor=1.5``.

    Args:
        base: The first delay in seconds.
        factor: Ratio of each delay to the previous one; at least 1.
        cap: Maximum delay in seconds before jitter. Unlimited by default.

    Examples:
        >>> from foundation_lab import Simulation, exponential_backoff
        >>> backoff, stream = exponential_backoff(1.0, cap=10.0), Simulation().stream("retry")
        >>> [backoff.delay(attempt, 0, stream) for attempt in (1, 2, 3, 4, 5)]
        [1.0, 2.0, 4.0, 8.0, 10.0]
    """
    return Exponential(base, factor, cap)


@converts_arguments
def fibonacci_backoff(base: PositiveSeconds, *, cap: PositiveSeconds = math.inf) -> Fibonacci:
    """Return a backoff of ``base, base, 2 base, 3 base, 5 base, ...`` seconds, capped at `cap`.

    Args:
        base: The first delay in seconds.
        cap: Maximum delay in seconds before jitter. Unlimited by default.

    Examples:
        >>> from foundation_lab import Simulation, fibonacci_backoff
        >>> backoff, stream = fibonacci_backoff(1), Simulation().stream("retry")
        >>> [backoff.delay(attempt, 0, stream) for attempt in (1, 2, 3, 4, 5)]
        [1, 1, 2, 3, 5]
    """
    return Fibonacci(base, cap)


@converts_arguments
def decorrelated_backoff(base: PositiveSeconds, *, cap: PositiveSeconds = math.inf) -> Decorrelated:
    """Return a random backoff between `base` and three times the previous delay.

    The first delay is at most ``3 * base``. All delays are uniformly distributed.

    Source: Marc Brooker, "Exponential Backoff and Jitter", AWS Architecture Blog, 2015.

    Args:
        base: Minimum delay in seconds.
        cap: Maximum delay in seconds before jitter. Unlimited by default.

    Examples:
        >>> from foundation_lab import Simulation, decorrelated_backoff
        >>> backoff, stream = decorrelated_backoff(1), Simulation(seed=7).stream("retry")
        >>> [round(backoff.delay(2, previous=4, stream=stream), 1) for _ in range(4)]  # 1 to 12
        [8.2, 7.2, 9.9, 10.7]
    """
    return Decorrelated(base, cap)


@converts_arguments
def decorrelated_v2_backoff(
    median: PositiveSeconds, *, cap: PositiveSeconds = math.inf
) -> DecorrelatedV2:
    """Return Polly's random backoff, with a smooth distribution of delays.

    The delays are steps along the curve ``2 ** t * tanh(sqrt(4 * t))``.

    Args:
        median: Approximate median of the first delay in seconds.
        cap: Maximum delay in seconds before jitter. Unlimited by default.

    Examples:
        >>> from foundation_lab import Simulation, decorrelated_v2_backoff
        >>> backoff, stream = decorrelated_v2_backoff(1).begin(), Simulation(seed=7).stream("retry")
        >>> [round(backoff.delay(attempt, 0, stream), 1) for attempt in (1, 2, 3, 4, 5)]
        [1.0, 1.0, 2.9, 5.5, 11.4]
    """
    return DecorrelatedV2(median, cap)


def custom_backoff(function: Callable[[int], float]) -> Custom:
    """Return a backoff of ``function(n)`` seconds after failed attempt n, counted from 1.

    Examples:
        >>> from foundation_lab import Simulation, custom_backoff
        >>> backoff, stream = custom_backoff(lambda n: n**2), Simulation().stream("retry")
        >>> [backoff.delay(attempt, 0, stream) for attempt in (1, 2, 3)]
        [1, 4, 9]
    """
    if not callable(function):
        message = (
            f"function={function!r} is invalid. "
            "Pass a function that takes the attempt number and returns a delay in seconds."
        )
        raise TypeError(message)
    return Custom(function)
