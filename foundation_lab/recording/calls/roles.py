"""Which events of a recording start and end calls, and what the services do in these calls.

The events declare this themselves; see `foundation_lab.telemetry.call_parts`. A recording stores
the declarations of users' events, and those of this package come from the catalogue.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.errors import InvalidRecording
from foundation_lab.telemetry import events
from foundation_lab.telemetry.event import catalogue, missing_field

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.call_parts import CallKind, CallPart, Role

_FORMER_PARTS: Final = {
    0: {
        events.circuit_breaker.CallTimeout.event_name: events.circuit_breaker.CALLS.whole(
            "timeout", fields={"duration": "timeout"}
        )
    },
    1: {events.queue.Delivered.event_name: events.queue.CALLS.resume()},
}
"""The parts that events had in an earlier revision only, by that revision."""


def call_parts(recording: Events) -> dict[str, CallPart]:
    """Return the part of each event that occurs in a simulated recording and has one.

    Raises:
        InvalidRecording: A stored declaration does not fit the columns of its event.
    """
    counts = recording.counts
    parts = {name: part for name, part in _declared(recording).items() if name in counts}
    for name, part in parts.items():
        if problem := missing_field(part, recording.schema(name).names()):
            raise InvalidRecording(
                f"Recording {recording.facts.name!r} is invalid: the event {name} {problem}"
            )
    return parts


def parts_of_users(recording: Events) -> dict[str, CallPart]:
    """Return the `call_parts` of users' services, with own events or those of `CustomService`."""
    return {
        name: part
        for name, part in call_parts(recording).items()
        if part.kind == events.custom_service.CALLS or not is_built_in_event(name)
    }


def kinds_with_role(recording: Events | None, *roles: Role) -> list[str]:
    """Return the kinds of calls with one of the roles, in a recording or in the catalogue."""
    role_of = {part.kind.name: part.kind.role for part in _declared(recording).values()}
    return sorted(kind for kind, role in role_of.items() if role in roles)


def has_role(role: Role, recording: Events | None = None) -> pl.Expr:
    """Return whether the kind of a call has a role, in a recording or in the catalogue."""
    kinds = kinds_with_role(recording, role)
    return pl.col("kind").cast(pl.String).is_in(kinds).fill_null(value=False)


def leaf_kinds(recording: Events | None, *roles: Role) -> list[str]:
    """Return the kinds with one of the roles whose calls have no start, and so no inner calls."""
    nesting = {part.kind.name for part in _declared(recording).values() if part.place == "start"}
    return [kind for kind in kinds_with_role(recording, *roles) if kind not in nesting]


def starts_of_attempts(recording: Events) -> dict[str, CallKind]:
    """Return the recorded events with which a wrapper starts one of several numbered attempts."""
    return {
        name: part.kind
        for name, part in call_parts(recording).items()
        if (part.place, part.kind.role) == ("start", "wrapper")
        and {"attempt", "service_id"} <= set(recording.schema(name))
    }


def resource_kinds(*roles: Role) -> dict[str, CallKind]:
    """Return the built-in calls with one of the roles, by the kind of resource that they use."""
    kinds = (part.kind for part in _built_in_parts().values() if part.kind.role in roles)
    return {kind.resource or kind.name: kind for kind in kinds}


def is_built_in_event(event: str) -> bool:
    """Return whether an event belongs to this package. Its name alone does not show that."""
    return event in catalogue and catalogue[event].__module__.startswith(events.__name__)


def ends_of_waits(recording: Events) -> list[str]:
    """Return the recorded events whose field `wait` has the time of a call in a limiter's queue."""
    parts = catalogue.call_parts() | _declared(recording)
    return [
        name
        for name, part in parts.items()
        if name in recording.counts
        and part.kind.role in {"wrapper", "gate"}
        and "wait" in {part.wait, part.fields.get("duration")}
        and "service_id" in recording.schema(name)
    ]


def _declared(recording: Events | None) -> dict[str, CallPart]:
    """Return the parts of events at the revision of a recording, or else those in the catalogue."""
    if recording is None:
        return catalogue.call_parts()
    revision, tables = recording.facts.events_revision, recording.tables
    # The classes of a user that happen to be defined must not change what a recording means.
    parts = _built_in_parts()
    for name, table in tables.items():
        if table.call_part is not None:  # its own come last
            parts[name] = parts.pop(name, table.call_part)
    current = {name: part for name, part in parts.items() if part.since <= revision}
    return _FORMER_PARTS.get(revision, {}) | current


def _built_in_parts() -> dict[str, CallPart]:
    return {name: part for name, part in catalogue.call_parts().items() if is_built_in_event(name)}
