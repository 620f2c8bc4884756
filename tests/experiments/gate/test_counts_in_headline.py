"""The headline of a failed gate counts what was not met, be it rules or objectives."""

import re

import pytest

from foundation_lab import Backend, Simulation, Workload, constant_rate, lab, testing


def hotel(seed=1, events=()):
    """It has four rules and three objectives, of which it misses two."""
    sim = Simulation(seed)
    Workload(sim, "web", constant_rate(5), Backend(sim, "db", service_time=0.1).request)
    hazards = ("flooded", "burnt", "robbed", "overbooked")
    testing.monitor(sim, *(testing.never(f"room.{each}") for each in hazards)).attach()
    for name in events:
        sim.call_at(1, lambda name=name: sim.telemetry.emit(name))
    sim.add_objectives(at_most={"web.p50": 0.05, "web.p99": 0.05, "web.mean": 0.2})
    return sim


@pytest.mark.filterwarnings("ignore::foundation_lab.errors.ModelDefect")
@pytest.mark.parametrize(("events", "counts"), [([], ("2", "3")), (["room.flooded"], ("1", "4"))])
def test_rules_are_counted_only_if_one_is_violated(events, counts):
    gate = lab.gate(hotel, overrides={"events": events}, until=6, seeds=[1], workers=0)
    assert not gate
    assert re.findall(r"(\d+) of (\d+)", gate.headline) == [counts]
