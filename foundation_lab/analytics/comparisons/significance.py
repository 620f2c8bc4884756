"""The test of whether slices changed by more than they vary from block to block.

Requests are not independent: they come in visits and in slow spells. The deviance of a change is
therefore divided by the dispersion that the blocks of time show, as in the F test of
quasi-likelihood (McCullagh and Nelder, "Generalized Linear Models", 2nd edition, chapter 9).

All functions take arrays of sums with the axes term, slice, side and block. For latency, the terms
are the count, the sum and the sum of squares of logarithms. For shares, they are the number of
trials, the number of events, and optionally the number of events that the routes let one expect.
"""

from __future__ import annotations

import math
from typing import Final, NamedTuple

import numpy as np

from foundation_lab.analytics.comparisons.cells import FEWEST
from foundation_lab.analytics.comparisons.populations import AFTER, BEFORE
from foundation_lab.analytics.stats.autocorrelation import variance_of_steps

_LARGEST_RATIO: Final = 1e6
"""An interval that reaches this ratio, or its inverse, is open at that end."""

_TINY: Final = 1e-12
"""Stands in for a variance or a count of 0 in a divisor."""

_TRIED_RATIOS: Final = 20_001
"""The ratios that are tried for an interval. Neighbours differ by 0.14 %, and the odd number puts
the ratio 1 among them."""

_COARSE_STEP: Final = 100
"""A first search tries one in so many of them. This changes only the speed."""


class Test(NamedTuple):
    """The test of each slice.

    Attributes:
        effect: The logarithm of the ratio of after to before.
        own_effect: The same without the part that another mix of routes explains.
        deviance: How much better two values fit than one.
        dispersion: The deviance that chance gives on average.
        freedom: The degrees of freedom of the dispersion.
        is_valid: Whether both sides have enough requests.
    """

    effect: np.ndarray
    own_effect: np.ndarray
    deviance: np.ndarray
    dispersion: np.ndarray
    freedom: np.ndarray
    is_valid: np.ndarray

    def limit(self, error_rate: float | np.ndarray) -> np.ndarray:
        """Return the deviance that chance exceeds with the given probability."""
        from scipy import special  # noqa: PLC0415  (heavy)

        limit: np.ndarray = self.dispersion * special.stdtrit(self.freedom, error_rate / 2) ** 2
        return limit


def compare_means(sums: np.ndarray) -> Test:
    """Return the test of the mean logarithm of durations."""
    count, total, squares = sums.sum(axis=-1)
    with np.errstate(all="ignore"):
        mean = total / count
        effect = mean[:, AFTER] - mean[:, BEFORE]
        deviance = effect**2 / (1 / count).sum(axis=1)
        variance = (squares - total * mean).sum(axis=1) / (count.sum(axis=1) - 2)
        residuals = (sums[1] - sums[0] * mean[..., None]) / np.sqrt(sums[0])
        spread = _spread(residuals, sums[0], least=np.maximum(variance, _TINY)[:, None])
        dispersion = (spread / count).sum(axis=1) / (1 / count).sum(axis=1)
    return _test(effect, effect, deviance, dispersion, sums[0])


def compare_shares(sums: np.ndarray) -> Test:
    """Return the test of the share of trials that are events."""
    trials, events, *expected = sums.sum(axis=-1)
    with np.errstate(all="ignore"):
        share = events / trials
        pooled = events.sum(axis=1, keepdims=True) / trials.sum(axis=1, keepdims=True)
        # One event is added, divided as the trials are, so that a side without events has a ratio.
        added = trials / trials.sum(axis=1, keepdims=True)
        effect = _log_ratio((events + added) / trials)
        mix = _log_ratio(expected[0] / trials) if expected else 0.0
        deviance = _deviance(events, trials, pooled).sum(axis=1)
        variance = np.maximum(share * (1 - share), _TINY)
        residuals = (sums[1] - sums[0] * share[..., None]) / np.sqrt(sums[0] * variance[..., None])
        weights = variance / trials
        spread = _spread(residuals, sums[0], least=1.0)
        dispersion = (spread * weights).sum(axis=1) / weights.sum(axis=1)
    own_effect = np.clip(effect - mix, np.minimum(effect, 0), np.maximum(effect, 0))
    return _test(effect, own_effect, deviance, dispersion, sums[0])


def interval_of_means(sums: np.ndarray, limit: float) -> tuple[float, float]:
    """Return the ratios of one slice's geometric means whose deviance is within a limit."""
    count, total, _ = sums[:, 0].sum(axis=-1)
    effect = total[AFTER] / count[AFTER] - total[BEFORE] / count[BEFORE]
    margin = math.sqrt(limit * (1 / count).sum())
    return math.exp(effect - margin), math.exp(effect + margin)


def interval_of_shares(sums: np.ndarray, limit: float) -> tuple[float, float]:
    """Return the ratios of one slice's shares whose profile deviance is within a limit."""
    trials, events = sums[:2, 0].sum(axis=-1)
    ratios = np.geomspace(1 / _LARGEST_RATIO, _LARGEST_RATIO, _TRIED_RATIOS)
    # The deviance has one minimum, so a coarse search shows where the two ends are.
    coarse = _COARSE_STEP * _find_likely(ratios[::_COARSE_STEP], events, trials, limit)
    around_ends = np.add.outer(coarse[[0, -1]], np.arange(-_COARSE_STEP, _COARSE_STEP + 1))
    near = ratios.take(around_ends.ravel(), mode="clip")
    within = near[_find_likely(near, events, trials, limit)]
    low, high = float(within.min()), float(within.max())
    return 0.0 if low == ratios[0] else low, math.inf if high == ratios[-1] else high


# -- Private ---------------------------------------------------------------------------------------


def _find_likely(
    ratios: np.ndarray, events: np.ndarray, trials: np.ndarray, limit: float
) -> np.ndarray:
    """Return the indices of the ratios whose profile deviance is within a limit, or the least."""
    # For each ratio, the most likely earlier share is the smaller root of a quadratic equation
    # (Miettinen and Nurminen, "Comparative analysis of two rates", 1985).
    a = ratios * trials.sum()
    b = ratios * (trials[AFTER] + events[BEFORE]) + trials[BEFORE] + events[AFTER]
    earlier = 2 * events.sum() / (b + np.sqrt(np.maximum(b**2 - 4 * a * events.sum(), 0)))
    shares = np.minimum(np.stack([earlier, ratios * earlier], axis=1), 1)
    deviance = _deviance(events, trials, shares).sum(axis=1)
    return np.flatnonzero(deviance <= max(limit, deviance.min()))


def _deviance(events: np.ndarray, trials: np.ndarray, share: np.ndarray) -> np.ndarray:
    """Return the binomial deviance of counts from a share."""
    from scipy.special import rel_entr  # noqa: PLC0415  (heavy)

    others = np.maximum(trials - events, 0)
    halves = rel_entr(events, trials * share) + rel_entr(others, trials * (1 - share))
    return np.asarray(2 * halves)


def _log_ratio(values: np.ndarray) -> np.ndarray:
    logarithms: np.ndarray = np.log(values[:, AFTER] / values[:, BEFORE])
    return logarithms


def _spread(residuals: np.ndarray, counts: np.ndarray, least: float | np.ndarray) -> np.ndarray:
    """Return the variance of the blocks of each side, but at least that of independent requests.

    The later side's comes from the differences of successive blocks. Otherwise, a change that
    begins halfway through it would count as noise.
    """
    residuals = np.nan_to_num(residuals)
    earlier = (residuals[:, BEFORE] ** 2).sum(axis=1)
    later = variance_of_steps(residuals[:, AFTER]) * (residuals.shape[-1] - 1)
    freedom = _freedom(counts)
    spread = np.maximum(np.stack([earlier, later], axis=1) / np.maximum(freedom, 1), least)
    known: np.ndarray = np.where(freedom > 0, spread, spread[:, ::-1])
    return known


def _freedom(counts: np.ndarray) -> np.ndarray:
    freedom: np.ndarray = np.maximum(np.count_nonzero(counts, axis=-1) - 1, 0)
    return freedom


def _joint_freedom(counts: np.ndarray) -> np.ndarray:
    """Return the degrees of freedom of both sides together, at least 1 (Welch, 1947).

    Unequal blocks count as fewer equal ones (Kish, "Survey Sampling", 1965). A slice that consists
    of a few visits thus has little evidence, however many requests each visit has.
    """
    blocks = counts.sum(axis=-1) ** 2 / np.maximum((counts**2).sum(axis=-1), _TINY)
    of_sides = np.maximum(blocks - 1, _TINY)
    freedom: np.ndarray = np.maximum(4 / (1 / of_sides).sum(axis=1), 1)
    return freedom


def _test(
    effect: np.ndarray,
    own_effect: np.ndarray,
    deviance: np.ndarray,
    dispersion: np.ndarray,
    counts: np.ndarray,
) -> Test:
    has_enough = counts.sum(axis=-1).min(axis=1).round(6) >= FEWEST
    return Test(
        effect=np.nan_to_num(effect),
        own_effect=np.nan_to_num(own_effect),
        deviance=np.nan_to_num(deviance),
        dispersion=dispersion,
        freedom=_joint_freedom(counts),
        is_valid=has_enough & np.isfinite(deviance),
    )
