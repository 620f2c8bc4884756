"""Finds out which messages between agents a node waited for.

Sending a message never blocks, so a message is on the critical path only if it led to something
that let its sender continue. Such a chain of messages is an *exchange*. Its node is a child of the
node that waited, and `last` is the node from which to climb back to the sender:

    web --draft--> editor --forward--> reviewer --reply--> web     last = reply

The time that a sender spent on a request that got no reply is a wait.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.analyses.breakdown import doubts
from foundation_lab.analytics.analyses.breakdown.nodes import (
    EXCHANGE,
    MESSAGE,
    SESSION,
    Node,
    as_wait,
)
from foundation_lab.stream_metrics.items import ROUNDING

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.analyses.breakdown.scopes import Scopes

_REQUEST: Final = "request"
"""The default type of the messages of `Agent.request`."""


class Exchanges:
    """The exchanges and reply timeouts among some nodes, whose parents are known."""

    def __init__(self, nodes: dict[int, Node], scopes: Scopes) -> None:
        self._nodes, self._scopes = nodes, scopes
        self._messages = [node for node in nodes.values() if node["kind"] == MESSAGE]
        self._by_sending = {message["opened"]: message for message in reversed(self._messages)}
        self._children: dict[int | None, list[Node]] = defaultdict(list)
        for node in nodes.values():
            self._children[node["parent"]].append(node)

    def nodes(self) -> list[Node]:
        """Return the exchanges and the waits, each with the node that waited as its `parent`."""
        found = [*self._for_replies(), *self._for_receivers()]
        found += self._for_signals(found)
        return [*found, *self._timeouts(), *self._resends_of_coordinators()]

    # -- Exchanges ---------------------------------------------------------------------------------

    def _for_replies(self) -> Iterator[Node]:
        """Yield the exchanges that ended with a reply to a request or to a coordinator."""
        for reply in self._messages:
            taker = self._scopes.node_at(reply["taken_after"])
            if taker is None or (taker["kind"] == SESSION and _has_waited(reply)):
                continue  # a coordinator that lets a reply wait is busy with something else
            first = self._first_since(taker, reply)
            if first is None and (first := self._request_for(reply, taker)) is not None:
                reply["parent"], first["doubt_after"] = first["sequence"], doubts.HELD_REQUEST
            # After a quorum, the remaining replies are taken by processes that do nothing more.
            is_used = reply["received"] in self._scopes.next_events
            if is_used or not _outlives_session(first or reply, reply["time"]):
                last = {"shown_as": taker.get("shown_as", taker["stage"])} | reply
                yield _exchange(taker, first or reply, last, reply["received"], reply["time"])

    def _for_receivers(self) -> Iterator[Node]:
        """Yield the exchanges of calls whose own code received a message from a `Mailbox`."""
        for call in self._nodes.values():
            if call["kind"] == MESSAGE or not call["runs_code"]:
                continue
            last = self._scopes.last_within(call)
            if last is None or last["kind"] != MESSAGE:
                continue
            if _has_waited(last):  # it was the message that waited for the call
                last.update(start=last["began"], arrived=last["began"], parent=call["sequence"])
            if (first := self._first_since(call, last)) is not None:
                yield _exchange(call, first, last, last["received"], call["time"])

    def _for_signals(self, known: list[Node]) -> list[Node]:
        """Return the exchanges whose last handler woke the sender, such as with a plain event.

        No event records that. It shows in the sender continuing at the very instant at which the
        handler ends, when none of its calls or other exchanges does.
        """
        ending: dict[tuple[int, float], list[Node]] = defaultdict(list)
        for message in self._messages:
            session = message["session"]
            is_handler = message["outcome"] == "ok" and message["taken_after"] is None
            if is_handler and message["duration"] and not (session and session["has_coordinator"]):
                ending[message["origin"], round(message["time"], 9)].append(message)
        explained = {(each["parent"], round(each["time"], 9)) for each in known}
        found: list[Node] = []
        for key in dict.fromkeys(message["parent"] for message in self._messages):
            node = self._nodes.get(key)
            if node is None or not node["runs_code"] or node["time"] == node.get("began"):
                continue
            for instant in _continuations(node, self._children[key]):
                if (key, instant) not in explained:
                    found += self._ending_with(node, ending.get((node["origin"], instant), []))
        return found

    def _ending_with(self, node: Node, handlers: list[Node]) -> Iterator[Node]:
        for last in handlers:
            first = None if last is node else self._first_since(node, last)
            if first is not None and not _outlives_session(first, last["time"]):
                yield _exchange(node, first, last, last["received"], last["time"])

    def _first_since(self, sender: Node, last: Node) -> Node | None:
        """Return the child of `sender` that led to `last`, if there is one."""
        node: Node | None = last
        while node is not None and node["start"] >= sender["start"] - ROUNDING:
            if node["parent"] == sender["sequence"]:
                return node
            node = self._nodes.get(node["parent"])
        return None

    def _request_for(self, reply: Node, taker: Node) -> Node | None:
        """Return the request that a reply answers, where the causes of the reply do not tell."""
        asked = [
            child
            for child in self._children[taker["sequence"]]
            if child["kind"] == MESSAGE and child["opened"] < reply["opened"]
            if child["stage"] == reply["from"] or child["opened"] == reply["taken_after"]
        ]
        return max(asked, key=lambda child: child["opened"], default=None)

    # -- Timeouts ----------------------------------------------------------------------------------

    def _timeouts(self) -> Iterator[Node]:
        """Yield the time from each request without a reply until the next event of its sender.

        The recording does not mark requests. A message is known to be one from what follows: a
        reply is taken, the sender times out, or another request of the same type is sent. Hence
        the messages are visited backwards, from the last try to the first.
        """
        requests = set()
        for message in sorted(self._by_sending.values(), key=lambda each: -each["opened"]):
            sender = self._nodes.get(message["parent"])
            if (
                sender is None
                or message["taken_after"] is not None
                or sender.get("has_coordinator")
            ):
                continue
            following = self._scopes.next_events.get(message["opened"])
            if following is None:
                if sender["outcome"] == "cancelled" and message["type"] == _REQUEST:
                    yield _wait(message, message["start"], sender["time"])
                continue
            ended = self._nodes.get(following.sequence, {})
            retry = self._by_sending.get(following.sequence, {})
            if ended.get("taken_after") is not None:
                requests.add(message["opened"])
            elif following.time > message["start"] and not _outlives_session(
                message, following.time
            ):
                is_retried = following.sequence in requests and retry["type"] == message["type"]
                is_certain = is_retried or ended.get("outcome") == "timeout"
                if is_certain or self._is_unanswered(message, following.time):
                    requests.add(message["opened"])
                    doubt = None if is_certain else doubts.UNKNOWN_TIMEOUT
                    yield _wait(message, message["start"], following.time) | {"doubt": doubt}

    def _is_unanswered(self, message: Node, until: float) -> bool:
        """Return whether a message is evidently a request, and nothing came back in time."""
        replies = [
            child
            for child in self._children[message["sequence"]]
            if child["kind"] == MESSAGE and child["stage"] == message["from"]
        ]
        if any(reply["reason"] == "request_over" for reply in replies):
            return True
        has_reply = any(reply["received"] and reply["arrived"] <= until for reply in replies)
        return message["type"] == _REQUEST and not has_reply

    def _resends_of_coordinators(self) -> Iterator[Node]:
        """Yield the time until a coordinator repeated a message to an agent that was silent."""
        pending: dict[tuple[int, str], tuple[str, str]] = {}
        for message in sorted(self._messages, key=_position_for_coordinator):
            if message["taken_after"] is not None:
                if (taker := self._scopes.node_at(message["taken_after"])) is not None:
                    pending.pop((taker["sequence"], message["from"]), None)
            elif self._nodes.get(message["parent"], {}).get("kind") == SESSION:
                key, content = (
                    (message["parent"], message["stage"]),
                    (message["type"], message["body"]),
                )
                previous = self._scopes.events.get(self._scopes.events[message["opened"]].cause)
                if pending.get(key) == content and previous is not None:
                    yield _wait(message, previous.time, message["start"])
                pending[key] = content


def is_queued_one_way(message: Node) -> bool:
    """Return whether a message waited in a mailbox, and is no request, reply or session message."""
    is_one_way = message["type"] != _REQUEST and message["taken_after"] is None
    return is_one_way and message["session"] is None and _has_waited(message)


def _continuations(node: Node, children: list[Node]) -> list[float]:
    """Return the instants at which the code of a node ran, although none of its calls ended."""
    instants, explained = {node["time"]}, set()
    for child in children:
        instants.add(child["start"])
        if child["kind"] == SESSION and not child["has_coordinator"] and "causes" not in child:
            instants.add(child["time"])  # the node itself ended it
        elif child["kind"] != MESSAGE and child["duration"]:
            explained.add(round(child["time"], 9))
    return sorted({round(each, 9) for each in instants} - explained)


def _position_for_coordinator(message: Node) -> int:
    return int(message["opened" if message["taken_after"] is None else "sequence"])


def _has_waited(message: Node) -> bool:
    return message["began"] is not None and message["began"] > message["arrived"] + ROUNDING


def _outlives_session(first: Node, end: float) -> bool:
    """Return whether the session of a message had ended before some time."""
    session = first.get("session")
    return session is not None and end > session["time"] + ROUNDING


def _exchange(waiter: Node, first: Node, last: Node, event: int, end: float) -> Node:
    return {
        "sequence": event,
        "parent": waiter["sequence"],
        "kind": EXCHANGE,
        "outcome": "ok",
        "start": first["start"],
        "time": end,
        "duration": end - first["start"],
        "last": last,
    }


def _wait(message: Node, start: float, end: float) -> Node:
    stage = message.get("shown_as", message["stage"])
    times = {"start": start, "time": end}
    return as_wait(
        {"parent": message["parent"], "event": message["opened"], "stage": stage, **times}
    )
