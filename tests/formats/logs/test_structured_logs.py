"""Logs in JSON and logfmt, also as the messages of another log."""

import csv
import json

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from tests.formats.samples import write_lines

T = 1_772_452_800
NOON = "2026-03-02T12:00:00+00:00"
ACCESS = '::1 - - [02/Mar/2026:12:00:00 +0000] "GET /old HTTP/1.1" 200 5 a=1 b=2 rt=0.250'


@pytest.fixture
def read(tmp_path):
    return lambda *lines, **options: formats.read_calls(
        write_lines(tmp_path / "shop.log", *lines), **options
    )


@pytest.fixture
def export(tmp_path):
    def export(*messages, headings=("timestamp", "message"), **options):
        """Read a CSV file with a message for each second."""
        with (tmp_path / "shop.csv").open("w", newline="") as file:
            texts = (each if isinstance(each, str) else json.dumps(each) for each in messages)
            rows = [((T + n) * 1000, text) for n, text in enumerate(texts)]
            csv.writer(file).writerows([headings, *rows])
        return (formats.read_calls if options else formats.read)(tmp_path / "shop.csv", **options)

    return export


def records(recording, *columns):
    return recording.frame("log.record").select(columns).rows()


# -- logfmt ----------------------------------------------------------------------------------------


def test_last_of_two_equal_keys_counts(read):
    calls = read(f"time={T} status=200 path=/a duration=1s status=500 path=/b").calls
    assert calls.select("operation", "error").rows() == [("/b", "HTTP 500")]


def test_values_may_be_quoted_empty_or_contain_an_equals_sign(read):
    line = rf'time={T} level= msg="a \"b\" \\ level=x" logger=a=b  Trace-ID="7"'
    assert records(read(line), "message", "level", "logger", "correlation_id") == [
        ('a "b" \\ level=x', None, "a=b", "7")
    ]


def test_empty_value_is_no_sign_of_a_call(read):
    recording = read(f"time={T} path=/a duration=1s", f"time={T} path=/a duration= msg=open")
    assert (len(recording.calls), records(recording, "message")) == (1, [("open",)])


@pytest.mark.parametrize(
    "line",
    [
        f"2026-03-02T13:00:00Z time={NOON} t=2026-03-02T14:00:00Z",
        f"2026-03-02T13:00:00Z t={NOON}",
        f"web.1 {NOON} since=2026-03-02T13:00:00Z",
    ],
    ids=["usual key", "t", "before the pairs"],
)
def test_time_comes_from_the_most_specific_place(read, line):
    assert read(f"{line} level=info msg=up").facts.start == NOON


def test_line_without_pairs_is_listed_and_the_others_keep_their_numbers(read):
    lines = [f"time={T} path=/a duration=1s status={status}" for status in (200, 200, 7)]
    with pytest.warns(formats.NotAllRead):
        unread = read(lines[0], "panic", *lines[1:]).facts.unread
    assert "line 2: expected key=value pairs: 'panic'" in unread[0]
    assert "line 4: '7' in 'status'" in unread[1]


def test_sentences_with_two_pairs_are_not_logfmt(tmp_path):
    path = write_lines(tmp_path / "notes", f"started with time={T} msg=up")
    with pytest.raises(InvalidFile, match=r"unknown format. "):
        formats.read(path)


# -- JSON ------------------------------------------------------------------------------------------


def test_key_may_be_nested_in_some_objects_and_dotted_in_others(read):
    line = {"time": T, "duration_ms": 1}
    calls = read(line | {"http": {"route": "/a"}}, line | {"http.route": "/b"}).calls
    assert calls["operation"].to_list() == ["/a", "/b"]


def test_line_that_docker_wraps_replaces_the_time_of_docker(read):
    inner = json.dumps({"time": NOON, "msg": "up"})
    assert read({"log": inner, "time": "2026-03-02T13:00:00Z"}).facts.start == NOON


def test_status_of_a_job_is_no_call(read):
    recording = read({"time": T, "msg": "backup", "status": "failed"})
    assert recording.counts == {"log.record": 1}


def test_priorities_of_the_journal_become_levels(read):
    entries = ({"__REALTIME_TIMESTAMP": T * 10**6, "MESSAGE": "a", "PRIORITY": n} for n in range(8))
    assert [level for (level,) in records(read(*entries), "level")] == [
        *("FATAL", "FATAL", "FATAL", "ERROR", "WARN", "INFO", "INFO", "DEBUG")
    ]


def test_records_keep_their_service_error_and_trace(read):
    line = {"time": T, "msg": "a", "service": "db", "error": "Full", "trace_id": "t"}
    assert records(read(line), "service", "error", "correlation_id") == [("db", "Full", "t")]
    assert records(read({"time": T, "msg": "a"}), "service") == [("shop",)]


def test_absent_error_of_a_record_is_no_error(read):
    lines = (f"time={T} msg=saved error={each}" for each in ("<nil>", "EOF"))
    assert records(read(*lines), "error") == [(None,), ("EOF",)]


def test_other_rows_of_a_tool_are_counted(read):
    line = {"requestReceivedTimestamp": NOON, "stageTimestamp": NOON}
    recording = read(*(line | {"stage": each} for each in ("RequestReceived", "Panic")))
    assert "because stage is not ResponseComplete or Panic: 1" in recording.describe()


def fastify(process, request, **keys):
    return {"time": T * 1000, "pid": process, "reqId": f"req-{request}", "msg": "a"} | keys


def test_lines_of_one_request_of_fastify_are_one_call(read):
    done = {"responseTime": 5}
    recording = read(
        fastify(1, 1, req={"method": "GET", "url": "/cart"}),
        fastify(1, 2, req={"method": "PUT", "url": "/pay"}),
        fastify(2, 1, req={"method": "GET", "url": "/other"}),
        fastify(1, 2, req={"method": "PUT", "url": "/pay"}, res={"statusCode": 500}),
        fastify(1, 1, res={"statusCode": 200}, **done),
        fastify(1, 2, res={"statusCode": 500}, **done),
        fastify(1, 1, req={"method": "GET", "url": "/restarted"}),
        fastify(1, 1, res={"statusCode": 200}, **done),
    )
    assert recording.calls.select("operation", "outcome").rows() == [
        ("GET /cart", "ok"),
        ("PUT /pay", "error"),
        ("GET /restarted", "ok"),
    ]
    assert recording.counts["log.record"] == 5
    assert "no line has their status or duration: 1" in recording.describe()


def test_request_without_a_line_with_its_duration_still_counts(read):
    line = {"time": T, "msg": "a", "path": "/a", "status": 500}
    lines = (line | {"request_id": "a", "duration_ms": 5}, line | {"request_id": "b"}, line)
    assert len(read(*lines, line | {"duration_ms": 5}).calls) == 4


# -- Messages that are lines of another log --------------------------------------------------------


@pytest.mark.parametrize("headings", [("timestamp", "message"), ("@timestamp", "@message")])
def test_each_kind_of_message_in_a_table_is_read(export, headings):
    recording = export(
        ACCESS,
        {"path": "/json", "status": 200, "duration_ms": 250},
        "path=/pairs status=503 duration=250ms",
        f"{NOON}\tid\tINFO\t" + json.dumps({"path": "/lambda", "duration_ms": 250}) + "\n",
        {"level": "warn", "msg": "slow"},
        "level=error msg=full disk=a",
        "START, then\nmore",
        "{'not': JSON}",
        headings=headings,
        unknown_outcome="ok",
    )
    assert recording.calls.select("operation", "time", "duration", "outcome").rows() == [
        ("GET /old", 0.25, 0.25, "ok"),
        ("/json", 1.25, 0.25, "ok"),
        ("/pairs", 2.25, 0.25, "rejected"),
        ("/lambda", 3.25, 0.25, "ok"),
    ]
    assert records(recording, "time", "level", "message") == [
        (4.25, "warn", "slow"),
        (5.25, "error", "level=error msg=full disk=a"),
        (6.25, None, "START, then\nmore"),
        (7.25, None, "{'not': JSON}"),
    ]


@pytest.mark.parametrize(
    ("message", "event"),
    [
        ("started", "log.record"),
        ("at=a path=/a status=200 duration=1s", "foundation.request.finished"),
    ],
)
def test_table_may_have_one_kind_of_message_only(export, message, event):
    assert export(message, message).counts == {event: 2}


def test_date_in_a_message_replaces_the_time_of_its_row(export):
    call = {"path": "/a", "duration_ms": 0}
    recording = export(call | {"ts": "2026-03-02T11:59:58Z"}, call | {"ts": 17}, call)
    assert recording.calls["time"].to_list() == [0, 3, 4]


def test_access_log_may_be_wrapped_twice(export):
    assert export({"log": ACCESS, "stream": "stdout"}).calls["operation"].to_list() == ["GET /old"]


def test_keys_in_messages_can_be_named(export):
    assert export({"took": 2}, duration="took", unit="s").calls["duration"].to_list() == [2]
    assert "have no key 'taken'" in export({"took": 2}, duration="taken").describe()


def test_docker_may_wrap_logfmt(read):
    recording = read({"time": NOON, "log": "path=/a status=200 duration=1s\n"})
    assert recording.calls.select("operation", "duration").rows() == [("/a", 1)]


def test_pairs_in_a_message_do_not_repeat_a_call(read):
    call = {"time": NOON, "path": "/a", "duration_ms": 5}
    assert len(read(call, {"time": NOON, "msg": "path=/a status=200 duration=5ms"}).calls) == 1


@pytest.mark.parametrize(
    ("columns", "event"),
    [
        ({"cpu": [0.5]}, "metric.sample"),
        ({"bytes": [T * 1000]}, "metric.sample"),
        ({"cpu_time": ["1,234.5 ms"]}, "metric.sample"),
        ({"ingestionTime": [T * 1000]}, "log.record"),
        ({"pid": [7], "level": ["info"]}, "log.record"),
    ],
)
def test_table_with_messages_has_metrics_only_if_it_has_measurements(columns, event):
    assert formats.read(pl.DataFrame({"time": T, "message": "up"} | columns)).counts == {event: 1}


def test_table_of_calls_may_have_messages():
    rows = pl.DataFrame({"time": [T], "message": "a=1 b=2 c=3"})
    assert len(formats.read_calls(rows, duration="none").calls) == 1
    assert len(formats.read(rows.with_columns(duration_ms=5)).calls) == 1
    with pytest.raises(InvalidFile, match="no duration column found"):
        formats.read(rows.with_columns(status=200))


def test_key_request_gets_the_method_if_it_has_only_the_path(read_lines):
    line = '{{"time": "2026-03-02T12:00:00Z", "method": "GET", "request": "{}", "status": 200}}'
    calls = read_lines(map(line.format, ("/a?b=1", "GET /a HTTP/1.1"))).calls
    assert calls["operation"].to_list() == ["GET /a"] * 2
