"""The limits of harm and of a recovery, on regular work of one piece per second."""

import numpy as np
import pytest

from foundation_lab.analytics.fault_effects.recovery import (
    FaultPeriod,
    harmed_measures,
    recovery_of,
)
from tests.analytics.fault_effects.by_hand import items_with, pair_of

LASTING, UNKNOWN = (None, True), (None, False)


def steady(count, **places):
    return items_with([0.5] * count, **places)


def period(end, until, *, is_open=False):
    return FaultPeriod(0, 0, end, until, is_open)


def harms(before, after):
    until = len(before)
    return harmed_measures(pair_of(before, after, until), period(until, until))


@pytest.mark.parametrize(("wait", "expected"), [(0.59, ()), (0.61, ("wait",))])
def test_a_delay_of_more_than_a_fifth_is_harm(wait, expected):
    assert harms(steady(30), items_with([wait] * 30)) == expected


@pytest.mark.parametrize(("deviations", "expected"), [(4.9, ()), (5.1, ("wait",))])
def test_a_delay_must_exceed_five_standard_errors(deviations, expected):
    waits = np.array([1, 2, 3])
    assert harms(items_with(waits), items_with(waits + deviations * (2 / 3) ** 0.5)) == expected


@pytest.mark.parametrize(
    ("count", "failed", "is_harm"),
    [
        (19, [18], True),
        (21, [20], False),
        (90, [14], True),
        (90, [15], False),
        (90, [29, 30], True),
        (200, range(194, 200), True),
        (200, range(196, 200), False),
    ],
)
def test_new_failures_are_harm_if_they_are_clear_or_a_twentieth_of_the_first_work(
    count, failed, is_harm
):
    assert ("errors" in harms(steady(count), steady(count, failed=failed))) == is_harm


def test_work_that_mostly_fails_is_harmed_if_it_loses_half_of_its_successes():
    assert harms(steady(14, failed=range(2, 14)), steady(14, failed=range(1, 14))) == ("errors",)


@pytest.mark.parametrize(
    ("usual", "left", "age", "is_harm"),
    [(0, 1, 0.6, True), (0, 1, 0.4, False), (1, 11, 9, False), (1, 12, 9, True)],
)
def test_overdue_work_is_harm_if_it_is_old_and_clearly_more_than_usual(usual, left, age, is_harm):
    runs = (items_with([age] * n + [0.5] * (20 - n), hung=range(n)) for n in (usual, left))
    assert ("unfinished" in harms(*runs)) == is_harm


@pytest.mark.parametrize(
    ("end", "calm_from", "until", "expected"),
    [
        (30, 30, 33, (30, False)),
        (30, 30, 32, UNKNOWN),
        (5, 30, 41, (30, False)),
        (5, 30, 39, UNKNOWN),
        (5, 30, 33, UNKNOWN),
        (5, 30, 32, LASTING),
    ],
)
def test_a_recovery_needs_three_successes_and_a_third_of_the_troubles_time(
    end, calm_from, until, expected
):
    pair = pair_of(steady(until), steady(until, failed=range(calm_from)), until)
    assert recovery_of(pair, period(end, until), ("errors",)) == expected


@pytest.mark.parametrize(("calm", "expected"), [(15, LASTING), (16, UNKNOWN)])
def test_sixteen_quick_pieces_cast_doubt_on_a_lasting_delay(calm, expected):
    pair = pair_of(steady(90 + calm), items_with([0.9] * 90 + [0.5] * calm), 90 + calm)
    assert recovery_of(pair, period(5, 90 + calm), ("wait",)) == expected


@pytest.mark.parametrize(
    ("left", "age", "expected"), [(10, 9, LASTING), (9, 9, (10, False)), (10, 0.5, (10, False))]
)
def test_a_backlog_of_older_work_prevents_a_recovery(left, age, expected):
    after = items_with(
        [age] * left + [0.5] * (30 - left), failed=range(left, 10), waiting=range(left)
    )
    assert recovery_of(pair_of(steady(30), after, 30), period(10, 30), ("errors",)) == expected


@pytest.mark.parametrize(
    ("end", "until", "time"), [(0.5, 1.6, 1.25), (1.4, 1.6, 1.4), (0.5, 1.4, None)]
)
def test_delayed_work_has_recovered_once_it_is_done_and_three_pauses_have_passed(end, until, time):
    before, after = (items_with([wait] * 3, starts=[0.25, 0.5, 0.75]) for wait in (0.1, 0.5))
    found = recovery_of(pair_of(before, after, until), period(end, until), ("wait",))
    assert found.time == time


def test_work_that_exists_only_with_the_fault_can_fail_and_recover():
    pair = pair_of(steady(0), steady(30, failed=range(10)), 30)
    assert harmed_measures(pair, period(10, 30)) == ("errors",)
    assert recovery_of(pair, period(10, 30), ("errors",)).time == 10


@pytest.mark.parametrize(("usual", "expected"), [(15, ()), (16, ("wait",))])
def test_sixteen_earlier_pieces_stand_in_where_the_twin_has_no_work(usual, expected):
    pair = pair_of(steady(usual), items_with([0.5] * 20 + [0.9] * 10), 30)
    assert (
        harmed_measures(pair.between(20, 30), FaultPeriod(20, 20, 30, 30, is_open=False))
        == expected
    )


def test_a_known_delay_goes_on_while_it_is_visible_at_all():
    waits = np.resize([0.01] * 7 + [0.8], 160)
    after = items_with(waits + 0.05 * (np.arange(160) < 64), starts=np.arange(160) + 0.5)
    found = recovery_of(pair_of(items_with(waits), after, 160), period(5, 160), ("wait",))
    assert found.time == 61  # from then on, the next eight wait less than a fifth longer


def test_a_permanent_fault_gets_no_benefit_of_the_doubt():
    pair = pair_of(steady(90, failed=[40, 50]), steady(90, failed=[60, 70, 80]), 90)
    assert recovery_of(pair, period(0, 90), ("errors",)).time == 0
    assert recovery_of(pair, period(0, 90, is_open=True), ("errors",)) == UNKNOWN


def test_work_in_flight_after_nothing_but_failures_is_no_calm_ending():
    pair = pair_of(steady(40), steady(40, failed=range(35), waiting=range(35, 40)), 40)
    assert recovery_of(pair, period(5, 40), ("errors",)) == LASTING


def test_open_work_is_no_evidence_of_a_recovery():
    pair = pair_of(steady(33), steady(33, failed=range(30), waiting=[32]), 33)
    assert recovery_of(pair, period(30, 33), ("errors",)) == UNKNOWN


@pytest.mark.parametrize("seed", range(5))
def test_arrivals_that_come_back_late_delay_a_recovery_from_failures(seed):
    """The faults end at 10 s, but two thirds of the users stay away until 25 s."""
    random = np.random.default_rng(seed)
    usual, starts = np.sort(random.uniform(0, 200, (2, 2000)))
    starts = starts[(starts > 25) | (np.arange(len(starts)) % 3 == 0)]
    before = items_with([0.1] * len(usual), starts=usual)
    after = items_with([0.1] * len(starts), starts=starts, failed=np.flatnonzero(starts < 10))
    recovery = recovery_of(pair_of(before, after, 200), period(10, 200), ("errors", "rate"))
    assert recovery.time == pytest.approx(25, abs=3)


def test_slow_work_that_follows_calm_work_by_chance_does_not_delay_a_recovery():
    usual = np.random.default_rng(1).exponential(0.5, 200)
    waits = np.concatenate([[5] * 30, usual[30:]])
    waits[36:38] += 2
    pair = pair_of(items_with(usual), items_with(waits, starts=np.arange(200) + 1e-3), 200)
    assert recovery_of(pair, period(30, 200), ("wait",)) == (30, False)


def test_lasting_delay_of_typical_work_is_no_recovery_although_the_mean_is_as_usual():
    usual = np.random.default_rng(1).exponential(0.5, 200)
    pair = pair_of(items_with(usual), steady(200), 200)
    assert recovery_of(pair, period(0, 200, is_open=True), ("wait",)) == LASTING


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("end", [30, 200])
def test_typical_latency_that_stays_high_after_a_fault_is_no_recovery(end, seed):
    random = np.random.default_rng(seed)
    usual, waits = random.exponential(0.5, 400), random.gamma(8, 0.5 / 8, 400)
    pair = pair_of(items_with(usual), items_with(waits), 400)
    assert recovery_of(pair, period(end, 400), ("wait",)).time is None


def test_a_longer_tail_during_a_short_fault_is_harm():
    usual = np.random.default_rng(1).uniform(0.4, 0.6, 4000)
    waits = usual.copy()
    waits[20:400:30] *= 3
    pair = pair_of(items_with(usual), items_with(waits), 4000)
    assert harmed_measures(pair, period(400, 4000)) == ("wait",)
