"""Tables and charts of components include the work that was abandoned or never finished."""

import pytest

import foundation_lab as fl
from foundation_lab.services import Cpu, EventLoop
from tests.reporting.drawn import CHARTS


def test_an_event_loop_is_busy_with_requests_that_their_callers_abandon():
    sim = fl.Simulation(1)
    loop, timeout = EventLoop(sim, "loop", steps=[Cpu(1)]), fl.Timeout(sim, "limit", 0.5)
    fl.Workload(sim, "web", fl.timestamps([0, 2, 4, 6, 8]), lambda: timeout.call(loop.request))
    sim.run(until=10)
    (row,) = sim.recording.frame("event_loops").to_dicts()
    assert (row["abandoned"], row["mean_busy"]) == (5, pytest.approx(0.5))


def test_the_queue_of_a_pool_includes_those_that_still_wait():
    sim = fl.Simulation(1)
    pool = fl.ConnectionManager(sim, "pool", size=1, checkout_timeout=None)
    db = fl.Backend(sim, "db", service_time=100)
    fl.Workload(sim, "web", fl.timestamps([0, 1, 2, 3]), lambda: pool.call(db.request))
    sim.run(until=10)
    assert sim.recording.frame("pools")["peak_waiting"].item() == 3
    (waiting,) = CHARTS["pools"](sim.recording).select_traces({"name": "waiting"})
    assert list(waiting.y)[-1] == 3
