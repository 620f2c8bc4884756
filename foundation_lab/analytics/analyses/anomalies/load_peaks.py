"""Finds the periods in which latency rises with a peak in load.

Judged by latency alone, a rush hour looks like a queue that formed by chance. The arrival rate
locates the period independently, so latency only has to be clearly higher within it.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.analyses.anomalies.unusual_periods import SLOW, UnusualPeriod, outside
from foundation_lab.analytics.stats.autocorrelation import variance_of_steps
from foundation_lab.analytics.stats.excursions import FEWEST_VALUES, OF_LOGARITHMS, find_candidates
from foundation_lab.analytics.stats.segmentation import best_division

if TYPE_CHECKING:
    from foundation_lab.analytics.stats.floats import Numbers

_WINDOWS: Final = 60
SHORTEST: Final = 4
"""The minimum length of a peak, in windows. Shorter bursts count as normal traffic."""

LEAST_RISE: Final = 0.2
"""The minimum fraction by which a peak exceeds the mean arrival rate."""

_LEAST_DELAY: Final = math.log(1.6)
"""Latency must be 60 % higher within a peak. It is compared on a logarithmic scale."""


def find_slow_peaks(starts: Numbers, slowness: Numbers) -> list[UnusualPeriod]:
    """Return the peaks of the arrival rate in which calls have a clearly higher `slowness`."""
    if np.isfinite(slowness).sum() < FEWEST_VALUES or not np.ptp(starts):
        return []
    counts, _ = np.histogram(starts - starts.min(), _WINDOWS)
    mean, positions = float(counts.mean()), np.append(0, counts.cumsum())
    penalty = 4 * max(float(variance_of_steps(counts)), mean) * math.log(_WINDOWS)
    bounds = np.array([0, *best_division(counts, 1, penalty), _WINDOWS])
    peaks = [
        UnusualPeriod(np.arange(positions[own.start], positions[own.stop]), 0.0, frozenset({SLOW}))
        for own in find_candidates(
            counts, bounds, mean, OF_LOGARITHMS._replace(least_rise=LEAST_RISE * mean)
        )
        if own.stop - own.start >= SHORTEST
    ]
    usual, periods = slowness[outside(peaks, len(starts)) & ~np.isnan(slowness)], []
    for peak in peaks:
        inside = slowness[peak.calls][~np.isnan(slowness[peak.calls])]
        if (
            min(len(inside), len(usual)) >= FEWEST_VALUES
            and inside.mean() - usual.mean() >= _LEAST_DELAY
        ):
            error = float(np.nanstd(slowness)) / math.sqrt(len(inside))
            periods.append(peak._replace(score=float(inside.mean() - usual.mean()) / error))
    return periods
