"""OpenTelemetry's protobuf, as its own library writes it, gives the recording of its JSON."""

import gzip
import math

import pytest
from google.protobuf.json_format import MessageToJson
from opentelemetry.proto.trace.v1.trace_pb2 import TracesData

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from foundation_lab.formats.traces.otlp_protobuf import is_protobuf
from tests.formats.samples import MS, NOON
from tests.formats.traces.signals import (
    ATTRIBUTES,
    CHILD,
    PARENT,
    TRACE,
    logs,
    message,
    metrics,
    text,
)


def traces(service="shop"):
    def span(span_id, start, end, **more):
        times = {"startTimeUnixNano": NOON + start * MS, "endTimeUnixNano": NOON + end * MS}
        return {"traceId": TRACE, "spanId": span_id, "traceState": "ot=th:8", **times, **more}

    exception = {"name": "exception", "attributes": text("exception.type", "TimeoutError")}
    failure = {"code": 2, "message": "no stock"}
    spans = [
        span(PARENT, 0, 250, name="GET /cart", kind=2, attributes=ATTRIBUTES, status=failure),
        span(CHILD, 10, 90, parentSpanId=PARENT, kind=3, events=[exception], status={"code": 2}),
        span("AAAAAAAAAAk=", 300, 320, name="mail", kind=5, links=[{"spanId": CHILD}]),
    ]
    return message(TracesData, "Spans", "spans", spans, service)


@pytest.fixture
def read(tmp_path):
    def from_file(content):
        (tmp_path / "body").write_bytes(content)
        return formats.read(tmp_path / "body")

    return from_file


@pytest.mark.parametrize("make", [traces, logs, metrics])
def test_protobuf_gives_the_events_of_its_json(read, make):
    binary, as_json = read(make().SerializeToString()), read(MessageToJson(make()).encode())
    assert len(binary) >= 2
    assert binary.digest == as_json.digest
    assert binary.facts.sample_rate == (0.5 if make is traces else None)


def test_values_of_spans_and_metrics_are_those_that_were_written(read):
    recording = read(traces().SerializeToString() + metrics().SerializeToString())
    calls = recording.calls.sort("start")
    assert calls.select("duration", "outcome").rows() == [
        (0.25, "error"),
        (0.08, "timeout"),
        (0.02, "ok"),
    ]
    series = formats.ImportedSeries(recording)
    assert list(next(series.select("depth", 0, 2)).values) == [-7, math.inf]
    assert list(next(series.select("sent_bytes_total", 0, 2)).values)[-2:] == [2, 2.5]


def framed(size):
    return lambda body: len(body).to_bytes(size) + body


@pytest.mark.parametrize(
    "frame", [bytes, framed(4), framed(5), gzip.compress], ids=["bare", "collector", "grpc", "gzip"]
)
def test_several_bodies_of_any_signal_are_read(read, frame):
    bodies = [each.SerializeToString() for each in (logs(), traces(), metrics())]
    assert len(read(b"".join(map(frame, bodies)))) == sum(len(read(body)) for body in bodies)


@pytest.mark.parametrize("frame", [bytes, framed(4)], ids=["bare", "collector"])
def test_file_that_is_cut_short_gives_its_whole_resources_and_a_warning(read, frame):
    content = frame(traces().SerializeToString()) + frame(logs().SerializeToString())[:-9]
    with pytest.warns(formats.NotAllRead, match="resource 2.*truncated"):
        assert len(read(content)) == 3


def test_file_without_a_whole_resource_is_refused_with_the_cause(read):
    with pytest.raises(InvalidFile, match="truncated"):
        read(traces().SerializeToString()[:-1])


@pytest.mark.parametrize("content", [b"\n\n\ntime,ms\n1,2\n", b"\n2026 started\n", b"\0\0\0\0\n"])
def test_text_that_begins_with_a_line_end_is_not_protobuf(content):
    assert not is_protobuf(content)


@pytest.mark.parametrize(("event", "outcome"), [("exception", "timeout"), ("retrying", "error")])
def test_message_of_an_exception_decides_the_outcome_but_not_that_of_another_event(
    read, event, outcome
):
    attributes = text("exception.type", "*url.Error") + text("exception.message", "i/o timeout")
    span = {"traceId": TRACE, "spanId": PARENT, "status": {"code": 2}}
    span |= {"startTimeUnixNano": NOON, "endTimeUnixNano": NOON + MS}
    span |= {"events": [{"name": event, "attributes": attributes}]}
    data = message(TracesData, "Spans", "spans", [span], "shop")
    for content in (data.SerializeToString(), MessageToJson(data).encode()):
        assert read(content).calls["outcome"].to_list() == [outcome]
