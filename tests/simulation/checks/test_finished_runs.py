"""The events of a run are freed once nobody uses them."""

import gc
import weakref

import pytest

from foundation_lab import (
    Backend,
    Crash,
    Outage,
    Simulation,
    Window,
    Workload,
    inject,
    lab,
    poisson,
)
from foundation_lab.recording.retention import Snapshots
from foundation_lab.simulation.checks import finished_runs

pytestmark = pytest.mark.filterwarnings("ignore")

RECORDERS = weakref.WeakSet()
ALIVE = []
"""The number of earlier runs that were in memory as each simulation was built."""


def shop(seed=1):
    ALIVE.append(len(RECORDERS))
    sim = Simulation(seed)
    RECORDERS.add(sim.recorder)
    db = Backend(sim, "db", concurrency=9, service_time=0.01)
    Workload(sim, "web", poisson(20), db.request)
    for start in (1, 3):
        inject(sim, db, Outage(), when=Window(start=start, duration=0.5))
    return sim


@pytest.fixture(autouse=True)
def _only_our_collections(monkeypatch):
    """Count every run as large, and keep Python from collecting by itself."""
    monkeypatch.setattr(finished_runs, "MANY_EVENTS", 100)
    monkeypatch.setattr(Snapshots, "new_events", 0)
    monkeypatch.setattr(
        "foundation_lab.experiments.harness.executors.worker.collect_garbage", lambda: None
    )
    thresholds = gc.get_threshold()
    gc.set_threshold(0)
    RECORDERS.clear()
    ALIVE.clear()
    yield
    gc.set_threshold(*thresholds)


def test_a_dropped_recording_is_freed_at_once():
    run = lab.run(shop, until=5)
    assert len(RECORDERS) == 1
    del run
    assert not RECORDERS


@pytest.mark.parametrize(
    "rerun",
    [
        lab.impact,
        lab.reproduce,
        lambda run: lab.anomalies(run, seeds=4),
        lambda run: lab.replay(run, seed=2),
        lab.aggregate,
        lambda run: lab.sweep(run, seeds=3, workers=0).recording(0),
    ],
    ids=["impact", "reproduce", "seeds", "replay", "aggregate", "sweep"],
)
def test_each_rerun_is_freed_before_the_next(rerun):
    run = lab.run(shop, until=5)
    rerun(run)
    assert set(ALIVE[1:]) == {1}
    assert len(RECORDERS) == 1


def test_runs_of_a_fault_sweep_are_freed():
    limits = {"at_most": {"p50": 9}}
    lab.fault_sweep(shop, faults=[Crash()], durations=[1, 2], seeds=3, until=9, workers=0, **limits)
    assert len(ALIVE) > 5
    assert max(ALIVE) <= 1


def test_finishing_a_simulation_frees_the_earlier_ones():
    for _ in range(4):
        lab.finish(shop(), 5)
    assert len(RECORDERS) == 1


def test_small_runs_share_a_collection(monkeypatch):
    events = len(lab.run(shop, until=5))
    monkeypatch.setattr(finished_runs, "MANY_EVENTS", 3 * events)
    for _ in range(7):
        lab.run(shop, until=5)
    assert ALIVE[1:] == [0, 1, 2, 0, 1, 2, 0]


def test_the_events_of_a_simulation_count_once_however_often_they_are_read():
    sim = shop()
    for until in (1, 2, 3):
        sim.run(until=until)
        events = len(sim.recording)
    assert Snapshots.new_events == events


def test_nothing_is_collected_inside_a_model_or_against_the_users_wish():
    def outer(seed):
        lab.run(shop, seed=seed, until=5)
        return len(RECORDERS)

    assert lab.sweep(outer, seeds=1, workers=0).frame["value"].item() == 1
    gc.disable()
    try:
        lab.run(shop, until=5)
        assert len(RECORDERS) == 1
    finally:
        gc.enable()


def test_a_recording_block_frees_the_earlier_ones():
    for _ in range(4):
        with lab.record():
            shop().run(until=5)
    assert len(RECORDERS) <= 1
