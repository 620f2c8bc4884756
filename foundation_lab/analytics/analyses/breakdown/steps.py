"""The critical path of a journey through services, queues and agents.

`analytics.critical_path` traces a request backwards from its end. A journey, however, may end with
work that its request did not wait for. Its path therefore climbs from that work up to the request,
following each caller only until it started the next call in the chain.

Messages between agents are followed in the same way. The path climbs from the reply that a caller
waited for, or from the handler that ended a session, back to the first message.
"""

from __future__ import annotations

import math
from itertools import dropwhile, groupby
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.breakdown import doubts
from foundation_lab.analytics.analyses.breakdown.nodes import EXCHANGE, MESSAGE, SESSION, Node
from foundation_lab.analytics.analyses.breakdown.tree import Tree
from foundation_lab.analytics.calls.call_trees import end_order, path_steps
from foundation_lab.analytics.calls.groups import balancers
from foundation_lab.recording.calls.roles import leaf_kinds
from foundation_lab.recording.simpy_processes.steps import STEP_SCHEMA
from foundation_lab.recording.work.custom_services import undeclared_services
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.telemetry.resource_facts import has_unobserved

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from foundation_lab.recording.events import Events

_JOURNEYS_IN_TREE: Final = 2_000
"""A tree takes 140 queries however small it is, but holds its nodes as Python objects."""


def steps_of_each(recording: Events, samples: Sequence[pl.DataFrame]) -> Iterator[pl.DataFrame]:
    """Yield the `_steps` of each sample of journeys. Small samples share a tree."""
    batches = np.cumsum([len(sample) for sample in samples]) // _JOURNEYS_IN_TREE
    for _, own in groupby(range(len(samples)), batches.__getitem__):
        together = [samples[place] for place in own]
        tree = Tree(recording, pl.concat(sample["origin"] for sample in together))
        paths = _Paths(tree)
        yield from (_steps(recording, sample, tree, paths) for sample in together)


def _steps(recording: Events, journeys: pl.DataFrame, tree: Tree, paths: _Paths) -> pl.DataFrame:
    """Split each finished journey into steps that cover it with no gaps or overlaps.

    In the result, `journey` is a row index into `journeys`, `time` is the end of the step,
    `sequence` is that of its node, and `doubt` is null unless its phase is uncertain; see `doubts`.
    The replicas behind a load balancer count as one stage, as in the service map.
    """
    undeclared, leaves = undeclared_services(recording), leaf_kinds(recording, "server")
    may_hide_waits = has_unobserved(recording.facts.resources)

    def stage(step: Node) -> object:
        """Return the name to list a step under. Only known service may get that of its caller."""
        is_own = step["is_waiting"] or step["stage"] in undeclared
        return step["stage"] if is_own else step.get("shown_as", step["stage"])

    def doubt(step: Node) -> object:
        if may_hide_waits and not step["is_waiting"] and step.get("kind") not in leaves:
            return doubts.UNOBSERVED_RESOURCE
        is_undeclared = step["stage"] in undeclared and not step["is_waiting"]
        return doubts.UNDECLARED_JOBS if is_undeclared else step.get("doubt")

    copied = ("is_waiting", "start", "time", "sequence")
    found = [
        (number, stage(step), *map(step.get, copied), doubt(step))
        for number, journey in enumerate(journeys.iter_rows(named=True))
        for step in paths.of_journey(journey)
    ]
    calls = tree.calls.filter(pl.col("origin").is_in(journeys["origin"].implode()))
    groups = balancers(recording, calls)
    balancer_of = {replica: group.name for group in groups for replica in group.members}
    types = STEP_SCHEMA | {"sequence": pl.Int64, "doubt": pl.String}
    schema = {name: types[name] for name in ("journey", "stage", *copied, "doubt")}
    rows = pl.DataFrame(found, schema, orient="row")
    return rows.with_columns(pl.col("stage").replace(balancer_of))


class _Paths:
    """The critical paths in a tree. All methods yield steps in reverse order."""

    def __init__(self, tree: Tree) -> None:
        self._tree = tree
        self._awaited: dict[int | None, list[Node]] = {}
        for caller, nodes in tree.children.items():
            self._awaited[caller] = _awaited([node for node in nodes if not tree.is_detached(node)])
        # To `path_steps`, a session is a leaf, so that its steps can be told from those around it.
        self._of_sessions = {key: self._awaited.pop(key, []) for key in tree.sessions}

    def of_journey(self, journey: Node) -> Iterator[Node]:
        """Yield the steps of a row of journeys."""
        client = {"stage": journey["client"], "is_waiting": False}
        chain = dropwhile(self._tree.is_left_over, self._tree.chain_to(journey["sequence"]))
        return self._climb(chain, client | {"start": journey["start"], "time": journey["time"]})

    def _climb(
        self, chain: Iterable[Node], span: Node, session: Node | None = None
    ) -> Iterator[Node]:
        """Cover `span` by following each node until it started the previous one in `chain`.

        What the chain leaves uncovered is a step of `span` itself. Pass a `session` without a
        coordinator if the chain starts at its end.
        """
        now = span["time"]
        for node in chain:
            has_ended = node["time"] < now - ROUNDING
            if has_ended and node["kind"] == "consumer" and node["outcome"] != "ok":
                continue  # its message had returned to the queue
            start = min(max(node["start"], span["start"]), now)
            if has_ended and node["kind"] == MESSAGE and start <= node["time"]:
                yield _after_handling(node, now)
                now = node["time"]
            is_among_peers = node["kind"] == SESSION and not node["has_coordinator"]
            if start < now and is_among_peers and session is None:
                yield from self._of_session(node | {"start": start, "time": now})
            elif start < now:
                found = self._descend(node, start, now, session)
                yield from _in_session(node, found) if node["kind"] == SESSION else found
            now = start
            if now <= span["start"]:
                return
        yield span | {"time": now}

    def _descend(
        self, node: Node, start: float, now: float, session: Node | None
    ) -> Iterator[Node]:
        """Cover a period of a node with its own steps, and those of the nodes that it awaited."""
        key, awaited = node["sequence"], self._awaited
        usual = awaited.get(key, [])
        if session is not None or abs(now - node["time"]) > ROUNDING:
            children = self._tree.children.get(key, [])
            awaited[key] = _awaited([each for each in children if _precedes(each, now, session)])
        elif key in self._of_sessions:
            awaited[key] = self._of_sessions[key]
        found = list(path_steps(node | {"start": start, "time": now}, awaited))
        awaited[key] = usual
        for step in found:
            if step["kind"] == EXCHANGE:
                yield from self._of_exchange(step, node)
            elif step["kind"] == SESSION and step["sequence"] != key:
                yield from self._of_session(step)
            else:
                yield from _around_messages(
                    step, self._tree.queued_messages.get(step["sequence"], [])
                )

    def _of_exchange(self, exchange: Node, waiter: Node) -> Iterator[Node]:
        span = waiter | {"start": exchange["start"], "time": exchange["time"]}
        return self._climb(self._tree.chain_from(exchange["last"]), span)

    def _of_session(self, session: Node) -> Iterator[Node]:
        """Cover the part of a session that is on the path."""
        if session["has_coordinator"]:
            return self._climb([self._tree.node(session["sequence"])], session)
        if session["outcome"] == "timeout":
            return _in_session(session, [session])
        chain = self._tree.chain_from(session["last"])
        span = session | {"doubt": doubts.HELD_REQUEST}
        return _in_session(session, self._climb(chain, span, session))


def _in_session(session: Node, found: Iterable[Node]) -> Iterator[Node]:
    """List the service time of some steps under a protocol, and its idle time as waiting.

    Outside its handlers, a built-in protocol only ever waits for a deadline or a timer. The code of
    a user's protocol may be working there, unless the session then timed out.
    """
    leader = session["sequence" if session["has_coordinator"] else "parent"]
    is_timed = session["is_built_in"] or session["outcome"] == "timeout"
    for step in found:
        is_own = step.get("is_after_handling") or step["sequence"] in {leader, session["sequence"]}
        if is_own and is_timed:
            yield step | {"stage": session["stage"], "is_waiting": True, "doubt": None}
        elif is_own and "causes" in session and not step.get("doubt"):
            yield step | {"shown_as": session["stage"], "doubt": doubts.TIMER_OR_WORK}
        else:
            yield step | {"shown_as": session["stage"]}


def _around_messages(step: Node, messages: list[Node]) -> Iterator[Node]:
    """Yield a step, doubting the part in which a message that it had sent was in a mailbox.

    The sender may have waited on a plain event that the handler set, and then worked for a while.
    Or it may have been working all along. The events are the same in both cases.
    """
    now = step["time"]
    for message in sorted(messages, key=lambda each: -each["began"]):
        is_within = step["start"] <= message["arrived"] and message["time"] <= step["time"]
        if is_within and message["arrived"] < now and not step["is_waiting"]:
            began = min(message["began"], now)
            yield step | {"start": began, "time": now}
            yield step | {"start": message["arrived"], "time": began, "doubt": doubts.UNSEEN_SIGNAL}
            now = message["arrived"]
    yield step | {"time": now}


def _after_handling(message: Node, now: float) -> Node:
    """Return the step from the end of a handler to its next effect, such as that of a timer."""
    doubt = message.get("doubt_after")
    return message | {
        "start": message["time"],
        "time": now,
        "is_after_handling": True,
        "doubt": doubt,
    }


def _precedes(node: Node, now: float, session: Node | None) -> bool:
    """Return whether a node had ended by `now`, and may have led to the end of a session."""
    if node["time"] > now + ROUNDING or (session and node["sequence"] >= session["sequence"]):
        return False
    if session and "causes" in session and node["parent"] == session["parent"]:
        return node.get("event", node["sequence"]) in session["causes"]
    return True


def _awaited(children: list[Node]) -> list[Node]:
    """Return the children of a node without the exchanges that it went on without."""
    nodes = [_ranked(node) for node in children]
    if len(nodes) == 1 or not any(node["kind"] == EXCHANGE for node in nodes):
        return nodes
    kept, now = [], math.inf
    for node in sorted(nodes, key=end_order, reverse=True):
        if node["duration"] and (node["kind"] != EXCHANGE or node["time"] <= now + ROUNDING):
            kept.append(node)
            now = min(now, node["start"])
    return kept


def _ranked(node: Node) -> Node:
    """Make a cancelled call end just before the call that superseded it, such as a hedge."""
    return node | {"time": node["time"] - ROUNDING} if node["outcome"] == "cancelled" else node
