"""The SimPy resources that the functions of a workload can reach are found and named."""

from functools import partial
from types import FunctionType

import pytest
import simpy

from foundation_lab import (
    Backend,
    Simulation,
    Workload,
    analytics,
    exponential,
    lab,
    poisson,
    timestamps,
)
from foundation_lab.simulation.resources.watching.watch import SlotWatch
from foundation_lab.telemetry.resource_facts import GRANTED, WITHDRAWN, measured


class Shop:
    def __init__(self, till):
        self.till = till

    def visit(self):
        pass


def visit(**_):
    pass


def with_global(resource):
    return FunctionType(compile("TILL", __file__, "eval"), {"TILL": resource})


def names_found(sim, *calls):
    for number, call in enumerate(calls):
        Workload(sim, f"web{number}", timestamps([9]), call)
        sim.run(until=number + 1)
    return [each.name for each in measured(sim.recording.facts.resources)]


@pytest.mark.parametrize(
    ("holder", "name"),
    [
        (lambda till: Shop(till).visit, "Shop.till"),
        (lambda till: partial(visit, desk=till), "desk"),
        (lambda till: partial(visit, desks={"north": [None, till]}), "desks[north][1]"),
        (with_global, "TILL"),
    ],
)
def test_resource_is_named_after_the_way_to_it(holder, name):
    sim = Simulation()
    assert names_found(sim, holder(simpy.Resource(sim))) == [name]


def test_namesakes_are_numbered_and_a_shared_resource_counts_once():
    sim = Simulation()
    first, second = (partial(visit, desk=simpy.Resource(sim)) for _ in range(2))
    assert names_found(sim, first, first, second) == ["desk", "desk #2"]


def test_resource_is_left_out_if_it_is_in_use_foreign_or_far_away():
    sim = Simulation()
    used, far, foreign = simpy.Resource(sim), simpy.Resource(sim), simpy.Resource(Simulation())
    used.request()
    assert names_found(sim, partial(visit, used=used, foreign=foreign, far=[[[[[far]]]]])) == []


def locked_database(make_lock):
    """Return a run in which most waiting is for a lock that the first request creates."""
    sim, locks = Simulation(1), []
    db = Backend(sim, "db", service_time=exponential(0.07))

    def visit():
        if not locks:
            locks.append(make_lock(sim))
        with locks[0].request() as turn:
            yield turn
            yield sim.timeout(0.098)
        yield from db.request()

    Workload(sim, "web", poisson(10), visit)
    sim.run(until=40)
    return sim.recording


@pytest.mark.parametrize("make_lock", [simpy.Resource, Simulation.Resource], ids=["plain", "own"])
def test_resource_that_was_not_found_leaves_the_bottleneck_and_the_waits_unknown(make_lock):
    run = locked_database(make_lock)
    assert analytics.resource_usage(run).select("resource", "is_bottleneck").rows() == [
        ("db", None)
    ]
    assert sum("lab.record()" in each for each in lab.breakdown(run).cautions) == 1


def test_recording_block_finds_that_resource():
    with lab.record() as runs:
        locked_database(simpy.Resource)
    assert analytics.resource_usage(runs[0]).filter("is_bottleneck")["kind"].item() == "resource"


def test_found_resource_has_the_waits_of_those_who_got_it_and_of_those_who_left():
    sim = Simulation()
    desk = simpy.Resource(sim)

    def customer():
        with desk.request() as turn:
            if turn in (yield turn | sim.timeout(2)):
                yield sim.timeout(4)

    Workload(sim, "web", timestamps([0, 1, 2.5]), customer)
    sim.run(until=10)
    usage = analytics.resource_usage(sim.recording)
    assert usage["requests", "withdrawn", "utilisation", "mean_queue", "mean_wait"].rows() == [
        (3, 1, 8 / 10, (2 + 1.5) / 10, 1.5 / 2)
    ]


def facts_of_a_busy_desk(make):
    """Return the use of a resource whose callers give up, ask again, and jump the queue."""
    sim = Simulation(seed=1)
    desk, choose = make(sim, 2), sim.stream("choices").choice

    def ask():
        return desk.request(choose([0, 1])) if hasattr(desk.queue, "maxlen") else desk.request()

    def customer():
        for _ in range(choose([1, 2])):
            with ask() as turn:
                if turn in desk.queue and choose([True, False]):
                    desk.queue.remove(turn)
                    desk.queue.insert(0, turn)
                if turn in (yield turn | sim.timeout(choose([0, 1, 2]))):
                    sim.telemetry.emit("test.served")
                    desk._capacity = choose([2, 2, 2, 3])
                    yield choose([0, 1, 3, 4])
                    return

    Workload(sim, "web", timestamps([number // 2 for number in range(400)]), customer)
    sim.run(until=190)
    return sim.recording.facts.resources


@pytest.mark.parametrize(
    "make",
    [
        Simulation.Resource,
        simpy.Resource,
        Simulation.PriorityResource,
        Simulation.PreemptiveResource,
    ],
    ids=["plain", "of SimPy", "priority", "preemptive"],
)
def test_direct_log_has_the_facts_that_the_events_of_a_watch_give(make, monkeypatch):
    (direct,) = facts_of_a_busy_desk(make)
    by_events = partial(SlotWatch, kind="resource")
    monkeypatch.setattr(
        "foundation_lab.simulation.resources.watching.shared_resources._LoggingWatch", by_events
    )
    assert facts_of_a_busy_desk(make) == (direct,)
    assert min(direct.counts[GRANTED], direct.counts[WITHDRAWN]) > 50


def lazily_locked(seed=1, hold=0.08, unused=0):
    sim, locks = Simulation(seed), []

    def visit():
        if not locks:
            locks.append(sim.Resource())
        lock = locks[0]
        with lock.request() as turn:
            yield turn
            yield sim.timeout(hold)

    Workload(sim, "web", poisson(10), visit)
    return sim


def test_run_from_a_recording_block_is_repeated_with_its_resources():
    with lab.record():
        run = lab.run(lazily_locked, until=30)
    assert lab.reproduce(run).identical
    assert not lab.compare(run, lab.replay(run, overrides={"unused": 1})).frame["significant"].any()

    overloaded = lab.replay(run, overrides={"hold": 0.15})
    assert analytics.resource_usage(overloaded).filter("is_bottleneck")["resource"].item() == "lock"
    unwatched = lab.run(lazily_locked, until=30, overrides={"hold": 0.15})
    expected = lab.percentiles(unwatched).frame["p99"].item()
    assert lab.percentiles(overloaded, stream="web").frame["p99"].item() == expected
