"""Fewer points for a mark that has more than a chart can show."""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise
from typing import Any, Final, TypeAlias, TypeVar, assert_never

import numpy as np

from foundation_lab.charts.drawing.marks import (
    Band,
    Bars,
    Heat,
    Intervals,
    Line,
    Mark,
    Marker,
    Points,
    Steps,
    Values,
)
from foundation_lab.charts.drawing.scales import Numbers

Indices: TypeAlias = np.ndarray[Any, Any]
LineOrPoints = TypeVar("LineOrPoints", Line, Points)

_MOST_GAPS: Final = 0.1
"""The number of gaps per point up to which a line keeps them; more would leave only dots."""

_CANDIDATES: Final = 4
"""The number of local extremes to keep for each point that is drawn."""


def thinned(mark: Mark, most: int, *, by_time: bool) -> tuple[Mark, str]:
    """Return a mark with about `most` points at most, and a note if some were left out.

    With `by_time`, the points of a line are in order, and are chosen evenly along the horizontal
    axis. Otherwise they are chosen evenly among the rows.
    """
    match mark:
        case Line() if len(mark.x) > most:
            kept = _line_shape(mark, most, by_time=by_time)
            return _selected(mark, kept), f"downsampled to {most:,} points per line"
        case Points() if len(mark.x) > most:
            kept = _point_shape(mark, most)
            return _selected(mark, kept), f"{len(kept):,} of {len(mark.x):,} points ({mark.name})"
        case Band() if len(mark.x) > most:
            kept = np.union1d(shape_of(mark.low, most), shape_of(mark.high, most))
            x, low, high = (_pick(each, kept) for each in (mark.x, mark.low, mark.high))
            return replace(mark, x=x, low=low, high=high), ""
        case Bars() if len(mark.places) > most:
            note = f"the longest {most:,} of {len(mark.places):,} ({mark.name})"
            return _longest(mark, most), note
        case Line() | Points() | Band() | Bars() | Heat():
            return mark, ""
        case _:
            assert_never(mark)


def shape_of(values: Values, most: int, positions: Values | None = None) -> Indices:
    """Return the indices of up to `most` values that keep the peaks and the shape of a line.

    The method is MinMaxLTTB: a long line is first reduced to its local extremes, and
    Largest-Triangle-Three-Buckets then chooses among them. The `positions` must be in order.
    """
    numbers = np.asarray(values, dtype=np.float64)
    known = np.flatnonzero(np.isfinite(numbers))
    if len(known) <= most:
        return known
    y = numbers[known]
    x = (np.arange(len(y)) if positions is None else np.asarray(positions)[known]).astype(float)
    if len(y) // most > _CANDIDATES:
        kept = _local_extremes(x, y, periods=most * _CANDIDATES // 2)
        known, x, y = known[kept], x[kept], y[kept]
    return known if len(known) <= most else known[_largest_triangles(x, y, most)]


def _local_extremes(x: Numbers, y: Numbers, periods: int) -> Indices:
    """Return both ends of a line, and the lowest and highest point in equal periods between."""
    borders = np.linspace(x[1], x[-2], periods, endpoint=False)[1:]
    edges = np.unique([0, *np.searchsorted(x[1:-1], borders, side="right"), len(x) - 2])
    firsts, inner = edges[:-1], y[1:-1]
    kept = [np.array([0, len(y) - 1])]
    for extreme in (np.minimum, np.maximum):
        matches = np.flatnonzero(inner == extreme.reduceat(inner, firsts).repeat(np.diff(edges)))
        kept.append(1 + matches[np.searchsorted(matches, firsts)])
    return np.unique(np.concatenate(kept))


def _largest_triangles(x: Numbers, y: Numbers, count: int) -> list[int]:
    """Return both ends of a line, and one point from each bucket of rows between them.

    It is the point that forms the largest triangle with the previous choice and the centre of the
    next bucket.
    """
    edges = np.append(1 + np.linspace(0, len(x) - 2, count - 1).astype(int), len(x))
    centres_x = (x[edges[:-1]] + x[edges[1:] - 1]) / 2
    centres_y = np.add.reduceat(y, edges[:-1]) / np.diff(edges)
    next_centres = zip(centres_x[1:].tolist(), centres_y[1:].tolist(), strict=True)
    xs, ys, kept = x.tolist(), y.tolist(), [0]  # a bucket is too small for numpy to be faster
    for (first, end), (cx, cy) in zip(pairwise(edges[:-1].tolist()), next_centres, strict=True):
        ax, ay = xs[kept[-1]], ys[kept[-1]]
        areas = [
            abs((cx - ax) * (ys[i] - ay) - (cy - ay) * (xs[i] - ax)) for i in range(first, end)
        ]
        kept.append(first + areas.index(max(areas)))
    return [*kept, len(x) - 1]


def _line_shape(line: Line, most: int, *, by_time: bool) -> Indices:
    if isinstance(line, Steps):
        return _step_shape(line, most)
    kept = shape_of(line.y, most, line.x if by_time else None)
    is_known = np.isfinite(np.asarray(line.y, dtype=np.float64))
    gaps = 1 + np.flatnonzero(is_known[:-1] & ~is_known[1:])
    return np.union1d(kept, gaps) if len(gaps) <= _MOST_GAPS * most else kept


def _step_shape(steps: Steps, most: int) -> Indices:
    """Return the first, lowest, highest and last point in each of some equal periods.

    A level lasts until the next point that is drawn. So the last point of a period keeps the level
    true in all the time without points that follows it.
    """
    x, y = np.asarray(steps.x).astype(np.float64), np.asarray(steps.y, dtype=np.float64)
    periods = np.linspace(np.nanmin(x), np.nanmax(x), max(most // 4, 1), endpoint=False)
    firsts = np.unique(np.searchsorted(x, periods))
    lows, highs = np.nan_to_num(y, nan=np.inf), np.nan_to_num(y, nan=-np.inf)
    kept = [
        (first, first + lows[first:end].argmin(), first + highs[first:end].argmax(), end - 1)
        for first, end in pairwise([*firsts[firsts < len(x)], len(x)])
    ]
    return np.unique(np.array(kept))


def _point_shape(points: Points, most: int) -> Indices:
    if isinstance(points.y[0], str):  # categories have no peaks
        return np.linspace(0, len(points.y) - 1, most).astype(int)
    return shape_of(points.y, most)


def _selected(mark: LineOrPoints, kept: Indices) -> LineOrPoints:
    def ends(intervals: Intervals | None) -> Intervals | None:
        return intervals and Intervals(_pick(intervals.low, kept), _pick(intervals.high, kept))

    if isinstance(mark, Points):
        mark = replace(mark, labels=_pick(mark.labels, kept))
    if mark.marker is not None:
        marker = Marker(_pick(mark.marker.size, kept), _pick(mark.marker.symbol, kept))
        mark = replace(mark, marker=marker)
    return replace(
        mark,
        x=_pick(mark.x, kept),
        y=_pick(mark.y, kept),
        texts=_pick(mark.texts, kept),
        requests=_pick(mark.requests, kept),
        x_intervals=ends(mark.x_intervals),
        y_intervals=ends(mark.y_intervals),
    )


def _longest(bars: Bars, most: int) -> Bars:
    sizes = np.abs(np.asarray(bars.lengths, dtype=np.float64))
    kept = np.sort(np.argsort(-sizes, kind="stable")[:most])
    return replace(
        bars,
        places=_pick(bars.places, kept),
        lengths=_pick(bars.lengths, kept),
        starts=_pick(bars.starts, kept),
        width=_pick(bars.width, kept),
        texts=_pick(bars.texts, kept),
        requests=_pick(bars.requests, kept),
        labels=_pick(bars.labels, kept),
    )


def _pick(field: Any, kept: Indices) -> Any:
    """Return the kept entries of a field, unless it is empty or holds one value for all points."""
    if isinstance(field, list | tuple):
        return field and [field[index] for index in kept]
    if np.ndim(field) == 0 or not len(field):
        return field
    return np.asarray(field)[kept]
