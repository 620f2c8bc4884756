"""Read AWS X-Ray: segment documents, and the answers of BatchGetTraces and GetTraceSummaries.

A segment is the span of a server, and a subsegment one inside it. A segment with links is that of a
consumer, such as a Lambda function that SQS invoked.

| flag | outcome |
|---|---|
| ``throttle`` | ``rejected`` |
| ``fault`` | a failure |
| ``error`` | a failure, except in a server that answered with a 4xx, which is the client's error |

Source of the format: "AWS X-Ray segment documents" in the developer guide.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlsplit

import msgspec

from foundation_lab.formats.documents import documents
from foundation_lab.formats.non_requests import IN_FLIGHT
from foundation_lab.formats.spans import Span, SpanProcess, Spans
from foundation_lab.units.clock import nanoseconds

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

_SAMPLED: Final = (
    "X-Ray does not state its sample rate; by default it keeps 1 request a second and 5 % of the "
    "others, so counts and rates may be too low"
)


class _Request(msgspec.Struct):
    method: str | None = None
    url: str | None = None


class _Response(msgspec.Struct):
    status: int | None = None


class _Http(msgspec.Struct):
    request: _Request | None = None
    response: _Response | None = None


class _Exception(msgspec.Struct):
    id: str | None = None
    type: str | None = None
    message: str | None = None


class _Cause(msgspec.Struct):
    exceptions: list[_Exception] | None = None


class _Link(msgspec.Struct):
    id: str = ""


class _Segment(msgspec.Struct):
    id: str
    start_time: float
    name: str = ""
    end_time: float | None = None
    trace_id: str = ""
    parent_id: str | None = None
    type: str | None = None
    namespace: str | None = None
    error: bool | None = None
    fault: bool | None = None
    throttle: bool | None = None
    cause: _Cause | str | None = None
    http: _Http | None = None
    aws: dict[str, Any] | None = None
    annotations: dict[str, Any] | None = None
    subsegments: list[_Segment] | None = None
    links: list[_Link] | None = None

    @property
    def is_subsegment(self) -> bool:
        return self.type == "subsegment"

    @property
    def exceptions(self) -> list[_Exception]:
        return (self.cause.exceptions or []) if isinstance(self.cause, _Cause) else []


class _Summary(msgspec.Struct, rename="pascal"):
    id: str
    start_time: float | str | None = None
    duration: float | None = None
    response_time: float | None = None
    has_fault: bool | None = None
    has_error: bool | None = None
    has_throttle: bool | None = None
    entry_point: dict[str, Any] | None = None
    http: dict[str, Any] | None = None


_Found = dict[tuple[str, str], tuple[str, _Segment]]
"""Segments and subsegments with their positions, by trace and id."""

_LISTS: Final = ("Traces", "Segments", "TraceSegmentDocuments", "Document")
"""The keys under which the API has segments, or lists that lead to them."""


class _Answer(msgspec.Struct, rename="pascal"):
    trace_summaries: list[msgspec.Raw]


def read_xray(path: Path, text: bytes, contents: Contents) -> None:
    """Add the segments in a file to the contents; arguments as for `documents`."""
    found: _Found = {}
    for position, document in documents(path, text, dict[str, Any], contents):
        for where, each in _segments(position, document):
            with contents.skipping(path, where):
                value = msgspec.json.decode(each) if isinstance(each, str) else each
                _collect(msgspec.convert(value, _Segment, strict=False), where, found)
    exceptions = {e.id: e for _, segment in found.values() for e in segment.exceptions if e.id}
    spans = Spans(contents)
    for position, segment in found.values():
        with contents.skipping(path, f"{position}, id {segment.id}"):
            _add(segment, _service(segment, found), exceptions, spans)
    contents.note(path, _SAMPLED)
    spans.finish()


def read_xray_summaries(path: Path, text: bytes, contents: Contents) -> None:
    """Add a request for each summary of a trace; arguments as for `documents`."""
    spans = Spans(contents)
    for position, answer in documents(path, text, _Answer, contents):
        for number, raw in enumerate(answer.trace_summaries, start=1):
            with contents.skipping(path, f"{position}, summary {number}"):
                summary = msgspec.json.decode(raw, type=_Summary, strict=False)
                segment = _as_segment(summary)
                _add(segment, segment.name, {}, spans)
                from_id = "traces without a StartTime, dated to the second by their ids"
                contents.count(path, from_id, summary.start_time is None)
    contents.note(path, "summaries have no inner calls; batch-get-traces returns them", _SAMPLED)
    spans.finish()


def _segments(position: str, value: Any) -> Iterator[tuple[str, Any]]:
    """Yield the segments in a document with their positions, as objects or as JSON."""
    if isinstance(value, list):
        for number, item in enumerate(value, start=1):
            yield from _segments(f"{position} {number}", item)
    elif not isinstance(value, dict):
        yield position, value
    elif key := next((key for key in _LISTS if key in value), None):
        yield from _segments(position if key == "Document" else f"{position}, {key}", value[key])
    elif value.keys() != {"format", "version"}:  # the header for the daemon
        yield position, value


def _collect(segment: _Segment, position: str, found: _Found) -> None:
    """Add a segment and its subsegments. A complete one replaces one that was in progress."""
    key = segment.trace_id, segment.id
    if key not in found or segment.end_time is not None:
        found[key] = position, segment
    for each in segment.subsegments or ():
        inner = msgspec.structs.replace(
            each, trace_id=segment.trace_id, parent_id=segment.id, type="subsegment"
        )
        _collect(inner, position, found)


def _service(segment: _Segment, found: _Found) -> str:
    """Return the name of the segment around a subsegment, which may have been sent separately."""
    seen = set()
    while segment.is_subsegment:
        above = segment.trace_id, segment.parent_id or ""
        if above not in found or above in seen:
            return "unknown_service"
        seen.add(above)
        segment = found[above][1]
    return segment.name or "unknown_service"


def _add(
    segment: _Segment, service: str, exceptions: Mapping[str, _Exception], spans: Spans
) -> None:
    http, aws = segment.http or _Http(), segment.aws or {}
    status = http.response and http.response.status
    is_client = segment.is_subsegment and segment.namespace in {"aws", "remote"}
    # A cause is a list of exceptions, or the id of one in another subsegment.
    named = exceptions.get(segment.cause) if isinstance(segment.cause, str) else None
    exception = named or next(iter(segment.exceptions), _Exception())
    attributes = {
        **(segment.annotations or {}),
        "http.response.status_code": status,
        "exception.type": exception.type
        or ("throttle" if segment.throttle and not status else None),
        "peer.service": segment.name if is_client else None,
    }
    is_error_of_client = not segment.is_subsegment and 400 <= (status or 0) < 500
    own_kind = "consumer" if segment.links else "server"
    outcome = "rejected" if segment.throttle else None
    spans.add(
        Span(
            trace=segment.trace_id,
            span=segment.id,
            start=_nanoseconds(segment.start_time),
            end=_nanoseconds(segment.start_time if segment.end_time is None else segment.end_time),
            service=service,
            name=str(aws.get("operation") or _route(http.request) or segment.name),
            kind="client" if is_client else "internal" if segment.is_subsegment else own_kind,
            parent=segment.parent_id,
            links=[link.id for link in segment.links or ()],
            failed=bool(
                segment.fault or segment.throttle or (segment.error and not is_error_of_client)
            ),
            message=exception.message or ("fault" if segment.fault else ""),
            outcome=IN_FLIGHT if segment.end_time is None else outcome,
            attributes={name: value for name, value in attributes.items() if value is not None},
            process=SpanProcess(_instance(aws)),
        )
    )


def _nanoseconds(seconds: float) -> int:
    return round(seconds * 1e6) * 1000  # a float has no more digits


def _route(request: _Request | None) -> str | None:
    if request is None or not request.url:
        return None
    return f"{request.method or ''} {urlsplit(request.url).path or '/'}".strip()


def _instance(aws: Mapping[str, Any]) -> str | None:
    machine = aws.get("ec2")
    instance = machine.get("instance_id") if isinstance(machine, dict) else None
    return instance if isinstance(instance, str) else None


def _as_segment(summary: _Summary) -> _Segment:
    """Return the outermost segment of a trace. Its `Duration` includes work after the response."""
    length = summary.duration if summary.response_time is None else summary.response_time
    if length is None:
        raise ValueError("the trace has no duration")
    start, http = _start(summary), summary.http or {}
    host = urlsplit(str(http.get("HttpURL") or "")).hostname
    fields = {
        "id": summary.id,
        "trace_id": summary.id,
        "name": (summary.entry_point or {}).get("Name") or host or "unknown_service",
        "start_time": start,
        "end_time": start + length,
        "fault": summary.has_fault,
        "error": summary.has_error,
        # Unlike the other flags, this one is set by any segment of the trace.
        "throttle": bool(summary.has_throttle and (summary.has_fault or summary.has_error)),
        "http": {
            "request": {"method": http.get("HttpMethod"), "url": http.get("HttpURL")},
            "response": {"status": http.get("HttpStatus")},
        },
    }
    return msgspec.convert(fields, _Segment)


def _start(summary: _Summary) -> float:
    if isinstance(summary.start_time, str):
        return nanoseconds(summary.start_time) / 1e9
    if summary.start_time is not None:
        return summary.start_time
    second = re.match(r"1-([0-9a-f]{8})-", summary.id)
    if second is None:
        raise ValueError("the trace has no timestamp")
    return int(second[1], 16)
