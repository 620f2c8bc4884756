"""The totals and spans that a resource notes beside its events."""

import math
from array import array

import pytest

from foundation_lab import Simulation
from foundation_lab.simulation.queues.usage_log import UsageLog


def test_slots_count_from_their_creation_and_also_during_a_pause():
    sim = Simulation()
    sim.run(until=10)
    log = UsageLog(sim, "pool", "db", 2)
    for time, capacity in [(11, 2), (12, 0), (15, 1)]:
        sim.run(until=time)
        log.resize(capacity)
    sim.run(until=16)
    facts = log.facts()
    assert (facts.since, facts.capacity, facts.slot_seconds) == (10, 1, 5 * 2 + 1)
    assert list(array("d", facts.capacities)) == [10, 2, 12, 0, 15, 1]


@pytest.mark.parametrize(("capacity", "slot_seconds"), [(0, 0), (2**63, None), (math.inf, None)])
def test_resource_without_slots_or_without_a_limit_has_no_capacity(capacity, slot_seconds):
    sim = Simulation()
    log = UsageLog(sim, "pool", "db", capacity)
    sim.run(until=1)
    assert (log.facts().capacity, log.facts().slot_seconds) == (None, slot_seconds)


def test_stored_totals_and_spans_keep_the_order_of_their_phases():
    sim = Simulation()
    log = UsageLog(sim, "pool", "db", 1)
    sim.run(until=10)
    log.not_granted(3)
    facts = log.facts(waiting=[8], holding=[4])
    assert (facts.counts, facts.seconds) == ((-1, 1, 1, 1, 0), (-3, 3, 2, 6, 0))
    assert list(array("d", facts.spans)) == [2, 8, math.inf, -1, 3, 4, math.inf, -1]


def test_endless_span_adds_no_seconds():
    log = UsageLog(Simulation(), "pool", "db", 1)
    log.not_granted(math.inf)
    assert not any(log.facts().seconds)
