"""Events of `foundation_lab.services.ResourceManager`.

`service_id` names the manager.
"""

from __future__ import annotations

from typing import ClassVar, Final

from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.event import Count, Event, Label, OptionalLabel, Outcome, Seconds

CALLS: Final = CallKind("resource", "gate")


class Acquired(Event, frozen=True):
    """A token of a resource was acquired after its owner waited for `duration` seconds."""

    event_name: ClassVar[str] = "foundation.resource.acquired"
    call_part: ClassVar = CALLS.whole(fields={"operation": "resource"}, since=2)

    resource: Label
    token: Label
    duration: Seconds
    service_id: OptionalLabel = None


class Released(Event, frozen=True):
    """A token of a resource was released after `duration` seconds.

    A token whose owner ended is taken back with this event, too.
    """

    event_name: ClassVar[str] = "foundation.resource.released"

    resource: Label
    token: Label
    duration: Seconds
    service_id: OptionalLabel = None


class Exhausted(Event, frozen=True):
    """A resource has no free token, so a caller waits or is rejected.

    `waiting` counts the callers that wait, including this one if it does.
    """

    event_name: ClassVar[str] = "foundation.resource.exhausted"

    resource: Label
    limit: Count
    waiting: Count
    service_id: OptionalLabel = None


class Refused(Event, frozen=True):
    """A request got no token, after `duration` seconds; `error` says why."""

    event_name: ClassVar[str] = "foundation.resource.refused"
    call_part: ClassVar = CALLS.whole(fields={"operation": "resource"}, since=2)
    added_in_revision: ClassVar[int] = 2

    resource: Label
    service_id: Label
    outcome: Outcome
    error: OptionalLabel
    duration: Seconds
