"""Events of `foundation_lab.services.LoadShedder` and of queues that shed load."""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.event import Count, Event, Label, Metadata, Outcome, Seconds

Priority = Annotated[int, Metadata()]

CALLS: Final = CallKind("load_shed", "wrapper", resource="load_shedder")


class Admitted(Event, frozen=True):
    """A call was admitted after `wait` seconds. `in_use` counts busy slots, including this one."""

    event_name: ClassVar[str] = "foundation.load_shed.admitted"
    call_part: ClassVar = CALLS.start(wait="wait")

    service_id: Label
    priority: Priority
    wait: Seconds
    in_use: Count


class Rejected(Event, frozen=True):
    """A call was rejected on arrival.

    `reason` is ``full``, ``priority``, ``deadline`` or ``down``.
    """

    event_name: ClassVar[str] = "foundation.load_shed.rejected"
    call_part: ClassVar = CALLS.whole("rejected")

    service_id: Label
    reason: Label
    priority: Priority
    waiting: Count


class Expired(Event, frozen=True):
    """A request was dropped from the queue after `wait` seconds, for the given `reason`.

    `reason` is ``codel``, ``delay``, ``deadline``, ``overflow`` or ``down``.
    """

    event_name: ClassVar[str] = "foundation.load_shed.expired"
    call_part: ClassVar = CALLS.whole("rejected", fields={"duration": "wait"}, since=2)

    service_id: Label
    reason: Label
    priority: Priority
    wait: Seconds


class Abandoned(Event, frozen=True):
    """The caller abandoned a call that was waiting for a slot."""

    event_name: ClassVar[str] = "foundation.load_shed.abandoned"
    call_part: ClassVar = CALLS.whole("cancelled", fields={"duration": "wait"}, since=2)

    service_id: Label
    priority: Priority
    wait: Seconds


class Finished(Event, frozen=True):
    """An admitted call ended and released its slot; `duration` excludes the wait."""

    event_name: ClassVar[str] = "foundation.load_shed.finished"
    call_part: ClassVar = CALLS.end()

    service_id: Label
    outcome: Outcome
    priority: Priority
    duration: Seconds
