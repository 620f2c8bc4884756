"""A stand-in for Jaeger's search, with the rules of the storages that cannot be started here."""

import json
import random
from dataclasses import dataclass, field
from datetime import datetime
from urllib.parse import parse_qsl, urlsplit


@dataclass
class Storage:
    """Answers searches of the API v3.

    Attributes:
        traces: For each trace, the service and the microsecond of each span; the first is the root.
        rows: Reads only so many spans for each requested trace, the newest first.
        is_ordered: Whether a limit on traces keeps the newest ones, or any.
        excludes_ends: Whether spans at the two ends of a period are left out.
        tick: The microseconds to which all times are rounded down.
        most: A limit on traces that is applied silently.
        refuses_above: A limit on traces above which a search fails.
    """

    traces: list
    rows: int | None = None
    is_ordered: bool = True
    excludes_ends: bool = False
    tick: int = 1
    most: int = 10**9
    refuses_above: int = 10**9
    rng: random.Random = field(default_factory=lambda: random.Random(1))

    def __call__(self, request):
        url = urlsplit(request.path)
        if url.path == "/api/v3/services":
            names = {service for trace in self.traces for service, _ in trace}
            return 200, json.dumps({"services": sorted(names)}).encode()
        if url.path != "/api/v3/traces":
            return 404, b"404 page not found"
        query = dict(parse_qsl(url.query))
        first, last = (
            round(datetime.fromisoformat(query[f"query.startTime{end}"]).timestamp() * 1e6)
            for end in ("Min", "Max")
        )
        limit = int(query["query.searchDepth"])
        if first >= last:
            return failure(400, "the start must be before the end")
        if limit > self.refuses_above:
            return failure(500, f"search depth {limit} exceeds maximum allowed")
        found = self.find(query["query.serviceName"], first, last, min(limit, self.most))
        return (200, self.in_otlp(found)) if found else failure(404, "No traces found")

    def find(self, service, first, last, limit):
        first, last = (
            first // self.tick + self.excludes_ends,
            last // self.tick - self.excludes_ends,
        )
        rows = [
            (start, number)
            for number, trace in enumerate(self.traces)
            for own, start in trace
            if own == service and first <= start // self.tick <= last
        ]
        read = sorted(rows, reverse=True)[: self.rows and self.rows * limit]
        found = list(dict.fromkeys(number for _, number in read))
        if not self.is_ordered:
            self.rng.shuffle(found)
        return found[:limit]

    def in_otlp(self, numbers):
        """Return an answer in which all spans of a service share one resource."""
        spans = {}
        for number in numbers:
            trace = self.traces[number]
            end = max(start for _, start in trace) + 10
            for place, (service, start) in enumerate(trace):
                root = (number + 1) * 10**6
                span = {"traceId": f"{number + 1:032x}", "spanId": f"{root + place:016x}"}
                span |= {"parentSpanId": f"{root:016x}"} if place else {}
                span |= {"name": "get", "kind": 2, "startTimeUnixNano": str(start * 1000)}
                span["endTimeUnixNano"] = str((start + 1 if place else end) * 1000)
                spans.setdefault(service, []).append(span)
        resources = [
            {
                "resource": {
                    "attributes": [{"key": "service.name", "value": {"stringValue": name}}]
                },
                "scopeSpans": [{"spans": own}],
            }
            for name, own in spans.items()
        ]
        return json.dumps({"result": {"resourceSpans": resources}}).encode()


def failure(status, message):
    return status, json.dumps({"error": {"httpCode": status, "message": message}}).encode()
