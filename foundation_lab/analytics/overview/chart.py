"""The chart of an overview: a row of panels for each fault, stream and component."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import numpy as np

from foundation_lab.analytics.overview.kinds import KINDS, RESOURCE, STREAM, noun_of
from foundation_lab.charts import palette
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.shapes.curves import Curve, Limit, Panel, Span
from foundation_lab.charts.shapes.grid import Lane, Row, Strips, grid
from foundation_lab.measures.open_figures import GAPS, without_open
from foundation_lab.prose import plain
from foundation_lab.recording.work.kinds import OBSERVED
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import SECONDS, OpenFigure

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from foundation_lab.analytics.overview.kinds import Plot
    from foundation_lab.analytics.overview.runs import Run, Runs
    from foundation_lab.analytics.overview.tracks import Track
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.marks import Request

MOST_ROWS: Final = 16
"""More rows of panels would take over two screens, so the most numerous kinds become heat maps."""

_BASELINE: Final = palette.translucent(palette.GREY, 0.8)  # a contrast of 3 : 1 in a dark theme
_OF_SEVERAL_RUNS: Final = (_BASELINE, *palette.SERIES_COLOURS)

_TAIL: Final = "p99"
"""The metric whose windows lead to their slowest requests."""


def chart_of(runs: Runs, title: str) -> Chart:
    """Return the whole timeline, in the unit or on the clock of the runs."""
    return _chart(runs, title, KINDS)


def overlays(runs: Runs, charted: Sequence[tuple[str, str]]) -> Chart:
    """Return a chart of all runs for each pair of a stream and a metric."""
    streams = {stream for stream, _ in charted}
    every = [
        run._replace(tracks=[track for track in run.tracks if track.name in streams])
        for run in runs.every
    ]
    return _chart(runs._replace(every=every), "Changes", [STREAM])


def resources_chart(runs: Runs) -> Chart | None:
    """Return only the rows of the resources and other components, if there are any."""
    kinds = [kind for kind in KINDS if kind != STREAM and runs.by_name(kind)]
    return _chart(runs, "Resources", kinds) if kinds else None


def method_of(runs: Runs) -> list[str]:
    """Return the clauses on how to read the timeline."""
    return list(_notes(runs, has_heat_maps=bool(_kinds_in_heat_maps(runs))))


def _chart(runs: Runs, title: str, kinds: Iterable[str]) -> Chart:
    lanes = [
        Lane(plain(name), [Span(*span, plain(name), palette.FAULT_COLOUR) for span in spans])
        for name, spans in runs.lanes
    ]
    faults = [span for lane in lanes for span in lane.spans]
    in_heat_maps = _kinds_in_heat_maps(runs)
    rows: list[Row | Lane] = [] if STREAM in in_heat_maps else [*lanes]
    for kind in kinds:
        if kind in in_heat_maps:
            rows.append(_heat_maps(runs, kind, lanes))
            continue
        for name, pairs in runs.by_name(kind).items():
            panels = [_panel(runs, pairs, plot, faults) for plot in _plots(runs, kind)]
            rows.append(Row(name if kind == STREAM else f"{name} ({noun_of(kind)})", panels))
    write, backdrop = runs.write, runs.every[0].scope.backdrop
    time = Timeline(write.clock, runs.period, backdrop, in_model_time=write.in_model_time)
    return grid(title, time, rows)


def _plots(runs: Runs, kind: str) -> list[Plot]:
    """Return the panels of a row, without the error rate if no stream records its failures."""
    has_outcomes = any(label.has_outcomes for label in runs.labels)
    return [plot for plot in KINDS[kind].plots if has_outcomes or "error_rate" not in plot.lines]


def _kinds_in_heat_maps(runs: Runs) -> set[str]:
    sizes = {kind: size for kind in KINDS if (size := len(runs.by_name(kind)))}
    if len(runs.every) > len(_OF_SEVERAL_RUNS):
        return set(sizes)
    chosen = set()
    while sum(sizes.values()) > MOST_ROWS:
        largest = max(sizes, key=sizes.__getitem__)
        chosen.add(largest)
        del sizes[largest]
    return chosen


def _notes(runs: Runs, *, has_heat_maps: bool) -> Iterator[str]:
    length = runs.write.value(runs.windows.length, SECONDS)
    yield f"windows of {length} time units" if runs.write.in_model_time else f"windows of {length}"
    is_observed = any(label.quantity in OBSERVED.values() for label in runs.labels)
    quantity = "duration" if is_observed else "latency"
    yield f"errors and {quantity} are dated by the start of their work"
    yield f"{quantity} has a gap where there was no work, or all of it failed"
    if has_heat_maps:
        yield "colour deepens over the range in each title; grey has no value"
    if any(_has_bounds(track, track.windows) for _, track in runs.rows(STREAM)):
        yield GAPS
    if runs.by_name(RESOURCE):
        yield "waits are dated by their end"


# -- Lines -----------------------------------------------------------------------------------------


def _panel(
    runs: Runs, pairs: Sequence[tuple[Run, Track]], plot: Plot, faults: Sequence[Span]
) -> Panel:
    curves = [_curve(runs, *pair, plot, metric) for pair in pairs for metric in plot.lines]
    if _TAIL in plot.lines or any(_has_bounds(track, plot.lines) for _, track in pairs):
        curves += [_unfinished(runs, run, track) for run, track in pairs if any(track.unfinished)]
    limits = _limits(runs, pairs, plot)
    return Panel(plot.title, plot.unit, curves, limits=limits, spans=faults, floor=plot.floor)


def _curve(runs: Runs, run: Run, track: Track, plot: Plot, metric: str) -> Curve:
    is_main = metric == next(iter(plot.lines))
    is_baseline = runs.are_several and run is runs.every[0]  # wider, so that no run can hide it
    name = plot.lines[metric] if len(plot.lines) > 1 else ""
    if runs.are_several:
        name = str(run.label) if is_main else f"{run.label}, {name}"
    return Curve(
        name,
        run.edges[:-1],
        _drawn(track, metric),
        kind="steps",
        ends=run.edges[1:],
        group=str(run.label) if runs.are_several else "",
        colour=_colour(runs, run),
        dash="solid" if is_main else "dot",
        width=3.5 if is_baseline else 1.5,
        texts=_remarks(run, track, metric, plot.unit),
        requests=_slowest(track, metric),
    )


def _unfinished(runs: Runs, run: Run, track: Track) -> Curve:
    """Flag the windows with work of unknown outcome, which explains why a line stops early."""
    middles = ((run.edges[:-1] + run.edges[1:]) / 2)[np.flatnonzero(track.unfinished)]
    colour = _colour(runs, run) if runs.are_several else palette.GREY
    return Curve("not all work had finished by the end", middles, (), kind="flags", colour=colour)


def _limits(runs: Runs, pairs: Sequence[tuple[Run, Track]], plot: Plot) -> list[Limit]:
    """Return a line over the period of each objective, with a text such as ``p95 ≤ 1 s``."""
    lines, (first, last) = {}, runs.period
    for run, track in pairs:
        for limit in track.limits:
            is_latency = limit.is_of_latency and _TAIL in plot.lines
            value = limit.at_least if limit.at_most is None else limit.at_most
            if value is not None and (is_latency or limit.metric in plot.lines):
                start, end = limit.verdict.start, limit.verdict.until
                period = first if start is None else start, last if end is None else end
                name = limit.metric if is_latency else "limit"
                text = f"{name} {limit.text(plot.unit, run.scope.write)}"
                lines[text] = Limit(value, text, period, palette.RED)
    return list(lines.values())


def _colour(runs: Runs, run: Run) -> str:
    if not runs.are_several:
        return palette.BLUE
    return _OF_SEVERAL_RUNS[[each is run for each in runs.every].index(True)]


# -- Heat maps -------------------------------------------------------------------------------------


def _heat_maps(runs: Runs, kind: str, lanes: Sequence[Lane]) -> Row:
    pairs, (first, last) = runs.rows(kind), runs.period
    names = [f"{one.name} · {run.label}" if runs.are_several else one.name for run, one in pairs]
    edges = np.append(first + runs.windows.length * np.arange(runs.window_count), last)
    panels = []
    for plot in _plots(runs, kind):
        for metric, title in plot.lines.items():
            values, texts, requests = [], [], []
            for run, track in pairs:
                values.append(_padded(runs, run, _drawn(track, metric), np.nan))
                texts.append(_padded(runs, run, _remarks(run, track, metric, plot.unit), ""))
                requests.append(_padded(runs, run, _slowest(track, metric), None))
            strips = Strips(title, plot.unit, names, edges, np.array(values), plot.floor)
            panels.append(strips._replace(texts=texts, requests=requests, lanes=lanes))
    return Row(count_text(len(runs.by_name(kind)), noun_of(kind)), panels)


def _padded(runs: Runs, run: Run, values: Sequence[Any] | Numbers, gap: Any) -> list[Any]:
    """Return a run's values for all windows of the grid, since it may start late or end early."""
    after = runs.window_count - run.first_window - len(values)
    return [*[gap] * run.first_window, *values, *[gap] * after]


# -- Values ----------------------------------------------------------------------------------------


def _drawn(track: Track, metric: str) -> Numbers:
    return np.array(without_open(track.windows[metric]), dtype=float)


def _remarks(run: Run, track: Track, metric: str, unit: str) -> list[str]:
    """Return what each window's line cannot show: its bounds, and its unfinished work."""
    if metric != _TAIL and not _has_bounds(track, [metric]):
        return []
    remarks = []
    for value, unfinished in zip(track.windows[metric], track.unfinished, strict=True):
        parts = [run.scope.write.value(value, unit)] if isinstance(value, OpenFigure) else []
        if unfinished:
            parts.append(f"{unfinished:,} unfinished")
        remarks.append(", ".join(parts))
    return remarks


def _slowest(track: Track, metric: str) -> list[Request | None]:
    if metric != _TAIL or track.details is None:
        return []
    return [track.details.slowest.get(window) for window in range(len(track.windows[metric]))]


def _has_bounds(track: Track, metrics: Iterable[str]) -> bool:
    return any(isinstance(each, OpenFigure) for name in metrics for each in track.windows[name])
