"""Workers from a sample of the traces, if requests waited before their spans began.

Such a wait is recorded in full: it is the time from the caller's span to the server's, less the
quickest such time. What a sample hides is the cause. So this module asks two questions:

- Was it a queue? Then the waits are longer when more of the other recorded requests are present.
  The time in a network does not depend on the other requests.
- How many workers? While a request waits, all are busy, and the sample has its share of the
  requests that they serve.
"""

from __future__ import annotations

import math
from typing import Final

import numpy as np

from foundation_lab.learning.groups import column
from foundation_lab.learning.limits.ceilings import Numbers
from foundation_lab.learning.limits.instances import Instances, chain_queues
from foundation_lab.learning.limits.sampling import count_siblings, mean_waits
from foundation_lab.learning.limits.visits import Visits
from foundation_lab.learning.limits.workers import (
    InferredWorkers,
    Queueing,
    measure_delays,
    scale_to_instances,
)
from foundation_lab.recording.traces.requests import Request

NOTICEABLE: Final = 0.1
"""A delay below this share of the mean time of service is the noise of a network."""

_SHARE_OF_TRACES: Final = 0.05
"""Delays that add up to less than this share of the time of all traces change no forecast."""

_STANDARD_ERRORS: Final = 3.5
"""How clearly delays must rise with the requests present; a model has dozens of services."""

_ERRORS_OF_A_COUNT: Final = 2
"""The standard errors by which a count in the sample may be off; this is the usual 95 % range."""


def has_delays(instances: Instances, traces: list[Request]) -> bool:
    """Return whether requests took noticeably longer to reach a service than the quickest did."""
    requests, _ = chain_queues(instances.queues)
    total = measure_delays(requests).sum()
    return bool(total > max(NOTICEABLE * _total(requests), _SHARE_OF_TRACES * _total(traces)))


def explain_delays(instances: Instances, sample_rate: float) -> Queueing | None:
    """Return a service's workers and the waits for them, if its delays are those of a queue."""
    requests, shifts = chain_queues(instances.queues)
    visits = Visits(requests, shifts)
    delays = measure_delays(requests)
    if not visits.durations.any() or not _rise_with_load(requests, visits, delays):
        return None
    noise = NOTICEABLE * visits.durations.mean()
    waits = np.where(delays > noise, delays, 0)

    # A span can end just after its worker has begun the next one.
    ended = np.searchsorted(np.sort(visits.ends), visits.starts + noise)
    least = int((np.arange(len(requests)) - ended).clip(0).max()) + 1
    fewest = max(least, _fewest_workers(visits, waits, sample_rate))
    if instances.processes is not None and instances.processes >= fewest:
        number = instances.processes
    else:
        number = _count_workers(visits, waits, sample_rate, fewest)
    starts = column(requests, "start")
    arrivals = np.maximum(starts - waits, 0)
    return Queueing(
        scale_to_instances(InferredWorkers(number, least, "estimated"), instances),
        begins=dict(zip(requests, starts.tolist(), strict=True)),
        arrivals=dict(zip(requests, arrivals.tolist(), strict=True)),
    )


def _total(requests: list[Request]) -> int:
    return sum(each.end - each.start for each in requests)


def _rise_with_load(requests: list[Request], visits: Visits, delays: Numbers) -> bool:
    """Return whether delays were longer when more requests of other traces were under way."""
    sent = visits.starts - delays
    under_way = np.searchsorted(np.sort(sent), sent) - np.searchsorted(np.sort(visits.ends), sent)
    others = np.maximum(under_way - count_siblings(requests), 0)
    # With logarithms, a few very long waits do not hide the many short ones in their variance.
    logs = np.log1p(delays / delays.mean())
    products = (logs - logs.mean()) * (others - others.mean())
    return bool(products.sum() > _STANDARD_ERRORS * np.sqrt((products**2).sum()))


def _fewest_workers(visits: Visits, waits: Numbers, sample_rate: float) -> int:
    """Return the workers with which even a steady load, as low as it may be, waits no longer."""
    recorded = len(waits)
    period = visits.ends.max() - visits.starts.min()
    rate = (recorded - _ERRORS_OF_A_COUNT * math.sqrt(recorded)) / sample_rate / period
    service_time = visits.durations.mean()
    # The approximation of Allen and Cunneen scales the waits of an M/M/c queue by this factor.
    variability = (1 + visits.durations.var() / service_time**2) / 2
    workers: int = math.floor(rate * service_time) + 1
    while mean_waits(rate, service_time, workers) * variability > waits.mean():
        workers += 1
    return workers


def _count_workers(visits: Visits, waits: Numbers, sample_rate: float, fewest: int) -> int:
    """Return the mean number of requests in service during waits, unless it may well be `fewest`.

    With the fewest workers, the waits need no bursts that the sample does not show.
    """
    times = np.r_[visits.starts - waits, visits.starts, visits.ends]
    order = np.argsort(times, kind="stable")
    waiting = np.repeat([1, -1, 0], len(waits))[order].cumsum()
    in_service = np.repeat([0, 1, -1], len(waits))[order].cumsum()
    lengths = np.diff(times[order]) * (waiting[:-1] > 0)
    counted = float(np.average(in_service[:-1], weights=lengths)) / sample_rate

    # The count is binomial, and renews itself with each time of service.
    observations = 1 + lengths.sum() / visits.durations.mean()
    variance = fewest * (1 - sample_rate) / sample_rate / observations
    return round(counted) if counted > fewest + _ERRORS_OF_A_COUNT * math.sqrt(variance) else fewest
