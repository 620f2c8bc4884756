"""Calls of recordings as files of other tools."""

import base64
import json
from datetime import UTC, datetime

import polars as pl
import pytest
import time_machine
from google.protobuf.json_format import ParseDict
from opentelemetry.proto.trace.v1.trace_pb2 import Status, TracesData
from polars.testing import assert_frame_equal

from foundation_lab import (
    Backend,
    CircuitBreaker,
    Retry,
    Simulation,
    Workload,
    exponential,
    exponential_backoff,
    formats,
    poisson,
)
from foundation_lab.reporting import export
from tests.formats.samples import (
    TRACE,
    attributes,
    of_service,
    parent,
    shop_trace,
    span,
    write_lines,
)


@pytest.fixture(scope="module")
def recording():
    """A run with errors, rejections, retries and a wall-clock start."""
    sim = Simulation(seed=3, start=datetime(2026, 3, 2, 12, tzinfo=UTC))
    db = Backend(sim, "db", concurrency=2, service_time=exponential(mean=0.05), error_rate=0.7)
    breaker = CircuitBreaker(sim, "orders", failure_threshold=2, reset_timeout=0.5)
    retry = Retry(sim, "orders", max_attempts=3, backoff=exponential_backoff(0.05))
    Workload(sim, "web", poisson(rate=40), lambda: breaker.call(lambda: retry.call(db.request)))
    sim.run(until=5)
    return sim.recording


def comparable(calls):
    """Return calls with the service of their parent in place of sequence numbers."""
    parents = calls.select(parent="sequence", made_by=pl.format("{} {}", "kind", "service"))
    return (
        calls.join(parents, on="parent", how="left")
        .drop("sequence", "parent", "^root_.*$")  # imported calls have no root errors
        .sort(pl.col("time").round(8), "correlation_id", "kind", "service", "attempt")
    )


@pytest.mark.parametrize("write", [formats.write_otlp, formats.write_chrome])
def test_written_calls_are_read_back(recording, tmp_path, write):
    back = formats.read(write(recording, tmp_path / "trace.json"))
    assert back.facts.start == recording.facts.start
    assert recording.calls["outcome"].n_unique() > 2
    assert_frame_equal(comparable(back.calls), comparable(recording.calls), abs_tol=1e-9)


@pytest.mark.parametrize("write", [formats.write_otlp, formats.write_chrome])
def test_imported_calls_are_written_and_read_back(tmp_path, write):
    imported = formats.read(write_lines(tmp_path / "t.jsonl", shop_trace()))
    back = formats.read(write(imported, tmp_path / "again.json"))
    assert_frame_equal(back.calls, imported.calls)


def test_spans_follow_the_published_schema(recording, tmp_path):
    path = formats.write_otlp(recording, tmp_path / "traces.jsonl")
    lines = path.read_text(encoding="utf-8").splitlines()
    spans = [
        span
        for line in lines
        for service in ParseDict(json.loads(line), TracesData()).resource_spans
        for span in service.scope_spans[0].spans
    ]
    assert len(spans) == len(recording.calls)
    ids = {hexadecimal(span.span_id) for span in spans}
    assert len(ids) == len(spans)
    assert {hexadecimal(span.parent_span_id) for span in spans} - {""} <= ids
    assert {len(hexadecimal(span.trace_id)) for span in spans} == {32}
    assert all(0 < s.start_time_unix_nano <= s.end_time_unix_nano for s in spans)
    failed = sum(span.status.code == Status.STATUS_CODE_ERROR for span in spans)
    assert failed == (recording.calls["outcome"] != "ok").sum()


def hexadecimal(identifier):
    """Return the text of an id, which protobuf took for base64."""
    return base64.b64encode(identifier).decode()


def test_chrome_events_on_a_track_enclose_each_other_or_differ(recording, tmp_path):
    path = formats.write_chrome(recording, tmp_path / "trace.json")
    events = json.loads(path.read_bytes())["traceEvents"]
    tracks = {}
    for event in events:
        if event["ph"] == "X":
            begin = round(event["ts"] * 1000)
            span = (begin, begin + round(event["dur"] * 1000))
            tracks.setdefault((event["pid"], event["tid"]), []).append(span)
    assert sum(map(len, tracks.values())) == len(recording.calls)
    assert len(tracks) > 1
    for spans in tracks.values():
        around = []
        for begin, end in sorted(spans, key=lambda span: (span[0], -span[1])):
            while around and around[-1] <= begin:
                around.pop()
            assert not around or end <= around[-1]
            around.append(end)


def test_chrome_trace_marks_changes_of_breakers(recording, tmp_path):
    path = formats.write_chrome(recording, tmp_path / "trace.json")
    marks = [each for each in json.loads(path.read_bytes())["traceEvents"] if each["ph"] == "i"]
    changes = recording.frame("circuit_breaker.state_change")
    assert {each["name"] for each in marks} == {"circuit_breaker.state_change orders"}
    assert [each["ts"] / 1e6 for each in marks] == pytest.approx(changes["time"].to_list())


def test_exports_replace_only_exports(recording, tmp_path):
    notes = tmp_path / "notes.json"
    notes.write_text("mine", encoding="utf-8")
    with pytest.raises(FileExistsError, match="is not an export, so it will not be replaced"):
        formats.write_otlp(recording, notes, force=True)
    path = formats.write_chrome(recording, tmp_path / "trace.json")
    with pytest.raises(FileExistsError, match="force=True to replace it"):
        formats.write_chrome(recording, path)
    assert formats.write_otlp(recording, path, force=True) == path


@pytest.mark.parametrize(("form", "name"), [("otlp", "traces.jsonl"), ("chrome", "trace.json")])
def test_export_writes_a_folder(recording, tmp_path, form, name):
    folder = export(recording, tmp_path / "out", form)
    assert [file.name for file in folder.iterdir()] == [name]
    assert export(recording, folder, form, force=True) == folder


def ids(path):
    lines = map(json.loads, path.read_bytes().splitlines())
    scopes = [part["scopeSpans"][0] for line in lines for part in line["resourceSpans"]]
    return {
        span[key] for scope in scopes for span in scope["spans"] for key in ("traceId", "spanId")
    }


def test_ids_are_equal_only_for_the_same_run_and_start(tmp_path):
    def exported(concurrency, **arguments):
        sim = Simulation(seed=3)
        db = Backend(sim, "db", concurrency=concurrency, service_time=0.05)
        Workload(sim, "web", poisson(rate=40), db.request)
        sim.run(until=0.3)
        return ids(formats.write_otlp(sim.recording, tmp_path / "out", force=True, **arguments))

    first = exported(1)
    assert first == exported(1) != set()
    assert first.isdisjoint(exported(2) | exported(1, start="2026-03-02"))


@pytest.mark.parametrize("start", ["2026-05-01T14:00+02:00", datetime(2026, 5, 1, 12, tzinfo=UTC)])
def test_start_moves_the_spans_and_gives_them_new_traces(tmp_path, start):
    imported = formats.read(write_lines(tmp_path / "t.jsonl", shop_trace()))
    assert TRACE in ids(formats.write_otlp(imported, tmp_path / "same"))
    moved = export(imported, tmp_path / "out", "otlp", start=start) / "traces.jsonl"
    assert TRACE not in ids(moved)
    assert formats.read(moved).facts.start == "2026-05-01T12:00:00+00:00"
    assert_frame_equal(formats.read(moved).calls, imported.calls)


@pytest.mark.parametrize(("start", "minutes"), [("now", 0), ("now-15m", 15)])
def test_start_may_be_relative_to_now(tmp_path, start, minutes):
    imported = formats.read(write_lines(tmp_path / "t.jsonl", shop_trace()))
    with time_machine.travel(datetime(2026, 5, 1, 12, 30, tzinfo=UTC), tick=False):
        path = formats.write_otlp(imported, tmp_path / "out", start=start)
    assert formats.read(path).facts.start == f"2026-05-01T12:{30 - minutes}:00+00:00"


@pytest.mark.parametrize(
    ("form", "start", "problem"),
    [
        ("otlp", "noon", "start='noon' is not a valid start time"),
        ("otlp", "1960-01-01", "not a valid start time"),
        ("csv", "now", "only to the otlp format"),
    ],
)
def test_wrong_start_is_refused(recording, tmp_path, form, start, problem):
    with pytest.raises(ValueError, match=problem):
        export(recording, tmp_path / "out", form, start=start)
    assert not (tmp_path / "out").exists()


def test_chrome_trace_reuses_tracks_and_has_microseconds(tmp_path):
    inner = [
        span(2, 10, 50, **parent(1)),
        span(3, 20, 60, **parent(1)),
        span(4, 50, 90, **parent(1)),
    ]
    later = [span(5, 100, 110, traceId="b"), span(6, 105, 120, traceId="c")]
    line = {"resourceSpans": [of_service("shop", spans=[span(1, 0, 100), *inner, *later])]}
    path = formats.write_chrome(formats.read(write_lines(tmp_path / "t", line)), tmp_path / "out")
    named, *events = json.loads(path.read_bytes())["traceEvents"]
    assert (named["pid"], named["args"]) == (1, {"name": "shop"})
    assert [[each[key] for key in ("name", "pid", "tid", "ts", "dur")] for each in events] == [
        ["span 1", 1, 1, 0, 100_000],
        ["span 2", 1, 1, 10_000, 40_000],
        ["span 3", 1, 2, 20_000, 40_000],
        ["span 4", 1, 1, 50_000, 40_000],
        ["span 5", 1, 1, 100_000, 10_000],
        ["span 6", 1, 2, 105_000, 15_000],
    ]


def test_spans_have_the_numbers_of_their_kinds_and_statuses(tmp_path):
    imported = formats.read(write_lines(tmp_path / "t.jsonl", shop_trace()))
    line = json.loads(formats.write_otlp(imported, tmp_path / "out").read_bytes())
    spans = [each for part in line["resourceSpans"] for each in part["scopeSpans"][0]["spans"]]
    assert {each["name"]: (each["kind"], each["status"]["code"]) for each in spans} == {
        "GET /cart": (2, 1),
        "count": (2, 1),
        "span 2": (3, 1),
        "span 3": (3, 2),
    }


def test_line_has_at_most_a_thousand_spans(tmp_path):
    calls = formats.read_calls(pl.DataFrame({"time": range(1, 1002), "duration_s": 0.5}))
    lines = formats.write_otlp(calls, tmp_path / "out").read_bytes().splitlines()
    assert [line.count(b'"spanId"') for line in lines] == [1000, 1]
    assert len(ids(tmp_path / "out")) == 2 * 1001


def test_attributes_survive_an_export_and_those_of_processes_go_to_resources(tmp_path):
    own = attributes({"http.route": "/cart/{id}", "items": 3, "share": 0.5, "cached": False})
    own.append({"key": "tags", "value": {"arrayValue": {"values": [{"stringValue": "a"}]}}})
    line = of_service("shop", spans=[span(1, 0, 9, attributes=own)])
    line["resource"]["attributes"] += attributes({"service.version": "2.4", "host.name": "web-1"})
    first = formats.read(write_lines(tmp_path / "in.json", {"resourceSpans": [line]}))
    path = formats.write_otlp(first, tmp_path / "out.json", start="now")
    columns = ["route", "node", "service.version", "items", "share", "cached", "tags"]
    assert_frame_equal(
        formats.read(path).with_attributes().select(columns),
        first.with_attributes().select(columns),
    )
    (resource,) = json.loads(path.read_text())["resourceSpans"]
    assert attributes({"service.version": "2.4"})[0] in resource["resource"]["attributes"]
    assert own[3] in resource["scopeSpans"][0]["spans"][0]["attributes"]


def test_agents_and_their_tokens_survive_an_export(tmp_path):
    agent = attributes({"gen_ai.operation.name": "invoke_agent", "gen_ai.agent.name": "planner"})
    chat = {"gen_ai.operation.name": "chat", "gen_ai.request.model": "small"}
    model = attributes(chat | {"gen_ai.usage.input_tokens": 70, "gen_ai.usage.output_tokens": 5})
    spans = [span(1, 0, 9, attributes=agent), span(2, 1, 8, attributes=model, **parent(1))]
    line = {"resourceSpans": [of_service("bot", spans=spans)]}
    first = formats.read(write_lines(tmp_path / "in.json", line))
    again = formats.read(formats.write_otlp(first, tmp_path / "out.json"))
    columns = ["agent_id", "model", "prompt_tokens", "completion_tokens"]
    assert again.frame("model.call", columns).rows() == [("planner", "small", 70, 5)]
    assert_frame_equal(again.calls, first.calls)
