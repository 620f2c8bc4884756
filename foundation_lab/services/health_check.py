"""Health checks, with the thresholds and defaults of Kubernetes probes."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, Final

import msgspec

from foundation_lab.services.service import Health
from foundation_lab.units.quantities import (
    PositiveSeconds,
    Seconds,
    Whole,
    convert_fields,
    positive,
    whole,
)

GOOD: Final = (Health.HEALTHY, Health.DEGRADED)
"""Results that count as a success: a degraded target still serves requests."""

BADNESS: Final = {
    Health.HEALTHY: 0,
    Health.DEGRADED: 1,
    Health.UNKNOWN: 2,
    Health.UNHEALTHY: 3,
}
"""Rank of each status, from the best to the worst."""


class HealthCheck(msgspec.Struct, frozen=True, eq=False):
    """A health check for one target, with its schedule and thresholds.

    Healthy and degraded results count as successes. Unhealthy and unknown results, simulated
    failures and timeouts count as failures, and a check that times out is interrupted. Any other
    exception is treated as a bug and propagates.

    The thresholds apply only to becoming unhealthy and to recovering. While a target is healthy or
    degraded, each successful check updates its status immediately. The defaults match those of a
    Kubernetes ``Probe``.

    Attributes:
        check: Function that takes no arguments and returns a `Health`, its name, or a boolean
            (``True`` for healthy). A check that takes virtual time returns a generator or an event
            that produces such a result. Errors and timeouts count as unhealthy.
        interval: Seconds from the start of one check to the start of the next. Checks never
            overlap, so a slow check delays the next one.
        timeout: Maximum duration of a check in seconds, inclusive.
        initial_delay: Seconds before the first check.
        failure_threshold: Number of consecutive failures that make the target unhealthy.
        success_threshold: Number of consecutive successes that make the target healthy again.

    Examples:
        >>> from foundation_lab import HealthCheck, HealthMonitor, Simulation
        >>> sim = Simulation(seed=1)
        >>> monitor = HealthMonitor(sim, "monitor")
        >>> monitor.watch("disk", HealthCheck(lambda: False, interval=10, failure_threshold=3))
        >>> sim.run(until=60)
        >>> sim.recording.frame(HealthMonitor.StatusChanged).select("time", "to").rows()
        [(20.0, 'unhealthy')]
    """

    check: Callable[[], Any]
    interval: PositiveSeconds = 10.0
    timeout: PositiveSeconds = 1.0
    initial_delay: Seconds = 0.0
    failure_threshold: Whole = 3
    success_threshold: Whole = 1

    def __post_init__(self) -> None:
        """Raise `TypeError` unless `check` is callable, `ValueError` for a number out of range."""
        convert_fields(self)
        if not callable(self.check):
            raise TypeError(
                f"check={self.check!r} is invalid. Pass a function that takes no arguments."
            )
        positive("interval", self.interval)
        positive("timeout", self.timeout)
        positive("initial_delay", self.initial_delay, zero=True)
        whole("failure_threshold", self.failure_threshold)
        whole("success_threshold", self.success_threshold)


class Standing(msgspec.Struct):
    """The status of a target, derived from its check results.

    Attributes:
        failure_threshold: Number of consecutive failures that make the target unhealthy.
        success_threshold: Number of consecutive successes that make it healthy.
        status: The current status; unknown until a threshold is first reached.
        successes: Number of consecutive successes: results that were healthy or degraded.
        failures: Number of consecutive failures: all other results.
    """

    failure_threshold: int
    success_threshold: int
    status: Health = Health.UNKNOWN
    successes: int = 0
    failures: int = 0

    def observe(self, result: Health) -> Health:
        """Add a check result and return the new status.

        The thresholds apply only to becoming unhealthy and to recovering. Between healthy and
        degraded, the status changes with a single result.

        >>> standing = Standing(failure_threshold=2, success_threshold=2)
        >>> results = ["healthy", "healthy", "unhealthy", "degraded", "unhealthy", "unhealthy"]
        >>> [str(standing.observe(Health(result))) for result in results]
        ['unknown', 'healthy', 'healthy', 'degraded', 'degraded', 'unhealthy']
        """
        if result in GOOD:
            self.successes, self.failures = self.successes + 1, 0
            if self.status in GOOD or self.successes >= self.success_threshold:
                self.status = result
        else:
            self.successes, self.failures = 0, self.failures + 1
            if self.failures >= self.failure_threshold:
                self.status = Health.UNHEALTHY
        return self.status

    @property
    def in_a_row(self) -> int:
        """Number of consecutive successes or failures, up to the last result."""
        return self.successes or self.failures

    def fail(self) -> None:
        """Set the status to unhealthy at once, because the target is known to be down."""
        self.status, self.successes, self.failures = Health.UNHEALTHY, 0, self.failure_threshold


def as_health(result: object) -> Health:
    """Return the result of a check as a `Health`.

    Raises:
        TypeError: The result is neither a `Health`, nor the name of one, nor a boolean.
        ValueError: There is no `Health` with this name.
    """
    if isinstance(result, bool):
        return Health.HEALTHY if result else Health.UNHEALTHY
    if isinstance(result, str):
        return Health(result)
    raise TypeError(
        f"A health check returned {result!r}. "
        "Return a Health value, a string such as 'healthy', or a bool."
    )


def overall(critical: Iterable[Health], others: Iterable[Health] = ()) -> Health:
    """Return the overall health: the worst of the critical parts.

    Other parts that are not healthy count as degraded. The order, from the best to the worst, is
    healthy, degraded, unknown, unhealthy. Without any parts, the result is healthy.

    >>> str(overall([Health.HEALTHY], [Health.UNHEALTHY]))
    'degraded'
    """
    parts = list(critical)
    parts += [Health.DEGRADED for part in others if part is not Health.HEALTHY]
    return max(parts, key=BADNESS.__getitem__, default=Health.HEALTHY)
