"""Anomalies, changes and correlations across seeds."""

import numpy as np
import pytest

from foundation_lab import Backend, Simulation, Workload, analytics, exponential, lab, poisson
from foundation_lab.analytics.analyses.anomalies.coincidences import Span, coinciding
from tests.experiments.across_seeds.models import analysed, caption, listed, outcome, shop
from tests.experiments.models import sweep_here


def slow(start, length=30):
    """Return a level that is five times as high for a time; `start` depends on the seed."""
    return lambda seed, times: 1 + 4 * ((start(seed) <= times) & (times < start(seed) + length))


def roomy(seed):
    """Orders use a database, for which they hardly ever wait."""
    sim = Simulation(seed)
    db = Backend(sim, "db", concurrency=3, service_time=exponential(0.02))
    Workload(sim, "orders", poisson(20), db.request)
    return sim


def test_outage_is_one_period_of_its_stream_and_setting():
    found = analysed("anomalies")
    (row,) = found.to_dicts()
    assert (row["outage"], row["stream"], row["finding"]) == (1.0, "orders", "failing")
    assert [row["time"], row["end"], row["error_ratio"]] == pytest.approx([8, 12, 1], abs=0.2)
    assert (row["found_in"], row["seeds"]) == (4, 4)


def test_outage_changes_the_level_of_failures_twice():
    found = analysed("change_points").filter(measure="failures")
    assert found["time"].to_list() == pytest.approx([8, 12], abs=0.2)
    assert found["after"].to_list() == pytest.approx([1, 0], abs=0.05)
    assert set(found["outage", "stream", "found_in"].rows()) == {(1.0, "orders", 4)}


@pytest.mark.grid
@pytest.mark.parametrize("analysis", [analytics.anomalies, analytics.change_points])
@pytest.mark.parametrize(
    ("start", "expected", "seeds", "has_time"),
    [
        (lambda seed: 200 if seed else 999, "found", {7}, True),
        (lambda seed: 30 + 44 * seed, "found", {8}, False),
        (lambda seed: 50 + 100 * seed if seed < 3 else 999, "undecided", set(), False),
        (lambda seed: 999 if seed else 200, "not found", set(), False),
    ],
)
def test_only_what_most_seeds_show_is_found(analysis, start, expected, seeds, has_time):
    found = analysis(listed(slow(start), seeds=8))
    assert (outcome(found), set(found["found_in"])) == (expected, seeds)
    assert bool(found["time"].count()) == has_time
    assert has_time or "of 8 seeds" in caption(found)


@pytest.mark.parametrize("length", [150, 50], ids=["to the end", "an eighth of the run"])
def test_lasting_collapse_of_one_seed_is_undecided(length):
    found = analytics.anomalies(listed(slow(lambda seed: 999 if seed else 250, length=length)))
    assert outcome(found) == "undecided"
    assert "in 1 of 10 seeds" in str(found)


def test_steady_rise_is_no_period_but_is_stated():
    found = analytics.anomalies(listed(lambda _, times: 1 + times / 100, seeds=3))
    assert found.is_empty()
    assert "rises gradually" in str(found)


def test_single_values_are_found_at_a_common_time():
    results = listed(slow(lambda _: 300, length=1), seeds=4)
    found = analytics.anomalies(results, window=100)
    assert found["time", "finding", "found_in"].rows() == [(300, "high", 4)]


def test_findings_that_fill_the_runs_do_not_coincide():
    starts = np.random.default_rng(0).uniform(0, 100, (10, 15))
    spans = [Span(seed, start, start + 2.5, {}) for seed, own in enumerate(starts) for start in own]
    assert coinciding(spans, 10, 100)[0] == []


def test_failures_go_with_the_errors_of_the_database():
    found = analysed("correlations")
    row = found.filter(outage=1.0).row(0, named=True)
    assert (row["first"], row["second"]) == ("errors of db", "failures of orders")
    assert (row["agreeing"], row["significant"]) == (4, True)
    assert "trace back to `db`" in caption(found)


def test_only_a_link_that_seeds_share_is_significant():
    def model(seed):
        load, noise, other = np.random.default_rng(seed).normal(size=(3, 200))
        lists = {"load": load, "wait": load + noise, "fickle": (-1) ** seed * load + 2 * other}
        return {"time": range(200), **lists}

    found = analytics.correlations(sweep_here(model, seeds=6))
    (row,) = found.filter("significant").to_dicts()
    assert {row["first"], row["second"]} == {"load", "wait"}
    assert 0.6 < row["low"] < 0.5**0.5 < row["high"] < 0.8


def test_series_that_are_equal_by_construction_are_not_undecided():
    found = analytics.correlations(sweep_here(roomy, seeds=2, until=10))
    assert (outcome(found), found["first"][0]) == ("not found", "own time of db")
    assert not analytics.conclusion(found).cautions


# -- what_changed ----------------------------------------------------------------------------------


def test_settings_are_compared_with_the_first():
    changes = analysed("what_changed")
    errors = changes.regressions[0]
    assert (errors.measure, errors.conditions) == ("errors", {"stream": "orders"})
    assert (errors.before, errors.after) == (0, pytest.approx(0.2, abs=0.03))
    assert changes.table["setting", "agreeing", "seeds"].row(0) == ("outage=1.0", 4, 4)
    assert str(changes).startswith("With `outage=1.0`, `orders` error rate rose")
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
    assert (changes.findings, outcome(changes)) == ((), "not found")
    assert "10 pairs of runs" in str(changes)


def test_collapse_of_a_few_seeds_is_undecided():
    changes = lab.compare(listed(), listed(lambda seed, _: 1 + 50 * (seed < 2)))
    assert (changes.findings, outcome(changes)) == ((), "undecided")
    assert [(change.measure, change.agreeing) for change in changes.undecided] == [("latency", 2)]


def test_slow_outliers_are_found_if_the_typical_latency_stays():
    outliers = listed(lambda _, times: np.where(times % 50, 0.98, 2.7))
    (change,) = lab.compare(listed(), outliers).regressions
    assert (change.measure, change.after) == ("tail", pytest.approx(0.02))


def test_work_that_hangs_is_a_regression():
    results = sweep_here(shop, {"work": [0.02, 1000]}, seeds=3, until=10)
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


@pytest.mark.parametrize("usual", [0.1, 0.3])
def test_duration_of_a_period_has_the_interval_of_a_mean(usual):
    """The four seeds are 5, 6, 7 and 8 times as slow, so Student's interval is 6.5 ± 2.05."""

    def level(seed, times):
        return usual * (1 + (4 + seed) * ((times >= 200) & (times < 260)))

    (row,) = analytics.anomalies(listed(level, seeds=4)).to_dicts()
    margins = row["duration"] - row["duration_low"], row["duration_high"] - row["duration"]
    assert margins[0] == pytest.approx(margins[1])
    assert margins[0] == pytest.approx(2.05 * usual, rel=0.15)
