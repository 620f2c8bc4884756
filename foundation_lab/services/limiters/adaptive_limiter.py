"""Adaptive limiter: a bulkhead that adapts its number of slots to the latency of calls.

The algorithms that compute the limit are in limits.py. The limiter follows the ``SimpleLimiter`` of
Netflix's concurrency-limits, with an optional wait as in its ``BlockingLimiter``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar, Final

from foundation_lab.errors import LimitReached
from foundation_lab.services.limiters.bulkhead import CallLimiter
from foundation_lab.services.limiters.limits import VegasLimit
from foundation_lab.services.policy import Classifier, classifier
from foundation_lab.simulation.arguments import a_function, with_method
from foundation_lab.simulation.calls.invocation import invoke
from foundation_lab.simulation.open_work import stating_call
from foundation_lab.simulation.resources.slots import Slots
from foundation_lab.simulation.resources.usage_log import UsageLog
from foundation_lab.telemetry import events
from foundation_lab.units.quantities import Seconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.errors import Rejected
    from foundation_lab.services.limiters.limits import ConcurrencyLimit
    from foundation_lab.simulation.engine import Simulation

_DROPS: Final = ("timeout", "rejected")
"""Outcomes that count as drops by default."""


class AdaptiveLimiter(CallLimiter):
    """A concurrency limiter that adapts its limit to latency, rejections and timeouts.

    - Each successful call produces a sample, which consists of its latency and the number of calls
      in flight when it started, including itself. Timeouts and rejections produce samples marked as
      dropped.
    - Other failures, interrupts and zero-duration calls are not sampled.
    - The limit grows only if at least half of its slots were in use when the sampled call began.
    - Algorithms track a fractional limit, which the limiter rounds down to a minimum of 1.
    - If the limit falls below the number of calls in flight, those calls still complete.
    - When the limiter goes down, waiting calls raise `ServiceDown`. In-flight calls continue but
      are not sampled.

    Waiting calls are served in order of arrival, whereas Netflix's ``BlockingLimiter`` lets them
    compete.

    Args:
        sim: The simulation.
        name: Name of the limiter, recorded as `service_id` in its events.
        limit: Algorithm that adapts the limit. In Python, pass a factory such as `VegasLimit` or
            ``lambda: WindowedLimit(Gradient2Limit())``, which is called again on each restart.
        max_wait: Maximum time in seconds to wait for a slot, in FIFO order. Use 0 to reject calls
            immediately when no slot is free, or null (``None``) to wait indefinitely. The wait does
            not count as latency.
        drop_on: Errors, including their subclasses, that count as drops, which the algorithm treats
            as a sign of overload. Defaults to rejections and timeouts, including outer timeouts. In
            Python, pass exception types or a predicate that takes the exception.

    Examples:
        >>> from foundation_lab import AdaptiveLimiter, Backend, Simulation, VegasLimit, Workload
        >>> from foundation_lab import constant_rate
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=0.5, concurrency=10)  # capacity: 20 requests/s
        >>> limiter = AdaptiveLimiter(sim, "db", lambda: VegasLimit(5))
        >>> web = Workload(sim, "web", constant_rate(40), lambda: limiter.call(db.request))
        >>> sim.run(until=10)
        >>> limiter.limit  # the backend's 10 slots plus a short queue
        13
    """

    kind: ClassVar[str] = "adaptive_limiter"
    _traits = ("holds", "limits", "refuses")
    _runs_in_caller: ClassVar[bool] = True
    refusal: ClassVar[type[Rejected]] = LimitReached
    Permitted = events.adaptive_limit.Permitted
    Rejected = events.adaptive_limit.Rejected
    Finished = events.adaptive_limit.Finished
    Changed = events.adaptive_limit.Changed

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        limit: Callable[[], ConcurrencyLimit] = VegasLimit,
        *,
        max_wait: Seconds | None = 0.0,
        drop_on: Classifier | None = None,
    ) -> None:
        self.max_wait = max_wait
        self._is_drop = classifier(
            "drop_on", drop_on, default=lambda error: sim.outcome_of(error) in _DROPS
        )
        remedy = "Pass a factory function, such as lambda: VegasLimit(5)."
        self._make = a_function("limit", limit, remedy)
        self._limit = with_method("limit()", limit(), "sample", remedy)
        self._slots = Slots(sim, max(1, self._limit.limit), f"a slot of adaptive limiter {name!r}")
        self._running, self._starts = 0, []
        self._usage = UsageLog(sim, "adaptive_limiter", name, self._slots.capacity)
        self._stream = sim.stream(f"adaptive_limiter.{name}")
        super().__init__(sim, name)
        self._permits = sim.telemetry.emitting(events.adaptive_limit.Permitted)

    @stating_call("arrival", "began")
    def call(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Wait for a slot and call `fn` (``yield from``).

        Returns:
            The result of `fn`.

        Raises:
            LimitReached: No slot became free in time.
            ServiceDown: The limiter was down, or went down while the call waited.
        """
        sim, slots = self.sim, self._slots
        if not self.up:
            self._rejected("down", 0.0)
            self.require_up()
        waiter = None
        if self.max_wait != 0:
            waiter = slots.claim()
        elif not slots.try_acquire():
            self._rejected("limit", 0.0)
            raise self._full()
        wait = 0.0
        if waiter is not None:
            arrival = sim.now
            yield from self._wait(waiter)
            wait = sim.now - arrival
        began, life, in_flight, dropped = sim.now, self.restart_count, slots.used, None
        self._running += 1
        self._starts.append(began)
        with self.ending_with(events.adaptive_limit.Finished):
            try:
                self._permits(self.name, wait, in_flight, slots.capacity)
                result = yield from invoke(fn)
                dropped = False
            except BaseException as error:
                dropped = True if self._is_drop(error) else None
                raise
            finally:
                self._running -= 1
                self._starts.remove(began)
                try:
                    if dropped is not None and self.up and life == self.restart_count:
                        self._learn(sim.now - began, in_flight, dropped=dropped)
                finally:
                    slots.release()
        return result

    @property
    def limit(self) -> int:
        """Current maximum number of concurrent calls."""
        return self._slots.capacity

    @property
    def algorithm(self) -> ConcurrencyLimit:
        """The algorithm that adapts the limit, with its state."""
        return self._limit

    @property
    def status(self) -> str:
        """Slots in use and limit, such as ``3 of 20``, or ``down``."""
        return f"{self.in_use} of {self.limit}" if self.up else "down"

    def metrics(self) -> dict[str, float]:
        """Return the metrics for health checks."""
        return {"limit": self.limit, **super().metrics()}

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = super().violations()
        if self.limit != max(1, self._limit.limit):
            broken.append(f"{self.limit} slots, although the limit is {self._limit.limit}")
        return broken

    def on_restart(self) -> None:
        """Create a new limit; calls in progress still use slots, but give no samples."""
        self._limit = self._make()
        self._resize(max(1, self._limit.limit))

    # -- private -------------------------------------------------------------------------------

    def _learn(self, rtt: float, in_flight: int, *, dropped: bool) -> None:
        if rtt <= 0:
            return
        before = self.limit
        self._limit.sample(self.sim.now, rtt, in_flight, self._stream, dropped=dropped)
        limit = max(1, self._limit.limit)
        if limit != before:
            self._resize(limit)
            self._emit(events.adaptive_limit.Changed(self.name, limit, before, rtt))

    def _rejected(self, reason: str, wait: float) -> None:
        self._emit(events.adaptive_limit.Rejected(self.name, reason, wait, self.limit))

    def _full(self) -> LimitReached:
        message = f"adaptive limiter {self.name!r} allows {self.limit} calls in flight now"
        if self.max_wait:
            message += f"; no slot became free within {self.max_wait:g} s"
        return LimitReached(message)
