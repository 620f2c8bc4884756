"""Where the time of a request goes."""

import polars as pl
import pytest

from foundation_lab import (
    Backend,
    ConnectionManager,
    Simulation,
    Workload,
    constant_rate,
    lab,
    request,
)
from foundation_lab.analytics import critical_path, self_times, service_map


def tree(*calls):
    """Return calls of one request, given as (sequence, parent, start, end, service)."""
    columns = ["sequence", "parent", "start", "time", "service"]
    return pl.DataFrame(calls, schema=columns, orient="row").with_columns(
        pl.col("start", "time").cast(pl.Float64),
        duration=(pl.col("time") - pl.col("start")).cast(pl.Float64),
        kind=pl.when(pl.col("parent").is_null())
        .then(pl.lit("client"))
        .otherwise(pl.lit("backend")),
        outcome=pl.lit("ok"),
        correlation_id=pl.lit("one"),
    )


NESTED = tree(
    (1, 2, 2, 5, "disk"), (2, 4, 1, 6, "db"), (3, 4, 7, 9, "cache"), (4, None, 0, 10, "web")
)


def test_self_time_excludes_inner_calls():
    own = dict(self_times(NESTED).select("service", "self_time").rows())
    assert own == {"disk": 3, "db": 2, "cache": 2, "web": 3}


def test_self_time_excludes_overlapping_inner_calls_once():
    hedged = tree((1, 3, 1, 4, "slow"), (2, 3, 2, 5, "fast"), (3, None, 0, 6, "web"))
    assert self_times(hedged)["self_time"].to_list() == [3, 3, 2]


def test_critical_path_follows_the_innermost_running_call():
    steps = critical_path(NESTED).select("start", "time", "service").rows()
    assert steps == [
        (0, 1, "web"),
        (1, 2, "db"),
        (2, 5, "disk"),
        (5, 6, "db"),
        (6, 7, "web"),
        (7, 9, "cache"),
        (9, 10, "web"),
    ]


def test_critical_path_contains_the_last_of_concurrent_calls():
    both = tree((1, 3, 0, 4, "short"), (2, 3, 0, 9, "long"), (3, None, 0, 9, "web"))
    assert critical_path(both).select("time", "service").rows() == [(9, "long")]


@pytest.fixture(scope="module")
def calls():
    return lab.run("failing_database", until=90, overrides=["faults.0.start=60"]).calls


def test_critical_path_steps_add_up_to_the_request_duration(calls):
    requests = calls.filter(kind="client").sort("duration", descending=True).head(20)
    for each in requests.iter_rows(named=True):
        steps = critical_path(calls, each["correlation_id"])
        assert steps["duration"].sum() == pytest.approx(each["duration"])
        assert steps["start"].to_list()[1:] == steps["time"].to_list()[:-1]


def test_self_times_add_up_to_the_request_durations(calls):
    whole = calls.join(calls.filter(kind="client"), on="correlation_id", how="semi")
    own = self_times(whole)
    assert own["self_time"].sum() == pytest.approx(whole.filter(kind="client")["duration"].sum())


def test_waiting_for_a_connection_is_self_time_of_the_pool():
    sim = Simulation()
    pool = ConnectionManager(sim, "pool", size=1)
    db = Backend(sim, "db", service_time=2)

    def visit():
        yield from request(sim, "web", lambda: pool.call(db.request))

    sim.process(visit())
    sim.process(visit())
    sim.run()
    steps = critical_path(sim.recording.calls).select("service", "duration").rows()
    assert steps == [("pool", 2), ("db", 2)]
    own = self_times(sim.recording.calls).group_by("service").agg(pl.col("self_time").sum())
    assert dict(own.rows()) == {"pool": 2, "db": 4, "web": 0}


def test_service_map_has_callers_counts_and_errors(calls):
    edges = service_map(calls)
    assert edges.filter(pl.col("caller").is_null())["service"].str.starts_with("client:").all()
    assert edges["count"].sum() == len(calls)
    errors = calls.filter(kind="backend").select((pl.col("outcome") != "ok").mean()).item()
    backend = edges.filter(pl.col("service").str.starts_with("backend:"))
    assert backend["errors"].to_list() == [pytest.approx(errors)]


def test_unknown_correlation_id_is_rejected(calls):
    with pytest.raises(ValueError, match=r"No calls .* correlation_id='nothing'"):
        critical_path(calls, "nothing")


@pytest.mark.parametrize(("start", "end", "own"), [(3, 60, 2), (0, 2, 2), (5, 6, 3), (0, 9, 0)])
def test_only_the_time_within_the_caller_is_subtracted(start, end, own):
    calls = tree((1, None, 1, 4, "web"), (2, 1, start, end, "web"))  # on one clock
    path = critical_path(calls)
    assert self_times(calls)["self_time"][0] == path.filter(sequence=1)["duration"].sum() == own
    assert path["duration"].sum() == 3


def test_calls_of_an_unfinished_request_are_no_entry_points_of_the_map():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=0.1)

    def order():
        yield from db.request()
        yield 0.5

    Workload(sim, "web", constant_rate(1), order)
    sim.process(db.request())  # background work has no request
    sim.run(until=3.3)
    pairs = service_map(sim.recording).select("caller", "service", "count")
    assert pairs.rows() == [
        (None, "backend:db", 1),
        (None, "client:web", 2),
        ("client:web", "backend:db", 2),
    ]
