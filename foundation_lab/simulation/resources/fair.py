"""Fair queueing: each tenant gets its share of the service, however much the others send.

The method is start-time fair queueing (Goyal, Vin and Cheng, 1996). Each tenant waits in a *lane*
with a *tag*. The lane with the smallest tag is served, and its tag then grows by ``size / weight``.
With weights of 2 for A and 1 for B, and both busy:

    served    A    B    A    B    A    A    B    A    A
    its tag   0    0   0.5   1    1   1.5   2    2   2.5

The *clock* is the tag that was served last. A new lane starts at the clock, so it is served almost
at once, but cannot claim the service that it missed. An empty lane keeps its tag until the clock
gets there; otherwise, a tenant could skip the line by sending one large request at a time.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Mapping
from dataclasses import dataclass, field
from heapq import heapify, heappop, heappush, heapreplace
from typing import TYPE_CHECKING, Any, Final, Generic, TypeVar

from simpy.events import PENDING

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.simulation.resources.disciplines import Discipline
from foundation_lab.units.quantities import Positive, positive

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.simulation.resources.disciplines import Ticket
    from foundation_lab.simulation.resources.slots import Slots, Waiter

_Item = TypeVar("_Item")

_Key = tuple[int, str | None]
"""A priority and a tenant."""

_MOST_IDLE_LANES: Final = 1000
"""While new tenants keep arriving, the clock stands still and empty lanes pile up. Beyond this
many, they are forgotten, which forgives each tenant one request at most."""


@dataclass(eq=False, slots=True)
class _Lane:
    key: _Key
    weight: float
    waiters: list[tuple[int, Waiter]] = field(default_factory=list)  # a heap, by arrival


class Fair(Discipline):
    """Shares the service among tenants, in proportion to their weights.

    A tenant is charged for the `size` of each request that is served, and earns no credit while it
    is idle. Its own requests are served first in, first out. A more urgent priority always comes
    first, so tenants share the service within each priority.

    A new tenant is served before those that have had their turn. If one-off tenants alone saturate
    the service, tenants with a backlog starve, so give all one-off traffic the same name.

    When the queue of a service is full, the tenant with the most waiting requests for its weight
    loses its newest one, starting with the least urgent priority. A full `Queue` picks the tenant
    likewise for ``drop_oldest``, and lets publishers take turns for ``block``. With ``reject``, it
    never takes back a message, so a flood that fills it keeps all tenants out.

    Args:
        by: The request attribute that names the tenant; see a workload's `attributes`. Work without
            it counts as one further tenant. Unless an attribute has that name, ``client`` means the
            workload that sent the request.
        weights: Relative share of each tenant that is listed. All others have a weight of 1.

    Examples:
        >>> from foundation_lab import Backend, Fair, Simulation, Workload, timestamps
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1, discipline=Fair(by="tenant"))
        >>> a = Workload(sim, "a", timestamps([0] * 50), db.request, attributes={"tenant": "noisy"})
        >>> b = Workload(sim, "b", timestamps([9.5]), db.request, attributes={"tenant": "quiet"})
        >>> sim.run()
        >>> sim.recording.frame("request.finished").filter(client="b")["duration"].item()
        1.5
    """

    slots: Slots

    @explains_keywords
    def __init__(self, by: str = "tenant", weights: Mapping[str, Positive] | None = None) -> None:
        if not (isinstance(by, str) and by):
            raise TypeError(f"by={by!r} is invalid. Pass an attribute's name, such as 'tenant'.")
        given = {} if weights is None else weights
        if not (isinstance(given, Mapping) and all(isinstance(name, str) for name in given)):
            raise TypeError(
                f"weights={weights!r} is invalid. Pass a dict with string keys, such as "
                "{'gold': 3}."
            )
        self._by = by
        self._weights = {name: positive(f"weights[{name!r}]", given[name]) for name in given}
        if type(self) is Fair:  # the caller may change its dict before a run makes a copy
            self._given = (), {"by": by, **({"weights": dict(given)} if given else {})}
        self._lanes: dict[_Key, _Lane] = {}
        self._turns: list[tuple[int, float, int, _Lane]] = []  # a heap: priority, tag and number
        self._clocks: dict[int, float] = {}  # by priority
        self._number = 0
        self._length = 0
        self._uncharged: Waiter | None = None
        self._backlogs: Backlogs[Waiter] | None = None  # only once the queue has been full

    def attach(self, slots: Slots) -> None:
        """Become the queue of these slots."""
        super().attach(slots)
        slots._fair = self
        sim: Any = slots._sim
        self._use = sim.end_of_run_checks.plausibility.use_of_tenants(slots.description, self._by)
        for tenant in self._weights:
            self._use.is_weight_used.setdefault(tenant, False)

    def append(self, waiter: Waiter, /) -> None:
        """Add a request to the lane of its tenant."""
        if not self.slots.waiting:  # no tenant is behind, so none owes anything
            self.clear()
        self._charge()
        if len(self._lanes) > 2 * self.slots.waiting + _MOST_IDLE_LANES:
            self._forget_idle_lanes()
        self._number += 1
        key = self._key_of(waiter.ticket)
        lane = self._lanes.get(key)
        if lane is None:
            lane = self._lanes[key] = _Lane(key, self._weight_of(key))
            heappush(self._turns, (key[0], self._clocks.get(key[0], 0.0), self._number, lane))
        heappush(lane.waiters, (waiter.place or self._number, waiter))
        self._length += 1
        if self._backlogs is not None:
            self._backlogs.add(waiter, waiter.ticket)

    def popleft(self) -> Waiter:
        """Remove and return the oldest request of the lane with the smallest tag."""
        self._charge()
        while True:
            priority, tag, _, lane = self._turns[0]
            while lane.waiters:
                _, waiter = heappop(lane.waiters)
                self._length -= 1
                if waiter._value is PENDING:
                    self._clocks[priority], self._uncharged = tag, waiter
                    self._has_left(waiter)
                    return waiter
            heappop(self._turns)
            del self._lanes[lane.key]
            if not self._turns or self._turns[0][0] != priority:
                self._clocks.pop(priority, None)

    def prune(self, stays: Callable[[Waiter], bool]) -> None:
        """Remove all other requests."""
        for lane in self._lanes.values():
            lane.waiters = [entry for entry in lane.waiters if stays(entry[1])]
            heapify(lane.waiters)
        self._length = sum(len(lane.waiters) for lane in self._lanes.values())

    def clear(self) -> None:
        """Remove all requests, and forget who was served."""
        self._lanes, self._turns, self._clocks = {}, [], {}
        self._length, self._uncharged, self._backlogs = 0, None, None

    def __iter__(self) -> Iterator[Waiter]:
        """Iterate over the requests in the order of their arrival."""
        entries = (entry for lane in self._lanes.values() for entry in lane.waiters)
        return (waiter for _, waiter in sorted(entries))

    def __len__(self) -> int:
        return self._length

    # -- private -------------------------------------------------------------------------------

    def _key_of(self, ticket: Ticket) -> _Key:
        tenant = ticket.attributes.get(self._by)
        if tenant is None and self._by == "client":
            tenant = getattr(ticket.attributes, "client", None)
        return ticket.priority, tenant

    def _weight_of(self, key: _Key) -> float:
        _, tenant = key
        return 1.0 if tenant is None else self._weights.get(tenant, 1.0)

    def _charge(self) -> None:
        """Charge the first lane for the request that `popleft` returned last.

        That has to wait until now, because an outer discipline such as `CoDel` may have shed it.
        """
        waiter, self._uncharged = self._uncharged, None
        if waiter is not None and waiter._ok:
            priority, tag, _, lane = self._turns[0]
            self._number += 1
            tag += waiter.ticket.size / lane.weight
            heapreplace(self._turns, (priority, tag, self._number, lane))

    def _forget_idle_lanes(self) -> None:
        self.prune(lambda waiter: not waiter.triggered)
        self._lanes = {key: lane for key, lane in self._lanes.items() if lane.waiters}
        self._turns = sorted(turn for turn in self._turns if turn[3].waiters)
        self._clocks = {priority: self._clocks.get(priority, 0.0) for priority, _ in self._lanes}

    def _note(self, ticket: Ticket) -> None:
        """Note work that arrives, even if it need not wait, so that misspelt names are found."""
        use, (_, tenant) = self._use, self._key_of(ticket)
        use.has_work = True
        if tenant is not None:
            use.has_tenants = True
            if tenant in use.is_weight_used:
                use.is_weight_used[tenant] = True

    def _has_left(self, waiter: Waiter) -> None:
        if self._backlogs is not None:
            self._backlogs.discard(waiter)

    def _displaced_by(self, ticket: Ticket) -> Waiter | None:
        """Return the request that should leave a full queue for a new one, if any."""
        if not self.slots.waiting:
            return None
        if self._backlogs is None:
            self._backlogs = Backlogs(self)
            for waiter in self:
                if not waiter.triggered:
                    self._backlogs.add(waiter, waiter.ticket)
        if not self._backlogs.has_larger_than_that_of(ticket):
            return None
        return next(reversed(self._backlogs.largest()))


class Backlogs(Generic[_Item]):
    """The waiting items of each tenant, to find the one that takes too much of a full queue.

    Backlogs are compared by priority, the least urgent being largest, and then by items per weight.
    """

    def __init__(self, fair: Fair) -> None:
        self._fair = fair
        self._keys: dict[_Item, _Key] = {}
        self._items: dict[_Key, OrderedDict[_Item, None]] = {}
        # Each change adds an entry to this heap. An entry counts only while its size is current.
        self._sizes: list[tuple[tuple[int, float], int, _Key]] = []
        self._changes = 0

    def add(self, item: _Item, ticket: Ticket) -> None:
        """Add an item to the backlog of its tenant."""
        key = self._keys[item] = self._fair._key_of(ticket)
        self._items.setdefault(key, OrderedDict())[item] = None
        self._note_size(key)

    def discard(self, item: _Item) -> None:
        """Remove an item, if it is there."""
        if (key := self._keys.pop(item, None)) is None:
            return
        del self._items[key][item]
        if self._items[key]:
            self._note_size(key)
        else:
            del self._items[key]

    def largest(self) -> OrderedDict[_Item, None]:
        """Return the items of the largest backlog, the oldest first."""
        return self._items[self._largest_key()]

    def has_larger_than_that_of(self, ticket: Ticket) -> bool:
        """Return whether a backlog is larger than that of a new item would become."""
        return self._rank(self._largest_key()) < self._rank(self._fair._key_of(ticket), added=1)

    def _rank(self, key: _Key, added: int = 0) -> tuple[int, float]:
        """Return the sort key of a backlog, which is smallest for the largest."""
        return -key[0], -(len(self._items.get(key, ())) + added) / self._fair._weight_of(key)

    def _largest_key(self) -> _Key:
        while self._sizes[0][0] != self._rank(self._sizes[0][2]):
            heappop(self._sizes)
        return self._sizes[0][2]

    def _note_size(self, changed: _Key) -> None:
        keys = [changed]
        if len(self._sizes) > 2 * len(self._items) + 16:
            self._sizes, keys = [], list(self._items)
        for key in keys:
            self._changes += 1
            heappush(self._sizes, (self._rank(key), self._changes, key))
