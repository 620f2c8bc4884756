"""The grid of an overview: a row of panels for each fault, stream and resource.

Marks keep the units of the frames. The labels of the ticks supply the units, so every panel can be
read on its own.
"""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.overview.tracks import RESOURCE, STREAM
from foundation_lab.charts import palette
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.marks import Band, Heat, Line, Marker, Points
from foundation_lab.charts.drawing.scales import round_step
from foundation_lab.charts.drawing.texts import LONGEST_ROW_NAME, shortened, text_width
from foundation_lab.measures.metrics import QUANTILES
from foundation_lab.measures.open_figures import GAPS, text_of, without_open
from foundation_lab.prose import plain
from foundation_lab.recording.work.kinds import OBSERVED
from foundation_lab.units.formatting import count_text, nice_width
from foundation_lab.units.values import NUMBER, PER_SECOND, SECONDS, SHARE, OpenFigure

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from foundation_lab.analytics.overview.faults import Span
    from foundation_lab.analytics.overview.runs import Run, Runs
    from foundation_lab.analytics.overview.tracks import Track
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.charts.drawing.marks import Values

MOST_ROWS: Final = 16
"""More rows of panels would take over two screens, so they become the rows of heat maps."""

# Sizes in pixels
_PANEL_HEIGHT: Final = 60
_LANE_HEIGHT: Final = 6
_HEAT_ROW_HEIGHT: Final = 15
_ROOM_OF_TICKS: Final = 58
_BETWEEN_HEAT_MAPS: Final = 24

_SHADE_OPACITY: Final = 0.16
_BASELINE: Final = palette.translucent(palette.GREY, 0.7)

_ROOM: Final = 0.05
"""The share of an axis that is added at each end, so that a line at 0 % or 100 % is whole."""

_FARTHEST_LIMIT: Final = 3
"""A limit above this multiple of the highest value would flatten the line, so it is not drawn."""

_SHADES: Final = [
    (share, palette.translucent(palette.RED, opacity))
    for share, opacity in ((0, 0.1), (0.1, 0.4), (1, 1))
]
"""The colour deepens fastest at first, so that a small stream still shows beside a large one."""


class Column(NamedTuple):
    """A column of panels. Its axis reaches at least `floor`, which keeps an idle row flat."""

    title: str
    unit: str
    metrics: tuple[str, ...]
    floor: float = 0


_COLUMNS: Final = {
    STREAM: (
        Column("load", PER_SECOND, ("arrivals",)),
        Column("error rate", SHARE, ("error_rate",), floor=0.02),
        Column("p99 and p50", SECONDS, ("p99", "p50")),
        Column("mean in flight", NUMBER, ("in_flight",), floor=1),
    ),
    RESOURCE: (
        Column("utilisation", SHARE, ("utilisation",), floor=1),
        Column("mean wait", SECONDS, ("mean_wait",)),
        Column("mean queue", NUMBER, ("mean_queue",), floor=1),
    ),
}


class Cell(NamedTuple):
    """A panel. `tooltips` has the name of each curve, and its text in each window of the grid."""

    title: str
    y: Axis
    marks: Sequence[Line | Points | Band | Heat]
    tooltips: Sequence[tuple[str, Sequence[str]]] = ()


class Row(NamedTuple):
    """The panels below one name, and their height. Those of a fault have no title or ticks."""

    name: str
    cells: Sequence[Cell]
    height: int


class Grid(NamedTuple):
    """The rows. Each of the `columns` has a `gutter` on its left, and the grid has a `margin`."""

    rows: Sequence[Row]
    notes: Sequence[str]
    columns: int
    gutter: int
    margin: int


def grid_of(runs: Runs) -> Grid:
    """Return rows of lines or, if there are too many, heat maps."""
    by_kind = {kind: found for kind in _COLUMNS if (found := runs.by_name(kind))}
    has_colours = len(runs.every) <= len(palette.SERIES_COLOURS) + 1
    if sum(map(len, by_kind.values())) > MOST_ROWS or not has_colours:
        rows = [_heat_maps(runs, kind) for kind in by_kind]
        names = (name for row in rows for name in row.cells[0].y.tick_labels)
        gutter, margin = _BETWEEN_HEAT_MAPS, math.ceil(max(map(text_width, names)))
    else:
        rows = [
            Row(
                name if kind == STREAM else f"{name} ({kind})",
                [_lines(runs, pairs, column) for column in _COLUMNS[kind]],
                _PANEL_HEIGHT,
            )
            for kind, found in by_kind.items()
            for name, pairs in found.items()
        ]
        gutter, margin = _ROOM_OF_TICKS, 0
    columns = max(len(row.cells) for row in rows)
    hidden = Axis(range=(0, 1), is_visible=False, is_fixed=True, grid=None)
    lanes = [
        Row(plain(name), [Cell("", hidden, [_shading(spans, 1, 0.7)])] * columns, _LANE_HEIGHT)
        for name, spans in runs.lanes
    ]
    is_observed = any(label.quantity in OBSERVED.values() for label in runs.labels)
    quantity = "duration" if is_observed else "latency"
    notes = [
        f"windows of {runs.write.value(runs.windows.length, SECONDS)}"
        + " time units" * runs.write.in_model_time,
        f"errors and {quantity} are dated by the start of their work",
        f"{quantity} has a gap where there was no work, or all of it failed",
    ]
    notes += ["colour deepens over the range in each title; grey has no value"] * bool(margin)
    if any(_has_bounds(track, track.windows) for _, track in runs.rows(STREAM)):
        notes.append(GAPS)
    notes += ["waits are dated by their end"] * (RESOURCE in by_kind)
    return Grid([*lanes, *rows], notes, columns, gutter, margin)


# -- Lines -----------------------------------------------------------------------------------------


def _lines(runs: Runs, pairs: Sequence[tuple[Run, Track]], column: Column) -> Cell:
    marks: list[Line | Points] = []
    tooltips = []
    for run, track in pairs:
        for metric in column.metrics:
            texts = _texts(run, track, metric, column.unit)
            marks.append(_line(runs, run, _drawn(track, metric), metric, texts))
            name = f"{_prefix(runs, run)}{metric if column.metrics[1:] else column.title}"
            tooltips.append((name, _padded(runs, run, texts, "")))

    highest = max(_highest(mark.y for mark in marks), column.floor)
    limits = _limits(runs, pairs, column)
    lines = [line for line in limits.values() if line.y[0] <= _FARTHEST_LIMIT * highest]
    y = _axis(runs, column.unit, max(highest, _highest(line.y for line in lines)))
    top = float(y.ticks[-1])
    if np.isnan(np.concatenate([mark.y for mark in (*marks, *lines)])).all():
        y = replace(y, tick_labels=(), is_labelled=False)
    shading = [_shading(lane.spans, top, _SHADE_OPACITY) for lane in runs.lanes]
    is_open = any(_has_bounds(track, column.metrics) for _, track in pairs)
    if is_open or "p99" in column.metrics:
        marks += [each for run, track in pairs for each in _unfinished(runs, run, track, top)]
    return Cell(" · ".join([column.title, *limits]), y, [*shading, *marks, *lines], tooltips)


def _line(runs: Runs, run: Run, values: Numbers, metric: str, texts: Sequence[str]) -> Line:
    """Return a line with two corners for each window, so that one between gaps is visible too."""
    is_baseline = runs.are_several and run is runs.every[0]  # wider, so that no run can hide it
    spans = map(runs.write.span, run.edges[:-1], run.edges[1:])
    tips = [f"{_prefix(runs, run)}{span}: {text}" for span, text in zip(spans, texts, strict=True)]
    is_median = metric == "p50"
    return Line(
        str(run.label) if runs.are_several and not is_median else _prefix(runs, run) + metric,
        run.edges.repeat(2)[1:-1],
        values.repeat(2),
        _colour(runs, run),
        width=3.5 if is_baseline else 1.5,
        dash="dot" if is_median else "solid",
        group=str(run.label),
        in_legend=metric in QUANTILES or runs.are_several,
        texts=[tip for tip in tips for _corner in range(2)],
        shows_values=False,
    )


def _unfinished(runs: Runs, run: Run, track: Track, top: float) -> Iterator[Points]:
    """Mark the windows with work of unknown outcome, which explains why a line stops early."""
    if any(track.unfinished):
        middles = ((run.edges[:-1] + run.edges[1:]) / 2)[np.flatnonzero(track.unfinished)]
        yield Points(
            "not all work had finished by the end",
            middles,
            np.full(len(middles), top),
            _colour(runs, run) if runs.are_several else palette.GREY,
            marker=Marker(6, "triangle-up"),
            shows_values=False,
        )


def _limits(runs: Runs, pairs: Sequence[tuple[Run, Track]], column: Column) -> dict[str, Line]:
    """Return a line over the period of each objective, by its text, such as ``p95 ≤ 1 s``."""
    lines, (first, last) = {}, runs.period
    for run, track in pairs:
        for limit in track.limits:
            is_latency = limit.is_of_latency and "p99" in column.metrics
            value = limit.at_least if limit.at_most is None else limit.at_most
            start, end = limit.verdict.start, limit.verdict.until
            period = [first if start is None else start, last if end is None else end]
            if is_latency or limit.metric == column.metrics[0]:
                name = limit.metric if is_latency else "limit"
                text = f"{name} {limit.text(column.unit, run.scope.write)}"
                line = Line("limit", period, [value] * 2, palette.RED, width=1, dash="dash")
                lines[text] = replace(line, shows_values=False)
    return lines


def _axis(runs: Runs, unit: str, highest: float) -> Axis:
    """Return an axis from 0 to a round value."""
    highest = highest or 1
    step = (round_step if unit == SECONDS else nice_width)(highest, 5)
    top = step * math.ceil(round(highest / step, 6))
    ticks = [0, top / 2, top]
    labels = ["0", *(runs.write.value(tick, unit) for tick in ticks[1:])]
    ends = -_ROOM * top, (1 + _ROOM) * top
    return Axis(range=ends, ticks=ticks, tick_labels=labels, is_fixed=True, most_ticks=len(ticks))


def _shading(spans: Sequence[Span], top: float, opacity: float) -> Band:
    x = np.array(spans).repeat(2)
    colour = palette.translucent(palette.FAULT_COLOUR, opacity)
    return Band(
        "fault", x, np.zeros(len(x)), np.tile([0, top, top, 0], len(spans)), colour, in_legend=False
    )


def _colour(runs: Runs, run: Run) -> str:
    place = next(place for place, each in enumerate(runs.every) if each is run)
    colours = (_BASELINE,) * runs.are_several + palette.SERIES_COLOURS
    return colours[place % len(colours)]


# -- Heat maps -------------------------------------------------------------------------------------


def _heat_maps(runs: Runs, kind: str) -> Row:
    pairs = runs.rows(kind)
    names = [
        shortened(track.name, LONGEST_ROW_NAME)
        + f" · {shortened(str(run.label), LONGEST_ROW_NAME)}" * runs.are_several
        for run, track in pairs
    ]
    places = np.arange(len(pairs) + 1)
    y = Axis(
        range=(len(pairs), 0),
        ticks=list(places[:-1] + 0.5),
        tick_labels=names,
        grid=None,
        is_fixed=True,
    )
    first, last = runs.period
    edges = np.append(first + runs.windows.length * np.arange(runs.window_count), last)
    cells: list[Cell] = []
    for column in _COLUMNS[kind]:
        for metric in column.metrics:
            values = np.array(
                [_padded(runs, run, _drawn(track, metric), np.nan) for run, track in pairs]
            )
            texts = [
                _padded(runs, run, _texts(run, track, metric, column.unit), "")
                for run, track in pairs
            ]
            top = max(_highest([values.ravel()]), column.floor)
            title = metric if column.metrics[1:] else column.title
            tips = [
                [f"{name}: {text}" for text in row] for name, row in zip(names, texts, strict=True)
            ]
            heat = Heat(
                title,
                edges,
                places,
                values,
                _SHADES,
                lowest=0,
                highest=top or 1,
                cell_texts=tips,
                in_legend=False,
            )
            axis = replace(y, is_labelled=False, ticks=(), tick_labels=()) if cells else y
            scale = f"{title}\n0–{runs.write.value(top, column.unit)}"
            cells.append(Cell(scale, axis, [heat], tooltips=list(zip(names, texts, strict=True))))
    return Row(count_text(len(runs.by_name(kind)), kind), cells, _HEAT_ROW_HEIGHT * len(pairs))


# -- Values ----------------------------------------------------------------------------------------


def _texts(run: Run, track: Track, metric: str, unit: str) -> list[str]:
    """Return each window's value in words. A tail latency leads to the slowest request."""
    texts = [text_of(each, unit, run.scope.write) for each in track.windows[metric]]
    if metric != "p99" or track.details is None:
        return texts
    for number, unfinished in enumerate(track.unfinished):
        texts[number] += f", {unfinished:,} unfinished" * bool(unfinished)
        if slowest := track.details.slowest.get(number):
            texts[number] += f"\nslowest: {slowest}"
    return texts


def _drawn(track: Track, metric: str) -> Numbers:
    return np.array(without_open(track.windows[metric]), dtype=float)


def _has_bounds(track: Track, metrics: Iterable[str]) -> bool:
    return any(isinstance(each, OpenFigure) for name in metrics for each in track.windows[name])


def _padded(runs: Runs, run: Run, values: Sequence[Any] | Numbers, gap: Any) -> list[Any]:
    """Return a run's values for all windows of the grid, since it may start late or end early."""
    after = runs.window_count - run.first_window - len(values)
    return [*[gap] * run.first_window, *values, *[gap] * after]


def _prefix(runs: Runs, run: Run) -> str:
    return f"{run.label}, " if runs.are_several else ""


def _highest(arrays: Iterable[Values]) -> float:
    values = np.concatenate([[], *arrays])
    return float(values[np.isfinite(values)].max(initial=0))
