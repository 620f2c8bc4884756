"""By service, a run and its frames count the calls that each service received."""

import json

import polars as pl
import pytest

from foundation_lab import analytics, lab

REQUESTS, QUERIES = 40, 3


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """Return the traces of a shop whose every fourth request fails after its queries succeeded."""
    spans = []
    for number in range(REQUESTS):
        trace = {"traceId": f"{number + 1:032x}", "localEndpoint": {"serviceName": "shop"}}
        ids = [f"{10 * number + place + 1:016x}" for place in range(1 + QUERIES)]
        start, tags = (
            1_780_000_000_000_000 + number * 10**6,
            {"error": "yes"} if number % 4 == 0 else {},
        )
        page = {"id": ids[0], "kind": "SERVER", "name": "page", "duration": 90_000, "tags": tags}
        query = {"parentId": ids[0], "kind": "CLIENT", "name": "select", "duration": 2_000}
        spans.append(trace | page | {"timestamp": start})
        spans += [trace | query | {"id": each, "timestamp": start + 5_000} for each in ids[1:]]
    path = tmp_path_factory.mktemp("traces") / "zipkin.json"
    path.write_text(json.dumps(spans), encoding="utf-8")
    return lab.read(path)


@pytest.fixture(params=["run", "polars", "pandas"])
def source(request, run):
    return {"run": run, "polars": run.calls, "pandas": run.calls.to_pandas()}[request.param]


def test_every_analysis_leaves_out_outgoing_calls(source):
    successes = REQUESTS * 3 // 4
    found = lab.percentiles(source, by="service").frame
    assert found.select("count", "p50").row(0) == (REQUESTS, pytest.approx(0.09))
    assert lab.percentiles(source).frame["count"].sum() == REQUESTS
    assert lab.histogram(source, by="service").frame["count"].sum() == successes
    assert analytics.heat_map(source, by="service")["count"].sum() == successes
    assert analytics.heat_map(source, by="service", outcome="ok")["count"].sum() == successes
    assert analytics.time_series(source, 3_600, by="service")["count"][0] == REQUESTS
    assert len(lab.plot(source, by="service").data[0].y) == REQUESTS
    assert f"{REQUESTS} requests before" in lab.compare(source, source, by="service").headline


def test_comparison_finds_an_inner_service_that_became_slower():
    def traces(stock_ms):
        rows = [
            (f"t{n}", f"{service}{n}", parent, service, "server", n + offset, took + n % 5, "ok")
            for n in range(100)
            for service, parent, offset, took in [
                ("shop", None, 0, 200),
                ("stock", f"shop{n}", 0.01, stock_ms),
            ]
        ]
        names = [
            "trace_id",
            "span_id",
            "parent_id",
            "service",
            "kind",
            "start",
            "duration_ms",
            "outcome",
        ]
        return lab.read(pl.DataFrame(rows, names, orient="row"))

    before, after = traces(10), traces(40)
    of_runs = lab.compare(before, after, by="service")
    assert "stock" in of_runs.headline
    assert of_runs.headline == lab.compare(before.calls, after.calls, by="service").headline


def test_grouping_by_kind_keeps_them(source):
    found = lab.percentiles(source, by=["service", "kind"]).frame
    assert dict(found["kind", "count"].rows()) == {"server": REQUESTS, "client": REQUESTS * QUERIES}


def test_frame_of_outgoing_calls_keeps_them(run):
    queries = run.calls.filter(kind="client")
    assert lab.percentiles(queries, by="service").frame["count"].item() == REQUESTS * QUERIES


def test_calls_of_two_runs_may_share_their_numbers(run):
    shifted = run.calls.with_columns(pl.col("sequence", "parent") + 1)
    both = pl.concat([run.calls, shifted])
    assert lab.percentiles(both, by="service").frame["count"].item() == 2 * REQUESTS
