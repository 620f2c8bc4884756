"""The map of services, in which no line crosses a text.

Layers of services alternate with layers for the figures of calls. Texts keep their size in pixels,
so the map has a fixed width. It fits a notebook's cell by running from top to bottom if that is
narrower, and then by smaller texts.
"""

from __future__ import annotations

import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain
from typing import Any, Final, TypeAlias

import polars as pl

from foundation_lab.analytics.display import About
from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis, Chart, Margins
from foundation_lab.charts.drawing.layout import Layout, Point, Room, layers
from foundation_lab.charts.drawing.marks import Arrow, Label, Line, Marker, Points, Position
from foundation_lab.charts.drawing.texts import SHARE_BEFORE, shortened, text_height, text_width
from foundation_lab.charts.palette import BLACK, GREEN, ORANGE, RED
from foundation_lab.units.formatting import duration_text, number_text, share_text

_Call: TypeAlias = dict[str, Any]
_Remarks: TypeAlias = Mapping[str, Sequence[str]]

MOST_PAIRS: Final = 200
"""The number of arrows that are drawn; more could not be followed."""

_MANY_ERRORS: Final = 0.05
"""The share of errors above which an arrow is red."""

_SOME_ERRORS: Final = 0.005
"""The share of errors above which an arrow is orange."""

_MOST_LABELS: Final = 12
"""The number of arrows above which only failing ones show their figures, to keep the map small."""

_LINE_OF_NAME: Final = re.compile(r".{1,16}(?:$|(?<=[-_./ ]))|.{16}")
"""A line of a name has up to 16 characters, and ends with a word if it can."""

_MOST_REMARKS: Final = 4
_LONGEST_REMARK: Final = 30
"""More or longer lines below a name would push the other services far apart."""

_WIDTH: Final = 640
"""The pixels between the margins. With them, it fits a cell of JupyterLab in a window of 1,100."""

_LEAST_ZOOM: Final = 0.75
"""Names then have 9 pixels. A map that is still too wide is scrolled."""

# Sizes in pixels
_SERVICE_SIZE: Final = 20
_FIGURES_SIZE: Final = 11
_FROM_SERVICE: Final = 14  # the distance of texts and arrowheads from its middle
_FROM_LINE: Final = 6
_AROUND_TEXT: Final = 3
_HEAD_ROOM: Final = 28  # arrows are straight for this distance from the middle of a service
_HEAD_LENGTH: Final = 6
_GAP: Final = 16
_MARGINS: Final = Margins(left=20, right=20, top=80, bottom=20)


def service_map(pairs: pl.DataFrame, about: About | None = None) -> Chart:
    """Return the services, with an arrow to each service that one calls.

    The arrows are the wider the more calls there were, and coloured by the share of errors. Spans
    inside a service are not drawn, and its requests stand next to it. Of more than 200 pairs of
    services, those with the most failed calls are drawn, and then the busiest.

    The result for a recording knows further parts: the `pairs` with folded replicas and with
    agents, and `remarks` that stand below the names.
    """
    parts = {} if about is None else about.parts
    remarks = parts.get("remarks", {})
    pairs = _between_services(parts.get("pairs", pairs))
    calls = _choose_pairs(pairs).to_dicts()
    arranged = _Map(calls, remarks, is_vertical=False)
    if arranged.width > _WIDTH:
        arranged = min(
            arranged, _Map(calls, remarks, is_vertical=True), key=lambda each: each.width
        )

    canvas = arranged.draw()
    canvas.finding = _finding(calls)
    if len(calls) < len(pairs):
        canvas.notes.append(f"{len(calls)} of {len(pairs):,} pairs")
    width = max(arranged.zoom * arranged.width, _WIDTH)
    height = arranged.zoom * arranged.height
    return replace(
        canvas.finish(margins=_MARGINS),
        width=round(width) + _MARGINS.left + _MARGINS.right,
        height=round(height) + _MARGINS.top + _MARGINS.bottom,
    )


def _finding(calls: list[_Call]) -> str:
    """Return the arrow with the most failed calls, if it is red."""
    red = [call for call in calls if call["caller"] is not None and call["errors"] > _MANY_ERRORS]
    if not red:
        return ""
    failures = [round(call["errors"] * call["count"]) for call in red]
    most = [call for call, failed in zip(red, failures, strict=True) if failed == max(failures)]
    # A wrapper passes each failure on, so the last arrow of such a chain is nearest to the cause.
    callers = {call["caller"] for call in most}
    worst = min(most, key=lambda call: call["service"] in callers)
    caller, callee = (shortened(worst[end].split(":", 1)[-1]) for end in ("caller", "service"))
    return f"{share_text(worst['errors'])} of the calls from {caller} to {callee} failed"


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


def _choose_pairs(pairs: pl.DataFrame) -> pl.DataFrame:
    failed = pl.col("errors") * pl.col("count")
    numbered = pairs.with_row_index()
    ranked = numbered.sort(failed, "count", descending=True, nulls_last=True, maintain_order=True)
    return ranked.head(MOST_PAIRS).sort("index")


class _Map:
    """The services and calls with their texts, arranged in one direction.

    Attributes:
        width, height: The pixels that it needs at full size.
        zoom: The factor on all sizes.
    """

    def __init__(self, calls: list[_Call], remarks: _Remarks, *, is_vertical: bool) -> None:
        self._calls = calls
        self._is_vertical = is_vertical
        self._is_crowded = sum(call["caller"] is not None for call in calls) > _MOST_LABELS
        self._arrows = {
            (call["caller"], call["service"]): call for call in calls if call["caller"] is not None
        }
        self._names = _name_services(calls, remarks)
        self._services = {name: [self._place_name(text)] for name, text in self._names.items()}
        self._figures: dict[tuple[str, str], list[Label]] = {arrow: [] for arrow in self._arrows}
        for call in calls:
            if call["caller"] is None:
                self._services[call["service"]].append(self._place_figures(call))
            elif not self._is_crowded or call["errors"] > _MANY_ERRORS:
                self._figures[call["caller"], call["service"]].append(self._place_figures(call))

        self._layout = self._arrange()
        self.width, self.height = self._layout.size
        self.zoom = max(_WIDTH / max(self.width, _WIDTH), _LEAST_ZOOM)

    def draw(self) -> Canvas:
        """Return the arrows, and the services in front of them."""
        x = Axis(range=(0, self.width), is_visible=False)
        y = Axis(range=(self.height, 0), is_visible=False)
        canvas = Canvas("Services", x, y, most_points=None)
        canvas.notes.append("calls, share of errors and median duration")
        if self._is_crowded:
            canvas.notes.append("hover over a dot for its metrics")

        # Lines share the last pixels before a service, where those with errors must lie on top.
        for arrow in sorted(self._arrows, key=lambda each: self._arrows[each]["errors"]):
            self._add_arrow(canvas, arrow)
            self._add_figures(canvas, arrow)

        positions = [self._layout.position(service) for service in self._services]
        for position, texts in zip(positions, self._services.values(), strict=True):
            self._add_texts(canvas, texts, position)
        names = list(self._names.values())
        canvas.add(_points(positions, names, self.zoom * _SERVICE_SIZE))
        return canvas

    def _place_name(self, name: str) -> Label:
        if self._is_vertical:
            return Label(name, Position(0, 0, right=_FROM_SERVICE), side="left")
        return Label(name, Position(0, 0, up=-_FROM_SERVICE), edge="top")

    def _place_figures(self, call: _Call) -> Label:
        """Return the figures beside an arrow; those of requests lie opposite the name."""
        colour = RED if call["errors"] > _MANY_ERRORS else BLACK
        label = partial(Label, _figures_text(call), colour=colour, size=_FIGURES_SIZE)
        is_request = call["caller"] is None
        distance = _FROM_SERVICE if is_request else _FROM_LINE
        if not self._is_vertical:
            return label(Position(0, 0, up=distance), edge="bottom")
        if is_request:
            return label(Position(0, 0, right=-distance), side="right")
        return label(Position(0, 0, right=distance), side="left")

    def _arrange(self) -> Layout[str]:
        across, along = _FROM_SERVICE, _HEAD_ROOM
        beside, above = (across, along) if self._is_vertical else (along, across)
        dot = Room(beside, above, beside, above)
        services = {name: _enclose(dot, texts) for name, texts in self._services.items()}
        arrows = {arrow: _enclose(Room(), texts) for arrow, texts in self._figures.items()}
        layer = {name: 2 * number for name, number in layers(services, arrows).items()}
        return Layout(layer, services, arrows, _GAP, is_vertical=self._is_vertical)

    def _add_arrow(self, canvas: Canvas, arrow: tuple[str, str]) -> None:
        call = self._arrows[arrow]
        start, tip = map(self._layout.position, arrow)
        corners = [start, *chain.from_iterable(self._layout.crossings(arrow))]
        tail = _step_towards(tip, corners[-1], _HEAD_ROOM)
        head = _step_towards(tip, corners[-1], _FROM_SERVICE + _HEAD_LENGTH)
        xs, ys = zip(*corners, head, strict=True)

        errors = call["errors"]
        colour = RED if errors > _MANY_ERRORS else ORANGE if errors > _SOME_ERRORS else GREEN
        traffic = call["count"] / max(each["count"] for each in self._calls)
        width = 1 + 3 * traffic
        canvas.add(Line("", xs, ys, colour, width=width, shows_values=False))
        head_width = max(width, 2)  # a thinner line has hardly any head
        gaps = (0, self.zoom * _FROM_SERVICE)
        canvas.annotate(Arrow(Position(*tail), Position(*tip), colour, width=head_width, gaps=gaps))

    def _add_figures(self, canvas: Canvas, arrow: tuple[str, str]) -> None:
        """Add the figures of an arrow as a text, or else as the tooltip of a dot."""
        position = self._layout.last_passage(arrow)
        if texts := self._figures[arrow]:
            self._add_texts(canvas, texts, position)
            return
        caller, callee = map(shortened, arrow)
        tooltip = f"{caller} → {callee}\n{_figures_text(self._arrows[arrow])}"
        canvas.add(replace(_points([position], [tooltip], size=6), colour=BLACK))

    def _add_texts(self, canvas: Canvas, texts: list[Label], position: Point) -> None:
        for text in texts:
            at = Position(*position, self.zoom * text.at.right, self.zoom * text.at.up)
            canvas.annotate(replace(text, at=at, size=self.zoom * text.size))


def _name_services(calls: list[_Call], remarks: _Remarks) -> dict[str, str]:
    """Return the text of each service: its name in short lines, remarks, and how busy it is."""
    ends = [call[end] for end in ("caller", "service") for call in calls]
    utilisation = {call["service"]: call.get("utilisation") for call in calls}
    texts = {}
    for name in dict.fromkeys(end for end in ends if end is not None):
        parts = shortened(name).split(":", 1)
        lines = [line for part in parts for line in _LINE_OF_NAME.findall(part)]
        lines += [
            shortened(remark, _LONGEST_REMARK) for remark in remarks.get(name, [])[:_MOST_REMARKS]
        ]
        if (busy := utilisation.get(name)) is not None:
            lines.append(f"{share_text(round(busy, 2))} busy")
        texts[name] = "\n".join(lines) or " "
    return texts


def _figures_text(call: _Call) -> str:
    count, errors = number_text(call["count"]), share_text(call["errors"])
    return f"{count} · {errors}\n{duration_text(call['p50'])}"


def _enclose(room: Room, texts: list[Label]) -> Room:
    """Return the room that also holds some texts, which lie around the same position."""
    for text in texts:
        width, height = text_width(text.text, text.size), text_height(text.text, text.size)
        left = width * SHARE_BEFORE[text.side] - text.at.right
        top = height * SHARE_BEFORE[text.edge] + text.at.up
        needed = (side + _AROUND_TEXT for side in (left, top, width - left, height - top))
        room = Room(*map(max, room, needed))
    return room


def _step_towards(start: Point, end: Point, pixels: float) -> Point:
    share = pixels / math.dist(start, end)
    (x, y), (end_x, end_y) = start, end
    return x + share * (end_x - x), y + share * (end_y - y)


def _points(positions: list[Point], tooltips: list[str], size: float) -> Points:
    xs, ys = [x for x, _ in positions], [y for _, y in positions]
    return Points("", xs, ys, marker=Marker(size), texts=tooltips, shows_values=False)
