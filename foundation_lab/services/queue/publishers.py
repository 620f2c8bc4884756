"""The publisher side of a queue: it accepts messages and applies the overflow policy."""

from __future__ import annotations

import math
from functools import partial
from typing import TYPE_CHECKING, Any, NoReturn

from foundation_lab.errors import QueueFull, ServiceDown
from foundation_lab.simulation.arguments import length
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.services.queue.dead_letters import DeadLetterPolicy
    from foundation_lab.services.queue.message import Message, MessageEvents
    from foundation_lab.services.queue.message_store import MessageStore
    from foundation_lab.services.queue.queue import Queue
    from foundation_lab.telemetry.event import Event


OVERFLOWS = ("reject", "block", "drop_oldest")


class PublisherSide:
    """The publisher side of a queue.

    Args:
        queue: The queue.
        store: The queue's message store, which limits the number of messages.
        policy: The dead-letter policy, for messages removed to make room.
        message_events: Collects the events.
        overflow: What happens when the queue is full: one of `OVERFLOWS`.
        on_published: Called after each accepted message, to deliver it.

    Attributes:
        published: Number of messages accepted so far.

    Raises:
        ValueError: `overflow` is not in `OVERFLOWS`.
    """

    def __init__(
        self,
        queue: Queue,
        store: MessageStore,
        policy: DeadLetterPolicy,
        message_events: MessageEvents,
        *,
        overflow: str,
        on_published: Callable[[], object],
    ) -> None:
        if overflow not in OVERFLOWS:
            message = f"overflow={overflow!r}; use one of {', '.join(OVERFLOWS)}"
            raise ValueError(message)
        self.published = 0
        self._queue = queue
        self._sim = queue.sim
        self._store = store
        self._room = store.room
        self._policy = policy
        self._events = message_events
        self._overflow = overflow
        self._on_published = on_published

    @property
    def full(self) -> bool:
        """Whether the queue has reached its capacity."""
        return self._room is not None and self._room.free <= 0

    @property
    def takes_more(self) -> bool:
        """Whether a new message has room, or older ones would be removed for it."""
        return self._overflow == "drop_oldest" or not self.full

    def publish(
        self, message: Message, delay: float, ttl: float | None
    ) -> Generator[Any, Any, Message]:
        """Accept a message (``yield from``); with ``overflow="block"``, wait for room first."""
        delay, ttl = _times(delay, ttl)
        arrival = self._sim.now
        if not self._reserve_capacity(self._events.without_message):
            if self._room is None or self._overflow != "block":
                self._reject_full()
            if (waiter := self._room.claim()) is not None:
                yield from self._room.wait(waiter, on_wait=self._events.flush)
                waiter.has_left = True  # the message keeps the slot, even if the call is abandoned
        return self._publish(message, delay, ttl, self._sim.now - arrival)

    def offer(self, message: Message, delay: float, ttl: float | None) -> Message:
        """Accept a message without waiting, or raise `QueueFull`."""
        delay, ttl = _times(delay, ttl)
        if not self._reserve_capacity(self._events.without_message):
            self._reject_full()
        return self._publish(message, delay, ttl, 0.0)

    def take_letter(self, letter: Message) -> None:
        """Accept a dead letter; the caller emits the events."""
        self._reserve_capacity(partial(self._events.of_queue, letter))
        self._take(letter, 0.0, None, 0.0, self._events.of_queue)

    def fail_waiting(self, why: str) -> None:
        """Raise `ServiceDown` in all blocked publishers."""
        message = f"queue {self._queue.name!r} {why}"
        if self._room is not None:
            self._room.fail_all(lambda: ServiceDown(message))

    # -- private -------------------------------------------------------------------------------

    def _reserve_capacity(self, emit: Callable[[Event], object]) -> bool:
        """Reserve room for a message, removing older ones if necessary; return whether it worked.

        Args:
            emit: Called with the event if the queue is full.

        Raises:
            ServiceDown: The queue is down or stopping.
        """
        queue, room = self._queue, self._room
        queue.require_up()
        if queue.stopping:
            message = f"queue {queue.name!r} is stopping"
            raise ServiceDown(message)
        if room is None or room.try_acquire():
            return True
        emit(events.queue.Full(queue.name, self._overflow, room.capacity))
        if self._overflow != "drop_oldest":
            return False
        while not room.try_acquire():
            self._policy.dead_letter(self._store.oldest(), "maxlen")
        return True

    def _reject_full(self) -> NoReturn:
        self._events.flush()
        queue = self._queue
        message = f"queue {queue.name!r} is full ({queue.capacity} messages)"
        raise QueueFull(message)

    def _publish(self, message: Message, delay: float, ttl: float | None, waited: float) -> Message:
        message.correlation_id = self._sim.telemetry.running.context.correlation_id
        self._take(message, delay, ttl, waited, self._events.by_caller)
        self._events.flush()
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
        queue, now = self._queue, self._sim.now
        self.published += 1
        message.number = self.published
        message.message_id = f"{queue.name}-{self.published}"
        message.published_at = message.available_at = now
        lives = min((t for t in (ttl, queue.ttl) if t is not None), default=math.inf)
        message.expires_at = now + lives
        self._store.add(message, delay)
        published, name = events.queue.Published, message.message_id
        kept = len(self._store)
        emit(message, published(queue.name, name, message.key, delay, waited, kept))
        self._on_published()


def _times(delay: float, ttl: float | None) -> tuple[float, float | None]:
    return length("delay", delay, zero=True), None if ttl is None else length("ttl", ttl)
