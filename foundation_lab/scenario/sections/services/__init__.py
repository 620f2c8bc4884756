"""Services in a scenario file. Each kind has a section class that validates and builds it.

Start with `service`, the base class. A service needs an explicit section class only if its keys
differ from its constructor arguments, or if it accepts no calls.
"""

from typing import TYPE_CHECKING, TypeAlias

from foundation_lab import services as classes
from foundation_lab.scenario.sections.base.deferred import by_kind
from foundation_lab.scenario.sections.services.backend import (
    BackendSpec,
    EventLoopSpec,
    ProcessorSharingSpec,
)
from foundation_lab.scenario.sections.services.cache import CacheSpec
from foundation_lab.scenario.sections.services.health import HealthMonitorSpec
from foundation_lab.scenario.sections.services.limits import (
    AdaptiveLimiterSpec,
    ClientRateLimiterSpec,
    ConnectionManagerSpec,
    LoadShedderSpec,
    RateLimiterSpec,
    ResourceManagerSpec,
)
from foundation_lab.scenario.sections.services.load_balancer import (
    AutoscalerSpec,
    LoadBalancerSpec,
    ReplicaSetSpec,
)
from foundation_lab.scenario.sections.services.policies import (
    CircuitBreakerSpec,
    FallbackSpec,
    RetrySpec,
    TimeoutSpec,
)
from foundation_lab.scenario.sections.services.queue import BrokerSpec, ConsumerSpec, QueueSpec
from foundation_lab.scenario.sections.services.server import ServerSpec
from foundation_lab.scenario.sections.services.service import ServiceSection, section_of
from foundation_lab.scenario.sections.services.supervisor import SupervisorSpec
from foundation_lab.services.catalogue import built_in_services
from foundation_lab.services.service import Trait

_WRITTEN: tuple[type[ServiceSection], ...] = (
    BackendSpec,
    ProcessorSharingSpec,
    EventLoopSpec,
    ServerSpec,
    CircuitBreakerSpec,
    RetrySpec,
    TimeoutSpec,
    FallbackSpec,
    LoadShedderSpec,
    AdaptiveLimiterSpec,
    ConnectionManagerSpec,
    ResourceManagerSpec,
    RateLimiterSpec,
    ClientRateLimiterSpec,
    LoadBalancerSpec,
    ReplicaSetSpec,
    AutoscalerSpec,
    QueueSpec,
    ConsumerSpec,
    BrokerSpec,
    SupervisorSpec,
    HealthMonitorSpec,
    CacheSpec,
)


def _derived_sections() -> list[type[ServiceSection]]:
    """Return a section for each exported service that takes calls and has no written one."""
    written = {section.tag() for section in _WRITTEN}
    return [
        section_of(each)
        for each in built_in_services()
        if hasattr(each, "call") or hasattr(each, "request")
        if each.kind not in written
        if each is not classes.CustomService  # only its subclasses do anything
        if each is not classes.OutlierDetector  # in a file, it is a key of its load balancer
    ]


KINDS: dict[str, type[ServiceSection]] = {
    section.tag(): section for section in (*_WRITTEN, *_derived_sections())
}
"""Section classes by the `kind` of the service."""

if TYPE_CHECKING:
    ServiceSpec: TypeAlias = ServiceSection
else:
    ServiceSpec = by_kind(KINDS.values())


def kinds_with(trait: Trait) -> list[str]:
    """Return the kinds of service that declare a trait, in alphabetical order."""
    return sorted(kind for kind, section in KINDS.items() if trait in section.traits)
