"""How the anomalies of several seeds are combined."""

import numpy as np
import pytest

from foundation_lab.analytics.analyses.anomalies.replicates import across_seeds, decided_by_seeds
from foundation_lab.analytics.stats.decision import Conclusion
from tests.analytics.analyses.anomalies.by_hand import TIMES, anomaly, during, findings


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


@pytest.mark.parametrize(
    ("subjects", "outcomes"), [(1, ["found"]), (100, ["undecided"]), (1000, [])]
)
def test_the_level_is_corrected_for_subjects(subjects, outcomes):
    seeds = [slow(factor) for factor in np.exp([0.96, 1, 1.04])]  # 1 in 3,600 rotations aligns all
    assert [outcome for *_, outcome in rows(seeds, subjects)] == outcomes


def backlog(start, **metrics):
    found = anomaly(start, start + 20, **{"p50": 3} | metrics)
    return found._replace(outcome=Conclusion.UNDECIDED, may_be_backlog=True)


@pytest.mark.parametrize(("seeds", "outcome"), [(2, "undecided"), (4, "found")])
def test_backlogs_at_the_same_time_need_enough_seeds(seeds, outcome):
    assert rows([findings(backlog(100))] * seeds) == [((100, 120), 3, outcome)]


@pytest.mark.parametrize(("clear", "outcomes"), [(0, []), (2, ["undecided"]), (3, ["found"])])
def test_backlogs_at_random_times_count_only_beside_clear_incidents(clear, outcomes):
    seeds = [
        findings(anomaly(90 * n, 90 * n + 20, p50=3) if n < clear else backlog(90 * n))
        for n in range(6)
    ]
    assert [outcome for *_, outcome in rows(seeds)] == outcomes


def decided(own, others):
    found = decided_by_seeds(own, others, own.profile.restored(), 1)
    return [(each.start, each.outcome) for each in found.anomalies]


def test_healthy_seeds_dismiss_a_backlog_but_not_a_clear_incident():
    own = findings(anomaly(p50=3), backlog(400))
    assert decided(own, [findings()] * 5) == [(100, "found"), (400, "not found")]


def test_incidents_at_random_times_confirm_only_the_largest_backlog():
    others = [findings(anomaly(50 * n, 50 * n + 20, p50=9)) for n in range(5)]
    own = findings(backlog(400), backlog(500, p50=9))
    assert decided(own, others) == [(500, "found"), (400, "not found")]


@pytest.mark.parametrize(("start", "expected"), [(0, []), (200, [(200, "found")])])
def test_other_seeds_add_a_missed_period_unless_it_is_the_warm_up(start, expected):
    own = findings(latency=np.where(during(start, start + 20), 1.5, 1))
    assert decided(own, [own] * 3) == expected


def test_a_large_incident_does_not_hide_a_small_one():
    seed = findings(latency=1 + 50 * during(100, 200) + 0.5 * during(400, 420))
    assert [interval for interval, *_ in rows([seed] * 4)] == [(100, 200), (400, 420)]


def test_a_latency_drift_does_not_hide_failures():
    seeds = [findings(failed=during(200, 300) & (TIMES % 2 == 0), drift=9)] * 3
    assert rows(seeds) == [((200, 300), 0.5, "found")]


@pytest.mark.parametrize(("end", "further"), [(239, [(200, 300)]), (241, [])])
def test_an_interval_is_added_unless_single_runs_found_half_of_it(end, further):
    seeds = [slow(factor, anomaly(200, end, p50=3)) for factor in (2.99, 3, 3.01)]
    assert [interval for interval, *_ in rows(seeds)] == [(200, end), *further]


@pytest.mark.parametrize(("others", "times"), [((300, 500), None), ((300,), (110, 140))])
def test_incidents_in_every_seed_are_not_dated_by_a_chance_overlap(others, times):
    seeds = [findings(anomaly(at, at + 30, p50=9)) for at in (90, 110, 115, *others)]
    assert rows(seeds + [findings()] * (5 - len(seeds))) == [(times, 9, "found")]


@pytest.mark.parametrize(("other", "is_found"), [(1.2, True), (1.2004, True), (1.201, False)])
def test_two_seeds_show_a_small_rise_only_if_they_agree_closely(other, is_found):
    assert [outcome for *_, outcome in rows([slow(1.2), slow(other)])] == ["found"] * is_found
