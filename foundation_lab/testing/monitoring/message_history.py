"""The messages between agents that led to an event, for the explanation of a violation.

This works on records, without dataframes, so that the light installation gives the same text.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.recording.replay import records
from foundation_lab.telemetry.masking import shown_text
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.testing.configuration import current
from foundation_lab.testing.past_events import causes, past_records

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from foundation_lab.recording.recording import Recording
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.record import Record

MOST: Final = 20
"""The last messages that a failure lists, so that it fits on a screen."""

MOST_IN_FULL: Final = 200
"""The same with ``pytest -vv``."""

_SENT, _RECEIVED, _HANDLED, _DROPPED = (
    f"foundation.mabeam.coordination.message_{step}"
    for step in ("sent", "received", "handled", "dropped")
)
_STATE_CHANGE: Final = "foundation.mabeam.agent.state_change"
_NAMES: Final = (_SENT, _RECEIVED, _HANDLED, _DROPPED, _STATE_CHANGE)


class AgentTraffic(NamedTuple):
    """What the agents of a run did.

    Attributes:
        events: The events of their messages and states, in order; none if nothing was sent.
        causes: The cause of every event of the run, by sequence number.
    """

    events: Sequence[Record]
    causes: Mapping[int, int | None]

    @classmethod
    def of_simulation(cls, sim: Simulation) -> AgentTraffic:
        """Return the traffic of a simulation so far."""
        if sim.keep != "events" or not past_records(sim, _SENT.__eq__, most=1):
            return cls([], {})
        return cls(past_records(sim, _NAMES.__contains__), causes(sim))

    @classmethod
    def of_recording(cls, recording: Recording) -> AgentTraffic:
        """Return the traffic of a recorded run."""
        if _SENT not in recording.counts:
            return cls([], {})
        events = list(records(recording, [StoredName(n) for n in _NAMES if n in recording.counts]))
        return cls(events, dict(recording.events.select("sequence", "cause").iter_rows()))


@dataclass
class _Message:
    """The events of one message; of a duplicated message, the first of each kind."""

    sent: Record
    received: Record | None = None
    handled: Record | None = None
    is_dropped: bool = False


def message_history(traffic: AgentTraffic, events: Sequence[Record]) -> list[str]:
    """Return the messages that the agents knew of when they emitted some events, one per line.

    These are the messages that each agent had read, and those that their senders had read before.
    Of repeated messages, such as heartbeats, only the last is included. Crashes of these agents are
    listed, too.
    """
    messages = _messages(traffic.events)
    known = _known(messages, _horizon(traffic, events))
    last = {tuple(map(sent.get, ("from", "to", "type", "body"))): sent for sent in known}
    shown = sorted(last.values(), key=lambda sent: sent.sequence)
    if not shown:
        return []
    most = MOST_IN_FULL if current().verbose else MOST
    omitted = len(known) - len(shown[-most:])
    more = f" ({omitted} repeated or older messages omitted)" if omitted else ""
    lines = [(sent.time, _line(messages[sent["message_id"]])) for sent in shown[-most:]]
    agents = {sent[end] for sent in known for end in ("from", "to")}
    end = max(event.time for event in events)
    crashes = [
        (change.time, f"  t={change.time:.9g}  {change['agent_id']} failed: {change['reason']}")
        for change in traffic.events
        if change.name == _STATE_CHANGE and change["to"] == "failed"
        if change["agent_id"] in agents and lines[0][0] <= change.time <= end
    ]
    lines = sorted(lines + crashes, key=lambda line: line[0])
    return [f"messages leading up to the violation{more}:", *(text for _, text in lines)]


def _messages(events: Sequence[Record]) -> dict[str, _Message]:
    """Return the messages by id, in the order in which they were sent."""
    messages: dict[str, _Message] = {}
    for event in events:
        if event.name == _SENT:
            messages[event["message_id"]] = _Message(event)
        elif message := messages.get(event.get("message_id")):
            if event.name == _RECEIVED:
                message.received = message.received or event
            elif event.name == _HANDLED:
                message.handled = message.handled or event
            else:
                message.is_dropped = True
    return messages


def _horizon(traffic: AgentTraffic, events: Sequence[Record]) -> dict[str, int]:
    """Return the sequence number of each agent's last event among `events`."""
    receivers = {one.sequence: one["to"] for one in traffic.events if one.name == _RECEIVED}
    horizon: dict[str, int] = {}
    for event in events:
        # The tasks of a mailbox can have other names than its address.
        arrival: int | None = event.sequence
        while arrival is not None and arrival not in receivers:
            arrival = traffic.causes.get(arrival)
        for agent in (event.process, event.process if arrival is None else receivers[arrival]):
            horizon[agent] = max(event.sequence, horizon.get(agent, 0))
    return horizon


def _known(messages: Mapping[str, _Message], horizon: Mapping[str, int]) -> list[Record]:
    """Return the sending of each message that was read before the horizon, or led to such a one."""
    horizon = dict(horizon)
    found = []
    # What an agent has read was sent before, so that one pass from the last to the first suffices.
    for read, sent in sorted(_reads(messages), key=lambda pair: pair[0], reverse=True):
        if read <= horizon.get(sent["to"], -1):
            found.append(sent)
            horizon[sent["from"]] = max(sent.sequence, horizon.get(sent["from"], 0))
    return found[::-1]


def _reads(messages: Mapping[str, _Message]) -> Iterator[tuple[int, Record]]:
    """Yield the sending of each message that was read, with the number of events before that."""
    waiting: dict[str, tuple[float, Record]] = {}
    for message in messages.values():
        sent, received = message.sent, message.received
        if message.handled is not None:
            yield message.handled["began"], sent
        elif received is not None and not message.is_dropped:
            earliest, _ = waiting.setdefault(sent["to"], (received.time, sent))
            if received.time < earliest:
                waiting[sent["to"]] = received.time, sent
    for _, sent in waiting.values():  # the receiver is at work on the first one
        yield sent.sequence + 1, sent


def _line(message: _Message) -> str:
    sent = message.sent
    body = "" if sent["body"] is None else f": {shown_text(sent['body'])}"
    arrived = f"{sent.time:.9g} to {(message.received or sent).time:.9g}"
    return f"  t={arrived}  {sent['from']} -> {sent['to']}  {sent['type']}{body}"
