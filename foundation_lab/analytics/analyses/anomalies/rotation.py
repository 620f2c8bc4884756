"""A randomisation test for whether a signal is high at the same time in independent runs.

If nothing in a model depends on the clock, a run's history is as plausible after it has been
shifted in time, with its end wrapped round to its start. So each seed is rotated by a random
number of windows, and the test counts how often the seeds then agree as well as they really do::

              observed        rotated
    seed 1    0 0 5 4 0 0     4 0 0 0 0 5
    seed 2    0 1 4 5 0 0     0 0 1 4 5 0
    total     0 1 9 9 0 0     4 0 1 4 5 5

Rotation keeps each seed's backlogs intact, so the test needs no model of queues or heavy tails.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.analytics.stats.floats import Numbers

FEWEST_SEEDS: Final = 3
"""Two seeds align in one of 60 rotations, which is too often for a significant result."""

_BATCH: Final = 500
_MOST_ROTATIONS: Final = 10_000
_ENOUGH_HITS: Final = 10
"""These limit the cost. Ten hits estimate a p-value to about a third of its size."""


def p_value(signal: Numbers, interval: slice, level: float, counts: Numbers | None = None) -> float:
    """Estimate how often rotated seeds have an interval that stands out as much as this one.

    Every rotation is scored by its own best interval, so the caller may select `interval` by
    looking at the data. The result is 0 if no rotation does as well.

    Args:
        signal: One row per seed and one column per window. NaN marks a window to ignore.
        interval: The windows to test.
        level: The smallest p-value that must be resolved.
        counts: The number of values behind each entry of `signal`, if it varies.
    """
    deviations = _deviations(signal, np.ones(signal.shape) if counts is None else counts)
    windows = deviations.shape[1]
    length = interval.stop - interval.start
    if length >= windows:
        return 1.0
    observed = deviations[:, interval].sum() / _spread(length, windows)
    return _share_of_rotations(deviations, _best_scores, observed, level)


def p_value_of_pattern(signal: Numbers, level: float, counts: Numbers) -> float:
    """Like `p_value`, but score the agreement over the whole run.

    With ten equal peaks, no single one stands out, because most rotations align some of them.
    """
    deviations = _deviations(signal, counts)
    observed = float(deviations.sum(axis=0).var())
    return _share_of_rotations(deviations, lambda totals: totals.var(axis=1), observed, level)


def _share_of_rotations(
    deviations: Numbers, score: Callable[[Numbers], Numbers], observed: float, level: float
) -> float:
    """Return the fraction of random rotations whose total has at least the `observed` score."""
    windows = deviations.shape[1]
    # rotated[seed, k] is that seed's history, starting from window k.
    rotated = sliding_window_view(np.tile(deviations, 2), windows, axis=1)
    random = np.random.default_rng(0)  # noqa: TID251  (the same runs must get the same answer)
    hits = tried = 0
    while hits < _ENOUGH_HITS and tried < min(_ENOUGH_HITS / level, _MOST_ROTATIONS):
        totals = np.zeros((_BATCH, windows))
        for seed in rotated:
            totals += seed[random.integers(windows, size=_BATCH)]
        scores = score(totals)
        hits += int(np.sum((scores >= observed) | np.isclose(scores, observed)))
        tried += _BATCH
    return hits / tried


def _deviations(signal: Numbers, counts: Numbers) -> Numbers:
    """Centre each seed on zero, and give all of its windows the same variance.

    A mean of few values is noisy. Unweighted, the seeds' quiet hours would stand out together.
    """
    weights, values = np.sqrt(np.where(np.isnan(signal), 0, counts)), np.nan_to_num(signal)
    means = (weights * values).sum(axis=1) / weights.sum(axis=1).clip(1)
    return np.asarray(weights * (values - means[:, None]))


def _best_scores(totals: Numbers) -> Numbers:
    """Return the highest standardised sum over any interval, for each row."""
    windows = totals.shape[1]
    sums = np.zeros((windows + 1, len(totals)))
    sums[1:] = totals.T.cumsum(axis=0)
    by_length = [
        (sums[length:] - sums[:-length]).max(axis=0) / _spread(length, windows)
        for length in range(1, windows)
    ]
    return np.asarray(np.max(by_length, axis=0))


def _spread(length: int, windows: int) -> float:
    """Return the standard deviation of the sum of `length` out of `windows` centred values."""
    return math.sqrt(length * (windows - length) / windows)
