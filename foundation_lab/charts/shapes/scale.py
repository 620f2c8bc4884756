"""The unit in which a shape draws values, and the limit on how much it draws."""

from __future__ import annotations

import math
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias, TypeVar

import numpy as np
import polars as pl

from foundation_lab.charts.drawing.texts import LONGEST_TITLE, shortened
from foundation_lab.units.formatting import per_text, period_of_rate, unit_of
from foundation_lab.units.values import COEFFICIENT, COUNT, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from foundation_lab.charts.drawing.marks import Values
    from foundation_lab.charts.drawing.scales import Numbers

Data: TypeAlias = "Values | pl.Series"
"""A list, an array or a column. ``None`` and NaN are gaps."""

Item = TypeVar("Item")

_WIDE_RANGE: Final = 15
"""The ratio of the largest to the smallest value from which an axis may be logarithmic. On a linear
axis, the smallest value is then within about one marker of 0."""

_FEWEST_FOR_LOGARITHMS: Final = 3
"""Two values lie at the ends of any axis, so it takes a third to show which axis suits them."""


class DisplayUnit(NamedTuple):
    """A displayed unit, and the factor that converts values to it.

    >>> scale = DisplayUnit.of(SECONDS, [0.02, None, 0.25])
    >>> scale.title("latency"), scale.at([0.25]).tolist()
    ('latency (ms)', [250.0])
    """

    symbol: str
    factor: float = 1

    @classmethod
    def of(cls, unit: str, *values: Data, in_model_time: bool = False) -> DisplayUnit:
        """Return the scale that suits the largest value. An unknown unit is displayed as it is."""
        if unit == SHARE:
            return cls("%", 100)
        if unit not in {SECONDS, PER_SECOND}:
            return cls("" if unit in {COUNT, COEFFICIENT} else unit)
        if in_model_time:
            return cls("model units" if unit == SECONDS else "per model unit")
        largest = float(np.abs(finite(*values)).max(initial=0))
        if unit == PER_SECOND:
            period = period_of_rate(largest)
            return cls(per_text(period), period.seconds)
        symbol, seconds = unit_of(largest)
        return cls(symbol, 1 / seconds)

    def at(self, values: Data) -> Numbers:
        """Return values in the displayed unit."""
        return floats(values) * self.factor

    def title(self, quantity: str) -> str:
        """Return the title of an axis."""
        name = shortened(quantity, LONGEST_TITLE)
        return f"{name} ({self.symbol})" if name and self.symbol else name or self.symbol


def floats(values: Data) -> Numbers:
    """Return numbers of any type as floats, with NaN for a gap."""
    if isinstance(values, pl.Series):
        return values.cast(pl.Float64).to_numpy()
    return np.asarray(values, dtype=np.float64)


def finite(*values: Data) -> Numbers:
    """Return all values that have a place on an axis."""
    numbers = floats(*values) if len(values) == 1 else np.concatenate([[], *map(floats, values)])
    return np.asarray(numbers[np.isfinite(numbers)])


def first(items: Sequence[Item], most: int, plural: str, notes: list[str]) -> Sequence[Item]:
    """Return the first items, and add a note if there are more."""
    if len(items) > most:
        notes.append(f"the first {most:,} of {len(items):,} {plural}")
    return items[:most]


def calls_for_logarithms(values: Iterable[float]) -> bool:
    """Return whether values span a wide range, and lie more evenly on a logarithmic axis.

    >>> [calls_for_logarithms(each) for each in ([1, 4, 16, 64], [1, 20, 40, 60], [0, 1, 10, 100])]
    [True, False, False]
    """
    ordered = sorted({value for value in values if math.isfinite(value)})
    if len(ordered) < _FEWEST_FOR_LOGARITHMS:
        return False
    if ordered[0] <= 0 or ordered[-1] < _WIDE_RANGE * ordered[0]:
        return False
    return max(gaps(ordered, is_log=True)) < max(gaps(ordered, is_log=False))


def gaps(ordered: Sequence[float], *, is_log: bool) -> list[float]:
    """Return the distances between ascending values, as fractions of the axis."""
    positions = [math.log(each) for each in ordered] if is_log else ordered
    return [(high - low) / (positions[-1] - positions[0]) for low, high in pairwise(positions)]
