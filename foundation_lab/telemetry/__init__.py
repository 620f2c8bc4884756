"""Events: their classes, their catalogue, and the bus that records and delivers them.

Start with `event`, then `bus`. `events` has the classes, and `metrics` derives series from them.
`application` has `emit` and `span`, for code without a reference to a simulation.
`call_parts` says how an event declares that it starts or ends a call. `resource_facts` holds what
events do not say of the slots of services.
"""

from foundation_lab.telemetry import events
from foundation_lab.telemetry.application import LogEvents, SpanEvents, emit, forward_events, span
from foundation_lab.telemetry.bus import Telemetry
from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.context import Context, Span
from foundation_lab.telemetry.event import (
    Count,
    Details,
    Event,
    Field,
    Flag,
    Label,
    Labels,
    Measurement,
    Metadata,
    OptionalLabel,
    OptionalSeconds,
    Ratio,
    Seconds,
    catalogue,
    describe,
    fields_of,
)
from foundation_lab.telemetry.handlers import Attached
from foundation_lab.telemetry.pattern import EventName, matcher, resolve
from foundation_lab.telemetry.record import Invariant, Record

__all__ = [
    "Attached",
    "CallKind",
    "Context",
    "Count",
    "Details",
    "Event",
    "EventName",
    "Field",
    "Flag",
    "Invariant",
    "Label",
    "Labels",
    "LogEvents",
    "Measurement",
    "Metadata",
    "OptionalLabel",
    "OptionalSeconds",
    "Ratio",
    "Record",
    "Seconds",
    "Span",
    "SpanEvents",
    "Telemetry",
    "catalogue",
    "describe",
    "emit",
    "events",
    "fields_of",
    "forward_events",
    "matcher",
    "resolve",
    "span",
]

__dir__ = __all__.copy  # completion offers only these
