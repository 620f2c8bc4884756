"""Spans that are made by hand, and their files in each format."""

import json
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import pandas as pd
import polars as pl

from foundation_lab import formats
from tests.formats.samples import attributes

RESOURCE = {"service.version": "v2"}


@dataclass
class Span:
    """A span; its times are microseconds since 1970."""

    trace: str
    id: str
    parent: str | None
    service: str
    name: str
    kind: str
    start: int
    end: int
    links: list
    failed: bool
    tags: dict

    @property
    def resource(self):
        return {"service.name": self.service, **RESOURCE}


class Spans(list):
    def add(self, service, name, kind, times, parent=None, *, links=(), failed=False, tags=()):
        own = f"a{len(self):015x}"
        ids = parent.trace if parent else 2 * own, own, parent and parent.id
        start, end = (1_772_452_800_000_000 + round(each * 1e6) for each in times)
        self.append(Span(*ids, service, name, kind, start, end, list(links), failed, dict(tags)))
        return self[-1]

    def read(self, folder, write=None, **options):
        content, path = (write or otlp)(self), folder / "spans"
        if isinstance(content, pl.DataFrame):
            content.write_parquet(path)
        else:
            text = content if isinstance(content, str) else "\n".join(map(json.dumps, content))
            path.write_text(text, encoding="utf-8", newline="")
        return formats.read(path, **options)


def date(microseconds):
    instant = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(microseconds=microseconds)
    return f"{instant:%Y-%m-%dT%H:%M:%S.%f}Z"


def pairs(values):
    return [{"key": key, "value": value} for key, value in values.items()]


def otlp(spans):
    for s in spans:
        span = {
            "traceId": s.trace, "spanId": s.id, "parentSpanId": s.parent or "", "name": s.name,
            "kind": f"SPAN_KIND_{s.kind.upper()}", "status": {"code": 2 * s.failed},
            "startTimeUnixNano": str(1000 * s.start), "endTimeUnixNano": str(1000 * s.end),
            "attributes": attributes(s.tags), "links": [{"spanId": each.id} for each in s.links],
        }  # fmt: skip
        resource = {"attributes": attributes(s.resource)}
        yield {"resourceSpans": [{"resource": resource, "scopeSpans": [{"spans": [span]}]}]}


def tempo(spans):
    return [{"batches": [line["resourceSpans"][0] for line in otlp(spans)]}]


def console(spans):
    def context(span):
        return {"trace_id": f"0x{span.trace}", "span_id": f"0x{span.id}", "trace_state": "[]"}

    for s in spans:
        yield {
            "name": s.name, "context": context(s), "kind": f"SpanKind.{s.kind.upper()}",
            "parent_id": s.parent and f"0x{s.parent}", "start_time": date(s.start),
            "end_time": date(s.end), "status": {"status_code": "ERROR" if s.failed else "UNSET"},
            "attributes": s.tags, "events": [],
            "links": [{"context": context(each), "attributes": {}} for each in s.links],
            "resource": {"attributes": s.resource, "schema_url": ""},
        }  # fmt: skip


def indented_console(spans):
    return "\n".join(json.dumps(each, indent=4) for each in console(spans))


def flattened_console(spans):
    return pd.json_normalize(list(console(spans))).to_csv(index=False)


def clickhouse(spans):
    for s in spans:
        yield {
            "Timestamp": date(s.start), "TraceId": s.trace, "SpanId": s.id,
            "ParentSpanId": s.parent or "", "SpanName": s.name, "SpanKind": s.kind.title(),
            "ServiceName": s.service, "ResourceAttributes": s.resource, "SpanAttributes": s.tags,
            "Duration": 1000 * (s.end - s.start), "StatusCode": "Error" if s.failed else "Unset",
            "Links.SpanId": [each.id for each in s.links],
        }  # fmt: skip


def clickhouse_csv(spans):
    return pd.DataFrame(clickhouse(spans)).to_csv(index=False)


def clickhouse_parquet(spans):
    maps = ("ResourceAttributes", "SpanAttributes")
    rows = [row | {key: pairs(row[key]) for key in maps} for row in clickhouse(spans)]
    return pl.DataFrame(rows, infer_schema_length=None)


def grafana(spans):
    rows = [
        {
            "traceID": s.trace, "spanID": s.id, "parentSpanID": s.parent, "operationName": s.name,
            "serviceName": s.service, "kind": s.kind, "statusCode": 2 * s.failed,
            "serviceTags": pairs(s.resource), "startTime": s.start / 1000,
            "duration": (s.end - s.start) / 1000, "tags": pairs(s.tags),
            "references": [{"traceID": each.trace, "spanID": each.id} for each in s.links],
        }
        for s in spans
    ]  # fmt: skip
    fields, values = [{"name": key} for key in rows[0]], [[r[k] for r in rows] for k in rows[0]]
    return [{"schema": {"fields": fields}, "data": {"values": values}}]


def jaeger(spans):
    for s in spans:
        above = [{"refType": "CHILD_OF", "traceID": s.trace, "spanID": s.parent}] * bool(s.parent)
        links = [{"refType": "FOLLOWS_FROM", "traceID": e.trace, "spanID": e.id} for e in s.links]
        yield {
            "traceID": s.trace, "spanID": s.id, "operationName": s.name, "startTime": s.start,
            "duration": s.end - s.start, "references": above + links,
            "tags": pairs(s.tags | {"span.kind": s.kind, "error": s.failed}),
            "process": {"serviceName": s.service, "tags": pairs(RESOURCE)},
        }  # fmt: skip


def zipkin(spans):
    for s in spans:
        yield {
            "traceId": s.trace, "id": s.id, "parentId": s.parent, "name": s.name,
            "kind": s.kind.upper(), "timestamp": s.start, "duration": s.end - s.start,
            "localEndpoint": {"serviceName": s.service},
            "tags": RESOURCE | s.tags | ({"error": ""} if s.failed else {}),
        }  # fmt: skip


def elastic(spans):
    for s in spans:
        yield {"metadata": {"service": {"name": s.service, "agent": {"name": "python"}}}}
        event = {
            "trace_id": s.trace, "id": s.id, "parent_id": s.parent, "name": s.name,
            "timestamp": s.start, "duration": (s.end - s.start) / 1000,
            "outcome": "failure" if s.failed else "success",
            "otel": {"span_kind": s.kind.upper(), "attributes": RESOURCE | s.tags},
            "links": [{"span_id": each.id} for each in s.links],
        }  # fmt: skip
        yield {"transaction" if s.kind in {"server", "consumer"} else "span": event}


def xray(spans):
    for s in spans:
        segment = {
            "trace_id": f"1-{s.trace[:8]}-{s.trace[8:]}", "id": s.id, "parent_id": s.parent,
            "name": s.service, "start_time": s.start / 1e6, "end_time": s.end / 1e6,
            "fault": s.failed, "aws": {"operation": s.name}, "annotations": RESOURCE | s.tags,
            "links": [{"id": each.id} for each in s.links],
        }  # fmt: skip
        if s.kind in {"client", "producer"}:
            segment["type"] = "subsegment"
        if s.kind == "client":
            segment |= {"namespace": "remote", "name": s.tags["db.system"]}
        yield segment
