"""Pearson's correlation coefficient, for many pairs of series at once."""

from __future__ import annotations

import numpy as np

from foundation_lab.analytics.stats.floats import Numbers, rescaled, without_mean

_NOISE = 1e-12  # relative to the largest value: float rounding between means of a constant

EQUAL_STRENGTH = 1e-10
"""Correlations that differ by less than this differ only by rounding."""


def pearson(first: Numbers, second: Numbers) -> Numbers:
    """Return Pearson's correlation of two series, or of each pair of rows; NaN for a constant.

    The values must be finite, and may be of any size.
    """
    first, second = rescaled(first), rescaled(second)
    is_constant = _is_constant(first) | _is_constant(second)
    first, second = without_mean(first), without_mean(second)
    scale = np.sqrt(np.vecdot(first, first) * np.vecdot(second, second))
    return np.asarray(np.vecdot(first, second) / np.where(is_constant, np.nan, scale)).clip(-1, 1)


def _is_constant(rows: Numbers) -> Numbers:
    return np.asarray(np.ptp(rows, axis=-1) <= _NOISE * np.abs(rows).max(-1))
