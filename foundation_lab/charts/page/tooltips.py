"""The tooltips of a chart, as data for ``chart.js``.

A panel has *tracks*, and a track has *stops* from left to right. The pointer selects the nearest
stop, and the arrow keys move between stops and tracks. All lines and upright bars of a panel share
one track, whose tooltips list them together. Each row of dots, bars or cells has its own, and so
has each mark of scattered points.

Positions are shares of the panel, from the left and from the bottom.
"""

from __future__ import annotations

import math
from collections import defaultdict
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.charts.drawing.marks import Bars, Heat, Line, Points, Steps
from foundation_lab.charts.drawing.texts import LONGEST_TOOLTIP, shortened

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.charts.drawing.marks import Mark, PointRequest
    from foundation_lab.charts.drawing.scales import Numbers
    from foundation_lab.charts.page.rulers import Ruler
    from foundation_lab.charts.svg.coordinates import Placed, Plot

WIDTH: Final = 10_000
"""The script receives shares as whole multiples of the inverse of this number."""

_MOST_STOPS: Final = 200
"""The stops of a track; each is then a few pixels wide."""

_MOST_LISTED: Final = 8
"""The dots or bars of a row that one tooltip lists together."""

_MOST_THIN: Final = 20
"""Of more thin lines, a tooltip lists the highest, so that it fits on the screen."""

_DIGITS: Final = 9
"""Shares are rounded to this many decimals, so that equal positions compare equal."""


class Offer(NamedTuple):
    """A request that a stop leads to, with the number of its name and the height of its point."""

    line: int
    y: float
    request: PointRequest


class Stop(NamedTuple):
    """A place with a tooltip: a heading, and a text for each of the track's names."""

    left: float
    right: float
    y: float | None
    heading: str
    texts: list[str]
    offers: list[Offer]


class TooltipTrack(NamedTuple):
    """Some stops, and the names that stand before their texts."""

    names: Sequence[str]
    stops: Sequence[Stop]


class Lists:
    """Numbers lists, so that a page holds each only once. Most panels have the same times."""

    def __init__(self) -> None:
        self._numbers: dict[tuple[Any, ...], int] = {}

    def add(self, values: Sequence[Any]) -> int:
        """Return the number of a list."""
        return self._numbers.setdefault(tuple(values), len(self._numbers))

    def all(self) -> list[tuple[Any, ...]]:
        """Return the lists in the order of their numbers."""
        return list(self._numbers)


def packed(track: TooltipTrack, lists: Lists) -> dict[str, Any]:
    """Return a track as the script reads it: by column, and each column by its number."""
    lefts, rights, ys, headings, texts, offers = zip(*track.stops, strict=True)

    def positions(shares: Sequence[float | None]) -> int:
        return lists.add([None if each is None else round(WIDTH * each) for each in shares])

    columns = zip(track.names, zip(*texts, strict=True), strict=True)
    return {
        "left": positions(lefts),
        "right": positions(rights),
        "y": positions(ys[:1] if len(set(ys)) == 1 else ys),
        "headings": lists.add(headings),
        "lines": [(name, lists.add(column)) for name, column in columns],
        "requests": {
            place: [(line, round(WIDTH * y), *packed_code(each, lists)) for line, y, each in own]
            for place, own in enumerate(offers)
            if own
        },
    }


def packed_code(request: PointRequest, lists: Lists) -> tuple[str, int]:
    """Return the id, and the number of the code around it, which is the same for many requests."""
    return request.id, lists.add(request.code.split(request.id or None))


def tracks_of(plot: Plot, x: Ruler, y: Ruler) -> list[TooltipTrack]:
    """Return the tracks of a panel, with its rows from top to bottom."""
    curves, in_rows = [], defaultdict(list)
    tracks: list[TooltipTrack] = []
    for placed in plot.marks:
        mark = placed.mark
        if not (mark.texts or mark.shows_values):
            continue
        if isinstance(mark, Heat):
            tracks += _heat_tracks(mark, placed, x, y)
        elif _is_curve(mark, x, y):
            curves.append(_curve(placed, x, y))
        elif isinstance(mark, Line | Points | Bars):
            stops = list(_items(mark, placed, x, y))
            if not y.has_names:
                tracks.append(TooltipTrack([""], _fewer(stops)))
            for stop in stops if y.has_names else ():
                in_rows[y.name_near(stop.y or 0).share].append(stop)
    tracks += [_row_track(stops, share) for share, stops in in_rows.items()]
    tracks = [track for track in tracks if track.stops]
    tracks.sort(key=lambda track: -(track.stops[0].y or 0))
    joint = _joint_track([curve for curve in curves if len(curve.left)], x)
    return [joint, *tracks] if joint.stops else tracks


def _is_curve(mark: Mark, x: Ruler, y: Ruler) -> bool:
    """Return whether a mark has one value at each horizontal position."""
    if isinstance(mark, Bars):
        return not mark.is_horizontal
    if y.has_names:
        return False
    return isinstance(mark, Line) or (isinstance(mark, Points) and x.has_names)


def _text(mark: Mark, n: int, values: Sequence[float], ruler: Ruler, *known: str) -> str:
    """Return the words on a point, given its value and perhaps the ends of its interval."""
    text = mark.texts[n] if len(mark.texts) else ""
    number = values[0]
    if mark.shows_values and ruler.scale.axis.is_visible and math.isfinite(number):
        value = ruler.amount(number, mark.unit)
        if values.count(number) < len(values) and all(map(math.isfinite, values)):
            ends = [value if end == number else ruler.amount(end, mark.unit) for end in values[1:]]
            if len(set(ends)) > 1:
                value = f"{value} [{', '.join(ends)}]"
        if not text:
            text = value
        elif isinstance(mark, Line):  # its text is a remark on the value, and a dot's is a name
            remark = _without(f"{text}: ", *known).removesuffix(": ")
            text = value + (remark and f" ({remark})")
        else:
            text = f"{text}: {value}"
    if text.startswith(known):
        text = _without(text, *known)
    if "\n" not in text:
        return shortened(text, LONGEST_TOOLTIP)
    return "\n".join([shortened(line, LONGEST_TOOLTIP) for line in text.split("\n")])


def _offers(
    requests: Sequence[PointRequest | None], n: int, y: float, line: int = 0
) -> list[Offer]:
    request = requests[n] if len(requests) else None
    return [] if request is None else [Offer(line, y if math.isfinite(y) else 1, request)]


def _without(text: str, *known: str) -> str:
    """Remove what the tooltip says already. A text may repeat it for plotly, which does not."""
    for each in known:
        if each and text.startswith(each):
            text = text.removeprefix(f"{each}: ").removeprefix(f"{each}, ")
    return text


# -- Lines and upright bars ------------------------------------------------------------------------


class _Curve(NamedTuple):
    """The points of a mark from left to right, each with the stretch for which its value holds."""

    mark: Mark
    left: Numbers
    right: Numbers
    points: Numbers
    values: Numbers
    ruler: Ruler

    @property
    def is_thin(self) -> bool:
        return isinstance(self.mark, Line) and self.mark.width <= 1

    @property
    def has_stretches(self) -> bool:
        return bool((self.right > self.left).any())

    def points_at(self, shares: Numbers) -> Numbers:
        """Return the point whose value holds at each share, or -1 if there is none."""
        found = np.maximum(self.left.searchsorted(shares, side="right") - 1, 0)
        holds = (self.left[found] <= shares) & (shares <= self.right[found])
        return np.where(holds, self.points[found], -1)


def _curve(placed: Placed, x: Ruler, y: Ruler) -> _Curve:
    mark, shares, values = placed.mark, x.scale.shares(placed.xs).round(_DIGITS), placed.ys
    left = right = shares[0]
    if isinstance(mark, Bars):
        values = np.array([mark.lengths], dtype=float)
        left, right = shares
    elif isinstance(mark, Steps):
        right = np.append(left[1:], left[-1:])
    known = np.flatnonzero(np.isfinite(left + right))
    order = known[np.argsort(left[known], kind="stable")]
    return _Curve(mark, left[order], right[order], order, values, y)


def _joint_track(curves: Sequence[_Curve], x: Ruler) -> TooltipTrack:
    if not curves:
        return TooltipTrack([], [])
    if len(curves) > _MOST_LISTED:  # the lines that stand out are drawn last, but read first
        curves = sorted(curves, key=lambda curve: curve.is_thin)
    lefts, rights = _stops_of(curves, x)
    points = np.array([curve.points_at((lefts + rights) / 2) for curve in curves])
    numbers = [curve.values[:, own] for curve, own in zip(curves, points, strict=True)]
    heights = [one.ruler.scale.shares(own[0]) for one, own in zip(curves, numbers, strict=True)]
    is_thin = np.array([curve.is_thin for curve in curves])
    is_lower = _are_lower(np.where((points >= 0) & is_thin[:, None], heights, np.nan))
    stops = [
        Stop(left, right, None, x.place(left, right), [""] * len(curves), [])
        for left, right in zip(lefts.tolist(), rights.tolist(), strict=True)
    ]
    for line, (mark, *_, ruler) in enumerate(curves):
        shown = np.where(is_lower[line], -1, points[line]).tolist()
        columns = stops, shown, numbers[line].T.tolist(), heights[line].tolist()
        for stop, n, values, height in zip(*columns, strict=True):
            if n >= 0:
                stop.texts[line] = _text(mark, n, values, ruler, mark.name, stop.heading, mark.name)
                if len(mark.requests):
                    stop.offers.extend(_offers(mark.requests, n, height, line))
    names = [curve.mark.name for curve in curves]
    if is_thin.sum() > _MOST_THIN:
        names.append("")
        for stop, lower in zip(stops, is_lower.sum(axis=0).tolist(), strict=True):
            stop.texts.append(f"and {lower:,} lower" if lower else "")
    return TooltipTrack(names, stops)


def _are_lower(heights: Numbers) -> Numbers:
    """Return which visible heights are not among the `_MOST_THIN` highest of their column."""
    is_visible = heights >= 0
    ranks = np.where(is_visible, heights, -1).argsort(axis=0, kind="stable").argsort(axis=0)
    return np.asarray(is_visible & (ranks < len(heights) - _MOST_THIN))


def _stops_of(curves: Sequence[_Curve], x: Ruler) -> tuple[Numbers, Numbers]:
    """Return the two ends of each stop: the points of lines, or else the stretches of bars."""
    instants = [curve.left for curve in curves if not curve.has_stretches]
    if instants:
        changes = [curve.left for curve in curves if isinstance(curve.mark, Steps)]
        bars = (curve for curve in curves if isinstance(curve.mark, Bars))
        lefts = rights = np.unique(np.concatenate(instants + changes))
        for curve in bars:  # a bar without a point of a line above it needs a stop of its own
            is_bare = np.searchsorted(lefts, curve.left) == np.searchsorted(lefts, curve.right)
            lefts = rights = np.union1d(lefts, ((curve.left + curve.right) / 2)[is_bare])
    else:
        edges = np.unique(np.concatenate([[curve.left, curve.right] for curve in curves], axis=1))
        lefts, rights = edges[:-1], edges[1:]
        middles = (lefts + rights) / 2
        is_covered = np.any([curve.points_at(middles) >= 0 for curve in curves], axis=0)
        lefts, rights = lefts[is_covered], rights[is_covered]
    is_visible = (rights >= 0) & (lefts <= 1)
    lefts, rights = lefts[is_visible], rights[is_visible]
    if len(lefts) <= _MOST_STOPS or x.has_names:
        return lefts, rights
    # Of too many, each stretch keeps the stop with the highest value, so a peak can be read.
    middles, heights = (lefts + rights) / 2, np.zeros(len(lefts))
    for curve in curves:
        points = curve.points_at(middles)
        values = np.where(points >= 0, curve.values[0, points], np.nan)
        sizes = np.nan_to_num(np.abs(values), posinf=0)
        heights += sizes / (sizes.max() or 1)
    stretches = (middles * _MOST_STOPS).astype(int).clip(0, _MOST_STOPS - 1)
    ascending = np.argsort(heights, kind="stable")
    kept = sorted(
        dict(zip(stretches[ascending].tolist(), ascending.tolist(), strict=True)).values()
    )
    return lefts[kept], rights[kept]


# -- Dots, lying bars and cells --------------------------------------------------------------------


def _items(mark: Line | Points | Bars, placed: Placed, x: Ruler, y: Ruler) -> Iterator[Stop]:
    """Yield a stop for each visible point or bar."""
    xs, ys = x.scale.shares(placed.xs), y.scale.shares(placed.ys)
    if isinstance(mark, Bars):
        (lefts, rights), heights = np.sort(np.nan_to_num(xs), axis=0), ys.mean(axis=0)
        values = np.array([mark.lengths], dtype=float)
    else:
        lefts, rights, heights = xs[0], xs[0], ys[0]
        values = placed.xs if y.has_names else placed.ys
    is_in_row = y.has_names or isinstance(mark, Bars)
    has_times = x.scale.axis.time is not None or x.scale.axis.scale == "date"
    for n in np.flatnonzero((rights >= 0) & (lefts <= 1) & np.isfinite(heights)).tolist():
        left, right, height = float(lefts[n]), float(rights[n]), float(heights[n])
        heading = y.place(height, height) if is_in_row else x.place(left, right)
        if left < right and x.scale.axis.time is not None:  # its own text lacks the run's clock
            text = f"{mark.name}: {x.place(left, right)}"
        elif is_in_row and (has_times or x.has_names):
            text = mark.texts[n] if len(mark.texts) else x.place(left, right)
        else:
            text = _text(mark, n, values[:, n].tolist(), x if is_in_row else y)
        text = _without(text, heading)
        if mark.name not in text:
            text = f"{mark.name}: {text}"
        yield Stop(left, right, height, heading, [text], _offers(mark.requests, n, height))


def _row_track(stops: Sequence[Stop], y: float) -> TooltipTrack:
    """Return a row with one tooltip for a few dots or bars, and otherwise with one for each."""
    if len(stops) > _MOST_LISTED or any(stop.offers for stop in stops):
        return TooltipTrack([""], _fewer(stops))
    left, right = min(stop.left for stop in stops), max(stop.right for stop in stops)
    lines = dict.fromkeys(stop.texts[0] for stop in stops)
    return TooltipTrack([""], [Stop(left, right, y, stops[0].heading, ["\n".join(lines)], [])])


def _fewer(stops: Sequence[Stop]) -> list[Stop]:
    """Return stops from left to right; of too many, the longest or highest in each stretch."""
    if len(stops) > _MOST_STOPS:
        ascending = sorted(stops, key=lambda stop: (stop.right - stop.left, stop.y))
        stops = list({int(stop.left * _MOST_STOPS): stop for stop in ascending}.values())
    return sorted(stops, key=lambda stop: stop.left)


def _heat_tracks(heat: Heat, placed: Placed, x: Ruler, y: Ruler) -> Iterator[TooltipTrack]:
    xs, ys = x.scale.shares(placed.xs).tolist(), y.scale.shares(placed.ys).tolist()
    headings = list(map(x.place, xs, xs[1:]))
    for row, values in enumerate(np.array(heat.cells, dtype=float).tolist()):
        name, middle = y.place(ys[row], ys[row + 1]), (ys[row] + ys[row + 1]) / 2
        stops = []
        for column, heading in enumerate(headings):
            text = ""
            if np.isfinite(values[column]):
                text = y.amount(values[column], heat.unit or heat.name or " ")
            stops.append(Stop(xs[column], xs[column + 1], middle, heading, [text], []))
        if np.isfinite([middle, *xs]).all():
            yield TooltipTrack([name], stops)
