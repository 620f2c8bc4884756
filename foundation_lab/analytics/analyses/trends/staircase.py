"""Finds what no single shape describes: several steps in a series, or a step within a drift.

1. `_candidates` adds one step at a time to a level, a line or a curve, by least squares.
2. The candidates are rated like the shapes in `fitting`, and pay a penalty for each term.
3. The best must beat the single shape, and a smooth curve that is just as flexible. Steps can
   approximate a ramp, a cycle or a random walk, but such a curve follows those more closely.
"""

from __future__ import annotations

import math
from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.polynomial.legendre import legvander

from foundation_lab.analytics.analyses.trends.change import TrendChange, WindowMeans
from foundation_lab.analytics.analyses.trends.fitting import averages, likelihood_of
from foundation_lab.analytics.analyses.trends.templates import WINDOWS, Shape
from foundation_lab.analytics.stats.short_arrays import row_medians

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.stats.floats import Numbers

_SEARCHED: Final = 2000  # averages among which the steps are placed
_FEWEST_VALUES: Final = 20
_MOST_STEPS: Final = 12
_STEP_PENALTY: Final = 16
_DRIFT_PENALTIES: Final = {0: 0, 1: 11, 3: 25}  # by the degree of the polynomial
_SPIKE: Final = 2  # times the difference that nine in ten neighbours stay within


class Staircase(NamedTuple):
    """The steps in time order, the drift between them if any, and the fitted line."""

    steps: list[TrendChange]
    drift: TrendChange | None
    times: Numbers
    levels: Numbers

    @property
    def changes(self) -> list[TrendChange]:
        """The drift, if any, and then the steps."""
        return [self.drift, *self.steps] if self.drift else self.steps


class _Candidate(NamedTuple):
    degree: int
    cuts: list[int]  # the index of the first value after each step
    heights: Numbers
    drift: Numbers  # the levels without the steps
    levels: Numbers


def staircase_of(
    times: Numbers, values: Numbers, single: TrendChange, windows: WindowMeans
) -> Staircase | None:
    """Return the steps of a series, if they describe it better than the `single` shape does."""
    if single.fit is None or single.peaks > 1 or len(values) < _FEWEST_VALUES:
        return None
    starts = times[:: math.ceil(len(times) / _SEARCHED)]
    times, values = averages(times, _SEARCHED), averages(values, _SEARCHED)
    is_known = np.isfinite(single.fit.levels)
    shape = np.interp(times, windows.middles[is_known], single.fit.levels[is_known])
    position = np.interp(times, (times[0], times[-1]), (-1, 1))
    if (best := _on_best_scale(position, values, shape)) is None or not _is_lasting(best, single):
        return None
    is_zero = np.abs(best.levels) < 1e-12 * np.ptp(best.levels)  # but for rounding
    levels = np.where(is_zero, 0, best.levels)
    first, last = windows.edges[[0, -1]].tolist()
    spans = pairwise([*starts[best.cuts].tolist(), last])
    steps = [
        TrendChange(Shape.STEP, start, end, levels[cut - 1], levels[cut])
        for cut, (start, end) in zip(best.cuts, spans, strict=True)
    ]
    drift = None
    if best.degree:
        slope = (best.drift[-1] - best.drift[0]) / (times[-1] - times[0])
        drift = TrendChange(Shape.GRADUAL, first, last, levels[0], levels[-1], slope)
    return Staircase(steps, drift, times, levels)


def _on_best_scale(position: Numbers, values: Numbers, shape: Numbers) -> _Candidate | None:
    """Place the steps on the scale that has even noise, and measure them on the linear one."""
    is_relative = _has_relative_noise(values) and shape.min() > 0
    if is_relative:
        logs = _without_spikes(np.log(values))
        values, best = np.exp(logs), _best_candidate(position, logs, np.log(shape))
    else:
        values = _without_spikes(values)
        best = _best_candidate(position, values, shape)
    if best is None:
        return None
    degree = best.degree
    if np.ptp(best.drift) < np.abs(best.heights).min() / 2:  # too slight to mention
        degree = 0
    elif is_relative:  # a line through logarithms is a curve through the values
        degree = max(_DRIFT_PENALTIES)
    return _fitted(position, values, degree, best.cuts)


def _is_lasting(best: _Candidate, single: TrendChange) -> bool:
    """Return whether a fit is more than one step, the edges of an incident, or a sawtooth."""
    signs, growth = np.sign(best.heights), best.drift[-1] - best.drift[0]
    if not best.degree:
        return len(signs) > 1 and (not single.peaks or bool(np.any(signs[1:] == signs[:-1])))
    is_steady = abs(growth) > 0.9 * np.ptp(best.drift)
    return bool(is_steady and (len(signs) == 1 or np.all(signs == np.sign(growth))))


def _best_candidate(position: Numbers, values: Numbers, shape: Numbers) -> _Candidate | None:
    """Return the most likely candidate, unless a curve without steps is as good."""
    rating = partial(likelihood_of, values)

    def score(candidate: _Candidate) -> float:
        penalty = _DRIFT_PENALTIES[candidate.degree] + _STEP_PENALTY * len(candidate.cuts)
        return rating(candidate.levels) - penalty

    best = max(_candidates(position, values), key=score)
    if not best.cuts or score(best) < rating(shape) - _STEP_PENALTY:
        return None
    # The time and the height of each step are two parameters.
    smooth = _fitted(position, values, best.degree + 2 * len(best.cuts) + 1, [])
    return best if rating(best.levels) > rating(smooth.levels) + _STEP_PENALTY else None


def _candidates(position: Numbers, values: Numbers) -> Iterator[_Candidate]:
    """Yield the least-squares fits with no step, one step and so on, for each kind of drift."""
    for degree in _DRIFT_PENALTIES:
        cuts: list[int] = []
        for _ in range(_MOST_STEPS + 1):
            yield _fitted(position, values, degree, cuts)
            cuts = [*cuts, _next_cut(_terms(position, degree, cuts), values)]
            # An early step may have settled between two true ones, so each is placed again.
            for _ in range(len(cuts)):
                cuts = [*cuts[1:], _next_cut(_terms(position, degree, cuts[1:]), values)]
            cuts.sort()
            if np.diff([0, *cuts, len(values)]).min() < max(len(values) / WINDOWS, 4):
                break  # such a short level is a spike, or part of a slope


def _fitted(position: Numbers, values: Numbers, degree: int, cuts: list[int]) -> _Candidate:
    terms, split = _terms(position, degree, cuts), degree + 1
    factors = np.linalg.lstsq(terms, values)[0]
    drift = terms[:, :split] @ factors[:split]
    return _Candidate(degree, cuts, factors[split:], drift, terms @ factors)


def _next_cut(terms: Numbers, values: Numbers) -> int:
    """Return the place of the step that explains most of what `terms` leave unexplained."""
    basis = np.linalg.qr(terms)[0]
    residuals = values - basis @ (values @ basis)
    # A step explains covariance² / variance, counting only its part outside the basis. Products
    # with a step are sums up to its place, so running totals rate all places at once.
    variances = np.arange(1, len(values) + 1) - (basis.cumsum(axis=0) ** 2).sum(axis=1)
    explained = residuals.cumsum() ** 2 / variances.clip(min=0.1)
    return int(explained[:-1].argmax()) + 1


def _terms(position: Numbers, degree: int, cuts: list[int]) -> Numbers:
    """Return a column for each term of a polynomial, and then for each step."""
    return np.hstack([legvander(position, degree), np.arange(len(position))[:, None] >= cuts])


def _has_relative_noise(values: Numbers) -> bool:
    """Return whether the noise grows with the level, so that logarithms even it out."""
    if values.min() <= 0:
        return False
    logs = np.log(values)
    return bool(np.diff(logs).std() * np.exp(logs.mean()) < 0.9 * np.diff(values).std())


def _without_spikes(values: Numbers) -> Numbers:
    """Replace outliers with the median of their neighbours, which keeps a step sharp."""
    medians = row_medians(sliding_window_view(np.pad(values, 2, "reflect"), 5))
    is_spike = np.abs(values - medians) > _SPIKE * np.quantile(np.abs(np.diff(values)), 0.9)
    return np.where(is_spike, medians, values)
