"""How far a difference lies beyond chance, in standard deviations of a normal distribution.

The tests of means and shares allow for small counts, so both can use the same `least_score`.
"""

from __future__ import annotations

import math
from statistics import NormalDist
from typing import Final

_FALSE_ALARMS: Final = 0.01
"""The aim is 5 %, but successive calls are not independent, as the tests assume."""

STANDARD_ERRORS: Final = 2
"""Only the part of a rise beyond so many counts as a cost: the lower end of its 95 % interval."""


def least_score(tests: int) -> float:
    """Return the score that the largest of several must exceed, by Bonferroni's correction.

    >>> round(least_score(1), 2), round(least_score(30), 2)
    (2.33, 3.4)
    """
    return NormalDist().inv_cdf(1 - _FALSE_ALARMS / max(tests, 1))


def score_of_means(difference: float, error: float, count: int) -> float:
    """Return the score of an increase of a mean, given its standard error and both counts' sum.

    Student's t is converted with the approximation of Wallace (1959).

    >>> round(score_of_means(2.776, 1, 6), 1)  # the 97.5 % quantile for 4 degrees of freedom
    2.0
    """
    if difference <= 0:
        return 0.0
    if error <= 0:
        return math.inf
    freedom = count - 2
    shrinkage = (8 * freedom + 1) / (8 * freedom + 3)
    return shrinkage * math.sqrt(freedom * math.log1p((difference / error) ** 2 / freedom))


def score_of_shares(hits: float, count: float, hits_before: float, count_before: float) -> float:
    """Return the score of a change of a share, by the likelihood ratio test; negative if it fell.

    >>> round(score_of_shares(30, 100, 10, 100), 1)
    3.6
    """
    apart = _likelihood(hits, count) + _likelihood(hits_before, count_before)
    together = _likelihood(hits + hits_before, count + count_before)
    score = math.sqrt(2 * max(apart - together, 0.0))
    return score if hits * count_before >= hits_before * count else -score


def certain_increase(hits: float, count: float, hits_before: float, count_before: float) -> float:
    """Return the increase of a share less two standard errors of the pooled share, at least 0."""
    pooled = (hits + hits_before) / (count + count_before)
    error = math.sqrt(pooled * (1 - pooled) * (1 / count + 1 / count_before))
    return max(hits / count - hits_before / count_before - STANDARD_ERRORS * error, 0.0)


def _likelihood(hits: float, count: float) -> float:
    """Return the logarithm of the largest binomial likelihood."""
    return sum(each * math.log(each / count) for each in (hits, count - hits) if each > 0)
