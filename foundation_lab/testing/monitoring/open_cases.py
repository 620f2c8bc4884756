"""The earlier events that a property remembers, indexed by the values that they have bound."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Hashable, Iterable, Mapping
from itertools import count
from typing import Any, NamedTuple

from foundation_lab.telemetry.record import Record
from foundation_lab.testing.expecting.expected_event import Wanted


class _Case(NamedTuple):
    record: Record
    bound: dict[str, Any]


class OpenCases:
    """The events that still await a later one, such as orders that have not been paid.

    Each of them is a *case*. Looking one up takes the same time however many are open.

    Args:
        first: The event that opens a case.
        followers: The events for which cases will be looked up.
    """

    def __init__(self, first: Wanted, followers: Iterable[Wanted]) -> None:
        self._first = first
        self._numbers = count()
        self._cases: OrderedDict[int, _Case] = OrderedDict()
        self._indexes = {id(follower): _Index(first, follower) for follower in followers}

    def __len__(self) -> int:
        return len(self._cases)

    @property
    def oldest(self) -> Record:
        """The event of the oldest case; there must be one."""
        return next(iter(self._cases.values())).record

    def open(self, record: Record) -> bool:
        """Open a case if the record matches the first event; return whether it does."""
        bound = self._first.match(record, {})
        if bound is None:
            return False
        number = next(self._numbers)
        case = self._cases[number] = _Case(record, bound)
        for index in self._indexes.values():
            index.add(number, case)
        return True

    def oldest_followed_by(self, follower: Wanted, record: Record) -> Record | None:
        """Return the event of the oldest case for which the record is the follower, if any."""
        cases = self._indexes[id(follower)].find(record)
        return next((case.record for case in cases.values()), None)

    def close(self, follower: Wanted, record: Record) -> list[Record]:
        """Close the cases for which the record is the follower, and return their events."""
        cases = dict(self._indexes[id(follower)].find(record))
        for number, case in cases.items():
            del self._cases[number]
            for index in self._indexes.values():
                index.remove(number, case)
        return [case.record for case in cases.values()]


class _Index:
    """Cases, grouped by the values of the names that both the first event and a follower bind."""

    def __init__(self, first: Wanted, follower: Wanted) -> None:
        self._follower = follower
        self._fields = {
            name: field for name, field in follower.bindings.items() if name in first.bindings
        }
        self._groups: dict[Hashable, dict[int, _Case]] = {}

    def add(self, number: int, case: _Case) -> None:
        self._groups.setdefault(self._key_of(case), {})[number] = case

    def remove(self, number: int, case: _Case) -> None:
        key = self._key_of(case)
        del self._groups[key][number]
        if not self._groups[key]:
            del self._groups[key]

    def find(self, record: Record) -> Mapping[int, _Case]:
        group = self._groups.get(as_key([record.get(field) for field in self._fields.values()]))
        if group is None:
            return {}
        any_case = next(iter(group.values()))  # the follower cannot tell them apart
        return {} if self._follower.match(record, any_case.bound) is None else group

    def _key_of(self, case: _Case) -> Hashable:
        return as_key([case.bound[name] for name in self._fields])


def as_key(values: Iterable[object]) -> Hashable:
    """Return a key for a dictionary, which is equal for equal values, even if they are lists."""
    key = tuple(values)
    try:
        hash(key)
    except TypeError:
        return _Unhashable(key)
    return key


class _Unhashable(tuple[object, ...]):
    """Values that a dictionary has to tell apart by comparing them."""

    __slots__ = ()

    def __hash__(self) -> int:
        return 0
