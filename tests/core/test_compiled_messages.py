"""The compiled way of a message behaves as Python's does, and neither crashes nor leaks."""

import gc
import inspect
import os
import subprocess
import sys
import weakref
from itertools import repeat
from pathlib import Path

import pytest
from hypothesis import given, strategies as st

from foundation_lab import ServiceDown, Simulation, _core
from foundation_lab.agents import AgentRegistry, Network, PeerSession
from foundation_lab.agents.network.message import copied, described
from foundation_lab.simulation.streams import first_numbers
from tests.core.busy_agents import BODIES, busy_agents, outcomes

pytestmark = pytest.mark.skipif(not _core.IS_COMPILED, reason=_core.DESCRIPTION)

ERRORS = (ArithmeticError, AttributeError, LookupError, RuntimeError, TypeError, ValueError)


def test_agents_have_the_same_digests_without_the_compiled_core():
    program = "from tests.core.busy_agents import outcomes; print(*outcomes(), sep='\\n')"
    pure = subprocess.check_output(
        [sys.executable, "-c", program],
        cwd=Path(__file__).parents[2],
        env={**os.environ, "FOUNDATION_LAB_PURE": "1"},
        text=True,
    )
    assert pure.splitlines() == outcomes()


@given(
    st.integers(2**96, 2**128 - 1) | st.sampled_from([0, -(2**100), 2**96 - 1, 2**128, 2**200]),
    st.sampled_from([0, 4, 64, 113, 114]),
)
def test_first_numbers_are_those_of_the_generator(seed, count):
    assert first_numbers(seed, count) == first_numbers.__wrapped__(seed, count)


@pytest.mark.parametrize("body", [*BODIES, "x" * 80, "x" * 81, 10**90, (), {}])
def test_body_is_copied_and_described_as_in_python(body):
    assert described(body) == described.__wrapped__(body)
    assert copied(body) == body
    assert (copied(body) is body) == (copied.__wrapped__(body) is body)


def test_context_of_the_main_program_returns_after_an_error_in_an_arrival():
    sim = Simulation()
    registry = AgentRegistry(sim, network=Network(sim, latency=1))
    registry.register("ada", node="far").send("ada")
    sim.telemetry.emit("test.later")
    sim.telemetry.attach("bug", Network.MessageReceived, lambda _: 1 / 0, on_error="raise")
    main = sim.telemetry.main
    before = main.context, main.cause
    with pytest.raises(ZeroDivisionError):
        sim.run()
    assert (main.context, main.cause) == before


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


@pytest.mark.parametrize("value", [None, "text", 1.5])
def test_wrong_value_of_any_attribute_raises_an_exception_or_is_harmless(value):
    def objects():
        sim, registry = busy_agents(latency=0.125)
        sim.run(until=0.3)
        agent, network = registry.get("ada"), registry.network
        delivery = next(event for _, _, event in sim._later if hasattr(event, "endpoint"))
        return sim, [network, agent, agent._life, delivery, network._links["ada", "bela"]]

    raised = 0
    for place, example in enumerate(objects()[1]):
        for name, _ in inspect.getmembers(type(example), inspect.ismemberdescriptor):
            sim, found = objects()
            before = getattr(found[place], name, None)
            setattr(found[place], name, value)
            try:
                sim._process(repeat(None, 80))
            except (*ERRORS, ServiceDown):
                raised += 1
            setattr(found[place], name, before)  # for the cleanup code of the processes
    assert raised > 15


def test_failed_allocation_raises_memory_error(capi):
    failures = 0
    for allocation in range(60):
        sim = Simulation()
        ada = AgentRegistry(sim, network=Network(sim, latency=1.0, loss=0.01)).register("ada")
        ada.pause()
        sim.run()
        gc.disable()  # finalizers of other tests' objects must not fail
        try:
            capi.set_nomemory(allocation, allocation + 1)
            for _ in range(3):
                ada.send("ada", "note", 1000)
                ada.after(1.0, print)
            sim._process(repeat(None, 6))
        except MemoryError:
            failures += 1
        finally:
            capi.remove_mem_hooks()
            gc.enable()
    assert failures > 20


def test_run_leaves_no_objects_or_references():
    def counts_after_a_run():
        sim, registry = busy_agents(latency=0.125)
        sim.run(until=60)
        sim.recorder.flush()
        assert registry.network.sent > 1000
        gone = weakref.ref(sim)
        del sim, registry
        while gc.collect():
            pass
        assert gone() is None
        shared = [sys.getrefcount(each) for each in (None, True, False, "", "ada", -1, 0, 1)]
        # Not the total of a debug build: it misses the references that msgspec's wheel takes.
        return [sys.getallocatedblocks(), *shared]

    gc.freeze()  # the collections need not traverse the objects of all other tests
    _, before, after = (counts_after_a_run() for _ in range(3))
    assert after == pytest.approx(before, abs=150)
