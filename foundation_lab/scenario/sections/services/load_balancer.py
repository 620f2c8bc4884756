"""Load balancers, replica sets and autoscalers in a scenario file."""

from __future__ import annotations

import warnings
from functools import wraps
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Literal, Self, TypeAlias

from pydantic import Field, model_validator

from foundation_lab import services as classes
from foundation_lab.scenario.sections.base.derived import (
    Derived,
    ValueSection,
    one_of,
    register_type,
)
from foundation_lab.scenario.sections.base.section import Name, Positive, Whole, omitted_by_default
from foundation_lab.scenario.sections.services.backend import (
    BackendSpec,
    EventLoopSpec,
    ProcessorSharingSpec,
)
from foundation_lab.scenario.sections.services.server import ServerSpec
from foundation_lab.scenario.sections.services.service import (
    CallPosition,
    Parts,
    Reference,
    ServiceSection,
)
from foundation_lab.scenario.yaml.diagnostics import refuse
from foundation_lab.services.load_balancer.algorithm_names import ALGORITHMS, as_algorithm

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.services.load_balancer.algorithm import Algorithm
    from foundation_lab.simulation.engine import Simulation


# -- Algorithms ------------------------------------------------------------------------------------


class MaglevSpec(ValueSection, of=classes.Maglev):
    """Sends the same key to the same host, using a lookup table split equally among the hosts."""

    kind: Literal["maglev"]
    table_size: Annotated[int, Field(ge=2, le=10_000_019)] = 65537


if TYPE_CHECKING:
    AnyAlgorithm: TypeAlias = str | ValueSection
else:
    AnyAlgorithm = Literal[tuple(ALGORITHMS)] | one_of(
        peak_ewma=classes.PeakEwma, consistent_hash=classes.ConsistentHash, maglev=MaglevSpec
    )
"""The name of an algorithm, or a mapping with options."""


def algorithm_of(spec: AnyAlgorithm, _: object = None) -> Algorithm:
    """Return a new algorithm for a value of the key `algorithm`."""
    return as_algorithm(spec if isinstance(spec, str) else spec.build())


register_type("Algorithm", AnyAlgorithm, algorithm_of)


def name_of(spec: AnyAlgorithm) -> str:
    """Return the name of the algorithm in a value of the key `algorithm`."""
    return spec if isinstance(spec, str) else spec.kind


# -- Load balancer ---------------------------------------------------------------------------------


class OutlierSpec(Derived, of=classes.OutlierDetector, without=("failure_on",)):
    """Envoy-style outlier detection, which temporarily ejects hosts that fail too often."""

    _dump = omitted_by_default("always_eject_one_host")

    @model_validator(mode="after")
    def _ejection_times_are_ordered(self) -> Self:
        if self.max_ejection_time < self.base_ejection_time:
            raise ValueError(
                "max_ejection_time must be at least base_ejection_time "
                f"({self.base_ejection_time:g}), got {self.max_ejection_time:g}."
            )
        return self

    def build(self, sim: Simulation, name: str) -> classes.OutlierDetector:
        """Return the detector without hosts; the balancer adds them."""
        return classes.OutlierDetector(sim, name, **self.arguments())


HOST_PROPERTIES = ("priority", "deadline", "baggage")
"""Properties of a request that a balancer passes to the host, besides the key."""


class BalancingSection(
    ServiceSection, of=classes.LoadBalancer, without=("hosts", "weights", "outliers")
):
    """Base class of services that distribute requests among several hosts."""

    algorithm: AnyAlgorithm = "round_robin"
    """Load-balancing algorithm: `round_robin`, `random`, `weighted`, `least_loaded`,
    `power_of_two`, `peak_ewma`, `consistent_hash` or `maglev`. To set options for one of the last
    three, write a mapping with its name as `kind`."""
    outliers: OutlierSpec | None = None

    @model_validator(mode="after")
    def _slow_start_needs_weights(self) -> Self:
        if self.slow_start is not None and not algorithm_of(self.algorithm).warms:
            name = name_of(self.algorithm)
            message = (
                f"{name} does not support slow_start. Remove slow_start, or use 'algorithm: "
                "weighted'."
            )
            raise ValueError(message)
        return self

    def balancer(
        self,
        sim: Simulation,
        name: str,
        hosts: Mapping[str, Any],
        weights: Mapping[str, float] | None = None,
    ) -> classes.LoadBalancer:
        """Return the load balancer."""
        outliers = None if self.outliers is None else self.outliers.build(sim, name)
        given = self.arguments_of(classes.LoadBalancer)
        return classes.LoadBalancer(sim, name, hosts, weights=weights, outliers=outliers, **given)


class LoadBalancerSpec(BalancingSection):
    """Sends each request to one of several hosts."""

    references: ClassVar = {
        "hosts": Reference(CallPosition.END, "A host must be able to serve requests")
    }

    hosts: Annotated[list[Name], Field(min_length=1)]
    """Names of the hosts: backends, or other services that can come last in `call`."""
    weights: dict[Name, Positive] = Field(default_factory=dict)
    """Weight of each host. Unlisted hosts have a weight of 1."""

    @model_validator(mode="after")
    def _hosts_are_consistent(self) -> Self:
        twice = next((host for host in self.hosts if self.hosts.count(host) > 1), None)
        if twice is not None:
            raise ValueError(f"The host {twice!r} is listed twice. List each host once.")
        unknown = next((host for host in self.weights if host not in self.hosts), None)
        if unknown is not None:
            message = f"{unknown!r} has a weight but is not listed in 'hosts'. Available: "
            raise ValueError(message + ", ".join(self.hosts))
        if self.weights and name_of(self.algorithm) == "round_robin":
            message = (
                "round_robin does not support weights. Remove them, or use 'algorithm: weighted'."
            )
            raise ValueError(message)
        for host, weight in self.weights.items():
            algorithm_of(self.algorithm).checked_weight(host, weight)
        return self

    def request_properties(self, specs: Mapping[str, ServiceSection]) -> tuple[str, ...]:
        """Return `key`, which can select a host, and the properties that any host accepts."""
        accepted = {name for host in self.hosts for name in specs[host].request_properties(specs)}
        return ("key", *(name for name in HOST_PROPERTIES if name in accepted))

    def build(self, sim: Simulation, name: str, services: Parts) -> classes.LoadBalancer:
        """Return the service."""
        specs, hosts = services.specs, dict[str, Any]()
        passed = set(self.request_properties(specs)) - {"key"}
        for host in self.hosts:
            unknown = passed.difference(specs[host].request_properties(specs))
            hosts[host] = _Ignoring(services[host], unknown) if unknown else services[host]
        return self.balancer(sim, name, hosts, self.weights or None)


class _Ignoring:
    """A host that lacks parameters for some properties which other hosts of its balancer use."""

    def __init__(self, host: Any, unknown: set[str]) -> None:
        self._host = host

        @wraps(host.request)  # the balancer reads from the signature whether to pass the key
        def request(**facts: Any) -> Any:
            return host.request(**{name: facts[name] for name in facts if name not in unknown})

        self.request = request

    def __getattr__(self, name: str) -> Any:
        return getattr(self._host, name)


# -- Replica sets ----------------------------------------------------------------------------------


class ReplicaSetSpec(BalancingSection, of=classes.ReplicaSet, without=("make", "balancer")):
    """Identical backends behind a load balancer."""

    backend: Annotated[
        BackendSpec | ProcessorSharingSpec | EventLoopSpec | ServerSpec, Field(discriminator="kind")
    ]
    """The service that each replica runs."""

    @model_validator(mode="before")
    @classmethod
    def _workers_are_those_of_all_replicas(cls, data: Any) -> Any:
        """Accept `workers`, so that one override fits a learned server with or without replicas."""
        backend = data.get("backend") if isinstance(data, dict) else None
        if not isinstance(backend, dict) or backend.get("kind") != "server":
            return data
        if "workers" not in data:
            return data
        total, replicas, each = data["workers"], data.get("replicas", 1), backend.get("workers")
        remedy = "Set 'replicas', or set backend.workers for the workers per replica."
        if each is None and _divides(replicas, total):
            each = total // replicas
        if not _divides(each, total):
            message = f"Cannot divide {total!r} workers evenly among the replicas. {remedy}"
            refuse([(("workers",), message)])
        message = (
            f"'workers: {total}' is the total for the replica set, so it is treated as 'replicas: "
            f"{total // each}' with {each} each. {remedy}"
        )
        warnings.warn(message, stacklevel=1)
        others = {key: value for key, value in data.items() if key != "workers"}
        return others | {"replicas": total // each, "backend": backend | {"workers": each}}

    def request_properties(self, specs: Mapping[str, ServiceSection]) -> tuple[str, ...]:
        """Return `key`, which can select a replica, and the properties that replicas accept."""
        return ("key", *self.backend.request_properties(specs))

    def build(self, sim: Simulation, name: str, services: Parts) -> classes.ReplicaSet:
        """Return the service."""

        def replica(called: str) -> Any:
            return self.backend.build(sim, called, services)

        balancer = self.balancer(sim, name, {})
        return classes.ReplicaSet(sim, name, replica, balancer=balancer, **self.arguments())


def _divides(part: Any, total: Any) -> bool:
    """Return whether two values of a file are whole numbers from 1, and one divides the other."""
    return type(part) is type(total) is int and 0 < part <= total and total % part == 0


# -- Autoscaler ------------------------------------------------------------------------------------


CONSUMER_KEYS = ("start_time", "polling_interval", "cooldown")
"""The keys that apply only if the autoscaler targets a consumer."""


class ScalingPolicySpec(ValueSection, of=classes.ScalingPolicy):
    """A limit on the replicas added or removed within a period."""

    value: Whole


class ScalingRulesSpec(ValueSection, of=classes.ScalingRules):
    """Limits on scaling in one direction."""

    policies: list[ScalingPolicySpec]


register_type("ReplicaSet", Name, lambda name, services: services[name])


class AutoscalerSpec(ServiceSection, of=classes.Autoscaler):
    """Scales a replica set like Kubernetes' HPA, or a consumer like KEDA."""

    references: ClassVar = {
        "replicas": Reference(
            "replica_set", "An autoscaler must target a consumer or a replica_set"
        )
    }

    replicas: Name
    metric: Literal["utilisation", "queue_length", "backlog"] = "utilisation"
    scale_up: ScalingRulesSpec | None = None
    scale_down: ScalingRulesSpec | None = None

    _dump = omitted_by_default(*CONSUMER_KEYS)

    @model_validator(mode="after")
    def _maximum_is_not_below_minimum(self) -> Self:
        if self.maximum < self.minimum:
            message = (
                f"maximum ({self.maximum}) is less than minimum ({self.minimum}). Swap the values."
            )
            raise ValueError(message)
        return self

    def incompatibility(self, key: str, part: str, spec: ServiceSection) -> str | None:
        """Return why a service cannot be scaled with these keys, or ``None``."""
        if spec.tag() == "consumer":
            if self.metric == "backlog":
                return None
            return f"metric: {self.metric} does not apply to the consumer {part!r}. Remove metric."
        backend = spec.backend if isinstance(spec, ReplicaSetSpec) else None
        if isinstance(backend, ProcessorSharingSpec) and backend.concurrency is None:
            message = f"Cannot autoscale {part!r}, because its backends have no concurrency limit"
            return f"{message}. Set backend.concurrency."
        if isinstance(backend, ServerSpec) and backend.workers is None:
            message = f"Cannot autoscale {part!r}, because its servers have unlimited workers"
            return f"{message}. Set backend.workers."
        return super().incompatibility(key, part, spec) or self._misfit_for_replicas(part)

    def _misfit_for_replicas(self, part: str) -> str | None:
        unfit = [key for key in CONSUMER_KEYS if getattr(self, key) is not None]
        if self.metric == "backlog":
            unfit.append("metric")
        if not self.minimum:
            unfit.append("minimum")
        if not unfit:
            return None
        message = f"This value of {unfit[0]} applies only to a consumer"
        return f"{message}, but {part!r} is a replica_set. Remove {unfit[0]}."


def with_default_metrics(services: Mapping[str, Any]) -> dict[str, Any]:
    """Return the services, with the backlog as the metric of consumers unless another is given."""
    consumers = {name for name, each in services.items() if each.tag() == "consumer"}
    return dict(services) | {
        name: each.model_copy(update={"metric": "backlog"})
        for name, each in services.items()
        if isinstance(each, AutoscalerSpec) and each.replicas in consumers
        if "metric" not in each.model_fields_set
    }
