"""Event classes, their catalogue, and the bus that records and delivers events.

Start with `event`, then read `bus`.

- `events`: the built-in event classes.
- `metrics`: derives time series from events.
- `application`: `emit` and `span`, for code that has no reference to a simulation.
- `pattern`, `unmatched`: decide which events a name selects, and warn about misspelt names.
- `masking`, `muting`: keep secrets out of captured texts, and experiments from notifying anyone.
- `call_parts`: how an event declares that it starts or ends a call.
- `resource_facts`, `store_facts`, `entity_facts`: metadata that the events do not carry.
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
