"""Slots: limited concurrency with a queue, by default first in, first out.

Backends, connection pools and resource managers use them. They are also the cheapest way to wait
for capacity in a model of your own.

`acquire` never loses a slot or grants one twice, even if a grant coincides with a timeout, an
interrupt or the end of the waiting process. Other queue disciplines are in `disciplines`, `fair`
and `shedding`.
"""

from __future__ import annotations

from numbers import Integral
from typing import TYPE_CHECKING, Any

from simpy.events import PENDING

from foundation_lab._core import accelerated
from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.errors import LoadShed, TimedOut
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.events import possible_delay
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import DescribedWait
from foundation_lab.simulation.kernel.withdrawal import withdraw
from foundation_lab.simulation.resources.disciplines import Fifo, Ticket, for_one_queue, ticket_for
from foundation_lab.telemetry.context import NO_ATTRIBUTES
from foundation_lab.units.quantities import Seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable, Mapping

    from foundation_lab.errors import ServiceError
    from foundation_lab.simulation.component import Owner
    from foundation_lab.simulation.environment import Environment
    from foundation_lab.simulation.resources.disciplines import QueueDiscipline
    from foundation_lab.simulation.resources.fair import Fair


class Waiter(DescribedWait):
    """A queued request, which is triggered as an event when it gets a slot."""

    __slots__ = ("arrived", "slots")

    slots: Slots
    arrived: float
    ticket = Ticket()
    since: float
    limit: float
    has_left = False
    place = 0  # the order of arrival; only messages have one, since only they return to a queue

    __init__ = object.__init__  # `Slots.claim` sets the attributes

    @property
    def env(self) -> Environment:  # type: ignore[override]
        """The simulation."""
        return self.slots._sim

    @property
    def has_failed(self) -> bool:
        """Whether the queue has ended the wait with an exception."""
        return not self._ok

    @property
    def description(self) -> str:  # type: ignore[override]
        """The slots that the request waits for, with the processes that hold them."""
        return self.slots.explain()


class Slot:
    """A slot taken by `Slots.acquire`, which `withdraw` can release."""

    def __init__(self, slots: Slots) -> None:
        self.slots = slots


class Slots:
    """A limited number of slots and a queue for them.

    A process that may be interrupted uses ``yield from slots.acquire()`` in place of `claim`, so
    that it leaves the queue.

    Args:
        sim: The simulation.
        capacity: Number of slots.
        description: Name of a slot in deadlock messages, such as ``a slot of backend 'db'``.
        holders: Returns the processes and tasks that hold slots, also for deadlock messages.
        discipline: The queue discipline; first in, first out by default.

    Examples:
        >>> from foundation_lab import Simulation, Slots
        >>> tills = Slots(sim := Simulation(), 1, "a till")
        >>> def customer():
        ...     if (turn := tills.claim()) is not None:
        ...         yield turn
        ...     yield 4.0
        ...     tills.release()
        >>> _ = sim.run(sim.process(customer()) & sim.process(customer()))
        >>> sim.now
        8.0
    """

    __slots__ = ("__dict__", "__weakref__", "_sim", "capacity", "discipline", "used", "waiting")

    @explains_keywords
    def __init__(
        self,
        sim: Environment,
        capacity: int,
        description: str = "one of several slots",
        holders: Callable[[], Iterable[Owner]] | None = None,
        discipline: QueueDiscipline | None = None,
    ) -> None:
        if isinstance(capacity, bool) or not isinstance(capacity, int | Integral) or capacity < 1:
            raise ValueError(
                f"capacity={capacity!r} is invalid for {description}. Expected an integer >= 1."
            )
        self.capacity = capacity
        self.used = 0
        self.waiting = 0
        self.description = description
        self._holders = holders
        self._sim = sim
        self._slot = Slot(self)
        self._fair: Fair | None = None  # it sets this when it is attached, even inside another
        if discipline is None:
            self.discipline: QueueDiscipline = Fifo()
        else:
            self.discipline = for_one_queue("discipline", discipline)
            self.claim = self._claim_with_attributes  # type: ignore[method-assign]
        self.discipline.attach(self)
        self._failure: Callable[[], ServiceError] | None = None

    @property
    def now(self) -> float:
        """The virtual time in seconds."""
        return self._sim.now

    @property
    def free(self) -> int:
        """Number of free slots; negative after the capacity was reduced below the number in use."""
        return self.capacity - self.used

    def try_acquire(self) -> bool:
        """Take a slot if one is free and no request is queued; return whether it was taken."""
        if self.used < self.capacity and not self.waiting:
            self.used += 1
            return True
        return False

    @accelerated(Waiter=Waiter, PENDING=PENDING)
    def claim(self, ticket: Ticket | None = None) -> Waiter | None:
        """Take a slot and return ``None``, or join the queue and return the event of the grant.

        A caller that may be interrupted passes the event to `wait`, which then leaves the queue.

        Args:
            ticket: Priority, deadline and size of the request, for the queue discipline.
        """
        if self.used < self.capacity and not self.waiting:
            self.used += 1
            return None
        waiter: Any = Waiter()
        waiter.slots = self
        waiter._waiter = None
        waiter._value = PENDING
        if ticket is not None:
            waiter.ticket = ticket
        self.discipline.append(waiter)
        self.waiting += 1
        return waiter  # type: ignore[no-any-return]

    def acquire(
        self,
        timeout: Seconds | None = None,
        on_timeout: Callable[[], ServiceError] | None = None,
        on_wait: Callable[[], object] | None = None,
        *,
        ticket: Ticket | None = None,
    ) -> Generator[Any, Any, Slot]:
        """Wait for a slot and take it (``yield from``); return it with `release`.

        Args:
            timeout: Maximum wait in seconds. A slot that becomes free at the very instant of the
                timeout is still granted.
            on_timeout: Returns the exception to raise on a timeout; `TimedOut` by default.
            on_wait: Called once if no slot is free, after the request has joined the queue.
            ticket: Priority, deadline and size of the request, for the queue discipline.

        Returns:
            The slot, which `withdraw` releases if the calling task is cancelled at this instant.

        Raises:
            ServiceError: No slot became free in time, or `fail_all` was called.
            SchedulingError: The timeout is negative or not a number.
        """
        waiter = self.claim(ticket)
        if waiter is not None:
            yield from self.wait(waiter, timeout, on_timeout, on_wait)
        return self._slot

    def wait(
        self,
        waiter: Waiter,
        timeout: float | None = None,
        on_timeout: Callable[[], ServiceError] | None = None,
        on_wait: Callable[[], object] | None = None,
    ) -> Generator[Any, Any, None]:
        """Wait for the event that `claim` returned (``yield from``); arguments as for `acquire`.

        Any exception during the wait removes the request from the queue.
        """
        before = self._failure
        waiter.arrived = self._sim.now
        timer = None
        try:
            if timeout is not None:
                timeout = possible_delay(timeout, self._sim.now)
                until = self._sim.now + timeout
                error = on_timeout or (lambda: self._timed_out(timeout))
                timer = Timer(self._sim, until, lambda: self._give_up(waiter, error), last=True)
            if on_wait is not None:
                on_wait()
            yield waiter
        except BaseException:
            self.leave(waiter)
            raise
        finally:
            if timer is not None:
                timer.cancel()
        if self._failure is not None and self._failure is not before:
            self.release()  # failed by `fail_all` after the grant, at the same instant
            raise self._failure()

    def leave(self, waiter: Waiter) -> None:
        """Remove a request from the queue, or release the slot that it was granted."""
        if waiter.has_left:
            return
        waiter.has_left = True
        if not waiter.triggered:
            self._remove(waiter)
            lowlevel.mark_triggered(waiter)
        elif waiter.ok:
            self.release()

    @accelerated(Fifo=Fifo, PENDING=PENDING)
    def release(self) -> None:
        """Release a slot; the next request in the queue gets it.

        Raises:
            RuntimeError: No slot is in use: one was released twice.
        """
        if self.used < 1:
            raise RuntimeError(f"{self.description}: a slot was released twice")
        if not self.waiting or self.used > self.capacity:
            self.used -= 1
            return
        try:
            waiter = self.discipline.popleft()
            while waiter._value is not PENDING:  # has left the queue
                waiter = self.discipline.popleft()
        except IndexError:
            if self.waiting:
                raise
            self.used -= 1  # the discipline shed all requests
            return
        self.waiting -= 1
        waiter._value = None
        self._sim._ready.append(waiter)

    def resize(self, capacity: int) -> None:
        """Change the number of slots; slots in use stay in use."""
        self.capacity = capacity
        self._serve()

    def shed(self, waiter: Waiter, reason: str) -> None:
        """Raise `LoadShed` for a request that the queue discipline, the caller, has removed."""
        self.waiting -= 1
        message = f"removed from the queue for {self.description} ({reason})"
        waiter.fail(LoadShed(message, reason)).defused = True

    def fail_all(self, error: Callable[[], ServiceError]) -> None:
        """Raise an exception for each request in the queue or granted a slot at this instant."""
        self._failure = error
        queue = list(self.discipline)
        self.discipline.clear()
        self.waiting = 0
        for waiter in queue:
            if not waiter.triggered:
                waiter.fail(error()).defused = True

    def waiters(self) -> list[Process]:
        """Return the processes in the queue, in its order."""
        waiting = (lowlevel.process_of(each) for each in self.discipline if not each.triggered)
        return [process for process in waiting if process is not None]

    def arrivals(self) -> list[float]:
        """Return the time at which each request in the queue began its `wait`."""
        waiting = (waiter for waiter in self.discipline if not waiter.triggered)
        return [getattr(waiter, "arrived", self.now) for waiter in waiting]

    def explain(self) -> str:
        """Return a description of the slots, their holders and their queue."""
        words = f"{self.description} (capacity {self.capacity}"
        if self._holders is not None:
            names = ", ".join(process.name for process in self._holders()) or "no process"
            words += f", held by {names}"
        return f"{words}, {self.waiting} waiting)"

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = []
        if self.used < 0:
            broken.append(f"{self.used} slots in use")
        if self.waiting and self.used < self.capacity:
            broken.append(f"{self.waiting} requests wait although {self.free} slots are free")
        if self.waiting != sum(not waiter.triggered for waiter in self.discipline):
            broken.append(f"{self.waiting} requests wait, but the queue has another length")
        return broken

    def _ticket(self, priority: int, deadline: float | None, size: float = 1.0) -> Ticket:
        """Return the ticket of the running request."""
        return ticket_for(priority, deadline, size, self._attributes())

    def _attributes(self) -> Mapping[str, str]:
        return self._sim.telemetry.running.context.attributes  # type: ignore[attr-defined,no-any-return]

    def _claim_with_attributes(self, ticket: Ticket | None = None) -> Waiter | None:
        """Replace `claim` where a discipline may look at tickets."""
        if ticket is None:
            ticket = Ticket(attributes=self._attributes())
        elif ticket.attributes is NO_ATTRIBUTES:
            ticket = ticket._replace(attributes=self._attributes())
        if self._fair is not None:
            self._fair._note(ticket)
        return type(self).claim(self, ticket)

    def _make_room(self, priority: int, deadline: float | None) -> bool:
        """Shed another request from a full queue if that is fairer than rejecting this one."""
        if self._fair is None:
            return False
        ticket = self._ticket(priority, deadline)
        displaced = self._fair._displaced_by(ticket)
        if displaced is None or self.discipline.refuses(ticket, self.now) is not None:
            return False
        self.shed(displaced, "overflow")
        self._drop_from_queue(displaced)
        return True

    def _serve(self) -> None:
        while self.waiting and self.used < self.capacity:
            self.used += 1
            self.release()  # grants the slot to the next request

    def _remove(self, waiter: Waiter) -> None:
        """Stop counting a request as queued; the caller then triggers its event."""
        self.waiting -= 1
        self._drop_from_queue(waiter)

    def _drop_from_queue(self, waiter: Waiter) -> None:
        if self._fair is not None:
            self._fair._has_left(waiter)
        if len(self.discipline) > 2 * self.waiting + 16:
            self.discipline.prune(lambda other: not other.triggered and other is not waiter)

    def _timed_out(self, timeout: float) -> TimedOut:
        return TimedOut(f"{self.description} was not free within {timeout:g} s")

    def _give_up(self, waiter: Waiter, on_timeout: Callable[[], ServiceError]) -> None:
        if not waiter.triggered:
            self._remove(waiter)
            waiter.fail(on_timeout()).defused = True


@withdraw.register
def _(waiter: Waiter) -> bool:
    waiter.slots.leave(waiter)
    return True


@withdraw.register
def _(slot: Slot) -> bool:
    slot.slots.release()
    return True
