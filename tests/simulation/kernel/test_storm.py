"""Events that multiply get a warning before they fill the memory; large healthy runs get none."""

import math

import pytest

from foundation_lab import Simulation
from foundation_lab.simulation.kernel import storm

pytestmark = pytest.mark.filterwarnings("error")


def branching(generations):
    """Return a simulation in which each timer sets two further ones."""
    sim = Simulation()

    def divide():
        if sim.now < generations:
            sim.call_in(1, divide)
            sim.call_in(1, divide)

    divide()
    return sim


def with_memory_for(monkeypatch, sim, events):
    monkeypatch.setattr(
        storm, "free_bytes", lambda: 1000 * (events - len(sim._later) - len(sim._ready))
    )


def test_storm_gets_one_warning_while_there_is_still_memory(monkeypatch):
    sim = branching(15)
    with_memory_for(monkeypatch, sim, 40_000)
    with pytest.warns(RuntimeWarning, match=r"grown from 4,\d+ at t=1\d to 16,\d+ at") as warned:
        sim.run()
    assert len(warned) == 1


def test_broadcast_that_fits_into_memory_gets_no_warning(monkeypatch):
    sim = branching(15)
    with_memory_for(monkeypatch, sim, 100_000)
    sim.run()
    assert sim.now == 15


def look_at(counts_and_times, steps=4096):
    watch = storm.StormWatch()
    for count, time in counts_and_times:
        watch.look(count, time, steps)


def test_only_multiplication_gets_a_warning_where_memory_is_not_known(monkeypatch):
    monkeypatch.setattr(storm, "free_bytes", lambda: math.inf)
    look_at((2**power, 2**power) for power in range(25))  # a steady inflow
    look_at((2**power, 0) for power in range(25))  # a model that is being set up
    look_at((2**power, power) for power in range(21))  # an epidemic among a million
    with pytest.warns(RuntimeWarning, match="to 2,097,152 at t=21"):
        look_at((2**power, power) for power in range(25))


def test_long_run_whose_recording_takes_the_memory_is_no_storm(monkeypatch):
    monkeypatch.setattr(storm, "free_bytes", iter([9000, 1000]).__next__)
    look_at([(4096, 1), (8192, 3600)], steps=10**7)
