"""Distinguishes an incident from the backlog that a healthy queue builds up by chance.

For example, four calls arrive at 0, 1, 2 and 3 s, and finish at 3, 5, 7 and 9 s. Their latencies
climb from 3 to 6 s, which looks like a slowdown. However, each call reached the head of the queue
only when the previous one finished, so `service_times` estimates 3, 2, 2 and 2 s. If such service
times are normal, and four arrivals in 3 s are plausible, this is ordinary queueing.

Latencies in a queue are autocorrelated, but arrivals and service times are independent, so those
are tested instead. A backlog has a real cause if more calls arrived, if they were served more
slowly, or if service paused for longer than a heavy tail can explain.

A backlog also makes calls fail in clusters, if the queue is bounded or callers give up.

Apart from `_EXPONENTIAL_TAIL`, the thresholds are heuristics that trade false alarms in healthy
queues against missed incidents. They have no theoretical derivation.
"""

from __future__ import annotations

import math
from statistics import NormalDist
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.analyses.anomalies.findings import strictness
from foundation_lab.analytics.analyses.anomalies.profiles import WINDOWS
from foundation_lab.analytics.stats.autocorrelation import neighbour_correlation
from foundation_lab.analytics.stats.excursions import FEWEST_AFFECTED
from foundation_lab.stream_metrics.durations import percentiles_of

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.analyses.anomalies.unusual_periods import Calls
    from foundation_lab.analytics.stats.floats import Numbers

_LARGEST_FACTOR: Final = 8
"""The largest p99 increase that may be dismissed as chance, before scaling by `strictness`."""

_EXPONENTIAL_TAIL: Final = math.log(100) / math.log(2)
"""The ratio of p99 to p50 in an exponential distribution."""

_BYPASS: Final = 0.01
"""Calls faster than this fraction of the baseline p99 bypassed the queue, as cache hits do."""

_SLOW: Final = 0.1
"""Calls slower than this fraction of a period's p99 are used to assess its backlog."""

_QUEUE_CORRELATION: Final = 0.3
_LEAST_VARIATION: Final = 0.2
"""The minimum autocorrelation and coefficient of variation of the latencies in a backlog."""

_LEAST_SCORE: Final = 4.0
"""The z-score that counts as a real cause, reached by chance in about 1 of 30,000 single tests.

The real rate is higher, because a period is tested only after it was selected for being extreme.
"""

LEVEL: Final = 0.03
"""The significance level of the tests that produce a probability rather than a z-score."""

_LONGEST: Final = 15
"""The number of longest service times from which the tail is extrapolated."""


def is_random_backlog(calls: Calls, period: Numbers, is_usual: Numbers, subjects: int) -> bool:
    """Return whether the calls at the indices in `period` may have queued purely by chance."""
    median, tail = percentiles_of(calls.duration[is_usual & calls.has_latency], [0.5, 0.99])
    has_queued = calls.has_latency & (calls.duration > _BYPASS * tail) & (calls.end > calls.start)
    inside, usual = period[has_queued[period]], is_usual & has_queued
    if not len(inside) or usual.sum() <= _LONGEST:
        return False
    slow, service = slow_ones(calls.duration[inside]), service_times(calls, has_queued)
    # The heavier the baseline tail, the further a random backlog can raise p99. With a p50 of 10 ms
    # and a p99 of 50 ms, a single stream may reach 5 * 50 = 250 ms.
    reach = min(tail / median, _LARGEST_FACTOR) if median > 0 else _LARGEST_FACTOR
    return (
        # The period looks like a backlog: moderate in size, building up and draining...
        percentiles_of(slow, [0.99])[0] < tail * reach * strictness(subjects)
        and share_a_queue(slow)
        and bool(slow.std() > _LEAST_VARIATION * slow.mean())
        # ...and it did not result from extra arrivals...
        and _arrival_score(calls.start, period) < _LEAST_SCORE
        # ...or from slower service, or from one implausibly long pause.
        and rank_score(service[inside], service[usual]) < _LEAST_SCORE
        and _expected_above(float(service[inside].max()), service[usual]) > LEVEL / subjects
    )


def are_random_overflows(calls: Calls, periods: Sequence[Numbers], is_usual: Numbers) -> list[bool]:
    """Return whether each period's failures may be due to a queue that filled up by chance."""
    usual = is_usual & calls.has_latency
    if not periods or usual.sum() <= _LONGEST:
        return [False] * len(periods)
    congestion, service = _Congestion(calls, usual), service_times(calls, calls.has_latency)
    arrivals = np.sort(calls.start)

    def is_random(period: Numbers) -> bool:
        failed, served = period[calls.failed[period] == 1], period[calls.has_latency[period]]
        is_stuck = np.isnan(calls.duration[failed])
        return (
            len(failed) > 0
            and not is_stuck.any()
            and congestion.was_met_by(failed)
            and _arrival_score(calls.start, period) < _LEAST_SCORE
            and _load_score(arrivals, calls.start[failed].max()) < _LEAST_SCORE
            and _shortfall_score(calls, period) < _LEAST_SCORE
            and (not len(served) or rank_score(service[served], service[usual]) < _LEAST_SCORE)
        )

    return list(map(is_random, periods))


def has_heavy_tail(latencies: Numbers) -> bool:
    """Return whether p99 is further above p50 than in an exponential distribution."""
    median, tail = percentiles_of(latencies, [0.5, 0.99])
    return tail > _EXPONENTIAL_TAIL * median


def slow_ones(latencies: Numbers, share: float = _SLOW) -> Numbers:
    """Return the latencies that are at least `share` times their p99."""
    return np.asarray(latencies[latencies >= share * percentiles_of(latencies, [0.99])[0]])


def share_a_queue(latencies: Numbers) -> bool:
    """Return whether successive latencies are correlated, allowing for small-sample bias."""
    ranks = np.sort(latencies).searchsorted(latencies)  # ranks are robust to a single long service
    correlation = max(neighbour_correlation(each - each.mean()) for each in (latencies, ranks))
    return correlation + 2 / len(latencies) > _QUEUE_CORRELATION


def service_times(calls: Calls, has_queued: Numbers) -> Numbers:
    """Estimate service times as the time that each call spent at the head of the queue."""
    by_end = np.flatnonzero(has_queued)[np.argsort(calls.end[has_queued], kind="stable")]
    ends, times = calls.end[by_end], np.full(len(calls), np.nan)
    times[by_end] = np.minimum(ends - calls.start[by_end], np.diff(ends, prepend=-np.inf))
    return times


def rank_score(inside: Numbers, usual: Numbers) -> float:
    """Return the highest z-score by which any prefix of `inside` outranks `usual`."""
    return float(_prefix_scores(inside, usual).max())


class _Congestion:
    """How busy the system was when each call arrived, compared with the `usual` calls."""

    def __init__(self, calls: Calls, usual: Numbers) -> None:
        ahead = _in_flight(calls, calls.start)
        self._is_busy = ahead >= np.median(ahead[usual])
        # Only successes show a queue, because calls that hang also pile up in an idle system.
        queued = _in_flight(calls[calls.has_latency], calls.start)
        self._is_crowded = queued > np.quantile(queued[usual], 0.75)
        self._successes = np.flatnonzero(calls.has_latency)
        self._latencies, self._usual = calls.duration, calls.duration[usual]

    def was_met_by(self, failed: Numbers) -> bool:
        """Return whether the calls at these indices arrived during a backlog."""
        if self._is_crowded[failed].all():
            return True
        # The queue may instead hold other streams' calls, or calls that will time out. The
        # successes around the failures then had to wait. In an outage, the queue empties instead.
        first, last = self._successes.searchsorted(failed[[0, -1]])
        around = self._successes[max(first - FEWEST_AFFECTED, 0) : last + FEWEST_AFFECTED]
        score = _prefix_scores(self._latencies[around], self._usual)[-1]
        is_mostly_busy = 2 * int(self._is_busy[failed].sum()) >= len(failed)
        return is_mostly_busy and NormalDist().cdf(-score) < LEVEL


def _in_flight(calls: Calls, times: Numbers) -> Numbers:
    """Return the number of calls in flight just before each of the `times`."""
    started, ended = (np.sort(each).searchsorted(times) for each in (calls.start, calls.end))
    return np.asarray(started - ended)


def _shortfall_score(calls: Calls, period: Numbers) -> float:
    """Return a z-score for the lack of completions in a period. A full queue keeps servers busy."""
    first, last = calls.start[period].min(), calls.start[period].max()
    ends = calls.end[calls.failed == 0]
    expected = len(ends) * (last - first) / (np.ptp(calls.start) or 1)
    return 2 * (math.sqrt(expected) - math.sqrt(np.sum((first <= ends) & (ends <= last))))


def _arrival_score(starts: Numbers, period: Numbers) -> float:
    """Return a z-score for the excess of arrivals in the first half of a period."""
    filling = starts[period[: len(period) // 2 + 1]]
    expected = len(starts) * np.ptp(filling) / (np.ptp(starts) or 1)
    # The square root of a Poisson count has a standard deviation of about 1/2, whatever its mean.
    # So 49 arrivals where 25 are expected score 2 * (7 - 5) = 4.
    return 2 * (math.sqrt(len(filling) - 1) - math.sqrt(expected))


def _load_score(arrivals: Numbers, time: float) -> float:
    """Return the highest z-score for an excess of the sorted `arrivals` before or around `time`.

    A rush hour may overflow a queue for just a second. Its 8 arrivals instead of 5 prove nothing,
    but 480 instead of 300 in that minute do. So windows of up to half of the run are tried.
    """
    length = np.ptp(arrivals) or 1
    widths = length * np.arange(1, WINDOWS // 2 + 1) / WINDOWS
    ends = time + np.outer([0, 0.5], widths)
    begins, ends = np.clip([ends - widths, ends], arrivals[0], arrivals[-1])
    counts = arrivals.searchsorted(ends) - arrivals.searchsorted(begins)
    expected = len(arrivals) * (ends - begins) / length
    return float(2 * np.max(np.sqrt(counts) - np.sqrt(expected)))


def _prefix_scores(inside: Numbers, usual: Numbers) -> Numbers:
    """Return the Mann-Whitney z-score of each prefix of `inside` against `usual`."""
    # If nothing changed, each rank is uniform on -1/2 to 1/2, with variance 1/12. The factor 1 +
    # counts / len(usual) allows for the sampling error of the baseline itself.
    ranks = np.sort(usual).searchsorted(inside) / len(usual) - 0.5
    counts = np.arange(1, len(ranks) + 1)
    return np.asarray(ranks.cumsum() / np.sqrt(counts * (1 + counts / len(usual)) / 12))


def _expected_above(value: float, usual: Numbers) -> float:
    """Return how many values should reach `value`, assuming a power-law tail (Hill, 1975)."""
    threshold, *longest = np.sort(usual)[-_LONGEST - 1 :]
    if not 0 < threshold < value:
        return _LONGEST
    # In a power-law tail, log(x / threshold) is exponential. Its rate is estimated from only a few
    # values, so the result averages over that uncertainty, which makes extremes more likely.
    excess = float(np.log(np.divide(longest, threshold)).sum())
    return float(_LONGEST * (excess / (excess + math.log(value / threshold))) ** _LONGEST)
