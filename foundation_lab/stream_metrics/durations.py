"""Sets of durations, exact or sketched, and their means and percentiles."""

from __future__ import annotations

import math
from dataclasses import dataclass
from functools import cached_property
from itertools import accumulate, chain, pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.stream_metrics.items import Numbers

_UNDEFINED: Final = np.array([math.nan])


class Batch(NamedTuple):
    """Some durations, in any order.

    Attributes:
        values: The durations, or the rounded values of a sketch's buckets.
        counts: For a sketch, how often each value occurs.
        mean: For a sketch, the exact mean, or NaN if that is unknown.
    """

    values: Numbers
    counts: Numbers | None = None
    mean: float = math.nan

    @property
    def size(self) -> int:
        """The number of durations."""
        return len(self.values) if self.counts is None else int(self.counts.sum())

    @property
    def weights(self) -> Numbers:
        """How often each value occurs."""
        return np.ones(len(self.values), int) if self.counts is None else self.counts


@dataclass(frozen=True)
class Durations:
    """A set of durations for each row of a result. Statistics are NaN for an empty one.

    Attributes:
        rows: The batches of each row, such as one for each seed.

    >>> seeds = Batch(np.array([3.0, 1.0])), Batch(np.array([2.0, 4.0]))
    >>> Durations([seeds, ()]).quantile(0.5).tolist()
    [2.5, nan]
    """

    rows: Sequence[tuple[Batch, ...]]

    def __add__(self, other: Durations) -> Durations:
        return Durations([own + more for own, more in zip(self.rows, other.rows, strict=True)])

    @cached_property
    def size(self) -> Numbers:
        """The number of durations."""
        sizes = [0] * len(self.rows)
        for place, row in enumerate(self.rows):
            for batch in row:
                sizes[place] += batch.size
        return np.array(sizes, dtype=int)

    @property
    def mean(self) -> Numbers:
        """The arithmetic mean."""
        values, _, bounds = self._sorted
        rows = zip(self.rows, pairwise(bounds), strict=True)
        totals = [_total(row, values[first:last]) if row else 0.0 for row, (first, last) in rows]
        return np.asarray(totals / np.where(self.size, self.size, np.nan))

    def quantile(self, q: float) -> Numbers:
        """Return a quantile from 0 to 1, interpolated linearly as in NumPy and pandas."""
        firsts, spans = self._ranks
        return _interpolated(lambda ranks: self._at(firsts + ranks), q * spans)

    def count_within(self, limit: float) -> Numbers:
        """Return the number of durations that are no longer than a limit."""
        return np.array(
            [sum(each.weights[each.values <= limit].sum() for each in row) for row in self.rows]
        )

    def endless(self) -> Durations:
        """Return as many durations, each of infinite length."""
        infinity = np.array([math.inf])
        return Durations([(Batch(infinity, np.array([size]), math.inf),) for size in self.size])

    def _at(self, ranks: Numbers) -> Numbers:
        """Return the values at some ranks, which count on from each row into the next."""
        values, ends, _ = self._sorted
        return values.take(ranks if ends is None else ends.searchsorted(ranks, "right"))

    @cached_property
    def _ranks(self) -> tuple[Numbers, Numbers]:
        """The first rank of each row, and how many follow. An empty row has that of the NaN."""
        firsts = np.where(self.size, self.size.cumsum() - self.size, self.size.sum())
        return firsts, np.maximum(self.size - 1, 0)

    @cached_property
    def _sorted(self) -> _Sorted:
        batches = list(chain.from_iterable(self.rows))
        values = np.concatenate([*[batch.values for batch in batches], _UNDEFINED])
        if any(batch.counts is not None for batch in batches):
            weights = np.concatenate([batch.weights for batch in batches])
            bounds = [0, *accumulate(sum(len(each.values) for each in row) for row in self.rows)]
            for first, last in pairwise(bounds):
                order = first + values[first:last].argsort(kind="stable")
                values[first:last], weights[first:last] = values[order], weights[order]
            return _Sorted(values, weights.cumsum(), bounds)
        bounds = [0, *self.size.cumsum().tolist()]
        for first, last in pairwise(bounds):
            if last - first > 1:
                values[first:last].sort()
        return _Sorted(values, None, bounds)


class _Sorted(NamedTuple):
    """The rows of `Durations` in one array, so that one step gives a quantile of them all.

    Attributes:
        values: The values of each row in ascending order, and finally a NaN.
        ends: With sketches, the rank at which each value ends.
        bounds: The place at which each row begins in `values`, and that of the NaN.
    """

    values: Numbers
    ends: Numbers | None
    bounds: list[int]


def percentiles_of(values: Numbers, quantiles: Sequence[float]) -> list[float]:
    """Return `Durations.quantile` of one array, for each of some quantiles."""
    if not len(values):
        return [math.nan] * len(quantiles)
    positions = np.array(quantiles, dtype=float) * (len(values) - 1)
    found: list[float] = _interpolated(np.sort(values).take, positions).tolist()
    return found


def _interpolated(value_at: Callable[[Numbers], Numbers], positions: Numbers) -> Numbers:
    """Return the values at fractional ranks: rank 2.5 is halfway between those of 2 and 3."""
    ranks = positions.astype(int)
    fractions = positions - ranks
    low, high = value_at(ranks), value_at(ranks + (fractions > 0))
    with np.errstate(invalid="ignore"):
        found: Numbers = (high - low) * fractions + low
    if np.isinf(low).any():  # an infinity outweighs any neighbour, except the opposite one
        return np.where(np.isinf(low) & (low != -high), low, found)
    return found


def _total(batches: Sequence[Batch], ascending: Numbers) -> float:
    """Return the sum of a row, which does not depend on the original order of exact values."""
    sketches = [each for each in batches if each.counts is not None]
    if not sketches:
        return float(np.add.reduce(ascending))
    sketched = sum(each.mean * each.size for each in sketches if each.size)
    return sketched + sum(float(each.values.sum()) for each in batches if each.counts is None)
