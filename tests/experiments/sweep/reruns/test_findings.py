"""Anomalies, correlations and comparisons across seeds."""

import numpy as np
import pytest

from foundation_lab import lab
from foundation_lab.analytics.analyses.anomalies.coincidences import FindingSpan, coinciding
from tests.experiments.harness.models import sweep_here
from tests.experiments.sweep.reruns.models import analysed, listed, shop


def slow(start, length=30):
    """Return a level that is five times as high for a time; `start` depends on the seed."""
    return lambda seed, times: 1 + 4 * ((start(seed) <= times) & (times < start(seed) + length))


def test_outage_is_one_period_of_its_stream_and_setting():
    (row,) = analysed("anomalies").frame.to_dicts()
    assert (row["outage"], row["stream"], row["metric"]) == (1.0, "orders", "error_rate")
    assert [row["start"], row["end"], row["value"]] == pytest.approx([8, 12, 1], abs=0.2)


@pytest.mark.parametrize(
    ("start", "expected"),
    [(lambda seed: 200 if seed else 999, "found"), (lambda _: 999, "not found")],
)
def test_what_most_seeds_show_is_found(start, expected):
    assert lab.anomalies(listed(slow(start), seeds=8)).outcome == expected


@pytest.mark.parametrize("length", [150, 50], ids=["to the end", "an eighth of the run"])
def test_lasting_collapse_of_one_seed_is_not_denied(length):
    found = lab.anomalies(listed(slow(lambda seed: 999 if seed else 250, length=length)))
    assert found.outcome != "not found"
    assert "in 1 of 10 seeds" in str(found)


def test_steady_rise_is_no_period_but_is_stated():
    found = lab.anomalies(listed(lambda _, times: 1 + times / 100, seeds=3))
    assert found.frame.is_empty()
    assert "rises gradually" in str(found)


def test_findings_that_fill_the_runs_do_not_coincide():
    starts = np.random.default_rng(0).uniform(0, 100, (10, 15))
    spans = [
        FindingSpan(seed, start, start + 2.5, {})
        for seed, own in enumerate(starts)
        for start in own
    ]
    assert coinciding(spans, 10, 100)[0] == []


def test_failures_go_with_the_errors_of_the_database():
    row = analysed("correlations").frame.filter(outage=1.0).row(0, named=True)
    assert (row["stream"], row["metric"], row["related"]) == ("orders", "error_rate", "db")


def test_only_a_link_that_seeds_share_is_found():
    def model(seed):
        load, noise, other = np.random.default_rng(seed).normal(size=(3, 200))
        lists = {"load": load, "wait": load + noise, "fickle": (-1) ** seed * load + 2 * other}
        return {"time": range(200), **lists}

    (row,) = lab.correlations(sweep_here(model, seeds=6)).frame.filter(outcome="found").to_dicts()
    assert {row["series"], row["related"]} == {"load", "wait"}
    assert row["r"] == pytest.approx(0.5**0.5, abs=0.05)


# -- Comparisons -----------------------------------------------------------------------------------


def test_settings_are_compared_with_the_first():
    changes = analysed("compare")
    errors = changes.regressions[0]
    assert (errors.measure, errors.conditions) == ("errors", {"stream": "orders"})
    assert (errors.before, errors.after) == (0, pytest.approx(0.2, abs=0.03))
    assert changes.table["setting", "agreeing", "seeds"].row(0) == ("outage=1.0", 4, 4)
    assert changes.headline.startswith("With `outage=1.0`, `orders` error rate rose")
    assert all(change.conditions == {"stream": "orders"} for change in changes.findings)


def test_pairs_prove_a_change_that_is_far_smaller_than_the_spread_of_seeds():
    before = listed(lambda seed, _: 1 + seed, seeds=5)
    after = listed(lambda seed, _: 1.05 * (1 + seed), seeds=[4, 3, 2, 1, 0, 9])
    (change,) = lab.compare(before, after).regressions
    assert (change.measure, change.seeds, change.ratio) == ("latency", 5, pytest.approx(1.05))
    (cure,) = lab.compare(after, before).findings
    assert not cure.is_regression


def test_other_seeds_are_no_change():
    changes = lab.compare(listed(), listed(seeds=range(10, 20)))
    assert (changes.findings, changes.undecided) == ((), ())
    assert "10 pairs of runs" in str(changes)


def test_collapse_of_a_few_seeds_is_undecided():
    changes = lab.compare(listed(), listed(lambda seed, _: 1 + 50 * (seed < 2)))
    assert changes.findings == ()
    assert [(change.measure, change.agreeing) for change in changes.undecided] == [("tail", 2)]


def test_slow_outliers_are_found_if_the_typical_latency_stays():
    outliers = listed(lambda _, times: np.where(times % 50, 0.98, 2.7))
    (change,) = lab.compare(listed(), outliers).regressions
    assert (change.measure, change.after) == ("tail", pytest.approx(0.02))


def test_work_that_hangs_is_a_regression():
    results = sweep_here(shop, {"work": [0.02, 1e9]}, seeds=3, until=10)
    assert "unfinished" in lab.compare(results).table["measure"]


def test_what_cannot_be_compared_is_refused():
    one = listed(seeds=2)
    with pytest.raises(ValueError, match="only one setting"):
        lab.compare(one)
    with pytest.raises(TypeError, match="two sweeps"):
        lab.compare(one, one.frame)
    first, second = (
        sweep_here(lambda seed, n: [seed, n], {"n": values}, seeds=2) for values in ([1, 2], [1, 3])
    )
    with pytest.raises(ValueError, match="different settings"):
        lab.compare(first, second)
