"""Collects a run's `EntityFacts`: who started whom, who waited, and which items were passed on.

This module only records observations. `foundation_lab.recording.entities` interprets them.
"""

from __future__ import annotations

import gc
import weakref
from array import array
from inspect import getgeneratorlocals
from types import GeneratorType
from typing import TYPE_CHECKING, Any, Final

import msgspec
from simpy import PriorityItem

from foundation_lab.telemetry.entity_facts import EntityFacts

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

_LARGEST_HAND: Final = 1_000
"""The maximum number of items remembered for a process that takes items but passes none on."""

_MOST_INHERITED: Final = 8
"""The maximum number of inherited hands, which would pile up if each process starts the next."""

_BUNDLES: Final = (tuple, list)
"""Putting an item of one of these types also passes on the objects inside it."""

_CONSTANTS: Final = (int, bool, type(None))
"""Two tuples that share a value of these types, such as a priority, may still be unrelated."""

_Objects = dict[int, tuple[int, Any, bool]]
"""Maps an object's id to its item number, its `remembered` token, and whether it is the item.

The last is false for a part of an item. The number is 0 if several items share that part.
"""


class _Reference(weakref.ref[Any]):
    """A weak reference made by the recorder, as opposed to one that the model uses as an item."""

    __slots__ = ()


def remembered(item: Any) -> Any:
    """Return a token that identifies an item later, if possible without keeping it alive."""
    return _Reference(item) if type(item).__weakrefoffset__ else item


def is_remembered(memory: Any, item: Any) -> bool:
    """Return whether an item is the remembered one, and not a new one with the same id."""
    return (memory() if type(memory) is _Reference else memory) is item


class _Hand(msgspec.Struct):
    """The items that a process has taken from one store since it last put something.

    This includes any that it had already taken in advance at that time.

    Attributes:
        latest: The number of the most recent item.
        passed: The number of the item that the process passed on last, or 0 if there is none.
        in_a_row: How many items it has taken without starting a process in between.
    """

    objects: _Objects
    latest: int = 0
    passed: int = 0
    in_a_row: int = 0
    has_put: bool = False
    has_started: bool = False

    def taken_in_advance(self) -> _Objects:
        """Return the objects that were taken after the one that was passed on last."""
        entries = list(self.objects.items())
        for position in reversed(range(len(entries))):
            if entries[position][1][0] == self.passed:
                return dict(entries[position + 1 :])
        return {}


_NO_HANDS: Final[dict[object, _Hand]] = {}


class Relations:
    """The relations between the processes and items of one environment.

    Attributes:
        starters, awaited, joined, askers, unattended, sleeps, looks, span_ends: See `EntityFacts`.
        has_takers: Whether a process has taken an item yet.
        hands: By process and store, the items that it has taken; the store of the last take last.
        inherited: By process, the items that its starter had when it started it.
    """

    def __init__(self) -> None:
        self.starters, self.awaited, self.joined = array("i"), array("i"), array("i")
        self.askers, self.unattended, self.span_ends = array("i"), array("i"), array("i")
        self.sleeps, self.looks = array("d"), array("d")
        self.has_takers = False
        self.hands: dict[int, dict[object, _Hand]] = {}
        self.inherited: dict[int, list[_Objects]] = {}
        self._started_for, self._started_with = array("i"), array("i")
        self._adders, self._passed_on = array("i"), array("i")

    def inherit(self, process: int, generator: object, starter: int, principal: int) -> None:
        """Note the items with which a process is started.

        Args:
            process: The new process.
            generator: Its generator, which holds nothing but its arguments yet.
            starter: The process that starts it.
            principal: The process on whose behalf the starter acts.
        """
        known = self.inherited[starter][:_MOST_INHERITED] if starter in self.inherited else []
        for hand in self.hands.get(principal, _NO_HANDS).values():
            self._started_for.fromlist([process, hand.latest])
            known.insert(0, hand.objects)
            hand.has_started = True
            if hand.in_a_row > 1:
                for argument in _arguments_of(generator):
                    for number in _numbers_in(argument, known[:1]):
                        self._started_with.extend((process, number))
        self.inherited[process] = known

    def took(self, taker: int, store: object, number: int, item: Any, memory: Any) -> None:
        """Note that a process has taken an item, which `memory` recognises."""
        if type(item) is PriorityItem:
            memory = remembered(item := item.item)
        key, hands = id(item), self.hands.get(taker)
        if hands is None:
            self.has_takers, hand = True, _Hand({})
            self.hands[taker] = {store: hand}
        else:
            hand = hands[store] = hands.pop(store) if store in hands else _Hand({})
        objects = hand.objects
        # The processes that were started with the earlier items keep the earlier dictionary.
        if hand.has_put or hand.has_started or len(objects) >= _LARGEST_HAND:
            may_keep = not hand.has_put and len(objects) < _LARGEST_HAND
            if not may_keep or (key in objects and is_remembered(objects[key][1], item)):
                is_ahead = hand.passed and hand.passed != hand.latest
                objects = hand.objects = hand.taken_in_advance() if is_ahead else {}
                hand.passed = 0
            hand.has_put, hand.has_started, hand.in_a_row = False, False, 0
        hand.in_a_row += 1
        hand.latest, objects[key] = number, (number, memory, True)
        if isinstance(item, _BUNDLES):
            for part in item:
                known = objects.get(id(part))
                is_shared = known and known[0] != number and is_remembered(known[1], part)
                memory = _Reference(part) if type(part).__weakrefoffset__ else part
                objects[id(part)] = 0 if is_shared else number, memory, False

    def added(self, process: int) -> int:
        """Return the number of an item that a process has added without a put."""
        self._adders.append(process)
        return -len(self._adders)

    def offered(self, number: int, item: Any, store: object, process: int, principal: int) -> None:
        """Note the earlier items that an item continues, when a process puts it into a store."""
        hands, earlier = self.hands.get(principal, _NO_HANDS), None
        for own, hand in hands.items():
            # A tool that is returned says nothing about the items from other stores.
            if own is store or store not in hands:
                hand.has_put = True
            earlier = hand.objects.get(id(item))
        if earlier and earlier[0] and is_remembered(earlier[1], item):  # the usual case
            self._passed_on.fromlist([number, earlier[0]])
            hand.passed = earlier[0]
            return
        known = [hand.objects for hand in reversed(hands.values())] if hands else []
        for each in _numbers_in(item, known + self.inherited.get(process, [])):
            self._passed_on.fromlist([number, each])
            if hands:
                hand.passed = each

    def items_in_hand(self) -> Iterator[Any]:
        """Yield the items that processes have taken, and their parts."""
        for hands in self.hands.values():
            for hand in hands.values():
                for _, memory, _ in hand.objects.values():
                    yield memory() if type(memory) is _Reference else memory

    def facts(
        self, awaited_now: Iterable[int], races: dict[str, Any], *, is_plain: bool
    ) -> EntityFacts:
        """Return the relations so far, given the living processes that their starter waits for."""
        return EntityFacts(
            starters=self.starters.tobytes(),
            awaited=self.awaited.tobytes(),
            joined=(self.joined + array("i", awaited_now)).tobytes(),
            askers=self.askers.tobytes(),
            unattended=self.unattended.tobytes(),
            adders=self._adders.tobytes(),
            started_for=self._started_for.tobytes(),
            started_with=self._started_with.tobytes(),
            passed_on=self._passed_on.tobytes(),
            sleeps=self.sleeps.tobytes(),
            looks=self.looks.tobytes(),
            span_ends=self.span_ends.tobytes(),
            is_plain=is_plain,
            **races,
        )


def _arguments_of(generator: object) -> Iterator[Any]:
    """Yield the objects that a generator refers to before it starts, which are its arguments."""
    yield from gc.get_referents(generator)
    # An argument that a lambda, comprehension or inner function mentions is hidden in a cell.
    if isinstance(generator, GeneratorType) and (captured := generator.gi_code.co_cellvars):
        variables = getgeneratorlocals(generator)
        yield from (variables[name] for name in captured if name in variables)


def _numbers_in(thing: Any, known: list[_Objects]) -> Iterable[int]:
    """Return the numbers of the known items that an object either is or contains."""
    if type(thing) is PriorityItem:
        thing = thing.item
    if number := _number_of(thing, known):
        return (number,)
    if not isinstance(thing, _BUNDLES):
        return ()
    return filter(None, dict.fromkeys(_number_of(part, known, is_part=True) for part in thing))


def _number_of(thing: Any, known: list[_Objects], *, is_part: bool = False) -> int:
    """Return the number of the latest item that is or contains an object; 0 if there is none."""
    for objects in known:
        found = objects.get(id(thing))
        if found is not None and is_remembered(found[1], thing):
            return 0 if is_part and not found[2] and type(thing) in _CONSTANTS else found[0]
    return 0
