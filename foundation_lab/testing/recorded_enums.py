"""Restores enum members in recorded events, so that they match as they did during the run.

A recording stores ``State.LOST`` as text, and a member of a `StrEnum` or `IntEnum` as its value.
Only the enums that a check itself mentions are restored. So nothing is imported or looked up by
name, and a check that expects the text still gets it.
"""

from __future__ import annotations

from collections import ChainMap, defaultdict
from dis import get_instructions
from enum import Enum, EnumType
from functools import partial
from itertools import pairwise, takewhile
from types import BuiltinMethodType, CodeType, FunctionType, MethodType, ModuleType
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from foundation_lab._user_code.bytecode import enclosed_by
from foundation_lab.telemetry.record import AdHoc

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator
    from dis import Instruction

    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.expected_event import Wanted

_DEPTH: Final = 4
"""Enough for a lambda that calls a function that reads a set of members from a module."""

_READING: Final = {"LOAD_ATTR", "LOAD_METHOD"}
_PREPARING: Final = {"PUSH_NULL", "PRECALL", "EXTENDED_ARG", "CONVERT_VALUE"}
"""The instructions that some Python versions put between a value and its use."""

_CONVERTING: Final = {"name", "value", "__members__"}
"""The attributes that give a member's text or value, rather than the member."""

_PARSING: Final = {"split", "rsplit", "rpartition", "removeprefix", "startswith", "endswith"}
"""The methods with which a predicate takes ``"State.LOST"`` apart. A member lacks them."""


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
                if isinstance(matcher, FunctionType) and _parses_its_argument(matcher.__code__):
                    continue
                for member in _mentioned(matcher, _DEPTH):
                    stored = member.value if _is_stored_by_value(member) else str(member)
                    self._members[field][stored] = member

    def restored(self, record: Record, other: Callable[[str], object] | None = None) -> Record:
        """Return a record with members in the place of their recorded values.

        `other` gets the text of each other object, and returns what to put in its place.
        """
        event = record.event
        if not (self._members or other) or not isinstance(event, AdHoc):
            return record
        objects = self._object_fields(record.name)
        numbers, labels = (
            {name: self._value(name, each, name in objects, other) for name, each in group.items()}
            for group in (event.measurements, event.metadata)
        )
        return replace(record, event=AdHoc(event.event_name, numbers, labels))

    def _value(self, field: str, value: Any, was_object: bool, other: Any) -> Any:  # noqa: FBT001
        if isinstance(value, list):
            return [self._value(field, each, was_object, other) for each in value]
        if isinstance(value, dict):
            return {key: self._value(field, each, was_object, other) for key, each in value.items()}
        key = value
        if isinstance(value, str) and value.startswith('"'):  # an object in a column of texts
            key, was_object = value.strip('"'), True
        member = self._members[field].get(key, self._members[None].get(key))
        if member is None and other and was_object and isinstance(key, str):
            replacement = other(key)
            return value if replacement is key else replacement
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
    elif isinstance(matcher, EnumType) and not _only_supplies_texts(matcher, names):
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
        captured = _captured_by(matcher)
        names = list(_names_in(matcher.__code__, captured))
        inner = map(ChainMap(captured, matcher.__globals__).get, names)
    elif isinstance(matcher, ModuleType | type):
        inner = map(vars(matcher).get, names)
    for each in inner if depth else ():
        yield from _mentioned(each, depth - 1, names)


def _only_supplies_texts(kind: EnumType, names: Collection[str]) -> bool:
    """Return whether code calls `str` and names no member, as ``map(str, State)`` does."""
    return "str" in names and kind.__members__.keys().isdisjoint(names)


def _parses_its_argument(code: CodeType) -> bool:
    """Return whether a function treats its first argument as text, as ``state.split(".")`` does."""
    return any(
        _loaded_by(step)[-1:] == code.co_varnames[:1]
        and after.opname in _READING
        and after.argval in _PARSING
        for step, after in pairwise(_steps_of(code))
    )


def _names_in(code: CodeType, captured: Collection[str]) -> Iterator[str]:
    """Yield the outer variables and their attributes that code uses, except to get a recorded form.

    A predicate with ``str(State.LOST)`` or ``State.LOST.name`` was written for the recorded text.
    """
    steps = _steps_of(code)
    for at, step in enumerate(steps):
        *others, variable = _loaded_by(step)
        yield from (other for other in others if other in captured)
        if step.opname != "LOAD_GLOBAL" and variable not in captured:
            continue
        reads = takewhile(lambda each: each.opname in _READING, steps[at + 1 :])
        attributes = [each.argval for each in reads]
        is_text = _makes_text(steps[at - 1], steps[at + len(attributes) + 1])
        if not is_text and _CONVERTING.isdisjoint(attributes):
            yield from (variable, *attributes)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names_in(constant, captured)


def _steps_of(code: CodeType) -> list[Instruction]:
    return [each for each in get_instructions(code) if each.opname not in _PREPARING]


def _loaded_by(step: Instruction) -> tuple[str, ...]:
    """Return the variables that an instruction loads (two at most), or else an empty name."""
    if step.opname not in {"LOAD_GLOBAL", "LOAD_DEREF"} and "LOAD_FAST" not in step.opname:
        return ("",)
    return step.argval if isinstance(step.argval, tuple) else (step.argval,)


def _makes_text(before: Instruction, after: Instruction) -> bool:
    """Return whether two instructions turn the value between them into text."""
    if after.opname == "CALL":
        return bool(before.argval == "str")
    return after.opname.startswith("FORMAT") or after.argrepr == "%"


def _captured_by(function: FunctionType) -> dict[str, Any]:
    """Return a function's defaults and enclosed variables by name."""
    code = function.__code__
    parameters = reversed(code.co_varnames[: code.co_argcount])
    captured = dict(zip(parameters, reversed(function.__defaults__ or ()), strict=False))
    return captured | enclosed_by(function) | (function.__kwdefaults__ or {})
