"""The outcomes of calls in logs and tables."""

import json

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.reporting import write_report
from tests.formats.samples import write_lines

T = 1_772_452_800
NOON = "2026-03-02T12:00:00.100Z"
OK = ("ok", None)


def judged(source, **options):
    return formats.read_calls(source, **options).calls.select("outcome", "error").rows()


def table(**columns):
    """Return calls with some columns, in the order of their times."""
    frame = pl.DataFrame(columns, strict=False)
    return frame.with_columns(time=pl.int_range(pl.len()), duration_ms=1)


@pytest.fixture
def log(tmp_path):
    return lambda *lines: write_lines(tmp_path / "shop.log", *lines)


def access(status, request="GET /a HTTP/1.1"):
    return f'::1 - - [02/Mar/2026:12:00:01 +0000] "{request}" {status} 5 rt=0.020'


# -- Client errors ---------------------------------------------------------------------------------


def test_client_errors_in_a_log_are_ok_and_can_be_counted(log):
    path = log(*map(access, (399, 400, 404, 404, 498, 500)))
    recording = formats.read(path)
    assert recording.calls["outcome"].to_list() == ["ok"] * 5 + ["error"]
    assert recording.calls["error"].to_list()[:3] == [None, "HTTP 400", "HTTP 404"]
    assert "counted as ok (or set client_errors=error): 4" in recording.describe()
    strict = formats.read(path, client_errors="error")
    assert strict.calls["outcome"].to_list() == ["ok"] + ["error"] * 5
    assert "counted as failed (or set client_errors=ok): 4" in strict.describe()


def test_report_of_a_healthy_log_does_not_say_that_something_went_wrong(log, tmp_path):
    path = log(*(access(404 if n % 10 == 0 else 200) for n in range(200)))
    pages = [
        write_report(formats.read(path, client_errors=each), tmp_path / "r.html").read_text("utf-8")
        for each in (None, "error")
    ]
    assert ["What went wrong" in page for page in pages] == [False, True]


def test_statuses_of_a_slow_or_overloaded_server_stay_failures(log):
    path = log(*map(access, (408, 429, 499)))
    assert [each for each, _ in judged(path, client_errors="ok")] == [
        "timeout",
        "rejected",
        "cancelled",
    ]


def test_connection_that_never_sent_a_request_is_no_timeout_of_the_server(log):
    path = log(access(200), access(408, "-"), access(504, "-"))
    assert judged(path) == [OK, ("timeout", "HTTP 504")]


def test_connection_that_nginx_closes_without_a_response_is_rejected(log):
    assert judged(log(access(444))) == [("rejected", "HTTP 444")]


@pytest.mark.parametrize("status", [{}, {"status": 200}])
def test_measured_error_is_no_failure(log, status):
    rows = [{"time": NOON, "duration_ms": 5, "error": each} | status for each in (0.25, -1.5, 2.0)]
    frame = pl.DataFrame(rows)
    for source in (log(*rows), frame, frame.cast({"error": pl.String})):
        recording = formats.read(source).with_objectives(at_least={"success_within_1s": "99%"})
        assert recording.requests["outcome"].to_list() == ["ok" if status else None] * 3
        assert recording.frame("objectives")["verdict"].item() == ("met" if status else "undecided")
    assert set(formats.read_calls(frame, error="error").requests["error"]) == {
        "0.25",
        "-1.5",
        "2.0",
    }


LOAD_TESTS = {
    "JMeter": f"timeStamp,elapsed,label,responseCode\n{T}000,5,a,404",
    "k6": f"metric_name,timestamp,metric_value,url,status\nhttp_req_duration,{T},5,/a,404",
    "k6, JSON": {
        "metric": "http_req_duration",
        "data": {"time": NOON, "value": 5, "tags": {"status": "404"}},
    },
    "vegeta": f"{T}000000000,404,5,0,9,,Ym9keQ==,,0,GET,http://a/,",
    "vegeta, JSON": {"timestamp": NOON, "code": 404, "latency": 5, "bytes_in": 0},
    "hey": "response-time,status-code,offset\n0.5,404,0.1",
    "siege": "   4,HTTP/1.1,404,  0.50,   3372,/a,0,2026-03-02 12:00:01",
    "Gatling": f"REQUEST\t\ta\t{T}000\t{T}005\tKO\tstatus.find.is(200), found 404",
}


@pytest.mark.parametrize("tool", LOAD_TESTS)
def test_client_error_fails_a_load_test(log, tool):
    path = log(LOAD_TESTS[tool])
    assert judged(path)[0][0] == "error"
    # hey omits unanswered requests, so its rows must not add up to an error rate.
    assert judged(path, client_errors="ok")[0][0] == (None if tool == "hey" else "ok")


def test_import_of_hey_says_which_failures_are_missing(log):
    assert "no row for a request that timed out" in str(formats.read(log(LOAD_TESTS["hey"])))


def test_table_of_an_unknown_side_follows_its_verdicts_and_kinds():
    verdicts = table(status=[404] * 3, success=[None, False, True])
    assert [each for each, _ in judged(verdicts)] == ["ok", "error", "ok"]
    kinds = table(status=[404, 404], kind=["server", "client"])
    assert [each for each, _ in judged(kinds)] == ["ok", "ok"]
    spans = kinds.with_columns(span_id=pl.Series(["a", "b"]))
    assert [each for each, _ in judged(spans)] == ["ok", "error"]


def test_verdict_of_a_collector_does_not_blame_the_server(log):
    line = {"@timestamp": NOON, "event": {"duration": 5, "outcome": "failure"}}
    lines = (line | {"http.response.status_code": each} for each in (404, 200))
    assert judged(log(*lines)) == [("ok", "HTTP 404"), ("error", "failed check")]


def test_client_errors_of_grpc_are_like_those_of_http():
    calls = table(grpc_code=["NotFound", "Internal", "Unknown", "Unavailable", "OK"])
    assert [each for each, _ in judged(calls)] == ["ok", "error", "error", "rejected", "ok"]
    assert judged(calls, client_errors="error")[0] == ("error", "NotFound")


def test_unknown_choice_for_client_errors_is_refused():
    with pytest.raises(
        ValueError, match=r"client_errors='skip' is not valid. Use one of: ok, error"
    ):
        formats.read("shop.log", client_errors="skip")


# -- Flags beside the status -----------------------------------------------------------------------


def envoy(status, flags="-", **more):
    line = {"start_time": NOON, "duration": 5, "method": "POST", "path": "/shop.Cart/Get"}
    return line | {"response_code": status, "response_flags": flags} | more


@pytest.mark.parametrize(
    ("status", "flags", "expected"),
    [
        (200, "UT", ("timeout", "UT")),
        (200, "UH", ("rejected", "UH")),
        (200, "UF,URX", ("error", "UF,URX")),
        (200, "URX,UT", ("timeout", "URX,UT")),
        (200, "DC,UC", ("error", "DC,UC")),
        (200, "UpstreamOverflow", ("rejected", "UpstreamOverflow")),
        (200, "DI", OK),
        (200, "RFCF", OK),
        (200, "DC", ("cancelled", "DC")),
        (0, "DR", ("cancelled", "DR")),
        (503, "UF", ("error", "HTTP 503")),
        (503, "UC", ("error", "HTTP 503")),
        (503, "UO", ("rejected", "HTTP 503")),
        (503, "UT", ("timeout", "HTTP 503")),
        (404, "NR", ("error", "HTTP 404")),
        (400, "DPE", ("ok", "HTTP 400")),
    ],
)
def test_flags_of_envoy_decide_with_the_status(log, status, flags, expected):
    assert judged(log(envoy(status, flags))) == [expected]
    text = f'[{NOON}] "POST /shop.Cart/Get HTTP/2" {status} {flags} 5 0 5 -'
    assert judged(log(text)) == [expected]


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (envoy(200, grpc_status="OK"), OK),
        (envoy(200, grpc_status="-"), OK),
        (envoy(200, grpc_status="DeadlineExceeded"), ("timeout", "gRPC 4")),
        (envoy(200, grpc_status=14), ("rejected", "gRPC 14")),
        (envoy(200, grpc_status="NotFound"), ("ok", "gRPC 5")),
        (envoy(200, grpc_status="Unknown"), ("error", "gRPC 2")),
        (envoy(200, grpc_status="Unknown", path="/api/cart"), OK),
        (envoy(200, grpc_status="Internal", path="/api/cart"), ("error", "gRPC 13")),
        (envoy(504, grpc_status="Unavailable"), ("timeout", "HTTP 504")),
        (envoy(0, "DC", grpc_status="OK"), ("cancelled", "DC")),
        (envoy(200, "DC", grpc_status="OK"), OK),
    ],
)
def test_status_of_grpc_decides_behind_200(log, line, expected):
    assert judged(log(line)) == [expected]


@pytest.mark.parametrize(
    ("status", "state", "expected"),
    [
        (200, "----", OK),
        (200, "SD--", ("error", "termination state SD")),
        (200, "sD", ("timeout", "termination state sD")),
        (-1, "CH--", ("cancelled", "termination state CH")),
        (504, "sH--", ("timeout", "HTTP 504")),
        (200, "COMPLETED", OK),
    ],
)
def test_termination_state_of_haproxy_decides_in_json_and_tables(log, status, state, expected):
    line = {"time": NOON, "path": "/", "status": status, "duration_ms": 5}
    assert judged(log(line | {"termination_state": state})) == [expected]
    assert judged(table(status=[status], termination_state=[state])) == [expected]


def test_json_of_haproxy_has_starts_and_milliseconds_under_the_names_of_nginx(log):
    line = {"time": NOON, "request_uri": "/", "status": 200, "termination_state": "--"}
    recording = formats.read(log(line | {"request_time": 250}))
    assert recording.calls["duration"].to_list() == [0.25]
    assert recording.facts.start.startswith("2026-03-02T12:00:00.1")


@pytest.mark.parametrize(
    ("result", "outcome"),
    [("Hit", "ok"), ("ClientCommError", "cancelled"), ("OriginCommError", "error")],
)
def test_result_of_cloudfront_decides_behind_200(log, result, outcome):
    fields = "#Fields: date time sc-status time-taken x-edge-detailed-result-type"
    assert judged(log(fields, f"2026-03-02 12:00:00 200 0.5 {result}"))[0][0] == outcome


def test_status_may_be_below_res(log):
    line = {"time": NOON, "path": "/", "duration_ms": 5, "res": {"status": 500}}
    assert judged(log(line)) == [("error", "HTTP 500")]


@pytest.mark.parametrize("key", ["trace_id", "correlation_id", "http.request.id"])
def test_error_line_of_a_request_is_not_another_call(log, key):
    line = {"time": NOON, "path": "/", "status": 500, "msg": "failed", key: "a"}
    others = line | {key: "b"}, line | {"service": "cart"}
    assert len(judged(log(line, line | {"duration_ms": 5}, *others))) == 3


def test_rows_without_an_http_status_take_that_of_grpc():
    assert judged(table(status=[200, None, None], grpc_code=[None, 0, 13])) == [
        OK,
        OK,
        ("error", "gRPC 13"),
    ]


def heroku(code, status):
    return f"{NOON} heroku[router]: code={code} dyno=web.1 connect=0ms service=5ms status={status}"


def google(details, **request):
    request = {"requestUrl": "https://a/", "latency": "1s"} | request
    return {"timestamp": NOON, "httpRequest": request, "jsonPayload": {"statusDetails": details}}


CADDY = {"ts": T + 0.5, "request": {"uri": "/"}, "duration": 0.5, "status": 0}
PINO = {"time": T * 1000, "req": {"url": "/"}, "res": {"statusCode": None}, "responseTime": 5}
CLOUDFRONT = "#Fields: date time x-edge-location sc-status time-taken\n2026-03-02 12:00:00 FRA"
CLOUDFLARE = {"EdgeStartTimestamp": NOON, "EdgeEndTimestamp": NOON}


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (heroku("H12", 503), ("timeout", "H12")),
        (heroku("H10", 503), ("rejected", "H10")),
        (heroku("H18", 200), ("error", "H18")),
        (CADDY | {"msg": "handled request"}, ("cancelled", "no response")),
        (CADDY | {"msg": "NOP"}, OK),
        (PINO | {"msg": "request aborted"}, ("cancelled", "request aborted")),
        (f"{CLOUDFRONT} 000 0.5", ("cancelled", "no response")),
        (
            {"time": NOON, "x-edge-location": "FRA", "sc-status": "000", "time-taken": "0.5"},
            ("cancelled", "no response"),
        ),
        (f"time,elb_status_code\n{NOON},460", ("cancelled", "HTTP 460")),
        (CLOUDFLARE | {"EdgeResponseStatus": 524}, ("timeout", "HTTP 524")),
        (google("backend_timeout", status=502), ("timeout", "HTTP 502")),
        (google("response_sent_by_backend", status=200), OK),
        (
            google("client_disconnected_before_any_response"),
            ("cancelled", "client_disconnected_before_any_response"),
        ),
    ],
)
def test_tools_mark_timeouts_and_clients_that_left_in_their_own_way(log, line, expected):
    assert judged(log(line)) == [expected]


# -- Errors and verdicts ---------------------------------------------------------------------------


@pytest.mark.parametrize("key", ["error", "err"])
@pytest.mark.parametrize("nothing", ["<nil>", "nil", "null", "None", "undefined", "false", '""'])
def test_no_error_may_be_written_in_many_ways(log, key, nothing):
    values = (nothing, '"i/o timeout"')
    lines = (f"time={NOON} path=/a duration=5ms {key}={each}" for each in values)
    assert judged(log(*lines)) == [OK, ("timeout", "i/o timeout")]


@pytest.mark.parametrize("key", ["error", "fault", "failed", "isError"])
def test_boolean_marks_a_failure(key):
    assert [each for each, _ in judged(table(**{key: [False, True]}))] == ["ok", "error"]
    with_status = table(status=[200, 200, 404, 504], **{key: [False, True, True, True]})
    assert judged(with_status) == [
        OK,
        ("error", "marked as failed"),
        ("ok", "HTTP 404"),
        ("timeout", "HTTP 504"),
    ]


def test_named_columns_replace_the_marks_of_failure():
    calls = table(status=[200], fault=[True])
    assert judged(calls, outcome="status") == judged(calls, error="none") == [OK]


def test_message_of_an_error_does_not_replace_the_status():
    assert judged(table(code=[200, 500], err=[None, "no row 7"])) == [OK, ("error", "HTTP 500")]


def test_status_may_be_nested_in_the_response(log):
    line = {"time": NOON, "duration_ms": 1, "http": {"response": {"status": 503}}}
    assert judged(log(line)) == [("rejected", "HTTP 503")]


@pytest.mark.parametrize(
    ("heading", "expected"),
    [("has_failed", ["error", "ok"]), ("passed", ["ok", "error"]), ("Fault", ["error", "ok"])],
)
def test_heading_gives_the_meaning_of_booleans(heading, expected):
    calls = table(**{heading: ["yes", "no"]})
    assert [each for each, _ in judged(calls, outcome=heading)] == expected


def test_words_are_outcomes_and_name_the_error_if_they_say_more():
    assert judged(table(status=["Passed", "failed", "timeout", "Rate limited"])) == [
        OK,
        ("error", "failed"),
        ("timeout", None),
        ("rejected", "Rate limited"),
    ]


def test_numbers_of_spans_are_unset_ok_and_error():
    spans = table(status_code=[None, 0, 1, 2], span_id=list("abcd"))
    assert [each for each, _ in judged(spans)] == ["ok", "ok", "ok", "error"]


def test_table_without_statuses_says_so():
    assert "no column with statuses" in str(formats.read_calls(table(path=["/a"])))
    assert "no column with statuses" not in str(formats.read_calls(table(status=[200])))


# -- Exceptions of spans ---------------------------------------------------------------------------


def clickhouse(status, *exceptions, **attributes):
    return {
        "Timestamp": NOON, "TraceId": "a", "SpanId": "b", "SpanName": "GET", "Duration": 5,
        "StatusCode": status, "StatusMessage": "no item 7", "SpanAttributes": attributes,
        "Events.Attributes": [{"exception.type": each} for each in exceptions],
    }  # fmt: skip


@pytest.mark.parametrize(
    ("span", "expected"),
    [
        (clickhouse("Error"), ("error", "no item 7")),
        (clickhouse("Error", "Net::ReadTimeout", "KeyError"), ("timeout", "Net::ReadTimeout")),
        (clickhouse("Error", "*net.OpError"), ("error", "*net.OpError")),
        (clickhouse("Error", "KeyError", **{"error.type": "Own"}), ("error", "Own")),
        (clickhouse("Unset", "KeyError"), OK),
    ],
)
def test_first_exception_of_a_span_in_clickhouse_names_the_error(log, span, expected):
    assert judged(log(span)) == [expected]
    cells = {key: json.dumps(each) if "Attr" in key else each for key, each in span.items()}
    assert judged(pl.DataFrame([cells])) == [expected]


def test_exception_of_the_console_exporter_names_the_error(log):
    span = {
        "name": "GET", "context": {"trace_id": "a", "span_id": "b"}, "start_time": NOON,
        "end_time": NOON, "status": {"status_code": "ERROR", "description": "no item 7"},
        "events": [{"name": "exception", "attributes": {"exception.type": "KeyError"}}],
    }  # fmt: skip
    assert judged(log(span)) == [("error", "KeyError")]


# -- Responses that were not completed -------------------------------------------------------------

INCOMPLETE = ("cancelled", "response not completed")


def objects(*rows):
    return (json.dumps({"time": T + n, "duration_ms": 1, **row}) for n, row in enumerate(rows))


def test_nginx_says_whether_a_response_was_completed(log):
    cases = (200, "OK"), (200, ""), (206, "-"), (404, ""), (502, "")
    rows = ({"status": status, "request_completion": text} for status, text in cases)
    path = log(*objects(*rows, {"status": 200}))
    others = [("ok", "HTTP 404"), ("error", "HTTP 502"), OK]
    assert judged(path) == [OK, INCOMPLETE, INCOMPLETE, *others]
    assert "counted as failed (or set outcome=status): 2" in formats.read(path).describe()
    assert judged(path, outcome="status") == [OK] * 3 + others


def test_completion_that_is_never_logged_says_nothing(log):
    assert judged(log(*objects(*[{"status": 200, "request_completion": ""}] * 2))) == [OK, OK]


def test_completion_may_be_appended_to_the_combined_format(log):
    path = log(*(f"{access(200)} request_completion={text}" for text in ("OK", "", '""')))
    assert judged(path) == [OK, INCOMPLETE, INCOMPLETE]


def test_empty_cell_means_that_a_response_was_not_completed(tmp_path):
    lines = "time,duration_ms,status,request_completion", f"{T},1,200,OK", f"{T + 1},1,200,"
    assert judged(write_lines(tmp_path / "shop.csv", *lines)) == [OK, INCOMPLETE]


def test_iis_says_that_the_connection_was_lost(log):
    cases = (200, 0), (200, 64), (200, 995), (200, 121), (304, "-"), (302, 2), (500, 64)
    lines = (f"2026-03-02 12:00:0{n} /a {a} {b} 15" for n, (a, b) in enumerate(cases))
    path = log("#Fields: date time cs-uri-stem sc-status sc-win32-status time-taken", *lines)
    timeout = ("timeout", "response not completed")
    assert judged(path) == [OK, INCOMPLETE, INCOMPLETE, timeout, OK, OK, ("error", "HTTP 500")]


def test_false_under_the_key_ok_is_a_failure(log):
    assert judged(log(*objects({"ok": True}, {"ok": False}))) == [OK, ("error", None)]
    path = log(*objects({"ok": False, "status": 200}, {"ok": True, "status": 500}))
    assert judged(path) == [("error", "failed check"), ("error", "HTTP 500")]
    assert judged(path, outcome="status") == [OK, ("error", "HTTP 500")]


def test_numbers_under_the_heading_ok_are_not_verdicts():
    assert judged(table(ok=[0, 7])) == [(None, None)] * 2
    assert judged(table(ok=[0, 1])) == [("error", None), OK]
