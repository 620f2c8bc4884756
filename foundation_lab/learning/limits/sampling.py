"""Workers and waiting times from a sample of the traces.

A request waits for recorded requests, which is *visible* for each number of workers, and for others
that are *hidden*. The M/M/c queue gives the chance and the mean of a hidden wait from the load and
from the recorded requests that were present. The time to the first sign of life is then the visible
wait, perhaps a hidden one, and an own time of any smooth distribution. The most likely number of
workers decides which waits are taken out.

A change must keep three things:

- Slow requests alone are not evidence of a queue. They must be slow when the load is high, or when
  other requests are present.
- The basis is at best ``estimated``, since the waits are not observed.
- No random numbers are drawn, so the same traces give the same model.
"""

from __future__ import annotations

import math
from collections import defaultdict
from heapq import heappop, heappush
from typing import Final, NamedTuple

import numpy as np

from foundation_lab.learning.limits.ceilings import Numbers
from foundation_lab.learning.limits.histograms import choose_edges, fit_shares
from foundation_lab.learning.limits.instances import Instances, chain_queues
from foundation_lab.learning.limits.visits import GOLDEN, Visits, maximise
from foundation_lab.learning.limits.workers import InferredWorkers, Queueing, scale_to_instances
from foundation_lab.recording.traces.requests import Request

# -- The load

_NEIGHBOURS: Final = 150
"""The fewest arrivals from which the rate at one time is estimated, which gives it to about 8 %."""

_PERIODS: Final = 20
"""In a large sample, the rate is estimated over this part of all arrivals: a twentieth."""

_RATES: Final = 12
"""The number of levels to which rates are rounded, so that M/M/c is solved for few states."""

_DEVIATIONS: Final = 3
"""With workers for this many standard deviations above the mean load, hardly any request waits."""

_MAX_LOAD: Final = 0.97
"""At a utilisation of 1, M/M/c has no steady state, but a real overload ends."""

_MIN_LOAD: Final = 1e-9
"""Stands for a utilisation of 0, which has no logarithm."""

# -- Hidden waits

_IDLE_DEVIATIONS: Final = 10
"""The numbers of hidden requests that are considered begin this many standard deviations below the
number of workers. Lower numbers have nearly no chance."""

_LONGEST_QUEUE: Final = 100
"""They end at this many requests above the number of workers, for the same reason."""

_MAX_CHANCE: Final = 0.99
"""A hidden wait is never certain, or one quick request would rule out a number of workers."""

_SPREAD: Final = ((0.7, 0.8), (0.3, 2.5))
"""Shares of the hidden waits, with factors on their mean. Calls arrive in bursts and the load is
uncertain, so long waits are more frequent than in M/M/c."""

_SERVICE_TIMES: Final = 200
"""The number of mean service times between which the right one is interpolated."""

_TINY: Final = 1e-300
"""Stands for a chance of 0 in a division."""

# -- The fit

_EVIDENCE: Final = 0.5
"""The logarithm of the likelihood ratio from which waiting is taken out of own times. It is low,
since the rival without a queue may fit own times of nearly any shape."""

_ROUGHNESS_PENALTY: Final = 0.3
"""The penalty on rough histograms of own times. It keeps long waits out of their tails."""

_FLEXIBLE: Final = 0.003
"""The penalty in the test for a queue: own times with two peaks or a long tail are not evidence."""

_MAX_FITTED: Final = 3000
"""The number of requests to an endpoint to which one histogram is fitted; this bounds the time."""


class _Waits(NamedTuple):
    """For each request: its visible wait, and the chance and the mean length of a hidden one."""

    visible: Numbers
    chance: Numbers
    mean: Numbers

    @classmethod
    def none(cls, count: int) -> _Waits:
        zeros = np.zeros(count)
        return cls(visible=zeros, chance=zeros, mean=np.ones(count))


class _Fit(NamedTuple):
    """A histogram of own times.

    Attributes:
        likelihood: The penalised log-likelihood of the requests.
        edges: The edges of the bins.
        at_once: The joint density of each request (row) and bin (column) without a hidden wait.
        after_wait: The same with a hidden wait.
    """

    likelihood: float
    edges: Numbers
    at_once: Numbers
    after_wait: Numbers


def estimate_queueing(instances: Instances, sample_rate: float, arrivals: Numbers) -> Queueing:
    """Return the workers of a service, and when its requests got one.

    Args:
        instances: The recorded requests to the service.
        sample_rate: The share of the traces that were recorded.
        arrivals: The starts of all recorded traces, in order.
    """
    requests, shifts = chain_queues(instances.queues)
    visits = Visits(requests, shifts)
    # The load of one among several queues is known only from its own requests.
    load = arrivals if len(instances.queues) == 1 else visits.starts
    sample = _Sample(requests, visits, sample_rate, load)
    found = _search_one_queue(requests, sample)
    return found._replace(workers=scale_to_instances(found.workers, instances))


def _search_one_queue(requests: list[Request], sample: _Sample) -> Queueing:
    least = sample.visits.least()
    # By Little's law, at the highest rate. In a short burst, all requests are the limit.
    in_progress = float(sample.rates[-1] * sample.visits.durations.mean())
    in_progress = min(in_progress, len(requests) / sample.sample_rate)
    peak = math.ceil(in_progress + _DEVIATIONS * math.sqrt(in_progress))
    most = max(least, peak)

    unknown = Queueing(InferredWorkers(None, least, "unknown"), {}, {})
    if len(requests) < _NEIGHBOURS or not in_progress:
        return unknown

    best = maximise(lambda workers: sample.likelihood(sample.waits(workers)), least, most)
    waits = sample.waits(best)
    with_queue = sample.likelihood(waits, _FLEXIBLE)
    without_queue = sample.likelihood(_Waits.none(len(requests)), _FLEXIBLE)
    if with_queue - without_queue < _EVIDENCE:
        return unknown

    begins = {}
    own_times = sample.own_times(waits).tolist()
    for request, own_time in zip(requests, own_times, strict=True):
        begin = request.sign_of_life - round(own_time)
        begins[request] = max(begin, request.start)
    return Queueing(InferredWorkers(best, least, "estimated"), begins, {})


class _Sample:
    """The recorded requests to a service, with the load at their arrival.

    Attributes:
        visits: The requests.
        sample_rate: The share of the traces that were recorded.
        rates: The levels of the service's whole load, in requests per nanosecond, rising.
    """

    def __init__(
        self, requests: list[Request], visits: Visits, sample_rate: float, arrivals: Numbers
    ) -> None:
        self.visits = visits
        self.sample_rate = sample_rate
        self._until_sign = visits.signs - visits.starts
        self._rows_by_endpoint = [
            np.flatnonzero(visits.endpoints == name) for name in np.unique(visits.endpoints)
        ]

        trace_rate = _estimate_rates(arrivals, visits.starts)
        rate = trace_rate * len(requests) / len(arrivals) / sample_rate
        self.rates = np.linspace(rate.min(), rate.max(), _RATES)
        distances = np.abs(rate[:, None] - self.rates)
        self._level = distances.argmin(axis=1)

        # At a low load, durations are nearly service times. Adding 1 ns keeps their mean above 0.
        quiet = visits.durations[rate <= np.median(rate)] + 1
        squared_variation = quiet.var() / quiet.mean() ** 2
        self._variability = (1 + squared_variation) / 2

        # Calls of one trace are recorded together, so they say nothing about the hidden requests.
        unrelated = np.maximum(visits.present - count_siblings(requests), 0)
        states = np.c_[self._level, visits.present, unrelated]
        self._states, self._state = np.unique(states, axis=0, return_inverse=True)

    def waits(self, workers: int) -> _Waits:
        """Return the waits with a number of workers."""
        visits = self.visits
        begins = np.minimum(visits.begins(workers), visits.signs)
        visible = begins - visits.starts
        remaining = float((visits.durations - visible).mean())
        service_time = self._service_time(workers, remaining)

        # From here on, a row is a state, and a column is a number of hidden requests.
        level, present, unrelated = self._states.T[:, :, None]
        offered = self.rates[level] * service_time
        load = np.clip(offered / workers, _MIN_LOAD, _MAX_LOAD)
        most_idle = _IDLE_DEVIATIONS * math.isqrt(workers)
        fewest = workers - int(present.max()) - most_idle
        hidden = np.arange(max(fewest, 0), workers + _LONGEST_QUEUE)
        chances = _hidden_chances(hidden, unrelated, load, workers, self.sample_rate)

        awaited = np.clip(hidden + present - workers + 1, 0, hidden)
        must_wait = awaited > 0
        chance = (chances * must_wait).sum(axis=1)
        expected = (chances * awaited).sum(axis=1)
        mean_awaited = expected / np.maximum(chance, _TINY)
        mean = mean_awaited * service_time / workers * self._variability
        return _Waits(
            visible=visible,
            chance=np.minimum(chance, _MAX_CHANCE)[self._state],
            mean=np.maximum(mean, 1)[self._state],
        )

    def likelihood(self, waits: _Waits, stiffness: float = _ROUGHNESS_PENALTY) -> float:
        """Return the log-likelihood of the times to the first sign of life."""
        samples = [_split_rows(rows)[0] for rows in self._rows_by_endpoint]
        return sum(self._fit(rows, waits, stiffness).likelihood for rows in samples)

    def own_times(self, waits: _Waits) -> Numbers:
        """Return an own time for each request, drawn from those that it may have had."""
        own: Numbers = (self._until_sign - waits.visible).astype(float)
        for of_endpoint in self._rows_by_endpoint:
            for rows in _split_rows(of_endpoint):
                fit = self._fit(rows, waits, _ROUGHNESS_PENALTY)
                drawn = _draw_own_times(fit)
                own[rows] = np.minimum(own[rows], drawn)
        return own

    def _service_time(self, workers: int, duration: float) -> float:
        """Return the mean service time that, with the hidden waits, explains a mean duration.

        The wait is that of M/M/c times (1 + CV**2) / 2, the approximation of Allen and Cunneen.
        """
        candidates = np.linspace(0, duration, _SERVICE_TIMES)[1:]
        waits = mean_waits(self.rates, candidates[:, None], workers)
        level_shares = np.bincount(self._level, minlength=_RATES) / len(self._level)
        hidden_share = 1 - self.sample_rate
        hidden = waits @ level_shares * self._variability * hidden_share
        return float(np.interp(duration, candidates + hidden, candidates))

    def _fit(self, rows: Numbers, waits: _Waits, stiffness: float) -> _Fit:
        """Fit a histogram of own times to some requests of one endpoint."""
        edges = choose_edges(self._until_sign[rows])
        widths = np.diff(edges)
        remaining = self._until_sign - waits.visible
        times = remaining[rows, None]
        chance = waits.chance[rows, None]

        is_in_bin = np.diff(edges > times, axis=1)
        at_once = (1 - chance) * is_in_bin / widths

        # If the own time is at an edge, the rest of the time was a hidden wait.
        rest = np.maximum(times - edges, 0) / waits.mean[rows, None]
        waits_longer = sum(share * np.exp(-rest / factor) for share, factor in _SPREAD)
        after_wait = chance * np.diff(waits_longer) / widths

        shares, likelihood = fit_shares(at_once + after_wait, edges, times, stiffness)
        return _Fit(likelihood, edges, at_once * shares, after_wait * shares)


def count_siblings(requests: list[Request]) -> list[int]:
    """Return for each request how many others of its trace were present at its start."""
    ends: dict[int, list[int]] = defaultdict(list)  # a heap for each trace
    siblings = []
    for request in requests:
        running = ends[request.trace]
        while running and running[0] <= request.start:
            heappop(running)
        siblings.append(len(running))
        heappush(running, request.end)
    return siblings


def _hidden_chances(
    hidden: Numbers,
    recorded: Numbers,
    load: Numbers,
    workers: int,
    sample_rate: float,
) -> Numbers:
    """Return the chance of each number of hidden requests (column) in each state (row).

    It is the chance of the total in M/M/c, times the binomial chance that just `recorded` of these
    requests are in the sample. Factors that are equal within a row are left out.
    """
    from scipy.special import gammaln  # noqa: PLC0415  (heavy)

    total = hidden + recorded
    served = np.minimum(total, workers)
    # In logarithms: load**total * workers**served / served!
    powers = total * np.log(load) + served * math.log(workers)
    of_total = powers - gammaln(served + 1)
    # In logarithms: total! / hidden! * (1 - sample_rate)**hidden
    selections = gammaln(total + 1) - gammaln(hidden + 1)
    of_sample = selections + hidden * math.log1p(-sample_rate)
    logs = of_total + of_sample
    highest = logs.max(axis=1, keepdims=True)
    weights = np.exp(logs - highest)
    chances: Numbers = weights / weights.sum(axis=1, keepdims=True)
    return chances


def mean_waits(rates: Numbers | float, service_times: Numbers | float, workers: int) -> Numbers:
    """Return the mean waits in M/M/c, by Erlang's formulas."""
    from scipy.special import pdtr  # noqa: PLC0415  (heavy)

    load = np.minimum(rates * service_times / workers, _MAX_LOAD)
    offered = load * workers
    erlang_b = 1 - pdtr(workers - 1, offered) / pdtr(workers, offered)
    erlang_c = erlang_b / (1 - load + load * erlang_b)
    waits: Numbers = erlang_c * service_times / workers / (1 - load)
    return waits


def _draw_own_times(fit: _Fit) -> Numbers:
    """Return for each request the middle of a bin, or infinity if it had no hidden wait."""
    middles = (fit.edges[1:] + fit.edges[:-1]) / 2
    outcomes: Numbers = np.r_[middles, np.inf]
    weights = np.c_[fit.after_wait, fit.at_once.sum(axis=1)]
    cumulative = weights.cumsum(axis=1)
    draws = np.arange(1, len(weights) + 1) * GOLDEN % 1
    thresholds = draws[:, None] * cumulative[:, -1:]
    chosen: Numbers = (cumulative < thresholds).sum(axis=1)
    return outcomes[chosen]


def _split_rows(rows: Numbers) -> list[Numbers]:
    """Divide rows into parts of a limited size, each from the whole time."""
    number = 1 + len(rows) // _MAX_FITTED
    return [rows[first::number] for first in range(number)]


def _estimate_rates(arrivals: Numbers, times: Numbers) -> Numbers:
    """Return the arrivals per nanosecond around each time."""
    last = len(arrivals) - 1
    neighbours = max(_NEIGHBOURS, len(arrivals) // _PERIODS)
    neighbours = min(neighbours, last)
    centred = np.searchsorted(arrivals, times) - neighbours // 2
    first = np.clip(centred, 0, last - neighbours)
    period = arrivals[first + neighbours] - arrivals[first]
    rates: Numbers = neighbours / np.maximum(period, 1)
    return rates
