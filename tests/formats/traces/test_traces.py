"""Traces as Tempo, Jaeger and Zipkin return them, and spans in tables."""

import json

import polars as pl
import pytest
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import ConsoleSpanExporter, SimpleSpanProcessor
from opentelemetry.trace import SpanKind, StatusCode

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from tests.formats.samples import attributes, of_service, span, write_lines

START = 1_772_452_800_000_000


def otlp(n):
    return [of_service("shop", spans=[span(n, 0, 250)])]


def jaeger(n, **fields):
    own = {"traceID": "a", "spanID": str(n), "startTime": START, "duration": 250_000}
    return own | {"operationName": "get", "process": {"serviceName": "shop"}} | fields


def zipkin(n, service="shop", **fields):
    own = {"traceId": "a" * 32, "id": str(n), "timestamp": START, "duration": 250_000}
    return own | {"localEndpoint": {"serviceName": service}} | fields


ANSWERS = {
    "Tempo": lambda n: {"batches": otlp(n)},
    "Tempo v2": lambda n: {"trace": {"resourceSpans": otlp(n)}, "metrics": {}},
    "Jaeger v3": lambda n: {"result": {"resourceSpans": otlp(n)}},
    "Jaeger": lambda n: {"data": [{"traceID": "a", "spans": [jaeger(n)]}], "errors": None},
    "Jaeger, gRPC": lambda n: {
        "spans": [jaeger(n, startTime="2026-03-02T12:00:00Z", duration="0.25s")]
    },
    "Jaeger, stored": jaeger,
    "Grafana": lambda n: {
        "schema": {
            "fields": [
                {"name": name}
                for name in (
                    "traceID",
                    "spanID",
                    "serviceName",
                    "serviceTags",
                    "startTime",
                    "duration",
                )
            ]
        },
        "data": {"values": [["a"], [n], ["shop"], [[]], [START / 1000], [250]]},
    },
    "Zipkin": lambda n: [zipkin(n)],
}
FILES = {
    "lines": lambda both: "\n".join(map(json.dumps, both)),
    "list": json.dumps,
    "appended": lambda both: "".join(json.dumps(each, indent=2) for each in both),
    "text above": lambda both: "[info] 2 traces\n" + json.dumps(both, indent=2),
}


@pytest.fixture
def calls(tmp_path):
    return lambda content: formats.read(write_lines(tmp_path / "saved", content)).calls


def callers(calls):
    names = {row["sequence"]: f"{row['kind']} {row['service']}" for row in calls.to_dicts()}
    return {names[own]: names.get(parent) for own, parent in calls[["sequence", "parent"]].rows()}


@pytest.mark.parametrize("file", FILES)
@pytest.mark.parametrize("tool", ANSWERS)
def test_several_answers_in_a_file_are_read(calls, tool, file):
    found = calls(FILES[file]([ANSWERS[tool](n) for n in (1, 2)]))
    assert found.select("service", "duration").rows() == [("shop", 0.25)] * 2


def test_follows_from_names_the_parent(calls):
    follows = [{"refType": "FOLLOWS_FROM", "traceID": "a", "spanID": "1"}]
    found = calls({"spans": [jaeger(1), jaeger(2, startTime=START + 10**6, references=follows)]})
    assert found["parent"].to_list() == [None, 0]


def test_zipkin_server_that_shares_an_id_is_called_by_its_client(calls):
    found = calls(
        [
            zipkin(2, "stock", parentId="1", duration=10),
            zipkin(1, "stock", kind="SERVER", shared=True, duration=20, traceId="a" * 16),
            zipkin(1, kind="CLIENT"),
            zipkin(1, timestamp=None, duration=None, tags={"error": ""}),
        ]
    )
    assert callers(found) == {
        "client shop": None,
        "server stock": "client shop",
        "internal stock": "server stock",
    }
    assert found["outcome"].to_list() == ["ok", "ok", "error"]


def test_local_spans_of_zipkin_v1_belong_to_the_service_around_them(calls):
    local = [zipkin(n, parentId=str(n - 1), duration=9 - n, localEndpoint=None) for n in (3, 2, 7)]
    found = calls([*local, zipkin(1, kind="SERVER")])
    assert found["service"].to_list() == ["unknown_service", "shop", "shop", "shop"]


def test_zipkin_v1_has_both_sides_in_one_span(calls):
    marks = [
        {"value": value, "timestamp": START + n * 1000, "endpoint": {"serviceName": value[0]}}
        for n, value in enumerate(("cs", "sr", "ss", "cr"))
    ]
    spans = [{"traceId": "a", "id": str(n), "annotations": marks[:n]} for n in (4, 1)]
    with pytest.warns(
        formats.NotAllRead, match="item 2: the span has no start time or no end time"
    ):
        found = calls(spans)
    assert callers(found) == {"client c": None, "server s": "client c"}
    assert found["duration"].to_list() == [0.001, 0.003]


@pytest.mark.parametrize(
    ("found", "outcome"),
    [
        ({"http.response.status_code": 429}, "rejected"),
        ({"http.response.status_code": 499}, "cancelled"),
        ({"http.response.status_code": 404}, "ok"),
        ({"rpc.status_code": "RESOURCE_EXHAUSTED"}, "rejected"),
        ({"rpc.response.status_code": "DEADLINE_EXCEEDED"}, "timeout"),
        ({"rpc.status_code": "NOT_FOUND"}, "ok"),
    ],
)
def test_code_decides_where_a_server_leaves_the_status_unset(calls, found, outcome):
    served = span(1, 0, 5, kind=2, attributes=attributes(found))
    assert calls({"batches": [of_service("shop", spans=[served])]})["outcome"].item() == outcome


def test_spans_that_the_sdk_prints_are_read(tmp_path):
    path, provider = tmp_path / "out.txt", TracerProvider(resource=Resource({"service.name": "a"}))
    with path.open("w") as file:
        provider.add_span_processor(SimpleSpanProcessor(ConsoleSpanExporter(out=file)))
        tracer = provider.get_tracer("shop")
        with tracer.start_as_current_span("buy", kind=SpanKind.SERVER):
            inner = tracer.start_span("pay", kind=SpanKind.CLIENT)
            inner.set_status(StatusCode.ERROR, "timed out")
            inner.end()
    found = formats.read(path).calls
    assert callers(found) == {"client a": "server a", "server a": None}
    assert set(found.select("operation", "outcome").rows()) == {("pay", "timeout"), ("buy", "ok")}


def test_traces_that_tempo_found_are_requests(calls):
    found = {"rootServiceName": "shop", "rootTraceName": "buy", "durationMs": 250}
    found["spanSets"] = [{"spans": [{"spanID": "b", "durationNanos": "7"}], "matched": 1}]
    rows = calls({"traces": [found | {"traceID": "a", "startTimeUnixNano": f"{START}000"}]})
    assert rows.select("service", "operation", "duration").rows() == [("shop", "buy", 0.25)]


@pytest.mark.parametrize("form", ["csv", "types", "Markdown", "json", "compact", "frame"])
def test_spans_of_clickhouse_begin_at_their_timestamp(calls, form):
    frame = pl.DataFrame(
        {
            "Timestamp": ["2026-03-02 12:00:00.000000000", "2026-03-02 12:00:00.010000000"],
            "TraceId": "5b",
            "SpanId": ["a", "b"],
            "ParentSpanId": ["", "a"],
            "SpanKind": ["Server", "SPAN_KIND_CLIENT"],
            "ServiceName": ["shop", "stock"],
            "Duration": [250_000_000, 200_000_000],
            "StatusCode": ["Unset", "STATUS_CODE_ERROR"],
            "SpanAttributes": [{"http.status_code": "200"}, {"http.status_code": "504"}],
        }
    )
    flat = frame.with_columns(pl.col("SpanAttributes").struct.json_encode())
    types = ["DateTime64(9)", *["String"] * 5, "UInt64", "String", '"Map(String, String)"']
    texts = {
        "csv": flat.write_csv(),
        "types": flat.write_csv().replace("\n", f"\n{','.join(types)}\n", 1),
        "Markdown": flat.write_csv(separator="|").replace("\n", f"\n-:{'|:-' * 8}\n", 1),
        "compact": {"meta": [{"name": name} for name in frame.columns], "data": frame.rows()},
        "json": {"meta": [], "data": frame.to_dicts()},
    }
    found = calls(texts[form]) if form in texts else formats.read_calls(frame).calls
    assert callers(found) == {"server shop": None, "client stock": "server shop"}
    assert found.select("start", "duration", "outcome").rows() == [
        (0.01, 0.2, "timeout"),
        (0, 0.25, "ok"),
    ]


def test_some_columns_of_clickhouse_are_enough(calls):
    found = calls("Timestamp,ServiceName,SpanName,Duration\n2026-03-02 12:00:00,shop,get,5000000")
    assert found.select("service", "duration").rows() == [("shop", 0.005)]


def test_export_without_headings_is_refused_with_the_remedy(calls):
    with pytest.raises(InvalidFile, match="Add a header above the first row, which is 2026"):
        calls("2026-03-02 12:00:00,shop,get,5\n2026-03-02 12:00:01,shop,get,7")


def at(address, number, name, begin, end, **fields):
    """Return a span of Zipkin in one of the instances of a service."""
    times = {"timestamp": START + begin * 1000, "duration": (end - begin) * 1000}
    return (
        zipkin(number, name=name, localEndpoint={"serviceName": "cart", **address}, **times)
        | fields
    )


@pytest.mark.parametrize("marks", [{"kind": "SERVER"}, {"shared": True}])
@pytest.mark.parametrize(
    ("one", "other", "begin"),
    [
        ({"ipv4": "10.0.0.1"}, {"ipv4": "10.0.0.2"}, 10),
        ({"port": 1}, {"port": 2}, 10),
        ({}, {}, 40),
    ],
)
def test_two_answers_to_one_call_keep_their_own_children(calls, marks, one, other, begin):
    found = calls(
        [
            zipkin(1, kind="CLIENT", name="call"),
            at(one, 1, "first", 10, 30, **marks),
            at(other, 1, "second", begin, 90, **marks),
            at(one, 3, "query 1", 15, 20, parentId="01"),
            at(other, 4, "query 2", begin + 5, 60, parentId="1"),
        ]
    )
    names = dict(found.select("sequence", "operation").rows())
    assert {name: names.get(parent) for name, parent in found[["operation", "parent"]].rows()} == {
        "call": None,
        "first": "call",
        "second": "call",
        "query 1": "first",
        "query 2": "second",
    }


def test_part_of_a_zipkin_span_joins_the_span_of_its_own_instance(calls):
    one, other = {"ipv4": "10.0.0.1"}, {"ipv4": "10.0.0.2"}
    late = at(other, 1, None, 0, 0, timestamp=None, duration=None, tags={"error": "full"})
    found = calls([at(one, 1, "a", 0, 5, shared=True), at(other, 1, "b", 0, 9, shared=True), late])
    assert found.select("operation", "error", "parent").rows() == [
        ("a", None, None),
        ("b", "full", None),
    ]


@pytest.mark.parametrize(
    "fields",
    [
        {"annotations": [{"value": '"exception":{"exception.type":"ReadTimeout"}'}]},
        {"tags": {"otel.status_code": "ERROR", "otel.status_description": "ReadTimeout"}},
        {"tags": {"error": "ReadTimeout"}},
    ],
)
def test_exception_of_a_zipkin_span_gives_outcome_and_error(calls, fields):
    found = calls([zipkin(1, tags={"error": "true"}) | fields])
    assert found.select("outcome", "error").rows() == [("timeout", "ReadTimeout")]


def test_jaeger_and_zipkin_state_their_sample_rate_in_tags(tmp_path):
    sampler = {"sampler.type": "probabilistic", "sampler.param": "0.25"}
    listed = [{"key": key, "value": value} for key, value in sampler.items()]
    for each in (jaeger(1, tags=listed), zipkin(1, tags=sampler)):
        assert formats.read(write_lines(tmp_path / "saved", each)).facts.sample_rate == 0.25


@pytest.mark.parametrize(
    ("begin", "above"), [(10, "first"), (30, "first"), (40, "second"), (50, "second")]
)
def test_child_at_the_edge_of_a_shared_span_belongs_to_it(calls, begin, above):
    answers = [at({}, 1, "first", 10, 30, shared=True), at({}, 1, "second", 40, 50, shared=True)]
    for order in (answers, answers[::-1]):
        found = calls([*order, at({}, 2, "query", begin, begin, parentId="1")])
        names = dict(found.select("sequence", "operation").rows())
        assert names[found.filter(operation="query")["parent"].item()] == above


def test_zipkin_trace_is_found_by_its_lower_half_and_without_leading_zeros(calls):
    whole = "0123456789abcdef0edcba9876543210"
    spellings = (whole, whole[1:], whole[16:], whole[17:], "f" + whole[1:])
    found = calls([zipkin(n, traceId=each) for n, each in enumerate(spellings, start=1)])
    assert found["correlation_id"].to_list()[:2] == [whole, whole]
    assert len(set(found["correlation_id"])) == 2


def test_zipkin_client_keeps_its_peer_and_its_address(tmp_path):
    own = at(
        {"ipv4": "10.0.0.1"}, 1, "get", 0, 5, kind="CLIENT", remoteEndpoint={"serviceName": "db"}
    )
    request = formats.read(write_lines(tmp_path / "saved", [own])).frame("request.finished")
    assert request.select("node", "attributes").rows() == [("10.0.0.1", '{"peer.service":"db"}')]


COMMAND = {"process.command_args": "[java, -jar, shop.jar, -p, hunter2]"}
COMMAND_TAGS = [{"key": key, "value": value} for key, value in COMMAND.items()]


@pytest.mark.parametrize(
    "content",
    [
        [zipkin(1, tags=COMMAND)],
        [zipkin(1, binaryAnnotations=COMMAND_TAGS)],
        jaeger(1, tags=COMMAND_TAGS),
        jaeger(1, process={"serviceName": "shop", "tags": COMMAND_TAGS}),
        {
            "batches": [
                of_service("shop", spans=[span(1, 0, 9) | {"attributes": attributes(COMMAND)}])
            ]
        },
        {"Timestamp": "2026-03-02 12:00:00", "ServiceName": "shop", "SpanName": "get"}
        | {"Duration": 5_000_000, "ResourceAttributes": COMMAND},
    ],
)
def test_command_line_is_left_out_wherever_a_format_has_it(tmp_path, content):
    recording = formats.read(write_lines(tmp_path / "saved", content))
    assert len(recording.calls) == 1
    assert "hunter2" not in str(recording.with_attributes().rows())


def test_zipkin_message_without_a_duration_has_no_length(calls):
    assert calls([zipkin(1, kind="PRODUCER", duration=None)])["duration"].to_list() == [0]


def test_local_span_may_share_its_id_with_a_server(calls):
    found = calls([zipkin(1), zipkin(1, "stock", kind="SERVER", duration=20)])
    assert callers(found) == {"internal shop": None, "server stock": "internal shop"}
