"""The layout of a picture: title, panels with their axes, shapes, annotations and legend."""

from __future__ import annotations

import math
from itertools import cycle
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.reporting.palette import BLACK, SERIES_COLOURS
from foundation_lab.reporting.picture.axes import Axis
from foundation_lab.reporting.picture.marks import Marks, box, stroke, swatch, text, width_of
from foundation_lab.reporting.views.drawing import safe
from foundation_lab.reporting.views.view import PICTURE_WIDTH

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.reporting.views.drawing import Row

TYPES: Final = {"scatter", "bar", "heatmap"}
"""The types of traces that can be drawn."""

_GRID: Final = {"color": "#e5ebf1", "width": 1}


class Picture:
    """The picture of traces and a layout in the format of plotly.js."""

    def __init__(self, traces: list[Row], layout: Row) -> None:
        self._layout = layout
        self._axes: dict[str, Axis] = {}
        self._panels: dict[tuple[str, str], list[Marks]] = {}
        self._marks: list[Marks] = []
        pairs = [(each.get("xaxis", "x"), each.get("yaxis", "y")) for each in traces]
        for name in dict.fromkeys(name for pair in [*pairs, ("x", "y")] for name in pair):
            own = [each for each, pair in zip(traces, pairs, strict=True) if name in pair]
            options = layout.get(f"{name[0]}axis{name[1:]}", {})
            self._axes[name] = Axis(options, [each[name[0]] for each in own])
        for axis in self._axes.values():
            axis.covered = self._axes.get(axis.options.get("matches", ""), axis).covered
        for trace, pair, colour in zip(traces, pairs, cycle(SERIES_COLOURS)):
            panel = self._panels.setdefault(pair, [])
            marks = Marks(trace, self._axes[pair[0]], self._axes[pair[1]], panel[:], colour)
            if trace["type"] == "bar":
                count = sum(
                    t["type"] == "bar" and p == pair for t, p in zip(traces, pairs, strict=True)
                )
                marks.place_bars(layout.get("barmode", "group"), count)
            elif trace["type"] == "heatmap":
                marks.place_cells()
            else:
                marks.place_points()
            panel.append(marks)
            self._marks.append(marks)
        for shape in layout.get("shapes", ()):
            for side in "xy":
                if axis_of_shape := self._axes.get(shape.get(f"{side}ref", side)):
                    ends = shape[f"{side}0"], shape[f"{side}1"]
                    axis_of_shape.covered.append(axis_of_shape.numbers(ends))
        self._width = layout.get("width", PICTURE_WIDTH)
        self._paper = self._place_axes()

    def svg(self) -> str:
        """Return the picture."""
        title, left = self._layout.get("title", {}), self._paper["x"][0]
        legend, height = self._legend(self._paper["y"][0] + 62)
        parts = [
            f'<path d="{box((0, self._width), (0, height))}" fill="#fff"/>',
            text(title.get("text", ""), min(left, 60), 24, "left", size=18),
            text(title.get("subtitle", {}).get("text", ""), min(left, 60), 46, "left"),
            *(each for x, y in self._panels for each in self._grid(self._axes[x], self._axes[y])),
            *map(self._shape, self._layout.get("shapes", ())),
            *map(self._panel, self._panels.values()),
            *map(self._annotation, self._layout.get("annotations", ())),
            legend,
        ]
        return (
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{self._width}" height="{height:.0f}" '
            f'viewBox="0 0 {self._width} {height:.0f}" stroke-linejoin="round" '
            f'font-family="system-ui, sans-serif">{"".join(parts)}</svg>'
        )

    def _place_axes(self) -> dict[str, tuple[float, float]]:
        """Give the axes their pixels, and return those of the area of all panels."""
        margin = {"l": 60, "r": 24, "t": 80, "b": 60} | self._layout.get("margin", {})
        widths = [
            width_of(label) + (36 if axis.options.get("title") else 14)
            for name, axis in self._axes.items()
            for label in (axis.ticks(6).values() if name[0] == "y" else ())
        ]
        paper = {
            "x": (max([margin["l"], *widths]), self._width - margin["r"] - 10),
            "y": (self._layout.get("height", 450) - margin["b"], margin["t"]),
        }
        for name, axis in self._axes.items():
            owner = self._axes.get(axis.options.get("overlaying", ""), axis)
            first, last = owner.options.get("domain", (0, 1))
            axis.ends = _between(paper[name[0]], first), _between(paper[name[0]], last)
        return paper

    def _grid(self, x: Axis, y: Axis) -> Iterator[str]:
        if "overlaying" in y.options:
            return
        (left, right), (bottom, top) = x.ends, y.ends
        ticks = x.ticks(8)
        room = int((right - left) / len(ticks) / 7.2) if ticks else 0
        for at, label in zip(x.pixels(list(ticks)), ticks.values(), strict=True):
            grid = _GRID | {"color": x.options.get("gridcolor", _GRID["color"])}
            yield stroke(f"M{at:.1f} {top:.1f}V{bottom:.1f}", grid)
            if x.options.get("showticklabels", True):
                yield text(
                    label if len(label) <= room else f"{label[: room - 1]}…", at, bottom + 12
                )
        ticks = y.ticks(6)
        for at, label in zip(y.pixels(list(ticks)), ticks.values(), strict=True):
            if y.options.get("showgrid", True):
                yield stroke(f"M{left:.1f} {at:.1f}H{right:.1f}", _GRID)
            yield text(label, left - 6, at, "right")
        yield text(x.options.get("title", {}).get("text", ""), (left + right) / 2, bottom + 36)
        title = text(y.options.get("title", {}).get("text", ""), 0, 0)
        yield f'<g transform="translate(14 {(top + bottom) / 2:.1f})rotate(-90)">{title}</g>'

    def _panel(self, marks: list[Marks]) -> str:
        """Return the traces of a panel, cut off just outside its axes."""
        (left, right), (bottom, top) = marks[0].x.ends, marks[0].y.ends
        x, y, width, height = (
            f"{each:.0f}" for each in (left - 6, top - 6, right - left + 12, bottom - top + 12)
        )
        return (
            f'<svg x="{x}" y="{y}" width="{width}" height="{height}" '
            f'viewBox="{x} {y} {width} {height}">{"".join(each.svg() for each in marks)}</svg>'
        )

    def _pixel(self, reference: str, value: Any, side: str) -> float:
        name, _, is_share = reference.partition(" ")
        if name not in self._axes:
            return _between(self._paper[side], value)
        axis = self._axes[name]
        return _between(axis.ends, value) if is_share else axis.pixels(axis.numbers([value])).item()

    def _shape(self, shape: Row) -> str:
        xs, ys = (
            [self._pixel(shape.get(f"{side}ref", side), shape[side + end], side) for end in "01"]
            for side in "xy"
        )
        line = shape.get("line", {})
        if shape["type"] == "line":
            return stroke(f"M{xs[0]:.1f} {ys[0]:.1f}L{xs[1]:.1f} {ys[1]:.1f}", line)
        colour = safe(shape.get("fillcolor", "none"))
        return (
            f'<path d="{box(xs, ys)}" fill="{colour}" stroke="{safe(line.get("color", colour))}" '
            f'opacity="{shape.get("opacity", 1):g}"/>'
        )

    def _annotation(self, note: Row) -> str:
        x, y = (self._pixel(note.get(f"{side}ref", side), note[side], side) for side in "xy")
        x, y, arrow = x + note.get("xshift", 0), y - note.get("yshift", 0), ""
        if note.get("showarrow", True):
            tip = x, y
            x, y = (
                self._pixel(note[f"a{side}ref"], note[f"a{side}"], side)
                if f"a{side}ref" in note
                else at + note.get(f"a{side}", -20)
                for side, at in zip("xy", tip, strict=True)
            )
            arrow = _arrow((x, y), tip, note)
        side, edge = note.get("xanchor", "center"), note.get("yanchor", "middle")
        paint = {key: note[key] for key in ("bgcolor", "bordercolor") if key in note}
        return arrow + text(note.get("text", ""), x, y, side, edge, **note.get("font", {}), **paint)

    def _legend(self, y: float) -> tuple[str, float]:
        """Return the legend, which begins at a height, and the height of the whole picture."""
        shown = [each for each in self._marks if each.trace.get("showlegend", True)]
        keys = [key for each in shown if each.trace.get("showscale", True) for key in each.keys()]  # noqa: SIM118
        shapes = (each for each in self._layout.get("shapes", ()) if each.get("showlegend"))
        keys += [(swatch(each["fillcolor"]), each["name"]) for each in shapes]
        if not keys or not self._layout.get("showlegend", True):
            return "", y - 10
        x, drawn = 20.0, ""
        for shape, name in keys:
            if x + width_of(name) + 30 > self._width:
                x, y = 20, y + 20
            drawn += f'<g transform="translate({x + 10:.0f} {y:.0f})">{shape}</g>'
            drawn += text(name, x + 26, y, "left")
            x += width_of(name) + 42
        return drawn, y + 18


def _between(ends: tuple[float, float], share: float) -> float:
    return ends[0] + share * (ends[1] - ends[0])


def _arrow(tail: tuple[float, float], tip: tuple[float, float], note: Row) -> str:
    angle = math.degrees(math.atan2(tip[1] - tail[1], tip[0] - tail[0]))
    start, end = note.get("startstandoff", 0), math.dist(tail, tip) - note.get("standoff", 0)
    line = {"color": note.get("arrowcolor", BLACK), "width": note.get("arrowwidth", 1)}
    head = f"M{end - 7:.1f}-4l7 4-7 4" if note.get("arrowhead") else ""
    place = f"translate({tail[0]:.1f} {tail[1]:.1f})rotate({angle:.1f})"
    return f'<g transform="{place}">{stroke(f"M{start:g} 0H{end:.1f}{head}", line)}</g>'
