"""Events of `foundation_lab.services.async_operation`: operations that run in the background."""

from __future__ import annotations

from typing import ClassVar, Final

from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.event import Event, Label, Seconds

CALLS: Final = CallKind("async", "task")


class Started(Event, frozen=True):
    """A background operation started.

    It is in progress until a ``completed`` or ``failed`` event has the same `operation_id`.
    """

    event_name: ClassVar[str] = "foundation.async.started"
    call_part: ClassVar = CALLS.start()

    operation: Label
    operation_id: Label


class Completed(Event, frozen=True):
    """A background operation completed."""

    event_name: ClassVar[str] = "foundation.async.completed"
    call_part: ClassVar = CALLS.end()

    operation: Label
    operation_id: Label
    duration: Seconds


class Failed(Event, frozen=True):
    """A background operation failed or was cancelled."""

    event_name: ClassVar[str] = "foundation.async.failed"
    call_part: ClassVar = CALLS.end()

    operation: Label
    operation_id: Label
    error: Label
    duration: Seconds
