"""Stepping through a simulation records what running it does."""

# lab: allow-sleep-in-file the tasks and their threads are on the simulation's clock

import asyncio
import threading
import time

import pytest

from foundation_lab import Backend, Pause, Simulation, Workload, lab, poisson, telemetry, testing


def shop(seed=1):
    sim = Simulation(seed, start="2026-03-02")
    db = Backend(sim, "db", service_time=0.3)

    def order():
        with telemetry.span("shop.order"):
            yield from db.request()
        telemetry.emit("shop.placed")

    async def audit():
        while True:
            await asyncio.sleep(1.5)
            telemetry.emit("shop.audited", clock=time.time())

    Workload(sim, "web", poisson(2), order)
    sim.task(audit())
    return sim


@pytest.mark.parametrize(
    "build",
    [
        shop,
        lambda: lab.build(shop, inject=[Pause(service="db", start=1, duration=2)]),
        lambda: lab.build("first_run"),
    ],
    ids=["own events", "injected fault", "scenario"],
)
def test_steps_give_the_events_of_a_run(build):
    ran, stepped = build(), build()
    ran.run(until=5)
    while stepped.peek() < 5:
        stepped.step()
    assert len(ran.recording) > 20
    assert stepped.recording.events.equals(ran.recording.events)
    assert stepped.recording.digest == ran.recording.digest


def test_steps_advance_while_a_real_thread_sleeps():
    def pack():
        time.sleep(2)
        telemetry.emit("shop.packed")

    async def order():
        threading.Thread(target=pack).start()
        await asyncio.sleep(5)
        telemetry.emit("shop.sent")

    sim = Simulation()
    sim.task(order())
    for _ in range(50):
        if sim.peek() < 10:
            sim.step()
    assert sim.recording.events["time", "event"].rows() == [(2, "shop.packed"), (5, "shop.sent")]


def test_nothing_is_recorded_between_two_steps():
    sim = Simulation()
    sim.call_at(1, lambda: telemetry.emit("shop.placed"))
    sim.step()
    telemetry.emit("shop.stray")
    assert sim.recording.counts == {"shop.placed": 1}


def test_a_wait_records_the_events_of_its_steps():
    sim, other, done = Simulation(), Simulation(), []
    sim.call_at(1, lambda: done.append(telemetry.emit("shop.placed")))
    with testing.capture_events(other):
        testing.wait_for(sim, lambda: done)
    assert sim.recording.counts == {"shop.placed": 1}
