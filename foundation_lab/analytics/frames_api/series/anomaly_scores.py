"""Scores for every value of a series: how unlike its past the series is there."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl
from numpy.lib.stride_tricks import sliding_window_view

from foundation_lab.analytics.arguments import (
    group_columns,
    require_unused_names,
)
from foundation_lab.analytics.frames import Frame, Rows, Timed
from foundation_lab.analytics.selection import selects
from foundation_lab.analytics.subjects import messages_instead
from foundation_lab.clock import Moment

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.stats.floats import Numbers

_RESULTS: Final = ("score", "expected", "low", "high")

_SEGMENT: Final = 24  # values in a segment
_SECTION: Final = 25  # successive segments of which only the most similar one is compared
_MOST_SECTIONS: Final = 40  # that are searched for similar segments
_MOST_DISTANCES: Final = 1200  # earlier distances with which a distance is compared
FEWEST_VALUES: Final = 58  # before the first one that gets a score
_MARGIN: Final = 1.05  # factor by which an anomaly exceeds everything before it
_GROWTH: Final = 1.5  # factor by which a value soon after an anomaly exceeds it to be another one

_MOST_BLOCKS: Final = 50  # earlier blocks, each as long as a segment, that show the ordinary range
_RARE: Final = 7  # of these blocks may hold spikes; a value that is 1 of 100 occurs in 11 of them
_SPIKE: Final = 3.0  # widths of the ordinary range: 12 standard deviations of normal values
_SPIKE_ON_LEVEL: Final = 6.0  # twice that: the sudden turns of a level are no spikes
_DAY, _HOUR = 86_400.0, 3_600.0

_BATCH: Final = 64  # segments that are compared with the same past
_CHUNK: Final = 16 * _BATCH  # segments that are prepared together
_ROUNDING: Final = 1e-6  # share of the deviation in the past below which a distance is 0
_PRECISION: Final = 1e-12  # share of a value below which a difference is 0


@selects()
def anomaly_scores(
    frame: Rows[Frame],
    column: str = "duration",
    *,
    by: str | Sequence[str] = (),
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Score how anomalous each value is, and estimate its expected range.

    A score above 1 marks an anomaly. The score is the largest of three ratios, divided by 1.05:

    - **Pattern.** The last 24 values form a segment, which is compared with the 2 most similar
      segments in the last 1,000 values. The mean distance to these two is divided by the largest
      such distance in the last 1,200 values.
    - **Extreme value.** The distance to the minimum or maximum of all earlier values, whichever is
      farther, is divided by the range of those values.
    - **Spike.** The same ratio is computed for the last 1,200 values without their rare extremes
      and divided by 3, or for their distances from the median of the preceding 24 values and
      divided by 6. This keeps an earlier spike or a daily cycle from masking the next spike. It
      does not apply within 24 values of another spike, or if there was a spike at the same hour on
      the previous day.

    The 24 scores after an anomaly are divided by 1.5, so a sustained fault is flagged only at its
    onset, while a more severe fault that follows is still detected.

    In a healthy series, about one value in 1,000 is flagged regardless of the distribution, and
    slightly more while the history is short. A daily pattern is no longer flagged after the first
    day.

    The ranked nearest-neighbour distances follow Burnaev and Ishimtsev, "Conformalized density- and
    distance-based anomaly detection in time-series data" (2016).

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order. The result is
            sorted by time if any group is out of order.
        column: The numeric column to score. Null, NaN and infinite values are skipped.
        by: Columns to group by. Each group is scored separately.
        time: The time column, containing seconds, datetimes, durations or date strings.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only include work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Only include work that started before this time.

    Returns:
        The input rows with the additional columns `score`, `expected`, `low` and `high`, where
        `low` and `high` bound the expected range. All four are null for skipped rows and for rows
        with fewer than 58 earlier values.

    Raises:
        ValueError: If a column is missing, is not numeric or clashes with a result column, or if a
            timestamp is missing.
        TypeError: If `frame` is not a recording or a dataframe.

    Examples:
        >>> import polars as pl
        >>> load = pl.DataFrame({"time": range(200), "queue": [1, 2, 3, 2] * 50})
        >>> load[150, "queue"] = 9
        >>> scores = anomaly_scores(load, "queue")
        >>> scores.filter(pl.col("score") > 1).select("time", "queue", "expected").rows()
        [(150, 9, 3.0)]
    """
    del client, outcome, start, end  # applied by the decorator
    frame = messages_instead(frame, by, column)
    timed = Timed.of(frame, time, column)
    column = timed.column
    rows = timed.rows
    require_unused_names(rows, _RESULTS, frame)
    groups = group_columns(rows, by)
    rows = timed.in_time_order(groups).rows
    values = rows[column].cast(pl.Float64)
    is_finite = values.is_finite().fill_null(value=False)
    numbers, times = values.to_numpy(), rows["time"].cast(pl.Float64).to_numpy()
    results = np.full((len(rows), len(_RESULTS)), np.nan)
    parts = rows.select(*groups, row=pl.int_range(pl.len())).filter(is_finite)
    for part in parts.partition_by(groups) if groups else [parts]:
        places = part["row"].to_numpy()
        results[places] = _scores(numbers[places], times[places])
    found = pl.DataFrame(results, schema=list(_RESULTS), orient="row").fill_nan(None)
    timed = timed.used_by("anomaly_scores", "Anomaly scores of {}", groups)
    return timed.restored(rows.hstack(found), "expected", "low", "high")


def scores_both_ways(values: Numbers, times: Numbers) -> Numbers:
    """Return the score of each value; the first ones, which lack a past, by what follows them.

    An infinite value has an infinite score. It is NaN with too few values on either side.
    """
    is_finite = np.isfinite(values)
    values, times = values[is_finite], times[is_finite]
    scores = _scores(values, times)[:, 0]
    first = slice(FEWEST_VALUES + _MOST_DISTANCES, None, -1)
    backwards = _scores(values[first], -times[first])[::-1, 0][:FEWEST_VALUES]
    # Seen from its end, a lasting step shows in the last value before it, and not in its first.
    of_previous = np.append(0.0, backwards[:-1])[: len(backwards)]
    scores[:FEWEST_VALUES] = np.maximum(backwards, of_previous)
    found = np.full(len(is_finite), np.inf)
    found[is_finite] = scores
    return found


def _scores(values: Numbers, times: Numbers) -> Numbers:
    """Return score, expected value and band of each of some finite numbers in order of time."""
    if len(values) <= FEWEST_VALUES:
        return np.full((len(values), len(_RESULTS)), np.nan)
    distances, expected = _distances(values)
    with np.errstate(divide="ignore", invalid="ignore"):
        novelty = distances / _largest_before(distances, _MOST_DISTANCES)
    extremeness = np.fmax(_extremeness(values), _spikes(values, times))
    unusual = np.fmax(novelty, extremeness) / _MARGIN  # NaN, for 0 / 0, is ignored
    unusual[:FEWEST_VALUES] = np.nan
    is_soon = _largest_before(unusual > 1, _SEGMENT) > 0
    score = np.where(is_soon, unusual / _GROWTH, unusual)
    errors = np.nan_to_num(np.abs(values - expected))
    room = _largest_before(errors, _MOST_DISTANCES)
    expected[:FEWEST_VALUES] = np.nan
    return np.column_stack([score, expected, expected - room, expected + room])


def _extremeness(values: Numbers) -> Numbers:
    """Return the distance of each value to the far end of the range of all earlier ones.

    It is relative to the width of that range, and thus above 1 for values outside it.
    """
    low, high = np.minimum.accumulate(values)[:-1], np.maximum.accumulate(values)[:-1]
    now = values[1:]
    distance = np.maximum(now - low, high - now)
    distance[distance <= _PRECISION * np.abs(now)] = 0
    with np.errstate(divide="ignore", invalid="ignore"):
        return np.concatenate([[0.0], distance / (high - low)])


def _spikes(values: Numbers, times: Numbers) -> Numbers:
    """Return a ratio above 1 for each value that begins a spike, and 0 for all others."""
    medians = pl.Series(values).rolling_median(_SEGMENT, min_samples=1)
    level = medians.shift(1, fill_value=values[0]).to_numpy()
    # Without noise, a count can differ by 1, and any other value is measured by its level.
    step = np.where((values % 1 == 0) & (level % 1 == 0), 1.0, np.abs(level))
    ratios = np.maximum(
        _in_widths(values, step) / _SPIKE,
        _in_widths(values - level, step) / _SPIKE_ON_LEVEL,
    )
    is_spike = ratios > _MARGIN
    begins = is_spike & (_largest_before(is_spike, _SEGMENT) == 0)
    day_before = times - _DAY
    first, last = np.searchsorted(times[begins], [day_before - _HOUR, day_before + _HOUR])
    is_daily = last > first
    return np.where(begins & ~is_daily, ratios, 0.0)


def _in_widths(values: Numbers, step: Numbers) -> Numbers:
    """Return `_extremeness` for the ordinary range, whose width is `step` if it has no noise."""
    low, high = -_ordinary_maximum(-values), _ordinary_maximum(values)
    distance = np.maximum(values - low, high - values)
    has_noise = np.abs(high - low) > _PRECISION * np.maximum(np.abs(high), step)
    width = np.where(has_noise, high - low, step)
    return np.asarray(np.divide(distance, width, out=np.zeros(len(values)), where=width > 0))


def _ordinary_maximum(values: Numbers) -> Numbers:
    """Return the maximum before each value, without the highest blocks: 7, or a third of all."""
    count = len(values) // _SEGMENT
    maxima = values[: count * _SEGMENT].reshape(count, _SEGMENT).max(1)
    padded = np.append(np.full(_MOST_BLOCKS, -np.inf), maxima)
    earlier = np.sort(sliding_window_view(padded, _MOST_BLOCKS))
    blocks = np.arange(count + 1)
    left_out = np.minimum(blocks // 3, _RARE)
    return np.repeat(earlier[blocks, -1 - left_out], _SEGMENT)[: len(values)]


def _distances(values: Numbers) -> tuple[Numbers, Numbers]:
    """Return the distance of the segment that ends at each value, and the expected value.

    The segments before it are divided into sections, because neighbouring segments are similar to
    each other. The distance is the mean Euclidean distance to the most similar segment of each of
    the two nearest sections, and the expected value is the mean of their last values.
    """
    distances, expected = np.zeros(len(values)), np.full(len(values), np.nan)
    count = len(values) - _SEGMENT + 1
    for begin in range(_SECTION, count, _CHUNK):
        first = max(0, begin - _MOST_SECTIONS * _SECTION)
        part = values[first : begin + _CHUNK + _SEGMENT - 1]
        here = slice(begin + _SEGMENT - 1, begin + _SEGMENT - 1 + _CHUNK)
        distances[here], expected[here] = _compared(part, begin - first)
    return distances, expected


def _compared(values: Numbers, begin: int) -> tuple[Numbers, Numbers]:
    """Return the distance of each segment from its past, and the expected last value.

    Args:
        values: The values of the segments, and of those in their past.
        begin: The first segment to compare.
    """
    mean = values[: begin + _SEGMENT - 1].mean()
    centred = values - mean
    largest = np.abs(centred).max() or 1.0
    segments = np.ascontiguousarray(sliding_window_view(centred / largest, _SEGMENT))
    squares = np.einsum("ij,ij->i", segments, segments)
    # The product of a row of `known` and a column of `new` is the squared distance of two segments,
    # less the square of the new one. It serves to find the similar ones, for which single precision
    # will do.
    known = np.column_stack([segments, squares]).astype(np.float32)
    new = np.column_stack([-2 * segments, np.ones(len(segments))]).astype(np.float32).T
    similar = np.empty((2, len(segments) - begin), dtype=np.int64)
    for start in range(begin, len(segments), _BATCH):
        batch = slice(start - begin, start - begin + _BATCH)
        sections = min(start // _SECTION, _MOST_SECTIONS)
        first = start - sections * _SECTION
        # One small product for each place in the sections: a large one would occupy all processors.
        past = known[first:start].reshape(sections, _SECTION, -1).swapaxes(0, 1)
        similar[:, batch] = first + _most_similar(past @ new[:, start : start + _BATCH])
    deviation = np.sqrt(squares[:begin].mean() / _SEGMENT)
    difference = segments[similar] - segments[begin:]
    distance = np.sqrt(np.einsum("ijk,ijk->ij", difference, difference)).mean(0)
    distance[distance <= _ROUNDING * deviation + _PRECISION * abs(mean) / largest] = 0
    return distance * largest, values[similar + _SEGMENT - 1].mean(0)


def _most_similar(distances: Numbers) -> Numbers:
    """Return the two nearest segments that are in different sections, for each new segment.

    Args:
        distances: By place in the section, section, and new segment.
    """
    nearest = distances.min(0)
    new = np.arange(nearest.shape[1])
    found = np.empty((2, len(new)), dtype=np.int64)
    for place in found:
        section = nearest.argmin(0)
        place[:] = section * _SECTION + distances[:, section, new].argmin(0)
        if len(nearest) > 1:
            nearest[section, new] = np.inf
    return found


def _largest_before(values: Numbers, count: int) -> Numbers:
    """Return the largest of the `count` values before each one; 0 where there is none."""
    numbers = pl.Series(values, dtype=pl.Float64)
    return numbers.rolling_max(count, min_samples=1).shift(1, fill_value=0.0).to_numpy()
