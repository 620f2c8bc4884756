"""A model that sets its own seed gives one sample, so it gets no verdict across seeds."""

# ruff: noqa: NPY002  (the models use the global generators)
import importlib
import random
from random import seed as imported_seed

import numpy as np
import pytest
import simpy
from numpy.random import default_rng
from scipy import stats

from foundation_lab import lab
from foundation_lab.experiments.sweep.experiment import SameRuns

HERE = {"until": 30, "workers": 0}
LIMIT = {"nurse.utilisation": 1}

SHARED, SHARED_OF_NUMPY = random.Random(0), np.random.RandomState(0)


def drawing_from(sample):
    return iter(sample).__next__


GENERATORS = {
    "random": lambda seed: random.seed(seed) or random.random,
    "imported": lambda seed: imported_seed(seed) or random.random,
    "numpy": lambda seed: np.random.seed(seed) or np.random.random,
    "Random": lambda seed: random.Random(seed).random,
    "default_rng": lambda seed: np.random.default_rng(seed).random,
    "imported_rng": lambda seed: default_rng(seed).random,
    "RandomState": lambda seed: np.random.RandomState(seed).random,
    "PCG64": lambda seed: np.random.Generator(np.random.PCG64(seed)).random,
    "Philox": lambda seed: np.random.Generator(np.random.Philox(seed)).random,
    "MT19937": lambda seed: np.random.Generator(np.random.MT19937(seed)).random,
    "spawned": lambda seed: default_rng(np.random.SeedSequence(seed).spawn(2)[0]).random,
    "shared": lambda seed: SHARED.seed(seed) or SHARED.random,
    "shared_of_numpy": lambda seed: SHARED_OF_NUMPY.seed(seed) or SHARED_OF_NUMPY.random,
}
SAMPLERS = {
    "discarded": lambda seed: drawing_from(default_rng(seed).random(100)),
    "scipy": lambda seed: drawing_from(stats.expon.rvs(size=100, random_state=seed)),
}
SOURCES = GENERATORS | SAMPLERS


def clinic(draw, nurses=1):
    env = simpy.Environment()
    nurse = simpy.Resource(env, nurses)

    def patients():
        while True:
            with nurse.request() as turn:
                yield turn
                yield env.timeout(draw())
            yield env.timeout(1)

    env.process(patients())
    return env


@pytest.mark.parametrize("name", SOURCES)
def test_fixed_seed_is_refused_unless_there_is_one_run(name):
    def model(nurses=1):
        return clinic(SOURCES[name](42), nurses)

    for experiment in (
        lambda: lab.sweep(model, {"nurses": [1, 2]}, seeds=2, **HERE),
        lambda: lab.gate(model, at_most=LIMIT, **HERE),
        lambda: lab.find(model, "nurses", [1, 2], at_most=LIMIT, **HERE),
    ):
        with pytest.raises(ValueError, match="seeds=1"):
            experiment()
    assert lab.gate(model, at_most=LIMIT, seeds=1, **HERE)


@pytest.mark.parametrize("name", SOURCES)
def test_seed_that_is_passed_on_is_no_fixed_seed(name):
    assert lab.gate(lambda seed: clinic(SOURCES[name](seed)), at_most=LIMIT, seeds=3, **HERE)


@pytest.mark.parametrize("name", [*GENERATORS, None])
def test_model_without_randomness_still_works(name):
    def model():
        if name:
            GENERATORS[name](42)
        return clinic(lambda: 0.5)

    with pytest.warns(SameRuns):
        assert lab.gate(model, at_most=LIMIT, seeds=3, **HERE)


def test_draws_that_change_nothing_are_no_fixed_seed():
    with pytest.warns(SameRuns):
        assert lab.gate(
            lambda: clinic(lambda: random.uniform(1, 1)), at_most=LIMIT, seeds=3, **HERE
        )


def test_fixed_layout_is_allowed_if_the_seed_matters_in_any_setting():
    def model(seed, jitter):
        layout = random.Random(7).random()
        return layout + (random.Random(seed).random() if jitter else 0)

    assert len(lab.sweep(model, {"jitter": [0, 1]}, seeds=3, workers=0)) == 6


def test_long_sweep_is_refused_early():
    calls = []

    def model():
        calls.append(None)
        return GENERATORS["random"](42)()

    with pytest.raises(ValueError, match="seeds=1"):
        lab.sweep(model, seeds=100, workers=0)
    assert len(calls) < 20


def test_resumed_sweep_is_refused_again(tmp_path):
    def model():
        return clinic(GENERATORS["random"](42))

    for _ in range(2):
        with pytest.raises(ValueError, match="seeds=1"):
            lab.sweep(model, seeds=2, out=tmp_path / "runs", **HERE)


@pytest.mark.parametrize("name", ["scipy", "shared", "shared_of_numpy"])
def test_workers_notice_a_fixed_seed_too(name):
    def model():
        return clinic(SOURCES[name](42))

    with pytest.raises(ValueError, match="seeds=1"):
        lab.sweep(model, seeds=3, until=30, workers=2)


def test_draws_of_a_module_that_is_being_imported_do_not_count(tmp_path, monkeypatch):
    (tmp_path / "drawn_table.py").write_text("import numpy\nnumpy.random.RandomState(1).rand()")
    monkeypatch.syspath_prepend(tmp_path)

    def model():
        importlib.import_module("drawn_table")
        return clinic(SOURCES["RandomState"](42))

    with pytest.raises(ValueError, match="seeds=1"):
        lab.sweep(model, seeds=2, **HERE)


def test_watching_changes_no_draw_and_survives_an_invalid_seed():
    def model(seed):
        with pytest.raises(ValueError, match="negative"):
            default_rng(-1)
        return SHARED_OF_NUMPY.normal() if seed else SHARED_OF_NUMPY.seed(3) or 0

    with pytest.warns(RuntimeWarning, match="SHARED_OF_NUMPY"):
        results = lab.sweep(model, seeds=4, workers=0)
    assert results.frame["value"].to_list() == [0, *np.random.RandomState(3).normal(size=3)]
