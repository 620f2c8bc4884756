"""Finds excursions: stretches in which a noisy series is far above its baseline.

Here, 300 calls take about 10 ms each, except that calls 120 to 179 take three times as long:

>>> latencies = np.tile([9.0, 11.0], 150)
>>> latencies[120:180] *= 3
>>> [(each.begin, each.end) for each in find_excursions(np.log(latencies), OF_LOGARITHMS)]
[(120, 180)]

The values are log latencies, or 1 for a failure and 0 for a success. No formula says how far a
healthy series strays, because queues build up and drain at random. The series is therefore compared
with itself:

1. Average the values in blocks, and split them at change points. Adjacent parts above the baseline
   form a candidate. The example has 100 blocks of 3 values, and the candidate is blocks 40 to 59.
2. Accept a candidate if it is far higher than any similar stretch in the rest of the series. This
   one is log(3) = 1.1 above the rest, in which no block is more than 0.04 above the mean.
3. Excursions would mask each other if they counted as the rest. So set all candidates aside, and
   put the weakest back until one passes, as in Rosner's test for multiple outliers.
4. Merge two excursions if the values between them could be a lucky streak.
5. If the series rose sharply and never recovered, use its beginning as the baseline.

The margins were tuned on simulated queues; docs/evidence.md has the error rates. The minimum
counts and fractions are rules of thumb.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

import numpy as np

from foundation_lab.analytics.stats.autocorrelation import (
    INDEPENDENT,
    correlation_time,
    inflation_of_mean,
    variance_of_steps,
)
from foundation_lab.analytics.stats.decision import is_large_change
from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.analytics.stats.segmentation import best_division, explained
from foundation_lab.analytics.stats.short_arrays import (
    index_pairs,
    median,
    of_parts,
    quantiles_of,
    row_medians,
    spans_of,
)

FEWEST_VALUES: Final = 30
"""The minimum sample size for estimating a baseline."""

FEWEST_AFFECTED: Final = 5
"""Fewer high values are single events, not a period."""

MOST_BLOCKS: Final = 2_000
"""Values are averaged in at most this many blocks, which keeps the search below 0.1 s."""

_MOST_CANDIDATES: Final = 100
"""Anything that happens more often than this is normal behaviour."""

USUAL_SHARE: Final = 0.25
"""The share of the values that must be healthy, unless they are the first ones."""

_SECTIONS: Final = 20
"""The parts of a series of which `find_undecided` combines neighbours."""

LASTING: Final = 0.1
_LONG_LASTING: Final = 0.25
"""The least shares of a series on each side of an undecided rise, if it is huge or only large.
Between them, the share times the rise must reach that of a huge rise. In 4,000 requests of a
healthy queue, some shorter stretch is nearly always twice as slow."""

_FEWEST_STRETCHES: Final = 8
"""The rest is cut into at least as many stretches, so that their highest one means something."""

_LEAST_SCORE: Final = 5.0
"""Normal values reach this many standard errors in one of 3 million stretches."""

_MARGIN: Final = 2.0
"""The factor by which an excursion must exceed the highest stretch of the rest (tuned)."""

_MARGIN_OF_QUEUE: Final = 4.0
"""The same if it builds up and drains like a queue. With 2, one healthy queue in five has one."""

_FEWEST_BLOCKS: Final = 10
"""Fewer blocks do not show whether they belong to a queue."""

_PREFERENCE: Final = 0.75
"""A step can choose its place, so it must leave at most this share of the deviations of a line."""

_DRIFT_PARTS: Final = 15

_MIDDLE_DECILES: Final = (0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8)
_GAP_BETWEEN_MODES: Final = math.log(2.5)
"""Neighbouring deciles in that range differ by a factor of up to 1.6 in exponential durations."""

_LARGEST_LOGARITHM: Final = 700.0
"""`math.exp` overflows a little above 709."""


def _is_large_in_logarithms(usual: float, level: float) -> bool:
    return is_large_change(1.0, math.exp(min(level - usual, _LARGEST_LOGARITHM)))


class Scale(NamedTuple):
    """What differences mean for one kind of values.

    Attributes:
        least_rise: A smaller rise above the usual level does not matter.
        huge_rise: A queue does not rise this far by chance.
        least_noise: The standard deviation that is assumed even if the values vary less.
        is_large: Whether the step from one mean to a higher one is large; see `decision`.
    """

    least_rise: float
    huge_rise: float
    least_noise: float
    is_large: Callable[[float, float], bool] = _is_large_in_logarithms


OF_LOGARITHMS: Final = Scale(least_rise=math.log(1.25), huge_rise=math.log(10), least_noise=0.01)
"""A quarter more is noticed, and the wait in a queue at 90 % seldom reaches ten times."""


class Excursion(NamedTuple):
    """The values from `begin` to before `end`, and by how many standard errors they are higher."""

    begin: int
    end: int
    score: float


def find_excursions(
    values: Numbers, scale: Scale, most_blocks: int = MOST_BLOCKS, baseline: float | None = None
) -> list[Excursion]:
    """Return the excursions of finite values, in their order. They may touch or overlap.

    Unless a `baseline` is given, the lowest quarter of the series is usual.
    """
    if len(values) < FEWEST_VALUES:
        return []
    size = max(3, math.ceil(len(values) / most_blocks))
    starts = np.arange(0, len(values) - size + 1, size)
    bounds = np.append(starts, len(values))
    blocks = np.add.reduceat(values, starts) / np.diff(bounds)
    if np.ptp(blocks) <= scale.least_rise:
        return []
    scale = scale._replace(least_noise=scale.least_noise / math.sqrt(size))

    parts = _divide(blocks, scale)
    lengths = np.diff(parts)
    levels = np.add.reduceat(blocks, parts[:-1]) / lengths
    usual = quantiles_of(levels.repeat(lengths), [USUAL_SHARE])[0]

    def above(level: float) -> list[Excursion]:
        candidates = find_candidates(blocks, parts, level, scale)
        is_usual = np.ones(len(blocks), dtype=bool)
        for candidate in candidates:
            is_usual[candidate] = False
        # Step 3. The candidates are sorted by strength, so the last one is the weakest.
        while candidates and not _score(blocks[candidates[-1]], blocks, is_usual, scale):
            is_usual[candidates.pop()] = True

        rest = blocks[is_usual]
        found = []
        for candidate in candidates:
            # Blocks locate the edges only roughly, so refine them on the individual values.
            halfway = (blocks[candidate].mean() + rest.mean()) / 2
            begin, end = bounds[candidate.start], bounds[candidate.stop]
            begin, end = _find_edges(values, halfway, begin, end, reach=2 * size)
            affected = np.sum(values[begin:end] > halfway)
            score = _score(blocks[candidate], blocks, is_usual, scale)
            if score and affected >= FEWEST_AFFECTED:
                found.append(Excursion(begin, end, score))
        return _join_across_streaks(values, sorted(found), scale.least_noise * math.sqrt(size))

    # After an early collapse, even the best quarter of the values is bad.
    beginning = float(values[: max(bounds[parts[1]], FEWEST_VALUES)].mean())
    if baseline is None and beginning < usual and scale.is_large(beginning, usual):
        collapse = above(beginning)
        is_lasting = sum(end - begin for begin, end, _ in collapse) > len(values) / 2
        if is_lasting and collapse[0].begin >= FEWEST_VALUES:
            return collapse
    return above(usual if baseline is None else baseline)


def find_undecided(values: Numbers, scale: Scale) -> slice | None:
    """Return the lasting stretch of finite values that lies highest, if its rise is large.

    If a search has found nothing, this stretch is its reason not to say that nothing is there.
    """
    if len(values) < _SECTIONS:
        return None
    bounds = np.linspace(0, len(values), _SECTIONS + 1).astype(int)
    sums = np.cumsum(np.append(0.0, values))[bounds]
    first, last = index_pairs(len(bounds))
    shares = np.minimum(last - first, _SECTIONS - (last - first)) / _SECTIONS  # of the smaller side
    first, last, shares = (column[shares >= LASTING] for column in (first, last, shares))
    counts, totals = bounds[last] - bounds[first], sums[last] - sums[first]
    inside, outside = totals / counts, (sums[-1] - totals) / (len(values) - counts)
    # The standard error of the difference is proportional to 1 / sqrt(share * (1 - share)), so this
    # picks the stretch with the highest z-score.
    best = int(np.argmax((inside - outside) * np.sqrt(shares * (1 - shares))))
    rise, share = inside[best] - outside[best], shares[best]
    is_huge = rise >= scale.huge_rise
    # A rise that is less than huge makes up for that by lasting longer.
    has_lasted = share >= _LONG_LASTING or rise * share >= scale.huge_rise * LASTING
    is_large = has_lasted and scale.is_large(outside[best], inside[best])
    return slice(int(bounds[first[best]]), int(bounds[last[best]])) if is_huge or is_large else None


def logarithms(values: Numbers) -> Numbers | None:
    """Return finite values on the scale `OF_LOGARITHMS`; ``None`` if their ratios mean nothing.

    Zeros have no logarithm, so a series that has any is first raised by half of its mean.
    """
    if not len(values) or values.min() < 0 or not values.any():
        return None
    scaled = values / values.max()
    return np.asarray(np.log(scaled if scaled.all() else scaled + scaled.mean() / 2))


def fit_drift(values: Numbers) -> Numbers:
    """Return the straight line that a series follows; zeros if a single step describes it better.

    The line is fitted to the medians of 15 parts, by the median of the slopes between them (Theil
    and Sen), so that an excursion does not tilt it.
    """
    if len(values) < FEWEST_VALUES:
        return np.zeros(len(values))
    medians = of_parts(values, _DRIFT_PARTS, row_medians)
    places = np.arange(len(medians))
    first, second = index_pairs(len(medians))
    slope = median((medians[second] - medians[first]) / (second - first))
    step = 1 + int(explained(medians, places[1:]).argmax())
    beside_step = _deviation(medians[:step]) + _deviation(medians[step:])
    beside_line = _deviation(medians - slope * places)
    if beside_step <= _PREFERENCE * beside_line:
        return np.zeros(len(values))
    return np.linspace(0, slope * len(medians), len(values))


def without_drift(values: Numbers, drift: Numbers, level: Callable[[Numbers], Numbers]) -> Numbers:
    """Subtract the drift of the medians, unless that makes another `level` less steady.

    If half of the calls hit a cache, the median may fall from a miss to a hit while p99 remains a
    miss. Subtracting that fall would make p99 climb to the end of the run. NaN values are ignored.
    """
    is_known, residuals = ~np.isnan(values), values - drift
    if is_known.sum() < FEWEST_VALUES or np.ptp(drift) < OF_LOGARITHMS.least_rise:
        return np.asarray(residuals)
    # In a busy queue both series are unsteady, and the choice between them would be chance.
    if not _has_two_modes(values[is_known]):
        return np.asarray(residuals)

    def unsteadiness(series: Numbers) -> float:
        return _deviation(of_parts(series[is_known], _DRIFT_PARTS, level))

    return min(residuals, values, key=unsteadiness)


def _has_two_modes(logarithms: Numbers) -> bool:
    """Return whether fast and far slower values are mixed at a typical time.

    An incident also gives the whole series two modes, but one after the other.
    """

    def widest_gaps(rows: Numbers) -> Numbers:
        return np.array([np.diff(quantiles_of(row, _MIDDLE_DECILES)).max() for row in rows])

    return median(of_parts(logarithms, _DRIFT_PARTS, widest_gaps)) > _GAP_BETWEEN_MODES


def find_candidates(blocks: Numbers, bounds: Numbers, usual: float, scale: Scale) -> list[slice]:
    """Return the stretches of neighbouring parts above the usual level, the strongest first."""
    levels = np.add.reduceat(blocks, bounds[:-1]) / np.diff(bounds)
    is_high = levels - usual > scale.least_rise
    runs = spans_of(is_high)
    sums = np.cumsum(np.append(0.0, blocks - usual))
    found = [each for first, last in runs for each in _split_run(bounds[first : last + 1], sums)]
    strongest = sorted(found, reverse=True)[:_MOST_CANDIDATES]
    return [slice(begin, end) for _, begin, end in strongest]


# -- private ---------------------------------------------------------------------------------------


def _join_across_streaks(
    values: Numbers, excursions: list[Excursion], least_noise: float
) -> list[Excursion]:
    """Return the excursions, with those joined between which the values are low only by chance.

    While half of the calls fail, ten may well succeed in a row; that is not a recovery.
    """
    joined = excursions[:1]
    for later in excursions[1:]:
        earlier = joined[-1]
        gap = values[earlier.end : later.begin]
        inside = np.append(values[earlier.begin : earlier.end], values[later.begin : later.end])
        is_streak = False
        if 0 < len(gap) < len(inside):
            standard_error = max(inside.std(), least_noise) / math.sqrt(len(gap))
            is_streak = bool(inside.mean() - gap.mean() < _LEAST_SCORE * standard_error)
        if is_streak:
            joined[-1] = Excursion(earlier.begin, later.end, max(earlier.score, later.score))
        else:
            joined.append(later)
    return joined


def _divide(blocks: Numbers, scale: Scale) -> Numbers:
    """Return the bounds of the parts that have different levels."""
    # Differences between neighbours estimate the noise without being inflated much by level shifts.
    # The penalty has the form of the Bayesian information criterion, with a heuristic factor.
    variance = max(float(variance_of_steps(blocks)), scale.least_noise**2)
    changes = best_division(blocks, least=2, penalty=3 * variance * math.log(len(blocks)))
    return np.array([0, *changes, len(blocks)])


def _split_run(bounds: Numbers, sums: Numbers) -> Iterator[tuple[float, int, int]]:
    """Yield strength and bounds of the strongest stretch of a run, then those of what is left.

    Otherwise, a long and slightly raised neighbour would dilute a short excursion.
    """
    runs = [bounds]
    while runs:
        run = runs.pop()
        first, last = index_pairs(len(run))
        # sum / sqrt(length) is proportional to a z-score. Four blocks at +3 score 6, but score only
        # 4.5 together with twelve more at +0.5.
        strengths = (sums[run[last]] - sums[run[first]]) / np.sqrt(run[last] - run[first])
        best = strengths.argmax()
        yield strengths[best], run[first[best]], run[last[best]]
        runs += [left for left in (run[: first[best] + 1], run[last[best] :]) if len(left) > 1]


def _score(candidate: Numbers, blocks: Numbers, is_usual: Numbers, scale: Scale) -> float:
    """Return by how many standard errors a candidate lies above the rest; 0 if it may be chance."""
    rest = blocks[is_usual]
    if not len(rest):
        return 0.0
    rise = float(candidate.mean() - rest.mean())
    highest_of_rest = _highest_stretch(rest - rest.mean(), len(candidate))
    if rise <= max(_MARGIN * highest_of_rest, scale.least_rise):
        return 0.0
    residuals = np.append(rest - rest.mean(), candidate - candidate.mean())
    alike = 1.0  # the number of successive blocks that are worth one independent block
    if rise < scale.huge_rise:
        # Short candidates may form a plateau together. In generated series, this found 71 % of
        # recurring slowdowns instead of 38 %, and a period in 5.4 % of queues instead of 5.1 %.
        is_plateau = _is_plateau(candidate) or _is_plateau(blocks[~is_usual])
        if not is_plateau and rise <= _MARGIN_OF_QUEUE * highest_of_rest:
            return 0.0
        alike = inflation_of_mean(residuals)
    variance = max(residuals.var(), scale.least_noise**2)
    # A two-sample z-test on effective sample sizes. A candidate counts as at least one block.
    of_candidate = variance * min(alike / len(candidate), 1.0)
    of_rest = variance * alike / len(rest)
    score = rise / math.sqrt(of_candidate + of_rest)
    return score if score >= _LEAST_SCORE else 0.0


def _is_plateau(blocks: Numbers) -> bool:
    """Return whether blocks vary independently around one level, as those of a queue do not."""
    return len(blocks) >= _FEWEST_BLOCKS and correlation_time(blocks) <= INDEPENDENT


def _highest_stretch(values: Numbers, length: int) -> float:
    """Return the largest mean of `length` successive values, or of fewer if there are not many."""
    length = max(1, min(length, len(values) // _FEWEST_STRETCHES))
    sums = np.cumsum(np.append(0.0, values))
    return float(np.max(sums[length:] - sums[:-length])) / length


def _find_edges(values: Numbers, level: float, begin: int, end: int, reach: int) -> tuple[int, int]:
    """Return the bounds nearby between which the values exceed a level by the largest sum."""
    first = max(begin - reach, 0)
    sums = np.cumsum(np.append(0.0, values[first : end + reach] - level))
    # The cumulative sum falls while the values are below the level, and rises while they are above
    # it. The excursion therefore runs from its minimum to its maximum.
    start = int(sums[: begin + reach - first].argmin())
    earliest_stop = max(end - reach - first, start + 1)
    stop = earliest_stop + int(sums[earliest_stop:].argmax())
    return int(first + start), int(first + stop)


def _deviation(values: Numbers) -> float:
    """Return the sum of the distances from the median."""
    return float(np.abs(values - median(values)).sum())
