"""What a queue reports about itself: its counts, status, health and invariants."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.services.service import Health, Service

if TYPE_CHECKING:
    from foundation_lab.services.queue.dead_letters import DeadLetterPolicy
    from foundation_lab.services.queue.deliveries import Deliveries
    from foundation_lab.services.queue.message_store import MessageStore
    from foundation_lab.services.queue.publishers import PublisherSide


class QueueState(Service):
    """Base class of `Queue`, with the methods that only read its parts."""

    paused: bool
    redriven: int
    deliveries: Deliveries
    _store: MessageStore
    _policy: DeadLetterPolicy
    _publisher_side: PublisherSide

    @property
    def waiting(self) -> int:
        """Number of waiting messages, including those held back by another one with their key."""
        return len(self._store.ready)

    @property
    def delayed(self) -> int:
        """Number of messages whose delay has not ended."""
        return self._store.delayed

    @property
    def in_flight(self) -> int:
        """Number of messages delivered, but neither acknowledged nor returned."""
        return self._store.in_flight

    @property
    def published(self) -> int:
        """Number of messages accepted so far."""
        return self._publisher_side.published

    @property
    def acknowledged(self) -> int:
        """Number of messages acknowledged so far."""
        return self.deliveries.acknowledged

    @property
    def dead_lettered(self) -> int:
        """Number of messages moved to the queue `dead_letters` so far."""
        return self._policy.dead_lettered

    @property
    def dropped(self) -> int:
        """Number of messages lost in a crash, or dead letters that no queue accepted, so far."""
        return self._policy.dropped

    @property
    def depth(self) -> int:
        """Number of messages in the queue: waiting, delayed and in flight."""
        return len(self._store)

    @property
    def takes_more(self) -> bool:
        """Whether the queue would accept a new message without a wait."""
        return self.up and not self.stopping and self._publisher_side.takes_more

    @property
    def delivers(self) -> bool:
        """Whether messages are delivered: the queue is up, and neither paused nor stopping."""
        return self.up and not self.paused and not self.stopping

    @property
    def status(self) -> str:
        """The state: ``up``, ``paused`` or ``down``."""
        return "paused" if self.paused else super().status

    def health(self) -> Health:
        """Return unhealthy when down, degraded when paused or full."""
        if not self.up:
            return Health.UNHEALTHY
        return Health.DEGRADED if self.paused or self._publisher_side.full else Health.HEALTHY

    def metrics(self) -> dict[str, float]:
        """Return the numbers that a health check reports."""
        return {"waiting": self.waiting, "delayed": self.delayed, "in_flight": self.in_flight}

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = self._store.violations()
        ended = self.acknowledged + self.dead_lettered + self.dropped + self.redriven
        if self.published != ended + self.depth:
            broken.append(f"{self.published} published, {ended} ended, {self.depth} kept")
        return broken + self.deliveries.violations()
