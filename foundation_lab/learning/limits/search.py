"""All limits of a system, found in an order in which none is mistaken for another.

1. The workers of services with spans. Only then is it known when each request was ready to call.
2. Pools for the calls to such services. A pool that explains more waits replaces their workers.
3. Pools of databases, semaphores and locks. Their waits lie in statements or in own times.
4. The workers of services without spans, from what remains of those; and the workers of services
   whose callers record no spans of clients.
5. The slots of providers of language models.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.learning.copies import copy_requests
from foundation_lab.learning.groups import column, group_by
from foundation_lab.learning.limits import holds
from foundation_lab.learning.limits.instances import find_instances
from foundation_lab.learning.limits.sampled_waits import explain_delays, has_delays
from foundation_lab.learning.limits.sampling import estimate_queueing
from foundation_lab.learning.limits.slots import find_slots
from foundation_lab.learning.limits.workers import (
    Queueing,
    come_from_users,
    find_queueing,
    find_queueing_behind_callers,
    has_workers,
    unknown_queueing,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.learning.limits.instances import Instances
    from foundation_lab.learning.limits.providers import Provider
    from foundation_lab.learning.limits.slots import Slots
    from foundation_lab.learning.limits.workers import InferredWorkers
    from foundation_lab.recording.traces.requests import Request


class Quality(NamedTuple):
    """What kind of traces the requests come from.

    Attributes:
        sample_rate: The share of the traces that were recorded.
        is_coarse: Whether the times are too coarse to show a queue.
        is_imported: Whether they come from files of a real system, and not from a simulation.
    """

    sample_rate: float = 1.0
    is_coarse: bool = False
    is_imported: bool = False

    @property
    def allows_counting(self) -> bool:
        """Whether the traces show how many requests were in progress at each moment."""
        return self.sample_rate == 1 and not self.is_coarse


class Limits(NamedTuple):
    """The limits of a system.

    Attributes:
        requests: The requests and their holds in order of arrival. Each has its wait between
            `start` and `begin`.
        workers: The workers by service.
        pools: The pools and locks by name.
        slots: The slots of each provider of language models, by its name.
    """

    requests: list[Request]
    workers: dict[str, InferredWorkers]
    pools: dict[str, holds.InferredPool]
    slots: dict[str, list[Slots]]


def find_limits(
    requests: list[Request],
    quality: Quality,
    providers: Sequence[Provider] = (),
    users: int | None = None,
) -> Limits:
    """Return the limits that requests have waited for; they are given in order of their start.

    `users` is the number of users of a load test, if it is known.
    """
    names = list(_group_by_service(requests))
    held = holds.Held(requests, {})
    queueing = _find_workers(requests, quality, with_spans=True)
    if quality.allows_counting:
        held = holds.add_call_pools(held, partial(_has_waited, queueing))
        if held.pools:
            queueing = _find_workers(held.requests, quality, with_spans=True)

    if users is not None:
        queueing |= _remove_limits_of_users(held.requests, queueing, users)
    held = held._replace(requests=_apply_waits(held.requests, queueing))
    if not quality.is_coarse:
        held = holds.add_database_pools(held, can_count=quality.allows_counting)
    if quality.allows_counting:
        held = holds.add_semaphores(held)
        held = holds.add_locks(held)

    remaining = _find_workers(held.requests, quality, with_spans=False)
    if quality.allows_counting:
        unknown = {name for name, found in queueing.items() if found.workers.number is None}
        remaining |= _find_workers_behind_callers(held.requests, unknown)

    slots = {}
    for provider in providers:
        models = [name for name in provider.models if name in names]
        if models:  # a sample of periods may lack some
            slots[provider.name] = find_slots(
                held.requests, models, can_count=quality.allows_counting
            )
            remaining |= {
                name: each.queueing for each in slots[provider.name] for name in each.models
            }

    queueing |= remaining
    workers = {name: queueing[name].workers for name in names}
    return Limits(_apply_waits(held.requests, remaining), workers, held.pools, slots)


def _remove_limits_of_users(
    requests: list[Request], queueing: dict[str, Queueing], users: int
) -> dict[str, Queueing]:
    """Return no limit for the services that seemed full only because all users were in them."""
    unlimited = {}
    for name, own in _group_by_service(requests).items():
        found = queueing.get(name)
        if found and found.arrivals and found.workers.least >= users and come_from_users(own):
            unlimited[name] = Queueing(found.workers._replace(number=None, basis="unknown"), {}, {})
    return unlimited


def _has_waited(queueing: dict[str, Queueing], call: Request) -> bool:
    return queueing[call.service].has_waited(call)


def _group_by_service(requests: list[Request]) -> dict[str, list[Request]]:
    real = [each for each in requests if each.holds is None]
    return group_by(real, lambda each: each.service)


def _find_workers(
    requests: list[Request], quality: Quality, *, with_spans: bool
) -> dict[str, Queueing]:
    """Return the workers and waits of the services with spans, or of those without."""
    roots = [each for each in requests if each.is_root]
    found = {}
    for name, own in _group_by_service(requests).items():
        if any(each.has_span for each in own) != with_spans:
            continue
        # A wait for a pool that remains in a checkout would give the database the pool's size.
        statements = [each for each in own if not each.is_checkout]
        instances = find_instances(statements or own)
        if quality.is_coarse or not has_workers(own):
            found[name] = unknown_queueing(instances)
        elif quality.sample_rate < 1:
            found[name] = _estimate_workers(instances, quality.sample_rate, roots)
        else:
            found[name] = find_queueing(instances, is_noisy=quality.is_imported)
    return found


def _estimate_workers(instances: Instances, sample_rate: float, roots: list[Request]) -> Queueing:
    """Return the workers that a sample shows by waits before the spans, or else within them."""
    is_delayed = has_delays(instances, roots)
    if is_delayed and (found := explain_delays(instances, sample_rate)):
        return found
    found = estimate_queueing(instances, sample_rate, column(roots, "start"))
    has_fixed_waits = is_delayed and found.workers.number is None
    return found._replace(workers=found.workers._replace(has_fixed_waits=has_fixed_waits))


def _find_workers_behind_callers(requests: list[Request], names: set[str]) -> dict[str, Queueing]:
    """Return the workers of the named services, if their waits lie in their callers' own times."""
    senders = holds.find_senders(requests, names)
    found = {}
    for name, own in _group_by_service(requests).items():
        with_sender = sum(each in senders for each in own)
        if 2 * with_sender <= len(own) or not has_workers(own):
            continue
        queueing = find_queueing_behind_callers(find_instances(own), senders)
        if queueing is not None:
            found[name] = queueing
    return found


def _apply_waits(requests: list[Request], queueing: dict[str, Queueing]) -> list[Request]:
    """Return the requests in order of arrival, with the waits of some services."""
    if not any(found.begins for found in queueing.values()):
        return requests

    def changes(request: Request) -> dict[str, int]:
        found = queueing.get(request.service)
        if found is None or request not in found.begins:
            return {}
        start = found.arrivals.get(request, request.start)
        earlier = 0 if request.is_timed_by_caller else request.start - start
        return {
            "sent": request.sent - earlier,
            "start": start,
            "begin": found.begins[request],
        }

    copies = copy_requests(requests, changes)
    return sorted(copies.values(), key=lambda each: each.start)
