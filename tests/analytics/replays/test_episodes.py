"""Episodes, and the evidence that a recovery needs."""

import pytest

from foundation_lab.analytics.replays.comparison import compare
from foundation_lab.analytics.replays.episodes import episodes_of
from tests.analytics.replays.by_hand import UNTIL, fault, ledger, noisy_ledger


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


@pytest.mark.parametrize("harm", [{"factor": 1.6}, {"failing": 0.2}, {"missing": 0.5}], ids=str)
@pytest.mark.parametrize(("until", "share_recovered"), [(170, 1), (UNTIL, 0)])
def test_harm_that_is_barely_above_the_noise_recovers_only_if_it_ends(harm, until, share_recovered):
    found = []
    for seed in range(1000, 1080, 2):
        runs = noisy_ledger(seed), noisy_ledger(seed + 1, until=until, **harm)
        found += episodes_of(compare(*runs), [fault(50, 60)])
    recovered = [each.recovered is not None for each in found if each.harms]
    assert sum(recovered) / len(recovered) == pytest.approx(share_recovered, abs=0.1)
