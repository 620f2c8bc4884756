"""Servers in a scenario file, and the names of their endpoints."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Literal, Self

from pydantic import Field, model_validator

from foundation_lab import services as classes
from foundation_lab.scenario.sections.base.section import Many, Name
from foundation_lab.scenario.sections.services.handlers import handler_of
from foundation_lab.scenario.sections.services.service import (
    CallPosition,
    Parts,
    Reference,
    ServiceSection,
)
from foundation_lab.scenario.sections.services.steps import (
    CallSite,
    EndpointStep,
    Steps,
    call_sites,
    hold_sites,
)

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from foundation_lab.scenario.yaml.diagnostics import DataPath
    from foundation_lab.simulation.engine import Simulation


class ServerSpec(ServiceSection, of=classes.Server):
    """Serves requests on named endpoints, which do work and call other services."""

    endpoints: Annotated[dict[Name, Steps], Field(min_length=1)]
    """Steps of each endpoint, by endpoint name. A number is the server's own work in seconds, and a
    name is a call to that service."""
    pools: dict[Name, Many] = Field(default_factory=dict)
    """Sizes of the server's local pools, by name, for use in `hold` steps. Each replica has its own
    pools. If a pool is exhausted, requests wait indefinitely. In events, a pool is named
    `server:pool`."""
    shared_workers: Name | None = None
    """A worker pool that several servers can share, such as language models from the same provider.
    It is used only if `workers` is null. Each request holds one slot in the pool."""
    stratify: dict[Name, Many] = Field(default_factory=dict)
    """Reduces variance between runs with stratified sampling. Set a block size, in requests, for
    each endpoint. Each block then gets a representative mix, in random order, of the outcomes of
    `chance`, `choose`, `error_rate` steps and `quantiles`. Blocks that are much shorter than the
    run underestimate queueing on a busy server."""

    @model_validator(mode="after")
    def _stratifies_endpoints(self) -> Self:
        for name in self.stratify:
            if name not in self.endpoints:
                message = f"Unknown endpoint {name!r} in 'stratify'. Correct or remove the name."
                raise ValueError(message)
        return self

    def build(self, sim: Simulation, name: str, services: Parts) -> classes.Server:
        """Return the service."""
        server = classes.Server(sim, name, **self.arguments(services))
        server.work_factor = services.work_factor
        for pool, size in self.pools.items():
            services.own_pools[name, pool] = classes.ConnectionManager(
                sim, f"{name}:{pool}", size=size, checkout_timeout=None
            )
        is_replica = name not in services.specs
        for pool in dict.fromkeys(each for _, each in held_services(self)):
            if is_replica and getattr(services.specs[pool], "per_replica", False):
                own: Any = services.specs[pool].build(sim, f"{name}:{pool}", services)
                services.own_pools[name, pool] = own
        for endpoint, steps in self.endpoints.items():
            is_shared = self.shared_workers is not None and self.workers is None
            own_steps = EndpointStep(hold=self.shared_workers, steps=steps) if is_shared else steps
            handler = handler_of(own_steps, services, self.stratify.get(endpoint, 0))
            server.endpoint(handler, endpoint)
        return server


class EndpointSpec(ServiceSection):
    """Stands for ``service.endpoint`` wherever a service can end a call; not written in files."""

    call_position: ClassVar = CallPosition.END
    references: ClassVar = {"service": Reference()}

    kind: Literal["endpoint"] = "endpoint"
    service: str
    endpoint: str

    def request_properties(self, specs: Mapping[str, ServiceSection]) -> tuple[str, ...]:
        """Return the properties that the service accepts."""
        return specs[self.service].request_properties(specs)

    def build(self, sim: Simulation, name: str, services: Parts) -> Any:
        """Return a view of the service whose `request` calls the endpoint."""
        return _Endpoint(services[self.service], self.endpoint)


class _Endpoint:
    def __init__(self, service: Any, endpoint: str) -> None:
        self._service = service
        self.request = partial(service.request, endpoint=endpoint)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._service, name)


def with_endpoints(services: Mapping[str, ServiceSection]) -> dict[str, ServiceSection]:
    """Return the sections of services, and one for each name ``service.endpoint``."""
    found = dict(services)
    for name in services:
        for each in endpoints_of(name, services):
            found.setdefault(f"{name}.{each}", EndpointSpec(service=name, endpoint=each))
    return found


def endpoints_of(name: str, services: Mapping[str, ServiceSection]) -> list[str]:
    """Return the endpoints of a server, or those that all servers behind a balancer have."""
    offers = [getattr(each, "endpoints", {}) for each in behind(name, services)]
    return [each for first in offers[:1] for each in first if all(each in own for own in offers)]


def endpoint_calls(spec: ServiceSection) -> Iterator[tuple[str, CallSite]]:
    """Yield the calls of a server or of replicas of one, each with the endpoint that makes it."""
    for endpoint, steps, path in _endpoints(spec):
        for site in call_sites(steps, path):
            yield endpoint, site


def held_services(spec: ServiceSection) -> Iterator[tuple[DataPath, str]]:
    """Yield the path and name of each service that the steps of a server or its replicas hold."""
    server = getattr(spec, "backend", spec)
    own_pools = getattr(server, "pools", {})
    if (shared := getattr(server, "shared_workers", None)) and shared not in own_pools:
        yield ("shared_workers",) if server is spec else ("backend", "shared_workers"), shared
    for _, steps, path in _endpoints(spec):
        yield from (site for site in hold_sites(steps, path) if site[1] not in own_pools)


def _endpoints(spec: ServiceSection) -> Iterator[tuple[str, Steps, DataPath]]:
    """Yield the name, steps and path of each endpoint of a server or of replicas of one."""
    server = getattr(spec, "backend", spec)
    path = ("endpoints",) if server is spec else ("backend", "endpoints")
    for endpoint, steps in getattr(server, "endpoints", {}).items():
        yield endpoint, steps, (*path, endpoint)


def behind(name: str, services: Mapping[str, ServiceSection]) -> list[Any]:
    """Return the sections that answer requests to a service; ``None`` for an unknown host."""
    names, found = [name], []
    for each in names:  # grows by the hosts of load balancers
        spec = services.get(each)
        if hosts := getattr(spec, "hosts", None):
            names += [host for host in hosts if host not in names]
        else:
            found.append(getattr(spec, "backend", spec))
    return found
