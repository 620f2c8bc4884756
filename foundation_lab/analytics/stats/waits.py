"""A scale for pure waits, whose ratios mean nothing.

A response time includes a service time, so a change from 1.1 s to 1.4 s is plainly small. The wait
within it changes from 0.1 s to 0.4 s, or even from 0, because most work is served at once. Searches
therefore add a stand-in for the service time before they take any ratio of waits.
"""

from __future__ import annotations

from typing import Final

import numpy as np

from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.stream_metrics.items import ROUNDING

_SERVED_AT_ONCE: Final = 0.02
"""Values are pure waits if this share is 0. Even a server at 95 % load is idle more often."""

_LEAST_CARRY_OVER: Final = 0.15
"""The correlation of successive waits. A queue exceeds it even at 20 % load."""

_MOST_TURNS: Final = 2
"""An incident lengthens the mean wait far more than the time between two turns in the queue."""


def wait_scale(starts: Numbers, waits: Numbers) -> float:
    """Return the usual wait of the work that had to wait, or 0 if the values are no pure waits.

    The values must be in the order of their `starts`.

    >>> wait_scale(np.arange(6.0), np.array([0, 0.5, 1, 1.5, 0, 0]))
    1.0
    >>> wait_scale(np.arange(6.0), np.array([0, 0.5, 0.5, 0.5, 0, 0]))  # a cache's misses
    0.0
    """
    has_waited = waits > ROUNDING
    if not has_waited.any() or has_waited.mean() > 1 - _SERVED_AT_ONCE or waits.min() < -ROUNDING:
        return 0.0
    if not _carry_over(waits, has_waited):
        return 0.0
    own, ends = waits[has_waited], (starts + waits)[has_waited]
    order = ends.argsort(kind="stable")
    turns = np.minimum(own[order], np.diff(ends[order], prepend=-np.inf))
    return float(min(own.mean(), _MOST_TURNS * turns.mean()))


def _carry_over(waits: Numbers, has_waited: Numbers) -> bool:
    """Return whether a long value is passed on to the next, as it is in a queue.

    Behind a cache, latencies are often 0 too, but one miss says nothing about the next one's time.
    """
    is_pair = has_waited[:-1] & has_waited[1:]
    earlier, later = waits[:-1][is_pair], waits[1:][is_pair]
    if not is_pair.any() or min(np.ptp(earlier), np.ptp(later)) <= ROUNDING:
        return False
    return bool(np.corrcoef(earlier, later)[0, 1] > _LEAST_CARRY_OVER)
