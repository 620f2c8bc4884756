"""Pairs of series have the same results in a block as alone."""

import numpy as np
import pytest

from foundation_lab.analytics.permutations import evidence, evidence_by_row
from foundation_lab.analytics.relations import correlation_significance
from foundation_lab.analytics.relations.correlation_significance import Pairs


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
