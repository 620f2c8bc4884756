"""Episodes, and the evidence that a recovery needs."""

from dataclasses import replace

import pytest

from foundation_lab.analytics.fault_effects.comparison import compare
from foundation_lab.analytics.fault_effects.episodes import episode_of, episodes_of
from foundation_lab.recording.work.kinds import SESSIONS
from tests.analytics.fault_effects.by_hand import (
    UNTIL,
    as_ledger,
    effect_of,
    fault,
    items_with,
    ledger,
    noisy_ledger,
    pair_of,
)


def episodes(*faults, unit=1, **trouble):
    return episodes_of(compare(ledger(1, unit=unit), ledger(2, unit=unit, **trouble)), faults)


@pytest.mark.parametrize("unit", [1e-3, 1, 3600])
@pytest.mark.parametrize("trouble", ["slow", "failed", "missing"])
def test_work_recovers_when_its_trouble_ends_in_any_unit_of_time(trouble, unit):
    (found,) = episodes(fault(50 * unit, 60 * unit), unit=unit, **{trouble: [(50, 90)]})
    assert found.recovered / unit == pytest.approx(90, abs=0.6)


@pytest.mark.parametrize(
    "trouble",
    [
        {"slow": [(50, 300)], "factor": 1.6},
        {"failed": [(50, 60), (280, 300)]},
        {"hung": [(55, 55.25)]},
        {"missing": [(50, 300)]},
        {"slow": [(50, 300)], "factor": 3, "client": "small"},
    ],
    ids=["slower", "relapse", "one hangs", "none begins", "small client"],
)
def test_lasting_harm_is_no_recovery(trouble):
    (found,) = episodes(fault(50, 60), **trouble)
    assert found.recovered is None
    assert found.harms[0].recovery.is_lasting


@pytest.mark.parametrize(("end", "calm_from"), [(60, 280), (299.6, 299.6)])
def test_a_short_calm_at_the_end_shows_neither_a_recovery_nor_lasting_harm(end, calm_from):
    (found,) = episodes(fault(50, end), failed=[(50, calm_from)])
    assert found.harms[0].recovery == (None, False)


@pytest.mark.parametrize(("calm_from", "recovered"), [(70, 70.25), (200, None)])
def test_under_a_permanent_fault_the_calm_must_outlast_the_trouble(calm_from, recovered):
    assert episodes(fault(50), failed=[(50, calm_from)])[0].recovered == recovered


def test_a_fault_before_the_recovery_belongs_to_the_episode():
    found = episodes(fault(20, 30), fault(40, 50), fault(200, 210), failed=[(20, 55), (200, 210)])
    assert [(len(each.faults), each.recovered) for each in found] == [(2, 55.25), (1, 210)]


def test_recurring_faults_are_one_episode_and_so_are_many_harmless_ones():
    recurring = fault(20, 30, "a"), fault(60, 70, "a")
    found = episodes(
        *recurring, *(fault(at, at + 5) for at in range(150, 230, 20)), failed=[(20, 30), (60, 70)]
    )
    assert [(len(each.faults), bool(each.harms)) for each in found] == [(2, True), (4, False)]


@pytest.mark.parametrize(("factor", "expected"), [(1.1, []), (1.35, [False]), (2, [True])])
def test_a_slight_delay_is_no_trouble(factor, expected):
    (found,) = episodes(fault(50, 200), slow=[(50, 200)], factor=factor)
    assert [each.is_trouble for each in found.harms] == expected


def test_a_fault_that_recurs_until_the_end_has_no_recovery():
    spans = [(start, start + 10) for start in range(30, 300, 50)]
    (found,) = episodes(*(fault(*each, "a") for each in spans), failed=spans)
    assert found.recovered is None


def test_two_failures_of_a_sparse_client_are_lasting_harm_to_that_client():
    ((harm,),) = (each.harms for each in episodes(fault(288), failed=[(288, 300)], client="small"))
    assert (harm.pair.group, harm.recovery) == ("small", (None, True))


def test_the_figures_of_a_kind_reach_to_the_recovery_of_its_last_client():
    # All requests fail until 70 s, and those of the small client are slow until 200 s.
    slow = ledger(2, slow=[(50, 200)], factor=3, client="small").items["requests"]
    failing = ledger(2, failed=[(50, 70)]).items["requests"]
    both = as_ledger(replace(failing, elapsed=slow.elapsed))
    (found,) = episodes_of(compare(ledger(1), both), [fault(50, 60)])
    (harm,) = found.harms
    assert harm.recovery.time == pytest.approx(200, abs=5)
    assert len(harm.affected) == len(harm.usual) == 4 * (harm.recovery.time - 50)


@pytest.fixture(scope="module")
def unharmed():
    return {seed: noisy_ledger(seed) for seed in range(1000, 1080, 2)}


@pytest.mark.parametrize("harm", [{"factor": 1.6}, {"failing": 0.2}, {"missing": 0.5}], ids=str)
@pytest.mark.parametrize(("until", "share_recovered"), [(170, 1), (UNTIL, 0)])
def test_harm_that_is_barely_above_the_noise_recovers_only_if_it_ends(
    harm, until, share_recovered, unharmed
):
    found = []
    for seed, usual in unharmed.items():
        runs = usual, noisy_ledger(seed + 1, until=until, **harm)
        found += episodes_of(compare(*runs), [fault(50, 60)])
    recovered = [each.recovered is not None for each in found if each.harms]
    assert sum(recovered) / len(recovered) == pytest.approx(share_recovered, abs=0.1)


@pytest.mark.parametrize(
    ("affected", "harmed", "pieces"),
    [
        (items_with([1] * 40, failed=range(8)), [], 0),
        (items_with([1] * 40, failed=range(8)), ["errors"], 8 - 1),
        (items_with([1] * 30 + [3] * 10), ["wait"], 10 / 5 - 1),
        (items_with([1] * 40), ["wait", "rate"], 1 / 5),
        (items_with([1] * 20, failed=range(4)), ["errors"], 4 - 0.5),
        (items_with([1] * 20, failed=range(4)), ["errors", "rate"], 4 - 0.5 + 20 / 25),
        (items_with([1] * 20, hung=range(4)), ["unfinished", "rate"], 4 - 0.5 + 20),
    ],
)
def test_severity_weighs_lost_work_above_slow_and_missing_work(affected, harmed, pieces):
    usual = items_with([1] * 40, failed=[0])
    assert effect_of(usual, affected, *harmed).severity == pytest.approx(pieces / 40)


CALM = items_with([0.5] * UNTIL)


def failing(places):
    return [pair_of(CALM, items_with(CALM.elapsed, failed=places))]


@pytest.mark.parametrize(("count", "expected"), [(3, 3), (4, 1)])
def test_up_to_three_harmless_faults_keep_their_own_episodes(count, expected):
    faults = [fault(10 * number, 10 * number + 5) for number in range(count)]
    assert len(episodes_of(failing([]), faults)) == expected


@pytest.mark.parametrize(
    ("starts", "recurs"), [([180, 280], False), ([80, 180, 280], True), ([80, 100, 120], False)]
)
def test_a_fault_recurs_if_it_came_three_times_and_is_not_yet_due_again(starts, recurs):
    faults = [fault(start, start + 5, "a") for start in starts]
    assert episode_of(failing([]), faults).period.is_recurring == recurs


@pytest.mark.parametrize(
    ("cause", "failed", "end"),
    [
        (fault(50, 60), range(50, 60), 60),
        (fault(50), range(50, 60), UNTIL),
        (fault(50, 60), range(50, UNTIL), UNTIL),
    ],
)
def test_an_episode_ends_when_both_its_faults_and_their_harm_are_over(cause, failed, end):
    assert episode_of(failing(failed), [cause]).end == end


@pytest.mark.parametrize(("wait", "recovered"), [(0.5, 50), (0.505, 50), (0.52, None)])
def test_a_permanent_fault_is_cleared_only_by_practically_equal_work(wait, recovered):
    found = episode_of([pair_of(CALM, items_with([wait] * UNTIL))], [fault(50)])
    assert (found.harms, found.recovered, len(found.effects[0].affected)) == ([], recovered, 250)


@pytest.mark.parametrize(
    ("failed", "group", "recovered"),
    [
        (range(50, 60, 2), "c0", 60),
        (range(50, 60), None, 60),
        ([*range(50, 60), *range(61, 280, 2)], None, None),
    ],
)
def test_a_client_is_named_only_if_it_is_the_sole_victim(failed, group, recovered):
    runs = (as_ledger(items_with(CALM.elapsed, failed=each, clients=2)) for each in ([], failed))
    (harm,) = episode_of(compare(*runs), [fault(50, 60)]).harms
    assert (harm.pair.group, harm.recovery.time, len(harm.of_kind.after)) == (
        group,
        recovered,
        UNTIL,
    )


def test_the_worst_kind_of_work_comes_first():
    (few,), (many,) = failing(range(50, 52)), failing(range(50, 60))
    found = episode_of([few, replace(many, kind=SESSIONS)], [fault(50, 60)])
    assert [each.pair.kind.name for each in found.harms] == ["sessions", "requests"]


def test_joined_episodes_last_until_the_next_fault_in_order_of_time():
    faults = [
        fault(start, start + 5, plan)
        for start, plan in [(90, "a"), (70, "a"), (10, "b"), (30, "b")]
    ]
    assert [each.period.until for each in episodes_of(failing([]), faults)] == [70, UNTIL]


@pytest.mark.parametrize(("wait", "is_negligible"), [(0.101, True), (0.2, False)])
def test_timeouts_do_not_hide_a_delay_of_the_other_work(wait, is_negligible):
    usual, affected = (items_with([30, 30, served], failed=[0, 1]) for served in (0.1, wait))
    assert effect_of(usual, affected).is_negligible == is_negligible
