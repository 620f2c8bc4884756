"""Base class of the services in a scenario file, and calls that pass through several services."""

from __future__ import annotations

from enum import Enum
from functools import partial
from inspect import get_annotations, signature
from types import new_class
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Literal, NamedTuple, TypeAlias

from pydantic import Field

from foundation_lab import errors
from foundation_lab.scenario.sections.base.derived import Derived, register_type
from foundation_lab.services.service import Service, Trait

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

    from foundation_lab.agents.registry import AgentRegistry
    from foundation_lab.scenario.yaml.diagnostics import DataPath
    from foundation_lab.services.connection_pool.connection_manager import ConnectionManager
    from foundation_lab.services.retry.budget import RetryBudget
    from foundation_lab.services.supervisor.children import Supervised
    from foundation_lab.simulation.engine import Simulation


class CallPosition(Enum):
    """Position of a service in a call."""

    WRAPPER = "around"
    """Wraps the rest of the call."""
    END = "end"
    """Ends the call: receives the request and responds."""
    OUTSIDE = "beside"
    """Not part of any call."""


class Reference(NamedTuple):
    """The services that a key may refer to.

    Attributes:
        accepted: The `kind` of the services, or their position in a call; ``None`` for any service.
        rule: The first half of the error message for other services.
    """

    accepted: str | CallPosition | None = None
    rule: str = ""


class Parts(dict[str, Service]):
    """The services built so far, by name.

    Args:
        specs: The sections of all services.
        budgets: The shared retry budgets.
        agents: The agents that supervisors refer to.

    Attributes:
        recursive: The names of the endpoints that can call themselves, directly or not.
        redrives_repeat: Whether events can send dead letters back any number of times.
        own_pools: The `pools` of servers, by the name of the server or replica and their own.
        work_factor: The factor on the own work of all servers.
        replays: The recorded requests, and the next ones from outside, by the id of their section.
        scores: Draws the factor that correlated steps share, if there are any.
    """

    def __init__(
        self,
        specs: Mapping[str, ServiceSection],
        budgets: Mapping[str, RetryBudget] | None = None,
        agents: AgentRegistry | None = None,
    ) -> None:
        super().__init__()
        self.specs = specs
        self.budgets = {} if budgets is None else budgets
        self.agents = agents
        self.recursive: set[str] = set()
        self.redrives_repeat = False
        self.own_pools: dict[tuple[str, str], ConnectionManager] = {}
        self.work_factor = 1.0
        self.replays: dict[int, tuple[list[Any], Iterator[Any]]] = {}
        self.scores: Any = None

    def child(self, name: str) -> Supervised:
        """Return a service or, if there is none with the name, an agent."""
        if name in self or self.agents is None:
            return self[name]
        return self.agents.get(name)


REQUEST_PROPERTIES = ("key", "priority", "deadline", "baggage")
"""Properties of a request that services may use."""


class ServiceSection(Derived):
    """Base class of the sections under `services`."""

    call_position: ClassVar[CallPosition] = CallPosition.OUTSIDE
    accepted_properties: ClassVar[tuple[str, ...]] = ()
    """Properties of a request that the service accepts as arguments."""
    traits: ClassVar[tuple[Trait, ...]] = ()
    references: ClassVar[Mapping[str, Reference]] = {}
    """Keys whose value is the name of another service, or contains such names."""

    def __init_subclass__(cls, *, of: type[Service] | None = None, **options: Any) -> None:
        """Add the key `kind`, and derive the class variables from the methods of the service.

        A service with a method `request` ends a call, and one with `call` wraps it.
        """
        if of is not None:
            if of.kind == Service.kind:
                message = f"{of.__name__}.kind must be the class name in snake_case."
                raise TypeError(message)
            cls.__annotations__ = {"kind": Literal[of.kind], **get_annotations(cls)}
            cls.traits = of._traits
            method = getattr(of, "request", None) or getattr(of, "call", None)
            if method is not None:
                cls.call_position = (
                    CallPosition.END if hasattr(of, "request") else CallPosition.WRAPPER
                )
                cls.accepted_properties = tuple(
                    name for name in REQUEST_PROPERTIES if name in signature(method).parameters
                )
        super().__init_subclass__(of=of, **options)

    def parts(self) -> Iterator[tuple[DataPath, str]]:
        """Yield the path and name of each service that this one refers to."""
        for key in self.references:
            yield from _names_in(getattr(self, key), (key,))

    def incompatibility(self, key: str, part: str, spec: ServiceSection) -> str | None:
        """Return why `key` may not name the service `part`, which `spec` describes, or ``None``."""
        accepted, rule = self.references[key]
        if accepted in {None, spec.tag(), spec.call_position}:
            return None
        return f"{rule}, but {part!r} is a {spec.tag()}."

    def request_properties(self, specs: Mapping[str, ServiceSection]) -> tuple[str, ...]:
        """Return the properties of a request to pass to this service; `specs` has all services."""
        return self.accepted_properties

    def call_method(self, service: Any) -> Callable[..., Any]:
        """Return the method of the built service that wraps or answers a call."""
        return service.request if self.call_position is CallPosition.END else service.call  # type: ignore[no-any-return]

    def build(self, sim: Simulation, name: str, services: Parts) -> Service:
        """Return the service; `services` already has all that `parts` yields."""
        service: Service = self.origins[0](sim, name, **self.arguments(services))
        return service


def _names_in(value: Any, path: DataPath) -> Iterator[tuple[DataPath, str]]:
    """Yield the service names in a value: a name, a section with the key `service`, or a list."""
    if isinstance(value, str):
        yield path, value
    elif isinstance(value, list):
        for number, each in enumerate(value):
            yield from _names_in(each, (*path, number))
    elif value is not None:
        yield (*path, "service"), value.service


def section_of(service: type[Service]) -> type[ServiceSection]:
    """Return the section class for a service without keys beyond its constructor's arguments."""
    return new_class(f"{service.__name__}Spec", (ServiceSection,), {"of": service})


# -- Calls through services ------------------------------------------------------------------------


def call_through(
    path: Sequence[str],
    specs: Mapping[str, ServiceSection],
    services: Mapping[str, Service],
    properties: Mapping[str, Callable[[], Any]],
) -> Callable[[], Any]:
    """Return a function that sends one request through wrapping services to the last one.

    Args:
        path: The names of the services, the outermost first; the last one answers.
        specs: The sections of the services by name.
        services: The services by name.
        properties: Functions that return a property of the next request, by property name. They
            are called for each request if any service on the path uses one of them.
    """
    make = route(path, specs, services)
    wanted = {key for name in path for key in specs[name].request_properties(specs)}
    if wanted.isdisjoint(properties):
        return make({})

    def call() -> Any:
        return make({name: give() for name, give in properties.items()})()

    return call


def route(
    path: Sequence[str], specs: Mapping[str, ServiceSection], services: Mapping[str, Service]
) -> Callable[[Mapping[str, Any]], Callable[[], Any]]:
    """Return a function that makes a call from the properties of a request.

    The arguments are those of `call_through`. Properties that a request does not have are not
    passed to the services.
    """
    stages = [
        (specs[name].call_method(services[name]), specs[name].request_properties(specs))
        for name in path
    ]

    def make(known: Mapping[str, Any]) -> Callable[[], Any]:
        *wrappers, call = (_with_properties(method, wanted, known) for method, wanted in stages)
        for wrapper in reversed(wrappers):
            call = partial(wrapper, call)
        return call

    return make


def _with_properties(
    method: Callable[..., Any], wanted: Sequence[str], known: Mapping[str, Any]
) -> Callable[..., Any]:
    given = {name: known[name] for name in wanted if name in known}
    return partial(method, **given) if given else method


# -- Names of errors -------------------------------------------------------------------------------


def _error_names() -> tuple[str, ...]:
    """Return the names of the `ServiceError` classes, without those that only agents raise."""
    return tuple(
        name
        for name, each in sorted(vars(errors).items())
        if isinstance(each, type) and issubclass(each, errors.ServiceError)
        if errors.CoordinationError not in each.__mro__[1:]
    )


if TYPE_CHECKING:
    ErrorName: TypeAlias = str
else:
    ErrorName = Literal[_error_names()]
"""The name of a `ServiceError`, which includes all its subclasses."""

Errors = Annotated[list[ErrorName], Field(min_length=1)]


def error_types(names: Iterable[str], _: object = None) -> tuple[type[errors.ServiceError], ...]:
    """Return the exception classes with these names."""
    return tuple(getattr(errors, name) for name in names)


register_type("Classifier", Errors, error_types)
register_type("Types", list[ErrorName], error_types)
