"""The short ways of a queue's messages behave as the long ones do, and neither crash nor leak."""

import gc
import inspect
import os
import subprocess
import sys
import weakref
from itertools import repeat
from pathlib import Path

import pytest

from foundation_lab import ServiceError, _core
from tests.core.busy_queues import SEEDS, busy_queue, outcome, outcomes

needs_the_core = pytest.mark.skipif(not _core.IS_COMPILED, reason=_core.DESCRIPTION)

ERRORS = (ArithmeticError, AttributeError, LookupError, RuntimeError, TypeError, ValueError)


@pytest.fixture(scope="module")
def usual_outcomes():
    return outcomes()


@needs_the_core
def test_queues_have_the_same_digests_without_the_compiled_core(usual_outcomes):
    program = "from tests.core.busy_queues import outcomes; print(*outcomes(), sep='\\n')"
    pure = subprocess.check_output(
        [sys.executable, "-c", program],
        cwd=Path(__file__).parents[2],
        env={**os.environ, "FOUNDATION_LAB_PURE": "1"},
        text=True,
    )
    assert pure.splitlines() == usual_outcomes


def test_queues_have_the_same_digests_if_their_events_wait_for_a_handler(usual_outcomes):
    def observed(seed):
        sim, _ = busy_queue(seed)
        sim.telemetry.attach("check", "queue", lambda _: sim.check_invariants(), on_error="raise")
        return outcome(sim)

    assert list(map(observed, SEEDS)) == usual_outcomes


@needs_the_core
@pytest.mark.parametrize("value", [None, 1.5])
def test_wrong_value_of_any_attribute_raises_an_exception_or_is_harmless(value):
    def objects():
        sim, jobs = busy_queue(1)
        sim.run(until=0.5)
        store, message = jobs._store, jobs.offer("job")
        return sim, [
            jobs.deliveries,
            jobs._publisher_side,
            jobs._events,
            store,
            store.ready,
            message,
        ]

    raised = 0
    for place, example in enumerate(objects()[1]):
        for name, _ in inspect.getmembers(type(example), inspect.ismemberdescriptor):
            sim, found = objects()
            before = getattr(found[place], name)
            setattr(found[place], name, value)
            try:
                sim._process(repeat(None, 60))
            except (*ERRORS, ServiceError):
                raised += 1
            setattr(found[place], name, before)  # for the cleanup code of the processes
    assert raised > 15


@needs_the_core
def test_run_leaves_no_objects_or_references():
    def counts_after_a_run():
        sim, jobs = busy_queue(1)
        sim.run(until=200)
        sim.recorder.flush()
        assert jobs.acknowledged > 500
        gone = weakref.ref(sim)
        del sim, jobs
        while gc.collect():
            pass
        assert gone() is None
        shared = (None, True, False, "jobs", "first-1", "waiting", "in_flight", "done", -1, 0, 1)
        return [sys.getallocatedblocks(), *map(sys.getrefcount, shared)]

    gc.freeze()  # the collections need not traverse the objects of all other tests
    _, before, after = (counts_after_a_run() for _ in range(3))
    assert after == pytest.approx(before, abs=150)
