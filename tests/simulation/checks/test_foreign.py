"""Components of an earlier simulation, as a notebook leaves them behind."""

from __future__ import annotations

import gc
from functools import partial

import pytest

from foundation_lab import (
    Backend,
    CircuitBreaker,
    Consumer,
    HealthMonitor,
    Latency,
    Queue,
    Simulation,
    Supervisor,
    Workload,
    constant_rate,
    inject,
    lab,
)
from foundation_lab.agents import Agent, AgentRegistry, Network
from foundation_lab.simulation.checks.foreign import ForeignComponent


def backend(sim):
    return Backend(sim, "db", service_time=0.1)


def calling(call, sim=None):
    sim = sim or Simulation()
    Workload(sim, "web", constant_rate(1), partial(call))
    return sim


def run_plainly(sim):
    sim.run(until=sim.now + 5)


def finish(sim):
    lab.run(sim, until=5)


def test_a_backend_says_that_another_simulation_is_running():
    db = backend(Simulation())
    with pytest.raises(RuntimeError, match=r"'db'.*different simulation"):
        run_plainly(calling(db.request))


def test_a_call_outside_any_process_does_not_blame_another_simulation():
    sim = Simulation()
    db = backend(sim)
    sim.call_in(1, lambda: next(db.request()))
    for call in (lambda: next(db.request()), sim.run):
        with pytest.raises(RuntimeError, match=r"sim\.process"):
            call()


@pytest.mark.parametrize("first", [run_plainly, finish])
@pytest.mark.parametrize("second", [run_plainly, finish])
def test_a_service_that_passes_calls_through_warns_once(first, second):
    breaker = CircuitBreaker(old := Simulation(), "guard")
    first(old)
    with pytest.warns(ForeignComponent, match="'guard'") as caught:
        second(calling(lambda: breaker.call(list)))
    assert len(caught) == 1


def test_lab_notices_a_component_whose_simulation_never_ran():
    breaker = CircuitBreaker(Simulation(), "guard")
    with pytest.warns(ForeignComponent, match="'guard'"):
        finish(lambda: calling(lambda: breaker.call(list)))
    with pytest.warns(ForeignComponent, match="'guard'"):
        finish(calling(lambda: breaker.call(list)))


@pytest.mark.parametrize(("first", "second"), [(run_plainly, run_plainly), (id, finish)])
def test_a_process_that_waits_for_an_earlier_store_is_named(first, second):
    old = Simulation()
    shelf = old.Store()
    first(old)

    def buyer():
        yield shelf.get()

    sim = Simulation()
    sim.process(buyer())
    with pytest.warns(ForeignComponent, match="'buyer'"):
        second(sim)


def test_a_timer_that_is_set_on_the_earlier_simulation_warns():
    run_plainly(old := Simulation())
    with pytest.warns(ForeignComponent):
        run_plainly(calling(lambda: bool(old.call_in(1, list))))


@pytest.mark.parametrize(
    "use",
    [
        lambda sim, old: inject(sim, backend(old), Latency(delay=1)),
        lambda sim, old: Supervisor(sim, "root", [backend(old)]),
        lambda sim, old: HealthMonitor(sim, "health").watch(backend(old)),
        lambda sim, old: Consumer(sim, "worker", Queue(old, "db"), id),
        lambda sim, old: Workload(sim, "web", constant_rate(1), backend(old).request),
        lambda sim, old: Agent(sim, "ann", network=Network(old, "db")),
    ],
    ids=["fault", "supervisor", "monitor", "consumer", "workload", "agent"],
)
def test_only_an_argument_from_another_simulation_warns(use, recwarn):
    use(sim := Simulation(), sim)
    assert not recwarn
    with pytest.warns(ForeignComponent, match="'db'"):
        use(Simulation(), Simulation())


def test_a_component_that_is_added_after_the_end_warns():
    finish(sim := Simulation())
    with pytest.warns(ForeignComponent, match="'db'"):
        backend(sim)


def test_simulations_may_be_coupled_on_purpose(recwarn):
    run_plainly(_unrelated := Simulation())
    one, other = Simulation(), Simulation()
    calling(other.Store().get, one)
    calling(lambda: bool(one.call_in(1, list)), other)
    for sim in [other, one] * 3:
        run_plainly(sim)
    assert not recwarn


def test_a_run_may_continue_an_earlier_simulation_or_report_to_an_outer_one(recwarn):
    old = Simulation()
    run_plainly(calling(backend(old).request, old))
    run_plainly(calling(lambda: run_plainly(old)))
    old.call_in(1, lambda: run_plainly(calling(lambda: old.telemetry.emit("inner.step"))))
    run_plainly(old)
    assert not recwarn


def test_a_message_from_an_earlier_agent_warns():
    old = Simulation()
    ann = AgentRegistry(old, network=Network(old)).register("ann")
    finish(old)
    with pytest.warns(ForeignComponent, match="earlier simulation"):
        finish(calling(lambda: ann.send(ann.agent_id)))


def test_a_simulation_without_components_may_collect_events(recwarn):
    collector = Simulation()
    finish(calling(lambda: collector.telemetry.emit("shop.visit")))
    assert not recwarn


def test_a_run_may_schedule_work_in_a_simulation_that_has_yet_to_run(recwarn):
    downstream, upstream = Simulation(), Simulation()
    upstream.call_at(1, lambda: downstream.timeout(2))
    upstream.run(until=3)
    assert not recwarn


@pytest.mark.usefixtures("no_garbage_collection")
def test_collecting_an_earlier_simulation_during_a_run_is_no_use_of_it(recwarn):
    def run(sim):
        Workload(sim, "web", constant_rate(20), backend(sim).request)
        sim.run(until=3)  # ends with requests in flight, whose cleanup emits events

    run(Simulation())
    later = Simulation()
    later.call_at(1, gc.collect)
    run(later)
    assert not recwarn
