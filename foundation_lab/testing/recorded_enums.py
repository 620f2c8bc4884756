"""Restores enum members in recorded events, so that they match as they did during the run.

A recording stores ``State.LOST`` as text, and a member of a `StrEnum` or `IntEnum` as its value.
Only the enums that a check itself mentions are restored. So nothing is imported or looked up by
name, and a check that expects the text still gets it.
"""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from dis import get_instructions
from enum import Enum, EnumType
from functools import partial
from itertools import takewhile
from types import BuiltinMethodType, CodeType, FunctionType, MethodType, ModuleType
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from foundation_lab.telemetry.record import AdHoc

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator

    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.expected_event import Wanted

_DEPTH: Final = 4
"""Enough for a lambda that calls a function that reads a set of members from a module."""

_READING: Final = {"LOAD_ATTR", "LOAD_METHOD"}
_PREPARING: Final = {"PUSH_NULL", "PRECALL", "EXTENDED_ARG", "CONVERT_VALUE"}
"""The instructions that some Python versions put between a value and its use."""


class RecordedEnums:
    """The enum members that some filters mention.

    Args:
        filters: The filters of one check.
        object_fields: Returns the fields of an event name that were emitted as objects.
    """

    def __init__(
        self, filters: Iterable[Wanted], object_fields: Callable[[str], Collection[str]]
    ) -> None:
        self._object_fields = object_fields
        # By field and recorded value. The field is None for `where`, which may read any.
        self._members: dict[str | None, dict[object, Enum]] = defaultdict(dict)
        for wanted in filters:
            for field, matcher in (*wanted.conditions.items(), (None, wanted.where)):
                for member in _mentioned(matcher, _DEPTH):
                    stored = member.value if _is_stored_by_value(member) else str(member)
                    self._members[field][stored] = member

    def restored(self, record: Record) -> Record:
        """Return a record with members in the place of their recorded values."""
        event = record.event
        if not self._members or not isinstance(event, AdHoc):
            return record
        objects = self._object_fields(record.name)
        numbers, labels = (
            {name: self._value(name, each, name in objects) for name, each in group.items()}
            for group in (event.measurements, event.metadata)
        )
        return replace(record, event=AdHoc(event.event_name, numbers, labels))

    def _value(self, field: str, value: Any, was_object: bool) -> Any:  # noqa: FBT001
        if isinstance(value, list):
            return [self._value(field, each, was_object) for each in value]
        if isinstance(value, dict):
            return {key: self._value(field, each, was_object) for key, each in value.items()}
        key = value
        if isinstance(value, str) and value.startswith('"'):  # an object in a column of texts
            key, was_object = value.strip('"'), True
        member = self._members[field].get(key, self._members[None].get(key))
        if member is None or isinstance(value, bool):
            return value
        is_member = member == value if _is_stored_by_value(member) else was_object
        return member if is_member else value


def _is_stored_by_value(member: object) -> bool:
    return isinstance(member, str | int | float)


def _mentioned(matcher: Any, depth: int, names: Collection[str] = ()) -> Iterator[Enum]:
    """Yield the members of the enums in a matcher; `names` are the attributes that it reads."""
    inner: Iterable[Any] = ()
    if isinstance(matcher, Enum):
        yield from (*type(matcher), matcher)  # a combination of flags is not listed
    elif isinstance(matcher, EnumType):
        yield from matcher
    elif isinstance(matcher, dict):
        inner = (*matcher, *matcher.values())
    elif isinstance(matcher, list | tuple | set | frozenset):
        inner = matcher
    elif isinstance(matcher, partial):
        inner = (matcher.func, *matcher.args, *matcher.keywords.values())
    elif isinstance(matcher, MethodType | BuiltinMethodType):
        inner = (getattr(matcher, "__func__", None), matcher.__self__)
    elif isinstance(matcher, FunctionType):
        names = list(_names_in(matcher.__code__))
        inner = (*map(matcher.__globals__.get, names), *_captured_by(matcher, names))
    elif isinstance(matcher, ModuleType | type):
        inner = map(vars(matcher).get, names)
    for each in inner if depth else ():
        yield from _mentioned(each, depth - 1, names)


def _names_in(code: CodeType) -> Iterator[str]:
    """Yield the variables and attributes that code uses, except to get a member's recorded form.

    A predicate with ``str(State.LOST)`` or ``State.LOST.name`` was written for the recorded text.
    """
    steps = [each for each in get_instructions(code) if each.opname not in _PREPARING]
    for at, step in enumerate(steps):
        if step.opname in {"LOAD_GLOBAL", "LOAD_DEREF"}:
            reads = takewhile(lambda each: each.opname in _READING, steps[at + 1 :])
            attributes = [each.argval for each in reads]
            use = steps[at + len(attributes) + 1].opname
            is_text = use.startswith("FORMAT") or (use == "CALL" and steps[at - 1].argval == "str")
            if not is_text and {"name", "value"}.isdisjoint(attributes):
                yield from (step.argval, *attributes)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names_in(constant)


def _captured_by(function: FunctionType, names: Collection[str]) -> Iterator[Any]:
    yield from function.__defaults__ or ()
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        if name in names:
            with suppress(ValueError):  # the variable has no value yet
                yield cell.cell_contents
