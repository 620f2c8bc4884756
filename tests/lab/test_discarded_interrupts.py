"""Ctrl-C stops a series of runs even if it lands in a finalizer, where Python discards it."""

import gc
import signal
import sys
import weakref
from contextlib import suppress

import pytest

from foundation_lab import Backend, Outage, Simulation, Workload, inject, lab, poisson
from foundation_lab.errors import RunInterrupted
from foundation_lab.simulation.checks import finished_runs
from tests.experiments.explain.models import BYSTANDER, CRASH, LOST_REPLY, payments, quiet_run
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

HERE = {"until": 12, "workers": 0}
LIMIT = {"at_most": {"error_rate": "1%"}}


def ctrl_c():
    signal.raise_signal(signal.SIGINT)


class Interrupting:
    def __del__(self):
        ctrl_c()


def in_del():
    Interrupting()


def in_weak_reference():
    weakref.finalize(set(), ctrl_c)


def in_generator():
    def process():
        try:
            yield
        finally:
            ctrl_c()

    next(process())


def shop(seed=1, concurrency=4, outages=()):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=0.05, concurrency=concurrency)
    Workload(sim, "web", poisson(5), db.request)
    for start in outages:
        inject(sim, db, Outage(start=start, duration=1))
    return sim


@pytest.fixture
def press_after_each_run(monkeypatch):
    """Return a function that arranges this, and returns the simulations that run from then on."""

    def arrange():
        ended, run = [], Simulation.run

        def running(sim, *arguments, **options):
            ended.append(sim)
            return run(sim, *arguments, **options)

        monkeypatch.setattr(Simulation, "run", running)
        monkeypatch.setattr(finished_runs, "MANY_EVENTS", 0)
        monkeypatch.setattr(gc, "collect", lambda *_: ended and in_del())
        return ended

    return arrange


@pytest.mark.parametrize("press", [in_del, in_weak_reference, in_generator])
@pytest.mark.parametrize("workers", [0, 1])
def test_sweep_stops_and_keeps_its_finished_runs(press, workers):
    hook = sys.unraisablehook
    with pytest.warns(RunInterrupted):
        results = lab.sweep(shop, seeds=5, until=1, workers=workers, progress=lambda *_: press())
    assert (results.interrupted, len(results)) == (True, 1)
    assert sys.unraisablehook is hook
    assert not lab.sweep(shop, seeds=2, **HERE).interrupted


@pytest.mark.parametrize(
    "verb",
    [
        lambda **options: lab.gate(shop, seeds=5, **options).results,
        lambda **options: lab.find(shop, "concurrency", [1, 2, 3], **options).results,
        lambda **options: lab.fault_sweep(shop, **options),
        lambda **options: lab.fault_sweep(shop, schedules=5, **options),
    ],
    ids=["gate", "find", "fault_sweep", "schedules"],
)
@pytest.mark.filterwarnings("ignore")
def test_other_experiments_stop(verb):
    counts = []

    def progress(done, _):
        counts.append(done)
        in_del()

    assert verb(progress=progress, **HERE, **LIMIT).interrupted
    assert counts == [1]


@pytest.mark.parametrize("verb", [lab.impact, lambda run: lab.anomalies(run, seeds=5)])
def test_reruns_stop_at_a_collection(verb, press_after_each_run):
    run = lab.run(shop, overrides={"outages": (3, 7)}, until=12)
    reruns = press_after_each_run()
    with pytest.raises(KeyboardInterrupt):
        verb(run)
    assert len(reruns) == 1


def test_explanation_stops_at_a_collection(press_after_each_run):
    run = quiet_run(payments, BYSTANDER, LOST_REPLY, CRASH)
    press_after_each_run()
    with pytest.raises(KeyboardInterrupt):
        lab.explain(run)


def test_run_of_a_sweep_does_not_begin_after_an_interrupt_in_its_setup():
    built = []

    def model(seed):
        built.append(shop(seed))
        in_del()
        return built[-1]

    with pytest.warns(RunInterrupted):
        lab.sweep(model, seeds=3, **HERE)
    assert [sim.now for sim in built] == [0]


def test_other_errors_of_finalizers_are_reported_and_stop_nothing(monkeypatch):
    reported = []
    monkeypatch.setattr(sys, "unraisablehook", lambda each: reported.append(each.exc_type))

    def progress(*_):
        weakref.finalize(set(), int, "many")
        with suppress(KeyboardInterrupt):
            ctrl_c()

    assert not lab.sweep(shop, seeds=2, progress=progress, **HERE).interrupted
    assert reported == [ValueError] * 2


def test_seeds_of_a_test_stop(pytester):
    pytester.makepyfile("""
import signal, weakref

def test_it(sim):
    assert sim.seed == 0
    weakref.finalize(set(), signal.raise_signal, signal.SIGINT)
""")
    result = run_pytest(pytester, "--lab-seeds=3", no_reraise_ctrlc=True)
    assert result.ret == pytest.ExitCode.INTERRUPTED
