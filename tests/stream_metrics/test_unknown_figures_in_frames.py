"""A frame has null for a figure that the run does not show, and its bounds if it has any."""

import polars as pl
import pytest

from foundation_lab import Backend, Simulation, Workload, constant_rate, lab

# Request n arrives at n s. With a service time of 5 s, it ends at 5n + 1 s, after 4n + 1 s. Of the
# 59 requests in a minute, 11 end in the run.
REQUESTS, ENDED = 59, 11


def one_server(service_time):
    sim = Simulation(1)
    db = Backend(sim, "db", service_time=service_time, concurrency=1)
    Workload(sim, "web", constant_rate(1), db.request)
    return sim


@pytest.fixture(scope="module")
def overloaded():
    """A simulation cannot be rerun, so the outcome of its backlog stays unknown."""
    return lab.run(one_server(5), until=60)


def log_of(folder, header, rows):
    path = folder / "requests.csv"
    path.write_text("\n".join([header, *rows, ""]), encoding="utf-8")
    return lab.read(path)


def test_a_comparison_gives_the_bounds_of_an_error_rate(overloaded):
    frame = lab.compare(lab.run(one_server(0.5), until=60), overloaded).frame
    row = frame.row(by_predicate=pl.col("metric") == "error_rate", named=True)
    assert (row["before"], row["after"], row["after_at_least"]) == (0, None, 0)
    assert row["after_at_most"] == pytest.approx((REQUESTS - ENDED) / REQUESTS)


def test_an_overview_gives_the_bounds_of_each_window(overloaded):
    series = lab.overview(overloaded, window=20).series.filter(metric="error_rate")
    assert series["value", "value_at_least", "value_at_most"].rows() == [
        (None, 0, pytest.approx((19 - ENDED) / 19)),
        (None, 0, 1),
        (None, 0, 1),
    ]


def test_no_stream_of_a_log_without_statuses_has_a_success_rate(tmp_path):
    rows = [f"2024-01-01T00:00:{second:02}Z,{'ab'[second % 2]},100" for second in range(40)]
    run = log_of(tmp_path, "timestamp,service,duration_ms", rows)
    assert run.frame("clients")["client", "finished", "success"].rows() == [
        ("a", 20, None),
        ("b", 20, None),
    ]


def test_a_log_of_a_single_instant_has_counts_but_no_throughput(tmp_path):
    rows = [f"2024-01-01T00:00:00Z,{status},0" for status in (200, 200, 200, 500)]
    run = log_of(tmp_path, "timestamp,status,duration_ms", rows)
    for frame in (lab.percentiles(run).frame, lab.overview(run).frame):
        assert frame["count", "error_rate", "throughput"].rows() == [(4, 0.25, None)]
    assert run.periods["count", "failed"].rows() == [(4, 1)]
