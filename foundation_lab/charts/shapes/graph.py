"""Nodes and arrows in layers, as in a map of services. No line crosses a text.

Layers of nodes alternate with layers for the labels of arrows. Texts keep their size in pixels, so
the graph has a fixed width. It fits a notebook's cell by running from top to bottom if that is
narrower, and then by smaller texts.
"""

from __future__ import annotations

import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain
from typing import Final, NamedTuple

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis, Chart, Margins
from foundation_lab.charts.drawing.labels import labels_of
from foundation_lab.charts.drawing.layout import GraphLayout, Point, Room, layers
from foundation_lab.charts.drawing.marks import Arrow, Label, Line, Marker, Points, Position
from foundation_lab.charts.drawing.texts import SHARE_BEFORE, shortened, text_height, text_width
from foundation_lab.charts.palette import BLACK

_MOST_LABELS: Final = 12
"""With more arrows, only the alarming ones show their labels, to keep the graph small."""

_LINE_OF_NAME: Final = re.compile(r".{1,16}(?:$|(?<=[-_./ ]))|.{16}")
"""A line of a name has up to 16 characters, and ends with a word if it can."""

_LONGEST_REMARK: Final = 30
"""Longer lines below a name would push the other nodes far apart."""

_WIDTH: Final = 640
"""The pixels between the margins. With them, it fits a cell of JupyterLab in a window of 1,100."""

_LEAST_ZOOM: Final = 0.75
"""Names then have 9 pixels. A graph that is still too wide is scrolled."""

# Sizes in pixels
_NODE_SIZE: Final = 20
_LABEL_SIZE: Final = 11
_FROM_NODE: Final = 14  # the distance of texts and arrowheads from its middle
_FROM_LINE: Final = 6
_AROUND_TEXT: Final = 3
_HEAD_ROOM: Final = 28  # arrows are straight for this distance from the middle of a node
_HEAD_LENGTH: Final = 6
_GAP: Final = 16
_MARGINS: Final = Margins(left=20, right=20, top=80, bottom=20)


class Edge(NamedTuple):
    """An arrow between two nodes. Without a `source`, only its label stands beside the `target`.

    Attributes:
        weight: Decides its width, in proportion to the largest one.
        is_alarming: Whether its label has its colour, and is written even in a crowded graph.
        rank: Where arrows share their last pixels, that with the highest rank lies on top.
    """

    source: str | None
    target: str
    label: str
    weight: float
    colour: str
    is_alarming: bool = False
    rank: float = 0


def graph(
    title: str,
    edges: Sequence[Edge],
    remarks: Mapping[str, Sequence[str]],
    *,
    finding: str = "",
    notes: Sequence[str] = (),
) -> Chart:
    """Return the nodes that the edges join. The `remarks` of a node stand below its name."""
    arranged = _Graph(edges, remarks, is_vertical=False)
    if arranged.width > _WIDTH:
        vertical = _Graph(edges, remarks, is_vertical=True)
        arranged = min(arranged, vertical, key=lambda each: each.width)
    canvas = arranged.draw(title)
    canvas.finding = finding
    canvas.notes[:0] = notes
    width = max(arranged.zoom * arranged.width, _WIDTH)
    height = arranged.zoom * arranged.height
    return replace(
        canvas.finish(margins=_MARGINS),
        width=round(width) + _MARGINS.left + _MARGINS.right,
        height=round(height) + _MARGINS.top + _MARGINS.bottom,
    )


class _Graph:
    """The nodes and edges with their texts, arranged in one direction.

    Attributes:
        width, height: The pixels that it needs at full size.
        zoom: The factor on all sizes.
    """

    def __init__(
        self, edges: Sequence[Edge], remarks: Mapping[str, Sequence[str]], *, is_vertical: bool
    ) -> None:
        self._is_vertical = is_vertical
        self._heaviest = max((edge.weight for edge in edges), default=1)
        self._arrows = {
            (edge.source, edge.target): edge for edge in edges if edge.source is not None
        }
        self._is_crowded = len(self._arrows) > _MOST_LABELS
        ends = [*(source for source, _ in self._arrows), *(edge.target for edge in edges)]
        self._names = {
            name: _node_text(label, remarks.get(name, ()))
            for name, label in labels_of(ends).items()
        }
        self._nodes = {name: [self._place_name(text)] for name, text in self._names.items()}
        self._labels: dict[tuple[str, str], list[Label]] = {arrow: [] for arrow in self._arrows}
        for edge in edges:
            if edge.source is None:
                self._nodes[edge.target].append(self._place_label(edge))
            elif not self._is_crowded or edge.is_alarming:
                self._labels[edge.source, edge.target].append(self._place_label(edge))

        self._layout = self._arrange()
        self.width, self.height = self._layout.size
        self.zoom = max(_WIDTH / max(self.width, _WIDTH), _LEAST_ZOOM)

    def draw(self, title: str) -> Canvas:
        """Return the arrows, and the nodes in front of them."""
        x = Axis(range=(0, self.width), is_visible=False)
        y = Axis(range=(self.height, 0), is_visible=False)
        canvas = Canvas(title, x, y)
        if self._is_crowded:
            canvas.notes.append("hover over a dot for its metrics")

        for arrow in sorted(self._arrows, key=lambda each: self._arrows[each].rank):
            self._add_arrow(canvas, arrow)
            self._add_label(canvas, arrow)

        positions = [self._layout.position(node) for node in self._nodes]
        for position, texts in zip(positions, self._nodes.values(), strict=True):
            self._add_texts(canvas, texts, position)
        names = list(self._names.values())
        canvas.add(_points(positions, names, self.zoom * _NODE_SIZE))
        return canvas

    def _place_name(self, name: str) -> Label:
        if self._is_vertical:
            return Label(name, Position(0, 0, right=_FROM_NODE), side="left")
        return Label(name, Position(0, 0, up=-_FROM_NODE), edge="top")

    def _place_label(self, edge: Edge) -> Label:
        """Return the label beside an arrow; that of an entry lies opposite the name."""
        colour = edge.colour if edge.is_alarming else BLACK
        label = partial(Label, edge.label, colour=colour, size=_LABEL_SIZE)
        is_entry = edge.source is None
        distance = _FROM_NODE if is_entry else _FROM_LINE
        if not self._is_vertical:
            return label(Position(0, 0, up=distance), edge="bottom")
        if is_entry:
            return label(Position(0, 0, right=-distance), side="right")
        return label(Position(0, 0, right=distance), side="left")

    def _arrange(self) -> GraphLayout[str]:
        across, along = _FROM_NODE, _HEAD_ROOM
        beside, above = (across, along) if self._is_vertical else (along, across)
        dot = Room(beside, above, beside, above)
        nodes = {name: _enclose(dot, texts) for name, texts in self._nodes.items()}
        arrows = {arrow: _enclose(Room(), texts) for arrow, texts in self._labels.items()}
        layer = {name: 2 * number for name, number in layers(nodes, arrows).items()}
        return GraphLayout(layer, nodes, arrows, _GAP, is_vertical=self._is_vertical)

    def _add_arrow(self, canvas: Canvas, arrow: tuple[str, str]) -> None:
        edge = self._arrows[arrow]
        start, tip = map(self._layout.position, arrow)
        corners = [start, *chain.from_iterable(self._layout.crossings(arrow))]
        tail = _step_towards(tip, corners[-1], _HEAD_ROOM)
        head = _step_towards(tip, corners[-1], _FROM_NODE + _HEAD_LENGTH)
        xs, ys = zip(*corners, head, strict=True)

        colour, width = edge.colour, 1 + 3 * edge.weight / self._heaviest
        canvas.add(Line("", xs, ys, colour, width=width, shows_values=False))
        head_width = max(width, 2)  # a thinner line has hardly any head
        gaps = (0, self.zoom * _FROM_NODE)
        canvas.annotate(Arrow(Position(*tail), Position(*tip), colour, width=head_width, gaps=gaps))

    def _add_label(self, canvas: Canvas, arrow: tuple[str, str]) -> None:
        """Add the label of an arrow as a text, or else as the tooltip of a dot."""
        position = self._layout.last_passage(arrow)
        if texts := self._labels[arrow]:
            self._add_texts(canvas, texts, position)
            return
        source, target = map(shortened, arrow)
        tooltip = f"{source} → {target}\n{self._arrows[arrow].label}"
        canvas.add(replace(_points([position], [tooltip], size=6), colour=BLACK))

    def _add_texts(self, canvas: Canvas, texts: list[Label], position: Point) -> None:
        for text in texts:
            at = Position(*position, self.zoom * text.at.right, self.zoom * text.at.up)
            canvas.annotate(replace(text, at=at, size=self.zoom * text.size))


def _node_text(name: str, remarks: Sequence[str]) -> str:
    """Return a name in short lines, followed by its remarks."""
    lines = [line for part in name.split(":", 1) for line in _LINE_OF_NAME.findall(part)]
    lines += [shortened(remark, _LONGEST_REMARK) for remark in remarks]
    return "\n".join(lines) or " "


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
