"""Summarises one subject of one run in equal windows, as input to the test across seeds."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.analyses.anomalies.findings import Interval
from foundation_lab.analytics.toolkit import Replicate
from foundation_lab.stream_metrics.items import ROUNDING, Items, State

if TYPE_CHECKING:
    from foundation_lab.analytics.stats.floats import Numbers

WINDOWS: Final = 60

_KEPT: Final = 1 - np.linspace(1, 0, 50) ** 2
"""The quantiles that summarise the latencies in a large window. They are densest in the tail."""


class Profile(NamedTuple):
    """The windowed summary of one subject.

    Attributes:
        edges: The window edges.
        signals: The mean of each tested signal in each window. Unlike a percentile, a mean does not
            depend on the amount of work in the window.
        failures: The number of failures in each window.
        successes: The number of successes with a known latency.
        latencies: Those latencies, or their `_KEPT` quantiles if there are many.
        late: The number of successes that finished after the run, which count only for latency.
    """

    edges: Numbers
    signals: dict[str, Numbers]
    failures: Numbers
    successes: Numbers
    latencies: list[Numbers]
    late: Numbers

    @classmethod
    def of(
        cls, work: Items, horizon: Interval, times: Numbers, signals: dict[str, Numbers]
    ) -> Profile:
        """Build a profile from `work`, and from `signals` that have a value or NaN at `times`."""
        edges = np.linspace(*horizon, WINDOWS + 1)
        cuts = edges[1:-1] - ROUNDING
        windows, means = cuts.searchsorted(times), {}
        for name, values in signals.items():
            counts = np.bincount(windows[~np.isnan(values)], minlength=WINDOWS)
            sums = np.bincount(windows, np.nan_to_num(values), WINDOWS)
            means[name] = sums / np.where(counts, counts, np.nan)
        failed = work.start[work.is_failed | (work.is_open & work.is_lost)]
        timed = work[work.has_latency]
        bounds, durations = [0, *timed.start.searchsorted(cuts).tolist(), None], timed.latencies
        latencies = [durations[first:last] for first, last in pairwise(bounds)]
        return cls(
            edges,
            means,
            np.bincount(cuts.searchsorted(failed), minlength=WINDOWS),
            np.array([len(own) for own in latencies]),
            [_condensed(np.sort(own)) for own in latencies],
            np.bincount(cuts.searchsorted(timed.start[timed.is_open]), minlength=WINDOWS),
        )

    def restored(self) -> Replicate:
        """Reconstruct work with the same metrics, starting each item in its window's middle."""
        latencies = [
            np.interp(np.linspace(0, 1, count), _KEPT, kept) if count > len(kept) else kept
            for count, kept in zip(self.successes, self.latencies, strict=True)
        ]
        durations = np.concatenate([*latencies, np.full(self.failures.sum(), np.nan)])
        starts = np.repeat(
            np.tile(middles(self.edges), 2), np.append(self.successes, self.failures)
        )
        work = Items.finished(starts, durations, np.isnan(durations))
        # Successes come first in each window, and any of them can represent the late ones.
        counts = zip(self.successes + self.failures, self.late, strict=True)
        is_late = np.concatenate([np.arange(count) < late for count, late in counts])
        horizon = float(self.edges[0]), float(self.edges[-1])
        return Replicate({"": work.with_state(is_late, State.LATE_OK)}, horizon)


def middles(edges: Numbers) -> Numbers:
    """Return the middle of each window."""
    return np.asarray((edges[:-1] + edges[1:]) / 2)


def aligned(seeds: list[tuple[Numbers, Numbers]]) -> tuple[Numbers, Numbers]:
    """Resample each seed's edges and values to common edges, and return one row per seed.

    Runs that stop when their work is done differ in length, so the edges of the median run are
    used.
    """
    common = sorted((edges for edges, _ in seeds), key=lambda own: (own[-1], len(own)))[
        len(seeds) // 2
    ]
    rows = [
        np.concatenate([[np.nan], values, [np.nan]])[edges.searchsorted(middles(common))]
        for edges, values in seeds
    ]
    return common, np.array(rows)


def _condensed(ascending: Numbers) -> Numbers:
    if len(ascending) <= len(_KEPT):
        return ascending
    return np.asarray(np.interp(_KEPT, np.linspace(0, 1, len(ascending)), ascending))
