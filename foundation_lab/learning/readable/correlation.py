"""How much the own times of one request have in common, across all services.

In real systems, a slow request tends to be slow throughout. Independent times would average out:
the median would be too high, and the tail too short. The model has one factor for each request from
outside (a Gaussian copula), and each step has a correlation with this factor.

The correlations are found in three rounds, each closer to what users see:

1. They are fitted to the normal scores of the recorded times.
2. They are adjusted so that the sum of a trace's times has the recorded quantiles.
3. They are calibrated so that a run of the whole model has the recorded latency.

A change must keep that independent times get no correlation at all, and that the distribution of
each single step stays as it is.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.distributions import quantiles
from foundation_lab.recording.traces.requests import NANO

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.learning.limits.ceilings import Numbers
    from foundation_lab.learning.readable.steps import Own

# -- The fit

_STANDARD_ERRORS: Final = 3
"""How far above 0 the products of scores must be to show a factor; by chance, 1 in 700 is."""

_FIRST_GUESS: Final = 0.5
"""The middle of the range. From 0, the fit could not move, as it is one of products."""

_FIT_ROUNDS: Final = 20
"""Each round goes half of the way, since the whole way oscillates. The adjustment refines it."""

_WEAKEST: Final = 0.15
"""A smaller correlation explains about 2 % of a step's variance, and is not worth a key."""

_DIGITS: Final = 2
"""The decimals of a correlation in the scenario file."""

_NEARLY_ZERO: Final = 1e-6
"""Far above the rounding errors of a sum of scores, and far below any real sum."""

_LEAST_NORM: Final = 1e-9
"""The divisor for a step that shares no trace with another one."""

# -- The adjustment

_TRACES: Final = 15_000
"""The number of traces that are drawn to judge a set of correlations; 150 lie above the p99."""

_ADJUSTED: Final = 25
"""The number of steps, those with the largest spread, whose correlations are adjusted."""

_WEIGHTS: Final = {0.25: 1, 0.5: 4, 0.75: 1, 0.9: 1, 0.95: 4, 0.99: 0.3}
"""The quantiles of the sum of a trace's times that the model should match, with their weights. The
median and p95 are what forecasts report; the p99 of a sample is noisy."""

_CHANGES: Final = (0.3, 0.3, 0.15, 0.15, 0.05)
"""The change that is tried in each pass, from coarse to fine. Together they span nearly 0 to 1."""

_ANCHOR: Final = 200
"""The divisor of the squared distance from the fitted value. Among correlations that match the sums
equally well, it selects those that the single times support."""

_SCORES: Final = np.linspace(-4, 4, 161)
"""The normal scores at which a distribution is tabulated; 6 in 100,000 draws lie outside."""

# -- The calibration

CALIBRATED: Final = {"p50": 0.5, "p95": 0.95}
"""The percentiles of the latency that a run should reproduce."""

_RUNS: Final = 3
"""The number of sets of correlations that are tried, since each costs a run of the model."""

_CLOSE_ENOUGH: Final = 0.04
"""A relative error of the latency that is near the noise of a run."""

_MOST_STRETCH: Final = 2
"""A run that is off by a larger factor has another cause than correlation, such as a queue."""


def calibrate(steps: list[Own], shortfall: Callable[[list[float]], Numbers]) -> list[float]:
    """Return the correlations with which a run comes closest to the recorded latency.

    Args:
        steps: The steps with quantiles.
        shortfall: Runs the model with some correlations. Returns the recorded latency divided by
            that of the run, for each of the `CALIBRATED` percentiles; NaN if one is unknown.
    """
    stretch = np.ones(len(CALIBRATED))
    tried = []
    for _ in range(_RUNS):
        found = find_correlations(steps, stretch)
        if not any(found):
            break
        ratios = np.nan_to_num(shortfall(found), nan=1)
        ratios = np.clip(ratios, 1 / _MOST_STRETCH, _MOST_STRETCH)
        error = np.abs(ratios - 1).max()
        tried.append((error, found))
        if error < _CLOSE_ENOUGH:
            break
        stretch = stretch * ratios
    if not tried:
        return [0.0] * len(steps)
    _, best = min(tried)
    return best


def find_correlations(steps: list[Own], stretch: Numbers) -> list[float]:
    """Return the correlation of each step with the factor; 0 unless the traces show one.

    Args:
        steps: The steps with quantiles.
        stretch: Factors on the median and the 95th percentile that traces should have.
    """
    if not steps:
        return []
    times = _Times.of(steps)
    if not _show_a_factor(times):
        return [0.0] * len(steps)

    spreads = np.bincount(times.step, times.weight)
    largest = np.argsort(-spreads, kind="stable")[:_ADJUSTED]
    fitted = _fit_correlations(times, len(steps))
    return _adjust_correlations(steps, fitted, largest.tolist(), stretch)


def apply_correlations(data: Any, steps: list[Own], values: list[float]) -> Any:
    """Return a copy of the data of a scenario, in which its `steps` have correlations."""
    by_identity = {id(own.step): value for own, value in zip(steps, values, strict=True)}

    def copy_part(part: Any) -> Any:
        if isinstance(part, list):
            return [copy_part(each) for each in part]
        if not isinstance(part, dict):
            return part
        copy = {key: copy_part(each) for key, each in part.items()}
        if correlation := by_identity.get(id(part)):
            copy["correlation"] = correlation
        return copy

    return copy_part(data)


class _Times(NamedTuple):
    """All recorded times of all steps, as columns.

    Attributes:
        trace: The trace of each time.
        step: The position of its step.
        score: Its normal score among the times of that step.
        weight: The spread of that step's times. A step that hardly varies hardly matters.
    """

    trace: Numbers
    step: Numbers
    score: Numbers
    weight: Numbers

    @classmethod
    def of(cls, steps: list[Own]) -> _Times:
        sizes = [len(each.times) for each in steps]
        spreads = [_spread(each.times) for each in steps]
        return cls(
            trace=np.concatenate([each.traces for each in steps]),
            step=np.repeat(np.arange(len(steps)), sizes),
            score=np.concatenate([_normal_scores(each.times) for each in steps]),
            weight=np.repeat(spreads, sizes),
        )

    def sum_others(self, values: Numbers) -> Numbers:
        """Return for each time the sum of `values` over the other times of its trace."""
        totals = np.bincount(self.trace, values)
        return np.asarray(totals[self.trace] - values)


def _spread(times: Numbers) -> float:
    """Return the mean distance from the median, which one outlier changes less than a variance."""
    distances = np.abs(times - np.median(times))
    return float(distances.mean())


def _normal_scores(times: Numbers) -> Numbers:
    """Return the standard normal quantile of each time's rank; equal times share their ranks."""
    from scipy.special import ndtri  # noqa: PLC0415  (heavy)

    ordered = np.sort(times)
    below = np.searchsorted(ordered, times, "left")
    up_to = np.searchsorted(ordered, times, "right")
    middle_ranks = (below + up_to) / 2
    return np.asarray(ndtri(middle_ranks / len(times)))


def _show_a_factor(times: _Times) -> bool:
    """Return whether the products of two scores of one trace are clearly positive.

    The test uses equal weights: the fitted ones would find a factor in mere noise.
    """
    sums = np.bincount(times.trace, times.score)
    squares = np.bincount(times.trace, times.score**2)
    products = sums**2 - squares  # of all pairs in each trace
    standard_error = np.sqrt((products**2).sum())
    return bool(products.sum() >= _STANDARD_ERRORS * standard_error + _NEARLY_ZERO)


def _fit_correlations(times: _Times, steps: int) -> list[float]:
    """Fit the product of two correlations to that of two scores of one trace, by least squares."""
    found = np.full(steps, _FIRST_GUESS)
    for _ in range(_FIT_ROUNDS):
        own = found[times.step]
        weighted_scores = times.weight * own * times.score
        products = times.score * times.sum_others(weighted_scores)
        norms = times.sum_others(times.weight * own**2)
        numerators = np.bincount(times.step, products)
        denominators = np.maximum(np.bincount(times.step, norms), _LEAST_NORM)
        best = np.clip(numerators / denominators, 0, 1)
        found = (found + best) / 2
    found[found < _WEAKEST] = 0
    rounded: list[float] = found.round(_DIGITS).tolist()
    return rounded


def _adjust_correlations(
    steps: list[Own],
    fitted: list[float],
    largest: list[int],
    stretch: Numbers,
) -> list[float]:
    """Return correlations near the fitted ones with which traces take as long as recorded.

    Normal scores miss that times are often most alike in the tail. So the correlations at the
    positions `largest` are changed one by one, as long as drawn traces become more like the real.
    """
    levels = list(_WEIGHTS)
    weights = list(_WEIGHTS.values())
    traces, recorded_sums = _sums_by_trace(steps)
    factors = np.interp(levels, list(CALIBRATED.values()), stretch)
    wanted = np.quantile(recorded_sums, levels) * factors

    def misfit(sums: Numbers) -> float:
        errors = np.quantile(sums, levels) / wanted - 1
        return float(errors**2 @ weights)

    samplers = _make_samplers(steps, traces)
    found = list(fitted)
    total = sum(draw(value) for draw, value in zip(samplers, found, strict=True))
    for change in _CHANGES:
        for place in largest:
            draw = samplers[place]
            rest = total - draw(found[place])
            costs = []
            for value in _candidates(found[place], change):
                distance = (value - fitted[place]) ** 2 / _ANCHOR
                cost = misfit(rest + draw(value)) + distance
                costs.append((cost, value))
            _, found[place] = min(costs)
            total = rest + draw(found[place])
    return found


def _candidates(correlation: float, change: float) -> set[float]:
    nearby = (correlation - change, correlation, correlation + change)
    return {round(min(max(each, 0.0), 1.0), _DIGITS) for each in nearby}


def _sums_by_trace(steps: list[Own]) -> tuple[Numbers, Numbers]:
    """Return the traces in order, and the recorded seconds of all steps in each."""
    trace_of_time = np.concatenate([each.traces for each in steps])
    seconds = np.concatenate([each.times for each in steps]) * NANO
    traces, rows = np.unique(trace_of_time, return_inverse=True)
    return traces, np.bincount(rows, seconds)


def _make_samplers(steps: list[Own], traces: Numbers) -> list[Callable[[float], Numbers]]:
    """Return for each step its seconds in each drawn trace, as a function of its correlation.

    A drawn trace has the steps of a recorded one. All random numbers are drawn once, so that two
    correlations are compared on the same traces.
    """
    random = np.random.default_rng(0)  # noqa: TID251  (a fixed seed; no simulation runs here)
    copies = _TRACES // len(traces) + 1
    factor = random.standard_normal(copies * len(traces))
    drawn_traces = np.arange(len(factor)).reshape(copies, len(traces))

    def sampler(own: Own) -> Callable[[float], Numbers]:
        table = _tabulate(own)
        places = np.searchsorted(traces, own.traces)
        drawn = drawn_traces[:, places].ravel()
        shared = factor[drawn]
        noise = random.standard_normal(len(drawn))

        def draw(correlation: float) -> Numbers:
            independence = np.sqrt(1 - correlation * correlation)
            scores = correlation * shared + independence * noise
            seconds = np.interp(scores, _SCORES, table)
            return np.bincount(drawn, seconds, len(factor))

        return draw

    return [sampler(own) for own in steps]


def _tabulate(own: Own) -> list[float]:
    """Return the seconds of a step at each of the `_SCORES`."""
    keys = own.step.get("work") or own.step["delay"]
    model = quantiles(**{key: value for key, value in keys.items() if key != "kind"})
    return [model.at(score) for score in _SCORES]
