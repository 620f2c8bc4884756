"""The states of an application's own services, pools and resources, as its events report them.

The named waits use these if the simulation has no component of the name. The events have the names
of the built-in ones, and need only the fields that are read here.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.telemetry.pattern import is_own_name
from foundation_lab.testing.formatting import describe_record
from foundation_lab.testing.waiting.waits import MatchingEvents

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.history import Mark


class Reports(MatchingEvents):
    """The events about one thing of the application; none if a component has its name."""

    def __init__(
        self,
        sim: Simulation,
        events: list[str],
        field: str,
        name: str,
        since: Mark | int | None = None,
    ) -> None:
        super().__init__(sim, events, since, **{field: name})
        self._example = f"telemetry.emit({events[0]!r}, {field}={name!r})"
        self._name = name

    def __enter__(self) -> Any:
        is_readable = self._sim.keep == "events"
        return super().__enter__() if is_readable and not self._is_simulated else self

    def of(self, *words: str) -> list[Record]:
        """Return the events whose names end in one of some words."""
        if self._is_simulated:  # it may have been created during the wait
            return []
        return [record for record in self.records if record.name.rpartition(".")[2] in words]

    def seen(self) -> list[str]:
        """Return the last event for a failure message, or else how to emit one."""
        if self._is_simulated:
            return []
        if self.records:
            return [f"last event: {describe_record(self.records[-1])}"]
        return [f"no matching event was emitted in this test; expected one such as {self._example}"]

    @property
    def _is_simulated(self) -> bool:
        return any(name == self._name for _, name in self._sim.components)


class ServiceReports(Reports):
    """The events of a service: started, stopped, restarted and health_check."""

    def __init__(self, sim: Simulation, name: str, since: Mark | int | None = None) -> None:
        words = ("started", "stopped", "restarted", "health_check")
        super().__init__(sim, [f"service.{word}" for word in words], "service", name, since)

    def start(self) -> Record | None:
        """Return the event of the last start, unless the service has stopped since."""
        return self._unless_stopped("started", "restarted")

    def health_check(self) -> Record | None:
        """Return the last health check, unless the service has stopped since."""
        return self._unless_stopped("health_check")

    def restarts(self) -> list[Record]:
        """Return an event for each restart; a second start counts if none is called a restart."""
        starts = self.of("started", "stopped")
        return self.of("restarted") or [
            record for record in starts[1:] if record.name.endswith(".started")
        ]

    def _unless_stopped(self, *words: str) -> Record | None:
        last = self.of("stopped", *words)[-1:]
        return next((record for record in last if not record.name.endswith(".stopped")), None)


class ResourceReports(Reports):
    """The events of a resource: acquired and released."""

    def __init__(self, sim: Simulation, name: str) -> None:
        super().__init__(sim, ["resource.acquired", "resource.released"], "resource", name)

    def in_use(self) -> int | None:
        """Return how many tokens are in use, or ``None`` if there are no events."""
        return len(self.of("acquired")) - len(self.of("released")) if self.records else None


class PoolReports(Reports):
    """The events of a pool: pool_created, connection_acquired and connection_released."""

    def __init__(self, sim: Simulation, name: str) -> None:
        words = ("pool_created", "connection_acquired", "connection_released", "pool_health")
        super().__init__(sim, [f"connection.{word}" for word in words], "pool_id", name)

    def ready(self) -> Record | None:
        """Return the last event if the pool has a free connection after it."""
        counts = self.of("pool_created", "pool_health")
        if not counts:
            return None
        latest = counts[-1]
        free = latest.get("size", 1) if latest.name.endswith("created") else latest.get("idle", 0)
        for word, change in (("connection_acquired", -1), ("connection_released", 1)):
            free += change * sum(record.sequence > latest.sequence for record in self.of(word))
        return self.records[-1] if free > 0 else None


class MetricReports(MatchingEvents):
    """The events with a metric: ``<service>.<metric>`` of health checks, or ``<event>.<field>``."""

    def __init__(self, sim: Simulation, metric: str) -> None:
        self._owner, _, self._field = metric.rpartition(".")
        is_an_event = is_own_name(self._owner)
        super().__init__(sim, ["service.health_check", *[self._owner] * is_an_event])

    def __enter__(self) -> Any:
        is_simulated = any(name == self._owner for _, name in self._sim.components)
        return self if is_simulated or self._sim.keep != "events" else super().__enter__()

    def value(self) -> Any:
        """Return the latest value, or ``None`` if no event has one."""
        values = (self._value_in(record) for record in reversed(self.records))
        return next((value for value in values if value is not None), None)

    def _value_in(self, record: Record) -> Any:
        if not record.name.endswith("service.health_check"):
            return record.get(self._field)
        if record.get("service") != self._owner:
            return None
        return (record.get("metrics") or {}).get(self._field, record.get(self._field))
