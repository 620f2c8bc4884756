"""Follows each item through a store: when it entered, when it left, and who took it.

A model may say what the items are, with the attribute `role` of its store. Only the items of a pool
are followed further, until they are returned.
"""

from __future__ import annotations

import math
from array import array
from collections import Counter
from typing import TYPE_CHECKING, Any

import msgspec

from foundation_lab.telemetry.store_facts import POOL, ROLES, StoreFacts

if TYPE_CHECKING:
    from foundation_lab.simulation.simpy_recording.run import RecordedRun


class _Stay(msgspec.Struct, eq=False, gc=False):
    """One stay of an item in the store; see `STAY_FIELDS`.

    Attributes:
        returned: The time at which it came back to its pool.
        resumed: The time at which its taker asked again.
    """

    entered: float
    put: int
    left: float = math.inf
    get: int = 0
    taker: int = 0
    returned: float = math.inf
    put_back: int = 0
    resumed: float = math.inf


class ItemStays:
    """The stays of the items of one store."""

    def __init__(self, run: RecordedRun, store: Any) -> None:
        self._run, self._store, self._env = run, store, run.env
        self._requesters = run.requesters
        self._stays: list[_Stay] = []
        self._inside: dict[int, list[_Stay]] = {}  # by the id of the item
        self._level = 0
        self.aside: dict[_Stay, Any] = {}  # the items that a subclass keeps in another list
        self._last_take: dict[int, _Stay] = {}  # of each process that has not asked again
        self._loans = _Loans(run)
        self._has_missed_a_loan = False

    # -- Changes -------------------------------------------------------------------------------

    def asked(self, taker: int) -> None:
        """Note that a process is ready for another item."""
        if (earlier := self._last_take.pop(taker, None)) is not None:
            earlier.resumed = self._env._now

    def granted(self, request: Any, number: int, action: str) -> None:
        """Note a put or a get that has changed the items."""
        requester = self._requesters[number - 1]
        if action == "put":
            self._enter(getattr(request, "item", None), number, request.proc, requester)
        elif self._inside:
            # A subclass may hand out something else than it was given.
            item = request._value
            key = id(item) if id(item) in self._inside else self._missing()[0]
            self._lend(self._remove(key), item, number, requester)
        if self._level != len(self._store.items):
            self.compare()

    def edited(self, method: str, arguments: tuple[Any, ...], result: Any) -> None:
        """Note that the model has called a method of the list of items."""
        process = self._env._active_proc
        taken = result if method == "pop" else arguments[0] if method == "remove" else self
        if method == "append":
            self._enter(arguments[0], 0, process, self._run.number_of(process))
        elif id(taken) in self._inside:
            self._lend(self._remove(id(taken)), taken, 0, self._run.number_of(process))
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
        self._lend(stay, item, 0, self._run.number_of(process))

    def compare(self) -> None:
        """Note the items that the model has added or removed in another way."""
        surplus = len(self._store.items) - self._level
        if not surplus:
            return
        process = self._env._active_proc
        number = self._run.number_of(process)
        if surplus < 0:
            for key in self._missing()[:-surplus]:
                self._lend(self._remove(key), None, 0, number)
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
        stay, same = _Stay(self._env._now, put), self._inside.setdefault(id(item), [])
        if self._loans.items and (loan := self._loans.end(item, process, is_unique=not same)):
            loan.returned, loan.put_back = stay.entered, put
            if putter != loan.taker:
                self._run.released(loan.get, process)
        self._stays.append(stay)
        same.append(stay)
        self._level += 1

    def _remove(self, key: int) -> _Stay:
        stay = (same := self._inside[key]).pop(0)
        if not same:
            del self._inside[key]
        self._level -= 1
        return stay

    def _lend(self, stay: _Stay, item: Any, get: int, taker: int) -> None:
        if taker in self._last_take:
            self.asked(taker)
        stay.left, stay.get, stay.taker = self._env._now, get, taker
        self._last_take[taker] = stay
        if self._role() == POOL:
            self._loans.begin(stay, item)
        elif get:
            self._has_missed_a_loan = True

    def _role(self) -> str:
        """Return the role that the model has declared, or an empty string."""
        role = getattr(self._store, "role", None)
        return role if isinstance(role, str) and role in ROLES else ""

    # -- The result ----------------------------------------------------------------------------

    def facts(self, name: str) -> StoreFacts:
        """Return the role and the stays so far."""
        self.compare()
        role, rows, ends = self._role(), array("d"), self._run.ends
        for stay in self._stays:
            done = stay.returned if role == POOL else min(stay.resumed, ends[stay.taker])
            rows.fromlist(
                [stay.entered, stay.left, done, stay.put, stay.get, stay.put_back, stay.taker]
            )
        is_too_late = role == POOL and self._has_missed_a_loan
        return StoreFacts(name, role, rows.tobytes(), is_declared=bool(role) and not is_too_late)


class _Loans:
    """The items that are out of a pool.

    Attributes:
        items: The item of each loan, the oldest first. Keeping it prevents the reuse of its id.
    """

    def __init__(self, run: RecordedRun) -> None:
        self._run = run
        self.items: dict[_Stay, Any] = {}
        self._by_item: dict[int, list[_Stay]] = {}
        self._by_taker: dict[int, list[_Stay]] = {}

    def begin(self, loan: _Stay, item: Any) -> None:
        """Note that an item has been taken."""
        self.items[loan] = item
        self._by_item.setdefault(id(item), []).append(loan)
        self._by_taker.setdefault(loan.taker, []).append(loan)

    def end(self, item: Any, process: Any, *, is_unique: bool) -> _Stay | None:
        """End and return the loan of an item that is put in; ``None`` if it enlarges the pool.

        `is_unique` says that the store does not hold the same object already.
        """
        loan = self._loan_of(item, process, is_unique=is_unique)
        if loan is not None:
            _unlist(self._by_item, id(self.items.pop(loan)), loan)
            _unlist(self._by_taker, loan.taker, loan)
        return loan

    def _loan_of(self, item: Any, process: Any, *, is_unique: bool) -> _Stay | None:
        run, same = self._run, self._by_item.get(id(item), [])
        if is_unique and len(same) == 1:
            return same[0]
        # The object does not identify the loan: it is a constant such as "bed", or a new token. It
        # then comes from the borrower, from a process that this has started, or from one that
        # takes over when the borrower has left, as a cleaner does.
        for taker in (run.number_of(process), *run.lineage_of(process)):
            if held := self._by_taker.get(taker):
                return next((loan for loan in held if self.items[loan] is item), held[-1])
        return next((loan for loan in same or self.items if run.ends[loan.taker] < math.inf), None)


def _unlist(stays: dict[int, list[_Stay]], key: int, stay: _Stay) -> None:
    (own := stays[key]).remove(stay)
    if not own:
        del stays[key]
