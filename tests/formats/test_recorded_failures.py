"""Failures that a tool records elsewhere than in its usual status."""

import json

import polars as pl
import pytest

from foundation_lab import formats, lab
from tests.formats import span_writers as write
from tests.formats.samples import write_lines

T = 1_772_452_800


def outcomes(recording):
    return recording.calls.sort("start")["outcome"].to_list()


@pytest.mark.parametrize("writer", [write.otlp, write.console, write.clickhouse, write.grafana])
def test_span_fails_by_its_error_tag_although_its_status_is_unset(writer, tmp_path):
    spans = write.Spans()
    for second, value in enumerate(["true", "false"]):
        tags = {"error": value, "http.status_code": "200"}
        spans.add("proxy", "ingress", "server", (second, second + 0.5), tags=tags)
    assert outcomes(spans.read(tmp_path, writer)) == ["error", "ok"]


WITH_ATTRIBUTES = [
    write.otlp,
    write.console,
    write.clickhouse,
    write.grafana,
    write.jaeger,
    write.zipkin,
]


@pytest.mark.parametrize("writer", WITH_ATTRIBUTES)
def test_span_fails_by_its_error_type_although_its_status_is_unset(writer, tmp_path):
    spans = write.Spans()
    cases = [
        {"error.type": "KeyError"},
        {"error.type": "ReadTimeout"},
        {"error.type": "404", "http.status_code": "404"},
        {"error.type": ""},
        {"exception.type": "Handled"},
    ]
    for second, tags in enumerate(cases):
        spans.add("shop", "cart", "server", (second, second + 0.5), tags=tags)
    assert outcomes(spans.read(tmp_path, writer)) == ["error", "timeout", "ok", "ok", "ok"]


def test_span_succeeds_if_it_is_marked_as_ok_or_has_handled_its_exception(tmp_path):
    def typed(key):
        return [{"key": key, "value": {"stringValue": "KeyError"}}]

    cases = [
        {"attributes": typed("error.type"), "status": {"code": 1}},
        {"events": [{"name": "exception", "attributes": typed("exception.type")}]},
        {"attributes": typed("error.type")},
    ]
    spans = [
        {"traceId": f"a{n}", "spanId": f"b{n}", **case}
        | {"startTimeUnixNano": (T + n) * 10**9, "endTimeUnixNano": (T + n) * 10**9 + 5000}
        for n, case in enumerate(cases)
    ]
    text = json.dumps({"resourceSpans": [{"scopeSpans": [{"spans": spans}]}]})
    assert outcomes(formats.read(write_lines(tmp_path / "a.json", text))) == ["ok", "ok", "error"]


def trace_of_tempo(second, errors, root="shop"):
    stats = {"shop": {"spanCount": 2}, "db": {"spanCount": 1}}
    for service, count in errors.items():
        stats[service]["errorCount"] = count
    start = str((T + second) * 10**9)
    trace = {"rootServiceName": root, "startTimeUnixNano": start, "durationMs": 5}
    return trace | {"serviceStats": stats}


@pytest.mark.parametrize("options", [{}, {"drop_fields": "*"}])
def test_trace_in_a_search_of_tempo_fails_with_its_root_service(options, tmp_path):
    traces = [
        trace_of_tempo(0, {}),
        trace_of_tempo(1, {"shop": 2}),
        trace_of_tempo(2, {"db": 1}),
        trace_of_tempo(3, {"shop": 2, "db": 1}, root="<root span not yet received>"),
    ]
    path = write_lines(tmp_path / "search.json", json.dumps({"traces": traces}))
    recording = formats.read(path, **options)
    assert outcomes(recording) == ["ok", "error", "ok", "error"]
    assert not recording.facts.unknown_outcomes


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    "unclear",
    [
        trace_of_tempo(1, {"shop": 1}),
        trace_of_tempo(1, {"db": 1}, root="<root span not yet received>"),
        trace_of_tempo(1, {}) | {"serviceStats": {}},
        trace_of_tempo(1, {}) | {"serviceStats": None},
    ],
    ids=["perhaps retried", "no root", "empty statistics", "no statistics"],
)
def test_error_rate_is_unknown_if_tempo_does_not_show_how_a_root_span_ended(unclear, tmp_path):
    text = json.dumps({"traces": [trace_of_tempo(0, {}), unclear]})
    recording = formats.read(write_lines(tmp_path / "search.json", text))
    assert "error" not in outcomes(recording)
    assert recording.facts.unknown_outcomes
    assert not lab.gate(recording, at_most={"error_rate": "1%"})


def test_failures_of_tempo_count_far_down_in_json_lines(tmp_path):
    traces = (trace_of_tempo(n, {"shop": 2} if n % 10 == 0 else {}) for n in range(10_000))
    recording = formats.read(write_lines(tmp_path / "search.jsonl", *map(json.dumps, traces)))
    assert outcomes(recording).count("error") == 1_000


def test_s3_can_fail_after_it_has_sent_200(tmp_path):
    lines = (
        f"owner shop [02/Mar/2026:12:00:0{second} +0000] 192.0.2.1 me R{second} REST.POST.UPLOAD "
        f'key "POST /key HTTP/1.1" {ending} 1 1 7 5 "-" "cli" -'
        for second, ending in enumerate(["200 -", "200 InternalError", "404 NoSuchKey"])
    )
    recording = formats.read(write_lines(tmp_path / "s3.log", *lines))
    assert outcomes(recording) == ["ok", "error", "ok"]


def test_error_count_of_jmeter_stands_in_for_success(tmp_path):
    header = "timeStamp,elapsed,label,responseCode,SampleCount,ErrorCount"
    lines = (f"{T + errors}000,9,cart,200,1,{errors}" for errors in (0, 1))
    assert outcomes(formats.read(write_lines(tmp_path / "a.jtl", header, *lines))) == [
        "ok",
        "error",
    ]


def test_failure_message_of_jmeter_stands_in_for_success(tmp_path):
    header = "timeStamp,elapsed,label,responseCode,failureMessage"
    ends = ["200,", "200,Test failed: text expected to contain /paid/", "504,", "200,null"]
    lines = (f"{T + second}000,9,cart,{end}" for second, end in enumerate(ends))
    recording = formats.read(write_lines(tmp_path / "a.jtl", header, *lines))
    assert outcomes(recording) == ["ok", "error", "timeout", "ok"]


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    "header", ["offset,response-time,status-code", "request-start,request-duration,status"]
)
def test_tool_that_omits_unanswered_requests_has_an_error_rate_only_on_request(header, tmp_path):
    lines = (f"{second},0.25,{200 if second else 500}" for second in range(50))
    path = write_lines(tmp_path / "load.csv", header, *lines)
    limit = {"error_rate": "5%"}
    assert outcomes(formats.read(path)).count("error") == 1
    assert not lab.gate(formats.read(path), at_most=limit)
    assert lab.gate(formats.read(path, unread="accept"), at_most=limit)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(("successes", "passes"), [(0, False), (5, False), (100, True)])
def test_known_failures_void_a_latency_although_others_are_unknown(successes, passes, tmp_path):
    lines = (f"{second},0.25,{200 if second % 100 < successes else 500}" for second in range(400))
    path = write_lines(tmp_path / "load.csv", "offset,response-time,status-code", *lines)
    assert bool(lab.gate(formats.read(path), at_most={"p50": "1s"})) == passes


def test_events_of_langfuse_are_log_records_and_do_not_fail_their_parent(tmp_path):
    start = {"traceId": "t", "startTime": "2026-03-02T12:00:00Z", "parentObservationId": None}
    span = start | {"id": "a", "type": "SPAN", "endTime": "2026-03-02T12:00:01Z"}
    event = start | {"id": "b", "type": "EVENT", "parentObservationId": "a", "name": "lookup"}
    text = json.dumps({"data": [span, event | {"level": "ERROR", "statusMessage": "no stock"}]})
    recording = formats.read(write_lines(tmp_path / "observations.json", text))
    assert outcomes(recording) == ["ok"]
    records = recording.frame("log.record")["correlation_id", "level", "message"]
    assert records.rows() == [("t", "ERROR", "no stock")]


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(("success", "failing", "unread"), [(0, 0, 1), (0, 1, 0), (1, 0, 0)])
def test_transaction_of_jmeter_that_failed_alone_is_reported(success, failing, unread, tmp_path):
    message = f"Number of samples in transaction : 1, number of failing samples : {failing}"
    path = write_lines(
        tmp_path / "results.jtl",
        "timeStamp,elapsed,label,responseCode,responseMessage,threadName,success",
        f'{T}000,900,buy,200,"{message}",a,{str(bool(success)).lower()}',
        f"{T}000,800,cart,200,OK,a,{str(not failing).lower()}",
    )
    assert len(formats.read(path).facts.unread) == unread


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    "rows_of",
    [
        lambda run: run.requests,
        lambda run: run.calls,
        lambda run: run.to_pandas("requests").iloc[1:],
        lambda run: run.requests.filter(pl.col("start") > 1),
        lambda run: run.calls.lazy().tail(45).collect(),
        lambda run: run.lazy_calls().collect(),
    ],
    ids=["requests", "calls", "pandas", "filtered", "lazy", "lazy_calls"],
)
@pytest.mark.parametrize("status", ["", ",status"])
def test_rows_of_a_log_have_an_error_rate_only_if_it_has_statuses(rows_of, status, tmp_path):
    lines = (f"{T + second},5{status and ',200'}" for second in range(50))
    run = formats.read(write_lines(tmp_path / "log.csv", f"timestamp,duration_ms{status}", *lines))
    rows = rows_of(run)
    figures = pl.DataFrame(lab.percentiles(rows).frame).row(0, named=True)
    assert figures["p50"] == pytest.approx(0.005)
    assert figures.get("error_rate") == (0 if status else None)
    assert bool(lab.gate(rows, at_most={"error_rate": "1%"})) == bool(status)
    assert lab.investigate(rows).has_outcomes == bool(status)


@pytest.mark.parametrize("status", ["", ",status"])
@pytest.mark.parametrize(
    "export",
    [formats.write_otlp, formats.write_chrome, lambda run, path: run.calls.write_csv(path)],
    ids=["otlp", "chrome", "csv"],
)
def test_export_of_a_log_has_outcomes_only_if_the_log_has(export, status, tmp_path):
    lines = (f"{T + second},5{status and ',200'}" for second in range(5))
    run = formats.read(write_lines(tmp_path / "log.csv", f"timestamp,duration_ms{status}", *lines))
    export(run, tmp_path / "exported")
    assert bool(formats.read(tmp_path / "exported").facts.unknown_outcomes) != bool(status)


def test_tables_of_a_log_without_statuses_have_the_same_columns(tmp_path):
    run = formats.read(write_lines(tmp_path / "log.csv", "timestamp,duration_ms", f"{T},5"))
    assert pl.concat([run.lazy_calls().collect(), run.requests, run.calls]).height == 3
    assert run.with_attributes().equals(run.with_attributes(run.calls))


@pytest.mark.parametrize("status", ["", ",status"])
def test_comparison_of_rows_has_an_error_rate_only_if_their_log_has_statuses(status, tmp_path):
    lines = (f"{T + second},5{status and ',200'}" for second in range(400))
    run = formats.read(write_lines(tmp_path / "log.csv", f"timestamp,duration_ms{status}", *lines))
    changes = lab.compare(run.requests.head(200), run.requests.tail(200))
    assert bool(changes.frame.filter(metric="error_rate")["before"].count()) == bool(status)
