"""Scores how unlike its past each value of a series is. A score above 1 marks a new event.

The score is the largest of three ratios, divided by a margin:

- **Pattern.** The last 24 values form a segment. Its distance from the two most similar recent
  segments is divided by the largest such distance so far. A nightly job resembles last night's, so
  it scores low, and a night without the job scores high.
- **Extreme.** The distance to the far end of the range of all earlier values is divided by the
  width of that range. After values from 10 to 20, a value of 25 has the ratio 1.5.
- **Spike.** The same, for a range that leaves out rare extremes, so that one spike does not hide
  the next.

Each ratio compares a value with a record, so about one healthy value in 1,000 exceeds 1, whatever
the distribution. The ranked distances follow Burnaev and Ishimtsev, "Conformalized density- and
distance-based anomaly detection in time-series data" (2016).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl
from numpy.lib.stride_tricks import sliding_window_view

if TYPE_CHECKING:
    from foundation_lab.analytics.stats.floats import Numbers

SEGMENT: Final = 24  # values in a segment
HISTORY: Final = 58  # values before the first one that has a score
_SECTION: Final = 25  # successive segments, of which only the most similar one is compared
_MOST_SECTIONS: Final = 40  # that are searched for similar segments
_MOST_DISTANCES: Final = 1200  # earlier distances with which a distance is compared
_MARGIN: Final = 1.05  # factor by which a new event exceeds everything before it
_GROWTH: Final = 1.5  # further factor within a segment of an event, so that only its onset counts

_MOST_BLOCKS: Final = 50  # earlier blocks, each as long as a segment, that show the ordinary range
_RARE: Final = 7  # of these blocks may hold spikes; a value that is 1 of 100 occurs in 11 of them
_SPIKE: Final = 3.0  # widths of the ordinary range: 12 standard deviations of normal values
_SPIKE_ON_LEVEL: Final = 6.0  # twice that, as the sudden turns of a level are not spikes
_DAY: Final = 86_400.0
_HOUR: Final = 3_600.0

_BATCH: Final = 64  # segments that are compared with the same past
_CHUNK: Final = 16 * _BATCH  # segments that are prepared together
_ROUNDING: Final = 1e-6  # fraction of the past's deviation below which a distance is 0
_PRECISION: Final = 1e-12  # fraction of a value below which a difference is 0


def novelty(values: Numbers, times: Numbers) -> Numbers:
    """Score finite values in time order. The first ones have no past, and are scored backwards.

    A score is NaN if there are too few values on both sides, or if they are all equal.
    """
    scores = _scores(values, times)
    opening = slice(HISTORY + _MOST_DISTANCES, None, -1)
    backwards = _scores(values[opening], -times[opening])[::-1][:HISTORY]
    # Seen from its end, a lasting step shows in the last value before it, and not in its first.
    scores[:HISTORY] = np.maximum(backwards, np.append(0.0, backwards)[:-1])
    return scores


def _scores(values: Numbers, times: Numbers) -> Numbers:
    if len(values) <= HISTORY:
        return np.full(len(values), np.nan)
    distances = _distances(values)
    with np.errstate(divide="ignore", invalid="ignore"):
        patterns = distances / _largest_before(distances, _MOST_DISTANCES)
    # `fmax` ignores the NaN of 0 / 0.
    scores = np.fmax.reduce([patterns, _extremes(values), _spikes(values, times)]) / _MARGIN
    scores[:HISTORY] = np.nan
    follows_event = _largest_before(scores > 1, SEGMENT) > 0
    return np.asarray(np.where(follows_event, scores / _GROWTH, scores))


def _largest_before(values: Numbers, count: int) -> Numbers:
    """Return the largest of the `count` values before each one, or 0 for the first."""
    numbers = pl.Series(values, dtype=pl.Float64)
    return numbers.rolling_max(count, min_samples=1).shift(1, fill_value=0.0).to_numpy()


# -- Extremes and spikes ---------------------------------------------------------------------------


def _extremes(values: Numbers) -> Numbers:
    low, high = np.minimum.accumulate(values)[:-1], np.maximum.accumulate(values)[:-1]
    now = values[1:]
    distance = np.maximum(now - low, high - now)
    distance[distance <= _PRECISION * np.abs(now)] = 0
    with np.errstate(divide="ignore", invalid="ignore"):
        return np.append(0.0, distance / (high - low))


def _spikes(values: Numbers, times: Numbers) -> Numbers:
    """Return the ratio of each value that begins a spike, unless yesterday had one at that hour."""
    medians = pl.Series(values).rolling_median(SEGMENT, min_samples=1)
    level = medians.shift(1, fill_value=values[0]).to_numpy()
    # Without noise, a count can differ by 1, and any other value is measured by its level.
    step = np.where((values % 1 == 0) & (level % 1 == 0), 1.0, np.abs(level))
    ratios = np.maximum(
        _in_widths(values, step) / _SPIKE,
        _in_widths(values - level, step) / _SPIKE_ON_LEVEL,
    )
    is_spike = ratios > _MARGIN
    begins = is_spike & (_largest_before(is_spike, SEGMENT) == 0)
    yesterday = times - _DAY
    first, last = np.searchsorted(times[begins], [yesterday - _HOUR, yesterday + _HOUR])
    is_daily = last > first
    return np.where(begins & ~is_daily, ratios, 0.0)


def _in_widths(values: Numbers, step: Numbers) -> Numbers:
    """Return `_extremes` for the ordinary range, whose width is `step` if it has no noise."""
    low, high = -_ordinary_maximum(-values), _ordinary_maximum(values)
    distance = np.maximum(values - low, high - values)
    has_noise = np.abs(high - low) > _PRECISION * np.maximum(np.abs(high), step)
    width = np.where(has_noise, high - low, step)
    return np.asarray(np.divide(distance, width, out=np.zeros(len(values)), where=width > 0))


def _ordinary_maximum(values: Numbers) -> Numbers:
    """Return the maximum before each value, without the highest blocks: 7, or a third of all."""
    count = len(values) // SEGMENT
    maxima = values[: count * SEGMENT].reshape(count, SEGMENT).max(1)
    padded = np.append(np.full(_MOST_BLOCKS, -np.inf), maxima)
    earlier = np.sort(sliding_window_view(padded, _MOST_BLOCKS))
    blocks = np.arange(count + 1)
    left_out = np.minimum(blocks // 3, _RARE)
    return np.repeat(earlier[blocks, -1 - left_out], SEGMENT)[: len(values)]


# -- Patterns --------------------------------------------------------------------------------------


def _distances(values: Numbers) -> Numbers:
    """Return how far the segment that ends at each value is from the two most similar before it.

    Neighbouring segments are alike, so the two must come from different sections of the past.
    """
    distances = np.zeros(len(values))
    for begin in range(_SECTION, len(values) - SEGMENT + 1, _CHUNK):
        first, end = max(0, begin - _MOST_SECTIONS * _SECTION), begin + SEGMENT - 1
        distances[end : end + _CHUNK] = _from_past(values[first : end + _CHUNK], begin - first)
    return distances


def _from_past(values: Numbers, begin: int) -> Numbers:
    """Return the `_distances` of the segments from number `begin` on."""
    mean = values[: begin + SEGMENT - 1].mean()
    centred = values - mean
    largest = np.abs(centred).max() or 1.0
    segments = np.ascontiguousarray(sliding_window_view(centred / largest, SEGMENT))
    squares = np.einsum("ij,ij->i", segments, segments)
    # |a - b|² = |a|² - 2 a·b + |b|², whose last term is the same for every candidate a. So the
    # product of a row of `known` and a column of `new` ranks them, and single precision will do.
    known = np.column_stack([segments, squares]).astype(np.float32)
    new = np.column_stack([-2 * segments, np.ones(len(segments))]).astype(np.float32).T
    similar = np.empty((2, len(segments) - begin), dtype=np.int64)
    for start in range(begin, len(segments), _BATCH):
        batch = slice(start - begin, start - begin + _BATCH)
        sections = min(start // _SECTION, _MOST_SECTIONS)
        first = start - sections * _SECTION
        # One small product for each place in the sections: a large one would occupy all processors.
        past = known[first:start].reshape(sections, _SECTION, -1).swapaxes(0, 1)
        similar[:, batch] = first + _two_nearest(past @ new[:, start : start + _BATCH])
    deviation = np.sqrt(squares[:begin].mean() / SEGMENT)
    difference = segments[similar] - segments[begin:]
    distance = np.sqrt(np.einsum("ijk,ijk->ij", difference, difference)).mean(0)
    distance[distance <= _ROUNDING * deviation + _PRECISION * abs(mean) / largest] = 0
    return np.asarray(distance * largest)


def _two_nearest(distances: Numbers) -> Numbers:
    """Number the two nearest segments, given distances by place, section and new segment."""
    nearest = distances.min(0)
    new = np.arange(nearest.shape[1])
    found = np.empty((2, len(new)), dtype=np.int64)
    for numbers in found:
        section = nearest.argmin(0)
        numbers[:] = section * _SECTION + distances[:, section, new].argmin(0)
        if len(nearest) > 1:
            nearest[section, new] = np.inf
    return found
