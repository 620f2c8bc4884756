"""Backends in a scenario file, and the queues in which their requests wait."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Literal, Self, TypeAlias

from pydantic import Field, model_validator

from foundation_lab import services as classes
from foundation_lab.distributions.distribution import as_distribution
from foundation_lab.scenario.sections.base.derived import ValueSection, one_of, register_type
from foundation_lab.scenario.sections.base.distributions import Duration, distribution
from foundation_lab.scenario.sections.base.section import (
    Positive,
    PositiveSeconds,
    Section,
)
from foundation_lab.scenario.sections.services.recorded_times import REPLAYING, RecordedTimes
from foundation_lab.scenario.sections.services.service import Parts, ServiceSection
from foundation_lab.simulation.resources import disciplines, fair, shedding

if TYPE_CHECKING:
    from foundation_lab.services.backend.event_loop import Step
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.resources.disciplines import QueueDiscipline


# -- Queue disciplines: the order of requests, and which requests are shed -------------------------


BY_NAME = {
    "fifo": disciplines.Fifo,
    "lifo": disciplines.Lifo,
    "fair": fair.Fair,
    "priority": disciplines.Priority,
    "earliest_deadline": disciplines.EarliestDeadline,
    "codel": shedding.CoDel,
    "controlled_delay": shedding.ControlledDelay,
    "deadline_aware": shedding.DeadlineAware,
}
"""Queue disciplines whose options all have defaults, so that a name is enough."""


def discipline_of(spec: AnyDiscipline, _: object = None) -> QueueDiscipline:
    """Return the queue discipline that a value in a file describes."""
    return BY_NAME[spec]() if isinstance(spec, str) else spec.build()  # type: ignore[no-any-return]


register_type("QueueDiscipline", "AnyDiscipline", discipline_of)  # its type is defined below


class FairSpec(ValueSection, of=fair.Fair):
    """Shares the service among tenants, in proportion to their weights."""

    kind: Literal["fair"]
    by: Annotated[str, Field(min_length=1)] = "tenant"
    weights: dict[str, Positive] | None = None


class CoDelSpec(ValueSection, of=shedding.CoDel):
    """Controlled delay (CoDel) as in RFC 8289: sheds requests while the queue delay stays high."""

    kind: Literal["codel"]
    order: AnyDiscipline = "fifo"


class ControlledDelaySpec(ValueSection, of=shedding.ControlledDelay):
    """Facebook's controlled delay: shortens the maximum wait while the queue is not draining."""

    kind: Literal["controlled_delay"]
    order: AnyDiscipline = "fifo"


class DeadlineAwareSpec(ValueSection, of=shedding.DeadlineAware):
    """Sheds requests whose deadline has passed or can no longer be met."""

    kind: Literal["deadline_aware"]
    order: AnyDiscipline | None = None


SHEDDING: dict[str, type[ValueSection]] = {
    "codel": CoDelSpec,
    "controlled_delay": ControlledDelaySpec,
    "deadline_aware": DeadlineAwareSpec,
}

if TYPE_CHECKING:
    AnyDiscipline: TypeAlias = str | ValueSection
else:
    AnyDiscipline = Literal[tuple(BY_NAME)] | one_of(
        **BY_NAME | {"adaptive_lifo": disciplines.AdaptiveLifo, "fair": FairSpec} | SHEDDING
    )
"""A queue discipline: a name for one with default options, or a mapping with options."""

register_type("QueueDiscipline", AnyDiscipline, discipline_of)


# -- Backends --------------------------------------------------------------------------------------


class WarmUpSpec(Section):
    """A warm-up period after start-up, with a slowdown factor that falls linearly to 1."""

    seconds: PositiveSeconds
    """Length of the warm-up in seconds."""
    factor: Positive
    """Initial service time multiplier."""

    def build(self) -> classes.WarmUp:
        """Return the warm-up."""
        return classes.WarmUp(self.seconds, self.factor)


register_type("WarmUp", WarmUpSpec)


class TimedSection(ServiceSection):
    """Base class of the services whose `service_time` a replay can replace."""

    def build(self, sim: Simulation, name: str, services: Parts) -> classes.Service:
        """Return the service."""
        arguments = self.arguments(services)
        if sim in REPLAYING:
            section = name if name in services.specs else name.rpartition("-")[0]  # of a replica
            own = as_distribution(arguments["service_time"])
            arguments["service_time"] = RecordedTimes(own, REPLAYING[sim], sim, section)
        return self.origins[0](sim, name, **arguments)  # type: ignore[no-any-return]


class BackendSpec(TimedSection, of=classes.Backend):
    """Serves up to `concurrency` requests concurrently and queues the rest."""


class ProcessorSharingSpec(TimedSection, of=classes.ProcessorSharing):
    """Serves all requests concurrently on shared cores, so each slows down as load increases."""

    kind: Literal["processor_sharing"]


# -- Event loop ------------------------------------------------------------------------------------


class StepSpec(Section):
    """One step of a request: CPU work (`cpu`) or an I/O wait (`io`)."""

    cpu: Duration | None = None
    """Seconds for which the step blocks the event loop, as a number or a distribution."""
    io: Duration | None = None
    """Seconds of I/O wait, during which the loop serves other requests, as a number or a
    distribution."""

    @model_validator(mode="after")
    def _is_one_of_the_two(self) -> Self:
        if (self.cpu is None) == (self.io is None):
            raise ValueError(
                "A step must have exactly one of 'cpu' and 'io', as in {cpu: 0.01} or {io: 0.1}."
            )
        return self

    def build(self) -> Step:
        """Return the step."""
        if self.cpu is not None:
            return classes.Cpu(distribution(self.cpu))
        return classes.Io(distribution(0.0 if self.io is None else self.io))


class EventLoopSpec(ServiceSection, of=classes.EventLoop):
    """An event loop, which requests block during CPU work but not while waiting for I/O."""

    steps: Annotated[list[StepSpec], Field(min_length=1)]
    """Steps of a request in order, each {cpu: seconds} or {io: seconds}."""
