"""What a single shape misses if a metric has several episodes of different heights."""

from __future__ import annotations

import math
from itertools import pairwise
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.analyses.trends.templates import SHORTEST, WINDOWS
from foundation_lab.analytics.stats.excursions import OF_LOGARITHMS
from foundation_lab.analytics.stats.short_arrays import spans_of

if TYPE_CHECKING:
    from foundation_lab.analytics.analyses.trends.change import Span
    from foundation_lab.analytics.analyses.trends.fitting import WindowedMetric
    from foundation_lab.analytics.stats.floats import Numbers

_SAME_HEIGHT: Final = 0.2
"""Peaks whose heights differ by a smaller fraction are drawn alike, as those of a daily cycle."""

_OTHER_HEIGHT: Final = 0.5
"""Peaks whose heights differ by a larger fraction are drawn apart, however noisy the values."""

_NOISE: Final = 5
"""An episode lies this many times further out than nine in ten other windows."""


def with_own_heights(levels: Numbers, values: Numbers, baseline: float) -> Numbers:
    """Scale each peak of a fitted line to the values in its windows. The highest is already so.

    >>> fitted, values = np.array([1.0, 9, 1, 9, 1]), np.array([1.0, 9, 1, 4, 1])
    >>> with_own_heights(fitted, values, baseline=1).tolist()
    [1.0, 9.0, 1.0, 4.0, 1.0]
    >>> with_own_heights(fitted, np.array([1.0, 9, 1, 4, 9]), baseline=1).tolist()
    [1.0, 9.0, 1.0, 9.0, 1.0]
    """
    drawn, measured = levels - baseline, values - baseline
    is_peak = np.abs(drawn) > np.nanmax(np.abs(drawn)) / 3
    peaks = spans_of(is_peak)
    if not len(peaks):
        return levels
    # Each window belongs to the nearest peak, so that a peak keeps its flanks. Its height comes
    # from the highest of them, because a fitted cycle may be a window early or late.
    borders = [(end + start) / 2 for (_, end), (start, _) in pairwise(peaks)]
    nearest = np.searchsorted(borders, np.arange(len(levels)) + 0.5)
    outward = np.nan_to_num(measured * np.sign(np.nansum(drawn[is_peak])))
    top = max(1, min(end - start for start, end in peaks) // 2)
    heights = np.array([np.sort(outward[nearest == at])[-top:].mean() for at in range(len(peaks))])
    if heights.max() <= 0:
        return levels
    factors = (heights / heights.max()).clip(min=0)
    # The noise in a latency grows with its level. If calm windows stray by 25 %, so does each peak,
    # and equal faults would be drawn at random heights.
    calm = measured[~is_peak & np.isfinite(measured)]
    noise = float(calm.std()) / baseline * np.nanmax(levels) if len(calm) and baseline > 0 else 0.0
    by_chance = 2 * noise * math.sqrt(2 / top) / heights.max()  # two standard errors of the gap
    factors[factors > 1 - np.clip(by_chance, _SAME_HEIGHT, _OTHER_HEIGHT)] = 1
    return np.asarray(np.where(factors[nearest] < 1, baseline + drawn * factors[nearest], levels))


def unfitted(
    levels: Numbers, values: Numbers, is_far_above: Numbers, signal: WindowedMetric
) -> list[Span]:
    """Return the stretches that clearly rise above a fitted line, as incidents of their own.

    `is_far_above` flags the windows in which the difference would matter. A stretch that holds most
    of an injected fault always counts. Any other may be a cold start, the flank of a fitted change,
    or a busy queue's chance delay, and so must stand apart and be lasting or huge.
    """
    is_known = np.isfinite(values + levels)
    is_raised = levels > (np.nanmin(levels) + np.nanmax(levels)) / 2
    excess, found = values - levels, []
    for start, end in spans_of(is_far_above | ~is_known):
        own = start + np.flatnonzero(is_known[start:end])
        if not len(own):
            continue
        # Noise grows with the level, so it is taken from the windows with a similar fitted value.
        others = is_known & ~is_far_above & (is_raised == is_raised[own[0]])
        if not others.any() or not _stands_out(excess[own], excess[others]):
            continue
        around = is_raised[max(start - 1, 0) : end + 1]
        stands_apart = (start > 0 or signal.is_rate) and around.min() == around.max()
        is_huge = values[own].max() > math.exp(OF_LOGARITHMS.huge_rise) * abs(levels[own]).max()
        is_incident = stands_apart and (signal.is_rate or len(own) >= SHORTEST or is_huge)
        if is_incident or any(_is_mostly_in(fault, start, end) for fault in signal.faults):
            found.append((int(own[0]), int(own[-1]) + 1))
    return found


def _stands_out(own: Numbers, others: Numbers) -> bool:
    usual = np.median(others)
    return bool(own.mean() - usual > _NOISE * np.quantile(np.abs(others - usual), 0.9))


def _is_mostly_in(fault: tuple[float, float], start: int, end: int) -> bool:
    first, last = fault[0], min(fault[1], WINDOWS)
    return 2 * (min(last, end) - max(first, start)) > last - first
