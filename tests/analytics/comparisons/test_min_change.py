"""`min_change` sets the smallest change that counts, for logs and for the figures of a sweep."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import lab


def log(seed, *, factor=1.0, errors=0.0):
    draw = np.random.default_rng(seed)
    outcomes = np.where(draw.random(6000) < errors, "error", "ok")
    return pl.DataFrame({"duration": factor * draw.lognormal(-3, 0.4, 6000), "outcome": outcomes})


@pytest.mark.parametrize(
    ("before", "after", "by_default", "min_change"),
    [
        ({}, {"factor": 1.15}, False, 0.1),
        ({}, {"factor": 2}, True, "150%"),
        ({"errors": 0.5}, {"errors": 0.69}, False, "20%"),
        ({"errors": 0.1}, {"errors": 0.2}, True, "200%"),
    ],
)
def test_it_moves_the_threshold_of_logs_both_ways(before, after, by_default, min_change):
    logs = log(1, **before), log(2, **after)
    assert bool(lab.compare(*logs).regressions) is by_default
    assert bool(lab.compare(*logs, min_change=min_change).regressions) is not by_default


def test_a_log_that_mostly_failed_is_judged_by_the_successes_that_it_loses():
    assert lab.compare(log(1, errors=0.75), log(2, errors=0.99)).regressions


def test_no_threshold_turns_chance_into_a_finding():
    assert not lab.compare(log(1, errors=0.1), log(2, errors=0.1), min_change=0).findings


@pytest.mark.parametrize(("min_change", "marks"), [(None, [True, True]), (0.1, [False, True])])
def test_it_applies_to_a_custom_metric(min_change, marks):
    def model(seed, factor):
        return {"cost": factor * (100 + seed % 3)}

    results = lab.sweep(model, {"factor": [1, 1.005, 1.2]}, seeds=5, workers=0, progress=False)
    assert results.summary(min_change=min_change)["significant"].to_list() == [None, *marks]


@pytest.mark.parametrize("given", [-0.1, float("nan"), "much", "10ms", 10])
def test_a_value_without_one_meaning_is_refused(given):
    with pytest.raises(ValueError, match="min_change"):
        lab.compare(log(1), log(2), min_change=given)
