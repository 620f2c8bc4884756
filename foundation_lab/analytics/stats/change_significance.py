"""Whether the means of two neighbouring parts of a series differ by more than its noise explains.

Each test returns a score that reaches 1 if the difference is significant. The margins for series
with a small effective sample size come from simulated queues, autoregressions and random walks.
"""

from __future__ import annotations

import math
from typing import Final

import numpy as np

from foundation_lab.analytics.stats.autocorrelation import (
    INDEPENDENT,
    correlation_time,
    correlation_within,
    first_order_inflation,
    innovations,
)
from foundation_lab.analytics.stats.floats import Numbers, magnitude
from foundation_lab.analytics.stats.permutations import evidence, is_about_normal

_TINY: Final = 1e-300
"""Stands in for a variance of 0 in a divisor."""

_SHARE_OF_PENALTY: Final = 0.75
"""The share of the search's penalty that a proposed change needs in order to be confirmed."""

_WALK_MARGIN: Final = 7 / 3
"""The best change of a random walk rarely has a squared normal score of 7. This factor makes that
the limit at a strictness of 3."""

_LASTING_VARIANCES: Final = 6
"""After a lasting jump, the squared difference of the means is at least this many variances of the
noise, so the two parts hardly overlap. After a jump of a queue, the values fall back."""

_WELCH_MARGIN: Final = 1.5
"""The factor by which Welch's score is lowered, because the autocorrelation is only estimated."""

_WELCH_MARGIN_IF_SHORT: Final = 60
"""This, divided by the effective sample size, is added to that factor. A short series understates
its autocorrelation most."""

_STEP_MARGIN_IF_SHORT: Final = 15
"""The same addition for the test of a sudden step in normal noise, whose factor begins at 1."""

_STEP_MARGIN_OF_RANKS: Final = 4 / 3
"""The factor for that test if the noise is not normal, and ranks replace the values."""


class Split:
    """Values with a change before an index, in a series of `total` values."""

    def __init__(self, values: Numbers, change: int, strictness: float, total: int) -> None:
        self._unit, self._count = magnitude(values), len(values)
        # Both limits apply to a squared normal score.
        self._threshold = _SHARE_OF_PENALTY * strictness * math.log(total)
        self._of_walk = _WALK_MARGIN * strictness
        self._values = values / self._unit
        self._step = (np.arange(len(values)) >= change).astype(np.float64)
        parts = self._values[:change], self._values[change:]
        before, after = (float(part.sum()) / len(part) for part in parts)
        self._parts = parts[0] - before, parts[1] - after
        self._squares = [float(part @ part) for part in self._parts]
        self._pooled = sum(self._squares) / (len(values) - 2)
        self._squared_difference = (after - before) ** 2

    def is_lasting(self, jump: float) -> bool:
        """Return whether a jump stands out and lasts; a queue jumps with each long request."""
        half = jump / self._unit / 2
        usual = max(float(np.abs(np.diff(part)).max()) for part in self._parts)
        needed = max(half**2, _LASTING_VARIANCES * self._pooled)
        return half > usual and self._squared_difference > needed

    def if_independent(self) -> float:
        """Return the score of a permutation test; or Welch's, as short parts permute too little."""
        welch = self._welch()
        return welch if welch >= 1 else max(welch, self._permuted(self._step, self._values))

    def if_autocorrelated(self, least: float) -> float:
        """Return the best score of three tests, if neighbours correlate by `least` or more.

        Welch's test finds a change between long calm parts, the comparison with a random walk
        finds a steady rise, and the test of the innovations finds a sudden step.
        """
        scaled = [
            part / (math.sqrt(squares / len(part)) or 1.0)
            for part, squares in zip(self._parts, self._squares, strict=True)
        ]
        residuals = np.concatenate(scaled)
        correlation = max(least, correlation_within(residuals, 2))
        inflation = first_order_inflation(correlation)
        if self._welch() > inflation:
            inflation = max(inflation, correlation_time(residuals))
        welch_margin = _WELCH_MARGIN + _WELCH_MARGIN_IF_SHORT * inflation / self._count
        welch = self._welch() / inflation / welch_margin
        # The means of two parts of a random walk differ with a third of the variance of its end.
        steps = self._values[1:] - self._values[:-1]
        walk = 3 * self._squared_difference / max(float(steps @ steps), _TINY) / self._of_walk
        if is_about_normal(_innovations(residuals, correlation)):
            values, margin = self._values, 1 + _STEP_MARGIN_IF_SHORT * inflation / self._count
        else:  # such noise jumps and stays, as waits do: the change may be a part of it
            ranks = np.searchsorted(np.sort(self._values), self._values)
            values, margin = ranks.astype(float), _STEP_MARGIN_OF_RANKS
            correlation = max(least, correlation_within(values - values.mean(), 1))
        step, values = _innovations(self._step, correlation), _innovations(values, correlation)
        sudden = self._permuted(step, values) / margin
        if sudden >= 1:  # noise on top of slow fluctuations hides them from the neighbours
            slow = correlation_time(values - step * float(step @ values) / float(step @ step))
            sudden /= slow**2 if slow > INDEPENDENT else 1
        return max(welch, walk, sudden)

    def _welch(self) -> float:
        variance = sum(
            max(squares / (len(part) - 1), self._pooled) / len(part)
            for part, squares in zip(self._parts, self._squares, strict=True)
        )
        return self._squared_difference / max(variance, _TINY) / self._threshold

    def _permuted(self, step: Numbers, values: Numbers) -> float:
        step, values = step - step.sum() / len(step), values - values.sum() / len(values)
        squared = float(step @ values) ** 2 / max(float(step @ step * (values @ values)), _TINY)
        if len(step) * squared < self._threshold / 2:  # the slow test would not reach it either
            return len(step) * squared / self._threshold
        return evidence(step, values) / self._threshold


def _innovations(values: Numbers, correlation: float) -> Numbers:
    """Return what the previous value does not predict, with the mean 0."""
    rest = innovations(values, correlation)
    return np.asarray(rest - rest.sum() / len(rest))
