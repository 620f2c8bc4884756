"""Empty cells and id columns never change a result silently."""

import re

import pandas as pd
import polars as pl
import pytest

from foundation_lab import lab


def counts_in(result, column):
    own = (each for each in result.cautions if f"`{column}`" in each)
    return [int(re.search(r"\d+", each)[0]) for each in own]


@pytest.mark.parametrize("latency", ["latency_ms", "duration"])
@pytest.mark.parametrize(
    ("failed", "counts", "error_rate", "p50"),
    [
        (lambda log: log.status >= 500, [2], None, 900),
        (lambda log: log.success == 0, [], None, 900),
        (lambda log: log.status != 200, [], 0.75, 5),
        (lambda log: log.error.notna(), [], 0.25, 900),
        (lambda log: log[log.columns[0]] > 1000, [], 0, 453),
    ],
)
def test_successes_without_a_status_make_the_error_rate_unknown(
    latency, failed, counts, error_rate, p50
):
    log = pd.DataFrame(
        {
            latency: [5, 6, 900, 900],
            "status": [200, 500, None, None],
            "success": [True, False, None, None],
            "error": [None, "boom", None, None],
        }
    )
    for given in (failed, failed(log)):
        result = lab.percentiles(log, kind="requests", failed=given)
        assert counts_in(result, "status") == counts
        assert result.frame["count", "error_rate"].row(0) == (4, error_rate)
        assert result.frame["p50"][0] == pytest.approx(p50 / (1000 if "ms" in latency else 1))


@pytest.mark.parametrize("latency", ["latency_ms", "duration"])
@pytest.mark.parametrize(("timed_out", "error_rate"), [(True, None), (False, 0)])
def test_successes_with_a_sign_of_failure_make_the_error_rate_unknown(
    latency, timed_out, error_rate
):
    log = pd.DataFrame({latency: [5, 6], "outcome": "ok", "timed_out": [False, timed_out]})
    assert lab.percentiles(log).frame["error_rate"][0] == error_rate
    assert lab.percentiles(log, failed="timed_out").frame["error_rate"][0] == timed_out / 2


def test_a_success_with_a_client_error_keeps_the_error_rate_known():
    run = lab.read(pl.DataFrame({"time": [1, 2], "duration_ms": 5, "status": [404, 500]}))
    rows = run.requests.select("time", "duration", "outcome", "error")
    assert lab.percentiles(rows).frame["error_rate"][0] == 0.5


@pytest.mark.parametrize(
    ("options", "counts"),
    [
        ({}, [2]),
        ({"kind": "requests"}, [2]),
        ({"kind": "requests", "failed": [False, False, False, True]}, [1]),
        ({"kind": "requests", "failed": [False, False, True, True]}, []),
    ],
)
def test_missing_latencies_get_a_caution_unless_they_failed(options, counts):
    log = pd.DataFrame({"duration": [5, 6, None, None]})
    cautions = " ".join(lab.percentiles(log, **options).cautions)
    assert [int(count) for count in re.findall(r"(\d+) rows?", cautions)] == counts


def test_percentiles_keep_the_requests_without_a_time():
    log = pd.DataFrame(
        {"closed_at": pd.date_range("2026-01-01", periods=20, freq="s"), "latency_s": 1.0}
    )
    log.loc[18:, ["closed_at", "latency_s"]] = pd.NaT, 60.0
    assert lab.percentiles(log).frame["count", "p99"].row(0) == (20, 60)


@pytest.mark.parametrize(
    ("name", "values", "series", "counts"),
    [
        ("requestId", 9, 1, []),
        ("trace_id", 60, 1, []),
        ("host", 50, 50, []),
        ("sensor_id", 3, 3, []),
        ("userId", 7, 7, [7]),
        ("user", 51, 51, [51]),
    ],
)
def test_request_ids_never_split_a_log_and_many_series_are_disclosed(name, values, series, counts):
    log = pd.DataFrame(
        {"time": n // 3, "latency_ms": n, name: f"x{n % values}"} for n in range(200)
    )
    result = lab.percentiles(log)
    assert (len(result.frame), counts_in(result, name)) == (series, counts)


@pytest.mark.parametrize(
    ("key", "times"),
    [("trace_id", [0, 0, 1, 1, 2, 2]), ("freq_id", range(6)), ("lifespan_id", range(6))],
)
def test_the_ids_of_series_still_split_a_frame(key, times):
    frame = pl.DataFrame({"time": times, key: ["a", "b"] * 3, "value": [1.0, 50.0] * 3})
    assert sorted(lab.percentiles(frame).frame["p50"]) == [1, 50]


@pytest.mark.parametrize("key", ["trace_id", "pull_request_id"])
@pytest.mark.parametrize(
    "times",
    [[n // 3 + n % 3 / 100 for n in range(12)], [3 * (n % 3) + n // 3 for n in range(12)]],
    ids=["jittered", "consecutive"],
)
def test_a_long_frame_is_split_by_its_ids_even_if_their_times_differ(key, times):
    frame = pl.DataFrame({"time": times, key: ["a", "b", "c"] * 4, "value": [1.0, 7.0, 50.0] * 4})
    result = lab.percentiles(frame)
    assert (sorted(result.frame["p50"]), counts_in(result, key)) == ([1, 7, 50], [3])
