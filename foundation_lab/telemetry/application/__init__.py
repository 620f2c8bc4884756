"""Events of application code, which has no reference to a simulation.

Start with `emitting`, which has `emit` and `span`. They pass events to the `listeners`: a
simulation, and each open `real_time_bus`, of which one may be `forwarding` to OpenTelemetry.
`caller` keeps a context for each thread and task, and `bridges` turns logs and spans into events.
"""

from foundation_lab.telemetry.application.bridges import LogEvents, SpanEvents
from foundation_lab.telemetry.application.emitting import NO_SIMULATION, emit, span
from foundation_lab.telemetry.application.forwarding import SCOPE, forward_events
from foundation_lab.telemetry.application.listeners import EMITTING, receiver, receiving

__all__ = [
    "EMITTING",
    "NO_SIMULATION",
    "SCOPE",
    "LogEvents",
    "SpanEvents",
    "emit",
    "forward_events",
    "receiver",
    "receiving",
    "span",
]
