"""Message queues, brokers and consumers in a scenario file."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Self

from pydantic import Field, field_validator, model_validator

from foundation_lab import services as classes
from foundation_lab.scenario.sections.base.derived import register_type
from foundation_lab.scenario.sections.base.section import Name, omitted_by_default
from foundation_lab.scenario.sections.services.backend import discipline_of
from foundation_lab.scenario.sections.services.message_loops import message_loop
from foundation_lab.scenario.sections.services.service import (
    ErrorName,
    Parts,
    Reference,
    ServiceSection,
    route,
)
from foundation_lab.services.queue.ordering import check_for_messages

if TYPE_CHECKING:
    from collections.abc import Generator, Hashable

    from foundation_lab.services.queue.message import QueueMessage
    from foundation_lab.simulation.engine import Simulation


class PublishingQueue(classes.Queue):
    """A queue that can end a call: a request publishes a message and returns."""

    def request(self, *, key: str | None = None, priority: int = 0) -> Generator[Any, Any, None]:
        """Publish a message (``yield from``); errors are those of `Queue.publish`.

        Args:
            key: Messages with the same key are delivered in order, one at a time.
            priority: Smaller is more urgent, as everywhere in a scenario file.
        """
        yield from self.publish(None, key=key, importance=-priority)


class RepublishingConsumer(classes.Consumer):
    """A consumer whose messages can return as new ones, which have the same correlation id.

    After 100 such rounds in which no time passes, the consumer pauses, so that time moves on.
    """

    def _loop_key(self, message: QueueMessage) -> Hashable:
        return (message.correlation_id,)


register_type("Queue", Name, lambda name, services: services[name])


class QueueSpec(ServiceSection, of=PublishingQueue):
    """Retains messages until a consumer acknowledges them. Calling a queue publishes a message."""

    references: ClassVar = {"dead_letters": Reference("queue", "Dead letters must go to a queue")}

    _dump = omitted_by_default("discipline")

    @field_validator("discipline", check_fields=False)
    @classmethod
    def _sheds_nothing(cls, spec: Any) -> Any:
        if spec is not None:
            check_for_messages(discipline_of(spec))
        return spec


class BrokerSpec(ServiceSection, of=classes.Broker):
    """A message broker, whose queues go down and recover with it."""

    references: ClassVar = {"queues": Reference("queue", "A broker can only contain queues")}

    queues: Annotated[list[Name], Field(min_length=1)]
    """Names of the queues on the broker."""

    def build(self, sim: Simulation, name: str, services: Parts) -> classes.Broker:
        """Return the service."""
        broker = classes.Broker(sim, name)
        for queue in self.queues:
            own: Any = services[queue]
            broker.adopt(own)
        return broker


class ConsumerSpec(ServiceSection, of=classes.Consumer, without=("handler",)):
    """Consumes messages from a queue and makes a call for each one."""

    references: ClassVar = {
        "queue": Reference("queue", "A consumer must read from a queue"),
        "call": Reference(),  # `references` checks them, as it does the calls of workloads
    }

    call: Annotated[list[Name], Field(min_length=1)]
    """Services that each message passes through, outermost first. The last one handles it."""
    reject_on: list[ErrorName] = Field(default_factory=list)

    _dump = omitted_by_default("grace_period")

    @model_validator(mode="after")
    def _prefetch_covers_concurrency(self) -> Self:
        if self.prefetch is not None and self.prefetch < self.concurrency:
            message = (
                f"prefetch must be at least concurrency ({self.concurrency}), got {self.prefetch}"
            )
            raise ValueError(f"{message}. Increase or remove it.")
        return self

    def build(self, sim: Simulation, name: str, services: Parts) -> classes.Consumer:
        """Return the service."""
        can_return = services.redrives_repeat or message_loop(name, services.specs)
        make = RepublishingConsumer if can_return else classes.Consumer
        return make(sim, name, **self.arguments(services))

    def arguments(self, services: Any = None) -> dict[str, Any]:
        """Return the arguments, including `handler`."""
        make = route(self.call, services.specs, services)

        def handle(message: QueueMessage) -> Any:
            known: dict[str, Any] = {"priority": -message.importance}
            if message.key is not None:
                known["key"] = message.key
            return make(known)()

        return super().arguments(services) | {"handler": handle}
