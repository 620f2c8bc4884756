"""Events of `foundation_lab.services.CircuitBreaker`."""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

import msgspec

from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.event import (
    Event,
    Flag,
    Label,
    Metadata,
    OptionalLabel,
    OptionalSeconds,
    Seconds,
)

CALLS: Final = CallKind("circuit_breaker", "wrapper")
_FAILED: Final = CALLS.end(own_after=("foundation.circuit_breaker.call_timeout",))

STATES = ("closed", "open", "half_open", "forced_open", "disabled", "metrics_only")
State = Annotated[str, Metadata(STATES)]
StateOrDown = Annotated[str, Metadata((*STATES, "down"))]


class CallStart(Event, frozen=True):
    """A circuit breaker admitted a call."""

    event_name: ClassVar[str] = "foundation.circuit_breaker.call_start"
    call_part: ClassVar = CALLS.start()

    service_id: Label
    timeout: OptionalSeconds


class CallSuccess(Event, frozen=True):
    """A call through a circuit breaker succeeded."""

    event_name: ClassVar[str] = "foundation.circuit_breaker.call_success"
    call_part: ClassVar = CALLS.end()

    service_id: Label
    duration: Seconds


class CallFailure(Event, frozen=True):
    """A call through a circuit breaker failed, and the failure was counted."""

    event_name: ClassVar[str] = "foundation.circuit_breaker.call_failure"
    call_part: ClassVar = _FAILED

    service_id: Label
    error: Label
    duration: Seconds


class CallTimeout(Event, frozen=True):
    """A call through a circuit breaker exceeded its timeout.

    A `call_failure` follows if `failure_on` matches `TimedOut`.
    """

    event_name: ClassVar[str] = "foundation.circuit_breaker.call_timeout"

    service_id: Label
    timeout: Seconds


class CallRejected(Event, frozen=True):
    """A circuit breaker rejected a call.

    The breaker emits no other event for this call. `state` is the breaker's state, or ``down`` if
    it has crashed or stopped.
    """

    event_name: ClassVar[str] = "foundation.circuit_breaker.call_rejected"
    call_part: ClassVar = CALLS.whole("rejected", error="CircuitOpen")

    service_id: Label
    state: StateOrDown
    retry_after: OptionalSeconds


class CallIgnored(Event, frozen=True):
    """A call ended with an ignored error or a cancellation, which the breaker does not count."""

    event_name: ClassVar[str] = "foundation.circuit_breaker.call_ignored"
    call_part: ClassVar = _FAILED

    service_id: Label
    error: Label
    duration: Seconds


class SlowCall(Event, frozen=True):
    """A counted call exceeded the slow-call `threshold`."""

    event_name: ClassVar[str] = "foundation.circuit_breaker.slow_call"

    service_id: Label
    duration: Seconds
    threshold: Seconds


class WouldOpen(Event, frozen=True):
    """A breaker in the state ``metrics_only`` reached the condition that would open it."""

    event_name: ClassVar[str] = "foundation.circuit_breaker.would_open"

    service_id: Label
    reason: Label


class StateChange(Event, frozen=True):
    """A circuit breaker changed state.

    If a call caused the change, this event comes after the call's success or failure, and before
    its ``slow_call``. The `cause` of a change to ``half_open`` is the preceding change to ``open``.
    """

    event_name: ClassVar[str] = "foundation.circuit_breaker.state_change"

    service_id: Label
    from_: State = msgspec.field(name="from")
    to: State
    reason: Label


class Reset(Event, frozen=True):
    """A circuit breaker was manually reset to closed, and its counts were cleared.

    This event follows the `state_change`.
    """

    event_name: ClassVar[str] = "foundation.circuit_breaker.reset"

    service_id: Label
    from_: State = msgspec.field(name="from")


class HealthCheck(Event, frozen=True):
    """A circuit breaker reported whether it admits calls."""

    event_name: ClassVar[str] = "foundation.circuit_breaker.health_check"

    service_id: Label
    healthy: Flag
    state: OptionalLabel = None
