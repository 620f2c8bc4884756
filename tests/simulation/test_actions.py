"""A timer with a label records an action, and changes nothing else."""

from functools import partial

import pytest

from foundation_lab import Backend, Simulation, Workload, lab, poisson
from foundation_lab.agents import AgentRegistry


def taken(run):
    return run.frame("action.taken").select("time", "label").rows()


def causes(run):
    """Return the name of each event's cause, by the event's name."""
    events = run.lazy().select("sequence", "event", "cause").collect().rows()
    names = {number: name for number, name, _ in events}
    return {name: names.get(cause) for _, name, cause in events}


def test_only_labelled_timers_that_fire_are_recorded():
    sim, calls = Simulation(), []
    sim.call_at(1, lambda: calls.append(1), label="first")
    sim.call_in("2s", lambda: calls.append(2), label="second")
    sim.call_at(3, lambda: calls.append(3))
    sim.call_at(4, lambda: calls.append(4), label="cancelled").cancel()
    sim.call_at(9, lambda: calls.append(9), label="too late")
    assert taken(lab.run(sim, until=5)) == [(1, "first"), (2, "second")]
    assert calls == [1, 2, 3]


def test_an_action_causes_what_its_function_does_and_nothing_else():
    sim = Simulation()
    emit = sim.telemetry.emit

    def later():
        yield 1
        emit("of.process")

    def act():
        emit("one.event")
        emit("other.event")
        return later()

    sim.call_at(1, lambda: emit("earlier.timer"))
    sim.call_at(2, act, label="act")
    sim.call_at(4, lambda: emit("later.timer"))
    assert causes(lab.run(sim, until=5)) == {
        "earlier.timer": None,
        "foundation.action.taken": None,
        **dict.fromkeys(["one.event", "other.event", "of.process"], "foundation.action.taken"),
        "later.timer": "earlier.timer",
    }


@pytest.mark.parametrize("method", ["call_at", "call_in"])
@pytest.mark.parametrize(
    ("label", "error"), [("", ValueError), (" \n", ValueError), (24, TypeError), (False, TypeError)]
)
def test_a_label_must_be_some_text(method, label, error):
    sim = Simulation()
    with pytest.raises(error, match="label="):
        getattr(sim, method)(1, print, label=label)
    assert sim.peek() == float("inf")


def test_a_label_that_is_not_valid_unicode_is_escaped():
    sim = Simulation()
    sim.call_at(1, lambda: None, label="load é\udc80.csv")
    assert taken(lab.run(sim, until=2)) == [(1, "load é\\udc80.csv")]


def test_a_labelled_timer_can_end_its_agents_pause():
    sim, woke = Simulation(), []

    def main(agent):
        sim.call_in(5, partial(agent.resume), label="wake")
        agent.pause()
        yield 1
        woke.append(sim.now)

    AgentRegistry(sim).register("ann", main=main)
    sim.run(until=10)
    assert taken(sim.recording) == [(5, "wake")]
    assert woke


def test_an_action_during_the_drain_phase_acts_but_is_not_recorded():
    def overloaded(label):
        sim = Simulation(1)
        db = Backend(sim, "db", service_time=0.5, concurrency=1)
        Workload(sim, "web", poisson(6), db.request)
        sim.call_at(11, lambda: db.resize(9), label=label)
        return lab.run(sim, until=10)

    labelled, plain = overloaded("scale"), overloaded(None)
    assert labelled.digest == plain.digest
    assert labelled.work().equals(plain.work())


def test_a_run_without_events_counts_its_actions():
    sim = Simulation(keep="aggregates")
    sim.call_at(1, lambda: None, label="look")
    sim.run(until=2)
    assert sim.aggregates.counts == {"foundation.action.taken": 1}


def test_a_simpy_model_with_an_action_keeps_its_time_unit():
    with lab.record(time_unit="minutes") as runs:
        sim = Simulation()
        sim.process(sim.sleep(3))
        sim.call_at(2, lambda: None, label="open a second desk")
        sim.run(until=5)
    assert taken(runs[0]) == [(120, "open a second desk")]
