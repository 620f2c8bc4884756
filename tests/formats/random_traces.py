"""Seeded random traces in three formats, with long traces, links, repetitions and damage."""

from __future__ import annotations

import json
import random
from typing import Any

from tests.formats.samples import MS, NOON, attributes, of_service

SERVICES = ("shop", "stock", "mail")


def random_spans(seed: int, traces: int = 40) -> list[dict[str, Any]]:
    """Return spans with times in milliseconds after noon; a trace begins every second."""
    draw = random.Random(seed)
    spans: list[dict[str, Any]] = []
    for number in range(traces):
        trace, begin = f"{draw.getrandbits(128):032x}", 1000 * number
        length = 25_000 if draw.random() < 0.1 else draw.randrange(20, 900)
        own: list[dict[str, Any]] = []
        for _ in range(draw.randint(1, 5)):
            above = draw.choice(own) if own else {"begin": begin, "end": begin + length}
            start = draw.randint(above["begin"], above["end"]) if own else begin
            own.append(
                {
                    "trace": trace,
                    "id": f"{draw.getrandbits(64):016x}",
                    "parent": above.get("id"),
                    "link": draw.choice(spans)["id"] if spans and draw.random() < 0.1 else None,
                    "service": draw.choice(SERVICES),
                    "begin": start,
                    "end": draw.randint(start, above["end"]) if own else above["end"],
                    "status": draw.choice((200, 200, 200, 404, 500, 504)),
                }
            )
        spans += own
    return spans


def otlp_lines(spans: list[dict[str, Any]], seed: int = 0) -> list[str]:
    """Return lines of a collector, in which the spans come in random order."""
    shuffled = random.Random(seed).sample(spans, len(spans))
    batches = [shuffled[first : first + 7] for first in range(0, len(spans), 7)]
    return [json.dumps(otlp_document(batch)) for batch in batches]


def otlp_document(spans: list[dict[str, Any]]) -> dict[str, Any]:
    """Return spans as one document, each with a resource of its own."""
    return {"resourceSpans": [of_service(each["service"], spans=[_otlp(each)]) for each in spans]}


def jaeger_answer(spans: list[dict[str, Any]]) -> dict[str, Any]:
    """Return spans as an answer of Jaeger."""
    processes = {name: {"serviceName": name, "tags": []} for name in SERVICES}
    traces = [
        {
            "traceID": trace,
            "spans": [_jaeger(each) for each in spans if each["trace"] == trace],
            "processes": processes,
        }
        for trace in dict.fromkeys(each["trace"] for each in spans)
    ]
    return {"data": traces, "errors": None}


def zipkin_list(spans: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return spans as a list of Zipkin."""
    return [
        {
            "traceId": each["trace"],
            "id": each["id"],
            "parentId": each["parent"],
            "localEndpoint": {"serviceName": each["service"]},
            "timestamp": _microseconds(each["begin"]),
            "duration": 1000 * (each["end"] - each["begin"]),
            "tags": {"http.status_code": str(each["status"])},
        }
        for each in spans
    ]


def damaged(lines: list[str], seed: int) -> list[str]:
    """Return lines of which some are cut short, repeated, or have an impossible span."""
    draw = random.Random(seed)
    harms = (
        lambda line: [line[: draw.randrange(20, len(line) - 1)]],
        lambda line: [line, line],
        lambda line: [line.replace('"endTimeUnixNano": "17', '"endTimeUnixNano": "16', 1)],
        lambda line: [line.replace('"kind": 2', '"kind": []', 1)],
        lambda line: [line, "the collector was restarted"],
    )
    return [
        each
        for line in lines
        for each in (draw.choice(harms)(line) if draw.random() < 0.3 else [line])
    ]


def _otlp(span: dict[str, Any]) -> dict[str, Any]:
    return {
        "traceId": span["trace"],
        "spanId": span["id"],
        "parentSpanId": span["parent"],
        "kind": 2,
        "startTimeUnixNano": str(NOON + span["begin"] * MS),
        "endTimeUnixNano": str(NOON + span["end"] * MS),
        "attributes": attributes({"http.status_code": span["status"]}),
        "links": [{"spanId": span["link"]}] if span["link"] else [],
    }


def _jaeger(span: dict[str, Any]) -> dict[str, Any]:
    above = {"refType": "CHILD_OF", "traceID": span["trace"], "spanID": span["parent"]}
    return {
        "traceID": span["trace"],
        "spanID": span["id"],
        "references": [above] if span["parent"] else [],
        "startTime": _microseconds(span["begin"]),
        "duration": 1000 * (span["end"] - span["begin"]),
        "tags": [{"key": "http.status_code", "value": span["status"]}],
        "processID": span["service"],
    }


def _microseconds(milliseconds: int) -> int:
    return (NOON + milliseconds * MS) // 1000
