"""Confidence intervals of the mean and the quantiles of an autocorrelated series."""

from __future__ import annotations

import math
from typing import Final

import numpy as np

from foundation_lab.analytics.stats.autocorrelation import (
    CLEARLY_CORRELATED,
    INDEPENDENT,
    Sections,
    inflation_of_mean,
    inflation_of_share,
)
from foundation_lab.analytics.stats.floats import RELATIVE_ROUNDING, Numbers, magnitude
from foundation_lab.analytics.stats.short_arrays import row_means

FEWEST_INDEPENDENT: Final = 28
"""The independent values without skewness whose mean is about normal, by Cochran's rule."""

_FEW_CLUSTERS: Final = 30
"""An estimate from fewer clusters is too low; 30 is the conventional size of a large sample."""

_UNDERSTATED: Final = 10
"""A series with this effective sample size shows only about half of its correlation time."""

_WIDER: Final = 3
"""The factor from one share of the values to the next one that is examined."""

_LEAST_BEYOND: Final = 0.3
"""The least effective number of values beyond a quantile. As it nears 0, the beta distribution
degenerates, and the interval grows without bound."""

_MOST_UNSEEN_GROWTH: Final = 3
"""For the inner end of an interval, clusters count as at most this many times as large as those
that the run shows beyond the quantile."""

_FITTED_TAIL: Final = 10
"""The effective number of the largest values to which an exponential tail is fitted."""


def mean_error(values: Numbers, inflation: float = 1.0) -> tuple[float, float]:
    """Return the standard error of the mean of 2 values or more, and its degrees of freedom.

    For independent values, they are those of Student's interval. A series with the correlation time
    c (`inflation`) is treated like batches of 2 c - 1 values, the span of lags from which c is
    estimated: this gives the degrees of freedom, and corrects the variance for the estimated mean.
    """
    unit, count, inflation = magnitude(values), len(values), max(inflation, 1.0)
    batches = max(count / (2 * inflation - 1), 2.0)
    variance = float((values / unit).var()) * batches / (batches - 1)
    return unit * math.sqrt(variance * inflation / count), batches - 1


def mean_error_of_series(values: Numbers, confidence: float) -> tuple[float, float]:
    """Return `mean_error` for values in time order, of which there are 3 or more.

    The lags take the growth of an overloaded queue for noise, which leaves one degree of freedom.
    The sections take it for a drift. Each overstates the error where the other applies, so the one
    with the narrower interval counts.
    """
    from scipy.special import stdtrit  # noqa: PLC0415 - scipy is slow to import

    of_lags = mean_error(values, inflation_of_mean(values))
    of_walk = Sections.of(np.arange(float(len(values))), values, row_means).error_of_mean()
    is_flat = of_walk[0] <= RELATIVE_ROUNDING * magnitude(values)
    if is_flat:  # sections of a periodic series are equal, although the series is not known exactly
        return of_lags
    level = (1 + confidence) / 2
    return min(of_lags, of_walk, key=lambda error: error[0] * float(stdtrit(error[1], level)))


def mean_interval(values: Numbers, confidence: float) -> tuple[float, float]:
    """Return the confidence interval of the mean of a series of 2 values or more.

    A short run understates its correlation time, and usually lacks the rare large values. The end
    on their side is moved outwards by the Cornish-Fisher term for the skewness of Student's
    statistic. Long waits also last longer, so their mean is up to 4 times as skewed as the mean of
    as many independent values.
    """
    from scipy.special import stdtrit  # noqa: PLC0415 - scipy is slow to import

    mean, inflation = float(values.mean()), inflation_of_mean(values)
    corrected = inflation * (1 + _UNDERSTATED * (inflation - 1) / len(values))
    error, degrees = mean_error(values, corrected)
    if error == 0:
        return mean, mean
    score = float(stdtrit(degrees, (1 + confidence) / 2))
    skewness_of_mean = _skewness(values) * (4 - 3 / inflation) / math.sqrt(degrees + 1)
    shift = skewness_of_mean * (2 * score**2 + 1) / 6
    return mean - (score - min(shift, 0)) * error, mean + (score + max(shift, 0)) * error


def is_too_short(values: Numbers) -> bool:
    """Return whether a series is autocorrelated, and worth too few values for a normal mean.

    The mean is about normal from 28 + 25 skewness² independent values on (Cochran's rule).
    """
    inflation = inflation_of_mean(values)
    if inflation <= CLEARLY_CORRELATED:
        return False
    needed = FEWEST_INDEPENDENT + 25 * _skewness(values) ** 2
    return len(values) / inflation < needed


def _skewness(values: Numbers) -> float:
    deviations = values - values.mean()
    deviations = deviations / magnitude(deviations)
    squares = deviations**2
    return float((squares * deviations).mean() / (squares.mean() ** 1.5 or 1.0))


def clustered_interval(
    values: Numbers, ordered: Numbers, q: float, confidence: float
) -> tuple[float, float] | None:
    """Return the confidence interval of a quantile if the values beyond it come in clusters.

    The slowest 1 % of 5000 requests may all have waited in one long queue, and are then worth one
    value. The share of the distribution beyond the measured quantile has a beta distribution for
    the effective number of values; the interval consists of the quantiles at its ends (Woodruff's
    method). If the run has too few clusters for the outer end, an exponential tail is assumed.

    Args:
        values: Finite values in time order.
        ordered: The same values, sorted.
        q: The quantile.
        confidence: Confidence level of the interval.

    Returns:
        The interval, or ``None`` if the values can be treated as independent.
    """
    from scipy.special import betaincinv  # noqa: PLC0415 - scipy is slow to import

    if q < 0.5:
        mirrored = clustered_interval(-values, -ordered[::-1], 1 - q, confidence)
        return None if mirrored is None else (-mirrored[1], -mirrored[0])
    share = max(1 - q, 1 / len(values))
    sizes = _cluster_sizes(values, ordered, share)
    if max(sizes) <= INDEPENDENT:
        return None
    effective_size, outside = len(values) / max(sizes), (1 - confidence) / 2
    beyond = max(effective_size * share, _LEAST_BEYOND)
    least = float(betaincinv(beyond, effective_size - beyond + 1, outside))
    # Large clusters that the run has missed would raise the quantile: they count less for `low`.
    seen = len(values) / min(max(sizes), _MOST_UNSEEN_GROWTH * sizes[0])
    most = float(betaincinv(seen * share + 1, max(seen * (1 - share), 1.0), 1 - outside))
    low, middle, high = (_quantile(ordered, each) for each in (1 - most, q, 1 - least))
    if least * effective_size < 1:  # the outer end lies beyond the largest value
        wide = min(max(_FITTED_TAIL / effective_size, _WIDER * share), 1.0)
        scale = (middle - _quantile(ordered, 1 - wide)) / math.log(wide / share)
        high = max(high, middle + scale * math.log(share / least))
    return low, high


def _quantile(ordered: Numbers, q: float) -> float:
    below, part = divmod(q * (len(ordered) - 1), 1)
    near = ordered[int(below) : int(below) + 2]
    return float(near[0] + part * (near[-1] - near[0]))


def _cluster_sizes(values: Numbers, ordered: Numbers, share: float) -> list[float]:
    """Return the correlation time of the indicator that a value is among the largest `share`.

    An estimate from few clusters is too low, because no cluster can have more values than there are
    in the share. It is then followed by the estimates for larger shares.
    """
    sizes = []
    while True:
        limit = _quantile(ordered, 1 - share)
        is_beyond = values > limit if ordered[-1] > limit else values == limit
        sizes.append(inflation_of_share(is_beyond))
        if share >= 0.5 or share * len(values) >= _FEW_CLUSTERS * max(sizes):
            return sizes
        share = min(_WIDER * share, 0.5)
