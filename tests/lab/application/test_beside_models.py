"""An application that runs models inside its `lab.record` block."""

import gc
import pickle
from contextlib import ExitStack

import pytest
import simpy

from foundation_lab import Simulation, lab, telemetry
from foundation_lab.lab.application import termination
from foundation_lab.telemetry.application import emitting
from foundation_lab.testing import virtual_time

PAGES = {"page.start": 3, "page.stop": 3}


def simulate(env):
    def customer():
        with telemetry.span("visit"):
            yield env.timeout(2)
        telemetry.emit("bank.left")

    env.process(customer())
    env.run()
    return env


def serve(model):
    for number in range(3):
        with telemetry.span("page"):
            if number == 1:
                model()


@pytest.mark.parametrize("kind", [simpy.Environment, Simulation])
def test_each_event_goes_to_either_the_model_or_the_application(kind, tmp_path, recwarn):
    with lab.record() as alone:
        simulate(kind())
    with lab.record(out=tmp_path) as runs:
        serve(lambda: simulate(kind()))
        assert runs.application.counts == PAGES
    assert not recwarn.list
    assert [run.digest for run in runs] == [alone[0].digest]
    assert pickle.loads(pickle.dumps(runs)).application.counts == PAGES
    assert lab.load(tmp_path / "application").digest == runs.application.digest
    with pytest.warns(UserWarning, match="application"):
        assert lab.load(tmp_path).digest == runs[0].digest
    with pytest.warns(UserWarning, match="application"):
        lab.percentiles(tmp_path)


@pytest.mark.filterwarnings("ignore:.*(incomplete|several recordings)")
def test_checkpoint_has_a_finished_model_and_the_later_events(tmp_path):
    with lab.record(out=tmp_path) as runs:
        serve(lambda: lab.run(lambda: simulate(Simulation())))
        termination._SAVERS[-1].checkpoint()
        assert lab.load(tmp_path).counts == runs[0].counts
        assert lab.load(tmp_path / "application").counts == PAGES


def test_block_with_both_stands_for_neither():
    with lab.record() as runs:
        serve(lambda: simulate(Simulation()))
    with pytest.raises(TypeError, match=r"runs\.application"):
        lab.percentiles(runs)
    with pytest.raises(AttributeError, match=r"runs\.application"):
        runs.summary()
    assert repr(runs.application) in repr(runs)


@pytest.mark.parametrize("clock", ["real", "outside", "inside"])
def test_application_without_models_is_the_only_item(clock):
    sim = Simulation()
    with ExitStack() as blocks:
        if clock == "outside":
            blocks.enter_context(virtual_time(sim))
        runs = blocks.enter_context(lab.record())
        if clock == "inside":
            blocks.enter_context(virtual_time(sim))
        serve(int if clock == "real" else lambda: sim.run(until=1))
    assert runs.application is runs[0]
    assert runs.counts == PAGES


def test_garbage_of_an_earlier_model_is_no_application():
    def unfinished(env):
        try:
            yield env.timeout(9)
        finally:
            telemetry.emit("bank.left")

    env = simpy.Environment()
    env.process(unfinished(env))
    env.run(until=1)
    with lab.record() as runs:
        simulate(simpy.Environment())
        del env
        gc.collect()
    assert (len(runs.application), runs.counts["bank.left"]) == (0, 1)


def test_event_that_a_blocked_model_claims_stays_in_the_application(monkeypatch):
    blocked = Simulation()
    blocked.run_observers.is_running = True
    monkeypatch.setattr(emitting, "receiver_of_an_event", lambda: blocked.telemetry)
    with lab.record() as runs:
        serve(int)
    assert runs.application.counts == PAGES
