"""Find the period to load of an import that is too large to load.

One pass with polars' streaming engine counts all calls by service and window of time. The windows
in which a service was slower or failed more often are found as in `worst_period`.
"""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.investigation.worst_period import FAILURE, Period, worse_windows
from foundation_lab.recording.calls import imported_calls
from foundation_lab.recording.excerpt import between
from foundation_lab.recording.strays import strays_of

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

LARGE = 1_500_000
"""An investigation of more imported calls would need more than 1 GB."""

LOADED = 500_000
"""The number of calls that are loaded of a large recording; more are thinned to a sample."""

WINDOWS = 1440
"""A minute each, for a day."""

_FEWEST_CALLS: Final = 5
"""The mean of fewer calls in a window is mostly noise."""

_FEWEST_WINDOWS: Final = 15
"""A service with fewer such windows has no usual level."""

_BASELINE: Final = 3
"""The time that is loaded for comparison, as a multiple of the period."""

_LEAST_BASELINE: Final = 10
"""The same in windows; the edges of a period are known only to a window."""

_REQUEST: Final = "foundation.request.finished"


def is_large(recording: Recording) -> bool:
    """Return whether a recording has too many imported calls to analyse them at once."""
    return len(recording) > LARGE and imported_calls(recording) > LARGE


class Survey:
    """The calls of a recording by service and window; strays count for the first or the last."""

    def __init__(self, recording: Recording) -> None:
        self._recording = recording
        strays = strays_of(recording)
        self._begin, self._end = (strays.start, strays.end) if strays else recording.horizon
        self._width = (self._end - self._begin) / WINDOWS or 1.0
        names = [name for name in (_REQUEST, "call.finished") if name in recording.counts]
        self._histogram = pl.concat(map(self._counted, names))
        by_window = self._histogram.group_by("window").agg(pl.sum("calls"))
        self._calls = np.bincount(by_window["window"], by_window["calls"], minlength=WINDOWS)

    @cached_property
    def periods(self) -> list[Period]:
        """When services were worse than usual: first for requests, and the worst first."""
        found = [
            (is_request, period)
            for (is_request, _), own in self._histogram.group_by(
                "is_request", "service", maintain_order=True
            )
            for period in self._periods(own.filter(pl.col("calls") >= _FEWEST_CALLS))
        ]
        found.sort(key=lambda each: (not each[0], -each[1].severity))
        periods: list[Period] = []
        for _, period in found:
            if not any(map(period.overlaps, periods)):
                periods.append(period)
        return periods

    def around(self, period: Period | None) -> Recording:
        """Return a period with a baseline, mostly before it; without a period, the whole time."""
        if period is None:
            return self._thinned(self._begin, self._end)
        baseline = max(_BASELINE * (period.end - period.start), _LEAST_BASELINE * self._width)
        start = max(period.start - baseline, self._begin)
        lacking = baseline - (period.start - start)
        return self._thinned(start, min(period.end + baseline / _BASELINE + lacking, self._end))

    def busiest_normal_time(self, calls: int) -> tuple[float, float]:
        """Return the shortest time with about so many calls that overlaps none of `periods`.

        If there is none, it is the undisturbed time with the most calls.
        """
        is_normal = np.ones(WINDOWS, dtype=bool)
        for period in self.periods:  # a queue needs a moment to drain
            is_normal[max(self._window(period.start) - 1, 0) : self._window(period.end) + 2] = False
        if not is_normal.any():
            is_normal[:] = True
        before = np.concatenate([[0], self._calls.cumsum()])
        firsts = np.flatnonzero(is_normal)
        disturbed = np.append(np.flatnonzero(~is_normal), WINDOWS)
        fitting = np.searchsorted(before, before[firsts] + calls, side="right") - 1
        lasts = np.minimum(fitting.clip(firsts + 1), disturbed[np.searchsorted(disturbed, firsts)])
        counts = before[lasts] - before[firsts]
        has_enough = counts >= counts.max() - self._calls.max()  # they differ by rounding only
        best = np.argmax(np.where(has_enough, counts / (lasts - firsts), -1))
        return self._time(firsts[best]), self._time(lasts[best])

    def _counted(self, name: str) -> pl.DataFrame:
        is_ok, duration = pl.col("outcome") == "ok", pl.col("duration")
        time = pl.col("start") + duration.fill_null(0)
        window = ((time - self._begin) // self._width).cast(pl.Int64).clip(0, WINDOWS - 1)
        logarithm = pl.when(is_ok).then(duration.clip(lower_bound=1e-9).log())
        counted = (
            self._recording.lazy_table(name)
            .select("service", window=window, failed=~is_ok, logarithm=logarithm)
            .group_by("service", "window")
            .agg(pl.mean("failed", "logarithm"), calls=pl.len())
        )
        # The order of a sum depends on the threads.
        rounded = counted.with_columns(pl.col("logarithm").round(6), is_request=name == _REQUEST)
        return rounded.collect(engine="streaming").sort("service", "window")

    def _periods(self, windows: pl.DataFrame) -> list[Period]:
        if len(windows) < _FEWEST_WINDOWS:
            return []
        failed, logarithm = pl.col("failed"), pl.col("logarithm")
        slower = (logarithm - logarithm.median()).fill_null(0)
        costs = windows.select((1 - failed) * slower + failed * FAILURE).to_series().to_numpy()
        numbers = windows["window"]
        return [
            Period(self._time(numbers[first]), self._time(numbers[last - 1] + 1), (), severity)
            for first, last, severity in worse_windows(costs)
        ]

    def _thinned(self, start: float, end: float) -> Recording:
        calls = self._calls[self._window(start) : self._window(end) + 1].sum()
        after_end = float(np.nextafter(end, np.inf))
        return between(self._recording, start, after_end, 1 / max(np.ceil(calls / LOADED), 1))

    def _window(self, time: float) -> int:
        return min(int((time - self._begin) / self._width), WINDOWS - 1)

    def _time(self, window: int) -> float:
        return self._begin + int(window) * self._width
