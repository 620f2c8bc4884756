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


def test_intervals_of_percentiles_mostly_hold(shares):
    found = shares("percentiles", HEALTHY, 20, 4_000)
    assert found["percentiles: p50 of one run"]["bad"] <= 0.15
    assert found["percentiles: p95 of one run"]["bad"] <= 0.2


def test_interval_holds_the_slope_of_an_overload(shares):
    found = shares("trend", OVERLOADED, 15, 3_100)
    assert found["trend: slope of an overload"]["bad"] <= 0.15
    assert found["trend: an overload"]["bad"] <= 0.15


@pytest.mark.trials
def test_trend_finds_ramps_and_rarely_anything_in_healthy_runs(shares):
    found = shares("trend", HEALTHY, 10, 3_100)
    assert found["trend: a ramp of 40 %"]["bad"] <= 0.15
    assert found["trend: there is none"]["silent"] <= 0.1
    assert found["trend"]["bad"] <= 0.1


@pytest.mark.trials
def test_comparison_finds_a_slower_overload_and_replay_and_rarely_tells_seeds_apart(shares):
    found = shares("compare_samples", ["mm1_50", "overload_150"], 8, 3_000)
    assert found["compare_samples: 20 % slower"]["bad"] <= 0.15
    assert found["compare_samples: a replay, 5 % slower"]["bad"] == 0
    assert found["compare_samples: equal mean"]["bad"] <= 0.15
    assert found["compare_samples"]["bad"] <= 0.1
