"""Follows each item through a store, and finds the role that the store has in its model.

SimPy has one class for three things. In a *pool*, the items are staff or beds, which processes
borrow. In a *queue*, they are jobs, which workers take one after the other. In a *stock*, they are
goods, which customers take away. A model can state the role as the attribute `role` of its store.
"""

from __future__ import annotations

import math
from array import array
from collections import Counter
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

import msgspec

from foundation_lab.simulation.simpy_models.lineage import Path
from foundation_lab.simulation.simpy_models.relations import is_remembered, remembered
from foundation_lab.telemetry.store_facts import POOL, QUEUE, ROLES, STOCK, StoreFacts

if TYPE_CHECKING:
    from foundation_lab.simulation.simpy_models.run import Run

_MOST_REMEMBERED: Final = 1_000
"""The taken items, beyond those of the start, whose return is awaited. The items of a queue never
return."""

_FORGOTTEN_AT_ONCE: Final = 50
"""Finding the oldest key of a dictionary is slow after many deletions."""

_TOKENS: Final = (str, bytes, int, float, tuple, type(None))
"""Values of these types are often constants, so that one object stands for many items."""


class _Stay(msgspec.Struct, eq=False, gc=False):
    """One stay of an item in the store; see `STAY_FIELDS`.

    Attributes:
        number: The number of the item in `EntityFacts`.
        path: How a new item came here, while it is in the store.
        key: The id of the item that its taker got, until another item has it.
        kind_of_taker: The name of the process that took it.
        returned: The time at which it came back.
        resumed: The time at which its taker asked again.
        looked: The time at which its taker found the store empty.
    """

    entered: float
    put: int
    number: int
    path: Path = 0
    left: float = math.inf
    key: int | None = None
    get: int = 0
    taker: int = 0
    kind_of_taker: str | None = None
    returned: float = math.inf
    put_back: int = 0
    resumed: float = math.inf
    looked: float = -math.inf


def _unlist(stays: dict[int, list[_Stay]], key: int, stay: _Stay) -> None:
    (own := stays[key]).remove(stay)
    if not own:
        del stays[key]


class Ledger:
    """The stays of the items of one store."""

    def __init__(self, run: Run, store: Any) -> None:
        self._run, self._store, self._env = run, store, run.env
        self._created, self._relations = run.env._now, run.relations
        self._living, self._paths = run.living, run.lineage.by_items
        self._requesters, self._added = run.requesters, array("i")
        self._stays: list[_Stay] = []
        self._inside: dict[int, list[_Stay]] = {}  # by the id of the item
        self._level = 0
        self.aside: dict[_Stay, Any] = {}  # the items that a subclass keeps in another list
        self._founders: dict[int, Any] = {}  # the distinct items of the start, by their ids
        self._first_items = 0
        self._newcomers = 0
        self._outside: dict[_Stay, Any] = {}  # the taken items, the oldest first
        self._outside_by_item: dict[int, list[_Stay]] = {}
        self._outside_by_taker: dict[int, list[_Stay]] = {}
        self._last_take: dict[int, _Stay] = {}  # of each process that has not asked again
        self._workers: set[int] = set()

    @property
    def takers(self) -> int:
        """The number of processes that have taken an item, and not asked again."""
        return len(self._last_take)

    # -- Changes -------------------------------------------------------------------------------

    def asked(self, taker: int) -> None:
        """Note that a process is ready for another item; it is a worker if time has passed."""
        earlier = self._last_take.pop(taker, None)
        if earlier is not None:
            now = earlier.resumed = self._env._now
            if now > earlier.left:
                self._workers.add(taker)

    def seen_empty(self) -> None:
        """Note that the running process has found the store empty, as one that polls does."""
        stay = self._last_take.get(self._run.number_of(self._env._active_proc) or -1)
        if stay is not None and stay.looked <= stay.left and stay.looked != self._env._now:
            stay.looked = self._env._now
            self._relations.looks.fromlist([stay.number, stay.looked])

    def offered(self, item: Any, number: int, process: Any, putter: int) -> None:
        """Note that a process wants to put an item; the store may still be full."""
        relations, known = self._relations, self._living.get(process)
        own = known[1] if known else 0
        if putter in relations.hands or own in relations.inherited:
            relations.offered(number, item, self, own, putter)

    def granted(self, request: Any, number: int, action: str) -> None:
        """Note a put or a get that has changed the items."""
        requester = self._requesters[number - 1]
        if action == "put":
            self._enter(getattr(request, "item", None), number, request.proc, requester)
        elif self._inside:
            # A subclass may hand out something else than it was given.
            item = request._value
            key = id(item) if id(item) in self._inside else self._missing()[0]
            self._lend(self._remove(key), item, number, request.proc, requester)
        if self._level != len(self._store.items):
            self.compare()

    def edited(self, method: str, arguments: tuple[Any, ...], result: Any) -> None:
        """Note that the model has called a method of the list of items."""
        process = self._env._active_proc
        taken = result if method == "pop" else arguments[0] if method == "remove" else self
        if method == "append":
            self._enter(arguments[0], 0, process, self._run.number_of(process))
        elif id(taken) in self._inside:
            self._leave(id(taken), taken, 0, process, self._run.number_of(process))
        self.compare()

    def set_aside(self, entry: Any) -> None:
        """Note that the store has moved an entry from its list of items to another of its own."""
        if id(entry) in self._inside:
            self.aside[self._remove(id(entry))] = entry

    def handed_out(self, item: Any) -> None:
        """Note that a process has taken an item that was set aside."""
        own = (
            stay
            for stay, entry in self.aside.items()
            # The store may have kept the item together with other values, such as its delay.
            if entry is item or (isinstance(entry, tuple) and id(item) in map(id, entry))
        )
        stay, process = next(own, None) or next(iter(self.aside)), self._env._active_proc
        del self.aside[stay]
        self._lend(stay, item, 0, process, self._run.number_of(process))

    def compare(self) -> None:
        """Note the items that the model has added or removed in another way."""
        surplus = len(self._store.items) - self._level
        if not surplus:
            return
        process = self._env._active_proc
        number = self._run.number_of(process)
        if surplus < 0:
            for key in self._missing()[:-surplus]:
                self._leave(key, None, 0, process, number)
            return
        known = Counter({key: len(stays) for key, stays in self._inside.items()})
        new = []
        for item in self._store.items:
            known[id(item)] -= 1
            if known[id(item)] < 0:
                new.append(item)
        for item in new[-surplus:]:
            self._enter(item, 0, process, number)

    def _missing(self) -> list[int]:
        """Return the keys of the items that are no longer in the store, or else of all items."""
        present = Counter(map(id, self._store.items))
        gone = [key for key, stays in self._inside.items() for _ in range(present[key], len(stays))]
        return gone or list(self._inside)

    def _enter(self, item: Any, put: int, process: Any, putter: int) -> None:
        now, key = self._env._now, id(item)
        stay = _Stay(now, put, put or self._relations.added(self._run.own_number(process)))
        if not put:
            self._added.append(stay.number)
            self.offered(item, stay.number, process, putter)
        same = self._inside.get(key)
        if same:  # the same object twice is a token, which identifies no item
            self._founders.pop(key, None)
        may_return = (self._first_items and self._outside) or key in self._outside_by_item
        if may_return and (borrowed := self._returned_stay(item, process, putter)):
            borrowed.returned, borrowed.put_back = now, put
            self._forget(borrowed)
            if putter != borrowed.taker:
                self._run.released(borrowed.get, process)
        elif now == self._created and (process is None or not isinstance(item, _TOKENS)):
            self._first_items += 1
            if not same:
                self._founders[key] = remembered(item)
        else:
            self._newcomers += 1
            if put:
                own = self._living[process][1] if process in self._living else 0
                stay.path = -put, self._paths.get(own, own)
        self._stays.append(stay)
        if same:
            same.append(stay)
        else:
            self._inside[key] = [stay]
        self._level += 1

    def _returned_stay(self, item: Any, process: Any, putter: int) -> _Stay | None:
        """Return the earlier stay of an item that comes back; ``None`` if the item is new."""
        key = id(item)
        same_item = self._outside_by_item.get(key, ())
        # A freed item may have had the same id.
        while same_item and not is_remembered(self._outside[same_item[0]], item):
            _unlist(self._outside_by_item, key, freed := same_item[0])
            freed.key = None
        if same_item and key in self._founders and is_remembered(self._founders[key], item):
            return same_item[0]  # any process can return one of the first items
        if not same_item and not self._first_items:
            return None
        lineage, number = self._run.lineage, self._run.own_number(process)
        for taker in (putter, *lineage.steps(number)):
            if held := self._outside_by_taker.get(taker):
                own = (
                    [stay for stay in held if is_remembered(self._outside[stay], item)]
                    if same_item
                    else []
                )
                # A pool that is filled at the start may get a new token for the one that it lent.
                # In a store that begins empty, another item is rather an answer or a further job.
                if own or self._first_items:
                    return own[0] if own else held[-1]
        # A customer may pass the item on through other stores, as a bed goes to the cleaners. If a
        # worker does so, the item is a job that comes round again.
        if len(same_item) == 1 and (taker := same_item[0].taker) not in self._workers:
            return same_item[0] if taker in lineage.suppliers(number) else None
        return None

    def _leave(self, key: int, item: Any, get: int, process: Any, taker: int) -> None:
        self._lend(self._remove(key), item, get, process, taker)

    def _remove(self, key: int) -> _Stay:
        stay = (same := self._inside[key]).pop(0)
        if not same:
            del self._inside[key]
        self._level -= 1
        return stay

    def _lend(self, stay: _Stay, item: Any, get: int, process: Any, taker: int) -> None:
        if taker in self._last_take:
            self.asked(taker)
        stay.left, stay.get, stay.taker = self._env._now, get, taker
        self._last_take[taker] = stay
        stay.kind_of_taker = getattr(process, "name", None)
        if stay.path and process in self._living:
            number = self._living[process][1]
            self._paths[number] = number, stay.path
        key = stay.key = id(item)
        memory = self._outside[stay] = remembered(item)
        stay.path = 0
        if taker:
            self._relations.took(taker, self, stay.number, item, memory)
        self._outside_by_item.setdefault(key, []).append(stay)
        self._outside_by_taker.setdefault(taker, []).append(stay)
        if len(self._outside) > self._first_items + _MOST_REMEMBERED + _FORGOTTEN_AT_ONCE:
            for oldest in list(islice(self._outside, _FORGOTTEN_AT_ONCE)):
                self._forget(oldest)

    def _forget(self, stay: _Stay) -> None:
        del self._outside[stay]
        _unlist(self._outside_by_taker, stay.taker, stay)
        if stay.key is not None:
            _unlist(self._outside_by_item, stay.key, stay)

    # -- The result ----------------------------------------------------------------------------

    def facts(self, name: str, at_work: set[int]) -> StoreFacts:
        """Return the role and the stays so far.

        Args:
            name: The name of the store.
            at_work: The processes whose work has not ended.
        """
        self.compare()
        gone = [stay for stay in self._stays if stay.left < math.inf]
        taken = [stay for stay in gone if stay.get] or gone  # the others gave up, or were removed
        stated = getattr(self._store, "role", None)
        role = stated if isinstance(stated, str) and stated in ROLES else self._role(taken, at_work)
        borrowers = {stay.kind_of_taker for stay in gone if stay.returned < math.inf}
        rows, ends = array("d"), self._run.ends
        for stay in self._stays:
            if role != POOL:
                done = min(stay.resumed, ends[stay.taker])
            elif stay.returned < math.inf:
                done = stay.returned
            else:
                # Processes of a kind that returns nothing send the item home, as after a shift.
                may_return = stay.kind_of_taker in borrowers or not borrowers
                done = math.inf if may_return and stay.taker in at_work else stay.left
            rows.fromlist(
                [stay.entered, stay.left, done, stay.put, stay.get, stay.put_back, stay.taker]
            )
        return StoreFacts(name, role, rows.tobytes(), self._added.tobytes())

    def _role(self, taken: list[_Stay], at_work: set[int]) -> str:
        kept = [stay.taker for stay in taken if stay.returned == math.inf]
        returns = len(taken) - len(kept)
        still_borrowed = len(at_work.intersection(kept))
        # Jobs may be put back for their next turn, too, but they outnumber their workers.
        takers = [stay.taker for stay in taken]
        if returns > len(kept) - still_borrowed and self._newcomers <= len(set(takers)):
            return POOL
        takes, workers, ends = Counter(takers), self._workers, self._run.ends
        of_workers = sum(takes[taker] for taker in workers)
        of_customers = sum(takes[each] for each in takes.keys() - workers if ends[each] < math.inf)
        # The items of a store from which nothing is taken are finished goods, and wait for nothing.
        return QUEUE if taken and of_workers >= of_customers else STOCK
