"""Notices a check that passes only because its predicate got an enum member as recorded text.

`RecordedEnums` restores the members that a predicate names, but cannot see through
``lambda state: state in settings.bad``. That gets ``"State.LOST"``, and never matches. Passing it
the member would break the predicates that expect the text, so the verdict stays. If the enum is
among the objects that the predicate can reach, the check is tried twice more:

1. With the member. If it still passes, all is well.
2. With a meaningless text. If it now fails, as with ``state != "State.OK"``, it was written for
   the text. Otherwise it does not read the text, and has missed a violation.
"""

from __future__ import annotations

import gc
from contextlib import suppress
from enum import Enum, EnumType
from operator import is_
from types import FunctionType, ModuleType
from typing import TYPE_CHECKING, Any, Final

from foundation_lab._user_code.bytecode import with_inner_code
from foundation_lab.errors import _Notice, warn_without_failing
from foundation_lab.testing.recorded_enums import RecordedEnums
from foundation_lab.testing.vacuity.vacuous import VacuousWait

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.expected_event import Wanted

_MOST_OBJECTS: Final = 10_000
"""How many of the objects nearest to a predicate are examined, which takes milliseconds."""


class EnumTrial:
    """Restores the records of one check, and can try the check with other values.

    Args:
        filters: The filters of the check.
        object_fields: Returns the fields of an event name that were emitted as objects.
        predicate: A further function that gets the records, such as that of an invariant.
    """

    def __init__(
        self,
        filters: Sequence[Wanted],
        object_fields: Callable[[str], Collection[str]],
        predicate: object = None,
    ) -> None:
        matchers = [each for one in filters for each in (*one.conditions.values(), one.where)]
        self._predicates = list(filter(callable, [*matchers, predicate]))
        self._enums = RecordedEnums(filters, object_fields)
        self._near = _objects_near(self._predicates)
        self._at_hand = _members_among(self._near)
        self._missed: dict[str, Enum] = {}  # those of them that the predicates got as text

    def restored(self, record: Record) -> Record:
        """Return a record as the check gets it."""
        return self._enums.restored(record, self._note if self._at_hand else None)

    def warn_if_members_fail(
        self,
        check: object,
        records: Callable[[], Iterable[Record]],
        fails: Callable[[Iterable[Record]], bool],
    ) -> None:
        """Warn if a check that has passed on some records `fails` with members in them."""

        def fails_with(values: Mapping[str, object]) -> bool | None:
            def value_of(text: str) -> object:
                return values.get(text, text)

            with suppress(Exception):  # a predicate that raises was written for other values
                return fails(self._enums.restored(record, value_of) for record in records())
            return None

        if not self._missed:
            return
        # A predicate that counts or collects its arguments must not be called again.
        near = _objects_near(self._predicates)
        is_repeatable = len(near) == len(self._near) and all(map(is_, near, self._near))
        meaningless = dict.fromkeys(self._missed, "?")
        if is_repeatable and not (fails_with(self._missed) and fails_with(meaningless) is False):
            return
        text = min(self._missed)
        message = (
            f"{check} may have passed by mistake: its predicate received recorded text, such as "
            f"{text!r}, instead of enum members{', with which it fails' * is_repeatable}. Name "
            f"{type(self._missed[text]).__name__} in the predicate itself, or use monitor()."
        )
        warn_without_failing(_Notice(message), VacuousWait)

    def _note(self, text: str) -> str:
        if text in self._at_hand:
            self._missed[text] = self._at_hand[text]
        return text


def _objects_near(predicates: Iterable[object]) -> list[object]:
    """Return what some functions can reach, nearest first. It changes if they store anything."""
    found: list[Any] = list(predicates)
    visited: set[int] = set()
    names: dict[str, None] = {}  # of a module, only these attributes are followed
    for thing in found:  # the list grows meanwhile
        if len(found) > _MOST_OBJECTS:
            break
        if id(thing) in visited or issubclass(type(thing), Enum | EnumType):
            continue
        visited.add(id(thing))
        if type(thing) is FunctionType:
            own = [name for code in with_inner_code(thing.__code__) for name in code.co_names]
            names |= dict.fromkeys(own)
            found += [thing.__closure__, thing.__defaults__, *map(thing.__globals__.get, own)]
        elif issubclass(type(thing), ModuleType):
            found += map(vars(thing).get, names)
        else:
            found += gc.get_referents(thing)
    return found


def _members_among(things: Iterable[Any]) -> dict[str, Enum]:
    """Return all members of the enums among some objects, by the text that a recording has."""
    classes = (thing if issubclass(type(thing), EnumType) else type(thing) for thing in things)
    return {
        str(member): member
        for kind in dict.fromkeys(classes)
        if issubclass(kind, Enum) and not issubclass(kind, str | int | float)  # stored by value
        # The second mapping also has the combinations of flags that have been used.
        for member in (*kind.__members__.values(), *kind._value2member_map_.values())
    }
