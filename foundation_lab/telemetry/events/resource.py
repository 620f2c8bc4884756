"""Events of `foundation_lab.services.ResourceManager`.

`service_id` names the manager.
"""

from __future__ import annotations

from typing import ClassVar

from foundation_lab.telemetry.event import Count, Event, Label, OptionalLabel, Seconds


class Acquired(Event, frozen=True):
    """A token of a resource was acquired after its owner waited for `duration` seconds."""

    event_name: ClassVar[str] = "foundation.resource.acquired"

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
    """A resource has no free token.

    The caller waits or is rejected. `waiting` includes it if it waits.
    """

    event_name: ClassVar[str] = "foundation.resource.exhausted"

    resource: Label
    limit: Count
    waiting: Count
    service_id: OptionalLabel = None
