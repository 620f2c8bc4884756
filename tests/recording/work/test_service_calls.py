"""Statistics by service agree with a stopwatch around each kind of service."""

from contextlib import suppress
from functools import partial

import numpy as np
import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import Backend, Simulation, Window, Workload, analytics, inject, lab, poisson
from foundation_lab.errors import ServiceError
from foundation_lab.recording.work.service_calls import service_calls
from foundation_lab.services import async_operation
from tests.services.wrappers import WRAPPERS

GATES = ("pool", "resource manager")


def backend(sim, name="db", **options):
    return Backend(sim, name, service_time=fl.exponential(0.8), error_rate=0.3, **options)


def stopwatch(sim, call, parallel=2):
    """Return the duration and the success of each call; a request makes several at once."""
    watched = []

    def timed():
        start, is_ok = sim.now, False
        with suppress(ServiceError):
            yield from call()
            is_ok = True
        watched.append((sim.now - start, is_ok))

    def request():
        yield sim.all_of([sim.process(timed()) for _ in range(parallel)])

    Workload(sim, "web", poisson(0.5), request)
    sim.run(until=60)
    return watched


def row_of(sim, name="it"):
    rows = lab.percentiles(sim.recording, by="service").frame
    assert "web" not in rows["service"]
    return rows.filter(service=name).row(0, named=True)


def assert_agrees(sim, watched):
    row, latencies = row_of(sim), [took for took, is_ok in watched if is_ok]
    assert row["count"] == len(watched) > 20
    assert row["error_rate"] == pytest.approx(1 - len(latencies) / len(watched))
    assert [row["p50"], row["p99"]] == pytest.approx(np.quantile(latencies, [0.5, 0.99]))


def refusals(sim):
    series = analytics.time_series(sim.recording, window=10)
    return series.filter(series="refusals of it")["count"].sum()


@pytest.mark.parametrize(
    "kind",
    [kind for kind in WRAPPERS if not kind.startswith((*GATES, "client", "fallback", "outlier"))],
)
def test_wrappers(kind):
    sim = Simulation(seed=1)
    wrapper, db = WRAPPERS[kind](sim, "it"), backend(sim, concurrency=9)
    watched = stopwatch(sim, lambda: wrapper.call(db.request))
    assert_agrees(sim, watched)
    run = sim.recording
    assert refusals(sim) == len(run.calls.filter(service="it", outcome="rejected"))
    table = lab.percentiles(run, by="service").frame
    assert table.filter(service="it")["count"].sum() == len(watched)


@pytest.mark.parametrize("kind", [kind for kind in WRAPPERS if kind.startswith(GATES)])
def test_gates_are_timed_until_they_let_a_call_through(kind):
    sim = Simulation(seed=1)
    gate, watched = WRAPPERS[kind](sim, "it"), []
    if kind == "pool":
        inject(sim, gate, fl.Latency(delay=0.3), when=Window(start=10, duration=20))

    def call():
        start = sim.now

        def work():
            watched.append((sim.now - start, True))
            yield 0.9

        try:
            yield from gate.call(work)
        except ServiceError:
            watched.append((sim.now - start, False))

    stopwatch(sim, call)
    assert_agrees(sim, watched)
    assert refusals(sim) == sum(not is_ok for _, is_ok in watched)


@pytest.mark.parametrize(
    "fault",
    [fl.Latency(delay=0.3), fl.LostRequest(probability=0.5), fl.LostResponse(probability=0.5)],
)
def test_a_network_fault_is_part_of_the_call(fault):
    sim = Simulation(seed=1)
    db, limit = backend(sim, "it", concurrency=9), fl.Timeout(sim, "limit", 9)
    inject(sim, db, fault, when=Window(start=10, duration=20))
    assert_agrees(sim, stopwatch(sim, lambda: limit.call(db.request)))


def server(sim):
    api, db = fl.Server(sim, "it", workers=2), backend(sim)
    api.endpoint(lambda _request: db.request(), "get")
    return partial(api.request, "get")


def balancer(sim):
    hosts = [backend(sim, name, concurrency=2) for name in "ab"]
    return fl.LoadBalancer(sim, "it", hosts, algorithm="random").request


def queue(sim, overflow="reject"):
    jobs = fl.Queue(sim, "it", capacity=2, overflow=overflow, max_deliveries=2)
    db = backend(sim)
    fl.Consumer(sim, "worker", jobs, lambda _message: db.request())
    return partial(jobs.publish, "x")


def operation(sim):
    db = backend(sim, concurrency=2)

    def call():
        yield async_operation.start(sim, "it", db.request)

    return call


class Gateway(fl.CustomService):
    def call(self, fn):
        yield from self.work(0.2)
        yield from fn()


class Batcher(fl.CustomService):
    def main(self):
        while True:
            batch = yield from self.wait_for_jobs()
            yield from self.work(0.7)
            for job in batch:
                job.finish()


SERVICES = {
    "backend": lambda sim: backend(sim, "it").request,
    "server": server,
    "queue": queue,
    "blocking queue": partial(queue, overflow="block"),
    "event loop": lambda sim: (
        fl.EventLoop(sim, "it", steps=[fl.Cpu(0.3), fl.Io(1)], max_in_flight=3).request
    ),
    "custom": lambda sim: partial(Gateway(sim, "it").call, backend(sim).request),
    "custom loop": lambda sim: Batcher(sim, "it").request,
}


@pytest.mark.parametrize(
    "build", [*SERVICES.values(), balancer, operation], ids=[*SERVICES, "balancer", "operation"]
)
def test_services(build):
    sim = Simulation(seed=1)
    assert_agrees(sim, stopwatch(sim, build(sim)))


@pytest.mark.parametrize(
    ("kind", "fault"),
    [
        *((kind, fl.Crash()) for kind in SERVICES),
        ("event loop", fl.ErrorRate(rate=0.5)),
        ("custom", fl.Latency(delay=0.3)),
        ("custom", fl.LostResponse(probability=0.5)),
        ("custom loop", fl.LostRequest(probability=0.5)),
    ],
)
def test_services_with_faults_and_impatient_callers(kind, fault):
    sim = Simulation(seed=1)
    call, limit = SERVICES[kind](sim), fl.Timeout(sim, "limit", 1.55)
    inject(sim, getattr(call, "func", call).__self__, fault, when=Window(start=10, duration=20))
    assert_agrees(sim, stopwatch(sim, lambda: limit.call(call)))


@pytest.mark.parametrize("source", ["value", "call"])
def test_a_fallback_has_only_what_its_events_state(source):
    sim = Simulation(seed=1)
    fallback, db = fl.Fallback(sim, "it", **{source: lambda *_: sim.sleep(0)}), backend(sim)
    watched, row = stopwatch(sim, lambda: fallback.call(db.request)), row_of(sim)
    assert (row["count"], row["p50"]) == (len(watched), None)
    assert row["error_rate"] == (0 if source == "value" else None)


def test_a_client_rate_limiter_has_all_its_permits():
    sim = Simulation(seed=1)
    own, quota = fl.ClientRateLimiter(sim, "it"), WRAPPERS["limiter"](sim, "quota")
    stopwatch(sim, lambda: own.call(lambda: quota.call(lambda: sim.sleep(0.1))))
    waits = sim.recording.frame("client_rate.permitted")["wait"]
    assert (row_of(sim)["count"], row_of(sim)["p50"]) == pytest.approx((len(waits), waits.median()))


def test_a_retry_within_itself():
    sim = Simulation()
    retry, db = WRAPPERS["retry"](sim, "it"), Backend(sim, "db", service_time=1, error_rate=1)

    def call():
        with suppress(ServiceError):
            yield from retry.call(lambda: retry.call(db.request))

    sim.run(sim.process(call()))
    calls = service_calls(sim.recording).filter(service="it")
    assert calls.select("start", "duration").rows() == [(0, 2.5), (3, 2.5), (0, 5.5)]


def test_a_retry_in_its_backoff_is_in_flight():
    sim = Simulation()
    retry, db = WRAPPERS["retry"](sim, "it"), Backend(sim, "db", service_time=1, error_rate=1)
    sim.process(retry.call(db.request))
    sim.run(until=1.25)
    assert service_calls(sim.recording)["service"].to_list() == ["db"]


def test_a_pool_that_rarely_delays_has_all_its_checkouts():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=8, service_time=0.01)
    pool = fl.ConnectionManager(sim, "it", size=2, checkout_timeout=1)
    inject(sim, db, fl.SlowDown(factor=500), when=Window(start=20, duration=10))
    watched = stopwatch(sim, lambda: pool.call(db.request))
    run, errors = sim.recording, np.mean([not is_ok for _, is_ok in watched])
    assert 0 < len(run.calls.filter(service="it")) < len(watched) / 2
    table = lab.percentiles(run, by="service").frame.filter(service="it")
    assert table.select("count", "p50").row(0) == (len(watched), 0)
    arrow = analytics.service_map(run).filter(service="connection:it")
    assert arrow.select("count", "errors").row(0) == pytest.approx((len(watched), errors))


def test_a_timeout_under_a_lock_is_no_refusal():
    sim = Simulation(seed=1)
    lock = fl.Bulkhead(sim, "it", max_concurrent=1, max_wait=None)

    def work():
        yield 0.1
        raise TimeoutError

    Workload(sim, "web", poisson(1), lambda: lock.call(work))
    sim.run(until=20)
    assert set(sim.recording.calls["outcome"]) == {"timeout"}
    assert refusals(sim) == 0


def test_the_calls_of_a_consumer_in_flight_are_no_requests_on_the_map():
    sim = Simulation(seed=1)
    jobs, ocr = fl.Queue(sim, "jobs"), Backend(sim, "ocr", service_time=0.01)

    def handle(_message):
        yield from ocr.request()
        yield 3

    fl.Consumer(sim, "worker", jobs, handle)
    Workload(sim, "web", poisson(1), lambda: jobs.publish("x"))
    sim.run(until=20)
    assert sim.recording.calls.filter(service="ocr")["parent"].null_count() == 1
    pairs = analytics.service_map(sim.recording)
    assert pairs.filter(pl.col("caller").is_null())["service"].to_list() == ["client:web"]
