"""Read traces in Jaeger's own JSON, as its UI and its older APIs return them."""

from __future__ import annotations

from functools import lru_cache, partial
from typing import TYPE_CHECKING, Any, Final

import msgspec
from msgspec.structs import astuple

from foundation_lab.formats.documents import streamed_documents
from foundation_lab.formats.otlp_values import identifier
from foundation_lab.formats.schema import nanoseconds
from foundation_lab.formats.traces.spans import (
    UNREADABLE,
    BlockDecoder,
    Process,
    Span,
    Spans,
    exception_in,
)
from foundation_lab.quantities import seconds

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from pathlib import Path

    from foundation_lab.formats.contents import Contents


_LIMITS: Final = (20, 100)
"""The numbers of traces that the UI and the API return by default."""


class _Tag(msgspec.Struct, rename="camel", gc=False):
    key: str
    value: Any = None
    v_str: str | None = None
    v_int64: int | None = None
    v_float64: float | None = None
    v_bool: bool | None = None


class _Ids(msgspec.Struct, rename="camel", kw_only=True, gc=False):
    """The ids of a span; the UI writes ``spanID``, and the gRPC API ``spanId``."""

    trace: str = msgspec.field(default="", name="traceID")
    span: str = msgspec.field(default="", name="spanID")
    trace_id: str = ""
    span_id: str = ""


class _Reference(_Ids):
    ref_type: str = "CHILD_OF"


class _Process(msgspec.Struct, rename={"service": "serviceName"}):
    service: str = "unknown_service"
    tags: list[_Tag] | None = None


class _Log(msgspec.Struct):
    fields: list[_Tag] | None = None


class _Span(_Ids):
    start_time: int | float | str
    duration: int | float | str
    operation_name: str = ""
    process: msgspec.Raw = msgspec.Raw()
    process_id: str = msgspec.field(default="", name="processID")
    parent: str | None = msgspec.field(default=None, name="parentSpanID")
    references: list[_Reference] | None = None
    logs: list[_Log] | None = None
    tags: list[_Tag] | None = None


class _Trace(msgspec.Struct):
    spans: list[msgspec.Raw]
    trace: Any = msgspec.field(default=None, name="traceID")  # the key that a trace begins with
    processes: dict[str, msgspec.Raw] | None = None


_SPANS: Final = BlockDecoder(_Span, "traceID", "traceId")
_PROCESSES: Final = msgspec.json.Decoder(_Process | None, strict=False)
_NO_PROCESS: Final = b"null"


def read_jaeger(path: Path, parts: Iterable[bytes], contents: Contents) -> None:
    """Add the traces of a file to the contents; see `streamed_documents`."""
    spans, place = Spans(contents), 0
    for place, (_, trace) in enumerate(streamed_documents(path, parts, _Trace, contents), start=1):
        convert = partial(_span, trace.processes or {})
        for index, error in spans.add_encoded(trace.spans, _SPANS, convert):
            contents.skip(path, f"trace {place}, span {index + 1}", error)
    spans.finish()
    if place in _LIMITS:
        limit = f"{place} traces, a default limit of Jaeger's search"
        contents.note(path, f"{limit}; if the period has more, raise limit")


def read_jaeger_spans(path: Path, parts: Iterable[bytes], contents: Contents) -> None:
    """Add single spans, as Jaeger stores them, to the contents; see `streamed_documents`."""
    spans = Spans(contents)
    for position, span in streamed_documents(path, parts, _Span, contents):
        try:
            spans.add(_span({}, span))
        except UNREADABLE as error:
            contents.skip(path, position, error)
    spans.finish()


@lru_cache(maxsize=4096)
def _emitter(text: bytes) -> tuple[str, Process]:
    """Return the service and the process; each trace repeats the JSON of its processes."""
    process = _PROCESSES.decode(text) or _Process()
    return process.service, Process.of(_attributes(process.tags))


def _attributes(tags: list[_Tag] | None) -> dict[str, Any]:
    return {tag.key: _typed_value(tag) if tag.value is None else tag.value for tag in tags or ()}


def _typed_value(tag: _Tag) -> Any:
    """Return the value of a tag of the gRPC API, which has a field for each type."""
    return next((each for each in astuple(tag)[1:] if each is not None), None)


def _nanoseconds(value: float | str) -> int:
    """Convert microseconds, a date-time, or a duration with a unit."""
    if isinstance(value, int):
        return value * 1000
    if not isinstance(value, str) or (value[-1:].isdecimal() and ":" not in value):
        whole, fraction = divmod(float(value), 1)
        return int(whole) * 1000 + round(fraction * 1000)
    return nanoseconds(value) if ":" in value else round(seconds(value) * 1e9)


def _relatives(span: _Span, trace: str) -> tuple[str | None, str | None]:
    """Return the ids of the parent and of a linked span."""
    match span.references:
        case None | []:
            return identifier(span.parent), None
        case [only] if only.ref_type == "CHILD_OF" and only.trace == trace and only.span.strip("0"):
            return identifier(only.span), None
    own = {"", trace.lstrip("0")}
    references = [
        (identifier(each.span or each.span_id), identifier(each.trace or each.trace_id), each)
        for each in span.references or ()
    ]
    same_trace = [(name, each) for name, of, each in references if of.lstrip("0") in own]
    # As in Jaeger, FOLLOWS_FROM names the parent if no CHILD_OF does.
    named = [name for name, each in same_trace if each.ref_type == "CHILD_OF"]
    named += [identifier(span.parent), *(name for name, _ in same_trace)]
    parent = next(filter(None, named), None)
    others = [name for name, _, each in references if name != parent or each.ref_type != "CHILD_OF"]
    return parent, others[0] if others else None


def _span(processes: Mapping[str, msgspec.Raw], span: _Span) -> Span:
    own_process = bytes(span.process) if span.process else _NO_PROCESS
    is_listed = own_process == _NO_PROCESS and span.process_id in processes
    service, process = _emitter(bytes(processes[span.process_id]) if is_listed else own_process)
    trace = identifier(span.trace or span.trace_id)
    parent, link = _relatives(span, trace)
    attributes, start = _attributes(span.tags), _nanoseconds(span.start_time)
    has_error = "error" in attributes and str(attributes.pop("error")).lower() == "true"
    status = attributes.pop("otel.status_code", None)
    exception, logged = _exception(span.logs) if span.logs else (None, None)
    exception = exception or attributes.get("error.kind")
    if exception:
        attributes.setdefault("error.type", exception)
    # Jaeger moves the text in Zipkin's tag "error" to "error.message".
    message = attributes.pop("otel.status_description", None) or attributes.get("error.message")
    return Span(
        trace,
        identifier(span.span or span.span_id),
        start,
        start + _nanoseconds(span.duration),
        service,
        span.operation_name,
        str(attributes.pop("span.kind", "internal")),
        parent,
        link=link,
        failed=has_error or status == "ERROR",
        message=str(message or logged or ""),
        attributes=attributes,
        process=process,
    )


def _exception(logs: list[_Log]) -> tuple[Any, Any]:
    """Return the type and the message of the first error in the logs of a span, where known.

    The fields have the names of OpenTelemetry or of OpenTracing.
    """
    message = None
    for log in logs:
        fields = _attributes(log.fields)
        event = fields.get("event")
        if event == "error":
            message = message or fields.get("message") or fields.get("error.object")
        kind = fields.get("exception.type") or fields.get("error.kind") or exception_in(event)
        if kind:
            return kind, message
    return None, message
