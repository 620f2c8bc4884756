"""Finds the node whose code emitted each event, in journeys that involve agents.

`Recording.calls` knows nothing of agents, so it takes a call in a message handler for a call of the
sender. Here, the *scope* of an event is inherited from its cause, and changes at these points:

    request.started     web            a call opens a scope, and its end closes it
    message_sent        web
    message_received    web > clerk    so does a message, for its handler
    backend.served      web > clerk
    message_sent        web > clerk
    message_received    web            but a reply returns to the scope that takes it
    request.finished

The session of a coordinator opens and closes a scope as a call does.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.breakdown.nodes import MESSAGE, SESSION, Node
from foundation_lab.recording.calls.roles import call_parts
from foundation_lab.recording.event_causes.origins import origins_of
from foundation_lab.telemetry.events import coordination, fault
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.call_parts import CallKind

_OF_THE_NETWORK = frozenset(
    event.event_name
    for event in (
        coordination.MessageReceived,
        coordination.MessageDropped,
        coordination.MessageDuplicated,
        fault.Struck,
    )
)
"""These events may have the sending of a message as their cause, but are not the sender's."""


class EventRow(NamedTuple):
    """A row of `Recording.events`."""

    sequence: int
    time: float
    cause: int | None
    event: str
    process: str | None


@dataclass(slots=True, eq=False)
class _Scope:
    """A stretch of code. The `node` of a call is known only once the call has ended."""

    kind: str
    outer: _Scope | None
    node: Node | None = None


class Scopes:
    """The scopes of the events of some journeys.

    Attributes:
        events: The events by their `sequence`.
        next_events: For each event, the first one that its code emitted afterwards.
    """

    def __init__(self, recording: Events, origins: list[int], nodes: dict[int, Node]) -> None:
        self._origins = origins_of(recording).of_events
        self._nodes = nodes
        self._scopes: dict[int | None, _Scope | None] = {}
        self._around: dict[int, _Scope | None] = {}
        self._at_ends: dict[int, _Scope | None] = {}
        self._outermost: dict[int, _Scope] = {}
        self._attempts: dict[tuple[int, str, int], list[_Scope]] = defaultdict(list)
        self.events: dict[int | None, EventRow] = {
            event.sequence: event for event in map(EventRow._make, _rows(recording, origins))
        }
        self.next_events: dict[int | None, EventRow] = {}
        self._follow(recording)

    def node_at(self, event: int | None) -> Node | None:
        """Return the node whose code continues from an event."""
        return _node_of(self._scopes.get(event))

    def caller_of(self, node: Node) -> Node | None:
        """Return the node whose code made a call, started a session or sent a message."""
        if node["sequence"] in self._around:
            caller = _node_of(self._around[node["sequence"]])
        else:
            caller = self.node_at(node.get("opened", node["sequence"]))
        return caller if caller is not None and caller["origin"] == node["origin"] else None

    def last_within(self, node: Node) -> Node | None:
        """Return the node whose code ended a node. It may be a handler, or the node itself."""
        last = _node_of(self._at_ends.get(node["sequence"], self._scopes.get(node["sequence"])))
        return last if last is not None and last["origin"] == node["origin"] else None

    def _follow(self, recording: Events) -> None:
        parts, scopes = call_parts(recording), self._scopes
        opening = _by_opening_event(self._nodes.values())
        attempts = {
            sequence: attempt
            for name, part in parts.items()
            if part.kind.overlapping and part.place == "start"
            for sequence, attempt in recording.frame(
                StoredName(name), ["sequence", "attempt"]
            ).iter_rows()
        }
        for event in self.events.values():
            sequence, part = event.sequence, parts.get(event.event)
            scope = scopes.get(event.cause) or self._outermost.get(int(self._origins[sequence]))
            if event.event not in _OF_THE_NETWORK:
                self.next_events.setdefault(event.cause, event)
            if sequence in opening:
                scope = self._entered(opening[sequence], scope)
            elif part is not None and part.place == "start":
                scope = self._opened(sequence, part.kind, scope, attempts.get(sequence))
            elif (node := self._nodes.get(sequence)) is not None:
                if part is not None and part.place == "end":
                    scope = self._closed(node, part.kind, scope)
                elif node.get("taken_after") is not None:
                    scopes[node["received"]] = scope
                elif node.get("has_coordinator"):
                    scope = self._around.get(sequence)
            scopes[sequence] = scope

    def _entered(self, node: Node, outer: _Scope | None) -> _Scope | None:
        """Return the scope that continues from the start of a handler or a session."""
        self._around[node["sequence"]] = outer
        if node["kind"] == MESSAGE or node["has_coordinator"]:
            return _Scope(node["kind"], outer, node)
        if outer is None:  # no call contains this session, so it stands in for one
            self._outermost[node["origin"]] = _Scope(SESSION, None, node)
        return outer

    def _opened(
        self, event: int, kind: CallKind, outer: _Scope | None, attempt: int | None
    ) -> _Scope:
        if attempt is None:
            return _Scope(kind.name, outer)
        # The attempts of a hedge start side by side in one process, and end in any order.
        scope = _Scope(kind.name, outer.outer if outer and outer.kind == kind.name else outer)
        self._attempts[self._origins[event], kind.name, attempt].append(scope)
        return scope

    def _closed(self, call: Node, kind: CallKind, scope: _Scope | None) -> _Scope | None:
        """Close the scope of a call, and return the scope that continues."""
        own = scope
        if kind.overlapping:
            attempts = self._attempts[call["origin"], kind.name, call["attempt"]]
            own = scope = attempts.pop(0) if attempts else None
        while own is not None and (own.kind != kind.name or own.node is not None):
            own = own.outer
        if own is None:
            self._around[call["sequence"]] = self._at_ends[call["sequence"]] = None
            return scope
        own.node = call
        self._around[call["sequence"]], self._at_ends[call["sequence"]] = own.outer, scope
        return own.outer


def _node_of(scope: _Scope | None) -> Node | None:
    return None if scope is None else scope.node


def _by_opening_event(nodes: Iterable[Node]) -> dict[int, Node]:
    """Return the handlers and the sessions, by the event that opens them."""
    found = {}
    for node in nodes:
        if node["kind"] == MESSAGE and node["taken_after"] is None:
            found[node["received"]] = node
        elif node["kind"] == SESSION:
            found[node["opened"]] = node
    return found


def _rows(recording: Events, origins: list[int]) -> Iterable[tuple[object, ...]]:
    events = np.flatnonzero(np.isin(origins_of(recording).of_events, origins))
    if (in_memory := recording._in_memory) is not None:
        return in_memory.spine(EventRow._fields, events).iter_rows()
    is_wanted = pl.col("sequence").is_in(pl.Series(events).implode())
    return recording.lazy().select(EventRow._fields).filter(is_wanted).collect().iter_rows()
