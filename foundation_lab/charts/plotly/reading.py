"""A figure in the format of plotly.js as a chart, for the picture of a figure that was edited.

Data that the marks cannot express is refused, so that a picture never shows other data than its
figure. Styles that a chart does not have, such as fonts, are ignored.
"""

from __future__ import annotations

import re
from base64 import b64decode
from dataclasses import replace
from datetime import date
from html import unescape
from itertools import cycle
from typing import TYPE_CHECKING, Any, Final, get_args

import numpy as np

from foundation_lab.charts.drawing.chart import USUAL_MARGINS, Axis, Chart, Margins, Panel
from foundation_lab.charts.drawing.marks import (
    Arrow,
    Band,
    Bars,
    Box,
    Dash,
    Heat,
    Intervals,
    Label,
    Line,
    Marker,
    Points,
    Position,
    Rule,
    Share,
    Steps,
)
from foundation_lab.charts.palette import BLACK, BLUE, GRID, SERIES_COLOURS, translucent

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.charts.drawing.chart import ScaleName
    from foundation_lab.charts.drawing.marks import Guide, Mark, Values
    from foundation_lab.charts.plotly.writing import Attributes

# The defaults of plotly.js.
_HEIGHT: Final = 450
_LINE_WIDTH: Final = 2
_ARROW_START: Final = {"x": -10, "y": -30}

_HEAT_COLOURS: Final = ((0, translucent(BLUE, 0)), (1, BLUE))
_DATE: Final = re.compile(r"\d{4}-\d\d-\d\d")


def from_plotly(traces: Sequence[Attributes], layout: Attributes) -> Chart:
    """Return the chart that shows the same as a figure.

    Raises:
        ValueError: The figure has something that no mark or guide can show.
    """
    for trace in traces:
        _require_drawable(trace)
    shown = [
        _with_positions(_decoded(each)) for each in traces if each.get("visible", True) is True
    ]
    reader = _Reader(shown, layout)
    title, margin = layout.get("title", {}), layout.get("margin", {})
    usual_margins = zip("lrtb", USUAL_MARGINS, strict=True)
    arrangement = layout.get("barmode", "group")
    return Chart(
        title=_text(title.get("text")),
        notes=[_text(title.get("subtitle", {}).get("text"))],
        panels=reader.panels,
        marks=list(reader.marks()),
        guides=list(reader.guides()),
        bars="stack" if arrangement == "relative" else arrangement,
        height=layout.get("height", _HEIGHT),
        width=layout.get("width"),
        margins=Margins(*(margin.get(side, usual) for side, usual in usual_margins)),
    )


class _Reader:
    """Finds the panels of a figure: each pair of a horizontal and a vertical axis is one."""

    def __init__(self, traces: Sequence[Attributes], layout: Attributes) -> None:
        self._traces = traces
        self._layout = layout
        self._has_legend = layout.get("showlegend", True)
        declared = [
            (options["anchor"], key.replace("axis", ""))
            for key, options in layout.items()
            if key.startswith("yaxis") and options.get("anchor", "").startswith("x")
        ]
        self._pairs = list(dict.fromkeys([("x", "y"), *declared, *map(_pair, traces)]))
        self.panels = [self._panel(number) for number in range(len(self._pairs))]

    def marks(self) -> Iterator[Mark]:
        previous: dict[int, Attributes] = {}  # the last scatter trace of each panel
        for trace, colour in zip(self._traces, cycle(SERIES_COLOURS)):
            number = self._pairs.index(_pair(trace))
            panel = self.panels[number]
            x, y = _values(trace["x"], panel.x), _values(trace["y"], panel.y)
            name = _text(trace.get("name"))
            is_listed = self._has_legend and bool(name) and trace.get("showlegend", True)
            mark: Mark
            if trace["type"] == "heatmap":
                mark, is_listed = _heat(trace, x, y), trace.get("showscale", True)
            elif trace["type"] == "bar":
                mark = _bars(trace, x, y, _colour(trace, colour))
            else:
                mark = _series(trace, x, y, _colour(trace, colour))
                if trace.get("fill") == "tonexty":
                    band = _band(trace, previous.get(number), mark)
                    yield replace(band, name=name, panel=number, in_legend=is_listed)
                    is_listed = False
                previous[number] = trace
            yield replace(mark, name=name, panel=number, in_legend=is_listed, **_tooltips(trace))

    def guides(self) -> Iterator[Guide]:
        for shape in self._layout.get("shapes", ()):
            if shape.get("visible", True) is True:
                yield self._shape(shape)
        for annotation in self._layout.get("annotations", ()):
            if annotation.get("visible", True):
                yield from self._annotation(annotation)

    def _options(self, axis: str) -> Attributes:
        return dict(self._layout.get(f"{axis[0]}axis{axis[1:]}", {}))

    def _panel(self, number: int) -> Panel:
        x_name, y_name = self._pairs[number]
        x, y = self._options(x_name), self._options(y_name)
        below = self._options(y.get("overlaying", y_name))
        x_names = [name for name, _ in self._pairs]
        matched = x["matches"] if x.get("matches") in x_names else x_name
        leader = x_names.index(matched)
        return Panel(
            _axis(x, self._first_value(x_name)),
            _axis(y, self._first_value(y_name)),
            across=tuple(x.get("domain", (0, 1))),
            upward=tuple(below.get("domain", (0, 1))),
            follows=None if leader == number else leader,
            is_overlay="overlaying" in y,
        )

    def _first_value(self, axis: str) -> object:
        columns = (trace[axis[0]] for trace in self._traces if axis in _pair(trace))
        return next((value for column in columns for value in column if value is not None), 0)

    def _panel_of(self, guide: Attributes) -> int | None:
        """Return the panel whose axes a shape or an annotation refers to."""
        x_name, y_name = (guide.get(f"{side}ref", side).split()[0] for side in "xy")
        if y_name == "paper" and x_name in {"paper", "x"}:
            return None
        for number, (x, y) in enumerate(self._pairs):
            if x_name in {x, "paper"} and y_name in {y, "paper"}:
                return number
        raise _refusal(f"a shape or annotation on the axes {x_name} and {y_name}")

    def _coordinate(self, guide: Attributes, key: str, *, is_exponent: bool = False) -> Any:
        """Return a coordinate such as ``x0`` or ``ay`` as a value or a share."""
        side = "x" if "x" in key else "y"
        reference = guide.get(f"{side}ref", side)
        if key not in guide:
            return Share(0.5)
        if reference == "paper" or reference.endswith(" domain"):
            return Share(guide[key])
        panel = self.panels[self._panel_of(guide) or 0]
        axis = panel.x if side == "x" else panel.y
        if axis.scale == "log" and is_exponent:
            return 10 ** guide[key]
        return _values([guide[key]], axis)[0]

    def _shape(self, shape: Attributes) -> Box | Rule:
        kind, line = shape.get("type", "rect"), shape.get("line", {})
        if kind not in {"rect", "line"}:
            raise _refusal(f"shapes of type {kind}")
        start = Position(self._coordinate(shape, "x0"), self._coordinate(shape, "y0"))
        end = Position(self._coordinate(shape, "x1"), self._coordinate(shape, "y1"))
        panel, colour = self._panel_of(shape), line.get("color", BLACK)
        width = line.get("width", _LINE_WIDTH)
        if kind == "line":
            return Rule(start, end, colour, width=width, dash=_dash(line), panel=panel)
        is_listed = self._has_legend and shape.get("showlegend", False)
        return Box(
            start,
            end,
            shape.get("fillcolor", "none"),
            outline=colour if width else None,
            opacity=shape.get("opacity", 1),
            name=_text(shape.get("name")) if is_listed else "",
            panel=panel,
        )

    def _annotation(self, annotation: Attributes) -> Iterator[Arrow | Label]:
        panel, font = self._panel_of(annotation), annotation.get("font", {})
        x, y = (self._coordinate(annotation, side, is_exponent=True) for side in "xy")
        at = Position(x, y, annotation.get("xshift", 0), annotation.get("yshift", 0))
        if annotation.get("showarrow", True):
            tip, at = at, self._arrow_start(annotation, at)
            yield Arrow(
                at,
                tip,
                annotation.get("arrowcolor", BLACK),
                width=annotation.get("arrowwidth", 1),
                has_head=bool(annotation.get("arrowhead")),
                gaps=(annotation.get("startstandoff", 0), annotation.get("standoff", 0)),
                panel=panel,
            )
        side, edge = annotation.get("xanchor", "auto"), annotation.get("yanchor", "auto")
        yield Label(
            _text(annotation.get("text")),
            at,
            font.get("color", BLACK),
            size=font.get("size", 12),
            side="center" if side == "auto" else side,
            edge="middle" if edge == "auto" else edge,
            background=annotation.get("bgcolor"),
            outline=annotation.get("bordercolor"),
            panel=panel,
        )

    def _arrow_start(self, annotation: Attributes, tip: Position) -> Position:
        start = tip
        if annotation.get("axref", "pixel") == "pixel":
            start = start._replace(right=tip.right + annotation.get("ax", _ARROW_START["x"]))
        else:
            start = start._replace(x=self._coordinate(annotation, "ax", is_exponent=True))
        if annotation.get("ayref", "pixel") == "pixel":
            return start._replace(up=tip.up - annotation.get("ay", _ARROW_START["y"]))
        return start._replace(y=self._coordinate(annotation, "ay", is_exponent=True))


def _require_drawable(trace: Attributes) -> None:
    if trace.get("visible", True) is not True:
        return
    if trace["type"] not in {"scatter", "bar", "heatmap"}:
        raise _refusal(f"traces of type {trace['type']}")
    if "stackgroup" in trace or trace.get("fill", "none") not in {"none", "tozeroy", "tonexty"}:
        raise _refusal("stacked lines and filled outlines")
    if trace.get("line", {}).get("shape", "linear") not in {"linear", "spline", "hv"}:
        raise _refusal(f"lines of shape {trace['line']['shape']}")
    if not isinstance(trace.get("marker", {}).get("color", ""), str):
        raise _refusal("traces with per-point colours")


def _refusal(what: str) -> ValueError:
    return ValueError(f"Cannot render {what} as SVG. Use write_image() instead.")


def _pair(trace: Attributes) -> tuple[str, str]:
    return trace.get("xaxis", "x"), trace.get("yaxis", "y")


def _decoded(attribute: Any) -> Any:
    """Return an attribute with arrays in place of base64, which the copy of a figure holds."""
    if not isinstance(attribute, dict):
        return attribute
    if "bdata" not in attribute:
        return {key: _decoded(value) for key, value in attribute.items()}
    values = np.frombuffer(b64decode(attribute["bdata"]), attribute["dtype"])
    shape = [int(size) for size in attribute.get("shape", "-1").split(",")]
    return values.reshape(shape)


def _with_positions(trace: Attributes) -> Attributes:
    """Return a trace with both ``x`` and ``y``; plotly counts from 0 if one is missing."""
    if trace["type"] == "heatmap":
        rows, columns = np.shape(trace["z"])
        return {"x": range(columns), "y": range(rows)} | trace
    counted = range(len(trace.get("x", ())) or len(trace.get("y", ())))
    return {"x": counted, "y": counted} | trace


def _axis(options: Attributes, first_value: object) -> Axis:
    scale = options.get("type", "-")
    if scale == "-":
        scale = _scale_of(first_value)
    first, last = options.get("range", (None, None))
    if options.get("autorange") in {True, "reversed"}:
        first = last = None
    if scale == "log":
        first, last = (None if end is None else 10**end for end in (first, last))
    axis = Axis(_text(options.get("title", {}).get("text")), scale)
    step = options.get("dtick")
    return replace(
        axis,
        range=(first, last),
        from_zero=options.get("rangemode") == "tozero",
        is_reversed=options.get("autorange") == "reversed",
        categories=_texts(options.get("categoryarray", ())),
        ticks=list(_values(options.get("tickvals", ()), axis)),
        tick_labels=_texts(options.get("ticktext", ())),
        step=step if scale == "linear" and not isinstance(step, str) else None,
        grid=options.get("gridcolor", GRID) if options.get("showgrid", True) else None,
        is_visible=options.get("visible", True),
        is_labelled=options.get("showticklabels", True),
    )


def _scale_of(value: object) -> ScaleName:
    if isinstance(value, str):
        return "date" if _DATE.match(value) else "category"
    return "date" if isinstance(value, np.datetime64 | date) else "linear"


def _tooltips(trace: Attributes) -> Attributes:
    """Return the fields of a mark that make up its tooltips."""
    if trace["type"] == "heatmap":
        return {"cell_texts": [_texts(row) for row in trace.get("hovertext", ())]}
    template, count = trace.get("hovertemplate", "%{y}"), len(trace["x"])
    texts = _texts(trace.get("hovertext", trace.get("text", ())), count)
    has_values = "%{x" in template or "%{y" in template
    if trace.get("hoverinfo") == "skip":
        return {"shows_values": False}
    return {"texts": texts if len(texts) == count else (), "shows_values": has_values or not texts}


def _series(trace: Attributes, x: Values, y: Values, colour: str) -> Line | Points:
    mode, line = trace.get("mode", "lines"), trace.get("line", {})
    style = trace.get("marker", {})
    marker = Marker(style.get("size", Marker().size), style.get("symbol", "circle"))
    mark: Line | Points
    if "lines" in mode:
        mark = (Steps if line.get("shape") == "hv" else Line)(
            "",
            x,
            y,
            colour,
            width=line.get("width", _LINE_WIDTH),
            dash=_dash(line),
            is_filled=trace.get("fill") == "tozeroy",
            marker=marker if "markers" in mode else None,
        )
    else:
        labels = _texts(trace.get("text", ()), len(x)) if "text" in mode else ()
        marker = marker if "markers" in mode else Marker(size=0)
        mark = Points("", x, y, colour, marker=marker, labels=labels)
    return replace(
        mark,
        x_intervals=_intervals(x, trace.get("error_x", {})),
        y_intervals=_intervals(y, trace.get("error_y", {})),
    )


def _intervals(values: Values, errors: Attributes) -> Intervals | None:
    if "array" not in errors or not errors.get("visible", True):
        return None
    middle = np.array(values, dtype=float)
    above = np.array(errors["array"], dtype=float)
    below = np.array(errors.get("arrayminus", above), dtype=float)
    return Intervals(middle - below, middle + above)


def _band(upper: Attributes, lower: Attributes | None, edge: Line | Points) -> Band:
    if lower is not None and len(lower["x"]) != len(upper["x"]):
        raise _refusal("areas between lines with different numbers of points")
    low = np.zeros(len(edge.x)) if lower is None else lower["y"]
    return Band("", edge.x, low, edge.y, upper.get("fillcolor", translucent(BLUE, 0.5)))


def _bars(trace: Attributes, x: Values, y: Values, colour: str) -> Bars:
    is_horizontal = trace.get("orientation") == "h"
    places, lengths = (y, x) if is_horizontal else (x, y)
    starts = np.broadcast_to(trace["base"], len(places)) if "base" in trace else None
    is_labelled = trace.get("textposition") != "none"
    return Bars(
        "",
        places,
        lengths,
        colour,
        is_horizontal=is_horizontal,
        starts=starts,
        width=trace.get("width"),
        rim=trace.get("marker", {}).get("line", {}).get("width", 0),
        labels=_texts(trace.get("text", ()), len(places)) if is_labelled else (),
    )


def _heat(trace: Attributes, x: Values, y: Values) -> Heat:
    labels = trace.get("text", ()) if "texttemplate" in trace else ()
    return Heat(
        "",
        x,
        y,
        trace["z"],
        trace.get("colorscale", _HEAT_COLOURS),
        lowest=trace.get("zmin"),
        highest=trace.get("zmax"),
        labels=[_texts(row) for row in labels],
    )


def _colour(trace: Attributes, default: str) -> str:
    of_marker = trace.get("marker", {}).get("color")
    of_line = trace.get("line", {}).get("color")
    is_line = trace["type"] == "scatter" and "lines" in trace.get("mode", "lines")
    first, second = (of_line, of_marker) if is_line else (of_marker, of_line)
    return str(first or second or default)


def _dash(line: Attributes) -> Dash:
    dash: Dash = line.get("dash", "solid")
    return dash if dash in get_args(Dash) else "dash"


def _values(values: Values, axis: Axis) -> Values:
    return _texts(values) if axis.scale == "category" else values


def _texts(markup: Any, count: int = 1) -> list[str]:
    """Return the texts of a list, or one text that stands for all `count` points."""
    return [_text(markup)] * count if isinstance(markup, str) else [_text(each) for each in markup]


def _text(markup: object) -> str:
    """Return the text that plotly shows for its subset of HTML."""
    lines = "" if markup is None else str(markup).replace("<br>", "\n")
    return unescape(re.sub("</?[a-zA-Z][^>]*>", "", lines))
