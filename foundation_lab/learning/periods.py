"""Chooses the periods of a long recording from which steps and limits are learned.

These estimates have converged long before a million requests, and each request costs time and
memory. The sample consists of periods, and not of single traces, because a limit shows only among
all requests that were in progress together. It has three parts:

- A period in each of up to 20 equal parts of the traffic, so that it has the mix of the whole.
- In up to half of these parts, the period lies around the peak of a service, where limits show.
- The same share of the traces that reach an endpoint which the periods lack.

Arrivals, counts and utilisation still come from all requests; see `traffic`.
"""

from __future__ import annotations

import math
from typing import Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.learning.limits.ceilings import Numbers
from foundation_lab.learning.limits.visits import GOLDEN
from foundation_lab.learning.load.arrivals import shift_traces
from foundation_lab.recording.traces.trees import NO_ROW, rows_of

_FEWEST_PERIODS: Final = 2
"""One is for a peak, and one for the usual traffic."""

_MOST_PERIODS: Final = 20
"""An incident of a twentieth of the time then has its share of the sample."""

_LONG_TRACE: Final = 0.95
"""The length of a period is measured in traces as long as this quantile."""

_GOOD_LENGTH: Final = 50
"""The wanted length of a period, as a multiple of a long trace. Its first requests may have waited
for others that it lacks, so they must be a small part of it."""

_LEAST_LENGTH: Final = 10
"""The least length of a period, in the same unit."""

_MILLISECOND: Final = 10**6
"""Periods move by multiples of this, which keeps the ticks of their clocks."""


class TraceSample(NamedTuple):
    """Some whole traces of a recording.

    Attributes:
        rows: Their requests. The periods are moved together, like a shorter recording.
        repeated: The traces that the exact form repeats at their own time, as `trace` and `period`.
            It lacks the first of each period, whose waits for earlier ones look like own work.
            Those with a `period` may also stand for others. Those of peaks and of rare endpoints
            may not, or they would be too frequent in the model.
        periods: The number of periods.
    """

    rows: pl.DataFrame
    repeated: pl.DataFrame
    periods: int


def choose_sample(rows: pl.DataFrame, most: int) -> TraceSample | None:
    """Return a sample of about `most` of the requests in a `Table`.

    The result is ``None`` if the table is no larger, or if its traces are too long for the periods.
    """
    if len(rows) <= most:
        return None
    share = most / len(rows)
    traces = _list_traces(rows)
    starts = traces["start"].to_numpy()
    ends = traces["end"].to_numpy()
    periods = _count_periods(starts, ends, share)
    if periods is None:
        return None

    # Positions run from 0 to `periods` through all requests, so each part has the length 1.
    sizes = traces["len"].to_numpy().astype(int)
    requests_before = sizes.cumsum() - sizes
    positions = requests_before * periods / len(rows)
    lengths = sizes * periods / len(rows)
    parts = positions.astype(int)
    row_traces = rows_of(rows["trace"].to_numpy(), traces["trace"].to_numpy())

    peak_traces = row_traces[_find_peaks(rows)]
    peaks = _choose_peaks(positions[peak_traces], periods)
    period_starts = _place_periods(periods, share, peaks)[parts]
    is_reached = period_starts < positions + lengths
    is_in_period = is_reached & (positions < period_starts + share)

    rare = _choose_rare_traces(rows, row_traces, is_in_period, share)
    is_chosen = is_in_period.copy()
    is_chosen[rare] = True
    offsets = _offsets_without_gaps(starts, ends, np.flatnonzero(is_chosen))
    chosen = shift_traces(rows.filter(is_chosen[row_traces]), offsets)

    is_at_peak = np.isin(parts, list(peaks))
    is_usual = pl.Series(is_in_period & ~is_at_peak)
    period = pl.when(is_usual).then(pl.Series(parts))
    may_have_waited = _overlap_missing_traces(starts, ends, is_in_period)
    repeated = traces.select("trace", period=period).filter(is_chosen & ~may_have_waited)
    return TraceSample(chosen.sort("start", maintain_order=True), repeated, periods)


def _list_traces(rows: pl.DataFrame) -> pl.DataFrame:
    """Return the `start`, the `end` and the number of requests (`len`) of each trace."""
    extents = rows.group_by("trace").agg(pl.max("end"), pl.len())
    roots = rows.filter("is_root").select("trace", "start")
    return roots.join(extents, on="trace", maintain_order="left")


def _count_periods(starts: Numbers, ends: Numbers, share: float) -> int | None:
    """Return into how many periods a share of the time is divided; ``None`` if it is too short."""
    sampled_time = share * (starts[-1] - starts[0])
    long_trace = np.quantile(ends - starts, _LONG_TRACE)
    length = sampled_time / max(long_trace, 1)
    periods = np.clip(length // _GOOD_LENGTH, _FEWEST_PERIODS, _MOST_PERIODS)
    if length < _LEAST_LENGTH * periods:
        return None
    return int(periods)


def _find_peaks(rows: pl.DataFrame) -> list[int]:
    """Return for each service the row that found the most requests there, the busiest first."""
    peaks = []
    times = rows.select("service", "start", "end").with_row_index()
    for requests in times.partition_by("service"):
        starts = requests["start"].to_numpy()
        ends = requests["end"].to_numpy()
        departed = np.searchsorted(np.sort(ends), starts, side="right")
        present = np.arange(len(requests)) - departed
        peak = int(present.argmax())
        busy_time = (ends - starts).sum(dtype=float)
        peaks.append((busy_time, requests["index"][peak]))
    peaks.sort(reverse=True)
    return [row for _, row in peaks]


def _choose_peaks(positions: Numbers, periods: int) -> dict[int, float]:
    """Return the position of the first peak in each part, for up to half of the parts."""
    peaks: dict[int, float] = {}
    for position in positions:
        if len(peaks) < periods // 2:
            peaks.setdefault(int(position), position)
    return peaks


def _place_periods(periods: int, share: float, peaks: dict[int, float]) -> Numbers:
    """Return the position at which the period of each part starts."""
    parts = np.arange(periods)
    # Equal distances could be in step with a job that runs at fixed times.
    fractions = (parts + 1) * GOLDEN % 1
    starts: Numbers = parts + fractions * (1 - share)
    for part, peak in peaks.items():
        latest = part + 1 - share
        starts[part] = np.clip(peak - share / 2, part, latest)
    return starts


def _choose_rare_traces(
    rows: pl.DataFrame,
    row_traces: Numbers,
    is_in_period: Numbers,
    share: float,
) -> list[int]:
    """Return a share of the traces, and at least one, of each endpoint that the periods lack."""
    key = ["service", "endpoint", "is_root"]
    requests = rows.select(*key, trace=row_traces)
    sampled = requests.filter(is_in_period[row_traces])
    lacking = requests.join(sampled.select(key).unique(), on=key, how="anti")
    by_endpoint = lacking.group_by(key).agg(pl.col("trace").unique())

    chosen = []
    for traces in by_endpoint["trace"].to_list():
        traces.sort()
        count = len(traces)
        wanted = math.ceil(share * count)
        chosen += [traces[number * count // wanted] for number in range(wanted)]
    return chosen


def _overlap_missing_traces(starts: Numbers, ends: Numbers, is_in_period: Numbers) -> Numbers:
    """Return which traces of the periods began before the end of the last one that they lack."""
    numbers = np.arange(len(starts))
    missing = np.where(is_in_period, NO_ROW, numbers)
    last_missing = np.maximum.accumulate(missing)
    follows_one = is_in_period & (last_missing != NO_ROW)
    overlaps: Numbers = follows_one & (starts < ends[last_missing])
    return overlaps


def _offsets_without_gaps(starts: Numbers, ends: Numbers, chosen: Numbers) -> Numbers:
    """Return the time to add to each chosen trace, which closes the gaps that others have left.

    The mean time between arrivals remains. A start right after an end would look like a queue.
    """
    usual_gap = (starts[-1] - starts[0]) // len(starts)
    latest_ends = np.maximum.accumulate(ends[chosen])
    busy_until = np.append(0, latest_ends[:-1])
    idle = np.maximum(starts[chosen] - busy_until - usual_gap, 0)
    follows_others = np.diff(chosen, prepend=NO_ROW) > 1
    gaps = idle * follows_others
    removed = gaps // _MILLISECOND * _MILLISECOND
    offsets: Numbers = -removed.cumsum()
    return offsets
