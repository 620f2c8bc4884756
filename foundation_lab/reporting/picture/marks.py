"""The SVG of traces and texts. Pixels are known only when all traces have widened their axes."""

from __future__ import annotations

import re
from html import unescape
from typing import TYPE_CHECKING, Any, Final

import numpy as np
from plotly.colors import sample_colorscale

from foundation_lab.reporting.palette import BLACK
from foundation_lab.reporting.units import number_text
from foundation_lab.reporting.views.drawing import DASHES, safe

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.reporting.picture.axes import Axis
    from foundation_lab.reporting.views.drawing import Numbers, Row

_SHADES: Final = 16
_SYMBOLS: Final = {
    "diamond": "M-5 0L0 5 5 0 0-5z",
    "square": "M-4-4h8v8h-8z",
    "triangle-down": "M-5-4H5L0 5z",
    "triangle-left": "M4-5V5L-5 0z",
    "triangle-right": "M-4-5V5L5 0z",
    "triangle-up": "M-5 4H5L0-5z",
    "x": "M-5-3l2-2 8 8-2 2zM5-3l-2-2-8 8 2 2z",
}
"""Markers of size 10."""


class Marks:
    """A trace as numbers on its axes; `earlier` has the traces before it on the same axes."""

    def __init__(self, trace: Row, x: Axis, y: Axis, earlier: list[Marks], colour: str) -> None:
        self.trace, self.x, self.y, self._earlier = trace, x, y, earlier
        styles = trace.get("marker", {}) | trace.get("line", {})
        self.colour = styles.get("color", colour)
        self.xs, self.ys = np.empty((2, 0))

    def cover(self, xs: Numbers, ys: Numbers) -> None:
        """Keep these numbers, and include them in the ranges of the axes."""
        self.xs, self.ys = xs, ys
        self.x.covered.append(xs.ravel())
        self.y.covered.append(ys.ravel())

    def place_points(self) -> None:
        """Place a scatter trace: a row each for values, and lower and upper ends of error bars."""
        rows = []
        for axis, name in ((self.x, "x"), (self.y, "y")):
            values, errors = axis.numbers(self.trace[name]), self.trace.get(f"error_{name}", {})
            above = errors.get("array", 0)
            below, above = (np.array(n, float) for n in (errors.get("arrayminus", above), above))
            rows.append(np.stack([values, values - below, values + above]))
        self.cover(*rows)

    def place_bars(self, mode: str, count: int) -> None:
        """Place one of `count` traces of bars: a row each for their two edges."""
        trace, turn = self.trace, -1 if self.trace.get("orientation") == "h" else 1
        (across, along), (where, length) = (
            (self.x, self.y)[::turn],
            (trace["x"], trace["y"])[::turn],
        )
        middles, lengths = across.numbers(where), np.array(length, dtype=float)
        gaps = np.diff(np.unique(middles))
        width = np.array(trace.get("width", 0.8 * (gaps.min() if len(gaps) else 1)))
        bars = [each for each in self._earlier if each.trace["type"] == "bar"]
        starts = along.numbers(trace["base"]) if "base" in trace else np.zeros(len(lengths))
        if mode == "group":
            width = width / count
            middles = middles + width * (len(bars) - (count - 1) / 2)
        elif mode == "stack" and "base" not in trace:
            tops: dict[Any, float] = {}
            for each in bars:
                ends = (each.ys, each.xs)[turn < 0][1]
                tops |= dict(zip(each.trace["x" if turn > 0 else "y"], ends, strict=True))
            starts = np.array([tops.get(each, 0) for each in where], dtype=float)
        sides = np.stack([middles - width / 2, middles + width / 2])
        self.cover(*(sides, np.stack([starts, starts + lengths]))[::turn])

    def place_cells(self) -> None:
        """Place a heat map: the edges of its columns and rows."""
        rows, columns = np.shape(self.trace["z"])
        xs, ys = self.x.numbers(self.trace["x"]), self.y.numbers(self.trace["y"])
        self.cover(_edges(xs, columns), _edges(ys, rows))

    def svg(self) -> str:
        """Return the shapes of the trace."""
        draw = {"scatter": self._points, "bar": self._bars, "heatmap": self._cells}
        return "".join(draw[self.trace["type"]](self.x.pixels(self.xs), self.y.pixels(self.ys)))

    def keys(self) -> list[tuple[str, str]]:
        """Return its entries in the legend: shapes around the origin, and names."""
        trace = self.trace
        if trace["type"] == "heatmap":
            levels = zip(
                self._shades()[:: _SHADES // 2], np.linspace(*self._limits(), 3), strict=True
            )
            return [(swatch(shade), number_text(level)) for shade, level in levels]
        if trace["type"] == "bar" or trace.get("fill"):
            shape = swatch(trace.get("fillcolor", self.colour))
        elif "lines" in trace.get("mode", "lines"):
            shape = stroke("M-10 0h20", {"color": self.colour} | trace.get("line", {}))
        else:
            shape = self._marker(0, 0, 0)
        return [(shape, trace["name"])] if trace.get("name") else []

    def _points(self, xs: Numbers, ys: Numbers) -> Iterator[str]:
        trace, mode = self.trace, self.trace.get("mode", "lines")
        line = {"color": self.colour} | trace.get("line", {})
        if trace.get("fill"):
            back = xs[0, [-1, 0]], self.y.pixels([0, 0])
            if trace["fill"] == "tonexty":
                other = self._earlier[-1]
                back = self.x.pixels(other.xs[0, ::-1]), self.y.pixels(other.ys[0, ::-1])
            outline = np.array([np.append(xs[0], back[0]), np.append(ys[0], back[1])])
            known = np.isfinite(outline).all(axis=0)
            path = _path(outline[0, known], outline[1, known], line)
            paint = f'fill="{safe(trace.get("fillcolor", self.colour))}"'
            yield f'<path d="{path}" {paint} opacity="{1 if "fillcolor" in trace else 0.5}"/>'
        if "lines" in mode:
            yield stroke(_path(xs[0], ys[0], line), line)
        for n in np.flatnonzero(np.isfinite(xs[0] + ys[0])).tolist() if mode != "lines" else ():
            if "error_x" in trace or "error_y" in trace:
                yield stroke(_path(xs[1:, n], ys[1:, n], {}), {"color": self.colour})
            if "markers" in mode:
                yield self._marker(n, xs[0, n], ys[0, n])
            if "text" in mode:
                yield text(trace["text"][n], xs[0, n], ys[0, n] + 12, "center", "top")

    def _marker(self, n: int, x: float, y: float) -> str:
        options = {"symbol": "circle", "size": 6, "color": self.colour} | self.trace.get(
            "marker", {}
        )
        symbol, size, colour = (_nth(options[key], n) for key in ("symbol", "size", "color"))
        path = _SYMBOLS.get(symbol.removesuffix("-open"), "M-5 0a5 5 0 1 0 0-.01z")
        paint = 'fill="none" stroke-width="2" stroke' if symbol.endswith("-open") else "fill"
        place = f"translate({x:.1f} {y:.1f})scale({size / 10:g})"
        return f'<path d="{path}" transform="{place}" {paint}="{safe(colour)}"/>' if size else ""

    def _bars(self, xs: Numbers, ys: Numbers) -> Iterator[str]:
        known = np.flatnonzero(np.isfinite(xs + ys).all(axis=0))
        path = "".join(box(xs[:, n], ys[:, n]) for n in known)
        rim = self.trace.get("marker", {}).get("line", {}).get("width", 0)
        colour = safe(self.colour)
        yield f'<path d="{path}" fill="{colour}" stroke="{colour}" stroke-width="{rim:g}"/>'
        for n in known if self.trace.get("textposition") == "outside" else ():
            yield text(self.trace["text"][n], xs[1, n] + 4, ys[:, n].mean(), "left", size=11)

    def _cells(self, xs: Numbers, ys: Numbers) -> Iterator[str]:
        (low, high), values = self._limits(), np.array(self.trace["z"], dtype=float)
        levels = (_SHADES * (values - low) / (high - low or 1)).round()
        for level, shade in enumerate(self._shades()):
            cells = np.argwhere(levels == level)
            path = "".join(box(xs[n : n + 2], ys[m : m + 2]) for m, n in cells)
            yield f'<path d="{path}" fill="{shade}"/>'
        for (m, n), each in np.ndenumerate(self.trace["text"]) if "text" in self.trace else ():
            yield text(each, xs[n : n + 2].mean(), ys[m : m + 2].mean(), bgcolor="#fffc")

    def _limits(self) -> tuple[float, float]:
        values = np.array(self.trace["z"], dtype=float)
        known = values[np.isfinite(values)]
        return self.trace.get("zmin", known.min(initial=0)), self.trace.get(
            "zmax", known.max(initial=0)
        )

    def _shades(self) -> list[str]:
        return list(sample_colorscale(self.trace["colorscale"], _SHADES + 1))


def lines_of(markup: object) -> list[str]:
    """Return the lines of a text that plotly reads as HTML."""
    return [unescape(re.sub("<[^>]*>", "", each)) for each in str(markup).split("<br>")]


def width_of(markup: object, size: float = 12) -> float:
    """Return the width of a text in a wide font."""
    return 0.6 * size * max(map(len, lines_of(markup)))


def text(
    markup: object, x: float, y: float, side: str = "center", edge: str = "middle", **style: Any
) -> str:
    """Return a text with this side and edge at a point; `style` has size, color and bgcolor."""
    lines, size = lines_of(markup), style.get("size", 12)
    if not any(lines):
        return ""
    width, height = width_of(markup, size) + 4, 1.25 * size * len(lines)
    anchor, before = {"left": ("start", 0), "right": ("end", 1)}.get(side, ("middle", 0.5))
    left, top = x - before * width, y - height * {"top": 0, "bottom": 1}.get(edge, 0.5)
    behind = ""
    if style.get("bgcolor"):
        paint = f'fill="{safe(style["bgcolor"])}" stroke="{safe(style.get("bordercolor", "none"))}"'
        behind = f'<path d="{box((left, left + width), (top, top + height))}" {paint}/>'
    return behind + "".join(
        f'<text x="{x:.1f}" y="{top + size * (1.25 * n + 0.95):.1f}" text-anchor="{anchor}" '
        f'font-size="{size:g}" fill="{safe(style.get("color", BLACK))}">{safe(each)}</text>'
        for n, each in enumerate(lines)
    )


def stroke(path: str, line: Row) -> str:
    """Return a path in the style of one of plotly's lines."""
    return (
        f'<path d="{path}" fill="none" stroke="{safe(line.get("color", BLACK))}" '
        f'stroke-width="{line.get("width", 2):g}" '
        f'stroke-dasharray="{DASHES.get(line.get("dash", ""), "none")}"/>'
    )


def box(xs: Any, ys: Any) -> str:
    """Return the path of a rectangle."""
    return f"M{xs[0]:.1f} {ys[0]:.1f}H{xs[1]:.1f}V{ys[1]:.1f}H{xs[0]:.1f}z"


def swatch(colour: str) -> str:
    """Return the key of an area in a legend."""
    return f'<path d="M-6-6h12v12H-6z" fill="{safe(colour)}"/>'


def _path(xs: Numbers, ys: Numbers, line: Row) -> str:
    step = "H{:.1f}V{:.1f}" if line.get("shape") == "hv" else "L{:.1f} {:.1f}"
    known = np.isfinite(xs + ys)
    joined = np.append(False, known[:-1])[known]
    points = zip(xs[known].tolist(), ys[known].tolist(), joined, strict=True)
    return "".join((step if is_on else "M{:.1f} {:.1f}").format(x, y) for x, y, is_on in points)


def _edges(numbers: Numbers, cells: int) -> Numbers:
    if len(numbers) > cells:
        return numbers
    half = np.diff(numbers).min() / 2 if cells > 1 else 0.5
    return np.append(numbers - half, numbers[-1] + half)


def _nth(values: Any, n: int) -> Any:
    return values[n] if np.ndim(values) else values
