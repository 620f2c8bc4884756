"""`Recording.calls`: one row per call, linked to the enclosing call."""

import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import (
    Backend,
    CircuitBreaker,
    ClosedLoop,
    ConnectionManager,
    Consumer,
    Queue,
    Recording,
    Retry,
    Simulation,
    Workload,
    exponential,
    fixed_backoff,
    poisson,
    request,
)
from foundation_lab.errors import BackendError
from foundation_lab.recording.calls.table import requests_among
from foundation_lab.services import Hedge, async_operation
from foundation_lab.telemetry.events.request import Finished, Started


def rows(calls, *columns):
    return calls.select(columns).rows()


def asked(sim, call, client="web", at=0.0):
    """Send one request of a client through a call."""

    def start():
        yield at
        yield from request(sim, client, call)

    sim.process(start())


@pytest.fixture
def retried():
    """Return the recording of a request whose first attempt fails after 1 s."""
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=1)
    retry = Retry(sim, "again", max_attempts=3, backoff=fixed_backoff(2))
    breaker = CircuitBreaker(sim, "breaker")
    answers = iter([BackendError("down"), None])

    def query():
        yield from db.request()
        error = next(answers)
        if error is not None:
            raise error

    asked(sim, lambda: breaker.call(lambda: retry.call(query)))
    sim.run()
    return sim.recording


def test_each_call_of_a_request_is_a_row_that_names_the_call_around_it(retried):
    calls = retried.calls
    assert rows(calls, "kind", "start", "time", "duration", "outcome", "error", "attempt") == [
        ("backend", 0, 1, 1, "ok", None, None),
        ("retry", 0, 1, 1, "error", "BackendError", 1),
        ("backend", 3, 4, 1, "ok", None, None),
        ("retry", 3, 4, 1, "ok", None, 2),
        ("circuit_breaker", 0, 4, 4, "ok", None, None),
        ("client", 0, 4, 4, "ok", None, None),
    ]
    kinds = dict(rows(calls, "sequence", "kind"))
    around = [kinds.get(parent) for parent in calls["parent"]]
    assert around == ["retry", "circuit_breaker", "retry", "circuit_breaker", "client", None]
    assert set(calls["client"]) == {"web"}
    assert calls["correlation_id"].n_unique() == 1


def test_calls_are_the_same_when_saved_and_when_spilled(retried, tmp_path):
    retried.save(tmp_path / "saved")
    assert_frame_equal(Recording.load(tmp_path / "saved").calls, retried.calls)


def test_calls_of_one_hedge_do_not_contain_each_other():
    sim = Simulation(seed=1)
    slow, fast = Backend(sim, "slow", service_time=9), Backend(sim, "fast", service_time=1)
    hosts = iter([slow, fast])
    hedge = Hedge(sim, "hedge", delay=2)
    asked(sim, lambda: hedge.call(lambda: next(hosts).request()))
    sim.run()
    calls = sim.recording.calls
    names = dict(rows(calls, "sequence", "kind"))
    attempts = calls.filter(kind="hedge")
    assert rows(attempts.sort("attempt"), "attempt", "start", "outcome") == [
        (1, 0, "cancelled"),
        (2, 0, "ok"),  # the whole call, completed by the second attempt
    ]
    assert [names[parent] for parent in attempts["parent"]] == ["client", "client"]


def test_rejected_calls_take_no_time_and_keep_their_outcome():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=1)
    breaker = CircuitBreaker(sim, "breaker")
    breaker.force_open()
    asked(sim, lambda: breaker.call(db.request), at=5.0)
    sim.run()
    assert rows(sim.recording.calls, "kind", "outcome", "error", "duration") == [
        ("circuit_breaker", "rejected", "CircuitOpen", 0),
        ("client", "rejected", "CircuitOpen", 0),
    ]


def test_waiting_for_a_connection_is_a_call_of_the_pool():
    sim = Simulation(seed=1)
    pool = ConnectionManager(sim, "pool", size=1, checkout_timeout=3)
    db = Backend(sim, "db", service_time=2)
    for _ in range(3):
        asked(sim, lambda: pool.call(db.request))
    sim.run()
    calls = sim.recording.calls
    assert rows(calls.filter(kind="connection"), "service", "outcome", "start", "duration") == [
        ("pool", "ok", 0, 2),
        ("pool", "timeout", 0, 3),
    ]
    names = dict(rows(calls, "sequence", "kind"))
    assert {names.get(parent) for parent in calls["parent"]} == {"client", None}


def test_background_operations_are_calls_with_their_names():
    sim = Simulation(seed=1)

    def work():
        yield 2

    async_operation.start(sim, "reindex", work)
    sim.run()
    calls = sim.recording.calls
    assert rows(calls, "kind", "service", "operation", "duration") == [
        ("async", "reindex", "reindex", 2)
    ]


def test_a_recording_without_calls_has_a_frame_without_rows():
    calls = Simulation().recording.calls
    assert calls.is_empty()
    assert calls.schema["duration"] == pl.Float64


def by_workload(sim, call):
    Workload(sim, "web", poisson(3), call)


def by_users(sim, call):
    ClosedLoop(sim, "web", users=2, think_time=0.1, call=call)


def within_a_call(sim, call):
    retry = Retry(sim, "again")

    def user():
        with sim.telemetry.context(correlation_id="order"):
            yield from retry.call(lambda: request(sim, "web", call))

    sim.process(user())


def twice_with_one_id(sim, call):
    def user(at):
        yield at
        with sim.telemetry.context(correlation_id="order"):
            yield from request(sim, "web", call)

    sim.process(user(0.1))
    sim.process(user(0.2))


def also_without_a_start(sim, call):
    by_workload(sim, call)
    sim.telemetry.emit(Finished("app", "ok", None, 0.0))


def with_ends_that_others_emit(sim, _call):
    """The requests end in the opposite order, and each end comes from a process of its own."""

    def emit(at, order, event):
        yield at
        with sim.telemetry.context(correlation_id=order):
            sim.telemetry.emit(event, cause=starts.get(order))
            starts.setdefault(order, sim.telemetry.sequence - 1)

    starts = {}
    for order, start, end in (("a", 1, 6), ("b", 2, 4)):
        sim.process(emit(start, order, Started(order)))
        sim.process(emit(end, order, Finished(order, "ok", None, end - start)))


@pytest.mark.parametrize(
    "send",
    [
        by_workload,
        by_users,
        within_a_call,
        twice_with_one_id,
        also_without_a_start,
        with_ends_that_others_emit,
    ],
)
def test_requests_are_the_rows_of_the_clients_in_calls(send, tmp_path):
    sim = Simulation(seed=1)
    send(sim, Backend(sim, "db", service_time=exponential(0.7), error_rate=0.2).request)
    sim.run(until=10)
    loaded = Recording.load(sim.recording.save(tmp_path / "run"))
    for run in (sim.recording, loaded):
        assert not run.requests.is_empty()
        assert_frame_equal(run.requests, run.calls.filter(kind="client"), check_exact=True)


def after_an_event(sim, call):
    sim.telemetry.emit("shop.opened")
    asked(sim, call)


@pytest.mark.parametrize(
    "send", [by_workload, by_users, after_an_event, with_ends_that_others_emit]
)
def test_requests_of_workloads_do_not_need_the_other_calls(send, monkeypatch, tmp_path):
    sim = Simulation(seed=1)
    send(sim, Backend(sim, "db", service_time=0.1).request)
    sim.run(until=7)
    loaded = Recording.load(sim.recording.save(tmp_path / "run"))
    monkeypatch.setattr(Recording, "calls", None)
    for run in (sim.recording, loaded):
        assert run.requests.height == run.frame(Finished).height


def test_constant_columns_of_requests_are_not_marked_as_sorted():
    """The mark would change the last bits of a sum by group."""
    sim = Simulation(seed=1)
    Workload(sim, "web", poisson(10), Backend(sim, "db", service_time=0.01).request)
    sim.run(until=2)
    requests = sim.recording.requests
    assert not any(requests[name].flags["SORTED_ASC"] for name in ("kind", "operation", "client"))


def test_simulated_consumers_without_clients_handle_the_requests():
    sim = Simulation(seed=1)
    jobs = Queue(sim, "jobs")
    Consumer(sim, "worker", jobs, lambda message: sim.sleep(2))
    sim.process(jobs.publish("photo"))
    sim.run(until=5)
    assert rows(sim.recording.requests, "service", "duration") == [("worker", 2)]


@pytest.mark.parametrize(
    ("others", "expected"),
    [
        pytest.param([], ["consumer", "client"], id="only a worker"),
        pytest.param([("api", "server", None)], ["server"], id="a server"),
        pytest.param([("api", "server", 0)], ["consumer", "client"], id="a server that it calls"),
        pytest.param([("api", "producer", None)], ["producer"], id="a producer"),
        pytest.param([("api", "producer", 99)], [], id="a producer within a request"),
        pytest.param([("worker", "producer", None)], ["producer"], id="its own producer"),
        pytest.param([("worker", "producer", 0)], ["consumer", "client"], id="it passes work on"),
        pytest.param([("worker", "server", None)], ["client", "server"], id="it also serves"),
    ],
)
def test_imported_work_on_messages_is_no_request_if_anything_else_is(others, expected):
    spans = [("worker", "consumer", None), ("worker", "client", None), *others]
    schema = {"service": str, "kind": str, "parent": int}
    calls = pl.DataFrame(spans, schema, orient="row").with_columns(
        sequence=pl.int_range(pl.len()), event=pl.lit("foundation.request.finished")
    )
    assert requests_among(calls)["kind"].to_list() == expected
