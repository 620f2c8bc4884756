"""Which endpoints of a scenario call which: fan-out and recursion."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Container, Mapping
from functools import cached_property
from typing import Final

from foundation_lab.scenario.sections.services.message_loops import shortest_cycle
from foundation_lab.scenario.sections.services.server import EndpointSpec, behind
from foundation_lab.scenario.sections.services.service import ServiceSection
from foundation_lab.scenario.sections.services.steps import (
    EndpointStep,
    Steps,
    call_sites,
    own_seconds,
)

_CERTAIN: Final = 1 - 1e-9
"""A mean number of recursive calls that counts as 1, allowing for rounding."""


class CallGraph:
    """The mean numbers of calls that requests cause if nothing fails and no cache answers.

    Args:
        targets: The services and endpoints by name, with valid references; see `with_endpoints`.
        without: Calls through services of these kinds are left out.
    """

    def __init__(self, targets: Mapping[str, ServiceSection], without: Container[str] = ()) -> None:
        self._left_out = {name for name, spec in targets.items() if spec.tag() in without}
        self._calls: dict[str, dict[str, float]] = {name: defaultdict(float) for name in targets}
        self._steps: dict[str, list[tuple[float, Steps]]] = {name: [] for name in targets}
        for name in targets:
            self._add(name, targets)

    def cycle(self, name: str) -> list[str]:
        """Return the shortest chain of calls from a target back to it; empty if there is none."""
        return shortest_cycle(name, self._calls.__getitem__)

    def requests(self) -> dict[str, float]:
        """Return the mean number of requests that one request to each target amounts to.

        It includes the request itself, and is infinite for a recursion without end.
        """
        return {name: sum(visits.values()) for name, visits in self.visits.items()}

    def seconds(self, name: str) -> float:
        """Return the mean time of all work and delays that a request to a target causes."""
        return sum(times * self.own_seconds(callee) for callee, times in self.visits[name].items())

    def own_seconds(self, name: str) -> float:
        """Return the mean time of the work and delays of a target, without those of its calls."""
        return sum(share * own_seconds(steps) for share, steps in self._steps[name])

    @cached_property
    def visits(self) -> dict[str, dict[str, float]]:
        """For one request to each target, the mean number of requests to it and to all others.

        Solves v(a) = {a: 1} + sum of calls(a, b) * v(b) by Gauss-Jordan elimination.
        """
        calls = {name: dict(each) for name, each in self._calls.items()}
        visits = {name: {name: 1.0} for name in calls}
        for name, own in calls.items():
            if again := own.pop(name, 0.0):
                repeats = again / (1 - again) if again < _CERTAIN else math.inf
                _add_multiple(own, repeats, own)
                _add_multiple(visits[name], repeats, visits[name])
            for caller, theirs in calls.items():
                if times := theirs.pop(name, 0.0):
                    _add_multiple(theirs, times, own)
                    _add_multiple(visits[caller], times, visits[name])
        return visits

    def _add(self, name: str, targets: Mapping[str, ServiceSection]) -> None:
        """Note the steps of a target and their calls; the hosts of a balancer have equal shares."""
        spec, calls = targets[name], self._calls[name]
        is_endpoint = isinstance(spec, EndpointSpec)
        hosts = behind(spec.service if is_endpoint else name, targets)
        for host in hosts:
            if isinstance(host, EndpointSpec):
                calls[f"{host.service}.{host.endpoint}"] += 1 / len(hosts)
                continue
            endpoints = getattr(host, "endpoints", {"": []})
            steps = endpoints[spec.endpoint if is_endpoint else next(iter(endpoints))]
            if hasattr(host, "service_time"):
                steps = EndpointStep(work=host.service_time)
            self._steps[name].append((1 / len(hosts), steps))
            for site in call_sites(steps):
                if site.times and self._left_out.isdisjoint(site.names):
                    calls[site.names[-1]] += site.times / len(hosts)


def _add_multiple(sums: dict[str, float], factor: float, terms: dict[str, float]) -> None:
    for name, term in terms.items():
        sums[name] = sums.get(name, 0.0) + factor * term
