"""Statistics that depend on the order of values: ranks and Kendall's tau.

`scipy.stats` has them, too, and the tests compare the results. Importing it takes several times as
long as a typical run.
"""

from __future__ import annotations

import math
from typing import Final

import numpy as np

from foundation_lab.analytics.stats.floats import Numbers

_LONGEST_EXACT: Final = 33
"""Longer series get the normal approximation of Kendall's test. The limit is that of SciPy."""

_LONGEST_FACTORIAL: Final = 170
"""The largest number whose factorial is a float."""


def ranked(values: Numbers) -> Numbers:
    """Return the ranks from 1. Equal values share their mean rank, and NaN stays NaN.

    >>> ranked(np.array([5.0, np.nan, 2.0, 5.0])).tolist()
    [2.5, nan, 1.0, 2.5]
    """
    _, levels, ties = np.unique(values, return_inverse=True, return_counts=True)
    mean_ranks = ties.cumsum() - (ties - 1) / 2
    return np.where(np.isnan(values), np.nan, mean_ranks[levels])


def kendall_test(first: Numbers, second: Numbers) -> tuple[float, float, float]:
    """Return tau-b, its two-sided p-value and its z-score, for series of three or more values.

    Both series must vary. The z-score is absolute, and stays finite if the p-value underflows.

    Source: Kendall, "Rank Correlation Methods" (1975).
    """
    count = len(first)
    _, first_levels, first_ties = np.unique(first, return_inverse=True, return_counts=True)
    _, second_levels, second_ties = np.unique(second, return_inverse=True, return_counts=True)
    points = np.sort(first_levels * count + second_levels)  # by the first series, then the second

    pairs = math.comb(count, 2)
    tied_in_first, tied_in_second = _pairs_within(first_ties), _pairs_within(second_ties)
    tied_in_both = _pairs_within(_tie_sizes(points))
    discordant = _inversions(points % count)
    concordant = pairs - tied_in_first - tied_in_second + tied_in_both - discordant
    score = concordant - discordant
    tau = score / math.sqrt(pairs - tied_in_first) / math.sqrt(pairs - tied_in_second)
    tau = min(max(tau, -1.0), 1.0)

    variance = (
        _score_variance(count, first_ties, second_ties)
        + tied_in_first * tied_in_second / pairs
        + 2 / 3 * _triples_within(first_ties) * _triples_within(second_ties) / math.comb(count, 3)
    )
    z_score = abs(score) / math.sqrt(variance)
    exceptions = min(concordant, discordant)
    has_ties = tied_in_first or tied_in_second
    if not has_ties and (count <= _LONGEST_EXACT or exceptions <= 1):
        return tau, min(2 * _share_of_permutations(count, exceptions), 1.0), z_score
    return tau, math.erfc(z_score / math.sqrt(2)), z_score


def _inversions(levels: Numbers) -> int:
    """Return the number of pairs of whole numbers in which the larger one comes first.

    This is a merge sort that does all merges of one size at once. In a merge, a number of the
    right half moves forward by one place for each larger number of the left half.
    """
    rounds = (len(levels) - 1).bit_length()
    levels = np.pad(levels, (0, 2**rounds - len(levels)), mode="maximum")
    inversions = 0
    for half in 2 ** np.arange(rounds):
        places = np.arange(2 * half)
        # The lowest bit marks the right half, and keeps it behind equal numbers of the left.
        merged = np.sort(2 * levels.reshape(-1, 2 * half) + (places >= half))
        inversions += int(len(merged) * places[half:].sum() - ((merged & 1) @ places).sum())
        levels = merged >> 1
    return inversions


def _share_of_permutations(count: int, inversions: int) -> float:
    """Return the share of the permutations of `count` values with at most so many inversions."""
    if count > _LONGEST_FACTORIAL:
        return 0.0
    orders = np.ones(1)  # by their number of inversions
    for size in range(2, count + 1):  # a new largest value adds 0 to size - 1 inversions
        orders = np.convolve(orders, np.ones(size))[: inversions + 1]
    return float(orders.sum()) / math.factorial(count)


def _score_variance(count: int, first_ties: Numbers, second_ties: Numbers) -> float:
    """Return the variance of Kendall's score, without the terms for ties in both series."""
    sizes = np.concatenate([first_ties, second_ties], dtype=float)
    of_ties = float((sizes * (sizes - 1) * (2 * sizes + 5)).sum())
    return (count * (count - 1) * (2 * count + 5) - of_ties) / 18


def _tie_sizes(values: Numbers) -> Numbers:
    return np.unique(values, return_counts=True)[1]


def _pairs_within(sizes: Numbers) -> int:
    return int((sizes * (sizes - 1)).sum()) // 2


def _triples_within(sizes: Numbers) -> float:
    return float((sizes * (sizes - 1.0) * (sizes - 2.0)).sum()) / 6
