"""A service that passes a failure on is not its origin, and one that fails by itself is."""

from contextlib import suppress

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import agents, analytics, lab, services
from tests.recording.work.journeys.models import consumed, fail_after, requesting

FROM_DB = ("db", "BackendError")


def broken(sim, seconds=2, name="db"):
    return fl.Backend(sim, name, service_time=seconds, concurrency=9, error_rate=1)


def run_of(sim, call, at=(0,)):
    requesting(sim, call, at=at)
    sim.run(until=100)
    return sim.recording


def roots_in(rows):
    return (
        rows.filter(pl.col("outcome") != "ok")
        .sort("start", "sequence")["root_service", "root_error"]
        .rows()
    )


def roots(run):
    """Return the roots of the requests, which must not depend on whether the calls are loaded."""
    before = roots_in(run.requests)
    assert roots_in(run.calls.filter(kind="client")) == before
    return before


@pytest.mark.parametrize(
    "make",
    [
        lambda sim: fl.Retry(sim, "own", attempt_timeout=1),
        lambda sim: fl.CircuitBreaker(sim, "own", call_timeout=1),
        lambda sim: fl.Timeout(sim, "own", 1),
        lambda sim: fl.NetworkLink(sim, "own", loss=1, detect_after=1),
        lambda sim: fl.RateLimiter(sim, "own", lambda: fl.TokenBucket(rate=1e-3, capacity=1)),
        lambda sim: fl.Bulkhead(sim, "own", max_concurrent=1),
    ],
    ids=["retry", "breaker", "timeout", "link", "rate", "bulkhead"],
)
def test_a_limit_is_the_origin_of_its_own_failures(make):
    sim = fl.Simulation()
    stages = fl.pipeline(make(sim), fl.Bulkhead(sim, "inner", max_concurrent=9))
    run = run_of(sim, lambda: stages.call(lambda: sim.sleep(2)), at=[0, 0])
    assert {service for service, _ in roots(run)} == {"own"}


def test_a_wait_that_a_timeout_cuts_short_is_its_origin():
    sim = fl.Simulation()
    stages = fl.pipeline(
        fl.Timeout(sim, "limit", 1),
        fl.Bulkhead(sim, "bulkhead", max_concurrent=1),
        fl.ConnectionManager(sim, "pool", size=1, min_idle=0, connect_time=5),
    )
    assert roots(run_of(sim, lambda: stages.call(lambda: 1))) == [("pool", "TimedOut")]


def test_a_balancer_and_an_operation_pass_on_the_failure_of_a_host():
    sim = fl.Simulation()
    balancer = fl.LoadBalancer(sim, "lb", [broken(sim)])
    run = run_of(sim, lambda: services.async_operation.start(sim, "export", balancer.request))
    assert roots(run) == [FROM_DB]


# -- Caches ----------------------------------------------------------------------------------------


def shared_load(at=(0, 1, 1), **options):
    sim = fl.Simulation()
    cache, db = fl.Cache(sim, "cache", ttl=9, **options), broken(sim)
    api = fl.Server(sim, "api", workers=9).endpoint(lambda _: cache.call(db.request), "get")
    return run_of(sim, api, at=at)


def test_a_shared_load_has_one_origin():
    assert roots(shared_load()) == [FROM_DB] * 3


def test_a_cached_error_has_the_origin_of_its_load():
    assert roots(shared_load(at=[0, 5], negative_ttl=9)) == [FROM_DB] * 2


def test_each_key_has_its_own_load():
    sim = fl.Simulation()
    cache, keys = fl.Cache(sim, "cache", ttl=9), list("abba")
    stores = {name: broken(sim, name=name) for name in "ab"}

    def read():
        key = keys.pop(0)
        return cache.call(stores[key].request, key=key)

    assert [name for name, _ in roots(run_of(sim, read, at=[0, 0, 1, 1.5]))] == list("abba")


def test_a_load_that_was_taken_over_is_the_origin_for_those_who_stayed():
    sim = fl.Simulation()
    cache, limit, db = fl.Cache(sim, "cache", ttl=9), fl.Timeout(sim, "limit", 9), broken(sim)
    patience = [1, 0.2, 9, 9]

    def read():
        return limit.call(lambda: cache.call(db.request), seconds=patience.pop(0))

    found = roots(run_of(sim, read, at=[0, 0.1, 0.2, 0.4]))
    assert found == [("db", "TimedOut"), ("cache", "TimedOut")] + [FROM_DB] * 2


def test_a_cache_that_crashes_is_the_origin_for_those_who_wait():
    sim = fl.Simulation()
    cache, db = fl.Cache(sim, "cache", ttl=9), broken(sim)
    sim.call_at(1.5, cache.kill)
    found = roots(run_of(sim, lambda: cache.call(db.request), at=[0, 1]))
    assert found == [FROM_DB, ("cache", "ServiceDown")]


def test_a_period_finds_a_load_that_began_before_it(tmp_path):
    shared_load().save(tmp_path / "run")
    for run in (shared_load(), lab.load(tmp_path / "run")):
        assert roots(run.between(0.2, 50).between(0.5, 9)) == [FROM_DB] * 2


@pytest.mark.parametrize("at", [(0, 1), (0, 5)], ids=["joined", "hit"])
def test_the_origin_is_unknown_in_a_saved_period_without_the_load(tmp_path, at):
    shared_load(at, negative_ttl=9).between(0.5, 9).save(tmp_path / "part")
    assert roots(lab.load(tmp_path / "part")) == [(None, "BackendError")]


@pytest.mark.parametrize("is_traced", [False, True])
def test_messages_that_share_a_load(is_traced):
    sim = fl.Simulation()
    cache, db = fl.Cache(sim, "cache", ttl=9), broken(sim)
    queues = [
        consumed(sim, name, lambda _: cache.call(db.request), max_deliveries=1) for name in "ab"
    ]

    def publish():
        for queue in queues:
            yield from queue.publish(1)

    requesting(sim, publish) if is_traced else sim.process(publish())
    sim.run(until=100)
    errors = sim.recording.errors.filter(pl.col("stream").is_in(["a", "b"]))
    assert errors["root_service"].to_list() == ["db", "db"]


# -- Custom services -------------------------------------------------------------------------------


class Batcher(fl.CustomService):
    """Writes all its jobs at once, and passes a failure to `react`."""

    def __init__(self, sim, write, react, *, in_worker=False):
        self.write, self.react, self.in_worker = write, react, in_worker
        super().__init__(sim, "batcher")

    def main(self):
        while True:
            jobs = yield from self.wait_for_jobs(2)
            yield from (
                [self.sim.process(self._flush(jobs))] if self.in_worker else self._flush(jobs)
            )

    def _flush(self, jobs):
        try:
            yield from self.write()
        except fl.ServiceError as error:
            yield from self.react(jobs, error) or ()
        for job in jobs:
            job.finish()


def pass_on(jobs, error):
    for job in jobs:
        job.fail(error)


def wrap(jobs, _):
    pass_on(jobs, fl.ServiceError("not written"))


def clean_up_first(jobs, error):
    yield 1
    pass_on(jobs, error)


def reject_one(jobs, error):
    jobs[0].fail(error)
    jobs[1].fail(fl.Rejected("invalid"))


def recover_and_fail_later(jobs, _):
    yield 1
    pass_on(jobs, fl.Rejected("invalid"))


def fail_another_job_later(jobs, error):
    jobs[0].fail(error)
    yield 1
    jobs[1].fail(fl.BackendError("corrupt"))


@pytest.mark.parametrize(
    ("react", "in_worker", "expected"),
    [
        (pass_on, False, ["db", "db"]),
        (pass_on, True, ["db", "db"]),
        (wrap, False, ["batcher", "batcher"]),
        (wrap, True, ["batcher", "batcher"]),
        (clean_up_first, False, ["db", "db"]),
        (reject_one, False, ["db", "batcher"]),
        (recover_and_fail_later, False, ["batcher", "batcher"]),
        (fail_another_job_later, False, ["db", "batcher"]),
    ],
)
def test_a_main_loop_whose_backend_fails(react, in_worker, expected):
    sim = fl.Simulation()
    batcher = Batcher(sim, broken(sim).request, react, in_worker=in_worker)
    run = run_of(sim, batcher.request, at=[0, 1])
    assert [service for service, _ in roots(run)] == expected
    assert [service for service, _ in roots(run.between(0.5, 9))] == expected[1:]


def test_a_job_that_is_rejected_right_after_an_ignored_failure():
    def reject_the_second(jobs, _):
        jobs[1].fail(fl.Rejected("stale"))

    sim = fl.Simulation()
    batcher = Batcher(sim, broken(sim).request, reject_the_second)
    assert roots(run_of(sim, batcher.request, at=[0, 1])) == [("batcher", "Rejected")]


def test_the_trace_continues_through_the_policies_of_a_main_loop():
    sim = fl.Simulation()
    db, retry, limit = broken(sim), fl.Retry(sim, "retry"), fl.Timeout(sim, "limit", 1)
    batcher = Batcher(sim, lambda: fl.pipeline(retry, limit).call(db.request), pass_on)
    assert roots(run_of(sim, batcher.request, at=[0, 1])) == [("db", "TimedOut")] * 2


def test_a_fault_of_the_custom_service_is_its_own_failure():
    sim = fl.Simulation()
    batcher = Batcher(sim, broken(sim).request, lambda *_: None)
    fl.inject(sim, batcher, fl.ErrorRate(rate=1))
    assert roots(run_of(sim, batcher.request, at=[0, 1])) == [("batcher", "BackendError")] * 2


def test_a_custom_service_that_shares_a_call_between_requests():
    class Loader(fl.CustomService):
        flight = None

        def request(self):
            self.flight = self.flight or sim.process(db.request())
            yield self.flight

    sim = fl.Simulation()
    db = broken(sim)
    assert roots(run_of(sim, Loader(sim, "loader").request, at=[0, 1])) == [FROM_DB] * 2


# -- Agents ----------------------------------------------------------------------------------------


@pytest.mark.parametrize(("is_relayed", "expected"), [(True, "db"), (False, "desk")])
def test_a_session_that_a_handler_fails(is_relayed, expected):
    sim = fl.Simulation()
    registry = agents.AgentRegistry(sim, network=agents.Network(sim, latency=1))
    db, spare = broken(sim), fl.Backend(sim, "spare", service_time=1)

    def handle(agent, message):
        with suppress(fl.BackendError):
            yield from db.request()
        if not is_relayed:
            yield from spare.request()
        message.session.fail("refused")

    desk, _ = registry.register("desk"), registry.register("clerk", behaviour=handle)

    def ask():
        session = agents.PeerSession(desk, "filing")
        desk.send("clerk", session=session)
        yield from session

    assert [service for service, _ in roots(run_of(sim, ask))] == [expected]


def test_a_vote_that_loses_its_voter_to_a_backend():
    sim = fl.Simulation()
    registry = agents.AgentRegistry(sim, network=agents.Network(sim, latency=1))
    registry.register("voter")
    db, retry = broken(sim), fl.Retry(sim, "retry")
    vote = agents.MajorityVote("Go?", ["yes"], ballot=lambda agent: retry.call(db.request))
    chair = agents.Coordinator(sim, registry)
    assert roots(run_of(sim, lambda: chair.coordinate(["voter"], vote, timeout=50).wait())) == [
        FROM_DB
    ]


# -- Readers ---------------------------------------------------------------------------------------


def explanation(run):
    return analytics.causes(run, run.requests["correlation_id"][-1])["detail"][-1]


def test_an_explanation_names_the_origin_of_a_shared_load():
    assert "'db'" in explanation(shared_load(at=[0, 1]))


def test_an_explanation_does_not_blame_a_wrapper():
    sim = fl.Simulation()
    relay = fl.Bulkhead(sim, "relay", max_concurrent=1)
    text = explanation(run_of(sim, lambda: relay.call(lambda: fail_after(sim, 1))))
    assert "relay" not in text.split(". ")[0]


def test_a_main_loop_has_no_own_errors_if_its_backend_fails():
    sim = fl.Simulation()
    run = run_of(sim, Batcher(sim, broken(sim).request, pass_on).request, at=[0, 1])
    series = analytics.time_series(run, window=10).filter(subject="batcher")
    assert series.filter(measure="errors")["value"].max() == 1
    assert series.filter(measure="own errors")["value"].max() == 0
