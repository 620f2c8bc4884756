"""The two HTTP APIs that search Jaeger's traces: version 3, and the older one of its UI.

Sources: ``query_service.proto`` of api_v3, and the HTTP gateway in Jaeger 1.31, 1.54 and 2.20.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

import msgspec

from foundation_lab.formats.otlp_values import Attributes, plain
from foundation_lab.formats.servers.connection import Denied, Refused, ServerApi
from foundation_lab.formats.servers.period import now
from foundation_lab.units.clock import iso


class Query(NamedTuple):
    """Asks for traces in which a span of a service begins between two microseconds since 1970."""

    service: str
    earliest: int
    latest: int
    limit: int


class JaegerTrace(NamedTuple):
    """A trace in an answer.

    Attributes:
        id: Its id.
        starts: The microseconds at which its spans of the queried service begin.
        text: All its spans, as JSON that the readers of files know.
    """

    id: str
    starts: list[int]
    text: bytes


class Answer(NamedTuple):
    """The traces that a query found, and the errors that the server reported beside them."""

    traces: list[JaegerTrace]
    errors: list[str]


def api_of(connection: ServerApi) -> Version3 | OfUi:
    """Return the API by which a server is searched: version 3, unless it is missing or early.

    Raises:
        Refused: The server has neither API.
    """
    try:
        current = Version3(connection)
    except (Refused, Denied) as first:
        try:
            return OfUi(connection)
        except Refused:
            raise first from None
    if current.is_early:
        try:
            return OfUi(connection)
        except (Refused, Denied):
            pass
    return current


# -- Version 3 -------------------------------------------------------------------------------------


class _Services(msgspec.Struct):
    services: list[str] | None = None


class _Scoped(msgspec.Struct):
    scope: msgspec.Raw = msgspec.Raw(b"null")
    spans: list[msgspec.Raw] | None = None


class _OfResource(msgspec.Struct, rename="camel"):
    resource: msgspec.Raw = msgspec.Raw(b"{}")
    scope_spans: list[_Scoped] | None = None
    instrumentation_library_spans: list[_Scoped] | None = None  # the earlier name


class _Result(msgspec.Struct, rename="camel"):
    resource_spans: list[_OfResource] | None = None


class _Chunk(msgspec.Struct):
    result: _Result = msgspec.field(default_factory=_Result)
    error: dict[str, Any] | None = None


class _Stream(msgspec.Struct):
    chunks: list[_Chunk]

    @property
    def is_whole(self) -> bool:
        return not any(chunk.error for chunk in self.chunks)


class _Resource(msgspec.Struct):
    attributes: Attributes = None


class _OtlpSpan(msgspec.Struct, rename="camel", gc=False):
    trace_id: str = ""
    start_time_unix_nano: int = 0


_DOCUMENTS: Final = msgspec.json.Decoder(msgspec.Raw)
_RESOURCE: Final = msgspec.json.Decoder(_Resource, strict=False)
_OTLP_SPAN: Final = msgspec.json.Decoder(_OtlpSpan, strict=False)


class Version3:
    """The API that answers in OTLP.

    Attributes:
        services: The services that the server has spans of.
        is_early: Whether this is the gateway of Jaeger 1.52 or before, whose translation changes
            spans: it takes the tag ``error=false`` for a failure. It has no body for no traces.
    """

    def __init__(self, connection: ServerApi) -> None:
        self._connection = connection
        self.services = connection.get("api/v3/services", _Services).services or []
        tomorrow = round(now() + 86_400) * 10**6  # in microseconds
        self.is_early = not self._stream(Query("foundation-lab", tomorrow, tomorrow + 1, 1)).chunks

    def search(self, query: Query) -> Answer:
        """Return the answer to a query; raise `ValueError` if a span or a resource is invalid."""
        chunks = self._stream(query).chunks
        resources = (each for chunk in chunks for each in chunk.result.resource_spans or ())
        starts: dict[str, list[int]] = defaultdict(list)
        parts: dict[str, list[_OfResource]] = defaultdict(list)
        for resource in resources:
            service = plain(_RESOURCE.decode(resource.resource).attributes).get("service.name")
            for trace, own_starts, part in _by_trace(resource):
                parts[trace].append(part)
                starts[trace] += own_starts if service == query.service else []
        traces = [
            JaegerTrace(trace, starts[trace], msgspec.json.encode(_Result(own)))
            for trace, own in parts.items()
        ]
        return Answer(traces, [str(each.error.get("message")) for each in chunks if each.error])

    def _stream(self, query: Query) -> _Stream:
        earliest, latest = (iso(each * 1000).replace("+00:00", "Z") for each in query[1:3])
        # Servers ignore the names that they do not know; the second ones are deprecated.
        values = {
            ("serviceName", "service_name"): query.service,
            ("startTimeMin", "start_time_min"): earliest,
            ("startTimeMax", "start_time_max"): latest,
            ("searchDepth", "num_traces"): query.limit,
        }
        parameters = {f"query.{name}": value for names, value in values.items() for name in names}
        return self._connection.get(
            "api/v3/traces", _Stream, parameters, newest=query.latest / 1e6, document=_as_stream
        )


def _as_stream(status: int, body: bytes) -> bytes | None:
    """Return the documents of an answer as one; a search without results has the status 404."""
    if status == 404 and b"no traces found" in body.lower():
        return b'{"chunks":[{}]}'
    return msgspec.json.encode({"chunks": _DOCUMENTS.decode_lines(body)}) if status == 200 else None


def _by_trace(resource: _OfResource) -> Iterator[tuple[str, list[int], _OfResource]]:
    """Yield the id, the starts and the spans of each trace in each scope of a resource."""
    for scoped in resource.scope_spans or resource.instrumentation_library_spans or ():
        starts: dict[str, list[int]] = defaultdict(list)
        spans: dict[str, list[msgspec.Raw]] = defaultdict(list)
        for text in scoped.spans or ():
            span = _OTLP_SPAN.decode(text)
            starts[span.trace_id].append(span.start_time_unix_nano // 1000)
            spans[span.trace_id].append(text)
        for trace, own in spans.items():
            yield trace, starts[trace], _OfResource(resource.resource, [_Scoped(scoped.scope, own)])


# -- The API of the UI -----------------------------------------------------------------------------


class _Names(msgspec.Struct):
    data: list[str] | None


class _Traces(msgspec.Struct):
    data: list[msgspec.Raw] | None
    errors: list[dict[str, Any]] | None = None

    @property
    def is_whole(self) -> bool:
        return not self.errors


class _Span(msgspec.Struct, rename={"start": "startTime", "process": "processID"}, gc=False):
    start: int
    process: str = ""


class _Process(msgspec.Struct, rename={"service": "serviceName"}, gc=False):
    service: str = ""


class _Trace(msgspec.Struct, rename={"id": "traceID"}):
    id: str
    spans: list[_Span] | None = None
    processes: dict[str, _Process] | None = None


class OfUi:
    """The API that answers in Jaeger's own JSON; Jaeger 2.20 is the last to have its search.

    Attributes:
        services: The services that the server has spans of.
    """

    def __init__(self, connection: ServerApi) -> None:
        self._connection = connection
        self.services = connection.get("api/services", _Names).data or []

    def search(self, query: Query) -> Answer:
        """Return the answer to a query; raise `ValueError` if a trace is invalid."""
        parameters = dict(zip(("service", "start", "end", "limit"), query, strict=True))
        answer = self._connection.get("api/traces", _Traces, parameters, newest=query.latest / 1e6)
        traces = [_trace_of(text, query.service) for text in answer.data or ()]
        return Answer(traces, [str(error.get("msg")) for error in answer.errors or ()])


def _trace_of(text: msgspec.Raw, service: str) -> JaegerTrace:
    trace = msgspec.json.decode(text, type=_Trace)
    own = {name for name, process in (trace.processes or {}).items() if process.service == service}
    starts = [span.start for span in trace.spans or () if span.process in own]
    return JaegerTrace(trace.id, starts, bytes(text))
