"""A health monitor in a scenario file."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, ClassVar, Self

from pydantic import Field, model_validator

from foundation_lab import services as classes
from foundation_lab.errors import nearest
from foundation_lab.scenario.sections.base.derived import Derived
from foundation_lab.scenario.sections.base.section import Name
from foundation_lab.scenario.sections.services.service import Parts, Reference, ServiceSection
from foundation_lab.scenario.yaml.diagnostics import refuse

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.scenario.yaml.diagnostics import DataPath
    from foundation_lab.simulation.engine import Simulation


class WatchSpec(Derived, of=classes.HealthCheck, without=("check",)):
    """A service to monitor, with its health check options."""

    service: Name
    """Name of the service."""
    depends_on: list[Name] = Field(default_factory=list)
    """Names of other watched services that this service depends on."""
    critical: bool = True
    """Whether this service can make the overall status unhealthy, rather than only degraded."""


class HealthMonitorSpec(ServiceSection, of=classes.HealthMonitor):
    """Runs periodic health checks on services and tracks the dependencies between them."""

    references: ClassVar = {"watch": Reference()}

    watch: Annotated[list[Name | WatchSpec], Field(min_length=1)]
    """Services to check: names, or mappings with options."""

    @model_validator(mode="after")
    def _targets_are_valid(self) -> Self:
        refuse([*self._duplicates(), *self._unknown()])
        return self

    def build(self, sim: Simulation, name: str, services: Parts) -> classes.HealthMonitor:
        """Return the service."""
        monitor = classes.HealthMonitor(sim, name)
        for target in self.watch:
            spec = WatchSpec(service=target) if isinstance(target, str) else target
            service = services[spec.service]
            check = classes.HealthCheck(service.check_health, **spec.arguments())
            monitor.watch(service, check, depends_on=spec.depends_on, critical=spec.critical)
        return monitor

    def _duplicates(self) -> Iterator[tuple[DataPath, str]]:
        seen: dict[str, None] = {}
        for place, name in self.parts():
            if name in seen:
                yield place, f"{name!r} is watched twice. Remove the duplicate."
            seen[name] = None

    def _unknown(self) -> Iterator[tuple[DataPath, str]]:
        names = [name for _, name in self.parts()]
        for number, target in enumerate(self.watch):
            needs = target.depends_on if isinstance(target, WatchSpec) else []
            for place, name in enumerate(needs):
                if name not in names:
                    near = nearest(name, names, most=1)
                    hint = f"Did you mean {near[0]!r}?" if near else "Add it to 'watch'."
                    message = f"{name!r} is not a watched service. {hint}"
                    yield ("watch", number, "depends_on", place), message
