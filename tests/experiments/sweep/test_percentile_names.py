"""A percentile has the same names in analyses, objectives and experiments."""

import re
from types import SimpleNamespace

import pytest

from foundation_lab import Backend, Simulation, Workload, exponential, lab, poisson
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.analytics.run_metrics import metrics
from foundation_lab.errors import UnknownName

QUANTILES = {"p0": 0, "p0_1": 0.001, "p5": 0.05, "p97_5": 0.975, "p97.5": 0.975, "p100": 1}
QUANTILES |= dict.fromkeys(("p999", "p99_9", "p99.9"), 0.999)
OPTIONS = {"seeds": 1, "until": 5, "workers": 0, "progress": False}


def model(seed=1):
    sim = Simulation(seed=seed)
    Workload(sim, "web", poisson(40), Backend(sim, "db", service_time=exponential(0.01)).request)
    sim.call_at(1, lambda: sim.telemetry.emit("web.p1"))
    sim.call_at(1, lambda: sim.telemetry.emit("web.p10"))
    return sim


@pytest.fixture(scope="module")
def run():
    return lab.run(model, until=5)


@pytest.fixture(scope="module")
def results():
    return lab.sweep(model, **OPTIONS)


@pytest.mark.parametrize(("key", "q"), QUANTILES.items())
def test_name_means_its_quantile(run, results, key, q):
    (verdict,) = objectives(run.with_objectives(at_most={f"web.{key}": "1s"}))
    assert verdict.observed == pytest.approx(
        run.requests["duration"].quantile(q, "linear"), abs=1e-9
    )
    (metric,) = results.metrics(f"web.{key}")
    assert (metric.q, metric.whose, metric.unit) == (q, "web", "s")
    assert metric.success_name([]) == "web.success"


def test_event_keeps_a_name_that_looks_like_a_percentile(results):
    assert results.metrics("web.p1")[0].kind == "events"


def test_declared_event_keeps_its_name_although_it_never_occurred(results, monkeypatch):
    monkeypatch.setattr(metrics, "catalogue", {"web.p2": SimpleNamespace(event_name="web.p2")})
    assert results.summary("web.p2")["estimate"].item() == 0


def test_percentile_with_two_digits_comes_before_an_event(results):
    (metric,) = results.metrics("web.p10")
    assert (metric.kind, metric.q) == ("percentile", 0.1)


def test_own_limit_of_a_client_applies_in_another_spelling():
    assert lab.gate(model, at_most={"p99.9": "1ms", "web.p999": "1s"}, each=True, **OPTIONS)


@pytest.mark.parametrize(
    ("name", "meant"),
    [
        ("web.p975", {"p97_5"}),
        ("web.P90", {"p90"}),
        ("web.p(97.5)", {"p97.5"}),
        ("web.latency_p99_9", {"p99_9"}),
        ("db.p99_wait", set()),
        ("db.wait_p95", {"p95"}),
    ],
)
def test_hint_names_no_other_percentile(run, results, name, meant):
    for call in (results.metrics, lambda name: run.with_objectives(at_most={name: 1})):
        with pytest.raises(UnknownName) as error:
            call(name)
        assert set(re.findall(r"p\d+(?:[._]\d+)?", str(error.value).replace(name, ""))) == meant


def test_hint_for_a_misspelt_stream_keeps_the_percentile(results):
    with pytest.raises(UnknownName, match=r"'web\.p97_5'") as error:
        results.metrics("webb.p97_5")
    assert "p95" not in str(error.value)
