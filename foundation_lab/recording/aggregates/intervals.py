"""Confidence intervals over independent runs.

The requests of one run depend on each other, so the run is the unit of every interval here.
"""

from __future__ import annotations

import math
from statistics import NormalDist
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.recording.aggregates.sketch import numbers_at
from foundation_lab.stream_metrics.durations import Durations

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.aggregates.sketch import Floats, Sample

LEAST_RUNS: Final = 2
"""The number of runs below which there is no spread, and so no interval."""

LEAST_BEYOND: Final = 5
"""The number of values on each side of a percentile below which it gets no interval. The normal
approximation of a count is poor below that."""

_LARGEST_EXPONENT: Final = 500
"""A bound that keeps `math.exp` from overflowing; the interval is then 0 to 1 in any case."""


class IntervalEstimate(NamedTuple):
    """An estimate with its interval and, for a difference, the p-value of "no difference"."""

    estimate: float | None = None
    low: float | None = None
    high: float | None = None
    p_value: float | None = None


def mean(values: Sequence[float], confidence: float) -> IntervalEstimate:
    """Return the mean with Student's t interval, which needs two values, all finite.

    >>> [round(each, 9) for each in mean([1.0, 3.0], confidence=0.5)[:3]]
    [2.0, 1.0, 3.0]
    """
    count = len(values)
    if not count:
        return IntervalEstimate()
    if count < LEAST_RUNS or not all(map(math.isfinite, values)):
        return IntervalEstimate(sum(values) / count)
    average = math.fsum(values) / count
    average = min(max(average, min(values)), max(values))  # equal values must give that value
    deviations = [value - average for value in values]
    root_of_squares = math.hypot(*deviations)
    standard_error = root_of_squares / math.sqrt(count * (count - 1))
    return _student(float(average), standard_error, count, confidence)


def share(values: Sequence[float], confidence: float) -> IntervalEstimate:
    """Return the mean of shares with a t interval of its log odds, which stays within 0 to 1."""
    linear = mean(values, confidence)
    if linear.estimate is None or linear.high is None or linear.high == linear.estimate:
        return linear
    low, high = _by_log_odds(linear.estimate, linear.high - linear.estimate)
    return IntervalEstimate(linear.estimate, low, high)


def weighted_mean(
    values: Sequence[float], counts: Sequence[float], confidence: float
) -> IntervalEstimate:
    """Return the mean of all runs' items together, given each run's mean and number of items.

    >>> weighted_mean([1.0, 5.0], [30, 10], 0.95).estimate
    2.0
    """
    if len(values) < LEAST_RUNS or not sum(counts) or not all(map(math.isfinite, values)):
        return mean(values, confidence)
    pooled = float(np.average(values, weights=counts))
    pooled = min(max(pooled, min(values)), max(values))  # equal values must give that value
    # A run pulls the pooled mean away in proportion to its number of items.
    residuals = (np.array(values) - pooled) * counts / np.mean(counts)
    error = math.hypot(*residuals) / math.sqrt(len(values) * (len(values) - 1))
    return _student(pooled, error, len(values), confidence)


def rate(shares: Sequence[float], counts: Sequence[float], confidence: float) -> IntervalEstimate:
    """Return the share of all runs' items together, given each run's share and number of items.

    The interval follows the differences between runs, because failures come in bursts. But runs
    that agree prove no more than independent items would, so it includes the binomial interval.
    Without a failure in 600 requests, the error rate may still be 0.6 %:

    >>> [round(each, 3) for each in rate([0.0, 0.0], [300, 300], 0.95)[:3]]
    [0.0, 0.0, 0.006]
    """
    pooled, _, linear_high, _ = weighted_mean(shares, counts, confidence)
    total = math.fsum(counts)
    if pooled is None or linear_high is None or not total:
        return share(shares, confidence)
    low, high = _by_log_odds(pooled, linear_high - pooled)
    binomial = wilson(pooled * total, total, confidence)
    return IntervalEstimate(pooled, min(low, binomial.low or 0.0), max(high, binomial.high or 0.0))


def wilson(hits: float, count: float, confidence: float) -> IntervalEstimate:
    """Return a share of independent trials with Wilson's score interval (1927).

    >>> [round(each, 3) for each in wilson(5, 5, 0.95)[:3]]
    [1.0, 0.566, 1.0]
    """
    if not count:
        return IntervalEstimate()
    misses = count - hits
    z = _normal_quantile(confidence)
    z_squared = z * z
    centre = (hits + z_squared / 2) / (count + z_squared)
    spread = math.sqrt(hits * misses / count + z_squared / 4)
    half_width = z * spread / (count + z_squared)
    low = centre - half_width if hits else 0.0
    high = centre + half_width if misses else 1.0
    return IntervalEstimate(hits / count, low, high)


def flag_difference(pairs: Sequence[tuple[bool, bool]], confidence: float) -> IntervalEstimate:
    """Return how much more often the second flag of a pair is true than the first.

    The interval is that of Bonett and Price (2012), the test the exact one of McNemar.
    """
    count = len(pairs)
    if not count:
        return IntervalEstimate()
    gains = pairs.count((False, True))
    losses = pairs.count((True, False))
    estimate = (gains - losses) / count
    if count < LEAST_RUNS:
        return IntervalEstimate(estimate)

    # The method adds one gain and one loss.
    adjusted_count = count + 2
    share_of_gains = (gains + 1) / adjusted_count
    share_of_losses = (losses + 1) / adjusted_count
    centre = share_of_gains - share_of_losses
    variance = (share_of_gains + share_of_losses - centre**2) / adjusted_count
    half_width = _normal_quantile(confidence) * math.sqrt(variance)
    low = max(-1.0, centre - half_width)
    high = min(1.0, centre + half_width)
    return IntervalEstimate(estimate, low, high, _sign_test(gains, losses))


def holm(p_values: Sequence[float | None], confidence: float) -> list[bool | None]:
    """Return which tests are significant with Holm's correction (1979).

    >>> holm([0.01, None, 0.04, 0.03], 0.95)
    [True, None, False, False]
    """
    ascending = sorted(each for each in p_values if each is not None)
    first_accepted = math.inf
    for rank, p_value in enumerate(ascending):
        remaining_tests = len(ascending) - rank
        if p_value > (1 - confidence) / remaining_tests:
            first_accepted = p_value
            break
    return [None if each is None else each < first_accepted for each in p_values]


# -- Percentiles -----------------------------------------------------------------------------------


def pooled_quantile(samples: Sequence[Sample], q: float) -> float:
    """Return the estimate of `percentile` without its interval; NaN without values."""
    return float(_pooled(samples).quantile(q)[0])


def percentile(samples: Sequence[Sample], q: float, confidence: float) -> IntervalEstimate:
    """Return a quantile of the values of all runs together.

    The share of values below the quantile varies between runs. Its interval, on the scale of log
    odds, is converted back to values (Woodruff, 1952). A few runs usually hold most of a tail, so
    that side is widened by their skewness. The result includes the quantile's bucket.

    Near saturation this is too narrow, so results and decisions use `tail_interval`.
    """
    merged = Merged(samples)
    if merged.is_empty:
        return IntervalEstimate()
    estimate = merged.quantile(q)
    if not merged.has_interval(q):
        return IntervalEstimate(estimate)

    residuals, (bucket, _) = merged.residuals(q), _position(merged.total, q)
    half_width = mean(residuals.tolist(), confidence).high or 0.0
    skew = _skew(residuals, confidence)
    widening_below = 1 + max(0.0, skew)
    widening_above = 1 + max(0.0, -skew)
    lowest_q, _ = _by_log_odds(q, half_width * widening_below)
    _, highest_q = _by_log_odds(q, half_width * widening_above)
    low = min(merged.quantile(lowest_q), merged.lows[bucket])
    high = max(merged.quantile(highest_q), merged.highs[bucket])
    return IntervalEstimate(estimate, low, high)


class Merged:
    """The samples of several runs in common buckets.

    Attributes:
        counts: A row for each run, and a column for each bucket.
        total: The sum of the rows.
        lows, highs: The bounds of the buckets, within the extremes of all values.
    """

    def __init__(self, samples: Sequence[Sample]) -> None:
        self._durations = _pooled(samples)
        used_places = {place for sample in samples for place in sample.places}
        places = np.array(sorted(used_places), dtype=np.int64)
        self.counts = np.zeros((len(samples), len(places)))
        for row, sample in zip(self.counts, samples, strict=True):
            row[np.searchsorted(places, sample.places)] = sample.counts
        self.total = self.counts.sum(axis=0)

        # A bucket reaches halfway to its neighbours. Zero and infinity are exact.
        middles = numbers_at(places)
        has_width = np.isfinite(middles) & (places != 0)
        step = has_width.astype(np.int64)
        lows = (middles + numbers_at(places - step)) / 2
        highs = (middles + numbers_at(places + step)) / 2
        least = min((sample.low for sample in samples), default=0.0)
        most = max((sample.high for sample in samples), default=0.0)
        self._middles = np.clip(middles, least, most)
        self.lows = np.clip(lows, least, most).tolist()
        self.highs = np.clip(highs, least, most).tolist()

    @property
    def is_empty(self) -> bool:
        """Whether no run has a value."""
        return not self.total.sum()

    def has_interval(self, q: float) -> bool:
        """Return whether there are enough runs, and enough values beyond a quantile."""
        values_beyond = self.total.sum() * min(q, 1 - q)
        runs_with_values = np.count_nonzero(self.counts.sum(axis=1))
        return bool(values_beyond >= LEAST_BEYOND and runs_with_values >= LEAST_RUNS)

    def quantile(self, q: float) -> float:
        """Return a quantile of all values."""
        return float(self._durations.quantile(q)[0])

    def residuals(self, q: float) -> Floats:
        """Return by what share each run has more values below a quantile than `q`."""
        bucket, part = _position(self.total, q)
        below = self.counts[:, :bucket].sum(axis=1) + part * self.counts[:, bucket]
        sizes = self.counts.sum(axis=1)
        return np.asarray((below - q * sizes) / sizes.mean())

    def design_effect(self, tail: float) -> float:
        """Return how many times more the runs' shares of a tail vary than by independent values."""
        if_independent = tail * (1 - tail) / self.counts.sum(axis=1).mean()
        return float(self.residuals(1 - tail).var(ddof=1) / if_independent)


def _pooled(samples: Sequence[Sample]) -> Durations:
    return Durations([tuple(sample.batch() for sample in samples)])


def _position(counts: Floats, q: float) -> tuple[int, float]:
    """Return the bucket of a quantile, and the share of the bucket's values below it."""
    cumulative = np.cumsum(counts)
    rank = q * cumulative[-1]
    bucket = int(np.searchsorted(cumulative, rank))
    share_above = (cumulative[bucket] - rank) / counts[bucket]
    return bucket, float(1 - share_above)


def _skew(residuals: Floats, confidence: float) -> float:
    """Return the Cornish-Fisher term for the skewness of t, relative to its quantile."""
    sum_of_squares = float(residuals @ residuals)
    if not sum_of_squares:
        return 0.0
    skewness_of_mean = (residuals**3).sum() / sum_of_squares**1.5
    z = max(1.0, _normal_quantile(confidence))  # relative to a z near 0, the term has no bound
    return float(skewness_of_mean * (2 * z + 1 / z) / 6)


# -- Distributions ---------------------------------------------------------------------------------


def _normal_quantile(confidence: float) -> float:
    """Return the half-width of a central interval of the standard normal distribution."""
    return NormalDist().inv_cdf((1 + confidence) / 2)


def _student(
    estimate: float, standard_error: float, count: int, confidence: float
) -> IntervalEstimate:
    from scipy.special import stdtr, stdtrit  # noqa: PLC0415  (heavy)

    degrees_of_freedom = count - 1
    t = float(stdtrit(degrees_of_freedom, (1 + confidence) / 2))
    half_width = t * standard_error
    if standard_error:
        p_value = 2 * float(stdtr(degrees_of_freedom, -abs(estimate) / standard_error))
    else:
        p_value = 0.0 if estimate else 1.0
    return IntervalEstimate(estimate, estimate - half_width, estimate + half_width, p_value)


def _sign_test(gains: int, losses: int) -> float:
    """Return the two-sided p-value for gains and losses being equally likely."""
    changes = gains + losses
    rarer = min(gains, losses)
    as_uneven = sum(math.comb(changes, count) for count in range(rarer + 1))
    return min(1.0, float(2 * as_uneven / 2**changes))


def _by_log_odds(centre: float, half_width: float) -> tuple[float, float]:
    """Return the interval of a share, given its half-width on the linear scale (delta method)."""
    if not 0 < centre < 1:
        return centre, centre
    rest = 1 - centre
    half_width_of_log_odds = half_width / (centre * rest)
    odds_ratio = math.exp(min(half_width_of_log_odds, _LARGEST_EXPONENT))
    low = centre / (centre + rest * odds_ratio)
    high = centre / (centre + rest / odds_ratio)
    return low, high
