"""Queue disciplines: the order in which queued requests get `Slots`.

A discipline has the methods `append` and `popleft` of a deque, and `Fifo` is a deque. A request
that leaves early stays in the queue, with its event triggered, until `popleft` or `prune` removes
it. Disciplines that also shed requests are in `shedding`.
"""

from __future__ import annotations

import math
from collections import deque
from heapq import heapify, heappop, heappush
from typing import TYPE_CHECKING, NamedTuple, Protocol

from simpy.events import PENDING

from foundation_lab.units.quantities import (
    Whole,
    WholeOrZero,
    as_whole_number,
    converts_arguments,
    seconds,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from foundation_lab.simulation.queues.slots import Slots, Waiter


class Ticket(NamedTuple):
    """The properties of a request that a queue discipline may use.

    Attributes:
        priority: Smaller is more urgent, as in SimPy.
        deadline: Virtual time after which the result is useless.
        size: The work of the request, as a multiple of the usual.
    """

    priority: int = 0
    deadline: float = math.inf
    size: float = 1.0


class QueueDiscipline(Protocol):
    """Interface of queue disciplines: the methods of a deque that `Slots` needs, and a few more."""

    def attach(self, slots: Slots) -> None:
        """Become the queue of these slots.

        Raises:
            ValueError: It already serves other slots.
        """

    def refuses(self, ticket: Ticket, now: float) -> str | None:
        """Return why a request may not join the queue; ``None`` if it may."""

    def append(self, waiter: Waiter, /) -> None:
        """Add a request, which `Slots.waiting` does not count yet."""

    def popleft(self) -> Waiter:
        """Remove and return the next request, which may have been withdrawn already.

        Raises:
            IndexError: The queue is empty.
        """

    def prune(self, stays: Callable[[Waiter], bool]) -> None:
        """Keep only the requests for which `stays` returns true."""

    def clear(self) -> None:
        """Remove all requests and reset the state."""

    def __iter__(self) -> Iterator[Waiter]:
        """Iterate over the requests."""

    def __len__(self) -> int:
        """Return the length, including requests that have left."""


class Fifo(deque["Waiter"]):
    """First in, first out.

    It is a deque of the waiting requests, each with its `ticket`. A discipline of your own can
    override `append` to choose where a request joins, or `popleft` to choose the next one. A
    request whose caller gave up stays in the deque for a while and is skipped; it is `triggered`.
    `append` must keep every request, and `popleft` must remove the one that it returns.

    Examples:
        >>> from foundation_lab import Backend, Fifo, Simulation, Workload, timestamps
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1, discipline=Fifo())
        >>> web = Workload(sim, "web", timestamps([0, 0.25, 0.5]), db.request)
        >>> sim.run()
        >>> sim.recording.frame(Backend.Served)["wait"].to_list()
        [0.0, 0.75, 1.5]
    """

    slots: Slots | None = None

    def __init__(self, waiting: Iterable[Waiter] = ()) -> None:
        super().__init__(waiting)

    def attach(self, slots: Slots) -> None:
        """Become the queue of these slots."""
        self.slots = only(self, slots)

    def refuses(self, ticket: Ticket, now: float) -> str | None:  # noqa: ARG002  (part of the interface)
        """Admit every request."""
        return None

    def prune(self, stays: Callable[[Waiter], bool]) -> None:
        """Remove all other requests."""
        rest = [waiter for waiter in self if stays(waiter)]
        self.clear()
        self.extend(rest)


class Lifo(Fifo):
    """Last in, first out: the newest request is the least likely to be abandoned soon.

    Modelled on Dropbox's proxy Bandaid.

    Args:
        longest: Maximum queue length, beyond which the oldest request is shed. Unlimited by
            default.

    Examples:
        >>> from foundation_lab import Backend, Lifo, Simulation, Workload, timestamps
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1, discipline=Lifo())
        >>> web = Workload(sim, "web", timestamps([0, 0.25, 0.5]), db.request)
        >>> sim.run()
        >>> sim.recording.frame(Backend.Served)["wait"].to_list()
        [0.0, 0.5, 1.75]
    """

    @converts_arguments
    def __init__(self, longest: Whole | None = None) -> None:
        super().__init__()
        self.longest = longest

    def append(self, waiter: Waiter, /) -> None:
        """Add a request; shed the oldest one if the queue is full."""
        slots = self.slots
        if slots is not None and self.longest is not None:
            while slots.waiting >= self.longest:
                oldest = super().popleft()
                if oldest._value is PENDING:
                    slots.shed(oldest, "overflow")
        super().append(waiter)

    def popleft(self) -> Waiter:
        """Remove and return the newest request."""
        return self.pop()


class AdaptiveLifo(Lifo):
    """First in, first out while the queue is short; last in, first out above `threshold` requests.

    In an overload, the oldest requests have waited longest and are abandoned first. Source: Maurer,
    "Fail at Scale", ACM Queue 13 (8), 2015.

    Args:
        threshold: Maximum queue length, including the next request, at which the queue is still
            served in FIFO order.
        longest: Maximum queue length, beyond which the oldest request is shed. Unlimited by
            default.

    Examples:
        >>> from foundation_lab import AdaptiveLifo, Backend, Simulation, Workload, timestamps
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=10, discipline=AdaptiveLifo(threshold=2))
        >>> web = Workload(sim, "web", timestamps([0, 1, 2, 3]), db.request)
        >>> sim.run()
        >>> served = sim.recording.frame(Backend.Served)
        >>> (served["time"] - served["duration"]).to_list()  # the arrivals, in the order of service
        [0.0, 3.0, 1.0, 2.0]
    """

    @converts_arguments
    def __init__(self, threshold: WholeOrZero, longest: Whole | None = None) -> None:
        super().__init__(longest)
        self.threshold = threshold

    def popleft(self) -> Waiter:
        """Remove and return the oldest request; in an overload, the newest."""
        slots = self.slots
        if slots is not None and slots.waiting > self.threshold:
            return self.pop()
        return deque.popleft(self)


class Ranked:
    """Base class of queues sorted by a property of the ticket; ties are first in, first out.

    Examples:
        >>> from foundation_lab import Backend, Ranked, Simulation
        >>> class ShortestFirst(Ranked):
        ...     def rank(self, ticket):
        ...         return ticket.size
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1, discipline=ShortestFirst())
        >>> requests = [sim.process(db.request(size=size)) for size in (3, 5, 1)]
        >>> sim.run()
        >>> sim.recording.frame(Backend.Served)["time"].to_list()
        [3.0, 4.0, 9.0]
    """

    slots: Slots | None = None

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, Waiter]] = []
        self._joined = 0

    def rank(self, ticket: Ticket) -> float:
        """Return the sort key; the smallest is served next."""
        message = (
            f"{type(self).__name__} must define a rank(self, ticket) method that returns a number."
        )
        raise NotImplementedError(message)

    def attach(self, slots: Slots) -> None:
        """Become the queue of these slots."""
        if not hasattr(self, "_heap"):
            raise TypeError(f"{type(self).__name__}.__init__ must call super().__init__()")
        self.slots = only(self, slots)

    def refuses(self, ticket: Ticket, now: float) -> str | None:  # noqa: ARG002  (part of the interface)
        """Admit every request."""
        return None

    def append(self, waiter: Waiter, /) -> None:
        """Add a request behind all that are at least as urgent."""
        self._joined += 1
        rank = self.rank(waiter.ticket)
        if rank is None or _has_nan(rank):
            message = f"{type(self).__name__}.rank returned {rank}, but must return a number"
            raise TypeError(message) if rank is None else ValueError(f"{message} other than NaN")
        heappush(self._heap, (rank, self._joined, waiter))

    def popleft(self) -> Waiter:
        """Remove and return the most urgent request."""
        return heappop(self._heap)[2]

    def prune(self, stays: Callable[[Waiter], bool]) -> None:
        """Remove all other requests."""
        self._heap = [entry for entry in self._heap if stays(entry[2])]
        heapify(self._heap)

    def clear(self) -> None:
        """Remove all requests."""
        self._heap.clear()

    def __iter__(self) -> Iterator[Waiter]:
        """Iterate over the requests, the most urgent first."""
        return (waiter for _, _, waiter in sorted(self._heap))

    def __len__(self) -> int:
        return len(self._heap)


class Priority(Ranked):
    """Smallest priority first; requests in service are not preempted.

    Examples:
        >>> from foundation_lab import Backend, Priority, Simulation
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1, discipline=Priority())
        >>> first, batch, urgent = (sim.process(db.request(priority=p)) for p in (5, 9, 0))
        >>> sim.run(until=2.5)
        >>> batch.is_alive, urgent.is_alive
        (True, False)
    """

    def rank(self, ticket: Ticket) -> float:
        """Return the priority."""
        return ticket.priority


class EarliestDeadline(Ranked):
    """Earliest deadline first; requests without one come last.

    Examples:
        >>> from foundation_lab import Backend, EarliestDeadline, Simulation
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1, discipline=EarliestDeadline())
        >>> first, patient, hurried = (sim.process(db.request(deadline=t)) for t in (9, 60, 2))
        >>> sim.run(until=2.5)
        >>> patient.is_alive, hurried.is_alive
        (True, False)
    """

    def rank(self, ticket: Ticket) -> float:
        """Return the deadline."""
        return ticket.deadline


def _has_nan(rank: object) -> bool:
    """Return whether a rank, or a part of a tuple, is NaN, which would disorder the whole queue."""
    if isinstance(rank, tuple):
        return any(map(_has_nan, rank))
    return rank != rank  # noqa: PLR0124  (true only for NaN, of any type)


def only(queue: Fifo | Ranked, slots: Slots) -> Slots:
    """Return `slots`; raise `ValueError` if the queue already serves some."""
    if queue.slots is not None:
        raise ValueError(
            f"This {type(queue).__name__} is already used as the queue for "
            f"{queue.slots.description}. Create a separate instance for each queue."
        )
    return slots


def ticket_for(priority: int, deadline: float | None, size: float = 1.0) -> Ticket:
    """Return the ticket of a request; ``None`` means no deadline.

    Raises:
        ValueError: The priority is not a whole number, or the deadline is not a number.
    """
    rank = priority if type(priority) is int else as_whole_number(priority)
    if rank is None:
        raise ValueError(
            f"priority={priority!r} is invalid. Expected an integer (lower values are more urgent)."
        )
    if deadline is None:
        return Ticket(rank, math.inf, size)
    deadline = seconds(deadline, "deadline")
    if math.isnan(deadline):
        raise ValueError(
            f"deadline={deadline!r} is invalid. Expected a virtual time in seconds, or None."
        )
    return Ticket(rank, deadline, size)
