"""Completes the tracks of each setting: pools its seeds, and adds the metrics of its streams."""

from __future__ import annotations

import math
from itertools import chain, cycle, zip_longest
from statistics import fmean
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from foundation_lab.analytics.overview.tracks import Details, ErrorGroup, Track
from foundation_lab.stream_metrics.measure import measure
from foundation_lab.stream_metrics.metrics import COLUMNS, Metric
from foundation_lab.stream_metrics.open_figures import column_of, with_numbers
from foundation_lab.stream_metrics.periods import windows_between
from foundation_lab.units.values import COUNT, PER_SECOND

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from foundation_lab.stream_metrics.items import Numbers
    from foundation_lab.stream_metrics.study import Study

_TOTALS: Final = ("count", "failed", "stuck", "in_flight", *COLUMNS)
_IN_WINDOWS: Final = ("throughput", "error_rate", "p50", "p99")
_ARRIVALS: Final = Metric(
    "arrivals", PER_SECOND, "load", lambda t: (t.count + t.cut_off.size) / t.seconds
)
_TIMED: Final = Metric("timed", COUNT, "timed", lambda t: t.latencies.size)
_SUMMED: Final = {"requests", "withdrawn", "preempted", "rejected", "hits", "lookups", "times_open"}
"""The counts of components. Their other figures are extremes or means across the seeds."""

_SLIVER: Final = 1 / 4
_LONGEST_SLIVER: Final = 60.0
"""A sliver is shorter than this part of a window, and than so many seconds."""


def tracks_of(
    seeds: Sequence[Sequence[Track]],
    study: Study,
    edges: Numbers,
    window: float,
    first_fault: float | None,
) -> Iterator[Track]:
    """Yield the streams and then the components of one setting, whose work is `study`."""
    by_name: dict[tuple[str, str], list[Track]] = {}
    for track in chain(*seeds):
        by_name.setdefault((track.kind, track.name), []).append(track)
    tracks = [own[0] if len(seeds) == 1 else _pooled(own) for own in by_name.values()]
    streams = {track.details.label: track for track in tracks if track.details}

    totals = measure(study, "stream", metrics=(*_TOTALS, _TIMED))
    metrics = _ARRIVALS, *_IN_WINDOWS
    figures = measure(study, "stream", periods=windows_between(edges), metrics=metrics)
    columns = {name: column_of(figures, name) for name in figures.low}
    # Slivers remain where edges are shared. One request in 10 ms is no load of 100 a second.
    is_sliver = (np.diff(edges) < sliver_below(window)) & (len(edges) > 2)
    rates = zip(columns["arrivals"], cycle(is_sliver))
    columns["arrivals"] = [math.nan if is_short else rate for rate, is_short in rates]
    unfinished, count = figures.tally.cut_off.size + figures.tally.unknown.size, len(edges) - 1
    usual = [math.nan] * len(totals.keys)
    if first_fault is not None and first_fault > edges[0]:
        before = measure(study, "stream", periods=[(edges[0], first_fault)], metrics=["p99"])
        usual = column_of(before, "p99")
    for place, ((label,), row) in enumerate(zip(totals.keys, totals.rows, strict=True)):
        track, own = streams[label], slice(place * count, (place + 1) * count)
        windows = {name: column[own] for name, column in columns.items()}
        yield track._replace(
            totals={**with_numbers(row).values, "p99_before_faults": usual[place]},
            windows=windows | {"in_flight": _padded(track.windows["in_flight"], count)},
            unfinished=unfinished[own].tolist(),
        )
    for track in tracks:
        if track.details is None:
            windows = {name: _padded(own, count) for name, own in track.windows.items()}
            yield track._replace(windows=windows)


def sliver_below(window: float) -> float:
    """Return the length below which the remainder of a window is too short for a rate."""
    return min(window * _SLIVER, _LONGEST_SLIVER)


def summed_processes(
    seeds: Sequence[Mapping[str, Mapping[str, int | None]]],
) -> dict[str, dict[str, int | None]]:
    """Add up the counts of each process function. One that a seed does not know stays unknown."""
    summed: dict[str, dict[str, int | None]] = {}
    for name, counts in chain(*(seed.items() for seed in seeds)):
        own = summed.setdefault(name, {})
        for key, count in counts.items():
            known = own.get(key, 0)
            own[key] = None if known is None or count is None else known + count
    return summed


def _pooled(seeds: Sequence[Track]) -> Track:
    """Return a track with the means of the seeds. Its limits stay, but not a seed's figures."""
    first = seeds[0]
    totals = {name: _total(name, [seed.totals[name] for seed in seeds]) for name in first.totals}
    windows = {
        name: list(map(_mean, zip_longest(*(seed.windows[name] for seed in seeds))))
        for name in first.windows
    }
    details = [seed.details for seed in seeds if seed.details]
    return first._replace(
        totals=totals,
        windows=windows,
        limits=[limit._replace(observed=None, in_time=None) for limit in first.limits],
        details=_pooled_details(details) if details else None,
    )


def _pooled_details(seeds: Sequence[Details]) -> Details:
    by_error: dict[str, ErrorGroup] = {}
    for error, total, first, last in chain(*(seed.failures for seed in seeds)):
        known = by_error.get(error, ErrorGroup(error, 0, first, last))
        times = min(known.first, first), max(known.last, last)
        by_error[error] = ErrorGroup(error, known.total + total, *times)
    peak = max(filter(None, (seed.peak for seed in seeds)), default=None)
    return Details(list(by_error.values()), peak, {}, seeds[0].label)


def _total(name: str, seeds: Sequence[Any]) -> Any:
    known = [value for value in seeds if value is not None]
    if not known or not isinstance(known[0], int | float):
        return known[0] if len(set(known)) == 1 else None
    if name.startswith("min_"):
        return float(np.fmin.reduce(known))
    if name.startswith("max_"):
        return float(np.fmax.reduce(known))
    return sum(known) if name in _SUMMED else _mean(known)


def _mean(values: Iterable[float | None]) -> float:
    known = [value for value in values if value is not None and not math.isnan(value)]
    return fmean(known) if known else math.nan


def _padded(values: Sequence[float], count: int) -> list[float]:
    """Add the windows that only longer seeds reach."""
    return [*values, *[math.nan] * (count - len(values))]
