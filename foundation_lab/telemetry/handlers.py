"""Event handlers as the bus keeps them, with their filters and error policies."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Iterable, Mapping
from traceback import walk_tb
from typing import Any, Literal

import msgspec

from foundation_lab.errors import DoubtfulRuntimeWarning, UnknownName
from foundation_lab.telemetry.event import RESERVED_FIELDS, Event, catalogue, fields_of
from foundation_lab.telemetry.masking import message_of
from foundation_lab.telemetry.pattern import EventName, declared_class, dotted, matcher
from foundation_lab.telemetry.record import Record
from foundation_lab.telemetry.shared_names import EventReader, filtered_fields
from foundation_lab.telemetry.unmatched import Selection

Policy = Literal["detach", "keep", "raise"] | int
"""What happens when a handler raises; a number is the count of failures that detaches it."""


class Attached(msgspec.Struct):
    """A handler that is attached to the bus.

    `wanted` holds the field values to match if `where` was given as a mapping; `failures` counts
    the exceptions that the handler raised.
    """

    id: str
    pattern: str
    handler: Callable[[Record], object]
    where: Callable[[Record], bool] | None
    order: int
    on_error: Policy
    matches: Callable[[str], bool]
    wanted: Mapping[str, Any] | None = None
    failures: int = 0


def predicate(
    pattern: EventName,
    where: Callable[[Record], bool] | Mapping[str, Any] | None,
) -> Callable[[Record], bool] | None:
    """Return the filter of a handler as a function; a mapping must name fields of the event."""
    if where is None or callable(where):
        return where
    wanted = dict(where)
    missing = object()
    _check_fields(declared_class(pattern), wanted)

    def holds(record: Record) -> bool:
        return all(record.get(key, missing) == value for key, value in wanted.items())

    return holds


def doubts_about(handler_id: str, pattern: EventName, fields: Iterable[str]) -> list[Selection]:
    """Return a handler's selection if it is a mistake unless an application emits such events."""
    try:
        matcher(pattern)
        _check_fields(catalogue.get(dotted(pattern)), fields)
    except ValueError:
        return [Selection(f"Handler {handler_id!r}", dotted(pattern), optional=tuple(fields))]
    return []


def readers_of(
    handler_id: str,
    patterns: Iterable[EventName],
    handler: object,
    where: Callable[[Record], bool] | Mapping[str, Any] | None,
) -> list[EventReader]:
    """Return a handler's patterns, if it would get a built-in event and its namesake alike."""
    # Our rules and checks filter inside their handlers, and a predicate may tell the two apart.
    if callable(where) or str(getattr(handler, "__module__", "")).startswith("foundation_lab."):
        return []
    return [
        EventReader(f"Handler {handler_id!r}", each, filtered_fields(where)) for each in patterns
    ]


def _check_fields(event: type[Event] | None, names: Iterable[str]) -> None:
    if event is not None:
        known = [*(field.name for field in fields_of(event)), *RESERVED_FIELDS]
        for name in names:
            if name not in known:
                raise UnknownName.among(f"field of {event.event_name}", name, known)


def own_fields_in(
    where: Callable[[Record], bool] | Mapping[str, Any] | None,
) -> dict[str, Any] | None:
    """Return the values of a filter that can be compared before the event has its record."""
    if where is None or callable(where):
        return None
    return {
        name: value for name, value in dict(where).items() if name not in RESERVED_FIELDS
    } or None


def warn_of_failure(attached: Attached, record: Record, error: Exception) -> None:
    """Warn that a handler is detached for its failure, at the user's line that failed."""
    places = [
        (frame.f_code.co_filename, line)
        for frame, line in walk_tb(error.__traceback__)
        if not frame.f_globals.get("__name__", "").startswith("foundation_lab.")
    ]
    filename, line = places[-1] if places else (attached.id, 0)
    message = (
        f"Handler {attached.id!r} failed at t={record.time:g} and is detached from now on: "
        f"{type(error).__name__}: {message_of(error)}. Pass on_error='raise' to stop the run "
        "instead."
    )
    try:
        warnings.warn_explicit(message, DoubtfulRuntimeWarning, filename, line)
    except RuntimeWarning:  # a filter made it an error, but the policy protects the emitter
        warnings.showwarning(message, DoubtfulRuntimeWarning, filename, line)


def is_positive(value: object) -> bool:
    """Return whether a value is a whole number from 1."""
    return isinstance(value, int) and not isinstance(value, bool) and value > 0
