"""The differences between two runs, and their noise."""

import pytest

from foundation_lab.analytics.replays.comparison import compare
from tests.analytics.replays.by_hand import ledger

TROUBLE = [
    ("errors", "failed"),
    ("unfinished", "hung"),
    ("latency", "slow"),
    ("wait", "hung"),
    ("rate", "missing"),
]


def overall(before, after, measure):
    return compare(before, after)[0].overall(measure)


@pytest.mark.parametrize(("measure", "trouble"), TROUBLE)
def test_trouble_is_clear_from_both_sides_and_other_random_numbers_are_not(measure, trouble):
    calm, harmed = ledger(1), ledger(2, **{trouble: [(100, 220)]})
    harm, cure = overall(calm, harmed, measure), overall(harmed, calm, measure)
    assert harm.is_clear(10)
    assert harm == (cure.after, cure.before, cure.noise)
    assert not overall(calm, ledger(2), measure).is_clear(3)


@pytest.mark.parametrize(
    ("measure", "trouble", "end"), [("errors", "failed", 200), ("wait", "slow", 90)]
)
def test_an_outage_of_both_runs_is_no_noise(measure, trouble, end):
    shorter, longer = ledger(1, **{trouble: [(60, end)]}), ledger(2, **{trouble: [(60, end + 50)]})
    assert overall(shorter, longer, measure).is_clear(5)


def test_open_work_counts_with_its_age():
    found = overall(ledger(), ledger(hung=[(60, 60.25)]), "wait")
    assert (found.after - found.before).item() == pytest.approx(240 / 1200, rel=0.01)


def test_only_runs_that_end_alike_have_no_noise():
    slightly = {"slow": [(60, 70)], "factor": 1.01}
    assert overall(ledger(1), ledger(1, **slightly), "wait").is_clear(5)
    assert not overall(ledger(1), ledger(2, **slightly), "wait").is_clear(5)


def test_work_that_is_open_in_both_runs_does_not_show_that_they_are_in_step():
    first, second = (ledger(seed, hung=[(298, 300)]) for seed in (1, 2))
    assert not overall(first, second, "latency").is_clear(3)


def test_the_noise_is_that_of_the_calmer_run():
    flapping = ledger(2, failed=[(start, start + 20) for start in range(0, 300, 40)])
    assert overall(ledger(1), flapping, "errors").is_clear(10)
