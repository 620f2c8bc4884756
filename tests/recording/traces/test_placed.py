"""All readers of spans agree on which services there are, and who called them."""

import json

import polars as pl
import pytest

from foundation_lab import analytics, formats
from foundation_lab.recording.traces.placed import placed_calls
from foundation_lab.recording.traces.requests import table_of
from foundation_lab.recording.traces.skew import remove_skew
from foundation_lab.reporting import charts
from foundation_lab.reporting.views.examples import examples

INTERNAL, SERVER, CLIENT = 1, 2, 3


def span(service, name, kind, start, end, parent=None, attributes=(), *, failed=False):  # noqa: PLR0917
    """Return a span with times in milliseconds; `parent` is a position in its trace."""
    return locals()


@pytest.fixture
def read(tmp_path):
    def pairs(values):
        return [{"key": key, "value": {"stringValue": value}} for key, value in values.items()]

    def encode(number, place, each):
        namespace, _, service = each["service"].rpartition("/")
        second = (1_700_000_000 + number) * 10**9
        encoded = {
            "traceId": f"{number:032x}",
            "spanId": f"{100 * number + place:016x}",
            "name": each["name"],
            "kind": each["kind"],
            "startTimeUnixNano": second + round(each["start"] * 1e6),
            "endTimeUnixNano": second + round(each["end"] * 1e6),
            "attributes": pairs(dict(each["attributes"])),
            "status": {"code": 2 * each["failed"]},
        }
        if each["parent"] is not None:
            encoded["parentSpanId"] = f"{100 * number + each['parent']:016x}"
        resource = pairs({"service.name": service, "service.namespace": namespace})
        return {"resource": {"attributes": resource}, "scopeSpans": [{"spans": [encoded]}]}

    def read(*traces):
        spans = [
            encode(number, place, each)
            for number, trace in enumerate(traces, 1)
            for place, each in enumerate(trace)
        ]
        path = tmp_path / "traces.json"
        path.write_text(json.dumps({"resourceSpans": spans}))
        return formats.read(path)

    return read


def calling(attributes, service="web", route="GET /", **more):
    return [
        span(service, route, SERVER, 0, 30),
        span(service, "call", CLIENT, 5, 25, 0, attributes, **more),
    ]


def database(host=None, port=None):
    stated = {"db.system.name": "postgresql", "server.address": host, "server.port": port}
    return {key: value for key, value in stated.items() if value}


OLD = {"db.system": "postgresql", "net.peer.name": "east", "net.peer.port": "5432"}
PEERS = [
    ([{"service.peer.name": "billing", "server.address": "10.0.0.7"}], ["billing"]),
    ([{"peer.service": "auth", **database(host)} for host in "ab"], ["auth", "auth"]),
    ([database("east", "5432"), OLD, database("east"), database()], ["postgresql"] * 4),
    ([database("localhost"), database("127.0.0.1")], ["postgresql"] * 2),
    ([OLD, database("west", "5432")], ["postgresql@east", "postgresql@west"]),
    ([OLD, database("east", "5433")], ["postgresql@east:5432", "postgresql@east:5433"]),
    (
        [{"peer.service": "postgresql", **database(host)} for host in "ab"],
        ["postgresql@a", "postgresql@b"],
    ),
    ([{"http.url": "https://pay.test/a"}, {"server.address": "pay.test"}], ["pay.test"] * 2),
    ([{"url.full": f"http://pay.test:{n}/a"} for n in (80, 81)], ["pay.test:80", "pay.test:81"]),
    ([{"rpc.service": "shop.Cart"}, {"rpc.method": "shop.Ads/List"}], ["shop.Cart", "shop.Ads"]),
    ([{"server.address": "pay.test"}, {"http.method": "GET"}], ["pay.test", None]),
    (
        [{"service.peer.name": "api", "service.peer.namespace": each} for each in "ab"],
        ["a/api", "b/api"],
    ),
]


@pytest.mark.parametrize(("attributes", "names"), PEERS)
def test_peer_has_the_shortest_name_that_tells_it_from_others(read, attributes, names):
    calls = placed_calls(read(*map(calling, attributes)))
    assert calls.filter(kind="client")["callee"].to_list() == names


def test_span_without_an_address_belongs_to_the_only_server_of_its_service(read):
    traces = calling(database("east"), "a"), calling(database("west"), "b")
    calls = placed_calls(read(*traces, calling(database(), "b")))
    assert calls["callee"].drop_nulls()[-1] == "postgresql@west"


def test_namespace_is_part_of_a_name_only_if_the_name_is_shared(read):
    names = ["shop/api", "payroll/api", "shop/web"]
    recording = read(*([span(name, "GET /", SERVER, 0, 9)] for name in names))
    assert placed_calls(recording)["service"].to_list() == ["shop/api", "payroll/api", "web"]


def test_model_map_and_waterfalls_have_the_same_databases(read):
    recording = read(calling(database("east"), "a"), calling(database("west"), "b"))
    table = table_of(recording)
    learned = {table.originals.get(name, name) for name in table.rows["service"]}
    assert learned == {"a", "b", "postgresql@east", "postgresql@west"}
    pairs = analytics.service_map(recording).drop_nulls("caller")["caller", "service"].rows()
    assert pairs == [("server:a", "server:postgresql@east"), ("server:b", "server:postgresql@west")]
    assert examples(recording, recording.requests[:1])[0].spent.startswith("20 ms in postgresql@e")
    figure = charts.waterfall(recording, recording.requests["correlation_id"][1])
    assert figure.layout.yaxis.ticktext[1] == "postgresql@west: call"


def test_unanswered_call_goes_to_the_service_that_usually_answers_it(read):
    address = {"server.address": "10.0.0.7"}
    answered = [*calling(address), span("stock", "GET /stock", SERVER, 6, 24, 1)]
    recording = read(answered, calling(address, failed=True), calling(address, route="GET /b"))
    clients = placed_calls(recording).filter(kind="client")
    assert clients["callee", "is_peer"].rows() == [
        (None, False),
        ("stock", False),
        ("10.0.0.7", True),
    ]
    assert table_of(recording).rows.filter(service="stock")["endpoint"].to_list() == [
        "GET_stock",
        "GET_stock",
    ]


def test_outage_that_fills_most_of_a_recording_has_a_callee_without_an_address(read):
    answered = [*calling({}), span("stock", "GET /stock", SERVER, 6, 24, 1)]
    calls = placed_calls(read(answered, *[calling({}, failed=True)] * 3))
    assert calls["callee"].drop_nulls().to_list() == ["stock"] * 3


def test_opening_a_connection_is_part_of_the_call(read):
    connecting = span("web", "tcp.connect", INTERNAL, 5, 7, 1)
    traced = [*calling({}), connecting, span("stock", "GET /stock", SERVER, 8, 24, 1)]
    external = [*calling({"server.address": "pay.test"}), connecting]
    rows = table_of(read(traced, external)).rows.filter(~pl.col("is_root"))
    assert rows["service", "is_timed_by_caller"].rows() == [("stock", True), ("pay_test", True)]


def test_start_up_is_no_endpoint_but_a_job_that_runs_again_is(read):
    migration = [
        span("web", "migrate", INTERNAL, 0, 50),
        span("web", "ALTER", CLIENT, 1, 49, 0, database()),
    ]
    job = [span("web", "refresh", INTERNAL, 0, 5)]
    batch = [span("importer", "import", INTERNAL, 0, 5)]
    reconnect = [span("web", "tcp.connect", INTERNAL, 0, 5)]
    served = [span("web", "GET /", SERVER, 0, 9)]
    table = table_of(read(migration, batch, job, served, job, reconnect))
    assert table.rows["endpoint"].to_list() == ["import", "refresh", "GET", "refresh"]
    assert "Spans of the start-up of processes, which are left out: 2." in table.notes


def test_statement_follows_its_checkout_although_both_start_in_one_millisecond(read):
    trace = [
        span("web", "GET /", SERVER, 0, 30),
        span("web", "connect", CLIENT, 2, 2.4, 0, database()),
        span("web", "SELECT", CLIENT, 2, 25, 0, database()),
    ]
    rows = table_of(read(trace, trace)).rows
    sent = rows.filter(endpoint="SELECT")["sent"]
    assert sent.equals(rows.filter(endpoint="connect")["received"], check_names=False)


def test_skews_add_up_along_a_chain_of_hosts():
    calls = pl.DataFrame(
        {
            "sequence": [1, 2, 3, 4, 5],
            "parent": [None, 1, 2, 3, 4],
            "kind": ["client", "server", "client", "server", "internal"],
            "outcome": "ok",
            "start": [0.0, 0.03, 0.035, 0.06, 0.061],
            "time": [0.05, 0.07, 0.065, 0.08, 0.062],
        }
    )
    assert remove_skew(calls)["start"].to_list() == pytest.approx([0, 0.01, 0.015, 0.025, 0.026])
