"""Read spans of Zipkin, in the JSON of its API v2 or v1.

A span may come in several parts, and a client may share its id with a server. So a trace is
converted only when all its spans were read, which may lie anywhere in the file.
"""

from __future__ import annotations

from functools import lru_cache, partial
from itertools import compress, islice
from operator import eq
from typing import TYPE_CHECKING, Any, Final, TypeVar

import msgspec
import numpy as np
import polars as pl

from foundation_lab.formats.contents import Contents
from foundation_lab.formats.documents import streamed_documents
from foundation_lab.formats.otlp_values import identifier, identifiers
from foundation_lab.formats.spans import (
    AT_ONCE,
    PROCESSES,
    Span,
    SpanProcess,
    Spans,
    exception_in,
    failed_by_tag,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from foundation_lab.formats.selection import Selection

_Item = TypeVar("_Item")

HELD = 100_000
"""So many spans wait for the end of the file, in about 100 MB. If there are more, a second pass
over the file finds out which traces are complete."""

_DIGITS: Final = 16
"""The hex digits of the id of a span, and of half the id of a trace."""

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


_OfTrace = msgspec.defstruct(
    "_OfTrace",
    [("traceId", str), *((key, msgspec.Raw, None) for key in _Span.__struct_encode_fields__[1:])],
    gc=False,
)
"""A span of which only the trace is decoded. Whatever can be read as `_Span` can be as this."""

_Placed = tuple[str, _Span]
"""A span with its position in the file."""

_Shared = dict[tuple[str, str], list[_Span]]
"""The spans that have the same trace and id as another one, such as a client and its servers."""


def read_zipkin(path: Path, parts: Iterable[bytes], contents: Contents) -> None:
    """Add the spans of a file to the contents; see `streamed_documents`.

    `parts` may be iterated twice.
    """
    spans = Spans(contents, has_raw_ids=True)
    for read in _whole_traces(path, parts, contents):
        merged, shared = _merged(read)
        found = [span for _, span in merged]
        _inherit_services(found)
        for index, error in spans.add_all(found, partial(_converted, shared)):
            contents.skip(path, merged[index][0], error)
    spans.finish()


# -- Whole traces from a stream of spans -----------------------------------------------------------


def _whole_traces(
    path: Path, parts: Iterable[bytes], contents: Contents
) -> Iterator[list[_Placed]]:
    """Yield the spans that may be selected, in groups that have all spans of their traces."""
    waiting: list[_Placed] = []
    left_out: set[str] = set()  # halves of ids that are not in the sample
    ends, count, most = None, 0, HELD
    for block in _blocks(streamed_documents(path, parts, _Span, contents)):
        count += len(block)
        selected, halves = _selected(block, contents.selection)
        waiting += selected
        left_out |= halves
        if len(waiting) + len(left_out) > most:
            ends = ends or _TraceEnds(path, parts)
            are_open = ends.lie_after(count, _padded([span.trace_id for _, span in waiting]))
            yield _without(left_out, list(compress(waiting, (not each for each in are_open))))
            waiting = list(compress(waiting, are_open))
            left_out = set(compress(left_out, ends.lie_after(count, list(left_out))))
            most = max(HELD, 2 * (len(waiting) + len(left_out)))
    yield _without(left_out, waiting)


class _TraceEnds:
    """The place of the last span of each trace in a file; it takes 16 bytes for each trace."""

    def __init__(self, path: Path, parts: Iterable[bytes]) -> None:
        frames, count = [], 0
        spans: Iterator[tuple[str, Any]] = streamed_documents(path, parts, _OfTrace, Contents())
        for block in _blocks(spans):
            count += len(block)
            halves = set(_padded([span.traceId for _, span in block]))
            frames.append(
                pl.DataFrame({"half": _hashes(halves), "end": np.full(len(halves), count)})
            )
        ends = pl.concat(frames).group_by("half").max().sort("half")
        self._halves, self._ends = ends["half"].to_numpy(), ends["end"].to_numpy()

    def lie_after(self, count: int, halves: list[str]) -> list[bool]:
        """Return for each half of an id whether its trace may continue after so many spans."""
        places = self._halves[:-1].searchsorted(_hashes(halves))
        are_later: list[bool] = (self._ends[places] > count).tolist()
        return are_later


def _hashes(halves: Iterable[str]) -> np.ndarray[Any, np.dtype[np.int64]]:
    return np.fromiter(map(hash, halves), np.int64)


def _blocks(items: Iterator[_Item]) -> Iterator[list[_Item]]:
    while block := list(islice(items, AT_ONCE)):
        yield block


def _selected(block: list[_Placed], selection: Selection) -> tuple[list[_Placed], set[str]]:
    """Return the spans that may be selected, and the halves of the ids outside the sample.

    A short id may be half of a sampled one, so its spans are kept for now.
    """
    if selection.is_period:
        block = [
            (position, span)
            for position, span in block
            if not span.timestamp or selection.is_near(span.timestamp * 1000)
        ]
    if selection.sample_rate == 1:
        return block, set()
    long = [each for each in {span.trace_id for _, span in block} if len(each) > _DIGITS]
    are_in = selection.in_sample(map(identifier, long))
    outside = {each for each, is_in in zip(long, are_in, strict=True) if not is_in}
    return [each for each in block if each[1].trace_id not in outside], set(_padded(outside))


def _without(halves: set[str], spans: list[_Placed]) -> list[_Placed]:
    """Return the spans except those whose short id of a trace is one of these halves."""
    short = {span.trace_id for _, span in spans if len(span.trace_id) <= _DIGITS} if halves else ()
    unwanted = set(compress(short, map(halves.__contains__, _padded(short))))
    return [each for each in spans if each[1].trace_id not in unwanted] if unwanted else spans


def _padded(ids: Iterable[str | None]) -> list[str]:
    """Return the lower 64 bits of ids with all their digits; zeros for those that are missing."""
    return [(each or "").zfill(_DIGITS)[-_DIGITS:] for each in identifiers(list(ids))]


# -- The spans of whole traces ---------------------------------------------------------------------


def _merged(read: list[_Placed]) -> tuple[list[_Placed], _Shared]:
    """Return the spans, each in one part and with one spelling of its ids, and the shared ids."""
    traces = _whole_ids(list(dict.fromkeys(span.trace_id for _, span in read)))
    if all(map(eq, traces, traces.values())) and _are_simple([span for _, span in read]):
        return read, {}
    ids = _padded(span.id for _, span in read)
    parents = _padded(span.parent_id for _, span in read)
    first: dict[tuple[str, str], _Placed] = {}
    several: dict[tuple[str, str], list[_Placed]] = {}
    for placed, own, parent in zip(read, ids, parents, strict=True):
        position, span = placed
        span.trace_id, span.id = key = traces[span.trace_id], own
        span.parent_id = span.parent_id and parent
        if span.shared and not span.kind:
            span.kind = "SERVER"
        is_plain = not span.annotations and not span.binary_annotations
        for side in [placed] if is_plain else [(position, each) for each in _sides(span)]:
            if (known := first.setdefault(key, side)) is not side:
                _merge(several.setdefault(key, [known]), *side)
    if not several:
        return list(first.values()), {}
    merged = [each for key, only in first.items() for each in several.get(key, (only,))]
    return merged, {key: [span for _, span in same] for key, same in several.items()}


def _are_simple(spans: list[_Span]) -> bool:
    """Return whether all spans are of version 2, each with an id of its own in full length."""
    ids = {span.id for span in spans}
    spellings = [*ids, *({span.parent_id for span in spans} - ids - {None})]
    return (
        len(ids) == len(spans)
        and {len(each or "") for each in spellings} == {_DIGITS}
        and identifiers(spellings) == spellings
        and not any(span.binary_annotations or (span.shared and not span.kind) for span in spans)
        and not any(mark.endpoint for span in spans for mark in span.annotations or ())
    )


def _whole_ids(traces: list[str]) -> dict[str, str]:
    """Return the id of each trace in full; older tracers pass on only its lower half."""
    halves = dict(zip(traces, _padded(traces), strict=True))
    whole = {half: trace for trace, half in halves.items() if len(trace) > _DIGITS}
    found = {
        trace: trace if len(trace) > _DIGITS else whole.get(half, trace)
        for trace, half in halves.items()
    }
    return {
        trace: each.zfill(2 * _DIGITS) if len(each) > _DIGITS else each
        for trace, each in found.items()
    }


def _sides(span: _Span) -> Iterator[_Span]:
    """Yield a span of version 2, or the client's and the server's part of one of version 1."""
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


def _merge(same: list[_Placed], position: str, span: _Span) -> None:
    """Add a span to those with its id; a tracer may report one span in several parts."""
    for _, known in same:
        if known.timestamp and known.duration and span.timestamp and span.duration:
            continue
        if known.may_be_beside(span) and len({known.kind, span.kind} - {None}) < 2:
            for name in ("parent_id", "name", "kind", "timestamp", "duration"):
                if getattr(known, name) is None:
                    setattr(known, name, getattr(span, name))
            known.annotations = (known.annotations or []) + (span.annotations or [])
            known.tags = (known.tags or {}) | (span.tags or {})
            return
    same.append((position, span))


def _inherit_services(spans: list[_Span]) -> None:
    """Give local spans without an endpoint, as version 1 has them, that of the enclosing span."""
    local = [span for span in spans if span.local_endpoint is None and span.kind is None]
    if not local:
        return
    by_id: _Shared = {}
    for span in spans:
        by_id.setdefault((span.trace_id, span.id), []).append(span)
    for span in sorted(local, key=lambda each: (each.timestamp or 0, -(each.duration or 0))):
        if above := by_id.get((span.trace_id, span.parent_id or "")):
            span.local_endpoint = max(above, key=lambda each: each.kind == "SERVER").local_endpoint


def _unique_id(span: _Span, ended: list[_Span]) -> str:
    """Return the id of a span; a server that shares it with other `ended` spans gets its own.

    The same span may be delivered twice.
    """
    if span.is_answer and ended.count(span) < len(ended):
        return f"{span.id} {span.service} {span.address} {span.timestamp}"
    return span.id


def _ended(spans: Iterable[_Span]) -> list[_Span]:
    return [each for each in spans if each.duration is not None]


def _ids(span: _Span, shared: _Shared) -> tuple[str, str | None]:
    """Return the unique ids of a span and its parent: of the spans with that id, the nearest."""
    own = span.id
    if (same := shared.get((span.trace_id, span.id))) and span.is_answer:
        ended = _ended(same)
        own = _unique_id(span, ended)
        if not all(each.is_answer for each in ended):
            return own, span.id
    candidates = _ended(shared.get((span.trace_id, span.parent_id or ""), ()))
    if not candidates:
        return own, span.parent_id
    service = span.service
    nearest = [each for each in candidates if each.service == service] or candidates
    parent = nearest[0] if len(nearest) == 1 else max(nearest, key=partial(_nearness, span))
    return own, _unique_id(parent, candidates)


def _nearness(span: _Span, above: _Span) -> tuple[bool, ...]:
    offset = (span.timestamp or 0) - (above.timestamp or 0)
    return above.may_be_beside(span), above.is_answer, 0 <= offset <= (above.duration or 0)


_process = lru_cache(PROCESSES)(SpanProcess)


def _converted(shared: _Shared, span: _Span) -> Span:
    start, kind, endpoint = span.timestamp, span.kind, span.local_endpoint
    if not start or (span.duration is None and kind in {"CLIENT", "SERVER"}):
        raise ValueError("the span has no start time or no end time")
    tags = dict(span.tags or {}) if shared else span.tags or {}  # shared spans are compared
    if kind == "CLIENT" and span.remote_endpoint and span.remote_endpoint.service_name:
        tags.setdefault("peer.service", span.remote_endpoint.service_name)
    failed, message = failed_by_tag(tags.get("otel.status_code")), ""
    if "error" in tags:
        error = str(tags.pop("error"))
        if error.lower() != "false":  # any other value marks a failure, also an empty one
            failed = True
        message = "" if error.lower() in {"true", "false"} else error
    for annotation in span.annotations or ():
        if exception := exception_in(annotation.value):
            tags.setdefault("exception.type", exception)
    own, parent = _ids(span, shared) if shared else (span.id, span.parent_id)
    return Span(  # by position, since keywords take twice as long
        span.trace_id,
        own,
        start * 1000,
        (start + (span.duration or 0)) * 1000,
        span.service,
        span.name or "",
        kind.lower() if kind else "internal",
        parent,
        (),
        failed,
        message or str(tags.get("otel.status_description", "")),
        tags,
        _process(endpoint.ipv4 if endpoint else None),
    )
