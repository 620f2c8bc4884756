"""A corrected filter, and how it is tried and shown."""

from __future__ import annotations

import keyword
from enum import Enum
from typing import TYPE_CHECKING, Any, NamedTuple

from msgspec.structs import replace

from foundation_lab.testing.formatting import describe_wanted
from foundation_lab.testing.vacuity.predicates import uses_only_its_argument

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.expected_event import Wanted


class Repair(NamedTuple):
    """A filter that the test may have meant.

    Attributes:
        reason: Why the original filter misses the events that this one matches.
        wanted: The repaired filter, which expects values as they are recorded.
        written: Source code for those values that a test must write differently.
        requires: A further condition for an event to count as evidence.
        is_certain: Whether the original filter cannot match such events at all, as a text cannot
            match an enum. Otherwise it may be right, and merely resemble this one.
    """

    reason: str
    wanted: Wanted
    written: Mapping[str, str] = {}
    requires: Callable[[Record], bool] | None = None
    is_certain: bool = False

    def is_shown_by(self, record: Record) -> bool:
        """Return whether an event is evidence for this repair."""
        return may_match(self.wanted, record) and (not self.requires or self.requires(record))

    def advice(self, call: FilterCall) -> str:
        """Return the reason and the corrected line."""
        return f"{self.reason}. Did you mean {call.line(self.wanted, self.written)}?"


class FilterCall(NamedTuple):
    """The function that was given a filter, and its other keyword arguments."""

    function: str
    options: Mapping[str, Any] = {}

    def line(self, wanted: Wanted, written: Mapping[str, str] = {}) -> str:
        """Return the source code of the call with a filter."""
        given = {**wanted.fields, **({"where": wanted.where} if wanted.where else {})}
        values = {name: source_of(value) for name, value in (given | {**self.options}).items()}
        arguments = [_argument(name, text) for name, text in (values | {**written}).items()]
        return f"{self.function}({', '.join([repr(wanted.pattern), *arguments])})"


def with_fields(wanted: Wanted, removed: str, added: Mapping[str, Any]) -> Wanted:
    """Return a filter in which one field is replaced by some others."""
    kept = {name: value for name, value in wanted.fields.items() if name != removed}
    return replace(wanted, fields={**kept, **added})


def with_name(wanted: Wanted, name: str) -> Wanted:
    """Return a filter for another event name."""
    return replace(wanted, pattern=name, matches_name=name.__eq__)


def may_match(wanted: Wanted, record: Record) -> bool:
    """Return whether a record matches, ignoring predicates that may have side effects."""
    skipped = {name for name, value in wanted.conditions.items() if not _is_repeatable(value)}
    fields = {name: ... if name in skipped else value for name, value in wanted.fields.items()}
    where = wanted.where if _is_repeatable(wanted.where) else None
    try:
        return replace(wanted, fields=fields, where=where).matches(record)
    except Exception:  # noqa: BLE001  (the predicate was written for other events)
        return False


def source_of(value: Any) -> str:
    """Return an expected value as a test would write it."""
    if isinstance(value, Enum):
        return f"{type(value).__name__}.{value.name}"
    if isinstance(value, float) and value.is_integer():  # recordings store 3 as 3.0
        return str(int(value))
    return describe_wanted(value)


def _is_repeatable(matcher: object) -> bool:
    return not callable(matcher) or isinstance(matcher, type) or uses_only_its_argument(matcher)


def _argument(name: str, value: str) -> str:
    if keyword.iskeyword(name):
        return f"{name}_={value}"
    return f"{name}={value}" if name.isidentifier() else f"**{{{name!r}: {value}}}"
