"""Compact SVG paths on a shared vertical scale, for pages that embed every setting of a sweep."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Sequence
from itertools import groupby, pairwise
from typing import Final, Literal, TypeAlias

import numpy as np

from foundation_lab.charts.drawing.scales import Scale, Tick, multiples, round_step
from foundation_lab.charts.svg.panels import y_axis
from foundation_lab.units.formatting import nice_width

Point: TypeAlias = tuple[float, float | None]
"""A horizontal position, and a value or ``None`` for a gap."""

Kind: TypeAlias = Literal["shares", "rates", "any"]

_MARGIN: Final = 0.06
"""The room above and below a scale as a share of a panel, so that dots and labels fit."""

_MOST_STEPS: Final = 4
"""The steps between labels that fit into a small panel."""

_LOGARITHMIC_FROM: Final = 30
"""The ratio of the largest to the smallest value from which a linear scale hides the small ones."""

_LARGEST: Final = 1e300
"""Larger values are not drawn, because round ends beyond them would not be floats."""

_LEAST_SHARES: Final = 0.01
"""The least extent of a scale of shares, so that a few failures do not look like an outage."""


class Paths:
    """Draws values on a vertical scale between round values.

    Args:
        values: All values that are drawn on it.
        text: Returns a value with its unit.
        kind: ``shares`` need not begin at 0; ``rates`` do; ``any`` is logarithmic if the values
            differ greatly and none is negative. Then 0 has a step of its own below the others.
        is_time: Whether a linear scale of seconds is labelled at round minutes, hours or days.

    Attributes:
        axis: The HTML of the labels.
    """

    def __init__(
        self,
        values: Iterable[float | None],
        text: Callable[[float], str],
        kind: Kind = "any",
        *,
        is_time: bool = False,
    ) -> None:
        known = [value for value in values if value is not None and _is_known(value)]
        low, high = min(known, default=0.0), max(known, default=0.0)
        least_positive = min((value for value in known if value > 0), default=math.inf)
        is_wide = low >= 0 and high >= _LOGARITHMIC_FROM * least_positive
        if kind == "any" and is_wide:
            self._scale, labelled = _logarithmic(least_positive, high, with_zero=low == 0)
        elif kind == "shares":
            bottom = max(min(low, high - _LEAST_SHARES), 0)
            self._scale, labelled = _linear(bottom, max(high, _LEAST_SHARES))
        else:
            self._scale, labelled = _linear(min(low, 0), max(high, 0), is_time=is_time)
        heights = zip(self._heights(labelled), labelled, strict=True)
        self.axis = y_axis([Tick(height / 100, text(value)) for height, value in heights])

    def line(self, points: Iterable[Point]) -> str:
        """Return a path through points; a point between two gaps becomes a dot."""
        path = ""
        for is_known, part in groupby(points, key=lambda point: _is_known(point[1])):
            if is_known:
                xs, values = zip(*part, strict=True)
                ys = [100 - height for height in self._heights(values)]
                path += _through(_corners(list(zip(xs, ys, strict=True))))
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

    def _heights(self, values: Sequence[float]) -> list[int]:
        """Return the percent above the bottom; a value beyond the panel is at its edge."""
        shares = self._scale.shares(np.array(values))
        if self._scale.axis.scale == "log":
            shares = np.nan_to_num(shares).clip(0)
        in_panel = _MARGIN + shares * (1 - 2 * _MARGIN)
        return [round(100 * share) for share in in_panel.clip(0, 1).tolist()]


def _linear(low: float, high: float, *, is_time: bool = False) -> tuple[Scale, list[float]]:
    """Return a linear scale and its labelled values."""
    step_for = round_step if is_time else nice_width
    step = step_for(high - low, _MOST_STEPS - 1)  # round ends may add a step
    labelled = multiples(low, max(high, low + step), step, outward=True)
    return Scale.between(labelled[0], labelled[-1]), labelled


def _logarithmic(low: float, high: float, *, with_zero: bool) -> tuple[Scale, list[float]]:
    """Return a logarithmic scale and its labelled values."""
    first, last = math.floor(math.log10(low)), math.ceil(math.log10(high))
    if with_zero:
        first = max(first - 1, last - _MOST_STEPS)
    decades = math.ceil((last - first) / _MOST_STEPS)
    powers = [10.0**power for power in range(first, last + 1, decades)]
    return Scale.between(powers[0], 10.0**last, "log"), [0.0, *powers[1:]] if with_zero else powers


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
