"""The legs of a journey in a simulation, from the same tree and steps as `lab.breakdown`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.breakdown.nodes import MESSAGE, WAIT, Node
from foundation_lab.analytics.analyses.breakdown.tree import Tree
from foundation_lab.analytics.analyses.breakdown.waits import waits_of
from foundation_lab.analytics.traces import traced
from foundation_lab.analytics.traces.legs import (
    IN_FLIGHT,
    RETRY_DELAY,
    WAITING,
    Leg,
    Trace,
    leg_of,
    wait_for,
)
from foundation_lab.analytics.traces.queued import message_legs
from foundation_lab.charts.drawing.texts import call_name
from foundation_lab.measures.items import ROUNDING
from foundation_lab.recording.entities import steps as entity_steps
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.sessions.table import sessions_of
from foundation_lab.recording.storage.lookups import events_with_ids
from foundation_lab.recording.work.declared import span_steps
from foundation_lab.recording.work.journeys import parts
from foundation_lab.recording.work.journeys.origins import origins_of, sequences
from foundation_lab.recording.work.kinds import JOURNEYS, PROCESSES, Work, has_entities
from foundation_lab.telemetry.events import model, queue, retry

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator

    from foundation_lab.recording.events import Events


def journey_of(recording: Events, request: str | int | None) -> Trace | None:
    """Return a journey by correlation id or row number, or else the slowest one, if any."""
    run = whole_run(recording)
    if isinstance(request, str) and has_entities(run):
        return _of_span(run, request)
    rows = _with_id(run, request) if isinstance(request, str) else _in_row(recording, request)
    if rows.is_empty():  # a model may have nothing but spans
        return traced.journey_of_spans(recording, request)
    row = rows.row(0, named=True)
    whole = leg_of("whole", None, row["client"], row)
    if has_entities(run):
        so_far = rows.with_columns(pl.col("time").fill_null(run.horizon[1]))
        return _of_steps(whole, entity_steps.steps(run, so_far))._replace(noun=PROCESSES.noun)
    return Trace(whole, _through_services(run, row["origin"]))


def _with_id(run: Events, request: str) -> pl.DataFrame:
    """Return the journey that contains an id, which may be that of one of its sessions."""
    work = Work(JOURNEYS, run)
    journeys = pl.concat([work.ended, work.unfinished])
    first = events_with_ids(run, pl.Series([request]))["sequence"].head(1)
    if first.is_empty():
        first = sessions_of(run).all.filter(session_id=request)["opened"].head(1)
    origins = origins_of(run).of_events[first.to_list()]
    return journeys.filter(pl.col("origin").is_in(origins.tolist()))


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


def _of_span(run: Events, request: str) -> Trace | None:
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
    return _of_steps(leg_of("whole", None, span["name"], span), span_steps.steps(run, spans))


def _of_steps(whole: Leg, steps: pl.DataFrame) -> Trace:
    legs = [
        wait_for(stage, whole.key, start, end)
        if is_waiting
        else Leg(None, whole.key, stage, start, end, "ok")
        for stage, is_waiting, start, end in steps["stage", "is_waiting", "start", "time"].rows()
    ]
    if legs and whole.state == IN_FLIGHT:
        state = WAITING if legs[-1].state == WAITING else IN_FLIGHT
        legs[-1] = legs[-1]._replace(end=whole.end, state=state)
    return Trace(whole, [whole, *legs])


# -- Services and agents ---------------------------------------------------------------------------


def _through_services(run: Events, origin: int) -> list[Leg]:
    tree = Tree(run, pl.Series([origin]))
    of_messages, answered = message_legs(run, origin)
    calls = {call["sequence"]: call for call in tree.calls.to_dicts()}
    legs = [*_unfinished_parts(run, origin), *of_messages]
    anchors = {leg.key: leg.key for leg in legs}
    requests = parts.requests(run).filter(origin=origin)
    anchors |= dict(requests["opened", "sequence"].drop_nulls().rows())
    exits = set(sequences(run, queue.DeadLettered, queue.Redriven).tolist())

    for node in tree.nodes_in(origin):
        key, parent = node["sequence"], node["parent"]
        if key in answered:
            continue
        # A call that never ended is not recorded, so its callees go below the request or delivery.
        (anchor,) = origins_of(run).anchors_before(np.array([node.get("opened", key)])).tolist()
        if (parent is None or anchor in exits) and anchors.get(anchor) != key:
            parent = anchors.get(anchor)
        parent = answered[parent].key if parent in answered else parent
        call = calls.get(key, {})
        error = call.get("error", node.get("reason"))
        legs.append(leg_of(key, parent, _name(node, call), node | {"error": error}))
    waits = [node for nodes in tree.children.values() for node in nodes if node["kind"] == WAIT]
    if in_flight := {leg.key: leg for leg in legs if leg.state == IN_FLIGHT}:
        waits += _waits_in_flight(run, origin, in_flight, {wait.get("event") for wait in waits})
    return [*_wait_legs(run, waits, answered), *legs]


def _unfinished_parts(run: Events, origin: int) -> Iterator[Leg]:
    rows = pl.concat([parts.requests(run), parts.sessions(run)])
    rows = rows.filter(pl.col("outcome").is_null(), origin=origin)
    anchors = origins_of(run).anchors_before(rows["opened"].to_numpy()).tolist()
    for row, anchor in zip(rows.to_dicts(), anchors, strict=True):
        yield leg_of(row["opened"], anchor, row["name"], row)


def _name(node: Node, call: dict[str, Any]) -> str:
    if node["kind"] == MESSAGE:
        return f"{node['from']} → {node['stage']}: {node['type']}"
    if not call:
        return str(node["stage"])
    attempt = call["attempt"] or 1
    return call_name(call, with_kind=False) + f" (attempt {attempt})" * (attempt > 1)


def _waits_in_flight(
    run: Events, origin: int, in_flight: dict[Hashable, Leg], known: set[int | None]
) -> Iterator[Node]:
    """Yield the waits of unfinished requests and deliveries, for which the tree has no nodes."""
    queues = set(run.frame(queue.Published, ["service_id"]).to_series().unique())
    for wait in waits_of(run).filter(pl.col("only_in").is_null(), origin=origin).to_dicts():
        owner = in_flight.get(origins_of(run).anchor_of(wait["event"]))
        if owner and wait["event"] not in known and wait["stage"] not in queues:
            end = owner.end if wait["time"] > run.horizon[1] else wait["time"]
            times = {"start": max(wait["start"], owner.start), "time": end}
            yield wait | times | {"parent": owner.key, "stage": wait["stage"] or "agents"}


def _wait_legs(run: Events, waits: list[Node], answered: dict[int, Leg]) -> Iterator[Leg]:
    """Yield the waits for slots and agents, and the backoffs of retries."""
    backoffs = set(sequences(run, retry.Backoff, model.Call).tolist())
    for wait in waits:
        parent, start, end = wait["parent"], wait["start"], wait["time"]
        if delivery := answered.get(parent):  # the time before it has legs already
            parent, start = delivery.key, max(start, delivery.start)
        if wait.get("event") in backoffs:
            yield Leg(None, parent, RETRY_DELAY, start, end, RETRY_DELAY)
        elif end > start + ROUNDING:
            yield wait_for(wait["stage"], parent, start, end)
