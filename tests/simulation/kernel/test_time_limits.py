"""Every kind of event against every kind of time limit."""

import asyncio

import pytest
import simpy

from foundation_lab import Simulation, TimedOut, Timeout


def triggered_later(sim, seconds):
    event = sim.event()
    sim.call_in(seconds, event.succeed)
    return event


def slot(sim, seconds):
    desk = sim.Resource(1)
    held = desk.request()
    sim.call_in(seconds, lambda: desk.release(held))
    return desk.request()


def item(sim, seconds):
    shelf = sim.Store()
    sim.call_in(seconds, lambda: shelf.put("tea"))
    return shelf.get()


def room(sim, seconds):
    tank = simpy.Container(sim, capacity=1, init=1)
    sim.call_in(seconds, lambda: tank.get(1))
    return tank.put(1)


EVENTS = {
    "timeout": lambda sim, seconds: sim.timeout(seconds),
    "timeout of SimPy": simpy.Timeout,
    "moment": lambda sim, seconds: sim.at(seconds),
    "timer": lambda sim, seconds: sim.call_in(seconds, lambda: None),
    "event": triggered_later,
    "process": lambda sim, seconds: sim.process(sim.sleep(seconds)),
    "all": lambda sim, seconds: sim.timeout(0.5) & sim.timeout(seconds),
    "any": lambda sim, seconds: sim.timeout(20) | sim.timeout(seconds),
    "request": slot,
    "get": item,
    "put": room,
}


def within_deadline(sim, event):
    with sim.deadline(2):
        yield event


async def within_wait_for(sim, event):
    await asyncio.wait_for(sim.as_future(event), 2)


async def within_asyncio_timeout(sim, event):
    async with asyncio.timeout(2):
        await sim.as_future(event)


LIMITS = {
    "with_timeout": lambda sim, event: sim.with_timeout(event, 2),
    "deadline": within_deadline,
    "Timeout": lambda sim, event: Timeout(sim, "limit", 2).call(lambda: event),
    "Timeout with ghosts": lambda sim, event: Timeout(
        sim, "limit", 2, unfinished_work="ghost"
    ).call(lambda: event),
    "asyncio.wait_for": lambda sim, event: sim.call(within_wait_for(sim, event)),
    "asyncio.timeout": lambda sim, event: sim.call(within_asyncio_timeout(sim, event)),
}


def ending(event, limit, seconds):
    sim = Simulation()

    def caller():
        try:
            yield from limit(sim, event(sim, seconds))
        except (TimedOut, TimeoutError):
            return "timed out", sim.now
        return "in time", sim.now

    process = sim.process(caller())
    sim.run()  # to the end, so that a late event could still disturb the caller
    return process.value


@pytest.mark.parametrize("limit", LIMITS.values(), ids=LIMITS)
@pytest.mark.parametrize("event", EVENTS.values(), ids=EVENTS)
def test_wait_ends_with_the_event_or_at_the_limit(event, limit):
    assert ending(event, limit, 1) == ("in time", 1)
    assert ending(event, limit, 10) == ("timed out", 2)


@pytest.mark.parametrize("event", EVENTS.values(), ids=EVENTS)
def test_event_at_the_limit_of_with_timeout_is_in_time(event):
    assert ending(event, LIMITS["with_timeout"], 2) == ("in time", 2)


@pytest.mark.parametrize("wait", [Simulation.sleep, lambda sim, seconds: seconds])
def test_with_timeout_refuses_what_is_no_event(wait):
    with pytest.raises(TypeError, match=r"expects an event, got .* sim.deadline"):
        ending(wait, LIMITS["with_timeout"], 10)
