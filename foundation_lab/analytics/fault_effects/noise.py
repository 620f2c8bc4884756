"""How much the work of a run varies by chance, by the method of batch means.

Neighbouring pieces of work are alike, because they wait in the same queue. Each function therefore
returns a *dispersion*: the variance that one piece adds to a long sum.
"""

from __future__ import annotations

from typing import Final

import numpy as np

from foundation_lab.analytics.stats.autocorrelation import (
    BATCHES,
    batch_means,
    dispersion_of_batches,
    variance_of_steps,
)
from foundation_lab.analytics.stats.short_arrays import median

_INCIDENT: Final = 10
"""A batch this many median absolute deviations from the median is an incident, and not noise. That
is almost 7 standard deviations of a normal distribution, so the slow spells of a queue stay in.
With 5, they gave 13 false alarms instead of 10 among 60 pairs of very busy queues."""

_MEDIAN_SQUARE: Final = 0.455
"""The median of the square of a standard normal variable."""

_PSEUDOCOUNT: Final = 0.5
"""A run without failures counts as having half of one (Jeffreys' prior): it may have been lucky."""


def dispersion(values: np.ndarray) -> float:
    """Return the dispersion of successive values; it is at least their variance."""
    return dispersion_of_batches(values, batch_means(values)) if len(values) > 1 else 0.0


def usual_dispersion(values: np.ndarray) -> float:
    """Return the dispersion without incidents, so that an outage is not its own excuse."""
    if len(values) < 2 * BATCHES:  # single values cannot tell an incident from a long tail
        return dispersion(values)
    means = batch_means(values)
    distances = np.abs(means - median(means))
    is_usual = distances <= _INCIDENT * median(distances)
    length, longer = divmod(len(values), BATCHES)
    lengths = length + (np.arange(BATCHES) < longer)
    return dispersion_of_batches(values[is_usual.repeat(lengths)], means[is_usual])


def dispersion_of_failures(is_failed: np.ndarray) -> float:
    """Return the dispersion of failures, from the typical step between neighbouring batches.

    An outage or a collapse makes only one or two large steps, even if it fills half of the run.
    """
    means, share = batch_means(is_failed), is_failed.mean()
    steps = np.diff(means)
    of_means = median(steps**2) / 2 / _MEDIAN_SQUARE if len(steps) else 0.0
    independent = max(share * (1 - share), _PSEUDOCOUNT / len(is_failed))
    return float(max(of_means * len(is_failed) / len(means), independent))


def dispersion_of_arrivals(starts: np.ndarray, horizon: tuple[float, float]) -> float:
    """Return the dispersion of a count: 1 for Poisson arrivals, and 0 for regular ones."""
    if not len(starts):
        return 0.0
    counts = np.histogram(starts, BATCHES, horizon)[0]
    return float(variance_of_steps(counts) / counts.mean())  # a load that rises is no noise
