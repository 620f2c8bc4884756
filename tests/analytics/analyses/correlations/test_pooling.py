"""The correlations of several seeds, combined."""

import numpy as np
import polars as pl
import pytest
from scipy.stats import ttest_1samp

from foundation_lab.analytics.analyses.correlations.evidence import RunCorrelations
from foundation_lab.analytics.analyses.correlations.pairs import PAIRS
from foundation_lab.analytics.analyses.correlations.pooling import pooled


def run(r, p_value=0.5, lag=0.0, names="ab"):
    row = (*names, lag, r, 50, p_value, 0.0 if lag else r, bool(lag), False)
    return RunCorrelations({}, pl.DataFrame([row], PAIRS, orient="row"))


def row_of(*runs):
    (row,) = pooled([runs])[0].to_dicts()
    return row


def test_fishers_z_is_tested_and_corrected_for_all_settings():
    values = [0.4, 0.5, 0.6, -0.1]
    (row,) = pooled([list(map(run, values))] * 2)[0].to_dicts()
    test = ttest_1samp(np.arctanh(values), 0)
    assert row["correlation"] == pytest.approx(np.tanh(np.arctanh(values).mean()))
    assert row["p_value"] == pytest.approx(2 * test.pvalue)
    assert [row["low"], row["high"]] == pytest.approx(np.tanh(test.confidence_interval()))
    assert (row["agreeing"], row["seeds"], row["pairs"]) == (3, 4, 200)


@pytest.mark.parametrize(
    ("runs", "is_significant"),
    [
        ([(0.5,), (0.51,), (0.52,)], True),
        ([(0.05,), (0.051,), (0.052,)], False),
        ([(0.5,)] * 3, False),
        ([(0.05, 0.01)], True),
        ([(0.5, 0.01), (0.9, 0.01)], True),
        ([(0.5, 0.2), (0.9, 0.01)], False),
        ([(-0.5, 0.01), (0.9, 0.01)], False),
    ],
    ids=["shared", "negligible", "equal runs", "one run", "each alone", "one alone", "opposed"],
)
def test_significance(runs, is_significant):
    assert row_of(*(run(*values) for values in runs))["significant"] is is_significant


def test_a_lag_needs_most_seeds_in_either_order_of_the_pair():
    assert row_of(run(0.8, lag=2), run(0.7, lag=-2, names="ba"), run(0.1))["lag"] == 2
    row = row_of(run(0.8, lag=2), run(0.0))
    assert (row["lag"], row["correlation"]) == (0, 0)
