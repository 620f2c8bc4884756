"""Queue disciplines that shed requests at their turn instead of serving them too late.

Each wraps another discipline, `Fifo` by default, which determines the order. `LoadShed` is raised
for requests that are shed.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, TypeVar

from simpy.events import PENDING

from foundation_lab.simulation.arguments import with_method
from foundation_lab.simulation.resources.disciplines import (
    Discipline,
    EarliestDeadline,
    Fifo,
    for_one_queue,
)
from foundation_lab.units.instants import lasts, passed, reached
from foundation_lab.units.quantities import (
    PositiveSeconds,
    Seconds,
    WholeOrZero,
    converts_arguments,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.simulation.resources.disciplines import QueueDiscipline, Ticket
    from foundation_lab.simulation.resources.slots import Slots, Waiter


class Shedding(Discipline):
    """Base class of queue disciplines that shed requests.

    Args:
        order: Queue discipline that sets the order of service. Defaults to FIFO.
    """

    slots: Slots

    def __init__(self, order: QueueDiscipline | None = None) -> None:
        self.order: QueueDiscipline = (
            Fifo()
            if order is None
            else with_method("order", order, "attach", "Pass a queue discipline, such as Lifo().")
        )

    def verdict(self, waiter: Waiter, now: float) -> str | None:
        """Return why a request is shed at its turn; ``None`` if it is served."""
        raise NotImplementedError

    def attach(self, slots: Slots) -> None:
        """Become the queue of these slots."""
        super().attach(slots)
        self.order = for_one_queue("order", self.order)
        self.order.attach(slots)

    def refuses(self, ticket: Ticket, now: float) -> str | None:
        """Return why the inner discipline does not admit a request."""
        return self.order.refuses(ticket, now)

    def append(self, waiter: Waiter, /) -> None:
        """Add a request."""
        waiter.since = self.slots.now
        self.order.append(waiter)

    def popleft(self) -> Waiter:
        """Shed requests until one is to be served, and return that one."""
        while True:
            waiter = self._take()
            reason = self.verdict(waiter, self.slots.now)
            if reason is None:
                return waiter
            self.slots.shed(waiter, reason)

    def prune(self, stays: Callable[[Waiter], bool]) -> None:
        """Remove all other requests."""
        self.order.prune(stays)

    def clear(self) -> None:
        """Remove all requests and reset the state."""
        self.order.clear()

    def __iter__(self) -> Iterator[Waiter]:
        return iter(self.order)

    def __len__(self) -> int:
        return len(self.order)

    def _take(self) -> Waiter:
        waiter = self.order.popleft()
        while waiter._value is not PENDING:
            waiter = self.order.popleft()
        return waiter


class CoDel(Shedding):
    """Controlled delay (CoDel) as in RFC 8289; see `DropControl`.

    A wait of `target` or more is too long. Once waits have been too long for `interval`, the first
    request is shed. After k requests have been shed, the next is shed ``interval / sqrt(k)`` later.
    If shedding starts again within 16 intervals, it resumes at the previous rate, as in Linux. An
    empty queue resets the state.

    Args:
        target: Acceptable persistent queue delay in seconds.
        interval: Seconds within which a burst should drain.
        keep: A request is shed only if more than this many requests wait behind it. RFC 8289
            similarly keeps one packet of full size.
        order: Queue discipline that sets the order of service. Defaults to FIFO.

    Examples:
        >>> from foundation_lab import Backend, CoDel, Simulation, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1, discipline=CoDel(target=1, interval=2))
        >>> requests = [sim.process(request(sim, "web", db.request)) for _ in range(8)]
        >>> sim.run()
        >>> [each.value for each in requests]
        ['ok', 'ok', 'ok', 'rejected', 'ok', 'ok', 'ok', 'ok']
    """

    @converts_arguments
    def __init__(
        self,
        target: PositiveSeconds = 0.005,
        interval: PositiveSeconds = 0.1,
        *,
        keep: WholeOrZero = 1,
        order: QueueDiscipline | None = None,
    ) -> None:
        super().__init__(order)
        self.target = target
        self.interval = interval
        self.keep = keep
        self.control = DropControl(target, interval, keep)

    def append(self, waiter: Waiter, /) -> None:
        """Add a request."""
        if not self.slots.waiting:
            self.control.emptied()
        super().append(waiter)

    def popleft(self) -> Waiter:
        """Shed requests as the control law demands, and return the next one to serve."""
        now = self.slots.now
        waiter = self.control.dequeue(now, self._leave, self._shed)
        if waiter is None:
            raise IndexError("the queue is empty")
        return waiter

    def clear(self) -> None:
        """Remove all requests and forget past delays."""
        super().clear()
        self.control = DropControl(self.target, self.interval, self.keep)

    def _leave(self) -> tuple[Waiter, float, int] | None:
        try:
            waiter = self._take()
        except IndexError:
            return None
        return waiter, self.slots.now - waiter.since, self.slots.waiting - 1

    def _shed(self, waiter: Waiter) -> None:
        self.slots.shed(waiter, "codel")


class ControlledDelay(Shedding):
    """Facebook's variant of controlled delay: the maximum wait depends on the state of the queue.

    A request may wait up to `interval` if the queue was empty at some time within the last
    `interval`. Otherwise (a standing queue), it may wait only up to `target`. A request that has
    waited longer is shed at its turn. The algorithm and the defaults are from Maurer, "Fail at
    Scale", ACM Queue 13 (8), 2015, which combines the algorithm with `AdaptiveLifo`.

    A request's maximum wait is set when it joins the queue. A request that waits exactly that long
    is not shed.

    Args:
        target: Maximum wait in seconds if the queue has not been empty within the last `interval`.
        interval: Maximum wait in seconds otherwise.
        order: Queue discipline that sets the order of service. Defaults to FIFO.

    Examples:
        >>> from foundation_lab import Backend, ControlledDelay, Simulation, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1, discipline=ControlledDelay(1, interval=2))
        >>> requests = [sim.process(request(sim, "web", db.request)) for _ in range(4)]
        >>> sim.run()
        >>> [each.value for each in requests]
        ['ok', 'ok', 'ok', 'rejected']
    """

    @converts_arguments
    def __init__(
        self,
        target: PositiveSeconds = 0.005,
        interval: PositiveSeconds = 0.1,
        *,
        order: QueueDiscipline | None = None,
    ) -> None:
        super().__init__(order)
        self.target = target
        self.interval = interval
        self._empty_at = -math.inf

    def limit(self, now: float) -> float:
        """Return the maximum wait in seconds of a request that joins now."""
        return self.target if passed(self._empty_at + self.interval, now) else self.interval

    def append(self, waiter: Waiter, /) -> None:
        """Add a request and set its maximum wait."""
        now = self.slots.now
        if not self.slots.waiting:
            self._empty_at = now
        waiter.limit = self.limit(now)
        super().append(waiter)

    def verdict(self, waiter: Waiter, now: float) -> str | None:
        """Return ``delay`` if the request has exceeded its maximum wait."""
        return "delay" if passed(waiter.since + waiter.limit, now) else None


class DeadlineAware(Shedding):
    """Sheds requests whose deadline has passed or can no longer be met.

    The deadline is checked at arrival, where a backend rejects the request at once, and at the
    request's turn, but not in between.

    A request is too late if ``now >= deadline`` or ``now + needs > deadline``. Set `needs` to the
    service time: with 0, an overloaded backend begins requests whose responses come too late.

    Args:
        needs: Seconds that a request needs to be served. It is shed if less time than this is left
            until its deadline.
        earliest_first: Whether to serve the earliest deadline first instead of the first arrival.
        order: Queue discipline that sets the order of service. Defaults to FIFO.

    Raises:
        ValueError: Both `earliest_first` and `order` are given.

    Examples:
        >>> from foundation_lab import Backend, DeadlineAware, Simulation, Workload, timestamps
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1, discipline=DeadlineAware(needs=1))
        >>> web = Workload(sim, "web", timestamps([0, 0, 0]), lambda: db.request(deadline=2.5))
        >>> sim.run()
        >>> sim.recording.frame("request.finished")["outcome"].sort().to_list()
        ['ok', 'ok', 'rejected']
    """

    @converts_arguments
    def __init__(
        self,
        needs: Seconds = 0.0,
        *,
        earliest_first: bool = False,
        order: QueueDiscipline | None = None,
    ) -> None:
        if earliest_first and order is not None:
            raise ValueError(
                "earliest_first and order are mutually exclusive. Pass only one of them."
            )
        super().__init__(EarliestDeadline() if earliest_first else order)
        self.needs = needs

    def refuses(self, ticket: Ticket, now: float) -> str | None:
        """Return ``deadline`` if the deadline cannot be met, else the inner discipline's reason."""
        return self._late(ticket, now) or super().refuses(ticket, now)

    def verdict(self, waiter: Waiter, now: float) -> str | None:
        """Return ``deadline`` if the deadline has passed or can no longer be met."""
        return self._late(waiter.ticket, now)

    def _late(self, ticket: Ticket, now: float) -> str | None:
        late = reached(ticket.deadline, now) or passed(ticket.deadline, now + self.needs)
        return "deadline" if late else None


# -- Control law of CoDel --------------------------------------------------------------------------
#
# The delay at dequeue distinguishes a burst from a standing queue: a burst drains within an
# interval, so only in a standing queue does the minimum delay over an interval exceed the target.
# Then requests are dropped at a growing rate: ``interval / sqrt(k)`` passes between the k-th drop
# and the next one.
#
# Source: RFC 8289, "Controlled Delay Active Queue Management" (2018), section 5. The initial count
# of a new dropping phase is that of Linux.


T = TypeVar("T")


class DropControl:
    """Decides which items to drop when they leave a queue; arguments as for `CoDel`."""

    def __init__(self, target: float, interval: float, keep: int = 1) -> None:
        self.target = target
        self.interval = interval
        self.keep = keep
        self.dropping = False
        self.count = 0
        self.drop_next = 0.0
        self._last_count = 0
        self._first_above: float | None = None

    def next_after(self, time: float, count: int) -> float:
        """Return when the next drop is due: `count` drops in this phase, the last at `time`."""
        return time + self.interval / math.sqrt(count)

    def emptied(self) -> None:
        """Note that the queue is empty."""
        self._first_above = None
        self.dropping = False

    def dequeue(
        self,
        now: float,
        take: Callable[[], tuple[T, float, int] | None],
        drop: Callable[[T], object],
    ) -> T | None:
        """Drop the items that are due, and return the next one to serve.

        Args:
            now: The time in seconds.
            take: Removes the next item from the queue; returns the item, its delay and the number
                of items behind it, or ``None`` if the queue is empty.
            drop: Called with each dropped item.
        """
        item, above = self._look(now, take())
        if self.dropping:
            self.dropping = above
            while self.dropping and item is not None and reached(self.drop_next, now):
                drop(item)
                self.count += 1
                item, above = self._look(now, take())
                if above:
                    self.drop_next = self.next_after(self.drop_next, self.count)
                else:
                    self.dropping = False
        elif above and item is not None:
            drop(item)
            item, _ = self._look(now, take())
            self._begin(now)
        return item

    def _begin(self, now: float) -> None:
        """Start dropping; if the last dropping phase ended recently, resume at its rate."""
        self.dropping = True
        dropped = self.count - self._last_count
        recent = not reached(self.drop_next + 16 * self.interval, now)
        self.count = dropped if dropped > 1 and recent else 1
        self.drop_next = self.next_after(now, self.count)
        self._last_count = self.count

    def _look(self, now: float, taken: tuple[T, float, int] | None) -> tuple[T | None, bool]:
        """Return the item, and whether the delay has exceeded the target for long enough."""
        if taken is None:
            self._first_above = None
            return None, False
        item, delay, behind = taken
        if not lasts(delay, self.target, now) or behind <= self.keep:
            self._first_above = None
        elif self._first_above is None:
            self._first_above = now + self.interval
        else:
            return item, reached(self._first_above, now)
        return item, False
