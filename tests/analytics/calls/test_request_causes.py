"""`causes` says why a request ended as it did, and blames nothing that it got over."""

from contextlib import suppress

import polars as pl
import pytest

from foundation_lab import (
    Backend,
    CapacityLoss,
    CircuitBreaker,
    ErrorRate,
    Hang,
    LoadShedder,
    NetworkLink,
    Retry,
    Simulation,
    Timeout,
    Window,
    analytics,
    fixed_backoff,
    formats,
    inject,
    request,
)
from foundation_lab.errors import BackendError, Rejected, ServiceError, UnknownName
from tests.analytics import kinds
from tests.captions import caption_of
from tests.formats.span_writers import Spans


@pytest.fixture
def world():
    return Simulation(seed=1)


def broken(sim, name, fault=None):
    backend = Backend(sim, name, service_time=1)
    inject(sim, backend, fault or ErrorRate(rate=1), when=Window(start=0, duration=100))
    return backend


def why(sim, action, requests=1, pause=0):
    """Return the explanation of the last of some requests, of which the first begins at 1 s."""

    def send(delay):
        yield delay
        with suppress(ServiceError):
            yield from request(sim, "web", action)

    for number in range(requests):
        sim.process(send(1 + number * pause))
    sim.run(until=50)
    run = sim.recording
    found = analytics.causes(run, run.frame("request.started")["correlation_id"][-1])
    assert caption_of(found) == found["detail"][-1]
    return found["detail"][-1]


def test_a_failure_is_followed_through_a_retry_to_its_fault(world):
    db, retry = broken(world, "db"), Retry(world, "again", max_attempts=3, backoff=fixed_backoff(1))
    broken(world, "unused")
    assert why(world, lambda: retry.call(db.request)) == (
        "The request of web failed with BackendError at 6 s, 5 s after it began, because the "
        "backend 'db' failed. That was attempt 3 of 'again'. Also failed: 2 calls of the backend "
        "'db' (error). The request was struck by the fault error_rate of db."
    )


def test_a_rejection_says_why_the_breaker_was_open(world):
    db, breaker = broken(world, "db"), CircuitBreaker(world, "guard", failure_threshold=2)
    broken(world, "unused")
    text = why(world, lambda: breaker.call(db.request), requests=3, pause=2)
    assert "because the circuit breaker 'guard' rejected the call" in text
    assert "opened at 4 s (2 failures in a row), on a request that was struck by" in text
    assert text.endswith("perhaps related: the fault error_rate of db (from 0 s).")


def test_a_timeout_names_what_it_waited_for_and_where_the_time_went(world):
    cache, limit = broken(world, "cache"), Timeout(world, "limit", 7.5)
    db = Backend(world, "db", concurrency=1, service_time=3)
    mail = Backend(world, "mail", service_time=1)

    def page():
        with suppress(BackendError):
            yield from cache.request()
        yield from db.request()
        yield from mail.request()

    text = why(world, lambda: limit.call(page), requests=2)
    assert "'limit' timed out after 7.5 s while waiting for the backend 'mail'" in text
    assert "was spent in the backend 'db', where a call waited" in text


def test_a_timeout_in_a_backoff_is_not_blamed_on_the_failed_attempt(world):
    db, limit = broken(world, "db"), Timeout(world, "limit", 4)
    retry = Retry(world, "again", max_attempts=2, backoff=fixed_backoff(9))
    text = why(world, lambda: limit.call(lambda: retry.call(db.request)))
    assert "because the timeout 'limit' timed out after 4 s." in text
    assert "3 s, was spent between calls" in text


@pytest.mark.parametrize(
    ("goes_on", "error", "expected"),
    [
        (True, BackendError, "none of its recorded calls explains that"),
        (False, BackendError, ", after the backend 'cache' failed"),
        (True, None, "succeeded"),
    ],
)
def test_a_handled_failure_is_not_called_the_cause(world, goes_on, error, expected):
    cache, db = broken(world, "cache"), Backend(world, "db", service_time=1)

    def page():
        with suppress(BackendError):
            yield from cache.request()
        yield 1
        if goes_on:
            yield from db.request()
        if error:
            raise error

    text = why(world, page)
    assert expected in text
    assert "because" not in text


def test_an_error_of_the_callers_own_only_comes_after_an_inner_one(world):
    cache, breaker = broken(world, "cache"), CircuitBreaker(world, "guard")

    def page():
        with suppress(BackendError):
            yield from breaker.call(cache.request)
        raise Rejected

    assert ", after the backend 'cache' failed" in why(world, page)


@pytest.mark.parametrize(
    ("wrapper", "options"), [(NetworkLink, {"latency": 0.1}), (LoadShedder, {"max_concurrent": 2})]
)
def test_a_wrapper_that_passes_a_timeout_on_is_not_blamed(world, wrapper, options):
    outer, limit = wrapper(world, "outer", **options), Timeout(world, "limit", 1)
    db = Backend(world, "db", service_time=2)
    text = why(world, lambda: outer.call(lambda: limit.call(db.request)))
    assert "because the timeout 'limit' timed out after 1 s while waiting for the backend" in text


def test_an_open_request_names_the_fault_that_holds_it(world):
    text = why(world, broken(world, "db", Hang()).request)
    assert "still open at the end, after 49 s" in text
    assert "struck by the fault hang of db" in text


def test_a_fault_that_strikes_no_request_is_named_only_while_it_lasts(world):
    db = Backend(world, "db", concurrency=4, service_time=1)
    for start in (0, 1.5, 9):
        inject(world, db, CapacityLoss(share=0.5), when=Window(start=start, duration=0.75))
    text = why(world, db.request)
    assert text.split("perhaps related: ")[1:] == ["the fault capacity_loss of db (from 1.5 s)."]


@pytest.mark.parametrize("kind", ["nested", "traces", "broker", "agents"])
def test_the_id_of_any_row_of_the_requests_is_explained(kind):
    run = kinds.KINDS[kind]()
    caption = caption_of(analytics.causes(run, run.requests["correlation_id"][-1]))
    assert caption.startswith("The vote" if kind == "agents" else "The request")
    with pytest.raises(UnknownName, match=r"correlation_id from recording\.requests"):
        analytics.causes(run, "nothing")


def test_a_request_without_an_id_or_a_status_is_not_called_a_success():
    run = formats.read_calls(pl.DataFrame({"time": [1, 2], "duration": 0.5}), unit="s")
    found = analytics.causes(run, run.requests["sequence"][0])
    assert "ended without a known failure" in caption_of(found)


def test_a_second_attempt_is_named_and_a_first_is_not(world):
    once, twice = (Retry(world, f"r{n}", max_attempts=n, backoff=fixed_backoff(1)) for n in (1, 2))
    db = broken(world, "db")
    assert "was attempt 2 of 'r2'." in why(world, lambda: twice.call(lambda: once.call(db.request)))


def test_a_success_names_the_failures_within_it_and_its_longest_step(world):
    cache, db = broken(world, "cache"), Backend(world, "db", service_time=2)

    def page():
        with suppress(BackendError):
            yield from cache.request()
        yield from db.request()

    text = why(world, page)
    assert "Failed within it: 1 call" in text
    assert "2 s, was spent in the backend 'db'." in text


def test_a_request_without_calls_has_no_longest_step(world):
    assert "largest part" not in why(world, lambda: world.sleep(1))


def test_a_rejection_has_its_reason(world):
    door = LoadShedder(world, "door", max_concurrent=1, max_waiting=0)
    assert "(reason: full)" in why(world, lambda: door.call(lambda: world.sleep(1)), requests=2)


def test_an_open_request_is_told_apart_from_the_other_open_ones(world):
    assert "begun at 3 s" in why(world, lambda: world.sleep(99), requests=2, pause=2)


def test_the_opening_is_the_last_one_of_the_breaker_that_rejected(world):
    db = broken(world, "db")
    own, other = (
        CircuitBreaker(world, name, failure_threshold=1, reset_timeout=5) for name in "ab"
    )
    breakers = iter([own, other, own, own, own, other, own])
    text = why(world, lambda: next(breakers).call(db.request), requests=7, pause=1.75)
    assert "had opened at 9 s" in text


def test_a_trace_names_the_operation_that_failed_last(tmp_path):
    spans = Spans()
    page = spans.add("shop", "GET /", "server", (0, 3), failed=True)
    spans.add("db", "SELECT", "server", (1, 3), page, failed=True, tags={"reason": "private"})
    spans.add("cache", "GET", "server", (1, 2), page, failed=True)
    run = spans.read(tmp_path)
    text = caption_of(analytics.causes(run, run.requests["correlation_id"][0]))
    assert "request to shop" in text
    assert "because db (SELECT) failed" in text
    assert "private" not in text


def test_of_the_requests_with_one_id_the_failed_one_is_explained():
    rows = pl.DataFrame(
        {
            "time": [5, 6, 7],
            "duration": [1, 2, 3],
            "outcome": ["error", "ok", "error"],
            "correlation_id": list("aab"),
        }
    )
    run = formats.read_calls(rows, unit="s")
    assert "1 s after it began" in caption_of(analytics.causes(run, "a"))


def test_the_wait_is_that_of_the_longest_call_of_the_request_itself(world):
    db = Backend(world, "db", service_time=1, concurrency=1)
    world.process(db.request(size=4))

    def page():
        yield from db.request()
        yield from db.request()

    assert "a call waited 3 s for its turn." in why(world, page)


def test_a_timeout_names_none_of_several_calls_in_flight(world):
    limit = Timeout(world, "limit", 1)
    near, far = Backend(world, "near", service_time=2), Backend(world, "far", service_time=3)
    text = why(
        world,
        lambda: limit.call(lambda: world.process(near.request()) & world.process(far.request())),
    )
    assert "while waiting for" not in text


def test_an_abandoned_call_may_wait_for_longer_than_its_request_lasted(world):
    limit, db = Timeout(world, "limit", 1), Backend(world, "db", service_time=4, abandoned="served")
    world.process(db.request())
    assert "waited 3 s for its turn, longer than" in why(world, lambda: limit.call(db.request))


def test_an_open_request_ends_with_its_own_last_event(world):
    for _ in range(2):
        world.process(request(world, "web", lambda: world.sleep(99)))
    world.run(until=1)
    first = world.recording.frame("request.started").row(0, named=True)
    found = analytics.causes(world.recording, first["correlation_id"])
    assert found["sequence"].max() == first["sequence"]
