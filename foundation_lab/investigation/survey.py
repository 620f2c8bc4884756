"""The search in an import that is too large to load, and the choice of what to load.

Polars' streaming engine makes the table of windows. Inner calls count with their durations, because
self times would need their traces.
"""

from __future__ import annotations

from functools import cached_property
from typing import Final

import numpy as np
import polars as pl

from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.search import signals
from foundation_lab.investigation.search.incidents import EpisodeGroup, find_changes
from foundation_lab.investigation.search.spikes import rank_incidents
from foundation_lab.investigation.search.windows import SignalTable
from foundation_lab.investigation.sources.logs import LOG, Logs
from foundation_lab.investigation.sources.metrics import Metrics
from foundation_lab.recording.calls.clock_outliers import clock_outliers_of
from foundation_lab.recording.calls.table import imported_calls
from foundation_lab.recording.events import Events
from foundation_lab.recording.excerpt import between, is_in_sample
from foundation_lab.recording.manifest.schema import SAMPLE
from foundation_lab.recording.traces.routes import without_ids

LARGE = 1_500_000
"""An investigation of more imported calls would need more than 1 GB."""

LOADED = 500_000
"""The number of calls that are loaded of a large recording; more are thinned to a sample."""

_PARTS: Final = 1440
"""The parts of the time among which calls are chosen: a minute each, for a day."""

_BASELINE: Final = 3
"""The time that is loaded for comparison, as a multiple of the period."""

_LEAST_BASELINE: Final = 10
"""The same in parts, for a short period."""

_REQUEST, _CALL = "foundation.request.finished", "call.finished"


def is_large(recording: Events) -> bool:
    """Return whether a recording has too many imported calls to analyse them at once."""
    return len(recording) > LARGE and imported_calls(recording) > LARGE


class SeriesSurvey:
    """The series of a large recording, without its outliers.

    Attributes:
        table: The series.
        weight: The number of requests that each one in the recording stands for.
    """

    def __init__(self, recording: Events) -> None:
        self._recording, self.weight = recording, 1 / (recording.facts.sample_rate or 1)
        outliers = clock_outliers_of(recording)
        self._begin, self._end = (outliers.start, outliers.end) if outliers else recording._extent
        self._width = (self._end - self._begin) / _PARTS or 1.0
        self.table = SignalTable(self._begin, self._end)
        if _REQUEST in recording.counts:
            self.table.add_requests(*self._scan(_REQUEST))
        if _CALL in recording.counts:
            self.table.add_durations(*self._scan(_CALL))
        self._calls = self._count_calls()

    @cached_property
    def changes(self) -> list[EpisodeGroup]:
        """See `find_changes`. Logs and metrics count as well if they fit into the memory."""
        for event, source in ((LOG, Logs), (SAMPLE, Metrics)):
            if 0 < self._recording.counts.get(event, 0) <= LARGE:
                source(self._recording).add_to(self.table)
        return find_changes(self.table)

    @property
    def periods(self) -> list[Period]:
        """The periods of the incidents, the main one first."""
        return [each.period for each in rank_incidents(self.changes, self.table)]

    def load_around(self, period: Period | None) -> Events:
        """Return a period with a baseline, mostly before it; without a period, the whole time."""
        if period is None:
            return self._load(self._begin, self._end)
        baseline = max(_BASELINE * (period.end - period.start), _LEAST_BASELINE * self._width)
        start = max(period.start - baseline, self._begin)
        lacking = baseline - (period.start - start)
        return self._load(start, min(period.end + baseline / _BASELINE + lacking, self._end))

    def busiest_normal_time(self, calls: int) -> tuple[float, float]:
        """Return the shortest time with about so many calls that has no incident or warm-up.

        If there is none, it is the undisturbed time with the most calls.
        """
        is_normal = np.ones(_PARTS, dtype=bool)
        for change in self.changes:
            if change.is_disturbance:  # a queue needs a moment to drain
                first, last = self._part_at(change.start), self._part_at(change.end)
                is_normal[max(first - 1, 0) : last + 2] = False
        if not is_normal.any():
            is_normal[:] = True
        before = np.concatenate([[0], self._calls.cumsum()])
        firsts = np.flatnonzero(is_normal)
        disturbed = np.append(np.flatnonzero(~is_normal), _PARTS)
        fitting = np.searchsorted(before, before[firsts] + calls, side="right") - 1
        lasts = np.minimum(fitting.clip(firsts + 1), disturbed[np.searchsorted(disturbed, firsts)])
        counts = before[lasts] - before[firsts]
        has_enough = counts >= counts.max() - self._calls.max()  # they differ by rounding only
        best = np.argmax(np.where(has_enough, counts / (lasts - firsts), -1))
        return self._time(firsts[best]), self._time(lasts[best])

    def _scan(self, event: str) -> tuple[pl.LazyFrame, pl.DataFrame]:
        """Return the calls of an event for `SignalTable.add_requests`, and a sample of them."""
        has_operations = "operation" in self._recording.schema(event)
        operation = pl.col("operation") if has_operations else pl.lit(None, pl.String)
        is_no_outlier = pl.col("start").is_between(self._begin, self._end)
        calls = self._recording.lazy_table(event).filter(is_no_outlier)
        share = LOADED / self._recording.counts[event]
        sample = calls.filter(is_in_sample(pl.col("sequence"), share))
        time = pl.col("start") + pl.col("duration").fill_null(0)
        route = without_ids(operation).alias("route")
        columns = ["service", "outcome", "duration", time.alias("time"), route]
        return calls.select(columns), sample.select(columns).collect(engine="streaming")

    def _count_calls(self) -> Numbers:
        """Return the number of calls in each part of the time."""
        counts = np.zeros(_PARTS)
        for series in self.table.series:
            if series.signal in {signals.FAILURES, signals.OWN_FAILURES} and not series.name:
                parts = (series.first - self._begin) // self._width
                np.add.at(counts, parts.clip(0, _PARTS - 1).astype(int), series.counts)
        return counts

    def _load(self, start: float, end: float) -> Events:
        calls = self._calls[self._part_at(start) : self._part_at(end) + 1].sum()
        after_end = float(np.nextafter(end, np.inf))
        return between(self._recording, start, after_end, 1 / max(np.ceil(calls / LOADED), 1))

    def _part_at(self, time: float) -> int:
        return min(max(int((time - self._begin) / self._width), 0), _PARTS - 1)

    def _time(self, part: int) -> float:
        return self._begin + int(part) * self._width
