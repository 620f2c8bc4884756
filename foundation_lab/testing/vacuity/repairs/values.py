"""Repairs of a value that has the right meaning in the wrong form, such as a class for its name."""

from __future__ import annotations

import re
from enum import Enum
from fnmatch import fnmatchcase
from numbers import Real
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.testing.matching import agrees
from foundation_lab.testing.vacuity.repairs.repair import Repair, source_of, with_fields
from foundation_lab.testing.vacuity.subject import subclasses

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.vacuity.subject import CheckedRun

_MESSAGES: Final = frozenset({"error", "message", "msg", "detail"})
"""The fields with prose, of which a test may quote a part. Elsewhere a part is another value."""


def of_value(wanted: Wanted, field: str, subject: CheckedRun) -> Iterator[Repair]:
    """Yield the filter with each recorded value that is another form of the expected one."""
    value = wanted.conditions.get(field, ...)
    forms = _forms(value)
    if not (forms or isinstance(value, re.Pattern | dict)):
        return
    how = "emitted" if subject.is_live else "recorded"
    reason = f"{source_of(value)} does not match {field} as it was {how}"
    for event in filter(wanted.matches_name, subject.custom_events):
        holds_objects = field in subject.object_fields(event)
        seen = subject.decoded_values(event, field)
        if not holds_objects and any(agrees(value, each) for each in seen):
            continue  # the form is right, so another field has decided
        for each in seen:
            is_object = holds_objects and isinstance(each, str)
            if is_object:
                written = _as_object(value, forms, each, is_live=subject.is_live)
            else:
                written = _as_plain(value, forms, each)
            repair = Repair(reason, with_fields(wanted, field, {field: each}))
            if written is not None:
                yield repair._replace(written={field: written}, is_certain=True)
            elif not is_object and _is_near(field, value, each):
                yield repair._replace(written={field: source_of(each)})


def _forms(value: Any) -> set[str]:
    """Return the texts that stand for a value, in lower case; a matcher has none.

    >>> sorted(_forms(Enum("State", {"LOST": 4}).LOST))
    ['4', 'lost', 'state.lost']
    """
    if isinstance(value, Enum):
        return {str(value).casefold(), str(value.name).casefold()} | _forms(value.value)
    if isinstance(value, type):
        classes = subclasses(value) if issubclass(value, BaseException) else [value]
        return {each.__name__.casefold() for each in classes}
    if isinstance(value, BaseException):
        return {type(value).__name__.casefold(), str(value).casefold()}
    if isinstance(value, list | tuple | set | frozenset):  # meant as "any of these"
        return set().union(*map(_forms, value))
    if isinstance(value, bytes):
        value = value.decode(errors="replace")
    if value is None or value is ... or callable(value) or isinstance(value, re.Pattern | dict):
        return set()
    return {(source_of(value) if isinstance(value, float) else str(value)).casefold()}


def _as_plain(value: Any, forms: set[str], seen: Any) -> str | None:
    """Return what to write instead of `value`, if it means a recorded text, number or list."""
    if isinstance(seen, list):
        is_item = isinstance(value, str | Real) and value in seen
        return f"lambda items: {value!r} in items" if is_item else None
    if isinstance(value, list | tuple | set | frozenset) and any(each == seen for each in value):
        return f"lambda value: value in {value!r}"
    has_another_type = isinstance(seen, str | Real) and type(seen) is not type(value)
    return source_of(seen) if has_another_type and forms & _forms(seen) else None


def _is_near(field: str, value: Any, seen: Any) -> bool:
    """Return whether a value may stand for a recorded one, although another event could have it."""
    return _is_part(field, value, seen) or _names_a_base_class(field, value, seen)


def _names_a_base_class(field: str, value: Any, seen: Any) -> bool:
    """Return whether a value names an exception, and a subclass of it was recorded."""
    if field not in {"kind", "error"} or not isinstance(value, str) or not value[:1].isupper():
        return False
    named = (each for each in subclasses(BaseException) if each.__name__ == value)
    return seen != value and any(seen == sub.__name__ for each in named for sub in subclasses(each))


def _is_part(field: str, value: Any, seen: Any) -> bool:
    """Return whether a value is a part of a message or a dict, which match only as a whole."""
    if isinstance(value, dict) and isinstance(seen, dict):
        return 0 < len(value) < len(seen) and agrees(value, {key: seen.get(key) for key in value})
    if isinstance(value, str) and isinstance(seen, str) and "*" in value and value.strip("*"):
        return fnmatchcase(seen, value)  # wildcards apply only to event names
    if not isinstance(seen, str) or " " not in seen:
        return False
    if isinstance(value, re.Pattern):
        return field in {*_MESSAGES, "reason"} and value.search(seen) is not None
    if field not in _MESSAGES:
        return False
    text = value.__name__ if isinstance(value, type) else value  # as in repr(error)
    return isinstance(text, str) and bool(text and re.search(rf"\b{re.escape(text)}\b", seen))


def _as_object(value: Any, forms: set[str], text: str, *, is_live: bool) -> str | None:
    """Return what to write instead of `value`, if it means the object that is recorded as `text`.

    A check during the run sees the object itself, whereas `judge` sees its text unless it is a
    member of an enum.
    """
    if members := _members_shown_as(text):
        is_right = isinstance(value, Enum | type) or (not is_live and value == text)
        meant = (source_of(each) for each in members if not is_right and forms & _forms(each))
        return next(meant, None)
    # An exception is recorded as its message, so its class is unknown. But `judge` can match no
    # such class, and a check during the run can match no name of one.
    if not is_live:
        is_class = isinstance(value, type) and issubclass(value, BaseException)
        return repr(text) if is_class or (value != text and str(value) == text) else None
    if isinstance(value, BaseException):  # exceptions are equal only to themselves
        return type(value).__name__ if str(value) == text else None
    if not isinstance(value, str):
        return None
    if value == text:
        return f"lambda value: str(value) == {text!r}"
    classes = subclasses(BaseException) if value[:1].isupper() else ()
    return value if any(each.__name__ == value for each in classes) else None


def _members_shown_as(text: str) -> list[Enum]:
    owner, _, name = text.partition(".")
    if not (owner.isidentifier() and name.isidentifier()):
        return []
    namesakes = (each for each in subclasses(Enum) if each.__name__ == owner)
    return [each[name] for each in namesakes if name in each.__members__]
