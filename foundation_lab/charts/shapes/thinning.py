"""Fewer points for a curve that has more than a chart can show."""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final

import numpy as np
import polars as pl

from foundation_lab.charts.shapes.scale import floats

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.scales import Numbers
    from foundation_lab.charts.shapes.curves import Curve

MAX_POINTS: Final = 2_000
"""The largest number of points in a mark: about two for each pixel of a chart's width."""

_MOST_GAPS: Final = 0.1
"""The number of gaps per point up to which a line keeps them; more would leave only dots."""


def thinned(curve: Curve, most: int) -> Curve:
    """Return a line with its peaks and gaps, or dots with their peaks and density."""
    x, y = floats(curve.x), floats(curve.y)
    if curve.kind == "points":
        peaks = _outline(np.arange(len(y)), y, most // 10)
        kept = np.union1d(peaks, np.linspace(0, len(y) - 1, most - len(peaks), dtype=int))
    else:
        gaps = 1 + np.flatnonzero(np.isfinite(y[:-1]) & ~np.isfinite(y[1:]))
        if len(gaps) > _MOST_GAPS * most:
            gaps = gaps[:0]
        edges = [y, *map(floats, curve.interval or ())]
        each = (most - 3 * len(gaps)) // len(edges)
        outlines = [_outline(x, edge, each) for edge in edges]
        known = np.flatnonzero(np.isfinite(y))
        resumed = known[np.searchsorted(known, gaps[gaps < known.max(initial=0)])]
        kept = np.unique(np.concatenate([*outlines, gaps - 1, gaps, resumed]))

    def pick(values: Any) -> Any:
        if values is None or not len(values):
            return values
        if isinstance(values, pl.Series | pl.DataFrame | np.ndarray):
            return values[kept]
        return [values[place] for place in kept.tolist()]

    fields = {name: pick(getattr(curve, name)) for name in ("fitted", "texts", "requests", "work")}
    return replace(
        curve,
        x=pick(curve.x),
        y=y[kept],
        ends=None if curve.kind == "steps" else pick(curve.ends),  # a step lasts until the next
        interval=curve.interval and (pick(curve.interval[0]), pick(curve.interval[1])),
        **fields,
    )


def _outline(x: Numbers, y: Numbers, most: int) -> Numbers:
    """Return the places of the first, lowest, highest and last value in each of equal periods.

    A line through these covers the same pixels as the whole one, if a period is about a pixel wide.
    The last value also keeps a step true in all the time without values that follows it.
    """
    known = np.flatnonzero(np.isfinite(x + y))
    if len(known) <= most:
        return known
    x, y = x[known], y[known]
    firsts = np.unique(np.searchsorted(x, np.linspace(x[0], x[-1], most // 4, endpoint=False)))
    kept = [
        (first, first + y[first:end].argmin(), first + y[first:end].argmax(), end - 1)
        for first, end in pairwise([*firsts, len(x)])
    ]
    return known.take(np.unique(np.array(kept, dtype=np.int64)))
