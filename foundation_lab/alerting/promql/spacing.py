"""The distances between the samples of imported series; all times are in milliseconds."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import numpy as np

from foundation_lab.alerting.promql.blocks import LOOKBACK_MS, Block

_JITTER: Final = 0.1
"""The share of a step by which a regular sample may be early or late."""

_LONGEST_GAP: Final = 1.5
"""The number of steps from which a gap means that a sample is missing."""


def step_of(block: Block) -> int:
    """Return the median distance of the samples; 0 if there is only one."""
    return round(float(np.median(np.diff(block.times)))) if block.size > 1 else 0


def lookback_of(block: Block) -> int:
    """Return how long a sample is valid: as in Prometheus, or up to the next regular sample.

    The export of a long period has a long step, although production had samples in between. A
    series with irregular samples may really have had none, so it keeps the lookback of Prometheus.
    """
    gaps, step = np.diff(block.times), step_of(block)
    regular = np.count_nonzero(abs(gaps - step) <= _JITTER * step)
    if regular < 2 or 2 * regular <= len(gaps):
        return LOOKBACK_MS
    return max(LOOKBACK_MS, int(gaps[gaps < _LONGEST_GAP * step].max()))


def first_samples(blocks: Iterable[Block], begins: int) -> tuple[int, int]:
    """Return when all series that are older than the data have had one sample, and two.

    These are the series whose first sample comes within one step after the data begin.
    """
    first = second = begins
    for block in blocks:
        step = step_of(block)
        if block.times[0] <= begins + step * (1 + _JITTER):
            first = max(first, int(block.times[0]))
            second = max(second, int(block.times[0]) + step)
    return first, second
