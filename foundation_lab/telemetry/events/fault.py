"""Events of the fault schedule and of the requests that faults affect."""

from __future__ import annotations

from typing import ClassVar

from foundation_lab.telemetry.event import Details, Event, Label, Seconds


class Injected(Event, frozen=True):
    """A fault started on a service, with these `parameters`.

    `plan` is the id of the fault in the schedule; all its occurrences share it.
    """

    event_name: ClassVar[str] = "foundation.fault.injected"

    service: Label
    fault_id: Label
    kind: Label
    parameters: Details
    plan: Label = ""


class Cleared(Event, frozen=True):
    """A fault on a service ended after `duration` seconds.

    Its cause is the ``fault.injected``.
    """

    event_name: ClassVar[str] = "foundation.fault.cleared"

    service: Label
    fault_id: Label
    kind: Label
    duration: Seconds


class Struck(Event, frozen=True):
    """A fault affected a request; emitted by the process of the request.

    Each request that a fault delays, fails, drops, slows or stops emits it. An outage or a pause
    affects the requests at the service and all that arrive during it; a crash affects only those at
    the service. A loss of capacity emits none.
    """

    event_name: ClassVar[str] = "foundation.fault.struck"

    service: Label
    fault_id: Label
    kind: Label
