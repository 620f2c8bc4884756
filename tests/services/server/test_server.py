"""`Server`: workers, failures, cancellation and faults."""

from functools import partial

import pytest

import foundation_lab as fl
from foundation_lab import Server, faults


def working(sim, name, *seconds, then=None, **options):
    """Return a server whose only endpoint works, and then makes a call."""
    server = Server(sim, name, **options)

    @server.endpoint
    def get(call):
        for each in seconds:
            yield from call.work(each)
        if then is not None:
            yield from then()

    return server


def send(sim, *calls):
    for call in calls:
        sim.process(fl.request(sim, "web", call))
    sim.run()


def ended(sim, name, *columns):
    return sim.recording.frame(Server.Finished).filter(service_id=name).select(columns).rows()


@pytest.mark.parametrize(
    ("asynchronous", "times"),
    [(False, [(0, 1, 5, 5), (5, 1, 5, 10)]), (True, [(0, 1, 1, 5), (1, 1, 1, 6)])],
)
def test_worker_is_held_during_calls_unless_the_server_is_asynchronous(sim, asynchronous, times):
    db = working(sim, "db", 4, workers=9)
    api = working(sim, "api", 1, then=db.request, asynchronous=asynchronous)
    send(sim, api.request, api.request)
    assert ended(sim, "api", "wait", "work", "busy", "duration") == times


def test_parallel_returns_results_in_the_order_of_the_calls(sim):
    calls = partial(sim.timeout, 2, "a"), partial(sim.timeout, 1, "b"), lambda: "c"
    api = Server(sim, "api")
    assert sim.run(sim.process(api.endpoint(lambda c: c.parallel(*calls), "all")())) == [*"abc"]
    assert sim.run(sim.process(api.endpoint(lambda c: c.parallel(), "none")())) == []
    assert sim.now == 2


def test_first_failure_cancels_parallel_calls_and_work(sim):
    bad, slow = working(sim, "bad", 1, error_rate=1), working(sim, "slow", 9)
    api = Server(sim, "api")
    send(sim, api.endpoint(lambda c: c.parallel(slow.request, bad.request, lambda: c.work(5)), "x"))
    assert ended(sim, "slow", "outcome", "duration") == [("cancelled", 1)]
    assert ended(sim, "api", "error", "work") == [("BackendError", 1)]


def test_bug_in_a_parallel_call_ends_the_run_even_after_a_failure():
    sim = fl.Simulation()
    down = working(sim, "down")
    down.kill()
    get = Server(sim, "api").endpoint(lambda c: c.parallel(down.request, lambda: 1 / 0), "get")
    with pytest.raises(ZeroDivisionError):
        send(sim, get)


def test_rejection_by_a_callee_is_an_error_of_the_caller(sim):
    db = working(sim, "db", 1, queue_limit=0)
    api = working(sim, "api", then=db.request, workers=2)
    send(sim, api.request, api.request)
    assert ended(sim, "db", "outcome", "error")[0] == ("rejected", "QueueFull")
    assert ended(sim, "api", "outcome", "error")[0] == ("error", "BackendError")


@pytest.mark.parametrize("asynchronous", [False, True])
def test_discipline_sheds_requests_whose_deadline_passes(sim, asynchronous):
    api = working(sim, "api", 2, discipline=fl.DeadlineAware(), asynchronous=asynchronous)
    sim.run(until=1)
    send(sim, api.request, partial(api.request, deadline=2), partial(api.request, deadline=0))
    assert sorted(ended(sim, "api", "outcome")) == [("ok",), ("rejected",), ("rejected",)]


@pytest.mark.parametrize(
    ("abandoned", "end"), [("dropped", ("cancelled", 2)), ("served", ("ok", 5))]
)
def test_time_limit_reaches_callees_unless_they_serve_abandoned_requests(sim, abandoned, end):
    api = working(sim, "api", then=working(sim, "db", 5, abandoned=abandoned).request)
    send(sim, partial(fl.Timeout(sim, "limit", 2).call, api.request))
    assert ended(sim, "db", "outcome", "time") == [end]
    assert ended(sim, "api", "outcome", "time") == [("cancelled", 2)]


def test_crash_ends_requests_and_their_retries(sim):
    again = partial(fl.Retry(sim, "again").call, working(sim, "db", 5).request)
    api = working(sim, "api", then=again)
    sim.call_in(1, api.kill)
    send(sim, api.request, api.request)
    assert ended(sim, "api", "error", "time") == [("ServiceDown", 1)] * 2
    assert ended(sim, "db", "outcome") == [("cancelled",)]


@pytest.mark.parametrize(
    ("fault", "start", "api_ends", "db_ends"),
    [
        (faults.SlowDown(factor=3), 0, (None, 8), [(8,)]),
        (faults.Pause(), 0.5, (None, 14), [(14,)]),
        (faults.Pause(), 3, (None, 13), [(4,)]),
        (faults.Outage(), 3, ("ServiceDown", 3), [(3,)]),
        (faults.ErrorRate(rate=1), 0, ("BackendError", 4), [(4,)]),
    ],
)
def test_faults_affect_the_server_but_not_its_callees(sim, fault, start, api_ends, db_ends):
    api = working(sim, "api", 1, 1, then=working(sim, "db", 2).request)
    fl.inject(sim, api, fault, when=fl.faults.Once(at=start, duration=10))
    send(sim, api.request)
    assert (ended(sim, "api", "error", "time"), ended(sim, "db", "time")) == ([api_ends], db_ends)


def test_resets_are_drawn_once_for_a_request(sim):
    api = working(sim, "api", 1, 1, 1, 1, workers=500)
    fl.inject(sim, api, faults.Reset(probability=0.2), when=faults.Once(at=0, duration=10))
    send(sim, *[api.request] * 500)
    assert ended(sim, "api", "error").count(("ConnectionReset",)) == pytest.approx(100, abs=30)


def test_warm_up_slows_work_after_a_restart_and_resize_adds_workers(sim):
    api = working(sim, "api", 1, warm_up=fl.WarmUp(10, 3))
    sim.run(until=20)
    api.kill()
    api.restart()
    api.resize(2)
    send(sim, api.request, api.request)
    assert ended(sim, "api", "duration", "workers") == [(3, 2)] * 2


def test_handler_may_be_a_coroutine(sim):
    @Server(sim, "api").endpoint
    async def get(call):
        await sim.do(call.work(1))
        await sim.timeout(2)

    send(sim, get)
    assert ended(sim, "api", "work", "busy") == [(1, 3)]


def test_breaker_that_a_call_makes_half_open_keeps_the_parent_of_the_call(sim):
    breaker = fl.CircuitBreaker(sim, "breaker", reset_timeout=1, automatic_half_open=False)
    breaker.trip()
    send(sim, working(sim, "api", 2, then=partial(breaker.call, lambda: None)).request)
    calls = sim.recording.calls
    assert calls["parent"].to_list() == [*calls["sequence"][1:], None]


def test_mistakes_are_refused_with_a_remedy():
    sim = fl.Simulation()
    api = working(sim, "api")
    with pytest.raises(ValueError, match=r"server 'api'.* Available: get"):
        api.request("put")
    with pytest.raises(ValueError, match="already"):
        api.endpoint(print, "get")
    with pytest.raises(TypeError, match="function and a name"):
        api.endpoint("put")
    with pytest.raises(TypeError, match=r"not parallel\(quote\(\)\)"):
        send(sim, api.endpoint(lambda call: call.parallel(call.work(1)), "put"))
    assert api.endpoints == ("get", "put")
