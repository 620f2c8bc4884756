"""Events of `foundation_lab.services.RateLimiter`."""

from __future__ import annotations

from typing import Annotated, ClassVar

from foundation_lab.telemetry.event import Event, Label, Measurement, Seconds


class Allowed(Event, frozen=True):
    """A request got its permits; `remaining` permits are left for its key.

    For a reservation, it is emitted when the cycle begins.
    """

    event_name: ClassVar[str] = "foundation.rate_limiter.allowed"

    service_id: Label
    key: Label
    amount: Annotated[float, Measurement("1")]
    remaining: Annotated[float, Measurement("1")]


class Denied(Event, frozen=True):
    """A request was denied for lack of permits; retry it after `retry_after` seconds.

    `allow` or `call` was refused, or the `timeout` of `acquire` expired or would expire.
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
