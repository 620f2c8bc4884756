"""Change point detection: splits a series into parts with different means.

A change is the index of the first value of a part. The series below has a squared error of 74
around its mean. Splitting it at index 4 leaves an error of 2, so that change is worth any penalty
below 72:

>>> values = np.array([1.0, 2, 1, 2, 7, 8, 7, 8])
>>> best_division(values, least=2, penalty=71), best_division(values, least=2, penalty=73)
([4], [])

This search assumes normal, independent noise. Latencies are skewed and autocorrelated, so it finds
too many changes in them. `significant_changes` treats its result as a proposal, tests each change
against the actual noise, and removes the weakest until all the remaining ones pass.

`_BLOCK`, `_LEAST_BLOCK` and `_CELLS` affect only speed. The other thresholds are heuristics, unless
a derivation is stated.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from itertools import pairwise
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from foundation_lab.analytics.stats.autocorrelation import correlation_within
from foundation_lab.analytics.stats.change_significance import Split
from foundation_lab.analytics.stats.floats import RELATIVE_ROUNDING, Numbers, magnitude

_SIDE: Final = 4  # values on each side of a jump
_CERTAIN: Final = 10  # deviations of the noise from which a jump is a change in any series
_BY_CHANCE: Final = 1.5  # standard errors up to which an autocorrelation is ignored
_BLOCK: Final = 32  # the most ends of parts that the search examines at once
_LEAST_BLOCK: Final = 5  # with fewer, the work for each block outweighs that for its ends
_CELLS: Final = 40_000  # the pairs of a beginning and an end that fit in a cache of the CPU
_PRECISION: Final = 1e-5  # share of the deviation of a series that its running sums can resolve

_SHORT_SPIKE: Final = 3
"""Fewer successive values than this are a short spike."""

_SHORT_SPIKE_LIMIT: Final = 3
"""A short spike is cut off at this many upper quartiles of the distances from the running median.
For normal noise, that is about 3.5 standard deviations, so ordinary values stay as they are."""

_LONG_SPIKE_LIMIT: Final = 9
"""The same for a longer spike, which is more likely to be a real level, and so is cut less."""

_QUIETER: Final = 4
"""A part is searched again if its noise is this many times lower than that of the whole. With
similar noise, the first search has already found its changes."""

_LAGS_IN_SERIES: Final = 16
"""The test for a drift compares values that are the length of the series over this apart."""

_DRIFT_RATIO: Final = 2.8
"""The limit between a random walk (2) and a ramp (4); it is about their geometric mean."""


def without_spikes(values: Numbers, least: int) -> Numbers:
    """Return the values with spikes cut off near the running median, which keeps all steps.

    Spikes of one or two values keep 3 times the upper quartile of the distances from the median.
    Longer ones that are still shorter than `least` keep 9 times as much.
    """
    from scipy.ndimage import median_filter  # noqa: PLC0415 - scipy is slow to import

    for length, factor in (
        (min(least, _SHORT_SPIKE), _SHORT_SPIKE_LIMIT),
        (least, _LONG_SPIKE_LIMIT),
    ):
        level = median_filter(values, 2 * length - 1, mode="mirror")
        distances = np.abs(values - level)
        distances = distances[distances > 0]
        if len(distances):
            usual = float(np.quantile(distances, 0.75, method="lower"))
            if len(distances) < least:  # there is no noise, only spikes
                usual = min(usual, float(np.ptp(level)) / factor or usual)
            values = values.clip(level - factor * usual, level + factor * usual)
    return values


def significant_changes(
    values: Numbers, levels: Numbers, least: int, strictness: float
) -> list[int]:
    """Return the changes that the noise does not explain.

    Args:
        values: The series.
        levels: The series without its spikes.
        least: The smallest number of values in a part.
        strictness: The penalty of a change, in variances of the noise times log n.
    """
    changes = _proposed(levels, least, strictness * math.log(len(values)))
    if not changes:
        return []
    jumps, certain = _jumps(levels), _CERTAIN * noise(levels)
    # The autocorrelation of n independent values has a standard error of 1 / sqrt(n). A ramp is
    # autocorrelated too, but it is a real change and must not be dismissed as noise.
    fluctuates = _autocorrelation(levels, changes) > _BY_CHANCE / math.sqrt(len(values))
    fluctuates = fluctuates and not _drifts(levels)
    correlation = 0.0

    def score(begin: int, change: int, end: int) -> float:
        # A permutation test needs the same limits for all values, whatever their neighbours are.
        limited = values[begin:end].clip(levels[begin:end].min(), levels[begin:end].max())
        split = Split(limited, change - begin, strictness, len(values))
        if jumps[change] > certain and (not fluctuates or split.is_lasting(jumps[change])):
            return math.inf
        return split.if_autocorrelated(correlation) if fluctuates else split.if_independent()

    while changes:
        if fluctuates:  # each false change hides a part of the autocorrelation
            correlation = max(correlation, _autocorrelation(levels, changes))
        kept = _kept([0, *changes, len(values)], score)
        if kept == changes:
            break
        changes = kept
    if fluctuates:  # among the short parts of the search, a real change may have been the weakest
        for begin, end in pairwise([0, *changes, len(values)]):
            if end - begin >= 2 * least:
                places = np.arange(least, end - begin - least + 1)
                change = begin + int(places[explained(levels[begin:end], places).argmax()])
                changes += [change] if score(begin, change, end) >= 1 else []
        changes = _kept([0, *sorted(changes), len(values)], score)
    return changes


def explained(values: Numbers, places: Numbers) -> Numbers:
    """Return by how much a change at each place lowers the squares, in units of `magnitude`."""
    values = values / magnitude(values)
    # If the first k deviations sum to S, the others sum to -S, so separate means save S² / k + S² /
    # (n - k). In the module's example, that is 144 / 4 + 144 / 4 = 72.
    before = np.cumsum(values - values.mean())[places - 1]
    return np.asarray(before**2 * (1 / places + 1 / (len(values) - places)))


def noise(values: Numbers) -> float:
    """Return the deviation of the noise, from the squared differences of neighbours but jumps."""
    steps = np.diff(values)[_jumps(values)[1:] == 0]
    unit = magnitude(steps)
    # The difference between two independent values has twice their variance.
    return unit * math.sqrt(float(((steps / unit) ** 2).mean()) / 2)


def best_division(values: Numbers, least: int, penalty: float) -> list[int]:
    """Return the changes with the least sum of squared deviations and penalties (PELT)."""
    count = len(values)
    sums = np.append(0.0, np.cumsum(values - (values.mean() if count else 0)))
    # Dynamic programming: best[end] is the lowest cost of values[:end], which is the minimum of
    # best[begin] - gain(begin, end) + penalty over all beginnings of the last part.
    best = np.full(count + 1, np.inf)  # omits the sum of squares, which all divisions share
    best[0] = 0.0
    previous = np.zeros(count + 1, dtype=np.int64)
    is_too_short = np.triu(np.full((_BLOCK, _BLOCK), np.inf), 1)

    def gains(begins: Numbers, ends: Numbers) -> Numbers:
        """Return by how much the mean of each part lowers its squares, with a row for each end."""
        lengths = np.subtract.outer(ends.astype(float), begins.astype(float))
        np.maximum(lengths[:, -len(ends) :], 1, out=lengths[:, -len(ends) :])
        found: Numbers = np.subtract.outer(sums[ends], sums[begins])
        found *= found
        found /= lengths
        return found

    # A Python loop over single ends would be slow, so each pass solves a block of them.
    begins, first = np.arange(0), least
    while first <= count:
        fitting = max(_CELLS // (len(begins) + 1), _LEAST_BLOCK)
        size = min(fitting, _BLOCK, count + 1 - first)
        ends = np.arange(first, first + size)
        latest = ends - least
        if first % _BLOCK < size:  # pruning has a cost, too
            # A beginning that already trails by more than one penalty can never win later.
            begins = begins[best[begins] - gains(begins, latest[:1])[0] <= best[latest[0]]]
        begins = np.concatenate([begins, latest])
        gained = gains(begins, ends)
        of_latest = gained[:, -size:] - is_too_short[:size, :size]
        costs = np.subtract(best[begins], gained, out=gained)
        best[ends] = costs[:, :-size].min(1, initial=np.inf) + penalty
        # A part may also begin within the block. Each round allows one more change there.
        while True:
            costs[:, -size:] = best[latest] - of_latest
            improved = costs[:, -size:].min(1) + penalty
            if not (improved < best[ends]).any():
                break
            best[ends] = np.minimum(best[ends], improved)
        previous[ends] = begins[costs.argmin(1)]
        first += size
    # Walk back from the end, through the beginning of each best last part.
    changes = []
    end = int(previous[count]) if count >= least else 0
    while end > 0:
        changes.append(end)
        end = int(previous[end])
    return changes[::-1]


# -- private ---------------------------------------------------------------------------------------


def _jumps(values: Numbers) -> Numbers:
    """Return the gap between the values before and from each index, if it exceeds their ranges."""
    jumps = np.zeros(len(values))
    if len(values) >= 2 * _SIDE:
        sides = sliding_window_view(values, _SIDE)
        low, high = sides.min(1), sides.max(1)
        # Between 1, 2, 1, 2 and 7, 8, 7, 8, the gap is 7 - 2 = 5 and both ranges are 1.
        gaps = np.maximum(low[_SIDE:] - high[:-_SIDE], low[:-_SIDE] - high[_SIDE:])
        ranges = np.maximum((high - low)[_SIDE:], (high - low)[:-_SIDE])
        jumps[_SIDE : 1 - _SIDE] = np.where(gaps > ranges, gaps, 0.0)
    return jumps


def _proposed(values: Numbers, least: int, threshold: float, above: float = math.inf) -> list[int]:
    """Return the best division, and that of each part with at most a quarter of the noise `above`.

    The second search finds the small changes beside huge values and beside a noisy period.
    """
    unit = magnitude(values)
    scaled = values / unit
    if len(values) < 2 * least or np.ptp(scaled) <= RELATIVE_ROUNDING:
        return []
    deviation = max(noise(scaled), _PRECISION * float(scaled.std()))
    if deviation * unit > above / _QUIETER:
        return []
    changes = best_division(scaled, least, threshold * deviation**2)
    for begin, end in pairwise([0, *changes, len(values)]):
        inner = _proposed(values[begin:end], least, threshold, deviation * unit)
        changes += [begin + change for change in inner]
    return sorted(changes)


def _autocorrelation(values: Numbers, changes: list[int]) -> float:
    """Return the correlation of neighbouring values within the parts."""
    parts = [part / magnitude(part) for part in np.split(values, changes)]
    parts = [
        (part - part.mean()) / part.std() for part in parts if np.ptp(part) > RELATIVE_ROUNDING
    ]
    return correlation_within(np.concatenate(parts), len(parts)) if parts else 0.0


def _drifts(values: Numbers) -> bool:
    """Return whether the series keeps its direction for longer than a random walk does.

    In twice the time, the squared distance of a random walk doubles, and that of a ramp quadruples.
    """
    values, lag = values / magnitude(values), max(len(values) // _LAGS_IN_SERIES, 1)
    near, far = (((values[each:] - values[:-each]) ** 2).mean() for each in (lag, 2 * lag))
    return bool(far > _DRIFT_RATIO * near)


def _kept(bounds: list[int], score: Callable[[int, int, int], float]) -> list[int]:
    """Return the inner bounds that remain if the weakest is removed until all scores reach 1."""
    scores = [score(*bounds[number : number + 3]) for number in range(len(bounds) - 2)]
    while scores and min(scores) < 1:
        weakest = scores.index(min(scores))
        del scores[weakest], bounds[weakest + 1]
        # Merging two parts affects only the scores of the changes on either side.
        for number in range(max(weakest - 1, 0), min(weakest + 1, len(scores))):
            scores[number] = score(*bounds[number : number + 3])
    return bounds[1:-1]
