"""The legs of simulated requests and journeys, from the same tree and steps as `lab.breakdown`."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.breakdown import doubts
from foundation_lab.analytics.analyses.breakdown.nodes import EXCHANGE, MESSAGE, SESSION, WAIT, Node
from foundation_lab.analytics.analyses.breakdown.tree import Tree
from foundation_lab.analytics.analyses.breakdown.waits import waits_of
from foundation_lab.analytics.waterfalls import traced
from foundation_lab.analytics.waterfalls.legs import (
    IN_FLIGHT,
    REQUEST,
    WAITING,
    Leg,
    LegTree,
    leg_of,
    wait_for,
)
from foundation_lab.analytics.waterfalls.queued import message_legs
from foundation_lab.recording.calls.roles import kinds_with_role, leaf_kinds
from foundation_lab.recording.event_causes.origins import NO_EVENT, origins_of, sequences
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.sessions.table import TOO_LATE, may_have_sessions, sessions_of
from foundation_lab.recording.simpy_processes import steps as entity_steps
from foundation_lab.recording.storage.lookups import events_with_ids
from foundation_lab.recording.work.custom_services import undeclared_services
from foundation_lab.recording.work.declared import span_steps
from foundation_lab.recording.work.journeys import parts
from foundation_lab.recording.work.kinds import (
    AGENT_MESSAGES,
    JOURNEYS,
    MESSAGES,
    PROCESSES,
    SESSIONS,
    Work,
    has_entities,
)
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.telemetry.events import coordination, model, queue, retry
from foundation_lab.telemetry.resource_facts import has_unobserved

if TYPE_CHECKING:
    from collections.abc import Collection, Hashable, Iterator

    from foundation_lab.recording.events import Events

_UNANSWERED: Final = "a call that gave up may have been waiting for one that never ended"


class Journeys:
    """The journeys that contain some ids, each of a request, a session or a message.

    They are traced together, because hundreds take hardly longer than one.
    """

    def __init__(self, recording: Events, ids: Collection[str]) -> None:
        self._run = run = whole_run(recording)
        self._pieces = _pieces_with(run, ids)
        self._origins = _origins_of_ids(run, ids, self._pieces)
        self._legs = _Legs(run, set(self._origins.values())).by_origin if self._origins else {}
        self._rows: dict[int, dict[str, Any]] | None = None

    def journey(self, request: str) -> LegTree | None:
        """Return the session or message with an id, or else all the work that it belongs to."""
        legs = self._legs.get(self._origins.get(request, NO_EVENT), [])
        if request in self._pieces and (trace := _piece(self._pieces[request], legs, request)):
            return trace
        if self._rows is None:
            work = Work(JOURNEYS, self._run)
            rows = pl.concat([work.ended, work.unfinished])
            rows = rows.filter(pl.col("origin").is_in(list(self._legs)))
            self._rows = {row["origin"]: row for row in rows.to_dicts()}
        row = self._rows.get(self._origins.get(request, NO_EVENT))
        return None if row is None else _journey(row, self._legs[row["origin"]], request)

    def request(self, call: dict[str, Any]) -> LegTree | None:
        """Return a row of `Recording.calls` with what it started, if it began its journey."""
        request = call["correlation_id"]
        legs = self._legs.get(self._origins.get(request, NO_EVENT), [])
        # The calls of a period have other numbers than in the whole run.
        same = call["service"], call["start"], call["time"]
        whole = next((leg for leg in legs if leg.parent is None and leg[2:5] == same), None)
        if whole and whole.start == whole.end and any(leg.end > whole.end for leg in legs):
            return self.journey(request)  # it only handed its work over, so it has no axis
        return whole and LegTree(whole, legs, request, is_journey=False)


def journey_of(recording: Events, request: str | int | None) -> LegTree | None:
    """Return a journey by correlation id or row number, or else the slowest one, if any."""
    run = whole_run(recording)
    if isinstance(request, str):
        if found := Journeys(run, [request]).journey(request):
            return found
        return (
            _of_span(run, request) if has_entities(run) else traced.journey_of_spans(run, request)
        )
    rows = _in_row(recording, request)
    if rows.is_empty():  # a model may have nothing but spans
        return traced.journey_of_spans(recording, request)
    row = rows.row(0, named=True)
    if has_entities(run):
        so_far = rows.with_columns(pl.col("time").fill_null(run.horizon[1]))
        trace = _of_steps(
            leg_of("whole", None, row["client"], row), entity_steps.steps(run, so_far)
        )
        return trace._replace(id=None if request is None else str(request), noun=PROCESSES.noun)
    legs = _Legs(run, {row["origin"]}).by_origin[row["origin"]]
    return _journey(row, legs, row["correlation_id"])


def _journey(row: dict[str, Any], legs: list[Leg], request: str | None) -> LegTree:
    roots = (leg for leg in legs if leg.parent is None)
    role = min(roots, key=lambda leg: leg.start, default=Leg(None, None, "", 0, 0, "ok")).role
    noun = {"call": REQUEST, "session": "session"}.get(role, "message")
    return LegTree(leg_of("whole", None, row["client"], row), legs, request, noun)


def _pieces_with(run: Events, ids: Collection[str]) -> dict[str, dict[str, Any]]:
    """Return the sessions and messages with some ids, each with the event that `opened` it."""
    wanted = pl.Series(list(ids), dtype=pl.String).implode()
    found = {}
    if may_have_sessions(run):
        sessions = sessions_of(run).all.filter(pl.col("session_id").is_in(wanted))
        rows = sessions.drop_nulls("opened")
        found = {row["session_id"]: row | {"kind": SESSIONS} for row in rows.to_dicts()}
    for kind, event in ((MESSAGES, queue.Published), (AGENT_MESSAGES, coordination.MessageSent)):
        sent = run.frame(event, ["message_id", "sequence"]).rename({"sequence": "opened"})
        if len(sent := sent.filter(pl.col("message_id").is_in(wanted))):
            rows = sent.join(Work(kind, run).ended, "message_id", "left", maintain_order="left")
            found |= {row["message_id"]: row | {"kind": kind} for row in rows.to_dicts()}
    return found


def _piece(row: dict[str, Any], legs: list[Leg], request: str) -> LegTree | None:
    """Return a session or message that has ended, with its part of the legs of its journey."""
    if row["sequence"] is None:
        return None
    whole = next((leg for leg in legs if leg.key == row["sequence"]), None)
    if row["kind"] == MESSAGES:  # the leg of its publication takes no time
        whole = leg_of(row["opened"], None, row["service"], row, detail="message", is_idle=True)
    if whole is None:
        return None
    children: dict[Hashable, list[Leg]] = defaultdict(list)
    for leg in legs:
        children[leg.parent].append(leg)
    own = [whole._replace(parent=None)]
    for leg in own:  # the list grows
        own += [] if leg.key is None else children.pop(leg.key, [])
    if row["kind"] == SESSIONS:
        return LegTree(whole, own, request, "session")
    return LegTree(whole, own, request, "message", is_journey=False)


def _origins_of_ids(
    run: Events, ids: Collection[str], pieces: dict[str, dict[str, Any]]
) -> dict[str, int]:
    wanted = pl.Series(list(ids), dtype=pl.String)
    events = events_with_ids(run, wanted).unique("correlation_id", keep="first")
    first = {name: row["opened"] for name, row in pieces.items()}
    first |= dict(events["correlation_id", "sequence"].rows())
    origins = zip(first, origins_of(run).of_events[list(first.values())].tolist(), strict=True)
    return {request: origin for request, origin in origins if origin != NO_EVENT}


def _in_row(recording: Events, number: int | None) -> pl.DataFrame:
    work = Work(PROCESSES if has_entities(recording) else JOURNEYS, recording)
    ended = work.listed
    if number is None:
        slowest = ended["duration"].arg_max()
        return work.unfinished.head(1) if slowest is None else ended.slice(slowest, 1)
    if not -len(ended) <= number < len(ended):
        raise ValueError(
            f"request={number} is out of range. Pass the number of one of the {len(ended):,} rows "
            f"of run.work({work.kind.name!r})."
        )
    return ended.slice(number, 1)


# -- SimPy models ----------------------------------------------------------------------------------


def _of_span(run: Events, request: str) -> LegTree | None:
    """Return the steps of the outermost span with an id. Only spans have ids in a SimPy model."""
    spans = traced.spans_as_work(run)
    spans = spans.filter(traced.has_id(spans, request)).head(1)
    if spans.is_empty():
        raise ValueError(
            f"No span found for request={request!r}. SimPy processes have no correlation ids, so "
            "pass the number of a row of run.work('processes')."
        )
    span = spans.row(0, named=True)
    if span["outcome"] is None or not span_steps.can_be_followed(run, spans):
        return traced.journey_of_spans(run, request)
    trace = _of_steps(leg_of("whole", None, span["name"], span), span_steps.steps(run, spans))
    return trace._replace(id=request, noun="span")


def _of_steps(whole: Leg, steps: pl.DataFrame) -> LegTree:
    legs = []
    for step in steps.to_dicts():
        stage, start, end = step["stage"], step["start"], step["time"]
        doubt = doubts.caveat_on(stage, doubts.PLAIN_EVENT) if step["is_mixed"] else ""
        if step["is_waiting"]:
            legs.append(wait_for(stage, whole.key, start, end))
        else:
            legs.append(Leg(None, whole.key, stage, start, end, "ok", doubt=doubt))
    if legs and whole.state == IN_FLIGHT:
        state = WAITING if legs[-1].state == WAITING else IN_FLIGHT
        legs[-1] = legs[-1]._replace(end=whole.end, state=state)
    return LegTree(whole, [whole, *legs])


# -- Services and agents ---------------------------------------------------------------------------


class _Legs:
    """The legs of the journeys with some origins, as `by_origin`."""

    def __init__(self, run: Events, origins: set[int]) -> None:
        self._run, self._origins = run, origins_of(run)
        self._tree = Tree(run, pl.Series(sorted(origins)))
        calls = self._tree.calls["sequence", "error", "operation"]
        self._calls = {sequence: texts for sequence, *texts in calls.rows()}
        self._wrappers = kinds_with_role(run, "wrapper", "queue")
        self._leaves = leaf_kinds(run, "server")
        self._undeclared = undeclared_services(run)
        self._backoffs = set(sequences(run, retry.Backoff, model.Call).tolist())
        self._exits = set(sequences(run, queue.DeadLettered, queue.Redriven).tolist())
        self._may_hide_waits = has_unobserved(run.facts.resources)
        self.by_origin, self._answered = message_legs(run, origins)

        requests = parts.requests(run).with_columns(is_session=False)
        started = pl.concat([requests, parts.sessions(run).with_columns(is_session=True)])
        self._anchors: dict[Hashable, Hashable] = {}
        for row in started.filter(pl.col("origin").is_in(list(origins))).to_dicts():
            self._add_start(row)
        for origin in origins:
            legs = self.by_origin[origin]
            self._anchors |= {leg.key: leg.key for leg in legs if leg.key is not None}
            in_flight = {leg.key: leg for leg in legs if leg.state == IN_FLIGHT}
            nodes = self._tree.nodes_in(origin)
            self._messages = {node["sequence"] for node in nodes if node["kind"] == MESSAGE}
            self._sessions = {n["number"]: n["sequence"] for n in nodes if n["kind"] == SESSION}
            inner = [
                each for node in nodes for each in self._tree.children.get(node["sequence"], ())
            ]
            if in_flight:
                inner += self._waits_in_flight(origin, in_flight, {n.get("event") for n in inner})
            legs[:0] = self._waits(inner)
            legs += [self._leg(node) for node in nodes if node["sequence"] not in self._answered]

    def _add_start(self, row: dict[str, Any]) -> None:
        """Note the event that a request began with, and add work that has no node as yet."""
        if row["outcome"] is None:
            (anchor,) = self._origins.anchors_before(np.array([row["opened"]])).tolist()
            parent = None if anchor == NO_EVENT else anchor
            role = "session" if row["is_session"] else "call"
            leg = leg_of(row["opened"], parent, row["name"], row, role=role)
            self.by_origin[row["origin"]].append(leg)
        elif not row["is_session"]:
            self._anchors[row["opened"]] = row["sequence"]

    def _leg(self, node: Node) -> Leg:
        key, parent, kind = node["sequence"], node["parent"], node["kind"]
        # A call that never ended is not recorded, so its callees go below the request or delivery.
        if parent is None or self._exits:
            (anchor,) = self._origins.anchors_before(np.array([node.get("opened", key)])).tolist()
            if (parent is None or anchor in self._exits) and self._anchors.get(anchor) != key:
                parent = self._anchors.get(anchor)
        if parent in self._answered:
            parent = self._answered[parent].key
        if kind == MESSAGE and parent not in self._messages:
            # Its parent is the code that sent it, which is often not a part of its session.
            parent = self._sessions.get(node["number"], parent)
        error, operation = self._calls.get(key) or (node.get("reason"), None)
        work = node | {"error": error, "operation": operation}
        more = {"doubt": self._doubt(node), "is_idle": node["is_waiting"]}
        if kind == MESSAGE:
            more.update(role="message", detail=node["type"], sender=node["from"])
        elif kind == SESSION:  # outside its handlers, a built-in protocol only waits for timers
            more.update(role="session", is_idle=node["is_built_in"] or node["outcome"] == "timeout")
        else:
            role = "wrapper" if kind in self._wrappers else "call"
            more.update(role=role, attempt=node["attempt"])
        return leg_of(key, parent, node["stage"], work, **more)

    def _doubt(self, node: Node) -> str:
        """Return why the own time of a node may not all be work, as `lab.breakdown` would."""
        if node.get("reason") == TOO_LATE:  # no handler ran
            return ""
        reason = node.get("doubt")
        if node["stage"] in self._undeclared:
            reason = doubts.UNDECLARED_JOBS
        elif self._may_hide_waits and node["kind"] not in self._leaves:
            reason = doubts.UNOBSERVED_RESOURCE
        elif "causes" in node:
            reason = doubts.TIMER_OR_WORK
        elif self._tree.queued_messages.get(node["sequence"]):
            reason = reason or doubts.UNSEEN_SIGNAL
        if reason:
            return doubts.caveat_on(node["stage"], reason)
        gave_up = node["runs_code"] and node["outcome"] in {"timeout", "cancelled"}
        return _UNANSWERED if gave_up and not self._tree.children.get(node["sequence"]) else ""

    def _waits(self, nodes: list[Node]) -> Iterator[Leg]:
        """Yield the waits for slots, agents and replies among some nodes, and the backoffs."""
        for node in nodes:
            parent, start, end = node["parent"], node["start"], node["time"]
            if delivery := self._answered.get(parent):  # the time before it has legs already
                parent, start = delivery.key, max(start, delivery.start)
            if node["kind"] == EXCHANGE:
                yield Leg(None, parent, "", start, end, "ok", role="exchange")
            elif node["kind"] == WAIT and end > start + ROUNDING:
                detail = "backoff" if node.get("event") in self._backoffs else ""
                yield wait_for(node["stage"], parent, start, end, detail)

    def _waits_in_flight(
        self, origin: int, in_flight: dict[Hashable, Leg], known: set[int | None]
    ) -> Iterator[Node]:
        """Yield the waits of unfinished requests and deliveries, which the tree lacks."""
        run = self._run
        queues = set(run.frame(queue.Published, ["service_id"]).to_series().unique())
        for wait in waits_of(run).filter(pl.col("only_in").is_null(), origin=origin).to_dicts():
            owner = in_flight.get(self._origins.anchor_of(wait["event"]))
            if owner and wait["event"] not in known and wait["stage"] not in queues:
                end = owner.end if wait["time"] > run.horizon[1] else wait["time"]
                times = {"start": max(wait["start"], owner.start), "time": end, "kind": WAIT}
                yield wait | times | {"parent": owner.key, "stage": wait["stage"] or "agents"}
