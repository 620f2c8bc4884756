"""The layout of every map of services: layers, after Sugiyama, Tagawa and Toda (1981).

Each service lies in a layer after its callers. An arrow gets a *passage* of its own in each layer
that it skips, and changes its course only in the gaps between layers. So no line crosses a service
or a text. Within a layer, everything lies as near to its callers as the room allows.

Positions are computed *along* the direction of the calls and *across* it, and become x and y only
at the end. The work grows with the arrows times the layers, so maps limit their arrows.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from itertools import accumulate, pairwise
from statistics import fmean
from typing import Final, Generic, NamedTuple, TypeAlias, TypeVar

Node = TypeVar("Node")
Point: TypeAlias = tuple[float, float]

_MARGIN: Final = 10
"""The pixels between two neighbours in a layer."""

_STEEPEST: Final = 20
"""A layer is at most this many gaps broad, or the lines within the gaps would merge."""


class Room(NamedTuple):
    """The pixels that something needs on each side of its position."""

    left: float = 0
    top: float = 0
    right: float = 0
    bottom: float = 0


def layers(nodes: Iterable[Node], arrows: Collection[tuple[Node, Node]]) -> dict[Node, int]:
    """Return the layer of each node: one after its last caller, unless that closes a cycle."""
    waiting: dict[Node, set[Node]] = {node: set() for node in nodes}  # with their callers
    for caller, callee in arrows:
        waiting[callee].add(caller)

    found: dict[Node, int] = {}
    layer = 0
    while waiting:
        placed = found.keys()
        ready = [node for node, callers in waiting.items() if callers <= placed]
        if not ready:  # a cycle is opened where calls enter it
            entered = [node for node, callers in waiting.items() if callers & placed]
            ready = (entered or list(waiting))[:1]
        for node in ready:
            found[node] = layer
            del waiting[node]
        layer += 1
    return found


@dataclass(eq=False)
class _Stop:
    """A node or a passage, with the stops that it is joined to in the layers beside it."""

    layer: int
    room: Room
    earlier: list[_Stop] = field(default_factory=list)
    later: list[_Stop] = field(default_factory=list)
    across: float = 0


class GraphLayout(Generic[Node]):
    """The positions of nodes and arrows, from left to right or from top to bottom.

    Args:
        layer: The layer of each node. An arrow joins two different layers.
        nodes: The room of each node.
        arrows: The room of each arrow in its last passage, where a text may stand.
        gap: The least pixels between two layers.
        is_vertical: Whether the layers run from top to bottom.

    Attributes:
        size: The width and the height.
    """

    def __init__(
        self,
        layer: Mapping[Node, int],
        nodes: Mapping[Node, Room],
        arrows: Mapping[tuple[Node, Node], Room],
        gap: float,
        *,
        is_vertical: bool,
    ) -> None:
        self.is_vertical = is_vertical
        self._nodes = {node: _Stop(layer[node], self._turn(room)) for node, room in nodes.items()}
        self._routes = {arrow: self._route(*arrow, room) for arrow, room in arrows.items()}

        passages = [stop for route in self._routes.values() for stop in route[1:-1]]
        depth = 1 + max(layer.values(), default=0)
        self._layers: list[list[_Stop]] = [[] for _ in range(depth)]
        for stop in [*self._nodes.values(), *passages]:
            self._layers[stop.layer].append(stop)

        breadth = self._arrange_across(set(layer.values()))
        length = self._arrange_along(max(gap, breadth / _STEEPEST))
        self.size = self._point(length, breadth)

    def position(self, node: Node) -> Point:
        """Return the position of a node."""
        return self._position(self._nodes[node])

    def last_passage(self, arrow: tuple[Node, Node]) -> Point:
        """Return the position of an arrow in the layer before its callee."""
        return self._position(self._routes[arrow][-2])

    def crossings(self, arrow: tuple[Node, Node]) -> list[tuple[Point, Point]]:
        """Return where an arrow enters and leaves each gap, from its caller to its callee."""
        found = []
        for source, target in pairwise(self._routes[arrow]):
            source_start, source_end = self._extents[source.layer]
            target_start, target_end = self._extents[target.layer]
            is_forward = source.layer < target.layer
            enters = source_end if is_forward else source_start
            leaves = target_start if is_forward else target_end
            found.append((self._point(enters, source.across), self._point(leaves, target.across)))
        return found

    def _route(self, caller: Node, callee: Node, room: Room) -> list[_Stop]:
        """Return the stops of an arrow, and join them to each other."""
        first, last = self._nodes[caller], self._nodes[callee]
        step = 1 if first.layer < last.layer else -1
        skipped = range(first.layer + step, last.layer, step)
        passages = [_Stop(layer, Room()) for layer in skipped]
        if passages:
            passages[-1].room = self._turn(room)
        route = [first, *passages, last]
        for earlier, later in pairwise(route[::step]):
            earlier.later.append(later)
            later.earlier.append(earlier)
        return route

    def _arrange_across(self, layers_with_nodes: set[int]) -> float:
        """Place the stops within their layers, and return the breadth of the map."""
        for stops in self._layers:
            _stack({stop: _middle(stop.earlier) for stop in stops})
        for number, stops in enumerate(self._layers):
            if number not in layers_with_nodes:  # this spreads a bend over both gaps
                _stack({stop: _middle(stop.earlier + stop.later) for stop in stops})

        every_stop = [stop for stops in self._layers for stop in stops]
        first = min((stop.across - stop.room.top for stop in every_stop), default=0)
        last = max((stop.across + stop.room.bottom for stop in every_stop), default=0)
        for stop in every_stop:
            stop.across += _MARGIN / 2 - first
        return last - first + _MARGIN

    def _arrange_along(self, gap: float) -> float:
        """Make each layer as long as its longest stop, and return the length of the map."""
        self._extents: list[tuple[float, float]] = []
        start = 0.0
        for stops in self._layers:
            reach = max((max(stop.room.left, stop.room.right) for stop in stops), default=0)
            self._extents.append((start, start + 2 * reach))
            start += 2 * reach + gap
        return start - gap

    def _position(self, stop: _Stop) -> Point:
        return self._point(fmean(self._extents[stop.layer]), stop.across)

    def _point(self, along: float, across: float) -> Point:
        return (across, along) if self.is_vertical else (along, across)

    def _turn(self, room: Room) -> Room:
        """Return a room as if the layers ran from left to right."""
        return Room(room.top, room.left, room.bottom, room.right) if self.is_vertical else room


def _middle(stops: list[_Stop]) -> float:
    return fmean(stop.across for stop in stops) if stops else 0


def _stack(wanted: dict[_Stop, float]) -> None:
    """Place the stops of a layer as near to their wanted positions as their rooms allow."""
    order = sorted(wanted, key=lambda stop: wanted[stop])
    distances = (one.room.bottom + _MARGIN + other.room.top for one, other in pairwise(order))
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
            stop.across = offsets[stop] + common
