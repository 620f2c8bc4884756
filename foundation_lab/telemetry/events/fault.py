"""Events of the fault schedule and of the requests that faults affect."""

from __future__ import annotations

from typing import ClassVar

from foundation_lab.telemetry.event import Details, Event, Label, Seconds


class Injected(Event, frozen=True):
    """A fault started on a service, with these `parameters`.

    `fault_id` identifies this occurrence. `plan` is the id that `inject` returned, which all
    occurrences of a repeating fault share.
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
    """A fault delayed, failed, dropped, slowed or stopped a request.

    The process of the request emits the event. An outage or a pause strikes the requests that are
    at the service, and all that arrive while it lasts. A crash strikes only those at the service. A
    loss of capacity strikes no request.
    """

    event_name: ClassVar[str] = "foundation.fault.struck"

    service: Label
    fault_id: Label
    kind: Label
