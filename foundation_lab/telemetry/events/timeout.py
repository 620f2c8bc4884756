"""Events of `foundation_lab.services.Timeout`."""

from __future__ import annotations

from typing import ClassVar

from foundation_lab.telemetry.event import Event, Flag, Label, Seconds


class Started(Event, frozen=True):
    """A call with a time limit started."""

    event_name: ClassVar[str] = "foundation.timeout.started"

    service_id: Label
    timeout: Seconds


class TimedOut(Event, frozen=True):
    """A call timed out after `timeout` seconds; if `ghost`, its work continues."""

    event_name: ClassVar[str] = "foundation.timeout.timed_out"

    service_id: Label
    timeout: Seconds
    ghost: Flag


class Finished(Event, frozen=True):
    """A call ended before its timeout, after `duration` seconds.

    It had a result or an error, reached an outer limit, or its caller was interrupted.
    """

    event_name: ClassVar[str] = "foundation.timeout.finished"

    service_id: Label
    outcome: Label
    duration: Seconds
