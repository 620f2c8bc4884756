"""Read traces in Jaeger's own JSON, as its UI and its older APIs return them."""

from __future__ import annotations

from functools import lru_cache, partial
from typing import TYPE_CHECKING, Any, Final, Generic, TypeVar

import msgspec
from msgspec.structs import astuple

from foundation_lab.formats.contents import UNREADABLE
from foundation_lab.formats.documents import streamed_documents
from foundation_lab.formats.otlp_values import identifier
from foundation_lab.formats.spans import (
    PROCESSES,
    BlockDecoder,
    Span,
    SpanProcess,
    Spans,
    exception_in,
    failed_by_tag,
)
from foundation_lab.units.clock import nanoseconds
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

_Form = TypeVar("_Form")
"""The form of spans in a document: decoded, or still in JSON."""

_LIMITS: Final = (20, 100)
"""The numbers of traces that the UI and the API return by default."""

_OF_STATUS: Final = frozenset(
    ("error", "error.kind", "error.message", "otel.status_code", "otel.status_description")
)
"""The tags that `_take_status` reads."""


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


class _Trace(msgspec.Struct, Generic[_Form]):
    spans: list[_Form]
    trace: Any = msgspec.field(default=None, name="traceID")  # the key that a trace begins with
    processes: msgspec.Raw = msgspec.Raw(b"null")


_SPANS: Final = BlockDecoder(_Span, "traceID", "traceId")
_PROCESS: Final = msgspec.json.Decoder(_Process | None, strict=False)
_BY_ID: Final = msgspec.json.Decoder(dict[str, msgspec.Raw] | None)
_NOTHING: Final = b"null"


class _Processes(dict[str, tuple[str, SpanProcess]]):
    """The services and processes of a trace by id; a damaged one affects only its own spans."""

    def __init__(self, text: bytes) -> None:
        self._texts = _BY_ID.decode(text) or {}

    def __missing__(self, key: str) -> tuple[str, SpanProcess]:
        return self.setdefault(key, _emitter(bytes(self._texts.get(key, _NOTHING))))


def read_jaeger(path: Path, parts: Iterable[bytes], contents: Contents) -> None:
    """Add the traces of a file to the contents; see `streamed_documents`."""
    spans, place = Spans(contents, has_raw_ids=True), 0
    processes = lru_cache(PROCESSES)(_Processes)
    faultless = _Trace[_Span] if contents.selection.sample_rate == 1 else None
    traces = streamed_documents(path, parts, _Trace[msgspec.Raw], contents, faultless)
    for place, (_, trace) in enumerate(traces, start=1):
        try:
            convert = partial(_span, processes(bytes(trace.processes)))
        except UNREADABLE as error:
            contents.skip(path, f"trace {place}", f"unexpected processes ({error})")
            continue
        for index, fault in spans.add_encoded(trace.spans, _SPANS, convert):
            contents.skip(path, f"trace {place}, span {index + 1}", fault)
    spans.finish()
    if place in _LIMITS:
        limit = f"{place} traces, a default limit of Jaeger's search"
        contents.note(path, f"{limit}; if the period has more, raise limit")


def read_jaeger_spans(path: Path, parts: Iterable[bytes], contents: Contents) -> None:
    """Add single spans, as Jaeger stores them, to the contents; see `streamed_documents`."""
    spans, unlisted = Spans(contents, has_raw_ids=True), _Processes(_NOTHING)
    for position, span in streamed_documents(path, parts, _Span, contents):
        try:
            spans.add(_span(unlisted, span))
        except UNREADABLE as error:
            contents.skip(path, position, error)
    spans.finish()


@lru_cache(PROCESSES)
def _emitter(text: bytes) -> tuple[str, SpanProcess]:
    """Return the service and the process; each trace repeats the JSON of its processes."""
    process = _PROCESS.decode(text) or _Process()
    return process.service, SpanProcess.of(_attributes(process.tags))


def _attributes(tags: list[_Tag] | None) -> dict[str, Any]:
    values = {}
    for tag in tags or ():
        value = tag.value
        values[tag.key] = _typed_value(tag) if value is None else value
    return values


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


def _relatives(span: _Span, trace: str) -> tuple[str | None, list[str]]:
    """Return the ids of the parent and of the linked spans."""
    if not span.references:
        return span.parent, []
    first = span.references[0]
    is_parent = first.ref_type == "CHILD_OF" and first.trace == trace and first.span.lstrip("0")
    if is_parent and len(span.references) == 1:
        return first.span, []
    own = {"", identifier(trace).lstrip("0")}
    references = [
        (identifier(each.span or each.span_id), identifier(each.trace or each.trace_id), each)
        for each in span.references
    ]
    same_trace = [(name, each) for name, of, each in references if of.lstrip("0") in own]
    # As in Jaeger, FOLLOWS_FROM names the parent if no CHILD_OF does.
    named = [name for name, each in same_trace if each.ref_type == "CHILD_OF"]
    named += [identifier(span.parent), *(name for name, _ in same_trace)]
    parent = next(filter(None, named), None)
    others = [name for name, _, each in references if name != parent or each.ref_type != "CHILD_OF"]
    return parent, others


def _span(processes: _Processes, span: _Span) -> Span:
    has_own = span.process and bytes(span.process) != _NOTHING
    service, process = _emitter(bytes(span.process)) if has_own else processes[span.process_id]
    trace = span.trace or span.trace_id
    parent, links = _relatives(span, trace)
    start, duration = span.start_time, span.duration
    if isinstance(start, int) and isinstance(duration, int):
        start, duration = start * 1000, duration * 1000
    else:
        start, duration = _nanoseconds(start), _nanoseconds(duration)
    attributes = _attributes(span.tags)
    kind = str(attributes.pop("span.kind", "internal"))
    has_status = span.logs or not _OF_STATUS.isdisjoint(attributes)
    failed, message = _take_status(attributes, span.logs) if has_status else (None, "")
    return Span(  # by position, since keywords take twice as long
        trace,
        span.span or span.span_id,
        start,
        start + duration,
        service,
        span.operation_name,
        kind,
        parent,
        links,
        failed,
        message,
        attributes,
        process,
    )


def _take_status(attributes: dict[str, Any], logs: list[_Log] | None) -> tuple[bool | None, str]:
    """Return whether a span failed, and its message; the tags that state this are removed."""
    failed = failed_by_tag(attributes.pop("otel.status_code", None))
    if str(attributes.pop("error", None)).lower() == "true":
        failed = True
    exception, logged = _exception(logs) if logs else (None, None)
    exception = exception or attributes.get("error.kind")
    if exception:
        attributes.setdefault("exception.type", exception)
    # Jaeger moves the text in Zipkin's tag "error" to "error.message".
    message = attributes.pop("otel.status_description", None) or attributes.get("error.message")
    return failed, str(message or logged or "")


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
            return kind, message or fields.get("exception.message")
    return None, message
