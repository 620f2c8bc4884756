"""Checks that pass because the work of the test never began."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio

import pytest

from foundation_lab import Backend, Simulation, Workload, constant_rate
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network, Session
from foundation_lab.testing import VacuousWait, assert_count, refute_event

ACTIONS = {
    "process": lambda sim, db: sim.process(db.request()),
    "timer": lambda sim, db: sim.call_in(1, db.kill),
    "task": lambda sim, db: (db.check_health(), sim.task(asyncio.sleep(1))),
    "process after an event": lambda sim, db: (db.check_health(), sim.process(db.request())),
}


@pytest.mark.parametrize("action", ACTIONS)
@pytest.mark.parametrize(("check", "limit"), [(refute_event, {}), (assert_count, {"at_most": 1})])
def test_check_within_no_time_warns_if_work_is_still_to_come(action, check, limit):
    sim = Simulation()
    db = Backend(sim, "db", service_time=1)
    with (
        pytest.warns(VacuousWait, match="no virtual time passed with within=0"),
        check(sim, Backend.Served, within=0, **limit),
    ):
        ACTIONS[action](sim, db)
    sim.run()


def test_check_within_no_time_is_sound_if_its_block_did_the_work():
    sim = Simulation()
    db = Backend(sim, "db", service_time=1.5)
    Workload(sim, "web", constant_rate(1), db.request)
    with refute_event(sim, Backend.Rejected, within=0):
        sim.run(until=3.2)
    with refute_event(sim, Backend.Rejected, within=0):
        db.check_health()


def vote(sim):
    registry = AgentRegistry(sim, network=Network(sim))
    voters = [registry.register(name).name for name in "abc"]
    return Coordinator(sim, registry).session(voters, MajorityVote("?", ["yes"]), timeout=1)


def test_refutation_warns_of_a_session_that_never_started():
    sim = Simulation()
    with (
        pytest.warns(VacuousWait, match="was created but never started. Call its start"),
        refute_event(sim, Session.Failed),
    ):
        session = vote(sim)
    with refute_event(sim, Session.Failed):
        session.start()
