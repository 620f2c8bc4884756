"""Sketches: approximate distributions in bounded memory, for quantiles within 1 %.

A sketch rounds numbers to seven significant binary digits and counts the rounded numbers. Results
have a relative error of at most 1/128 (0.8 %); numbers with fewer digits, such as integers up to
128, are exact.

This is the sketch of Masson, Rim and Lee, "DDSketch: A Fast and Fully-Mergeable Quantile Sketch
with Relative-Error Guarantees", PVLDB 12 (2019), in the variant that divides the range between two
powers of two into equal buckets. Buckets come from the bits of a number, without a logarithm, and
are the same on every machine.
"""

from __future__ import annotations

import math
from functools import cached_property
from itertools import pairwise
from typing import TYPE_CHECKING, Final, Self

import msgspec
import numpy as np

from foundation_lab.stream_metrics.durations import Batch

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from numpy.typing import NDArray

    Floats = NDArray[np.float64]
    Ints = NDArray[np.int64]

MOST: Final = 4096
"""The maximum number of buckets. They span at least 64 powers of two, that is 19 decades below the
largest number. Beyond it the lowest buckets are merged, which makes low quantiles inexact."""

_CUT: Final = 52 - 6
"""How many of the 52 stored binary digits are rounded away; the leading 1 is not stored."""

_WIDTH: Final = 18
_MIDDLE: Final = 2 ** (_WIDTH - 1)
"""A key is a series number followed by an 18-bit bucket number, stored with this offset."""


class Sketch:
    """The distribution of a series of numbers.

    Attributes:
        places: The bucket numbers in ascending order; see `places_of`.
        counts: The number of values in each bucket.
    """

    def __init__(self, places: Ints, counts: Ints) -> None:
        self.places = places
        self.counts = counts

    @classmethod
    def of(cls, values: Floats) -> Self:
        """Return the sketch of an array, which may contain infinities but no NaN."""
        return cls(*_collapsed(*np.unique(places_of(values), return_counts=True)))

    @classmethod
    def merged(cls, sketches: Iterable[Sketch]) -> Self:
        """Return the sketch of all series together, independent of their order."""
        empty = Sketch(np.empty(0, dtype=np.int64), np.empty(0, dtype=np.int64))
        parts = [empty, *sketches]
        places = np.concatenate([part.places for part in parts])
        counts = np.concatenate([part.counts for part in parts])
        order = np.argsort(places)
        starts = np.flatnonzero(np.diff(places[order], prepend=-_MIDDLE))
        counts = np.add.reduceat(counts[order], starts)
        return cls(*_collapsed(places[order][starts], counts))

    @property
    def count(self) -> int:
        """The number of values."""
        return int(self.counts.sum())

    def quantile(self, q: float) -> float:
        """Return the value at position (n - 1) q of the n sorted and rounded values.

        q is from 0 to 1. The value is interpolated as in `lab.percentiles`; it
        is NaN for an empty series.

        Examples:
            >>> Sketch.of(np.array([1.0, 2.0, 3.0, 4.0])).quantile(0.5)
            2.5
        """
        if not len(self.counts):
            return math.nan
        ends = np.cumsum(self.counts)
        position = q * (int(ends[-1]) - 1)
        ranks = (math.floor(position), math.ceil(position))
        lower, upper = numbers_at(self.places[np.searchsorted(ends, ranks, side="right")]).tolist()
        if lower == upper:
            return float(lower)
        share = position - ranks[0]
        return float(lower * (1 - share) + upper * share)


class Sketches:
    """The sketches of many series in two arrays.

    Attributes:
        keys: The series number and bucket number of each bucket as one integer, ascending.
        counts: The number of values in each bucket.
    """

    def __init__(self) -> None:
        self.keys: Ints = np.empty(0, dtype=np.int64)
        self.counts: Ints = np.empty(0, dtype=np.int64)

    def add(self, series: Ints, values: Floats) -> None:
        """Add each value to the sketch of its series; their order makes no difference.

        Args:
            series: The series number of each value, from 0 to below 2**45.
            values: The values, which may include infinities but no NaN.
        """
        keys: Ints
        keys, counts = np.unique(
            (series << _WIDTH) + (places_of(values) + _MIDDLE), return_counts=True
        )
        at: Ints = np.searchsorted(self.keys, keys)
        known = at < len(self.keys)
        known[known] = self.keys[at[known]] == keys[known]
        self.counts[at[known]] += counts[known]
        if not known.all():
            new = at[~known]
            self.keys = np.insert(self.keys, new, keys[~known])
            self.counts = np.insert(self.counts, new, counts[~known])
            self._collapse(np.unique(keys[~known] >> _WIDTH))

    def of(self, series: int) -> Sketch:
        """Return a copy of the sketch of a series, empty for an unknown one."""
        begin, end = np.searchsorted(self.keys, [series << _WIDTH, (series + 1) << _WIDTH])
        places = self.keys[begin:end] - ((series << _WIDTH) + _MIDDLE)
        return Sketch(places, self.counts[begin:end].copy())

    @property
    def bytes(self) -> int:
        """The memory of the arrays in bytes."""
        return self.keys.nbytes + self.counts.nbytes

    def _collapse(self, series: Ints) -> None:
        """Merge the lowest buckets of series that have more than `MOST`."""
        begins = np.searchsorted(self.keys, series << _WIDTH)
        leasts = np.searchsorted(self.keys, (series + 1) << _WIDTH) - MOST
        over = leasts > begins
        if not over.any():
            return
        keep = np.ones(len(self.keys), dtype=bool)
        for begin, least in zip(begins[over].tolist(), leasts[over].tolist(), strict=True):
            self.counts[least] += self.counts[begin:least].sum()
            keep[begin:least] = False
        self.keys, self.counts = self.keys[keep], self.counts[keep]


def places_of(values: Floats) -> Ints:
    """Return the bucket number of each value; the order of buckets is that of the numbers.

    Buckets are numbered consecutively. Zero has number 0, and infinity the number after the largest
    float. Below 2.2e-308 buckets are 2**-1028 apart.
    """
    bits = np.abs(values).view(np.int64)
    places = (bits + (1 << (_CUT - 1))) >> _CUT
    return np.where(values < 0, -places, places)


def numbers_at(places: Ints) -> Floats:
    """Return the rounded number of each bucket."""
    return np.copysign((np.abs(places) << _CUT).view(np.float64), places)


def _collapsed(places: Ints, counts: Ints) -> tuple[Ints, Ints]:
    extra = len(places) - MOST
    if extra <= 0:
        return places, counts
    counts[extra] += counts[:extra].sum()
    return places[extra:], counts[extra:]


class Sample(msgspec.Struct, frozen=True, omit_defaults=True, dict=True):
    """The values of one run: the buckets of their `Sketch`, and their exact extremes.

    Attributes:
        left_out: The number of further values that were NaN.
    """

    places: list[int]
    counts: list[int]
    low: float
    high: float
    left_out: int = 0

    @classmethod
    def of(cls, values: Floats) -> Self:
        """Return the sample of an array without NaN."""
        low = float(values.min(initial=math.inf))
        high = float(values.max(initial=-math.inf))
        return cls.of_sketch(Sketch.of(values), low, high)

    def batch(self, mean: float = math.nan) -> Batch:
        """Return the values as `measure` takes them, given their exact mean."""
        return Batch(*self._buckets, mean)

    @cached_property
    def _buckets(self) -> tuple[Floats, Ints]:
        values = numbers_at(np.array(self.places, dtype=np.int64)).clip(self.low, self.high)
        counts = np.array(self.counts, dtype=np.int64)
        if counts.sum() > 1:  # the extremes leave their buckets, because they are known exactly
            counts[0] -= 1
            counts[-1] -= 1
            values = np.concatenate([[self.low], values, [self.high]])
            counts = np.concatenate([[1], counts, [1]])
        return values, counts

    @classmethod
    def of_sketch(cls, sketch: Sketch, low: float, high: float) -> Self:
        """Return a sketch as a sample."""
        return cls(
            places=sketch.places.tolist(),
            counts=sketch.counts.tolist(),
            low=float(low),
            high=float(high),
        )


class SampleBatch:
    """The `Sample` of each of many short arrays, sketched in one pass and kept in a few arrays."""

    def __init__(self, arrays: Sequence[Floats]) -> None:
        values = np.concatenate([np.empty(0), *arrays])
        series = np.arange(len(arrays)).repeat([len(each) for each in arrays])
        keys, self._counts = np.unique((series << _WIDTH) + places_of(values), return_counts=True)
        self._places = (keys + _MIDDLE) % 2**_WIDTH - _MIDDLE
        self._bounds = keys.searchsorted((np.arange(len(arrays) + 1) << _WIDTH) - _MIDDLE)
        self._lows, self._highs = np.full(len(arrays), math.inf), np.full(len(arrays), -math.inf)
        np.minimum.at(self._lows, series, values)
        np.maximum.at(self._highs, series, values)

    def __getitem__(self, chosen: slice) -> list[Sample]:
        return self._every[chosen]

    @cached_property
    def _every(self) -> list[Sample]:
        spans = zip(pairwise(self._bounds.tolist()), self._lows, self._highs, strict=True)
        return [self._sample(slice(*bounds), low, high) for bounds, low, high in spans]

    def _sample(self, own: slice, low: float, high: float) -> Sample:
        buckets = _collapsed(self._places[own], self._counts[own].copy())
        return Sample.of_sketch(Sketch(*buckets), low, high)
