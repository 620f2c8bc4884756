"""Events of `foundation_lab.services.Backend`."""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.event import (
    Count,
    Event,
    Label,
    Metadata,
    OptionalLabel,
    Outcome,
    Seconds,
)

CALLS: Final = CallKind("backend", "server")
TRANSITS: Final = CallKind("transit", "wrapper", delays=True)

Stage = Annotated[str, Metadata(("waiting", "serving"))]


class Served(Event, frozen=True):
    """A request left the backend; `duration` is `wait` (time in the queue) + `service_time`.

    A request terminated by a crash or an outage has the outcome ``error``.
    """

    event_name: ClassVar[str] = "foundation.backend.served"
    call_part: ClassVar = CALLS.whole()

    service_id: Label
    outcome: Outcome
    wait: Seconds
    service_time: Seconds
    duration: Seconds


class Rejected(Event, frozen=True):
    """A request was rejected because the queue is full or the backend is down."""

    event_name: ClassVar[str] = "foundation.backend.rejected"
    call_part: ClassVar = CALLS.whole("rejected")

    service_id: Label
    error: Label
    waiting: Count


class Abandoned(Event, frozen=True):
    """The caller abandoned a request `duration` seconds after sending it.

    `stage` is ``waiting`` or ``serving``.
    """

    event_name: ClassVar[str] = "foundation.backend.abandoned"
    call_part: ClassVar = CALLS.whole("cancelled")

    service_id: Label
    stage: Stage
    duration: Seconds


class HeldUp(Event, frozen=True):
    """A fault delayed or lost a request or its response on the way to or from the backend.

    The caller waited for `duration` seconds, which ``backend.served`` does not include.
    """

    event_name: ClassVar[str] = "foundation.backend.held_up"
    call_part: ClassVar = TRANSITS.whole(since=2)
    added_in_revision: ClassVar[int] = 2

    service_id: Label
    outcome: Outcome
    error: OptionalLabel
    duration: Seconds
