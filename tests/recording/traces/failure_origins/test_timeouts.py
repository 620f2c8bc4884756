"""A timeout originates in the innermost call that it interrupted."""

from contextlib import suppress

import pytest

import foundation_lab as fl
from foundation_lab import analytics, formats, lab
from foundation_lab.services import async_operation
from tests.formats.samples import of_service, parent, span, write_lines

ROOT = ["root_error", "root_service"]


def run_of(build, until=30):
    """Return a run with two requests, which make the call that `build` returns."""
    sim = fl.Simulation(seed=1)
    fl.Workload(sim, "web", fl.timestamps([0, 0.25]), build(sim))
    sim.run(until=until)
    return sim.recording


def slow(sim, name="db", **options):
    return fl.Backend(sim, name, service_time=5, **options).request


def limited(sim, call, name="limit", seconds=1, **options):
    limit = fl.Timeout(sim, name, seconds, **options)
    return lambda: limit.call(call)


def retried(sim, call, pause=0, **options):
    retry = fl.Retry(sim, "retry", max_attempts=2, backoff=fl.fixed_backoff(pause), **options)
    return lambda: retry.call(call)


def through(policy, call):
    return lambda: policy.call(call)


def served(sim, call, before=0.1, **options):
    def page(request):
        yield from request.work(before)
        yield from call()

    return fl.Server(sim, "api", workers=4, **options).endpoint(page)


def in_turn(*calls):
    def call_all():
        for call in calls:
            yield from call()

    return call_all


def in_parallel(sim, *calls):
    return lambda: sim.all_of([sim.process(call()) for call in calls])


def with_deadline(sim, call):
    def call_in_time():
        with sim.deadline(1):
            yield from call()

    return call_in_time


def abandoning(sim, call):
    def give_up_early():
        with suppress(fl.TimedOut), sim.deadline(0.2):
            yield from call()

    return give_up_early


def in_background(sim, call):
    def start():
        async_operation.start(sim, "upload", call)
        yield 0

    return start


def sleep():
    yield 5


def quick(sim):
    return fl.Backend(sim, "quick", service_time=0.1).request


def bulkhead(sim, call):
    return through(fl.Bulkhead(sim, "bulkhead", max_concurrent=5), call)


def occupied(sim, limiter):
    """Return a call that has to wait for the limiter's only slot."""
    sim.process(limiter.call(lambda: sim.sleep(20)))
    return through(limiter, quick(sim))


def full_bulkhead(sim):
    return occupied(sim, fl.Bulkhead(sim, "full", max_concurrent=1, max_wait=None))


def full_adaptive_limiter(sim):
    return occupied(sim, fl.AdaptiveLimiter(sim, "full", lambda: fl.VegasLimit(1), max_wait=None))


def link(sim, call, latency):
    return through(fl.NetworkLink(sim, "link", latency=latency), call)


ORIGINS = {
    "timeout": ("db", lambda sim: limited(sim, slow(sim))),
    "attempt": ("db", lambda sim: retried(sim, slow(sim), attempt_timeout=1)),
    "breaker": ("db", lambda sim: through(fl.CircuitBreaker(sim, "b", call_timeout=1), slow(sim))),
    "deadline": ("db", lambda sim: with_deadline(sim, slow(sim))),
    "deadline in a policy": ("db", lambda sim: bulkhead(sim, with_deadline(sim, slow(sim)))),
    "deadline around a link": ("db", lambda sim: with_deadline(sim, link(sim, slow(sim), 0.1))),
    "policies": ("db", lambda sim: limited(sim, bulkhead(sim, link(sim, slow(sim), 0.1)))),
    "first branch to time out": (
        "db",
        lambda sim: bulkhead(sim, in_parallel(sim, limited(sim, slow(sim)), slow(sim, "other"))),
    ),
    "second call": ("db", lambda sim: limited(sim, in_turn(quick(sim), slow(sim)))),
    "after a cancelled call": (
        "db",
        lambda sim: limited(sim, in_turn(abandoning(sim, slow(sim, "other")), slow(sim))),
    ),
    "beside a task": (
        "db",
        lambda sim: limited(sim, in_turn(in_background(sim, slow(sim, "other")), slow(sim))),
    ),
    "slower branch": ("db", lambda sim: limited(sim, in_parallel(sim, quick(sim), slow(sim)))),
    "nested": ("db", lambda sim: limited(sim, limited(sim, slow(sim), "inner", 3))),
    "behind a server": ("db", lambda sim: limited(sim, served(sim, bulkhead(sim, slow(sim))))),
    "served": ("db", lambda sim: limited(sim, slow(sim, abandoned="served"))),
    "served in vain": ("db", lambda sim: limited(sim, slow(sim, abandoned="served", error_rate=1))),
    "served at the limit": (
        "db",
        lambda sim: limited(sim, fl.Backend(sim, "db", service_time=1, abandoned="served").request),
    ),
    "served attempts": (
        "db",
        lambda sim: retried(sim, slow(sim, abandoned="served"), attempt_timeout=1),
    ),
    "ghost": ("db", lambda sim: limited(sim, bulkhead(sim, slow(sim)), unfinished_work="ghost")),
    "ghost server": ("db", lambda sim: limited(sim, served(sim, slow(sim), abandoned="served"))),
    "ghost that moves on": (
        "db",
        lambda sim: limited(
            sim,
            served(
                sim,
                in_turn(fl.Backend(sim, "db", service_time=1.1).request, slow(sim, "next")),
                abandoned="served",
            ),
        ),
    ),
    "own work": ("api", lambda sim: limited(sim, served(sim, slow(sim), 2))),
    "own work of a ghost": (
        "api",
        lambda sim: limited(sim, served(sim, slow(sim), 2, abandoned="served")),
    ),
    "policy in a server": ("api", lambda sim: limited(sim, served(sim, retried(sim, sleep)))),
    "in transit": ("link", lambda sim: limited(sim, link(sim, slow(sim), 3))),
    "wait for a bulkhead": ("full", lambda sim: limited(sim, full_bulkhead(sim))),
    "wait for an adaptive limit": ("full", lambda sim: limited(sim, full_adaptive_limiter(sim))),
    "wait in a server": ("full", lambda sim: limited(sim, served(sim, full_bulkhead(sim)))),
    "wait in an attempt": ("full", lambda sim: retried(sim, full_bulkhead(sim), attempt_timeout=1)),
    "after a cancelled wait": (
        "db",
        lambda sim: limited(sim, in_turn(abandoning(sim, full_bulkhead(sim)), slow(sim))),
    ),
    "no call": ("limit", lambda sim: limited(sim, in_turn(quick(sim), sleep))),
    "only a policy": ("limit", lambda sim: limited(sim, bulkhead(sim, sleep))),
    "backoff": ("limit", lambda sim: limited(sim, retried(sim, slow(sim), 9, attempt_timeout=0.5))),
    "several": ("limit", lambda sim: limited(sim, in_parallel(sim, slow(sim), slow(sim, "b")))),
    "hedged": (
        "limit",
        lambda sim: limited(sim, through(fl.Hedge(sim, "hedge", delay=0.5), slow(sim))),
    ),
}


@pytest.mark.parametrize("until", [3, 30], ids=["abandoned calls still run", "all have ended"])
@pytest.mark.parametrize("case", ORIGINS)
def test_origin_of_a_timeout(case, until):
    service, build = ORIGINS[case]
    expected = [("TimedOut", service)] * 2

    run = run_of(build, until)

    assert run.requests.select(ROOT).rows() == expected
    assert run.calls.filter(kind="client").select(ROOT).rows() == expected
    details = analytics.causes(run, run.requests["correlation_id"][0])["detail"]
    assert details.str.contains(f"while waiting for .*{service}").any() == (service != "limit")


def test_a_period_and_a_saved_run_have_the_origins_of_the_whole_run(tmp_path):
    run = run_of(ORIGINS["served"][1], until=7)

    for each in (run.between(0, 2), fl.Recording.load(run.save(tmp_path / "run"))):
        assert each.errors["root_service", "count"].rows() == [("db", 2)]


def test_correlations_trace_a_retry_storm_to_the_backend_that_never_catches_up():
    sim = fl.Simulation(seed=1)
    db = fl.Backend(sim, "db", service_time=0.1, abandoned="served")
    fl.Workload(sim, "web", fl.poisson(8), retried(sim, db.request, attempt_timeout=1))
    fl.inject(sim, db, fl.Pause(start=10, duration=5))
    sim.run(until=40)

    traced = lab.correlations(sim.recording).frame.drop_nulls("failures").remove(failures=0)

    assert db.ghosts > 100
    assert traced["related"].unique().to_list() == ["db"]


@pytest.mark.parametrize(
    ("ends", "expected"), [([150], "db"), ([50], "shop"), ([150, 160], "shop"), ([50, 150], "db")]
)
def test_a_span_that_outlasts_a_timeout_is_its_origin(tmp_path, ends, expected):
    timed_out = span(1, 0, 100, kind=2, status={"code": 2, "message": "deadline exceeded"})
    timed_out["attributes"] = [{"key": "rpc.grpc.status_code", "value": {"intValue": "4"}}]
    inner = [span(2 + place, 10, end, kind=2, **parent(1)) for place, end in enumerate(ends)]
    services = [of_service("shop", spans=[timed_out]), of_service("db", spans=inner)]

    run = formats.read(write_lines(tmp_path / "t.jsonl", {"resourceSpans": services}))

    assert run.requests["outcome", "root_service"].rows() == [("timeout", expected)]


def test_a_span_that_is_cancelled_just_before_a_timeout_is_its_origin(tmp_path):
    def with_status(code):
        status = {"key": "rpc.grpc.status_code", "value": {"intValue": str(code)}}
        return {"kind": 2, "status": {"code": 2}, "attributes": [status]}

    services = [
        of_service("shop", spans=[span(1, 0, 100, **with_status(4))]),
        of_service("db", spans=[span(2, 10, 99, **parent(1), **with_status(1))]),
    ]

    run = formats.read(write_lines(tmp_path / "t.jsonl", {"resourceSpans": services}))

    assert run.calls["outcome"].to_list() == ["cancelled", "timeout"]
    assert run.requests["root_service"].to_list() == ["db"]
