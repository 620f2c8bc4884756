"""Queue disciplines: the order in which queued requests get `Slots`.

A discipline has the methods `append` and `popleft` of a deque, and `Fifo` is a deque. A request
that leaves early stays in the queue, with its event triggered, until `popleft` or `prune` removes
it. The same disciplines order the messages of a `Queue`; see `services.queue.ordering`.
"""

from __future__ import annotations

import math
from bisect import insort
from collections import deque
from functools import partial
from heapq import heapify, heappop, heappush
from inspect import signature
from operator import attrgetter
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, Self, TypeVar

from foundation_lab.simulation.arguments import with_method
from foundation_lab.telemetry.context import NO_ATTRIBUTES
from foundation_lab.units.quantities import (
    Whole,
    WholeOrZero,
    as_whole_number,
    converts_arguments,
    seconds,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping

    from foundation_lab.simulation.resources.slots import Slots, Waiter

_Kind = TypeVar("_Kind")

_PLAIN = (int, float, str, type(None))


class Ticket(NamedTuple):
    """The properties of a request that a queue discipline may use.

    Attributes:
        priority: Smaller is more urgent, as in SimPy.
        deadline: Virtual time after which the result is useless.
        size: The work of the request, as a multiple of the usual.
        attributes: The attributes of the request, such as its tenant.
    """

    priority: int = 0
    deadline: float = math.inf
    size: float = 1.0
    attributes: Mapping[str, str] = NO_ATTRIBUTES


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


class Discipline:
    """Base class of the built-in disciplines, which remembers the arguments of the constructor.

    With them, one object can be given to many services and runs; see `for_one_queue`.
    """

    slots: Slots | None = None
    _given: tuple[tuple[Any, ...], dict[str, Any]]
    _values_before_use: dict[str, Any]

    def __new__(cls, *arguments: Any, **keywords: Any) -> Self:
        """Create the object, and note the arguments."""
        self = super().__new__(cls)
        self._given = arguments, keywords
        return self

    def attach(self, slots: Slots) -> None:
        """Become the queue of these slots."""
        if self.slots is not None:
            raise ValueError(
                f"This {type(self).__name__} is already used as the queue for "
                f"{self.slots.description}. Create a separate instance for each queue."
            )
        self._values_before_use = self._values()
        self.slots = slots

    def refuses(self, ticket: Ticket, now: float) -> str | None:  # noqa: ARG002  (part of the interface)
        """Admit every request."""
        return None

    def _arguments(self) -> dict[str, Any]:
        """Return the arguments that the constructor was given, by name."""
        arguments, keywords = self._given
        names = list(signature(type(self).__init__).parameters)[1:]
        return dict(zip(names, arguments, strict=False)) | keywords

    def _values(self) -> dict[str, Any]:
        """Return the numbers and texts of the unused object, which may have been assigned later."""
        if self.slots is not None:
            return self._values_before_use
        return {name: value for name, value in vars(self).items() if isinstance(value, _PLAIN)}

    def _unused_copy(self) -> Self:
        arguments, keywords = self._given
        copy = type(self)(*arguments, **keywords)
        vars(copy).update(self._values())
        return copy

    def __reduce__(self) -> tuple[Any, ...]:
        arguments, keywords = self._given
        state = vars(self) if self.slots is None else self._values()
        return partial(type(self), **keywords), arguments, state

    def __repr__(self) -> str:
        arguments = (f"{name}={value!r}" for name, value in self._arguments().items())
        return f"{type(self).__name__}({', '.join(arguments)})"


class Fifo(Discipline, deque["Waiter"]):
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

    # As deques, `Fifo()` and `Lifo()` would be equal settings.
    __eq__, __ne__, __hash__ = object.__eq__, object.__ne__, object.__hash__  # type: ignore[assignment]

    def __init__(self, waiting: Iterable[Waiter] = ()) -> None:
        super().__init__(waiting)

    def _put_back(self, waiter: Waiter) -> None:
        """Add a message at its earlier `place`, unless a subclass chooses where messages join."""
        if type(self).append in {deque.append, Lifo.append}:
            insort(self, waiter, key=attrgetter("place"))
        else:
            self.append(waiter)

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
                if not oldest.triggered:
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


class Ranked(Discipline):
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
        super().attach(slots)

    def append(self, waiter: Waiter, /) -> None:
        """Add a request behind all that are at least as urgent."""
        self._joined += 1
        rank = self.rank(waiter.ticket)
        if rank is None or _has_nan(rank):
            message = f"{type(self).__name__}.rank returned {rank}, but must return a number"
            raise TypeError(message) if rank is None else ValueError(f"{message} other than NaN")
        heappush(self._heap, (rank, waiter.place or self._joined, waiter))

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


def for_one_queue(name: str, given: _Kind) -> _Kind:
    """Return the discipline that a new queue uses, for the argument with this name.

    A built-in discipline is only a setting. Each queue gets a copy, so the object never refers to a
    run. One of the user's own classes serves its first queue itself, so that its state can be read.

    Raises:
        TypeError: The argument is not a discipline.
    """
    with_method(name, given, "attach", "Pass a queue discipline, such as Lifo() or Fair().")
    if not isinstance(given, Discipline):
        return given
    is_built_in = type(given).__module__.startswith(f"{__package__}.")
    return given._unused_copy() if is_built_in or given.slots is not None else given


def ticket_for(
    priority: int,
    deadline: float | None,
    size: float = 1.0,
    attributes: Mapping[str, str] = NO_ATTRIBUTES,
) -> Ticket:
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
        return Ticket(rank, math.inf, size, attributes)
    deadline = seconds(deadline, "deadline")
    if math.isnan(deadline):
        raise ValueError(
            f"deadline={deadline!r} is invalid. Expected a virtual time in seconds, or None."
        )
    return Ticket(rank, deadline, size, attributes)
