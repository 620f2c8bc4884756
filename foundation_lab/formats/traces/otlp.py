"""Read OTLP in JSON, as the collector writes it and Tempo and Jaeger return it.

Source of the format: "OpenTelemetry Protocol File Exporter" and the JSON encoding of OTLP 1.
"""

from __future__ import annotations

from functools import lru_cache, partial
from itertools import chain
from typing import TYPE_CHECKING, Any, Final, Generic, TypeVar

import msgspec
from msgspec.structs import astuple

from foundation_lab.formats.contents import UNREADABLE
from foundation_lab.formats.documents import streamed_documents
from foundation_lab.formats.metrics.otlp_metrics import read_metric
from foundation_lab.formats.otlp_values import Attributes, Value, identifier, plain, value_of
from foundation_lab.formats.outcomes import OF_EXPORTED_LOG, add_exception
from foundation_lab.formats.sampling import rate_of_span
from foundation_lab.formats.spans import (
    PROCESSES,
    BlockDecoder,
    Span,
    SpanProcess,
    Spans,
    read_each,
)
from foundation_lab.formats.traces.otlp_logs import LogRecord, LogRecords
from foundation_lab.recording.exports.otlp import LACKS_OUTCOMES, ORIGIN, SPAN_KINDS

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

_Form = TypeVar("_Form")
"""The form of spans in a document: decoded, or still in JSON."""

KINDS: Final[dict[int | str | None, str]] = {
    spelling: name
    for number, name in enumerate(SPAN_KINDS, start=1)
    for spelling in (number, str(number), f"SPAN_KIND_{name.upper()}")
}
"""The kinds of spans by number or name; spans without a kind are ``internal``."""

FAILED: Final[dict[int | str, bool]] = {
    **dict.fromkeys((1, "1", "STATUS_CODE_OK"), False),
    **dict.fromkeys((2, "2", "STATUS_CODE_ERROR"), True),
}
"""Whether a span failed, by the code of a status that is set."""


class _Link(msgspec.Struct, rename="camel"):
    span_id: str = ""


class _SpanEvent(msgspec.Struct, rename="camel"):
    name: str = ""
    attributes: Attributes = None


class _Status(msgspec.Struct, rename="camel", gc=False):
    code: int | str = 0
    message: str | None = None


_UNSET: Final = _Status()


class _Span(msgspec.Struct, rename="camel", gc=False):
    trace_id: str = ""
    span_id: str = ""
    parent_span_id: str | None = None
    trace_state: str | None = None
    name: str | None = None
    kind: int | str | None = 0
    start_time_unix_nano: int | float = 0
    end_time_unix_nano: int | float = 0
    attributes: Attributes = None
    status: _Status | None = None
    links: list[_Link] | None = None
    events: list[_SpanEvent] | None = None


class _LogRecord(msgspec.Struct, rename="camel"):
    time_unix_nano: int = 0
    observed_time_unix_nano: int = 0
    severity_number: int | str | None = 0
    severity_text: str | None = None
    event_name: str | None = None
    body: Value | None = None
    attributes: Attributes = None
    trace_id: str | None = None


class _Scope(msgspec.Struct, rename="camel"):
    name: str | None = None


class _Scoped(msgspec.Struct, Generic[_Form], rename="camel"):
    scope: _Scope | None = None
    spans: list[_Form] | None = None
    log_records: list[msgspec.Raw] | None = None
    metrics: list[msgspec.Raw] | None = None


class _Resource(msgspec.Struct, rename="camel"):
    attributes: Attributes = None


class _OfResource(msgspec.Struct, Generic[_Form], rename="camel"):
    resource: msgspec.Raw = msgspec.Raw(b"null")
    scope_spans: list[_Scoped[_Form]] | None = None
    scope_logs: list[_Scoped[_Form]] | None = None
    scope_metrics: list[_Scoped[_Form]] | None = None
    # The names before version 0.19 of the protocol.
    instrumentation_library_spans: list[_Scoped[_Form]] | None = None
    instrumentation_library_logs: list[_Scoped[_Form]] | None = None
    instrumentation_library_metrics: list[_Scoped[_Form]] | None = None

    def scopes(self) -> Iterator[_Scoped[_Form]]:
        """Return the parts of all kinds of telemetry."""
        return chain.from_iterable(filter(None, astuple(self)[1:]))


class _Line(msgspec.Struct, Generic[_Form], rename="camel"):
    resource_spans: list[_OfResource[_Form]] | None = None
    resource_metrics: list[_OfResource[_Form]] | None = None
    resource_logs: list[_OfResource[_Form]] | None = None
    batches: list[_OfResource[_Form]] | None = None  # Tempo's name for resource_spans


def read_otlp(path: Path, parts: Iterable[bytes], contents: Contents) -> None:
    """Add spans, log records and metrics to the contents; see `streamed_documents`."""
    reader = _Reader(path, contents)
    faultless = _Line[_Span] if contents.selection.sample_rate == 1 else None
    for position, line in streamed_documents(path, parts, _Line[msgspec.Raw], contents, faultless):
        lists = astuple(line)
        if lists.count(None) == len(lists):
            contents.skip(
                path,
                position,
                "expected resourceSpans, resourceMetrics or resourceLogs",
                is_record=False,
            )
        for each in chain.from_iterable(filter(None, lists)):
            reader.read(position, each)
    reader.finish()


def emitter_of(path: Path, resource: dict[str, Any], contents: Contents) -> tuple[str, SpanProcess]:
    """Return the service and the process with these attributes; note what an export says."""
    if str(resource.get(ORIGIN)).isdecimal():
        contents.origins.add(int(resource[ORIGIN]))
    if resource.get(LACKS_OUTCOMES):
        contents.note(path, OF_EXPORTED_LOG)
    return str(resource.get("service.name") or "unknown_service"), SpanProcess.of(resource)


_SPANS: Final = BlockDecoder(_Span, "traceId")
_RESOURCES: Final = msgspec.json.Decoder(_Resource | None, strict=False)
_LOG_RECORDS: Final = msgspec.json.Decoder(_LogRecord, strict=False)


class _Reader:
    """Adds the telemetry of one resource after the other to the contents."""

    def __init__(self, path: Path, contents: Contents) -> None:
        self._path, self._contents = path, contents
        self._spans = Spans(contents, has_raw_ids=True)
        self._logs = LogRecords(path, contents)
        self._emitter = lru_cache(PROCESSES)(partial(_emitter, path, contents))
        self._position = ""
        self._seen: dict[str, int] = {}  # the items of each kind at that position so far

    def read(self, position: str, part: _OfResource[Any]) -> None:
        if position != self._position:
            self._position, self._seen = position, {}
        try:
            resource, service, process = self._emitter(bytes(part.resource))
        except UNREADABLE as error:
            self._contents.skip(self._path, position, f"unexpected resource ({error})")
            return
        for scoped in part.scopes():
            logger = (scoped.scope and scoped.scope.name) or ""
            if scoped.spans:
                convert = partial(_span, service, process)
                damaged = self._spans.add_encoded(scoped.spans, _SPANS, convert)
                self._report("span", scoped.spans, damaged)
            if scoped.log_records:
                read_log = partial(self._read_log, service, process, logger)
                damaged = read_each(read_log, scoped.log_records)
                self._report("log record", scoped.log_records, damaged)
            if scoped.metrics:
                read = partial(read_metric, self._path, resource, logger, self._contents)
                self._report("metric", scoped.metrics, read_each(read, scoped.metrics))

    def finish(self) -> None:
        self._spans.finish()
        self._logs.finish()

    def _report(
        self, what: str, items: list[Any], damaged: Iterable[tuple[int, Exception]]
    ) -> None:
        before = self._seen.get(what, 0)
        for index, error in damaged:
            self._contents.skip(self._path, f"{self._position}, {what} {before + index + 1}", error)
        self._seen[what] = before + len(items)

    def _read_log(self, service: str, process: SpanProcess, logger: str, raw: msgspec.Raw) -> None:
        record = _LOG_RECORDS.decode(raw)
        decoded = LogRecord(
            record.time_unix_nano or record.observed_time_unix_nano,
            identifier(record.trace_id),
            record.severity_text,
            record.severity_number,
            record.event_name,
            value_of(record.body),
            plain(record.attributes),
        )
        self._logs.add(decoded, service, process, logger)


def _emitter(
    path: Path, contents: Contents, text: bytes
) -> tuple[dict[str, Any], str, SpanProcess]:
    """Return the attributes, the service and the process of a resource in JSON."""
    resource = _RESOURCES.decode(text)
    attributes = plain(resource.attributes if resource else None)
    return attributes, *emitter_of(path, attributes, contents)


def _span(service: str, process: SpanProcess, span: _Span) -> Span:
    attributes = plain(span.attributes)
    status = span.status or _UNSET
    message = status.message or ""
    for event in span.events or ():
        if event.name == "exception":
            message = add_exception(attributes, message, plain(event.attributes))
    return Span(  # by position, since keywords take twice as long
        span.trace_id,
        span.span_id,
        int(span.start_time_unix_nano),
        int(span.end_time_unix_nano),
        service,
        span.name or "",
        KINDS.get(span.kind, "internal"),
        span.parent_span_id,
        [link.span_id for link in span.links] if span.links else (),
        FAILED.get(status.code),
        message,
        attributes,
        process,
        rate_of_span(span.trace_state, attributes) if span.trace_state else None,
    )
