"""Instrumentation for application code, which has no reference to a simulation.

Start with `emitting`, which defines `emit` and `span`.

- `decorating`: applies a span to each call of a function.
- `listeners`: the buses that receive the events: a simulation's, a recorded SimPy model's, and each
  open real-time bus.
- `ownership`: which run or recording each thread is working for.
- `real_time_bus`: a bus for threads that emit events outside a simulation.
- `forwarding`: forwards events to OpenTelemetry.
- `caller`: keeps a separate context for each thread, task and generator.
- `bridges`: converts log records and OpenTelemetry spans to events.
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
