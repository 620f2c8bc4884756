"""Only the run that the user asked for may end early at Ctrl-C, and it says so."""

import signal
import warnings
from contextlib import contextmanager
from unittest import mock

import pytest

from foundation_lab import Backend, Outage, Simulation, Workload, inject, lab, poisson

pytestmark = pytest.mark.filterwarnings("error")

SCENARIO = """
name: shop
description: An outage.
seed: 1
horizon: 12
services:
  db: {kind: backend, service_time: 0.05}
workloads:
  web: {arrivals: {kind: poisson, rate: 5}, call: [db]}
faults:
  - {kind: outage, service: db, start: 4, duration: 4}
"""


def shop(seed=1):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=0.05)
    Workload(sim, "web", poisson(5), db.request)
    inject(sim, db, Outage(start=4, duration=4))
    return sim


@pytest.fixture(params=["function", "scenario"])
def model(request, tmp_path):
    if request.param == "function":
        return shop
    (tmp_path / "shop.yaml").write_text(SCENARIO, encoding="utf-8")
    return tmp_path / "shop.yaml"


@contextmanager
def ctrl_c_in_each_run():
    run = Simulation.run

    def interrupted(sim, *arguments, **options):
        sim.call_at(6, lambda: signal.raise_signal(signal.SIGINT))
        return run(sim, *arguments, **options)

    with mock.patch.object(Simulation, "run", interrupted):
        yield


def test_interrupted_repeat_raises_and_is_not_remembered(model):
    run = lab.run(model, until=12)
    for repeat in (lab.impact, lab.reproduce):
        with ctrl_c_in_each_run(), pytest.raises(KeyboardInterrupt):
            repeat(run)
    assert lab.impact(run).frame.equals(lab.impact(lab.run(model, until=12)).frame)


def test_interrupted_repeat_of_a_row_raises(model):
    results = lab.sweep(model, seeds=1, until=12, workers=0, progress=False)
    with ctrl_c_in_each_run(), pytest.raises(KeyboardInterrupt):
        results.recording(0)


def test_interrupted_check_of_a_saved_model_raises(tmp_path):
    folder = lab.run(shop, until=12).save(tmp_path / "run")
    with ctrl_c_in_each_run(), pytest.raises(KeyboardInterrupt):
        lab.load(folder, model=shop)


@pytest.mark.parametrize("make", [lab.run, lab.aggregate])
def test_interrupted_run_warns_and_is_returned_even_if_warnings_are_errors(model, make):
    with ctrl_c_in_each_run(), warnings.catch_warnings(record=True) as warned:
        assert make(model, until=12).facts.status == "interrupted"
    assert [" at t=6, so the results" in str(warning.message) for warning in warned] == [True]


def test_run_that_its_model_stops_gives_no_warning():
    sim = shop()
    sim.call_at(6, sim.stop)
    assert lab.run(sim, until=12).facts.until == 6


def test_script_that_is_interrupted_in_a_sweep_gives_no_row(tmp_path):
    script = tmp_path / "clinic.py"
    text = "import simpy\nsimpy.Environment().run(until=1)\nraise KeyboardInterrupt\n"
    script.write_text(text, encoding="utf-8")
    results = lab.sweep(lambda seed: lab.run(script, seed=seed), seeds=1, workers=0)
    assert (results.interrupted, results.runs[0].finished) == (True, [])
