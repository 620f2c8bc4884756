"""Smooth histograms, against distributions whose shares are known."""

import numpy as np
import pytest
from scipy import optimize, stats

from foundation_lab.learning.limits.histograms import _log_normal, choose_edges, fit_shares

TRUTH = stats.lognorm(0.7, scale=1e7)
TIMES = TRUTH.ppf((np.arange(500) + 0.5) / 500)
TWO_PEAKS = np.r_[TIMES**0.2 * 1e5, TIMES**0.2 * 2e6]


def observed(times, edges):
    """Return the densities of times that were observed directly."""
    return np.diff(edges > times[:, None], axis=1) / np.diff(edges)


def test_edges_reach_from_0_beyond_the_longest_time_in_equal_ratios():
    edges = choose_edges(np.arange(101) * 1000)
    assert [len(edges), *edges[[0, 1, -1]]] == pytest.approx([31, 0, 1500, 101_000])
    assert np.ptp(np.diff(np.log(edges[1:]))) < 1e-9


def test_search_starts_at_the_log_normal_distribution_of_the_guess():
    edges = np.r_[0, np.geomspace(1e5, 1e9, 30)]
    width = np.log(edges[2] / edges[1])
    shares = np.exp(_log_normal(TIMES, edges, width))
    assert shares == pytest.approx(np.diff(TRUTH.cdf(edges)), abs=0.002)
    assert np.exp(_log_normal(np.zeros(3), edges, width))[:2].sum() > 0.8


@pytest.mark.parametrize("guess", [TIMES, TIMES * 3])
def test_log_normal_times_are_found_however_stiff_the_fit_is(guess):
    edges = choose_edges(TIMES)
    shares, likelihood = fit_shares(observed(TIMES, edges), edges, guess, stiffness=100)
    assert shares[1:] == pytest.approx(np.diff(TRUTH.cdf(edges))[1:], abs=0.002)
    assert shares.sum() == pytest.approx(1, abs=0.01)
    assert likelihood == pytest.approx(TRUTH.logpdf(TIMES).sum(), abs=3)


@pytest.mark.parametrize("stiffness", [0.003, 0.3])
def test_fit_reaches_the_maximum_that_a_general_optimiser_finds(stiffness):
    edges = choose_edges(TWO_PEAKS)
    densities = observed(TWO_PEAKS, edges)
    counts, width = (densities > 0).sum(axis=0), np.log(edges[2] / edges[1])

    def loss(logs):
        third_derivative = np.diff(logs[1:], 3) / width**3
        roughness = (third_derivative**2).sum() * width / 2
        shares = logs - np.log(np.exp(logs).sum())
        return stiffness * roughness - counts @ (shares - np.log(np.diff(edges)))

    shares, likelihood = fit_shares(densities, edges, TWO_PEAKS, stiffness)
    best = optimize.minimize(loss, np.log(shares), options={"maxiter": 40})
    assert likelihood == pytest.approx(-best.fun, abs=0.2)
