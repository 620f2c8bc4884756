"""Load shedder: limits concurrent calls, and sheds calls that cannot be served in time."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, ClassVar

from foundation_lab.errors import LoadShed, ServiceDown
from foundation_lab.services.limiters.bulkhead import SlotService
from foundation_lab.services.service import Health
from foundation_lab.simulation.calls.invocation import invoke
from foundation_lab.simulation.open_work import stating_call
from foundation_lab.simulation.resources.slots import Slots
from foundation_lab.simulation.resources.usage_log import UsageLog
from foundation_lab.telemetry import events
from foundation_lab.units.quantities import Seconds, Whole, WholeOrZero, converts_arguments, whole

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Mapping

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.resources.disciplines import QueueDiscipline, Ticket
    from foundation_lab.simulation.resources.slots import Waiter


def refusal(
    priority: int, waiting: int, max_waiting: int | None, thresholds: Mapping[int, int]
) -> str | None:
    """Return why a call may not join a queue of `waiting` calls; ``None`` if it may.

    Examples:
        >>> [refusal(p, 5, max_waiting=10, thresholds={1: 5}) for p in (0, 1, 2)]
        [None, 'priority', 'priority']
    """
    if max_waiting is not None and waiting >= max_waiting:
        return "full"
    least = min((n for which, n in thresholds.items() if priority >= which), default=math.inf)
    return "priority" if waiting >= least else None


class LoadShedder(SlotService):
    """Limits the number of concurrent calls, and sheds calls that cannot be served in time.

    Each arriving call goes through these checks in order. The first that applies becomes the
    `reason` for the rejection:

    1. ``down``: the shedder is down, and the call raises `ServiceDown`. The checks below raise
       `LoadShed` instead.
    2. ``full``: no slot is free, and `max_waiting` calls are already waiting.
    3. ``priority``: no slot is free, and the queue has reached the threshold for the call's
       priority.
    4. ``deadline``: the discipline rejects the call.

    With ``max_waiting=0``, calls never wait. When the shedder goes down, in-flight calls continue
    and release their slots as usual. The shedder draws no random numbers.

    The events account for every call: each one was admitted, rejected on arrival, dropped from the
    queue (``expired``) or abandoned, or is still waiting.

    Netflix's prioritized load shedding is based on utilisation, whereas this shedder uses queue
    length.

    Args:
        sim: The simulation.
        name: Name of the load shedder, recorded as `service_id` in its events.
        max_concurrent: Maximum number of concurrent calls.
        max_waiting: Maximum queue length, beyond which calls are rejected. Unlimited by default.
        discipline: Queue discipline, which sets the order of service and which calls are dropped.
            Defaults to FIFO.
        thresholds: Maps each priority to the queue length at which new calls with that priority, or
            a less urgent one, are rejected.

    Examples:
        >>> from foundation_lab import LoadShedder, Simulation, request
        >>> sim = Simulation(seed=1)
        >>> api = LoadShedder(sim, "api", max_concurrent=1, thresholds={2: 1})
        >>> def client(level):
        ...     return request(sim, "web", lambda: api.call(lambda: sim.sleep(9), priority=level))
        >>> clients = [sim.process(client(level)) for level in (0, 2, 2, 1)]
        >>> sim.run()
        >>> [each.value for each in clients]  # priority 2 is rejected while a call is queued
        ['ok', 'ok', 'rejected', 'ok']
    """

    kind: ClassVar[str] = "load_shedder"
    _traits = ("holds", "limits", "refuses")
    _runs_in_caller: ClassVar[bool] = True
    Admitted = events.load_shed.Admitted
    Rejected = events.load_shed.Rejected
    Expired = events.load_shed.Expired
    Abandoned = events.load_shed.Abandoned
    Finished = events.load_shed.Finished

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        max_concurrent: Whole,
        max_waiting: WholeOrZero | None = None,
        discipline: QueueDiscipline | None = None,
        thresholds: Mapping[int, int] | None = None,
    ) -> None:
        self.max_waiting = max_waiting
        self.thresholds = dict(thresholds or {})
        for priority, number in self.thresholds.items():
            whole(f"thresholds[{priority}]", number, 0)
        self._slots = Slots(
            sim, max_concurrent, f"a slot of load shedder {name!r}", discipline=discipline
        )
        self.discipline = None if discipline is None else self._slots.discipline
        self._running, self._starts = 0, []
        self._usage = UsageLog(sim, "load_shedder", name, self._slots.capacity)
        super().__init__(sim, name)
        self._admits = sim.telemetry.emitting(events.load_shed.Admitted)
        self._finishes = sim.telemetry.emitting(events.load_shed.Finished)

    @stating_call("arrival")
    def call(
        self, fn: Callable[[], Any], *, priority: int = 0, deadline: Seconds | None = None
    ) -> Generator[Any, Any, Any]:
        """Wait for a slot and call `fn` (``yield from``).

        Args:
            fn: Returns a generator, an event, or a plain value.
            priority: Smaller is more urgent.
            deadline: Virtual time after which the result is useless, for queue disciplines that use
                deadlines. A call in progress is not ended by its deadline.

        Returns:
            The result of `fn`.

        Raises:
            LoadShed: The call was rejected on arrival or removed from the queue.
            ServiceDown: The load shedder was down, or went down while the call waited.
        """
        sim, slots = self.sim, self._slots
        ticket = slots._ticket(priority, deadline)
        self._admit(ticket)
        arrival, waiter = sim.now, slots.claim(ticket)
        if waiter is not None:
            yield from self._wait(waiter)
        began, error = sim.now, None
        self._running += 1
        self._starts.append(began)
        try:
            self._admits(self.name, priority, began - arrival, slots.used)
            return (yield from invoke(fn))
        except BaseException as raised:
            error = raised
            raise
        finally:
            self._running -= 1
            self._starts.remove(began)
            slots.release()
            self._finishes(self.name, sim.outcome_of(error), priority, sim.now - began)
            del error  # its traceback refers to this frame

    @property
    def max_concurrent(self) -> int:
        """Maximum number of concurrent calls."""
        return self._slots.capacity

    @converts_arguments
    def resize(self, max_concurrent: int) -> None:
        """Change the maximum number of concurrent calls; calls in progress continue.

        Added slots serve the queue at once.
        """
        self._resize(whole("max_concurrent", max_concurrent))

    def health(self) -> Health:
        """Return unhealthy if the load shedder is down, degraded if calls wait."""
        if not self.up:
            return Health.UNHEALTHY
        return Health.DEGRADED if self.waiting else Health.HEALTHY

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = super().violations()
        if self.max_waiting is not None and self.waiting > self.max_waiting:
            broken.append(f"{self.waiting} calls wait, {self.max_waiting} allowed")
        return broken

    # -- private -------------------------------------------------------------------------------

    def _admit(self, ticket: Ticket) -> None:
        slots = self._slots
        reason = None
        if not self.up:
            reason = "down"
        elif slots.free <= 0:
            reason = refusal(ticket.priority, slots.waiting, self.max_waiting, self.thresholds)
            if reason == "full" and self._can_displace(ticket):
                reason = None
        if reason is None and self.discipline is not None:
            reason = self.discipline.refuses(ticket, self.sim.now)
        if reason is not None:
            self._emit(events.load_shed.Rejected(self.name, reason, ticket.priority, slots.waiting))
            self.require_up()
            message = f"load shedder {self.name!r} rejected a call ({reason})"
            raise LoadShed(message, reason)

    def _can_displace(self, ticket: Ticket) -> bool:
        """Let the discipline make room for a call, unless a threshold would reject it anyway."""
        if refusal(ticket.priority, self.waiting - 1, None, self.thresholds) is not None:
            return False
        return self._slots._make_room(ticket.priority, ticket.deadline)

    def _wait(self, waiter: Waiter) -> Generator[Any, Any, None]:
        sim, arrival, incarnation = self.sim, self.sim.now, self.restart_count
        priority = waiter.ticket.priority
        try:
            yield from self._slots.wait(waiter)
        except BaseException as error:
            waited = sim.now - arrival
            reason = None
            if isinstance(error, LoadShed) and waiter.has_failed:
                reason = error.reason
            elif isinstance(error, ServiceDown) and (
                not self.up or self.restart_count != incarnation
            ):
                reason = "down"
            if reason is None:
                self._emit(events.load_shed.Abandoned(self.name, priority, waited))
            else:
                self._emit(events.load_shed.Expired(self.name, reason, priority, waited))
            raise
