"""A rate that would keep a run from ending is refused, however it enters the model."""

import pytest

from foundation_lab import (
    LoadStep,
    Simulation,
    TraceReplay,
    Workload,
    bootstrap_arrivals,
    constant_rate,
    counts_per_interval,
    lab,
    on_off,
    piecewise,
    poisson,
    timestamps,
)
from foundation_lab.errors import SimulationFailed

SCENARIO = {
    "name": "shop",
    "description": "How much can it take?",
    "seed": 1,
    "horizon": 10,
    "services": {"db": {"kind": "backend", "service_time": 0.001}},
    "workloads": {"web": {"arrivals": {"kind": "constant", "rate": 5}, "call": ["db"]}},
}


def website(arrivals, stop_after=100):
    """Return a model that stops itself, so that a missing refusal does not hang the test."""
    sim = Simulation(1)
    web = Workload(sim, "web", arrivals, lambda: web.sent >= stop_after and sim.stop())
    return sim, web


@pytest.mark.parametrize("until", [1000, "1h", None])
@pytest.mark.parametrize(
    "arrivals",
    [
        poisson(1e12),
        constant_rate(2e7),
        piecewise([(0, 1), (500, 1e12)]),
        timestamps([0], period=1e-10),
        counts_per_interval([1, 1e4], 1e-6, repeats=True),
        on_off(1e12, 1, 1),
        bootstrap_arrivals(gaps=[1e-12, 2e-12]),
    ],
    ids=lambda arrivals: type(arrivals).__name__,
)
def test_an_absurd_rate_is_refused_before_the_first_request(arrivals, until):
    sim, web = website(arrivals)
    with pytest.raises(ValueError, match="'web'"):
        sim.run(until=until)
    assert web.sent == 0


def test_an_absurd_count_or_scale_is_refused():
    counted, _ = website(counts_per_interval([1, 1e12], 60))
    scaled = Simulation(1)
    TraceReplay(scaled, "web", [(0,), (1,)], lambda _: None, time=0, scale=1e12)
    for sim in (counted, scaled):
        with pytest.raises(ValueError, match="'web'"):
            sim.run(until=10)


def test_an_absurd_rate_is_refused_beside_a_coroutine():
    sim, _ = website(poisson(1e12))

    async def wait():
        await sim.as_future(sim.timeout(1))

    waiting = wait()
    with pytest.raises(ValueError, match="'web'"):
        sim.run_async(waiting)
    waiting.close()


def test_a_high_rate_is_judged_again_for_each_run():
    sim, web = website(constant_rate(1e9))
    sim.run(until=50.5e-9)
    assert web.sent == 50
    with pytest.raises(ValueError, match="'web'"):
        sim.run(until=10)
    web.stop()
    sim.run(until=10)


def test_a_rate_that_is_no_longer_high_may_run_until_the_model_stops():
    sim, web = website(constant_rate(1e9))
    web.change_load(1e-9)
    sim.run(until=1e12)
    assert web.sent == 100


def test_a_high_rate_that_ends_by_itself_runs():
    sim, web = website(counts_per_interval([50], 1e-9))
    sim.run(until=1e12)
    assert web.sent == 50


def test_an_ordinary_rate_may_run_until_the_model_stops():
    sim, web = website(poisson(1e6))
    sim.run(until=1e12)
    assert web.sent == 100


def test_a_short_run_at_a_high_rate_is_drained():
    def model(seed=1):
        sim = Simulation(seed)
        Workload(sim, "web", constant_rate(1e9), lambda: sim.timeout(5e-9))
        return sim

    assert lab.run(model, until=100.5e-9).counts["foundation.request.started"] == 100


def test_an_absurd_change_of_load_is_refused():
    sim, web = website(poisson(5))
    sim.call_at(1, lambda: web.change_load(1e12))
    with pytest.raises(ValueError, match="'web'"):
        sim.run(until=10)


def test_an_injected_load_step_is_judged_by_its_own_length():
    brief = LoadStep(service="web", factor=1e12, start=1.1, duration=1e-11)
    assert lab.run(SCENARIO, inject=[brief]).requests.height == pytest.approx(100, abs=1)
    with pytest.raises(SimulationFailed, match="'web'"):
        lab.run(SCENARIO, inject=[LoadStep(service="web", factor=1e12, start=1, duration=5)])


def test_the_limit_of_a_scenario_applies_to_injected_load():
    step = LoadStep(service="web", factor=1e12, start=1.1, duration=1e-10)
    with pytest.raises(SimulationFailed, match="'web'"):
        lab.run(SCENARIO | {"max_requests": 100}, inject=[step])
