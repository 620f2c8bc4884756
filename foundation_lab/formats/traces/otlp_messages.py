"""Read resources in protobuf with OpenTelemetry's own classes; `otlp_protobuf` finds them in files.

Spans and log records are converted directly. Metrics are few, and take the way through their JSON.
"""

from __future__ import annotations

import base64
from contextlib import suppress
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, Literal, TypeAlias

import msgspec
from google.protobuf.json_format import MessageToDict
from google.protobuf.message import DecodeError
from opentelemetry.proto.logs.v1.logs_pb2 import LogsData, ResourceLogs
from opentelemetry.proto.metrics.v1.metrics_pb2 import MetricsData, ResourceMetrics
from opentelemetry.proto.trace.v1.trace_pb2 import ResourceSpans, TracesData

from foundation_lab.formats.documents import DAMAGED_TEXTS
from foundation_lab.formats.metrics.otlp_metrics import read_metric
from foundation_lab.formats.outcomes import add_exception
from foundation_lab.formats.sampling import rate_of_span
from foundation_lab.formats.spans import Span, SpanProcess, Spans, read_each
from foundation_lab.formats.traces.otlp import FAILED, KINDS, emitter_of
from foundation_lab.formats.traces.otlp_logs import LogRecord, LogRecords
from foundation_lab.formats.traces.protobuf_wire import (
    WITH_LENGTH,
    encoded_field,
    fields_of,
    with_valid_texts,
)

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

Signal: TypeAlias = Literal["traces", "metrics", "logs"]

_MESSAGES: Final[dict[Signal, tuple[Any, Any]]] = {
    "traces": (TracesData, ResourceSpans),
    "metrics": (MetricsData, ResourceMetrics),
    "logs": (LogsData, ResourceLogs),
}
"""For each signal, the classes of a request and of a resource."""

_FIELDS: Final = {
    "traces": ("resource_spans", "scope_spans", "spans"),
    "metrics": ("resource_metrics", "scope_metrics", "metrics"),
    "logs": ("resource_logs", "scope_logs", "log_records"),
}
"""For each signal, the fields with resources, with their scopes, and with the items of these."""

_ITEMS: Final = {"traces": "span", "metrics": "metric", "logs": "log record"}


_DAMAGED: Final = "the protobuf message is corrupt"


def checked_request(signal: Signal, body: bytes) -> bytes:
    """Return the body of a request without its empty resources, so that a file may begin with it.

    Raises:
        ValueError: It is not a request of this signal.
    """
    request, _ = _decoded(_MESSAGES[signal][0], body)
    of_request, of_resource, of_scope = map(attrgetter, _FIELDS[signal])
    as_sent = (
        value
        for number, encoding, value in fields_of(body)
        if (number, encoding) == (1, WITH_LENGTH)
    )
    return b"".join(
        encoded_field(1, encoded)
        for encoded, resource in zip(as_sent, of_request(request), strict=True)
        if any(map(of_scope, of_resource(resource)))
    )


class OtlpReader:
    """Adds the telemetry of one resource after the other to the contents; `finish` ends it."""

    def __init__(self, path: Path, contents: Contents) -> None:
        self._path, self._contents = path, contents
        self._spans, self._logs = Spans(contents), LogRecords(path, contents)

    def read(self, position: str, signal: Signal, encoded: bytes) -> None:
        """Add a resource; what is damaged is listed as not read."""
        try:
            part, is_repaired = _decoded(_MESSAGES[signal][1], encoded)
        except ValueError as error:
            self._contents.skip(self._path, position, error)
            return
        if is_repaired:
            self._contents.note(self._path, DAMAGED_TEXTS)
        resource = _plain(part.resource.attributes)
        service, process = emitter_of(self._path, resource, self._contents)
        _, of_resource, of_scope = _FIELDS[signal]
        before = 0
        for scoped in getattr(part, of_resource):
            items, scope = getattr(scoped, of_scope), scoped.scope.name
            if signal == "traces":
                damaged = self._spans.add_all(items[:], partial(_span, service, process))
            elif signal == "logs":
                damaged = read_each(partial(self._add_log, service, process, scope), items)
            else:
                damaged = read_each(partial(self._add_metric, resource, scope), items)
            for index, damage in damaged:
                item = f"{_ITEMS[signal]} {before + index + 1}"
                self._contents.skip(self._path, f"{position}, {item}", damage)
            before += len(items)

    def finish(self) -> None:
        """Pass the remaining rows to the contents."""
        self._spans.finish()
        self._logs.finish()

    def _add_log(self, service: str, process: SpanProcess, scope: str, record: Any) -> None:
        decoded = LogRecord(
            record.time_unix_nano or record.observed_time_unix_nano,
            _identifier(record.trace_id),
            record.severity_text,
            record.severity_number,
            record.event_name,
            _value(record.body),
            _plain(record.attributes),
        )
        self._logs.add(decoded, service, process, scope)

    def _add_metric(self, resource: dict[str, Any], scope: str, metric: Any) -> None:
        as_json = msgspec.Raw(msgspec.json.encode(MessageToDict(metric)))
        read_metric(self._path, resource, scope, self._contents, as_json)


def _decoded(kind: Any, encoded: bytes) -> tuple[Any, bool]:
    """Return a message, and whether its texts had to be repaired; raise `ValueError` if damaged."""
    with suppress(DecodeError):
        return kind.FromString(encoded), False
    try:
        return kind.FromString(with_valid_texts(encoded, kind.DESCRIPTOR)), True
    except (DecodeError, ValueError, RecursionError):
        raise ValueError(_DAMAGED) from None


def _span(service: str, process: SpanProcess, span: Any) -> Span:
    attributes = _plain(span.attributes)
    status, links, state = span.status, span.links, span.trace_state
    message = status.message
    for event in span.events[:]:
        if event.name == "exception":
            message = add_exception(attributes, message, _plain(event.attributes))
    return Span(
        _identifier(span.trace_id),
        _identifier(span.span_id),
        span.start_time_unix_nano,
        span.end_time_unix_nano,
        service,
        span.name,
        KINDS.get(span.kind, "internal"),
        _identifier(span.parent_span_id),
        links=[_identifier(link.span_id) for link in links] if links else (),
        failed=FAILED.get(status.code),
        message=message,
        sample_rate=rate_of_span(state, attributes) if state else None,
        attributes=attributes,
        process=process,
    )


def _identifier(raw: bytes) -> str:
    """Return an id in hex; one of zeros is not set."""
    return raw.hex() if any(raw) else ""


def _plain(attributes: Any) -> dict[str, Any]:
    # Iterating a slice is faster than iterating the field, which ends with an exception. Most
    # values are texts or whole numbers, and need no call.
    return {
        each.key: (value := each.value).string_value or value.int_value or _value(value)
        for each in attributes[:]
    }


def _value(value: Any) -> Any:
    kind = value.WhichOneof("value")
    if kind == "array_value":
        return [_value(each) for each in value.array_value.values]
    if kind == "kvlist_value":
        return _plain(value.kvlist_value.values)
    if kind == "bytes_value":
        return base64.b64encode(value.bytes_value).decode()
    return None if kind is None else getattr(value, kind)
