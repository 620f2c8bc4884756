"""Notices a check that passes only because its predicate got an enum member as recorded text.

`RecordedEnums` restores the members that a predicate names, but cannot see through
``lambda state: state in settings.bad``. That gets ``"State.LOST"``, and never matches. Passing it
the member would break the predicates that expect the text, so the verdict stays, and the check is
tried twice more:

1. With the member, from any imported enum that has this text. If it still passes, all is well.
2. With a meaningless text. If it now fails, as with ``state != "State.OK"``, it was written for
   the text. Otherwise it does not read the text, and has missed a violation.
"""

from __future__ import annotations

import gc
from collections import defaultdict
from contextlib import suppress
from enum import Enum
from operator import is_
from types import FunctionType, ModuleType
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.errors import _Notice, warn_without_failing
from foundation_lab.testing.recorded_enums import RecordedEnums
from foundation_lab.testing.vacuity.subject import subclasses
from foundation_lab.testing.vacuity.vacuous import VacuousWait

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence

    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.expected_event import Wanted

_MOST_OBJECTS: Final = 10_000
"""How many of the objects nearest to a predicate are watched for its side effects."""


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
        self._texts: set[str] = set()
        self._state: list[object] = []

    def restored(self, record: Record) -> Record:
        """Return a record as the check gets it."""
        return self._enums.restored(record, self._note if self._predicates else None)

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

        for members in _members_for(self._texts):
            # A predicate that counts or collects its arguments must not be called again.
            state = _objects_near(self._predicates)
            is_repeatable = len(state) == len(self._state) and all(map(is_, state, self._state))
            if is_repeatable and not (
                fails_with(members) and fails_with(dict.fromkeys(members, "?")) is False
            ):
                continue
            text = min(members)
            effect = "With the member, it fails. " if is_repeatable else ""
            message = (
                f"{check} may have passed by mistake: its predicate received recorded text, such "
                f"as {text!r}, instead of enum members. {effect}Name the enum in the predicate "
                f"itself, as in `lambda value: value is {type(members[text]).__name__}."
                f"{members[text].name}`, or check the run with monitor()."
            )
            warn_without_failing(_Notice(message), VacuousWait)
            return

    def _note(self, text: str) -> str:
        if not self._texts:
            self._state = _objects_near(self._predicates)
        self._texts.add(text)
        return text


def _members_for(texts: Collection[str]) -> Iterator[dict[str, Enum]]:
    """Yield the members that have some texts; several times if a class has been defined again."""
    found: dict[str, list[Enum]] = defaultdict(list)
    for kind in dict.fromkeys(subclasses(Enum)) if texts else ():
        if not issubclass(kind, str | int | float):  # those are recorded as their values
            with suppress(Exception):  # it may have any `__str__`
                # The second mapping also has the combinations of flags that have been used.
                for member in {*kind.__members__.values(), *kind._value2member_map_.values()}:
                    if str(member) in texts:
                        found[str(member)].append(member)
    for turn in range(max(map(len, found.values()), default=0)):
        yield {text: members[turn % len(members)] for text, members in found.items()}


def _objects_near(predicates: Iterable[object]) -> list[object]:
    """Return what some functions can reach, nearest first. It changes if they store anything."""
    found: list[Any] = list(predicates)
    visited: set[int] = set()
    for thing in found:  # the list grows meanwhile
        if len(found) > _MOST_OBJECTS:
            break
        if id(thing) in visited or isinstance(thing, ModuleType | type | Enum):
            continue
        visited.add(id(thing))
        if isinstance(thing, FunctionType):
            found += [thing.__closure__, thing.__defaults__]
            found += map(thing.__globals__.get, thing.__code__.co_names)
        else:
            found += gc.get_referents(thing)
    return found
