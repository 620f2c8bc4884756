"""Compiled functions behave as Python's do, and no input or callback makes them crash or leak."""

import contextlib
import copy
import gc
import inspect
import math
import sys
import traceback
import weakref
from fractions import Fraction
from heapq import heappush
from itertools import repeat
from typing import ClassVar
from unittest import mock

import numpy as np
import pytest
import simpy
from hypothesis import given, strategies as st

from foundation_lab import Simulation, Slots, _core
from foundation_lab.recording.storage.columns import (
    NO_CODE,
    NO_INT,
    TYPE_ERRORS,
    Codebook,
    append_bytes,
    clear_for_reuse,
    packed,
)
from foundation_lab.recording.storage.tables import EmitterTable
from foundation_lab.simulation import Lifo
from foundation_lab.simulation.kernel import run_loop
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.resources.disciplines import Ticket
from foundation_lab.telemetry.event import Event, Label, Seconds

pytestmark = pytest.mark.skipif(not _core.IS_COMPILED, reason=_core.DESCRIPTION)

ERRORS = (ArithmeticError, AttributeError, LookupError, RuntimeError, TypeError, ValueError)


class Served(Event, frozen=True):
    """A customer was served."""

    event_name: ClassVar[str] = "compiled.served"
    till: Label
    duration: Seconds


class Wrapped:
    """Behaves as a generator, but is not one."""

    def __init__(self, generator):
        self.send, self.throw = generator.send, generator.throw


def shop(customers=12, discipline=None):
    """Return a simulation that uses every compiled function, with its slots."""
    sim = Simulation(seed=1)
    tills = Slots(sim, 1, discipline=discipline)
    served = sim.telemetry.emitting(Served)

    def customer(number):
        turn = tills.claim(Ticket(number) if number % 2 else None)
        if turn is not None:
            yield turn
        yield sim.timeout(0.75, [number])
        tills.release()
        served(f"till {number % 3}", sim.now)
        return [number]

    def sleeper():
        yield 1.25

    def source():
        for number in range(customers):
            sim.process(customer(number))
            sim.call_in(0.1, print).cancel()
            sim.call_in(0.2, lambda: served("timer", 1))
            doomed = sim.process(sleeper(), name="doomed")
            yield 0.5
            doomed.interrupt()
            with contextlib.suppress(simpy.Interrupt):
                yield doomed
            sim.process(1.0 / number for number in (4, 0)).defused = True
            sim.process(Wrapped(sleeper()))
            yield simpy.Timeout(sim, 0)
            yield 0

    sim.process(source())
    return sim, tills


# -- The same as in Python -------------------------------------------------------------------------

VALUES = st.one_of(
    st.none(),
    st.booleans(),
    st.floats(),
    st.builds(
        lambda bits, sign, offset: sign * 2**bits + offset,
        st.sampled_from([0, 7, 16, 30, 32, 53, 61, 63, 64]),
        st.sampled_from([-1, 1]),
        st.integers(-1, 1),
    ),
    st.sampled_from(["a", "b", "\ud800", np.float64(2), np.int64(3), Fraction(1, 2), [1]]),
)


@given(st.lists(VALUES, max_size=4), st.integers(-1, 3), st.integers(-1, 3))
def test_packing_gives_the_bytes_or_the_error_of_the_python_function(values, place, width):
    def outcome(function, typecode, null, codebook):
        try:
            return function(values, place, width, typecode, null, codebook), codebook
        except TYPE_ERRORS as error:
            return repr(error)

    for null in (None, -1, NO_CODE, NO_INT, math.nan):
        for typecode in "dqQIHb":
            for codebook in (Codebook, lambda: None):
                expected = outcome(packed.__wrapped__, typecode, null, codebook())
                assert outcome(packed, typecode, null, codebook()) == expected


@given(st.lists(st.integers(1, 5) | st.floats(0.5, 5), min_size=2, max_size=40))
def test_heap_has_the_layout_that_heapq_gives_it(delays):
    compiled, pure = Simulation(), Simulation()
    for delay in delays:
        compiled.timeout(delay)
        Simulation.timeout(pure, delay)
    for _ in delays:
        assert [each[:2] for each in compiled._later] == [each[:2] for each in pure._later]
        run_loop.process_events(compiled, [None])
        run_loop.process_events.__wrapped__(pure, [None])
        assert repr(compiled.now) == repr(pure.now)


@pytest.mark.parametrize("capacity", [np.int64(20), 2**70, math.inf])
def test_capacity_may_be_any_number(capacity):
    sim, tills = shop()
    tills.resize(capacity)
    sim.run(until=1.1)
    assert (tills.used, tills.waiting) == (2, 0)


def test_traceback_of_a_failed_process_begins_in_its_generator():
    sim = Simulation()
    process = sim.process(1.0 / number for number in (1, 0))
    process.defused = True
    sim.run()
    frames = traceback.extract_tb(process.value.__traceback__)
    assert [frame.name for frame in frames] == ["<genexpr>"]


@pytest.mark.usefixtures("no_garbage_collection")
@pytest.mark.parametrize("starter", ["main program", "timer", "process"])
@pytest.mark.parametrize(
    "keywords",
    [{}, {"name": None}, {"daemon": False}, {"daemon": 1}, {"daemon": True, "name": "ada"}],
)
def test_new_process_is_that_of_the_python_function(starter, keywords):
    sim, found = Simulation(), []

    def idle():
        yield 1.0

    def start_both():
        with sim.telemetry.context(node="far", cause=sim.telemetry.emit("test.cause")):
            for start in (sim.process, sim.process.__wrapped__.__get__(sim)):
                each = start(idle(), **keywords)
                found.append((each.name, each.daemon, each.context, each.cause))

    def parent():
        yield 0.5
        start_both()

    if starter == "main program":
        start_both()
    elif starter == "timer":
        sim.call_in(0.5, start_both)
    else:
        sim.process(parent())
    sim.run()
    compiled, python = found
    assert compiled == python


def test_methods_can_be_inspected_copied_and_mocked():
    sim = Simulation()
    assert list(inspect.signature(sim.process).parameters) == ["generator", "name", "daemon"]
    assert sim.process.__doc__.startswith("Start a process.")
    assert weakref.WeakMethod(sim.timeout)() == sim.timeout
    assert copy.deepcopy(packed) is packed
    with mock.patch.object(Slots, "release", autospec=True) as release:
        Slots(sim, 1).release()
    release.assert_called_once()
    assert mock.create_autospec(Slots, instance=True).claim(None) is not None
    with pytest.raises(TypeError, match="missing 1 required positional argument: 'generator'"):
        sim.process()


def test_attribute_that_a_class_overrides_later_is_read_from_the_class():
    class Tills(Slots):
        pass

    tills = Tills(Simulation(), 100)
    assert [tills.claim() for _ in range(5)] == [None] * 5
    Tills.capacity = property(lambda _self: 5)
    assert tills.claim() is not None


# -- No crashes ------------------------------------------------------------------------------------

DELETED = object()


@pytest.mark.parametrize("value", [DELETED, None, "text", [()], -(2**70), 1.5])
def test_wrong_value_of_any_attribute_raises_an_exception_or_is_harmless(value):
    def objects():
        sim, tills = shop(4)
        sim.run(until=1.1)
        recording = [sim.telemetry, sim.recorder, sim.recorder.emitters]
        return [sim, tills, *recording, *sim.living()[:2], tills.discipline[0]]

    raised = 0
    for place, example in enumerate(objects()):
        for name, _ in inspect.getmembers(type(example), inspect.ismemberdescriptor):
            found = objects()
            original = getattr(found[place], name, None)
            if value is DELETED:
                with contextlib.suppress(AttributeError):  # a slot may have no value yet
                    delattr(found[place], name)
            else:
                setattr(found[place], name, copy.copy(value))
            try:
                run_loop.process_events(found[0], repeat(None, 30))
            except (*ERRORS, simpy.Interrupt, simpy.core.EmptySchedule):
                raised += 1
            setattr(found[place], name, original)  # later runs inspect earlier simulations
    assert raised > 10


@pytest.mark.parametrize("entry", [None, (), (1.0, 2), [1.0, 2, 3], (1.0, 2, 3), ("a", 2, 3)])
@pytest.mark.parametrize("place", [0, 1, 2])
def test_foreign_entry_in_the_event_queue_raises_an_exception(entry, place):
    sim = Simulation()
    sim.timeout(1.0)
    sim.timeout(2.0)
    sim._later.insert(place, entry)
    with pytest.raises((TypeError, AttributeError)):
        sim.run()


@pytest.mark.parametrize("action", [lambda sim: sim.timeout(9.0), Simulation.run])
def test_comparison_that_empties_the_event_queue_raises_an_exception(action):
    class Time(float):
        pass

    sim = Simulation()
    for rank in range(8):
        heappush(sim._later, (Time(rank + 1), rank, sim.event()))
    Time.__lt__ = Time.__gt__ = lambda *_: sim._later.clear()
    with pytest.raises(RuntimeError, match="changed size"):
        action(sim)


def test_list_that_is_emptied_while_it_is_packed_is_not_read_further():
    class Text(str):
        __slots__ = ()

        def __hash__(self):
            values.clear()
            return 0

    values = [Text(number) for number in range(100)]
    assert packed(values, 0, 1, "I", None, Codebook()) == b""


def test_finalizer_may_append_to_a_list_that_is_being_cleared():
    class Value:
        def __del__(self):
            values.append("late")

    values = [1.5, Value(), *map(float, range(100))]
    clear_for_reuse(values)
    assert values == ["late"]


def test_entry_of_the_event_queue_does_not_change_while_something_refers_to_it():
    def ticks(gap):
        for step in range(20):
            yield gap
            found = sim._later if step % 3 else []
            empty = [each for each in gc.get_objects(0) if type(each) is tuple and len(each) == 3]
            empty = [each for each in empty if all(item is None for item in each)]
            kept.extend((entry, [*entry]) for entry in (*found, *empty))

    gc.collect(0)  # the young objects of earlier tests would be searched at each step
    sim, kept = Simulation(), []
    sim.process(ticks(1.0))
    sim.process(ticks(0.7))
    sim.run()
    assert len(kept) > 20
    assert all([*entry] == items for entry, items in kept)


@pytest.mark.parametrize("method", ["append", "popleft"])
@pytest.mark.parametrize("on_class", [True, False])
@pytest.mark.usefixtures("no_garbage_collection")
def test_replaced_method_of_a_queue_discipline_is_called(method, on_class, monkeypatch):
    sim, tills = shop()
    spy = mock.Mock(wraps=getattr(tills.discipline, method))
    monkeypatch.setattr(type(tills.discipline) if on_class else tills.discipline, method, spy)
    sim.run()
    assert spy.called


@given(st.lists(st.tuples(st.binary(max_size=40), st.integers(0, 5))))
def test_appended_bytes_are_those_of_the_python_function(steps):
    buffer, expected = bytearray(), bytearray()
    for data, removed in steps:
        append_bytes(buffer, data)
        expected += data
        del buffer[:removed], expected[:removed]
        assert buffer == expected


def test_buffer_that_is_being_read_is_not_moved():
    buffer = bytearray(b"ab")
    with memoryview(buffer), pytest.raises(BufferError):
        append_bytes(buffer, b"c" * 100)
    assert buffer == b"ab"


def test_replaced_name_of_processes_is_recorded(monkeypatch):
    shop()[0].run()
    sim, _ = shop()
    monkeypatch.setattr(Process, "name", property(lambda _: "anonymous"))
    sim.run()
    assert set(sim.recording.events["process"]) == {"anonymous", "main"}


def test_cycle_through_a_reused_entry_of_the_event_queue_is_collected():
    def ticks():
        yield 1.0
        yield 1.0
        gc.collect()  # stops tracking the entry of the first wait
        yield 1.0

    sim = Simulation()
    sim.process(ticks())
    sim.run(until=2.5)
    gone = weakref.ref(sim)
    del sim
    gc.collect()
    assert gone() is None


def test_failed_allocation_raises_memory_error_and_leaves_whole_rows(capi):
    failures = 0
    for allocation in range(60):
        sim = Simulation()
        tills, served = Slots(sim, 1), sim.telemetry.emitting(Served)
        sim.process(sim.timeout(delay) for delay in repeat(1.5, 20))
        sim.process(sim.process(sim.sleep(0.7)) for _ in range(20))
        gc.disable()  # finalizers of other tests' objects must not fail
        try:
            capi.set_nomemory(allocation, allocation + 1)
            for _ in range(8):
                served("till", 1.0)
                tills.claim()
                sim._process(repeat(None, 4))
                packed(sim.recorder.stamps, 0, 4, "d", None, None)
        except MemoryError:
            failures += 1
        finally:
            capi.remove_mem_hooks()
            gc.enable()
        rows = sim.telemetry.sequence
        assert len(sim.recorder.stamps) == 4 * rows
        assert len(sim.recorder.table_of(Served).pending) == 2 * rows
    assert failures > 30


def test_failed_allocation_registers_an_emitter_wholly_or_not_at_all(capi):
    main, failures = Simulation().telemetry.main, 0
    for allocation in range(12):
        emitters = EmitterTable(1 << 31, Codebook())  # Python 3.14 reuses smaller integers
        gc.disable()
        try:
            capi.set_nomemory(allocation, allocation + 1)
            for _ in range(10):
                emitters.register(main)
        except MemoryError:
            failures += 1
        finally:
            capi.remove_mem_hooks()
            gc.enable()
        emitters.flush()
        assert emitters.node.rows == emitters.process.rows == len(emitters)
    assert failures > 8


# -- No leaks --------------------------------------------------------------------------------------


@pytest.mark.parametrize("discipline", [lambda: None, Lifo])
def test_run_leaves_no_objects_or_references(discipline):
    def counts_after_a_run():
        sim, _ = shop(600, discipline())
        sim.run()
        sim.recorder.flush()
        assert sim.recorder.rows == 1200
        gone = weakref.ref(sim)
        del sim, _
        while gc.collect():
            pass
        assert gone() is None
        shared = [sys.getrefcount(each) for each in (None, True, False, simpy.events.PENDING, -1)]
        return [sys.getallocatedblocks(), getattr(sys, "gettotalrefcount", int)(), *shared]

    gc.freeze()  # the collections need not traverse the objects of all other tests
    _, before, after = (counts_after_a_run() for _ in range(3))
    assert after == pytest.approx(before, abs=150)
