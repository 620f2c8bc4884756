"""Traces: reading spans beside a typed decode that keeps nothing, and learning beside reading.

The spans are lines of OpenTelemetry's collector. A trace has five spans with six attributes each.
The decode is the limit for any reader in Python.

    python benchmarks/traces.py [ROUNDS] [SPANS]
"""

from __future__ import annotations

import json
import random
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import msgspec
import program
from row import Row
from timing import Candidate, compare_times, same

from foundation_lab import formats, lab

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


class _Resource(msgspec.Struct, rename="camel"):
    scope_spans: list[_Scope]


class _Line(msgspec.Struct, rename="camel"):
    resource_spans: list[_Resource]


def write(path: Path, traces: int) -> None:
    """Write traces that arrive at 30 per second."""
    draw, now = random.Random(7), NOON  # noqa: S311  (test data)
    with path.open("w", encoding="utf-8") as file:
        for first in range(0, traces, TRACES_IN_LINE):
            batch = []
            for _ in range(min(TRACES_IN_LINE, traces - first)):
                now += round(draw.expovariate(30) * 1e9)
                batch.append(_trace(draw, now))
            for service, spans in zip(SERVICES, zip(*batch, strict=True), strict=True):
                resource = {"attributes": _attributes({"service.name": service})}
                line = {"resourceSpans": [{"resource": resource, "scopeSpans": [{"spans": spans}]}]}
                print(json.dumps(line, separators=(",", ":")), file=file)


def decode(path: Path) -> int:
    """Decode all spans, and return their number."""
    decoder = msgspec.json.Decoder(_Line, strict=False)
    with path.open("rb", buffering=1 << 22) as file:
        resources = (each for line in file for each in decoder.decode(line).resource_spans)
        return sum(len(scope.spans) for each in resources for scope in each.scope_spans)


def measure(rounds: int, size: int) -> list[Row]:
    """Return the rows of reading all spans, of reading a sample, and of learning."""
    traces = max(size // len(SERVICES), TRACES_IN_LINE)
    with TemporaryDirectory() as folder:
        path = Path(folder, "traces.jsonl")
        write(path, traces)
        recording = formats.read(path)
        candidates = {
            "decode": Candidate(lambda _: decode(path)),
            "all": Candidate(lambda _: formats.read(path), len),
            "sample": Candidate(lambda _: formats.read(path, sample_rate=SAMPLE_RATE), len),
            "learn": Candidate(lambda _: lab.learn(recording), lambda model: len(model.services)),
        }
        seconds = compare_times(candidates, rounds=rounds, size=size, agree=_agree)
    rows = (
        ("read spans", "all", "decode", READ_BAR),
        ("read 1 % of the traces", "sample", "decode", SAMPLE_BAR),
        ("learn from the spans", "learn", "all", None),
    )
    return [
        Row(
            what=what,
            unit="s",
            ours=seconds[ours],
            theirs=seconds[theirs],
            spread=seconds.spread(ours, theirs),
            beside="msgspec decodes all" if theirs == "decode" else "reading them",
            at_least=bar and 1 / bar,
            note=f"{traces * len(SERVICES):,} spans",
        )
        for what, ours, theirs, bar in rows
    ]


def _agree(counts: dict[str, int]) -> None:
    same("number of spans", [counts["all"]], [counts["decode"]])
    same("number of spans beyond whole traces", [counts["sample"] % len(SERVICES)], [0])
    same("number of services", [counts["learn"]], [len(SERVICES)])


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
    attributes = {
        "http.request.method": "GET",
        "http.route": f"/{service}/{{id}}",
        "http.response.status_code": 200,
        "url.path": f"/{service}/{draw.randrange(50_000)}",
        "url.scheme": "http",
        "client.port": draw.randrange(30_000, 60_000),
    }
    return {
        "name": f"GET /{service}/{{id}}",
        "kind": 2,
        "startTimeUnixNano": str(start),
        "endTimeUnixNano": str(end),
        "attributes": _attributes(attributes),
    }


def _attributes(values: dict[str, str | int]) -> list[dict[str, Any]]:
    return [
        {"key": key, "value": {"intValue" if isinstance(value, int) else "stringValue": str(value)}}
        for key, value in values.items()
    ]


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=3, size=100_000)
