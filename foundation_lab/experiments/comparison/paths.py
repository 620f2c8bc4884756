"""Values as SVG paths, on a vertical scale that is the same for all settings."""

from __future__ import annotations

import math
from itertools import groupby, pairwise
from typing import TYPE_CHECKING, Final, Literal, TypeAlias

from foundation_lab.reporting.units import nice_width
from foundation_lab.reporting.views.drawing import safe, scale

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

Point: TypeAlias = tuple[float, float | None]
"""A horizontal position, and a value or ``None`` for a gap."""

Kind: TypeAlias = Literal["shares", "rates", "any"]

_MARGIN: Final = 6
"""The room above and below a scale in percent of a panel, so that dots and labels fit."""

_MOST_STEPS: Final = 4
"""The steps between labels that fit into a small panel."""

_DIGITS: Final = 6
"""The decimals of a number of steps that count, so that a rounding error adds no step."""

_LOGARITHMIC_FROM: Final = 30
"""The ratio of the largest to the smallest value from which a linear scale hides the small ones."""

_LARGEST: Final = 1e300
"""Larger values are not drawn, because round ends beyond them would not be floats."""

_LEAST_SHARES: Final = 0.01
"""The least extent of a scale of shares, so that a few failures do not look like an outage."""


class Scale:
    """A vertical scale between round values.

    Args:
        values: All values that are drawn on it.
        text: Returns a value with its unit.
        kind: ``shares`` need not begin at 0; ``rates`` do; ``any`` is logarithmic if the values
            differ greatly and none is negative. Then 0 has a step of its own below the others.
    """

    def __init__(
        self, values: Iterable[float | None], text: Callable[[float], str], kind: Kind = "any"
    ) -> None:
        known = [value for value in values if value is not None and _is_known(value)]
        low, high = min(known, default=0.0), max(known, default=0.0)
        least_positive = min((value for value in known if value > 0), default=math.inf)
        self._text = text
        self._is_logarithmic = (
            kind == "any" and low >= 0 and high >= _LOGARITHMIC_FROM * least_positive
        )
        if self._is_logarithmic:
            self._low, self._high, self._ticks = _powers(least_positive, high, with_zero=low == 0)
        elif kind == "shares":
            low, high = max(min(low, high - _LEAST_SHARES), 0), max(high, _LEAST_SHARES)
            self._low, self._high, self._ticks = _multiples(low, high)
        else:
            self._low, self._high, self._ticks = _multiples(min(low, 0), max(high, 0))

    def html(self) -> str:
        """Return the labels."""
        return scale((100 - self._y(value), safe(self._text(value))) for value in self._ticks)

    def line(self, points: Iterable[Point]) -> str:
        """Return a path through points; a point between two gaps becomes a dot."""
        path = ""
        for is_known, part in groupby(points, key=lambda point: _is_known(point[1])):
            if is_known:
                corners = _corners([(x, self._y(value)) for x, value in part if value is not None])
                path += _through(corners)
        return path

    def dots(self, points: Iterable[Point]) -> str:
        """Return a path that round line ends show as a dot for each point."""
        return "".join(self.line([point]) for point in points)

    def whiskers(self, intervals: Iterable[tuple[float, float | None, float | None]]) -> str:
        """Return a vertical line from the low to the high value at each position."""
        return "".join(
            self.line([(x, low), (x, high)])
            for x, low, high in intervals
            if _is_known(low) and _is_known(high)
        )

    def _y(self, value: float) -> int:
        """Return the distance from the top in percent; a value beyond the panel is at its edge."""
        if self._is_logarithmic:
            value = max(math.log10(value), self._low) if value > 0 else self._low
        share = (value - self._low) / (self._high - self._low)
        y = 100 - _MARGIN - share * (100 - 2 * _MARGIN)
        return round(min(max(y, 0), 100))


def _multiples(low: float, high: float) -> tuple[float, float, list[float]]:
    """Return the ends and the labelled values of a linear scale."""
    step = nice_width(high - low, _MOST_STEPS - 1)  # round ends may add a step
    first = math.floor(round(low / step, _DIGITS))
    last = max(math.ceil(round(high / step, _DIGITS)), first + 1)
    return first * step, last * step, [number * step for number in range(first, last + 1)]


def _powers(low: float, high: float, *, with_zero: bool) -> tuple[float, float, list[float]]:
    """Return the exponents at the ends of a logarithmic scale, and its labelled values."""
    first, last = math.floor(math.log10(low)), math.ceil(math.log10(high))
    if with_zero:
        first = max(first, last - _MOST_STEPS + 1)
        return first - 1, last, [0.0, *(10.0**power for power in range(first, last + 1))]
    decades = math.ceil((last - first) / _MOST_STEPS)
    return first, last, [10.0**power for power in range(first, last + 1, decades)]


def _is_known(value: float | None) -> bool:
    return value is not None and abs(value) < _LARGEST


def _through(points: list[tuple[float, int]]) -> str:
    """Return a path in relative steps, which are shorter to write than positions."""
    steps = " ".join(
        f"{x - from_x:.4g} {y - from_y}" for (from_x, from_y), (x, y) in pairwise(points)
    )
    x, y = points[0]
    return f"M{x:.4g} {y}l{steps or '0 0'}".replace(" -", "-")


def _corners(points: list[tuple[float, int]]) -> list[tuple[float, int]]:
    """Return the points without those in the middle of a horizontal line."""
    corners = []
    for _, level in groupby(points, key=lambda point: point[1]):
        first, *others = level
        corners += [first, *others[-1:]]
    return corners
