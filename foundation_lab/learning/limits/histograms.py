"""Fits a smooth histogram to times that were not observed directly.

The fit maximises the likelihood minus a penalty on the third derivative of the log-density, over
the logarithm of time (Silverman, Annals of Statistics 10, 1982). A log-normal distribution has no
penalty. So where the data leave the tail open, it continues the shape of the body.

The unknowns are the logarithms of the bins' shares. A change must keep that every accepted step
raises the objective: callers compare the objectives of different fits.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

if TYPE_CHECKING:
    from foundation_lab.learning.limits.ceilings import Numbers

_BINS: Final = 30
"""Enough for ten bins per decade over three decades; each round solves a system of this size."""

_SHORTEST: Final = 0.02
"""The bins reach down to half of this quantile. The minimum may be 0, which has no logarithm."""

_MARGIN: Final = 1000
"""Nanoseconds that keep the edges above 0, and the longest time within the last bin."""

_ROUNDS: Final = 30
"""Bounds the time of a fit that does not converge."""

_CONVERGED: Final = 0.03
"""A gain in log-likelihood that is far below the differences on which callers decide."""

_STEP_SIZES: Final = 0.5 ** np.arange(8)
"""The shares of Newton's step that are tried, since the whole step may overshoot."""

_DAMPING: Final = 1e-3
"""Added to the curvature, so that it can be inverted even if a bin is empty."""

_LARGEST_LOG: Final = 5
"""Keeps the exponential of a step that overshoots finite. A real share has a logarithm below 0."""

_TINY: Final = 1e-300
"""Stands for a density of 0 in logarithms and divisions."""

_THIRD_DIFFERENCES: Final = np.diff(np.eye(_BINS)[1:], 3, axis=0)
"""Without the first bin, which begins at 0 and so has no width on a logarithmic scale."""


def choose_edges(nanoseconds: Numbers) -> Numbers:
    """Return the edges of bins: one from 0, and then bins of equal width on a logarithmic scale."""
    low, high = np.quantile(nanoseconds, [_SHORTEST, 1]) + _MARGIN
    edges: Numbers = np.r_[0, np.geomspace(low / 2, high, _BINS)]
    return edges


def fit_shares(
    densities: Numbers,
    edges: Numbers,
    guess: Numbers,
    stiffness: float,
) -> tuple[Numbers, float]:
    """Return the share of each bin, and the penalised log-likelihood.

    Args:
        densities: The density of each observation (row) if its time lies in each bin (column).
        edges: The result of `choose_edges`.
        guess: Times from whose log-normal distribution the search starts.
        stiffness: The weight of the penalty.
    """
    width = np.log(edges[2] / edges[1])
    # The integral of a squared third derivative: differences / width**3, squared, times the width.
    weight = stiffness / width**5
    penalty = weight * _THIRD_DIFFERENCES.T @ _THIRD_DIFFERENCES

    logs = _log_normal(guess, edges, width)
    best = _objective(logs, densities, penalty)
    for _ in range(_ROUNDS):
        before = best
        step = _newton_step(logs, densities, penalty)
        for size in _STEP_SIZES:
            tried = np.minimum(logs + size * step, _LARGEST_LOG)
            value = _objective(tried, densities, penalty)
            if value > best:
                logs, best = tried, value
                break
        if best < before + _CONVERGED:
            break
    return np.exp(logs), best


def _log_normal(times: Numbers, edges: Numbers, width: float) -> Numbers:
    """Return the logarithms of the shares under a log-normal distribution that is like `times`."""
    log_times = np.log(np.maximum(times, edges[1]))
    centres = np.log(edges[1:]) - width / 2
    spread = max(log_times.std(), width)
    scores = (centres - log_times.mean()) / spread
    logs = -(scores**2) / 2
    total = np.exp(logs).sum()
    return np.asarray(logs - np.log(total))


def _objective(logs: Numbers, densities: Numbers, penalty: Numbers) -> float:
    shares = np.exp(logs)
    likelihood = np.log(densities @ shares + _TINY).sum()
    # With this term, the shares add up to 1 at the maximum, and need no constraint.
    excess = len(densities) * (shares.sum() - 1)
    roughness = logs @ penalty @ logs / 2
    return float(likelihood - excess - roughness)


def _newton_step(logs: Numbers, densities: Numbers, penalty: Numbers) -> Numbers:
    """Return the step of Newton's method, with a curvature that is kept positive."""
    shares = np.exp(logs)
    joint = densities * shares
    totals = joint.sum(axis=1, keepdims=True) + _TINY
    membership = joint / totals  # of each row in each bin
    slope = membership.sum(axis=0) - len(densities) * shares
    diagonal = np.maximum(-slope, 0) + _DAMPING
    curvature = membership.T @ membership + np.diag(diagonal) + penalty
    return np.linalg.solve(curvature, slope - penalty @ logs)
