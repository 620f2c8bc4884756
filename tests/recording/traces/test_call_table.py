"""All readers of spans agree on which services there are, and who called them."""

import json
import random

import polars as pl
import pytest

from foundation_lab import analytics, formats, lab
from foundation_lab.analytics.waterfalls.requests import examples
from foundation_lab.investigation.inquiry import Inquiry
from foundation_lab.investigation.period import Period
from foundation_lab.recording.traces import call_table
from foundation_lab.recording.traces.call_table import add_callees, placed_calls, served_calls
from foundation_lab.recording.traces.requests import table_of
from foundation_lab.recording.traces.skew import remove_skew
from foundation_lab.reporting import charts
from tests.scenario.sections.what_if.shop import shop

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
    ([{"service.peer.name": "new", "peer.service": "old"}], ["new"]),
    ([{"service.peer.name": "", "peer.service": "old"}], ["old"]),
    ([{"server.address": "pay.test", "url.full": "http://proxy.test/"}], ["pay.test"]),
    ([{"server.address": "pay.test", "rpc.service": "shop.Cart"}], ["pay.test"]),
    ([{"rpc.method": "/shop.Ads/List"}, {"rpc.method": "List"}], ["shop.Ads", None]),
    ([{"url.full": f"http://{host}/a"} for host in ("ann@a.test", "[::1]")], ["a.test", "[::1]"]),
    ([{"server.address": each} for each in ("localhost", "::1")], ["localhost", "::1"]),
    ([database("east"), {"db.system": "redis", "net.peer.name": "west"}], ["postgresql", "redis"]),
    (
        [database("east"), database("west"), database()],
        ["postgresql@east", "postgresql@west", "postgresql"],
    ),
    (
        [OLD, database("east", "5433"), database("east"), database("west", "1")],
        ["postgresql@east:5432", "postgresql@east:5433", "postgresql@east", "postgresql@west"],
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


def test_span_without_a_port_has_the_only_one_that_its_service_uses(read):
    traces = calling(database("east", "1"), "a"), calling(database("east", "2"), "b")
    calls = placed_calls(read(*traces, calling(database("east"), "b")))
    assert calls["callee"].drop_nulls()[-1] == "postgresql@east:2"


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
            "service": "web",
            "start": [0.0, 0.03, 0.035, 0.06, 0.061],
            "time": [0.05, 0.07, 0.065, 0.08, 0.062],
        }
    )
    assert remove_skew(calls)["start"].to_list() == pytest.approx([0, 0.01, 0.015, 0.025, 0.026])


@pytest.mark.parametrize(
    ("kinds", "outcome", "span", "moved"),
    [
        ("client server", "ok", (0.95, 1.05), (1, 1.1)),
        ("client server", "ok", (1.45, 1.59), (1.36, 1.5)),
        ("client server", "ok", (1.0625, 1.5625), (1, 1.5)),
        ("client server", "ok", (1.45, 1.61), None),
        ("client server", "ok", (0.89, 1.05), None),
        ("client server", "ok", (0.99, 1.55), None),
        ("client server", "timeout", (1.45, 1.55), None),
        ("client consumer", "ok", (1.45, 1.55), None),
        ("producer server", "ok", (1.45, 1.55), None),
    ],
)
def test_only_a_near_and_shorter_answer_is_moved_into_its_call(kinds, outcome, span, moved):
    calls = pl.DataFrame(
        {
            "sequence": [1, 2],
            "parent": [None, 1],
            "kind": kinds.split(),
            "outcome": [outcome, "ok"],
            "service": "web",
            "start": [1.0, span[0]],
            "time": [1.5, span[1]],
        }
    )
    assert remove_skew(calls)["start", "time"].rows() == [(1, 1.5), pytest.approx(moved or span)]


@pytest.mark.parametrize(("is_awaited", "ahead"), [(True, 7), (True, -7), (False, 0)])
def test_offset_of_a_clock_is_removed_but_a_call_in_the_background_stays(is_awaited, ahead):
    draw, rows = random.Random(1), []
    for number in range(0, 200, 2):
        work, rest = draw.uniform(0.02, 0.04), draw.uniform(0.001, 0.01)
        end = number + 0.05 + work * is_awaited + rest
        start = number + 0.05 + ahead
        rows += [
            (number, None, "web", number, end),
            (number + 1, number, "db", start, start + work),
        ]
    calls = pl.DataFrame(rows, ["sequence", "parent", "service", "start", "time"], orient="row")
    skews = remove_skew(calls.with_columns(kind=pl.lit("server"), outcome=pl.lit("ok")))["skew"]
    least = {7: 7 - 0.001, -7: -7 + 0.05, 0: 0}[ahead]  # with which the calls just fit
    assert skews.to_list() == pytest.approx([0, least] * 100, abs=0.0005)


@pytest.mark.parametrize(("start", "skew"), [(-0.9, 0), (-1.1, -0.0011)])
def test_less_than_a_millisecond_is_rounding_and_no_offset(read, start, skew):
    trace = [span("web", "GET /", SERVER, 0, 30), span("db", "get", SERVER, start, 9, 0)]
    assert placed_calls(read(trace))["skew"].to_list() == pytest.approx([skew, 0])


def callee_after(answers, *, peer="host", outcomes=("ok",)):
    """Return `callee` and `is_peer` of an empty call, after others with (service, kind) inside."""
    rows = []
    for service, kind in answers:
        rows.append((len(rows), None, "web", "client", peer, "ok"))
        rows.append((len(rows), len(rows) - 1, service, kind, None, "ok"))
    for outcome in outcomes:
        rows.append((len(rows), None, "web", "client", peer, outcome))
    types = dict.fromkeys(("sequence", "parent"), pl.Int64)
    types |= dict.fromkeys(("service", "kind", "peer", "outcome"), pl.String)
    calls = pl.DataFrame(rows, types, orient="row")
    calls = add_callees(calls.with_columns(route=pl.lit("GET"), is_setup=False))
    return calls["callee", "is_peer"].row(-1)


STOCK, PROXY = ("stock", "server"), ("proxy", "server")


@pytest.mark.parametrize(
    ("answers", "expected"),
    [
        ([], ("host", True)),
        ([STOCK] * 9 + [PROXY], ("stock", False)),
        ([STOCK] * 8 + [PROXY], (None, False)),
        ([("stock", "internal")], ("stock", False)),
        ([("web", "server")], ("web", False)),
        ([("web", "internal")], ("host", True)),
        ([("stock", "retry")], ("host", True)),
    ],
)
def test_callee_gives_nine_of_ten_answers_from_another_place(answers, expected):
    assert callee_after(answers) == expected


@pytest.mark.parametrize(
    ("outcomes", "callee"),
    [(["ok"], "stock"), (["ok", "ok"], None), (["ok", "error", "error"], "stock")],
)
def test_call_without_a_peer_needs_more_answers_than_unanswered_successes(outcomes, callee):
    assert callee_after([STOCK] * 2, peer=None, outcomes=outcomes) == (callee, False)


def test_only_a_call_within_a_request_counts_as_a_span_of_its_peer(read):
    alone = [span("job", "call", CLIENT, 0, 5, None, database())]
    calls = served_calls(read(calling(database()), alone)).sort("start")
    assert calls["service", "kind", "callee"].rows() == [
        ("web", "server", None),
        ("postgresql", "server", None),
        ("job", "client", "postgresql"),
    ]


def test_connection_is_setup_unless_a_request_opens_it_or_it_holds_work(read):
    def connect(start, parent, name="tcp.connect"):
        return span("web", name, INTERNAL, start, start + 1.5, parent)

    in_call = [*calling({}), connect(6, 1, "tls.connect"), connect(6.1, 2)]
    in_request = [span("web", "GET /", SERVER, 0, 30), connect(1, 0)]
    with_work = [connect(0, None), span("web", "work", INTERNAL, 0.1, 1, 0)]
    calls = placed_calls(read(in_call, in_request, with_work, [connect(0, None)])).sort("start")
    assert calls["is_setup"].arg_true().to_list() == [2, 3, 8]


def test_start_up_has_ended_before_the_first_request_of_its_own_process(read):
    other = [span("api", "GET /", SERVER, 0, 1)]
    before = [span("web", "load", INTERNAL, 0, 5), span("web", "read", INTERNAL, 1, 2, 0)]
    until_then = [span("web", "warm", INTERNAL, 0, 1000)]
    served = [span("web", "GET /", SERVER, 0, 9)]
    calls = placed_calls(read(other, before, until_then, served, served))
    assert sorted(calls.filter("is_start_up")["operation"]) == ["load", "read"]


def test_pod_and_process_are_told_apart_and_a_server_has_no_peer(read):
    stated = {"k8s.pod.name": "web-1", "service.instance.id": "p7", "server.address": "shop.test"}
    calls = placed_calls(read([span("web", "GET /", SERVER, 0, 9, None, stated)]))
    assert calls["instance", "process", "peer"].rows() == [("web-1", "p7", None)]


def test_times_of_a_simulation_are_not_taken_for_ticks(monkeypatch):
    monkeypatch.setattr(
        call_table, "correct_ticks", lambda calls, _: calls.with_columns(start=-1.0)
    )
    recording = lab.run(shop("horizon=2"))
    assert recording.calls["parent"].count() > 0
    assert placed_calls(recording)["start"].equals(recording.calls["start"])


@pytest.mark.parametrize(
    ("name", "quickest", "is_checkout", "is_wait"),
    [
        ("connect", 0.1, True, True),
        ("connect", 5, True, False),
        ("pg-pool.connect", 5, True, True),
        ("pg.connect", 0.1, True, False),
        ("Pool.getConnection", 5, True, True),
        ("POST /checkout", 0.1, False, False),
    ],
)
def test_span_named_connect_waits_for_a_pool_only_if_it_is_ever_quick(
    read, name, quickest, is_checkout, is_wait
):
    def request(length):
        connect = span("web", name, CLIENT, 1, 1 + length, 0, database())
        return [span("web", "GET /", SERVER, 0, 300), connect]

    slow = served_calls(read(request(quickest), request(200))).row(-2, named=True)
    assert slow["is_checkout"] == is_checkout
    expected = ("web", pytest.approx(0.2)) if is_wait else ("postgresql", None)
    assert (slow["service"], slow["wait"]) == expected


def test_client_stands_in_for_a_lost_server_whose_own_calls_remain(read):
    query = span("stock", "SELECT", CLIENT, 8, 20, 2, database())
    whole = [*calling({}), span("stock", "GET /stock", SERVER, 6, 24, 1), query]
    recording = read(*[whole] * 3, [*calling({}), query | {"parent": 9}])
    pairs = served_calls(recording).filter(kind="server").group_by("caller", "service").len()
    assert set(pairs.rows()) == {(None, "web", 4), ("web", "stock", 4), ("stock", "postgresql", 4)}


@pytest.mark.parametrize(("start", "end", "caller"), [(6, 24, "web"), (6, 31, None)])
def test_orphan_is_adopted_only_by_a_request_around_it(read, start, end, caller):
    whole = [*calling({}), span("stock", "GET /stock", SERVER, 6, 24, 1)]
    lost = [whole[0], span("stock", "GET /stock", SERVER, start, end, 9)]
    calls = placed_calls(read(*[whole] * 3, lost))
    assert calls.filter("is_orphan")["caller"].to_list() == [caller]


def test_request_adopts_the_call_of_a_lost_step_of_its_own(read):
    whole = [
        span("web", "GET /", SERVER, 0, 30),
        span("web", "handler", INTERNAL, 1, 29, 0),
        span("web", "call", CLIENT, 5, 25, 1),
        span("stock", "GET /stock", SERVER, 6, 24, 2),
    ]
    lost = [whole[0], whole[2] | {"parent": 9}, whole[3] | {"parent": 1}]
    orphans = placed_calls(read(*[whole] * 3, lost)).filter("is_orphan")
    assert orphans["caller", "own_time"].rows() == [("web", pytest.approx(0.002))]


def test_search_counts_a_trace_with_lost_spans_as_one_request(read):
    calls = [span("stock", "GET /stock", SERVER, start, start + 9, 0) for start in (1, 15)]
    whole = [span("web", "GET /", SERVER, 0, 30), *calls]
    cut_off = [each | {"parent": 9} for each in calls]
    recording = read(*[whole] * 10, [whole[0], *cut_off], cut_off)
    table = Inquiry(recording).table
    assert table.count_requests(Period(table.start, table.end + 1)) == 12


def test_message_waits_from_its_sending_although_its_consumer_polled_before(read):
    sent = span("web", "send", 4, 500, 501)
    late, polling = (span("mail", "get", 5, start, 900, 0) for start in (800, 0))
    calls = placed_calls(read([sent, late], [sent, polling])).filter(kind="consumer")
    assert calls["wait"].to_list() == pytest.approx([0.299, 0])
