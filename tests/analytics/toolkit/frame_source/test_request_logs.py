import pickle

import numpy as np
import pandas as pd
import polars as pl
import pytest

from foundation_lab import lab
from tests.analytics.toolkit.frame_source.saved_files import (
    COUNT,
    DATES,
    EXPECTED,
    FAILED,
    MS,
    SECONDS,
    STATUS,
    UNIX,
    both,
    loaded,
    summary,
)

PLAIN = {"timestamp": DATES, "latency_ms": MS}
LOG = PLAIN | {"status": STATUS}
JMETER = {
    "timeStamp": UNIX * 1000,
    "elapsed": MS,
    "label": "home",
    "responseCode": 200,
    "threadName": "1-1",
    "success": ~FAILED,
    "Latency": MS // 2,
}
LOGS = {
    "plain": LOG,
    "JMeter": JMETER,
    "k6": {
        "metric_name": ["http_req_duration"] * COUNT + ["vus"] * COUNT,
        "timestamp": [*UNIX, *UNIX],
        "metric_value": [*MS, *SECONDS],
        "expected_response": [*~FAILED, *[None] * COUNT],
    },
    "vegeta": {
        "code": np.where(FAILED, 0, 200),
        "timestamp": UNIX * 10**9,
        "latency": MS * 10**6,
        "bytes_in": 5,
    },
    "hey": {
        "response-time": MS / 1000,
        "status-code": np.where(FAILED, 404, 200),
        "offset": SECONDS,
    },
    "oha": {"request-start": SECONDS, "request-duration": MS / 1000, "status": STATUS},
    "Gatling": {
        "start": UNIX * 1000,
        "end": UNIX * 1000 + MS,
        "status": np.where(FAILED, "KO", "OK"),
    },
    "nginx": {
        "time_local": [f"{each:%d/%b/%Y:%H:%M:%S} +0100" for each in DATES],
        "client": [f"10.0.0.{each}" for each in MS],
        "status": np.where(FAILED, 499, 404),
        "request_time": MS / 1000,
    },
    "elapsed clock": {"elapsed_s": SECONDS, "response_ms": MS, "status": STATUS},
    "time taken": {"ts": UNIX, "Time (s)": MS / 1000, "status": STATUS},
    "missing status": PLAIN | {"status": np.where(FAILED, None, 200)},
    "text status": PLAIN | {"status": np.where(FAILED, "reset", "200")},
    "error message": PLAIN | {"error": np.where(FAILED, "reset", None)},
    "error or dash": PLAIN | {"error": np.where(FAILED, "reset", "-")},
    "error flag": PLAIN | {"failed": FAILED},
    "other outcomes": {
        "time": SECONDS,
        "duration_s": MS / 1000,
        "outcome": np.where(FAILED, "fail", "pass"),
    },
    "units in cells": {"Time": DATES, "took": [f"{each}ms" for each in MS], "ok": 1 - FAILED},
    "decimal commas": LOG | {"latency_ms": [f"{each},0" for each in MS]},
}
ARGUMENTS = {
    name: {"kind": "requests", "column": column}
    for name, column in [
        ("elapsed clock", "response_ms"),
        ("time taken", "Time (s)"),
        ("units in cells", "took"),
    ]
}
"""The importer does not know these headings."""


@pytest.mark.filterwarnings("ignore:.*is not a known outcome")
@both
@pytest.mark.parametrize("name", LOGS)
def test_a_log_is_recognised(library, name):
    log = loaded(library, LOGS[name])
    if name in {"hey", "oha"}:  # their unanswered requests have no row
        assert summary(lab.percentiles(log))[1] is None
        log = lab.read(log, unread="accept")
    assert summary(lab.percentiles(log, **ARGUMENTS.get(name, {}))) == EXPECTED


@both
def test_a_dict_may_mix_types_of_statuses(library):
    second = LOG | {"status": np.where(FAILED, "timeout", "201")}
    runs = {"a": loaded(library, LOG), "b": loaded(library, second)}
    assert lab.percentiles(runs).frame["error_rate"].to_list() == [0.1, 0.1]


@both
def test_nested_json_is_flattened(library):
    points = [
        {"time": str(date), "value": float(ms), "tags": {"status": str(status)}}
        for date, ms, status in zip(DATES, MS, STATUS, strict=True)
    ]
    log = library.DataFrame({"metric": ["http_req_duration"] * COUNT, "data": points})
    assert summary(lab.percentiles(log)) == EXPECTED


@both
def test_jmeter_sub_samples_are_not_requests(library):
    log = loaded(library, JMETER, f"{UNIX[-1] * 1000},5,home-0,200,1-1,True,2\n")
    assert summary(lab.percentiles(log)) == EXPECTED


@pytest.mark.parametrize("options", [{}, {"failed": FAILED}])
def test_a_log_without_times_or_a_unit_counts_its_failures(options):
    result = lab.percentiles(pl.DataFrame({"latency": MS, "status": STATUS}), **options)
    assert summary(result) == (COUNT, 0.1, None, np.median(MS[~FAILED]))
    result = lab.percentiles(pl.DataFrame(LOG).rename({"latency_ms": "duration"}), **options)
    assert summary(result) == (COUNT, 0.1, 54 / 118, np.median(MS[~FAILED]))


def test_a_log_can_be_read_as_series():
    for log in (pl.DataFrame(LOG), pl.DataFrame(LOG).rename({"latency_ms": "duration"})):
        result = lab.percentiles(log, kind="series")
        assert result.frame["series", "p50"].rows() == [(log.columns[1], np.median(MS))]
    result = lab.percentiles(pl.DataFrame(LOG | {"size": SECONDS}), column="size")
    assert result.frame["series", "count"].rows() == [("size", COUNT)]


def test_the_other_columns_of_a_declared_log_can_explain_its_latency():
    size = np.random.default_rng(1).integers(1, 500, COUNT)
    log = pd.DataFrame(LOG | {"latency_ms": size + 5, "size": size})
    result = lab.correlations(log, failed=FAILED)
    assert "size" in " ".join(result.frame["related"].drop_nulls())
    assert pickle.loads(pickle.dumps(result)).frame.equals(result.frame)


@both
@pytest.mark.parametrize(
    "failed",
    [
        "bad",
        pl.col("status") >= 500,
        FAILED,
        FAILED * 1,
        FAILED.tolist(),
        pl.Series(FAILED),
        pd.Series(FAILED),
        lambda log: log["status"] >= 500,
    ],
)
def test_failures_can_be_declared_in_many_forms(library, failed):
    log = loaded(library, LOG | {"bad": FAILED, "timestamp": DATES[::-1]})
    assert summary(lab.percentiles(log, failed=failed)) == EXPECTED


def test_a_pandas_mask_is_aligned_by_index():
    log = pd.DataFrame(LOG)
    assert summary(lab.percentiles(log[::-1], failed=log["status"] >= 500)) == EXPECTED


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ({"kind": "request"}, ValueError),
        ({"kind": "series", "failed": FAILED}, ValueError),
        ({"failed": "status"}, TypeError),
        ({"failed": True}, TypeError),
        ({"failed": "absent"}, ValueError),
        ({"failed": pl.col("absent")}, ValueError),
        ({"failed": FAILED[1:]}, ValueError),
        ({"failed": pd.Series(FAILED)[1:]}, ValueError),
    ],
)
def test_invalid_declarations_are_refused(arguments, error):
    with pytest.raises(error, match=next(iter(arguments))):
        lab.percentiles(pd.DataFrame(LOG), **arguments)


def test_declarations_are_refused_where_they_cannot_apply():
    with pytest.raises(TypeError, match="kind="):
        lab.percentiles(lab.run("first_run", until=1), kind="requests")
    with pytest.raises(TypeError, match="failed="):
        lab.percentiles(dict.fromkeys("ab", pd.DataFrame(LOG)), failed=FAILED)
    with pytest.raises(ValueError, match="column="):
        lab.percentiles(pd.DataFrame({"db_ms": MS, "app_ms": MS}), kind="requests")


def test_an_unknown_unit_is_not_assumed():
    result = lab.percentiles(pd.DataFrame({"elapsed": MS}), failed=FAILED)
    assert result.frame["p50"][0] == np.median(MS[~FAILED])
    assert "`elapsed`" in result.cautions[0]


def test_null_failures_are_refused():
    log = pl.DataFrame({"latency_s": [0, 4], "bad": [None, False]})
    with pytest.raises(ValueError, match="null for 1 row"):
        lab.percentiles(log, failed="bad")


@pytest.mark.parametrize(
    "others",
    [
        {"cpu": MS},
        {"error": MS},
        {"status": "green"},
        {"timestamp": SECONDS // 4, "endpoint": ["a", "b"] * 30},
    ],
)
def test_metrics_are_not_mistaken_for_a_log(others):
    assert "series" in lab.percentiles(pd.DataFrame(PLAIN | others)).frame.columns


@pytest.mark.parametrize("column", ["latency_ms", "value"])
def test_the_headline_names_the_worst_group_and_the_rows_keep_their_order(column):
    log = pd.DataFrame({"route": ["/home", "/pay"] * 3, column: [1, 9] * 3})
    result = lab.percentiles(log, by="route")
    assert "/pay" in result.headline
    assert result.frame["p50"].to_list() == [1, 9]


def test_whole_group_keys_are_displayed_without_decimals():
    result = lab.percentiles(pl.DataFrame({"duration": [1], "status": [201.0]}), by="status")
    assert "201.0" not in result.headline + str(result._card.table.layout().text(100))
    assert list(lab.plot(result).data[0].y) == ["201"]
    assert result.frame["status"].dtype == pl.Float64


def test_a_lazy_frame_takes_a_mask():
    log = pl.DataFrame(LOG).lazy()
    assert summary(lab.percentiles(log, failed=pl.Series(FAILED))) == EXPECTED


@pytest.mark.parametrize("analysis", [lab.trends, lab.correlations, lab.anomalies])
def test_latencies_without_a_unit_are_searched_but_do_not_date_the_work(analysis):
    time = np.arange(1200) / 2
    size = np.where((time > 400) & (time < 560), 900, 50) + np.random.default_rng(1).random(1200)
    log = pd.DataFrame({"time": time, "latency": size * 100, "size": size, "status": 200})
    result = analysis(log)
    assert result.outcome == "found"
    assert "latency" in result.headline
    assert "throughput" not in str(result)


@pytest.mark.parametrize(
    "columns",
    [
        PLAIN | {"code": STATUS},
        {"timestamp": DATES, "latency": pd.to_timedelta(MS, "ms"), "status": STATUS},
        {"timestamp": DATES, "latency": [f"{each}ms" for each in MS], "status": STATUS},
    ],
)
def test_statuses_and_units_are_also_recognised_by_their_values(columns):
    assert summary(lab.percentiles(pd.DataFrame(columns))) == EXPECTED


def test_a_known_tool_needs_no_statuses():
    ab = pd.DataFrame({"seconds": UNIX, "ctime": 1, "dtime": MS - 1, "ttime": MS})
    assert lab.percentiles(ab).frame["count", "error_rate"].rows() == [(COUNT, None)]


def test_a_declared_log_has_its_own_streams_and_its_only_duration_is_the_latency():
    log = pd.DataFrame({"stream": ["a", "b"] * 30, "took_ms": MS, "size": SECONDS})
    found = lab.percentiles(log, kind="requests", q=1).frame.sort("stream")
    assert found["stream", "p100"].rows() == [
        ("a", MS[::2].max() / 1000),
        ("b", MS[1::2].max() / 1000),
    ]


def test_routes_are_those_of_the_import():
    log = pd.DataFrame(LOG | {"route": [f"/users/{1000 + each}" for each in MS]})
    found = lab.percentiles(log, by="route").frame
    assert found.equals(lab.percentiles(lab.read(log), by="route").frame)


@pytest.mark.parametrize(("status", "outcome"), [(101, "ok"), ("101", "OK"), (200, "pending")])
def test_rows_with_own_outcomes_may_be_no_finished_requests(status, outcome):
    rows = [(1_772_452_800 + n, 0.1, type(status)(200), "ok") for n in range(9)]
    rows.append((1_772_452_810, 600.0, status, outcome))
    frame = pl.DataFrame(rows, ["start", "duration", "status", "outcome"], orient="row")
    figures = lab.percentiles(frame).frame.row(0, named=True)
    assert figures["p99"] in {0.1, None}
    assert not figures["error_rate"]
