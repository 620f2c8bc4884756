"""The message store of a queue: waiting, delayed and in-flight messages, and the capacity."""

from __future__ import annotations

import math
from dataclasses import KW_ONLY, dataclass, field
from functools import partial
from heapq import heappop, heappush
from itertools import count
from typing import TYPE_CHECKING, Any

from foundation_lab.services.queue.ordering import Ordering, ticket_of
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.resources.fair import Backlogs, Fair
from foundation_lab.simulation.resources.slots import Slots
from foundation_lab.simulation.resources.usage_log import UsageLog
from foundation_lab.telemetry.resource_facts import WITHDRAWN

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.services.queue.message import QueueMessage
    from foundation_lab.services.queue.ordering import Candidate
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.resources.disciplines import QueueDiscipline


@dataclass(eq=False, slots=True)
class MessageStore:
    """Stores messages, and runs the timers for their delays and expiry.

    Attributes:
        capacity: Maximum number of waiting and delayed messages; unlimited if ``None``.
        discipline: The order of delivery; first in, first out if ``None``.
        overflow: The queue's overflow policy.
        on_due: Called after the delay of a message has ended.
        on_expiry: Called with each message that expires while it is not in flight.
        on_removal: Called after a message was removed.
        ready: The waiting messages.
        room: One slot for each waiting or delayed message; ``None`` without a `capacity`.
        usage: The log of the queue and its consumers.
        delayed: Number of delayed messages.
        in_flight: Number of messages in flight.

    Raises:
        ValueError: `capacity` is not a whole number from 1.
    """

    sim: Simulation
    name: str
    capacity: int | None
    _: KW_ONLY
    discipline: QueueDiscipline | None = None
    overflow: str = "reject"
    on_due: Callable[[], object]
    on_expiry: Callable[[QueueMessage], object]
    on_removal: Callable[[], object]
    ready: ReadyMessages = field(init=False)
    room: Slots | None = field(init=False, default=None)
    usage: UsageLog = field(init=False)
    delayed: int = field(init=False, default=0)
    in_flight: int = field(init=False, default=0)
    _kept: dict[int, QueueMessage] = field(init=False, default_factory=dict)
    _backlogs: Backlogs[QueueMessage] | None = field(init=False, default=None)

    def __post_init__(self) -> None:
        ordering = None
        if self.discipline is not None:
            ordering = Ordering(self.sim, self.name, self.discipline)
        self.ready = ReadyMessages(ordering)
        if self.capacity is not None:
            # Otherwise a flood would fill the queue, and keep other tenants out of it.
            fair = self.discipline if isinstance(self.discipline, Fair) else None
            blocked = fair if self.overflow == "block" else None
            self.room = Slots(
                self.sim, self.capacity, f"room in queue {self.name!r}", None, blocked
            )
            self.room._fair = None  # it sees too few messages to judge the names of tenants
            if fair is not None and self.overflow == "drop_oldest":
                self._backlogs = Backlogs(fair)
        self.usage = UsageLog(self.sim, "consumers", self.name, 0)

    def __len__(self) -> int:
        """Return the number of messages."""
        return len(self._kept)

    def messages(self) -> list[QueueMessage]:
        """Return all messages, the oldest first."""
        return list(self._kept.values())

    def oldest(self) -> QueueMessage:
        """Return the oldest message that is not in flight; if fair, of the largest backlog."""
        if self._backlogs is not None:
            return next(iter(self._backlogs.largest()))
        return next(m for m in self._kept.values() if m.state in {"waiting", "delayed"})

    def add(self, message: QueueMessage, delay: float) -> int:
        """Add a new message, for which the caller has taken a slot; return the number of all."""
        self._kept[message.number] = message
        if self._backlogs is not None:
            self._backlogs.add(message, ticket_of(message))
        if delay or message.expires_at < math.inf:
            self._enqueue(message, delay)
        else:
            message.available_at = message.published_at
            self.ready.put(message)
        return len(self._kept)

    def requeue(self, message: QueueMessage, delay: float) -> None:
        """Requeue a message that was taken out, even if the queue is full."""
        if self.room is not None:
            self.room.used += 1  # may exceed the capacity
        if self._backlogs is not None:
            self._backlogs.add(message, ticket_of(message))
        self._enqueue(message, delay)

    def stop_waiting(self, message: QueueMessage) -> None:
        """Cancel the timers and release the slot of a waiting or delayed message."""
        if message.expiry is not None:
            message.expiry.cancel()
            message.expiry = None
        if message.timer is not None:
            message.timer.cancel()
            message.timer = None
            self.delayed -= 1
        if self.room is not None:
            self.room.release()
            if self._backlogs is not None:
                self._backlogs.discard(message)

    def withdraw(self, message: QueueMessage) -> None:
        """Take out a message if it is waiting or delayed; it stays in the store."""
        if message.state == "waiting":
            self.usage.add(WITHDRAWN, message.available_at, self.sim.now)
        if message.state in {"waiting", "delayed"}:
            self.stop_waiting(message)
            self.ready.remove(message)

    def remove(self, message: QueueMessage) -> None:
        """Remove a message in any state from the store."""
        if message.state != "out":
            self.withdraw(message)
        self.ready.remove(message)
        del self._kept[message.number]
        self.on_removal()

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        kept = {"waiting": len(self.ready), "delayed": self.delayed, "in_flight": self.in_flight}
        states = [message.state for message in self._kept.values()]
        broken = [
            f"{number} messages are counted as {state}, {states.count(state)} are"
            for state, number in kept.items()
            if number != states.count(state)
        ]
        in_flight = [
            m.key for m in self._kept.values() if m.state == "in_flight" and m.key is not None
        ]
        broken += [
            f"two messages of key {key!r} are in flight"
            for key in in_flight
            if in_flight.count(key) > 1
        ]
        if self.room is not None:
            broken += self.room.violations()
            if self.room.used < kept["waiting"] + kept["delayed"]:
                broken.append(f"more messages than the {self.room.used} slots in use")
        return broken

    # -- private -------------------------------------------------------------------------------

    def _enqueue(self, message: QueueMessage, delay: float) -> None:
        now = self.sim.now
        if message.expires_at < math.inf:
            left = max(0.0, message.expires_at - now)
            message.expiry = Timer(self.sim, now + left, partial(self._expire, message))
        message.available_at = now + delay
        if delay > 0:
            message.state = "delayed"
            self.delayed += 1
            message.timer = Timer(self.sim, message.available_at, partial(self._due, message))
        else:
            self.ready.put(message)

    def _due(self, message: QueueMessage) -> None:
        self.delayed -= 1
        message.timer = None
        self.ready.put(message)
        self.on_due()

    def _expire(self, message: QueueMessage) -> None:
        message.expiry = None
        self.on_expiry(message)


# -- Order of delivery -----------------------------------------------------------------------------


class ReadyMessages:
    """The waiting messages in order of delivery.

    Messages with a larger importance are delivered first, those of an equal one first in, first
    out. Messages with the same key are delivered first in, first out whatever their importance, and
    only one of them at a time. A requeued message returns to its former position.

    Attributes:
        candidates: Heap of the messages that can be delivered, and of some that no longer wait.
            With a discipline, its `Ordering` stands in for the heap.
    """

    __slots__ = ("_key_queues", "_ordering", "_pop", "_push", "_ranks", "_waiting", "candidates")

    def __init__(self, ordering: Ordering | None = None) -> None:
        self._waiting = 0
        self._ranks = count(1)
        self._ordering = ordering
        self.candidates: Any = [] if ordering is None else ordering
        self._push: Callable[..., None] = heappush if ordering is None else Ordering.push
        self._pop: Callable[..., Candidate] = heappop if ordering is None else Ordering.pop
        self._key_queues: dict[str, KeyQueue] = {}

    def __len__(self) -> int:
        """Return the number of waiting messages."""
        return self._waiting

    def has_deliverable(self) -> bool:
        """Return whether a message can be delivered."""
        return any(message.state == "waiting" for _, _, message in self.candidates)

    def put(self, message: QueueMessage) -> None:
        """Add a new message, or return one that was taken out."""
        if message.rank == 0:
            message.rank = next(self._ranks)
        message.state = "waiting"
        self._waiting += 1
        if message.key is None:
            self._push(self.candidates, (-message.importance, message.rank, message))
            return
        key_queue = self._key_queues.get(message.key)
        if key_queue is None:
            key_queue = self._key_queues[message.key] = KeyQueue()
        heappush(key_queue.messages, (message.rank, message))
        if key_queue.in_flight is message:
            key_queue.in_flight = None
        self._offer_candidate(key_queue)

    def take(self) -> QueueMessage | None:
        """Remove and return the next message, or ``None`` if none can be delivered."""
        while self.candidates:
            message = self._pop(self.candidates)[2]
            if message.state != "waiting":
                continue
            self._waiting -= 1
            if message.key is not None:
                key_queue = self._key_queues[message.key]
                heappop(key_queue.messages)
                key_queue.in_flight, key_queue.candidate = message, None
            message.state = "out"
            return message
        return None

    def remove(self, message: QueueMessage) -> None:
        """Remove a message, whether it is waiting, taken out, or delayed before its return."""
        if message.state == "waiting":
            self._waiting -= 1
            if self._ordering is not None:
                self._ordering.discard(message)
        message.state = "done"
        if message.key is None:
            return
        key_queue = self._key_queues.get(message.key)
        if key_queue is None:  # the message was delayed and never added
            return
        if key_queue.in_flight is message:
            key_queue.in_flight = None
        if key_queue.candidate is message:
            key_queue.candidate = None
        self._offer_candidate(key_queue)
        if key_queue.in_flight is None and key_queue.candidate is None:
            del self._key_queues[message.key]

    def _offer_candidate(self, key_queue: KeyQueue) -> None:
        """Make the first message of a key available, unless another one is taken out."""
        if key_queue.in_flight is not None or key_queue.candidate is not None:
            return
        messages = key_queue.messages
        while messages and messages[0][1].state != "waiting":
            heappop(messages)
        if messages:
            rank, message = messages[0]
            key_queue.candidate = message
            self._push(self.candidates, (-message.importance, rank, message))


class KeyQueue:
    """The messages with the same key.

    Attributes:
        messages: Heap of the waiting messages; may contain some that no longer wait.
        candidate: The first message, if it can be delivered.
        in_flight: The message that is taken out, or delayed before its return.
    """

    def __init__(self) -> None:
        self.messages: list[tuple[int, QueueMessage]] = []
        self.candidate: QueueMessage | None = None
        self.in_flight: QueueMessage | None = None
