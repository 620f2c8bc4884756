"""Finds the periods in which a few calls are far slower while typical latency is unchanged.

Calls above a high percentile should be spread evenly over a run. A scan statistic finds the
interval in which they are densest (Kulldorff, "A spatial scan statistic", 1997). Even a healthy
queue produces slow calls in clusters, so each cluster is counted once. A cluster ends when latency
returns to its median.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.analyses.anomalies.backlogs import share_a_queue, slow_ones
from foundation_lab.analytics.analyses.anomalies.unusual_periods import (
    SLOW,
    Calls,
    UnusualPeriod,
    outside,
)
from foundation_lab.analytics.stats.excursions import (
    FEWEST_AFFECTED,
    FEWEST_VALUES,
    USUAL_SHARE,
    without_drift,
)
from foundation_lab.analytics.stats.short_arrays import index_pairs, quantiles_of
from foundation_lab.stream_metrics.durations import percentiles_of

if TYPE_CHECKING:
    from foundation_lab.analytics.stats.floats import Numbers

_QUANTILES: Final = (0.9, 0.95, 0.975, 0.99, 0.995, 0.998, 0.9995)
"""Several thresholds are tried, because the fraction of slow calls is unknown."""

_LEAST_EVIDENCE: Final = 13.0
"""The minimum log-likelihood ratio for a period."""

_LONGEST_GAP: Final = 9
"""A period ends after a gap of this many times the mean. One random gap in 8,000 is that long."""

_MOST_EDGES: Final = 150
_MOST_SCANS: Final = 10

_LEAST_RISE: Final = math.log(2)
_LEAST_RISE_OF_QUEUE: Final = math.log(6)
_HUGE_RISE: Final = math.log(15)
"""Thresholds for the rise in p99. If some calls bypass a queue, its p99 can double by chance."""

_SUSTAINED: Final = 8
_LONG_SUSTAINED: Final = 30
"""The longest backlog after one slow call, and in a busy queue, as multiples of the wait."""


def find_slow_tails(calls: Calls, slowness: Numbers, drift: Numbers) -> list[UnusualPeriod]:
    """Return the periods with a far higher p99, among the calls whose `slowness` is not NaN."""
    slowness = without_drift(slowness, drift, lambda rows: np.array(list(map(_p99, rows))))
    candidates: list[UnusualPeriod] = []
    rest = np.flatnonzero(~np.isnan(slowness))
    for _ in range(_MOST_SCANS):
        evidence, slow = _densest(slowness[rest])
        if evidence < _LEAST_EVIDENCE:
            break
        gaps = np.diff(slow)
        mean_gap = max(float(np.median(gaps)) / math.log(2), float(gaps.mean()) / 2)
        bursts = np.split(rest[slow], np.flatnonzero(gaps > _LONGEST_GAP * mean_gap) + 1)
        score = math.sqrt(2 * evidence)
        candidates += [
            UnusualPeriod(np.arange(burst[0], burst[-1] + 1), score, frozenset({SLOW}))
            for burst in bursts
            if len(burst) >= FEWEST_AFFECTED
        ]
        rest = np.delete(rest, slice(slow[0], slow[-1] + 1))
    return [each for each in candidates if _is_far_higher(each, candidates, calls, slowness)]


def _is_far_higher(
    period: UnusualPeriod, candidates: list[UnusualPeriod], calls: Calls, slowness: Numbers
) -> bool:
    """Compare a period's p99 with the baseline, which for a backlog includes other backlogs."""
    inside = slowness[period.calls]
    own = calls[period.calls[~np.isnan(inside)]]
    length, wait = np.ptp(own.start), _p99(own.end - own.start)
    is_queue = any(share_a_queue(slow_ones(own.duration, share)) for share in (0.1, 0.4))
    rise = _p99(inside) - _p99(slowness[outside(candidates, len(slowness))])
    if length >= (_LONG_SUSTAINED if is_queue else _SUSTAINED) * wait:
        return rise >= _LEAST_RISE
    beside_others = _p99(inside) - _p99(slowness[outside([period], len(slowness))])
    is_sustained = length >= (_SUSTAINED if is_queue else 2) * wait
    return beside_others >= (_LEAST_RISE_OF_QUEUE if is_sustained else _HUGE_RISE)


def _densest(values: Numbers) -> tuple[float, Numbers]:
    """Return the log-likelihood ratio and the indices of the densest stretch of high values."""
    best = 0.0, np.arange(0)
    if len(values) < FEWEST_VALUES:
        return best
    median, *thresholds = quantiles_of(values, (0.5, *_QUANTILES))
    clusters = np.cumsum(values <= median)
    for threshold in thresholds:
        high = np.flatnonzero((values >= threshold) & (values > median))
        if len(high) <= FEWEST_AFFECTED:  # and higher thresholds have even fewer
            break
        high = high[np.diff(clusters[high], prepend=-1) > 0]
        if len(high) > FEWEST_AFFECTED:
            evidence, stretch = _scan(high, len(values))
            best = max(best, (evidence, high[stretch]), key=lambda found: found[0])
    return best


def _scan(events: Numbers, length: int) -> tuple[float, slice]:
    """Return the highest log-likelihood ratio for a raised Poisson rate, and its events."""
    edges = np.linspace(0, len(events) - 1, min(len(events), _MOST_EDGES)).round().astype(int)
    first, last = (edges[each] for each in index_pairs(len(edges)))
    inside = (last - first) / len(events)
    expected = (events[last] - events[first]) / length
    ratio = inside * np.log(inside / expected) + (1 - inside) * np.log(
        (1 - inside) / (1 - expected)
    )
    ratio[(inside <= expected) | (expected > 1 - USUAL_SHARE)] = 0
    best = ratio.argmax()
    return len(events) * float(ratio[best]), slice(first[best], last[best] + 1)


def _p99(values: Numbers) -> float:
    return percentiles_of(values[~np.isnan(values)], [0.99])[0]
