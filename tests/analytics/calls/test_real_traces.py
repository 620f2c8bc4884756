"""Analyses of traces as instrumented services write them: client spans, inner spans, dates."""

import random
from datetime import UTC, datetime

import polars as pl
import pytest

from foundation_lab import analytics, formats, lab
from foundation_lab.recording.calls.table import incoming_among
from foundation_lab.reporting import charts

NOON = datetime(2026, 3, 2, 12, tzinfo=UTC).timestamp()
COLUMNS = ["trace_id", "span_id", "parent_id", "service", "kind", "operation", "start", "end"]


def shop(faults=None, *, count=600, skew=0.0, more=()):
    """Return ten minutes of traces; `faults` has the changes of the system by range of seconds."""
    draw, rows = random.Random(1), list(more)

    def serve(trace, parent, service, now, fault):
        span, start = f"s{draw.random()}", now
        now += fault.get(service, 0.02 if service == "web" else 0.004) * draw.uniform(0.8, 1.2)
        callees = {"web": ["cart", "stock"] + ["pay"] * (trace % 15 == 0), "cart": ["db", "tax"]}
        for callee in fault.get(f"{service} calls", callees.get(service, [])):
            client = f"c{draw.random()}"
            way = 0.05 if fault.get("network") in {service, callee} else 0.0005
            end = serve(trace, client, callee, now + way, fault) + way
            shift = skew * (service == "cart")
            rows.append((trace, client, span, service, "client", "GET", now + shift, end + shift))
            now = end
        shift = skew * (service == "cart")
        rows.append(
            (trace, span, parent, service, "server", f"/{service}", start + shift, now + shift)
        )
        return now

    for trace in range(count):
        second = trace * 600 // count
        fault = next((each for when, each in (faults or {}).items() if second in when), {})
        serve(trace, None, "web", NOON + second, fault)
    return formats.read_calls(pl.DataFrame(rows, COLUMNS, orient="row"), start="start", time="end")


def faulty(fault, **options):
    return shop({range(300, 420): fault}, **options)


@pytest.fixture(scope="module")
def two_faults():
    return shop({range(300, 360): {"stock": 0.1}, range(360, 480): {"db": 0.4}})


@pytest.mark.parametrize(
    ("fault", "service", "evidence", "reason"),
    [
        ({"web": 0.2, "db": 0.008}, "web", "strong", "it took"),
        ({"network": "stock"}, "stock", "strong", "transit"),
        ({"network": "cart"}, "cart", "strong", "transit"),
        ({"network": "web"}, "web", "strong", "transit"),
        ({"pay": 0.1}, "pay", "strong", "it took"),
        ({"cart calls": ["db"]}, "cart", "weak", "skipped its usual call of tax"),
        ({"web calls": [], "web": 0.001}, "web", "weak", "skipped its usual call of cart"),
        ({"stock calls": ["db"]}, "stock", "weak", "additional calls of db"),
        ({"cart calls": ["db"] * 9 + ["tax"]}, "cart", "weak", "additional calls of db"),
    ],
)
def test_cause_and_period_are_found(fault, service, evidence, reason):
    found = lab.investigate(faulty(fault))
    assert (found.status, found.service, found.evidence) == ("changed", service, evidence)
    assert reason in found.services["reason"][0]
    assert (found.start, found.end) == pytest.approx((300, 420), abs=16)
    assert (service in found.sentences[1]) == (evidence == "strong")


def test_services_behind_the_last_callee_are_further_suspects():
    found = lab.investigate(faulty({"web calls": ["cart"]}))
    suspects = dict(found.services.filter(pl.col("blame") > 0)[["service", "reason"]].rows())
    assert list(suspects)[:3] == ["web", "cart", "stock"]
    assert suspects["tax"] == "web stopped early after calling cart, which depends on it"
    assert suspects.keys() == {"web", "cart", "stock", "db", "tax"}


def test_two_equal_causes_are_weak_evidence_with_a_runner_up():
    found = lab.investigate(faulty({"stock": 0.1, "tax": 0.09}))
    assert (found.service, found.runner_up, found.evidence) == ("stock", "tax", "weak")
    assert "The runner-up is tax" in repr(found)
    assert charts.plot(found).layout.title.text == "Changed at 12:05:00, cause unclear"


def test_slower_service_comes_before_a_change_of_shape():
    slow, short = {"stock": 0.03, "tax": 0.03}, {"cart calls": ["db"]}
    found = lab.investigate(shop({range(200, 280): slow, range(420, 480): short}))
    assert found.service in slow
    assert found.periods["service"][1:].to_list() == ["cart"]


def test_period_begins_with_the_first_requests_that_its_cause_affected():
    found = lab.investigate(
        shop(
            {
                range(200, 360): {"pay": 0.1},
                range(360, 420): {"pay": 0.1, "web calls": ["cart", "stock", "pay"]},
            }
        )
    )
    assert (found.service, round(found.start)) == ("pay", 210)


def test_system_that_never_recovers_is_compared_with_its_short_beginning():
    found = lab.investigate(shop({range(100, 600): {"db": 1.0}}))
    assert (found.service, round(found.start)) == ("db", 100)


@pytest.mark.parametrize(
    ("operation", "expected"), [("GET {}", ("stock", "strong")), ("GET", ("web", "weak"))]
)
def test_service_that_is_down_is_named_if_the_operation_identifies_it(operation, expected):
    rows = []
    for n in range(400):
        status = 503 if 200 <= n < 300 else 200
        rows.append((n, "root", None, "web", "server", "/", n, n + 0.1, status))
        for callee, at, code in (("cart", n + 0.01, 200), ("stock", n + 0.05, status)):
            rows.append(
                (n, callee, "root", "web", "client", operation.format(callee), at, at + 0.03, code)
            )
            if code == 200:
                rows.append((n, f"in {callee}", callee, callee, "server", "/", at, at + 0.02, code))
    table = pl.DataFrame(rows, [*COLUMNS, "status"], orient="row")
    found = lab.investigate(formats.read_calls(table, start="start", time="end"))
    assert (found.service, found.evidence) == expected
    assert charts.plot(found).data


def test_stray_client_span_hides_no_request():
    recording = faulty({"db": 0.1}, more=[(-1, "x", None, "cron", "client", "", NOON, NOON + 0.01)])
    assert len(analytics.requests(recording.calls)) == 601
    assert lab.investigate(recording).service == "db"
    assert "/db" in analytics.critical_path(recording.calls)["operation"]


def test_few_requests_show_a_large_change_but_cannot_rule_one_out():
    assert lab.investigate(faulty({"db": 0.2}, count=60)).service == "db"
    assert "too few requests to judge: 60" in repr(lab.investigate(shop(count=60)))


@pytest.mark.parametrize(
    ("arguments", "service", "text"),
    [
        ({}, "db", "From 12:05:00 to 12:07:59 UTC, requests were slower"),
        ({"at": "12:05"}, "stock", "From 12:05:00"),
        ({"at": "13:07+01:00"}, "db", "to 12:07:59"),
        ({"start": "12:05", "end": "6m"}, "stock", "From 12:05:00 to 12:06:00"),
        ({"at": "12:02"}, None, "No incident stands out in this period"),
        ({"end": "12:03"}, None, "No incident stands out in this period"),
        ({"start": 10, "end": 12}, None, "too few requests to judge: 2 in this period"),
        ({"start": "11:00"}, None, "and 0 to compare"),
    ],
)
def test_time_or_period_can_be_given(two_faults, arguments, service, text):
    found = lab.investigate(two_faults, **arguments)
    assert found.service == service
    assert text in repr(found)


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ({"at": "15:00"}, "outside the recording; pass a time from 2026-03-02 12:00:00 to 12:09"),
        ({"at": 1, "end": 2}, "either at"),
        ({"start": "12:06", "end": "12:05"}, "end must be after start"),
    ],
)
def test_impossible_period_is_refused(two_faults, arguments, text):
    with pytest.raises(ValueError, match=text):
        lab.investigate(two_faults, **arguments)


def test_errors_are_found_in_a_log_without_durations(tmp_path):
    line = '::1 - - [02/Mar/2026:12:{:02}:{:02} +0000] "GET / HTTP/1.1" {} 1\n'
    log = tmp_path / "web.log"
    log.write_text(
        "".join(line.format(*divmod(n, 60), 500 if 300 <= n < 400 else 200) for n in range(600))
    )
    recording = formats.read(log)
    found = lab.investigate(recording)
    assert "From 12:05:00 to 12:06:39 UTC, 100 % of the requests failed" in repr(found)
    assert charts.plot(found).data
    assert "duration is unknown" in charts.waterfall(recording).to_json()


@pytest.mark.parametrize("skew", [-0.03, 0.005])
def test_clock_skew_changes_neither_self_times_nor_the_critical_path(skew):
    def totals(calls):
        own = analytics.self_times(calls).group_by("service").agg(pl.sum("self_time"))
        path = analytics.critical_path(calls).group_by("service").agg(pl.sum("duration"))
        return own.join(path, on="service").sort("service").drop("service").to_numpy()

    skewed, exact = (totals(shop(count=3, skew=each).calls) for each in (skew, 0))
    assert skewed == pytest.approx(exact, abs=1e-4)


def test_rate_of_a_service_counts_only_the_calls_that_it_receives(two_faults):
    calls = two_faults.calls
    assert incoming_among(calls).equals(calls.filter(kind="server"))
    by_service = lab.percentiles(two_faults, by="service").frame
    assert by_service.filter(service="cart")["count"].sum() == 600


def test_service_map_draws_each_service_once_with_its_requests(two_faults):
    figure = charts.plot(analytics.service_map(two_faults.calls))
    assert sorted(figure.data[-1].text) == ["cart", "db", "pay", "stock", "tax", "web"]
    counts = [each.text.split()[0] for each in figure.layout.annotations if "·" in each.text]
    assert sorted(counts) == ["40", *["600"] * 5]


def test_waterfall_names_operations_and_the_clock_time():
    span = (-1, "x", None, "db", "server", f"SELECT {'a, ' * 30}b FROM stock", NOON + 60, NOON + 61)
    figure = charts.waterfall(shop(count=2, more=[span]))
    assert figure.layout.yaxis.ticktext[0].startswith("db: SELECT")
    assert figure.layout.yaxis.ticktext[0].endswith("FROM stock")
    assert "started at 12:01:00 UTC" in figure.to_json()


def test_imported_recording_shows_wall_clock_time(two_faults):
    assert repr(two_faults).endswith("from 2026-03-02 12:00:00 to 12:09:59 UTC>")
    assert "seed" not in two_faults._repr_html_()
    cells = two_faults.dated(analytics.heat_map(two_faults.requests, window="5m", bins=1))
    assert cells["time"][1] == datetime(2026, 3, 2, 12, 5, tzinfo=UTC)
