"""A run without one of its faults keeps the others, under the same ids."""

import pytest

from foundation_lab import Backend, Outage, Simulation, Window, inject
from foundation_lab.agents import Network


def fault_events(sim):
    rows = sim.recording.wide("fault.injected", "fault.cleared")
    return [(time, name.rpartition(".")[2]) for time, name in rows["time", "event"].rows()]


def test_fault_is_left_out_on_all_of_its_targets_and_no_other_is():
    sim = Simulation()
    a, b = (Backend(sim, name, service_time=1) for name in "ab")
    both = inject(sim, [a, b], Outage(), when=Window(start=1, duration=1))
    inject(sim, a, Outage(), when=Window(start=3, duration=1))
    assert sim.faults.left_out == ()
    sim.faults.leave_out(both[1])
    sim.run()
    assert sim.faults.left_out == tuple(both)
    assert fault_events(sim) == [(3, "injected"), (4, "cleared")]


def disturbed(left_out=None):
    """A message is sent during a loss of all messages, during a partition, and afterwards."""
    sim = Simulation()
    network = Network(sim)
    sender, _ = (network.mailbox(name) for name in "ab")
    if left_out:
        sim.faults.leave_out(left_out)
    network.loss = 1
    network.loss = 1  # changes nothing, also if the loss is left out
    sender.send("b")
    sim.run(until=1)
    network.loss = 0
    network.partition([["a"], ["b"]])
    sender.send("b")
    sim.run(until=2)
    network.heal()
    sender.send("b")
    sim.run(until=3)
    return sim


@pytest.mark.parametrize(("kept", "reason"), [(0, "loss"), (1, "partition")])
def test_disturbance_of_a_network_that_is_left_out_drops_and_states_nothing(kept, reason):
    ids = disturbed().recording.frame("fault.injected")["fault_id"].to_list()
    sim = disturbed(left_out=ids[1 - kept])
    assert sim.recording.frame("fault.injected")["fault_id"].to_list() == [ids[kept]]
    assert fault_events(sim) == [(kept, "injected"), (kept + 1, "cleared")]
    assert sim.recording.frame(Network.MessageDropped)["reason"].to_list() == [reason]
