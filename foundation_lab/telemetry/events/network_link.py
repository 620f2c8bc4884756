"""Events of network links between services."""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.event import Event, Label, Metadata, OptionalLabel, Outcome, Seconds

CALLS: Final = CallKind("network_link", "wrapper", delays=True)

Direction = Annotated[str, Metadata(("request", "answer"))]


class Delivered(Event, frozen=True):
    """A message crossed a link, in one direction, in `duration` seconds.

    `direction` is ``request`` or ``answer``.
    """

    event_name: ClassVar[str] = "foundation.network_link.delivered"

    service_id: Label
    direction: Direction
    duration: Seconds


class Lost(Event, frozen=True):
    """A message was lost through the link's normal packet loss, not through a fault."""

    event_name: ClassVar[str] = "foundation.network_link.lost"

    service_id: Label
    direction: Direction


class Started(Event, frozen=True):
    """A call over a link started."""

    event_name: ClassVar[str] = "foundation.network_link.started"
    call_part: ClassVar = CALLS.start(since=2)
    added_in_revision: ClassVar[int] = 2

    service_id: Label


class Finished(Event, frozen=True):
    """A call over a link ended; `duration` includes both directions and the called service."""

    event_name: ClassVar[str] = "foundation.network_link.finished"
    call_part: ClassVar = CALLS.end(
        own_errors=("ConnectionLost", "ConnectionReset", "ServiceDown"), since=2
    )
    added_in_revision: ClassVar[int] = 2

    service_id: Label
    outcome: Outcome
    error: OptionalLabel
    duration: Seconds
