"""The publisher side of a queue: it accepts messages and applies the overflow policy."""

from __future__ import annotations

import math
from dataclasses import KW_ONLY, dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, NoReturn

from foundation_lab.errors import QueueFull, ServiceDown, ServiceError
from foundation_lab.simulation.arguments import length
from foundation_lab.simulation.invocation import error_name
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.services.queue.dead_letters import DeadLetterPolicy
    from foundation_lab.services.queue.message import Message, MessageEvents
    from foundation_lab.services.queue.message_store import MessageStore
    from foundation_lab.services.queue.queue import Queue
    from foundation_lab.telemetry.event import Event


OVERFLOWS = ("reject", "block", "drop_oldest")


@dataclass(eq=False)
class PublisherSide:
    """The publisher side of a queue; `on_published` delivers each accepted message.

    Attributes:
        published: Number of messages accepted so far.
    """

    queue: Queue
    store: MessageStore
    policy: DeadLetterPolicy
    message_events: MessageEvents
    _: KW_ONLY
    overflow: str
    on_published: Callable[[], object]

    def __post_init__(self) -> None:
        if self.overflow not in OVERFLOWS:
            raise ValueError(f"overflow={self.overflow!r}; use one of {', '.join(OVERFLOWS)}")
        self.published = 0
        self._sim = self.queue.sim
        self._room = self.store.room

    @property
    def full(self) -> bool:
        """Whether the queue has reached its capacity."""
        return self._room is not None and self._room.free <= 0

    @property
    def takes_more(self) -> bool:
        """Whether a new message has room, or older ones would be removed for it."""
        return self.overflow == "drop_oldest" or not self.full

    def publish(
        self, message: Message, delay: float, ttl: float | None
    ) -> Generator[Any, Any, Message]:
        """Accept a message (``yield from``); with ``overflow="block"``, wait for room first."""
        delay, ttl = _times(delay, ttl)
        arrival = self._sim.now
        try:
            if not self._reserve_capacity(self.message_events.without_message):
                if self._room is None or self.overflow != "block":
                    self._reject_full()
                if (waiter := self._room.claim()) is not None:
                    yield from self._room.wait(waiter, on_wait=self.message_events.flush)
                    waiter.has_left = True  # the message keeps the slot, even if the caller leaves
        except BaseException as error:
            self._refused(error, self._sim.now - arrival)
            raise
        return self._publish(message, delay, ttl, self._sim.now - arrival)

    def offer(self, message: Message, delay: float, ttl: float | None) -> Message:
        """Accept a message without waiting, or raise `QueueFull`."""
        delay, ttl = _times(delay, ttl)
        try:
            if not self._reserve_capacity(self.message_events.without_message):
                self._reject_full()
        except ServiceError as error:
            self._refused(error, 0.0)
            raise
        return self._publish(message, delay, ttl, 0.0)

    def take_letter(self, letter: Message) -> None:
        """Accept a dead letter; the caller emits the events."""
        self._reserve_capacity(partial(self.message_events.of_queue, letter))
        self._take(letter, 0.0, None, 0.0, self.message_events.of_queue)

    def fail_waiting(self, why: str) -> None:
        """Raise `ServiceDown` in all blocked publishers."""
        message = f"queue {self.queue.name!r} {why}"
        if self._room is not None:
            self._room.fail_all(lambda: ServiceDown(message))

    # -- private -------------------------------------------------------------------------------

    def _reserve_capacity(self, emit: Callable[[Event], object]) -> bool:
        """Reserve room for a message, removing older ones if necessary; return whether it worked.

        If the queue is full, `emit` gets the event.
        """
        queue, room = self.queue, self._room
        queue.require_up()
        if queue.stopping:
            raise ServiceDown(f"queue {queue.name!r} is stopping")
        if room is None or room.try_acquire():
            return True
        emit(events.queue.Full(queue.name, self.overflow, room.capacity))
        if self.overflow != "drop_oldest":
            return False
        while not room.try_acquire():
            self.policy.dead_letter(self.store.oldest(), "maxlen")
        return True

    def _reject_full(self) -> NoReturn:
        queue = self.queue
        raise QueueFull(f"queue {queue.name!r} is full ({queue.capacity} messages)")

    def _refused(self, error: BaseException, waited: float) -> None:
        outcome = self._sim.outcome_of(error)
        refused = events.queue.Refused(self.queue.name, outcome, error_name(error), waited)
        self.message_events.without_message(refused)
        self.message_events.flush()

    def _publish(self, message: Message, delay: float, ttl: float | None, waited: float) -> Message:
        message.correlation_id = self._sim.telemetry.running.context.correlation_id
        self._take(message, delay, ttl, waited, self.message_events.by_caller)
        self.message_events.flush()
        return message

    def _take(
        self,
        message: Message,
        delay: float,
        ttl: float | None,
        waited: float,
        emit: Callable[[Message, Event], object],
    ) -> None:
        """Store a message, for which room is reserved, and deliver it if possible."""
        queue, now = self.queue, self._sim.now
        self.published += 1
        message.number = self.published
        message.message_id = f"{queue.name}-{self.published}"
        message.published_at = message.available_at = now
        lives = min((t for t in (ttl, queue.ttl) if t is not None), default=math.inf)
        message.expires_at = now + lives
        self.store.add(message, delay)
        published, name = events.queue.Published, message.message_id
        kept = len(self.store)
        emit(message, published(queue.name, name, message.key, delay, waited, kept))
        self.on_published()


def _times(delay: float, ttl: float | None) -> tuple[float, float | None]:
    return length("delay", delay, zero=True), None if ttl is None else length("ttl", ttl)
