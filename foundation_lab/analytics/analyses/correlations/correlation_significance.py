"""Computes p-values for correlations between series that may be autocorrelated, skewed or sparse.

Suppose that two series of 100 windows have r = 0.4. The textbook t-test returns p = 0.00004, but it
can be far too confident, for three reasons:

1. Windows are not independent. If both series are autoregressive with a coefficient of 0.8, the
   variance of r grows by (1 + 0.64) / (1 - 0.64) = 4.6 (Bartlett's formula). The 100 windows are
   then worth only 22, and p = 0.065. `effective_shares` estimates this ratio from the data.
2. Values are not normal. Two series that are zero except for one shared spike have r = 1, yet their
   spikes coincide in 1 of 100 random orders. `_permuted` handles such pairs.
3. The pair was the best of many. After trying 3 pairs at 5 lags each, `p_values` multiplies p by 15
   (the Bonferroni correction).
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from foundation_lab.analytics.stats.autocorrelation import (
    inflations_of_correlations,
    innovations,
    neighbour_correlation,
)
from foundation_lab.analytics.stats.floats import (
    RELATIVE_ROUNDING,
    Numbers,
    magnitude,
    without_mean,
)
from foundation_lab.analytics.stats.permutations import evidence_by_row, is_about_normal
from foundation_lab.analytics.stats.ranks import ranked

if TYPE_CHECKING:
    from foundation_lab.analytics.analyses.correlations.best_lags import Lagged

SIGNIFICANT: Final = 0.05
"""The conventional 5 % significance level."""

_CLEAR_SCORE: Final = 1.96
"""The z-score by which a lagged correlation must beat the unlagged one: 5 %, two-sided."""

_VALUES_AT_ONCE: Final = 2**15
"""Pairs are compared in blocks of this many values, which fit into the processor's cache."""


class Pairs(NamedTuple):
    """Pairs of rows of a matrix, each with the number of columns by which the second follows."""

    first: Numbers
    second: Numbers
    lag: Numbers

    def aligned(self, values: Numbers) -> Iterator[tuple[Numbers, Numbers, Numbers]]:
        """Yield the indices of a block of pairs, and the values of their first and second series.

        Values without a partner are left out. The pairs of a block keep equally many.
        """
        if not len(self.lag):
            return
        length, reach = values.shape[1], np.abs(self.lag).max()
        padded = np.pad(values, [(0, 0), (reach, reach)], constant_values=np.nan)
        at_each_lag = sliding_window_view(padded, length, axis=1)
        size = max(_VALUES_AT_ONCE // length, 1)

        def blocks(indices: Numbers) -> Iterator[tuple[Numbers, Numbers, Numbers, Numbers]]:
            for begin in range(0, len(indices), size):
                block = indices[begin : begin + size]
                now = values[self.first[block]]
                later = at_each_lag[self.second[block], reach + self.lag[block]]
                yield block, now, later, np.isfinite(now) & np.isfinite(later)

        # Pairs with equally many shared values still form a rectangular array once their gaps are
        # dropped, so they can be tested together.
        counts = np.concatenate([both.sum(1) for *_, both in blocks(np.arange(len(self.lag)))])
        for count in np.unique(counts):
            for block, now, later, both in blocks(np.flatnonzero(counts == count)):
                yield block, now[both].reshape(-1, count), later[both].reshape(-1, count)


class Significance:
    """Tests pairs of rows of a matrix. What it learns about a single row serves all tests.

    Attributes:
        values: One series in each row, with NaN for missing values.
    """

    def __init__(self, values: Numbers) -> None:
        self.values = values

    def p_values(self, pairs: Pairs, correlations: Numbers, counts: Numbers, tried: int) -> Numbers:
        """Return the p-value of each correlation, times the number of those that were tried.

        Student's test holds if one of the two series is about normal. Other pairs get a permutation
        test, of the ranks, which show a relation of the usual values, and of the innovations (what
        the previous value does not predict), which show common spikes and steps.

        Args:
            pairs: The series and lags to test.
            correlations: The correlation of each pair; NaN gives NaN.
            counts: The number of values that each correlation is based on.
            tried: The number of lags times the number of pairs.
        """
        is_normal = self._is_normal
        chances = _student(correlations**2, counts * self.effective_shares(pairs))
        is_skewed = ~(is_normal[pairs.first] | is_normal[pairs.second] | np.isnan(correlations))
        if is_skewed.any():
            skewed = Pairs(*(each[is_skewed] for each in pairs))
            lowest = np.ones(len(skewed.lag))
            for view in self._views:
                lowest = _permuted(view, skewed, tried, lowest)
            # Among many lags, neither test gets its own best one, which makes up for using two.
            chances[is_skewed] = lowest * (len(self._views) if tried == len(correlations) else 1)
        return np.asarray(np.minimum(tried * chances, 1))

    def better_lags(self, found: Lagged) -> Numbers:
        """Return for each pair whether its best lag is clearly better than none.

        Smooth series correlate about as much at neighbouring lags, so chance picks the best one.
        The two correlations are compared by Fisher's z. That test is too strict for a weak
        correlation, whose lag is also better if less than half of it remains without the lag (a
        rule of thumb). A lag is *clear* if it is both better and significant.
        """
        strength = np.abs(found.correlation)
        without_lag = np.nan_to_num(found.unshifted) * np.sign(found.correlation)
        gain = np.arctanh(strength.clip(max=1 - 1e-12)) - np.arctanh(without_lag.clip(0, 1 - 1e-12))
        sizes = found.windows * self.effective_shares(found.pairs)
        # Fisher's z = arctanh(r) has variance 1 / (n - 3), and a difference of two has twice that.
        is_better = (gain * np.sqrt((sizes - 3).clip(0) / 2) > _CLEAR_SCORE) | (
            without_lag < strength / 2
        )
        return np.asarray((found.pairs.lag != 0) & is_better)

    def effective_shares(self, pairs: Pairs) -> Numbers:
        """Return the effective sample size of each pair, as a share of its length."""
        return np.asarray(1 / self._inflations[pairs.first, pairs.second])

    @cached_property
    def _inflations(self) -> Numbers:
        return inflations_of_correlations(self._centred)

    @cached_property
    def _centred(self) -> Numbers:
        return np.array([deviations(row) for row in self.values])

    @cached_property
    def _is_normal(self) -> Numbers:
        return np.array([is_about_normal(row[np.isfinite(row)]) for row in self.values])

    @cached_property
    def _views(self) -> list[Significance]:
        """The ranks and the innovations of each series."""
        ranks = np.array([ranked(row) for row in self.values])
        surprises = np.array([_innovations(row) for row in self._centred])
        surprises[~np.isfinite(self.values)] = np.nan
        return [Significance(ranks), Significance(surprises)]


def deviations(values: Numbers) -> Numbers:
    """Return the deviations from the mean, scaled to about 1; 0 for NaN and for a constant."""
    is_known = np.isfinite(values)
    known, centred = values[is_known], np.zeros(len(values))
    if varies(known):
        centred[is_known] = without_mean(known / magnitude(known))
        centred /= magnitude(centred)
    return centred


def varies(values: Numbers) -> bool:
    """Return whether finite values differ by more than rounding."""
    if not len(values):
        return False
    unit = magnitude(values)
    return bool(values.max() / unit - values.min() / unit > RELATIVE_ROUNDING)


def _innovations(centred: Numbers) -> Numbers:
    """Return the residuals of a first-order autoregression. The first value has none."""
    return np.append(np.nan, innovations(centred, neighbour_correlation(centred)))


def _permuted(view: Significance, pairs: Pairs, tried: int, known: Numbers) -> Numbers:
    """Return the p-values of equally unlikely normal correlations, where below the `known` ones."""
    shares, chances = view.effective_shares(pairs), known.copy()
    for block, now, later in pairs.aligned(view.values):
        first, second, count = without_mean(now), without_mean(later), now.shape[1]
        scale = np.vecdot(first, first) * np.vecdot(second, second)
        squared = np.minimum(np.vecdot(first, second) ** 2 / np.where(scale > 0, scale, 1.0), 1.0)
        sizes = count * shares[block]
        least = _student(squared, sizes)  # the permutations can only raise it
        matters = (tried * least < 1) & (least < known[block])
        if matters.any():
            # Convert the permutation result to the r² that would be equally surprising in normal
            # data. The t-test can then allow for autocorrelation, which shuffling ignores.
            as_normal = evidence_by_row(first[matters], second[matters]) / count
            weaker = np.minimum(as_normal, squared[matters])
            chances[block[matters]] = _student(weaker, sizes[matters])
    return np.asarray(np.minimum(chances, known))


def _student(squared: Numbers, pairs: Numbers) -> Numbers:
    """Return the two-sided p-value of a squared correlation of independent normal pairs."""
    from scipy.special import betainc  # noqa: PLC0415 - scipy is slow to import

    # For unrelated series, 1 - r² follows a beta distribution. This is equivalent to the t-test,
    # but needs no division by 1 - r², which may be zero.
    return np.asarray(betainc(np.maximum(pairs - 2, 1) / 2, 0.5, 1 - squared))
