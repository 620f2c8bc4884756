"""Traces: reading spans beside a typed decode that keeps nothing, and learning beside reading.

The spans are lines of OpenTelemetry's collector, and the same as Zipkin's exporter sends them.
A trace has five spans with nine attributes each, among them an array and a query string that no
other span has. Their resources have twelve attributes; Zipkin repeats these in each span.
The decode is the limit for any reader in Python.

    python benchmarks/traces.py [ROUNDS] [SPANS]
"""

from __future__ import annotations

import json
import random
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

import msgspec
import program
from row import Row
from timing import Candidate, compare_times, same

from foundation_lab import formats, lab

if TYPE_CHECKING:
    from collections.abc import Iterator

SERVICES = ("gateway", "auth", "cart", "stock", "payments")
"""The first calls the others, one after the other."""

TRACES_IN_LINE = 500
SAMPLE_RATE = 0.01
NOON = 1_772_452_800 * 10**9

READ_BAR, SAMPLE_BAR = 4.5, 2.0
"""How many times as long as the decode of all spans it may take to read them, and a sample."""


class _Value(msgspec.Struct, rename="camel", gc=False):
    string_value: str | None = None
    int_value: int | None = None
    array_value: _Array | None = None


class _Array(msgspec.Struct, gc=False):
    values: list[_Value]


class _Attribute(msgspec.Struct, gc=False):
    key: str
    value: _Value


class _Span(msgspec.Struct, rename="camel", gc=False):
    trace_id: str
    span_id: str
    parent_span_id: str
    name: str
    kind: int
    start_time_unix_nano: int
    end_time_unix_nano: int
    attributes: list[_Attribute]


class _Scope(msgspec.Struct):
    spans: list[_Span]


class _Process(msgspec.Struct):
    attributes: list[_Attribute]


class _Resource(msgspec.Struct, rename="camel"):
    resource: _Process
    scope_spans: list[_Scope]


class _Line(msgspec.Struct, rename="camel"):
    resource_spans: list[_Resource]


class _Endpoint(msgspec.Struct, rename="camel", gc=False):
    service_name: str


class _ZipkinSpan(msgspec.Struct, rename="camel", gc=False):
    trace_id: str
    id: str
    name: str
    kind: str
    timestamp: int
    duration: int
    local_endpoint: _Endpoint
    tags: dict[str, str]
    parent_id: str | None = None


def write(path: Path, traces: int) -> None:
    """Write traces that arrive at 30 per second, in OTLP."""
    with path.open("wb") as file:
        for service, spans in _batches(traces):
            resource = {"attributes": _attributes(_resource(service))}
            scope = {
                "spans": [each | {"attributes": _attributes(each["attributes"])} for each in spans]
            }
            line = {"resourceSpans": [{"resource": resource, "scopeSpans": [scope]}]}
            file.write(msgspec.json.encode(line) + b"\n")


def write_zipkin(path: Path, traces: int) -> None:
    """Write the same traces as lists of Zipkin's spans."""
    with path.open("wb") as file:
        for service, spans in _batches(traces):
            file.write(msgspec.json.encode([_for_zipkin(service, each) for each in spans]) + b"\n")


def decode(path: Path) -> int:
    """Decode all spans, and return their number."""
    decoder = msgspec.json.Decoder(_Line, strict=False)
    with path.open("rb", buffering=1 << 22) as file:
        resources = (each for line in file for each in decoder.decode(line).resource_spans)
        return sum(len(scope.spans) for each in resources for scope in each.scope_spans)


def decode_zipkin(path: Path) -> int:
    """Decode all spans of Zipkin, and return their number."""
    decoder = msgspec.json.Decoder(list[_ZipkinSpan])
    with path.open("rb", buffering=1 << 22) as file:
        return sum(len(decoder.decode(line)) for line in file)


def measure(rounds: int, size: int) -> list[Row]:
    """Return the rows of reading all spans, of reading a sample, and of learning."""
    traces = max(size // len(SERVICES), TRACES_IN_LINE)
    with TemporaryDirectory() as folder:
        path, zipkin = Path(folder, "traces.jsonl"), Path(folder, "zipkin.jsonl")
        write(path, traces)
        write_zipkin(zipkin, traces)
        recording = formats.read(path)
        candidates = {
            "decode": Candidate(lambda _: decode(path)),
            "all": Candidate(lambda _: formats.read(path), len),
            "sample": Candidate(lambda _: formats.read(path, sample_rate=SAMPLE_RATE), len),
            "decode Zipkin": Candidate(lambda _: decode_zipkin(zipkin)),
            "Zipkin": Candidate(lambda _: formats.read(zipkin), len),
            "learn": Candidate(lambda _: lab.learn(recording), lambda model: len(model.services)),
        }
        seconds = compare_times(candidates, rounds=rounds, size=size, agree=_agree)
    rows = (
        ("read spans", "all", "decode", READ_BAR),
        ("read 1 % of the traces", "sample", "decode", SAMPLE_BAR),
        ("read Zipkin spans", "Zipkin", "decode Zipkin", None),
        ("learn from the spans", "learn", "all", None),
    )
    return [
        Row(
            what=what,
            unit="s",
            ours=seconds[ours],
            theirs=seconds[theirs],
            spread=seconds.spread(ours, theirs),
            beside="msgspec decoding" if "decode" in theirs else "reading them",
            at_least=bar and 1 / bar,
            note=f"{traces * len(SERVICES):,} spans",
        )
        for what, ours, theirs, bar in rows
    ]


def _agree(counts: dict[str, int]) -> None:
    same("number of spans", [counts["all"]], [counts["decode"]])
    same("number of Zipkin's spans", [counts["Zipkin"]], [counts["decode Zipkin"]])
    same("number of spans beyond whole traces", [counts["sample"] % len(SERVICES)], [0])
    same("number of services", [counts["learn"]], [len(SERVICES)])


def _batches(traces: int) -> Iterator[tuple[str, tuple[dict[str, Any], ...]]]:
    """Yield a service and some of its spans, whose attributes are plain values."""
    draw, now = random.Random(7), NOON  # noqa: S311  (test data)
    for first in range(0, traces, TRACES_IN_LINE):
        batch = []
        for _ in range(min(TRACES_IN_LINE, traces - first)):
            now += round(draw.expovariate(30) * 1e9)
            batch.append(_trace(draw, now))
        yield from zip(SERVICES, zip(*batch, strict=True), strict=True)


def _resource(service: str) -> dict[str, Any]:
    return {
        "service.name": service,
        "service.version": "2.4.1",
        "deployment.environment.name": "production",
        "cloud.region": "eu-west-1",
        "k8s.namespace.name": "shop",
        "k8s.pod.name": f"{service}-7d9c5b6f4-x2k8p",
        "host.name": "node-3",
        "process.pid": 17,
        "process.command_args": ["node", "server.js", "--port=8080"],
        "telemetry.sdk.name": "opentelemetry",
        "telemetry.sdk.language": "nodejs",
        "telemetry.sdk.version": "2.1.0",
    }


def _trace(draw: random.Random, start: int) -> list[dict[str, Any]]:
    trace, root = draw.randbytes(16).hex(), draw.randbytes(8).hex()
    inner, now = [], start
    for service in SERVICES[1:]:
        begin, now = now + 50_000, now + 50_000 + round(draw.lognormvariate(15, 0.4))
        ids = {"traceId": trace, "spanId": draw.randbytes(8).hex(), "parentSpanId": root}
        inner.append(ids | _span(draw, service, begin, now))
    ids = {"traceId": trace, "spanId": root, "parentSpanId": ""}
    return [ids | _span(draw, SERVICES[0], start, now + 20_000), *inner]


def _span(draw: random.Random, service: str, start: int, end: int) -> dict[str, Any]:
    path = f"/{service}/{draw.randrange(50_000)}"
    query = f"page={draw.randrange(9)}&session={draw.randbytes(6).hex()}"
    attributes = {
        "http.request.method": "GET",
        "http.route": f"/{service}/{{id}}",
        "http.response.status_code": 200,
        "url.path": path,
        "url.query": query,
        "url.full": f"http://{service}:8080{path}?{query}",
        "app.features": draw.sample(["search", "wishlist", "coupons", "reviews"], 2),
        "url.scheme": "http",
        "client.port": draw.randrange(30_000, 60_000),
    }
    return {
        "name": f"GET /{service}/{{id}}",
        "kind": 2,
        "startTimeUnixNano": str(start),
        "endTimeUnixNano": str(end),
        "attributes": attributes,
    }


def _attributes(values: dict[str, Any]) -> list[dict[str, Any]]:
    return [{"key": key, "value": _value(value)} for key, value in values.items()]


def _value(value: str | int | list[str]) -> dict[str, Any]:
    if isinstance(value, list):
        return {"arrayValue": {"values": list(map(_value, value))}}
    return {"intValue" if isinstance(value, int) else "stringValue": str(value)}


def _for_zipkin(service: str, span: dict[str, Any]) -> dict[str, Any]:
    start, end = (int(span[key]) // 1000 for key in ("startTimeUnixNano", "endTimeUnixNano"))
    tags = _resource(service) | span["attributes"]
    return {
        "traceId": span["traceId"],
        **({"parentId": span["parentSpanId"]} if span["parentSpanId"] else {}),
        "id": span["spanId"],
        "name": span["name"],
        "kind": "SERVER",
        "timestamp": start,
        "duration": end - start,
        "localEndpoint": {"serviceName": service},
        "tags": {
            key: each if isinstance(each, str) else json.dumps(each) for key, each in tags.items()
        },
    }


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=3, size=100_000)
