"""Other traffic like a recorded one: more or less of it, and another sample for each seed."""

from __future__ import annotations

import heapq
import math
from bisect import bisect_left
from dataclasses import dataclass
from itertools import count, islice
from typing import TYPE_CHECKING, Final

from foundation_lab.workloads.arrivals import Volume

if TYPE_CHECKING:
    import random
    from collections.abc import Iterator, Sequence

    from foundation_lab.workloads.trace_replay import Trace

    Arrival = tuple[float, int]
    """A time in seconds, and the position of the recorded request."""

NEAR_BLOCKS: Final = 5
"""How many blocks away the replacement of a block may begin, so that a daily profile remains."""

NEAR_REQUESTS: Final = 50
"""How many requests away from its original a copy may arrive."""


@dataclass
class Resampled:
    """The arrivals of a trace, bootstrapped and scaled anew in each round.

    Attributes:
        trace: The recorded arrivals.
        scale: The mean number of arrivals for each recorded one.
        block: The length of a block in seconds; ``None`` for no bootstrap.
        blocks: The stream for the bootstrap, which therefore does not depend on the scale.
        row: The position of the request for the latest time; ``None`` if it only ends a round.
    """

    trace: Trace
    scale: float
    block: float | None
    blocks: random.Random
    row: int | None = None

    @property
    def volume(self) -> Volume:
        """That of the trace, scaled."""
        rate, seconds = self.trace.volume
        return Volume(rate * self.scale, seconds)

    def times(self, stream: random.Random, start: float) -> Iterator[float]:
        """Yield the times, and set `row` for each."""
        trace, latest = self.trace, start
        for number in islice(count(), trace.rounds):
            arrivals = list(zip(trace.seconds, count()))
            if self.block is not None and trace.period:
                arrivals = bootstrapped(trace.seconds, trace.period, self.block, self.blocks)
            for second, row in scaled(arrivals, self.scale, stream):
                self.row = row
                yield (latest := max(latest, start + number * trace.period + second))
            self.row = None  # lets time pass even if a round is empty
            yield (latest := max(latest, start + (number + 1) * trace.period))


def bootstrapped(
    seconds: Sequence[float], length: float, block: float, stream: random.Random
) -> list[Arrival]:
    """Return arrivals in which each block of time is replaced by a random one nearby.

    This is the local block bootstrap of Paparoditis and Politis (2002). A block is at least one
    mean gap and at most half of the trace long.
    """
    block = min(max(block, length / len(seconds)), length / 2)
    reach, arrivals = NEAR_BLOCKS * block, []
    for number in range(math.ceil(length / block)):
        target = number * block
        size = min(block, length - target)
        source = stream.uniform(max(0.0, target - reach), min(length - size, target + reach))
        rows = range(bisect_left(seconds, source), bisect_left(seconds, source + size))
        arrivals += [(target + (seconds[row] - source), row) for row in rows]
    return arrivals


def scaled(arrivals: Sequence[Arrival], scale: float, stream: random.Random) -> Iterator[Arrival]:
    """Yield a random share of arrivals, or all of them with copies, in order of time.

    A copy falls into a random gap nearby; at the time of its original it would add a burst.
    """
    pending: list[Arrival] = []
    last = len(arrivals) - 1
    for position, (second, row) in enumerate(arrivals):
        low, high = max(0, position - NEAR_REQUESTS), min(last, position + NEAR_REQUESTS)
        while pending and pending[0] < (arrivals[low][0], 0):
            yield heapq.heappop(pending)
        if number := int(scale + stream.random()):
            heapq.heappush(pending, (second, row))
        for _ in range(number - 1):
            gap = int(stream.uniform(low, high))
            copy = stream.uniform(arrivals[gap][0], arrivals[min(gap + 1, last)][0])
            heapq.heappush(pending, (copy, row))
    yield from sorted(pending)
