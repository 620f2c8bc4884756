"""Calls as spans in OpenTelemetry's JSON lines."""

from __future__ import annotations

import hashlib
import re
from typing import TYPE_CHECKING, Any, Final

import msgspec
import polars as pl

from foundation_lab.recording.traces.attributes import attribute_texts
from foundation_lab.units.clock import nanoseconds

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import Events

OWN: Final = "foundation_lab."
"""The prefix of the attributes in which exports keep what spans have no field for."""

ORIGIN: Final = "foundation_lab.origin"
"""The attribute of processes with the nanosecond at which the exported recording begins."""

LACKS_OUTCOMES: Final = "foundation_lab.lacks_outcomes"
"""Marks the export of a log without statuses. Up to version 0.11.0, its ``ok`` meant unknown."""

_STATUS_CODES: Final = {None: 0, "ok": 1}
"""Unset and OK; any other outcome is an error."""

SPAN_KINDS: Final = ("internal", "server", "client", "producer", "consumer")
"""The kinds of spans; OpenTelemetry numbers them from 1."""

THRESHOLD_DIGITS: Final = 14
"""A threshold of sampling is a fraction with so many hexadecimal digits, less trailing zeros."""

AT_ONCE: Final = 1000
"""The number of spans per line."""

WITHOUT_START: Final = "2000-01-01T00:00:00+00:00"
"""The wall-clock time at which recordings without one begin."""

KINDS: Final = {name: number for number, name in enumerate(SPAN_KINDS, start=1)}
"""OpenTelemetry's numbers of kinds; the kinds of simulated services are ``internal``."""


_OF_PROCESS: Final = re.compile(r"(service|deployment|k8s|cloud)\.").match
"""Matches the attributes that OpenTelemetry's conventions give to a resource."""


def otlp_lines(recording: Events, origin: int | None = None) -> Iterator[bytes]:
    """Yield the lines of a file with the calls of a recording that begins at this nanosecond."""
    facts = recording.facts
    keeps_traces = bool(facts.files) and origin is None
    origin = origin or nanoseconds(facts.start or WITHOUT_START)
    ids = _Ids(f"{recording.digest} {origin}", keeps_traces=keeps_traces)
    state = {} if facts.sample_rate is None else {"traceState": trace_state_of(facts.sample_rate)}
    about = {ORIGIN: str(origin), LACKS_OUTCOMES: bool(facts.unknown_outcomes) or None}
    for calls in _with_attributes(recording).iter_slices(AT_ONCE):
        spans: dict[bytes, list[dict[str, Any]]] = {}  # by the attributes of their process
        for call in calls.iter_rows(named=True):
            attributes = msgspec.json.decode(call["attributes"] or "{}")
            shared = {key: attributes.pop(key) for key in sorted(attributes) if _OF_PROCESS(key)}
            named = {"service.name": call["service"], "host.name": call["host"]}
            process = msgspec.json.encode(_attributes({**about, **shared, **named}))
            spans.setdefault(process, []).append(_span(call, attributes, origin, ids) | state)
        resources = [_resource(process, own) for process, own in spans.items()]
        yield msgspec.json.encode({"resourceSpans": resources})


def trace_state_of(rate: float) -> str:
    """Return the trace state that states a rate of sampling.

    >>> trace_state_of(0.25)
    'ot=th:c'
    """
    threshold = 16**THRESHOLD_DIGITS - max(round(rate * 16**THRESHOLD_DIGITS), 1)
    return "ot=th:" + (f"{threshold:0{THRESHOLD_DIGITS}x}".rstrip("0") or "0")


def _with_attributes(recording: Events) -> pl.DataFrame:
    """Return the calls with their `attributes` as JSON and, if they were imported, their `host`."""
    host = pl.col("node") if recording.facts.files else pl.lit(None, pl.String)
    hosts = recording.lazy().select("sequence", host=host).drop_nulls().collect()
    calls = recording.calls.join(hosts, on="sequence", how="left", maintain_order="left")
    return calls.join(attribute_texts(recording), on="sequence", how="left", maintain_order="left")


class _Ids:
    """The ids of an export, which differ from those of an export with another `salt`.

    With `keeps_traces`, a correlation id that is a valid trace id is used as it is.
    """

    def __init__(self, salt: str, *, keeps_traces: bool) -> None:
        self._salt, self._keeps_traces = salt, keeps_traces
        self._first_span = int(self._hashed("spans")[:15], 16) + 1  # zero is not a valid id

    def span(self, sequence: int) -> str:
        """Return the id of a call."""
        return f"{self._first_span + sequence:016x}"

    def trace(self, call: dict[str, Any]) -> str:
        """Return the id of a call's trace."""
        request: str | None = call["correlation_id"]
        if request is None:
            return self._hashed(f"call {call['sequence']}")
        is_valid = re.fullmatch(r"[0-9a-f]{32}", request) and request.strip("0")
        return request if self._keeps_traces and is_valid else self._hashed(f"request {request}")

    def _hashed(self, text: str) -> str:
        return hashlib.sha256(f"{self._salt} {text}".encode()).hexdigest()[:32]


def _resource(attributes: bytes, spans: list[dict[str, Any]]) -> dict[str, Any]:
    return {
        "resource": {"attributes": msgspec.Raw(attributes)},
        "scopeSpans": [{"scope": {"name": "foundation_lab"}, "spans": spans}],
    }


def _span(call: dict[str, Any], own: dict[str, Any], origin: int, ids: _Ids) -> dict[str, Any]:
    trace = ids.trace(call)
    is_own = trace == call["correlation_id"]
    attributes = {
        f"{OWN}kind": call["kind"],
        f"{OWN}client": call["client"],
        f"{OWN}outcome": call["outcome"] or "",
        f"{OWN}attempt": call["attempt"],
        f"{OWN}operation": call["operation"] or "",
        f"{OWN}correlation_id": None if is_own else call["correlation_id"] or "",
        **own,
        "error.type": call["error"],
    }
    span = {
        "traceId": trace,
        "spanId": ids.span(call["sequence"]),
        "name": call["operation"] or f"{call['kind']} {call['service']}",
        "kind": KINDS.get(call["kind"], 1),
        "startTimeUnixNano": str(origin + round(call["start"] * 1e9)),
        "endTimeUnixNano": str(origin + round(call["time"] * 1e9)),
        "attributes": _attributes(attributes),
        "status": {"code": _STATUS_CODES.get(call["outcome"], 2)},
    }
    if call["parent"] is not None:
        span["parentSpanId"] = ids.span(call["parent"])
    return span


def _attributes(values: dict[str, Any]) -> list[dict[str, Any]]:
    known = {name: value for name, value in values.items() if value is not None}
    return [{"key": name, "value": _value(value)} for name, value in known.items()]


def _value(value: Any) -> dict[str, Any]:
    """Return a value of JSON as OpenTelemetry's `AnyValue`."""
    if isinstance(value, bool):
        return {"boolValue": value}
    if isinstance(value, int) and value.bit_length() < 64:
        return {"intValue": str(value)}
    if isinstance(value, float):
        return {"doubleValue": value}
    if isinstance(value, list):
        return {"arrayValue": {"values": list(map(_value, value))}}
    if isinstance(value, dict):
        return {"kvlistValue": {"values": _attributes(value)}}
    return {} if value is None else {"stringValue": str(value)}
