"""How episodes are grouped, weighed and classified.

Unless a test says otherwise, a unit of time is a minute, and chance gives the weight 1.
"""

import math

import numpy as np
import pytest

from foundation_lab.investigation.search.incidents import Detector, EpisodeGroup, unit_of
from foundation_lab.investigation.search.signals import (
    ERROR_METRIC,
    FAILURES,
    LATENCY,
    LATENCY_METRIC,
    LOG_SILENCE,
    LOGGED_ERROR,
    MIX,
    OUTSIDE_METRIC,
    OWN_FAILURES,
    OWN_TIME,
    RESOURCE_METRIC,
    SHAPE,
    SILENCE,
)
from tests.investigation.search.made import episode, series, table

HOUR, DAY = 3_600, 86_400


def judge(*episodes, of=(), seconds=36_000, is_simulated=False):
    detector = Detector(table(*of, seconds=seconds), list(episodes), is_simulated=is_simulated)
    return detector.find_changes()


def weights(*episodes, **options):
    return pytest.approx([each.weight for each in judge(*episodes, **options)])


def periods(*episodes):
    return sorted((each.start, each.end) for each in judge(*episodes))


def kinds(*episodes, **options):
    return [each.kind for each in judge(*episodes, **options)]


@pytest.mark.parametrize(
    ("made", "expected"),
    [
        (episode(length=120), [2 * 2]),
        (episode(length=600), [2 * 3]),
        (episode(factor=1.5**0.8), [0.8 * 3]),
        (episode(factor=1.5**0.3), []),
        (episode(observations=6), [2 * 6 / 4]),
        (episode(name="/pay", observations=19), []),
        (episode(name="/pay", observations=20), [6]),
        (episode(length=60, observations=149), []),
        (episode(length=60, observations=150), [2]),
        (episode(length=120, observations=149), [4]),
        (episode(length=60, observations=149, factor=3), [math.log(3, 1.5)]),
        (episode(OWN_TIME, factor=1.5**0.5), [0.5 * 3]),
        (episode(LOGGED_ERROR, factor=25, observations=1), [2 * 3]),
        (episode(FAILURES, length=1, score=5), [1]),
        (episode(SILENCE, length=1, score=15), [3]),
        (episode(OWN_FAILURES, length=1, score=15), [1.5]),
        (episode(OWN_FAILURES, length=1, score=9), []),
        (episode(MIX, factor=25), [6]),
        (episode(MIX, factor=25, has_edge=False), []),
    ],
)
def test_weight_of_one_episode_is_its_size_times_its_units(made, expected):
    assert weights(made) == expected


def test_episode_weighs_less_if_its_series_does_the_same_at_other_times():
    # Both touch 4 and 61 units, so the series is busy for 64 of the 600 minutes.
    short, long = episode(OWN_TIME), episode(OWN_TIME, 12_000, 3_600)
    assert weights(short, long) == [6 * (1 - 4 / 540), 6 * (1 - 61 / 597)]


def test_second_heaviest_slowdown_of_a_series_must_weigh_two():
    found = weights(episode(factor=1.5**3), episode(start=12_000))
    assert found == [9 * (1 - 4 / 597), 6 * (1 - 4 / 597) / 2]


@pytest.mark.parametrize(
    ("seconds", "noisy", "chance"),
    [(36_000, 40, math.log(40)), (300, 40, math.log(20)), (300, 20, math.log(12))],
)
def test_chance_grows_with_the_number_of_noisy_series(seconds, noisy, chance):
    of = [series(np.zeros(1), signal) for signal in [OWN_TIME] * noisy + [FAILURES, SILENCE]]
    assert weights(episode(OWN_TIME, 60), of=of, seconds=seconds) == [6 / chance]


def metric(signal, service="web", **fields):
    return episode(signal, factor=9, service=service, **fields)


@pytest.mark.parametrize(
    ("episodes", "expected"),
    [
        ([metric(ERROR_METRIC), metric(ERROR_METRIC, "db")], 12),
        ([metric(ERROR_METRIC), metric(ERROR_METRIC, name="p99")], 6),
        ([metric(OUTSIDE_METRIC, None), metric(OUTSIDE_METRIC, None, name="p99")], 6),
        ([metric(ERROR_METRIC), metric(RESOURCE_METRIC, start=6_060, length=60)], 6 + 2 * 2 / 3),
        ([metric(ERROR_METRIC), episode(SHAPE, factor=20)], 6),
        ([metric(ERROR_METRIC), episode(SHAPE, factor=20**3)], 9),
        ([episode(SHAPE, factor=20), episode(SHAPE, factor=400, service="db")], 6),
        ([episode(OWN_TIME), episode(OWN_TIME, service="db")], 6),
        ([episode(OWN_TIME), episode(OWN_TIME, service="db", name="web")], 12),
        ([episode(), episode(OWN_TIME)], 6),
    ],
)
def test_only_independent_series_add_up(episodes, expected):
    assert weights(*episodes) == [expected]


def test_busy_service_counts_only_if_its_own_latency_rose_too():
    timed = [series(np.zeros(1), LATENCY_METRIC)]
    assert weights(metric(RESOURCE_METRIC), of=timed) == []
    assert weights(metric(RESOURCE_METRIC, "db"), of=timed) == [6]
    assert weights(metric(RESOURCE_METRIC), metric(LATENCY_METRIC), of=timed) == [12]


def test_metrics_of_one_kind_and_service_discount_each_other_but_routes_do_not():
    later = {"start": 12_000, "name": "other"}
    assert weights(metric(ERROR_METRIC), metric(ERROR_METRIC, **later)) == [6 * (1 - 4 / 597)] * 2
    assert weights(episode(), episode(**later)) == [6, 6]


def test_samples_last_for_a_step_and_a_unit_has_two_of_them():
    sampled = [series(np.zeros(9), ERROR_METRIC, width=60)]
    assert unit_of(table(*sampled)) == 120
    assert weights(metric(ERROR_METRIC, length=120), of=sampled) == [2 * 180 / 120]
    assert weights(episode(length=120, observations=3), of=sampled) == [2 * 180 / 120]
    assert [unit_of(table(seconds=each)) for each in (200, 36_000, 432_000)] == [10, 60, 200]


@pytest.mark.parametrize(
    ("other", "expected"),
    [
        (episode(start=6_600), [(6_000, 6_600), (6_600, 6_780)]),
        (episode(start=6_540), [(6_000, 6_720)]),
        (episode(start=6_540, factor=1.5**0.35), [(6_000, 6_720)]),
        (episode(start=6_540, factor=1.5**0.3), [(6_000, 6_600)]),
        (episode(start=5_880), [(5_880, 6_600)]),
        (episode(start=6_540, name="/pay"), [(6_000, 6_600)]),
        (episode(OWN_TIME, 6_480), [(6_000, 6_600), (6_480, 6_660)]),
        (episode(OWN_TIME, 6_470), [(6_000, 6_600)]),
        (episode(OWN_TIME, 6_060, 60), [(6_000, 6_600)]),
        (episode(OWN_TIME, 6_061, 60), [(6_000, 6_600), (6_061, 6_121)]),
        (episode(OWN_TIME, 5_880, 900), [(5_880, 6_600)]),
        (episode(OWN_TIME, 5_880, 900, factor=1.5**0.45), [(6_000, 6_600)]),
        (episode(OWN_TIME, 5_880, 900, is_at_start=True), [(6_000, 6_600)]),
        (metric(ERROR_METRIC, start=5_880, length=900), [(6_000, 6_600)]),
        (episode(start=6_000, length=HOUR - 1), [(6_000, 9_599)]),
        (episode(start=6_000, length=HOUR), [(6_000, 6_600)]),
        (episode(start=4_000, length=HOUR), [(4_000, 7_600), (6_000, 6_600)]),
    ],
)
def test_outage_takes_in_what_happens_with_it(other, expected):
    assert periods(other, episode(FAILURES, length=600)) == expected


def test_only_the_first_suspect_shows_an_earlier_start():
    first, second = episode(OWN_TIME, factor=99), episode(OWN_TIME, 5_880, 900, service="db")
    assert periods(episode(FAILURES, length=600), first, second) == [(6_000, 6_600)]


def test_episode_that_users_notice_leads_and_other_calls_come_last():
    shape, own = episode(SHAPE, factor=20**5), episode(OWN_TIME)
    heavier, noticed = episode(OWN_TIME, factor=9, service="db"), episode(factor=1.5)
    (found,) = judge(shape, own, noticed, heavier, metric(ERROR_METRIC, None, length=120))
    assert (found.lead, found.suspects) == (noticed, [heavier, own, shape])


def test_incidents_come_first_and_the_most_harmful_of_them():
    warm_up = episode(start=0, factor=100, is_at_start=True)
    heavy, harmful = episode(FAILURES, score=99, level=0.2), episode(FAILURES, 12_000)
    assert [each.lead for each in judge(warm_up, heavy, harmful)] == [harmful, heavy, warm_up]


@pytest.mark.parametrize(
    ("episodes", "harm"),
    [
        ([episode(factor=10)], 250),
        ([episode(OWN_FAILURES)], 0),
        ([episode(factor=1_000)], 1_000),
        ([episode(FAILURES), episode(factor=10), episode(OWN_FAILURES)], 400 + 250),
        ([episode(FAILURES), episode(FAILURES, name="/a", observations=500)], 400),
        ([episode(FAILURES), episode(FAILURES, name="/a"), episode(FAILURES, name="/b")], 800),
    ],
)
def test_harm_is_counted_in_failed_requests(episodes, harm):
    assert EpisodeGroup(0, 1, tuple(episodes)).harm == pytest.approx(harm)


def test_change_is_sure_from_one_and_a_half_times_chance():
    assert [EpisodeGroup(0, 1, (), weight).is_sure for weight in (1.49, 1.5)] == [False, True]


def test_only_passing_troubles_are_disturbances():
    every = ["incident", "recurring", "warm-up", "shift", "drift", "mix", "queue", "slight"]
    assert [kind for kind in every if EpisodeGroup(0, 1, (), kind=kind).is_disturbance] == every[:3]


@pytest.mark.parametrize(
    ("length", "at_start", "expected"), [(HOUR + 1, 2, True), (HOUR, 2, False), (DAY, 1, False)]
)
def test_lasting_change_is_at_the_start_if_most_series_of_its_signal_are(
    length, at_start, expected
):
    others = [episode(is_at_start=True)] * at_start + [episode(OWN_TIME, is_at_start=True)]
    assert EpisodeGroup(0, 1, (episode(length=length), *others)).is_at_start is expected


@pytest.mark.parametrize(
    ("made", "kind"),
    [
        (episode(length=HOUR + 1, has_edge=False), "drift"),
        (episode(length=HOUR, has_edge=False), "incident"),
        (episode(length=HOUR + 1, has_edge=False, factor=3), "incident"),
        (episode(length=HOUR + 1), "incident"),
        (episode(is_at_start=True), "warm-up"),
        (episode(length=HOUR + 1, is_at_start=True), "shift"),
        (episode(FAILURES, is_at_start=True), "incident"),
        (episode(LOG_SILENCE, is_at_start=True), "incident"),
        (metric(ERROR_METRIC, is_at_start=True), "incident"),
        (episode(length=HOUR + 1, is_at_end=True, factor=1.4), "shift"),
        (episode(length=HOUR + 1, is_at_end=True, factor=1.5), "incident"),
        (episode(length=HOUR + 1, factor=1.4), "incident"),
        (episode(is_at_end=True, factor=1.4), "incident"),
        (metric(RESOURCE_METRIC, length=HOUR + 1, is_at_end=True), "shift"),
        (episode(MIX, factor=25), "mix"),
    ],
)
def test_kind_of_a_change(made, kind):
    assert kinds(made) == [kind]


def test_simulation_has_no_warm_up():
    assert kinds(episode(is_at_start=True), is_simulated=True) == ["incident"]


@pytest.mark.parametrize(
    ("signal", "starts", "days", "kind"),
    [
        (LATENCY, [0, DAY + 1_800], 4, "recurring"),
        (LATENCY, [0, DAY + 1_801], 4, "incident"),
        (LATENCY, [0, DAY], 5, "incident"),
        (LATENCY, [0, 1_200], 2, "incident"),
        (FAILURES, [0, DAY], 4, "incident"),
        (FAILURES, [0, DAY, 2 * DAY], 4, "recurring"),
    ],
)
def test_change_recurs_if_half_of_the_days_have_it_at_that_time(signal, starts, days, kind):
    daily = [episode(signal, start, 900) for start in starts]
    assert kinds(*daily, seconds=days * DAY) == [kind] * len(starts)


def test_rise_of_more_than_twice_the_daily_one_is_an_incident():
    daily = [episode(length=900), episode(start=DAY + 6_000, length=900, factor=2.3**2)]
    assert kinds(*daily, seconds=2 * DAY) == ["incident", "recurring"]


@pytest.mark.parametrize(
    ("other", "kind"),
    [
        (episode(length=501), "mix"),
        (episode(length=500), "incident"),
        (episode(length=2_000), "incident"),
        (episode(length=1_000, factor=3), "incident"),
        (episode(FAILURES, length=1_000), "incident"),
    ],
)
def test_slight_slowdown_for_most_of_a_daily_job_is_its_load(other, kind):
    jobs = [episode(MIX, start, 1_000, factor=25) for start in (6_000, DAY + 6_000)]
    assert kinds(other, *jobs, seconds=2 * DAY) == [kind, "recurring", "recurring"]
    assert kinds(other, jobs[0], seconds=2 * DAY) == ["incident", "mix"]


def with_anomaly(anomaly, *episodes):
    return Detector(table(), list(episodes)).find_changes([anomaly])


def test_anomaly_that_no_change_covers_is_one_with_the_weight_of_its_score():
    anomaly = episode(service=None, score=15)
    assert with_anomaly(anomaly) == [EpisodeGroup(6_000, 6_180, (anomaly,), 3)]
    assert [each.lead for each in with_anomaly(anomaly, episode())] == [episode()]


def test_episode_of_the_same_signal_leads_an_anomaly_that_names_no_service():
    anomaly, of_db = episode(service=None), episode(service="db")
    route, lighter = (episode(name=name, factor=each) for name, each in (("/a", 1.1), ("/b", 1.05)))
    inner, short = episode(OWN_TIME, factor=1.01), route._replace(end=6_089)
    assert with_anomaly(anomaly, inner, lighter, route)[0].episodes == (route, lighter, inner)
    assert with_anomaly(anomaly, inner)[0].episodes == (anomaly, inner)
    assert with_anomaly(anomaly, short)[0].episodes == (anomaly,)
    assert with_anomaly(of_db, route)[0].episodes == (of_db, route)


@pytest.mark.parametrize(
    ("signal", "factor", "kind"),
    [(OWN_TIME, 1.9, "slight"), (OWN_TIME, 2, "incident"), (LATENCY, 1.9, "incident")],
)
def test_anomaly_within_a_service_is_slight_below_twice_the_time(signal, factor, kind):
    assert [each.kind for each in with_anomaly(episode(signal, factor=factor))] == [kind]


@pytest.mark.parametrize(
    ("fields", "length", "changes"),
    [({"has_edge": False}, 1_000, 2), ({"has_edge": False}, 1_001, 1), ({}, 180, 1)],
)
def test_harmless_change_hides_no_anomaly_that_is_far_shorter(fields, length, changes):
    assert len(with_anomaly(episode(length=length), episode(length=5_000, **fields))) == changes


def test_anomalies_recur_among_those_of_their_own_signal():
    first, second = episode(length=900), episode(start=DAY + 6_000, length=900)

    def found(*anomalies):
        return [each.kind for each in Detector(table(seconds=2 * DAY), []).find_changes(anomalies)]

    assert found(first, second) == ["recurring"] * 2
    assert found(first, second._replace(signal=OWN_TIME)) == ["incident"] * 2


def test_warm_up_does_not_hide_an_incident_that_begins_near_its_end():
    warm_up = episode(start=0, length=600, factor=5, is_at_start=True)
    found = judge(warm_up, episode(start=540, name="/pay"))
    assert [(each.kind, each.start) for each in found] == [("incident", 540), ("warm-up", 0)]


@pytest.mark.parametrize(("early_by", "changes"), [(49, 1), (51, 2)])
def test_brief_episode_belongs_to_a_slowdown_if_both_end_within_half_its_length(early_by, changes):
    brief = episode(OWN_TIME, 7000 - early_by - 100, 100, factor=50)
    assert len(judge(episode(length=1000), brief)) == changes


@pytest.mark.parametrize(("is_at_start", "changes"), [(False, 1), (True, 2)])
def test_warm_up_does_not_take_in_an_episode_near_its_end(is_at_start, changes):
    slow = episode(start=0, length=1000, is_at_start=is_at_start)
    assert len(judge(slow, episode(OWN_TIME, 900, 100, factor=50))) == changes


@pytest.mark.parametrize(
    ("pause", "length", "is_part"), [(49, 499, True), (51, 499, False), (49, 501, False)]
)
def test_freeze_takes_in_a_slowdown_that_follows_soon_and_is_not_far_longer(pause, length, is_part):
    freeze, slow = (
        episode(SILENCE, length=100, waiting=5),
        episode(start=6100 + pause, length=length),
    )
    first, *others = judge(freeze, slow)
    if is_part:
        assert (first.end, first.episodes, others) == (slow.end, (freeze, slow), [])
        assert first.weight == pytest.approx(2 * 3)  # the size and the units of the slowdown
    else:
        assert (first.end, first.episodes, len(others)) == (6100, (freeze,), 1)
