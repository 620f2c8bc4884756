"""Which events of a recording start and end calls, and what the services do in these calls.

The events declare this themselves; see `foundation_lab.telemetry.call_parts`. A recording stores
the declarations of its events. For one that does not, they come from the catalogue.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.errors import InvalidRecording
from foundation_lab.telemetry import events
from foundation_lab.telemetry.event import catalogue, missing_field

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.call_parts import CallPart, Role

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


def kinds_with_role(recording: Events | None, *roles: Role) -> list[str]:
    """Return the kinds of calls with one of the roles, in a recording or in the catalogue."""
    parts = catalogue.call_parts() if recording is None else _declared(recording)
    role_of = {part.kind.name: part.kind.role for part in parts.values()}
    return sorted(kind for kind, role in role_of.items() if role in roles)


def has_role(role: Role, recording: Events | None = None) -> pl.Expr:
    """Return whether the kind of a call has a role, in a recording or in the catalogue."""
    kinds = kinds_with_role(recording, role)
    return pl.col("kind").cast(pl.String).is_in(kinds).fill_null(value=False)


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


def _declared(recording: Events) -> dict[str, CallPart]:
    """Return the parts of events at the revision of a recording; its own come last."""
    revision, tables = recording.facts.events_revision, recording.tables
    stored = {name: each.call_part for name, each in tables.items() if each.call_part is not None}
    # The classes of a user that happen to be defined must not change what a recording means.
    shipped = {
        name: part
        for name, part in catalogue.call_parts().items()
        if name not in stored and catalogue[name].__module__.startswith(events.__name__)
    }
    current = {name: part for name, part in (shipped | stored).items() if part.since <= revision}
    return _FORMER_PARTS.get(revision, {}) | current
