"""Bulkhead: limits concurrent calls, so that one use of a resource cannot exhaust it for others."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Any, ClassVar

from foundation_lab.errors import BulkheadFull, ServiceDown
from foundation_lab.faults import CapacityLoss, Impairments
from foundation_lab.services.service import Health, Service
from foundation_lab.simulation.calls.invocation import invoke
from foundation_lab.simulation.component import Held
from foundation_lab.simulation.open_work import stating_call
from foundation_lab.simulation.resources.slots import Slots
from foundation_lab.simulation.resources.usage_log import UsageLog
from foundation_lab.telemetry import events
from foundation_lab.telemetry.resource_facts import WITHDRAWN, ResourceFacts
from foundation_lab.units.quantities import Seconds, Whole, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.errors import Rejected
    from foundation_lab.faults import Fault
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.resources.slots import Waiter


class SlotService(Service):
    """Base class of services whose calls need one of the `_slots`, and count in `_running`."""

    _slots: Slots
    _running: int
    _starts: list[float]  # of the running calls
    _usage: UsageLog

    @property
    def in_use(self) -> int:
        """Number of slots in use; may exceed the limit after the limit was reduced."""
        return self._slots.used

    @property
    def waiting(self) -> int:
        """Number of calls that wait for a slot."""
        return self._slots.waiting

    def metrics(self) -> dict[str, float]:
        """Return the metrics for health checks."""
        return {"in_use": self.in_use, "waiting": self.waiting}

    def on_exit(self, reason: str) -> None:
        """Fail waiting calls with `ServiceDown`; running calls continue and keep their slots."""
        message = f"{self.kind.replace('_', ' ')} {self.name!r} went down ({reason})"
        self._slots.fail_all(lambda: ServiceDown(message))

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = self._slots.violations()
        if not 0 <= self._running <= self.in_use:
            broken.append(f"{self._running} calls run in {self.in_use} slots")
        return broken

    def _resize(self, capacity: int) -> None:
        self._slots.resize(capacity)
        self._usage.resize(capacity)

    def _resource_facts(self) -> list[ResourceFacts]:
        return [self._usage.facts(waiting=self._slots.arrivals(), holding=self._starts)]


class CallLimiter(SlotService, ABC):
    """Base class of services whose calls wait for a slot for up to `max_wait` seconds."""

    refusal: ClassVar[type[Rejected]]
    """The exception that a call raises if no slot became free in time."""

    max_wait: float | None

    def health(self) -> Health:
        """Return unhealthy if the service is down, degraded if all slots are in use."""
        if not self.up:
            return Health.UNHEALTHY
        return Health.DEGRADED if self._slots.free <= 0 else Health.HEALTHY

    def held(self) -> list[Held]:
        """Return one entry per slot in use."""
        return [Held(self._slots.description, None)] * self.in_use

    # -- private -------------------------------------------------------------------------------

    def _wait(self, waiter: Waiter) -> Generator[Any, Any, None]:
        arrival, incarnation = self.sim.now, self.restart_count
        try:
            yield from self._slots.wait(waiter, self.max_wait, self._full)
        except ServiceDown:
            # A `ServiceDown` of another service may also be thrown into the waiting process.
            if not self.up or self.restart_count != incarnation:
                self._rejected("down", self.sim.now - arrival)
            else:
                self._usage.add(WITHDRAWN, arrival, self.sim.now)
            raise
        except self.refusal:
            self._rejected("timeout", self.sim.now - arrival)
            raise
        except BaseException:  # no event says that the caller gave up
            self._usage.add(WITHDRAWN, arrival, self.sim.now)
            raise

    @abstractmethod
    def _rejected(self, reason: str, wait: float) -> None:
        """Emit the event of a rejected call."""

    @abstractmethod
    def _full(self) -> Rejected:
        """Return the exception for a call that gets no slot."""


class Bulkhead(CallLimiter):
    """A bulkhead, which limits the number of concurrent calls.

    New calls never overtake waiting ones. When the bulkhead goes down, waiting calls raise
    `ServiceDown`, while in-flight calls continue and keep their slots, even across a restart. The
    bulkhead reports itself as degraded while all slots are in use. It draws no random numbers.

    As in resilience4j's semaphore bulkhead, the default wait is 0, and waiting calls are served in
    order of arrival. `max_wait` corresponds to its ``maxWaitDuration``, and `max_concurrent` to its
    ``maxConcurrentCalls``, which defaults to 25.

    A call that is interrupted while it waits for a slot emits no event.

    Args:
        sim: The simulation.
        name: Name of the bulkhead, recorded as `service_id` in its events.
        max_concurrent: Maximum number of concurrent calls.
        max_wait: Maximum time in seconds to wait for a slot, in FIFO order. Use 0 to reject calls
            immediately when no slot is free, or null (``None``) to wait indefinitely.

    Examples:
        >>> from foundation_lab import Bulkhead, Simulation, Workload, timestamps
        >>> sim = Simulation(seed=1)
        >>> reports = Bulkhead(sim, "reports", max_concurrent=2, max_wait=4)
        >>> arrivals = timestamps([0] * 5)
        >>> web = Workload(sim, "web", arrivals, lambda: reports.call(lambda: sim.sleep(3)))
        >>> sim.run()
        >>> sim.recording.frame("request.finished").select("time", "outcome").rows()
        [(3.0, 'ok'), (3.0, 'ok'), (4.0, 'rejected'), (6.0, 'ok'), (6.0, 'ok')]
    """

    kind: ClassVar[str] = "bulkhead"
    _traits = ("holds", "limits", "refuses")
    _runs_in_caller: ClassVar[bool] = True
    refusal: ClassVar[type[Rejected]] = BulkheadFull
    Permitted = events.bulkhead.Permitted
    Rejected = events.bulkhead.Rejected
    Finished = events.bulkhead.Finished
    possible_faults: ClassVar[tuple[type[Fault], ...]] = (CapacityLoss,)

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        max_concurrent: Whole,
        max_wait: Seconds | None = 0.0,
    ) -> None:
        self._capacity = max_concurrent
        self.impairments = Impairments(self.possible_faults)
        self.max_wait = max_wait
        self._slots = Slots(sim, max_concurrent, f"a slot of bulkhead {name!r}")
        self._running, self._starts = 0, []
        self._usage = UsageLog(sim, "bulkhead", name, self._slots.capacity)
        super().__init__(sim, name)
        self._permits = sim.telemetry.emitting(events.bulkhead.Permitted)
        self._finishes = sim.telemetry.emitting(events.bulkhead.Finished)

    @stating_call("arrival", "began")
    def call(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Wait for a slot and call `fn` (``yield from``).

        Returns:
            The result of `fn`.

        Raises:
            BulkheadFull: No slot became free in time.
            ServiceDown: The bulkhead was down, or went down while the call waited.
        """
        sim, slots = self.sim, self._slots
        if not self.up:
            self._rejected("down", 0.0)
            self.require_up()
        waiter = None
        if self.max_wait != 0:
            waiter = slots.claim()
        elif not slots.try_acquire():
            self._rejected("full", 0.0)
            raise self._full()
        wait = 0.0
        if waiter is not None:
            arrival = sim.now
            yield from self._wait(waiter)
            wait = sim.now - arrival
        began, error = sim.now, None
        self._running += 1
        self._starts.append(began)
        try:
            self._permits(self.name, wait, slots.used)
            return (yield from invoke(fn))
        except BaseException as raised:
            error = raised
            raise
        finally:
            self._running -= 1
            self._starts.remove(began)
            slots.release()
            self._finishes(self.name, sim.outcome_of(error), sim.now - began)
            del error  # its traceback refers to this frame

    @property
    def max_concurrent(self) -> int:
        """Maximum number of concurrent calls; lower while a fault reduces the capacity."""
        return self._slots.capacity

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = self._slots.violations()
        if not 0 <= self._running <= self.in_use <= self._capacity:
            broken.append(f"{self._running} calls run in {self.in_use} slots of {self._capacity}")
        return broken

    def fault_changed(self) -> None:
        """Adjust the number of slots to the active faults."""
        self._resize(self.impairments.places(self._capacity))

    # -- private -------------------------------------------------------------------------------

    def _rejected(self, reason: str, wait: float) -> None:
        self._emit(events.bulkhead.Rejected(self.name, reason, wait))

    def _full(self) -> BulkheadFull:
        message = f"all {self.max_concurrent} slots of bulkhead {self.name!r} are in use"
        if self.max_wait:
            message += f"; none became free within {self.max_wait:g} s"
        return BulkheadFull(message)
