"""Pairs of series have the same results in a block as alone."""

import numpy as np
import pytest
from scipy import optimize, stats

from foundation_lab.analytics.analyses.correlations import correlation_significance
from foundation_lab.analytics.analyses.correlations.correlation_significance import (
    Pairs,
    Significance,
)
from foundation_lab.analytics.stats.permutations import evidence_by_row


def evidence(first, second):
    return evidence_by_row(first[None], second[None])[0]


def test_each_pair_is_aligned_once_at_its_lag_without_missing_values(monkeypatch):
    monkeypatch.setattr(correlation_significance, "_VALUES_AT_ONCE", 60)
    random = np.random.default_rng(1)
    values = np.where(random.random((8, 30)) < 0.1, np.nan, random.random((8, 30)))
    pairs = Pairs(*np.triu_indices(8, 1), random.integers(-5, 6, 28))
    found = [row for block in pairs.aligned(values) for row in zip(*block, strict=True)]
    assert sorted(index for index, _, _ in found) == list(range(28))
    for index, now, later in found:
        first, second, lag = (each[index] for each in pairs)
        both = [
            (values[first, at], values[second, at + lag]) for at in range(30) if 0 <= at + lag < 30
        ]
        assert list(zip(now, later, strict=True)) == [
            each for each in both if np.isfinite(each).all()
        ]


def test_the_evidence_of_a_row_does_not_depend_on_the_other_rows():
    one, noise = np.random.default_rng(1).exponential(size=(2, 200))
    other = one + noise
    first = np.array([one, one > 3, np.ones(200), one**4 * 1e200, one, noise])
    second = np.array([other, other > 4, other, other**4, -other * 1e-200, one])
    alone = list(map(evidence, first, second))
    assert alone[0] == pytest.approx(alone[4], rel=0.01)
    assert evidence_by_row(first, second).tolist() == pytest.approx(alone)


@pytest.mark.parametrize("sign", [1, -1])
@pytest.mark.parametrize("share", [0.1, 0.5, 0.9])
def test_the_evidence_is_the_maximum_that_a_general_optimiser_finds(share, sign):
    random = np.random.default_rng(1)
    one, noise = random.choice([0.0, 1, 3, 20], (2, 100), p=[0.6, 0.25, 0.1, 0.05])
    other = sign * np.where(random.random(100) < share, one, noise)
    products = np.outer(stats.zscore(one), stats.zscore(other))

    def loss(tilt):
        return np.log(np.exp(tilt * products).mean(axis=1)).sum() - tilt * products.trace()

    assert evidence(one, other) == pytest.approx(-2 * optimize.minimize_scalar(loss).fun, abs=2e-3)


@pytest.mark.parametrize("tried", [1, 3, 1000])
def test_independent_normal_values_get_pearsons_p_value_times_the_trials(tried):
    values = np.array([[1.0, 2, 3, 4, 5, 6], [1, 4, 2, 5, 3, 6]])
    correlation, p_value = stats.pearsonr(*values)
    found = Significance(values).p_values(
        Pairs(*np.array([[0], [1], [0]])), np.array([correlation]), np.array([6]), tried
    )
    assert found == pytest.approx([min(tried * p_value, 1)])


def test_skewed_values_pay_for_two_tests_unless_several_lags_were_tried():
    values = np.random.default_rng(1).exponential(size=(2, 60)).cumsum(axis=0) ** 2
    arguments = Pairs(*np.array([[0], [1], [0]])), np.corrcoef(values)[0, 1:], np.array([60])
    one, six = (Significance(values).p_values(*arguments, tried) for tried in (1, 6))
    assert six / one == pytest.approx([6 / 2])
    assert Significance(values / 1e6).p_values(*arguments, 1) / one == pytest.approx([1])


def test_no_pairs_give_no_block():
    assert not list(Pairs(*np.empty((3, 0), int)).aligned(np.ones((2, 5))))


def test_each_skewed_pair_has_its_own_p_value():
    one, noise, other = np.random.default_rng(1).exponential(size=(3, 60)) ** 2
    values = np.array([one, one + noise, other])
    pairs = Pairs(*np.array([[0, 0], [1, 2], [0, 0]]))
    related, unrelated = Significance(values).p_values(
        pairs, np.corrcoef(values)[0, 1:], np.full(2, 60), 2
    )
    assert related < 0.01 < unrelated
