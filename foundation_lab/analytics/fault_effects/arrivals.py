"""Detects lost traffic by comparing the arrivals of two runs that have the same seed.

`noise` looks at one run, where a daily cycle or a burst is indistinguishable from chance. Two runs
can show that they share the pattern, in one of two ways:

- **The same sequence.** An open-loop client draws the same gaps in both runs. A load step only
  stretches some of them: a pause of 30 s turns the gaps 1, 3, 2, 4 into 1, 33, 2, 4. That needs no
  statistics. It also delays the rest of the cycle by 30 s, so later windows differ between the runs
  although nothing more is lost. We therefore compare the gaps, and not just the counts.
- **The same shape.** The arrivals at a queue or from a closed loop depend on other random draws,
  but they still rise and fall together. Only what differs between the runs counts as noise.
"""

from __future__ import annotations

import math
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple
from weakref import WeakKeyDictionary

import numpy as np

from foundation_lab.analytics.fault_effects.degradation import DEVIATIONS, FEW, TOLERANCE
from foundation_lab.analytics.stats.autocorrelation import BATCHES
from foundation_lab.stream_metrics.items import ROUNDING

if TYPE_CHECKING:
    from foundation_lab.analytics.fault_effects.comparison import Pair

_SAME_RATIO: Final = 1e-4
"""Start times are rounded to nanoseconds, so this suffices for gaps down to 10 µs."""


def has_lost_traffic(pair: Pair, start: float, end: float) -> bool:
    """Return whether clearly less work arrived in the second run of a stream during a period."""
    pair = pair.whole
    usual, actual = map(len, pair.begun_in(start, end).runs)
    missing = usual - actual
    if pair.is_pooled or missing < FEW or missing <= TOLERANCE * usual:
        return False
    if is_same_sequence(pair):
        return _added_delay(pair, start, end) > TOLERANCE * (end - start)
    return missing > DEVIATIONS * math.sqrt(_dispersion(pair, start, end) * (usual + actual))


def rate_noise(pair: Pair, start: float, end: float) -> float:
    """Return the standard deviation of a lost rate, or infinity unless `has_lost_traffic`."""
    start, end = max(start, pair.horizons[1][0]), min(end, pair.horizons[1][1])
    if not has_lost_traffic(pair, start, end):
        return math.inf
    dispersion = 0 if is_same_sequence(pair) else _dispersion(pair, start, end)
    return math.sqrt(dispersion * sum(map(len, pair.begun_in(start, end).runs))) / (end - start)


def is_same_sequence(pair: Pair) -> bool:
    """Return whether both runs have the same gaps between arrivals, apart from changes of pace."""
    return _sequence_of(pair).is_same


class _Sequence(NamedTuple):
    """The number of arrivals that are `shared` before two runs diverge, and `is_same_sequence`."""

    shared: int
    is_same: bool


_SEQUENCES: Final[WeakKeyDictionary[Pair, _Sequence]] = WeakKeyDictionary()
"""Every occurrence of a fault asks about the same whole runs."""


def _sequence_of(pair: Pair) -> _Sequence:
    if pair not in _SEQUENCES:
        count = min(map(len, pair.runs))
        before, after = pair.before.start[:count], pair.after.start[:count]
        shared = int(np.argmax(np.append(np.abs(after - before) > ROUNDING, True)))
        is_same = _are_proportional(np.diff(before[shared:]), np.diff(after[shared:]))
        _SEQUENCES[pair] = _Sequence(shared, is_same)
    return _SEQUENCES[pair]


def _are_proportional(before: np.ndarray, after: np.ndarray) -> bool:
    """Return whether the gaps between the arrivals of two runs mostly keep their ratio."""
    ratios = after[before > 0] / before[before > 0]
    # The ratio changes only where the pace does. With other draws, it changes at every arrival.
    is_steady = np.isclose(ratios[1:], ratios[:-1], rtol=_SAME_RATIO)
    has_stopped = not len(before)
    return has_stopped or bool(is_steady.sum() > len(is_steady) / 2)


def _added_delay(pair: Pair, start: float, end: float) -> float:
    """Return how much further the second run fell behind the first during a period."""
    # The next arrival after the last one is no earlier than the end of the run.
    before, after = (
        np.concatenate([[first], run.start, [last]])
        for run, (first, last) in zip(pair.runs, pair.horizons, strict=True)
    )
    around = pair.after.start.searchsorted([start, end]) + np.array([0, 1])
    around = np.minimum(around, len(before) - 1)
    return float(np.diff(after[around] - before[around]).item())


def _dispersion(pair: Pair, start: float, end: float) -> float:
    """Return how much the shapes of the two runs differ, where 1 is the level of Poisson noise.

    This is Pearson's statistic per degree of freedom. The period, and the times before and after
    it, each get their own ratio between the runs, so the loss itself does not count as noise. Nor
    does the time before the runs diverged count as evidence that they stay alike.
    """
    diverged = min(run.start[_sequence_of(pair).shared] for run in pair.runs)
    until = min(last for _, last in pair.horizons)
    statistic, freedom = 0.0, 0
    for first, last in pairwise([min(diverged, start), start, end, until]):
        edges = np.linspace(first, max(first, last), BATCHES + 1)
        counts = np.array([np.diff(run.start.searchsorted(edges)) for run in pair.runs])
        counts = counts[:, counts.any(axis=0)]
        if counts.any(axis=1).all():
            expected = np.outer(counts.sum(axis=1), counts.sum(axis=0)) / counts.sum()
            statistic += np.sum((counts - expected) ** 2 / expected)
            freedom += counts.shape[1] - 1
    return max(statistic / freedom, 1) if freedom else math.inf
