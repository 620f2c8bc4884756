"""A supervisor in a scenario file."""

from __future__ import annotations

from math import inf
from typing import Annotated, Any, ClassVar, Literal, Self

from pydantic import Field, model_validator

from foundation_lab import services as classes
from foundation_lab.scenario.sections.base.section import (
    Name,
    Seconds,
    Section,
)
from foundation_lab.scenario.sections.services.service import Reference, ServiceSection
from foundation_lab.scenario.yaml.diagnostics import refuse
from foundation_lab.services.supervisor.children import Supervised


class ChildSpec(Section):
    """A supervised service or agent, with its restart and shutdown options."""

    service: Name
    """Name of the service or agent."""
    restart: Literal["permanent", "transient", "temporary"] = "permanent"
    """When to restart the child: `permanent` after every exit, `transient` only after a crash,
    `temporary` never."""
    shutdown: Seconds | Literal["brutal_kill", "infinity"] | None = None
    """Timeout in seconds for a graceful stop, after which the child is killed. Defaults to 5, or to
    infinity for a supervisor."""
    significant: bool = False
    """Whether the supervisor's `auto_shutdown` applies when this child exits and is not
    restarted."""

    def build(self, service: Supervised) -> classes.Child:
        """Return the child specification for the supervisor."""
        shutdown: Any = inf if self.shutdown == "infinity" else self.shutdown
        return classes.Child(service, self.restart, shutdown, self.significant)


class SupervisorSpec(ServiceSection, of=classes.Supervisor, without=("children",)):
    """Restarts services and agents that crash."""

    references: ClassVar = {"children": Reference()}

    children: Annotated[list[Name | ChildSpec], Field(min_length=1)]
    """Supervised services and agents, in start order: names, or mappings with options."""

    @model_validator(mode="after")
    def _significant_children_may_end(self) -> Self:
        refuse(
            (("children", number, "significant"), wrong)
            for number, child in enumerate(self.children)
            if isinstance(child, ChildSpec) and (wrong := self._insignificant(child))
        )
        return self

    def _insignificant(self, child: ChildSpec) -> str | None:
        if child.significant and child.restart == "permanent":
            return (
                "A permanent child cannot be significant, because it is always restarted. Set "
                "'restart: transient' or 'restart: temporary'."
            )
        if child.significant and self.auto_shutdown == "never":
            return (
                "A significant child requires auto_shutdown. Set it to any_significant or "
                "all_significant."
            )
        return None

    def arguments(self, services: Any = None) -> dict[str, Any]:
        """Return the arguments, including `children`."""
        children = [
            child.build(services.child(child.service))
            if isinstance(child, ChildSpec)
            else services.child(child)
            for child in self.children
        ]
        return super().arguments(services) | {"children": children}
