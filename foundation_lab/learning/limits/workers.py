"""The number of workers of a service, and the time that each request waited for one.

The model is a queue in order of arrival with c workers: a request begins as soon as fewer than c
earlier ones remain. Its first call or its end is its *sign of life*, since by then it certainly had
a worker. Traces can show c in three ways, which are tried in this order:

1. Spans include the wait. A sign of life before the request could have begun proves that there are
   more workers. Among the numbers without such a contradiction, the estimate is the one under which
   the times from the begin to the sign of life are most likely: a wrong number adds noise to them.
2. Requests are rejected exactly when the most requests are present.
3. Spans begin after the wait. Then the peak of concurrent spans is c, if requests start just as
   others end, or if the spans of their callers show the wait.

A change must keep three things:

- Without evidence of a queue, the basis is ``unknown`` and no recorded request waits in the model.
  An invented limit would make every forecast for more load wrong.
- A request never begins after its sign of life, so own times are not negative.
- No random numbers are drawn, so the same traces give the same workers.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections import defaultdict
from functools import cache
from heapq import heappushpop
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple

import numpy as np
from msgspec.structs import replace

from foundation_lab.recording.traces.requests import TOLERANCE

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.traces.requests import Request

Numbers = np.ndarray[Any, Any]

GOLDEN: Final = (math.sqrt(5) - 1) / 2
"""Multiples of this number, modulo 1, fill the unit interval evenly without a random seed."""

_MICROSECOND: Final = 1000

_ROOM: Final = 1.5
"""Unknown workers are this multiple of the peak, so that 50 % more load meets no invented limit."""

# -- Evidence from spans that include the wait

_EVIDENCE: Final = 8.0
"""The logarithm of the likelihood ratio from which a queue counts as shown: about 3,000 to 1."""

_HINT: Final = 3.5
"""The same for an estimate, as after a few short waits: about 30 to 1."""

_WAITS_PER_CONTRADICTION: Final = 500
"""One in this many waiting requests may overtake others: real queues are not strictly in order."""

# -- Evidence from rejections

_FEWEST_REJECTIONS: Final = 8
"""Fewer rejections could meet the peak by chance."""

_REJECTED_WHEN_FULL: Final = 0.9
"""The share of rejections at the peak that shows a limit. Rounded times let a few miss it."""

# -- Evidence from spans that begin after the wait

_FEWEST_WAITS: Final = 16
"""Fewer requests that seem to have waited could be one burst."""

_LONGEST_HAND_OVER: Final = 200 * _MICROSECOND
"""Time enough for a worker to take the next request from its queue."""

_HAND_OVERS_PER_GAP: Final = 50
"""A hand-over is this many times shorter than the usual gap between the ends of two requests.
Otherwise, in a quick service, every arrival would be close to some end."""

_LEAST_COINCIDENCE: Final = 1 / _HAND_OVERS_PER_GAP
"""The share of independent arrivals that look like a hand-over, even if none was seen."""

_ABOVE_COINCIDENCE: Final = 5
"""Hand-overs show a queue only if they are this many times as frequent as by coincidence."""

_QUICKEST_DELIVERIES: Final = 0.05
"""This quantile of the times from sending to the start is taken as the network without a wait."""

_WORK_PER_IDLE_TIME: Final = 4
"""With a queue, a worker is busy for this many times longer than it takes to get a request."""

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

_LONG_AGO: Final = -(2**62)
"""A time before all requests that fits into 64 bits."""


class Workers(NamedTuple):
    """What traces show about the workers of a service.

    Attributes:
        number: The number for the model.
        least: A lower bound.
        basis: Whether `number` is ``observed``, ``estimated`` with some doubt, or ``unknown``:
            so large that no recorded request would have waited.
        queue_limit: The length of the queue at which requests were rejected, if there is one.
    """

    number: int
    least: int
    basis: Literal["observed", "estimated", "unknown"]
    queue_limit: int | None = None


class Queueing(NamedTuple):
    """The workers of a service, and the waits of its requests.

    Attributes:
        workers: The workers.
        begins: When requests got a worker, if their spans include the wait.
        arrivals: When requests joined the queue, if their spans begin after the wait.
    """

    workers: Workers
    begins: dict[Request, int]
    arrivals: dict[Request, int]


def queueing_of(requests: list[Request]) -> Queueing:
    """Return the workers of all instances of a service together, and the waits of its requests."""
    with_spans = [each for each in requests if each.has_span]
    by_instance: dict[str | None, list[Request]] = defaultdict(list)
    for request in with_spans or requests:
        by_instance[request.instance].append(request)
    instances = list(by_instance.values())
    found = [_of_instance(own) for own in instances]
    if len(found) == 1:
        return found[0]

    begins: dict[Request, int] = {}
    arrivals: dict[Request, int] = {}
    for each in found:
        begins |= each.begins
        arrivals |= each.arrivals

    together = [found[place].workers for place in _concurrent(instances)]
    number = sum(each.number for each in together)
    if all(each.basis == "observed" for each in together):
        return Queueing(Workers(number, number, "observed"), begins, arrivals)

    from_arrival = [replace(each, start=arrivals.get(each, each.start)) for each in requests]
    number = max(number, ample(Visits(from_arrival).peak))
    least = sum(each.least for each in together)
    return Queueing(Workers(number, least, "unknown"), begins, arrivals)


def unknown_queueing(requests: list[Request], sample_rate: float) -> Queueing:
    """Return the workers of a service whose times are too coarse to show a queue."""
    peak = Visits(requests).peak / sample_rate
    return Queueing(Workers(ample(peak), 1, "unknown"), {}, {})


def ample(peak: float) -> int:
    """Return a number of workers that leaves room for half as much again as the peak."""
    return math.ceil(_ROOM * peak) + 1


def maximum(value: Callable[[int], float], low: int, high: int) -> int:
    """Return the number with the largest value, searching most finely near the lower limit."""
    while high - low >= _CANDIDATES:
        distances = np.geomspace(1, high - low + 1, _CANDIDATES)
        tried = sorted({low - 1 + round(each) for each in distances})
        best = tried.index(max(tried, key=value))
        low = tried[max(best - 1, 0)]
        high = tried[min(best + 1, len(tried) - 1)]
    return max(range(low, high + 1), key=value)


class Visits:
    """The requests to one instance, in order of arrival.

    Attributes:
        starts, signs, ends: The start, the sign of life and the end of each request.
        durations: The time from its start to its end.
        endpoints: Its endpoint.
        present: The number of earlier requests that had not ended at its start.
        peak: The largest number of requests at one time.
    """

    def __init__(self, requests: list[Request]) -> None:
        self.starts = np.array([each.start for each in requests])
        self.signs = np.array([each.sign_of_life for each in requests])
        self.ends = [each.end for each in requests]
        self.durations = np.array(self.ends) - self.starts
        self.endpoints = np.array([each.endpoint for each in requests])
        self._was_served = np.array([_had_a_worker(each) for each in requests])

        self._departures = np.sort(self.ends)
        self._departed = np.searchsorted(self._departures, self.starts + TOLERANCE, side="right")
        arrived = np.arange(len(requests))
        self.present = np.maximum(arrived - self._departed, 0)
        self.peak = int(self.present.max()) + 1

    def begins(self, workers: int, arrivals: Numbers | None = None) -> Numbers:
        """Return when each request would have got a worker; by default it arrives at its start."""
        if arrivals is None:
            arrivals = self.starts
        busy_until = [_LONG_AGO] * workers  # a heap
        first_free = []
        for end in self.ends:
            first_free.append(busy_until[0])
            heappushpop(busy_until, end)
        return np.maximum(arrivals, first_free)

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
            rows = self._was_served & (self.endpoints == endpoint)
            spread = max(without_waits[rows].std(), _LEAST_SPREAD)
            width = spread * rows.sum() ** _BANDWIDTH_POWER
            groups.append((rows, width))

        @cache
        def likelihood(workers: int) -> float:
            own_times = np.abs(self.signs - self.begins(workers))
            logs = np.log(own_times + dither)
            return sum(_best_likelihood(np.sort(logs[rows]), width) for rows, width in groups)

        return likelihood

    def rejects_when_full(self, rejected: list[Request]) -> bool:
        """Return whether rejections happened only at the largest number of requests present."""
        if len(rejected) < _FEWEST_REJECTIONS:
            return False
        times = [each.start for each in rejected]
        arrived = np.searchsorted(self.starts, times)
        departed = np.searchsorted(self._departures, times)
        was_full = arrived - departed >= self.peak
        return bool(was_full.mean() > _REJECTED_WHEN_FULL)

    def handed_over(self) -> Numbers:
        """Return which requests took over a worker, if spans begin only after the queue.

        Such a request starts right after another one has ended, and restores the peak. If there
        are too few of them to show a queue, none is marked.
        """
        usual_gap = self.durations.mean() / self.peak
        longest = min(usual_gap / _HAND_OVERS_PER_GAP, _LONGEST_HAND_OVER)
        since_last_end = self.starts - self._departures[self._departed - 1]
        at_once = since_last_end <= longest
        at_peak = (self.present == self.peak - 1) & (self._departed > 0)
        found: Numbers = at_peak & at_once

        # Below the peak no request waits, so a start right after an end is a coincidence. With a
        # peak of 1 there is nothing to compare with: one caller in a loop would look the same.
        coincidence = at_once[~at_peak].mean() if self.peak > 1 else 1
        by_coincidence = max(coincidence, _LEAST_COINCIDENCE) * at_peak.sum()
        needed = max(_FEWEST_WAITS, _ABOVE_COINCIDENCE * by_coincidence)
        return found if found.sum() >= needed else np.zeros_like(found)

    def delayed(self, sent: Numbers) -> Numbers:
        """Return which requests waited before their spans, as the times of their senders show.

        Waiting for the most workers that were seen must explain most of the delays, and a worker
        that becomes free must soon take the next request. Otherwise none is marked.
        """
        network = int(np.quantile(self.starts - sent, _QUICKEST_DELIVERIES))
        arrivals = np.minimum(sent + network, self.starts)
        delays = self.starts - arrivals
        waits = self.begins(self.peak, arrivals) - arrivals
        found: Numbers = waits > TOLERANCE
        if found.sum() < _FEWEST_WAITS:
            return np.zeros_like(found)

        explains_most = 2 * waits.sum() > delays.sum()
        idle_time = np.median((delays - waits)[found])
        is_prompt = _WORK_PER_IDLE_TIME * idle_time < self.durations.mean()
        return found if explains_most and is_prompt else np.zeros_like(found)

    def _tick(self) -> int:
        """Return the resolution of the clock in nanoseconds."""
        starts = self.starts.round(-1)  # floats of seconds are off by a few nanoseconds
        for tick in _TICKS:
            if not (starts % tick).any():
                return tick
        return _MICROSECOND


def _had_a_worker(request: Request) -> bool:
    """Return whether that is certain: one that failed without a call may have left the queue."""
    return request.outcome == "ok" or bool(request.calls)


def _concurrent(instances: list[list[Request]]) -> list[int]:
    """Return the positions of the most instances that served at one time.

    Instances that replaced each other, as in a deployment, do not add up.
    """
    lives = [(own[0].start, own[-1].start) for own in instances]

    def alive_at(time: int) -> list[int]:
        return [place for place, (first, last) in enumerate(lives) if first <= time <= last]

    return max((alive_at(first) for first, _ in lives), key=len)


def _of_instance(requests: list[Request]) -> Queueing:
    rejected = [each for each in requests if each.outcome == "rejected"]
    # A request that made calls had a worker; it only passed on the rejection of a callee.
    admitted = [each for each in requests if each.outcome != "rejected" or each.calls]
    admitted = admitted or requests
    visits = Visits(admitted)
    least = visits.least()
    peak = visits.peak
    has_limit = visits.rejects_when_full(rejected)

    likelihood = visits.likelihood()
    best = maximum(likelihood, least, peak)
    evidence = likelihood(best) - likelihood(peak)  # with `peak` workers, no request waits
    if evidence >= _HINT:
        if has_limit:
            workers = Workers(best, best, "observed", queue_limit=peak - best)
        elif evidence >= _EVIDENCE:
            workers = Workers(best, best, "observed")
        else:
            workers = Workers(best, least, "estimated")
        times = np.minimum(visits.begins(best), visits.signs)
        begins = dict(zip(admitted, times.tolist(), strict=True))
        return Queueing(workers, begins, {})

    if has_limit:
        return Queueing(Workers(peak, peak, "observed", queue_limit=0), {}, {})
    if arrivals := _arrivals_before_spans(admitted, visits):
        return Queueing(Workers(peak, peak, "observed"), {}, arrivals)
    return Queueing(Workers(ample(peak), least, "unknown"), {}, {})


def _arrivals_before_spans(requests: list[Request], visits: Visits) -> dict[Request, int]:
    """Return when the requests arrived that waited before their spans began.

    Without these times, the spans of clients would count the wait as time in the network.
    """
    sent = np.array([each.sent for each in requests])
    waited = visits.handed_over()
    if not waited.any():
        waited = visits.delayed(sent)
    if not waited.any():
        return {}

    network = int(np.median((visits.starts - sent)[~waited]))
    queued = [requests[place] for place in np.flatnonzero(waited)]
    return {each: min(each.start, each.sent + network) for each in queued}


def _best_likelihood(logs: Numbers, width: float) -> float:
    """Return the log-likelihood of times under a kernel estimate from their sorted logarithms.

    The kernel is narrowed as long as that helps, as it does for times that hardly vary.
    """
    least_density = _LEAST_NEIGHBOURS / width
    best = -math.inf
    for narrowed in width / _NARROWINGS:
        densities = _neighbours(logs, narrowed) / narrowed + least_density
        # The density of a time is that of its logarithm, divided by the time.
        likelihood = float((np.log(densities) - logs).sum())
        if likelihood <= best:
            break
        best = likelihood
    return best


def _neighbours(values: Numbers, width: float) -> Numbers:
    """Return for each of some sorted values the sum of the kernel over all the others."""
    cells = (values * _BINS_PER_WIDTH / width).astype(int)
    gaps = np.diff(cells, prepend=0)
    bins = np.minimum(gaps, len(_KERNEL)).cumsum()  # without long runs of empty bins
    smoothed = np.convolve(np.bincount(bins), _KERNEL)
    with_itself: Numbers = smoothed[bins + len(_KERNEL) // 2]
    return with_itself - 1
