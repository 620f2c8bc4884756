"""What an experiment must know of a scenario's services to read the aggregates of a run."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from foundation_lab.scenario.model import Scenario

_OF_A_REPLICA = re.compile(r"(?P<set>.+)-\d+(?P<pool>:.+)?")
"""The name of a replica, or of one of its pools."""


@dataclass(frozen=True)
class Layout:
    """The services of a scenario; empty for a function.

    Attributes:
        services: The names of all services.
        replica_sets: The names of the replica sets.
        in_background: The servers and replica sets that requests call without waiting for them.
        queues: The queues that have a consumer.
        places: The concurrency of each backend and bulkhead.
    """

    services: tuple[str, ...] = ()
    replica_sets: tuple[str, ...] = ()
    in_background: tuple[str, ...] = ()
    queues: tuple[str, ...] = ()
    places: dict[str, int] = field(default_factory=dict)

    @classmethod
    def of(cls, scenario: Scenario) -> Layout:
        """Return the layout of a scenario."""
        from foundation_lab.scenario.services.server import background_servers  # noqa: PLC0415  (slow)

        services = scenario.services
        places = {}
        for name, spec in services.items():
            service = getattr(spec, "backend", spec)  # a replica set describes its backends
            if service.tag() == "backend":
                places[name] = service.concurrency
            elif service.tag() == "bulkhead":
                places[name] = service.max_concurrent
        queues = (each.queue for each in services.values() if each.tag() == "consumer")
        return cls(
            services=tuple(services),
            replica_sets=tuple(name for name in services if services[name].tag() == "replica_set"),
            in_background=tuple(background_servers(services)),
            queues=tuple(dict.fromkeys(queues)),
            places=places,
        )

    @property
    def consumers(self) -> tuple[str, ...]:
        """The servers and queues whose jobs have metrics like those of a client."""
        return self.in_background + self.queues

    def name_of(self, emitter: str | None) -> str:
        """Return the name in the scenario of the service that emitted an event.

        >>> layout = Layout(services=("api", "db-1"), replica_sets=("api",))
        >>> [layout.name_of(each) for each in ("api-2", "api-2:pool", "db-1")]
        ['api', 'api:pool', 'db-1']
        """
        name = emitter or ""
        match = None if name in self.services else _OF_A_REPLICA.fullmatch(name)
        if match is None or match["set"] not in self.replica_sets:
            return name
        return match["set"] + (match["pool"] or "")
