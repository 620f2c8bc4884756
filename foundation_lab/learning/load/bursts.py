"""The bursts of a load, which a sample of traces shows in its waits better than in its counts.

Of a burst of 100 requests, one trace in five keeps 20, and chance hides that. But each recorded
wait measures the whole queue. So the arrivals in an interval are the requests that got a worker,
plus the growth of the queue; while requests wait, they get workers as fast as those become free.

Waits also come from chance, which a run adds again. So the result is a mixture of these arrivals
and the steady ones: that with which a simple queue waits as long as the recorded requests did.
"""

from __future__ import annotations

import math
from heapq import heapreplace
from typing import Any, Final, NamedTuple

import numpy as np

from foundation_lab.learning.groups import column
from foundation_lab.learning.limits.ceilings import Numbers
from foundation_lab.learning.limits.sampled_waits import NOTICEABLE
from foundation_lab.learning.limits.workers import InferredWorkers
from foundation_lab.learning.load.arrivals import estimate_rates
from foundation_lab.recording.traces.requests import NANO, Request

_MAX_INTERVALS: Final = 500
"""The most intervals of a workload. The scenario file lists a count for each of them."""

_RECORDED_PER_INTERVAL: Final = 2
"""The recorded requests in an interval, on average. A shorter one would often have no wait."""

_MAX_REQUESTS: Final = 250_000
"""With more real requests, an interval holds over 500, and its count shows no burst."""

_SIMULATED: Final = 20_000
"""A small load is repeated up to this many requests, so that chance hardly chooses the mixture."""

_WEIGHTS: Final = np.linspace(0, 1.5, 11)
"""The weights of the bursts that are tried; above 1, since intervals flatten them."""

_STANDARD_ERRORS: Final = (0.5, 1, 1.5, 2)
"""If even a steady load waits too long, the sample was larger by chance. These are tried."""


class Bursts(NamedTuple):
    """How the load of a service differed from the rates that the sample shows.

    Attributes:
        service: The service whose waits show it.
        traces: The numbers of the traces that reach the service.
        factors: The factor on the rates in each of some equal intervals.
    """

    service: str
    traces: set[int]
    factors: Numbers

    def arrivals(self, starts: Numbers, horizon: float, sample_rate: float) -> dict[str, Any]:
        """Return the arrivals of a workload with these bursts, given its recorded starts."""
        edges = np.linspace(0, horizon, len(self.factors) + 1)
        expected = _steady_counts(starts, edges, sample_rate) * self.factors
        counts = _whole(expected).tolist()
        return {"kind": "counts", "interval": float(edges[1]), "repeats": True, "counts": counts}


def find_bursts(
    services: dict[str, list[Request]],
    workers: dict[str, InferredWorkers],
    horizon: float,
    sample_rate: float,
) -> Bursts | None:
    """Return the bursts that explain the waits for the service at which a sample waited most."""
    name = max(services, key=lambda name: sum(each.begin - each.start for each in services[name]))
    requests, limit = services[name], workers[name]
    starts, begins, ends = (column(requests, key) for key in ("start", "begin", "end"))
    waits, works = (begins - starts) * NANO, (ends - begins) * NANO
    has_queue = waits.mean() > NOTICEABLE * works.mean() > 0
    if limit.number is None or not has_queue or len(requests) / sample_rate > _MAX_REQUESTS:
        return None

    intervals = min(len(requests) // _RECORDED_PER_INTERVAL + 1, _MAX_INTERVALS)
    edges = np.linspace(0, horizon, intervals + 1)
    steady = _steady_counts(starts, edges, sample_rate)
    waited = _WaitCurve(starts * NANO, waits, works.mean())
    bursty = waited.counts(edges, steady, capacity=limit.number / works.mean())

    candidates = [np.maximum(steady + weight * (bursty - steady), 0) for weight in _WEIGHTS]
    candidates += [steady * (1 - each / math.sqrt(len(requests))) for each in _STANDARD_ERRORS]
    queue = _Queue(edges, works, limit.number // limit.replicas, limit.replicas)
    best = min(candidates, key=lambda counts: _distance(queue.waits(counts), waits))
    factors = np.divide(best, steady, out=np.ones(intervals), where=steady > 0)
    return Bursts(name, {each.trace for each in requests}, factors)


def _steady_counts(starts: Numbers, edges: Numbers, sample_rate: float) -> Numbers:
    """Return the real requests in each interval, at the rates that some recorded starts show."""
    rates = estimate_rates(starts, edges[-1], sample_rate)
    table = rates.get("table") or [[0, rates["rate"]], [edges[-1], 0]]
    times, per_second = np.array(table).T
    so_far = np.r_[0, (np.diff(times) * per_second[:-1]).cumsum()]
    return np.diff(np.interp(edges, times, so_far))


def _whole(counts: Numbers) -> Numbers:
    """Return whole counts with the same running total."""
    return np.diff(counts.cumsum().round(), prepend=0).astype(int)


def _distance(waits: Numbers, recorded: Numbers) -> float:
    """Return the mean difference between the quantiles of two samples."""
    shares = np.linspace(0.01, 0.99, 99)
    return float(np.abs(np.quantile(waits, shares) - np.quantile(recorded, shares)).mean())


class _WaitCurve(NamedTuple):
    """The recorded arrivals with their waits, and the mean time of service, in seconds."""

    times: Numbers
    waits: Numbers
    service_time: float

    def counts(self, edges: Numbers, steady: Numbers, capacity: float) -> Numbers:
        """Return the arrivals in each interval that make the waits, with the total of `steady`."""
        has_waited = self.waits > NOTICEABLE * self.service_time
        middles = (edges[:-1] + edges[1:]) / 2
        share_full = np.interp(middles, self.times, has_waited)
        queued = capacity * np.interp(edges, self.times, self.waits)
        while_full = capacity * edges[1] * share_full + np.diff(queued)

        otherwise = steady * (1 - share_full)
        remaining = max(steady.sum() - while_full.sum(), 0)
        counts = np.maximum(while_full + otherwise * remaining / max(otherwise.sum(), 1), 0)
        scaled: Numbers = counts * steady.sum() / counts.sum()
        return scaled


class _Queue(NamedTuple):
    """One of some replicas that take turns, with the recorded times of service in seconds."""

    edges: Numbers
    works: Numbers
    workers: int
    replicas: int

    def waits(self, counts: Numbers) -> Numbers:
        """Return the waits of requests that arrive at random times within their intervals."""
        rounds = math.ceil(_SIMULATED / counts.sum())
        all_counts = np.tile(_whole(counts), rounds)
        intervals = np.repeat(np.arange(len(all_counts)), all_counts)
        random = np.random.default_rng(0)  # noqa: TID251  (a fixed seed; no simulation runs here)
        arrivals = np.sort(intervals + random.random(len(intervals))) * self.edges[1]
        own = arrivals[:: self.replicas]

        free = [0.0] * self.workers  # a heap
        works = np.resize(self.works, len(own))
        begins = []
        for arrival, work in zip(own.tolist(), works.tolist(), strict=True):
            begins.append(max(arrival, free[0]))
            heapreplace(free, begins[-1] + work)
        return np.asarray(begins - own)
