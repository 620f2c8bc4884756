"""Traces of Jaeger."""

import json

import pytest

from foundation_lab import formats
from tests.formats.samples import write_lines

START = 1_772_452_800_000_000


def tags(**values):
    return [{"key": key.replace("_", ".", 1), "value": value} for key, value in values.items()]


def trace():
    """Return what the UI saves: a request to a shop whose payment fails."""
    return {
        "data": [
            {
                "traceID": "1a2b",
                "spans": [
                    {
                        "traceID": "1a2b",
                        "spanID": "1",
                        "operationName": "POST /pay",
                        "references": [],
                        "startTime": START,
                        "duration": 9000,
                        "tags": tags(span_kind="server"),
                        "processID": "p1",
                    },
                    {
                        "traceID": "1a2b",
                        "spanID": "2",
                        "operationName": "charge",
                        "references": [{"refType": "CHILD_OF", "traceID": "1a2b", "spanID": "1"}],
                        "startTime": START + 1000,
                        "duration": 5000,
                        "tags": tags(span_kind="client", error=True),
                        "processID": "p2",
                    },
                ],
                "processes": {
                    "p1": {"serviceName": "shop", "tags": tags(hostname="one")},
                    "p2": {"serviceName": "bank"},
                },
            }
        ],
        "total": 0,
    }


def test_spans_become_calls(tmp_path):
    path = tmp_path / "trace.json"
    path.write_text(json.dumps(trace(), indent=2), encoding="utf-8")
    calls = formats.read(path).calls
    assert calls.select("service", "kind", "operation", "outcome", "parent").rows() == [
        ("bank", "client", "charge", "error", 1),
        ("shop", "server", "POST /pay", "ok", None),
    ]
    assert calls.select("start", "time").rows() == [(0.001, 0.006), (0, 0.009)]


def test_reference_to_another_trace_is_the_cause(tmp_path):
    answer = trace()
    bank = answer["data"][0]["spans"][1]
    bank |= {"traceID": "3c4d", "startTime": START + 9500}
    path = tmp_path / "trace.json"
    path.write_text(json.dumps(answer), encoding="utf-8")
    recording = formats.read(path)
    assert recording.calls["parent"].to_list() == [None, None]
    assert recording.events["cause"].to_list() == [None, 0]


def test_wrong_span_is_reported(tmp_path):
    answer = trace()
    del answer["data"][0]["spans"][1]["startTime"]
    path = tmp_path / "trace.json"
    path.write_text(json.dumps(answer), encoding="utf-8")
    with pytest.warns(formats.NotAllRead, match="trace 1, span 2: .*`startTime`"):
        assert len(formats.read(path).calls) == 1


def changed(tmp_path, **fields):
    """Return the calls of `trace` with other fields in the span of the payment."""
    answer = trace()
    answer["data"][0]["spans"][1] |= fields
    return formats.read(write_lines(tmp_path / "trace.json", answer)).calls


@pytest.mark.parametrize(
    ("own", "logged", "error"),
    [
        ({}, {"event": "exception", "exception_type": "ReadTimeout"}, "ReadTimeout"),
        ({}, {"event": "error", "error_kind": "ReadTimeout", "message": "a"}, "ReadTimeout"),
        ({}, {"event": '{"exception": {"exception.type": "ReadTimeout"}}'}, "ReadTimeout"),
        ({}, {"event": "error", "message": "timed out"}, "timed out"),
        ({}, {"event": "error", "error_object": "timed out"}, "timed out"),
        ({"error_message": "timed out"}, {"event": "retry", "message": "a"}, "timed out"),
        ({"otel_status_description": "timed out"}, {}, "timed out"),
        ({"error_kind": "ReadTimeout"}, {}, "ReadTimeout"),
        ({"error_type": "ReadTimeout"}, {"exception_type": "KeyError"}, "ReadTimeout"),
    ],
)
def test_exception_gives_outcome_and_error(tmp_path, own, logged, error):
    logs = [{"fields": tags(event="sent", message="b")}, {"fields": tags(**logged)}]
    calls = changed(tmp_path, tags=tags(error=True, **own), logs=logs)
    assert calls.select("outcome", "error").row(0) == ("timeout", error)


def test_handled_exception_is_not_a_failure(tmp_path):
    calls = changed(tmp_path, tags=[], logs=[{"fields": tags(exception_type="KeyError")}])
    assert calls["outcome"].to_list() == ["ok", "ok"]


@pytest.mark.parametrize(
    ("own", "named", "span", "shown"),
    [
        ("1a2b", "1a2b", "0000000000000001", "1a2b"),
        ("1a2b", "001a2b", "1", "1a2b"),
        ("001a2b", "1a2b", "01", "001a2b"),
    ],
)
def test_ids_are_equal_with_and_without_leading_zeros(tmp_path, own, named, span, shown):
    calls = changed(tmp_path, traceID=own, references=[{"traceID": named, "spanID": span}])
    assert calls.select("correlation_id", "parent").rows() == [(shown, 1), (shown, None)]


@pytest.mark.parametrize("duration", [1500.5, "0.0015005s"])
def test_duration_keeps_its_nanoseconds(tmp_path, duration):
    assert changed(tmp_path, duration=duration)["duration"][0] == 0.0015005


def test_child_of_names_the_parent_before_other_references(tmp_path):
    references = [{"refType": "FOLLOWS_FROM", "spanID": "9"}, {"spanID": "1"}]
    assert changed(tmp_path, references=references, parentSpanID="8")["parent"][0] == 1
    assert changed(tmp_path, references=references[:1], parentSpanID="1")["parent"][0] == 1


def test_typed_tags_and_status_of_opentelemetry_are_read(tmp_path):
    typed = [
        {"key": "otel.status_code", "vStr": "ERROR"},
        {"key": "http.status_code", "vInt64": "404"},
    ]
    assert changed(tmp_path, tags=typed).select("kind", "error").row(0) == ("internal", "HTTP 404")
