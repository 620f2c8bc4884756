"""Imported calls that lie far from all others, as those of a host with a wrong clock do.

One such call stretches the recording so much that all others fall into one window of time.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.recording.calls.table import IMPORTED

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_MOST: Final = 0.02
"""The largest share of outliers on each side; more calls are a period of their own."""

_FEWEST_CALLS: Final = 200
"""Fewer calls do not show which period is the usual one."""

_STRETCH: Final = 10
"""Outliers make the recording so many times as long; a quiet night beside a busy day does not."""

_SHORTEST: Final = 3_000
"""The seconds by which outliers must lengthen it. A wrong time zone is off by an hour, and a pause
before a load test is shorter."""

_SAMPLED: Final = 100_000
"""The number of calls, evenly spread, from which the usual period is estimated."""


class ClockOutliers(NamedTuple):
    """The number of outliers, and the period of the others in seconds."""

    calls: int
    start: float
    end: float

    def text(self, recording: Events) -> str:
        """Return a sentence without its full stop."""
        clock = recording.clock
        period = f"{clock.text(self.start, date=True)} to {clock.text(self.end, date=True)}"
        lie = "1 call lies" if self.calls == 1 else f"{self.calls:,} calls lie"
        return f"{lie} far outside the time of all others, {period} {clock.zone}".rstrip()


def clock_outliers_of(recording: Events) -> ClockOutliers | None:
    """Return the outliers of an import, if it has any; no column is loaded whole."""
    first, last = recording._extent
    if not recording.facts.files or last - first < _SHORTEST:
        return None
    names = [name for name in IMPORTED if name in recording.counts]
    count = sum(recording.counts[name] for name in names)
    if count < _FEWEST_CALLS:
        return None
    start = pl.col("start")
    starts = pl.concat(recording.lazy_table(name).select(start) for name in names)
    numbered = starts.with_row_index().filter(pl.col("index") % (count // _SAMPLED + 1) == 0)
    sample = numbered.collect(engine="streaming")["start"].sort()
    at_each_side = int(_MOST * len(sample))
    low, high = sample[at_each_side], sample[-1 - at_each_side]
    if last - first < _STRETCH * (high - low):
        return None
    is_near = start.is_between(low - (high - low), high + (high - low))
    figures = starts.select(
        outliers=(~is_near).sum(),
        begin=pl.when(is_near).then(start).min(),
        end=pl.when(is_near).then(start).max(),
        length=start.max() - start.min(),
    )
    outliers, begin, end, length = figures.collect(engine="streaming").row(0)
    if length < max(_STRETCH * (end - begin), end - begin + _SHORTEST):
        return None
    return ClockOutliers(outliers, begin, math.nextafter(end, math.inf))
