"""Everything that a chart can show: marks for its data, and guides that explain the data.

Both sets are closed. Each back end matches on all of their classes, so mypy reports a back end that
lacks one. Texts are plain: a back end escapes them, and breaks them at each newline.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Any, Literal, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.charts.palette import BLACK, BLUE

Value: TypeAlias = float | str | np.datetime64
"""A position on an axis: a number, the name of a category, or a date."""

Values: TypeAlias = Sequence[Any] | np.ndarray[Any, Any]
"""Positions on an axis. NaN and None are gaps."""

Dash: TypeAlias = Literal["solid", "dash", "dot", "dashdot"]
Side: TypeAlias = Literal["left", "center", "right"]
Edge: TypeAlias = Literal["top", "middle", "bottom"]
Symbol: TypeAlias = Literal[
    "circle",
    "circle-open",
    "diamond",
    "square",
    "triangle-down",
    "triangle-left",
    "triangle-right",
    "triangle-up",
    "triangle-up-open",
    "x",
]


class Marker(NamedTuple):
    """The size in pixels and the symbol of all points, or of each one."""

    size: float | Sequence[float] = 6
    symbol: Symbol | Sequence[Symbol] = "circle"


class Intervals(NamedTuple):
    """The lower and the upper end of an interval around each point."""

    low: Values
    high: Values


class PointRequest(NamedTuple):
    """The request behind a point: its id, and code that draws it, or its whole journey."""

    id: str
    code: str
    is_journey: bool = False


# -- Marks -----------------------------------------------------------------------------------------


@dataclass(frozen=True, eq=False)
class _Mark:
    """The fields of all marks.

    Attributes:
        name: The name in the legend and in tooltips. A mark without a name is not in the legend.
        panel: The panel; 0 is at the top.
        in_legend: Whether the mark has an entry in the legend.
        group: Marks of one group are hidden together by a click in the legend; by default, those
            with the same name.
        texts: A text for the tooltip of each point or bar.
        requests: The `PointRequest` or None behind each point or bar; for a heat map, a list for
            each row. A click opens its waterfall in a report, and pins its code in a notebook.
        shows_values: Whether tooltips show the values, too.
        unit: The unit of the vertical values in tooltips.
    """

    name: str
    _: KW_ONLY
    panel: int = 0
    in_legend: bool = True
    group: str = ""
    texts: Sequence[str] = ()
    requests: Sequence[Any] = ()
    shows_values: bool = True
    unit: str = ""


@dataclass(frozen=True, eq=False)
class Series(_Mark):
    """The fields of lines and points."""

    x: Values
    y: Values
    colour: str = BLUE
    _: KW_ONLY
    x_intervals: Intervals | None = None
    y_intervals: Intervals | None = None


@dataclass(frozen=True, eq=False, kw_only=True)
class Line(Series):
    """Straight lines between points. `is_filled` shades the area down to 0, with an `opacity`.

    A hatched area means waiting.
    """

    width: float = 1.5
    dash: Dash = "solid"
    is_filled: bool = False
    opacity: float = 0.45
    is_hatched: bool = False
    marker: Marker | None = None


@dataclass(frozen=True, eq=False)
class Steps(Line):
    """A line on which each value lasts until the next point."""


@dataclass(frozen=True, eq=False, kw_only=True)
class Points(Series):
    """A marker at each point; `labels` are written below the markers."""

    marker: Marker = Marker()  # noqa: RUF009  (immutable)
    labels: Sequence[str] = ()


@dataclass(frozen=True, eq=False)
class Bars(_Mark):
    """Bars that stand on the horizontal axis, or lie in rows.

    On an axis of dates, lengths and widths are milliseconds.

    Attributes:
        places: The middle of each bar.
        lengths: The length of each bar.
        starts: Where each bar begins; by default at 0, or on the bar below it in a stack.
        width: The width of all bars or of each one; by default most of the room between two places.
        rim: The width of the outline in pixels, which keeps short bars visible.
        is_hatched: Whether they are hatched, which means waiting.
        labels: Written behind the bars, or within them if they have `starts`.
    """

    places: Values
    lengths: Values
    colour: str = BLUE
    _: KW_ONLY
    is_horizontal: bool = False
    starts: Values | None = None
    width: float | Values | None = None
    rim: float = 0
    is_hatched: bool = False
    labels: Sequence[str] = ()


@dataclass(frozen=True, eq=False)
class Band(_Mark):
    """The area between two lines."""

    x: Values
    low: Values
    high: Values
    colour: str


@dataclass(frozen=True, eq=False)
class Heat(_Mark):
    """A grid of cells whose colours show their values.

    Attributes:
        x: The middles of the columns, or their edges, of which there is one more.
        y: Likewise for the rows.
        cells: ``cells[row][column]`` is the value at ``y[row]`` and ``x[column]``.
        colours: Shares of the way from the lowest to the highest value, with their colours.
            Translucent colours suit both themes.
        lowest: The value of the first colour; by default the lowest one.
        highest: The value of the last colour; by default the highest one.
    """

    x: Values
    y: Values
    cells: Values
    colours: Sequence[tuple[float, str]]
    _: KW_ONLY
    lowest: float | None = None
    highest: float | None = None


Mark: TypeAlias = Line | Steps | Points | Bars | Band | Heat


# -- Guides ----------------------------------------------------------------------------------------


@dataclass(frozen=True)
class Share:
    """A position as a share of the width or height, from the left or from the bottom."""

    value: float


class Position(NamedTuple):
    """A point, which is moved `right` and `up` by some pixels."""

    x: Value | Share
    y: Value | Share
    right: float = 0
    up: float = 0


@dataclass(frozen=True, kw_only=True)
class _Guide:
    """A guide lies in a `panel`. With None, it lies over all of them, on the axes of the first."""

    panel: int | None = 0


@dataclass(frozen=True)
class Box(_Guide):
    """A rectangle behind the marks. If it has a `name`, it is in the legend."""

    start: Position
    end: Position
    colour: str
    _: KW_ONLY
    outline: str | None = None
    opacity: float = 1
    name: str = ""


@dataclass(frozen=True)
class Rule(_Guide):
    """A straight line, such as a threshold."""

    start: Position
    end: Position
    colour: str
    _: KW_ONLY
    width: float = 1
    dash: Dash = "dash"


@dataclass(frozen=True)
class Label(_Guide):
    """A text that has one `side` and one `edge` at a position. Only plotly shows its `tooltip`.

    Its part `bold` is set in bold type. With `room`, a narrow page moves it so far that it stays
    within its panel, and wraps it at that share of the panel's width.
    """

    text: str
    at: Position
    colour: str = BLACK
    _: KW_ONLY
    size: float = 12
    side: Side = "center"
    edge: Edge = "middle"
    background: str | None = None
    outline: str | None = None
    tooltip: str = ""
    bold: str = ""
    room: float = 0


@dataclass(frozen=True)
class Arrow(_Guide):
    """A line from `start` to `end` that leaves `gaps` of some pixels at the two ends."""

    start: Position
    end: Position
    colour: str
    _: KW_ONLY
    width: float = 1
    gaps: tuple[float, float] = (0, 0)


Guide: TypeAlias = Box | Rule | Label | Arrow


def period(
    start: Value, end: Value, colour: str, *, outline: str | None = None, panel: int | None = 0
) -> Box:
    """Return a box of full height between two positions on the horizontal axis."""
    corners = Position(start, Share(0)), Position(end, Share(1))
    return Box(*corners, colour, outline=outline, panel=panel)


def vertical_rule(x: Value, colour: str, *, panel: int = 0) -> Rule:
    """Return a dashed line from the bottom of a panel to its top."""
    return Rule(Position(x, Share(0)), Position(x, Share(1)), colour, panel=panel)
