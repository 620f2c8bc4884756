"""How strongly successive values are correlated, and how many independent ones they equal."""

from __future__ import annotations

import math
from typing import Final

import numpy as np

from foundation_lab.analytics.floats import Numbers, magnitude

INDEPENDENT: Final = 1.5
"""Independent values have estimated correlation times up to this by chance."""


def autocorrelations(values: Numbers) -> Numbers:
    """Return the autocorrelation at the lags 0, 1, ... of a series or of each row of a matrix.

    Each sum of products is divided by the number of values, not of pairs, and a constant series has
    0 everywhere.
    """
    count = values.shape[-1]
    size = 1 << (2 * count - 1).bit_length()
    centred = values - values.mean(-1, keepdims=True)
    spectrum = np.fft.rfft(centred, size)
    sums = np.fft.irfft(spectrum.real**2 + spectrum.imag**2, size)[..., :count]
    squares = sums[..., :1]
    scale = np.abs(values).max(-1, keepdims=True)
    is_constant = np.ptp(values, axis=-1, keepdims=True) <= _ROUNDING * scale
    return np.where(is_constant, 0.0, sums / np.where(is_constant, 1.0, squares))


_ROUNDING: Final = 1e-12
"""The share of the largest value within which all values count as equal."""

_FEWEST_VALUES: Final = 4
"""A shorter series has fewer than two pairs of lags, and is treated as independent."""

_LONG: Final = 1000
"""For a longer series, a few direct sums are tried before the Fourier transform of all lags. This
constant and the next three change only the speed, and not the result."""

_MOST_DIRECT_LAGS: Final = 200
"""Each direct sum is a pass over the series, so with many lags the transform is faster."""

_PROBED_LAG: Final = 16
"""The lag at which the direct sums are given up if the autocorrelation is still high."""

_SLOW_DECAY: Final = 0.8
"""An autocorrelation that is above this at `_PROBED_LAG` is unlikely to reach 0 soon."""

_MOST_BIAS: Final = 0.2
"""The limit of the correction in `correlation_within`, which divides by 0 at a third."""


def correlation_time(values: Numbers) -> float:
    """Return how many successive values are worth one independent value for the mean.

    This is 1 + 2 (r1 + r2 + ...), where the autocorrelations are summed in pairs of neighbours as
    long as the pairs are positive, and no pair counts more than the one before it.

    Source: Geyer, "Practical Markov Chain Monte Carlo", Statistical Science 7 (1992).
    """
    if len(values) < _FEWEST_VALUES:
        return 1.0
    values = values / magnitude(values)
    known = _first_autocorrelations(values) if len(values) > _LONG else None
    return max(summed(autocorrelations(values) if known is None else known), 1 / len(values))


def _first_autocorrelations(values: Numbers) -> Numbers | None:
    """Return the autocorrelations that `summed` needs, unless a Fourier transform is faster."""
    if np.ptp(values) <= 2 * _ROUNDING:
        return None
    centred, sums = values - values.mean(), []
    for lag in range(0, min(math.isqrt(len(values)), _MOST_DIRECT_LAGS), 2):
        sums += [centred[each:] @ centred[: len(values) - each] for each in (lag, lag + 1)]
        if sums[-2] + sums[-1] <= 0:
            return np.asarray(np.array(sums) / sums[0])
        if lag == _PROBED_LAG and sums[-1] > _SLOW_DECAY * sums[0]:
            break
    return None


def neighbour_correlation(deviations: Numbers) -> float:
    """Return the autocorrelation at lag 1 of deviations from a mean; 0 if all are 0."""
    deviations = deviations / magnitude(deviations)
    return float(deviations[1:] @ deviations[:-1]) / (float(deviations @ deviations) or 1.0)


def correlation_within(residuals: Numbers, parts: int) -> float:
    """Return the autocorrelation at lag 1 of the deviations of several parts from their means.

    Subtracting the mean of each part lowers a correlation r by about (1 + 3 r) / length, which is
    added again.
    """
    bias = min(parts / len(residuals), _MOST_BIAS)
    corrected = (neighbour_correlation(residuals) + bias) / (1 - 3 * bias)
    return min(corrected, 1 - 1 / len(residuals))


def summed(known: Numbers) -> float:
    """Return 1 + 2 (r1 + r2 + ...) for the autocorrelations at the lags 0, 1, ..., as above."""
    if known[0] == 0:  # of a constant
        return 1.0
    pairs = known[: len(known) // 2 * 2].reshape(-1, 2).sum(1)
    ends = np.flatnonzero(pairs <= 0)
    pairs = pairs[: ends[0]] if len(ends) else pairs
    return 2 * float(np.minimum.accumulate(pairs).sum()) - 1 if len(pairs) else 0.0
