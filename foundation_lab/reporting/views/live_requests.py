"""The error rate and p99 latency of a running simulation, kept up to date as requests end.

A request belongs to the window in which it started, so its end changes an earlier window. Only the
windows that changed are measured again, and one without requests in flight drops its latencies.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from foundation_lab.stream_metrics.durations import Batch
from foundation_lab.stream_metrics.items import DECIMALS, ROUNDING
from foundation_lab.stream_metrics.measure import measure
from foundation_lab.stream_metrics.study import Study
from foundation_lab.stream_metrics.tally import Tally

if TYPE_CHECKING:
    from foundation_lab.reporting.views.windows import ViewWindows
    from foundation_lab.stream_metrics.items import Numbers


class LiveRequests:
    """The requests of each window so far.

    Attributes:
        in_flight: Those that started in it and have not ended.
        completed: The successes that ended in it.
    """

    def __init__(self, windows: ViewWindows) -> None:
        self._windows = windows
        self.in_flight = np.zeros(windows.count, int)
        self.completed = np.zeros(windows.count, int)
        self._count = np.zeros(windows.count, int)
        self._failed = np.zeros(windows.count, int)
        self._latencies: list[list[Batch]] = [[] for _ in range(windows.count)]
        self._changed: set[int] = set()
        self._lower_bounds = np.full((2, windows.count), np.nan)

    def start(self, times: Numbers) -> None:
        """Add requests that have started."""
        counts = self._counted(times.round(DECIMALS))
        self._count += counts
        self.in_flight += counts
        self._changed.update(np.flatnonzero(counts).tolist())

    def finish(self, times: Numbers, durations: Numbers, is_ok: Numbers) -> None:
        """Add the outcomes of requests that have ended."""
        self.completed += self._counted(times[is_ok])
        starts = (times - durations).round(DECIMALS)
        is_inside = starts >= self._windows.begin - ROUNDING
        self.in_flight -= self._counted(starts[is_inside])
        self._failed += self._counted(starts[is_inside & ~is_ok])
        windows = np.where(is_inside, self._windows.of(starts), -1)
        for window in np.unique(windows[is_inside]).tolist():
            if len(latencies := durations[is_ok & (windows == window)]):
                self._latencies[window].append(Batch(latencies))
            self._changed.add(window)

    def lower_bounds(self, now: float) -> Numbers:
        """Return the least error rates and p99 latencies that the windows can still come to.

        They are NaN while most requests of a window are in flight.
        """
        windows = sorted(self._changed)
        study = Study.of({window: self._tally(window, now) for window in windows}, (0.0, now))
        figures = measure(study, "stream", metrics=["error_rate", "p99"])
        self._lower_bounds[:, windows] = figures.drawn("error_rate"), figures.drawn("p99")
        self._changed.clear()
        for window in range(self._windows.of(now)):
            if self.in_flight[window] <= 0:
                self._latencies[window].clear()
        return self._lower_bounds.copy()

    def _tally(self, window: int, now: float) -> Tally:
        least_age = max(now - self._windows.edges[window + 1], 0)
        ages = np.full(max(self.in_flight[window], 0), least_age)
        return Tally.of_totals(
            # A request may have started at the first instant, just before the figure was opened.
            count=self._count[window] - min(self.in_flight[window], 0),
            failed=self._failed[window],
            latencies=self._latencies[window],
            unknown=[Batch(ages)],
            stuck=np.nan,
            finished=np.nan,
            completed=np.nan,
            in_flight=np.nan,
        )

    def _counted(self, times: Numbers) -> Numbers:
        return np.bincount(self._windows.of(times), minlength=self._windows.count)
