"""The data of `lines` and `timeline`: panels of curves, with their limits and shaded spans."""

from __future__ import annotations

from dataclasses import KW_ONLY, dataclass
from typing import TYPE_CHECKING, Literal, NamedTuple

from foundation_lab.charts.palette import BLACK, GREY

if TYPE_CHECKING:
    from collections.abc import Sequence

    import polars as pl

    from foundation_lab.charts.drawing.marks import Dash, PointRequest, Symbol
    from foundation_lab.charts.shapes.scale import Data
    from foundation_lab.recording.in_code import Code


@dataclass(frozen=True, eq=False)
class Curve:
    """Values over time or over a parameter.

    Attributes:
        name: Its label. A curve without one is named after its panel, and only in tooltips.
        x: Ascending seconds since the start, a column of dates, or values of the parameter.
        y: The values, in the unit of the panel.
        kind: A ``line`` joins the values, ``steps`` hold each one, ``points`` are single
            observations, and ``bars`` are stacked. ``flags`` mark events. A `timeline` puts
            them at the top of the panel, so there they need no values.
        ends: If the values are those of windows that start at `x`, the end of each. Steps and bars
            then span their windows, and a line passes through the middles.
        interval: The lower and upper ends: a band over time, and error bars over a parameter.
        fitted: A trend or baseline, drawn as a dashed line.
        group: Curves of one group share a colour, and are hidden together. Defaults to `name`.
        colour: A colour with a meaning, such as that of an outcome. Defaults to the next free one.
        dash: Tells the curves of a group apart.
        width: The width of a line in pixels, if it must stand out.
        is_filled: Whether the area below a line is shaded.
        opacity: That of the shading.
        is_hatched: Whether the shading is hatched, which means waiting.
        note: The words after its name, if they are not its peak.
        is_lower_bound: Whether unfinished work may raise its values, and so its peak.
        is_minor: Whether it is one of many thin lines, which share the label "18 others".
        texts: A remark for the tooltip of each value.
        requests: The request behind each value, if there is one.
        work: The rows behind the values, in place of `requests`.
        run: The recording that has this `work`, in the code that draws a request.
        symbol: That of flags.
    """

    name: str
    x: Data
    y: Data
    _: KW_ONLY
    kind: Literal["line", "steps", "points", "bars", "flags"] = "line"
    ends: Data | None = None
    interval: tuple[Data, Data] | None = None
    fitted: Data | None = None
    group: str = ""
    colour: str = ""
    dash: Dash = "solid"
    width: float | None = None
    is_filled: bool = False
    opacity: float = 0.45
    is_hatched: bool = False
    note: str | None = None
    is_lower_bound: bool = False
    is_minor: bool = False
    texts: Sequence[str] = ()
    requests: Sequence[PointRequest | None] = ()
    work: pl.DataFrame | None = None
    run: Code | None = None
    symbol: Symbol = "triangle-up"


class LimitLine(NamedTuple):
    """A dashed line at a value, with a label. It crosses the whole panel unless it has a period."""

    value: float
    text: str = ""
    period: tuple[float, float] | None = None
    colour: str = BLACK


class Shading(NamedTuple):
    """A shaded period, in seconds since the start. It is in the legend if it has a name.

    A span with a `group` takes the colour of those curves. One without a length is a dashed line.
    """

    start: float
    end: float
    name: str = ""
    colour: str = GREY
    group: str = ""


@dataclass(frozen=True, eq=False)
class Panel:
    """Curves that share a vertical axis.

    Attributes:
        heading: The text above the panel.
        unit: The unit of all its values.
        quantity: What the vertical axis shows, such as ``latency``.
        floor: The axis reaches at least this value, which keeps an idle resource flat.
        like: A value that chooses the displayed unit, so that several panels can share one.
        from_zero: Whether the axis includes 0.
        height: In a `timeline`, its pixels.
        remark: In a `timeline`, the words after its heading.
    """

    heading: str
    unit: str
    curves: Sequence[Curve]
    _: KW_ONLY
    quantity: str = ""
    limits: Sequence[LimitLine] = ()
    spans: Sequence[Shading] = ()
    floor: float = 0
    like: float = 0
    from_zero: bool = True
    is_log: bool = False
    height: int = 88
    remark: str = ""


class Parameter(NamedTuple):
    """A horizontal axis of numbers or names. By default, its values decide if it is logarithmic."""

    name: str
    unit: str = ""
    is_log: bool | None = None
