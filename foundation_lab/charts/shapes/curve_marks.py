"""Turns curves into marks, with the same colours and labels in all panels of a chart."""

from __future__ import annotations

from dataclasses import replace
from itertools import cycle
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from foundation_lab.charts.drawing.chart import Caption
from foundation_lab.charts.drawing.labels import labels_of
from foundation_lab.charts.drawing.marks import Band, Bars, Intervals, Line, Marker, Points, Steps
from foundation_lab.charts.drawing.texts import LONGEST_NAME, LONGEST_TITLE, shortened
from foundation_lab.charts.names import NameStyles
from foundation_lab.charts.palette import BLACK, GREY, colours_of, translucent
from foundation_lab.charts.request_ids import requests_of
from foundation_lab.charts.shapes.scale import finite, first, floats
from foundation_lab.charts.shapes.thinning import MAX_POINTS, thinned

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.charts.drawing.marks import Dash, Symbol
    from foundation_lab.charts.drawing.scales import Numbers
    from foundation_lab.charts.shapes.curves import Curve, Panel
    from foundation_lab.charts.shapes.scale import Data, DisplayUnit

    CurveMark = Line | Points | Bars | Band

MOST_LINES: Final = 10
"""The most groups of curves over time. Each has a label at its end, and five have a colour."""

_MOST_MARKERS: Final = 60
"""With more values, their markers would merge into a thick line."""

_MOST_KEYS: Final = 20
"""The most colours that a legend lists. With so many, it takes about four lines."""

_SYMBOLS: Final[tuple[Symbol, ...]] = (
    "circle", "square", "diamond", "triangle-up", "triangle-down", "x", "triangle-left",
)  # fmt: skip
"""The markers tell estimates apart, also those that are grey."""

_NO_NAMES: Final = NameStyles()

_DASHES: Final[tuple[Dash, ...]] = ("dash", "dashdot", "dot")

_NEAR: Final = 0.005
"""The fraction of a panel's height that is about the width of a line."""

_SHOWING: Final = 2.5
"""The pixels by which a line is wider than one that lies on it."""

_MOSTLY: Final = 0.75
"""A line is hidden by another if this fraction of its points is that near to it."""


class Pen:
    """Draws the curves of one chart.

    Args:
        panels: All its panels.
        positions: Converts `Curve.x` to positions on the horizontal axis.
        notes: Receives a note on whatever is left out.
        is_over_time: Whether the horizontal axis is one of time, and not of a parameter.
        names: The colours and labels that some of the curves have throughout their run.
        plural: What the groups of curves are, such as ``runs``.
        most_points: The most points of a curve over time.

    Attributes:
        colours: The colour of each group that has none of its own.
    """

    def __init__(
        self,
        panels: Sequence[Panel],
        positions: Callable[[Data], Any],
        notes: list[str],
        *,
        is_over_time: bool = True,
        names: NameStyles = _NO_NAMES,
        plural: str = "series",
        most_points: int = MAX_POINTS,
    ) -> None:
        self._most_points = most_points
        self._positions, self._notes, self._is_over_time = positions, notes, is_over_time
        curves = [curve for panel in panels for curve in panel.curves]
        groups: Sequence[str] = [*dict.fromkeys(_group(one) for one in curves if not one.colour)]
        if is_over_time:
            groups = first(groups, MOST_LINES, plural, notes)
        elif len(groups) > _MOST_KEYS:
            notes.append(f"{len(groups)} curves, named in their tooltips")
        self._numbers = {group: number for number, group in enumerate(groups)}
        free = colours_of([*names.colours, *(one for one in groups if not names.has_key(one))])
        self.colours = {
            group: names.colour(group) if names.has_key(group) else free.get(group, GREY)
            for group in groups
        }
        longest = LONGEST_NAME if is_over_time else LONGEST_TITLE
        short = {curve.name: names.label(curve.name) for curve in curves}
        labels = labels_of(short.values(), longest)
        self._labels = {name: labels[label] for name, label in short.items()}
        self._dashes: dict[str, Dash] = {}
        if is_over_time:
            greys = [group for group, colour in self.colours.items() if colour == GREY]
            self._dashes |= zip(greys[1:], cycle(_DASHES))
            covering = _dashes_of_covering(panels).items()  # a run's name has one look throughout
            self._dashes |= {name: dash for name, dash in covering if not names.has_key(name)}
            self._dashes |= {group: "dash" for group in groups if names.is_dashed(group)}

    def caption(self, curve: Curve, scale: DisplayUnit, note: str) -> Caption | None:
        """Return the label at the end of a line, if that is drawn."""
        if (colour := self._colour(curve)) is None:
            return None
        end = scale.at(finite(curve.y)[-1:]).tolist()
        is_dashed = self._dashes.get(curve.name, curve.dash) != "solid"
        return Caption(self._labels[curve.name], note, colour, end[0] if end else None, is_dashed)

    def marks(self, panel: Panel, scale: DisplayUnit) -> Iterator[CurveMark]:
        """Yield the marks of a panel, from the back to the front."""
        for curve in map(self._thinned, panel.curves):
            colour = self._colour(curve)
            if colour is None or not len(curve.x):
                continue
            label = self._labels[curve.name] or shortened(panel.quantity or panel.heading)
            line = Line(
                label,
                self._positions(curve.x),
                scale.at(curve.y),
                colour,
                width=curve.width or (1.5 if len(curve.x) > _MOST_MARKERS else 2),
                dash=self._dashes.get(curve.name, curve.dash),
                is_filled=curve.is_filled,
                opacity=curve.opacity,
                is_hatched=curve.is_hatched,
                group=curve.group,
                texts=curve.texts,
                requests=curve.requests
                if curve.work is None
                else requests_of(curve.work, curve.run),
                unit=scale.symbol,
                in_legend=bool(curve.name)
                and not curve.is_minor
                and len(self.colours) <= _MOST_KEYS,
            )
            if self._is_over_time:
                yield from self._over_time(curve, line, scale)
            else:
                yield self._over_parameter(curve, line, scale, panel)

    def unhidden(self, panel: Panel) -> Panel:
        """Widen each line that a later one would hide, so that it shows on both sides."""
        solid = [
            curve
            for curve in panel.curves
            if curve.kind == "steps" and not (curve.is_minor or curve.name in self._dashes)
        ]
        widths = {
            curve: 2 + _SHOWING * sum(_covers(later, curve) for later in solid[place + 1 :])
            for place, curve in enumerate(solid)
            if not curve.colour
        }
        curves = (replace(one, width=widths.get(one, one.width)) for one in panel.curves)
        return replace(panel, curves=list(curves))

    def _colour(self, curve: Curve) -> str | None:
        return curve.colour or self.colours.get(_group(curve))

    def _thinned(self, curve: Curve) -> Curve:
        if len(curve.x) <= self._most_points or curve.kind in {"bars", "flags"}:
            return curve
        if not self._is_over_time:  # every estimate took runs to make
            return curve
        note = f"downsampled to {self._most_points:,} points per line"
        if curve.kind == "points":
            note = "the dots are a sample"
        if note not in self._notes:
            self._notes.append(note)
        return thinned(curve, self._most_points)

    def _over_time(self, curve: Curve, line: Line, scale: DisplayUnit) -> Iterator[CurveMark]:
        starts = np.asarray(line.x)
        ends = starts if curve.ends is None else self._positions(curve.ends)
        middles = starts + (ends - starts) / 2
        if curve.interval is not None:
            low, high = map(scale.at, curve.interval)
            if curve.kind == "steps":
                corners = np.column_stack([starts, ends]).ravel()
                yield from _bands(line, corners, low.repeat(2), high.repeat(2))
            else:
                yield from _bands(line, middles, low, high)
        if curve.kind == "line":
            yield replace(line, x=middles, marker=_markers(floats(line.y)))
        elif curve.kind == "steps":
            steps = Steps(**vars(line))
            yield steps if curve.ends is None else _held_to_their_ends(steps, ends)
        elif curve.kind == "points":
            yield _cloud(line)
        elif curve.kind == "flags":
            marker = Marker(9 if curve.texts else 6, curve.symbol)
            yield replace(_points(line), marker=marker, shows_values=False)
        else:
            widths = ends - starts
            if widths.dtype.kind == "m":  # an axis of dates counts milliseconds
                widths = widths / np.timedelta64(1, "ms")
            yield Bars(line.name, middles, line.y, line.colour, width=widths, **_tooltip(line))
        if curve.fitted is not None:
            colour = line.colour if curve.name else BLACK
            fitted = Line(f"{line.name} (fitted)", middles, scale.at(curve.fitted), colour)
            yield replace(fitted, dash="dash", unit=line.unit, in_legend=False)

    def _over_parameter(
        self, curve: Curve, line: Line, scale: DisplayUnit, panel: Panel
    ) -> CurveMark:
        dots = _points(line)
        if curve.kind == "points":
            pale = translucent(line.colour, 0.3)
            return replace(dots, colour=pale, marker=Marker(4), in_legend=False)
        intervals = None
        if curve.interval is not None:
            low, high = map(scale.at, curve.interval)
            if panel.is_log:  # the axis has no place for 0, so such an interval ends below all
                ends = (end for each in panel.curves for end in (each.y, *(each.interval or ())))
                drawn = scale.at(finite(*ends))
                low = np.where(low <= 0, drawn[drawn > 0].min(initial=np.inf) / 2, low)
            intervals = Intervals(low, high)
        marker = Marker(9, _SYMBOLS[self._numbers.get(_group(curve), 0) % len(_SYMBOLS)])
        if isinstance(line.x[0], str):  # there is nothing between two names
            return replace(dots, marker=marker, y_intervals=intervals)
        return replace(line, width=1.5, marker=marker, y_intervals=intervals)


def _group(curve: Curve) -> str:
    return curve.group or curve.name


def _points(line: Line) -> Points:
    return Points(line.name, line.x, line.y, line.colour, requests=line.requests, **_tooltip(line))


def _cloud(line: Line) -> Points:
    """Return single observations as dots. Many are translucent, and so show their density."""
    if len(line.x) > MAX_POINTS // 10:
        return replace(_points(line), marker=Marker(3), colour=translucent(line.colour, 0.6))
    return replace(_points(line), marker=Marker(5))


def _tooltip(line: Line) -> dict[str, Any]:
    """Return the fields of a line that make its tooltip and its entry in the legend."""
    return {name: getattr(line, name) for name in ("unit", "texts", "group", "in_legend")}


def _markers(values: Numbers) -> Marker | None:
    """Return markers for few values. Of many, only one between two gaps needs a marker."""
    if len(values) <= _MOST_MARKERS:
        return Marker(4)
    is_known = np.pad(~np.isnan(values), 1)
    is_alone = is_known[1:-1] & ~is_known[:-2] & ~is_known[2:]
    return Marker((5 * is_alone).tolist()) if is_alone.any() else None


def _bands(line: Line, x: Numbers, low: Numbers, high: Numbers) -> Iterator[Band]:
    """Yield a band around each stretch of a line that has an interval."""
    is_known = np.pad(np.isfinite(low) & np.isfinite(high), 1)
    for start, end in np.flatnonzero(np.diff(is_known)).reshape(-1, 2):
        band = Band(
            "", x[start:end], low[start:end], high[start:end], translucent(line.colour, 0.2)
        )
        yield replace(band, group=line.group or line.name, in_legend=False, shows_values=False)


def _held_to_their_ends(steps: Steps, ends: Numbers) -> Steps:
    """Return the steps of windows, with a last point and a gap wherever no value follows."""
    x, y = np.asarray(steps.x), floats(steps.y)
    is_adjacent = x[1:] - ends[:-1] < (ends - x)[:-1] / 2
    is_followed = np.append(~np.isnan(y[1:]) & is_adjacent, [False])
    is_last = ~np.isnan(y) & ~is_followed
    sources, copies = np.nonzero(is_last[:, None] | [True, False, False])  # step, end and gap
    return replace(
        steps,
        x=np.where(copies, ends[sources], x[sources]),
        y=np.where(copies > 1, np.nan, y[sources]),
        texts=[steps.texts[place] for place in sources.tolist()] if len(steps.texts) else (),
        requests=[steps.requests[place] for place in sources.tolist()] if steps.requests else (),
    )


def _dashes_of_covering(panels: Sequence[Panel]) -> dict[str, Dash]:
    """Return a dash for each plain line that would hide another one.

    A service that only passes its calls on has nearly the same line as the one that it calls.
    """
    dashes: dict[str, Dash] = {}
    for panel in panels:
        plain = [
            curve
            for curve in panel.curves[:MOST_LINES]
            if curve.kind in {"line", "steps"} and curve.name and not (curve.colour or curve.group)
        ]
        for place, curve in enumerate(plain):
            if hidden := sum(_covers(curve, other) for other in plain[:place]):
                dashes.setdefault(curve.name, _DASHES[(hidden - 1) % len(_DASHES)])
    return dashes


def _covers(curve: Curve, other: Curve) -> bool:
    """Return whether a curve lies on another one for most of its length."""
    y, other_y = (
        np.where(np.isinf(each), np.nan, each) for each in map(floats, (curve.y, other.y))
    )
    is_off_axis = np.nan_to_num(y) != 0  # most lines meet at 0, which is no reason to mark them
    if not is_off_axis.any() or not len(other_y):
        return False
    distances = np.abs(np.interp(floats(curve.x), floats(other.x), other_y) - y)[is_off_axis]
    return bool((distances <= _NEAR * np.nanmax(np.abs(y))).mean() >= _MOSTLY)
