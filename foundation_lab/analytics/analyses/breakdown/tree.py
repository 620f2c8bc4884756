"""A tree of the calls, sessions, agent messages and waits in a set of journeys.

Each node is a child of the node that started it. `nodes` describes their keys.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.analytics.analyses.breakdown import doubts, nodes
from foundation_lab.analytics.analyses.breakdown.exchanges import Exchanges, is_queued_one_way
from foundation_lab.analytics.analyses.breakdown.nodes import MESSAGE, SESSION, Node, as_wait
from foundation_lab.analytics.analyses.breakdown.scopes import Scopes
from foundation_lab.analytics.analyses.breakdown.waits import IN_FAILED_CALL, waits_of
from foundation_lab.recording.event_causes.origins import NO_EVENT, origins_of
from foundation_lab.recording.work.journeys.background import calls_in
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.telemetry.events import coordination, queue

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import Events

_OF_AGENTS = (coordination.MessageSent, coordination.Started, coordination.PeerStarted)


class Tree:
    """The nodes of the journeys with the given origins.

    Attributes:
        calls: The journeys' rows in `Recording.calls`.
        children: What each node may have waited for, keyed by its `sequence`. That is never a
            message, but may be an exchange of messages.
        sessions: The `sequence` of each session.
        queued_messages: The one-way messages of each node that had to wait in a mailbox.
    """

    def __init__(self, recording: Events, origins: pl.Series) -> None:
        self._origins = origins_of(recording)
        self.calls = calls_in(recording, origins.to_numpy())
        self._nodes: dict[int, Node] = {}
        self._by_anchor: dict[int, list[Node]] = defaultdict(list)
        self._by_origin: dict[int, list[Node]] = defaultdict(list)
        self.sessions: list[int] = []
        self.queued_messages: dict[int | None, list[Node]] = defaultdict(list)
        self._add(nodes.call_nodes(recording, self.calls))
        of_agents = self._add_agents(recording, origins)

        self.children: dict[int | None, list[Node]] = defaultdict(list)
        for node in self._nodes.values():
            if node["kind"] != MESSAGE:
                self.children[node["parent"]].append(node)
        for number, node in enumerate([*self._waits(recording, origins), *of_agents]):
            node.setdefault("sequence", -1 - number)
            self.children[node["parent"]].append(node)

    def node(self, sequence: int) -> Node:
        """Return the call, session or message that an event ended."""
        return self._nodes[sequence]

    def nodes_in(self, origin: int) -> list[Node]:
        """Return the calls, sessions and messages of one journey."""
        return self._by_origin[origin]

    def chain_to(self, event: int) -> Iterator[Node]:
        """Yield the node that an event ended, then the node that started it, and so on."""
        return self.chain_from(next(self._ended_by(event), None))

    def chain_from(self, node: Node | None) -> Iterator[Node]:
        """Yield a node, then the node that started it, and so on.

        If a parent never ended, for example after a crash, the chain continues with a node that
        ended earlier.
        """
        passed = set()
        while node is not None:
            yield node
            passed.add(node["sequence"])
            earlier = (
                other
                for other in self._ended_by(node.get("opened") or node["sequence"])
                if other["time"] <= node["start"] + ROUNDING
                if self._outermost(other)["sequence"] not in passed
            )
            node = self._nodes.get(node["parent"]) or next(earlier, None)

    def is_detached(self, node: Node) -> bool:
        """Return whether a node outlived a successful caller, which thus did not wait for it."""
        caller = self._nodes.get(node.get("parent", NO_EVENT))
        return bool(caller and caller["outcome"] == "ok" and node["sequence"] > caller["sequence"])

    def is_left_over(self, node: Node) -> bool:
        """Return whether a node was cancelled as its caller ended, like the rest of a quorum."""
        caller = self._nodes.get(node.get("parent", NO_EVENT))
        is_cancelled = node["outcome"] == "cancelled"
        return bool(caller and is_cancelled and abs(node["time"] - caller["time"]) <= ROUNDING)

    def _ended_by(self, event: int) -> Iterator[Node]:
        """Yield the nodes ended by an event or by its causes within the same journey."""
        origin = self._origins.of_events[event]
        while event != NO_EVENT and self._origins.of_events[event] == origin:
            if event in self._nodes:
                yield self._nodes[event]
            event = int(self._origins.causes[event])

    def _outermost(self, node: Node) -> Node:
        while node["parent"] in self._nodes:
            node = self._nodes[node["parent"]]
        return node

    def _add(self, rows: pl.DataFrame) -> list[Node]:
        anchors = self._origins.anchors_before(rows["sequence"].to_numpy())
        added = rows.to_dicts()
        for node, anchor in zip(added, anchors.tolist(), strict=True):
            self._nodes[node["sequence"]] = node
            self._by_anchor[anchor].append(node)
            self._by_origin[node["origin"]].append(node)
        return added

    # -- Agents ------------------------------------------------------------------------------------

    def _add_agents(self, recording: Events, origins: pl.Series) -> list[Node]:
        """Add the sessions and messages, and return the exchanges and waits that follow."""
        if not any(event.event_name in recording.counts for event in _OF_AGENTS):
            return []
        sessions = self._add(nodes.session_nodes(recording, origins))
        self.sessions = [session["sequence"] for session in sessions]
        messages = self._add(nodes.message_nodes(recording, origins))
        with_agents = list({node["origin"] for node in (*sessions, *messages)})
        if not with_agents:
            return []
        scopes = Scopes(recording, with_agents, self._nodes)
        own = [node for origin in with_agents for node in self._by_origin[origin]]
        for node in own:
            _adopt(node, scopes.caller_of(node))
        for session in sessions:
            _note_end(session, scopes)
        by_number = {session["number"]: session for session in sessions}
        for message in messages:
            _join_session(message, by_number.get(message["number"]))
            if is_queued_one_way(message):
                self.queued_messages[message["parent"]].append(message)
        # Callers end last, so a call in a handler gets the name that the handler has by then.
        for call in sorted(own, key=lambda node: -node["sequence"]):
            self._inherit_name(call)
        exchanges = Exchanges({node["sequence"]: node for node in own}, scopes).nodes()
        return [*exchanges, *_waits_in_mailboxes(messages)]

    def _inherit_name(self, call: Node) -> None:
        """List the service time of a call under the handler that waited for it, if there is one."""
        caller = self._nodes.get(call["parent"])
        if caller is None or call["kind"] in {MESSAGE, SESSION} or self.is_detached(call):
            return
        if caller["kind"] == MESSAGE or "shown_as" in caller:
            call["shown_as"] = caller.get("shown_as", caller["stage"])

    # -- Waits -------------------------------------------------------------------------------------

    def _waits(self, recording: Events, origins: pl.Series) -> Iterator[Node]:
        """Yield the waits of calls and sessions, each with its owner as `parent`."""
        is_own = pl.col("origin").is_in(origins.implode())
        waits = waits_of(recording).filter(is_own).to_dicts()
        owners = [self._possible_owners(wait) for wait in waits]
        # Where calls run side by side, times do not tell which one waited, but causes do.
        unclear = {
            wait["origin"] for wait, each in zip(waits, owners, strict=True) if len(each) > 1
        }
        scopes = Scopes(recording, list(unclear), self._nodes) if unclear else None
        for wait, candidates in zip(waits, owners, strict=True):
            if candidates:
                owner = _owner(wait, candidates, scopes.node_at(wait["event"]) if scopes else None)
                stage, end = wait["stage"] or owner["stage"], min(wait["time"], owner["time"])
                yield as_wait(wait | {"parent": owner["sequence"], "stage": stage, "time": end})

    def _possible_owners(self, wait: Node) -> list[Node]:
        """Return the calls that may have waited: those to that service, or else all that run."""
        only_in, start = wait["only_in"], wait["start"] + ROUNDING
        covering = [
            node
            for node in self._near(wait["event"], wait["origin"])
            if node["start"] <= start < node["time"]
            if only_in != IN_FAILED_CALL or node["outcome"] != "ok"
        ]
        return (
            [node for node in covering if node["sequence"] == wait["event"]]
            or [node for node in covering if wait["stage"] is None and node["kind"] == SESSION]
            or [node for node in covering if node["stage"] == (wait["held_by"] or wait["stage"])]
            or [
                node
                for node in covering
                if not only_in and (node["runs_code"] or node.get("has_coordinator"))
            ]
        )

    def _near(self, event: int, origin: int) -> list[Node]:
        """Return the nodes that belong to the same request or delivery as an event."""
        anchor = self._origins.anchor_of(event)
        is_known = anchor != NO_EVENT and anchor in self._by_anchor
        return self._by_anchor[anchor] if is_known else self._by_origin[origin]


def _depth(node: Node) -> tuple[float, int]:
    """Return a sort key for nesting depth: the innermost node starts last and ends first."""
    return round(node["start"], 9), -node["sequence"]


def _owner(wait: Node, candidates: list[Node], scope: Node | None) -> Node:
    """Return the node that waited, given the one whose code emitted the event of the wait."""

    def fit(node: Node) -> tuple[object, ...]:
        is_callee = scope is not None and node["parent"] == scope["sequence"]
        is_called = is_callee and node["stage"] == wait["stage"]
        return node is scope, is_called, node["time"] >= wait["time"] - ROUNDING, _depth(node)

    return max(candidates, key=fit)


def _adopt(node: Node, caller: Node | None) -> None:
    """Set the parent of a session or message, or correct that of a call made by an agent."""
    if node.setdefault("parent", None) is not None and node["kind"] == queue.DELIVERIES.name:
        return  # it belongs to the publication of its message
    if caller is not None and (node["parent"] is None or caller["kind"] in {MESSAGE, SESSION}):
        node["parent"] = caller["sequence"]


def _note_end(session: Node, scopes: Scopes) -> None:
    """Add to a session without a coordinator the node that ended it, as `last`.

    If another process than its starter ended it, `causes` has the events that led to the end. A
    timer, for example, does not wait for what the code that set it does next.
    """
    if session["has_coordinator"]:
        return
    session["last"] = scopes.last_within(session)
    first, event = (scopes.events.get(session[name]) for name in ("opened", "sequence"))
    if first is None or event is None or first.process != event.process:
        session["causes"] = causes = set()
        while event is not None and event.sequence > session["opened"]:
            causes.add(event.sequence)
            event = scopes.events.get(event.cause)


def _join_session(message: Node, session: Node | None) -> None:
    """List a message under the protocol of its session, unless it was sent after the end."""
    is_within = session is not None and message["start"] < session["time"] - ROUNDING
    message["session"] = session if is_within else None
    if session is not None and is_within:
        message["shown_as"] = session["stage"]


def _waits_in_mailboxes(messages: list[Node]) -> Iterator[Node]:
    """Yield the time from the arrival of each message until its agent began to handle it."""
    for message in messages:
        arrived, began = message["arrived"], message["began"]
        if began is None:
            message["doubt"] = None if arrived is None else doubts.UNFINISHED_HANDLER
        elif began > arrived + ROUNDING:
            times = {"start": arrived, "time": began}
            yield as_wait({"parent": message["sequence"], "stage": message["stage"], **times})
