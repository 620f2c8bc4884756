"""Small files of telemetry, written by hand."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from pathlib import Path

NOON = 1_772_452_800_000_000_000
"""2026-03-02 12:00 UTC in nanoseconds."""

TRACE = "0af7651916cd43dd8448eb211c80319c"
MS = 1_000_000


def attributes(values: dict[str, Any]) -> list[dict[str, Any]]:
    """Return attributes of OpenTelemetry."""
    kinds = {str: "stringValue", int: "intValue", bool: "boolValue", float: "doubleValue"}
    return [
        {
            "key": name,
            "value": {kinds[type(value)]: str(value) if type(value) is int else value},
        }
        for name, value in values.items()
    ]


def span(number: int, begin: int, end: int, **fields: Any) -> dict[str, Any]:
    """Return a span that begins and ends some milliseconds after noon."""
    return {
        "traceId": TRACE,
        "spanId": f"{number:016x}",
        "name": f"span {number}",
        "kind": 1,
        "startTimeUnixNano": str(NOON + begin * MS),
        "endTimeUnixNano": str(NOON + end * MS),
        **fields,
    }


def parent(number: int) -> dict[str, str]:
    """Return the field of a span that names its parent."""
    return {"parentSpanId": f"{number:016x}"}


def of_service(service: str, **scoped: Any) -> dict[str, Any]:
    """Return the telemetry of a service."""
    kind = next(iter(scoped))
    scopes = {"spans": "scopeSpans", "metrics": "scopeMetrics", "logRecords": "scopeLogs"}
    return {
        "resource": {
            "attributes": attributes({"service.name": service, "host.name": f"{service}-1"})
        },
        scopes[kind]: [{"scope": {"name": "http"}, **scoped}],
    }


def shop_trace() -> dict[str, Any]:
    """Return a request to a shop that asks the stock twice; the second call times out."""
    shop = [
        span(1, 0, 500, name="GET /cart", kind=2, attributes=attributes({"http.method": "GET"})),
        span(2, 10, 90, kind=3, **parent(1)),
        span(3, 100, 480, kind=3, **parent(1), status={"code": 2, "message": "deadline exceeded"}),
    ]
    stock = [span(4, 20, 80, kind=2, name="count", **parent(2))]
    return {
        "resourceSpans": [of_service("shop", spans=shop), of_service("stock", spans=stock)],
    }


def write_lines(path: Path, *documents: object) -> Path:
    """Write one JSON document per line; text is written as it is."""
    lines = [each if isinstance(each, str) else json.dumps(each) for each in documents]
    path.write_text("\n".join(lines) + "\n", encoding="utf-8")
    return path


SPAN = (
    '{"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"0a","spanId":"0b","name":"get",'
    '"startTimeUnixNano":"1700000000000000000","endTimeUnixNano":"1700000001000000000",'
    '"attributes":[{"key":"k","value":%s}]}]}]}]}\n'
)
