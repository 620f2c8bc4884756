"""A dataframe gives the results of its file, and a run's own frames those of the run."""

import json
from datetime import datetime, timedelta

import numpy as np
import pandas as pd
import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import analytics, lab
from foundation_lab.reporting import views

FIGURES = ["count", "error_rate", "p50", "p95", "p99"]
LOADERS = {
    "pandas": pd.read_csv,
    "polars": lambda path: pl.read_csv(path, infer_schema_length=None),
    "lazy": lambda path: pl.scan_csv(path, infer_schema_length=None),
}


def random_requests(seed):
    """Return requests in random order, of which the failed ones are slow."""
    random = np.random.default_rng(seed)
    count = int(random.integers(40, 300))
    status = random.choice([200, 201, 404, 500, 504], count, p=[0.6, 0.1, 0.1, 0.1, 0.1])
    return pd.DataFrame(
        {
            "at": 1_772_452_800_000 + random.choice(90_000, count, replace=False),
            "ms": np.where(status >= 500, 3000, random.integers(1, 900, count)),
            "status": status,
            "path": random.choice(["/cart", "/pay"], count),
            "region": random.choice(["east", "west"], count),
        }
    )


def k6(requests):
    calls = {
        "metric_name": "http_req_duration",
        "timestamp": requests["at"] // 1000,
        "metric_value": requests.ms,
        "name": requests.path,
        "expected_response": requests.status < 400,
        "status": requests.status,
        "scenario": "default",
        "region": requests.region,
    }
    users = {"metric_name": "vus", "timestamp": calls["timestamp"], "metric_value": 7}
    return pd.concat(map(pd.DataFrame, (calls, users))).astype({"status": "Int64"})


def jmeter(requests):
    columns = {
        "timeStamp": requests["at"],
        "elapsed": requests.ms,
        "label": requests.path,
        "responseCode": requests.status,
        "threadName": [f"Users 1-{row}" for row in requests.index],
        "success": np.where(requests.status < 400, "true", "false"),
        "region": requests.region,
    }
    return pd.DataFrame(columns)


def plain(requests):
    timestamps = pd.to_datetime(requests["at"], unit="ms")
    return requests.drop(columns=["at", "ms"]).assign(timestamp=timestamps, latency_ms=requests.ms)


TOOLS = {k6: ("status", 400), jmeter: ("responseCode", 400), plain: ("status", 500)}
"""The column of statuses, and the lowest one that is a failure."""


def saved(tool, seed, folder):
    """Write a log to a file whose stream has the same name as a dataframe's."""
    path = folder / str(seed) / "dataframe.csv"
    path.parent.mkdir()
    tool(random_requests(seed)).to_csv(path, index=False)
    return path


@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize("library", LOADERS)
@pytest.mark.parametrize("tool", TOOLS)
def test_a_frame_gives_the_results_of_its_file(tool, library, seed, tmp_path):
    path, requests = saved(tool, seed, tmp_path), random_requests(seed)
    frame = LOADERS[library](path)
    successes = requests.ms[requests.status < TOOLS[tool][1]] / 1000
    truth = (
        len(requests),
        1 - len(successes) / len(requests),
        *successes.quantile([0.5, 0.95, 0.99]),
    )
    assert lab.percentiles(frame).frame[FIGURES].rows() == [pytest.approx(truth)]
    for options in ({}, {"by": "route"}, {"window": 20, "start": 10}):
        assert str(lab.percentiles(frame, **options)) == str(lab.percentiles(path, **options))
    assert_frame_equal(*(lab.percentiles(data, by="region").frame for data in (frame, path)))


@pytest.mark.parametrize("tool", TOOLS)
def test_arguments_that_name_columns_change_no_figure(tool, tmp_path):
    path, (status, limit) = saved(tool, 5, tmp_path), TOOLS[tool]
    frame = pd.read_csv(path)
    time, latency = {k6: ("timestamp", "metric_value"), jmeter: ("timeStamp", "elapsed")}.get(
        tool, ("timestamp", "latency_ms")
    )
    failed = pl.col(status).fill_null(0) >= limit
    for declared in ({"kind": "requests"}, {"failed": failed}, {"column": latency}, {"time": time}):
        for options in ({}, {"by": "route"}, {"window": 20}):
            expected = lab.percentiles(path, **options).frame.drop("stream")
            found = lab.percentiles(frame, **declared, **options).frame
            assert_frame_equal(found[expected.columns], expected)
    counts = dict(lab.percentiles(frame, by=status).frame[status, "count"].rows())
    assert counts == random_requests(5).status.value_counts().to_dict()


VERBS = [
    *(lab.histogram, lab.trends, lab.correlations, lab.anomalies, lab.overview),
    *(analytics.time_series, analytics.heat_map, analytics.service_map),
    lambda data: lab.plot(data).to_json(),
    lambda data: lab.gate(data, at_most={"error_rate": "100%"}),
    views.explore,
]


@pytest.mark.parametrize("verb", VERBS, ids=range(len(VERBS)))
def test_every_verb_reads_a_frame_like_its_file(verb, tmp_path):
    path = saved(jmeter, 3, tmp_path)
    assert str(verb(pd.read_csv(path))) == str(verb(path)).replace(path.name, "dataframe")


@pytest.mark.parametrize("verb", [lab.compare, lab.overview, lab.percentiles])
def test_a_dict_may_mix_frames_and_files(verb, tmp_path):
    before, after = (saved(k6, seed, tmp_path) for seed in range(2))
    expected = verb({"a": before, "b": after}).frame
    for other in (after, pl.scan_csv(after)):
        assert_frame_equal(verb({"a": pd.read_csv(before), "b": other}).frame, expected)


def test_the_report_of_a_frame_has_the_figures_of_its_file(tmp_path):
    path = saved(plain, 1, tmp_path)
    tables = []
    for name, data in {"file": path, "frame": pd.read_csv(path)}.items():
        text = lab.report(data, tmp_path / f"{name}.md").read_text(encoding="utf-8")
        tables.append([line for line in text.splitlines() if line.startswith("| dataframe")])
    assert tables[0] == tables[1] != []


@pytest.mark.parametrize(
    "load",
    [
        lambda path: pd.read_json(path, lines=True),
        lambda path: pd.json_normalize(map(json.loads, path.read_bytes().splitlines())),
        lambda path: pl.read_ndjson(path, infer_schema_length=None),
    ],
    ids=["pandas", "normalised", "polars"],
)
def test_k6_json_is_read_like_its_file(load, tmp_path):
    lines = [{"type": "Metric", "data": {"type": "trend"}, "metric": "http_req_duration"}]
    for row in random_requests(4).itertuples():
        time = (
            f"{datetime.fromisoformat('2026-03-02') + timedelta(seconds=row.Index / 4):%FT%T.%f}Z"
        )
        tags = {"status": str(row.status), "name": row.path, "scenario": "default"}
        for metric, value in {"http_req_duration": row.ms, "http_reqs": 1}.items():
            data = {"time": time, "value": value, "tags": tags}
            lines.append({"type": "Point", "data": data, "metric": metric})
    path = tmp_path / "k6.json"
    path.write_text("\n".join(map(json.dumps, lines)), encoding="utf-8")
    assert str(lab.percentiles(load(path))) == str(lab.percentiles(path)).replace(
        "`k6`", "`dataframe`"
    )


def test_another_metric_of_k6_is_a_series_unless_it_is_declared():
    requests = random_requests(6)
    waiting = k6(requests).dropna().assign(metric_name="http_req_waiting")
    assert lab.percentiles(waiting).frame.columns[0] == "series"
    found = lab.percentiles(waiting, kind="requests").frame
    assert found["p50"].item() == pytest.approx(requests.ms[requests.status < 400].median() / 1000)


def test_nested_spans_are_grouped_by_service_as_in_their_file():
    spans = pl.DataFrame(
        {
            "start_time": [0.0, 0.1, 1, 1.1],
            "duration_ms": [500, 200] * 2,
            "trace_id": [*"aabb"],
            "span_id": [*"1234"],
            "parent_span_id": [None, "1", None, "3"],
            "service": ["shop", "db"] * 2,
            "status": [200, 200, 200, 500],
        }
    )
    for options in ({}, {"time": "start_time"}):
        found = lab.percentiles(spans, by="service", **options).frame
        assert found["service", "count", "error_rate"].rows() == [("shop", 2, 0), ("db", 2, 0.5)]


def test_a_frame_is_refused_like_its_file():
    log = pl.DataFrame({"time": ["01/02/2026 10:00"], "latency_ms": [5], "status": [200]})
    with pytest.raises(ValueError, match="date_order"):
        lab.percentiles(log)


@pytest.fixture(scope="module")
def run():
    return lab.run("food_delivery", until=135)


@pytest.mark.parametrize("convert", [pl.DataFrame.clone, pl.DataFrame.lazy, pl.DataFrame.to_pandas])
@pytest.mark.parametrize("verb", [lab.percentiles, lab.overview])
def test_a_runs_own_frames_give_its_figures(run, verb, convert):
    whole = lab.percentiles(run).frame
    frames = {
        "orders": run.requests,
        "menus": run.requests.filter(client="menus").select(
            "client", "start", "duration", "outcome"
        ),
        "dispatch_jobs": run.work("messages"),
        "contract_net": run.sessions,
    }
    for stream, rows in frames.items():
        found = verb(convert(rows)).frame.filter(stream=stream)
        assert_frame_equal(found[FIGURES], whole.filter(stream=stream)[FIGURES])


def test_a_runs_calls_give_the_figures_of_its_services(run):
    expected = lab.percentiles(run, by="service").frame.filter(service="payments")
    for rows in (run.calls, run.calls.filter(service="payments"), run.to_pandas("calls")):
        found = lab.percentiles(rows).frame.filter(stream="payments")
        assert_frame_equal(found[FIGURES], expected[FIGURES])


def test_gates_and_reports_count_the_requests_among_a_runs_calls(run, tmp_path):
    calls = run.calls.filter(client="orders")
    rate = lab.percentiles(run, stream="orders").frame["error_rate"].item()
    assert len(analytics.requests(calls)) < len(lab.read(calls).requests)  # some lack a parent
    for margin in (1e-9, -1e-9):
        assert bool(lab.gate(calls, at_most={"orders.error_rate": rate + margin})) == (margin > 0)
    report = lab.report(calls, tmp_path / "calls.md").read_text(encoding="utf-8")
    assert f"| orders | {len(analytics.requests(calls))} |" in report


def test_a_comparison_counts_the_statuses_beside_durations_in_seconds():
    before = pl.DataFrame({"time": range(1200), "duration": 0.25, "status": 200})
    after = before.with_columns(status=pl.Series([200, 500] * 600))
    assert lab.compare(before, after).regressions


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    "columns",
    [
        {"latency_ms": [20, 900]},
        {"latency_ms": [20, 900], "status": [200, 500]},
        {"time": [1.0, 2.0], "duration": [0.02, 0.9], "outcome": ["ok", "error"]},
    ],
)
def test_rows_that_stand_for_many_requests_are_refused_without_an_import(columns):
    weighted = pl.DataFrame(columns | {"count": [990, 10]})
    with pytest.raises(ValueError, match="'count'"):
        lab.percentiles(weighted)
    assert lab.percentiles(weighted.with_columns(count=1)).frame["count"][0] == 2
    assert lab.percentiles(weighted, kind="series").frame["count"][0] == 2


def test_a_series_of_counts_is_no_weight():
    series = pl.DataFrame({"time": [1.0, 2.0], "latency_ms": [20, 900], "count": [990, 10]})
    assert set(lab.percentiles(series).frame["series"]) == {"latency_ms", "count"}


@pytest.mark.parametrize(
    "tunnel",
    [
        {"method": "CONNECT", "status": 200},
        {"request": "CONNECT db:443 HTTP/1.1", "status": 200},
        {"method": "GET", "status": 101},
    ],
)
def test_connections_are_no_requests_beside_a_duration_and_an_outcome(tunnel):
    usual = dict(zip(tunnel, ["GET" if "method" in tunnel else "GET / HTTP/1.1", 200], strict=True))
    rows = [usual | {"duration": timedelta(seconds=0.1)}] * 90
    rows += [tunnel | {"duration": timedelta(seconds=500)}] * 10
    times = pl.Series([1_772_452_800 + n**1.1 for n in range(100)])
    log = pl.DataFrame(rows).with_columns(time=times, outcome=pl.lit("ok"))
    assert lab.percentiles(log).frame.select("count", "p99").row(0) == pytest.approx((90, 0.1))
    assert lab.compare(log, log).requests == (90, 90)
