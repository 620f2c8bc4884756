"""The map of services, in which no line crosses a text.

Columns of services alternate with columns for the figures of calls. Every line has a place of its
own in each column that it passes, and is level there; it rises or falls only in the gaps between
columns, which have no text. Texts keep their size in pixels, so the map has a fixed width.
"""

from __future__ import annotations

import re
import unicodedata
from dataclasses import dataclass, field, replace
from itertools import accumulate, pairwise
from statistics import fmean
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.reporting.drawing.canvas import Canvas
from foundation_lab.reporting.drawing.chart import Axis, Margins
from foundation_lab.reporting.drawing.marks import Arrow, Label, Marker, Points, Position, Rule
from foundation_lab.reporting.drawing.texts import shortened
from foundation_lab.reporting.palette import BLACK, GREEN, ORANGE, RED
from foundation_lab.reporting.units import duration_text, number_text, share_text
from foundation_lab.reporting.views.layout import layers

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.reporting.drawing.chart import Chart

_MANY_ERRORS: Final = 0.05
"""The share of errors above which an arrow is red."""

_SOME_ERRORS: Final = 0.005
"""The share of errors above which an arrow is orange."""

_MOST_LABELS: Final = 12
"""The number of arrows above which only failing ones show their figures, to keep the map small."""

_LINE_OF_NAME: Final = re.compile(r".{1,16}(?:$|(?<=[-_./ ]))|.{16}")
"""A line of a name has up to 16 characters, and ends with a word if it can."""

# Sizes in pixels
_SERVICE_SIZE: Final = 20
_NAME_SIZE: Final = 12
_FIGURES_SIZE: Final = 11
_ARROW_GAP: Final = 14
_HEAD_LENGTH: Final = 6
_HEAD_ROOM: Final = 30  # arrows are level for at least this distance from the middle of a service
_ABOVE_ARROW: Final = 5
_BESIDE_TEXT: Final = 6
_BETWEEN_STOPS: Final = 8
_NARROWEST_GAP: Final = 16
_LEAST_WIDTH: Final = 640  # which the subtitle needs
_MARGINS: Final = Margins(left=20, right=20, top=80, bottom=20)

_LINE_HEIGHT: Final = 1.35
_USUAL_CHARACTER: Final = 0.65
"""Upper limits, as shares of the size of the font. Capitals may take its full size."""

_STEEPEST: Final = 20
"""The height of the map is at most so many gaps, or their lines would merge."""


def service_map(pairs: pl.DataFrame, _groups: Sequence[str] = ()) -> Chart:
    """Return the services, with an arrow to each service that one calls.

    The arrows are the wider the more calls there were, and coloured by the share of errors. Spans
    inside a service are not drawn, and its requests stand above it.
    """
    calls = _between_services(pairs).to_dicts()
    is_crowded = len(calls) > _MOST_LABELS
    services = _services(calls)
    ways = [_way(each, services, is_crowded=is_crowded) for each in calls]
    stops = [*services.values(), *(stop for way in ways for stop in way[1:-1])]
    height = _arrange_rows(stops, ways)
    width = _arrange_columns(stops, height)

    canvas = Canvas(
        "Services",
        Axis(range=(0, width), is_visible=False),
        Axis(range=(height, 0), is_visible=False),
        most_points=None,
    )
    canvas.notes.append("calls, share of errors and median duration")
    if is_crowded:
        canvas.notes.append("point at a small dot to see its figures")
    most = max((each["count"] for each in calls), default=1)
    # Lines share the last pixels before a service, where those with errors must lie on top.
    for call, way in sorted(zip(calls, ways, strict=True), key=lambda each: each[0]["errors"]):
        _add_arrow(canvas, call, way, traffic=call["count"] / most)
        _add_figures(canvas, call, way)
    canvas.add(_service_points(list(services.values())))
    return replace(
        canvas.finish(margins=_MARGINS),
        width=round(width) + _MARGINS.left + _MARGINS.right,
        height=round(height) + _MARGINS.top + _MARGINS.bottom,
    )


def _between_services(pairs: pl.DataFrame) -> pl.DataFrame:
    """Return the pairs of different services, with one name for all kinds of span of a service."""
    names = pl.concat([pairs["service"], pairs["caller"].cast(pl.String)]).drop_nulls().unique()
    bare = names.str.replace("^[^:]*:", "")
    has_kinds = bare.is_duplicated() | names.str.contains("^(client|server):").all()
    merged = dict(zip(names.filter(has_kinds), bare.filter(has_kinds), strict=True))
    count = pl.col("count")
    return (
        pairs.with_columns(pl.col("caller", "service").cast(pl.String).replace(merged))
        .filter(pl.col("caller").ne_missing(pl.col("service")))
        .group_by("caller", "service", maintain_order=True)
        .agg(
            count.sum(),
            (pl.col("errors") * count).sum() / count.sum(),
            pl.col("p50").sort_by(count).last(),  # medians cannot be merged
            pl.col("^utilisation$").max(),
        )
    )


# -- The layout ------------------------------------------------------------------------------------


@dataclass(eq=False)
class _Stop:
    """A service, or the place of a line in a column. Services are in the even columns.

    Attributes:
        name: The text below a service.
        figures: The text above it, or above the line.
        x, y: Its middle.
        reach: The distance from the middle to both edges of its column.
    """

    column: int
    name: str = ""
    figures: str = ""
    x: float = field(default=0, init=False)
    y: float = field(default=0, init=False)
    reach: float = field(default=0, init=False)

    @property
    def lift(self) -> float:
        """The distance from the middle to the lower edge of the figures."""
        return _ARROW_GAP if self.name else _ABOVE_ARROW

    @property
    def above(self) -> float:
        """The room that it needs above its middle."""
        if not self.name and not self.figures:
            return 0
        return self.lift + _text_height(self.figures, _FIGURES_SIZE)

    @property
    def below(self) -> float:
        """The room that it needs below its middle."""
        return _ARROW_GAP + _text_height(self.name, _NAME_SIZE) if self.name else 0

    @property
    def beside(self) -> float:
        """The room that it needs on each side of its middle."""
        widest = max(_text_width(self.name, _NAME_SIZE), _text_width(self.figures, _FIGURES_SIZE))
        for_text = widest / 2 + _BESIDE_TEXT if widest else 0
        return max(for_text, _HEAD_ROOM if self.name else 0)


def _services(calls: list[dict[str, Any]]) -> dict[str, _Stop]:
    """Return the services in their columns, which are in the order of the playback."""
    ends = [*(each["caller"] for each in calls), *(each["service"] for each in calls)]
    names = [name for name in dict.fromkeys(ends) if name is not None]
    arrows = [
        (names.index(each["caller"]), names.index(each["service"]))
        for each in calls
        if each["caller"] is not None
    ]
    busy = {
        each["service"]: [f"{share_text(round(each['utilisation'], 2))} busy"]
        for each in calls
        if each.get("utilisation") is not None
    }
    requests = {each["service"]: each for each in calls if each["caller"] is None}

    services = {}
    for number, layer in layers(range(len(names)), arrows).items():
        name = names[number]
        parts = shortened(name).split(":", 1)
        lines = [line for part in parts for line in _LINE_OF_NAME.findall(part)]
        text = "\n".join([*lines, *busy.get(name, [])]) or " "
        figures = _figures(requests[name]) if name in requests else ""
        services[name] = _Stop(2 * layer, text, figures)
    return services


def _way(call: dict[str, Any], services: dict[str, _Stop], *, is_crowded: bool) -> list[_Stop]:
    """Return the stops from a caller to its callee; the one before the callee has the figures."""
    callee = services[call["service"]]
    if call["caller"] is None:
        return [callee]
    caller = services[call["caller"]]
    step = 1 if callee.column > caller.column else -1
    between = [_Stop(column) for column in range(caller.column + step, callee.column, step)]
    if not is_crowded or call["errors"] > _MANY_ERRORS:
        between[-1].figures = _figures(call)
    return [caller, *between, callee]


def _arrange_rows(stops: list[_Stop], ways: list[list[_Stop]]) -> float:
    """Give each stop a height near that of its neighbours, and return the height of the map."""
    to_the_left: dict[_Stop, list[_Stop]] = {stop: [] for stop in stops}
    neighbours: dict[_Stop, tuple[_Stop, _Stop]] = {}
    for way in ways:
        rightwards = sorted(way, key=lambda stop: stop.column)
        for left, middle, right in zip(
            rightwards[:-2:2], rightwards[1::2], rightwards[2::2], strict=True
        ):
            to_the_left[right].append(left)
            neighbours[middle] = left, right

    columns = _columns(stops)
    for column in columns[::2]:
        _stack({stop: fmean([each.y for each in to_the_left[stop]] or [0]) for stop in column})
    for column in columns[1::2]:
        _stack({stop: fmean(each.y for each in neighbours[stop]) for stop in column})

    top = min((stop.y - stop.above for stop in stops), default=0) - _BETWEEN_STOPS
    for stop in stops:
        stop.y -= top
    return max((stop.y + stop.below for stop in stops), default=0) + _BETWEEN_STOPS


def _stack(wanted: dict[_Stop, float]) -> None:
    """Place the stops of a column as near to their wanted heights as their texts allow."""
    order = sorted(wanted, key=lambda stop: wanted[stop])
    distances = (upper.below + _BETWEEN_STOPS + lower.above for upper, lower in pairwise(order))
    offsets = dict(zip(order, accumulate(distances, initial=0.0), strict=False))

    def shift(block: list[_Stop]) -> float:
        return fmean(wanted[stop] - offsets[stop] for stop in block)

    blocks: list[list[_Stop]] = []  # of stops that touch each other, and move together
    for stop in order:
        blocks.append([stop])
        while len(blocks) > 1 and shift(blocks[-2]) > shift(blocks[-1]):
            blocks[-2:] = [blocks[-2] + blocks[-1]]
    for block in blocks:
        common = shift(block)
        for stop in block:
            stop.y = offsets[stop] + common


def _arrange_columns(stops: list[_Stop], height: float) -> float:
    """Make each column as wide as its widest text, and return the width of the map."""
    columns = _columns(stops)
    reaches = [max((stop.beside for stop in column), default=0) for column in columns]
    spare = _LEAST_WIDTH - 2 * sum(reaches)
    gap = max(_NARROWEST_GAP, height / _STEEPEST, spare / len(columns))
    edge = gap / 2
    for column, reach in zip(columns, reaches, strict=True):
        for stop in column:
            stop.x, stop.reach = edge + reach, reach
        edge += 2 * reach + gap
    return edge - gap / 2


def _columns(stops: list[_Stop]) -> list[list[_Stop]]:
    last = max((stop.column for stop in stops), default=0)
    columns: list[list[_Stop]] = [[] for _ in range(last + 1)]
    for stop in stops:
        columns[stop.column].append(stop)
    return columns


def _text_width(text: str, size: float) -> float:
    return size * max(sum(map(_character_width, line)) for line in text.split("\n"))


def _character_width(character: str) -> float:
    if unicodedata.east_asian_width(character) in {"W", "F"}:
        return 2 * _USUAL_CHARACTER
    is_wide = character.isupper() or character in "mw%@#&" or not character.isascii()
    return 1 if is_wide else _USUAL_CHARACTER


def _text_height(text: str, size: float) -> float:
    return _LINE_HEIGHT * size * len(text.splitlines())


# -- Drawing ---------------------------------------------------------------------------------------


def _figures(call: dict[str, Any]) -> str:
    count, errors = number_text(call["count"]), share_text(call["errors"])
    return f"{count} · {errors}\n{duration_text(call['p50'])}"


def _add_arrow(canvas: Canvas, call: dict[str, Any], way: list[_Stop], traffic: float) -> None:
    """Add the arrow of calls whose number is the share `traffic` of the largest number."""
    if len(way) == 1:
        return
    caller, *between, callee = way
    sign = 1 if callee.x > caller.x else -1
    corners = [(caller.x + sign * _ARROW_GAP, caller.y), (caller.x + sign * caller.reach, caller.y)]
    for stop in between:
        corners += [(stop.x - sign * stop.reach, stop.y), (stop.x + sign * stop.reach, stop.y)]
    corners.append((callee.x - sign * callee.reach, callee.y))
    corners.append((callee.x - sign * (_ARROW_GAP + _HEAD_LENGTH), callee.y))
    positions = [Position(*corner) for corner in dict.fromkeys(corners)]

    errors, width = call["errors"], 1 + 3 * traffic
    colour = RED if errors > _MANY_ERRORS else ORANGE if errors > _SOME_ERRORS else GREEN
    for start, end in pairwise(positions):
        canvas.annotate(Rule(start, end, colour, width=width, dash="solid"))
    tail, tip = Position(callee.x - sign * _HEAD_ROOM, callee.y), Position(callee.x, callee.y)
    head_width = max(width, 2)  # a thinner line has hardly any head
    canvas.annotate(Arrow(tail, tip, colour, width=head_width, gaps=(0, _ARROW_GAP)))


def _add_figures(canvas: Canvas, call: dict[str, Any], way: list[_Stop]) -> None:
    """Add the figures of calls as a text, or else as the tooltip of a dot."""
    stop = way[-2] if len(way) > 1 else way[0]
    if stop.figures:
        colour = RED if call["errors"] > _MANY_ERRORS else BLACK
        at = Position(stop.x, stop.y, up=stop.lift)
        canvas.annotate(Label(stop.figures, at, colour, size=_FIGURES_SIZE, edge="bottom"))
        return
    caller, callee = shortened(call["caller"]), shortened(call["service"])
    texts = [f"{caller} → {callee}\n{_figures(call)}"]
    dot = Marker(size=6)
    canvas.add(Points("", [stop.x], [stop.y], BLACK, marker=dot, texts=texts, shows_values=False))


def _service_points(services: list[_Stop]) -> Points:
    return Points(
        "",
        [each.x for each in services],
        [each.y for each in services],
        marker=Marker(_SERVICE_SIZE),
        labels=[each.name for each in services],
        shows_values=False,
    )
