"""Messages, their deliveries to consumers, and the events about them."""

from __future__ import annotations

import math
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any

import msgspec

from foundation_lab.quantities import Seconds
from foundation_lab.services.service import Outbox, Service
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.withdrawal import withdraw
from foundation_lab.telemetry import events
from foundation_lab.telemetry.context import NO_CAUSE, Context

if TYPE_CHECKING:
    from collections.abc import Iterator
    from contextlib import AbstractContextManager

    from foundation_lab.services.queue.queue import Queue
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.event import Event

if not TYPE_CHECKING:
    Queue = Service  # `inspect.signature` evaluates types, and the queue's module imports this one


class Message(msgspec.Struct, eq=False):
    """A message, as passed to the handler of a consumer.

    All times are virtual times in seconds.

    Attributes:
        message_id: Identifier, unique in the queue and never reused.
        number: Sequence number in the queue, from 1.
        body: The content of the message.
        key: Messages with the same key are delivered in order, one at a time; ``None`` sets no
            order.
        priority: Older name of `importance`; unlike elsewhere, a larger number is more urgent.
        published_at: Time of publication.
        expires_at: Time from which the message is no longer delivered; infinity if it never
            expires.
        correlation_id: Correlation id of the publisher.
        cause: Sequence number of the last event about the message.
        history: Pairs of queue and reason for each time the message became a dead letter, the
            oldest first.
        deliveries: Number of deliveries so far.
        state: ``waiting``, ``delayed``, ``in_flight`` or ``done``.
        available_at: Time from which the message can be delivered.
    """

    message_id: str
    number: int
    body: Any
    key: str | None = None
    priority: int = 0
    published_at: float = 0.0
    expires_at: float = math.inf
    correlation_id: str | None = None
    cause: int = NO_CAUSE
    history: tuple[tuple[str, str], ...] = ()
    deliveries: int = 0
    state: str = "waiting"
    available_at: float = 0.0
    rank: int = 0
    retry_delay: float = 0.0
    delays: Any = None
    timer: Timer | None = None
    expiry: Timer | None = None
    delivery: Delivery | None = None

    @property
    def importance(self) -> int:
        """Messages with a larger number are delivered first."""
        return self.priority


QueueMessage = Message
"""The name that distinguishes this class from `agents.Message`."""


class Delivery(msgspec.Struct, eq=False):
    """A message delivered to a consumer, which must call `ack` or `nack`.

    Attributes:
        queue: The queue that delivered the message.
        message: The message.
        consumer: Name of the consumer.
        number: Number of this delivery among those of the message, from 1.
        since: Virtual time of the delivery in seconds.
        cause: Sequence number of the delivery's event.
        timer: Ends the delivery when the visibility timeout expires.

    Examples:
        >>> from foundation_lab import Queue, Simulation
        >>> sim = Simulation(seed=1)
        >>> jobs = Queue(sim, "jobs")
        >>> def consumer():
        ...     delivery = yield from jobs.receive()
        ...     with delivery.context():
        ...         yield 1  # the work
        ...     return delivery.message.body, delivery.ack()
        >>> message = jobs.offer("resize photo")
        >>> sim.run(sim.process(consumer()))
        ('resize photo', True)
    """

    queue: Queue
    message: Message
    consumer: str
    number: int
    since: float
    cause: int = NO_CAUSE
    timer: Timer | None = None

    @property
    def is_current(self) -> bool:
        """Whether this delivery has not ended."""
        return self.message.delivery is self

    def ack(self) -> bool:
        """Acknowledge the message; return false if the delivery had already ended."""
        return self.queue.deliveries.acknowledge(self)

    def nack(
        self, *, requeue: bool = True, reason: str = "nack", delay: Seconds | None = None
    ) -> bool:
        """Reject the message; return false if the delivery had already ended.

        Args:
            requeue: Whether the message is delivered again; otherwise it becomes a dead letter.
            reason: The reason given in the event.
            delay: Seconds until the message can be delivered again; by default the queue's
                `retry_delay`.
        """
        return self.queue.deliveries.reject(self, requeue=requeue, reason=reason, delay=delay)

    def extend(self, seconds: Seconds) -> bool:
        """Let the visibility timeout expire `seconds` from now.

        Return false if the delivery had already ended.
        """
        return self.queue.deliveries.extend(self, seconds)

    def give_back(self) -> bool:
        """Return the message to the queue because its consumer was lost.

        Return false if the delivery had already ended.
        """
        return self.queue.deliveries.take_back(self, "consumer_lost")

    def context(self) -> AbstractContextManager[None]:
        """Return a context manager for handling the message.

        Events emitted in it have the publisher's correlation id, and the delivery as their cause.
        """
        return on_behalf_of(self.queue.sim.telemetry, self.message.correlation_id, self.cause)


@withdraw.register
def _(delivery: Delivery) -> bool:
    delivery.give_back()
    return True


@contextmanager
def on_behalf_of(telemetry: Telemetry, correlation_id: str | None, cause: int) -> Iterator[None]:
    """Set the correlation id, or none, of events that the running process emits in the block.

    The first event has the given cause, even if the process is handling another event.
    """
    handled = telemetry.handle(NO_CAUSE)
    emitter = telemetry.running
    before, before_cause = emitter.context, emitter.cause
    if before.correlation_id != correlation_id:
        emitter.context = Context(before.node, correlation_id, owner=before.owner)
    emitter.cause = cause
    try:
        yield
    finally:
        if emitter.context is not before:
            emitter.context = before
        emitter.cause = before_cause
        telemetry.handle(handled)


# -- Events of messages ----------------------------------------------------------------------------


class MessageEvents:
    """Collects events about messages until `flush` emits them.

    The cause of each event is the previous event about the same message. A queue shares the outbox
    of its dead-letter queue, so that the events of a dead letter follow those of the original
    message.
    """

    def __init__(self, sim: Simulation, dead_letters: MessageEvents | None) -> None:
        self._telemetry = sim.telemetry
        self._emit = sim.telemetry.emit
        self._delivers = sim.telemetry.emitting(events.queue.Delivered)
        self._outbox: Outbox = Outbox() if dead_letters is None else dead_letters._outbox
        self.flush = self._outbox.flush

    def by_caller(self, message: Message, event: Event) -> None:
        """Add an event about a message, with the correlation id of the running process."""
        self._outbox.append(partial(self._emit_as_caller, self._caller(), event, message))

    def without_message(self, event: Event) -> None:
        """Add an event of the running process that does not become the `cause` of a message."""
        self._outbox.append(partial(self._emit_as_caller, self._caller(), event))

    def of_queue(self, message: Message, event: Event, successor: Message | None = None) -> None:
        """Add an event about a message, with the correlation id of its publisher.

        `successor` is the message that replaces it in another queue, if any.
        """
        self._outbox.append(partial(self._emit_for_message, message, event, successor))

    def delivered(self, delivery: Delivery, *fields: Any) -> None:
        """Add the event of a delivery, given the event's fields."""
        self._outbox.append(partial(self._emit_delivery, delivery, fields))

    # -- private -------------------------------------------------------------------------------

    # `message.cause` is set before the event is emitted, because a handler of this event may emit
    # the next one about the same message.

    def _emit_as_caller(
        self, caller: Context, event: Event, message: Message | None = None
    ) -> None:
        if message is not None:
            message.cause = self._next_sequence()
        emitter = self._telemetry.running
        if emitter.context is caller:
            self._emit(event)
            return
        # another context is active while an event about another message is handled
        there, emitter.context = emitter.context, caller
        try:
            self._emit(event)
        finally:
            emitter.context = there

    def _emit_for_message(self, message: Message, event: Event, successor: Message | None) -> None:
        with on_behalf_of(self._telemetry, message.correlation_id, message.cause):
            message.cause = self._next_sequence()
            if successor is not None:
                successor.cause = message.cause
            self._emit(event)

    def _emit_delivery(self, delivery: Delivery, fields: tuple[Any, ...]) -> None:
        message = delivery.message
        with on_behalf_of(self._telemetry, message.correlation_id, message.cause):
            delivery.cause = message.cause = self._next_sequence()
            self._delivers(*fields)

    def _caller(self) -> Context:
        return self._telemetry.running.context

    def _next_sequence(self) -> int:
        telemetry = self._telemetry
        return telemetry.sequence if telemetry.enabled else NO_CAUSE
