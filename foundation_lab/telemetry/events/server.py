"""Events of `foundation_lab.services.Server`."""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.event import (
    Count,
    Event,
    Label,
    Measurement,
    OptionalLabel,
    Outcome,
    Seconds,
)

CALLS: Final = CallKind("server", "server")


class Called(Event, frozen=True):
    """A request was sent to an endpoint."""

    event_name: ClassVar[str] = "foundation.server.called"
    call_part: ClassVar = CALLS.start()

    service_id: Label
    endpoint: Label


class Finished(Event, frozen=True):
    """A request to an endpoint ended, with any outcome.

    It waited for a worker for `wait` seconds and held one for `busy` seconds. `work` is the time
    of its own work, and `workers` the number of workers that the server was configured with; 0 if
    it has no limit.
    """

    event_name: ClassVar[str] = "foundation.server.finished"
    call_part: ClassVar = CALLS.end(fields={"operation": "endpoint"})

    service_id: Label
    endpoint: Label
    outcome: Outcome
    error: OptionalLabel
    wait: Seconds
    work: Seconds
    busy: Seconds
    duration: Seconds
    workers: Count


class Computed(Event, frozen=True):
    """A step of own work ended on a server that has `cores` or serial work.

    It took `duration` seconds. Alone on a core, the work that was done would have taken `work`
    seconds, `serial` of them holding the lock. `cores` is null if their number is not limited.
    """

    event_name: ClassVar[str] = "foundation.server.computed"

    service_id: Label
    work: Seconds
    serial: Seconds
    duration: Seconds
    cores: Annotated[float | None, Measurement("1")]
