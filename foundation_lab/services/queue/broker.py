"""The broker: named queues that stop, crash and restart together."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.errors import UnknownName
from foundation_lab.services.queue.queue import Queue
from foundation_lab.services.service import Health, Service
from foundation_lab.simulation.kernel.waiting import Changes

if TYPE_CHECKING:
    from collections.abc import Generator

    from foundation_lab.services.queue.message import QueueMessage
    from foundation_lab.simulation.engine import Simulation


class Broker(Service):
    """A message broker, whose queues go down and restart with it.

    Args:
        sim: The simulation.
        name: Name of the broker.

    Examples:
        >>> from foundation_lab import Broker, Simulation
        >>> sim = Simulation(seed=1)
        >>> broker = Broker(sim, "rabbit")
        >>> orders = broker.queue("orders", capacity=100)
        >>> broker.kill()
        >>> orders.status
        'down'
    """

    kind: ClassVar[str] = "broker"

    @explains_keywords
    def __init__(self, sim: Simulation, name: str) -> None:
        self.queues: dict[str, Queue] = {}
        self._changes = Changes(sim)
        super().__init__(sim, name)

    def queue(self, name: str, **options: Any) -> Queue:
        """Create and return a queue of the broker; the options are those of `Queue`.

        Raises:
            ServiceDown: The broker is down.
            ValueError: A queue of this name exists.
        """
        self.require_up()
        queue = Queue(self.sim, name, **options)
        self.adopt(queue)
        return queue

    def adopt(self, queue: Queue) -> None:
        """Add an existing queue to the broker."""
        self.queues[queue.name] = queue
        queue.when_it_exits(lambda _reason: self._changes.notify())

    def publish(self, queue: str, body: Any, **options: Any) -> Generator[Any, Any, QueueMessage]:
        """Publish a message to a queue (``yield from``); options as for `Queue.publish`.

        Raises:
            UnknownName: The broker has no queue of this name.
            QueueFull: The queue is full and has ``overflow="reject"``.
            ServiceDown: The queue is down or stopping.
        """
        return self[queue].publish(body, **options)

    def __getitem__(self, name: str) -> Queue:
        """Return a queue by its name.

        Raises:
            UnknownName: The broker has no queue of this name.
        """
        if name not in self.queues:
            raise UnknownName.among("queue", name, self.queues)
        return self.queues[name]

    def health(self) -> Health:
        """Return unhealthy when the broker is down, degraded when any queue is not healthy."""
        if not self.up:
            return Health.UNHEALTHY
        good = all(queue.health() is Health.HEALTHY for queue in self.queues.values())
        return Health.HEALTHY if good else Health.DEGRADED

    def metrics(self) -> dict[str, float]:
        """Return the numbers that a health check reports."""
        return {f"{name}.depth": queue.depth for name, queue in self.queues.items()}

    def wind_down(self) -> Generator[Any, Any, object] | None:
        """Stop all queues and wait until they are down."""
        for queue in self.queues.values():
            queue.stop()
        what = f"the queues of broker {self.name} to stop"
        stopped = self._changes.until(lambda: not self._any_up(), what)
        return self._stop_after(stopped) if self._any_up() else super().wind_down()

    def on_exit(self, reason: str) -> None:
        """End all queues for the same reason."""
        for queue in self.queues.values():
            queue.kill(reason)

    def on_restart(self) -> None:
        """Restart the queues, with the messages that they kept."""
        for queue in self.queues.values():
            if not queue.up:
                queue.restart()

    # -- private -------------------------------------------------------------------------------

    def _any_up(self) -> bool:
        return any(queue.up for queue in self.queues.values())
