"""The lines of an overview: the values of a track in each window, and the colour of its run."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.overview.kinds import KINDS, RESOURCE, STREAM
from foundation_lab.analytics.run_names import Severity, names_among
from foundation_lab.charts import palette
from foundation_lab.charts.drawing.labels import short_labels
from foundation_lab.charts.shapes.curves import Curve, LimitLine
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.recording.work.kinds import end_to_end_name
from foundation_lab.stream_metrics.open_figures import bounds_of, has_open, without_open
from foundation_lab.units.formatting import first_few
from foundation_lab.units.values import OpenFigure

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.overview.kinds import Plot
    from foundation_lab.analytics.overview.runs import ShownRun, ShownRuns
    from foundation_lab.analytics.overview.tracks import Track
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.charts.drawing.marks import PointRequest
    from foundation_lab.charts.names import NameStyles

    Pairs = Sequence[tuple[ShownRun, Track]]

TAIL: Final = "p99"
"""The metric whose windows lead to their slowest requests."""

_BEFORE: Final = 0.22
"""The opacity of the first run's grey area."""


class Lines:
    """Draws the tracks of some runs.

    Attributes:
        runs: The runs.
        names: The colours and labels of their streams and components.
    """

    def __init__(self, runs: ShownRuns) -> None:
        self.runs, self.names = runs, runs.names or _names_of_tracks(runs)
        self._labels = short_labels(str(run.label) for run in runs.every)
        self._colours = palette.colours_of(str(run.label) for run in _coloured(runs))

    def label(self, run: ShownRun) -> str:
        """Return the short name of a run."""
        return self._labels.get(str(run.label), str(run.label))

    def curve(self, run: ShownRun, track: Track, plot: Plot) -> Curve:
        """Return the line of a track, named after it."""
        values, note = track.windows[plot.metric], None
        if has_bounds(track, plot.metric):
            note = _peak_with_bounds(run, values, plot.unit)
        return Curve(
            track.name,
            run.edges[:-1],
            drawn(track, plot.metric),
            kind="steps",
            ends=run.edges[1:],
            width=2,
            texts=_remarks(run, track, plot),
            requests=_slowest(track) if plot.metric == TAIL else [],
            note=note,
        )

    def overlaid(self, pairs: Pairs, plot: Plot, colour: str) -> list[Curve]:
        """Return a line for each run: a grey area for the first, and `colour` if there are two."""
        curves = []
        for run, track in pairs:
            curve = replace(self.curve(run, track, plot), name=self.label(run), colour=colour)
            if run is self.runs.every[0]:
                curve = replace(curve, colour=palette.GREY, is_filled=True, opacity=_BEFORE)
                curve = replace(curve, width=1.25)
            elif self.runs.every[2:]:
                own = self._colours.get(str(run.label))
                curve = replace(curve, colour=own or palette.GREY, is_minor=own is None)
            curves.append(curve)
        return curves


def drawn(track: Track, metric: str) -> Numbers:
    """Return the value of each window, with a gap where it has only bounds."""
    return np.array(without_open(track.windows[metric]), dtype=float)


def has_bounds(track: Track, *metrics: str) -> bool:
    """Return whether work of unknown outcome leaves a window of some metrics open."""
    return any(has_open(track.windows[name]) for name in metrics)


def difference(pairs: Pairs, plot: Plot, runs: int) -> float:
    """Return how far apart the lines of so many runs are, from 0 if they are equal to 1.

    It is the area between the highest and the lowest line, as a share of that below the highest.
    A gap counts as 0, and so does a run without the stream.
    """
    lines = np.zeros((runs, max(run.first_window + len(run.edges) for run, _ in pairs)))
    for line, (run, track) in zip(lines, pairs, strict=False):
        values = np.nan_to_num(np.array(track.windows[plot.metric], dtype=float), posinf=0)
        line[run.first_window : run.first_window + len(values)] = values
    area = max(lines.max(axis=0).mean(), plot.floor)
    return float(np.ptp(lines, axis=0).mean() / area) if area else 0


def limits_of(pairs: Pairs, plot: Plot, names: NameStyles | None = None) -> list[LimitLine]:
    """Return a line over the period of each objective, such as ``p95 ≤ 1 s``.

    With `names`, for a chart of several streams, a limit names its streams unless all have it.
    """
    owners: dict[LimitLine, dict[str, None]] = {}
    for run, track in pairs:
        for limit in track.limits:
            # The chart of the tail also has the limits of latencies that have no chart.
            is_other = limit.is_of_latency and limit.metric not in track.windows
            value = limit.at_least if limit.at_most is None else limit.at_most
            if value is None or plot.metric != (TAIL if is_other else limit.metric):
                continue
            start, end = limit.verdict.start, limit.verdict.until
            period = None
            if limit.has_own_period:
                first, last = run.edges[[0, -1]].tolist()
                period = max(first, start or first), min(last, last if end is None else end)
            text = limit.text(plot.unit, run.scope.write)
            line = LimitLine(value, f"{limit.metric if is_other else 'limit'} {text}", period)
            owners.setdefault(line, {})[track.name] = None
    if names is None:
        return list(owners)
    every = {track.name for _, track in pairs}
    return [
        line
        if set(own) == every
        else line._replace(text=f"{line.text} for {first_few(map(names.label, own), 2)}")
        for line, own in owners.items()
    ]


def _peak_with_bounds(run: ShownRun, values: Sequence[float], unit: str) -> str:
    """Return the peak, or its bounds if a window with unfinished work may be higher."""
    bounds = [bounds_of(value) for value in values if not math.isnan(bounds_of(value).low)]
    low, high = (max(ends, default=math.nan) for ends in zip(*bounds, strict=True))
    return f"peak {run.scope.write.bounds(low, high, unit)}"


def _remarks(run: ShownRun, track: Track, plot: Plot) -> list[str]:
    """Return what each window's line cannot show: its bounds, and its unfinished work."""
    if plot.metric != TAIL and not has_bounds(track, plot.metric):
        return []
    remarks = []
    for value, unfinished in zip(track.windows[plot.metric], track.unfinished, strict=True):
        parts = [run.scope.write.value(value, plot.unit)] if isinstance(value, OpenFigure) else []
        if unfinished:
            parts.append(f"{unfinished:,} unfinished")
        remarks.append(", ".join(parts))
    return remarks


def _slowest(track: Track) -> list[PointRequest | None]:
    slowest = {} if track.details is None else track.details.slowest
    return [slowest.get(window) for window in range(len(track.windows[TAIL]))]


def _coloured(runs: ShownRuns) -> list[ShownRun]:
    """Return the later runs that get a colour: of many, five that differ among themselves."""
    first, *later = runs.every
    baseline = {track.name: (first, track) for track in first.tracks if track.kind == STREAM}

    def distance(run: ShownRun) -> float:
        own = (track for track in run.tracks if track.kind == STREAM and track.name in baseline)
        return sum(
            difference([baseline[track.name], (run, track)], plot, 2)
            for track in own
            for plot in KINDS[STREAM].plots
        )

    if len(later) <= palette.COLOURED_NAMES:
        return later
    # The nearest and the farthest run show the range, and those between them its course.
    order = sorted(range(len(later)), key=lambda place: distance(later[place]))
    places = np.linspace(0, len(order) - 1, palette.COLOURED_NAMES).round().astype(int)
    return [later[place] for place in sorted(order[at] for at in places)]


def _names_of_tracks(runs: ShownRuns) -> NameStyles:
    """Return the names of a sweep or of dataframes, whose recordings are not at hand."""

    def highest(pairs: Pairs, total: str) -> float:
        return float(np.nan_to_num([track.totals[total] or 0 for _, track in pairs]).max())

    def peak(pairs: Pairs) -> float:
        return max(float(np.nan_to_num(track.windows[TAIL]).max(initial=0)) for _, track in pairs)

    streams, resources = runs.by_name(STREAM), runs.by_name(RESOURCE)
    journeys = {end_to_end_name(name): name for name in streams}
    backdrops = filter(None, (run.scope.backdrop for run in runs.every))
    return names_among(
        {
            name: Severity(highest(pairs, "failed"), peak(pairs))
            for name, pairs in streams.items()
            if name not in journeys
        },
        {name: client for name, client in journeys.items() if name in streams},
        [name for run in backdrops for name in fault_spans(run)["service"].drop_nulls()],
        {name: highest(pairs, "mean_queue") for name, pairs in resources.items()},
    )
