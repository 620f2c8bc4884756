"""How unlikely a correlation is by chance, for values of any distribution.

Two rare events that coincide once give a correlation that normal values would never reach. Whether
it is significant depends on how often a random order of the same values reaches it. A saddlepoint
approximation finds that without random numbers, and far enough in the tail for thousands of tests.
"""

from __future__ import annotations

import math
from typing import Final

import numpy as np

from foundation_lab.analytics.floats import Numbers, magnitude

_BINS: Final = 32
"""The values of each series are grouped into about this many bins, so that a step costs the same
for a series of any length."""

_MOST_STEPS: Final = 30
"""A bound on the steps of Newton's method. Stopping early can only understate the evidence."""

_TOLERANCE: Final = 1e-3
"""The search ends when its next step would add less than this to the squared score."""

_MOST_GROWTH: Final = 4
"""The factor by which one step may raise the tilt. Newton's method overshoots where K is flat."""

_LEAST_CURVATURE: Final = 1e-9
"""Keeps a step finite where the second derivative of K is 0."""

_MOST_SKEWNESS: Final = 0.5
"""The usual rule of thumb for a distribution that is about symmetric."""

_MOST_KURTOSIS: Final = 4
"""One more than the kurtosis of a normal distribution, which is also a rule of thumb."""


def evidence(first: Numbers, second: Numbers) -> float:
    """Return the square of the normal score that is as unlikely as the correlation of two series.

    This is 2 max(t s - K(t)), where s is the sum of the products of the standardised values, and K
    its cumulant generating function if `second` is drawn at random from its own values. For n pairs
    of normal values with the correlation r, it is about n r ** 2; for a constant it is 0.
    """
    first, second = _standardised(first), _standardised(second)
    total = float(first @ second)
    (levels, counts), (others, shares) = _binned(first), _binned(second)
    products = math.copysign(1, total) * np.outer(levels, others)
    total, shares = abs(total), shares / len(second)
    tops = products.max(1)
    low, high, tilt, best = 0.0, math.inf, total / len(first), 0.0
    total = min(total, float(counts @ tops))
    for _ in range(_MOST_STEPS):  # Newton's method, with bisection where it leaves the bounds
        weights = shares * np.exp(tilt * (products - tops[:, None]))
        sums = weights.sum(1)
        best = max(best, tilt * total - float(counts @ (np.log(sums) + tilt * tops)))
        means = (weights * products).sum(1) / sums
        slope = total - float(counts @ means)
        variances = (weights * products**2).sum(1) / sums - means**2
        curvature = max(float(counts @ variances), _LEAST_CURVATURE)
        if slope**2 < _TOLERANCE * curvature:
            break
        low, high = (tilt, high) if slope > 0 else (low, tilt)
        step = min(tilt + slope / curvature, _MOST_GROWTH * tilt)
        tilt = step if low < step < high else (low + high) / 2
    return 2 * best


def is_about_normal(values: Numbers) -> bool:
    """Return whether skewness and kurtosis are so low that tests for normal values hold."""
    scores = _standardised(values) if len(values) else values
    squares = scores**2
    is_symmetric = abs(squares @ scores) <= _MOST_SKEWNESS * len(scores)
    has_light_tails = squares @ squares <= _MOST_KURTOSIS * len(scores)
    return bool(is_symmetric and has_light_tails)


def _standardised(values: Numbers) -> Numbers:
    values = values / magnitude(values)
    values = values - values[0]  # so that a constant becomes exactly 0
    return np.asarray((values - values.mean()) / (values.std() or 1.0))


def _binned(values: Numbers) -> tuple[Numbers, Numbers]:
    """Return the mean and the number of the values in intervals that widen towards the tails."""
    places = np.arcsinh(values)
    bins = ((places - places.min()) * (_BINS / (np.ptp(places) or 1.0))).astype(np.int64)
    counts, sums = np.bincount(bins), np.bincount(bins, values)
    return sums[counts > 0] / counts[counts > 0], counts[counts > 0]
