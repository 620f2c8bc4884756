"""The instances of a service: its replicas, and the queues that its requests wait in.

A *replica* is a pod or a host, or a process if all are on one host. Each process has a *queue* of
its own. The exception is a pre-fork server, such as gunicorn with sync workers: its processes serve
one request at a time and take it from a common queue, so they are the workers of one replica.
"""

from __future__ import annotations

import re
from collections import defaultdict
from itertools import chain
from operator import attrgetter
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.learning.groups import column
from foundation_lab.recording.traces.requests import TOLERANCE
from foundation_lab.telemetry.context import DEFAULT_NODE

if TYPE_CHECKING:
    from foundation_lab.learning.limits.ceilings import Numbers
    from foundation_lab.recording.traces.requests import Request

_RANDOM_ID: Final = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
"""The UUID that an SDK of OpenTelemetry draws for a process that was not given an id."""

_NEARLY_ALWAYS: Final = 0.9
"""Instances are counted at this quantile over time, so that the overlap of old and new ones during
a deployment does not count."""

_SECOND: Final = 10**9

_IN_TURN: Final = 0.5
"""Round robin repeats a replica less than half as often as a random choice does."""

_LEAST_LOADED: Final = 0.98
"""The share of requests that go to a replica with the fewest requests, if that is the rule. Round
robin has about 0.8 at half load; a few miss it because spans start late."""


class Instances(NamedTuple):
    """Where the requests of a service were served.

    Attributes:
        queues: The requests of each queue, in order of their start.
        concurrent: The number of queues at one time.
        of_replicas: The requests of each replica, in the same order.
        replicas: The number of replicas at one time.
        processes: The processes that share a queue in a pre-fork server; otherwise ``None``.
    """

    queues: list[list[Request]]
    concurrent: int
    of_replicas: list[list[Request]]
    replicas: int
    processes: int | None


def instances_of(requests: list[Request]) -> Instances:
    """Return the instances of a service. Requests without spans count only if all are such."""
    hosts: dict[str | None, dict[str | None, list[Request]]] = defaultdict(dict)
    for request in [each for each in requests if each.has_span] or requests:
        hosts[request.instance].setdefault(request.process, []).append(request)

    queues, forked, of_hosts = [], [], []
    for host, by_process in hosts.items():
        own = list(by_process.values())
        together = sorted(chain(*own), key=attrgetter("start"))
        of_hosts.append(together)
        if _is_pre_fork(host, by_process):
            queues.append(together)
            forked.append(_concurrent(own))
        else:
            queues += own
    of_replicas = of_hosts if _concurrent(of_hosts) > 1 else queues
    processes = max(forked) if len(forked) == len(queues) else None
    return Instances(queues, _concurrent(queues), of_replicas, _concurrent(of_replicas), processes)


def end_to_end(queues: list[list[Request]]) -> tuple[list[Request], Numbers]:
    """Return the requests of some queues, and a time to add to each so that no two queues overlap.

    Replicas have the same limits. One after the other, they are like a longer recording of one,
    which shows a limit that each of them reaches only a few times.
    """
    if len(queues) == 1:
        return queues[0], np.zeros(len(queues[0]), dtype=int)
    shifts: list[int] = []
    now = 0
    for queue in queues:
        first = min(column(queue, "sent").min(), column(queue, "start").min())
        last = max(column(queue, "received").max(), column(queue, "end").max())
        # Whole seconds keep the ticks of a coarse clock.
        shift = -((first - now) // _SECOND) * _SECOND if shifts else 0
        shifts.append(shift)
        now = last + shift
    requests = [each for queue in queues for each in queue]
    return requests, np.repeat(shifts, [len(queue) for queue in queues])


def algorithm_of(queues: list[list[Request]]) -> str:
    """Return the algorithm of a load balancer that is closest to how requests were distributed."""
    starts = np.array([each.start for queue in queues for each in queue])
    chosen = np.repeat(np.arange(len(queues)), [len(queue) for queue in queues])
    order = np.argsort(starts, kind="stable")
    starts, chosen = starts[order], chosen[order]
    count = _concurrent(queues)
    if (chosen[count:] == chosen[:-count]).sum() > _NEARLY_ALWAYS * (len(chosen) - count):
        return "round_robin"

    fewest = np.full(len(starts), np.inf)
    found = np.zeros(len(starts))
    for number, queue in enumerate(queues):
        own_starts = starts[chosen == number]
        own_ends = np.sort([each.end for each in queue])
        present = np.searchsorted(own_starts, starts) - np.searchsorted(own_ends, starts, "right")
        is_alive = (own_starts[0] <= starts) & (starts <= own_starts[-1])
        fewest = np.minimum(fewest, np.where(is_alive, present, np.inf))
        found[chosen == number] = present[chosen == number]
    # If hardly any replica is ever busy, every choice looks like the least loaded.
    had_a_choice = found.mean() > 1 - _NEARLY_ALWAYS
    if had_a_choice and (found <= fewest).mean() >= _LEAST_LOADED:
        return "least_loaded"
    repeats = (chosen[1:] == chosen[:-1]).mean()
    return "round_robin" if repeats < _IN_TURN / count else "random"


def _is_pre_fork(host: str | None, processes: dict[str | None, list[Request]]) -> bool:
    if len(processes) == 1:
        return False
    # Without a host, ids that a person or a platform has given are those of separate machines.
    are_random = all(_RANDOM_ID.fullmatch(each or "") for each in processes)
    if host in {None, DEFAULT_NODE} and not are_random:
        return False
    return all(map(_serves_one_at_a_time, processes.values()))


def _serves_one_at_a_time(requests: list[Request]) -> bool:
    starts = np.array([each.start for each in requests])
    ends = np.array([each.end for each in requests])
    return bool((ends[:-1] <= starts[1:] + TOLERANCE).all())


def _concurrent(instances: list[list[Request]]) -> int:
    """Return how many instances served at one time; those that replace each other count once."""
    if len(instances) == 1:
        return 1
    firsts = np.sort([own[0].start for own in instances])
    lasts = np.sort([own[-1].start for own in instances])
    starts = [each.start for own in instances for each in own]
    alive = np.searchsorted(firsts, starts, side="right") - np.searchsorted(lasts, starts)
    return int(np.quantile(alive, _NEARLY_ALWAYS, method="higher"))
