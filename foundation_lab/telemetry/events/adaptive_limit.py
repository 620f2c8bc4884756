"""Events of `foundation_lab.services.AdaptiveLimiter`."""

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

CALLS: Final = CallKind("adaptive_limit", "wrapper", resource="adaptive_limiter")

Refusal = Annotated[str, Metadata(("limit", "timeout", "down"))]


class Permitted(Event, frozen=True):
    """A call was admitted after `wait` seconds. `in_flight` includes this call."""

    event_name: ClassVar[str] = "foundation.adaptive_limit.permitted"
    call_part: ClassVar = CALLS.start(wait="wait", since=2)

    service_id: Label
    wait: Seconds
    in_flight: Count
    limit: Count


class Rejected(Event, frozen=True):
    """A call was rejected after waiting for `wait` seconds.

    `reason` is ``limit`` (no slot was free), ``timeout`` (none became free in time) or ``down``.
    """

    event_name: ClassVar[str] = "foundation.adaptive_limit.rejected"
    call_part: ClassVar = CALLS.whole("rejected", fields={"duration": "wait"}, since=2)

    service_id: Label
    reason: Refusal
    wait: Seconds
    limit: Count


class Changed(Event, frozen=True):
    """The limit changed from `previous` to `limit`, after a call that took `rtt` seconds.

    The event is emitted before that call releases its slot.
    """

    event_name: ClassVar[str] = "foundation.adaptive_limit.changed"

    service_id: Label
    limit: Count
    previous: Count
    rtt: Seconds


class Finished(Event, frozen=True):
    """An admitted call ended and released its slot; `duration` excludes the wait."""

    event_name: ClassVar[str] = "foundation.adaptive_limit.finished"
    call_part: ClassVar = CALLS.end(since=2)
    added_in_revision: ClassVar[int] = 2

    service_id: Label
    outcome: Outcome
    error: OptionalLabel
    duration: Seconds
