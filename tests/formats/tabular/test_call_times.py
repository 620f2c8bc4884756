"""The times and durations of calls in tables and logs."""

import json

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from tests.formats.samples import write_lines

T = 1_772_452_800
NOON = "2026-03-02T12:00:00+00:00"


def at(second):
    return f"2026-03-02T12:00:{second:02}Z"


@pytest.fixture
def log(tmp_path):
    return lambda *lines: write_lines(tmp_path / "shop.log", *lines)


# -- Whole seconds ---------------------------------------------------------------------------------


def whole_seconds(lengths, **more):
    starts = range(len(lengths))
    ends = [at(start + length) for start, length in zip(starts, lengths, strict=True)]
    return pl.DataFrame({"start_time": [at(each) for each in starts], "end_time": ends, **more})


def test_column_of_durations_replaces_times_in_whole_seconds():
    recording = formats.read(whole_seconds([0, 1, 2, 3], duration_ms=[40, 700, None, 9000]))
    assert recording.calls["duration"].to_list() == [0.04, 0.7, 2, 4]
    assert "columns: start=start_time, duration=duration_ms\n" in recording.describe()


def test_time_to_the_first_byte_does_not_shorten_a_long_response(log):
    lines = (
        {"EdgeStartTimestamp": at(0), "EdgeEndTimestamp": at(end), "EdgeResponseStatus": 200}
        | {"EdgeTimeToFirstByteMs": 40}
        for end in (0, 1, 30)
    )
    assert formats.read(log(*lines)).calls["duration"].to_list() == [0.04, 0.04, 29]


def test_times_with_fractions_need_no_column_of_durations():
    rows = pl.DataFrame({"start_time": [at(0)], "end_time": [f"{NOON[:19]}.5Z"], "duration_ms": 7})
    assert formats.read(rows).calls["duration"].to_list() == [0.5]


def test_durations_without_a_unit_do_not_stop_a_table_with_both_times():
    assert formats.read(whole_seconds([2], duration=[2100])).calls["duration"].to_list() == [2]


@pytest.mark.filterwarnings("ignore::foundation_lab.formats.DoesNotFit")
def test_durations_are_left_out_if_most_are_0_between_whole_seconds():
    rows = whole_seconds([0] * 6 + [1] * 4)
    recording = formats.read(rows)
    assert (len(recording.calls), recording.calls["duration"].count()) == (10, 0)
    assert "set start=start_time to keep them" in recording.describe()
    assert formats.read_calls(rows, start="start_time").calls["duration"].sum() == 4
    assert formats.read(whole_seconds([0] * 5 + [1] * 5)).calls["duration"].sum() == 5


# -- The only time of a span -----------------------------------------------------------------------


def spans(web, db, time="timestamp", name="path"):
    """Return a request of 250 ms and a query of 50 ms, logged at two times."""
    return pl.DataFrame(
        {"trace_id": "t", "span_id": ["web", "db"], "parent_id": [None, "web"], name: "get"}
        | {"service": ["web", "db"], time: [float(T + web), T + db], "duration_ms": [250, 50]}
    )


def starts(recording):
    return dict(recording.calls.select("service", pl.col("start").round(3)).rows())


@pytest.mark.parametrize(
    ("rows", "meaning"),
    [(spans(0, 0.1), "start=timestamp"), (spans(0.25, 0.15, name="span_name"), "(the end)")],
)
def test_time_of_spans_is_what_puts_children_inside_their_parents(rows, meaning):
    recording = formats.read(rows)
    assert starts(recording) == {"web": 0, "db": 0.1}
    assert meaning in recording.describe()


@pytest.mark.parametrize(("name", "meaning"), [("span_name", "start=time"), ("path", "(the end)")])
def test_without_children_only_rows_that_name_spans_have_a_start(name, meaning):
    assert meaning in formats.read(spans(0, 0.1, name=name).head(1)).describe()


def test_time_that_is_called_an_end_stays_one():
    assert starts(formats.read(spans(0, 0.1, time="end_time"))) == {"web": 0, "db": 0.3}
    assert starts(formats.read_calls(spans(0, 0.1), time="timestamp")) == {"web": 0, "db": 0.3}


def test_parents_are_looked_up_within_their_trace():
    other = spans(10, 10.1).with_columns(trace_id=pl.lit("u")).head(1)
    assert "start=timestamp" in formats.read(pl.concat([spans(0, 0.1), other])).describe()


def test_export_of_application_insights_has_starts_in_milliseconds(log):
    recording = formats.read(
        log(
            "timestamp [UTC],id,name,success,resultCode,duration,itemType,operation_Id,"
            "operation_ParentId,cloud_RoleName",
            f"{at(0)},a,GET /cart,True,200,2500.5,request,t,t,shop",
            f"{at(1)},b,stock,False,404,50,dependency,t,a,shop",
        )
    )
    assert recording.calls.select("operation", "outcome", "start", "duration", "parent").rows() == [
        ("stock", "error", 1, 0.05, 1),
        ("GET /cart", "ok", 0, 2.5005, None),
    ]


# -- Several forms in one column -------------------------------------------------------------------


def caddy(time, duration=0):
    return {"ts": time, "request": {"uri": "/"}, "duration": duration, "status": 200}


def test_form_of_the_times_may_change_within_a_log(log):
    recording = formats.read(log(*map(caddy, (T, at(1), (T + 2) * 1000, T + 3.5, (T + 4) * 10**9))))
    assert recording.calls["time"].to_list() == [0, 1, 2, 3.5, 4]
    assert recording.facts.start == NOON
    assert "'ts' have 4 forms" in recording.describe()


@pytest.mark.parametrize("damaged", [17724, 1_272_452_800])
def test_number_far_from_the_dates_is_refused(log, damaged):
    with pytest.raises(InvalidFile, match=f"line 2: '{damaged}' in 'ts'"):
        formats.read(log(caddy(at(0)), caddy(damaged), caddy(at(1))))


def test_durations_of_a_known_tool_may_gain_their_unit(log):
    lines = (caddy(T + 9 * n, each) for n, each in enumerate((0.5, "250ms", 2)))
    assert formats.read(log(*lines)).calls["duration"].to_list() == [0.5, 0.25, 2]


def test_bare_duration_among_others_with_units_is_refused_for_an_unknown_tool(log):
    lines = (json.dumps({"time": T, "duration": each}) for each in ("250ms", 2))
    with pytest.raises(InvalidFile, match="line 2: '2' in 'duration'"):
        formats.read(log(*lines))


@pytest.mark.parametrize(
    ("protocol", "measured", "duration"), [("wss", 0.003, 50), ("h2", -1, 50), ("h2", 0.003, 0.003)]
)
def test_table_of_a_load_balancer_uses_the_time_of_creation(log, protocol, measured, duration):
    headings = "type,time,target_processing_time,elb_status_code,request_creation_time"
    path = log(headings, f"{protocol},{at(50)},{measured},200,{at(0)}")
    assert formats.read(path).calls["duration"].to_list() == [duration]


def test_few_durations_between_whole_seconds_are_kept_with_a_note(log):
    recording = formats.read(log("start,end,status", f"{at(0)},{at(0)},200"))
    assert recording.calls["duration"].to_list() == [0]
    assert "times are in whole seconds" in recording.describe()
