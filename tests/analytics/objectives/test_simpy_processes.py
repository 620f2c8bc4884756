"""Objectives on the entities and process functions of a SimPy model."""

import pytest
import simpy

from foundation_lab import Simulation, lab, telemetry, testing


def clinic(env):
    """Every 10 units of time, a patient waits 2 for a call in vain, and is treated for 3."""
    nurse = simpy.Resource(env)

    def patient():
        with telemetry.span("visit"), nurse.request() as turn:
            yield turn
            yield env.event() | env.timeout(2)
            yield env.timeout(3)

    def arrivals():
        while True:
            env.process(patient())
            yield env.timeout(10)

    env.process(arrivals())
    return env


def monitored_clinic(*, floods):
    sim = clinic(Simulation(1))
    testing.monitor(sim, testing.never("ward.flooded")).attach()
    if floods:
        sim.call_at(50, lambda: sim.telemetry.emit("ward.flooded"))
    return sim


def verdicts(run, limits):
    return run.with_objectives(at_most=limits).frame("objectives")["verdict"].to_list()


@pytest.mark.parametrize("metric", ["journeys.p99", "journeys.visit.p99"])
def test_journeys_are_the_declared_entities(metric):
    run = lab.run(lambda: clinic(simpy.Environment()), until=100)
    assert verdicts(run, {metric: 2 + 3}) == ["met"]
    assert verdicts(run, {metric: 4.9}) == ["missed"]


@pytest.mark.filterwarnings("ignore::foundation_lab.errors.ModelDefect")
@pytest.mark.parametrize(("floods", "verdict"), [(False, "met"), (True, "undecided")])
def test_a_count_of_processes_meets_no_limit_if_a_rule_was_violated(floods, verdict):
    with lab.record():  # it observes the processes
        run = lab.run(monitored_clinic(floods=floods), until=99)
    assert verdicts(run, {"patient.timer_wins": 10})[-1] == verdict
    assert verdicts(run, {"patient.timer_wins": 9})[-1] == "missed"
