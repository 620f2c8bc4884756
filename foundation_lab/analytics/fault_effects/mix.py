"""Separates a change in latency from a change in the mix of fast and slow streams.

Suppose that `browse` takes 100 ms and `buy` 400 ms. If three quarters of the requests are `browse`,
the pooled mean is 175 ms. With `browse` paused it is 400 ms, although no request got slower.

To isolate that effect, every item is given the usual value of its own stream (indirect
standardisation). Any difference that remains between the runs can only come from the mix.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from foundation_lab.analytics.fault_effects.comparison import RunningTotals

if TYPE_CHECKING:
    from foundation_lab.analytics.fault_effects.comparison import Measure, Pair


def change_from_mix(
    pair: Pair, measure: Measure, starts: np.ndarray, ends: np.ndarray
) -> np.ndarray:
    """Return how much a measure would change in each period if no single stream changed.

    It is 0 if the runs have no stream in common, as when one protocol replaces another.
    """
    if not pair.is_pooled or not pair.shares_streams:
        return np.zeros(len(starts))
    earlier, later = pair.whole.means_by_stream(measure)
    usual = later | earlier  # a new stream has only its own value
    means = []
    for run in pair.runs:
        is_counted, _ = pair.per_item(measure, run)
        of_streams = np.array([usual.get(name, 0.0) for name in run.groups])
        values = of_streams[run.group[is_counted]]
        counts, sums = RunningTotals.of(run.start[is_counted], values).between(starts, ends)
        means.append(sums / np.where(counts > 0, counts, np.nan))
    return np.asarray(np.nan_to_num(means[1] - means[0]))


def is_mostly_mix(pair: Pair, measure: Measure, starts: np.ndarray, ends: np.ndarray) -> np.ndarray:
    """Return for each period whether the mix accounts for over half of the change."""
    before, after = pair.levels(measure, starts, ends)
    change, of_mix = after - before, change_from_mix(pair, measure, starts, ends)
    return np.asarray(np.sign(change) * of_mix > np.abs(change) / 2)
