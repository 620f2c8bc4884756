"""The services of a scenario, as far as the figures of its runs depend on them."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

_OF_A_REPLICA = re.compile(r"(?P<set>.+)-\d+(?P<pool>:.+)?")
"""The name of a replica, or of one of its pools."""


@dataclass(frozen=True)
class ScenarioLayout:
    """The services of a scenario; empty for a function.

    Attributes:
        services: The names of all services.
        replica_sets: The names of the replica sets.
        in_background: The servers and replica sets that requests call without waiting for them.
        queues: The queues that have a consumer.
    """

    services: tuple[str, ...] = ()
    replica_sets: tuple[str, ...] = ()
    in_background: tuple[str, ...] = ()
    queues: tuple[str, ...] = ()

    @classmethod
    def of(cls, scenario: Mapping[str, Any] | None) -> ScenarioLayout:
        """Return the layout of a scenario that is given as plain data, as in `Facts.scenario`."""
        services = (scenario or {}).get("services", {})
        queues = (each["queue"] for each in services.values() if each["kind"] == "consumer")
        return cls(
            services=tuple(services),
            replica_sets=tuple(
                name for name in services if services[name]["kind"] == "replica_set"
            ),
            in_background=_background_servers(services),
            queues=tuple(dict.fromkeys(queues)),
        )

    @property
    def consumers(self) -> tuple[str, ...]:
        """The servers and queues whose jobs have metrics like those of a client."""
        return self.in_background + self.queues

    def name_of(self, emitter: str | None) -> str:
        """Return the name in the scenario of the service that emitted an event.

        >>> layout = ScenarioLayout(services=("api", "db-1"), replica_sets=("api",))
        >>> [layout.name_of(each) for each in ("api-2", "api-2:pool", "db-1")]
        ['api', 'api:pool', 'db-1']
        """
        name = emitter or ""
        match = None if name in self.services else _OF_A_REPLICA.fullmatch(name)
        if match is None or match["set"] not in self.replica_sets:
            return name
        return match["set"] + (match["pool"] or "")


def _background_servers(services: Mapping[str, Any]) -> tuple[str, ...]:
    endpoints = {
        name: spec.get("backend", spec).get("endpoints", {}) for name, spec in services.items()
    }
    steps = [each for own in endpoints.values() for each in own.values()]
    called = list(_background_calls(steps, is_background=False))
    for name in called:  # grows by the services of endpoints and the hosts of load balancers
        if name in services:
            inner = services[name].get("hosts") or []
        else:
            inner = [service for service in services if name.startswith(f"{service}.")]
        called += [each for each in inner if each not in called]
    return tuple(name for name in services if name in called and endpoints[name])


def _background_calls(step: Any, *, is_background: bool) -> Iterator[str]:
    """Yield the target of each call within a step for which the request does not wait.

    >>> steps = ["db", {"parallel": [0.1, {"call": ["retry", "mail.send"]}], "background": True}]
    >>> list(_background_calls(steps, is_background=False))
    ['mail.send']
    """
    inner: list[Any] = []
    if isinstance(step, str) and is_background:
        yield step
    elif isinstance(step, list):
        inner = step
    elif isinstance(step, dict):
        is_background |= step.get("background", False)
        call, recorded = step.get("call"), step.get("recorded") or {}
        inner = [step.get(key) for key in ("steps", "parallel", "choose")]
        inner += [call[-1] if isinstance(call, list) else call, *recorded.get("calls", {}).values()]
    for each in inner:
        yield from _background_calls(each, is_background=is_background)
