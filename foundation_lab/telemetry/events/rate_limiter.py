"""Events of `foundation_lab.services.RateLimiter`."""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.event import (
    Event,
    Label,
    Measurement,
    OptionalLabel,
    Outcome,
    Seconds,
)

CALLS: Final = CallKind("rate_limiter", "wrapper", delays=True)


class Allowed(Event, frozen=True):
    """A request was granted its permits, leaving `remaining` permits for its key.

    If the request reserved permits from a `CycleLimit`, the event is emitted when their cycle
    begins.
    """

    event_name: ClassVar[str] = "foundation.rate_limiter.allowed"

    service_id: Label
    key: Label
    amount: Annotated[float, Measurement("1")]
    remaining: Annotated[float, Measurement("1")]


class Denied(Event, frozen=True):
    """A request was denied for lack of permits, and can be retried after `retry_after` seconds.

    Either `allow` or `call` found too few permits, or the permits did not, or could not, become
    available within the request's timeout.
    """

    event_name: ClassVar[str] = "foundation.rate_limiter.denied"

    service_id: Label
    key: Label
    amount: Annotated[float, Measurement("1")]
    retry_after: Seconds


class Drained(Event, frozen=True):
    """All remaining permits of a key were removed."""

    event_name: ClassVar[str] = "foundation.rate_limiter.drained"

    service_id: Label
    key: Label
    amount: Annotated[float, Measurement("1")]


class Started(Event, frozen=True):
    """A request for permits started, through `call` or `acquire`."""

    event_name: ClassVar[str] = "foundation.rate_limiter.started"
    call_part: ClassVar = CALLS.start(since=2)
    added_in_revision: ClassVar[int] = 2

    service_id: Label


class Finished(Event, frozen=True):
    """A `call` or `acquire` ended; `duration` includes the wait and the called function."""

    event_name: ClassVar[str] = "foundation.rate_limiter.finished"
    call_part: ClassVar = CALLS.end(own_after=(Started.event_name, Denied.event_name), since=2)
    added_in_revision: ClassVar[int] = 2

    service_id: Label
    outcome: Outcome
    error: OptionalLabel
    duration: Seconds
