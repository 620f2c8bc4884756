"""Reduces one run to its `Replicate`, which a sweep's worker can send back."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.recording.aggregates.sketch import Sample
from foundation_lab.recording.events import Events
from foundation_lab.stream_metrics.durations import Durations
from foundation_lab.stream_metrics.items import Items, Numbers
from foundation_lab.stream_metrics.tally import RunWork, tally_of

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.toolkit.source import Source
    from foundation_lab.stream_metrics.periods import Period
    from foundation_lab.stream_metrics.study import Replicate
    from foundation_lab.stream_metrics.tally import Tally

MOST_ITEMS: Final = 10_000_000
"""Measuring this many items of a sweep takes about 500 MB. Beyond that, latencies are sketched."""


def replicate_of(source: Source, runs: int = 1) -> Replicate:
    """Return the work of a run, or only its tallies if `runs` such runs would be too large.

    The tallies cover the selected period and the windows of the query.
    """
    whole, windows = source.replicate, source.query.windows
    if windows is not None:
        source.require_times()
        first, last = source.scope.period
        windows.require_few(last - first, [len(one.work) for one in source.subjects] * runs)
        if not isinstance(source.data, Events):  # each seed's lists begin at their own time
            return whole
    periods = source.query.windows_in(source.scope, whole.selected[1])
    return small_enough(source, list(periods.values()), runs)


def small_enough(source: Source, windows: Sequence[Period], runs: int) -> Replicate:
    """Return the work of one of some `runs`, as tallies in `windows` if it would be too large."""
    whole = source.replicate
    if runs == 1 or runs * sum(map(len, source.work.values())) <= MOST_ITEMS:
        return whole
    # The last, empty period stands for the windows that only longer runs reach.
    periods = np.array([whole.selected, *windows, (np.inf, np.inf)])
    return as_tallies(whole, periods, is_sketched=True)


def as_tallies(run: Replicate, periods: Numbers, *, is_sketched: bool) -> Replicate:
    """Return a run without its items, which can still be measured in some periods."""
    edges, tallies = periods.clip(*run.selected), {}
    for label, work in run.streams.items():
        tally = tally_of(RunWork(work, run.horizon, edges)) if isinstance(work, Items) else work
        tallies[label] = _sketched(tally) if is_sketched else tally
    return replace(run, streams=tallies, tallied=list(map(tuple, edges.tolist())))


def _sketched(tally: Tally) -> Tally:
    return replace(
        tally,
        latencies=_sketches(tally.latencies),
        unknown=_sketches(tally.unknown),
        cut_off=_sketches(tally.cut_off),
    )


def _sketches(durations: Durations) -> Durations:
    return Durations(
        [
            tuple(Sample.of(batch.values).batch(batch.values.mean()) for batch in row)
            for row in durations.rows
        ]
    )
