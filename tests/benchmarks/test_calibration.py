"""A quick, seeded part of `benchmarks/calibration.py`: a few runs of M/M/1 queues."""

import importlib

import numpy as np
import pytest

from foundation_lab import analytics
from tests.benchmarks.programs import BENCHMARKS

HEALTHY, OVERLOADED = ["mm1_50", "mm1_80"], ["overload_110", "overload_150"]


@pytest.fixture
def shares(monkeypatch):
    """Return a function that gives the tally of a check by the name of each claim."""
    monkeypatch.syspath_prepend(BENCHMARKS)
    calibration = importlib.import_module("calibration")

    def measure(check, kinds, trials, requests):
        claims = calibration.claims_of(
            getattr(calibration, check), kinds, trials, requests=requests
        )
        return {row["name"]: row for row in calibration.tally(claims).iter_rows(named=True)}

    return measure


@pytest.fixture
def queues(monkeypatch):
    """Return a function that yields runs of some kinds of queue, each with its true figures."""
    monkeypatch.syspath_prepend(BENCHMARKS)
    output = importlib.import_module("queue_output")

    def generate(kinds, trials, requests):
        chance = np.random.default_rng(1)
        for kind in (output.KINDS[name] for name in kinds for _ in range(trials)):
            yield output.run(kind, chance, requests), output.truth(kind)

    return generate


def test_older_percentiles_have_intervals_that_mostly_hold(queues):
    holds = {"p50": [], "p95": []}
    for rows, true in queues(HEALTHY, 20, 4_000):
        found = analytics.percentiles(rows, confidence=0.95).row(0, named=True)
        for name, answers in holds.items():
            answers.append(found[f"{name}_low"] <= true[name] <= found[f"{name}_high"])
    assert np.mean(holds["p50"]) >= 0.85
    assert np.mean(holds["p95"]) >= 0.8


def test_older_trend_has_an_interval_that_holds_the_slope_of_an_overload(queues):
    fits = [(analytics.trend(rows), true["slope"]) for rows, true in queues(OVERLOADED, 15, 3_100)]
    assert np.mean([fit.low <= slope <= fit.high for fit, slope in fits]) >= 0.85
    assert np.mean([fit.direction == "increasing" for fit, _ in fits]) >= 0.85


@pytest.mark.trials
def test_intervals_of_percentiles_mostly_hold(shares):
    found = shares("percentiles", ["mm1_50"], 4, 1_000)
    assert found["percentiles: p50 of ten seeds"]["bad"] <= 0.25
    assert found["percentiles: p95 of ten seeds"]["bad"] <= 0.25


def test_trends_finds_an_overload(shares):
    assert shares("trends", OVERLOADED, 4, 3_100)["trends: an overload"]["bad"] == 0


@pytest.mark.trials
@pytest.mark.parametrize(
    ("check", "effect"),
    [
        ("trends", "a ramp of 40 %"),
        ("anomalies", "an incident"),
        ("correlations", "half of the latency"),
    ],
)
def test_analysis_finds_an_effect_and_rarely_anything_in_healthy_runs(shares, check, effect):
    found = shares(check, HEALTHY, 5, 3_100)
    assert found[f"{check}: {effect}"]["bad"] <= 0.2
    assert found[f"{check}: there is none"]["bad"] <= 0.1
    assert found[check]["bad"] <= 0.2


@pytest.mark.trials
def test_compare_finds_a_slower_queue_and_rarely_tells_seeds_apart(shares):
    found = shares("compare", HEALTHY, 5, 3_000)
    assert found["compare: 20 % slower"]["bad"] <= 0.2
    assert found["compare: nothing"]["bad"] <= 0.1
