"""Read Elastic APM: the events that agents send (intake API v2), and documents of Elasticsearch.

Transactions and spans become calls. Errors become log records, and name the exception of the call
in which they occurred. The metrics of agents become series.

Source of the formats: the JSON schemas of ``elastic/apm-data``, and the data model of APM Server.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec

from foundation_lab.formats.documents import documents
from foundation_lab.formats.otlp_values import identifier
from foundation_lab.formats.samples.parts import SampleSource, pairs_of
from foundation_lab.formats.sampling import as_rate
from foundation_lab.formats.schema import LOG
from foundation_lab.formats.spans import Span, SpanProcess, Spans
from foundation_lab.recording.exports.otlp import SPAN_KINDS
from foundation_lab.recording.metrics.prometheus_names import metric_name
from foundation_lab.units.clock import LATEST, nanoseconds

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

_IN_INTAKE: Final = {
    "trace": "trace_id trace.id",
    "id": "id",
    "parent": "parent_id",
    "transaction": "transaction_id",
    "name": "name",
    "type": "type",
    "service": "context.service.name service.name metadata.service.name",
    "host": "metadata.system.configured_hostname metadata.system.detected_hostname "
    "metadata.system.hostname",
    "timestamp": "timestamp @timestamp",
    "offset_ms": "start",
    "duration_ms": "duration",
    "outcome": "outcome",
    "result": "result",
    "status": "context.response.status_code context.http.response.status_code "
    "context.http.status_code",
    "peer": "context.service.target.name context.destination.service.resource "
    "context.service.target.type",
    "span_kind": "otel.span_kind",
    "sampled": "sampled",
    "sample_rate": "sample_rate",
    "merged": "composite.count",
    "dropped": "span_count.dropped",
    "exception": "exception.type error.type",
    "message": "exception.message log.message message",
    "level": "log.level",
    "action": "action",
    "links": "links",
    "queue": "context.message.queue.name",
}
"""The keys of an event that may have each field of `_Event`; the first that is set counts."""

_IN_DOCUMENTS: Final = {
    "trace": "trace.id",
    "id": "{event}.id",
    "parent": "parent.id",
    "name": "{event}.name",
    "type": "{event}.type",
    "service": "service.name",
    "host": "host.name host.hostname",
    "timestamp": "timestamp.us @timestamp",
    "duration_us": "{event}.duration.us",
    "outcome": "event.outcome",
    "result": "{event}.result",
    "status": "http.response.status_code span.http.response.status_code",
    "peer": "service.target.name span.destination.service.resource service.target.type",
    "span_kind": "span.kind",
    "sampled": "transaction.sampled",
    "represents": "{event}.representative_count",
    "merged": "span.composite.count",
    "dropped": "{event}.span_count.dropped",
    "exception": "error.exception.type",
    "message": "error.exception.message error.log.message message",
    "level": "error.log.level log.level",
    "action": "span.action",
    "links": "span.links span.links.span.id",
    "queue": "{event}.message.queue.name",
}
"""The same for documents; ``{event}`` is ``transaction`` or ``span``."""

_CALLS: Final = ("transaction", "span")
_RECORDS: Final = ("error", "log")
_OF_RECORDS: Final = ("end", "service", "correlation_id", "level", "message", "error")

_OF_LINKS: Final = ("links", "span.links", "span.links.span.id")
_IN_LINK: Final = ("link", "link.span_id", "link.span.id")
"""The lists of links, and the places of the span's id in an item of such a list."""

_ATTRIBUTES: Final = "otel.attributes."

_OUTGOING: Final = ("db", "external", "ext", "cache", "storage")
"""The types of spans that call another system."""


class _Event(msgspec.Struct, kw_only=True):
    event: str
    position: str
    trace: str = ""
    id: str = ""
    parent: str = ""
    transaction: str = ""
    name: str = ""
    type: str = ""
    service: str = "unknown_service"
    host: str | None = None
    timestamp: int | float | str | None = None  # microseconds, or a date and time
    offset_ms: float | None = None
    duration_ms: float | None = None
    duration_us: float | None = None
    outcome: str | None = None
    result: str = ""
    status: int | None = None
    peer: str | None = None
    span_kind: str = ""
    sampled: bool = True
    sample_rate: float | None = None
    represents: float | None = None
    merged: int = 1
    dropped: int = 0
    exception: str | None = None
    message: str | None = None
    level: str | None = None
    action: str = ""
    links: list[str] = []
    queue: str | None = None
    attributes: dict[str, Any] = {}

    @property
    def time(self) -> int:
        """Nanoseconds since 1970."""
        stamp = self.timestamp or 0
        time = nanoseconds(stamp) if isinstance(stamp, str) else round(stamp) * 1000
        if not 0 < time <= LATEST:
            raise ValueError(f"{self.event}: expected a timestamp in microseconds")
        return time


def read_elastic(path: Path, text: bytes, contents: Contents) -> None:
    """Add the events or documents in a file to the contents; arguments as for `documents`."""
    events = list(_events(path, text, contents))
    calls = [each for each in events if each.event in _CALLS]
    transactions = {(each.trace, each.id): each for each in calls if each.event == "transaction"}
    errors = {(each.trace, each.parent): each for each in reversed(events) if each.event == "error"}
    # Agents before version 8 send all transactions, and sample only the spans inside them.
    unsampled = sum(not each.sampled for each in transactions.values())
    contents.count(path, "requests whose inner calls were not recorded", unsampled)
    merged = sum(each.merged - 1 for each in calls)
    contents.count(path, "calls that the agent merged into others, and that do not count", merged)
    dropped = sum(each.dropped for each in calls)
    contents.count(path, "inner calls that the agent dropped, and that do not count", dropped)
    spans, records = Spans(contents), []
    for each in events:
        with contents.skipping(path, each.position):
            if each.event in _RECORDS:
                records.append(_record(each))
            else:
                cause = errors.get((each.trace, each.id))
                spans.add(_span(each, _start(each, transactions), cause, is_sample=not unsampled))
    spans.finish()
    contents.add_rows(LOG, _OF_RECORDS, records)


def _events(path: Path, text: bytes, contents: Contents) -> Iterator[_Event]:
    """Yield calls, errors and log records; metrics are added to the contents at once."""
    metadata: dict[str, Any] = {}
    for position, document in documents(path, text, dict[str, Any], contents):
        with contents.skipping(path, position):
            is_intake = len(document) == 1 and isinstance(next(iter(document.values())), dict)
            if not is_intake:
                fields = _flat(document.get("fields") if "_index" in document else document)
                event, keys = _event_of_document(fields), _IN_DOCUMENTS
            elif "metadata" in document:  # it applies to the events below
                metadata = _flat(document)
                continue
            else:
                ((event, body),) = document.items()
                fields, keys = metadata | _flat(body), _IN_INTAKE
            if event in {*_CALLS, *_RECORDS}:
                yield _converted(event, position, fields, keys)
            elif event == "metricset":
                _add_metrics(path, _converted(event, position, fields, keys), fields, contents)
            elif event == "metric":
                contents.count(path, "documents with metrics, left out", 1)
            else:
                raise ValueError("expected a transaction, span, error or metric set")


def _flat(value: Any, name: str = "") -> dict[str, Any]:
    """Return nested values by dotted names; a list stands for its first item, except links.

    >>> _flat({"span": {"duration.us": [5], "id": None}})
    {'span.duration.us': 5}
    """
    if isinstance(value, list) and name in _OF_LINKS:
        links = (_flat(each, "link") for each in value)
        return {name: [str(link[key]) for link in links for key in _IN_LINK if key in link]}
    if isinstance(value, list):
        return _flat(value[0], name) if value else {}
    if not isinstance(value, dict):
        return {} if value is None else {name: value}
    flat: dict[str, Any] = {}
    for key, inner in value.items():
        if key != "stacktrace":  # most of the bytes
            flat |= _flat(inner, f"{name}.{key}" if name else key)
    return flat


def _event_of_document(fields: Mapping[str, Any]) -> str:
    by_duration = (event for event in _CALLS if f"{event}.duration.us" in fields)
    by_id = "error" if "error.id" in fields else ""
    return str(fields.get("processor.event") or next(by_duration, by_id))


def _converted(
    event: str, position: str, fields: Mapping[str, Any], keys: Mapping[str, str]
) -> _Event:
    own = (key for key in fields if key.startswith(_ATTRIBUTES))
    attributes = {key.removeprefix(_ATTRIBUTES): fields[key] for key in own}
    values = {"event": event, "position": position, "attributes": attributes}
    for name, candidates in keys.items():
        for key in reversed(candidates.format(event=event).split()):
            if fields.get(key, "") != "":
                values[name] = fields[key]
    return msgspec.convert(values, _Event, strict=False)


def _start(call: _Event, transactions: Mapping[tuple[str, str], _Event]) -> int:
    """Return when a call began; agents in browsers state it relative to the transaction."""
    transaction = transactions.get((call.trace, call.transaction))
    if call.timestamp is None and call.offset_ms is not None and transaction is not None:
        return transaction.time + round(call.offset_ms * 1e6)
    return call.time


def _span(call: _Event, start: int, error: _Event | None, *, is_sample: bool) -> Span:
    if call.duration_us is not None:
        duration = round(call.duration_us * 1e3)
    elif call.duration_ms is not None:
        duration = round(call.duration_ms * 1e6)
    else:
        raise ValueError(f"the {call.event} has no duration")
    rate = 1 / call.represents if call.represents else call.sample_rate
    named = {
        "http.response.status_code": call.status,
        "peer.service": call.peer,
        "messaging.destination.name": call.queue,
        "exception.type": error and error.exception,
    }
    return Span(
        trace=identifier(call.trace),
        span=identifier(call.id),
        start=start,
        end=start + duration,
        service=call.service,
        name=call.name,
        kind=_kind(call),
        parent=identifier(call.parent),
        links=[identifier(each) for each in call.links],
        failed=_has_failed(call),
        message=(error and error.message) or call.result,
        attributes=call.attributes | {key: each for key, each in named.items() if each is not None},
        process=SpanProcess(call.host),
        sample_rate=as_rate(rate) if is_sample else None,
    )


def _kind(call: _Event) -> str:
    if call.span_kind.lower() in SPAN_KINDS:
        return call.span_kind.lower()
    category = call.type.partition(".")[0]
    if call.event == "transaction":
        return "consumer" if category == "messaging" else "server"
    if category == "messaging" and call.action in {"send", "publish"}:
        return "producer"
    return "client" if call.peer or category in _OUTGOING else "internal"


def _has_failed(call: _Event) -> bool:
    """Return the verdict of the agent; older agents leave it to the status."""
    if call.outcome in {"success", "failure"}:
        return call.outcome == "failure"
    if call.event == "span":
        return (call.status or 0) >= 400
    return call.result.replace(" ", "").lower() in {"http5xx", "error", "failure"}


def _record(event: _Event) -> Sequence[Any]:
    level = event.level or ("error" if event.event == "error" else None)
    trace = identifier(event.trace) or None
    return event.time, event.service, trace, level, event.message, event.exception


def _add_metrics(path: Path, event: _Event, fields: Mapping[str, Any], contents: Contents) -> None:
    """Add the values of a set of metrics; the names of its transaction and span are labels."""
    labels = {"service": event.service} | {
        key.removeprefix("tags."): value
        for key, value in fields.items()
        if key.startswith(("tags.", "transaction.", "span."))
    }
    for key, value in fields.items():
        name, _, field = key.removeprefix("samples.").rpartition(".")
        if key.startswith("samples.") and field == "values":
            contents.count(path, "histograms, left out", 1)
        elif key.startswith("samples.") and field == "value":
            contents.add_series(
                name,
                labels,
                [event.time],
                [float(value)],
                source=SampleSource(path, "export"),
                alias=metric_name(name, "", "other"),
                process=pairs_of(
                    {"host.name": event.host, "process.pid": fields.get("metadata.process.pid")}
                ),
            )
