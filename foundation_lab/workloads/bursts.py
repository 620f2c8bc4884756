"""Bursty arrivals: Poisson processes that switch between rates, and resampled gaps."""

from __future__ import annotations

import math
from itertools import cycle, pairwise
from typing import TYPE_CHECKING

import msgspec

from foundation_lab.distributions.distribution import Distribution, as_distribution, exponential
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import (
    NonEmpty,
    PerSecond,
    PositiveDuration,
    PositivePerSecond,
    Seconds,
    SignedSeconds,
    Whole,
    converts_arguments,
    positive,
)
from foundation_lab.workloads.arrivals import Volume, require_rates

if TYPE_CHECKING:
    import random
    from collections.abc import Iterator, Sequence


class Switching(msgspec.Struct, frozen=True):
    """A Poisson process that cycles through several rates.

    With exponential stays it is a Markov-modulated Poisson process (MMPP) with cyclic states; with
    two states, the MMPP(2). When the rate changes, the rest of the gap is drawn again, which is
    exact because exponential gaps are memoryless. Source: Fischer and Meier-Hellstern, "The
    Markov-modulated Poisson process (MMPP) cookbook", Performance Evaluation 18 (1993).

    Attributes:
        rates: Arrivals per second in each state, 0 or more.
        stays: Distribution of the time in each state.
    """

    rates: tuple[float, ...]
    stays: tuple[Distribution, ...]

    @property
    def mean_rate(self) -> float:
        """Mean number of arrivals per second in the long run."""
        means = [stay.mean for stay in self.stays]
        sums = [rate * mean for rate, mean in zip(self.rates, means, strict=True)]
        return math.fsum(sums) / math.fsum(means)

    @property
    def volume(self) -> Volume:
        """The mean rate, for ever."""
        return Volume(self.mean_rate)

    def times(self, stream: random.Random, start: float) -> Iterator[float]:
        """Yield arrival times, beginning with a new stay in the first state."""
        time, states = start, list(zip(self.rates, self.stays, strict=True))
        longest = max((stay.mean for rate, stay in states if rate), default=0.0)
        for rate, stay in cycle(states):
            if reached(time + longest, time):
                return  # no state with arrivals lasts, so the search for the next would never end
            end = time + stay.sample(stream)
            while rate:
                time -= math.log(1.0 - stream.random()) / rate
                if reached(end, time):
                    break
                yield time
            time = end


class Bootstrap(msgspec.Struct, frozen=True):
    """Arrivals whose inter-arrival times are resampled, individually or in blocks.

    Blocks preserve the clustering of short gaps. Each starts at a random position of the sample, as
    in the moving-block bootstrap (Kuensch, "The jackknife and the bootstrap for general stationary
    observations", Annals of Statistics 17, 1989).

    Attributes:
        gaps: The sample in seconds, in its original order.
        block: Number of gaps in a block.
    """

    gaps: tuple[float, ...]
    block: int = 1

    @property
    def volume(self) -> Volume:
        """The mean rate of the sample, for ever."""
        return Volume(len(self.gaps) / sum(self.gaps))

    def times(self, stream: random.Random, start: float) -> Iterator[float]:
        """Yield arrival times, endlessly."""
        time, places = start, len(self.gaps) - self.block + 1
        while True:
            begin = int(stream.random() * places)
            for gap in self.gaps[begin : begin + self.block]:
                time += gap
                yield time


@converts_arguments
def on_off(rate: PositivePerSecond, on: PositiveDuration, off: PositiveDuration) -> Switching:
    """Return bursts of Poisson arrivals with idle gaps. The first burst starts immediately.

    Args:
        rate: Arrivals per second during a burst.
        on: Burst duration in seconds, as a distribution or as the mean of an exponential
            distribution.
        off: Seconds between bursts, as a distribution or as the mean of an exponential
            distribution.

    Raises:
        ValueError: A number is out of range.

    Examples:
        >>> from foundation_lab import Simulation, Workload, constant, on_off
        >>> sim = Simulation(seed=1)
        >>> web = Workload(sim, "web", on_off(5, on=constant(20), off=constant(20)), lambda: None)
        >>> sim.run(until=60)
        >>> times = sim.recording.frame("request.started")["time"]
        >>> [times.is_between(begin, begin + 20).sum() for begin in (0, 20, 40)]
        [94, 0, 103]
    """
    return switching([rate, 0.0], [_stay("on", on), _stay("off", off)])


@converts_arguments
def switching(rates: NonEmpty[PerSecond], stays: NonEmpty[PositiveDuration]) -> Switching:
    """Return Poisson arrivals that cycle through several rates.

    With exponential `stays`, this is a Markov-modulated Poisson process (MMPP).

    Args:
        rates: Arrivals per second in each state. At least one rate must be positive.
        stays: Seconds spent in each state, as a distribution or as the mean of an exponential
            distribution.

    Raises:
        ValueError: A number is out of range, or `stays` and `rates` differ in length.

    Examples:
        >>> from foundation_lab import Simulation, Workload, constant, switching
        >>> sim = Simulation(seed=1)
        >>> arrivals = switching([1, 10], stays=[constant(40), constant(20)])
        >>> web = Workload(sim, "web", arrivals, lambda: None)
        >>> sim.run(until=60)
        >>> times = sim.recording.frame("request.started")["time"]
        >>> [times.is_between(begin, begin + 20).sum() for begin in (0, 20, 40)]
        [14, 26, 203]
    """
    if len(rates) != len(stays):
        raise ValueError(
            f"Got {len(stays)} stays for {len(rates)} rates. Both lists must have the same length."
        )
    require_rates(rates)
    made = tuple(_stay("stays", stay) for stay in stays)
    if not any(stay.mean > 0 for stay in made):
        raise ValueError("All durations are 0 s. At least one must be positive.")
    return Switching(tuple(map(float, rates)), made)


def _stay(name: str, stay: float | Distribution) -> Distribution:
    """Return the distribution of a stay; a number is the mean of an exponential one."""
    if isinstance(stay, int | float):
        return exponential(positive(name, stay))
    return as_distribution(stay, name)


@converts_arguments
def bootstrap_arrivals(
    *,
    gaps: Sequence[Seconds] | None = None,
    times: Sequence[SignedSeconds] | None = None,
    block: Whole = 1,
) -> Bootstrap:
    """Return arrivals whose inter-arrival times are resampled from observed data.

    Drawing blocks of consecutive gaps preserves the bursts in the sample.

    Args:
        gaps: Seconds between successive arrivals, in order.
        times: Two or more arrival times in order, instead of `gaps`.
        block: Number of consecutive gaps that are drawn together. With 1, each is drawn
            independently.

    Raises:
        ValueError: Both or neither of `gaps` and `times` are passed; the sample is empty, has a
            negative gap or has only gaps of 0; or the block is longer than the sample.

    Examples:
        >>> from foundation_lab import Simulation, bootstrap_arrivals
        >>> times = bootstrap_arrivals(gaps=[1, 1, 10]).times(Simulation(seed=1).stream("web"), 0)
        >>> [next(times) for _ in range(6)]
        [10.0, 11.0, 12.0, 13.0, 14.0, 15.0]
    """
    if (gaps is None) == (times is None):
        raise ValueError("Specify exactly one of gaps or times.")
    if gaps is None:
        gaps = [b - a for a, b in pairwise(times or ())]
        if any(gap < 0 for gap in gaps):
            raise ValueError("The arrival times are not in ascending order. Sort them first.")
    wrong = [gap for gap in gaps if not (math.isfinite(gap) and gap >= 0)]
    if wrong:
        raise ValueError(f"gaps must be finite and non-negative, got {wrong[:3]!r}.")
    if not any(gaps):
        raise ValueError("The sample has no positive gaps between arrivals. Use a larger sample.")
    if block > len(gaps):
        message = (
            f"The block size ({block}) exceeds the number of gaps in the sample ({len(gaps)})."
        )
        raise ValueError(f"{message} Use a smaller block.")
    return Bootstrap(tuple(map(float, gaps)), block)
