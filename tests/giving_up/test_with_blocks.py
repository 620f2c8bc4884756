"""Requests in ``with`` blocks that end by a timeout, an interrupt, a cancellation or at exit."""

import asyncio
import subprocess
import sys

import pytest
import simpy

from foundation_lab.errors import TimedOut
from foundation_lab.services import Retry, Timeout, fixed_backoff
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.resources.slots import Slots

ASKED = {
    "resource": lambda sim: sim.Resource(1).request,
    "priority resource": lambda sim: sim.PriorityResource(1).request,
    "preemptive resource": lambda sim: sim.PreemptiveResource(1).request,
    "SimPy's resource": lambda sim: simpy.Resource(sim, 1).request,
    "SimPy's preemptive resource": lambda sim: simpy.PreemptiveResource(sim, 1).request,
    "store": lambda sim: _one_item(sim.Store()).get,
    "filter store": lambda sim: _one_item(sim.FilterStore()).get,
    "SimPy's store": lambda sim: _one_item(simpy.Store(sim)).get,
    "room in a store": lambda sim: _put_one(sim.Store(capacity=1)),
    "container": lambda sim: _get_one(sim.Container(init=1)),
    "SimPy's container": lambda sim: _get_one(simpy.Container(sim, init=1)),
    "room in a container": lambda sim: _put_one(simpy.Container(sim, capacity=1)),
}


def _one_item(store):
    store.put("it")
    return store


def _get_one(tank):
    return lambda: tank.get(1)


def _put_one(place):
    return lambda: place.put(1)


@pytest.fixture(params=ASKED.values(), ids=ASKED)
def asked(request):
    """Return a simulation and a function that requests a resource that is never free again."""
    sim = Simulation(seed=1)
    ask = request.param(sim)
    first = ask()
    sim.run()
    assert first.triggered
    return sim, ask


def queue_of(event):
    queues = event.resource.put_queue, event.resource.get_queue
    return [*queues[0], *queues[1]]


def test_timeout_raises_timed_out_and_removes_the_request_from_the_queue(asked):
    sim, ask = asked
    log = []

    def customer():
        try:
            with ask() as turn:
                log.append(turn)
                yield from sim.with_timeout(turn, 4)
        except TimedOut:
            log.append(sim.now)

    sim.process(customer())
    sim.run()
    assert log[1:] == [4]
    assert queue_of(log[0]) == []


def test_interrupt_propagates_and_removes_the_request_from_the_queue(asked):
    sim, ask = asked
    log = []

    def customer():
        try:
            with ask() as turn:
                log.append(turn)
                yield from sim.with_timeout(turn, 100)
        except simpy.Interrupt as interrupt:
            log.append((sim.now, interrupt.cause))

    process = sim.process(customer())
    sim.call_at(4, lambda: process.interrupt("enough"))
    sim.run()
    assert log[1:] == [(4, "enough")]
    assert queue_of(log[0]) == []


def test_asyncio_timeout_removes_the_request_from_the_queue(asked):
    sim, ask = asked

    async def impatient(turn):
        async with asyncio.timeout(4):
            with turn:
                await sim.as_future(turn)

    async def customer():
        turn = ask()
        with pytest.raises(TimeoutError):
            await impatient(turn)
        return sim.now, queue_of(turn)

    assert sim.run_async(customer()) == (4, [])


def test_cancelled_future_removes_the_request_from_the_queue(asked):
    sim, ask = asked

    async def customer():
        turn = ask()
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(sim.as_future(turn), 4)
        return sim.now, queue_of(turn)

    assert sim.run_async(customer()) == (4, [])


def test_service_timeout_removes_the_request_from_the_queue(asked):
    sim, ask = asked
    turns = []

    def request():
        turns.append(ask())
        return turns[-1]

    def customer():
        with pytest.raises(TimedOut):
            yield from Timeout(sim, "limit", 4).call(request)

    sim.process(customer())
    sim.run()
    assert sim.now == 4
    assert queue_of(turns[0]) == []


def test_closed_generator_removes_the_request_from_the_queue(asked):
    sim, ask = asked
    turns = []

    def customer():
        with ask() as turn:
            turns.append(turn)
            yield from sim.with_timeout(turn, 100)

    process = sim.process(customer())
    sim.run(until=1)
    process.generator.close()
    assert queue_of(turns[0]) == []


def test_process_can_wait_for_the_same_request_again_after_a_timeout():
    sim = Simulation(seed=1)
    shelf, late = sim.Store(), []
    sim.call_at(5, lambda: shelf.put("apple"))

    def patient():
        with shelf.get() as got:
            while True:
                try:
                    return (yield from sim.with_timeout(got, 2))
                except TimedOut:
                    late.append(sim.now)

    buyer = sim.process(patient())
    sim.run()
    assert (buyer.value, late, sim.now) == ("apple", [2, 4], 5)


def test_retry_can_wait_for_the_same_event_in_every_attempt():
    sim = Simulation(seed=1)
    answers = sim.Store()
    sim.call_at(5, lambda: answers.put("yes"))
    retry = Retry(sim, "ask", max_attempts=5, backoff=fixed_backoff(0.5), attempt_timeout=2)
    answer = answers.get()
    asking = sim.process(retry.call(lambda: answer))
    sim.run()
    assert (asking.value, sim.now) == ("yes", 5)


def test_explicit_release_after_an_interrupt_is_harmless():
    sim = Simulation(seed=1)
    desk = sim.Resource(1)

    def customer():
        turn = desk.request()
        try:
            yield from sim.with_timeout(turn, 4)
        finally:
            desk.release(turn)

    process = sim.process(customer())
    process.defused = True
    sim.call_in(0, process.interrupt)
    sim.run()
    assert isinstance(process.value, simpy.Interrupt)
    assert desk.count == 0


def test_awaited_slot_claim_can_time_out():
    sim = Simulation(seed=1)
    slots = Slots(sim, 1)
    assert slots.try_acquire()

    async def customer():
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(4):
                await slots.claim()

    sim.run_async(customer())
    assert (slots.used, slots.waiting) == (1, 0)
    slots.release()
    assert slots.free == 1


def test_program_with_waiting_processes_exits_without_output():
    program = """
import simpy
from foundation_lab import Simulation

sim = Simulation(seed=1)
store, desks = sim.Store(), [sim.Resource(1), simpy.Resource(sim, 1)]

def wait(ask):
    with ask() as turn:
        yield from sim.with_timeout(turn, 100)
        yield 1000

for ask in (store.get, *(desk.request for desk in desks * 2)):
    sim.process(wait(ask))
sim.run(until=10)
"""
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True
    )
    assert (done.stdout, done.stderr) == ("", "")
