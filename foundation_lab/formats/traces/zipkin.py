"""Read spans of Zipkin, in the JSON of its API v2 or v1."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec

from foundation_lab.formats.documents import streamed_documents
from foundation_lab.formats.otlp_values import identifier
from foundation_lab.formats.traces.spans import Process, Span, Spans, exception_in

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.selection import Selection

_SIDES: Final = {
    "CLIENT": ("cs", "cr"),
    "SERVER": ("sr", "ss"),
    "PRODUCER": ("ms", "ws"),
    "CONSUMER": ("mr", "mr"),
}
"""The annotations with which version 1 marks the start and the end of each kind of span."""


class _Endpoint(msgspec.Struct, rename="camel", gc=False):
    service_name: str | None = None
    ipv4: str | None = None
    ipv6: str | None = None
    port: int | None = None


class _Annotation(msgspec.Struct):
    key: str = ""
    value: Any = None
    timestamp: int | None = None
    endpoint: _Endpoint | None = None


class _Span(msgspec.Struct, rename="camel", gc=False):
    trace_id: str
    id: str
    parent_id: str | None = None
    name: str | None = None
    kind: str | None = None
    timestamp: int | None = None
    duration: int | None = None
    shared: bool | None = None
    local_endpoint: _Endpoint | None = None
    remote_endpoint: _Endpoint | None = None
    tags: dict[str, Any] | None = None
    annotations: list[_Annotation] | None = None
    binary_annotations: list[_Annotation] | None = None

    @property
    def service(self) -> str:
        return (self.local_endpoint and self.local_endpoint.service_name) or "unknown_service"

    @property
    def address(self) -> tuple[str | None, str | None, int | None]:
        endpoint = self.local_endpoint or _Endpoint()
        return endpoint.ipv4, endpoint.ipv6, endpoint.port or None

    @property
    def is_answer(self) -> bool:
        """Whether the span may have the id of the span that called it."""
        return self.kind == "SERVER" or (bool(self.shared) and self.kind != "CLIENT")

    def may_be_beside(self, other: _Span) -> bool:
        """Return whether two spans may be of one process; an address can be incomplete."""
        parts = zip(self.address, other.address, strict=True)
        return self.service == other.service and all(a == b or None in {a, b} for a, b in parts)


_Found = dict[tuple[str, str], list[tuple[str, _Span]]]
"""Spans with their positions, by trace and id. A client and its servers may share an id."""


def read_zipkin(path: Path, parts: Iterable[bytes], contents: Contents) -> None:
    """Add the spans of a file to the contents; see `streamed_documents`.

    The parts of a span can lie anywhere in the file, so all selected spans are kept until its end.
    """
    found: _Found = {}
    read = _selected(streamed_documents(path, parts, _Span, contents), contents.selection)
    # Older tracers pass on only the lower half of a trace's id.
    whole = {_padded(each.trace_id): each.trace_id for _, each in read if len(each.trace_id) > 16}
    for position, each in read:
        if len(each.trace_id) <= 16:
            each.trace_id = whole.get(_padded(each.trace_id), each.trace_id)
        if len(each.trace_id) > 16:
            each.trace_id = each.trace_id.zfill(32)
        each.id, each.parent_id = _padded(each.id), each.parent_id and _padded(each.parent_id)
        each.kind = each.kind or ("SERVER" if each.shared else None)
        for side in _sides(each):
            _merge(found.setdefault((side.trace_id, side.id), []), position, side)
    _inherit_services(found)
    spans = Spans(contents)
    for position, span in (each for same in found.values() for each in same):
        try:
            _add(span, found, spans)
        except ValueError as error:
            contents.skip(path, position, error)
    spans.finish()


def _selected(spans: Iterator[tuple[str, _Span]], selection: Selection) -> list[tuple[str, _Span]]:
    """Return the spans that may be selected; a short id may be half of a sampled one."""
    if selection.is_period:
        spans = (
            (position, span)
            for position, span in spans
            if not span.timestamp or selection.is_near(span.timestamp * 1000)
        )
    if selection.sample_rate == 1:
        return list(spans)
    kept, halves_left_out = [], set()
    for position, span in spans:
        if len(span.trace_id) <= 16 or selection.in_sample([identifier(span.trace_id)])[0]:
            kept.append((position, span))
        else:
            halves_left_out.add(_padded(span.trace_id))
    return [
        (position, span)
        for position, span in kept
        if len(span.trace_id) > 16 or _padded(span.trace_id) not in halves_left_out
    ]


def _padded(text: str) -> str:
    """Return the lower 64 bits of an id with all their digits."""
    return identifier(text).zfill(16)[-16:]


def _sides(span: _Span) -> Iterator[_Span]:
    """Yield a span of version 2, or the client's and the server's part of one of version 1."""
    if not span.annotations and not span.binary_annotations:
        yield span
        return
    tags = [each for each in span.binary_annotations or () if each.key not in {"ca", "sa", "ma"}]
    marks = {str(each.value): each for each in span.annotations or () if each.endpoint}
    span.tags = {each.key: each.value for each in tags} | (span.tags or {})
    kinds = [kind for kind, (first, _) in _SIDES.items() if first in marks]
    for kind in kinds:
        first, last = marks[_SIDES[kind][0]], marks.get(_SIDES[kind][1])
        duration = span.duration if kind == kinds[0] else None
        if last and last.timestamp and first.timestamp:
            duration = last.timestamp - first.timestamp
        yield msgspec.structs.replace(
            span,
            kind=kind,
            timestamp=first.timestamp,
            duration=duration,
            local_endpoint=first.endpoint,
            tags={each.key: each.value for each in tags if each.endpoint in (None, first.endpoint)},
        )
    if not kinds:
        endpoints = (each.endpoint for each in (*tags, *marks.values()))
        span.local_endpoint = span.local_endpoint or next(filter(None, endpoints), None)
        yield span


def _merge(same: list[tuple[str, _Span]], position: str, span: _Span) -> None:
    """Add a span to those with its id; a tracer may report one span in several parts."""
    for _, known in same:
        complete = all((known.timestamp, known.duration, span.timestamp, span.duration))
        is_same_side = known.may_be_beside(span) and len({known.kind, span.kind} - {None}) < 2
        if is_same_side and not complete:
            for name in ("parent_id", "name", "kind", "timestamp", "duration"):
                if getattr(known, name) is None:
                    setattr(known, name, getattr(span, name))
            known.annotations = (known.annotations or []) + (span.annotations or [])
            known.tags = (known.tags or {}) | (span.tags or {})
            return
    same.append((position, span))


def _inherit_services(found: _Found) -> None:
    """Give local spans without an endpoint, as version 1 has them, that of the enclosing span."""
    local = [
        span
        for same in found.values()
        for _, span in same
        if span.kind is None and span.local_endpoint is None
    ]
    for span in sorted(local, key=lambda each: (each.timestamp or 0, -(each.duration or 0))):
        above = [each for _, each in found.get((span.trace_id, span.parent_id or ""), ())]
        if above:
            span.local_endpoint = max(above, key=lambda each: each.kind == "SERVER").local_endpoint


def _unique_id(span: _Span, found: _Found) -> str:
    """Return the id of a span; a server that shares its id gets one of its own."""
    if span.is_answer and _has_rival(span, found):
        return f"{span.id} {span.service} {span.address} {span.timestamp}"
    return identifier(span.id)


def _has_rival(span: _Span, found: _Found) -> bool:
    """Return whether another call has the id of a span; the same span may be delivered twice."""
    return any(each != span for each in _ended(found, span.trace_id, span.id))


def _ended(found: _Found, trace: str, span: str | None) -> list[_Span]:
    return [each for _, each in found.get((trace, span or ""), ()) if each.duration is not None]


def _parent(span: _Span, found: _Found) -> str:
    """Return the unique id of the parent: of the spans with its id, the nearest."""
    if span.is_answer and not all(e.is_answer for e in _ended(found, span.trace_id, span.id)):
        return identifier(span.id)

    def nearness(above: _Span) -> tuple[bool, ...]:
        offset = (span.timestamp or 0) - (above.timestamp or 0)
        encloses = 0 <= offset <= (above.duration or 0)
        return above.service == span.service, above.may_be_beside(span), above.is_answer, encloses

    candidates = _ended(found, span.trace_id, span.parent_id)
    if not candidates:
        return identifier(span.parent_id)
    return _unique_id(max(candidates, key=nearness), found)


def _add(span: _Span, found: _Found, spans: Spans) -> None:
    if not span.timestamp or (span.duration is None and span.kind in {"CLIENT", "SERVER"}):
        raise ValueError("a span that has not begun or not ended")
    tags = dict(span.tags or {})
    if span.kind == "CLIENT" and span.remote_endpoint and span.remote_endpoint.service_name:
        tags.setdefault("peer.service", span.remote_endpoint.service_name)
    error = str(tags.pop("error", "false"))  # any other value marks a failure, also an empty one
    message = "" if error.lower() in {"true", "false"} else error
    for annotation in span.annotations or ():
        if exception := exception_in(annotation.value):
            tags.setdefault("error.type", exception)
    spans.add(
        Span(
            trace=identifier(span.trace_id),
            span=_unique_id(span, found),
            start=span.timestamp * 1000,
            end=(span.timestamp + (span.duration or 0)) * 1000,
            service=span.service,
            name=span.name or "",
            kind=(span.kind or "internal").lower(),
            parent=_parent(span, found),
            failed=error.lower() != "false" or tags.get("otel.status_code") == "ERROR",
            message=message or str(tags.get("otel.status_description", "")),
            attributes=tags,
            process=Process(span.local_endpoint.ipv4 if span.local_endpoint else None),
        )
    )
