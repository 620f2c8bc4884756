"""Finds what a fault did: the messages that it dropped, delayed or repeated, or the lost state."""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.waterfalls.fault_rows import Strike
from foundation_lab.experiments.explain.history import Act
from foundation_lab.telemetry.events import fault as fault_events

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from foundation_lab.experiments.explain.history import AgentTurn
    from foundation_lab.experiments.explain.links import Links
    from foundation_lab.telemetry.record import Record

_REASONS: Final = {
    "partition": "partition",
    "lost_request": "loss",
    "lost_response": "loss",
    "crash": "receiver_failed",
}
"""The reason that a message's loss records, for each kind of fault."""


def struck_by(fault: Record, links: Links, agents: Collection[str]) -> Iterator[AgentTurn]:
    """Yield the turns that a fault struck, given the event of its beginning."""
    own = [each for each in links.records.values() if each.get("fault_id") == fault["fault_id"]]
    end = next((each.time for each in own if isinstance(each.event, fault_events.Cleared)), inf)
    strikes = {each.sequence for each in own if isinstance(each.event, fault_events.Struck)}
    strike, kind, seen = Strike.of(fault, {}), fault["kind"], set()
    for turn in links.turns[links.of_event[fault.sequence].number :]:
        first = turn.entries[0]
        record, sent = first.record, first.sent
        if any(each.place in strikes for each in turn.shown):  # a request to a service
            yield turn
        if record is None or sent is None or not _reaches(strike, sent, agents):
            continue
        is_at_receiver = turn.agent == fault["service"]
        if first.act is Act.MISSES:
            is_struck = record["reason"] == _REASONS.get(kind) and first.time <= end
            is_struck &= is_at_receiver or kind != "crash"
        elif kind == "pause":
            is_struck = is_at_receiver and fault.time <= record.time < end
        else:
            is_struck = kind == "latency" or (kind == "duplication" and sent.sequence in seen)
            is_struck &= fault.time <= sent.time < end and sent["from"] != fault["service"]
            seen.add(sent.sequence)
        if is_struck:
            yield turn


def _reaches(strike: Strike, sent: Record, agents: Collection[str]) -> bool:
    """Return whether a fault is on the way of a message: at an end, on its link, or everywhere."""
    ends = [sent["from"], sent["to"]]
    if strike.sides:
        return sum(any(end in side for end in ends) for side in strike.sides) > 1
    targets = [name for group in strike.groups for name in group]
    if len(targets) > 1:
        return targets == ends
    return strike.target in ends or strike.target not in agents
