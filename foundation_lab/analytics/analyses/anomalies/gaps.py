"""Gaps: times without arrivals that are far longer than all others around them.

A gap is a freeze if calls waited through it or a burst follows it. `silences` judges the others.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.analytics.stats.short_arrays import median

NEARBY: Final = 100
"""The least number of gaps on each side with which a gap is compared."""

_FEWEST_GAPS: Final = 10
"""Fewer gaps do not show how long they usually are."""

_FEWEST_BESIDE: Final = 4
"""With fewer gaps on one side, the arrivals there are strays, not traffic that was interrupted."""

FEWEST_MISSING: Final = 30
"""The arrivals that a gap must lack. Among a billion Poisson arrivals, no gap lacks so many."""

_CATCHING_UP: Final = (0.25, 1.0)
"""The shares of a gap's length in which a burst is sought after it. A server with many workers
catches up at once, and one whose workers are half busy needs as long as the gap lasted."""

_LEAST_BURST: Final = 4
"""The standard deviations of a burst; Poisson arrivals have so many after one gap in 10,000."""


class ArrivalGap(NamedTuple):
    """A gap, the arrivals that it lacks, and its length as a multiple of the longest nearby."""

    start: float
    end: float
    missing: float
    factor: float

    @property
    def length(self) -> float:
        """Its length in seconds."""
        return self.end - self.start


class Burst(NamedTuple):
    """The arrivals beyond the usual ones, as a number and in standard deviations."""

    extra: float
    score: float


def find_gaps(
    first: Numbers, last: Numbers, counts: Numbers, factor: float
) -> Iterator[ArrivalGap]:
    """Yield the gaps between windows, given the first and last arrival of each and their number.

    A gap must be `factor` times as long as all around it. Long gaps in a row are one, since single
    calls may get through. But they must be `factor` times as rare as before, or else the gaps are
    only those of a log with whole seconds.
    """
    starts, ends = last[:-1], first[1:]
    gaps = ends - starts
    if len(gaps) < _FEWEST_GAPS:
        return

    def as_gap(place: int, stop: int) -> ArrivalGap | None:
        start, end = float(starts[place]), float(ends[stop - 1])
        length = end - start
        # A gap is nearby if any part of it is, as the weekend before the night to Tuesday.
        begin = max(min(int(ends.searchsorted(start - 2 * length)), place - NEARBY), 0)
        finish = max(int(starts.searchsorted(end + 2 * length)), stop + NEARBY)
        longest = float(np.concatenate([gaps[begin:place], gaps[stop:finish]]).max())
        elapsed = start - first[begin]
        if length < factor * longest or not (longest and elapsed):
            return None
        missing = float(counts[begin : place + 1].sum() / elapsed * length)
        if missing >= max(FEWEST_MISSING, factor * counts[place + 1 : stop].sum()):
            return ArrivalGap(start, end, missing, length / longest)
        return None

    is_long = gaps > factor * median(gaps)
    runs = np.flatnonzero(np.diff(is_long, prepend=False, append=False)).reshape(-1, 2)
    runs = runs[np.minimum(runs[:, 0], len(gaps) - runs[:, 1]) >= _FEWEST_BESIDE]
    # Most runs already fail against the gaps before them, which is quick to see.
    before = np.column_stack([(runs[:, 0] - NEARBY).clip(0), runs[:, 0]])
    longest_before = np.maximum.reduceat(gaps, before.ravel())[::2]
    lengths = ends[runs[:, 1] - 1] - starts[runs[:, 0]]
    for place, stop in runs[lengths >= factor * longest_before].tolist():
        # A burst right after a freeze is no stray call, even if a pause follows it by chance.
        widest = place + int(gaps[place:stop].argmax())
        if gap := as_gap(place, stop) or as_gap(widest, widest + 1):
            yield gap


def burst_after(gap: ArrivalGap, count_between: Callable[[float, float], int]) -> Burst | None:
    """Return the burst, if most of the arrivals that a gap lacks came right after it.

    A frozen server starts no span until it resumes, so its own spans do not include the wait.
    """
    for share in _CATCHING_UP:
        due = share * gap.missing
        extra = count_between(gap.end, gap.end + share * gap.length) - due
        score = extra / math.sqrt(due)
        if extra >= gap.missing / 2 and score >= _LEAST_BURST:
            return Burst(extra, score)
    return None


def waits_through(start: float, end: float, began: pl.Expr, ended: pl.Expr) -> pl.Expr:
    """Return whether a call waited through most of the gap from `start` to `end`.

    One that began long before it or ended long after it is a lasting connection instead. It may
    seem to begin within the gap, since logs round their times.
    """
    length = end - start
    began_with_it = began.is_between(start - length, start + length / 4)
    return began_with_it & ended.is_between(start + length / 2, end + length)
