"""Whole models have the same events on the compiled kernel and recorder, and leak nothing."""

import gc
import os
import subprocess
import sys
import weakref
from pathlib import Path

import pytest

from foundation_lab import Simulation, _core
from foundation_lab.agents import AgentRegistry, PeerSession
from tests.core import busy_agents, busy_queues

needs_the_core = pytest.mark.skipif(not _core.IS_COMPILED, reason=_core.DESCRIPTION)

PROGRAM = """
from tests.core import busy_agents, busy_queues
print(*busy_agents.outcomes(), *busy_queues.outcomes(), sep="\\n")
"""


@pytest.fixture(scope="module")
def outcomes_of_queues():
    return busy_queues.outcomes()


@needs_the_core
def test_agents_and_queues_have_the_same_digests_without_the_compiled_core(outcomes_of_queues):
    pure = subprocess.check_output(
        [sys.executable, "-c", PROGRAM],
        cwd=Path(__file__).parents[2],
        env={**os.environ, "FOUNDATION_LAB_PURE": "1"},
        text=True,
    )
    assert pure.splitlines() == busy_agents.outcomes() + outcomes_of_queues


def test_queues_have_the_same_digests_if_their_events_wait_for_a_handler(outcomes_of_queues):
    def observed(seed):
        sim, _ = busy_queues.busy_queue(seed)
        sim.telemetry.attach("check", "queue", lambda _: sim.check_invariants(), on_error="raise")
        return busy_queues.outcome(sim)

    assert list(map(observed, busy_queues.SEEDS)) == outcomes_of_queues


def test_events_of_sessions_cause_nothing_with_or_without_a_handler():
    sim, seen = Simulation(), []
    ada = AgentRegistry(sim).register("ada")
    cause = sim.telemetry.emit("test.cause")
    for _ in range(2):  # the first event of a class takes the way through Python
        PeerSession(ada, "probe").complete()
    sim.telemetry.attach("see", PeerSession.Completed, seen.append)
    PeerSession(ada, "probe").complete()
    assert sim.recording.frame(PeerSession.Completed)["cause"].to_list() == [cause] * 3
    assert (sim.telemetry.main.cause, len(seen)) == (cause, 1)


def run_of_agents():
    sim, registry = busy_agents.busy_agents(latency=0.125)
    sim.run(until=60)
    assert registry.network.sent > 1000
    return sim


def run_of_a_queue():
    sim, jobs = busy_queues.busy_queue(1)
    sim.run(until=200)
    assert jobs.acknowledged > 500
    return sim


@needs_the_core
@pytest.mark.parametrize("run", [run_of_agents, run_of_a_queue])
def test_run_leaves_no_objects_or_references(run):
    def counts_after_a_run():
        sim = run()
        sim.recorder.flush()
        gone = weakref.ref(sim)
        del sim
        while gc.collect():
            pass
        assert gone() is None
        shared = (None, True, False, "", "ada", "jobs", -1, 0, 1)
        # Not the total of a debug build: it misses the references that msgspec's wheel takes.
        return [sys.getallocatedblocks(), *map(sys.getrefcount, shared)]

    gc.freeze()  # the collections need not traverse the objects of all other tests
    _, before, after = (counts_after_a_run() for _ in range(3))
    assert after == pytest.approx(before, abs=150)
