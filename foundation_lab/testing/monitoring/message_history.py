"""The messages between agents that led to an event, for the explanation of a violation."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from foundation_lab.testing.configuration import current

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.recording.recording import Recording
    from foundation_lab.telemetry.record import Record

MOST: Final = 20
"""The last messages that a failure lists, so that it fits on a screen."""

MOST_IN_FULL: Final = 200
"""The same with ``pytest -vv``."""


def message_history(recording: Recording, events: Sequence[Record]) -> list[str]:
    """Return the messages that the agents knew of when they emitted some events, one per line.

    These are the messages that each agent had read, and those that their senders had read before.
    Of repeated messages, such as heartbeats, only the last is included. Crashes of these agents are
    listed, too.
    """
    if not any(name.endswith(".message_sent") for name in recording.counts):
        return []
    from foundation_lab.analytics.calls.messages import (  # noqa: PLC0415  (heavy)
        leading_messages,
        messages,
    )

    rows = messages(recording).rows(named=True)
    receivers: dict[str | None, str] = {row["message_id"]: row["to"] for row in rows}
    leads = leading_messages(recording, [event.sequence for event in events])
    horizon: dict[str, int] = {}
    for event, lead in zip(events, leads, strict=True):
        # The tasks of a mailbox can have other names than its address.
        for agent in (event.process, receivers.get(lead, event.process)):
            horizon[agent] = max(event.sequence, horizon.get(agent, 0))
    known = _known(rows, horizon)
    last = {(row["from"], row["to"], row["kind"], row["body"]): row for row in known}
    shown = sorted(last.values(), key=lambda row: row["sequence"])
    if not shown:
        return []
    most = MOST_IN_FULL if current().verbose else MOST
    omitted = len(known) - len(shown[-most:])
    more = f" ({omitted} repeated or older ones are left out)" if omitted else ""
    lines = [(row["sent"], _line(row)) for row in shown[-most:]]
    agents = {row[end] for row in known for end in ("from", "to")}
    end = max(event.time for event in events)
    crashes = [
        (time, f"  t={time:.9g}  {agent} failed: {reason}")
        for time, agent, reason in _crashes(recording)
        if agent in agents and lines[0][0] <= time <= end
    ]
    lines = sorted(lines + crashes, key=lambda line: line[0])
    return [f"messages that led to it{more}:", *(text for _, text in lines)]


def _crashes(recording: Recording) -> list[tuple[float, str, str]]:
    changes = recording.frame("foundation.mabeam.agent.state_change")
    return changes.filter(to="failed").select("time", "agent_id", "reason").rows()


def _known(rows: list[dict[str, Any]], horizon: dict[str, int]) -> list[dict[str, Any]]:
    """Return the messages that agents had read before an event, and those that led to them.

    `rows` are all messages, and `horizon` has the sequence number of the event by agent.
    """
    horizon = dict(horizon)
    found = []
    # What an agent has read was sent before, so that one pass from the last to the first suffices.
    for read, row in sorted(_reads(rows), key=lambda pair: pair[0], reverse=True):
        if read <= horizon.get(row["to"], -1):
            found.append(row)
            horizon[row["from"]] = max(row["sequence"], horizon.get(row["from"], 0))
    return found[::-1]


def _reads(rows: list[dict[str, Any]]) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield each message that was read, with the number of events before that."""
    waiting: dict[str, dict[str, Any]] = {}
    for row in rows:
        if row["began"] is not None:
            yield row["began"], row
        elif row["outcome"] == "waiting":
            first = waiting.setdefault(row["to"], row)
            if row["arrived"] < first["arrived"]:
                waiting[row["to"]] = row
    for row in waiting.values():  # the receiver is at work on the first one
        yield row["sequence"] + 1, row


def _line(row: dict[str, Any]) -> str:
    body = "" if row["body"] is None else f": {row['body']}"
    arrived = f"{row['sent']:.9g} to {row['arrived']:.9g}"
    return f"  t={arrived}  {row['from']} -> {row['to']}  {row['kind']}{body}"
