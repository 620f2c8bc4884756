"""Sweeps of SimPy models: seeds, metrics and the warning about equal runs."""

# ruff: noqa: NPY002  (models use the global generator of numpy)
import random
import re
import tempfile
import warnings
from functools import partial

import numpy as np
import pytest
import simpy

from foundation_lab import Simulation, analytics, lab
from foundation_lab.experiments.sweep.experiment import SameRuns
from tests.experiments.failing import with_failing_runs


def bank(seed, tellers=2, until=30, warm_up=10, own_seed=None):
    def customer():
        with counter.request() as turn:
            yield turn
            yield env.timeout(random.expovariate(1))

    def door():
        while True:
            yield env.timeout(random.expovariate(1.2))
            env.process(customer())

    if own_seed is not None:
        random.seed(own_seed)
    with lab.record(warm_up=warm_up) as runs:
        env = simpy.Environment()
        counter = simpy.Resource(env, tellers)
        env.process(door())
        env.run(until=until)
    return runs[0]


def draws(seed):
    return {
        "random": random.random(),
        "numpy": np.random.random(),
        "generator": np.random.default_rng().random(),
        "instance": random.Random().random(),
    }


def sweep(model, vary=None, **options):
    return lab.sweep(model, vary, **{"seeds": 3, "workers": 0, "progress": False, **options})


def test_numpy_without_its_source_of_entropy_warns_and_still_runs(monkeypatch):
    def model(seed):
        return np.random.random() + np.random.default_rng(seed).random()

    expected = sweep(model).frame["value"].to_list()
    monkeypatch.delattr(np.random.bit_generator, "randbits")
    with pytest.warns(RuntimeWarning, match="numpy"):
        assert sweep(model).frame["value"].to_list() == expected


def test_seed_decides_every_generator_and_those_of_the_caller_continue():
    first = sweep(draws).frame
    random.random(), np.random.random()
    states = random.getstate(), np.random.get_state()[1].tolist(), np.random.get_state()[2]
    assert sweep(draws).frame.equals(first)
    assert states == (
        random.getstate(),
        np.random.get_state()[1].tolist(),
        np.random.get_state()[2],
    )
    assert len({value for name in draws(0) for value in first[name]}) == 12
    assert draws(0)["generator"] not in first["generator"]


def test_generator_of_the_standard_library_does_not_shift_those_of_the_model():
    def with_temporary_name(seed):
        next(tempfile._RandomNameSequence())
        return draws(seed)

    assert sweep(with_temporary_name).frame.equals(sweep(draws).frame)


def test_simulation_keeps_its_own_stream_for_libraries():
    def model(seed):
        with Simulation(seed).stream.shared():
            return random.random()

    expected = [Simulation(seed).stream("random").random() for seed in range(3)]
    assert sweep(model).frame["value"].to_list() == expected


def test_workers_draw_the_same_numbers():
    assert sweep(draws, workers=1).digest == sweep(draws).digest


def test_metrics_are_the_figures_after_the_warm_up():
    results = sweep(bank)
    recording = results.recording(1)
    usage = analytics.resource_usage(recording, start=10)
    assert results.frame["counter.mean_wait"][1] == usage["mean_wait"].item()
    assert recording.facts.seed == 1
    assert results.summary()["metric"].to_list() == [
        "counter.utilisation", "counter.mean_wait", "counter.p95_wait", "counter.still_waiting",
    ]  # fmt: skip
    assert "success" not in results.frame.columns


@with_failing_runs
def test_run_that_ends_within_its_warm_up_fails():
    assert "within its warm-up of 40" in sweep(bank, {"warm_up": [40]}).frame["error"][0]


def test_intervals_hold_the_values_of_erlangs_formula():
    results = sweep(bank, {"until": [3000], "warm_up": [100]}, seeds=10)
    # M/M/2 at a load of 1.2: 45 % wait, for 1 / (2 - 1.2) on average.
    expected = {
        "counter.mean_wait": 0.5625,
        "counter.utilisation": 0.6,
        "counter.mean_queue": 0.675,
    }
    for row in results.summary(*expected, confidence=0.99).to_dicts():
        assert row["low"] < expected[row["metric"]] < row["high"] < 1.5 * row["low"]


def test_equal_runs_without_a_known_source_of_chance_give_a_warning():
    with pytest.warns(SameRuns, match="remove it") as caught:
        sweep(lambda _: 0.5)
    assert caught[0].filename == __file__


@pytest.mark.parametrize("model", [bank, lambda _: {"lost": 0, "share": 1.0, "met": True}])
def test_different_runs_and_equal_counts_give_no_warning(model):
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        assert sweep(model).frame["error"].null_count() == 3


def centre(seed, agents):
    """Callers hang up after 2 minutes on average; the calls need five agents."""

    def caller():
        with agent.request() as turn:
            if turn in (yield turn | env.timeout(random.expovariate(1 / 2))):
                yield env.timeout(random.expovariate(1 / 10))

    def line():
        while True:
            yield env.timeout(random.expovariate(1 / 2))
            env.process(caller())

    with lab.record() as runs:
        agent = simpy.Resource(env := simpy.Environment(), agents)
        env.process(line())
        env.run(until=200)
    return runs[0]


def test_search_does_not_take_callers_who_hang_up_for_short_waits():
    found = lab.find(centre, "agents", [1, 4], "agent.mean_wait", at_most=4, workers=0)
    assert found.value == 4
    assert "a miss if most requests in a run were not granted" in found.cautions[0]
    assert re.search(
        r"Only 6\d.* % \(agents=4\) of the requests for agent were granted", str(found)
    )
    assert "were granted; the rest gave up" in found._repr_html_()


def test_gate_fails_on_waits_of_a_minority():
    def gate(agents):
        model = partial(centre, agents=agents)
        return lab.gate(model, seeds=2, at_most={"agent.mean_wait": 9}, workers=0)

    overloaded, staffed = gate(1), gate(10)
    assert (bool(overloaded), bool(staffed)) == (False, True)
    assert "too few requests were granted" in str(overloaded)
    assert "granted" not in str(staffed)


def test_sweep_names_the_settings_in_which_many_were_not_served():
    limits = {"agent.p95_wait": 99}
    results = lab.sweep(centre, {"agents": [1, 10]}, seeds=2, at_most=limits, workers=0)
    assert results.frame["met"].to_list() == [False, False, True, True]
    (caution,) = results.cautions
    assert re.fullmatch(r"Only [\d.]+ % \(agents=1\) of the requests for agent were .*", caution)
    assert caution in str(results)
    assert "the rest gave up" in results._repr_html_()
    low, high = results.summary("agent.granted_share")["estimate"]
    assert (low, high) == pytest.approx((0.2, 1), abs=0.1)
