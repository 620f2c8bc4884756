"""A consumer that empties its queue at intervals has no backlog, wherever in a cycle a run ends."""

import pytest
import simpy

from foundation_lab import Queue, Simulation, Workload, lab, poisson
from foundation_lab.experiments.sweep.cautions import run_length
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer

SIZES = pytest.mark.parametrize(("size", "falls_behind"), [(1000, False), (20, True)])


def with_queue(seed=1, size=1000, keep="events"):
    sim = Simulation(seed, keep=keep)
    rows = Queue(sim, "rows")

    def load():
        while True:
            yield sim.timeout(20)
            for _ in range(min(size, rows.waiting)):
                (yield from rows.receive()).ack()

    sim.process(load())
    Workload(sim, "web", poisson(2), lambda: rows.publish("row"))
    return sim


def with_store(size=1000):
    env = simpy.Environment()
    rows = simpy.Store(env)
    rows.role = "queue"

    def write():
        while True:
            yield env.timeout(0.45)
            yield rows.put(object())

    def load():
        while True:
            yield env.timeout(20)
            for _ in range(min(size, len(rows.items))):
                yield rows.get()

    env.process(write())
    env.process(load())
    return env


@SIZES
@pytest.mark.parametrize("model", [with_queue, with_store])
def test_run_reports_trouble_only_if_the_batches_fall_behind(model, size, falls_behind):
    run = lab.run(model, until=99, overrides={"size": size})
    _, is_trouble, *_ = answer(Evidence(run))
    assert is_trouble == falls_behind


@SIZES
@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_sweep_needs_longer_runs_only_if_the_batches_fall_behind(keep, size, falls_behind):
    values = {"size": size, "keep": keep}
    results = lab.sweep(with_queue, seeds=2, until=99, overrides=values, workers=0)
    assert any(run_length.cautions({"": results.runs[0].finished})) == falls_behind
