"""A drain phase always ends, and the run is kept."""

# lab: allow-sleep-in-file the models wait in virtual time, or spin until the watchdog halts them
import asyncio
import contextlib
import cProfile
import signal
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.errors import RunInterrupted
from foundation_lab.recording.source_model import model_of
from foundation_lab.simulation.drain import watchdog
from tests.experiments.harness.unasked_runs.models import (
    END,
    TICKS,
    obstacle_of,
    obstacle_with,
    with_a_long_job,
)


@pytest.fixture
def impatient(monkeypatch):
    for name, value in {"LONGEST_IN_LOOPS": 0, "LONGEST_IN_RUNS": 0, "LOOK_INTERVAL": 0.01}.items():
        monkeypatch.setattr(watchdog, name, value)


def spin(sim):
    while sim.now > END:  # lab: allow-sleep the hang is the subject of this test
        pass


def spin_despite_errors(sim):
    for _ in range(2):
        with contextlib.suppress(BaseException):
            spin(sim)


async def spin_in_a_task(sim):
    await asyncio.sleep(0)
    spin(sim)


@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize(
    "act", [spin, spin_despite_errors, lambda sim: sim.task(spin_in_a_task(sim))]
)
def test_loop_that_never_yields_is_halted_and_its_data_put_back(act):
    rows = []
    assert "stood still" in obstacle_with(lambda sim: (rows.append(1), act(sim)))
    assert len(rows) == TICKS


@pytest.mark.usefixtures("impatient")
def test_profiler_works_after_a_halt():
    assert obstacle_with(spin)
    assert cProfile.Profile().runcall(lambda: 1) == 1


@pytest.mark.usefixtures("impatient")
def test_loop_is_halted_in_any_thread():
    with ThreadPoolExecutor(1) as pool:
        assert "stood still" in pool.submit(obstacle_with, spin).result()


@pytest.mark.usefixtures("impatient")
def test_cleanup_code_that_spins_does_not_lose_the_result():
    def model():
        def process():
            try:
                yield 1000
            finally:
                spin(sim)

        sim = with_a_long_job(id)
        sim.process(process())
        return sim

    assert obstacle_of(model) is None


def test_clock_that_creeps_is_stopped():
    def creep():
        while True:
            yield 1e-6

    run = lab.run(lambda: with_a_long_job(lambda s: s.now == 110 and s.process(creep())), until=END)
    assert run.work()["outcome"].to_list() == [None]


@pytest.mark.usefixtures("impatient")
def test_model_whose_steps_become_costly_is_not_followed(monkeypatch):
    def think(sim):
        while True:
            yield 0.01
            sum(range(100_000))

    monkeypatch.setattr(watchdog, "LONGEST_IN_INSTANTS", 0.1)
    assert "too slow" in obstacle_with(lambda sim: sim.now == 110 and sim.process(think(sim)))


def leave(sim):
    if sim.now > END:
        raise SystemExit(3)


def test_exit_after_the_end_does_not_end_the_program():
    assert obstacle_with(leave) is None


def press_ctrl_c(sim):
    if sim.now == 110:
        signal.raise_signal(signal.SIGINT)


ACTS = {
    "once": press_ctrl_c,
    "in a loop": lambda sim: (press_ctrl_c(sim), spin(sim)),
    "twice": lambda sim: (
        press_ctrl_c(sim),
        press_ctrl_c(sim),
        sim.now > END and threading.Event().wait(),
    ),
}


@pytest.mark.parametrize("act", ACTS.values(), ids=ACTS)
def test_ctrl_c_ends_the_drain_phase_and_keeps_the_run(act):
    rows = []
    model = lab.repeatable(lambda: with_a_long_job(lambda sim: (rows.append(1), act(sim))))
    with pytest.warns(RunInterrupted):
        assert "interrupted" in obstacle_of(model)
    assert len(rows) == TICKS


def test_ctrl_c_in_a_drain_phase_ends_a_sweep_without_that_run():
    model = lab.repeatable(lambda seed: with_a_long_job(press_ctrl_c, seed))
    with warnings.catch_warnings(action="ignore"):
        results = lab.sweep(model, seeds=3, until=END, workers=0)
    assert results.interrupted
    assert not results.runs[0].outcomes


def test_ctrl_c_in_the_drain_phase_of_a_scenario_is_raised_for_a_caller_that_needs_it_whole():
    def interrupt(sim):
        fl.Workload(sim, "exports", fl.timestamps([0.5]), lambda: sim.sleep(1.5))
        sim.call_at(1.1, lambda: signal.raise_signal(signal.SIGINT))

    with pytest.raises(KeyboardInterrupt):
        model_of(lab.run("first_run", until=1)).repeat(interrupt)
