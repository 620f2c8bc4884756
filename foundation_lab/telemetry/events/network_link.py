"""Events of network links between services."""

from __future__ import annotations

from typing import ClassVar

from foundation_lab.telemetry.event import Event, Label, Seconds


class Delivered(Event, frozen=True):
    """A message crossed a link, in one direction, in `duration` seconds.

    `direction` is ``request`` or ``answer``.
    """

    event_name: ClassVar[str] = "foundation.network_link.delivered"

    service_id: Label
    direction: Label
    duration: Seconds


class Lost(Event, frozen=True):
    """A message was lost through the link's normal packet loss, not through a fault."""

    event_name: ClassVar[str] = "foundation.network_link.lost"

    service_id: Label
    direction: Label
