"""The totals and spans that a resource notes beside its events."""

import math
from array import array

import pytest

from foundation_lab import Queue, Server, Simulation, Workload, analytics, timestamps
from foundation_lab.simulation.resources.usage_log import UsageLog
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING, WAITING
from tests.analytics.utilisation.stations import served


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


def test_queue_without_consumers_counts_the_messages_that_wait_or_are_held():
    def work():
        for body in "abc":
            yield from jobs.publish(body)
        yield from jobs.receive()

    sim = Simulation()
    jobs = Queue(sim, "jobs")
    sim.process(work())
    sim.run(until=2)
    (facts,) = sim.recording.facts.resources
    assert (facts.seconds[WAITING], facts.seconds[HOLDING]) == (4, 2)


@pytest.mark.parametrize(("serial", "kind", "capacity"), [(0.4, "serial", 2.5), (0.2, "cores", 4)])
def test_cores_or_serial_work_limit_a_computation_that_has_not_ended(serial, kind, capacity):
    sim = Simulation()
    api = Server(sim, "api", cores=4, serial=serial)
    sim.process(api.endpoint(lambda call: call.work(9), "pay")())
    sim.run(until=2)
    facts = sim.recording.facts.resources[-1]
    assert (facts.kind, facts.capacity, facts.work) == (kind, capacity, pytest.approx(2))
    assert (facts.counts[GRANTED], facts.seconds[HOLDING]) == (1, 2)


@pytest.mark.parametrize("kind", ["backend", "sharing", "pool", "server"])
def test_service_keeps_its_slots_after_its_crash(kind):
    sim = served(kind, 2, [(0, 1)])
    (service,) = (each for each in sim.components.values() if each.name == "it")
    sim.call_at(4, service.kill)
    sim.run(until=10)
    assert analytics.resource_usage(sim.recording)["capacity", "utilisation"].rows() == [
        (2, 1 / 20)
    ]


def test_request_that_a_full_server_rejects_has_left_its_queue():
    sim = Simulation()
    pay = Server(sim, "api", workers=1, queue_limit=0).endpoint(lambda call: call.work(9), "pay")
    Workload(sim, "web", timestamps([0, 1]), pay)
    sim.run(until=2)
    assert analytics.resource_usage(sim.recording)["requests", "granted_share"].rows() == [(2, 0.5)]
