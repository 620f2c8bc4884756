"""SciPy's distributions and `normal` as durations."""

import math
import random
from types import SimpleNamespace

import numpy as np
import pytest
from scipy import stats

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents.protocols.election import Election
from foundation_lab.distributions.distribution import as_distribution
from foundation_lab.experiments.harness.run_cache.fingerprint import fingerprint

GAMMA = stats.gamma(4, scale=0.02)
HISTOGRAM = stats.rv_histogram(([3, 0, 7], [0.1, 0.2, 0.3, 0.4]))
TRUNCATED = stats.truncnorm(-0.5, math.inf, loc=0.1, scale=0.2)


def draws(distribution, count=1500):
    stream = random.Random(3)
    return [distribution.sample(stream) for _ in range(count)]


def shop(seed=1, work=GAMMA):
    sim = fl.Simulation(seed)
    fl.Workload(sim, "web", fl.constant_rate(5), fl.Backend(sim, "db", service_time=work).request)
    return sim


def test_normal_is_truncated_at_zero():
    time = fl.normal("100ms", "200ms")
    assert time.mean == pytest.approx(TRUNCATED.mean())
    assert stats.kstest(draws(time, 10_000), TRUNCATED.cdf).pvalue > 0.001
    assert [fl.normal(2, 0).mean, *draws(fl.normal(0, 0), 1)] == [2, 0]


def test_normal_is_a_kind_of_duration_in_scenarios():
    change = "services.db.service_time={kind: normal, mean: 2ms, sigma: 0}"
    durations = lab.run("first_run", overrides=change, until=1).requests["duration"]
    assert durations.median() == pytest.approx(0.002)


@pytest.mark.parametrize(
    ("given", "drawn"),
    [
        (GAMMA, GAMMA),
        (HISTOGRAM, HISTOGRAM),
        (stats.pareto(0.9), stats.pareto(0.9)),
        (stats.norm(0.1, 0.2), TRUNCATED),
        (stats.randint(-1, 5), stats.randint(0, 5)),
    ],
)
def test_draws_are_the_quantiles_at_the_numbers_of_the_stream(given, drawn):
    time = as_distribution(given)
    np.testing.assert_allclose(draws(time), drawn.ppf(draws(fl.uniform(0, 1))), rtol=1e-8)
    assert time.mean == pytest.approx(drawn.mean())


@pytest.mark.skipif(not hasattr(stats, "Normal"), reason="added in SciPy 1.15")
def test_random_variable_is_refused():
    with pytest.raises(TypeError, match="frozen"):
        as_distribution(stats.Normal(mu=0.1, sigma=0.2))


def test_few_draws_call_scipy():
    frozen, calls = stats.gamma(4, scale=0.02), []
    frozen.ppf = lambda chances: calls.append(chances) or GAMMA.ppf(chances)
    draws(as_distribution(frozen), 10_000)
    assert len(calls) < 600


def test_subclass_keeps_its_own_sample_method():
    class Own(stats.rv_continuous):
        def sample(self, stream):
            return 7

    assert draws(as_distribution(Own()), 1) == [7]


def inject_latency(delay):
    sim = fl.Simulation()
    fl.inject(sim, fl.Backend(sim, "db", service_time=0), fl.Latency(delay=delay))


@pytest.mark.parametrize("use", [as_distribution, inject_latency])
@pytest.mark.parametrize(
    ("given", "error"),
    [
        (stats.expon, TypeError),
        (stats.gamma(-1), ValueError),
        (stats.expon([1, 2]), ValueError),
        (stats.norm(-0.1, 1), ValueError),
    ],
)
def test_distribution_that_is_no_duration_is_refused(use, given, error):
    with pytest.raises(error, match=r"^(duration|delay)="):
        use(given)


@pytest.mark.parametrize("delay", [stats.uniform(1, 0.1), fl.shifted(1, stats.uniform(0, 0.1))])
def test_fault_draws_and_records_its_delay(delay):
    sim = fl.Simulation(1)
    db = fl.Backend(sim, "db", service_time=0)
    fl.inject(
        sim, db, fl.Latency(delay=delay), when=fl.Window(start=0, duration=stats.uniform(8, 1))
    )
    fl.Workload(sim, "web", fl.constant_rate(0.5), db.request)
    run = lab.run(sim, until=6)
    assert 1 < run.requests["duration"].mean() < 1.1
    assert "uniform(" in str(run.frame("fault.injected").row(0))


def test_histogram_is_not_taken_for_a_timeout_function():
    agent = SimpleNamespace(sim=fl.Simulation(1), agent_id="ann")
    assert 0.1 < Election(["ann"], timeout=HISTOGRAM).timeout(agent) < 0.4


def test_histogram_is_labelled_with_its_moments():
    assert repr(as_distribution(HISTOGRAM)) == "rv_histogram(mean=0.29, std=0.0960902)"


def test_drawing_leaves_the_fingerprint_unchanged():
    time = fl.shifted(1, stats.norm(1, 1))
    before = fingerprint(time)
    assert draws(time, 1) != [time.mean]
    assert fingerprint(time) == before
    assert not before.unchecked


def test_sweep_labels_and_reuses_distributions_by_value(tmp_path):
    def sweep(*shapes, workers):
        vary = {"work": [stats.gamma(shape, scale=0.02) for shape in shapes]}
        return lab.sweep(shop, vary, seeds=1, until=2, workers=workers, out=tmp_path)

    first, second = sweep(4, workers=1), sweep(4, 5, workers=0)
    assert second.frame["work"].to_list() == ["gamma(4, scale=0.02)", "gamma(5, scale=0.02)"]
    assert second.resumed == 1
    assert first.recording(0).facts.function.arguments == {"work": "gamma(4, scale=0.02)"}


def test_subclass_is_labelled_by_its_own_repr():
    class Ramp(stats.rv_continuous):
        def __repr__(self):
            return f"Ramp({self.b})"

    vary = {"work": [Ramp(a=0, b=1), Ramp(a=0, b=5)]}
    results = lab.sweep(lambda seed, work: work.b, vary, seeds=1, workers=0)
    assert results.frame["work", "value"].rows() == [("Ramp(1)", 1), ("Ramp(5)", 5)]


def test_model_that_calls_rvs_on_an_override_depends_on_its_seed():
    def model(seed, work):
        return work.rvs()

    results = lab.sweep(model, overrides={"work": GAMMA}, seeds=3, workers=0)
    assert results.frame["value"].n_unique() == 3
