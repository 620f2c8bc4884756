"""Requests of OTLP, and a client for a receiver that a test has started."""

import json
from contextlib import closing
from http.client import HTTPConnection

from opentelemetry.proto.trace.v1.trace_pb2 import TracesData

from tests.formats.samples import NOON, of_service, span

PROTOBUF = {"Content-Type": "application/x-protobuf"}
JSON = {"Content-Type": "application/json"}
START = NOON / 1e9


def in_protobuf(number, spans=1):
    """Return a request with some spans; its first resource is empty."""
    request = TracesData()
    request.resource_spans.add()
    scope = request.resource_spans.add().scope_spans.add()
    for index in range(spans):
        own = (number * spans + index + 1).to_bytes(8)
        times = {"start_time_unix_nano": NOON, "end_time_unix_nano": NOON + 1000}
        scope.spans.add(trace_id=own * 2, span_id=own, name=f"batch {number}", kind=2, **times)
    return request.SerializeToString()


def in_json(*spans):
    return json.dumps({"resourceSpans": [of_service("shop", spans=list(spans))]}, indent=1).encode()


def request_at(second, *, failed=False):
    """Return a span that is a whole trace."""
    own = {"traceId": f"{second + 1:032x}", "kind": 2, "status": {"code": 2 * failed}}
    return span(second + 1, second * 1000, second * 1000 + 10, **own)


def post(url, body, headers=JSON, path="/v1/traces"):
    """Return the status of the answer; a body that is a list is sent in chunks."""
    return answer_to(url, body, headers, path)[0]


def answer_to(url, body, headers=JSON, path="/v1/traces", method="POST"):
    """Return the status, the content type and the body of the answer."""
    with closing(HTTPConnection(url.removeprefix("http://"), timeout=60)) as connection:
        connection.request(method, path, iter(body) if isinstance(body, list) else body, headers)
        answer = connection.getresponse()
        return answer.status, answer.headers["Content-Type"], answer.read()
