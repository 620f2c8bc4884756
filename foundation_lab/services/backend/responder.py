"""What backends, servers and event loops have in common."""

from __future__ import annotations

from abc import abstractmethod
from typing import TYPE_CHECKING

from foundation_lab.errors import QueueFull, ServiceDown
from foundation_lab.services.service import Health, Service
from foundation_lab.simulation.component import Held
from foundation_lab.simulation.resources.usage_log import UsageLog

if TYPE_CHECKING:
    from collections.abc import Collection

    from foundation_lab.errors import ServiceError
    from foundation_lab.faults import Impairments
    from foundation_lab.services.timeout import AbandonedWork
    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.simulation.resources.slots import Slots


class Responder(Service):
    """Base class of services that answer requests: their slots and their availability."""

    impairments: Impairments
    _slots: Slots
    _usage: UsageLog

    @property
    def concurrency(self) -> int:
        """Maximum number of requests served, or of computations run, at the same time."""
        return self._slots.capacity

    @property
    def serving(self) -> int:
        """Number of slots in use."""
        return self._slots.used

    @property
    def waiting(self) -> int:
        """Number of requests that wait for a slot."""
        return self._slots.waiting

    @property
    def available(self) -> bool:
        """Whether the service accepts requests: it is up and not in an outage."""
        return self.up and not self.impairments.down

    @property
    def status(self) -> str:
        """``up``, ``impaired`` or ``down``."""
        if not self.available:
            return "down"
        return "impaired" if self.impairments else "up"

    def health(self) -> Health:
        """Return unhealthy if down, degraded if a fault is active or requests are queued."""
        if not self.available:
            return Health.UNHEALTHY
        busy = self._slots.free <= 0 and self.waiting > 0
        return Health.DEGRADED if self.impairments or busy else Health.HEALTHY

    def metrics(self) -> dict[str, float]:
        """Return the metrics of a health check."""
        return {"serving": self.serving, "waiting": self.waiting}

    def on_exit(self, reason: str) -> None:
        """Fail all requests in service and in the queue with `ServiceDown`."""
        self._note_capacity()
        self._drop_work(f"went down ({reason})")

    def on_restart(self) -> None:
        """Offer the slots again."""
        self._note_capacity()

    def _note_capacity(self) -> None:
        self._usage.resize(self._usable_slots() if self.up else 0)

    def _usable_slots(self) -> float:
        return self._slots.capacity

    @abstractmethod
    def _drop_work(self, why: str) -> None:
        """Fail all requests with `ServiceDown`."""


class QueueingResponder(Responder):
    """Base class of responders whose requests queue for a slot and can outlive their callers."""

    queue_limit: int | None
    _abandoned_work: AbandonedWork

    @property
    def ghosts(self) -> int:
        """Number of abandoned requests that are still in the service."""
        return len(self._abandoned_work)

    def held(self) -> list[Held]:
        """Return the slots in use, each with the process that holds it."""
        return [Held(self._slots.description, process) for process in self._holders()]

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = self._slots.violations()
        if self.serving < len(self._holders()):
            broken.append(f"{len(self._holders())} requests run in {self.serving} slots")
        return broken + self._abandoned_work.violations()

    def _refusal(self, priority: int = 0, deadline: float | None = None) -> ServiceError | None:
        """Return the error for a request that arrives now, if it cannot even queue."""
        if not self.available:
            return ServiceDown(f"{self.kind} {self.name!r} is down")
        limit = self.queue_limit
        is_full = limit is not None and self._slots.free <= 0 and self.waiting >= limit
        if is_full and not self._slots._make_room(priority, deadline):
            return QueueFull(f"the queue of {self.kind} {self.name!r} is full ({limit})")
        return None

    @abstractmethod
    def _holders(self) -> Collection[Process]:
        """Return the process of each request that holds a slot."""
