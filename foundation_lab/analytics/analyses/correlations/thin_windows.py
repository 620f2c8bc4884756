"""Finds the windows that have too few requests for their latency to enter a correlation.

A pod serves 75 requests in each window, and one last request after it was replaced. The mean of
that window varies nine times as much as the others, and coincides with the drop in arrivals. That
one request would make the two correlate.

An incident also leaves few successes, if most requests fail or users wait for their replies. So a
stretch of thin windows stays in if its latencies are clearly not those of the other windows.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.stats.short_arrays import median, spans_of

if TYPE_CHECKING:
    from foundation_lab.analytics.series.grid import Grid
    from foundation_lab.analytics.stats.floats import Numbers

_THIN: Final = 1 / 4
"""A window with less than this share of the usual successes has over twice the usual noise."""

_LEVEL: Final = 0.001
"""A log may have dozens of thin stretches, and each one that stays in may be a false finding."""


def are_too_thin(times: Numbers, latencies: Numbers, grid: Grid) -> Numbers:
    """Return which windows to leave out, given the sorted start times of the successes."""
    windows = grid.numbers(times)
    counts = np.bincount(windows, minlength=len(grid))
    is_thin = counts < (_THIN * median(counts[counts > 0]) if len(times) else 0)
    if not counts[is_thin].any():
        return is_thin
    usual = np.sort(latencies[~is_thin[windows]])
    for begin, end in spans_of(is_thin):
        own = latencies[slice(*windows.searchsorted([begin, end]))]
        is_thin[begin:end] = not (len(own) and _differ(own, usual))
    return is_thin


def _differ(values: Numbers, usual: Numbers) -> bool:
    """Return whether some values are clearly higher or lower than the sorted `usual` ones.

    If they are not, the share of the usual values beyond each one is uniform. The sum of the
    negative logarithms of n such shares then has a gamma distribution with shape n (Fisher's
    method). Unlike a sum of ranks, it can be significant for two or three extreme values.
    """
    from scipy.special import gammaincc  # noqa: PLC0415  (slow to import)

    beyond = len(usual) - usual.searchsorted(values), usual.searchsorted(values, "right")
    sums = -np.log((np.array(beyond) + 1) / (len(usual) + 1)).sum(axis=1)
    return bool(gammaincc(len(values), sums.max()) < _LEVEL)
