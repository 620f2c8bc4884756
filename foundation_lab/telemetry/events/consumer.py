"""Events of `foundation_lab.services.Consumer`. Those about its messages belong to the queue."""

from __future__ import annotations

from typing import ClassVar

import msgspec

from foundation_lab.telemetry.event import Count, Event, Label


class Resized(Event, frozen=True):
    """A consumer's concurrency changed. Handlers that were running still finish."""

    event_name: ClassVar[str] = "foundation.consumer.resized"

    service_id: Label
    from_: Count = msgspec.field(name="from")
    to: Count
