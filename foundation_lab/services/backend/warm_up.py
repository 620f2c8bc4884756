"""The warm-up of a service: longer service times after its start."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from foundation_lab.units.quantities import Seconds, convert_fields, positive

if TYPE_CHECKING:
    import random

    from foundation_lab.distributions.distribution import Distribution
    from foundation_lab.simulation.environment import Environment


class WarmUp(msgspec.Struct, frozen=True):
    """A warm-up period, during which a newly started service is slower.

    Each request is slowed by the factor in effect when its work starts. A restart triggers a new
    warm-up, but an outage does not.

    Attributes:
        seconds: Duration of the warm-up in seconds.
        factor: Initial service time multiplier, which decreases linearly to 1.

    Examples:
        >>> from foundation_lab import WarmUp
        >>> warm_up = WarmUp(seconds=60, factor=5)  # Backend(..., warm_up=warm_up)
        >>> [warm_up.factor_at(age) for age in (0, 30, 60)]
        [5.0, 3.0, 1.0]
    """

    seconds: Seconds
    factor: float

    def __post_init__(self) -> None:
        """Raise `ValueError` unless both numbers are finite and above 0."""
        convert_fields(self)
        positive("seconds", self.seconds)
        positive("factor", self.factor)

    def factor_at(self, age: float) -> float:
        """Return the factor on service times `age` seconds after the start."""
        return 1.0 + (self.factor - 1.0) * max(0.0, 1.0 - age / self.seconds)


class Warming:
    """A distribution of service times that are longer than `times` during the warm-up."""

    def __init__(self, times: Distribution, warm_up: WarmUp, clock: Environment) -> None:
        self.times = times
        self.warm_up = warm_up
        self._clock = clock
        self.start()

    @property
    def mean(self) -> float:
        """The expected value in seconds after the warm-up."""
        return self.times.mean

    def start(self) -> None:
        """Start the warm-up at the current time."""
        self._started = self._clock.now

    def sample(self, stream: random.Random) -> float:
        """Return one duration in seconds."""
        age = self._clock.now - self._started
        return self.times.sample(stream) * self.warm_up.factor_at(age)
