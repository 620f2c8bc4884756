"""How the anomalies of several seeds are combined."""

import numpy as np
import pytest

from foundation_lab.analytics.anomaly_search.replicates import across_seeds
from tests.analytics.anomaly_search.by_hand import TIMES, anomaly, during, findings


def rows(seeds, subjects=1):
    return [
        (None if np.isnan(each.start) else (each.start, each.end), each.levels[1], each.outcome)
        for each in across_seeds(seeds, subjects)
    ]


def slow(factor, *anomalies, **options):
    return findings(*anomalies, latency=np.where(during(200, 300), factor, 1), **options)


def test_a_shared_anomaly_has_the_median_times_and_the_mean_value():
    seeds = [findings(anomaly(100 + lag, 130 + lag, p50=3 + lag)) for lag in (0, 1, 5)]
    assert rows(seeds) == [((101, 131), 5, "found")]


@pytest.mark.parametrize(("value", "kept"), [(5.9, []), (6.1, [(None, 6.1, "not found")])])
def test_an_anomaly_of_one_seed_is_kept_only_if_it_is_twice_a_shared_one(value, kept):
    shared = anomaly(p50=3)
    seeds = [findings(shared, anomaly(400, 410, p50=value)), *[findings(shared)] * 3]
    assert rows(seeds) == [((100, 110), 3, "found"), *kept]


@pytest.mark.parametrize(
    ("affected", "length", "value", "outcome"),
    [
        (2, 5, 3, "not found"),
        (3, 5, 3, "undecided"),
        (5, 5, 1.5, "not found"),
        (6, 5, 1.5, "found"),
        (1, 59, 3, "not found"),
        (1, 61, 3, "undecided"),
    ],
)
def test_anomalies_at_random_times_must_be_common_or_lasting(affected, length, value, outcome):
    seeds = [findings(anomaly(99 * n, 99 * n + length, p50=value)) for n in range(affected)]
    assert rows(seeds + [findings()] * (8 - affected)) == [(None, value, outcome)]


def test_each_seed_contributes_its_largest_anomaly():
    seed = findings(anomaly(p50=9), anomaly(400, 410, p50=3))
    assert rows([seed, findings(), findings()]) == [(None, 9, "not found")]


@pytest.mark.parametrize(
    ("factor", "drift", "is_found"), [(1.09, 0, 0), (1.11, 0, 1), (1.5, 0.6, 1), (1.5, 0.7, 0)]
)
def test_a_rise_must_exceed_a_tenth_and_half_of_the_drift(factor, drift, is_found):
    seeds = [slow(factor + noise, drift=drift) for noise in (-1e-4, 0, 1e-4)]
    assert rows(seeds) == [((200, 300), pytest.approx(factor), "found")] * is_found


@pytest.mark.parametrize(("subjects", "outcomes"), [(1, ["found"]), (2, ["undecided"]), (40, [])])
def test_the_level_is_corrected_for_windows_and_subjects(subjects, outcomes):
    seeds = [slow(factor) for factor in np.exp([0.96, 1, 1.04])]  # p = 0.00053
    assert [outcome for *_, outcome in rows(seeds, subjects)] == outcomes


def test_a_latency_drift_does_not_hide_failures():
    seeds = [findings(failed=during(200, 300) & (TIMES % 2 == 0), drift=9)] * 3
    assert rows(seeds) == [((200, 300), 0.5, "found")]


@pytest.mark.parametrize(("end", "further"), [(239, [(200, 300)]), (241, [])])
def test_an_interval_is_added_unless_single_runs_found_half_of_it(end, further):
    seeds = [slow(factor, anomaly(200, end, p50=3)) for factor in (2.99, 3, 3.01)]
    assert [interval for interval, *_ in rows(seeds)] == [(200, end), *further]
