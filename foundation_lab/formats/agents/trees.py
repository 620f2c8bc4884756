"""The traces that have agents, tools or models, as trees of spans."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import msgspec
import polars as pl

from foundation_lab.formats.agents.conventions import SpanRole
from foundation_lab.formats.schema import CALL
from foundation_lab.recording.traces.agents import KINDS, MODEL


class SpanNode(msgspec.Struct, eq=False):
    """A span in its tree.

    Attributes:
        row: Its position among the rows.
        trace, span: Its ids.
        process: The service that emitted it.
        kind, outcome, start, end: As in its row.
        part: Its part, if it is an agent, a tool or a model.
        parent: The span that encloses it.
        children: The spans that it encloses.
    """

    row: int
    trace: str | None
    span: str | None
    process: str | None
    kind: str | None
    outcome: str
    start: int
    end: int
    part: SpanRole | None = None
    parent: SpanNode | None = None
    children: list[SpanNode] = []

    @property
    def is_model(self) -> bool:
        """Whether it describes a call of a model."""
        return self.part is not None and self.part.role == MODEL

    def outer_model(self) -> SpanNode | None:
        """Return the span of a model around this one, unless an agent or a tool lies between."""
        above = self.parent and self.parent.nearest(*KINDS)
        return above if above and above.is_model else None

    def attempts(self) -> list[SpanNode]:
        """Return the spans of the requests that a model's client sent, in order."""
        if not self.is_model:
            return []
        requests = [each for each in self.children if each.kind == "client" and each.part is None]
        return sorted(requests, key=lambda each: each.start)

    def is_beside_or_above(self, other: SpanNode) -> bool:
        """Return whether its parent is above another span, and it is not itself."""
        above = list(other._upwards())
        return self.parent in above[1:] and self not in above

    def move_to(self, parent: SpanNode | None) -> SpanNode:
        """Give it another parent, and return it."""
        if self.parent:
            self.parent.children.remove(self)
        if parent:
            parent.children.append(self)
        self.parent = parent
        return self

    def nearest(self, *roles: str) -> SpanNode | None:
        """Return this span or the nearest above it that has one of some roles."""
        return next(
            (each for each in self._upwards() if each.part and each.part.role in roles), None
        )

    def owner(self) -> SpanNode | None:
        """Return this span or the nearest above it in the same process that has a part."""
        for each in self._upwards():
            if each.process != self.process:
                break
            if each.part:
                return each
        return None

    def _upwards(self) -> Iterator[SpanNode]:
        node: SpanNode | None = self
        while node is not None:
            yield node
            node = node.parent


def trees_of(spans: pl.DataFrame, parts: Mapping[int, SpanRole]) -> list[SpanNode]:
    """Return the spans of the traces that have parts; `parts` has them by their rows."""
    rows = spans.with_row_index("row")
    traces = spans["correlation_id"].gather(list(parts)).unique()
    in_traces = pl.col("correlation_id").is_in(traces.implode(), nulls_equal=True)
    rows = rows.filter(in_traces, event=CALL)
    names = ("row", "correlation_id", "span", "service", "kind", "outcome")
    fields = rows.select(*names, pl.coalesce("start", "end"), "end")
    nodes = [SpanNode(*each) for each in fields.iter_rows()]
    for node in nodes:
        node.part = parts.get(node.row)
    by_id = {(node.trace, node.span): node for node in nodes}
    parent_ids = rows.select("correlation_id", "parent_span").iter_rows()
    for node, (trace, parent_span) in zip(nodes, parent_ids, strict=True):
        if parent_span is not None and (parent := by_id.get((trace, parent_span))):
            parent.children.append(node)
    # Parents are set from the roots down, so spans whose parents form a circle get none.
    has_parent = {child.row for node in nodes for child in node.children}
    waiting = [node for node in nodes if node.row not in has_parent]
    while waiting:
        parent = waiting.pop()
        for child in parent.children:
            child.parent = parent
        waiting += parent.children
    for node in nodes:
        node.children = [child for child in node.children if child.parent]
    return nodes
