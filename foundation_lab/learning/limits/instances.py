"""The instances of a service: its replicas, and the queues that its requests wait in.

A *replica* is a pod or a host, or a process if all are on one host. Each process has a *queue* of
its own. The exception is a pre-fork server, such as gunicorn with sync workers: its processes serve
one request at a time and take it from a common queue, so they are the workers of one replica.
"""

from __future__ import annotations

import re
from collections import defaultdict
from itertools import chain, pairwise
from operator import attrgetter
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.learning.groups import column
from foundation_lab.recording.traces.requests import TOLERANCE
from foundation_lab.telemetry.context import DEFAULT_NODE

if TYPE_CHECKING:
    from foundation_lab.learning.limits.ceilings import Numbers
    from foundation_lab.recording.traces.requests import Request

    _Processes = dict[str | None, list[Request]]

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


def find_instances(requests: list[Request]) -> Instances:
    """Return the instances of a service. Requests without spans count only if none has a span."""
    with_spans = [each for each in requests if each.has_span]
    hosts: dict[str | None, _Processes] = defaultdict(dict)
    for request in with_spans or requests:
        processes = hosts[request.instance]
        processes.setdefault(request.process, []).append(request)

    queues = []
    by_host = []
    forked = []  # the number of processes of each pre-fork server
    for host, processes in hosts.items():
        by_process = list(processes.values())
        together = sorted(chain(*by_process), key=attrgetter("start"))
        by_host.append(together)
        if _is_pre_fork(host, processes):
            queues.append(together)
            forked.append(_count_concurrent(by_process))
        else:
            queues += by_process

    has_several_hosts = _count_concurrent(by_host) > 1
    by_replica = by_host if has_several_hosts else queues
    are_all_forked = len(forked) == len(queues)
    return Instances(
        queues=queues,
        concurrent=_count_concurrent(queues),
        of_replicas=by_replica,
        replicas=_count_concurrent(by_replica),
        processes=max(forked) if are_all_forked else None,
    )


def chain_queues(queues: list[list[Request]]) -> tuple[list[Request], Numbers]:
    """Return the requests of some queues, and a time to add to each so that no two queues overlap.

    Replicas have the same limits. One after the other, they are like a longer recording of one,
    which shows a limit that each of them reaches only a few times.
    """
    requests = list(chain(*queues))
    if len(queues) == 1:
        return requests, np.zeros(len(requests), dtype=int)
    shifts: list[int] = []
    now = 0
    for queue in queues:
        first = min(min(each.sent, each.start) for each in queue)
        last = max(max(each.received, each.end) for each in queue)
        seconds_ahead = (first - now) // _SECOND  # whole seconds keep the ticks of a coarse clock
        shift = -seconds_ahead * _SECOND if shifts else 0
        shifts.append(shift)
        now = last + shift
    sizes = list(map(len, queues))
    return requests, np.repeat(shifts, sizes)


def infer_algorithm(queues: list[list[Request]]) -> str:
    """Return the algorithm of a load balancer that is closest to how requests were distributed."""
    sizes = list(map(len, queues))
    starts = column(chain(*queues), "start")
    order = np.argsort(starts, kind="stable")
    choices = np.repeat(np.arange(len(queues)), sizes)[order]

    count = _count_concurrent(queues)
    repeats_last_round = choices[count:] == choices[:-count]
    if repeats_last_round.sum() > _NEARLY_ALWAYS * (len(choices) - count):
        return "round_robin"
    if _chooses_least_loaded(queues, starts[order], choices):
        return "least_loaded"
    repeats_last_choice = choices[1:] == choices[:-1]
    if repeats_last_choice.mean() < _IN_TURN / count:
        return "round_robin"
    return "random"


def _chooses_least_loaded(queues: list[list[Request]], starts: Numbers, choices: Numbers) -> bool:
    """Return whether nearly all requests went to the queue that had the fewest at their start."""
    fewest = np.full(len(starts), np.inf)
    found = np.zeros(len(starts))
    for number, queue in enumerate(queues):
        is_own = choices == number
        own_starts = starts[is_own]
        own_ends = np.sort(column(queue, "end"))
        arrived = np.searchsorted(own_starts, starts)
        departed = np.searchsorted(own_ends, starts, "right")
        present = arrived - departed
        found[is_own] = present[is_own]
        is_alive = (own_starts[0] <= starts) & (starts <= own_starts[-1])
        np.minimum(fewest, present, out=fewest, where=is_alive)

    # If hardly any replica is ever busy, every choice looks like the least loaded.
    had_a_choice = found.mean() > 1 - _NEARLY_ALWAYS
    found_fewest = found <= fewest
    return bool(had_a_choice and found_fewest.mean() >= _LEAST_LOADED)


def _is_pre_fork(host: str | None, processes: _Processes) -> bool:
    if len(processes) == 1:
        return False
    # Without a host, ids that a person or a platform has given are those of separate machines.
    are_random = all(_RANDOM_ID.fullmatch(each or "") for each in processes)
    if host in {None, DEFAULT_NODE} and not are_random:
        return False
    return all(map(_serves_one_at_a_time, processes.values()))


def _serves_one_at_a_time(requests: list[Request]) -> bool:
    return all(one.end <= later.start + TOLERANCE for one, later in pairwise(requests))


def _count_concurrent(instances: list[list[Request]]) -> int:
    """Return how many instances served at one time; those that replace each other count once."""
    if len(instances) == 1:
        return 1
    firsts = sorted(requests[0].start for requests in instances)
    lasts = sorted(requests[-1].start for requests in instances)
    starts = column(chain(*instances), "start")
    begun = np.searchsorted(firsts, starts, side="right")
    ended = np.searchsorted(lasts, starts)
    return int(np.quantile(begun - ended, _NEARLY_ALWAYS, method="higher"))
