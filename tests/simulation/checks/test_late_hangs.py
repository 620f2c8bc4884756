"""Work that hangs in the last moments of a run, while it is no older than work that ended."""

import asyncio
import random

import pytest
import simpy

import foundation_lab as fl
from foundation_lab import lab, telemetry

END, LATE = 60, 58


def new_event(sim):
    def step():
        if sim.now > LATE:
            yield sim.event()

    return step


def child_process(sim):
    def step():
        yield sim.process(new_event(sim)())

    return step


def endless_sleep(sim):
    def step():
        yield 1e9 if sim.now > LATE else 0

    return step


def new_future(sim):
    async def step():
        if sim.now > LATE:
            await asyncio.Future()

    return lambda: sim.call(step())


def new_asyncio_event(sim):
    async def step():
        if sim.now > LATE:
            await asyncio.Event().wait()

    return lambda: sim.call(step())


def leaked_slot(sim):
    lock = simpy.Resource(sim)

    def step():
        yield (turn := lock.request())
        if sim.now <= LATE:
            lock.release(turn)

    return step


def deadlock(sim):
    locks = [simpy.Resource(sim), simpy.Resource(sim)]

    def step():
        if sim.now > LATE:
            locks.reverse()
            outer, inner = locks
            with outer.request() as first:
                yield first
                yield 0.5
                with inner.request() as second:
                    yield second

    return step


def closed_by_a_porter(sim):
    door = simpy.Resource(sim)

    def porter():
        yield END
        yield door.request()
        yield sim.event()

    def step():
        with door.request() as turn:
            yield turn

    sim.process(porter())
    return step


def own_method_called_event(sim):
    class Timetable:
        def __init__(self):
            self.departures = [*map(sim.at, range(END)), sim.event()]

        def event(self):
            return next(each for each in self.departures if not each.processed)

    timetable = Timetable()

    def step():
        yield timetable.event()

    return step


def shop(make_step, keep="events"):
    def model(seed=1):
        sim = fl.Simulation(seed, keep=keep)
        db = fl.Backend(sim, "db", service_time=fl.exponential(1), concurrency=100)
        step = make_step(sim)

        def request():
            yield from db.request()
            yield from step()

        fl.Workload(sim, "web", fl.poisson(5), request)
        return sim

    return model


def gate(model, metric="error_rate"):
    return lab.gate(model, seeds=[1], until=END, at_most={metric: 0.01}, workers=0)


HANGS = (
    new_event,
    child_process,
    endless_sleep,
    new_future,
    new_asyncio_event,
    leaked_slot,
    deadlock,
)


@pytest.mark.parametrize("keep", ["events", "aggregates"])
@pytest.mark.parametrize("make_step", HANGS)
def test_a_late_hang_counts_as_failed(make_step, keep):
    result = gate(shop(make_step, keep))
    assert result.objectives[0].verdict == "missed"
    assert 0.9 < result.results.frame["success"].item() < 0.99


@pytest.mark.parametrize("make_step", [closed_by_a_porter, own_method_called_event])
def test_a_model_that_closes_with_its_run_has_no_hang(make_step):
    result = gate(shop(make_step))
    assert result
    assert result.results.frame["success"].item() == 1


def test_a_late_hang_in_a_plain_simpy_model_counts_as_failed():
    def clinic():
        env = simpy.Environment()

        def patient():
            with telemetry.span("visit"):
                yield env.timeout(random.expovariate(1))
                if env.now > LATE:
                    yield env.event()

        def arrivals():
            while True:
                yield env.timeout(0.2)
                env.process(patient())

        env.process(arrivals())
        return env

    assert gate(clinic, "visit.error_rate").objectives[0].verdict == "missed"
