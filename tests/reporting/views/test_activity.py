"""The workers of services over time, and the score of their trouble."""

import numpy as np
import pytest

import foundation_lab as fl
from foundation_lab.reporting.views.activity import Activity, ServiceActivity, WindowCalls, activity
from foundation_lab.reporting.views.windows import ViewWindows


def test_trouble_is_the_share_of_failures_and_of_calls_beyond_the_lower_quartile():
    none, held = np.zeros(5), np.array([0, 1, 3, 5, 9])
    rate = np.array([4, 4, 2, 0, 0])
    failing = WindowCalls(rate, started=rate, failed=rate / 2, held=none)
    services = [
        ServiceActivity("db", "backend", WindowCalls(none, none, none, held), held, none, none),
        ServiceActivity("api", "server", failing, none, none, none),
    ]
    assert Activity(services, {}, 2).trouble().tolist() == [
        [0, 0, 0.2, 0.4, 0.8],
        [0.5, 0.5, 0.25, 0, 0],
    ]


def test_windows_without_calls_have_the_workers_of_their_neighbours():
    sim = fl.Simulation(1)
    for workers in (1, 3):
        get = fl.Server(sim, f"api{workers}", workers=workers).endpoint(
            lambda call: call.work(0.5), "get"
        )
        fl.Workload(sim, f"web{workers}", fl.timestamps([workers]), get)
    sim.process(fl.Backend(sim, "db", service_time=1, concurrency=2).request())
    sim.run(until=5)
    run = sim.recording
    found = activity(run, run.calls, ViewWindows(run.horizon, run.clock, 5)).services
    assert {each.name: set(each.capacity) for each in found if each.kind != "client"} == {
        "api1": {1},
        "api3": {3},
        "db": {2},
    }


@pytest.mark.parametrize("kind", ["backend", "connection"])
def test_a_queue_includes_the_calls_that_still_wait_at_the_end(kind):
    sim = fl.Simulation(1)
    db = fl.Backend(sim, "db", service_time=1, concurrency=1)
    pool = fl.ConnectionManager(sim, "pool", size=1, checkout_timeout=None)
    call = db.request if kind == "backend" else lambda: pool.call(db.request)
    fl.Workload(sim, "web", fl.timestamps([0] * 20), call)
    sim.run(until=5)
    run = sim.recording
    found = activity(run, run.calls, ViewWindows(run.horizon, run.clock, 5)).services
    (full,) = (each for each in found if each.kind == kind)
    assert (full.busy.tolist(), full.waiting.tolist()) == ([1] * 5, [19, 18, 17, 16, 15])


def test_a_wrapper_and_its_arrow_hold_the_calls_that_never_end():
    sim = fl.Simulation(1)
    db, retry = fl.Backend(sim, "db", service_time=99, concurrency=1), fl.Retry(sim, "retry")
    cache = fl.Backend(sim, "cache", service_time=0.1)
    fl.Workload(sim, "quick", fl.timestamps([0]), cache.request)
    fl.Workload(sim, "web", fl.timestamps([0, 1, 2]), lambda: retry.call(db.request))
    sim.run(until=5)
    run = sim.recording
    found = activity(run, run.calls, ViewWindows(run.horizon, run.clock, 5))
    places = {each.name: place for place, each in enumerate(found.services)}
    wrapper, arrow = found.services[places["retry"]], found.arrows[places["retry"], places["db"]]
    assert wrapper.busy.tolist() == arrow.held.tolist() == [1, 2, 3, 3, 3]
    assert not wrapper.calls.failed.any()
