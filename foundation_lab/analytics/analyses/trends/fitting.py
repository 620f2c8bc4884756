"""Fits shapes to a windowed metric, and tests the best one against a flat line.

Here, latency is 100 ± 5 ms for 20 windows, and 150 ± 5 ms for another 20:

>>> values = np.array([[95.0, 105.0] * 10 + [145.0, 155.0] * 10])
>>> fit = fit_shape(WindowedMetric(values, halves=values, counts=np.full((1, 40), 50)))
>>> fit.shape.value, fit.levels[[0, -1]].round().tolist(), round(fit.score)
('step', [100.0, 150.0], 52)

1. `_closest` picks the least-squares curve from each family in `templates`: ramps, steps and so on.
2. `_likelihoods` rates those curves and a flat line. Noise is modelled as a first-order
   autoregressive process, because a busy queue drifts even when nothing changes. Each curve gets
   the autocorrelation that suits it best, so the flat line can explain slow drift as noise.
3. The score is the best curve's lead over the flat line, minus its family's penalty. It is read as
   a chi-squared value with one degree of freedom, so 52 is far beyond the 10.8 that `CLEAR` needs.

Each seed is a row with its own level, while the shape and the noise parameters are shared.

The penalties were tuned on simulated queues. `_WANDERING`, `_SPIKE`, `_WARM_UP`, `_COLLAPSE` and
the fractions in the code are heuristics, with no theoretical derivation.
"""

from __future__ import annotations

import math
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.analyses.trends import templates
from foundation_lab.analytics.analyses.trends.templates import SHORTEST, WINDOWS, Family, Shape
from foundation_lab.analytics.stats.short_arrays import median, row_medians, spans_of

if TYPE_CHECKING:
    from foundation_lab.analytics.stats.floats import Numbers

FEWEST_WINDOWS: Final = 5
"""Four values are too few: they are monotonic by chance in one run out of twelve."""

CLEAR: Final = 0.001
"""The p-value below which a fit needs no correction for the other metrics and streams."""

_CORRELATIONS: Final = np.array([0, 0.2, 0.4, 0.55, 0.7, 0.8, 0.9, 0.96])[:, None, None]
"""The candidate lag-1 autocorrelations over which the likelihood is maximised."""

_WANDERING: Final = {Shape.GRADUAL: 0.5, Shape.STEP: 0.5, Shape.TEMPORARY: 1.0}
"""Autocorrelation raises a family's penalty by up to this fraction.

A busy queue has more pronounced excursions than an autoregressive process.
"""

_SPIKE: Final = 5
"""A spike differs from the median of its neighbours by this multiple of the typical step."""

_AROUND: Final = np.arange(-2, 3)
"""The offsets of a window and those neighbours."""

_WARM_UP: Final = 6
"""The maximum length of a warm-up, in windows."""

_COLLAPSE: Final = 25
"""An early rise with this score per seed is a collapse, not just an empty queue filling up."""

_RATED: Final = 200
"""The most averages on which a curve is rated. With more, slow noise would pass for a change."""

_ROUNDING: Final = 1e-9
"""Smaller relative differences are floating-point noise. It also guards divisions by zero."""


class WindowedMetric(NamedTuple):
    """A windowed metric, with one row per seed.

    Attributes:
        values: The metric, or NaN where it is unknown.
        halves: The metric for half of the samples. Its difference from `values` estimates the
            sampling noise.
        counts: The number of samples behind each value.
        is_rate: Whether the metric is a fraction of the samples, and so has at least binomial
            noise.
        faults: The start and end of each injected fault, in windows.
    """

    values: Numbers
    halves: Numbers
    counts: Numbers
    is_rate: bool = False
    faults: frozenset[tuple[float, float]] = frozenset()

    def without(self, windows: Numbers) -> WindowedMetric:
        """Return a copy in which the flagged windows are NaN."""
        return self._replace(values=np.where(windows, np.nan, self.values))


class Fit(NamedTuple):
    """The best-fitting shape other than a flat line.

    Attributes:
        shape: The kind of shape.
        score: Twice the log-likelihood ratio against a flat line, minus the family's penalty.
        curve: The template, with NaN in the windows that were excluded.
        levels: The fitted value in each window.
        effects: The signed size of the change in each seed, on the scale of the fit.
    """

    shape: Shape
    score: float
    curve: Numbers
    levels: Numbers
    effects: Numbers

    @property
    def p_value(self) -> float:
        """The approximate probability of such a score if the metric is flat."""
        return math.erfc(math.sqrt(max(self.score, 0) / 2))


def fit_shape(signal: WindowedMetric) -> Fit | None:
    """Return the best shape, ignoring spikes and warm-up, or ``None`` if nothing varies."""
    if np.isfinite(signal.values).sum() < FEWEST_WINDOWS:  # such as the p99 of a sparse stream
        return None
    signal = signal._replace(values=np.array([_without_spikes(row) for row in signal.values]))
    fit = _best_fit(signal)
    if fit and _is_warm_up(fit):
        signal = signal.without(np.arange(WINDOWS) < _WARM_UP)
        fit = _best_fit(signal)
    if fit and fit.shape is Shape.TEMPORARY:
        return _underlying_trend(signal, fit) or fit
    return fit


def mean_of_seeds(values: Numbers) -> Numbers:
    """Return the mean across seeds for each window, or NaN where most seeds have no value."""
    if len(values) == 1:
        return np.asarray(values[0])
    known = np.isfinite(values).sum(axis=0)
    is_known = (known > 0) & (2 * known >= np.median(known))
    return np.where(is_known, np.nansum(values, axis=0) / known.clip(min=1), np.nan)


def likelihood_of(values: Numbers, curve: Numbers) -> float:
    """Return twice the log likelihood of a curve through any number of values."""
    values, curve = averages(values, _RATED)[None], averages(curve, _RATED)[None]
    low, spread = values.min(), np.ptp(values) or 1.0
    values, curve = (values - low) / spread, (curve - low) / spread
    return float(_likelihoods(values, np.ones_like(values), curve, _ROUNDING).max())


def averages(values: Numbers, most: int) -> Numbers:
    """Return the means of up to `most` equally long runs of values. The last may be shorter."""
    firsts = np.arange(0, len(values), math.ceil(len(values) / most))
    return np.asarray(np.add.reduceat(values, firsts) / np.diff(firsts, append=len(values)))


def _without_spikes(values: Numbers) -> Numbers:
    """Drop the two most isolated outliers, or cap them if they lie on the edge of a change."""
    values, known = values.copy(), np.flatnonzero(np.isfinite(values))
    if len(known) < 2 * FEWEST_WINDOWS:
        return values
    # Each value with two on either side. At the ends of the run, its neighbours are mirrored.
    last = len(known) - 1
    neighbours = values[known[last - abs(last - abs(np.arange(len(known))[:, None] + _AROUND))]]
    medians = row_medians(neighbours)
    excess, steps = values[known] - medians, np.diff(values[known])
    # A low start may precede a collapse, and a low end may be a recovery.
    excess[:2] = excess[:2].clip(min=0)
    excess[-2:] = max(min(excess[-2], -steps[-1]), 0), max(steps[-1], 0)
    noise = _SPIKE * median(np.abs(steps))
    for place in np.argsort(np.abs(excess), kind="stable")[-2:]:
        if abs(excess[place]) > max(noise, np.ptp(medians) / 2):
            rise = np.max(np.sign(excess[place]) * (medians[place] - neighbours[place]))
            values[known[place]] = medians[place] if rise > noise else np.nan
    return values


def _is_warm_up(fit: Fit) -> bool:
    """Return whether a change begins with the run, ends early, and is not a collapse."""
    first, last = fit.levels[np.isfinite(fit.levels)][[0, -1]]
    is_early = np.sum(fit.curve == 0) < SHORTEST and not np.any(fit.curve[_WARM_UP:] < 0.75)
    return bool(is_early and (last < first or fit.score < _COLLAPSE * len(fit.effects)))


def _underlying_trend(signal: WindowedMetric, peaks: Fit) -> Fit | None:
    """Return a gradual change, such as a leak, that an incident or a daily cycle would hide."""
    is_peak = peaks.curve > 0.5
    if len(spans_of(is_peak)) > 1:
        cycle = peaks.levels - peaks.levels[np.nanargmin(peaks.curve)]
        signal = signal._replace(values=signal.values - cycle, halves=signal.halves - cycle)
    else:
        is_peak = peaks.curve > 0
    rest = _best_fit(signal.without(is_peak))
    if not rest or rest.shape is not Shape.GRADUAL or rest.p_value >= CLEAR:
        return None
    # A shorter change may be the flank of a peak.
    return rest if np.sum((rest.curve > 0) & (rest.curve < 1)) >= WINDOWS / 3 else None


def _best_fit(signal: WindowedMetric) -> Fit | None:
    """Fit on the linear and the logarithmic scale, and keep the more likely result."""
    signal = signal.without(np.isnan(mean_of_seeds(signal.values)))
    has_enough = np.isfinite(signal.values).sum(axis=1) >= FEWEST_WINDOWS
    values, halves, counts = (rows[has_enough] for rows in signal[:3])
    known = values[np.isfinite(values)]
    if not len(known) or np.ptp(known) <= _ROUNDING * np.abs(known).max():
        return None
    typical = median(counts[np.isfinite(values)])
    # Noise shrinks with the square root of the count, so sparse windows get less weight. The cap
    # keeps a few busy windows from dominating the fit.
    weights = np.sqrt(np.minimum(counts / typical, 1))
    low, spread = known.min(), np.ptp(known)
    halves = halves.clip(low, low + spread)
    least_noise = _sampling_noise((values - halves) / spread, weights)
    if signal.is_rate:  # add half a failure, so that a few in a row are not significant
        variance = np.mean(known * (1 - known)) / typical + (0.5 / (typical + 1)) ** 2
        least_noise = variance / spread**2
    families = [*templates.families(), *templates.of_faults(signal.faults)]
    flat, fits = _fits(families, (values - low) / spread, weights, least_noise)
    fits = [fit._replace(levels=low + spread * fit.levels) for fit in fits]
    # Latency noise tends to grow with the level, and logarithms even that out. The offset keeps
    # zeros finite.
    if low >= 0 and not signal.is_rate:
        offset = 0 if low > _ROUNDING * spread else known.mean() / 4
        centre = np.exp(np.log(known + offset).mean())
        factor = centre / spread  # makes the likelihoods of both scales comparable
        logs = np.log((values + offset) / centre) * factor
        differences = np.log((values + offset) / (halves + offset)) * factor
        log_flat, log_fits = _fits(families, logs, weights, _sampling_noise(differences, weights))
        flat = max(flat, log_flat)
        for fit in log_fits:
            fits.append(fit._replace(levels=centre * np.exp(fit.levels / factor) - offset))
    # Rounding keeps floating-point noise from deciding between equally good fits.
    best = max(fits, key=lambda fit: round(fit.score, 6))
    return best._replace(score=best.score - flat, levels=best.levels.clip(low, low + spread))


def _sampling_noise(differences: Numbers, weights: Numbers) -> float:
    """Return a lower bound on the variance. A percentile between two modes flips at random."""
    return max(float(_mean_of_known((differences * weights) ** 2)) / 2, _ROUNDING**2)


def _fits(
    families: list[Family], values: Numbers, weights: Numbers, least_noise: float
) -> tuple[float, list[Fit]]:
    """Return twice the log-likelihood of a flat line, and the best fit if any, scored alike."""
    mean = mean_of_seeds(values)
    families = [*families, *templates.irregular_peaks(mean)]
    is_known = np.isfinite(mean)
    shares = is_known * weights.mean(axis=0) ** 2
    shares /= shares.sum()
    filled = np.where(is_known, mean, 0)
    chosen = _closest(families, filled - shares @ filled, shares, is_known)
    curves = np.array([np.zeros(WINDOWS), *(curve for _, curve in chosen)])
    penalties = np.array([0, *(family.penalty for family, _ in chosen)])
    wandering = np.array([0, *(_WANDERING[family.shape] for family, _ in chosen)])
    penalties = penalties * (1 + wandering * _CORRELATIONS[:, 0] / len(values))
    # Rows are autocorrelations and columns are curves, starting with the flat line.
    scores = (_likelihoods(values, weights, curves, least_noise) - penalties).max(axis=0)
    flat, scores = scores[0], scores[1:]
    fits = []
    if chosen:
        best = scores.round(6).argmax()
        (family, curve), score = chosen[best], scores[best]
        # Regress the values on the curve: pooled for `effect`, and per seed for `effects`.
        shown = np.where(np.isfinite(values), curve, np.nan)
        centred = shown - _mean_of_known(shown, axis=1)[:, None]
        products, squares = _sum_of_known(centred * values, 1), _sum_of_known(centred**2, 1)
        effect = products.sum() / max(squares.sum(), _ROUNDING)
        levels = _mean_of_known(values - effect * curve) + effect * curve
        effects = products / squares.clip(min=_ROUNDING)
        fits.append(Fit(family.shape, score, curve, levels, effects))
    return flat, fits


def _closest(
    families: list[Family], deviations: Numbers, shares: Numbers, is_known: Numbers
) -> list[tuple[Family, Numbers]]:
    """Return the least-squares curve of each family, unless too few windows support it."""
    weighted, packed_shares, best = shares * deviations, shares.tobytes(), []
    for family in families:
        place = 0
        if len(family.curves) > 1:
            # A curve explains covariance² / variance, so one matrix product rates the whole family.
            explained = (family.curves @ weighted) ** 2 / _variances(family, packed_shares)
            place = explained.round(12).argmax()
        best.append(family.curves[place])
    curves = np.where(is_known, best, np.nan)
    known = curves[:, is_known]
    is_changed = known > (known.min(1, keepdims=True) + known.max(1, keepdims=True)) / 2
    changed, flips = is_changed.sum(1), (is_changed[:, 1:] != is_changed[:, :-1]).sum(1)
    is_supported = {
        Shape.TEMPORARY: (changed >= SHORTEST) & (flips > 1),
        Shape.GRADUAL: ((known > 0) & (known < 1)).sum(1) >= FEWEST_WINDOWS,
        Shape.STEP: changed > 1,
    }
    return [
        (family, curves[row])
        for row, family in enumerate(families)
        if is_supported[family.shape][row]
    ]


@lru_cache(maxsize=64)
def _variances(family: Family, packed_shares: bytes) -> Numbers:
    """Return the weighted variance of each curve. Both scales and most metrics share weights."""
    shares = np.frombuffer(packed_shares)
    return np.asarray(family.squares @ shares - (family.curves @ shares) ** 2).clip(min=_ROUNDING)


def _likelihoods(values: Numbers, weights: Numbers, curves: Numbers, least_noise: float) -> Numbers:
    """Return twice the log likelihood for each correlation and curve (Prais-Winsten)."""
    parts = []
    for row, weight in zip(values, weights, strict=True):
        terms = (np.vstack([np.ones(len(row)), row, curves]) * weight)[:, np.isfinite(row)]
        # With autocorrelation r, x[t] - r * x[t - 1] has independent noise. The first value has no
        # predecessor, so it is scaled to the same variance. The axes are (r, term, window).
        first = terms[:, :1] * np.sqrt(1 - _CORRELATIONS**2)
        terms = np.concatenate([first, terms[:, 1:] - _CORRELATIONS * terms[:, :-1]], axis=2)
        # Projecting out the constant term removes this seed's own level.
        parts.append(_residuals(terms[:, 1:], terms[:, :1]))
    joined = np.concatenate(parts, axis=2)
    errors = np.mean(_residuals(joined[:, :1], joined[:, 1:]) ** 2, axis=2)
    # Without a floor, a curve that happens to fit exactly would be infinitely likely.
    noise = errors.clip(min=least_noise)
    degrees = joined.shape[2] - len(values) - 2
    of_start = len(values) * np.log(1 - _CORRELATIONS[:, 0] ** 2)
    return np.asarray(of_start - degrees * (np.log(noise) + errors / noise))


def _residuals(values: Numbers, term: Numbers) -> Numbers:
    """Subtract the least-squares multiple of `term` from `values`, along the last axis."""
    squares = np.maximum((term**2).sum(axis=-1, keepdims=True), _ROUNDING)
    return np.asarray(values - term * (values * term).sum(axis=-1, keepdims=True) / squares)


def _sum_of_known(values: Numbers, axis: int | None = None) -> Numbers:
    """Return `np.nansum`, which takes longer to set up than to add 40 values."""
    return np.asarray(np.where(np.isnan(values), 0, values).sum(axis))


def _mean_of_known(values: Numbers, axis: int | None = None) -> Numbers:
    return np.asarray(_sum_of_known(values, axis) / (~np.isnan(values)).sum(axis))
