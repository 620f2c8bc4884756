"""Moments of a stream of numbers: count, sum, mean, standard deviation, minimum and maximum.

Sums are exact integers in units of the smallest float, after Neal, "Fast exact summation using
small and large superaccumulators", arXiv:1505.05571 (2015). Results are therefore independent of
the order and the batches of the numbers; each is rounded once, when it is read.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final

import numpy as np

if TYPE_CHECKING:
    from foundation_lab.recording.aggregates.sketch import Floats, Ints

SCALE: Final = 1126
"""Sums are in units of 2**-SCALE, sums of squares in units of 2**(-2 SCALE)."""

_EXPONENTS: Final = 12
_MIDDLE: Final = 2 ** (_EXPONENTS - 1)
"""A key is a series number followed by a 12-bit exponent, stored with this offset."""

_DIGITS: Final = 53
"""The binary digits of a float. They are summed in parts of 18, 18 and 17 digits, so that sums of
their products are exact in 64 bits for up to 2**24 numbers."""


class Moments:
    """The moments of a series of numbers.

    Attributes:
        count: The number of values.
        low: The minimum; infinity for an empty series.
        high: The maximum; minus infinity for an empty series.
        total: The sum of the finite values, times 2**SCALE.
        squares: The sum of their squares, times 2**(2 SCALE).
    """

    __slots__ = ("count", "high", "low", "squares", "total")

    def __init__(
        self,
        count: int = 0,
        low: float = math.inf,
        high: float = -math.inf,
        total: int = 0,
        squares: int = 0,
    ) -> None:
        self.count = count
        self.low = low
        self.high = high
        self.total = total
        self.squares = squares

    @classmethod
    def of(cls, values: Floats) -> Moments:
        """Return the moments of an array, which may contain infinities but no NaN."""
        found: dict[int, Moments] = {}
        add_moments(found, np.zeros(len(values), dtype=np.int64), values)
        return found.get(0, cls())

    def merged(self, other: Moments) -> Moments:
        """Return the moments of both series together."""
        return Moments(
            self.count + other.count,
            min(self.low, other.low),
            max(self.high, other.high),
            self.total + other.total,
            self.squares + other.squares,
        )

    @property
    def sum(self) -> float:
        """The sum, rounded once: infinite or NaN with infinite values, 0 for an empty series."""
        return self._over(1)

    @property
    def mean(self) -> float | None:
        """The mean, rounded once: infinite or NaN with infinite values, ``None`` if empty."""
        return self._over(self.count) if self.count else None

    @property
    def std(self) -> float | None:
        """The sample standard deviation (divided by n - 1), exact to the last digit or the next.

        NaN with infinite values, ``None`` for fewer than two values.

        Examples:
            >>> Moments.of(np.array([1.0, 2.0, 3.0])).std
            1.0
        """
        if self.count < 2:
            return None
        if math.isinf(self.low) or math.isinf(self.high):
            return math.nan
        spread = self.count * self.squares - self.total**2
        return _root(spread, self.count * (self.count - 1) << 2 * SCALE)

    def _over(self, divisor: int) -> float:
        ends = {self.low, self.high} if self.count else set()
        infinite = [end for end in ends if math.isinf(end)]
        return sum(infinite) if infinite else _quotient(self.total, divisor << SCALE)


def add_moments(known: dict[int, Moments], series: Ints, values: Floats) -> None:
    """Add each value to the moments of its series.

    Args:
        known: The moments by series number; new series are added.
        series: The series number of each value, from 0 to below 2**51.
        values: At most 2**24 values, which may include infinities but no NaN.
    """
    fraction, exponent = np.frexp(np.where(np.isfinite(values), values, 0.0))
    keys = (series << _EXPONENTS) + (exponent + _MIDDLE)
    order = np.argsort(keys)
    keys, values = keys[order], values[order]
    starts = np.flatnonzero(np.diff(keys, prepend=-1))
    digits = np.ldexp(fraction[order], _DIGITS).astype(np.int64)
    sums, squares = _sums(digits, starts)
    rows: Any = zip(
        keys[starts].tolist(),
        np.diff(starts, append=len(keys)).tolist(),
        np.minimum.reduceat(values, starts).tolist(),
        np.maximum.reduceat(values, starts).tolist(),
        sums,
        squares,
        strict=True,
    )
    for key, count, low, high, total, square in rows:
        number, place = divmod(key, 2 * _MIDDLE)
        shift = place - _MIDDLE - _DIGITS + SCALE
        found = known.get(number)
        if found is None:
            found = known[number] = Moments()
        found.count += count
        found.low = min(found.low, low)
        found.high = max(found.high, high)
        found.total += total << shift
        found.squares += square << 2 * shift


def _sums(digits: Ints, starts: Ints) -> tuple[list[int], list[int]]:
    """Return the sums of 53-digit integers between `starts`, and the sums of their squares."""
    a, b, c = digits >> 35, digits >> 17 & 0x3FFFF, digits & 0x1FFFF

    def exact(parts: Ints) -> Any:
        return np.add.reduceat(parts, starts).astype(object)

    sums = (exact(a) << 35) + (exact(b) << 17) + exact(c)
    squares = (
        (exact(a * a) << 70)
        + (exact(a * b) << 53)
        + (exact(4 * a * c + b * b) << 34)
        + (exact(b * c) << 18)
        + exact(c * c)
    )
    return sums.tolist(), squares.tolist()


def _quotient(dividend: int, divisor: int) -> float:
    """Return a quotient, rounded once; infinity if it is too large for a float."""
    try:
        return dividend / divisor
    except OverflowError:
        return math.inf if dividend > 0 else -math.inf


def _root(dividend: int, divisor: int) -> float:
    """Return the square root of a quotient; infinity if it is too large for a float."""
    shift = (dividend.bit_length() - divisor.bit_length() - 128) // 2
    if shift < 0:
        dividend <<= -2 * shift
    else:
        divisor <<= 2 * shift
    try:
        return math.ldexp(math.isqrt(dividend // divisor), shift)
    except OverflowError:
        return math.inf
