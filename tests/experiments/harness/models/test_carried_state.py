"""No run inherits state from an earlier one that would change its results."""

import functools
import itertools
import random
import warnings

import numpy as np
import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.errors import DoubtfulRuntimeWarning, InvalidRecording

IDS = itertools.count()
WORKERS = pytest.mark.parametrize("workers", [0, 1])


def shop_with(duration_of, keep="events"):
    """Return a model with 49 requests in ten seconds, whose durations a function decides."""

    def shop(seed=1, slots=40):
        def page():
            yield duration_of(keys.randrange(1000), slots)

        sim = fl.Simulation(seed, keep=keep)
        keys, db = sim.stream("keys"), fl.Backend(sim, "db", service_time=1)
        fl.Workload(sim, "web", fl.constant_rate(5), page)
        fl.inject(sim, db, fl.Outage(), when=fl.Window(start=4, duration=1))
        return sim

    return shop


def with_a_cache(**options):
    cached = set()

    def duration_of(key, _slots):
        is_hit = key in cached
        cached.add(key)
        return 0.001 if is_hit else 0.1

    return shop_with(duration_of, **options)


def with_a_stock(size):
    stock = {"left": size}

    def duration_of(_key, _slots):
        stock["left"] -= 1
        if stock["left"] < 0:
            raise fl.ServiceError("sold out")
        return 0.1

    return shop_with(duration_of)


def sweep(model, vary=None, **options):
    return lab.sweep(model, vary, **{"seeds": 3, "until": 10} | options)


RERUNS = {
    "replay": lambda run: lab.replay(run, overrides={"slots": 30}),
    "impact": lab.impact,
    "anomalies": lambda run: lab.anomalies(run, seeds=3),
    "sweep": lambda run: sweep(run, workers=0),
}


@pytest.mark.parametrize("rerun", RERUNS.values(), ids=RERUNS)
def test_rerun_with_a_warm_cache_is_refused_by_name(rerun):
    run = lab.run(with_a_cache(), until=10)
    with pytest.raises(InvalidRecording, match="cached"):
        rerun(run)


def test_replay_with_other_outcomes_is_refused():
    with pytest.raises(InvalidRecording, match="stock"):
        lab.replay(lab.run(with_a_stock(70), until=10), seed=2)


def test_replay_that_uses_up_what_the_first_run_left_is_refused():
    assert lab.replay(lab.run(with_a_stock(1000), until=10), until=30).facts.until == 30
    with pytest.raises(InvalidRecording, match="stock"):
        lab.replay(lab.run(with_a_stock(170), until=10), until=30)


def test_replay_that_would_fail_on_what_is_left_is_refused():
    jobs = [0.1] * 60
    with pytest.raises(InvalidRecording, match="jobs"):
        lab.replay(lab.run(shop_with(lambda *_: jobs.pop()), until=10), seed=2)


def test_logs_memos_and_ids_keep_working(monkeypatch):
    monkeypatch.setitem(globals(), "IDS", itertools.count())
    rows, square = [], functools.cache(lambda key: key**2)

    def duration_of(key, _slots):
        rows.append(square(key))
        fl.telemetry.emit("order.placed", number=next(IDS))
        return 0.1

    lab.replay(lab.run(shop_with(duration_of), until=10), seed=2)
    assert (len(rows), next(IDS)) == (98, 98)
    sweep(shop_with(duration_of), {"slots": [1, 2]}, workers=0)
    assert len(rows) == 8 * 49


def test_model_with_side_effects_is_not_repeated_for_the_check(tmp_path):
    cached_shop = with_a_cache()

    def shop(seed=1):
        with (tmp_path / "calls").open("ab") as file:
            file.write(b"x")
        return cached_shop(seed)

    run = lab.run(shop, until=10)
    with pytest.warns(DoubtfulRuntimeWarning, match="cached"):
        lab.replay(run, seed=2)
    with pytest.warns(DoubtfulRuntimeWarning, match="cached") as caught:
        sweep(shop, workers=0, seeds=[3, 4, 5])
    assert (len(caught), (tmp_path / "calls").stat().st_size) == (1, 5)


def test_cache_that_cannot_be_put_back_is_named():
    square = functools.lru_cache(lambda key: key**2)
    run = lab.run(shop_with(lambda key, _: square(key) * 0), until=10)
    with pytest.warns(DoubtfulRuntimeWarning, match="square"):
        lab.replay(run, seed=2)


def test_log_that_the_user_clears_is_no_edit():
    rows = []
    run = lab.run(shop_with(lambda key, _: rows.append(key) or 0.1), until=10)
    rows.clear()
    assert lab.replay(run, seed=1).digest == run.digest


@WORKERS
@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_sweep_with_a_warm_cache_is_refused(workers, keep):
    with pytest.raises(ValueError, match="cached"):
        sweep(with_a_cache(keep=keep), workers=workers)


def test_stock_that_runs_out_late_in_a_sweep_is_refused():
    with pytest.raises(ValueError, match="stock"):
        sweep(with_a_stock(180), seeds=4, workers=0)
    assert sweep(with_a_stock(200), seeds=4, workers=0).frame["success"].min() == 1


def test_cache_that_only_one_setting_reads_is_refused():
    cached = set()

    def duration_of(key, slots):
        is_hit = key in cached and slots > 1
        cached.add(key)
        return 0.001 if is_hit else 0.1

    with pytest.raises(ValueError, match="cached"):
        sweep(shop_with(duration_of), {"slots": [1, 2]}, seeds=1, workers=0)


def test_function_that_returns_its_growing_list_is_refused():
    waits = []

    def model(seed):
        waits.append(seed)
        return {"wait": waits}

    with pytest.raises(ValueError, match="waits"):
        lab.sweep(model, seeds=2, workers=0)


@WORKERS
@pytest.mark.parametrize("make", [random.Random, np.random.default_rng, np.random.RandomState])
def test_generator_that_outlives_the_runs_is_refused_and_not_rewound(workers, make):
    draws = make(1)
    # Its numbers hardly ever matter, so no repeat would show them.
    model = shop_with(lambda *_: 1 if draws.random() < 1e-9 else 0.1)
    with pytest.raises(ValueError, match="draws, a random generator"):
        sweep(model, workers=workers)
    assert (draws.random() != make(1).random()) == (workers == 0)


def test_generator_may_be_reseeded_by_each_run():
    draws = random.Random()
    shop = shop_with(lambda *_: draws.random() / 10)

    def model(seed):
        draws.seed(seed)
        return shop(seed)

    assert sweep(model, workers=0).frame["p50"].n_unique() == 3


def test_single_run_of_a_sweep_is_not_checked():
    with warnings.catch_warnings(action="error"):
        assert len(sweep(with_a_cache(), seeds=1, workers=0).frame) == 1
