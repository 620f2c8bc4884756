"""A failed request names the call in which its failure began."""

from collections import Counter

import polars as pl
import pytest

from foundation_lab import (
    Backend,
    CircuitBreaker,
    Fallback,
    Outage,
    Recording,
    Retry,
    Server,
    ServiceError,
    Simulation,
    Workload,
    analytics,
    formats,
    inject,
    lab,
    poisson,
)
from tests.analytics import kinds
from tests.formats.samples import attributes, of_service, parent, span, write_lines

ROOT = ["root_error", "root_service"]


def run_of(wrap, *, seconds=0.01):
    """Return a run in which a server calls a backend that is down from 2 s to 4 s."""
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=50, service_time=seconds)
    call_db, api = wrap(sim, db.request), Server(sim, "api", workers=50)

    @api.endpoint
    def page(call):
        yield from call_db()

    Workload(sim, "web", poisson(rate=10), api.request)
    inject(sim, db, Outage(start=2, duration=2))
    sim.run(until=6)
    return sim.recording


def guarded(sim, call):
    retry = Retry(sim, "retry", max_attempts=2)
    breaker = CircuitBreaker(sim, "breaker", failure_threshold=4, reset_timeout=0.5)
    return lambda: retry.call(lambda: breaker.call(call))


def roots_of_failures(run):
    return Counter(run.requests.remove(outcome="ok").select(ROOT).rows())


@pytest.mark.parametrize("has_loaded_calls", [False, True])
def test_root_error_is_that_of_the_last_attempt_and_not_that_of_the_server(has_loaded_calls):
    run = run_of(guarded)
    if has_loaded_calls:
        assert len(run.calls)
    last_errors = Counter(run.frame("retry.exhausted")["final_error"])

    assert len(last_errors) == 2
    assert roots_of_failures(run) == {
        (error, "breaker" if error == "CircuitOpen" else "db"): count
        for error, count in last_errors.items()
    }
    assert "CircuitOpen" not in run.requests["error"]
    assert run.requests.filter(outcome="ok").select(ROOT).unique().rows() == [(None, None)]
    assert run.work().equals(run.requests)


def test_failure_that_the_server_survived_is_not_the_root_of_a_later_one():
    def with_own_error(sim, call):
        fallback = Fallback(sim, "stale", value="old")
        other = Backend(sim, "other", concurrency=50, service_time=0.01)

        def call_both():
            yield from fallback.call(call)
            yield from other.request()
            raise ServiceError("out of stock")

        return call_both

    assert {service for _, service in roots_of_failures(run_of(with_own_error))} == {"api"}


def test_line_of_a_log_is_its_own_root():
    lines = pl.DataFrame(
        {"time": [1, 2], "duration_ms": 5, "service": "shop", "status": [200, 503]}
    )

    requests = formats.read_calls(lines).requests

    assert requests.select(ROOT).rows() == [(None, None), (requests["error"][1], "shop")]


def test_failed_call_of_an_untraced_peer_has_its_root_there(tmp_path):
    failed, peer = {"status": {"code": 2}}, attributes({"peer.service": "bank"})
    spans = [
        span(1, 0, 50, kind=2, **failed),
        span(2, 10, 49, kind=3, attributes=peer, **parent(1), **failed),
    ]
    file = write_lines(tmp_path / "t.jsonl", {"resourceSpans": [of_service("shop", spans=spans)]})

    assert formats.read(file).requests["root_service"].to_list() == ["bank"]


def test_roots_do_not_explain_a_change_of_the_error_rate():
    calm, broken = run_of(guarded).requests.filter(outcome="ok"), run_of(guarded).requests

    assert "root_" not in str(lab.compare(calm, broken))


@pytest.mark.parametrize("source", ["simulated", "traces", "log", "no failures"])
def test_requests_and_calls_can_be_concatenated(source, tmp_path):
    makers = {"traces": kinds.traces, "log": kinds.access_log, "no failures": kinds.nested}
    whole = makers[source]() if source in makers else run_of(guarded)
    for run in (whole, Recording.load(whole.save(tmp_path / "run")), whole.between(1, 5)):
        parts = [run.lazy_calls().collect(), run.requests, run.calls, analytics.requests(run)]
        assert pl.concat(parts).height == 2 * (run.requests.height + run.calls.height) > 0
        assert parts[0].equals(run.calls)
        assert run.with_attributes().equals(run.with_attributes(run.requests))


def test_simulated_calls_have_the_root_errors_of_their_requests():
    run = run_of(guarded)
    assert run.requests.equals(run.calls.filter(kind="client"))
    of_server = run.calls.filter(service="api").remove(outcome="ok")
    assert Counter(of_server.select(ROOT).rows()) == roots_of_failures(run)
