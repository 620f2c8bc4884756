"""Finds a limit whose waits lie within spans, from the order and the length of the requests.

The model is a queue in order of arrival with c workers: a request begins as soon as fewer than c
earlier ones remain. Its first call or its end is its *sign of life*, since by then it certainly had
a worker. A sign of life before the request could have begun proves that there are more workers.
Among the numbers without such a contradiction, the estimate is the one under which the times from
the begin to the sign of life are most likely: a wrong number adds noise to them.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Callable
from functools import cache
from heapq import heappushpop
from typing import Final

import numpy as np

from foundation_lab.learning.groups import column, number_labels
from foundation_lab.learning.limits.ceilings import LONG_AGO, Numbers
from foundation_lab.recording.traces.requests import TOLERANCE, Request

GOLDEN: Final = (math.sqrt(5) - 1) / 2
"""Multiples of this number, modulo 1, fill the unit interval evenly without a random seed."""

_MICROSECOND: Final = 1000

_WAITS_PER_CONTRADICTION: Final = 500
"""One in this many waiting requests may overtake others: real queues are not strictly in order."""

_FEWEST_REJECTIONS: Final = 8
"""Fewer rejections could meet the peak by chance."""

_REJECTED_WHEN_FULL: Final = 0.9
"""The share of rejections at the peak that shows a limit. Rounded times let a few miss it."""

# -- The search and the likelihood

_CANDIDATES: Final = 16
"""The numbers tried in one round of the search. Each costs a pass over all requests."""

_TICKS: Final = (1000 * _MICROSECOND, 100 * _MICROSECOND, 10 * _MICROSECOND)
"""The resolutions of coarse clocks of spans. All others are taken to have microseconds."""

_LEAST_SPREAD: Final = 0.3
"""The least standard deviation of log-times for the first kernel, which must not have width 0."""

_BANDWIDTH_POWER: Final = -0.2
"""The best width of a kernel falls with this power of the size of the sample (Scott's rule)."""

_NARROWINGS: Final = 10.0 ** np.arange(6)
"""The divisors of a kernel's width. The last suits times of 0.1 s that vary by a microsecond."""

_LEAST_NEIGHBOURS: Final = 0.1
"""The weight of neighbours that a lone time is given, as a density of 0 has no logarithm."""

_BINS_PER_WIDTH: Final = 8
"""The resolution of the kernel. With bins, the cost is linear in the number of requests."""

_KERNEL_BINS: Final = np.arange(-3 * _BINS_PER_WIDTH, 3 * _BINS_PER_WIDTH + 1)
_KERNEL: Final = np.exp(-0.5 * (_KERNEL_BINS / _BINS_PER_WIDTH) ** 2)
"""A Gaussian kernel over three standard deviations to each side."""


def maximise(value: Callable[[int], float], low: int, high: int) -> int:
    """Return the number with the largest value, searching most finely near the lower limit."""
    while high - low >= _CANDIDATES:
        distances = np.geomspace(1, high - low + 1, _CANDIDATES)
        tried = sorted({low - 1 + round(each) for each in distances})
        best = tried.index(max(tried, key=value))
        last = len(tried) - 1
        low = tried[max(best - 1, 0)]
        high = tried[min(best + 1, last)]
    return max(range(low, high + 1), key=value)


class Visits:
    """The requests in one queue, in order of arrival.

    Args:
        requests: The requests.
        shifts: The time that is added to each of them; see `chain_queues`.

    Attributes:
        starts, signs, ends: The start, the sign of life and the end of each request.
        durations: The time from its start to its end.
        endpoints: A number for its endpoint.
        present: The number of earlier requests that had not ended at its start.
        peak: The largest number of requests at one time.
    """

    def __init__(self, requests: list[Request], shifts: Numbers | int = 0) -> None:
        self.starts = column(requests, "start") + shifts
        self.signs = column(requests, "sign_of_life") + shifts
        self.ends = column(requests, "end") + shifts
        self.durations = self.ends - self.starts
        self.endpoints = number_labels((each.service, each.endpoint) for each in requests)
        self._was_served = np.array([_had_a_worker(each) for each in requests])

        self._departures = np.sort(self.ends)
        self._departed = np.searchsorted(self._departures, self.starts + TOLERANCE, side="right")
        arrived = np.arange(len(requests))
        self.present = np.maximum(arrived - self._departed, 0)
        self.peak = int(self.present.max()) + 1

    def begins(self, workers: int) -> Numbers:
        """Return when each request would have got a worker."""
        busy_until = [LONG_AGO] * workers  # a heap
        first_free = []
        for end in self.ends.tolist():
            first_free.append(busy_until[0])
            heappushpop(busy_until, end)
        begins: Numbers = np.maximum(self.starts, first_free)
        return begins

    def least(self) -> int:
        """Return the smallest number of workers that hardly any request contradicts."""

        def fits(workers: int) -> bool:
            too_early = self.signs + TOLERANCE < self.begins(workers)
            contradictions = (too_early & self._was_served).sum()
            waits = (self.present >= workers).sum()
            return bool(contradictions <= waits // _WAITS_PER_CONTRADICTION)

        return 1 + bisect_left(range(1, self.peak), 1, key=fits)

    def likelihood(self) -> Callable[[int], float]:
        """Return the log-likelihood as a function of the number of workers."""
        # Times are spread over one tick of their clock, or rounding would look like regularity.
        fractions = np.arange(len(self.starts)) * GOLDEN % 1
        dither = self._tick() * (1 + fractions)
        without_waits = np.log(self.signs - self.starts + dither)

        groups = []  # each endpoint has its own distribution of times
        for endpoint in np.unique(self.endpoints[self._was_served]):
            is_own = self.endpoints == endpoint
            rows = self._was_served & is_own
            spread = max(without_waits[rows].std(), _LEAST_SPREAD)
            width = spread * rows.sum() ** _BANDWIDTH_POWER
            groups.append((rows, width))

        @cache
        def likelihood(workers: int) -> float:
            own_times = np.abs(self.signs - self.begins(workers))
            logs = np.log(own_times + dither)
            return sum(_best_likelihood(np.sort(logs[rows]), width) for rows, width in groups)

        return likelihood

    def rejects_when_full(self, times: Numbers) -> bool:
        """Return whether the rejections at `times` met the largest number of requests present."""
        if len(times) < _FEWEST_REJECTIONS:
            return False
        arrived = np.searchsorted(self.starts, times)
        departed = np.searchsorted(self._departures, times)
        was_full = arrived - departed >= self.peak
        return bool(was_full.mean() > _REJECTED_WHEN_FULL)

    def _tick(self) -> int:
        """Return the resolution of the clock in nanoseconds."""
        starts = self.starts.round(-1)  # floats of seconds are off by a few nanoseconds
        for tick in _TICKS:
            if not (starts % tick).any():
                return tick
        return _MICROSECOND


def _had_a_worker(request: Request) -> bool:
    """Return false if it failed without a call, since it may then have left the queue."""
    return request.outcome == "ok" or bool(request.calls)


def _best_likelihood(logs: Numbers, width: float) -> float:
    """Return the log-likelihood of times under a kernel estimate from their sorted logarithms.

    The kernel is narrowed as long as that helps, as it does for times that hardly vary.
    """
    least_density = _LEAST_NEIGHBOURS / width
    best = -math.inf
    for narrowed in width / _NARROWINGS:
        densities = _neighbours(logs, narrowed) / narrowed + least_density
        # The density of a time is that of its logarithm, divided by the time.
        log_densities = np.log(densities) - logs
        likelihood = float(log_densities.sum())
        if likelihood <= best:
            break
        best = likelihood
    return best


def _neighbours(values: Numbers, width: float) -> Numbers:
    """Return, for each of the sorted values, the sum of the kernel over all the others."""
    cells = (values * _BINS_PER_WIDTH / width).astype(int)
    gaps = np.diff(cells, prepend=0)
    bins = np.minimum(gaps, len(_KERNEL)).cumsum()  # without long runs of empty bins
    smoothed = np.convolve(np.bincount(bins), _KERNEL)
    with_itself: Numbers = smoothed[bins + len(_KERNEL) // 2]
    return with_itself - 1
