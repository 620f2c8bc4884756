"""The number of workers of a service, and the time that each request waited for one.

Traces can show the number in four ways:

1. Spans include the wait; see `visits`.
2. Requests are rejected exactly when the most requests are present.
3. Spans begin after the wait; see `ceilings`.
4. Each of several processes serves one request at a time; see `instances`.

A change must keep three things:

- Without evidence of a limit, the service gets none. An invented limit would make every forecast
  for more load wrong.
- A request never begins after its sign of life, so own times are not negative.
- The same traces give the same workers and waits.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from itertools import compress
from typing import Final, Literal, NamedTuple

import msgspec
import numpy as np

from foundation_lab.learning.groups import column, number_labels
from foundation_lab.learning.limits.ceilings import (
    Ceiling,
    Numbers,
    find_ceiling_at_entry,
    find_ceiling_behind_senders,
    quickest,
)
from foundation_lab.learning.limits.contention import slow_each_other
from foundation_lab.learning.limits.instances import Instances, chain_queues
from foundation_lab.learning.limits.visits import Visits, maximise
from foundation_lab.recording.traces.requests import Request

EVIDENCE: Final = 8.0
"""The logarithm of the likelihood ratio from which a queue counts as shown: about 3,000 to 1.
Kass and Raftery, "Bayes Factors" (1995), call 150 to 1 very strong; the best of many is tested."""

_HINT: Final = 3.5
"""The same for an estimate, as after a few short waits: about 30 to 1, strong on that scale."""

_MANY_WAIT: Final = 0.1
"""If this share of the requests waited within their spans and kept their order, nothing but a queue
explains it. A few slow ones at the peak may also come from a shared core or a pause of the host."""

_LEAST_UTILISATION: Final = 0.1
"""Of real services whose workers would be less busy, a few such waits are taken for pauses."""

_FEWEST_COLLISIONS: Final = 12
"""If processes could serve several requests at once, this many would have met a busy one."""


class InferredWorkers(NamedTuple):
    """What traces show about the workers of a service, in all its replicas together.

    Attributes:
        number: The number for the model; ``None`` if the traces show no limit.
        least: A lower bound.
        basis: Whether `number` is ``observed``, ``estimated`` with some doubt, or ``unknown``.
        queue_limit: The length of one replica's queue at which requests were rejected, if any.
        replicas: The number of equal replicas.
        has_fixed_waits: Whether the times of its calls may hold waits that a sample cannot explain.
    """

    number: int | None
    least: int
    basis: Literal["observed", "estimated", "unknown"]
    queue_limit: int | None = None
    replicas: int = 1
    has_fixed_waits: bool = False


class Queueing(NamedTuple):
    """The workers of a service, and the waits of its requests.

    Attributes:
        workers: The workers.
        begins: When requests got a worker, if not at the start of their spans.
        arrivals: When requests joined the queue, if their spans begin after the wait.
    """

    workers: InferredWorkers
    begins: dict[Request, int]
    arrivals: dict[Request, int]

    def has_waited(self, request: Request) -> bool:
        """Return whether a request waited for a worker."""
        return self.begins.get(request, request.start) > self.arrivals.get(request, request.start)


class Sender(msgspec.Struct, gc=False):
    """The earliest time at which a call can have been made, and what its caller did then.

    Attributes:
        lead: The nanoseconds from then until its span started.
        kind: Equal for calls whose leads are alike if they do not wait.
    """

    lead: int
    kind: object


def has_workers(requests: list[Request]) -> bool:
    """Return whether a service can have a limit of workers; see `Request.has_workers`."""
    count = int(column(requests, "has_workers").sum())
    return 2 * count > len(requests)


def come_from_users(requests: list[Request]) -> bool:
    """Return whether all requests come from outside, and none is a message."""
    return all(each.is_root and not each.is_detached for each in requests)


def network_time(call: Request) -> int:
    """Return by how much the client's span of a call is longer than that of its server."""
    waited = call.received - call.sent
    served = call.end - call.start
    return waited - served


def measure_delays(requests: list[Request]) -> Numbers:
    """Return the time from the sending of each request to its span, less the quickest one."""
    senders = list(map(_make_sender, requests))
    leads = column(senders, "lead")
    delays = leads - quickest(leads, number_labels(each.kind for each in senders))
    return np.asarray(np.clip(delays, 0, _measure_room(requests, leads)))


def find_queueing(instances: Instances, *, is_noisy: bool = False) -> Queueing:
    """Return the workers of all instances of a service together, and the waits of its requests.

    Args:
        instances: The requests to the service.
        is_noisy: Whether the times come from real hosts, which sometimes pause.
    """
    queues = instances.queues
    if len(queues) > 1 and (found := _combine_unequal_queues(instances, is_noisy=is_noisy)):
        return found
    found = _search_equal_queues(queues, is_noisy=is_noisy)
    workers = _apply_processes(found.workers, instances)
    return found._replace(workers=scale_to_instances(workers, instances))


def find_queueing_behind_callers(
    instances: Instances, senders: Mapping[Request, Sender]
) -> Queueing | None:
    """Return the workers and waits that `senders` show in place of client spans, if any."""
    requests, shifts = chain_queues(instances.queues)
    found = _search_before_spans(requests, Visits(requests, shifts), senders)
    if found is None:
        return None
    return found._replace(workers=scale_to_instances(found.workers, instances))


def unknown_queueing(instances: Instances) -> Queueing:
    """Return the workers of a service whose spans cannot show a queue."""
    return Queueing(scale_to_instances(InferredWorkers(None, 1, "unknown"), instances), {}, {})


def scale_to_instances(one: InferredWorkers, instances: Instances) -> InferredWorkers:
    """Return the workers of a service from those behind one of its queues."""
    replicas = instances.replicas
    queues = math.ceil(instances.concurrent / replicas)  # of each replica
    return InferredWorkers(
        number=None if one.number is None else one.number * queues * replicas,
        least=one.least * queues * replicas,
        basis=one.basis,
        queue_limit=None if one.queue_limit is None else one.queue_limit * queues,
        replicas=replicas,
    )


def _combine_unequal_queues(instances: Instances, *, is_noisy: bool) -> Queueing | None:
    """Return one server with the sum of the workers, if each queue shows a different number."""
    numbers = []
    begins: dict[Request, int] = {}
    arrivals: dict[Request, int] = {}
    for queue in instances.queues:
        found = _search_equal_queues([queue], is_noisy=is_noisy)
        if found.workers.basis != "observed":
            return None
        numbers.append(found.workers.least)
        begins |= found.begins
        arrivals |= found.arrivals
    if len(set(numbers)) == 1:
        return None
    number = round(sum(numbers) * instances.concurrent / len(numbers))
    return Queueing(InferredWorkers(number, number, "observed"), begins, arrivals)


def _search_equal_queues(queues: list[list[Request]], *, is_noisy: bool) -> Queueing:
    """Return the workers behind each of some queues."""
    requests, shifts = chain_queues(queues)
    was_rejected = np.array([each.outcome == "rejected" for each in requests])
    starts = column(requests, "start") + shifts
    rejections = starts[was_rejected]
    # A request that made calls had a worker; it only passed on the rejection of a callee.
    made_calls = np.array([bool(each.calls) for each in requests])
    was_admitted = ~was_rejected | made_calls
    if was_admitted.any() and not was_admitted.all():
        requests = list(compress(requests, was_admitted))
        shifts = shifts[was_admitted]
    visits = Visits(requests, shifts)
    has_limit = visits.rejects_when_full(rejections)

    within = _search_within_spans(visits, has_limit=has_limit, is_noisy=is_noisy)
    number = within.number
    many_wait = number is not None and (visits.present >= number).mean() >= _MANY_WAIT
    if not many_wait and not has_limit:
        found = _search_before_spans(requests, visits, {})
        if found is not None:
            return found
    if number is None:
        return Queueing(within, {}, {})
    begins = np.minimum(visits.begins(number), visits.signs) - shifts
    return Queueing(within, dict(zip(requests, begins.tolist(), strict=True)), {})


def _search_within_spans(visits: Visits, *, has_limit: bool, is_noisy: bool) -> InferredWorkers:
    least, peak = visits.least(), visits.peak
    likelihood = visits.likelihood()
    best = maximise(likelihood, least, peak)
    evidence = likelihood(best) - likelihood(peak)  # with `peak` workers, no request waits
    if has_limit:
        number = best if evidence >= _HINT else peak
        return InferredWorkers(number, number, "observed", queue_limit=peak - number)
    if evidence < _HINT or _has_another_cause(visits, best, is_noisy=is_noisy):
        return InferredWorkers(None, least, "unknown")
    if evidence >= EVIDENCE:
        return InferredWorkers(best, best, "observed")
    return InferredWorkers(best, least, "estimated")


def _has_another_cause(visits: Visits, workers: int, *, is_noisy: bool) -> bool:
    """Return whether something other than a queue may have slowed the requests at the peak."""
    found_a_worker = visits.present < workers
    if 1 - found_a_worker.mean() >= _MANY_WAIT:
        return False
    whole_time = visits.ends.max() - visits.starts.min()
    capacity = workers * whole_time
    if is_noisy and visits.durations.sum() < _LEAST_UTILISATION * capacity:
        return True
    own_times = visits.signs - visits.starts
    # Requests that start together are ordered by their lengths, so they must not count each other.
    simultaneous = np.arange(len(own_times)) - np.searchsorted(visits.starts, visits.starts)
    columns = (visits.present - simultaneous, own_times, visits.endpoints)
    return slow_each_other(*(each[found_a_worker] for each in columns))


def _search_before_spans(
    requests: list[Request], visits: Visits, senders: Mapping[Request, Sender]
) -> Queueing | None:
    """Return the limit that requests waited for before their spans began, if there is one."""
    starts, ends = visits.starts, visits.ends
    roots = sum(each.is_root for each in requests)
    is_entry = 2 * roots > len(requests)
    if is_entry:
        ceiling = find_ceiling_at_entry(starts, ends)
        room = np.full(len(requests), np.iinfo(np.int64).max)
    else:
        known = [senders.get(each) or _make_sender(each) for each in requests]
        leads = column(known, "lead")
        if not leads.any():  # the client's span is all there is, so nothing can wait before it
            return None
        kinds = number_labels(each.kind for each in known)
        ceiling = find_ceiling_behind_senders(starts - leads, starts, ends, kinds)
        room = _measure_room(requests, leads)
    if ceiling is None:
        return None
    # The users of a load test have a ceiling, too; only spans of clients show the difference.
    workers = InferredWorkers(
        ceiling.number, ceiling.number, "estimated" if is_entry else "observed"
    )
    return _move_waits(workers, requests, ceiling, room)


def _make_sender(request: Request) -> Sender:
    kind = (request.instance, request.is_timed_by_caller)
    return Sender(request.start - request.sent, kind)


def _measure_room(requests: list[Request], leads: Numbers) -> Numbers:
    """Return by how much the start of each call can move back without passing its sending.

    For an awaited call, that is its whole time in the network, which does not depend on clocks.
    """
    is_awaited = [each.is_timed_by_caller and not each.is_detached for each in requests]
    network = list(map(network_time, requests))
    room: Numbers = np.maximum(np.where(is_awaited, network, leads), 0)
    return room


def _move_waits(
    workers: InferredWorkers, requests: list[Request], ceiling: Ceiling, room: Numbers
) -> Queueing:
    """Move the waits out of the network's time, and count a worker's turnaround as work."""
    starts = column(requests, "start")
    earlier = np.minimum(ceiling.waits + ceiling.turnaround, room)
    arrivals = np.clip(starts - earlier, 0, starts)
    begins = np.maximum(starts - ceiling.turnaround, arrivals)
    return Queueing(
        workers,
        begins=dict(zip(requests, begins.tolist(), strict=True)),
        arrivals=dict(zip(requests, arrivals.tolist(), strict=True)),
    )


def _apply_processes(workers: InferredWorkers, instances: Instances) -> InferredWorkers:
    """Return the workers behind one queue, with what the processes of a pre-fork server show."""
    processes = instances.processes
    if processes is None:
        return workers
    if workers.number == processes:
        return workers._replace(basis="observed")
    if workers.number is not None:
        return workers
    visits = Visits(*chain_queues(instances.queues))
    collisions = visits.present.sum() / processes
    if collisions < _FEWEST_COLLISIONS or visits.peak > processes:
        return workers
    # Some servers leave further processes idle until all others are busy.
    return InferredWorkers(processes, processes, "estimated")
