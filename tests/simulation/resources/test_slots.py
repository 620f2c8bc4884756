from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.errors import SchedulingError, ServiceDown, TimedOut
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.resources.slots import Slots

if TYPE_CHECKING:
    from collections.abc import Generator

    from foundation_lab.simulation.kernel.process import Process


def take(sim: Simulation, slots: Slots, hold: float) -> Process:
    def taker() -> Generator[Any, Any, float]:
        yield from slots.acquire()
        granted = sim.now
        yield from sim.sleep(hold)
        slots.release()
        return granted

    return sim.process(taker())


def test_try_acquire_needs_a_free_slot_and_an_empty_queue() -> None:
    slots = Slots(Simulation(seed=1), 1, "a place")
    assert slots.try_acquire()
    assert not slots.try_acquire()
    slots.release()
    assert slots.try_acquire()


def test_resize_serves_the_queue_or_waits_for_releases() -> None:
    sim = Simulation(seed=2)
    slots = Slots(sim, 1, "a place")
    takers = [take(sim, slots, hold=10) for _ in range(4)]
    sim.call_at(2, lambda: slots.resize(3))
    sim.call_at(3, lambda: slots.resize(1))
    sim.run(until=3.5)
    assert (slots.used, slots.free, slots.waiting) == (3, -2, 1)
    assert slots.violations() == []
    sim.run()
    assert [taker.value for taker in takers] == [0.0, 2.0, 2.0, 12.0]


def test_acquire_raises_timed_out_after_its_timeout() -> None:
    sim = Simulation(seed=3)
    slots = Slots(sim, 1, "a place")
    take(sim, slots, hold=5)
    waiting = sim.process(slots.acquire(timeout=2))
    with pytest.raises(TimedOut, match=r"^a place was not free within 2 s$"):
        sim.run(until=waiting)
    assert (sim.now, slots.waiting) == (2.0, 0)
    sim.run()
    assert slots.used == 0


def test_acquire_rejects_a_negative_timeout() -> None:
    sim = Simulation(seed=3)
    slots = Slots(sim, 1, "a place")
    take(sim, slots, hold=5)
    with pytest.raises(SchedulingError, match="-1"):
        sim.run(until=sim.process(slots.acquire(timeout=-1)))
    assert (sim.now, slots.waiting) == (0.0, 0)


def test_deadlock_message_describes_slots_and_holders() -> None:
    sim = Simulation(seed=3)
    slots = Slots(sim, 1, "a place at the table")
    slots.try_acquire()
    take(sim, slots, hold=1)
    sim.run()
    assert [entry.waiting_for for entry in sim.blocked()] == [
        "a place at the table (capacity 1, 1 waiting)"
    ]


def test_releasing_a_slot_twice_raises() -> None:
    slots = Slots(Simulation(seed=4), 1, "a place")
    with pytest.raises(RuntimeError, match="a place: a slot was released twice"):
        slots.release()


def test_fail_all_does_not_affect_later_requests() -> None:
    sim = Simulation(seed=5)
    slots = Slots(sim, 1, "a place")
    slots.try_acquire()
    slots.fail_all(ServiceDown)
    taker = take(sim, slots, hold=1)
    sim.call_at(2, slots.release)
    sim.run()
    assert taker.value == 2.0
    assert slots.used == 0


def test_requests_that_left_are_removed_from_the_queue() -> None:
    sim = Simulation(seed=6)
    slots = Slots(sim, 1, "a place")
    slots.try_acquire()
    takers = [take(sim, slots, hold=1) for _ in range(100)]
    sim.run(until=1)
    for taker in takers[:-1]:
        taker.defused = True
        taker.interrupt()
    sim.run(until=2)
    assert slots.waiting == 1
    assert slots.violations() == []
    slots.release()
    sim.run()
    assert takers[-1].value == 2.0
    assert slots.used == 0


@pytest.mark.parametrize("capacity", [0, -1, 1.5, True])
def test_invalid_capacity_is_refused(capacity: Any) -> None:
    with pytest.raises(ValueError, match=r"for a place.* integer >= 1"):
        Slots(Simulation(seed=7), capacity, "a place")
