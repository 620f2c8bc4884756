"""The choice of columns, and the names that calls get from them."""

from datetime import UTC, datetime

import pandas as pd
import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from foundation_lab.tables.roles.columns import choose, find
from foundation_lab.tables.roles.dialects import JMETER, TABLE, dialect_of
from tests.formats.samples import write_lines

T = 1_772_452_800
NOON = "2026-03-02T12:00:00.5Z"


def chosen(headings, dialect=TABLE, **given):
    return " ".join(f"{k}={v}" for k, v in choose(headings.split(), dialect, given).items())


def calls(**columns):
    rows = pl.DataFrame(columns).with_columns(time=pl.int_range(pl.len()), duration_ms=1)
    return formats.read_calls(rows).calls


@pytest.mark.parametrize(
    ("headings", "expected"),
    [
        ("start time duration", "start=start time=time"),
        ("start ts duration", "start=start duration=duration"),
        ("startTime time duration", "start=startTime duration=duration"),
        ("startTime endTime duration", "start=startTime time=endTime"),
        ("start end", "start=start time=end"),
        ("start end duration", "start=start duration=duration"),
        ("end", ""),
        ("date latency", "time=date duration=latency"),
        ("date start latency", "start=start duration=latency"),
        ("date", ""),
        ("trace span", "correlation_id=trace id=span"),
        ("trace", ""),
        ("span", ""),
        (
            "span_id parent name pod_name",
            "service=pod_name operation=name id=span_id parent=parent",
        ),
        ("span_id parent name path", "operation=path id=span_id parent=parent"),
        ("span_id name pod_name", "id=span_id"),
        ("path method", "operation=path"),
        ("grpc_code", "outcome=grpc_code"),
    ],
)
def test_usual_headings_get_their_roles(headings, expected):
    assert chosen(headings) == expected


def test_named_headings_come_before_those_of_a_tool_and_usual_ones():
    headings = "timeStamp elapsed label responseCode success path method"
    tool = "start=timeStamp duration=elapsed operation=label method=method"
    assert chosen(headings, JMETER) == f"{tool} outcome=responseCode success=success"
    named = chosen(headings, JMETER, time="timeStamp", operation="path", outcome="label")
    assert named == "time=timeStamp duration=elapsed operation=path outcome=label"


def test_none_turns_a_role_off_unless_a_column_has_that_name():
    assert chosen("service", service="none") == ""
    assert chosen("service none", service="none") == "service=none"


def test_heading_with_the_same_separators_is_preferred():
    assert find(["traceid", "Trace_Id"], ["traceid"]) == "traceid"
    assert find(["TraceId", "request_id"], ["trace_id", "request_id"]) == "request_id"


def test_tool_is_recognised_only_by_all_its_marks():
    assert dialect_of(["Time Stamp", "elapsed", "label", "success"]) is JMETER
    assert dialect_of(["timeStamp", "elapsed", "label"]) is TABLE


def test_kinds_of_spans_are_read_in_all_spellings():
    kinds = ["Server", "SPAN_KIND_CLIENT", "SpanKind.PRODUCER", "Unspecified", "2", None]
    expected = ["server", "client", "producer", "internal", "server", "client"]
    assert calls(kind=kinds, span_id=list("abcdef"))["kind"].to_list() == expected
    assert calls(kind=["2"])["kind"].to_list() == ["2"]


def test_values_lose_their_spaces_and_gaps_stay_gaps():
    read = calls(service=[" db ", "-", ""], attempt=["2", "x", None], trace_id=[7.0, None, 8.0])
    assert read.select("service", "attempt", "correlation_id").rows() == [
        ("db", 2, "7"),
        ("unknown", None, None),
        ("unknown", None, "8"),
    ]


def test_binary_ids_become_hexadecimal():
    assert calls(trace_id=[b"\x0a\xff"])["correlation_id"].to_list() == ["0aff"]


def test_attributes_may_be_a_map_of_parquet():
    attributes = [[{"key": "http.status_code", "value": "504"}]]
    read = calls(span_id=["a"], status_code=["Unset"], span_attributes=attributes)
    assert read.select("outcome", "error").rows() == [("timeout", "HTTP 504")]


def test_operation_of_a_log_is_its_path_if_the_method_is_missing(tmp_path):
    line = {"time": T, "duration_ms": 1, "url": "http://shop/a"}
    path = write_lines(tmp_path / "a.log", line | {"method": "PUT"}, line)
    assert formats.read(path).calls["operation"].to_list() == ["PUT /a", "/a"]


def test_parent_is_found_by_its_id_and_not_by_the_times():
    read = calls(span_id=["a", "b"], parent_id=["b", None])
    assert read["parent"].to_list() == [1, None]


@pytest.mark.parametrize("codes", [[200, 99], [500, 404]], ids=["not all", "no 200"])
def test_code_is_a_status_only_if_its_values_show_it(codes):
    assert set(calls(code=codes)["outcome"]) == {None}


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (
            {"ts": T, "request": {"uri": "/", "host": "web"}, "latency": 2, "status": 200},
            {"service": "web", "duration": 2},
        ),
        (
            {"start_time": NOON, "response_code": 200, "upstream_host": "a", "authority": "web"},
            {"service": "web"},
        ),
        (
            {"EdgeStartTimestamp": NOON, "EdgeEndTimestamp": NOON, "EdgeResponseStatus": 200}
            | {"ClientRequestHost": "web", "RayID": "r"},
            {"service": "web", "correlation_id": "r"},
        ),
        (
            {"timestamp": NOON, "httpRequest": {"status": 200}}
            | {"resource": {"labels": {"service_name": "web"}}},
            {"service": "web"},
        ),
        (
            {"timestamp": NOON, "code": 200, "latency": 5, "bytes_in": 0, "attack": "peak"},
            {"client": "peak"},
        ),
        (
            {"metric": "grpc_req_duration"}
            | {"data": {"time": NOON, "value": 5, "tags": {"scenario": "peak", "error": "EOF"}}},
            {"client": "peak", "error": "EOF", "duration": 0.005},
        ),
        (
            {"@t": NOON, "@mt": "a", "Elapsed": 5, "StatusCode": 200, "@tr": "t"},
            {"correlation_id": "t"},
        ),
        (f"seconds,ctime,dtime,ttime\n{T},1,2,3", {"duration": 0.003, "start": 0}),
        ("response-time,status-code,offset\n0.5,200,2", {"duration": 0.5, "start": 2}),
    ],
)
def test_tools_name_further_columns(tmp_path, line, expected):
    read = formats.read(write_lines(tmp_path / "a.log", line)).calls
    assert read.select(*expected).to_dicts() == [expected]


@pytest.mark.parametrize(
    ("columns", "message"),
    [
        ({"start": [5], "time": [4]}, "row 1: the call ends before it starts"),
        ({"start": [NOON], "time": [4]}, "mix dates with plain numbers"),
        ({"time": [1, 2], "duration_s": [0, -1]}, "row 2: negative duration"),
        ({"time": [1], "duration_s": [2e9]}, "more than 30 years"),
        ({"time": [datetime(2300, 1, 1, tzinfo=UTC)], "duration_s": [1]}, "1678 to 2261"),
        ({"2026-03-02": [NOON], "5": [7]}, "Add a header above the first row"),
    ],
)
def test_impossible_times_are_refused(columns, message):
    with pytest.raises(InvalidFile, match=message):
        formats.read_calls(pl.DataFrame(columns))


def test_row_whose_duration_is_not_a_number_is_listed():
    rows = pl.DataFrame({"time": [1, 2], "duration_s": [1.0, float("nan")]})
    with pytest.warns(formats.NotAllRead, match="row 2: missing timestamp or duration"):
        assert len(formats.read(rows).calls) == 1


@pytest.mark.parametrize(
    ("columns", "is_noted"),
    [
        ({"time": [10, 20, 30]}, True),
        ({"time": [10, 20, 31]}, False),
        ({"time": [10, 20]}, False),
        ({"time": [10, 20, 30], "status": 200}, False),
    ],
)
def test_calls_at_equal_distances_may_be_samples(columns, is_noted):
    rows = pl.DataFrame(columns | {"latency_ms": 5})
    assert ("equal distances" in str(formats.read(rows))) == is_noted
    assert "equal distances" not in str(formats.read_calls(rows))


@pytest.mark.parametrize(("time", "zone"), [(NOON, None), (NOON[:-1], "UTC")])
def test_times_with_a_zone_get_no_note(time, zone):
    rows = pl.DataFrame({"time": [time], "duration_s": 1})
    assert "read as UTC" not in str(formats.read(rows, time_zone=zone))


def test_unit_of_the_user_replaces_that_of_the_tool(tmp_path):
    path = write_lines(tmp_path / "a.log", {"ts": T, "request": {"uri": "/"}, "duration": 2})
    assert formats.read(path, unit="ms").calls["duration"].to_list() == [0.002]


def test_chosen_outcome_of_an_unknown_status_keeps_the_status():
    rows = pl.DataFrame({"time": [1], "duration_s": 1, "status": "odd"})
    read = formats.read(rows, unknown_outcome="timeout").calls
    assert read.select("outcome", "error").rows() == [("timeout", "status odd")]


def test_index_of_dates_without_a_name_is_the_time():
    rows = pd.DataFrame({"duration_s": [0.5]}, index=pd.to_datetime([NOON]))
    assert formats.read(rows).facts.start == "2026-03-02T12:00:00+00:00"


@pytest.mark.parametrize("argument", ["unknown_outcome", "decimal", "date_order", "time_unit"])
def test_argument_with_an_unknown_value_is_refused(argument):
    with pytest.raises(ValueError, match=f"{argument}='odd' is not valid"):
        formats.read("a.log", **{argument: "odd"})


@pytest.mark.parametrize("reader", [formats.read, formats.read_calls, formats.read_series])
def test_every_reader_applies_the_options_for_values(tmp_path, reader):
    heading = "température" if reader is formats.read_series else "duration_s"
    path = tmp_path / "a.csv"
    path.write_bytes(f"time;{heading};é\n02/03/2026 13:00:00;0,000;a\n".encode("utf-16-le"))
    options = {"encoding": "utf-16-le", "decimal": "comma", "date_order": "dmy"}
    start = reader(path, time_zone="Europe/Berlin", **options).facts.start
    assert start == "2026-03-02T12:00:00+00:00"
