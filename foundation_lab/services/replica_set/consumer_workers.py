"""The workers of a consumer as an autoscaler sees them: they take time to start, and go idle.

Source: "Scaling Deployments, StatefulSets & Custom Resources", "ScaledObject specification" and the
scaler "AWS SQS Queue", in the documentation of KEDA.
"""

from __future__ import annotations

import math
from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Final

from foundation_lab.distributions.distribution import as_distribution
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from foundation_lab.services.queue.consumer import Consumer
    from foundation_lab.units.quantities import Duration

POLLING_INTERVAL: Final = 30.0
"""KEDA's default ``pollingInterval``."""
COOLDOWN: Final = 300.0
"""KEDA's default ``cooldownPeriod``."""


def backlog(consumer: Consumer) -> float:
    """Return the messages that wait or are in flight; NaN while the queue is down.

    Without those in flight, a worker with a long job would look idle.
    """
    queue = consumer.queue
    return queue.waiting + queue.in_flight if queue.up else math.nan


class ConsumerWorkers:
    """Lets an autoscaler treat each unit of a consumer's concurrency as a replica.

    `Autoscaler` describes the options.
    """

    def __init__(
        self,
        consumer: Consumer,
        *,
        start_time: Duration | None,
        polling_interval: float | None,
        cooldown: float | None,
    ) -> None:
        self.polling_interval = POLLING_INTERVAL if polling_interval is None else polling_interval
        self._cooldown = COOLDOWN if cooldown is None else cooldown
        self._start_time = as_distribution(0.0 if start_time is None else start_time, "start_time")
        self._consumer, self._sim = consumer, consumer.sim
        self._start_times = self._sim.stream(f"consumer.{consumer.name}.start_time")
        self._starting: Counter[float] = Counter()  # by the time at which they are ready
        self._active_at = self._sim.now

    @property
    def up(self) -> bool:
        """Whether the consumer is up."""
        return self._consumer.up

    @property
    def ready(self) -> int:
        """Number of workers that take messages."""
        return self._consumer.concurrency

    @property
    def desired(self) -> int:
        """Number of workers that are ready or starting."""
        return self.ready + self._starting.total()

    def poll(self, metric: float, minimum: int) -> int:
        """Note whether there is work, and return the number of workers to have as a result.

        This decides only between no workers and some. With a minimum, there are always some.
        """
        if metric > 0 or minimum:
            self._active_at = self._sim.now
            return self.desired or max(minimum, 1)
        has_cooled = reached(self._active_at + self._cooldown, self._sim.now)
        return 0 if metric <= 0 and has_cooled else self.desired  # NaN is no sign of idleness

    def scale(self, workers: int, _reason: str) -> None:
        """Start or stop workers. The first to stop are the newest of those still starting."""
        for _ in range(workers - self.desired):
            ready_at = self._sim.now + self._start_time.sample(self._start_times)
            if ready_at not in self._starting:
                self._sim.call_at(ready_at, partial(self._admit, ready_at))
            self._starting[ready_at] += 1
        still_wanted = max(workers - self.ready, 0)
        self._starting = Counter(list(self._starting.elements())[:still_wanted])
        self._consumer.resize(min(workers, self.ready))

    def _admit(self, ready_at: float) -> None:
        self._consumer.resize(self.ready + self._starting.pop(ready_at, 0))
