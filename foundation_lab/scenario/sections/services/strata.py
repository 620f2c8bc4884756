"""Stratified random numbers, with which a run has the right share of slow and rare cases."""

from __future__ import annotations

from statistics import NormalDist
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    import random

_SCORE: Final = NormalDist().inv_cdf
_MARGIN: Final = 1e-6
"""Keeps a number inside its stratum, and so away from 0 and 1."""


class Strata:
    """Uniform random numbers of which each `size` have one from every stratum, in random order.

    Examples:
        >>> from foundation_lab import Simulation
        >>> strata, stream = Strata(4), Simulation(seed=1).stream("db")
        >>> sorted(int(4 * strata.share(stream)) for _ in range(8))
        [0, 0, 1, 1, 2, 2, 3, 3]
    """

    def __init__(self, size: float) -> None:
        self._size = max(round(size), 1)
        self._left = 0
        self._moved: dict[int, int] = {}  # a Fisher-Yates shuffle that stores only its swaps

    def share(self, stream: random.Random) -> float:
        """Return the next number, between 0 and 1."""
        left, moved = self._left or self._size, self._moved
        place = int(stream.random() * left)
        stratum = moved.get(place, place)
        self._left = last = left - 1
        moved[place] = moved.get(last, last)
        moved.pop(last, None)
        return (stratum + stream.uniform(_MARGIN, 1 - _MARGIN)) / self._size

    def score(self, stream: random.Random) -> float:
        """Return the next number as a standard normal score."""
        return _SCORE(self.share(stream))
