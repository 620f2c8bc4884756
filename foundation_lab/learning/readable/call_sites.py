"""Divides an endpoint of a database whose statements differ by the place that sends them.

Instrumentation gives many statements one name, such as ``SELECT shop``. With one distribution for
all of them, a slow statement under a lock would get the times of the quick ones elsewhere, and the
lock would seem less busy than it is. The exact form keeps the times of each call anyway.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.learning.copies import copy_requests
from foundation_lab.recording.traces.requests import valid_name

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.learning.limits.ceilings import Numbers
    from foundation_lab.recording.traces.requests import Request

_LAST_POSITION: Final = 3
"""From this call on, a request's calls to one target are taken for a loop, which is one site."""

_FEWEST_CALLS: Final = 30
"""A site with fewer calls has no distribution of its own."""

_STANDARD_ERRORS: Final = 4
"""How clearly the means of two sites must differ; many pairs of them are compared."""

_LEAST_RATIO: Final = 1.3
"""Their means must differ by this factor, too, to be worth a further endpoint in the scenario."""

_LEAST_OF_CALLER: Final = 0.02
"""They must also differ by this share of the caller's time, or the caller would not notice it."""


class _Site(NamedTuple):
    """The calls from one place, their mean time with its variance, and their callers' mean time."""

    calls: list[Request]
    caller: str
    mean: float
    variance: float
    of_caller: float


def split_by_call_site(requests: list[Request]) -> tuple[list[Request], dict[str, str]]:
    """Return the requests with further endpoints, and a description of each of these by target."""
    taken: dict[str, set[str]] = defaultdict(set)
    for request in requests:
        taken[request.service].add(request.endpoint)

    endpoints: dict[Request, str] = {}
    descriptions = {}
    for sites in _find_sites(requests).values():
        groups = _group_alike(sites)
        groups.sort(key=_count_calls, reverse=True)
        for group in groups[1:]:  # the largest keeps the name
            first = group[0].calls[0]
            name = valid_name(first.endpoint, taken[first.service])
            for site in group:
                endpoints |= dict.fromkeys(site.calls, name)
            callers = dict.fromkeys(site.caller for site in group)
            target = f"{first.service}.{name}"
            descriptions[target] = f"{first.endpoint} as sent by {', '.join(callers)}"
    if not endpoints:
        return requests, {}

    def rename(request: Request) -> dict[str, str]:
        return {"endpoint": endpoints.get(request, request.endpoint)}

    copies = copy_requests(requests, rename)
    return list(copies.values()), descriptions


def _find_sites(requests: list[Request]) -> dict[str, list[_Site]]:
    """Return the frequent sites of each target without spans."""
    pairs: dict[tuple[str, str, int], list[tuple[Request, Request]]] = defaultdict(list)
    for caller in requests:
        calls = [call for call in caller.calls if not call.has_span]
        # Another attempt must have the target of the first.
        if not calls or any(call.answer != "ok" for call in calls):
            continue
        positions = Counter[str]()
        for call in calls:
            target = call.target
            positions[target] += 1
            position = min(positions[target], _LAST_POSITION)
            pairs[target, caller.target, position].append((caller, call))

    sites = defaultdict(list)
    for (target, name, _), own in pairs.items():
        if len(own) >= _FEWEST_CALLS:
            sites[target].append(_measure_site(name, own))
    return sites


def _measure_site(caller_target: str, pairs: list[tuple[Request, Request]]) -> _Site:
    callers, calls = zip(*pairs, strict=True)
    times = _measure_times(calls)
    return _Site(
        calls=list(calls),
        caller=caller_target.split(maxsplit=1)[0],  # without its holds
        mean=times.mean(),
        variance=times.var() / len(times),
        of_caller=_measure_times(callers).mean(),
    )


def _measure_times(requests: Sequence[Request]) -> Numbers:
    return np.array([each.end - each.begin for each in requests])


def _count_calls(sites: list[_Site]) -> int:
    return sum(len(site.calls) for site in sites)


def _group_alike(sites: list[_Site]) -> list[list[_Site]]:
    """Return groups of sites whose times do not differ from those of the quickest in the group."""
    groups: list[list[_Site]] = []
    for site in sorted(sites, key=lambda each: each.mean):
        if not groups or _is_slower(site, groups[-1][0]):
            groups.append([])
        groups[-1].append(site)
    return groups


def _is_slower(site: _Site, other: _Site) -> bool:
    by_chance = _STANDARD_ERRORS * np.sqrt(site.variance + other.variance)
    matters = _LEAST_OF_CALLER * min(site.of_caller, other.of_caller)
    is_later = site.mean > other.mean + max(by_chance, matters)
    return bool(is_later and site.mean > _LEAST_RATIO * other.mean)
