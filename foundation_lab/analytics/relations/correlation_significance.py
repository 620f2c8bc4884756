"""The p-values of correlations between series that may be autocorrelated, skewed or mostly 0."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.autocorrelation import autocorrelations, neighbour_correlation
from foundation_lab.analytics.floats import RELATIVE_ROUNDING, Numbers, magnitude
from foundation_lab.analytics.permutations import evidence, is_about_normal
from foundation_lab.analytics.relations.correlation import shifted


class Pair(NamedTuple):
    """Two rows of a matrix, the lag in columns, its correlation and its number of pairs."""

    first: int
    second: int
    lag: int
    correlation: float
    pairs: int


def p_values(values: Numbers, pairs: list[Pair], tried: int) -> list[float]:
    """Return the p-value of each correlation, times the number of those that were tried.

    Student's test holds if one of the two series is about normal. Other pairs get a permutation
    test, of the ranks, which show a relation of the usual values, and of the innovations (what the
    previous value does not predict), which show common spikes and steps.

    Args:
        values: One series in each row, with NaN for missing values.
        pairs: The correlations to test; NaN gives NaN.
        tried: The number of lags times the number of pairs.
    """
    is_normal = [is_about_normal(row[np.isfinite(row)]) for row in values]
    effective_share, views = _effective_shares(values), []
    if is_normal.count(False) > 1:
        ranks = np.array([pl.Series(row, nan_to_null=True).rank().to_numpy() for row in values])
        innovations = np.array([_innovations(row) for row in values])
        views = [(each, _effective_shares(each)) for each in (ranks, innovations)]
    found = []
    for first, second, lag, correlation, count in pairs:
        if is_normal[first] or is_normal[second] or np.isnan(correlation):
            chance = tried * _student(correlation**2, count * effective_share[first, second])
        else:
            chance = min(
                _permuted(*shifted(rows[first], rows[second], lag), share[first, second], tried)
                for rows, share in views
            )
            # Among many lags, neither test gets its own best one, which makes up for using two.
            chance *= len(views) if tried == len(pairs) else 1
        found.append(float(np.minimum(chance, 1)))
    return found


def deviations(values: Numbers) -> Numbers:
    """Return the deviations from the mean, scaled to about 1; 0 for NaN and for a constant."""
    known = values[np.isfinite(values)]
    unit = magnitude(known)
    if not len(known) or np.ptp(known / unit) <= RELATIVE_ROUNDING:
        return np.zeros(len(values))
    centred = np.nan_to_num(values / unit - (known / unit).mean())
    return np.asarray(centred / magnitude(centred))


def _innovations(values: Numbers) -> Numbers:
    """Return the residuals of a first-order autoregression."""
    centred = deviations(values)
    residuals = centred[1:] - neighbour_correlation(centred) * centred[:-1]
    return np.where(np.isfinite(values), np.append(np.nan, residuals), np.nan)


def _effective_shares(values: Numbers) -> Numbers:
    """Return for each two series their effective sample size, as a share of their length.

    This is Bartlett's formula for the variance of a correlation. Autocorrelations count up to a
    quarter of the length, beyond which their estimates are conventionally thought too noisy.
    """
    length = values.shape[1]
    lags = np.arange(1, length // 4 + 1)
    known = autocorrelations(np.array([deviations(row) for row in values]))[:, lags]
    total = 1 + 2 * (known * (1 - lags / length)) @ known.T
    return np.asarray(1 / np.maximum(total, 1.0))


def _permuted(first: Numbers, second: Numbers, effective_share: float, tried: int) -> float:
    """Return the p-value of the correlation of normal values that is as unlikely as this one."""
    count = len(first)
    first, second = first - first.sum() / count, second - second.sum() / count
    squared = min(float((first @ second) ** 2 / ((first @ first) * (second @ second) or 1.0)), 1.0)
    effective_size = count * effective_share
    if tried * _student(squared, effective_size) >= 1:  # the permutations can only raise it
        return 1.0
    return tried * _student(min(evidence(first, second) / count, squared), effective_size)


def _student(squared: float, pairs: float) -> float:
    """Return the two-sided p-value of a squared correlation of independent normal pairs."""
    from scipy.special import betainc  # noqa: PLC0415 - scipy is slow to import

    return float(betainc(max(pairs - 2, 1) / 2, 0.5, 1 - squared))
