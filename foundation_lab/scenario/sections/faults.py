"""Faults in a scenario file, with their schedules and targets."""

# No postponed annotations: pydantic would evaluate those of a base class for each subclass.

from abc import abstractmethod
from collections.abc import Iterator
from inspect import get_annotations
from math import inf
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Literal, Self, TypeAlias

from pydantic import Field, ValidationInfo, field_validator, model_validator

from foundation_lab import faults
from foundation_lab.errors import UnknownName
from foundation_lab.scenario.sections.base.derived import Derived, ValueSection, one_of
from foundation_lab.scenario.sections.base.distributions import PositiveDuration
from foundation_lab.scenario.sections.base.section import (
    Name,
    PositiveSeconds,
    Seconds,
    Target,
)
from foundation_lab.scenario.sections.base.table_section import tables_in
from foundation_lab.scenario.yaml.diagnostics import DataPath, refuse
from foundation_lab.telemetry.event import Event, catalogue, fields_of
from foundation_lab.telemetry.pattern import matcher
from foundation_lab.units.formatting import joined

# -- Schedules -------------------------------------------------------------------------------------


class WindowSpec(ValueSection, of=faults.Window):
    """A single occurrence with a limited duration."""

    kind: Literal["window"]
    duration: PositiveDuration
    """Duration of the fault in seconds, as a number or a distribution."""


class OnEventSpec(ValueSection, of=faults.OnEvent):
    """Occurrences triggered by an event."""

    kind: Literal["on_event"]
    event: str
    """Name or name pattern of the event."""
    where: dict[str, str | bool | int | float | None] = Field(default_factory=dict)
    """Field values that the event must match."""

    @field_validator("event")
    @classmethod
    def _event_exists(cls, event: str) -> str:
        _classes(event)
        return event

    @field_validator("where")
    @classmethod
    def _fields_exist(cls, where: dict[str, Any], info: ValidationInfo) -> dict[str, Any]:
        if "event" in info.data:
            event = info.data["event"]
            known = [each.name for found in _classes(event) for each in fields_of(found)]
            wrong = [field for field in where if field not in known]
            refuse(((field,), _no_field(event, field, known)) for field in wrong)
        return where

    def triggers_itself(self, caused_events: tuple[str, ...]) -> bool:
        """Return whether a fault that causes these events could trigger itself forever."""
        return self.delay == 0 and self.repeats_on(caused_events)

    def repeats_on(self, caused_events: tuple[str, ...]) -> bool:
        """Return whether one of these events can trigger the fault without a limit."""
        if self.times is not None:
            return False
        names = (found.event_name for event in caused_events for found in _classes(event))
        return any(map(matcher(self.event), names))


if TYPE_CHECKING:
    AnyWhen: TypeAlias = ValueSection
else:
    AnyWhen = one_of(
        once=faults.Once,
        window=WindowSpec,
        periodic=faults.Periodic,
        poisson=faults.Poisson,
        on_event=OnEventSpec,
    )


def _classes(event: str) -> list[type[Event]]:
    """Return the events that a pattern can match in a scenario; raise `UnknownName` for none."""
    matches = matcher(event)
    found = [cls for cls in catalogue.classes() if matches(cls.event_name)]
    if not found:
        raise UnknownName.among("event", event, catalogue)
    return found


def _no_field(event: str, field: str, known: list[str]) -> str:
    from foundation_lab.alerting.on_events.observation import STAMP_FIELDS  # noqa: PLC0415  (slow to load)

    if field in STAMP_FIELDS:
        return f"Cannot filter on the context field {field!r}. Use a field that the event declares."
    return str(UnknownName.among(f"field of {event}", field, known))


# -- Faults ----------------------------------------------------------------------------------------


class FaultSection(Derived):
    """Base class of the sections under `faults`, derived from fault classes."""

    fault: ClassVar[type[faults.Fault]]
    caused_events: ClassVar[tuple[str, ...]] = ("fault",)
    """Patterns of the events that the fault causes at once."""

    when: AnyWhen | None = None
    """Schedule of the fault. For a single occurrence, you can set `start` or `at` instead."""

    def __init_subclass__(cls, *, of: type[faults.Fault] | None = None, **options: Any) -> None:
        """Add the key `kind` and the fields of the fault that do not set its target or time."""
        if of is not None:
            cls.fault = of
            cls.__annotations__ = {"kind": Literal[of.kind], **get_annotations(cls)}
        super().__init_subclass__(of=of, without=("service", "start", "duration"), **options)

    @model_validator(mode="after")
    def _is_consistent(self) -> Self:
        if next(tables_in(self), None) is not None:  # the files must be read first
            return self
        fault, time = self.build(), self.time()
        wrong = [*self.contradictions()]
        wrong += [
            ((name,), remedy if value is None else f"Invalid value {value!r}. {remedy}")
            for name, value, remedy in fault.wrong()
        ]
        if fault.has_own_length and time.duration != inf:
            remedy = "Remove 'duration'."
            if isinstance(time, faults.Window):
                remedy = f"Use 'when: {{kind: once, at: {time.start:.15g}}}'."
            wrong.append((("when",), f"This fault determines its own duration. {remedy}"))
        if isinstance(self.when, OnEventSpec) and self.when.triggers_itself(self.caused_events):
            message = "The fault would trigger itself forever without time advancing"
            wrong.append((("when", "times"), f"{message}. Set when.times or when.delay."))
        refuse(wrong)
        return self

    def targets(self) -> Iterator[tuple[DataPath, str]]:
        """Yield the name of each target service, with its path in the fault."""
        yield from ()

    def contradictions(self) -> Iterator[tuple[DataPath, str]]:
        """Yield a message for each contradiction between keys, with its path in the fault."""
        yield from ()

    def build(self) -> faults.Fault:
        """Return the fault."""
        return self.fault(**self.arguments())

    @abstractmethod
    def time(self) -> faults.When:
        """Return the schedule of the fault."""


class LastingSection(FaultSection):
    """Base class of faults with a duration."""

    start: Seconds | None = None
    """Start time of the fault in seconds. Alternatively, set `when`."""
    duration: PositiveSeconds | None = None
    """Duration of the fault in seconds. Unlimited by default."""

    def time(self) -> faults.When:
        """Return the schedule of the fault."""
        if self.when is not None:
            _refuse_two_schedules(start=self.start, duration=self.duration)
            return self.when.build()  # type: ignore[no-any-return]
        if self.start is None:
            raise ValueError(
                "The fault has no start time. Set 'start' (and optionally 'duration'), or 'when'."
            )
        return faults.Once(at=self.start, duration=inf if self.duration is None else self.duration)


class InstantSection(FaultSection):
    """Base class of faults that are instantaneous or determine their own duration."""

    at: Seconds | None = None
    """Time of the fault in seconds. Alternatively, set `when`."""

    def time(self) -> faults.When:
        """Return the schedule of the fault."""
        if self.when is not None:
            _refuse_two_schedules(at=self.at)
            return self.when.build()  # type: ignore[no-any-return]
        if self.at is None:
            raise ValueError("The fault has no start time. Set 'at' or 'when'.")
        return faults.Once(at=self.at)


class OnServices(FaultSection):
    """Base class of faults that affect services, agents or links, or all services on a node."""

    target_keys: ClassVar[tuple[str, ...]] = ("service", "services", "node")

    service: Target | None = None
    """Service, agent, or link between agents (`a -> b`, or `a <-> b` for both directions) that the
    fault affects."""
    services: Annotated[list[Target], Field(min_length=1)] | None = None
    """Services, agents and links that the fault affects."""
    node: Name | None = None
    """Node whose services are affected, except those that do not support the fault."""

    @model_validator(mode="after")
    def _has_one_target(self) -> Self:
        given = [key for key in self.target_keys if getattr(self, key) is not None]
        if len(given) != 1:
            what = (
                f"{' and '.join(given)} are mutually exclusive"
                if given
                else "The fault has no target"
            )
            keys = joined([repr(key) for key in self.target_keys])
            raise ValueError(f"{what}. Specify exactly one of {keys}.")
        names = self.services or []
        refuse(
            (("services", number), f"{name!r} is listed twice. Remove the duplicate.")
            for number, name in enumerate(names)
            if name in names[:number]
        )
        return self

    def targets(self) -> Iterator[tuple[DataPath, str]]:
        """Yield the name of each target, with its path in the fault."""
        if self.service is not None:
            yield ("service",), self.service
        for number, name in enumerate(self.services or ()):
            yield ("services", number), name


def _refuse_two_schedules(**short: Any) -> None:
    given = [key for key, value in short.items() if value is not None]
    if given:
        message = (
            f"'{given[0]}' cannot be combined with 'when'. Move all timing into 'when', or remove "
            "'when'."
        )
        raise ValueError(message)


# -- Faults with keys of their own -----------------------------------------------------------------


class CrashSpec(OnServices, LastingSection, of=faults.Crash):
    """Kills a service, and restarts it after `duration` or `down_for` seconds."""

    at: Seconds | None = None
    """Time of the crash in seconds. Alternatively, set `start` or `when`."""

    def contradictions(self) -> Iterator[tuple[DataPath, str]]:
        """Yield a message for each contradiction between keys, with its path in the fault."""
        for first, second in ("at", "start"), ("down_for", "duration"):
            if None not in (getattr(self, first), getattr(self, second)):
                yield (second,), f"{first!r} and {second!r} conflict. Set only one of them."

    def time(self) -> faults.When:
        """Return the schedule of the fault."""
        if self.at is None:
            return super().time()
        if self.when is not None:
            _refuse_two_schedules(at=self.at)
        return faults.Once(at=self.at, duration=inf if self.duration is None else self.duration)


class RollingDeploySpec(OnServices, InstantSection, of=faults.RollingDeploy):
    """Restarts services in sequence, or replaces the replicas of a replica set."""

    def contradictions(self) -> Iterator[tuple[DataPath, str]]:
        """Yield a message for each contradiction between keys, with its path in the fault."""
        if self.node is not None:
            yield (
                ("node",),
                (
                    "A rolling deploy requires an order. List the targets in 'services', or set "
                    "'service' to a replica set."
                ),
            )
        elif (self.services is None) != (self.down_for is None):
            message = (
                "down_for is missing. Set it to the downtime per service."
                if self.services
                else "down_for does not apply to a replica set, which determines its own "
                "downtime. Remove it."
            )
            yield ("down_for",), message


class PartitionSpec(OnServices, LastingSection, of=faults.Partition):
    """Drops all requests and responses. They are not recovered when the partition heals."""

    target_keys: ClassVar[tuple[str, ...]] = (*OnServices.target_keys, "groups")

    groups: list[list[Name]] | None = None

    def targets(self) -> Iterator[tuple[DataPath, str]]:
        """Yield the name of each target, with its path in the fault."""
        yield from super().targets()
        for number, group in enumerate(self.groups or ()):
            for place, name in enumerate(group):
                yield ("groups", number, place), name


class QueueRedriveSpec(OnServices, InstantSection, of=faults.QueueRedrive):
    """Moves the messages in a dead-letter queue back to their source queues."""

    caused_events: ClassVar[tuple[str, ...]] = ("fault", "queue")

    to: Name | None = None


class LoadStepSpec(LastingSection, of=faults.LoadStep):
    """Changes the load that a workload generates."""

    caused_events: ClassVar[tuple[str, ...]] = ("fault", "workload")

    workload: Name
    """Name of the workload."""


class ClockSkewSpec(OnServices, LastingSection, of=faults.ClockSkew):
    """Skews the clock of a node, or of services that have their own clock."""

    drift: Annotated[float, Field(gt=-1, allow_inf_nan=False)] = 0.0
