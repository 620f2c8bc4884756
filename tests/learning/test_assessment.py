"""The self-check of a model and the judgement of its services, on figures written by hand."""

from types import SimpleNamespace

import polars as pl
import pytest

from foundation_lab.learning import assessment
from foundation_lab.learning.assessment import Tolerance, assess_services, find_misfit, measure_fit
from foundation_lab.learning.limits.workers import InferredWorkers

SECOND = 10**9

SOUND = {
    "endpoint": "api.get",
    "requests": 50,
    "p50": 1.0,
    "p50_model": 1.0,
    "p95": 4.0,
    "p95_model": 4.0,
    "error_rate": 0.25,
    "error_rate_model": 0.25,
}


def misfit(*changes):
    """Return the worst miss of rows that differ from `SOUND`, with 25 % and 12.5 points allowed."""
    detached = {"api.get": False, "db.get": False, "mail.send": True}
    endpoints = {name: [SimpleNamespace(is_detached=each)] for name, each in detached.items()}
    system = SimpleNamespace(entries=["api.get"], endpoints=endpoints)
    fit = pl.DataFrame([SOUND | each for each in changes])
    return find_misfit(fit, system, Tolerance(latency=0.25, errors=0.125))


@pytest.mark.parametrize(
    "change",
    [
        {"p95_model": 5.0},
        {"p95_model": 3.0},
        {"error_rate_model": 0.375},
        {"error_rate_model": 0.125},
        {"p50": 0.001, "p50_model": 0.002},
        {"p50": None, "p95_model": None},
        {"p50_model": 9.0, "requests": 49},
        {"p50_model": 9.0, "endpoint": "db.get"},
    ],
)
def test_difference_up_to_the_tolerance_is_no_miss(change):
    assert misfit(change) is None


@pytest.mark.parametrize(
    ("change", "factor", "figure", "modelled", "recorded", "side"),
    [
        ({"p95_model": 5.04}, 1.26, "p95 of api.get", "5.04 s", "4 s", "bad"),
        ({"p50_model": 0.3}, 3.33, "p50 of api.get", "300 ms", "1 s", "good"),
        ({"p50": 0.0, "p50_model": 0.0015}, 1.5, "p50 of api.get", "1.5 ms", "0 s", "bad"),
        ({"p50": None, "p95_model": 8.0}, 2, "p95 of api.get", "8 s", "4 s", "bad"),
        ({"p95_model": 8.0, "endpoint": "mail.send"}, 2, "p95 of mail.send", "8 s", "4 s", "bad"),
        ({"error_rate_model": 0.0}, 1.25, "error rate of api.get", "0 %", "25 %", "good"),
        ({"error_rate_model": None}, 1.25, "error rate of api.get", "100 %", "25 %", "bad"),
    ],
)
def test_miss_has_its_factor_and_both_figures(change, factor, figure, modelled, recorded, side):  # noqa: PLR0917
    found = misfit(change)
    assert found.factor == factor
    direction = {"good": "optimistic", "bad": "pessimistic"}[side]
    assert found.text.startswith(
        f"The model misses its own recording: the {figure} is {modelled} in the model, but was "
        f"{recorded} in the traces. Expect forecasts that are too {direction}; their ranges are "
        "widened to allow for this."
    )


def test_worst_of_several_misses_counts():
    consumer = {"endpoint": "mail.send", "p50_model": 3.0, "error_rate_model": 0.5}
    assert misfit({"p95_model": 8.0}, consumer).factor == 3


@pytest.mark.parametrize(
    ("least_requests", "sample_rate", "seeds", "until"),
    [(0, 1, 1, 60), (7, 1, 2, 60), (8, 0.5, 3, 60), (999, 1, 20, 60), (0, 5e-7, 1, 15)],
)
def test_fit_sets_the_successes_of_some_seeds_beside_the_recorded_ones(
    monkeypatch, least_requests, sample_rate, seeds, until
):
    runs = []

    def simulate(_scenario, seed, until):
        runs.append((seed, until))
        return pl.DataFrame({"duration": [5.0, 9.0], "outcome": ["ok", "error"], "endpoint": "a"})

    monkeypatch.setattr(assessment, "_simulate", simulate)
    requests = pl.DataFrame(
        {
            "target": ["b", "a", "a", "a"],
            "outcome": ["ok", "ok", "timeout", "ok"],
            "start": SECOND,
            "end": [SECOND * each for each in (8, 2, 50, 4)],
        }
    )
    system = SimpleNamespace(
        traffic=SimpleNamespace(requests=requests), quality=SimpleNamespace(sample_rate=sample_rate)
    )
    fit = measure_fit(system, SimpleNamespace(horizon=60, seed=7), least_requests)
    assert runs == [(7 + number, pytest.approx(until)) for number in range(seeds)]
    assert fit.row(0) == pytest.approx(("b", 1, 7, None, 7, None, 7, None, 0, None))
    assert fit.row(1) == pytest.approx(("a", 3, 2, 5, 2.9, 5, 2.98, 5, 1 / 3, 0.5))


def services(sample_rate=1, **given):
    """Assess ten seconds, given the workers, own work and busy periods of each service."""
    plans = [
        SimpleNamespace(request=SimpleNamespace(service=name), works=[share])
        for name, (_, work, _) in given.items()
        for share in (1, work - 1)
    ]
    periods = {
        name: pl.DataFrame(busy, ["begin", "end"], orient="row") * SECOND
        for name, (_, _, busy) in given.items()
    }
    return assess_services(
        SimpleNamespace(
            services=list(given),
            workers={name: each[0] for name, each in given.items()},
            plans={"all": plans},
            traffic=SimpleNamespace(services=periods),
            quality=SimpleNamespace(sample_rate=sample_rate),
            horizon=10,
            find_shared_slots=lambda _: None,
        )
    )


ONE = InferredWorkers(1, 1, "observed")


def test_service_decides_by_its_utilisation_or_its_share_of_the_work():
    found = services(
        idle=(ONE, 19, [(0, 0.53)]),
        fifth=(ONE, 20, [(0, 0.1)]),
        busy=(ONE, 1, [(0, 0.54)]),
        most=(ONE, 60, [(0, 0.2)]),
    )
    assert found["service"].to_list() == ["busy", "most", "fifth", "idle"]
    assert found["decides"].to_list() == [True, True, True, False]
    assert found["utilisation"].to_list() == pytest.approx([0.54, 0.2, 0.1, 0.53])
    assert found["work_share"].to_list() == pytest.approx([0.01, 0.6, 0.2, 0.19])


def test_service_with_the_most_work_decides_even_with_a_small_share():
    found = services(**{f"s{work}": (ONE, work, [(0, 0.1)]) for work in range(20, 26)})
    assert found.filter("decides")["service"].to_list() == ["s25"]


@pytest.mark.parametrize(
    ("workers", "at_least"),
    [
        (InferredWorkers(2, 1, "estimated", replicas=2), 2),
        (InferredWorkers(None, 1, "unknown"), 3),
        (InferredWorkers(None, 5, "unknown"), 5),
    ],
)
def test_utilisation_is_that_of_the_busiest_tenth_with_the_hidden_traces(workers, at_least):
    # The tenth from 104 s has 1.2 s of work, which stands for 2.4 workers. The clock is far off.
    busy = [(100.0, 100.1), (103.5, 105.5), (104.2, 104.4)]
    row = services(0.5, db=(workers, 1, busy)).row(0)
    expected = ("db", workers.number, workers.basis, at_least, 2.4 / at_least, 1, True)
    assert row == pytest.approx((*expected, workers.replicas))
