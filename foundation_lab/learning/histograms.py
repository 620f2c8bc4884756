"""Fits a smooth histogram to times that were not observed directly.

The fit maximises the likelihood minus a penalty on the third derivative of the log-density, over
the logarithm of time (Silverman, Annals of Statistics 10, 1982). A log-normal distribution has no
penalty. So where the data leave the tail open, it continues the shape of the body.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

if TYPE_CHECKING:
    from foundation_lab.learning.workers import Numbers

_BINS: Final = 30
_ROUNDS: Final = 30
_STEPS: Final = 0.5 ** np.arange(8)
_CONVERGED: Final = 0.03
_THIRD_DIFFERENCES: Final = np.diff(np.eye(_BINS)[1:], 3, axis=0)


def edges_for(nanoseconds: Numbers) -> Numbers:
    """Return the edges of bins: one from 0, and then bins of equal width on a logarithmic scale."""
    low, high = np.quantile(nanoseconds, [0.02, 1]) + 1000
    return np.r_[0, np.geomspace(low / 2, high, _BINS)]  # type: ignore[no-any-return]


def smooth_shares(
    densities: Numbers, edges: Numbers, guess: Numbers, stiffness: float
) -> tuple[Numbers, float]:
    """Return the share of each bin, and the penalised log-likelihood.

    Args:
        densities: The density of each observation (row) if its time lies in each bin (column).
        edges: The result of `edges_for`.
        guess: Times from whose log-normal distribution the search starts.
        stiffness: The weight of the penalty.
    """
    size, width = len(densities), np.log(edges[2] / edges[1])
    penalty = stiffness / width**5 * _THIRD_DIFFERENCES.T @ _THIRD_DIFFERENCES

    def value(logs: Numbers) -> float:
        shares = np.exp(logs)  # at the maximum, the second term makes them add up to 1
        fit = np.log(densities @ shares + 1e-300).sum() - size * (shares.sum() - 1)
        return float(fit - logs @ penalty @ logs / 2)

    guess = np.log(np.maximum(guess, edges[1]))
    logs = -(((np.log(edges[1:]) - width / 2 - guess.mean()) / max(guess.std(), width)) ** 2) / 2
    logs -= np.log(np.exp(logs).sum())
    best = value(logs)
    for _ in range(_ROUNDS):  # Newton's method, with a curvature that is kept positive
        weights = densities * np.exp(logs)
        weights /= weights.sum(axis=1, keepdims=True) + 1e-300
        slope = weights.sum(axis=0) - size * np.exp(logs)
        curvature = weights.T @ weights + np.diag(np.maximum(-slope, 0) + 1e-3) + penalty
        step = np.linalg.solve(curvature, slope - penalty @ logs)
        tried = (np.minimum(logs + share * step, 5) for share in _STEPS)
        logs, before = next((each for each in tried if value(each) > best), logs), best
        if (best := value(logs)) < before + _CONVERGED:
            break
    return np.exp(logs), best
