"""Random sets of callers that share one resource, some of which give up waiting for it.

At the end, the resource is free and every caller that did not give up was served. All times are
small multiples of half a second, so that grants, timeouts, interrupts and cancellations coincide.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress

import pytest
import simpy
from hypothesis import given, strategies as st

from foundation_lab.errors import TimedOut
from foundation_lab.services import (
    Backend,
    Bulkhead,
    ConnectionManager,
    CycleLimit,
    Hedge,
    NetworkLink,
    ProcessorSharing,
    RateLimiter,
    ResourceManager,
    Timeout,
)
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.resources.slots import Slots
from tests.sizes import examples


def with_slots(sim):
    slots = Slots(sim, 1)

    def use(seconds):
        yield from slots.acquire()
        try:
            yield seconds
        finally:
            slots.release()

    return use, lambda: (slots.used, slots.waiting)


def with_a_resource(make):
    def build(sim):
        desk = make(sim)

        def use(seconds):
            with desk.request() as turn:
                yield from sim.with_timeout(turn, 1000)
                yield seconds

        return use, lambda: (desk.count, len(desk.queue))

    return build


def with_a_store(make):
    def build(sim):
        shelf = make(sim)
        shelf.put("it")

        def use(seconds):
            with shelf.get() as got:
                item = yield from sim.with_timeout(got, 1000)
            try:
                yield seconds
            finally:
                shelf.put(item)

        return use, lambda: (1 - len(shelf.items), len(shelf.get_queue))

    return build


def with_a_call(make, call, busy):
    def build(sim):
        service = make(sim)
        return (
            lambda seconds: call(service, lambda: sim.sleep(seconds)),
            lambda: busy(service),
        )

    return build


WORLDS = {
    "slots": with_slots,
    "resource": with_a_resource(lambda sim: sim.Resource(1)),
    "SimPy's resource": with_a_resource(lambda sim: simpy.Resource(sim, 1)),
    "priority": with_a_resource(lambda sim: simpy.PriorityResource(sim, 1)),
    "store": with_a_store(lambda sim: sim.Store()),
    "SimPy's store": with_a_store(simpy.FilterStore),
    "pool": with_a_call(
        lambda sim: ConnectionManager(
            sim, "db", size=1, connect_time=0.5, validation=True, validation_time=0.5
        ),
        ConnectionManager.call,
        lambda pool: (pool.active, pool.waiting),
    ),
    "tokens": with_a_call(
        lambda sim: ResourceManager(sim, "lab", {"gpu": 1}),
        lambda lab, work: lab.call("gpu", work),
        lambda lab: (lab.used("gpu"), 0),
    ),
    "bulkhead": with_a_call(
        lambda sim: Bulkhead(sim, "calls", max_concurrent=1, max_wait=None),
        Bulkhead.call,
        lambda bulkhead: (bulkhead.in_use, bulkhead.waiting),
    ),
    "backend": with_a_call(
        lambda sim: Backend(sim, "db", service_time=1.0),
        lambda db, _work: db.request(),
        lambda db: (db.serving, db.waiting),
    ),
    "shared cores": with_a_call(
        lambda sim: ProcessorSharing(sim, "web", service_time=1.0, concurrency=2),
        lambda web, _work: web.request(),
        lambda web: (web.serving, web.waiting),
    ),
    "link": with_a_call(
        lambda sim: NetworkLink(sim, "wire", latency=0.5),
        NetworkLink.call,
        lambda wire: (wire.in_flight, 0),
    ),
    "reservations": with_a_call(
        lambda sim: RateLimiter(sim, "api", lambda: CycleLimit(1, 1.0)),
        lambda api, _work: api.acquire(),
        lambda api: (len(api._reserving), 0),
    ),
}


def wait(sim, use, kind, patience):
    """Start a caller that uses the resource for a second; return a list that gets its end time.

    Args:
        sim: Simulation to run in.
        use: Function that waits for the resource and then holds it for some seconds.
        kind: One of `KINDS`: how the caller waits and gives up.
        patience: Seconds after which the caller gives up, or None if it never does.
    """
    ended = []
    limit = 1000 if patience is None else patience

    def process(call):
        with suppress(simpy.Interrupt, TimedOut):
            yield from call
            ended.append(sim.now)

    async def task(coroutine):
        with suppress(asyncio.CancelledError, TimeoutError):
            await coroutine
            ended.append(sim.now)

    async def within_the_limit():
        async with asyncio.timeout(limit):
            await sim.do(use(1))

    def limited(abandon):
        timeout = Timeout(sim, f"limit {len(sim.components)}", limit, abandon)
        sim.process(process(timeout.call(lambda: use(1))))

    def end(give_up):
        with suppress(RuntimeError):  # the process has already ended
            give_up()

    def ended_from_outside(give_up):
        if patience is not None:
            sim.call_in(patience, lambda: end(give_up))

    hedge = Hedge(sim, f"hedge {len(sim.components)}", delay=1)
    ways = {
        "limit": lambda: limited("interrupt"),
        "ghost": lambda: limited("ghost"),
        "wait_for": lambda: sim.task(task(asyncio.wait_for(sim.do(use(1)), limit))),
        "timeout": lambda: sim.task(task(within_the_limit())),
        "interrupt": lambda: ended_from_outside(sim.process(process(use(1))).interrupt),
        "hedge": lambda: ended_from_outside(
            sim.process(process(hedge.call(lambda: use(1)))).interrupt
        ),
        "call": lambda: ended_from_outside(
            sim.process(process(sim.call(sim.do(use(1))))).interrupt
        ),
        "cancel": lambda: ended_from_outside(sim.task(task(sim.do(use(1)))).cancel),
    }
    ways[kind]()
    return ended


KINDS = ("interrupt", "limit", "ghost", "hedge", "call", "cancel", "wait_for", "timeout")
waits = st.tuples(
    st.sampled_from([0, 1, 2]), st.sampled_from(KINDS), st.sampled_from([None, 0.5, 1, 2, 3])
)


@pytest.mark.parametrize("world", WORLDS.values(), ids=WORLDS)
@examples(40)
@given(plan=st.lists(waits, min_size=2, max_size=6))
def test_no_resource_leaks_and_every_patient_caller_is_served(world, plan):
    sim = Simulation(seed=1)
    use, busy = world(sim)
    stayed = []
    for begin, kind, patience in sorted(plan, key=lambda one: one[0]):
        if begin > sim.now:
            sim.run(until=begin)
        ended = wait(sim, use, kind, patience)
        if patience is None:
            stayed.append(ended)
    sim.run()
    sim.check_invariants()
    assert busy() == (0, 0)
    assert [len(ended) for ended in stayed] == [1] * len(stayed)
    assert sim.living() == []
