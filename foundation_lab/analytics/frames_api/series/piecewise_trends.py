"""Changes in a series that drifts: where its course bends or jumps.

A search for constant levels cuts a drift into stairs, although nothing happens at their steps. Such
stairs are recognised, and that stretch is divided into straight lines instead.
"""

from __future__ import annotations

import math
from itertools import pairwise
from typing import Final

import numpy as np

from foundation_lab.analytics.stats.autocorrelation import correlation_within, first_order_inflation
from foundation_lab.analytics.stats.floats import Numbers, magnitude
from foundation_lab.analytics.stats.segmentation import noise

_MOST_PLACES: Final = 200
"""The places that the search for lines tries, at a cost that grows with their square. Each bend is
then moved to the best place nearby."""

_SELECTION_GAIN: Final = 8.0
"""The variances of noise that a step gains on a noisy ramp, only because its place is chosen.

The first step is not charged with it, so that a single weak step stays a step.
"""

_ROUNDING: Final = 1e-12
"""The share of a variance that running sums cannot resolve."""


def replace_stairs(values: Numbers, steps: list[int], least: int, strictness: float) -> list[int]:
    """Return the steps, with bends and jumps in place of those that are stairs on a drift."""
    if not steps:
        return []
    bounds = [0, *steps, len(values)]
    threshold, least_noise = strictness * math.log(len(values)), noise(values)
    sudden = [
        step
        for begin, step, end in zip(bounds, steps, bounds[2:], strict=False)
        if _step_score(values[begin:end], step - begin, least_noise) > threshold
    ]
    changes = list(sudden)
    for begin, end in pairwise([0, *sudden, len(values)]):
        stretch = values[begin:end] / magnitude(values[begin:end])
        inner = [step - begin for step in steps if begin < step < end]
        if inner and _are_stairs(stretch, inner):
            inner = _find_bends(stretch, least, strictness)
        changes += [begin + change for change in inner]
    return sorted(changes)


# -- private ---------------------------------------------------------------------------------------


def _step_score(values: Numbers, step: int, least_noise: float) -> float:
    """Return how much better than a parabola a step fits, in long-run variances of the noise."""
    scale = magnitude(values)  # of this stretch: a huge value elsewhere would round it to 0
    values, least_variance = values / scale, (least_noise / scale) ** 2
    residuals = np.concatenate([part - part.mean() for part in np.split(values, [step])])
    variance = max(float(residuals.var()), least_variance, _ROUNDING * float(values.var()))
    correlation = max(correlation_within(residuals, parts=2), 0.0)
    long_run_variance = variance * first_order_inflation(correlation)
    gain = _around_curve(values, degree=2) - float(residuals @ residuals)
    return gain / long_run_variance


def _are_stairs(values: Numbers, steps: list[int]) -> bool:
    """Return whether ramps between the levels fit better than steps do.

    Each ramp is centred on its step, and reaches to the middle of the shorter part.
    """
    parts = np.split(values, steps)
    corners, heights = [], []
    for step, (before, after) in zip(steps, pairwise(parts), strict=True):
        reach = min(len(before), len(after)) / 2
        centre = step - 0.5  # between the last value of one part and the first of the next
        corners += [centre - reach, centre + reach]
        heights += [before.mean(), after.mean()]
    ramps = np.interp(np.arange(len(values)), corners, heights)
    around_ramps = float(np.sum((values - ramps) ** 2))
    around_levels = float(sum(len(part) * part.var() for part in parts))
    by_selection = _SELECTION_GAIN * (len(steps) - 1) * around_levels / len(values)
    return around_ramps < around_levels + by_selection


def _find_bends(values: Numbers, least: int, strictness: float) -> list[int]:
    """Return where one straight line ends and the next begins; nothing in a smooth rise or fall.

    A drift wanders, so nearly every bend would stand out from the noise between neighbours. Here,
    all deviations from a single line count as noise, which leaves the bends that shape the whole.
    """
    count, lines = len(values), _Lines(values)
    variance = float(lines.squares(0, count)) / count
    if variance <= _ROUNDING * values.var():
        return []
    bounds = lines.divide(least, penalty=strictness * variance * math.log(count))
    for number in range(1, len(bounds) - 1):
        begin, end = bounds[number - 1], bounds[number + 1]
        places = np.arange(begin + least, end - least + 1)
        squares = lines.squares(begin, places) + lines.squares(places, end)
        bounds[number] = int(places[squares.argmin()])
    bends = bounds[1:-1]
    around_lines = sum(lines.squares(begin, end) for begin, end in pairwise(bounds))
    is_smooth = _around_curve(values, degree=2 * len(bends) + 1) <= around_lines
    return [] if is_smooth and not _turns(values, bends) else bends


def _turns(values: Numbers, bends: list[int]) -> bool:
    """Return whether the series clearly rises in one part and clearly falls in another."""
    parts = np.split(values, bends)
    rises = [np.polyfit(np.linspace(0, 1, len(part)), part, 1)[0] for part in parts]
    return bool(min(max(rises), -min(rises)) > values.std())


class _Lines:
    """Straight lines through any stretch of a series, by least squares."""

    def __init__(self, values: Numbers) -> None:
        rest = _residuals(values, degree=1)  # the same lines fit it, and its sums lose fewer digits
        terms = rest, rest**2, rest * np.arange(len(rest))
        self._sums = [np.cumsum(np.append(0.0, each)) for each in terms]
        self._count = len(values)

    def squares(self, begin: Numbers | int, end: Numbers | int) -> Numbers:
        """Return the sum of the squared deviations from the line between two bounds."""
        total, squares, products = (each[end] - each[begin] for each in self._sums)
        count, middle = 1.0 * (end - begin), (begin + end - 1) / 2
        squares_of_places = count * (count**2 - 1) / 12  # of successive integers, around their mean
        by_slope = (products - middle * total) ** 2 / squares_of_places
        return np.asarray(squares - total**2 / count - by_slope)

    def divide(self, least: int, penalty: float) -> list[int]:
        """Return the bounds of the lines with the least sum of squares and penalties."""
        step = math.ceil(self._count / _MOST_PLACES)
        places = np.append(np.arange(0, self._count, step), self._count)
        best = np.where(places == 0, 0.0, np.inf)
        previous = np.zeros(len(places), dtype=np.int64)
        for number, end in enumerate(places):
            begins = places[places <= end - least]
            if len(begins):
                costs = best[: len(begins)] + self.squares(begins, end) + penalty
                best[number], previous[number] = costs.min(), costs.argmin()
        numbers = [len(places) - 1]
        while numbers[-1]:
            numbers.append(int(previous[numbers[-1]]))
        return [int(places[number]) for number in reversed(numbers)]


def _around_curve(values: Numbers, degree: int) -> float:
    """Return the sum of the squared deviations from the best polynomial."""
    return float(np.sum(_residuals(values, degree) ** 2))


def _residuals(values: Numbers, degree: int) -> Numbers:
    powers = np.polynomial.legendre.legvander(np.linspace(-1, 1, len(values)), degree)
    centred = values - values.mean()
    return np.asarray(centred - powers @ np.linalg.lstsq(powers, centred, rcond=None)[0])
