"""The verdicts of `find`, and its allowance for looking at a value several times."""

import math
import re
from collections import defaultdict
from functools import partial

import numpy as np
import pytest
from scipy import stats

from foundation_lab import Backend, Simulation, Workload, lab, poisson
from foundation_lab.experiments.sweep.experiment import Experiment
from tests.experiments.failing import with_failing_runs
from tests.experiments.harness.models import shop

SLOTS = "services.db.concurrency"
find = partial(lab.find, workers=0, progress=False)


def noisy(seed, n, noise=1.0):
    return 10 - n + noise * np.random.default_rng(seed).normal()


@pytest.mark.parametrize(("max_runs", "confidence"), [(200, 0.95), (60, 0.8)])
def test_intervals_have_an_error_in_proportion_to_their_runs(max_runs, confidence):
    found = find(
        noisy, "n", range(9), "value", at_most=5.2, max_runs=max_runs, confidence=confidence
    )
    assert len(found.results) == found.steps["runs"].sum() <= max_runs
    for step in found.steps.to_dicts():
        values = np.array([noisy(seed, step["value"]) for seed in range(step["runs"])])
        error = (1 - confidence) * step["runs"] / (6 * max_runs)
        ends = stats.t.interval(1 - 2 * error, len(values) - 1, values.mean(), stats.sem(values))
        assert (step["estimate"], step["low"], step["high"]) == pytest.approx(
            (values.mean(), *ends)
        )
        assert (step["limit"], step["met"]) == (5.2, (values <= 5.2).sum())
        verdicts = {(True, True): {"met"}, (False, False): {"missed"}}
        assert step["verdict"] in verdicts.get(tuple(np.less(ends, 5.2)), {"undecided"})


def test_errors_of_all_looks_at_a_value_add_up_to_less_than_the_allowed_one(monkeypatch):
    looks, run = defaultdict(list), Experiment.run

    def counting(self, plan):
        run(self, plan)
        for runs in plan:
            looks[runs.setting["n"]].append(len(runs.seeds))

    monkeypatch.setattr(Experiment, "run", counting)
    found = find(lambda seed, n: (-1) ** seed, "n", [0], "value", at_most=0, max_runs=170)
    assert looks[0] == [5, 10, 20, 40, 80, 160, 170]
    last = found.steps.row(0, named=True)
    error_of_last = stats.t.sf(last["high"] / stats.sem([1, -1] * 85), 169)
    assert 0.02 < error_of_last * sum(looks[0]) / 170 < 0.025
    assert (bool(found), found.value, found.too_close) == (False, None, [0])
    assert found.headline == "No value of `n` was shown to keep value at most 0."
    (caution,) = found.cautions
    assert "no number of runs" in caution


def test_runs_without_a_failure_do_not_show_a_tiny_error_rate():
    def model(seed, errors):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=0.01, error_rate=errors)
        Workload(sim, "web", poisson(1), db.request)
        return sim

    search = partial(find, model, "errors", [0], until=10, at_least={"success": 0.99})
    found = search(max_runs=40)
    assert (bool(found), found.too_close) == (False, [0])
    needed = int(re.search(r"about (\d+) runs", found.cautions[0])[1])
    assert search(max_runs=needed).value == 0


def test_bisection_uses_five_runs_and_the_answer_twenty():
    found = find(partial(noisy, noise=0), "n", range(16), "value", at_most=5.5)
    assert found.steps.select("value", "runs", "verdict").rows() == [
        (4, 5, "missed"),
        (5, 20, "met"),
        (6, 20, "met"),
        (8, 5, "met"),
    ]


def test_larger_samples_reach_a_value_nearer_to_the_limit():
    def model(seed, n):
        return -0.2 * n + (-1) ** seed

    few, many = (find(model, "n", range(30), "value", at_most=0, max_runs=n) for n in (60, 600))
    assert few.value > many.value == 1
    assert "undecided" in few.steps["verdict"]
    assert few.too_close == [few.value - 1]


@pytest.mark.parametrize("nothing", [math.nan, {"value": None}, []])
def test_run_without_a_value_rejects_its_setting(nothing):
    def model(seed, hosts):
        return nothing if hosts < 5 and seed % 7 == 6 else 10

    found = find(model, "hosts", range(1, 9), "value", at_most=20)
    assert found.value == 5
    assert found.steps.filter(value=4)["verdict"].item() == "no value"
    assert found.cautions == ["Some runs produced no value, which counts as a miss."]


@with_failing_runs
def test_value_has_the_worst_verdict_of_its_limits_and_failures_are_named():
    found = find(lambda seed, n: {"a": 1 / n, "b": n}, "n", [0, 1], at_least={"a": 0.5, "b": 1})
    (failures,) = found.cautions
    assert failures.startswith("5 of 25 runs failed")
    assert "(n=0 and seed 0): ZeroDivisionError: division by zero" in failures
    assert found.value == 1
    assert found.headline.endswith("a at least 0.5 and b at least 1, but 5 runs failed.")


def test_latency_of_very_few_successes_is_a_miss(tmp_path):
    found = find(shop(tmp_path), "services.db.error_rate", [0.97], "mean", at_most=9, until=20)
    assert found.steps["verdict"].to_list() == ["missed"]


def test_percentile_with_too_few_values_gets_more_runs():
    found = find(lambda seed, n: [1.0] * 10, "n", [1], "p99", at_most=2)
    assert found.steps.select("runs", "verdict").row(0) == (80, "met")


def test_wrong_arguments_are_refused_before_any_run(tmp_path):
    with pytest.raises(ValueError, match="max_runs=39"):
        find(noisy, "n", [1], "value", at_most=1, max_runs=39)
    for values in ([0, 1, 2], [2, 1, 0]):
        with pytest.raises(ValueError, match="concurrency=0"):
            find(shop(tmp_path), SLOTS, values, "p99", at_most=1, progress=pytest.fail)


def test_search_without_an_answer_says_that_the_order_may_be_the_reason():
    def latency(seed, load):
        return load + seed % 2 / 100

    found = find(latency, "load", [1, 2, 3], "value", at_most=1.5)
    assert len(found.cautions) == 1
    assert str(found).count("`load=1` was not tried") == 1
    in_reverse = find(latency, "load", [3, 2, 1], "value", at_most=1.5)
    assert (in_reverse.value, in_reverse.cautions) == (1, [])


@pytest.mark.filterwarnings("ignore::foundation_lab.errors.RunInterrupted")
def test_a_value_with_too_few_runs_for_an_answer_is_not_shown_as_met():
    def model(seed, n):
        if seed > 5:
            raise KeyboardInterrupt
        return noisy(seed, n, noise=0.01)

    found = find(model, "n", [8, 9], "value", at_most=5.2)
    assert not found
    assert set(found.steps["verdict"]) == {"undecided"}
    assert not any("max_runs" in each for each in found.cautions)


def test_an_interrupted_search_has_a_caution():
    tried = set()

    def model(seed, n):
        tried.add(n)
        if len(tried) > 1:
            raise KeyboardInterrupt
        return noisy(seed, n)

    found = find(model, "n", range(9), "value", at_most=5.2)
    assert found.results.interrupted
    assert "The search was interrupted after 5 runs." in found.cautions
