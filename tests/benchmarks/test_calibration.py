"""A quick, seeded part of `benchmarks/calibration.py`: a few runs of M/M/1 queues."""

import importlib

import pytest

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
