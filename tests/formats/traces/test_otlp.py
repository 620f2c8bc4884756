"""OpenTelemetry's JSON lines."""

import gzip
import json

import pytest
from google.protobuf.json_format import MessageToJson, ParseDict
from opentelemetry.proto.trace.v1.trace_pb2 import TracesData

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from tests.formats.samples import (
    MS,
    NOON,
    TRACE,
    attributes,
    of_service,
    parent,
    shop_trace,
    span,
    write_lines,
)


def test_spans_become_calls_with_their_parents(tmp_path):
    recording = formats.read(write_lines(tmp_path / "traces.jsonl", shop_trace()))
    calls = recording.calls.sort("start")
    assert calls["operation"].to_list() == ["GET /cart", "span 2", "count", "span 3"]
    assert calls["start"].to_list() == [0, 0.01, 0.02, 0.1]
    assert calls["time"].to_list() == [0.5, 0.09, 0.08, 0.48]
    assert calls["service"].to_list() == ["shop", "shop", "stock", "shop"]
    assert calls["kind"].to_list() == ["server", "client", "server", "client"]
    assert calls["client"].unique().to_list() == ["shop"]
    assert calls["outcome"].to_list() == ["ok", "ok", "ok", "timeout"]
    assert calls["error"].to_list() == [None, None, None, "deadline exceeded"]
    assert calls["correlation_id"].unique().to_list() == [TRACE]
    whole, first, _, _ = calls["sequence"]
    assert calls["parent"].to_list() == [None, whole, first, whole]
    assert recording.facts.start == "2026-03-02T12:00:00+00:00"


def test_a_call_is_caused_by_the_last_call_that_ended_inside_it(tmp_path):
    recording = formats.read(write_lines(tmp_path / "traces.jsonl", shop_trace()))
    assert recording.events["cause"].to_list() == [None, 0, None, 2]
    assert recording.events["node"].to_list() == ["stock-1", "shop-1", "shop-1", "shop-1"]


def test_a_linked_span_is_the_cause_of_one_in_another_trace(tmp_path):
    sent = span(1, 0, 5, kind=4)
    handled = span(2, 9, 20, kind=5, traceId="f" * 32, links=[{"spanId": sent["spanId"]}])
    line = {"resourceSpans": [of_service("mail", spans=[handled, sent])]}
    recording = formats.read(write_lines(tmp_path / "traces.jsonl", line))
    assert recording.calls["kind"].to_list() == ["producer", "consumer"]
    assert recording.events["cause"].to_list() == [None, 0]


def test_attributes_of_a_span_are_kept(tmp_path):
    recording = formats.read(write_lines(tmp_path / "traces.jsonl", shop_trace()))
    frame = recording.frame("request.finished")
    assert json.loads(frame["attributes"][0]) == {"http.method": "GET"}


def test_attributes_of_all_types_are_read(tmp_path):
    values = {
        "text": {"stringValue": ""},
        "whole": {"intValue": "9007199254740993"},
        "half": {"doubleValue": 0.5},
        "flag": {"boolValue": False},
        "list": {"arrayValue": {"values": [{"intValue": 1}, {"stringValue": "b"}]}},
        "mapping": {"kvlistValue": {"values": [{"key": "a", "value": {"intValue": 2}}]}},
        "nothing": {},
    }
    given = [{"key": key, "value": value} for key, value in values.items()]
    line = {"resourceSpans": [of_service("shop", spans=[span(1, 0, 5, attributes=given)])]}
    recording = formats.read(write_lines(tmp_path / "t.jsonl", line))
    assert json.loads(recording.frame("request.finished")["attributes"][0]) == {
        "text": "",
        "whole": 9007199254740993,
        "half": 0.5,
        "flag": False,
        "list": [1, "b"],
        "mapping": {"a": 2},
        "nothing": None,
    }


@pytest.mark.parametrize(
    ("found", "outcome", "error"),
    [
        pytest.param({"http.response.status_code": 503}, "rejected", "HTTP 503", id="http"),
        pytest.param({"rpc.grpc.status_code": 4}, "timeout", "gRPC 4", id="grpc"),
        pytest.param({"error.type": "KeyError"}, "error", "KeyError", id="type"),
    ],
)
def test_outcome_of_a_failed_span_comes_from_its_attributes(tmp_path, found, outcome, error):
    failed = span(1, 0, 5, status={"code": 2}, attributes=attributes(found))
    line = {"resourceSpans": [of_service("shop", spans=[failed])]}
    calls = formats.read(write_lines(tmp_path / "t.jsonl", line)).calls
    assert calls.select("outcome", "error").row(0) == (outcome, error)


def test_arrays_that_recur_lose_their_secrets_in_each_span(tmp_path):
    values = [{"stringValue": "/pay?key=1"}, {"intValue": "2"}, {"arrayValue": {}}]
    own = [{"key": "visited", "value": {"arrayValue": {"values": values}}}]
    spans = [span(number, 0, 5) | {"attributes": own} for number in (1, 2)]
    line = {"resourceSpans": [of_service("shop", spans=spans)]}
    calls = formats.read(write_lines(tmp_path / "spans.jsonl", line)).frame("request.finished")
    assert calls["attributes"].to_list() == ['{"visited":["/pay",2,[]]}'] * 2


def test_an_exception_names_the_error(tmp_path):
    event = {"name": "exception", "attributes": attributes({"exception.type": "ReadTimeout"})}
    failed = span(1, 0, 5, status={"code": 2}, events=[event])
    line = {"resourceSpans": [of_service("shop", spans=[failed])]}
    calls = formats.read(write_lines(tmp_path / "t.jsonl", line)).calls
    assert calls.select("outcome", "error").row(0) == ("timeout", "ReadTimeout")


def test_unreadable_parts_are_reported_with_their_position(tmp_path):
    backwards = {"resourceSpans": [of_service("shop", spans=[span(7, 9, 3), span(8, 0, 1)])]}
    path = write_lines(
        tmp_path / "t.jsonl", shop_trace(), '{"resourceSpans":[{', backwards, {"a": 1}
    )
    with pytest.warns(formats.NotAllRead, match="items: 3 "):
        recording = formats.read(path)
    assert len(recording.calls) == 5
    cut, turned, other = recording.facts.unread
    assert cut.startswith(f"{path}: line 2: invalid JSON")
    assert turned == f"{path}: line 3, span 1: the span ends 0.006 s before it starts"
    assert other == f"{path}: line 4: expected resourceSpans, resourceMetrics or resourceLogs"


def test_a_file_without_readable_lines_is_refused(tmp_path):
    path = write_lines(tmp_path / "t.jsonl", '{"resourceSpans": [', '{"resourceSpans": 5}')
    with pytest.raises(InvalidFile, match=r"line 1: invalid JSON[\s\S]*line 2: unexpected content"):
        formats.read(path)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_byte_order_marks_and_windows_line_ends_are_read(tmp_path, encoding):
    path = tmp_path / "t.json"
    path.write_bytes((json.dumps(shop_trace()) + "\r\n").encode(encoding))
    assert len(formats.read(path).calls) == 4


def test_compressed_and_indented_files_are_read(tmp_path):
    path = tmp_path / "t.json.gz"
    path.write_bytes(gzip.compress(json.dumps(shop_trace(), indent=2).encode()))
    assert len(formats.read(path).calls) == 4


def test_spans_that_were_delivered_twice_count_once(tmp_path):
    path = write_lines(tmp_path / "t.jsonl", shop_trace(), shop_trace())
    with pytest.warns(formats.NotAllRead, match="items: 4 "):
        recording = formats.read(path)
    assert len(recording.calls) == 4


def test_spans_that_protobuf_wrote_are_read(tmp_path):
    """Protobuf's own JSON has base64 ids and names of kinds, unlike OpenTelemetry's."""
    data = TracesData()
    scope = data.resource_spans.add().scope_spans.add()
    for number, (begin, end) in enumerate([(0, 50), (10, 20)], start=1):
        made = scope.spans.add(name=f"s{number}", kind="SPAN_KIND_SERVER")
        made.trace_id, made.span_id = bytes.fromhex(TRACE), number.to_bytes(8, "big")
        made.start_time_unix_nano, made.end_time_unix_nano = NOON + begin * MS, NOON + end * MS
    scope.spans[1].parent_span_id = scope.spans[0].span_id
    path = tmp_path / "t.json"
    path.write_text(MessageToJson(data), encoding="utf-8")
    calls = formats.read(path).calls
    assert calls["parent"].to_list() == [1, None]
    assert calls["kind"].to_list() == ["server", "server"]
    assert calls["correlation_id"].to_list() == [TRACE, TRACE]


def test_the_sample_follows_the_published_schema():
    """The parser of protobuf refuses unknown fields; it takes hex ids for base64."""
    assert len(ParseDict(shop_trace(), TracesData()).resource_spans) == 2


def test_log_records_become_events(tmp_path):
    record = {
        "timeUnixNano": str(NOON + 30 * MS),
        "severityNumber": 17,
        "body": {"stringValue": "stock is empty"},
        "attributes": attributes({"exception.type": "Empty"}),
        "traceId": TRACE,
    }
    logs = {"resourceLogs": [of_service("shop", logRecords=[record])]}
    files = [
        write_lines(tmp_path / "t.jsonl", shop_trace()),
        write_lines(tmp_path / "l.jsonl", logs),
    ]
    recording = formats.read(*files)
    row = recording.frame("log.record").row(0, named=True)
    expected = {
        "time": 0.03,
        "correlation_id": TRACE,
        "service": "shop",
        "logger": "http",
        "level": "ERROR",
        "message": "stock is empty",
        "error": "Empty",
    }
    assert {name: row[name] for name in expected} == expected


def test_parent_outside_of_the_file_leaves_a_request(tmp_path):
    line = {"resourceSpans": [of_service("stock", spans=[span(4, 0, 9, **parent(99))])]}
    recording = formats.read(write_lines(tmp_path / "t.jsonl", line))
    assert recording.counts == {"foundation.request.finished": 1}


@pytest.mark.parametrize(
    ("fields", "message", "kept"),
    [
        ({"eventName": "paid"}, "paid", '{"event.name":"paid"}'),
        ({"eventName": "paid", "body": {"stringValue": "a"}}, "a", '{"event.name":"paid"}'),
        ({"attributes": attributes({"event.name": "paid"})}, "paid", '{"event.name":"paid"}'),
        ({"attributes": attributes({"n": 1})}, None, '{"n":1}'),
    ],
)
def test_event_keeps_its_name(tmp_path, fields, message, kept):
    line = {"resourceLogs": [of_service("shop", logRecords=[{"timeUnixNano": NOON, **fields}])]}
    records = formats.read(write_lines(tmp_path / "events.json", line)).frame("log.record")
    assert records.select("message", "attributes").rows() == [(message, kept)]


def test_severity_numbers_have_their_names(tmp_path):
    levels = {0: None, 1: "TRACE", 4: "TRACE", 5: "DEBUG", 12: "INFO", 13: "WARN", 24: "FATAL"}
    levels |= {25: None, "SEVERITY_NUMBER_ERROR": "ERROR"}
    records = [{"observedTimeUnixNano": NOON, "severityNumber": each} for each in levels]
    records += [{"timeUnixNano": NOON + MS, "observedTimeUnixNano": NOON, "severityText": "notice"}]
    line = {"resourceLogs": [of_service("shop", logRecords=records)]}
    found = formats.read(write_lines(tmp_path / "logs.json", line)).frame("log.record")
    assert found["level"].to_list() == [*levels.values(), "notice"]
    assert found["time"][-1] == 0.001


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"spanId": "0" * 16}, "the span has no id"),
        ({"traceId": ""}, "the span has no id"),
        ({"startTimeUnixNano": 0}, "the span has no start time or no end time"),
        ({"endTimeUnixNano": 0}, "the span has no start time or no end time"),
        ({"endTimeUnixNano": 2**63}, "the span has no start time or no end time"),
    ],
)
def test_impossible_span_is_reported_and_one_without_length_is_read(tmp_path, fields, reason):
    line = {"resourceSpans": [of_service("shop", spans=[span(1, 5, 5), span(2, 0, 9, **fields)])]}
    with pytest.warns(formats.NotAllRead, match=f"line 1, span 2: {reason}"):
        assert formats.read(write_lines(tmp_path / "t", line)).calls["duration"].to_list() == [0]


def test_log_record_without_a_time_is_reported(tmp_path):
    line = {"resourceLogs": [of_service("shop", logRecords=[{"timeUnixNano": NOON}, {}])]}
    with pytest.warns(formats.NotAllRead, match="log record 2: the log record has no timestamp"):
        assert len(formats.read(write_lines(tmp_path / "logs.json", line))) == 1


@pytest.mark.parametrize("code", range(17))
def test_span_without_a_status_fails_with_the_grpc_codes_of_the_server(tmp_path, code):
    served = span(1, 0, 5, kind=2, attributes=attributes({"rpc.grpc.status_code": code}))
    line = {"resourceSpans": [of_service("shop", spans=[served])]}
    calls = formats.read(write_lines(tmp_path / "t.jsonl", line)).calls
    outcomes = {1: "cancelled", 4: "timeout", 8: "rejected", 14: "rejected"}
    outcomes |= dict.fromkeys((2, 12, 13, 15), "error")
    assert calls["outcome"].item() == outcomes.get(code, "ok")


def test_spans_inherit_the_version_and_the_pod_but_not_the_command_line(tmp_path):
    own = span(1, 0, 5, attributes=attributes({"cloud.region": "north"}))
    part = of_service("shop", spans=[own])
    inherited = {"service.version": "2.4", "k8s.pod.name": "shop-7", "cloud.region": "south"}
    part["resource"]["attributes"] += attributes(inherited | {"process.command_line": "shop -v"})
    recording = formats.read(write_lines(tmp_path / "traces.jsonl", {"resourceSpans": [part]}))
    kept = json.loads(recording.frame("request.finished")["attributes"][0])
    assert kept == inherited | {"cloud.region": "north"}
