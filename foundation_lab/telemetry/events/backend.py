"""Events of `foundation_lab.services.Backend`."""

from __future__ import annotations

from typing import ClassVar

from foundation_lab.telemetry.event import Count, Event, Label, Seconds


class Served(Event, frozen=True):
    """A request left the backend; `duration` is `wait` (time in the queue) + `service_time`.

    A request that a crash or an outage ended has the outcome ``error``.
    """

    event_name: ClassVar[str] = "foundation.backend.served"

    service_id: Label
    outcome: Label
    wait: Seconds
    service_time: Seconds
    duration: Seconds


class Rejected(Event, frozen=True):
    """A request was rejected because the queue is full or the backend is down."""

    event_name: ClassVar[str] = "foundation.backend.rejected"

    service_id: Label
    error: Label
    waiting: Count


class Abandoned(Event, frozen=True):
    """The caller abandoned a request `duration` seconds after sending it.

    `stage` is ``waiting`` or ``serving``.
    """

    event_name: ClassVar[str] = "foundation.backend.abandoned"

    service_id: Label
    stage: Label
    duration: Seconds
